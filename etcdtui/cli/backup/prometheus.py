"""Backup and rehearsal metrics in the Prometheus text format, for node_exporter's textfile collector."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from etcdtui.local_files import PART, LocalFault, faults
from etcdtui.model.backups.locations import Backup, Location, LocationKind
from etcdtui.model.cluster.backup_inventory import foreign_to
from etcdtui.model.cluster.view import ClusterView
from etcdtui.terminal_output import say
from etcdtui.text import clean

if TYPE_CHECKING:
    from typing import Self

    from etcdtui.procedures.backup.rehearsal import Rehearsed

_HELP = {
    "etcdtui_backup_last_proven_timestamp_seconds": "When this location's last verified backup was taken.",
    "etcdtui_backup_last_proven_size_bytes": "Size of both files of that backup.",
    "etcdtui_backup_last_proven_revision": "The etcd revision in that backup.",
    "etcdtui_backup_place_listed": "Whether this location could be listed (1) or not (0).",
    "etcdtui_backup_last_run_timestamp_seconds": "Time of the backup run that wrote this file.",
    "etcdtui_backup_last_run_success": "Whether that run stored a verified backup in every location (1) or "
    "not (0).",
}

_REHEARSED: dict[str, tuple[str, Callable[[Rehearsed], float]]] = {
    "etcdtui_rehearsal_timestamp_seconds": ("When this snapshot was rehearsed.", lambda result: result.at),
    "etcdtui_rehearsal_success": (
        "Whether the restored data matched the snapshot (1), or the rehearsal failed or could not run (0).",
        lambda result: float(result.outcome.value == "ok"),
    ),
    "etcdtui_rehearsal_duration_seconds": ("How long the rehearsal took.", lambda result: result.seconds),
}


def text(view: ClusterView, *, success: bool | None = None) -> str:
    """Format one sample for each location and metric.

    ``success`` is the result of the backup run, or None if no backup was taken.
    """
    samples: dict[str, list[str]] = {}

    def sample(metric: str, value: float, **labels: str) -> None:
        samples.setdefault(metric, []).append(_sample(metric, value, **labels))

    for place, ok in _places(view):
        labels = {"cluster": view.name, "place": place.label, "kind": place.kind.value}
        sample("etcdtui_backup_place_listed", int(ok), **labels)
        last = _last(view, place)
        if last is not None and last.taken is not None:
            sample("etcdtui_backup_last_proven_timestamp_seconds", last.taken, **labels)
            sample("etcdtui_backup_last_proven_size_bytes", last.size, **labels)
            sample("etcdtui_backup_last_proven_revision", last.revision or 0, **labels)
    if success is not None:
        samples |= _run(view.name, view.now, success)
    return _lines({metric: (_HELP[metric], values) for metric, values in samples.items()})


def failed(cluster: str, now: float) -> str:
    """Format the metrics of a backup that failed before anything was read. ``cluster`` may be empty."""
    told = _run(cluster, now, success=False)
    return _lines({metric: (_HELP[metric], samples) for metric, samples in told.items()})


def rehearsals(done: Sequence[Rehearsed]) -> str:
    """Format the results of rehearsals. A rehearsal that could not run counts as failed."""
    # A series must not appear twice. If several files have the same name, a failure takes precedence.
    failed_last = sorted(done, key=lambda each: each.outcome.value != "ok")
    done = list({(each.cluster, each.snapshot.name): each for each in failed_last}.values())
    return _lines(
        {
            metric: (
                sentence,
                [_sample(metric, value(e), cluster=e.cluster, snapshot=e.snapshot.name) for e in done],
            )
            for metric, (sentence, value) in _REHEARSED.items()
        }
    )


def not_rehearsed(cluster: str) -> str:
    """Format the metrics of a rehearsal that ended early. ``cluster`` is empty if unknown."""
    metric = "etcdtui_rehearsal_success"
    return _lines({metric: (_REHEARSED[metric][0], [_sample(metric, 0, cluster=cluster, snapshot="")])})


def _run(cluster: str, now: float, success: bool) -> dict[str, list[str]]:
    values = {"timestamp_seconds": now, "success": float(success)}
    metrics = {f"etcdtui_backup_last_run_{name}": value for name, value in values.items()}
    return {metric: [_sample(metric, value, cluster=cluster)] for metric, value in metrics.items()}


def _sample(metric: str, value: float, **labels: str) -> str:
    told = ",".join(f'{name}="{_escaped(word)}"' for name, word in labels.items())
    return f"{metric}{{{told}}} {value:.17g}"


def _lines(samples: Mapping[str, tuple[str, Sequence[str]]]) -> str:
    """Format a metrics file from the help text and the samples of each metric."""
    lines: list[str] = []
    for metric, (sentence, told) in samples.items():
        lines += [f"# HELP {metric} {sentence}", f"# TYPE {metric} gauge", *told]
    return "\n".join(lines) + "\n"


def write(path: Path, content: str) -> None:
    """Write the file atomically. It holds no secrets, so it is world-readable. Raises LocalFileError."""
    with faults(f"{path} cannot be written"):
        if path.is_dir():
            raise LocalFault(
                f"{path} cannot be written: it is a directory.", "Pass a file name to --metrics-file."
            )
        part = path.with_name(f".{path.name}{PART}")
        part.unlink(missing_ok=True)
        fd = os.open(part, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW | os.O_CLOEXEC, 0o644)
        with os.fdopen(fd, "w", encoding="utf-8") as file:
            os.fchmod(fd, 0o644)  # regardless of the umask: the collector runs as another user
            file.write(content)
        os.replace(part, path)


class MetricsFile:
    """Writer for an optional metrics file.

    ``failure_content`` is written if the command ends without a result, so that the file does not keep the
    result of an earlier run.
    """

    def __init__(self, path: Path | None, failed: str) -> None:
        self.path = path
        self._failed = failed
        self._told = False

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        if not self._told:
            self.write(self._failed)

    def write(self, content: str) -> None:
        """Write the file. A failure is printed, but does not affect the exit code."""
        self._told = True
        if self.path is None:
            return
        try:
            write(self.path, content)
        except LocalFault as fault:
            say(f"etcdtui: {clean(str(fault), 4000)}", sys.stderr)


def _places(view: ClusterView) -> Iterator[tuple[Location, bool]]:
    for host in view.hosts:
        yield (
            Location(LocationKind.HOST, host.name),
            host.facts.problem is None and host.facts.value is not None,
        )
    for seen in view.places:
        if seen.place.kind is not LocationKind.HOST:  # a host's entry lists only manifests
            yield seen.place, seen.listed


def _last(view: ClusterView, place: Location) -> Backup | None:
    for backup in view.known_backups:
        copy = backup.copy_in(place)
        if copy is None or not copy.proven or backup.dirty or backup.age(view.now) is None:
            continue  # an unreliable backup must not suppress the alert
        if foreign_to(view, backup) is False:
            return backup
    return None


def _escaped(word: str) -> str:
    return word.replace("\\", r"\\").replace('"', r"\"").replace("\n", r"\n")
