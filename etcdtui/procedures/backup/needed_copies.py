"""Decides whether copies of backups may be destroyed: by pruning, to free a disk, or with their host.

All three ask ``find_needed_copies``. Only a local copy whose checksums were just compared is known to be
readable. An open run with ``reads_backups`` keeps only the backups from before its start, so that a forgotten
run fills no disk. Advice to delete backups by hand bypasses this rule, and must therefore include
``MANUAL_REMOVAL_CAUTION``.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import lru_cache
from pathlib import Path

from etcdtui.errors import EtcdTuiError
from etcdtui.local_files import compute_sha256
from etcdtui.model.backups.locations import LOCAL_MACHINE, Backup, BackupCopy, Location
from etcdtui.model.cluster.storage.backup_inventory import (
    find_unavailable_locations,
    is_outside_own_directory,
    list_own_backups,
)
from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.backup.open_runs import list_open_runs
from etcdtui.procedures.journal.reader import RunRecord
from etcdtui.text import format_count


@dataclass(frozen=True, slots=True)
class NeededCopy:
    """``run`` names the open run that may need the copy. Without one, nothing is known to replace it.

    ``unread_locations`` have other copies of it, which may or may not be readable.
    """

    backup: Backup
    copy: BackupCopy
    run: str = ""
    unread_locations: tuple[Location, ...] = ()


def find_needed_copies(
    view: ClusterView, copies: Collection[BackupCopy], runs: Iterable[RunRecord] = ()
) -> list[NeededCopy]:
    """Return those of ``copies`` that must not be destroyed, assuming that all the others are.

    ``runs`` are from this machine's journal. A local backup may be read, which takes seconds the first time.
    """
    if not copies:
        return []
    keys = frozenset(map(get_copy_key, copies))
    needed = list(_find_newest_copies(view, keys))
    if run := max(list_open_runs(view, runs), key=lambda run: run.needs_backups_until, default=None):
        needed += (
            NeededCopy(backup, copy, run.description)
            for backup in list_own_backups(view)
            if backup.is_pre_restore
            or backup.is_database_copy
            or (backup.taken_at or 0.0) <= run.needs_backups_until
            for copy in backup.copies
            if get_copy_key(copy) in keys
        )
    return needed


def describe_needed_backups(needed: Sequence[NeededCopy]) -> Iterator[str]:
    for run in dict.fromkeys(entry.run for entry in needed):
        count = len({entry.backup.stamp for entry in needed if entry.run == run})
        kept = f"{format_count(count, 'old backup')} {'is' if count == 1 else 'are'} kept"
        if run:
            yield f"{kept} for {run}. If nobody needs that run, abandon it with :resume in the dashboard."
        else:
            yield f"{kept} because no other copy is known to be readable."


def get_copy_key(copy: BackupCopy) -> tuple[Location, str, str]:
    return copy.location, copy.file_set.directory, copy.file_set.stamp


def _find_newest_copies(
    view: ClusterView, keys: frozenset[tuple[Location, str, str]]
) -> Iterator[NeededCopy]:
    """Yield the copies of the newest backup, unless one that stays is known to be readable.

    The newest verified one is needed too. So is the next older one if a backup is packed, encrypted
    everywhere, or has a damaged copy, because its size then says nothing.
    """
    unavailable = find_unavailable_locations(view)
    has_plausible_backup = False
    # A forced backup does not take the place of a clean one.
    for backup in sorted(list_own_backups(view), key=lambda backup: backup.dirty):
        if has_plausible_backup and not backup.is_verified:
            continue
        usable = [copy for copy in backup.copies if copy.is_usable]
        read = [copy for copy in usable if _can_be_compared(copy)]
        damaged = [copy for copy in read if not has_verified_contents(copy)]
        leaving = [copy for copy in usable if copy not in damaged and get_copy_key(copy) in keys]
        staying = [copy for copy in usable if copy not in damaged and copy not in leaving]
        staying = [copy for copy in staying if copy.location not in unavailable]
        if any(copy in read and not copy.location.is_on_cluster for copy in staying):
            return
        unread_locations = tuple(dict.fromkeys(copy.location for copy in staying))
        yield from (NeededCopy(backup, copy, "", unread_locations) for copy in leaving if not copy.encrypted)
        if damaged or any(copy.damage for copy in backup.copies):
            continue
        plain = [copy for copy in (*leaving, *staying) if not (copy.encrypted or copy.is_packed)]
        if any(copy.is_verified for copy in plain):
            return
        if backup.description is None:  # then only its directory says whose it is
            plain = [copy for copy in plain if not is_outside_own_directory(copy, view.storage_name)]
        has_plausible_backup = has_plausible_backup or bool(plain)


def _can_be_compared(copy: BackupCopy) -> bool:
    """Any other copy would have to be downloaded, and perhaps decrypted."""
    return copy.location == LOCAL_MACHINE and copy.is_verified and not copy.encrypted


def has_verified_contents(copy: BackupCopy) -> bool:
    """A manifest and matching sizes only show that the files were intact once."""
    assert copy.manifest is not None
    try:
        for file in copy.manifest.files:
            path = Path(copy.file_set.directory, file.name)
            status = path.stat()
            if _compute_digest(path, status.st_ino, status.st_ctime_ns) != file.sha256:
                return False
    except OSError, EtcdTuiError:
        return False
    return True


@lru_cache(maxsize=256)
def _compute_digest(path: Path, inode: int, changed_at_ns: int) -> str:
    """A file is read again only after a change, because conditions ask every few seconds."""
    return compute_sha256(path)
