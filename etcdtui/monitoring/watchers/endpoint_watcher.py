"""Polls one endpoint every second, with a few pipelined requests over an open pipe.

etcd answers the requests on a connection in order. The member's own data is therefore requested first and the
quorum read last, so that a lost quorum hides nothing.

The pipe starts on the query host. If a firewall keeps that host from the member's HTTP port, or if its
certificate is rejected, it starts on the member's own host. etcdctl is the last resort.
"""

import time
from collections.abc import Callable
from dataclasses import replace
from typing import NamedTuple

from etcdtui.errors import (
    ClientCertificateRejected,
    ConnectionDropped,
    EtcdTuiError,
    TimedOut,
    TlsFailed,
    UnexpectedOutput,
    Unreachable,
)
from etcdtui.etcd import gateway_api
from etcdtui.etcd.gateway_api import GatewayError
from etcdtui.etcd.http1 import NoGateway
from etcdtui.model.cluster.invariants.checks import STALLED_WRITE_SECONDS
from etcdtui.model.cluster.invariants.observations import MemberProgress
from etcdtui.model.cluster.invariants.revisions import compare_revisions
from etcdtui.model.cluster.measurements.latency import LatencySeries, ReadTimes
from etcdtui.model.cluster.member_state import MemberState, build_member_rows
from etcdtui.model.cluster.view import EndpointTransport, EndpointView
from etcdtui.model.membership.members import EndpointStatus, MemberList
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.monitoring.cluster_state import ClusterState
from etcdtui.monitoring.gateway_connection import get_client_port, list_gateway_ports, open_gateway_pipe
from etcdtui.monitoring.hosts.query_host import QueryHost, QueryHostSelector
from etcdtui.monitoring.problems import make_problem
from etcdtui.monitoring.state_directory.saved_inventory import SavedClusterState
from etcdtui.monitoring.watchers.late_read import LateRead
from etcdtui.monitoring.watchers.member_metrics import MemberMetrics
from etcdtui.monitoring.watchers.watcher import Watcher
from etcdtui.remote.etcd_pipe import GatewayPipe
from etcdtui.remote.link import Link, find_link

RESPONSE_TIMEOUT = 1.0  # Seconds without a response after which a member counts as unresponsive.
MAX_RESPONSE_TIMEOUT = 3.0  # The same for a member that has recently responded late, and so is merely slow.
RECONNECT_AFTER_SECONDS = 8.0  # without a response for this long, a new pipe is opened
MIN_SILENT_POLLS = 3  # so that the silence has lasted for MAX_RESPONSE_TIMEOUT
MIN_SILENT_ROUND_TRIPS = 2  # a shorter silence may be due to a slow link, or to load on this machine
MAX_RAFT_INDEX_SAMPLES = 4  # kept to distinguish lag from load
MEMBER_LIST_INTERVAL = 3.0  # seconds
GATEWAY_RETRY_INTERVAL = 60.0  # Seconds of polling with etcdctl before the gateway is tried again.
GATEWAY_POLL_INTERVAL, ETCDCTL_POLL_INTERVAL = 1.0, 5.0  # seconds
MIN_LATENCY_SECONDS = 0.0001  # so that no latency is shown as zero

MemberListCallback = Callable[[MemberList, bool], None]
"""A callback that receives every member list, and whether the reporting member has a leader."""


class _Routes(NamedTuple):
    """The ways to a gateway that can be tried. ``own_host`` is empty if it is unusable or the query host."""

    ports: tuple[int, ...]
    own_host: str


class QueryHostFailed(EtcdTuiError):
    """The query host failed, so the state of the member itself is unknown."""


class EndpointWatcher(Watcher):
    """Polls one client URL. ``is_host_responding`` checks on the spot whether the query host responds."""

    period = GATEWAY_POLL_INTERVAL

    def __init__(
        self,
        url: str,
        state: ClusterState,
        selector: QueryHostSelector,
        on_member_list: MemberListCallback,
        is_host_responding: Callable[[str], bool],
        saved_state: SavedClusterState | None = None,
    ) -> None:
        super().__init__(f"endpoint {url}", state, f"etcd at {url}")
        self.url = url
        self._selector = selector
        self._on_member_list = on_member_list
        self._is_host_responding = is_host_responding
        self._pipe: GatewayPipe | None = None
        self._late_read: LateRead | None = None  # a quorum read that is still pending
        self._generation = -1
        self._query_host_name = ""  # the query host of the current poll
        self._link: Link | None = None
        self._member_timeout = RESPONSE_TIMEOUT
        self._unresponsive_since: float | None = None
        self._timeout_count = 0  # of polls in a row, also across new pipes
        self._overdue_pipe: GatewayPipe | None = None  # that of the last of those
        self._has_leader = True
        self._is_learner = False
        self._metrics = MemberMetrics(url, state, saved_state)
        self._next_member_list_at = 0.0
        self._port = 0  # port of the open pipe
        self._gateway_host = ""  # the member's own host, while the pipe starts there
        self._was_query_host_rejected = False  # whether that is why it starts there
        self._failed_routes: _Routes | None = None
        self._next_gateway_retry_at = 0.0  # monotonic

    @property
    def _link_allowance(self) -> float:
        return self._link.allowance if self._link else 0.0

    @property
    def _timeout(self) -> float:
        return self._member_timeout + self._link_allowance

    @property
    def is_silent(self) -> bool:
        """Whether a request has gone unanswered up to this moment, for longer than a slow member takes."""
        pipe = self._overdue_pipe
        return pipe is not None and pipe.pending_count > 0 and self._timeout_count >= MIN_SILENT_POLLS

    def switch_query_host(self) -> None:
        """Close the old pipe immediately and poll again, because the query host has changed."""
        self.release()
        self.request_poll()

    def poll(self) -> None:
        """Query the member through its gateway, or with etcdctl if the gateway cannot be used."""
        query_host = self._selector.get_selected_host()
        self.period = GATEWAY_POLL_INTERVAL
        self._query_host_name, self._link = query_host.host, find_link(query_host.runner)
        if query_host.generation != self._generation:  # the query host has changed, so start afresh
            self.release()
            self._generation = query_host.generation
            self._unresponsive_since = None
            self._failed_routes = None
        try:
            if query_host.access.can_open_pipe:
                if self._poll_via_gateway(query_host):
                    return
                if not query_host.access.can_run_etcdctl:
                    raise QueryHostFailed(
                        f"{query_host.host} cannot query {self.url}: no HTTP port responds, "
                        "and the host has no etcdctl.",
                        "Open etcd's HTTP port between the control plane nodes.",
                    )
        except TimedOut as error:
            self._unresponsive_since = self._unresponsive_since or time.monotonic()
            self._require_working_query_host(query_host)
            self._overdue_pipe, self._timeout_count = self._pipe, self._timeout_count + 1
            if self._may_be_link_delay(query_host.host, self._timeout_count * RESPONSE_TIMEOUT):
                raise QueryHostFailed(
                    f"{query_host.host} responds too slowly to query {self.url}."
                ) from error
            raise
        except EtcdTuiError as error:
            self._timeout_count = 0
            self._close_pipe()
            if isinstance(error, Unreachable):
                self._require_working_query_host(query_host)
            raise
        self._poll_via_etcdctl(query_host)

    def _may_be_link_delay(self, host: str, silent_seconds: float) -> bool:
        return silent_seconds < MIN_SILENT_ROUND_TRIPS * self.state.get_max_round_trip(host)

    def _require_working_query_host(self, query_host: QueryHost) -> None:
        """Raise QueryHostFailed if it was the query host that failed, and not the member."""
        if not (self._is_host_responding(query_host.host) and self._is_query_host_current()):
            raise QueryHostFailed(f"{query_host.host} stopped responding while querying {self.url}.")

    def record_error(self, error: EtcdTuiError) -> None:
        """Record a failed poll. If the query host is to blame, the member counts as not queried."""
        if self._was_query_host_replaced():
            return  # the new query host is about to be used
        problem = make_problem(error)
        if isinstance(error, QueryHostFailed) or not self._is_query_host_current():
            problem = SourceFailure(Fault.NOT_QUERIED, problem.message, problem.hint)
        now = self.state.clock()

        def update(endpoint: EndpointView) -> EndpointView:
            updated = replace(
                endpoint,
                query_host=self._query_host_name,
                status=endpoint.status.with_problem(problem, now),
                reads=endpoint.reads.with_problem(problem, now),
                progress=MemberProgress(),
            )
            if problem.fault is Fault.NOT_QUERIED and not endpoint.linearizable.samples:
                return updated  # it was never queried, so there is no gap to record
            return replace(
                updated,
                linearizable=endpoint.linearizable.with_sample(None),
                serializable=endpoint.serializable.with_sample(None),
            )

        self.state.update_endpoint(self.url, update)

    def release(self) -> None:
        connections: tuple[GatewayPipe | LateRead | None, ...] = (self._pipe, self._late_read)
        self._pipe = self._late_read = None
        for connection in connections:
            if connection is not None:
                connection.close()

    # polling via the gateway

    def _poll_via_gateway(self, query_host: QueryHost) -> bool:
        """Poll over the open connection, or else over a new one. Return False if etcdctl is needed."""
        if self._was_query_host_rejected and not self._has_failing_member(query_host):
            self._close_pipe()  # its certificate may have been renewed
        if self._poll_via_open_pipe(query_host):
            return True
        if self._was_query_host_rejected:
            self._gateway_host, self._was_query_host_rejected = "", False
        own_host = self._selector.find_own_host(self.url)
        if own_host is not None and (own_host.host == query_host.host or not own_host.access.can_open_pipe):
            own_host = None
        # Return to the own host at once, because finding the port closed again would take a timeout.
        if self._gateway_host and own_host is not None and self._try_own_host(own_host, self._port):
            return True
        self._gateway_host = ""
        ports = list_gateway_ports(self.url, self._selector.find_http_port(self.url))
        routes = _Routes(ports, own_host.host if own_host else "")
        if routes == self._failed_routes and time.monotonic() < self._next_gateway_retry_at:
            return False
        try:
            if any(self._try_gateway_port(query_host, port) for port in ports):
                return True
        except ClientCertificateRejected, ConnectionDropped:  # with TLS 1.3, a rejection can be a reset
            # If the query host's own member accepts the certificate, the fault may be this member's.
            if own_host is None or not self._has_failing_member(query_host):
                raise
            self._was_query_host_rejected = True
            if not any(self._try_own_host(own_host, port) for port in ports):
                raise
            return True
        has_http_port = ports[-1] != get_client_port(self.url)
        if has_http_port and own_host is not None and self._try_own_host(own_host, ports[-1]):
            return True
        self._failed_routes = routes
        self._next_gateway_retry_at = time.monotonic() + GATEWAY_RETRY_INTERVAL
        return False

    def _has_failing_member(self, query_host: QueryHost) -> bool:
        """A member that has not been read yet is not known to fail."""
        rows = (
            row
            for row in build_member_rows(self.state.view())
            if row.host and row.host.name == query_host.host
        )
        return any(not row.is_voting and row.state is not MemberState.UNKNOWN for row in rows)

    def _poll_via_open_pipe(self, query_host: QueryHost) -> bool:
        """Poll over the open connection. Return False if a new one is needed."""
        pipe = self._pipe
        if pipe is None or not (pipe.is_usable or pipe.pending_count):
            return False
        try:
            if pipe.pending_count:
                self._drain_overdue_responses(pipe)
            else:
                self._send_requests(pipe, self._gateway_host or query_host.host)
            return True
        except TimedOut:
            if not self._gateway_host or self._is_host_responding(self._gateway_host):
                raise
            # Perhaps only the connection to the own host is lost, which the query host can find out.
            self._gateway_host = ""
            self._close_pipe()
        except NoGateway, Unreachable:
            # A closed connection does not reveal the cause, so connect again to find it.
            if not self._is_query_host_current():
                raise
        return False

    def _try_own_host(self, own_host: QueryHost, port: int) -> bool:
        """Poll over a new connection from the member's own host. Return False if that is not possible.

        Only a failure after the gateway has responded is the member's.
        """
        self._close_pipe()
        self._gateway_host, self._port = own_host.host, port
        pipe = None
        try:
            pipe = self._pipe = open_gateway_pipe(own_host, self.url, port)
            self._send_requests(pipe, own_host.host)
            return True
        except EtcdTuiError:
            if pipe is not None and pipe.is_warm and self._is_host_responding(own_host.host):
                raise
        self._gateway_host = ""
        self._close_pipe()
        return False

    def _try_gateway_port(self, query_host: QueryHost, port: int) -> bool:
        """Poll over a new connection to ``port``. Return False if there is no gateway on it.

        That says nothing about etcd. The same goes for an HTTP-only port that refuses the connection or times
        out, which may be due to another release or a firewall.
        """
        self._close_pipe()
        pipe = self._pipe = self._open_pipe(query_host, port)
        self._port = port
        try:
            self._send_requests(pipe, query_host.host)
            return True
        except NoGateway:
            pass
        except Unreachable, TlsFailed, UnexpectedOutput:
            if pipe.is_warm or port == get_client_port(self.url):
                raise
            self._require_working_query_host(query_host)
        self._close_pipe()
        return False

    def _open_pipe(self, query_host: QueryHost, port: int) -> GatewayPipe:
        try:
            return open_gateway_pipe(query_host, self.url, port)
        except EtcdTuiError as error:
            raise QueryHostFailed(error.message, error.hint) from error

    def _send_requests(self, pipe: GatewayPipe, host: str) -> None:
        """Send one poll's requests down the pipe, and record the status, the member list and the read times.

        ``host`` is where the pipe starts. If only the linearizable read times out, it is left to a
        ``LateRead``.
        """
        if not pipe.is_warm:
            # The first response includes the TLS handshake, so it is not timed.
            for _ in pipe.send_requests([gateway_api.make_version_request()], self._timeout):
                pass
        now = time.monotonic()
        requests = [gateway_api.make_serializable_read_request(), gateway_api.make_status_request()]
        serializable_index, status_index, member_list_index = 0, 1, 2  # positions in ``requests``
        # A procedure requests a poll before its checks, which must see a change of a moment ago.
        include_member_list = self.poll_was_requested or now >= self._next_member_list_at
        if include_member_list:
            requests.append(gateway_api.make_member_list_request())
        # A linearizable read that is known to hang would only hide the member's own data.
        include_linearizable_read = self._has_leader and not self._is_learner and not self._has_pending_read
        if include_linearizable_read:
            requests.append(gateway_api.make_linearizable_read_request())
        times: dict[int, float] = {}  # seconds until each response arrived, by its position
        member_list: MemberList | None = None
        read_problem: SourceFailure | None = None
        # For a member that seems slow, a ping goes first, to time a request that needs no disk.
        needs_ping = self._metrics.seems_slow and not self._link_allowance
        diskless_requests = [gateway_api.make_ping_request()] if needs_ping else []
        try:
            for reply in pipe.send_requests([*diskless_requests, *requests], self._timeout):
                index = reply.index - len(diskless_requests)
                if index < 0:  # the ping
                    round_trip = self.state.get_min_round_trip(host) or 0.0
                    self._metrics.record_diskless_latency(reply.seconds - round_trip)
                    continue
                times[index] = reply.seconds
                try:
                    if index == serializable_index:
                        gateway_api.check_read_response(reply.response)
                    elif index == status_index:
                        self._record_status(gateway_api.parse_status(reply.response), self._port)
                    elif include_member_list and index == member_list_index:
                        member_list = gateway_api.parse_member_list(reply.response)
                    else:  # the linearizable read
                        gateway_api.check_read_response(reply.response)
                except GatewayError as error:
                    if index == status_index:
                        raise
                    read_problem = error.problem
        except TimedOut:
            only_last_is_missing = len(times) == len(requests) - 1
            if not (include_linearizable_read and only_last_is_missing):
                raise
            self._hand_off_late_read(pipe, host)
        self._unresponsive_since = None
        if member_list is not None:
            self._next_member_list_at = now + MEMBER_LIST_INTERVAL
            self._on_member_list(member_list, self._has_leader)
        last_index = len(requests) - 1
        quorum_wait_seconds = None
        if include_linearizable_read and last_index in times:
            # Responses arrive in order, so the wait for the quorum is the time since the previous response.
            quorum_wait_seconds = times[last_index] - times[last_index - 1]
            self._adapt_timeout(times[last_index])
        self._record_read_times(host, times.get(serializable_index), quorum_wait_seconds, read_problem)
        if (self._metrics.is_due or self._may_be_stalled) and pipe.is_usable:
            self._scrape_metrics(pipe)

    def _scrape_metrics(self, pipe: GatewayPipe) -> None:
        if not self._metrics.fetch(pipe, self._timeout):
            self._close_pipe()
            return
        now = self.state.clock()

        def update(endpoint: EndpointView) -> EndpointView:
            counters = endpoint.metrics.value.proposals if endpoint.metrics.value else None
            if counters is None:
                return endpoint
            return replace(endpoint, progress=endpoint.progress.with_counters(counters, now))

        self.state.update_endpoint(self.url, update)

    @property
    def _may_be_stalled(self) -> bool:
        """Whether writes have begun to wait without a commit, so that the next scrape should not be
        delayed."""
        endpoint = self.state.get_endpoint(self.url)
        wait = endpoint.progress.commit_wait if endpoint else None
        return (
            wait is not None
            and wait.waiting_since is not None
            and wait.waited_seconds < STALLED_WRITE_SECONDS
        )

    def _record_status(self, status: EndpointStatus, port: int) -> None:
        self._timeout_count = 0
        self._has_leader = status.leader_id != 0
        self._is_learner = status.learner
        now = self.state.clock()

        def update(endpoint: EndpointView) -> EndpointView:
            raft_indexes = (*endpoint.raft_index_history, (now, status.raft_index))
            return replace(
                endpoint,
                member_id=status.member_id,
                query_host=self._query_host_name,
                status=endpoint.status.with_value(status, now),
                transport=EndpointTransport.PIPE,
                port=port,
                gateway_host=self._gateway_host,
                progress=endpoint.progress.with_status(endpoint.status.value, status, now),
                raft_index_history=raft_indexes[-MAX_RAFT_INDEX_SAMPLES:],
            )

        self.state.update_endpoint(self.url, update)

    def _record_read_times(
        self,
        host: str,
        serializable_seconds: float | None,
        quorum_wait_seconds: float | None,
        read_problem: SourceFailure | None,
    ) -> None:
        """Record the latencies of the serializable and the linearizable read, or why the latter failed.

        ``serializable_seconds`` includes the round trip to ``host``. ``quorum_wait_seconds`` is how
        long the linearizable response took after the response before it.
        """
        round_trip = self.state.get_min_round_trip(host) or 0.0
        serializable: float | None = None
        linearizable: float | None = None
        # On a busy host a read can beat every recent ping. It has succeeded, but its latency is unknown.
        is_measured = serializable_seconds is None or serializable_seconds >= round_trip
        if serializable_seconds is not None:
            serializable = max(MIN_LATENCY_SECONDS, serializable_seconds - round_trip)
            if not is_measured and (last := self.state.get_endpoint(self.url)) and last.reads.value:
                serializable = last.reads.value.serializable or serializable
            if quorum_wait_seconds is not None and not read_problem:
                # The linearizable read queues behind the other requests, so it cannot be timed directly. It
                # costs as much as a serializable read plus the wait for the quorum.
                linearizable = serializable + quorum_wait_seconds
        # Behind our own transfer, a read shows that the member works, but not how fast it is.
        is_paused = bool(self._link_allowance)
        if is_paused:
            serializable, is_measured = None, False
        now = self.state.clock()
        self._metrics.record_read_latency(serializable)
        late_seconds = time.monotonic() - self._late_read.started_at if self._late_read else 0.0
        may_be_link_delay = self._may_be_link_delay(host, self._timeout + late_seconds)

        def update(endpoint: EndpointView) -> EndpointView:
            if endpoint.is_latency_paused != is_paused:
                endpoint = replace(endpoint, is_latency_paused=is_paused)
            reads = endpoint.reads
            if linearizable is not None:
                reads = reads.with_value(ReadTimes(linearizable, serializable, round_trip), now)
            elif read_problem is not None:
                reads = reads.with_problem(read_problem, now)
            elif not self._has_leader:
                no_leader = SourceFailure(Fault.NO_LEADER, "No leader, so quorum reads are not possible.")
                reads = reads.with_problem(no_leader, now)
            elif self._has_pending_read and not may_be_link_delay:
                message = f"No quorum read completed within {self._timeout:.2g} s."
                reads = reads.with_problem(SourceFailure(Fault.NO_QUORUM_READ, message), now)
            if linearizable is not None and not is_measured:
                return replace(endpoint, reads=reads)
            local_reads = endpoint.serializable
            return replace(
                endpoint,
                reads=reads,
                linearizable=endpoint.linearizable.with_sample(linearizable),
                serializable=local_reads if is_paused else local_reads.with_sample(serializable),
            )

        self.state.update_endpoint(self.url, update)

    # late responses

    @property
    def _has_pending_read(self) -> bool:
        late_read = self._late_read
        return late_read is not None and not late_read.is_finished

    def _hand_off_late_read(self, pipe: GatewayPipe, host: str) -> None:
        """Leave the pipe to a LateRead, so that the next poll uses a new one."""

        def record_late_read(late_read: LateRead, seconds: float) -> None:
            self._adapt_timeout(seconds)
            round_trip = self.state.get_min_round_trip(host) or 0.0
            now = self.state.clock()
            times = ReadTimes(max(MIN_LATENCY_SECONDS, seconds - round_trip), None, round_trip)

            def update(endpoint: EndpointView) -> EndpointView:
                # This runs under the state's lock, so the late read cannot overwrite a later one.
                if not late_read.finish():
                    return endpoint
                return replace(endpoint, reads=endpoint.reads.with_value(times, now))

            self.state.update_endpoint(self.url, update)

        self._pipe, self._late_read = None, LateRead(pipe, record_late_read)

    def _drain_overdue_responses(self, pipe: GatewayPipe) -> None:
        """Discard overdue responses, and allow more time for the next ones, because the member is merely
        slow.
        """
        try:
            for reply in pipe.receive_responses(RESPONSE_TIMEOUT):
                self._timeout_count = 0
                self._adapt_timeout(reply.seconds)
        except TimedOut:
            unresponsive_since = self._unresponsive_since or time.monotonic()
            if time.monotonic() - unresponsive_since > RECONNECT_AFTER_SECONDS:
                self._close_pipe()
                self._unresponsive_since = None
            raise
        self.request_poll()

    def _adapt_timeout(self, seconds: float) -> None:
        """Adapt the timeout to how long the latest response took."""
        self._member_timeout = min(MAX_RESPONSE_TIMEOUT, max(RESPONSE_TIMEOUT, 2 * seconds))

    def _is_query_host_current(self) -> bool:
        """Return whether the query host of this poll is still the selected one."""
        try:
            return self._selector.get_selected_host().generation == self._generation
        except EtcdTuiError:
            return False

    def _was_query_host_replaced(self) -> bool:
        try:
            return self._selector.get_selected_host().generation != self._generation
        except EtcdTuiError:
            return False

    def _close_pipe(self) -> None:
        pipe, self._pipe = self._pipe, None
        if pipe is not None:
            pipe.close()

    # polling via etcdctl

    def _poll_via_etcdctl(self, query_host: QueryHost) -> None:
        """Query the member with etcdctl, which is slower, and record its status and the member list."""
        from etcdtui.monitoring.etcdctl import query_with_etcdctl  # rarely needed

        self.period = ETCDCTL_POLL_INTERVAL
        try:
            reading = query_with_etcdctl(query_host, self.url)
        except EtcdTuiError:
            self._failed_routes = None  # the member may come back with another release
            raise
        if reading.members is not None:
            self._on_member_list(reading.members, reading.status.leader_id != 0)
        now = self.state.clock()

        def update(endpoint: EndpointView) -> EndpointView:
            if reading.problem is None:
                reads = endpoint.reads.with_value(ReadTimes(reading.duration, serializable=None), now)
            else:
                reads = endpoint.reads.with_problem(reading.problem, now)
            return replace(
                endpoint,
                member_id=reading.status.member_id,
                query_host=self._query_host_name,
                transport=EndpointTransport.ETCDCTL,
                port=None,
                gateway_host="",
                progress=endpoint.progress.with_status(endpoint.status.value, reading.status, now),
                status=endpoint.status.with_value(reading.status, now),
                reads=reads,
                # The pipe's latencies are outdated, and etcdctl's times are not comparable with them.
                linearizable=LatencySeries(),
                serializable=LatencySeries(),
            )

        self.state.update_endpoint(self.url, update)
        if compare_revisions(self.state.view()).is_in_doubt:
            self.period = GATEWAY_POLL_INTERVAL
