"""Queries the addresses that the hosts know but the member list lacks, where a second cluster may run."""

import logging
from collections.abc import Callable
from contextlib import closing
from dataclasses import replace
from functools import partial

from etcdtui.errors import EtcdTuiError
from etcdtui.etcd import gateway_api
from etcdtui.etcd.http1 import NoGateway
from etcdtui.model.cluster.invariants.checks import list_unlisted_urls
from etcdtui.model.cluster.invariants.observations import NetworkSurvey, UnlistedEndpoint
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.failures import Fault
from etcdtui.monitoring.cluster_state import ClusterState
from etcdtui.monitoring.etcdctl import query_with_etcdctl
from etcdtui.monitoring.gateway_connection import open_gateway_pipe
from etcdtui.monitoring.hosts.query_host import QueryHost, QueryHostSelector
from etcdtui.monitoring.problems import make_problem
from etcdtui.monitoring.watchers.watcher import Watcher
from etcdtui.parallel import BackgroundCall

RESPONDING_QUERY_INTERVAL, SILENT_QUERY_INTERVAL = 5.0, 30.0  # seconds
RESPONSE_TIMEOUT = 3.0

log = logging.getLogger(__name__)


class UnlistedEndpointWatcher(Watcher):
    """Starts the queries that are due, without waiting for them.

    ``on_member_list`` receives the member list of a larger cluster that has quorum, and so has a leader.
    """

    period = 0.5
    is_aligned = True

    def __init__(
        self,
        state: ClusterState,
        selector: QueryHostSelector,
        on_member_list: Callable[[MemberList, bool], None],
    ) -> None:
        super().__init__("unlisted endpoints", state)
        self._selector = selector
        self._on_member_list = on_member_list
        self._calls: dict[str, BackgroundCall[None]] = {}

    def poll(self) -> None:
        view = self.read_view()
        if not view.query_host:
            return
        known = {endpoint.url: endpoint for endpoint in view.network.unlisted}
        for url in list_unlisted_urls(view):
            if url in self._calls and self._calls[url].is_running:
                continue
            if url in known:
                interval = RESPONDING_QUERY_INTERVAL if known[url].status else SILENT_QUERY_INTERVAL
                if view.now - known[url].checked_at < interval:
                    continue
            query = partial(self._query, self._selector.get_selected_host(), url)
            self._calls[url] = BackgroundCall("querying an unlisted endpoint", query)

    def record_error(self, error: EtcdTuiError) -> None:
        """Do nothing. The query host has just failed, which is reported elsewhere."""

    def _query(self, query_host: QueryHost, url: str) -> None:
        endpoint = _query_endpoint(query_host, UnlistedEndpoint(url, self.state.clock()))
        self.state.update_network(partial(_add_endpoint, endpoint))
        listed = self.state.view().members.value
        if (
            listed
            and endpoint.has_quorum
            and endpoint.members
            and endpoint.members.is_larger_cluster_than(listed)
        ):
            self._on_member_list(endpoint.members, True)


def _query_endpoint(query_host: QueryHost, endpoint: UnlistedEndpoint) -> UnlistedEndpoint:
    """Return the endpoint with as much as the etcd there reports."""
    try:
        if query_host.access.can_open_pipe:
            try:
                return _query_gateway(query_host, endpoint)
            except NoGateway:
                pass
        reading = query_with_etcdctl(query_host, endpoint.url)
    except EtcdTuiError as error:
        log.info("no etcd responds at %s: %s", endpoint.url, error, extra={"about": endpoint.url})
        return replace(endpoint, query_failed=make_problem(error).fault is not Fault.REFUSED)
    has_quorum = reading.duration is not None
    return replace(endpoint, status=reading.status, members=reading.members, has_quorum=has_quorum)


def _query_gateway(query_host: QueryHost, endpoint: UnlistedEndpoint) -> UnlistedEndpoint:
    requests = [
        gateway_api.make_status_request(),
        gateway_api.make_member_list_request(),
        gateway_api.make_linearizable_read_request(),
    ]
    with closing(open_gateway_pipe(query_host, endpoint.url)) as pipe:
        replies = pipe.send_requests(requests, RESPONSE_TIMEOUT)
        endpoint = replace(endpoint, status=gateway_api.parse_status(next(replies).response))
        try:
            endpoint = replace(endpoint, members=gateway_api.parse_member_list(next(replies).response))
            gateway_api.check_read_response(next(replies).response)
        except EtcdTuiError:
            return endpoint  # without quorum, its status is all that there is
    return replace(endpoint, has_quorum=True)


def _add_endpoint(endpoint: UnlistedEndpoint, network: NetworkSurvey) -> NetworkSurvey:
    others = (other for other in network.unlisted if other.url != endpoint.url)
    return replace(network, unlisted=(*others, endpoint))
