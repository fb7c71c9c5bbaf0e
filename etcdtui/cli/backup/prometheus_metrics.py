"""Backup and rehearsal metrics in the Prometheus text format, for node_exporter's textfile collector."""

from __future__ import annotations

import fcntl
import os
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path
from types import SimpleNamespace
from typing import TYPE_CHECKING

from etcdtui.cli.signals import unwind_on_termination
from etcdtui.cli.terminal_output import print_line
from etcdtui.local_files import LocalFileError, write_file_atomically
from etcdtui.model.backups.locations import Backup, Location, LocationKind
from etcdtui.model.cluster.storage.backup_inventory import (
    describe_outdating_event,
    is_from_other_cluster,
    list_own_backups,
)
from etcdtui.model.cluster.view import ClusterView
from etcdtui.text import sanitize

if TYPE_CHECKING:
    from typing import Self

    from etcdtui.procedures.backup.rehearsal import RehearsalResult

_Sample = tuple[str, float, dict[str, str]]  # metric, value and labels

BACKUP_START_METRIC = "etcdtui_backup_running_since_timestamp_seconds"
REHEARSAL_START_METRIC = "etcdtui_rehearsal_running_since_timestamp_seconds"

_METRIC_HELP = {
    BACKUP_START_METRIC: "Start of a backup run that has not ended. It stays if the run was killed.",
    REHEARSAL_START_METRIC: "Start of a rehearsal that has not ended. It stays if that was killed.",
    "etcdtui_backup_last_proven_timestamp_seconds": "When this location's last verified backup was taken.",
    "etcdtui_backup_last_proven_size_bytes": "Size of both files of that backup.",
    "etcdtui_backup_last_proven_revision": "The etcd revision in that backup.",
    "etcdtui_backup_last_proven_outdated": "Whether that backup is known to be from before a restore or an "
    "update (1) or not (0).",
    "etcdtui_backup_place_listed": "Whether this location could be listed (1) or not (0).",
    "etcdtui_backup_last_run_timestamp_seconds": "Time of the backup run that wrote this file.",
    "etcdtui_backup_last_run_success": "Whether that run stored a verified backup in every location (1) or "
    "not (0).",
    "etcdtui_rehearsal_timestamp_seconds": "When this snapshot was rehearsed.",
    "etcdtui_rehearsal_success": "Whether the restored data matched the snapshot (1), or the rehearsal "
    "failed or could not run (0).",
    "etcdtui_rehearsal_duration_seconds": "How long the rehearsal took.",
}


def format_backup_metrics(view: ClusterView, *, success: bool | None = None) -> str:
    """Format one sample for each location and metric.

    ``success`` is the result of the backup run, or None if no backup was taken.
    """
    samples: list[_Sample] = []
    # A series keeps its labels whether or not a host has answered.
    former_names = {Location(LocationKind.HOST, host.name): host.former_name for host in view.hosts}
    for location, is_listed in _list_locations(view):
        place = former_names.get(location) or location.name
        # The alerts take every other kind for a copy off the cluster.
        kind = LocationKind.HOST if location.is_on_cluster else location.kind
        labels = {"cluster": view.storage_name, "place": place, "kind": kind.value}
        samples.append(("etcdtui_backup_place_listed", int(is_listed), labels))
        last_verified = _find_last_verified(view, location)
        if last_verified is not None and last_verified.taken_at is not None:
            samples.append(("etcdtui_backup_last_proven_timestamp_seconds", last_verified.taken_at, labels))
            samples.append(("etcdtui_backup_last_proven_size_bytes", last_verified.size, labels))
            samples.append(("etcdtui_backup_last_proven_revision", last_verified.revision or 0, labels))
            is_outdated = bool(describe_outdating_event(view, last_verified))
            samples.append(("etcdtui_backup_last_proven_outdated", int(is_outdated), labels))
    if success is not None:
        samples += _make_run_samples(view.storage_name, view.now, success)
    return _format_metrics(samples)


def format_failed_backup_metrics(cluster: str, now: float) -> str:
    """Format the metrics of a backup that failed before anything was read. ``cluster`` may be empty."""
    return _format_metrics(_make_run_samples(cluster, now, success=False))


def format_rehearsal_metrics(results: Sequence[RehearsalResult]) -> str:
    """Format the results of rehearsals. A rehearsal that could not run counts as failed."""
    # A series must not appear twice. If several files have the same name, a failure takes precedence.
    failed_last = sorted(results, key=lambda result: result.outcome.value != "ok")
    unique_results = {(result.cluster, _clean_label(result.snapshot.name)): result for result in failed_last}
    samples: list[_Sample] = []
    for (cluster, snapshot), result in unique_results.items():
        labels = {"cluster": cluster, "snapshot": snapshot}
        samples += [
            ("etcdtui_rehearsal_timestamp_seconds", result.started_at, labels),
            ("etcdtui_rehearsal_success", int(result.outcome.value == "ok"), labels),
            ("etcdtui_rehearsal_duration_seconds", result.seconds, labels),
        ]
    return _format_metrics(samples)


def format_failed_rehearsal_metrics(cluster: str) -> str:
    """Format the metrics of a rehearsal that ended early. ``cluster`` is empty if unknown."""
    return _format_metrics([("etcdtui_rehearsal_success", 0, {"cluster": cluster, "snapshot": ""})])


def _make_run_samples(cluster: str, now: float, success: bool) -> list[_Sample]:
    return [
        ("etcdtui_backup_last_run_timestamp_seconds", now, {"cluster": cluster}),
        ("etcdtui_backup_last_run_success", int(success), {"cluster": cluster}),
    ]


def _format_metrics(samples: Sequence[_Sample]) -> str:
    from prometheus_client import Metric, generate_latest  # slow to import

    metrics = {name: Metric(name, _METRIC_HELP[name], "gauge") for name, _, _ in samples}
    for name, value, labels in samples:
        metrics[name].add_sample(name, {label: _clean_label(text) for label, text in labels.items()}, value)
    return generate_latest(SimpleNamespace(collect=metrics.values)).decode()


def _clean_label(text: str) -> str:
    """The name of a file may have control characters, and bytes that are not UTF-8."""
    lines = text.encode(errors="replace").decode().split("\n")  # the format escapes only that one
    return "\n".join(sanitize(line, 1000) for line in lines)


def write_metrics_file(path: Path, content: str) -> None:
    """Write the file atomically. It holds no secrets, so it is world-readable. Raises LocalFileError."""
    if os.path.isdir(path):
        raise LocalFileError(
            f"{path} cannot be written: it is a directory.", "Pass a file name to --metrics-file."
        )
    write_file_atomically(path, content.encode(), is_public=True)  # the collector runs as another user


class MetricsFile:
    """Writer for an optional metrics file.

    ``failure_content`` is written if the command ends without a result, so that the file does not keep the
    result of an earlier run. If it ``has_other_writer``, that run is still going on and will write its own.
    """

    def __init__(self, path: Path | None, failure_content: str) -> None:
        self.path = path
        self.failure_content = failure_content
        self._written = False
        self._cleanup = ExitStack()
        self.has_other_writer = False

    def __enter__(self) -> Self:
        self._cleanup.enter_context(unwind_on_termination())
        return self

    def __exit__(self, *_: object) -> None:
        with self._cleanup:
            if not (self._written or self.has_other_writer):
                self.write(self.failure_content)

    def record_start(self, metric: str, cluster: str) -> None:
        """Add ``metric`` to the last result, so that a run that is killed or hangs leaves a trace."""
        earlier = self._lock_and_read()
        # The start of a killed run stays, so that its alert lasts until a run ends.
        if self.path is None or self.has_other_writer or f"# TYPE {metric} " in earlier:
            return
        with suppress(LocalFileError):  # writing the result reports that
            start = _format_metrics([(metric, time.time(), {"cluster": cluster})])
            write_metrics_file(self.path, start + earlier)
            self._lock_and_read()  # it is a new file

    def _lock_and_read(self) -> str:
        """Return the file's text, and keep it locked for as long as this run lasts."""
        if self.path is None or not os.path.isfile(self.path):
            return ""
        text = ""
        try:
            file = self._cleanup.enter_context(self.path.open(encoding="utf-8", errors="replace"))
            text = file.read()
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            self.has_other_writer = True
        except OSError:  # not every file system has locks
            pass
        return text

    def write(self, content: str) -> None:
        """Write the file. A failure is printed, but does not affect the exit code."""
        self._written = True
        if self.path is None:
            return
        try:
            write_metrics_file(self.path, content)
        except LocalFileError as fault:
            print_line(f"etcdtui: {sanitize(str(fault), 4000)}", sys.stderr)


def _list_locations(view: ClusterView) -> Iterator[tuple[Location, bool]]:
    """Yield each backup location, and whether its backups could be listed."""
    for host in view.hosts:
        is_listed = host.facts.problem is None and host.facts.value is not None
        yield Location(LocationKind.HOST, host.name), is_listed
    for location_view in view.locations:
        if location_view.location.kind is not LocationKind.HOST:  # a host's entry lists only manifests
            yield location_view.location, location_view.is_listed


def _find_last_verified(view: ClusterView, location: Location) -> Backup | None:
    """Return the newest reliable backup in ``location`` that is known to be from this cluster."""
    for backup in list_own_backups(view):
        copy = backup.find_copy(location)
        if copy is None or not copy.is_verified or backup.dirty or backup.age(view.now) is None:
            continue  # an unreliable backup must not suppress the alert
        if is_from_other_cluster(view, backup) is False:
            return backup
    return None
