"""A closed HTTP port does not mean that etcd is down, so other transports are tried first."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from types import SimpleNamespace
from typing import Any, cast

import pytest

from etcdtui.errors import (
    ClientCertificateRejected,
    ConnectionDropped,
    ConnectionRefused,
    EtcdTuiError,
    TimedOut,
    TlsFailed,
    Unreachable,
)
from etcdtui.etcd.http1 import HttpRequest, NoGateway, ResponseParser
from etcdtui.model.cluster.view import EndpointTransport, EndpointView
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.failures import Fault
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from etcdtui.monitoring.etcdctl import EtcdctlReading
from etcdtui.monitoring.gateway_connection import list_gateway_ports
from etcdtui.monitoring.hosts.query_host import QueryHostSelector
from etcdtui.monitoring.watchers import endpoint_watcher
from etcdtui.monitoring.watchers.endpoint_watcher import EndpointWatcher
from etcdtui.openshift.host.host_output import HostAccess
from etcdtui.remote.etcd_pipe import PipeResponse
from tests.support.clusters.views import (
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_member,
    make_member_status,
)
from tests.support.recorded_output import load_recording

URL = "https://192.168.50.10:2379"
OWN_HOST = "masternode1"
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
    """A member whose ports each serve HTTP, serve only gRPC, refuse connections or time out.

    A port that is "local" serves HTTP to the member's own host, and times out for the others.
    """

    def __init__(self, **ports: str) -> None:
        self.ports = {int(name[1:]): behavior for name, behavior in ports.items()}
        self.opened_ports: list[int] = []
        self.restarts = 0
        self.handshake_errors: dict[str, EtcdTuiError] = {}  # by the host that connects
        self.silent_hosts: set[str] = set()  # whose connection to this machine is lost

    def open(self, query_host: Any, url: str, port: int) -> FakeConnection:
        self.opened_ports.append(port)
        return FakeConnection(self, port, query_host.host)

    def roll_out(self, **ports: str) -> None:
        self.ports = {int(name[1:]): behavior for name, behavior in ports.items()}
        self.opened_ports.clear()
        self.restarts += 1


class FakeConnection:
    def __init__(self, etcd: FakeEtcd, port: int, host: str) -> None:
        self._host = host
        self._etcd, self._port, self._restarts_at_open = etcd, port, etcd.restarts
        self.is_warm, self.is_usable, self.pending_count = False, True, 0

    def send_requests(self, requests: Sequence[HttpRequest], timeout: float) -> Iterator[PipeResponse]:
        behavior = self._etcd.ports.get(self._port, "refused")
        if self._host in self._etcd.silent_hosts or (behavior == "local" and self._host != OWN_HOST):
            behavior = "silent"
        if self._restarts_at_open != self._etcd.restarts:
            raise ConnectionRefused("the connection ended")
        if not self.is_warm and self._host in self._etcd.handshake_errors:
            raise self._etcd.handshake_errors[self._host]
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
        access = SimpleNamespace(can_open_pipe=True, can_run_etcdctl=True)
        self.query_host = SimpleNamespace(host="masternode2", runner=None, generation=1, access=access)
        self.own_host = SimpleNamespace(host=OWN_HOST, runner=None, generation=1, access=access)
        self.is_own_host_usable = False
        selector = SimpleNamespace(
            get_selected_host=lambda: self.query_host,
            find_http_port=lambda url: self.configured_port,
            find_own_host=lambda url: self.own_host if self.is_own_host_usable else None,
        )
        self.watcher = EndpointWatcher(
            URL, self.state, cast(Any, selector), lambda *_: None, lambda host: host not in etcd.silent_hosts
        )

    def _etcdctl(self, query_host: object, url: str) -> EtcdctlReading:
        self.etcdctl_calls += 1
        return EtcdctlReading(make_member_status(1), 0.04, None, None)

    def poll(self) -> EndpointView:
        try:
            self.watcher.poll()
        except EtcdTuiError as error:
            self.watcher.record_error(error)
        return self.state.get_endpoint(URL)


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
    behind_firewall = EndpointView(second.client_urls[0], gateway_host=second.name)
    assert selector.get_gateway_host(behind_firewall).host == second.name
    assert selector.get_gateway_host(replace(behind_firewall, gateway_host="")).host == first.name
    selector.remove_candidate(second.name)
    with pytest.raises(Unreachable):
        selector.get_gateway_host(behind_firewall)


@pytest.fixture
def firewalled(monkeypatch):
    """A member that was polled once, and whose HTTP port only its own host reaches."""
    etcd = FakeEtcd(p2379="grpc", p2381="local")
    harness = WatcherHarness(etcd, monkeypatch)
    harness.is_own_host_usable = True
    assert harness.poll().gateway_host == OWN_HOST
    return etcd, harness


def test_member_behind_a_firewall_is_timed_from_its_own_host(firewalled, monkeypatch):
    etcd, harness = firewalled
    monkeypatch.setattr(harness.state, "get_min_round_trip", {OWN_HOST: 0.0004, "masternode2": 0.0008}.get)
    endpoint = harness.poll()
    assert (endpoint.transport, endpoint.port, harness.etcdctl_calls) == (EndpointTransport.PIPE, 2381, 0)
    assert endpoint.reads.value.serializable == pytest.approx(0.001 - 0.0004)
    assert endpoint.metrics.problem is None and etcd.opened_ports == [2379, 2381, 2381]


def test_own_host_is_used_as_soon_as_it_becomes_usable(monkeypatch):
    harness = WatcherHarness(FakeEtcd(p2379="grpc", p2381="local"), monkeypatch)
    assert harness.poll().transport is EndpointTransport.ETCDCTL
    harness.is_own_host_usable = True
    assert harness.poll().gateway_host == OWN_HOST


def test_new_connection_starts_on_the_own_host_without_waiting_for_the_closed_port(firewalled):
    etcd, harness = firewalled
    etcd.roll_out(p2379="grpc", p2381="local")
    assert (harness.poll().status.problem, etcd.opened_ports) == (None, [2381])


def test_member_is_not_reported_as_down_when_only_the_connection_to_its_host_is_lost(firewalled):
    etcd, harness = firewalled
    etcd.silent_hosts.add(OWN_HOST)
    endpoint = harness.poll()
    assert endpoint.status.problem is None
    assert (endpoint.transport, endpoint.gateway_host) == (EndpointTransport.ETCDCTL, "")


@pytest.mark.parametrize(("behavior", "fault"), [("refused", Fault.REFUSED), ("silent", Fault.SILENT)])
def test_failure_of_a_member_behind_a_firewall_is_reported_at_once(firewalled, behavior, fault):
    etcd, harness = firewalled
    etcd.ports = {2379: behavior, 2381: behavior}
    endpoint = harness.poll()
    assert (endpoint.status.problem.fault, endpoint.query_host) == (fault, "masternode2")


def test_own_host_that_becomes_the_query_host_is_an_ordinary_query_host(firewalled):
    _, harness = firewalled
    harness.query_host = SimpleNamespace(**{**vars(harness.own_host), "generation": 2})
    endpoint = harness.poll()
    assert (endpoint.transport, endpoint.gateway_host) == (EndpointTransport.PIPE, "")


def show_query_hosts_member_down(harness, monkeypatch):
    view = make_healthy_view(endpoints=(make_endpoint(1), make_down_endpoint(2), make_endpoint(3)))
    monkeypatch.setattr(harness.state, "view", lambda: view)


@pytest.mark.parametrize("error", [ClientCertificateRejected, ConnectionDropped])
@pytest.mark.parametrize("ports", [{"p2379": "http"}, {"p2379": "grpc", "p2381": "http"}])
def test_member_is_queried_from_its_own_host_if_the_query_hosts_certificate_fails(monkeypatch, ports, error):
    etcd = FakeEtcd(**ports)
    etcd.handshake_errors["masternode2"] = error("failed")
    harness = WatcherHarness(etcd, monkeypatch)
    harness.is_own_host_usable = True
    assert harness.poll().status.problem is not None, "the query host's member has not been read"
    etcd.opened_ports.clear()
    show_query_hosts_member_down(harness, monkeypatch)
    for _ in range(3):
        endpoint = harness.poll()
        assert (endpoint.status.problem, endpoint.gateway_host) == (None, OWN_HOST)
    assert etcd.opened_ports == [2379, *etcd.ports]


@pytest.mark.parametrize(
    ("errors", "is_own_host_usable"),
    [
        ({"masternode2": ClientCertificateRejected, OWN_HOST: ClientCertificateRejected}, True),
        ({"masternode2": ClientCertificateRejected}, False),
        ({"masternode2": TlsFailed}, True),
    ],
    ids=["both rejected", "own host unusable", "only the own host trusts the server"],
)
def test_tls_error_is_reported_unless_another_client_certificate_cures_it(
    monkeypatch, errors, is_own_host_usable
):
    etcd = FakeEtcd(p2379="http")
    etcd.handshake_errors = {host: error(f"via {host}") for host, error in errors.items()}
    harness = WatcherHarness(etcd, monkeypatch)
    harness.is_own_host_usable = is_own_host_usable
    show_query_hosts_member_down(harness, monkeypatch)
    problem = harness.poll().status.problem
    assert (problem.fault, problem.message, problem.caused_by_query_host) == (
        Fault.TLS,
        "via masternode2",
        False,
    )


@pytest.mark.parametrize("is_renewed", [True, False])
def test_rejected_query_host_is_used_again_once_its_own_member_votes(monkeypatch, is_renewed):
    etcd = FakeEtcd(p2379="http")
    etcd.handshake_errors["masternode2"] = ClientCertificateRejected("rejected")
    harness = WatcherHarness(etcd, monkeypatch)
    harness.is_own_host_usable = True
    show_query_hosts_member_down(harness, monkeypatch)
    assert harness.poll().gateway_host == OWN_HOST
    monkeypatch.setattr(harness.state, "view", make_healthy_view)
    if is_renewed:
        etcd.handshake_errors.clear()
        endpoint = harness.poll()
        assert (endpoint.status.problem, endpoint.gateway_host) == (None, "")
    else:
        assert harness.poll().status.problem.fault is Fault.TLS


@pytest.mark.parametrize(("leader_id", "expected"), [(1, 1), (0, 2)], ids=["leader", "cut-off"])
def test_only_member_with_a_gateway_sends_the_snapshot_unless_it_is_cut_off(leader_id, expected):
    first, second = make_endpoint(1), replace(make_endpoint(2), transport=EndpointTransport.ETCDCTL)
    status = replace(first.status.value, leader_id=leader_id and first.member_id)
    first = replace(first, status=replace(first.status, value=status))
    best = make_healthy_view(endpoints=(first, second)).choose_best_endpoint()
    assert best.url == make_endpoint(expected).url
