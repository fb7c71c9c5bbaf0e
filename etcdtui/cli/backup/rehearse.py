"""The rehearse command, which restores a backup into a temporary local etcd, often from a weekly timer."""

from __future__ import annotations

import argparse
import json
import os
import signal
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from etcdtui.cli.cluster import backup_folders, cluster_config, recall_inventory
from etcdtui.cli.options import Commands, Shared, local_path
from etcdtui.errors import Cancelled, ConfigError, EtcdTuiError
from etcdtui.model.hints import name_command
from etcdtui.terminal_output import say, tell
from etcdtui.text import clean, listed

if TYPE_CHECKING:
    from etcdtui.cli.backup import prometheus
    from etcdtui.model.backups.manifest import Manifest
    from etcdtui.procedures.backup.rehearsal import Rehearsed, Tell
    from etcdtui.stores.search import Folders, SharedFolder

RESTORED, NOT, COULD_NOT = 0, 1, 2
LAST = "last"
STOPPED = 130  # the exit code that shells use for Ctrl-C
_CODES = {"ok": RESTORED, "failed": NOT, "not applicable": COULD_NOT}
_SIGNS = {"ok": "✓", "failed": "✗"}


def register(commands: Commands, shared: Shared) -> None:
    """Add the ``rehearse`` command."""
    command = commands.add_parser(
        "rehearse",
        parents=[shared.where, shared.json, shared.metrics],
        description="Test a backup by restoring it into a temporary etcd on this machine and comparing the "
        "result with the snapshot. No cluster is touched.",
        examples=("etcdtui rehearse last",),
        codes={
            0: "the restored data matches the snapshot",
            1: "the restore failed, or the data does not match",
            2: "the rehearsal could not run",
        },
    )
    command.add_argument(
        "what",
        metavar="last|STAMP|DIR|FILE",
        help="the newest verified backup on this machine, a time stamp from etcdtui backups, a directory "
        "or a snapshot file",
    )
    command.add_argument(
        "--etcd-dir", type=local_path, metavar="DIR", help="use the etcd and etcdutl in this directory"
    )
    command.set_defaults(run=_run)


def _run(options: argparse.Namespace) -> int:
    from etcdtui.cli.backup import prometheus

    failed = prometheus.not_rehearsed(vars(options).get("cluster", ""))
    with prometheus.MetricsFile(options.metrics_file, failed) as metrics:
        return rehearse(
            options.what, lambda: _places(options), options.etcd_dir, metrics, as_json=options.json
        )


def _places(options: argparse.Namespace) -> tuple[Folders, str]:
    """Return the local backup directories and the name of the selected cluster, which is empty if there is
    none.
    """
    from etcdtui.cli.backup.shared_folders import list_shared_folders

    folders = backup_folders(options)
    try:
        config = cluster_config(options)
    except ConfigError:
        return folders, ""
    own = [folder for folder in folders if isinstance(folder, Path)]
    return (*own, *list_shared_folders(config, recall_inventory(config))), config.name


def rehearse(
    what: str,
    places: Callable[[], tuple[Folders, str]],
    etcd_dir: Path | None,
    metrics: prometheus.MetricsFile,
    *,
    as_json: bool,
) -> int:
    """Rehearse the backups that ``source`` names and return the exit code.

    0: the restored data matches. 1: it does not. 2: the rehearsal could not run. With several backups the
    worst result counts, and 1 is worse than 2.

    Raises ConfigError if there is no such backup on this machine.
    """
    from etcdtui.children import etcd_binaries as binaries
    from etcdtui.cli.backup import prometheus
    from etcdtui.procedures.backup import rehearsal

    done: list[Rehearsed] = []
    stop = threading.Event()
    with _interruptible(stop):
        for path, shown, error in _snapshots(what, places):
            try:
                if error:
                    result = rehearsal.reject(shown, error)
                else:
                    result = rehearsal.rehearse(
                        path, lambda: binaries.find(etcd_dir), _tell(as_json), stop.is_set
                    )
            except Cancelled as cancelled:
                say(f"etcdtui: {clean(cancelled.message)}", sys.stderr)
                return STOPPED
            # The manifest inside an archive is not updated.
            done.append(result if shown == path else replace(result, snapshot=shown, kept=""))
            if not as_json:
                _print(done[-1])
    if not done:
        raise ConfigError(f"{clean(what)} contains no snapshot.", "Specify a .db file or a backup directory.")
    if as_json:
        print(json.dumps({"rehearsals": [_as_json(each) for each in done]}, indent=2))
    metrics.write(prometheus.rehearsals(done))
    codes = [_CODES[each.outcome.value] for each in done]
    return NOT if NOT in codes else max(codes)


def _snapshots(
    what: str, places: Callable[[], tuple[Folders, str]]
) -> Iterator[tuple[Path, Path, EtcdTuiError | None]]:
    """Yield each snapshot with its display path and, if it cannot be read, the error.

    A snapshot that was extracted from an archive only exists until the next one is requested.
    """
    from etcdtui.stores.search import find, open_archive

    for named in find(str(last(*places())) if what == LAST else what, lambda: places()[0]):
        try:
            with open_archive(named) as inside:
                for each in inside:
                    if each.snapshot:
                        yield each.snapshot, each.shown / each.snapshot.name, each.refusal
        except EtcdTuiError as error:
            yield named.folder / named.file, named.shown / named.file, error


def last(folders: Folders, cluster: str) -> Path:
    """Return the newest snapshot that is verified and was not taken with --force.

    If ``cluster`` is empty, a backup of any cluster will do.
    """
    backups = [(*backup, folder) for folder in folders for backup in _list_reliable(folder)]
    backups.sort(key=lambda each: (each[0].taken, each[1].name), reverse=True)
    for manifest, snapshot, folder in backups:
        if isinstance(folder, Path):
            if cluster in ("", manifest.cluster):
                return snapshot
        elif folder.accept(snapshot.parent):
            return snapshot
    searched = [str(folder) for folder in folders if isinstance(folder, Path)]
    of_cluster = f" of {cluster}" if cluster else ""
    in_directories = f", in {listed(searched)}" if searched else ""
    raise ConfigError(
        f"There is no verified backup{of_cluster} on this machine{in_directories}.",
        f"Specify a file, or take a backup: {name_command('backup')}",
    )


def _list_reliable(folder: Path | SharedFolder) -> Iterator[tuple[Manifest, Path]]:
    from etcdtui.model.backups.host_files import DIRTY
    from etcdtui.model.backups.manifest import SUFFIX
    from etcdtui.procedures.backup.manifests import read

    parent = folder if isinstance(folder, Path) else folder.path
    for path in parent.glob(f"*/*{SUFFIX}"):
        with suppress(EtcdTuiError):
            if (manifest := read(path)) is None:
                continue
            snapshot = path.with_name(manifest.snapshot.name)
            if manifest.good and DIRTY not in snapshot.name and os.path.isfile(snapshot):
                yield manifest, snapshot


@contextmanager
def _interruptible(stop: threading.Event) -> Iterator[None]:
    """Set ``stop`` on Ctrl-C, SIGTERM or SIGHUP. After any other kind of exit, the reaper cleans up."""
    ends = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
    before = {number: signal.signal(number, lambda *_: stop.set()) for number in ends}
    try:
        yield
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)


def _tell(as_json: bool) -> Tell:
    """Return a callback that prints one line for each task, to standard error if the result is JSON."""
    last = ""

    def announce(what: str, done: int, total: int) -> None:
        nonlocal last
        if what != last:
            last = what
            say(f"… {clean(what, 200)}", sys.stderr if as_json else sys.stdout)

    return announce


def _print(done: Rehearsed) -> None:
    say(clean(str(done.snapshot), 4000))
    for check in done.checks:
        tell(f"  {_SIGNS.get(check.outcome.value, '·')} {check.name}: {clean(check.sentence, 2000)}")
    words = " ".join(word for word in (done.sentence, done.hint, done.kept) if word)
    tell(f"  {_SIGNS.get(done.outcome.value, '–')} {clean(words, 4000)} ({done.seconds:.1f} s)")


def _as_json(done: Rehearsed) -> dict[str, Any]:
    return {
        "file": str(done.snapshot),
        "restored": {"ok": True, "failed": False}.get(done.outcome.value),
        "sentence": done.sentence,
        "hint": done.hint or None,
        "etcd": done.etcd or None,
        "at": done.at,
        "seconds": round(done.seconds, 3),
        "sha256": (done.proof.sha256 if done.proof else "") or None,
        "kept": done.kept or None,
        "checks": [{"name": c.name, "outcome": c.outcome.value, "sentence": c.sentence} for c in done.checks],
    }
