"""The endpoint watcher with slow members, a slow quorum and a clock that jumps."""

from __future__ import annotations

import queue
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from types import SimpleNamespace
from typing import Any, cast

import pytest

from etcdtui.errors import EtcdTuiError, TimedOut, Unreachable
from etcdtui.etcd.gateway_api import make_linearizable_read_request
from etcdtui.etcd.http1 import HttpRequest, ResponseParser
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from etcdtui.monitoring.hosts.query_host import QueryHostSelector
from etcdtui.monitoring.watchers import endpoint_watcher
from etcdtui.monitoring.watchers.endpoint_watcher import EndpointWatcher
from etcdtui.monitoring.watchers.late_read import LATE_READ_TIMEOUT, LateRead
from etcdtui.remote.etcd_pipe import GatewayPipe, PipeResponse
from etcdtui.remote.runner import Runner, Stream
from tests.recorded import recorded
from tests.views import NOW
from tests.waiting import GIVE_UP, until

URL = "https://m1:2379"


def state_of_one(clock: Callable[[], float] = time.time) -> ClusterState:
    state = ClusterState(ClusterSettings("prod", False, False), clock)
    state.set_endpoints([URL])
    return state


class Owing:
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


def test_a_jump_of_our_clock_does_not_change_the_window_of_metrics() -> None:
    now = [NOW]
    state = state_of_one(lambda: now[0])
    watcher = EndpointWatcher(
        URL, state, QueryHostSelector(state, lambda: None), lambda *_: None, lambda _: True
    )
    for clock in (NOW, NOW - 3600):
        now[0] = clock
        owing = Owing()
        owing.answer(b"etcd_server_leader_changes_seen_total 1\n")
        watcher._metrics.fetch(GatewayPipe(cast("Runner", owing), ["openssl"], URL), 1.0)
    (endpoint,) = state.view().endpoints
    assert endpoint.metrics.value is not None
    assert endpoint.metrics.value.window is not None and 0 < endpoint.metrics.value.window < 60


class TestLateRead:
    def late(self) -> tuple[Owing, LateRead, list[float]]:
        owing, told = Owing(), list[float]()
        pipe = GatewayPipe(cast("Runner", owing), ["openssl"], URL, clock=lambda: owing.now)
        pipe.send_requests([make_linearizable_read_request()], 1.0)

        def on_progress(late: LateRead, seconds: float) -> None:
            if late.finish():
                told.append(seconds)

        return owing, LateRead(pipe, on_progress), told

    def test_is_timed_by_its_bytes_whenever_somebody_looks(self) -> None:
        owing, late, told = self.late()
        assert not late.is_finished
        owing.now = 101.3
        owing.answer(b'{"header": {}}')
        assert owing.closed.wait(GIVE_UP)
        owing.now = 105.0
        assert late.is_finished and told == [pytest.approx(1.3)]

    def test_is_over_when_its_time_is_recorded(self, monkeypatch: pytest.MonkeyPatch) -> None:
        """Otherwise a newer read could fail in between, and this success would hide the failure."""
        state, owing = state_of_one(), Owing()
        asked, go_on = threading.Event(), threading.Event()

        def way_to(host: str) -> None:
            asked.set()
            go_on.wait(GIVE_UP)

        monkeypatch.setattr(state, "get_min_round_trip", way_to)
        selector = QueryHostSelector(state, lambda: None)
        watcher = EndpointWatcher(URL, state, selector, lambda *_: None, lambda _: True)
        pipe = GatewayPipe(cast("Runner", owing), ["openssl"], URL)
        pipe.send_requests([make_linearizable_read_request()], 1.0)
        watcher._hand_off_late_read(pipe, "m1")
        owing.answer(b'{"header": {}}')
        assert asked.wait(GIVE_UP) and watcher._has_pending_read
        go_on.set()
        assert owing.closed.wait(GIVE_UP) and not watcher._has_pending_read
        assert state.view().endpoints[0].reads.value is not None

    def test_a_refusal_is_over_and_tells_no_time(self) -> None:
        owing, late, told = self.late()
        owing.answer(b'{"error": "etcdserver: request timed out", "code": 14}', b"503 Service Unavailable")
        assert owing.closed.wait(GIVE_UP)
        assert late.is_finished and told == []

    def test_one_that_is_closed_tells_nothing(self) -> None:
        owing, late, told = self.late()
        late.close()
        owing.answer(b'{"header": {}}')
        assert late.is_finished and owing.closed.is_set() and told == []


CASES = {
    "/v3/maintenance/status": "status",
    "/v3/cluster/member/list": "member-list",
    "/v3/kv/range": "read",
    "/metrics": "metrics",
}
ANSWERS = {path: recorded("gateway", "3.5.1", case).raw for path, case in CASES.items()}
ANSWERS["/version"] = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}"
ANSWERS["/etcdtui-ping"] = b"HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n"


class BusyPipe:
    """A connection on which local requests take ``own`` seconds and quorum reads take ``quorum`` seconds."""

    endpoint = URL

    def __init__(self, own: float, quorum: float, late: threading.Event) -> None:
        self._own, self._quorum, self._late = own, quorum, late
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
            (response,) = ResponseParser().feed(ANSWERS[request.path])
            seconds = self._quorum if request == make_linearizable_read_request() else self._own
            self._due.append(PipeResponse(index, response, seconds))
        return self.receive_responses(timeout)

    def receive_responses(self, timeout: float) -> Iterator[PipeResponse]:
        if timeout == LATE_READ_TIMEOUT:
            self._late.wait(GIVE_UP)
        while self._due:
            if self._due[0].seconds - self._waited > timeout:
                self._waited += timeout
                raise TimedOut("no answer")
            answer = self._due.pop(0)
            self._waited, self.is_warm = answer.seconds, True
            yield answer

    def close(self) -> None:
        self._due.clear()


@pytest.mark.parametrize(("own", "quorum"), [(1.4, 1.4), (0.001, 1.4)], ids=["member", "quorum"])
def test_what_is_always_slow_is_not_called_dead_again_and_again(
    monkeypatch: pytest.MonkeyPatch, own: float, quorum: float
) -> None:
    """On busy control plane nodes, that would look like a lost quorum."""
    state, late = state_of_one(), threading.Event()
    monkeypatch.setattr(endpoint_watcher, "open_gateway_pipe", lambda *_: BusyPipe(own, quorum, late))
    access = SimpleNamespace(can_open_pipe=True, can_run_etcdctl=True)
    query_host = SimpleNamespace(host="m1", generation=1, access=access)
    selector = cast(
        Any, SimpleNamespace(get_selected_host=lambda: query_host, find_http_port=lambda url: None)
    )
    watcher = EndpointWatcher(URL, state, selector, lambda *_: None, lambda _: True)

    def problem() -> bool:
        late.clear()
        try:
            watcher.poll()
        except EtcdTuiError as error:
            watcher.record_error(error)
        (endpoint,) = state.view().endpoints
        late.set()
        until(lambda: not watcher._has_pending_read)
        return (endpoint.status.problem or endpoint.reads.problem) is not None

    problems = [problem() for _ in range(6)]
    assert problems[0], "the first poll does not know yet that the member is slow"
    assert not any(problems[2:])
