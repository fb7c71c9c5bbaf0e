"""Lists what a view has not seen, so that every command and pane can name it."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from enum import StrEnum

from etcdtui.model.backups.listing import is_manifest
from etcdtui.model.cluster.health import is_host_outside_cluster
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.identity_key import cache_per_view
from etcdtui.model.cluster.lock import Lock
from etcdtui.model.cluster.member_state import MemberHealth, MemberState
from etcdtui.model.cluster.probes.restart_loop import may_be_in_restart_loop
from etcdtui.model.cluster.probes.stray_process import may_run_outside_pod
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.sources.failures import Fault
from etcdtui.model.sources.unknown import (
    CONTAINERS_OF,
    ETCD_ON,
    Unknown,
    UnknownReason,
    describe_unknown,
    list_unknown,
)


class SourceKind(StrEnum):
    """The values appear in JSON output."""

    API = "api"
    HOST = "host"
    MEMBER = "member"
    CONTAINERS = "containers"
    LOCATION = "location"


@dataclass(frozen=True, slots=True)
class UnreadSource:
    """``name`` is that of the API's part, the host, the member or the location. The whole API has none."""

    kind: SourceKind
    name: str
    unknown: Unknown


@cache_per_view
def list_unread_sources(view: ClusterView) -> tuple[UnreadSource, ...]:
    if (gap := view.host_gap) is not None:
        return (*_iter_api(view), *_iter_without_hosts(view, gap))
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


def has_late_source(view: ClusterView, *kinds: SourceKind) -> bool:
    return any(source.kind in kinds and source.unknown.is_late for source in list_unread_sources(view))


def list_late_locks(view: ClusterView) -> tuple[Unknown, ...]:
    """Return the hosts that may yet answer with the lock of a running procedure."""
    return select_late(view.observe_lock(host) for host in _list_cluster_hosts(view))


def list_known_locks(view: ClusterView) -> list[Lock]:
    """List the hosts' locks. While none can be read, those of runs that were last seen active count."""
    locks = [view.observe_lock(host) for host in view.hosts]
    if all(isinstance(lock, Unknown) for lock in locks):
        return [lock for lock in map(view.recall_lock, view.hosts) if lock and not lock.is_interrupted]
    return [lock for lock in locks if isinstance(lock, Lock)]


def find_running_lock(view: ClusterView) -> Lock | None:
    """Return the lock of a procedure that is running, unless it has long been waiting for its user."""
    return next((lock for lock in list_known_locks(view) if not lock.is_unattended), None)


def may_procedure_be_running(view: ClusterView) -> bool:
    """Return whether a lock is held, or a host has yet to answer. A host that has failed does not count."""
    return find_running_lock(view) is not None or bool(list_late_locks(view))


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
    rows = assess_cluster_health(view).members
    for row in rows:
        unknown = _explain_unknown_state(view, row) if row.state is MemberState.UNKNOWN else None
        if unknown is not None:
            yield UnreadSource(SourceKind.MEMBER, row.member.label, unknown)
        elif (containers := find_unread_containers(view, row)) is not None:
            yield UnreadSource(SourceKind.CONTAINERS, row.member.label, containers)


def _iter_without_hosts(view: ClusterView, gap: Unknown) -> Iterator[UnreadSource]:
    """Yield the hosts, and what only they could still tell."""

    def make_source(kind: SourceKind, subject: str, name: str = "") -> UnreadSource:
        return UnreadSource(kind, name, replace(gap, subject=subject))

    yield UnreadSource(SourceKind.HOST, "", gap)
    yield make_source(SourceKind.LOCATION, "the backups")
    rows = assess_cluster_health(view).members
    if all(row.state is MemberState.UNKNOWN for row in rows):
        if not (view.pasted and view.pasted.endpoints):
            yield make_source(SourceKind.MEMBER, "etcd's own answers")
    else:
        yield from (make_source(x.kind, x.unknown.subject, x.name) for x in _iter_members(view))
    if view.log_review is None:
        yield make_source(SourceKind.CONTAINERS, "etcd's logs")
        return
    for row in rows:
        if row.member.name and row.member.name not in view.log_review.members:
            yield make_source(SourceKind.CONTAINERS, f"the log of {row.member.name}", row.member.name)


def _explain_unknown_state(view: ClusterView, row: MemberHealth) -> Unknown:
    subject = ETCD_ON + row.member.label
    if row.problem is None:
        return Unknown(subject, UnknownReason.OUTDATED if row.status else UnknownReason.PENDING)
    if row.problem.fault is not Fault.NOT_QUERIED:
        return Unknown.from_problem(subject, row.problem)
    if view.query_host or select_late(map(view.observe_host, view.hosts)):
        return Unknown(subject, UnknownReason.PENDING)
    return Unknown(subject, UnknownReason.FAILED, detail="no host can query it")


def find_unread_containers(view: ClusterView, row: MemberHealth) -> Unknown | None:
    """Return what is missing if a voter is corrupt or may be undependable, and no probe has settled it."""
    probe = view.probes.get(row.member.id)
    own_host = probe.own_host if probe else None
    container = own_host.latest_container if own_host else None
    # Only its log shows whether a running container has got past the ports.
    lacks_log = own_host is None or (container is not None and not container.last_lines)
    # An alarm keeps the pod's status from being updated, so the probe was the only way to tell.
    relies_on_probe = row.state is MemberState.ALARM and probe is not None and probe.is_complete
    may_be_stray = lacks_log and (relies_on_probe or may_run_outside_pod(row))
    if not row.is_voting or (own_host and not may_be_stray):
        return None
    is_corrupt = row.status is not None and row.member.id in row.status.corrupt_members
    if not (is_corrupt or may_be_stray or may_be_in_restart_loop(view, row)):
        return None
    has_failed = probe is not None and probe.is_complete
    reason = UnknownReason.FAILED if has_failed else UnknownReason.PENDING
    return Unknown(CONTAINERS_OF + row.member.label, reason)


def list_unprobed_stopped_members(view: ClusterView) -> tuple[UnreadSource, ...]:
    """Return the stopped members on reachable hosts whose log was not read, so that they may not start."""
    sources = []
    for row in assess_cluster_health(view).members:
        probe, name = view.probes.get(row.member.id), row.member.label
        is_host_up = row.host is not None and row.host.link.problem is None
        if row.state is MemberState.DOWN and is_host_up and not (probe and probe.own_host):
            unknown = Unknown(CONTAINERS_OF + name, UnknownReason.FAILED)
            sources.append(UnreadSource(SourceKind.CONTAINERS, name, unknown))
    return tuple(sources)


def _iter_locations(view: ClusterView) -> Iterator[UnreadSource]:
    for listing in view.locations:
        label = listing.location.label
        gap = listing.copies.find_gap(f"the backup location {label}", view.now, float("inf"))
        if gap is not None and not listing.location.is_host:
            yield UnreadSource(SourceKind.LOCATION, listing.location.name, gap)
    read_hosts = {listing.location.name for listing in view.locations if listing.location.is_host}
    for host in view.hosts:
        facts = host.facts.value
        if facts is not None and host.name not in read_hosts and any(map(is_manifest, facts.backups)):
            unknown = Unknown(f"the backup manifests on {host.name}", UnknownReason.PENDING)
            yield UnreadSource(SourceKind.LOCATION, host.name, unknown)
