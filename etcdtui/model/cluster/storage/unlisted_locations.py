"""Finds the backup locations whose contents are unknown. Nothing may be concluded from their listings."""

import math

from etcdtui.model.backups.locations import Location, LocationKind
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import Unknown
from etcdtui.text import join_with_and, sanitize


def find_unlisted_locations(view: ClusterView, max_age: float = math.inf) -> dict[Location, Unknown]:
    """Return the locations that have no listing from the last ``max_age`` seconds, each with the reason."""
    gaps: dict[Location, Unknown | None] = {}
    for host in view.hosts:
        facts = view.observe_host_files(host)
        gap = facts if isinstance(facts, Unknown) else host.facts.find_gap(host.name, view.now, max_age)
        gaps[Location(LocationKind.HOST, host.name)] = gap
    for listing in view.locations:
        location = listing.location
        if not location.is_host:
            subject = "this machine" if location.kind is LocationKind.LOCAL else location.name
            gaps[location] = listing.copies.find_gap(subject, view.now, max_age)
        elif gaps.get(location) is None and listing.copies.problem is not None:  # its manifests
            gaps[location] = Unknown.from_problem(location.name, listing.copies.problem)
    return {location: gap for location, gap in gaps.items() if gap is not None}


def qualify_missing_backup(view: ClusterView, statement: str, *, off_cluster: bool = False) -> str:
    """Complete a statement such as "No backup was found" with the locations that were not searched.

    With ``off_cluster``, the hosts do not matter.
    """
    names = [
        sanitize(gap.subject, 100)
        for location, gap in find_unlisted_locations(view).items()
        if not (off_cluster and location.is_host)
    ]
    return f"{statement}, but {join_with_and(names)} could not be listed." if names else f"{statement}."
