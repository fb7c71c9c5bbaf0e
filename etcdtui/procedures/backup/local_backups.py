"""Summarise, verify, compare and search the backups on this machine.

These functions block, report their progress, and can be cancelled.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Protocol

from etcdtui.errors import Cancelled, EtcdTuiError, NotAllowed
from etcdtui.etcd import cluster_version
from etcdtui.etcd.snapshot.contents import LiveKey, SnapshotReader
from etcdtui.etcd.snapshot.diff import compare_entries
from etcdtui.etcd.snapshot.stored_value import parse_key_value
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.backups.contents import ContentSummary
from etcdtui.model.backups.diff import Differences, list_differences
from etcdtui.model.backups.locations import LOCAL_MACHINE, Backup, BackupCopy
from etcdtui.model.cluster.storage.backup_inventory import list_own_backups
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.procedures.backup.verification import BackupVerification, verify_backup

if TYPE_CHECKING:
    from etcdtui.procedures.backup.rehearsal import RehearsalResult

# A snapshot's keys are scanned twice: first to find the live ones, then to read them.
SNAPSHOT_PASSES = 2
SUMMARY_PASSES = SNAPSHOT_PASSES + 1  # a summary scans them once more to count the tombstones
VALUE_FIELD = 5  # the number of the field that holds the value in etcd's KeyValue message


class ReadProgress:
    """The progress and cancellation state of a read, shared between the worker and the waiting thread."""

    def __init__(self) -> None:
        self.label = ""
        self.done = self.total = 0  # total is 0 if unknown
        self._stop = threading.Event()

    def stop(self) -> None:
        self._stop.set()

    def is_stopped(self) -> bool:
        return self._stop.is_set()

    def update(self, label: str, done: int = 0, total: int = 0) -> None:
        self.label, self.done, self.total = label, min(done, total), total


class LiveKeys(Protocol):
    """The keys of a running cluster at one revision, in the same form as the keys of a snapshot."""

    def iter_live_keys(self) -> Iterator[LiveKey]: ...
    def find_last_revision(self) -> int: ...


LiveKeysOpener = Callable[
    [Callable[[str, int, int], None], Callable[[], bool]], AbstractContextManager[LiveKeys]
]


@dataclass(frozen=True, slots=True)
class SearchResult:
    """The versions of an object in one backup. ``error`` is set if the backup could not be searched."""

    backup: Backup
    entries: tuple[LiveKey, ...] = ()
    error: str = ""


def find_local_copy(backup: Backup) -> BackupCopy | None:
    """Return the local copy with a readable snapshot, if there is one. A verified copy is preferred."""
    local_copies = [
        copy
        for copy in backup.copies
        if copy.location == LOCAL_MACHINE and copy.file_set.snapshot is not None and not copy.encrypted
    ]
    return min(local_copies, key=lambda copy: copy.trust_rank, default=None)


def list_own_local_backups(view: ClusterView) -> list[Backup]:
    """List this cluster's backups whose plain files are on this machine, newest first."""
    return [backup for backup in list_own_backups(view) if find_local_copy(backup)]


def require_local_snapshot(backup: Backup) -> Path:
    """Return the path of the local snapshot. Raises NotAllowed if there is none."""
    copy = find_local_copy(backup)
    if copy is None or copy.file_set.snapshot is None:
        raise NotAllowed(
            f"The backup {backup.stamp} is not on this machine, so its contents cannot be read.",
            "Copy it to this machine first.",
            code=Refusal.NO_BACKUP,
        )
    return Path(copy.file_set.directory) / copy.file_set.snapshot.name


def summarise_backup(backup: Backup, progress: ReadProgress) -> ContentSummary:
    """Summarise the live keys of a backup. Raises NotAllowed, DamagedDatabase, UnreadableDatabase,
    Cancelled."""
    with _open_backup(backup, progress, SUMMARY_PASSES) as snapshot:
        return snapshot.summarize()


def summarise_snapshot(path: Path, progress: Callable[[int, int], None]) -> ContentSummary:
    """Summarise the live keys of a verified snapshot.

    ``progress`` receives the number of pages read and the total. Raises DamagedDatabase, UnreadableDatabase.
    """
    with _open_with_progress(path, SUMMARY_PASSES, progress, is_stopped=lambda: False) as snapshot:
        return snapshot.summarize()


def read_cluster_version(snapshot: Path) -> ClusterVersion:
    """Read the OpenShift ClusterVersion from a snapshot without verifying it. Raises DamagedDatabase,
    UnreadableDatabase."""
    with SnapshotReader(snapshot) as database:
        stored = database.read_newest_value(cluster_version.CLUSTER_VERSION_KEY)
    _, bytes_fields = parse_key_value(stored)
    return cluster_version.parse_value(bytes_fields[VALUE_FIELD])


def reverify_backup(backup: Backup, progress: ReadProgress) -> BackupVerification:
    """Verify the local copy. Raises NotAllowed, and like ``verify_backup``."""
    path = require_local_snapshot(backup)
    progress.update(path.name)
    return verify_backup(
        path,
        _find_resources(backup),
        lambda done, total: progress.update(path.name, done, total),
        progress.is_stopped,
    )


def rehearse_local_backup(backup: Backup, progress: ReadProgress) -> RehearsalResult:
    """Restore the local copy into a temporary etcd on this machine. Raises NotAllowed, Cancelled."""
    from etcdtui.child_processes import etcd_binaries
    from etcdtui.procedures.backup.rehearsal import rehearse_restore

    return rehearse_restore(
        require_local_snapshot(backup),
        etcd_binaries.find_rehearsal_binaries,
        progress.update,
        progress.is_stopped,
    )


def compare_backups(before: Backup, after: Backup, progress: ReadProgress) -> Differences:
    """Return the differences between two local backups. Raises NotAllowed, DamagedDatabase,
    UnreadableDatabase, Cancelled."""
    with (
        _open_backup(before, progress, SNAPSHOT_PASSES) as old,
        _open_backup(after, progress, SNAPSHOT_PASSES) as new,
    ):
        return list_differences(compare_entries(old.iter_live_keys(), new.iter_live_keys()))


def compare_with_live(before: Backup, open_live: LiveKeysOpener, progress: ReadProgress) -> Differences:
    """Return the differences between a local backup and the running cluster.

    Raises the same errors as ``compare_backups`` and ``open_live``.
    """
    with (
        _open_backup(before, progress, SNAPSHOT_PASSES) as old,
        open_live(progress.update, progress.is_stopped) as cluster,
    ):
        result = list_differences(
            compare_entries(old.iter_live_keys(), cluster.iter_live_keys(), exact=False)
        )
        return replace(result, revision=cluster.find_last_revision())


def search_backups(
    backups: Sequence[Backup],
    object_name: str,
    progress: ReadProgress,
    on_result: Callable[[SearchResult], None],
) -> None:
    """Search all local backups for an object, in the given order. Raises Cancelled."""
    from etcdtui.openshift.objects.selectors import find_keys

    for backup in backups:
        try:
            with _open_backup(backup, progress, SNAPSHOT_PASSES) as snapshot:
                on_result(SearchResult(backup, find_keys(snapshot, _find_resources(backup), object_name)))
        except Cancelled:
            raise
        except EtcdTuiError as error:
            on_result(SearchResult(backup, error=error.message))


def _find_resources(backup: Backup) -> Path | None:
    """Return the resources archive next to the local snapshot, which has the keys for encrypted values."""
    copy = find_local_copy(backup)
    if copy is None or copy.file_set.resources is None:
        return None
    return require_local_snapshot(backup).with_name(copy.file_set.resources.name)


def _open_backup(backup: Backup, progress: ReadProgress, passes: int) -> SnapshotReader:
    path = require_local_snapshot(backup)
    progress.update(path.name)
    return _open_with_progress(
        path, passes, lambda done, total: progress.update(path.name, done, total), progress.is_stopped
    )


def _open_with_progress(
    path: Path, passes: int, progress: Callable[[int, int], None], is_stopped: Callable[[], bool]
) -> SnapshotReader:
    """Open a snapshot that reports its progress while its pages are read ``passes`` times."""
    snapshot: SnapshotReader | None = None

    # The reader has no progress callback, so progress is reported whenever it checks for cancellation.
    def report_and_check_stopped() -> bool:
        if snapshot is not None:
            progress(snapshot.page_reads, passes * snapshot.page_count)
        return is_stopped()

    snapshot = SnapshotReader(path, cancelled=report_and_check_stopped)
    return snapshot
