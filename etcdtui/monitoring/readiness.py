"""Predicates that tell whether a view is ready, that is, whether its sources have responded or failed."""

from __future__ import annotations

from typing import Any

from etcdtui.model.cluster.measurements.slowness import ENOUGH, is_suspect
from etcdtui.model.cluster.member_state import MemberState, member_rows
from etcdtui.model.cluster.reach import Reach
from etcdtui.model.cluster.view import ClusterView, Transport
from etcdtui.model.problems import Fault
from etcdtui.model.readings import Reading

# A timeout or a lost quorum is rechecked for this long, because load peaks and elections pass.
DOUBT = 3.0
MEASURE = 6.0  # seconds


def settled(view: ClusterView) -> bool:
    """Return whether every host, every endpoint and the API have responded or failed.

    Stores are ignored, because a verdict about etcd does not wait for them.
    """
    if not view.hosts and not view.api_configured:
        return False
    if view.api_configured and not _said(view.api):
        return False
    if not view.hosts and view.api.value is not None and view.api.value.nodes:
        return False  # its hosts are about to be added
    if not all(_said(host.link) for host in view.hosts):
        return False
    reached = [host for host in view.hosts if host.link.problem is None]
    if not reached:
        return True
    if not all(_said(host.facts) for host in reached):
        return False
    if not view.speaking:  # Unless every host is unusable, a query host is about to be chosen.
        return all(host.facts.problem or host.missing for host in reached)
    return members_asked(view)


def has_verdict(view: ClusterView) -> bool:
    """Return whether etcd has been queried, or no source is left that could give access to it."""
    problems = (host.link.problem or host.facts.problem for host in view.hosts if host.reach is Reach.API)
    retried = view.api.problem is None and any(p is not None and p.fault is Fault.SILENT for p in problems)
    return members_asked(view) or (settled(view) and not retried)


def is_confirmed(view: ClusterView) -> bool:
    """Return whether the verdict rests on responses or on lasting timeouts. A single timeout may be the
    network's fault.
    """
    late = (MemberState.SILENT, MemberState.ISOLATED, MemberState.UNKNOWN)
    return not any(
        row.state in late and view.now - (row.since or view.now) < DOUBT for row in member_rows(view)
    )


def is_measured(view: ClusterView) -> bool:
    """Return whether each voting member has been scraped twice, and for several seconds if it looks slow."""
    for row in member_rows(view):
        if not row.votes or row.endpoint is None or row.endpoint.way is not Transport.PIPE:
            continue
        metrics = row.endpoint.metrics.value
        if row.endpoint.metrics.problem is None and (
            metrics is None or metrics.window is None or (metrics.window < ENOUGH and is_suspect(metrics))
        ):
            return False
    return True


def ssh_tried(view: ClusterView) -> bool:
    """Return whether SSH has succeeded or failed on every host, even on those where the API was faster."""
    return not any(host.awaits_ssh for host in view.hosts)


def hosts_read(view: ClusterView) -> bool:
    """Return whether the view is complete, and every host that SSH reaches has been read over SSH.

    That reveals more about a host than reading it from the etcd pod.
    """
    # A problem does not count as a result, because it may come from an earlier read through the API.
    seen_in_pod = (
        host.facts.value is not None and not host.facts.value.whole
        for host in view.hosts
        if host.reach.whole and host.link.problem is None
    )
    return settled(view) and not any(seen_in_pod)


def begun(view: ClusterView) -> bool:
    """Return whether the first view is complete, or there is no host through which to query the members."""
    return not view.hosts or settled(view)


def places_listed(view: ClusterView) -> bool:
    """Return whether every backup location has been listed or has failed."""
    return all(_said(place.sets) for place in view.places)


def members_asked(view: ClusterView) -> bool:
    """Return whether every endpoint has responded or failed.

    An endpoint that is still waiting for a query host has not failed.
    """
    return bool(view.endpoints) and all(
        _asked(endpoint.status) and _asked(endpoint.reads) for endpoint in view.endpoints
    )


def verdict_due(view: ClusterView) -> bool:
    """Return whether the members have been queried, or no host can query them."""
    return members_asked(view) or all(host.link.problem is not None for host in view.hosts)


def heard_since(view: ClusterView, host: str, began: float) -> bool | None:
    """Return whether ``host`` has responded since the epoch time ``since``, or None if still unknown."""
    link = next((seen.link for seen in view.hosts if seen.name == host), None)
    if link is None or link.problem is not None:
        return False
    return True if (link.at or 0.0) >= began else None


def _said(reading: Reading[Any]) -> bool:
    return reading.at is not None or reading.problem is not None


def _asked(reading: Reading[Any]) -> bool:
    if reading.problem is not None:
        return reading.problem.fault is not Fault.NOT_ASKED
    return reading.at is not None
