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
from tests.support.clusters.views import make_member, make_member_status
from tests.support.recorded_output import load_recording

URL = "https://192.168.50.10:2379"
RECORDING_NAMES = {
    "/v3/maintenance/status": "status",
    "/v3/cluster/member/list": "member-list",
    "/v3/kv/range": "read",
    "/metrics": "metrics",
}
RESPONSES = {path: load_recording("gateway", "3.5.1", case).raw for path, case in RECORDING_NAMES.items()}
RESPONSES["/version"] = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}"
PORT_ERRORS: dict[str, EtcdTuiError] = {
    "grpc": NoGateway("no HTTP there"),
    "refused": ConnectionRefused("nothing is listening"),
    "silent": TimedOut("no answer"),
}


class FakeEtcd:
    """A member whose ports each serve HTTP, serve only gRPC, refuse connections or time out."""

    def __init__(self, **ports: str) -> None:
        self.ports = {int(name[1:]): behavior for name, behavior in ports.items()}
        self.opened_ports: list[int] = []
        self.restarts = 0

    def open(self, query_host: object, url: str, port: int) -> FakeConnection:
        self.opened_ports.append(port)
        return FakeConnection(self, port)

    def roll_out(self, **ports: str) -> None:
        self.ports = {int(name[1:]): behavior for name, behavior in ports.items()}
        self.opened_ports.clear()
        self.restarts += 1


class FakeConnection:
    def __init__(self, etcd: FakeEtcd, port: int) -> None:
        self._etcd, self._port, self._restarts_at_open = etcd, port, etcd.restarts
        self.is_warm, self.is_usable, self.pending_count = False, True, 0

    def send_requests(self, requests: Sequence[HttpRequest], timeout: float) -> Iterator[PipeResponse]:
        behavior = self._etcd.ports.get(self._port, "refused")
        if self._restarts_at_open != self._etcd.restarts:
            raise ConnectionRefused("the connection ended")
        if behavior in PORT_ERRORS:
            self.pending_count = int(behavior == "silent")
            raise PORT_ERRORS[behavior]
        for index, request in enumerate(requests):
            (response,) = ResponseParser().feed(RESPONSES[request.path])
            self.is_warm = True
            yield PipeResponse(index, response, 0.001 * (index + 1))

    def receive_responses(self, timeout: float) -> Iterator[PipeResponse]:
        return self.send_requests([], timeout)

    def close(self) -> None:
        self.is_usable, self.pending_count = False, 0


class WatcherHarness:
    def __init__(
        self, etcd: FakeEtcd, monkeypatch: pytest.MonkeyPatch, configured_port: int | None = None
    ) -> None:
        self.configured_port, self.etcdctl_calls = configured_port, 0
        self.state = ClusterState(ClusterSettings("prod", False, False))
        self.state.set_endpoints([URL])
        monkeypatch.setattr(endpoint_watcher, "open_gateway_pipe", etcd.open)
        monkeypatch.setattr("etcdtui.monitoring.etcdctl.query_with_etcdctl", self._etcdctl)
        query_host = SimpleNamespace(
            host="masternode2", generation=1, access=SimpleNamespace(can_open_pipe=True, can_run_etcdctl=True)
        )
        selector = SimpleNamespace(
            get_selected_host=lambda: query_host, find_http_port=lambda url: self.configured_port
        )
        self.watcher = EndpointWatcher(URL, self.state, cast(Any, selector), lambda *_: None, lambda _: True)

    def _etcdctl(self, query_host: object, url: str) -> EtcdctlReading:
        self.etcdctl_calls += 1
        return EtcdctlReading(make_member_status(1), 0.04, None, None)

    def poll(self) -> EndpointView:
        try:
            self.watcher.poll()
        except EtcdTuiError as error:
            self.watcher.record_error(error)
        (endpoint,) = self.state.view().endpoints
        return endpoint


def test_candidate_ports_depend_on_the_url_and_the_configured_port():
    assert list_gateway_ports(URL, None) == (2379, 2381)
    assert list_gateway_ports(URL, 2390) == (2379, 2390)
    assert list_gateway_ports("https://127.0.0.1:20001", None) == (20001,)


@pytest.mark.parametrize(
    ("ports", "port"), [({"p2379": "http"}, 2379), ({"p2379": "grpc", "p2381": "http"}, 2381)]
)
def test_gateway_port_is_detected_once_and_reused(monkeypatch, ports, port):
    etcd = FakeEtcd(**ports)
    harness = WatcherHarness(etcd, monkeypatch)
    for _ in range(3):
        endpoint = harness.poll()
        assert (endpoint.transport, endpoint.port, endpoint.status.problem) == (
            EndpointTransport.PIPE,
            port,
            None,
        )
    assert etcd.opened_ports == list(etcd.ports)


@pytest.mark.parametrize("closed", ["refused", "silent"])
def test_etcdctl_is_used_and_no_problem_is_reported_when_the_http_port_is_closed(monkeypatch, closed):
    etcd = FakeEtcd(p2379="grpc", p2381=closed)
    harness = WatcherHarness(etcd, monkeypatch)
    for _ in range(3):
        endpoint = harness.poll()
        assert (endpoint.transport, endpoint.port, endpoint.status.problem) == (
            EndpointTransport.ETCDCTL,
            None,
            None,
        )
    assert etcd.opened_ports == [2379, 2381], "the ports are not retried on every poll"
    harness.configured_port = 2390  # its host's manifest is read later
    etcd.ports[2390] = "http"
    assert (harness.poll().port, harness.etcdctl_calls) == (2390, 3)


@pytest.mark.parametrize(("behavior", "fault"), [("refused", Fault.REFUSED), ("silent", Fault.SILENT)])
def test_member_that_is_down_is_reported_without_trying_fallbacks(monkeypatch, behavior, fault):
    etcd = FakeEtcd(p2379=behavior, p2381=behavior)
    harness = WatcherHarness(etcd, monkeypatch)
    problem = harness.poll().status.problem
    assert problem and problem.fault is fault
    assert (etcd.opened_ports, harness.etcdctl_calls) == ([2379], 0)


def test_gateway_port_is_detected_again_after_each_rollout(monkeypatch):
    etcd = FakeEtcd(p2379="http")
    harness = WatcherHarness(etcd, monkeypatch)
    assert harness.poll().port == 2379
    etcd.roll_out(p2379="refused")
    assert harness.poll().status.problem
    for ports, port in (({"p2379": "grpc", "p2381": "http"}, 2381), ({"p2379": "http"}, 2379)):
        etcd.roll_out(**ports)
        endpoint = harness.poll()
        assert (endpoint.port, endpoint.status.problem) == (port, None)


def test_member_is_reported_as_down_when_its_client_port_refuses_connections(monkeypatch):
    etcd = FakeEtcd(p2379="grpc", p2381="http")
    harness = WatcherHarness(etcd, monkeypatch)
    assert harness.poll().status.problem is None
    etcd.roll_out()
    problem = harness.poll().status.problem
    assert problem and problem.fault is Fault.REFUSED and etcd.opened_ports == [2379]


def test_http_port_comes_from_the_host_that_runs_the_member():
    state = ClusterState(ClusterSettings("prod", False, False))
    first, second = make_member(1), make_member(2)
    state.set_members(MemberList(0xC1, (first, second), first.id))
    selector = QueryHostSelector(state, lambda: None)
    for etcd_member, port in ((first, None), (second, 2381)):
        state.add_host(etcd_member.name, "192.168.50.10")
        selector.add_candidate(etcd_member.name, cast(Any, object()), HostAccess(http_port=port), ())
    assert [selector.find_http_port(m.client_urls[0]) for m in (first, second)] == [None, 2381]
    assert selector.find_http_port("https://192.168.50.99:2379") is None
