"""Polls one endpoint every second, with a few pipelined requests over an open pipe.

etcd answers the requests on a connection in order. The member's own data is therefore requested first and the
quorum read last, so that a lost quorum hides nothing.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import replace

from etcdtui.errors import EtcdTuiError, TimedOut, TlsFailed, UnexpectedOutput, Unreachable
from etcdtui.etcd import gateway_api as gateway
from etcdtui.etcd.gateway_api import GatewayError
from etcdtui.etcd.http1 import NoGateway
from etcdtui.model.cluster.measurements.latency import LatencySeries, ReadTimes
from etcdtui.model.cluster.view import EndpointView, Transport
from etcdtui.model.members import EndpointStatus, MemberList
from etcdtui.model.problems import Fault, Problem
from etcdtui.monitoring.cluster_state import ClusterState
from etcdtui.monitoring.etcdctl import ask_etcdctl
from etcdtui.monitoring.gateway_connection import client_port, gateway_ports, open_pipe
from etcdtui.monitoring.hosts.query_host import QueryHost, QueryHostSelector
from etcdtui.monitoring.problems import problem_of
from etcdtui.monitoring.saved_inventory import Memory
from etcdtui.monitoring.watchers.late_read import LateRead
from etcdtui.monitoring.watchers.member_metrics import MemberMetrics
from etcdtui.monitoring.watchers.watcher import Watcher
from etcdtui.remote.etcd_pipe import GatewayPipe

PATIENCE = 1.0  # Seconds without a response after which a member counts as unresponsive.
SLOWEST = 3.0  # The same for a member that has recently responded late, and so is merely slow.
GIVE_UP = 8.0  # without a response for this long, a new pipe is opened
INDEXES = 4  # kept to distinguish lag from load
MEMBERS_EVERY = 3.0  # seconds
GATEWAY_AGAIN = 60.0  # Seconds of polling with etcdctl before the gateway is tried again.
SHORTEST = 0.0001  # so that no latency is shown as zero

Told = Callable[[MemberList, bool], None]
"""A callback that receives every member list, and whether the reporting member has a leader."""


class HostSilent(EtcdTuiError):
    """The query host failed, so the state of the member itself is unknown."""


class EndpointWatcher(Watcher):
    """Polls one client URL. ``is_host_responding`` checks on the spot whether the query host responds."""

    period = 1.0

    def __init__(
        self,
        url: str,
        state: ClusterState,
        selector: QueryHostSelector,
        told: Told,
        alive: Callable[[str], bool],
        memory: Memory | None = None,
    ) -> None:
        super().__init__(f"endpoint {url}", state)
        self.url = url
        self._selector = selector
        self._told = told
        self._alive = alive
        self._pipe: GatewayPipe | None = None
        self._late: LateRead | None = None  # a quorum read that is still pending
        self._turn = -1
        self._host = ""  # the query host of the current poll
        self._patience = PATIENCE
        self._silent_since: float | None = None
        self._leader = True
        self._learner = False
        self._metrics = MemberMetrics(url, state, memory)
        self._next_members = 0.0
        self._port = 0  # port of the open pipe
        self._without: tuple[int, ...] = ()
        self._again = 0.0  # monotonic

    def turn(self) -> None:
        """Close the old pipe immediately and poll again, because the query host has changed."""
        self.release()
        self.poke()

    def round(self) -> None:
        query_host = self._selector.chosen()
        self.period, self._host = 1.0, query_host.host
        if query_host.turn != self._turn:
            self.release()
            self._turn, self._silent_since, self._without = query_host.turn, None, ()
        try:
            if query_host.access.can_pipe:
                if self._ask_gateway(query_host):
                    return
                if not query_host.access.can_etcdctl:
                    raise HostSilent(
                        f"{query_host.host} cannot query {self.url}: no HTTP port responds, "
                        "and the host has no etcdctl.",
                        "Open etcd's HTTP port between the control plane nodes.",
                    )
        except TimedOut:
            self._silent_since = self._silent_since or time.monotonic()
            self._blame(query_host)
            raise
        except EtcdTuiError as error:
            self._drop()
            if isinstance(error, Unreachable):
                self._blame(query_host)
            raise
        self._ask_etcdctl(query_host)

    def _blame(self, query_host: QueryHost) -> None:
        """Raise QueryHostFailed if it was the query host that failed, and not the member."""
        if not (self._alive(query_host.host) and self._still_chosen()):
            raise HostSilent(f"{query_host.host} stopped responding while querying {self.url}.")

    def failed(self, error: EtcdTuiError) -> None:
        if self._another_chosen():
            return  # the new query host is about to be used
        problem = problem_of(error)
        if isinstance(error, HostSilent) or not self._still_chosen():
            problem = Problem(Fault.NOT_ASKED, problem.message, problem.hint)
        now = self.state.clock()

        def change(endpoint: EndpointView) -> EndpointView:
            changed = replace(
                endpoint,
                asked_through=self._host,
                status=endpoint.status.failed(problem, now),
                reads=endpoint.reads.failed(problem, now),
            )
            if problem.fault is Fault.NOT_ASKED and not endpoint.linearizable.samples:
                return changed  # it was never queried, so there is no gap to record
            return replace(
                changed,
                linearizable=endpoint.linearizable.then(None),
                serializable=endpoint.serializable.then(None),
            )

        self.state.endpoint(self.url, change)

    def release(self) -> None:
        held: tuple[GatewayPipe | LateRead | None, ...] = (self._pipe, self._late)
        self._pipe = self._late = None
        for one in held:
            if one is not None:
                one.close()

    # polling via the gateway

    def _ask_gateway(self, query_host: QueryHost) -> bool:
        """Poll over the open connection, or else over a new one. Return False if etcdctl is needed."""
        pipe = self._pipe
        if pipe is not None and (pipe.usable or pipe.outstanding):
            try:
                if pipe.outstanding:
                    self._wait_for_late_member(pipe)
                else:
                    self._exchange(pipe, query_host)
                return True
            except TimedOut:
                raise
            except (NoGateway, Unreachable):
                # A closed connection does not reveal the cause, so connect again to find it.
                if not self._still_chosen():
                    raise
        ports = gateway_ports(self.url, self._selector.http_port(self.url))
        if ports == self._without and time.monotonic() < self._again:
            return False
        if any(self._answers(query_host, port) for port in ports):
            return True
        self._without, self._again = ports, time.monotonic() + GATEWAY_AGAIN
        return False

    def _answers(self, query_host: QueryHost, port: int) -> bool:
        """Poll over a new connection to ``port``. Return False if there is no gateway on it.

        That says nothing about etcd. The same goes for an HTTP-only port that refuses the connection or times
        out, which may be due to another release or a firewall.
        """
        self._drop()
        pipe = self._pipe = self._open(query_host, port)
        self._port = port
        try:
            self._exchange(pipe, query_host)
            return True
        except NoGateway:
            pass
        except (Unreachable, TlsFailed, UnexpectedOutput):
            if pipe.warm or port == client_port(self.url):
                raise
            self._blame(query_host)
        self._drop()
        return False

    def _open(self, query_host: QueryHost, port: int) -> GatewayPipe:
        try:
            return open_pipe(query_host, self.url, port)
        except EtcdTuiError as error:
            raise HostSilent(error.message, error.hint) from error

    def _exchange(self, pipe: GatewayPipe, query_host: QueryHost) -> None:
        if not pipe.warm:
            # The first response includes the TLS handshake, so it is not timed.
            for _ in pipe.ask([gateway.version()], self._patience):
                pass
        now = time.monotonic()
        requests = [gateway.serializable_read(), gateway.status()]
        ask_members = now >= self._next_members
        if ask_members:
            requests.append(gateway.member_list())
        # A linearizable read that is known to hang would only hide the member's own data.
        ask_quorum = self._leader and not self._learner and not self._owed
        if ask_quorum:
            requests.append(gateway.linearizable_read())
        times: dict[int, float] = {}
        listed: MemberList | None = None
        own: Problem | None = None
        # This request needs no disk
        first = [gateway.unknown_page()] if self._metrics.in_doubt else []
        try:
            for answer in pipe.ask([*first, *requests], self._patience):
                index = answer.index - len(first)
                if index < 0:
                    round_trip = self.state.way_to(query_host.host) or 0.0
                    self._metrics.note_diskless(answer.seconds - round_trip)
                    continue
                times[index] = answer.seconds
                try:
                    if index == 0:
                        gateway.check_read(answer.response)
                    elif index == 1:
                        self._told_status(gateway.parse_status(answer.response), self._port)
                    elif ask_members and index == 2:
                        listed = gateway.parse_member_list(answer.response)
                    else:
                        gateway.check_read(answer.response)
                except GatewayError as error:
                    if index == 1:
                        raise
                    own = error.problem
        except TimedOut:
            if ask_quorum and len(times) == len(requests) - 1:
                self._quorum_is_late(pipe, query_host.host)
            else:
                raise
        self._silent_since = None
        if listed is not None:
            self._next_members = now + MEMBERS_EVERY
            self._told(listed, self._leader)
        last = len(requests) - 1
        # Responses arrive in order, so the quorum's share is the time since the previous response.
        on_top = times[last] - times[last - 1] if ask_quorum and last in times else None
        if on_top is not None:
            self._took(times[last])
        self._told_reads(query_host, times.get(0), on_top, own)
        if self._metrics.due and pipe.usable and not self._metrics.ask(pipe, self._patience):
            self._drop()

    def _told_status(self, status: EndpointStatus, port: int) -> None:
        self._leader, self._learner = status.leader_id != 0, status.learner
        now = self.state.clock()
        self.state.endpoint(
            self.url,
            lambda e: replace(
                e,
                member_id=status.member_id,
                asked_through=self._host,
                status=e.status.good(status, now),
                way=Transport.PIPE,
                port=port,
                indexes=(*e.indexes, (now, status.raft_index))[-INDEXES:],
            ),
        )

    def _told_reads(
        self, query_host: QueryHost, own: float | None, on_top: float | None, refused: Problem | None
    ) -> None:
        way = self.state.way_to(query_host.host) or 0.0
        serializable = None if own is None else max(SHORTEST, own - way)
        linearizable: float | None = None
        if on_top is not None and not refused and serializable is not None:
            linearizable = serializable + on_top
        now = self.state.clock()
        self._metrics.note_read(serializable)

        def change(endpoint: EndpointView) -> EndpointView:
            reads = endpoint.reads
            if linearizable is not None:
                reads = reads.good(ReadTimes(linearizable, serializable, way), now)
            elif refused is not None:
                reads = reads.failed(refused, now)
            elif not self._leader:
                no_leader = Problem(Fault.NO_LEADER, "No leader, so quorum reads are not possible.")
                reads = reads.failed(no_leader, now)
            elif self._owed:
                late = f"No quorum read completed within {self._patience:.2g} s."
                reads = reads.failed(Problem(Fault.NO_QUORUM_READ, late), now)
            return replace(
                endpoint,
                reads=reads,
                linearizable=endpoint.linearizable.then(linearizable),
                serializable=endpoint.serializable.then(serializable),
            )

        self.state.endpoint(self.url, change)

    # late responses

    @property
    def _owed(self) -> bool:
        late = self._late
        return late is not None and not late.over

    def _quorum_is_late(self, pipe: GatewayPipe, host: str) -> None:
        """Leave the pipe to a LateRead, so that the next poll uses a new one."""

        def told(late: LateRead, seconds: float) -> None:
            self._took(seconds)
            way = self.state.way_to(host) or 0.0
            now = self.state.clock()
            times = ReadTimes(max(SHORTEST, seconds - way), None, way)
            # Finish it under the state's lock, so that it cannot overwrite a later read.
            self.state.endpoint(
                self.url, lambda e: replace(e, reads=e.reads.good(times, now)) if late.end() else e
            )

        self._pipe, self._late = None, LateRead(pipe, told)

    def _wait_for_late_member(self, pipe: GatewayPipe) -> None:
        """Discard overdue responses, and allow more time for the next ones, because the member is merely
        slow.
        """
        try:
            for answer in pipe.more(PATIENCE):
                self._took(answer.seconds)
        except TimedOut:
            began = self._silent_since or time.monotonic()
            if time.monotonic() - began > GIVE_UP:
                self._drop()
                self._silent_since = None
            raise
        self.poke()

    def _took(self, seconds: float) -> None:
        """Adapt the timeout to how long the latest response took."""
        self._patience = min(SLOWEST, max(PATIENCE, 2 * seconds))

    def _still_chosen(self) -> bool:
        """Return whether the query host of this poll is still the selected one."""
        try:
            return self._selector.chosen().turn == self._turn
        except EtcdTuiError:
            return False

    def _another_chosen(self) -> bool:
        try:
            return self._selector.chosen().turn != self._turn
        except EtcdTuiError:
            return False

    def _drop(self) -> None:
        pipe, self._pipe = self._pipe, None
        if pipe is not None:
            pipe.close()

    # polling via etcdctl

    def _ask_etcdctl(self, query_host: QueryHost) -> None:
        self.period = 5.0
        try:
            answers = ask_etcdctl(query_host, self.url)
        except EtcdTuiError:
            self._without = ()  # the member may come back with another release
            raise
        if answers.members is not None:
            self._told(answers.members, answers.status.leader_id != 0)
        now = self.state.clock()
        self.state.endpoint(
            self.url,
            lambda e: replace(
                e,
                member_id=answers.status.member_id,
                asked_through=self._host,
                way=Transport.ETCDCTL,
                port=None,
                status=e.status.good(answers.status, now),
                reads=e.reads.good(ReadTimes(answers.took, None), now)
                if answers.problem is None
                else e.reads.failed(answers.problem, now),
                # The pipe's latencies are outdated, and etcdctl's times are not comparable with them.
                linearizable=LatencySeries(),
                serializable=LatencySeries(),
            ),
        )
