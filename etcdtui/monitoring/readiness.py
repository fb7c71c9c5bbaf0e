"""Predicates that tell whether a view is ready, that is, whether its sources have responded or failed."""

from typing import Any

from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.health import ELECTION_SECONDS, HealthLevel
from etcdtui.model.cluster.measurements.slowness import MIN_WINDOW_SECONDS, has_signs_of_slowness
from etcdtui.model.cluster.member_state import MemberState, build_member_rows
from etcdtui.model.cluster.view import ClusterView, EndpointTransport, HostView
from etcdtui.model.sources.failures import Fault
from etcdtui.model.sources.readings import Reading
from etcdtui.model.sources.unknown import get_seen

# A timeout or a lost quorum is rechecked for this long, because load peaks and elections pass.
CONFIRMATION_SECONDS = 3.0
ELECTION_WAIT_TIMEOUT = ELECTION_SECONDS + 2.0  # a read has to fail first
INVARIANTS_WAIT_TIMEOUT = 8.0  # seconds; enough for two connection attempts that time out
METRICS_WAIT_TIMEOUT = 6.0  # seconds


def is_view_complete(view: ClusterView) -> bool:
    """Return whether every host, every endpoint and the API have responded or failed.

    Stores are ignored, because a verdict about etcd does not wait for them.
    """
    return _have_hosts_answered(view) and not is_api_awaited(view)


def _have_hosts_answered(view: ClusterView) -> bool:
    if not view.hosts and (not view.api_configured or is_api_awaited(view)):
        return False
    if not view.hosts and get_seen(view.last_platform.nodes, ()):
        return False  # its hosts are about to be added
    if not all(_has_result(host.link) for host in view.hosts):
        return False
    reachable_hosts = [host for host in view.hosts if host.link.problem is None]
    if not reachable_hosts:
        return True
    if not all(_has_result(host.facts) for host in reachable_hosts):
        return False
    if not view.query_host:  # Unless every host is unusable, a query host is about to be chosen.
        return all(host.facts.problem or host.missing_tools for host in reachable_hosts)
    return are_members_queried(view)


def is_api_awaited(view: ClusterView) -> bool:
    """Return whether a part of the API is late. Without quorum, there is no answer to wait for."""
    if not any(unknown.is_late for _, unknown in view.platform.iter_unknown_parts()):
        return False
    return not has_lost_quorum(view)


def has_lost_quorum(view: ClusterView) -> bool:
    health = assess_cluster(view).health
    return health.level is HealthLevel.NO_QUORUM and not health.is_stalled_with_leader


def has_verdict(view: ClusterView) -> bool:
    """Return whether etcd has been queried, or no source is left that could give access to it."""
    problems = (
        host.link.problem or host.facts.problem
        for host in view.hosts
        if host.access_method is AccessMethod.API
    )
    # A request through the API that timed out is worth waiting for again, as long as the API itself responds.
    will_retry = view.api.problem is None and any(
        problem is not None and problem.fault is Fault.SILENT for problem in problems
    )
    return are_members_queried(view) or (is_view_complete(view) and not will_retry)


def is_verdict_confirmed(view: ClusterView) -> bool:
    """Return whether the verdict rests on responses or on lasting timeouts. A single timeout may be the
    network's fault.
    """
    timeout_states = (MemberState.UNRESPONSIVE, MemberState.ISOLATED, MemberState.UNKNOWN)
    return not assess_cluster(view).health.is_electing and not any(
        row.state in timeout_states and view.now - (row.since or view.now) < CONFIRMATION_SECONDS
        for row in build_member_rows(view)
    )


def are_invariants_checked(view: ClusterView) -> bool:
    """Return whether no invariant is still being checked. Without a voting member, none is worth the wait."""
    health = assess_cluster(view).health
    return not health.has_pending_checks or not any(row.is_voting for row in health.members)


def has_enough_metrics(view: ClusterView) -> bool:
    """Return whether each voting member has been scraped twice, and for several seconds if it looks slow."""
    for row in build_member_rows(view):
        if not row.is_voting or row.endpoint is None or row.endpoint.transport is not EndpointTransport.PIPE:
            continue
        metrics = row.endpoint.metrics.value
        if row.endpoint.metrics.problem is not None:
            continue  # the scrape failed, so there is nothing to wait for
        if metrics is None or metrics.window is None:
            return False
        if metrics.window < MIN_WINDOW_SECONDS and has_signs_of_slowness(metrics):
            return False
    return True


def is_awaiting_login(view: ClusterView) -> bool:
    """Return whether a login is in progress that may take longer than the usual timeouts."""
    return any(login.allowance for login in view.pending_logins)


def is_verdict_awaiting_login(view: ClusterView) -> bool:
    """Return whether the members have not been queried while a login is within the time allowed for it."""
    return is_awaiting_login(view) and not are_members_queried(view)


def are_logins_finished(view: ClusterView) -> bool:
    """Return whether no login is worth waiting for, and the hosts have been read over SSH where it works."""
    return (
        not is_awaiting_login(view)
        and has_tried_ssh(view)
        and are_hosts_inspected(view)
        and is_view_complete(view)
    )


def is_reached_over_ssh(host: HostView) -> bool:
    return host.access_method is AccessMethod.SSH and host.link.read_at is not None and not host.link.problem


def has_tried_ssh(view: ClusterView) -> bool:
    """Return whether SSH has succeeded or failed on every host, even on those where the API was faster."""
    return not any(host.awaits_ssh for host in view.hosts)


def are_hosts_inspected(view: ClusterView) -> bool:
    """Return whether all hosts and members have answered or failed, over SSH where that works.

    That reveals more about a host than reading it from the etcd pod.
    """
    # A problem does not count as a result, because it may come from an earlier read through the API.
    only_read_from_pod = (
        host.facts.value is not None and not host.facts.value.has_host_access
        for host in view.hosts
        if host.access_method.has_host_access and host.link.problem is None
    )
    return _have_hosts_answered(view) and not any(only_read_from_pod)


def is_startup_finished(view: ClusterView) -> bool:
    """Return whether the first view is complete, or there is no host through which to query the members."""
    return not view.hosts or is_view_complete(view)


def is_api_down_without_quorum(view: ClusterView) -> bool:
    """Return whether the API is failing, and cannot recover because etcd is known to have no quorum."""
    return view.api.problem is not None and has_lost_quorum(view)


def are_locations_listed(view: ClusterView) -> bool:
    """Return whether every backup location has been listed or has failed."""
    return all(_has_result(listing.copies) for listing in view.locations)


def are_members_queried(view: ClusterView) -> bool:
    """Return whether every endpoint has responded or failed.

    An endpoint that is still waiting for a query host has not failed.
    """
    return bool(view.endpoints) and all(
        _was_queried(endpoint.status) and _was_queried(endpoint.reads) for endpoint in view.endpoints
    )


def is_verdict_due(view: ClusterView) -> bool:
    """Return whether the members have been queried, or no host can query them."""
    return are_members_queried(view) or all(host.link.problem is not None for host in view.hosts)


def has_responded_since(view: ClusterView, host: str, since: float) -> bool | None:
    """Return whether ``host`` has responded since the epoch time ``since``, or None if still unknown."""
    link = next((host_view.link for host_view in view.hosts if host_view.name == host), None)
    if link is None or link.problem is not None:
        return False
    return True if (link.read_at or 0.0) >= since else None


def _has_result(reading: Reading[Any]) -> bool:
    return reading.read_at is not None or reading.problem is not None


def _was_queried(reading: Reading[Any]) -> bool:
    if reading.problem is not None:
        return reading.problem.fault is not Fault.NOT_QUERIED
    return reading.read_at is not None
