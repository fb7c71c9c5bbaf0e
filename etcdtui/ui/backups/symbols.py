"""Symbols and words for backups. A symbol always stands beside a word."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from datetime import datetime

from etcdtui.model.backups.host_files import Completeness
from etcdtui.model.backups.locations import Backup, BackupCopy
from etcdtui.model.backups.verification import Outcome
from etcdtui.text import clean
from etcdtui.ui.rendering.styled_text import Role, Span

OUTCOME = {
    Outcome.OK: ("✓", Role.GOOD),
    Outcome.FAILED: ("✗", Role.BAD),
    Outcome.NOT_APPLICABLE: ("–", Role.MUTED),
}
_LACKING = {
    Completeness.ONLY_SNAPSHOT: "✗ no resources",
    Completeness.ONLY_RESOURCES: "✗ no snapshot",
    Completeness.HALF_WRITTEN: "✗ half-written",
    Completeness.EMPTY: "✗ empty file",
}


def key_of(backup: Backup) -> str:
    """Row key, stable while the first copy stays in its place."""
    first = backup.copies[0]
    parts = (backup.stamp, "dirty" if backup.dirty else "", first.place.kind, first.place.name)
    return "\0".join((*parts, first.set.directory))


def same_backup(one: Backup, other: Backup) -> bool:
    """Whether ``other`` is a newer state of ``one``: copies may come and go, one in common is enough."""
    if (one.stamp, one.dirty) != (other.stamp, other.dirty):
        return False
    return bool(_homes(one) & _homes(other))


def _homes(backup: Backup) -> set[tuple[str, str, str]]:
    return {(copy.place.kind, copy.place.name, copy.set.directory) for copy in backup.copies}


def when(backup: Backup) -> str:
    """For example 2026-11-23 02:00, in local time; file names use the host's time."""
    taken = backup.taken
    return clean(backup.stamp, 20) if taken is None else f"{datetime.fromtimestamp(taken):%Y-%m-%d %H:%M}"


def verdict(backup: Backup, foreign: bool | None) -> Span:
    """Whether the backup is usable; a problem takes precedence."""
    if not backup.complete:
        return _incomplete(backup.copies[0])
    if foreign:
        return "▲ other cluster", Role.WARN
    words, role = ("✓ verified", Role.GOOD) if backup.proven else unproven(backup)
    if backup.pre_restore:
        return (words, role) if role is Role.BAD else ("– pre-restore", Role.MUTED)
    if backup.dirty:
        return "▲ inconsistent?", Role.WARN
    return words, role


def _incomplete(copy: BackupCopy) -> Span:
    kind = copy.set.completeness
    if kind is Completeness.WRITING:
        return "◌ being written", Role.ADVICE
    if kind is Completeness.PACKED:
        return "– packed", Role.MUTED
    return _LACKING.get(kind, "✗ incomplete"), Role.BAD


def unproven(backup: Backup) -> Span:
    """Why a complete backup is not verified."""
    manifest = backup.manifest
    if manifest is not None and not manifest.good:
        failed = [check.name for check in manifest.checks if check.outcome is Outcome.FAILED]
        return f"✗ {clean(failed[0], 18)}" if failed else "✗ checks failed", Role.BAD
    if any(copy.trouble for copy in backup.copies):
        return "✗ manifest", Role.BAD
    if any(copy.manifest is not None and not copy.fits for copy in backup.copies):
        return "✗ other files", Role.BAD
    if any(copy.unread for copy in backup.copies):
        return "– not read yet", Role.MUTED
    return "– not verified", Role.WARN


def copy_state(copy: BackupCopy) -> Span:
    """The state of a single copy."""
    if not copy.complete:
        return _incomplete(copy)
    if copy.proven:
        return ("✓ verified, encrypted" if copy.encrypted else "✓ verified"), Role.GOOD
    return unproven(Backup(copy.set.stamp, copy.set.dirty, (copy,), copy.manifest if copy.fits else None))


def where(backup: Backup, name: Callable[[BackupCopy], str]) -> Span:
    """Locations of the copies; a warning if all would be lost with the cluster."""
    places = " ".join(dict.fromkeys(name(copy) for copy in backup.copies))
    if backup.complete and all(copy.place.on_cluster for copy in backup.copies):
        return f"▲ only {places}", Role.WARN
    return places, Role.PLAIN


def found_again(backup: Backup, known: Iterable[Backup]) -> Backup | None:
    """The present state of a backup in a new list."""
    return next((other for other in known if same_backup(backup, other)), None)
