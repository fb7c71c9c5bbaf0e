"""A closed HTTP port does not mean that etcd is down, so other transports are tried first."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from types import SimpleNamespace
from typing import Any, cast

import pytest

from etcdtui.errors import ConnectionRefused, EtcdTuiError, TimedOut
from etcdtui.etcd.http1 import HttpRequest, NoGateway, ResponseParser
from etcdtui.model.cluster.view import EndpointTransport, EndpointView
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.problems import Fault
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from etcdtui.monitoring.etcdctl import EtcdctlReading
from etcdtui.monitoring.gateway_connection import list_gateway_ports
from etcdtui.monitoring.hosts.query_host import QueryHostSelector
from etcdtui.monitoring.watchers import endpoint_watcher
from etcdtui.monitoring.watchers.endpoint_watcher import EndpointWatcher
from etcdtui.openshift.host.host_output import HostAccess
from etcdtui.remote.etcd_pipe import PipeResponse
from tests.recorded import recorded
from tests.views import member, status

URL = "https://192.168.50.10:2379"
CASES = {
    "/v3/maintenance/status": "status",
    "/v3/cluster/member/list": "member-list",
    "/v3/kv/range": "read",
    "/metrics": "metrics",
}
ANSWERS = {path: recorded("gateway", "3.5.1", case).raw for path, case in CASES.items()}
ANSWERS["/version"] = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}"
GONE: dict[str, EtcdTuiError] = {
    "grpc": NoGateway("no HTTP there"),
    "refused": ConnectionRefused("nothing is listening"),
    "silent": TimedOut("no answer"),
}


class Etcd:
    """A member whose ports each serve HTTP, serve only gRPC, refuse connections or time out."""

    def __init__(self, **ports: str) -> None:
        self.ports = {int(name[1:]): what for name, what in ports.items()}
        self.asked: list[int] = []
        self.restarts = 0

    def open(self, voice: object, url: str, port: int) -> Connection:
        self.asked.append(port)
        return Connection(self, port)

    def roll_out(self, **ports: str) -> None:
        self.ports = {int(name[1:]): what for name, what in ports.items()}
        self.asked.clear()
        self.restarts += 1


class Connection:
    def __init__(self, etcd: Etcd, port: int) -> None:
        self._etcd, self._port, self._of = etcd, port, etcd.restarts
        self.is_warm, self.is_usable, self.pending_count = False, True, 0

    def send_requests(self, requests: Sequence[HttpRequest], timeout: float) -> Iterator[PipeResponse]:
        what = self._etcd.ports.get(self._port, "refused")
        if self._of != self._etcd.restarts:
            raise ConnectionRefused("the connection ended")
        if what in GONE:
            self.pending_count = int(what == "silent")
            raise GONE[what]
        for index, request in enumerate(requests):
            (response,) = ResponseParser().feed(ANSWERS[request.path])
            self.is_warm = True
            yield PipeResponse(index, response, 0.001 * (index + 1))

    def receive_responses(self, timeout: float) -> Iterator[PipeResponse]:
        return self.send_requests([], timeout)

    def close(self) -> None:
        self.is_usable, self.pending_count = False, 0


class Watched:
    def __init__(self, etcd: Etcd, monkeypatch: pytest.MonkeyPatch, named: int | None = None) -> None:
        self.named, self.by_etcdctl = named, 0
        self.board = ClusterState(ClusterSettings("prod", False, False))
        self.board.set_endpoints([URL])
        monkeypatch.setattr(endpoint_watcher, "open_gateway_pipe", etcd.open)
        monkeypatch.setattr(endpoint_watcher, "query_with_etcdctl", self._etcdctl)
        voice = SimpleNamespace(
            host="masternode2", generation=1, access=SimpleNamespace(can_open_pipe=True, can_run_etcdctl=True)
        )
        selector = SimpleNamespace(get_selected_host=lambda: voice, find_http_port=lambda url: self.named)
        self.watcher = EndpointWatcher(URL, self.board, cast(Any, selector), lambda *_: None, lambda _: True)

    def _etcdctl(self, voice: object, url: str) -> EtcdctlReading:
        self.by_etcdctl += 1
        return EtcdctlReading(status(1), 0.04, None, None)

    def look(self) -> EndpointView:
        try:
            self.watcher.poll()
        except EtcdTuiError as error:
            self.watcher.record_error(error)
        (endpoint,) = self.board.view().endpoints
        return endpoint


def test_each_member_has_ports_of_its_own() -> None:
    assert list_gateway_ports(URL, None) == (2379, 2381)
    assert list_gateway_ports(URL, 2390) == (2379, 2390)
    assert list_gateway_ports("https://127.0.0.1:20001", None) == (20001,)


@pytest.mark.parametrize(
    ("ports", "port"), [({"p2379": "http"}, 2379), ({"p2379": "grpc", "p2381": "http"}, 2381)]
)
def test_the_gateway_is_found_and_its_port_remembered(
    monkeypatch: pytest.MonkeyPatch, ports: dict[str, str], port: int
) -> None:
    etcd = Etcd(**ports)
    watched = Watched(etcd, monkeypatch)
    for _ in range(3):
        seen = watched.look()
        assert (seen.transport, seen.port, seen.status.problem) == (EndpointTransport.PIPE, port, None)
    assert etcd.asked == list(etcd.ports)


@pytest.mark.parametrize("closed", ["refused", "silent"])
def test_a_closed_http_port_blames_no_member(monkeypatch: pytest.MonkeyPatch, closed: str) -> None:
    etcd = Etcd(p2379="grpc", p2381=closed)
    watched = Watched(etcd, monkeypatch)
    for _ in range(3):
        seen = watched.look()
        assert (seen.transport, seen.port, seen.status.problem) == (EndpointTransport.ETCDCTL, None, None)
    assert etcd.asked == [2379, 2381], "the ports are not retried on every poll"
    watched.named = 2390  # its host's manifest is read later
    etcd.ports[2390] = "http"
    assert (watched.look().port, watched.by_etcdctl) == (2390, 3)


@pytest.mark.parametrize(("dead", "fault"), [("refused", Fault.REFUSED), ("silent", Fault.SILENT)])
def test_a_dead_member_is_named_at_once(monkeypatch: pytest.MonkeyPatch, dead: str, fault: Fault) -> None:
    etcd = Etcd(p2379=dead, p2381=dead)
    watched = Watched(etcd, monkeypatch)
    problem = watched.look().status.problem
    assert problem and problem.fault is fault
    assert (etcd.asked, watched.by_etcdctl) == ([2379], 0)


def test_the_port_moves_with_an_update_and_back(monkeypatch: pytest.MonkeyPatch) -> None:
    etcd = Etcd(p2379="http")
    watched = Watched(etcd, monkeypatch)
    assert watched.look().port == 2379
    etcd.roll_out(p2379="refused")
    assert watched.look().status.problem
    for ports, port in (({"p2379": "grpc", "p2381": "http"}, 2381), ({"p2379": "http"}, 2379)):
        etcd.roll_out(**ports)
        seen = watched.look()
        assert (seen.port, seen.status.problem) == (port, None)


def test_a_member_that_ends_is_named_by_its_client_port(monkeypatch: pytest.MonkeyPatch) -> None:
    etcd = Etcd(p2379="grpc", p2381="http")
    watched = Watched(etcd, monkeypatch)
    assert watched.look().status.problem is None
    etcd.roll_out()
    problem = watched.look().status.problem
    assert problem and problem.fault is Fault.REFUSED and etcd.asked == [2379]


def test_the_port_is_that_of_the_members_own_host() -> None:
    board = ClusterState(ClusterSettings("prod", False, False))
    one, two = member(1), member(2)
    board.set_members(MemberList(0xC1, (one, two), one.id))
    selector = QueryHostSelector(board, lambda: None)
    for known, port in ((one, None), (two, 2381)):
        board.add_host(known.name, "192.168.50.10")
        selector.add_candidate(known.name, cast(Any, object()), HostAccess(http_port=port), ())
    assert [selector.find_http_port(m.client_urls[0]) for m in (one, two)] == [None, 2381]
    assert selector.find_http_port("https://192.168.50.99:2379") is None
