"""Symbols and labels for backups. A symbol is always shown next to a word."""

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
    """Return a row key that stays the same as long as the backup's first copy does not move."""
    first = backup.copies[0]
    parts = (backup.stamp, "dirty" if backup.dirty else "", first.place.kind, first.place.name)
    return "\0".join((*parts, first.set.directory))


def same_backup(one: Backup, other: Backup) -> bool:
    """Return whether ``other`` is a later state of ``backup``. Copies come and go, so one shared copy is
    enough.
    """
    if (one.stamp, one.dirty) != (other.stamp, other.dirty):
        return False
    return bool(_homes(one) & _homes(other))


def _homes(backup: Backup) -> set[tuple[str, str, str]]:
    return {(copy.place.kind, copy.place.name, copy.set.directory) for copy in backup.copies}


def when(backup: Backup) -> str:
    """Format the backup's time as 2026-11-23 02:00, in local time. File names use the host's time instead."""
    taken = backup.taken
    return clean(backup.stamp, 20) if taken is None else f"{datetime.fromtimestamp(taken):%Y-%m-%d %H:%M}"


def verdict(backup: Backup, foreign: bool | None) -> Span:
    """Return a label that says whether the backup is usable. Problems take precedence."""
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
    """Return a label that says why a complete backup does not count as verified."""
    manifest = backup.manifest
    if manifest is not None and not manifest.good:
        failed = [check.name for check in manifest.checks if check.outcome is Outcome.FAILED]
        return f"✗ {clean(failed[0], 18)}" if failed else "✗ checks failed", Role.BAD
    if any(copy.trouble for copy in backup.copies):
        return "✗ manifest", Role.BAD
    if any(copy.manifest is not None and not copy.fits for copy in backup.copies):
        return "✗ files differ", Role.BAD
    if any(copy.unread for copy in backup.copies):
        return "– not read yet", Role.MUTED
    return "– not verified", Role.WARN


def copy_state(copy: BackupCopy) -> Span:
    """Return a label for the state of a single copy."""
    if not copy.complete:
        return _incomplete(copy)
    if copy.proven:
        return ("✓ verified, encrypted" if copy.encrypted else "✓ verified"), Role.GOOD
    return unproven(Backup(copy.set.stamp, copy.set.dirty, (copy,), copy.manifest if copy.fits else None))


def where(backup: Backup, name: Callable[[BackupCopy], str]) -> Span:
    """List the locations of the copies, as a warning if all of them would be lost with the cluster."""
    places = " ".join(dict.fromkeys(name(copy) for copy in backup.copies))
    if backup.complete and all(copy.place.on_cluster for copy in backup.copies):
        return f"▲ only {places}", Role.WARN
    return places, Role.PLAIN


def found_again(backup: Backup, known: Iterable[Backup]) -> Backup | None:
    """Return the current state of ``backup`` from a new listing, or None if it is gone."""
    return next((other for other in known if same_backup(backup, other)), None)
