"""Checks that every member's host can connect to the peer port of every other member.

A member keeps voting over the connections that it opens itself, so polling it cannot reveal a closed port.
"""

import logging
import time
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from itertools import groupby
from operator import itemgetter

from etcdtui.errors import EtcdTuiError
from etcdtui.model.cluster.identity_key import cache_per_view
from etcdtui.model.cluster.invariants.checks import (
    find_peer_port_check,
    is_peer_port_blocked,
    list_peer_links,
)
from etcdtui.model.cluster.invariants.observations import NetworkSurvey, PeerPortCheck, PortState
from etcdtui.model.cluster.member_state import MemberHealth, build_member_rows
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.members import Member
from etcdtui.monitoring.cluster_state import ClusterState
from etcdtui.monitoring.hosts.query_host import QueryHost, QueryHostSelector
from etcdtui.monitoring.readiness import is_view_complete
from etcdtui.monitoring.watchers.watcher import Watcher
from etcdtui.openshift.host.peer_ports import build_peer_port_script, parse_peer_ports
from etcdtui.parallel import BackgroundCall

HEALTHY_CHECK_INTERVAL = 120.0  # seconds; each check costs a TLS handshake for each peer
SUSPECT_CHECK_INTERVAL = 10.0  # after a failure or a refresh, and while a member does not vote
CONFIRMATION_INTERVAL = 1.0  # after the first blocked attempt
SCRIPT_TIMEOUT = 10.0

log = logging.getLogger(__name__)


class PeerPortWatcher(Watcher):
    """Starts the checks that are due. A poll does not wait for them, so it never delays a refresh."""

    period = 0.5
    is_aligned = True

    def __init__(self, state: ClusterState, selector: QueryHostSelector) -> None:
        super().__init__("peer ports", state)
        self._selector = selector
        self._calls: dict[int, BackgroundCall[None]] = {}  # by the ID of the source member
        self._started_at: dict[int, float] = {}  # monotonic

    def poll(self) -> None:
        view = self.read_view()
        query_hosts = {query_host.host: query_host for query_host in self._selector.list_usable_hosts()}
        for source, targets, interval in _list_sources(view):
            source_id = source.member.id
            query_host = query_hosts.get(source.host.name) if source.host else None
            if source_id in self._calls and self._calls[source_id].is_running:
                continue
            if query_host is None:
                self._started_at.pop(source_id, None)
                if is_view_complete(view):
                    self._record_unusable_source(view, source, targets)
            elif self._is_due(source_id, interval):
                self._started_at[source_id] = time.monotonic()
                check = partial(self._check_from, query_host, source_id, [row.member for row in targets])
                self._calls[source_id] = BackgroundCall("checking peer ports", check)

    def record_error(self, error: EtcdTuiError) -> None:
        """Do nothing, because a check records its own errors."""

    def _is_due(self, source_id: int, interval: float) -> bool:
        if self.poll_was_requested:
            interval = min(interval, SUSPECT_CHECK_INTERVAL)
        started_at = self._started_at.get(source_id)
        return started_at is None or time.monotonic() - started_at >= interval

    def _check_from(self, query_host: QueryHost, source_id: int, targets: Sequence[Member]) -> None:
        started_at = self.state.clock()
        argv = build_peer_port_script(query_host.sudo, query_host.access, targets)
        try:
            output = query_host.runner.run(argv, timeout=SCRIPT_TIMEOUT).stdout
        except EtcdTuiError as error:
            log.info("the peer ports cannot be checked from %s: %s", query_host.host, error)
            output = b""
        self.state.update_network(
            partial(_add_checks, source_id, parse_peer_ports(output, targets), started_at)
        )

    def _record_unusable_source(
        self, view: ClusterView, source: MemberHealth, targets: Sequence[MemberHealth]
    ) -> None:
        checks = [find_peer_port_check(view, source, target) for target in targets]
        if any(check is None or check.state is not PortState.NOT_CHECKED for check in checks):
            states = {target.member.id: PortState.NOT_CHECKED for target in targets}
            self.state.update_network(partial(_add_checks, source.member.id, states, view.now))


@cache_per_view
def _list_sources(view: ClusterView) -> list[tuple[MemberHealth, list[MemberHealth], float]]:
    """Return each member to check from, with its targets and the seconds between two checks."""
    sources = []
    for source, links in groupby(list_peer_links(build_member_rows(view)), key=itemgetter(0)):
        targets = [target for _, target in links]
        sources.append((source, targets, min(_choose_interval(view, source, target) for target in targets)))
    return sources


def _choose_interval(view: ClusterView, source: MemberHealth, target: MemberHealth) -> float:
    check = find_peer_port_check(view, source, target)
    if check is None:
        return 0.0
    if check.state.is_blocked:
        return SUSPECT_CHECK_INTERVAL if is_peer_port_blocked(check, target) else CONFIRMATION_INTERVAL
    for row in (source, target):
        has_restarted = row.endpoint and (row.endpoint.progress.responding_since or 0.0) > check.started_at
        if has_restarted or not row.is_voting:
            return SUSPECT_CHECK_INTERVAL
    return HEALTHY_CHECK_INTERVAL


def _add_checks(
    source_id: int, states: Mapping[int, PortState], started_at: float, network: NetworkSurvey
) -> NetworkSurvey:
    """Replace the checks from one member's host with new results, given by the ID of the target."""
    blocked_at = {
        check.target_id: check.started_at
        for check in network.peer_ports
        if check.source_id == source_id and check.state.is_blocked
    }
    checks = [check for check in network.peer_ports if check.source_id != source_id]
    for target_id, state in states.items():
        checks.append(PeerPortCheck(source_id, target_id, state, started_at, blocked_at.get(target_id)))
    return replace(network, peer_ports=tuple(checks))
