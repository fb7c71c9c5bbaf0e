"""Formats the backups of a view, and the locations that could not be listed, as text or JSON. Pure."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

from etcdtui.text import age, clean, grouped, size

if TYPE_CHECKING:
    from etcdtui.model.backups.locations import Backup, Location
    from etcdtui.model.cluster.view import ClusterView
    from etcdtui.model.readings import Reading


def table(view: ClusterView) -> Iterator[str]:
    """Yield a line for each backup, newest first, and then for each location that could not be listed."""
    from etcdtui.model.cluster.backup_inventory import foreign_to, looked_in
    from etcdtui.ui.backups.symbols import verdict

    unlisted = [reason for _, reason in silent(view)]
    if not view.known_backups:
        none = f"No backup of {clean(view.name)} is known."
        if unlisted:
            none = f"No backup of {clean(view.name)} was found in the locations that could be listed."
        yield f"{none} {looked_in(view)}".strip()
    rows = [("TAKEN", "AGE", "SIZE", "REVISION", "VERIFIED", "WHERE")] if view.known_backups else []
    for backup in view.known_backups:
        old = backup.age(view.now)
        ago = "?" if old is None else age(old)
        if old is not None and old > view.max_backup_age:
            ago += ", old"
        revision = grouped(backup.revision) if backup.revision is not None else ""
        state, _ = verdict(backup, foreign_to(view, backup))
        where = ", ".join(clean(label, 60) for label in backup.places)
        rows.append((backup.stamp, ago, size(backup.size), revision, state, where))
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for *cells, where in rows:
        aligned = (f"{cell:{side}{wide}}" for cell, side, wide in zip(cells, "<>>><", widths, strict=False))
        yield "  ".join((*aligned, where))
    yield from unlisted


def silent(view: ClusterView) -> Iterator[tuple[Location, str]]:
    """Yield each location whose backups are currently unknown, with a message that says why."""
    from etcdtui.model.backups.locations import Location, LocationKind

    readings: list[tuple[Location, Reading[Any]]] = [
        (Location(LocationKind.HOST, host.name), host.facts if host.link.problem is None else host.link)
        for host in view.hosts
    ]
    # A host's entry in the view's locations lists only manifests, so the host's facts are checked instead.
    for host in view.hosts:
        if host.link.problem is None and host.facts.value is not None and not host.facts.value.whole:
            yield (
                Location(LocationKind.HOST, host.name),
                f"{clean(host.name)} could not be listed: it is only reachable through the API.",
            )
    readings += [(seen.place, seen.sets) for seen in view.places if seen.place.kind is not LocationKind.HOST]
    for place, reading in readings:
        if reading.problem is not None or reading.value is None:
            why = reading.problem.message if reading.problem else "it has not responded yet"
            yield place, f"{clean(place.label)} could not be listed: {clean(why.rstrip('.'), 1000)}."


def as_json(view: ClusterView) -> dict[str, Any]:
    """Return the backups and locations as JSON data, with sizes in bytes and times in epoch seconds."""
    return {
        "cluster": view.name,
        "at": view.now,
        "places": [
            {
                "place": seen.place.label,
                "kind": seen.place.kind.value,
                "listed": seen.listed,
                "problem": seen.sets.problem.message if seen.sets.problem else None,
            }
            for seen in view.places
        ],
        "backups": [_backup_json(backup, view) for backup in view.known_backups],
    }


def _backup_json(backup: Backup, view: ClusterView) -> dict[str, Any]:
    from etcdtui.model.backups.origin import identify
    from etcdtui.model.cluster.backup_inventory import identity_of

    whose = identify(backup.manifest, identity_of(view))
    return {
        "stamp": backup.stamp,
        "taken": backup.taken,
        "size": backup.size,
        "revision": backup.revision,
        "proven": backup.proven,
        "complete": backup.complete,
        "possibly_dirty": backup.dirty,
        "off_cluster": backup.off_cluster,
        "foreign": whose.foreign,
        "origin": whose.origin,
        "cluster": backup.manifest.cluster if backup.manifest else None,
        "copies": [
            {
                "place": copy.place.label,
                "kind": copy.place.kind.value,
                "location": copy.set.directory,
                "state": copy.set.completeness.value,
                "proven": copy.proven,
                "encrypted": copy.encrypted,
                "trouble": copy.trouble or None,
            }
            for copy in backup.copies
        ],
    }
