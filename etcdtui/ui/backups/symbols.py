"""Symbols and labels for backups. A symbol is always shown next to a word."""

from collections.abc import Callable, Collection, Iterable, Sequence
from datetime import datetime

from etcdtui.model.backups.host_files import Completeness
from etcdtui.model.backups.locations import Backup, BackupCopy, Location, LocationKind
from etcdtui.model.backups.verification import CheckOutcome
from etcdtui.text import sanitize
from etcdtui.ui.rendering.styled_text import Role, Span

OUTCOME_SYMBOLS = {
    CheckOutcome.OK: ("✓", Role.GOOD),
    CheckOutcome.FAILED: ("✗", Role.BAD),
    CheckOutcome.NOT_APPLICABLE: ("–", Role.MUTED),
}
_UNREADABLE_STATUS = "▲ not readable", Role.WARN
_INCOMPLETE_LABELS = {
    Completeness.ONLY_SNAPSHOT: "✗ no resources",
    Completeness.ONLY_RESOURCES: "✗ no snapshot",
    Completeness.HALF_WRITTEN: "✗ half-written",
    Completeness.EMPTY: "✗ empty file",
}


def find_unfinished_copies(backups: Sequence[Backup]) -> list[Backup]:
    """Return the entries that are only an unfinished download or upload of a complete backup.

    Incomplete files on a host are left out, as they may be another backup of the same second.
    """
    complete = {(backup.stamp, backup.dirty) for backup in backups if backup.is_complete}
    return [
        backup
        for backup in backups
        if not backup.is_complete
        and not backup.copies[0].location.is_host
        and (backup.copies[0].file_set.writing or backup.copies[0].file_set.has_partial_file)
        and (backup.stamp, backup.dirty) in complete
    ]


def make_backup_row_key(backup: Backup) -> str:
    """Return a row key that stays the same as long as the backup's first copy does not move."""
    first = backup.copies[0]
    parts = (backup.stamp, "dirty" if backup.dirty else "", first.location.kind, first.location.name)
    return "\0".join((*parts, first.file_set.directory))


def is_same_backup(backup: Backup, other: Backup) -> bool:
    """Return whether ``other`` is a later state of ``backup``.

    Copies come and go, so one shared copy is enough.
    """
    if (backup.stamp, backup.dirty) != (other.stamp, other.dirty):
        return False
    return bool(_list_copy_locations(backup) & _list_copy_locations(other))


def _list_copy_locations(backup: Backup) -> set[tuple[str, str, str]]:
    return {(copy.location.kind, copy.location.name, copy.file_set.directory) for copy in backup.copies}


def format_backup_time(backup: Backup) -> str:
    """Format the backup's time as 2026-11-23 02:00, in local time. File names use the host's time instead."""
    taken = backup.taken_at
    return sanitize(backup.stamp, 20) if taken is None else f"{datetime.fromtimestamp(taken):%Y-%m-%d %H:%M}"


def format_backup_status(backup: Backup, is_foreign: bool | None) -> Span:
    """Return a label that says whether the backup is usable. Problems take precedence."""
    if is_foreign and backup.has_both_files:
        return "▲ other cluster", Role.WARN
    if not backup.is_complete:
        return _format_incomplete_status(backup.copies[0])
    if all(copy.read_error for copy in backup.copies):
        return _UNREADABLE_STATUS
    label, role = ("✓ verified", Role.GOOD) if backup.is_verified else format_unverified_status(backup)
    if backup.is_pre_restore or backup.is_pre_update:
        occasion = "pre-restore" if backup.is_pre_restore else "pre-update"
        return (label, role) if role is Role.BAD else (f"– {occasion}", Role.MUTED)
    if backup.dirty:
        return "▲ inconsistent?", Role.WARN
    return label, role


def _format_incomplete_status(copy: BackupCopy) -> Span:
    completeness = copy.file_set.completeness
    if completeness is Completeness.WRITING:
        return "◌ being written", Role.ADVICE
    if copy.is_packed:
        return ("✗ damaged", Role.BAD) if copy.damage else ("– packed", Role.MUTED)
    return _INCOMPLETE_LABELS.get(completeness, "✗ incomplete"), Role.BAD


def format_unverified_status(backup: Backup) -> Span:
    """Return a label that says why a complete backup does not count as verified."""
    if backup.is_damaged:
        return "✗ damaged", Role.BAD
    manifest = backup.manifest
    if manifest is not None and not manifest.is_good:
        failed_checks = [check.name for check in manifest.checks if check.outcome is CheckOutcome.FAILED]
        reason = sanitize(failed_checks[0], 18) if failed_checks else "checks failed"
        return f"✗ {reason}", Role.BAD
    if any(copy.manifest_error for copy in backup.copies):
        return "✗ manifest", Role.BAD
    if any(copy.manifest is not None and not copy.matches_manifest for copy in backup.copies):
        return "✗ files differ", Role.BAD
    if any(copy.manifest_unread for copy in backup.copies):
        return "– not read yet", Role.MUTED
    return "– not verified", Role.WARN


def format_copy_status(copy: BackupCopy) -> Span:
    """Return a label for the state of a single copy."""
    if not copy.is_complete:
        return _format_incomplete_status(copy)
    if copy.read_error:
        return _UNREADABLE_STATUS
    if copy.is_verified:
        return ("✓ verified, encrypted" if copy.encrypted else "✓ verified"), Role.GOOD
    manifest = copy.manifest if copy.matches_manifest else None
    single_copy_backup = Backup(copy.file_set.stamp, copy.file_set.dirty, (copy,), manifest)
    return format_unverified_status(single_copy_backup)


def format_location_name(location: Location) -> str:
    """Return the name of a host or store, or "local" for this machine."""
    return sanitize(location.label, 100)


def sort_copies_by_safety(backup: Backup, stale_hosts: Collection[str] = ()) -> list[BackupCopy]:
    """Return the copies that would survive the cluster first, and those on unreachable hosts last."""

    def rank(copy: BackupCopy) -> tuple[bool, bool, bool]:
        location = copy.location
        is_stale = location.is_host and location.name in stale_hosts
        return location.is_on_cluster, is_stale, location.kind is not LocationKind.LOCAL

    return sorted(backup.copies, key=rank)


def format_backup_locations(
    backup: Backup, format_location: Callable[[BackupCopy], str], stale_hosts: Collection[str] = ()
) -> Span:
    """List the locations of the copies, as a warning if all of them would be lost with the cluster.

    The safest come first, so that a narrow column does not hide them. ``format_location`` names the hosts.
    """
    names = (
        format_location(copy) if copy.location.is_host else format_location_name(copy.location)
        for copy in sort_copies_by_safety(backup, stale_hosts)
    )
    locations = ", ".join(dict.fromkeys(names))
    if backup.has_both_files and all(copy.location.is_on_cluster for copy in backup.copies):
        return f"▲ only {locations}", Role.WARN
    return locations, Role.PLAIN


def find_updated_backup(backup: Backup, known_backups: Iterable[Backup]) -> Backup | None:
    """Return the current state of ``backup`` from a new listing, or None if it is gone."""
    return next((other for other in known_backups if is_same_backup(backup, other)), None)
