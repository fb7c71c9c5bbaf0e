"""The endpoint watcher with slow members, a slow quorum and a clock that jumps."""

import math
import queue
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from types import SimpleNamespace
from typing import Any, cast

import pytest

from etcdtui.errors import EtcdTuiError, TimedOut, Unreachable
from etcdtui.etcd.gateway_api import make_linearizable_read_request
from etcdtui.etcd.http1 import HttpRequest, ResponseParser
from etcdtui.model.planning.node_maintenance import format_reboot_answer
from etcdtui.model.sources.failures import Fault
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from etcdtui.monitoring.hosts.query_host import QueryHost, QueryHostSelector
from etcdtui.monitoring.watchers import endpoint_watcher
from etcdtui.monitoring.watchers.endpoint_watcher import EndpointWatcher
from etcdtui.monitoring.watchers.late_read import LATE_READ_TIMEOUT, LateRead
from etcdtui.openshift.host.host_output import HostAccess
from etcdtui.remote.etcd_pipe import GatewayPipe, PipeResponse
from etcdtui.remote.link import Link, LinkLoad
from etcdtui.remote.runner import Runner, Stream
from tests.support.clusters.views import NOW, make_healthy_view
from tests.support.recorded_output import load_recording
from tests.support.waiting import WAIT_TIMEOUT, poll_until

URL = "https://m1:2379"


def make_single_endpoint_state(clock: Callable[[], float] = time.time) -> ClusterState:
    state = ClusterState(ClusterSettings("prod", False, False), clock)
    state.set_endpoints([URL])
    return state


class DelayedStream:
    """A stream that withholds its response until ``answer`` is called. ``now`` is the time of arrival."""

    host = "m1"

    def __init__(self) -> None:
        self.now = 100.0
        self.closed = threading.Event()
        self._answers: queue.Queue[bytes] = queue.Queue()

    def stream(self, argv: Sequence[str], *, timeout: float, bulk: bool = False) -> Stream:
        return self

    def send(self, data: bytes, timeout: float) -> None:
        pass

    def answer(self, body: bytes, status: bytes = b"200 OK") -> None:
        self._answers.put(b"HTTP/1.1 %s\r\nContent-Length: %d\r\n\r\n%s" % (status, len(body), body))

    def receive(self, timeout: float) -> bytes:
        while not self.closed.is_set():
            with suppress(queue.Empty):
                return self._answers.get(timeout=0.01)
        raise Unreachable("The stream was closed.")

    def stderr(self) -> bytes:
        return b""

    def status(self) -> int | None:
        return None

    def close(self) -> None:
        self.closed.set()


def test_local_clock_jump_does_not_affect_the_metrics_window():
    now = [NOW]
    state = make_single_endpoint_state(lambda: now[0])
    watcher = EndpointWatcher(
        URL, state, QueryHostSelector(state, lambda: None), lambda *_: None, lambda _: True
    )
    for clock in (NOW, NOW - 3600):
        now[0] = clock
        stream = DelayedStream()
        stream.answer(b"etcd_server_leader_changes_seen_total 1\n")
        watcher._metrics.fetch(GatewayPipe(cast("Runner", stream), ["openssl"], URL), 1.0)
    (endpoint,) = state.view().endpoints
    assert endpoint.metrics.value is not None
    assert endpoint.metrics.value.window is not None and 0 < endpoint.metrics.value.window < 60


def test_read_behind_a_transfer_to_another_host_gets_more_time_and_is_not_sampled():
    state, load = make_single_endpoint_state(), LinkLoad()
    watcher = EndpointWatcher(URL, state, QueryHostSelector(state, lambda: None), lambda *_: None, bool)
    watcher._link = Link(DelayedStream(), tuple, load=load)
    watcher._record_read_times("m1", 0.002, 0.002, None)
    Link(DelayedStream(), tuple, load=load).record_traffic()
    watcher._record_read_times("m1", 0.5, 0.25, None)
    assert watcher._timeout == 6.0 and state.get_endpoint(URL).is_latency_paused
    load.busy_until = 0.0
    watcher._record_read_times("m1", 0.25, 0.25, None)
    assert watcher._timeout == 1.0 and state.get_endpoint(URL).linearizable.samples == (0.004, 0.5)


def test_transfer_after_a_failed_read_leaves_the_samples_of_a_slow_member_unchanged():
    state = make_single_endpoint_state()
    watcher = EndpointWatcher(URL, state, QueryHostSelector(state, lambda: None), lambda *_: None, bool)
    watcher._link = Link(DelayedStream(), tuple)
    samples = (0.002,) * 10 + (0.5,) * 5
    for seconds in samples:
        watcher._record_read_times("m1", seconds, None, None)
    watcher._link.record_traffic()
    for quorum_wait in (0.1, None):
        watcher._record_read_times("m1", 0.9, quorum_wait, None)
    assert state.get_endpoint(URL).serializable.samples == samples


def test_reboot_answer_says_when_latency_is_not_measured():
    view = make_healthy_view()
    paused = tuple(replace(endpoint, is_latency_paused=True) for endpoint in view.endpoints)
    assert "not measured" in format_reboot_answer(replace(view, endpoints=paused))
    assert "not measured" not in format_reboot_answer(view)


class TestLateRead:
    def start_late_read(self) -> tuple[DelayedStream, LateRead, list[float]]:
        stream, durations = DelayedStream(), list[float]()
        pipe = GatewayPipe(cast("Runner", stream), ["openssl"], URL, clock=lambda: stream.now)
        pipe.send_requests([make_linearizable_read_request()], 1.0)

        def on_progress(late_read: LateRead, seconds: float) -> None:
            if late_read.finish():
                durations.append(seconds)

        return stream, LateRead(pipe, on_progress), durations

    def test_duration_is_measured_when_the_response_arrives(self):
        stream, late_read, durations = self.start_late_read()
        assert not late_read.is_finished
        stream.now = 101.3
        stream.answer(b'{"header": {}}')
        assert stream.closed.wait(WAIT_TIMEOUT)
        stream.now = 105.0
        assert late_read.is_finished and durations == [pytest.approx(1.3)]

    def test_read_stays_pending_until_its_duration_is_recorded(self, monkeypatch):
        """Otherwise a newer read could fail in between, and this success would hide the failure."""
        state, stream = make_single_endpoint_state(), DelayedStream()
        recording, released = threading.Event(), threading.Event()

        def block_on_round_trip(host: str) -> None:
            recording.set()
            released.wait(WAIT_TIMEOUT)

        monkeypatch.setattr(state, "get_min_round_trip", block_on_round_trip)
        selector = QueryHostSelector(state, lambda: None)
        watcher = EndpointWatcher(URL, state, selector, lambda *_: None, lambda _: True)
        pipe = GatewayPipe(cast("Runner", stream), ["openssl"], URL)
        pipe.send_requests([make_linearizable_read_request()], 1.0)
        watcher._hand_off_late_read(pipe, "m1")
        stream.answer(b'{"header": {}}')
        assert recording.wait(WAIT_TIMEOUT) and watcher._has_pending_read
        released.set()
        assert stream.closed.wait(WAIT_TIMEOUT) and not watcher._has_pending_read
        assert state.view().endpoints[0].reads.value is not None

    @pytest.mark.parametrize(("pending_seconds", "fault"), [(0.0, None), (600.0, Fault.NO_QUORUM_READ)])
    def test_slow_link_excuses_a_read_only_until_it_has_been_pending_for_longer(self, pending_seconds, fault):
        state = make_single_endpoint_state()
        state.get_max_round_trip = lambda host: 300.0
        watcher = EndpointWatcher(URL, state, QueryHostSelector(state, lambda: None), lambda *_: None, bool)
        _, late_read, _ = self.start_late_read()
        late_read.started_at -= pending_seconds
        watcher._late_read, watcher._has_leader = late_read, True
        watcher._record_read_times("m1", 0.002, None, None)
        late_read.close()
        problem = state.get_endpoint(URL).reads.problem
        assert (problem and problem.fault) is fault

    def test_error_response_finishes_the_read_without_a_duration(self):
        stream, late_read, durations = self.start_late_read()
        stream.answer(b'{"error": "etcdserver: request timed out", "code": 14}', b"503 Service Unavailable")
        assert stream.closed.wait(WAIT_TIMEOUT)
        assert late_read.is_finished and durations == []

    def test_read_closed_before_its_response_arrives_reports_no_duration(self):
        stream, late_read, durations = self.start_late_read()
        late_read.close()
        stream.answer(b'{"header": {}}')
        assert late_read.is_finished and stream.closed.is_set() and durations == []


RECORDING_NAMES = {
    "/v3/maintenance/status": "status",
    "/v3/cluster/member/list": "member-list",
    "/v3/kv/range": "read",
    "/metrics": "metrics",
}
RESPONSES = {path: load_recording("gateway", "3.5.1", case).raw for path, case in RECORDING_NAMES.items()}
RESPONSES["/version"] = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}"
RESPONSES["/etcdtui-ping"] = b"HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n"


class BusyPipe:
    """A connection on which local requests take ``own`` seconds and quorum reads take ``quorum`` seconds."""

    endpoint = URL

    def __init__(self, own: float, quorum: float, released: threading.Event) -> None:
        self._own, self._quorum, self._released = own, quorum, released
        self._due: list[PipeResponse] = []
        self._waited = 0.0
        self.is_warm = False

    @property
    def pending_count(self) -> int:
        return len(self._due)

    @property
    def is_usable(self) -> bool:
        return not self._due

    def send_requests(self, requests: Sequence[HttpRequest], timeout: float) -> Iterator[PipeResponse]:
        self._waited = 0.0
        for index, request in enumerate(requests):
            (response,) = ResponseParser().feed(RESPONSES[request.path])
            seconds = self._quorum if request == make_linearizable_read_request() else self._own
            self._due.append(PipeResponse(index, response, seconds))
        return self.receive_responses(timeout)

    def receive_responses(self, timeout: float) -> Iterator[PipeResponse]:
        if timeout == LATE_READ_TIMEOUT:
            self._released.wait(WAIT_TIMEOUT)
        while self._due:
            if self._due[0].seconds - self._waited > timeout:
                self._waited += timeout
                raise TimedOut("no answer")
            answer = self._due.pop(0)
            self._waited, self.is_warm = answer.seconds, True
            yield answer

    def close(self) -> None:
        self._due.clear()


def make_selector():
    access = SimpleNamespace(can_open_pipe=True, can_run_etcdctl=True)
    query_host = SimpleNamespace(host="m1", runner=None, generation=1, access=access)
    return cast(
        Any,
        SimpleNamespace(
            get_selected_host=lambda: query_host,
            find_http_port=lambda url: None,
            find_own_host=lambda url: None,
        ),
    )


def test_requested_poll_reads_the_member_list_before_it_is_due(monkeypatch):
    monkeypatch.setattr(endpoint_watcher, "open_gateway_pipe", lambda *_: BusyPipe(0, 0, threading.Event()))
    monkeypatch.setattr(endpoint_watcher, "MEMBER_LIST_INTERVAL", 3600.0)
    state, lists = make_single_endpoint_state(), []
    watcher = EndpointWatcher(URL, state, make_selector(), lambda *args: lists.append(args), lambda _: True)
    for is_requested, count in ((False, 1), (False, 1), (True, 2)):
        watcher.poll_was_requested = is_requested
        watcher.poll()
        assert len(lists) == count


@pytest.mark.parametrize(("own", "quorum"), [(1.4, 1.4), (0.001, 1.4)], ids=["member", "quorum"])
def test_consistently_slow_member_is_not_repeatedly_reported_as_down(monkeypatch, own, quorum):
    """On busy control plane nodes, that would look like a lost quorum."""
    state, released = make_single_endpoint_state(), threading.Event()
    monkeypatch.setattr(endpoint_watcher, "open_gateway_pipe", lambda *_: BusyPipe(own, quorum, released))
    watcher = EndpointWatcher(URL, state, make_selector(), lambda *_: None, lambda _: True)

    def poll_finds_problem() -> bool:
        released.clear()
        try:
            watcher.poll()
        except EtcdTuiError as error:
            watcher.record_error(error)
        (endpoint,) = state.view().endpoints
        released.set()
        poll_until(lambda: not watcher._has_pending_read)
        return (endpoint.status.problem or endpoint.reads.problem) is not None

    problems = [poll_finds_problem() for _ in range(6)]
    assert problems[0], "the first poll does not know yet that the member is slow"
    assert not any(problems[2:])


@pytest.mark.parametrize(
    ("round_trip", "seconds", "first_silent_poll"),
    [(0.05, math.inf, 0), (1.4, math.inf, 2), (3.3, 3.3, None)],
    ids=["hung member", "hung member behind a slow link", "only a slow link"],
)
def test_member_is_blamed_only_for_a_silence_that_the_round_trip_does_not_explain(
    monkeypatch, round_trip, seconds, first_silent_poll
):
    state, pipe = make_single_endpoint_state(), BusyPipe(seconds, seconds, threading.Event())
    monkeypatch.setattr(endpoint_watcher, "open_gateway_pipe", lambda *_: pipe)
    watcher = EndpointWatcher(URL, state, make_selector(), lambda *_: None, lambda _: True)
    state.record_round_trip("m1", round_trip)
    silent_polls = []
    for number in range(12):
        try:
            watcher.poll()
        except EtcdTuiError as error:
            watcher.record_error(error)
        if state.get_endpoint(URL).status.problem.fault is Fault.SILENT:
            silent_polls.append(number)
    assert min(silent_polls, default=None) == first_silent_poll


@pytest.mark.parametrize(("round_trip", "has_failed"), [(0.05, True), (1.4, False)])
def test_late_quorum_read_fails_only_if_the_round_trip_does_not_explain_it(
    monkeypatch, round_trip, has_failed
):
    state, released = make_single_endpoint_state(), threading.Event()
    monkeypatch.setattr(endpoint_watcher, "open_gateway_pipe", lambda *_: BusyPipe(0.001, 1.4, released))
    state.record_round_trip("m1", round_trip)
    EndpointWatcher(URL, state, make_selector(), lambda *_: None, lambda _: True).poll()
    problem = state.get_endpoint(URL).reads.problem
    released.set()
    assert (problem is not None) is has_failed


def test_read_that_beats_the_round_trip_counts_as_a_success_without_a_sample(monkeypatch):
    now = [NOW]
    state = make_single_endpoint_state(lambda: now[0])
    monkeypatch.setattr(state, "get_min_round_trip", lambda host: 0.25)
    watcher = EndpointWatcher(
        URL, state, QueryHostSelector(state, lambda: None), lambda *_: None, lambda _: True
    )
    for seconds in (0.75, 0.125):
        now[0] += 1
        watcher._record_read_times("m1", seconds, 0.0, None)
    (endpoint,) = state.view().endpoints
    assert endpoint.linearizable.samples == endpoint.serializable.samples == (0.5,)
    assert (endpoint.reads.value.linearizable, endpoint.reads.read_at) == (0.5, NOW + 2)


class SilentStream(DelayedStream):
    def receive(self, timeout: float) -> bytes:
        if self._answers.empty():
            raise TimedOut("No output.")
        return self._answers.get()


@pytest.mark.parametrize("answers", [True, False])
def test_member_is_silent_only_while_a_long_overdue_request_is_open(answers):
    state, stream = make_single_endpoint_state(), SilentStream()
    access = HostAccess(ca="/ca", certificate="/crt", key="/key", openssl="openssl")
    selector = SimpleNamespace(
        get_selected_host=lambda: QueryHost("m1", stream, access, (), 1),
        find_own_host=lambda url: None,
        find_http_port=lambda url: None,
    )
    watcher = EndpointWatcher(URL, state, selector, lambda *_: None, bool)
    state.register_source(watcher)

    def is_current():
        return state.wait_for_polls({watcher: time.monotonic()}, 0, lambda source: source.is_silent)

    for _ in range(endpoint_watcher.MIN_SILENT_POLLS):
        assert not is_current()
        with pytest.raises(TimedOut):
            watcher.poll()
    assert is_current()
    if answers:
        stream.answer(b"{}")
        watcher.poll()
    else:
        watcher.switch_query_host()
    assert not is_current()
