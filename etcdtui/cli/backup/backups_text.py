"""Formats the backups of a view, and the locations that could not be listed, as text or JSON. Pure."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

from etcdtui.advice_text import Advice
from etcdtui.cli.name_fields import names_to_json
from etcdtui.cli.terminal_output import ColouredText, Tone
from etcdtui.text import format_count, format_number, format_short_duration, format_size, sanitize

if TYPE_CHECKING:
    from etcdtui.model.backups.locations import Backup, Location
    from etcdtui.model.cluster.view import ClusterView


def format_backup_table(view: ClusterView) -> Iterator[str]:
    """Yield a line for each backup, newest first, and then for each location that could not be listed."""
    from etcdtui.model.cluster.storage.backup_inventory import (
        describe_doubted_backups,
        describe_outdating_event,
        describe_searched_directories,
        describe_searched_stores,
        is_from_other_cluster,
        list_own_backups,
    )
    from etcdtui.ui.backups.symbols import format_backup_status
    from etcdtui.ui.rendering.styled_text import Role

    listing_errors = [reason for _, reason in iter_listing_errors(view)]
    if not view.known_backups:
        message = f"No backup of {sanitize(view.name)} is known."
        if listing_errors:
            message = f"No backup of {sanitize(view.name)} was found in the locations that could be listed."
        yield Advice(message, describe_searched_directories(view), describe_searched_stores(view))
    rows = [("TAKEN", "AGE", "SIZE", "REVISION", "VERIFIED", "WHERE")] if view.known_backups else []
    row_tones = [(Tone.MUTED,) * len(titles) for titles in rows]
    tones_by_role = {Role.GOOD: Tone.GOOD, Role.WARN: Tone.WARN, Role.BAD: Tone.BAD, Role.MUTED: Tone.MUTED}
    newest = next(iter(list_own_backups(view)), None)
    event = describe_outdating_event(view, newest) if newest else ""
    for backup in view.known_backups:
        age_seconds = backup.age(view.now)
        age_text = "?" if age_seconds is None else format_short_duration(age_seconds)
        age_tone = Tone.PLAIN
        is_too_old = age_seconds is not None and age_seconds > view.max_backup_age
        if is_too_old or (backup is newest and event):
            age_text, age_tone = f"{age_text}, old", Tone.WARN
        revision = format_number(backup.revision) if backup.revision is not None else ""
        state, role = format_backup_status(backup, is_from_other_cluster(view, backup))
        locations = ", ".join(sanitize(label, 60) for label in backup.location_labels)
        rows.append((backup.stamp, age_text, format_size(backup.size), revision, state, locations))
        state_tone = tones_by_role.get(role, Tone.PLAIN)
        row_tones.append((Tone.PLAIN, age_tone, Tone.PLAIN, Tone.PLAIN, state_tone, Tone.PLAIN))
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    # The last column is not padded, so it has no alignment.
    for (*cells, locations), tones in zip(rows, row_tones, strict=True):
        aligned = (
            f"{cell:{alignment}{width}}  "
            for cell, alignment, width in zip(cells, "<>>><", widths, strict=False)
        )
        yield ColouredText(*zip((*aligned, locations), tones, strict=True))
    if event:
        yield ColouredText((f"The last backup is from before {event}. Take a new one.", Tone.WARN))
    if doubt := describe_doubted_backups(view):
        yield doubt
    gaps = [listing.search_gap for listing in view.locations if listing.search_gap and view.known_backups]
    yield from (ColouredText((sanitize(gap, 500), Tone.MUTED)) for gap in gaps)
    yield from (
        ColouredText((reason, Tone.WARN)) for reason in (*_describe_unreadable(view), *listing_errors)
    )


def _describe_unreadable(view: ClusterView) -> Iterator[str]:
    """Yield one message for all copies in a location that cannot be read for the same reason."""
    stamps_by_reason: dict[tuple[Location, str], list[str]] = {}
    for backup in view.known_backups:
        for copy in backup.copies:
            if copy.read_error:
                stamps_by_reason.setdefault((copy.location, copy.read_error), []).append(backup.stamp)
    for (location, reason), (newest, *older) in stamps_by_reason.items():
        others = f" The same is true of {format_count(len(older), 'older backup')}." if older else ""
        yield sanitize(f"{newest} {location.phrase} cannot be read now. {reason}{others}", 1000)


def iter_listing_errors(view: ClusterView) -> Iterator[tuple[Location, str]]:
    """Yield each location whose backups are currently unknown, with a message that says why."""
    from etcdtui.model.cluster.storage.unlisted_locations import find_unlisted_locations
    from etcdtui.model.sources.unknown import UnknownReason

    for location, gap in find_unlisted_locations(view).items():
        if gap.problem is not None:
            cause = gap.problem.message
        elif gap.reason is UnknownReason.NOT_CONFIGURED:
            cause = "it is only reachable through the API"
        else:
            cause = "it has not responded yet"
        yield (
            location,
            f"{sanitize(location.label)} could not be listed: {sanitize(cause.rstrip('.'), 1000)}.",
        )


def backups_to_json(view: ClusterView) -> dict[str, Any]:
    """Return the backups and locations as JSON data, with sizes in bytes and times in epoch seconds."""
    return {
        **names_to_json(view),
        "at": view.now,
        "places": [
            {
                "place": location_view.location.name,
                "kind": location_view.location.kind.value,
                "listed": location_view.is_listed,
                "problem": location_view.copies.problem.message if location_view.copies.problem else None,
                "not_searched": location_view.search_gap or None,
            }
            for location_view in view.locations
        ],
        "backups": [_backup_to_json(backup, view) for backup in view.known_backups],
    }


def _backup_to_json(backup: Backup, view: ClusterView) -> dict[str, Any]:
    from etcdtui.model.backups.origin import identify_origin
    from etcdtui.model.cluster.storage.backup_inventory import get_cluster_identity

    ownership = identify_origin(backup.description, get_cluster_identity(view))
    return {
        "stamp": backup.stamp,
        "taken": backup.taken_at,
        "size": backup.size,
        "revision": backup.revision,
        "proven": backup.is_verified,
        "complete": backup.is_complete,
        "packed": backup.is_packed,
        "possibly_dirty": backup.dirty,
        "off_cluster": backup.is_off_cluster,
        "foreign": ownership.is_foreign,
        "origin": ownership.origin,
        "cluster": backup.manifest.cluster if backup.manifest else None,
        "copies": [
            {
                "place": copy.location.name,
                "kind": copy.location.kind.value,
                "location": copy.file_set.directory,
                "state": copy.file_set.completeness.value,
                "proven": copy.is_verified,
                "encrypted": copy.encrypted,
                "trouble": copy.manifest_error or copy.read_error or None,
            }
            for copy in backup.copies
        ],
    }
