"""Lists what a view has not seen, so that every command and pane can name it."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from enum import StrEnum

from etcdtui.model.cluster.health import is_host_outside_cluster
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.identity_key import cache_per_view
from etcdtui.model.cluster.lock import Lock
from etcdtui.model.cluster.member_state import MemberState
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.sources.unknown import Unknown, UnknownReason, describe_unknown, list_unknown


class SourceKind(StrEnum):
    """The values appear in JSON output."""

    API = "api"
    HOST = "host"
    MEMBER = "member"
    LOCATION = "location"


@dataclass(frozen=True, slots=True)
class UnreadSource:
    """``name`` is that of the API's part, the host, the member or the location. The whole API has none."""

    kind: SourceKind
    name: str
    unknown: Unknown


@cache_per_view
def list_unread_sources(view: ClusterView) -> tuple[UnreadSource, ...]:
    return (*_iter_api(view), *_iter_hosts(view), *_iter_members(view), *_iter_locations(view))


def describe_unread_sources(view: ClusterView) -> str:
    """Return a phrase such as "the nodes (no answer yet)", or "" if everything was read."""
    return describe_unknown((source.unknown for source in list_unread_sources(view)), brief=True)


def merge_unread_sources(*groups: Iterable[UnreadSource]) -> tuple[UnreadSource, ...]:
    """Return each source once, with the reason from the first group that has it."""
    merged: dict[tuple[SourceKind, str], UnreadSource] = {}
    for group in groups:
        for source in group:
            merged.setdefault((source.kind, source.name), source)
    return tuple(merged.values())


def list_late_locks(view: ClusterView) -> tuple[Unknown, ...]:
    """Return the hosts that may yet answer with the lock of a running procedure."""
    return select_late(view.observe_lock(host) for host in _list_cluster_hosts(view))


def find_running_lock(view: ClusterView) -> Lock | None:
    """Return the lock of a procedure that is seen to be running."""
    locks = (view.observe_lock(host) for host in view.hosts)
    return next((x for x in locks if isinstance(x, Lock) and not (x.is_stale or x.end_reason)), None)


def select_late(facts: Iterable[object]) -> tuple[Unknown, ...]:
    return tuple(unknown for unknown in list_unknown(*facts) if unknown.is_late)


def _iter_api(view: ClusterView) -> Iterator[UnreadSource]:
    if (gap := view.api_gap) is not None:
        yield UnreadSource(SourceKind.API, "", gap)
        return
    for part, unknown in view.platform.iter_unknown_parts():
        yield UnreadSource(SourceKind.API, part.value, unknown)


def _list_cluster_hosts(view: ClusterView) -> list[HostView]:
    health = assess_cluster_health(view)
    return [host for host in view.hosts if not is_host_outside_cluster(view, health, host)]


def _iter_hosts(view: ClusterView) -> Iterator[UnreadSource]:
    for host in _list_cluster_hosts(view):
        if isinstance(facts := view.observe_host_files(host), Unknown):
            yield UnreadSource(SourceKind.HOST, host.name, facts)


def _iter_members(view: ClusterView) -> Iterator[UnreadSource]:
    for row in assess_cluster_health(view).members:
        if row.state is not MemberState.UNKNOWN:
            continue
        subject = f"etcd on {row.member.label}"
        if row.problem is not None:
            unknown = Unknown.from_problem(subject, row.problem)
        else:
            unknown = Unknown(subject, UnknownReason.OUTDATED if row.status else UnknownReason.PENDING)
        yield UnreadSource(SourceKind.MEMBER, row.member.label, unknown)


def _iter_locations(view: ClusterView) -> Iterator[UnreadSource]:
    for listing in view.locations:
        label = listing.location.label
        gap = listing.copies.find_gap(f"the backup location {label}", view.now, float("inf"))
        if gap is not None and not listing.location.is_host:
            yield UnreadSource(SourceKind.LOCATION, label, gap)
