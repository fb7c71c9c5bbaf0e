"""A host is reached via SSH if possible and otherwise via the API: when the transport switches."""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from etcdtui.config.clusters import ClusterConfig, ConfiguredHost, SshOptions
from etcdtui.errors import (
    AuthFailed,
    ConnectionDropped,
    ConnectionRefused,
    HostKeyUnknown,
    NotFound,
    RequestTimedOut,
    TimedOut,
    Unreachable,
)
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.platform import HostFacts
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from etcdtui.monitoring.command_log import CommandLog
from etcdtui.monitoring.hosts import host_transport
from etcdtui.monitoring.hosts.connections import SharedApiClient
from etcdtui.monitoring.hosts.host_transport import HostTransport
from etcdtui.monitoring.hosts.query_host import QueryHostSelector
from etcdtui.monitoring.hosts.transport_pool import TransportPool
from etcdtui.monitoring.watchers.host_watchers import HostWatcher
from etcdtui.openshift import etcd_pod
from etcdtui.openshift.paths import Layout
from etcdtui.remote.kubernetes.api_client import ApiClient
from etcdtui.remote.kubernetes.node_runner import NodeRunner
from etcdtui.remote.local import LocalRunner
from etcdtui.remote.runner import Runner
from tests.views import healthy
from tests.waiting import GIVE_UP, until

LAYOUT = Layout()
EXEC = etcd_pod.build_exec_prefix("etcd-masternode1")


class Line:
    """A stream that echoes its input, like ``cat``."""

    def __init__(self, way: Way) -> None:
        self.way, self.said = way, b""

    def send(self, data: bytes, timeout: float) -> None:
        self.said += data

    def receive(self, timeout: float) -> bytes:
        self.way.check(())
        said, self.said = self.said, b""
        return said

    def close(self) -> None:
        """There is nothing to release."""


class Way:
    """A connection to a host that a test can delay or break."""

    host = "masternode1"

    def __init__(self, error: Exception | None = None) -> None:
        self.error = error
        self.missing = False
        self.calls: list[tuple[str, ...]] = []
        self.held = threading.Event()
        self.held.set()
        self.allowed = False

    def check(self, argv: Sequence[str]) -> None:
        self.held.wait()
        if self.error is not None:
            raise self.error
        if self.missing and etcd_pod.has_exec_prefix(argv):
            raise NotFound("pods “etcd-masternode1” not found")

    def run(self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"") -> None:
        self.calls.append(tuple(argv))
        self.check(argv)

    def stream(self, argv: Sequence[str], *, timeout: float, bulk: bool = False) -> Line:
        self.calls.append(tuple(argv))
        self.check(argv)
        return Line(self)

    def reconnect(self) -> None: ...

    def close(self) -> None: ...

    def allow_debug_pod(self) -> None:
        self.allowed = True

    def remove_debug_pod(self) -> None:
        self.allowed = False


def way(ssh: Way | None, api: Way | None) -> HostTransport:
    return HostTransport(LAYOUT, lambda: "etcd-masternode1", ssh, api)  # type: ignore[arg-type]


def pinged(both: HostTransport, true: Callable[[], bool]) -> None:
    """Ping until the condition holds."""
    until(lambda: both.ping(GIVE_UP) is not None and true())


def test_with_ssh_there_the_api_is_not_asked() -> None:
    ssh, api = Way(), Way()
    both = way(ssh, api)
    both.ping(GIVE_UP)
    assert (both.access_method, both.etcd_query_layout, api.calls) == (AccessMethod.SSH, LAYOUT, [])


def test_without_ssh_etcds_pod_answers_and_commands_for_the_host_go_nowhere_else() -> None:
    ssh, api = Way(ConnectionRefused("nothing is listening there")), Way()
    both = way(ssh, api)
    both.ping(GIVE_UP)
    assert (both.access_method, both.etcd_query_layout.sudo, both.layout) == (AccessMethod.API, EXEC, LAYOUT)
    assert api.calls == [(*EXEC, "cat")]


def test_ssh_that_is_only_late_is_taken_when_it_answers(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(host_transport, "SSH_HEAD_START_SECONDS", 0.01)
    ssh, api = Way(), Way()
    ssh.held.clear()
    both = way(ssh, api)
    both.ping(GIVE_UP)
    assert both.access_method is AccessMethod.API and both.awaits_ssh
    ssh.held.set()
    pinged(both, lambda: both.access_method is AccessMethod.SSH)
    assert not both.awaits_ssh


def test_ssh_that_failed_is_not_awaited() -> None:
    both = way(Way(ConnectionRefused("nothing is listening there")), Way())
    both.ping(GIVE_UP)
    assert both.access_method is AccessMethod.API and not both.awaits_ssh


def test_ssh_that_is_lost_is_replaced_and_taken_again_when_somebody_asks() -> None:
    ssh, api = Way(), Way()
    both = way(ssh, api)
    both.ping(GIVE_UP)
    ssh.error = TimedOut("no echo")
    both.ping(GIVE_UP)
    assert both.access_method is AccessMethod.API
    ssh.error = None
    both.reconnect()
    pinged(both, lambda: both.access_method is AccessMethod.SSH)


def test_where_no_way_leads_there_the_one_that_did_says_why() -> None:
    ssh, api = Way(), Way(Unreachable("the API is down"))
    both = way(ssh, api)
    both.ping(GIVE_UP)
    ssh.error = ConnectionRefused("nothing is listening there")
    with pytest.raises(ConnectionRefused):
        both.ping(GIVE_UP)
    with pytest.raises(Unreachable, match="the API is down"):
        way(ssh, api).ping(GIVE_UP)


def test_an_api_server_that_is_down_says_nothing_about_the_host() -> None:
    ssh, api = Way(AuthFailed("no key")), Way(ConnectionRefused("nothing is listening there"))
    both = way(ssh, api)
    with pytest.raises(AuthFailed):
        both.ping(GIVE_UP)
    assert both.access_method is AccessMethod.SSH


def test_a_key_that_nobody_knows_is_told_though_the_api_leads_there() -> None:
    both = way(Way(HostKeyUnknown("masternode1", 22, "ed25519", "SHA256:x", "line")), Way())
    both.ping(GIVE_UP)
    assert both.access_method is AccessMethod.API and both.unknown_host_key is not None


def test_a_stream_that_was_cut_is_opened_anew() -> None:
    api = Way()
    both = way(None, api)
    both.ping(GIVE_UP)
    api.error = ConnectionDropped("cut")
    with pytest.raises(ConnectionDropped):
        both.ping(GIVE_UP)
    api.error = None
    assert both.ping(GIVE_UP) >= 0


def test_a_debug_pod_is_the_way_while_etcds_own_pod_is_away() -> None:
    api = Way()
    both = way(None, api)
    both.ping(GIVE_UP)
    both.open_host_access()
    assert (both.access_method, both.host_read_layout, both.etcd_query_layout.sudo) == (
        AccessMethod.DEBUG_POD,
        LAYOUT,
        EXEC,
    )
    api.error, api.missing = ConnectionDropped("its container ended"), True
    with pytest.raises(ConnectionDropped):
        both.ping(GIVE_UP)
    api.error = None
    both.ping(GIVE_UP)
    assert both.etcd_query_layout == LAYOUT
    both.delete_debug_pod()
    assert (both.access_method, api.allowed) == (AccessMethod.API, False)


def test_nothing_is_opened_once_it_was_let_go() -> None:
    """An attempt that is still in progress would otherwise open a connection that nobody closes."""

    def asked() -> ApiClient:
        raise AssertionError("the API was used")

    node = NodeRunner("masternode1", lambda: "masternode1", "/jobs", asked)
    node.close()
    with pytest.raises(Unreachable, match="has disconnected"):
        node.stream((*EXEC, "cat"), timeout=1.0)
    config, log = ClusterConfig(name="prod", kubeconfig="/nowhere", reach="api"), CommandLog(lambda: 0.0)
    api = SharedApiClient(config, log)
    ways = TransportPool(config, lambda host, options: pytest.fail("SSH"), log, api, healthy)
    late = ways.add(ConfiguredHost("masternode1", "masternode1"))
    late.close()
    with pytest.raises(Unreachable, match="has disconnected"):
        late.run((*EXEC, "true"), timeout=1.0)
    api.close()
    with pytest.raises(Unreachable, match="has been closed"):
        api.get()


@pytest.mark.parametrize(("line", "by_ssh"), [("", False), ("Host 127.0.*\n  ProxyJump bastion\n", True)])
def test_a_forwarded_port_is_not_taken_for_the_host(tmp_path: Path, line: str, by_ssh: bool) -> None:
    """SSH to a loopback address that the API gave reaches this machine, unless ssh_config leads elsewhere."""
    (tmp_path / "ssh_config").write_text(line)
    options = SshOptions(config=str(tmp_path / "ssh_config"))
    config, log = ClusterConfig(name="prod", kubeconfig="/nowhere", ssh=options), CommandLog(lambda: 0.0)
    made: list[str] = []

    def connect(host: ConfiguredHost, options: SshOptions) -> Runner:
        made.append(host.name)
        return LocalRunner(host.name)

    TransportPool(config, connect, log, SharedApiClient(config, log), healthy).add(
        ConfiguredHost("masternode1", "127.0.0.1")
    )
    assert made == ["masternode1"] * by_ssh


def test_a_debug_pod_that_goes_while_its_host_is_read_is_no_trouble(monkeypatch: pytest.MonkeyPatch) -> None:
    board = ClusterState(ClusterSettings("prod", False, False))
    board.add_host("masternode1", "10.0.0.1")
    way = SimpleNamespace(
        access_method=AccessMethod.DEBUG_POD,
        etcd_query_layout=LAYOUT,
        host_read_layout=LAYOUT,
        method_selected=Mock(),
    )
    host, speaker = ConfiguredHost("masternode1", "10.0.0.1"), QueryHostSelector(board, lambda: None)
    watcher = HostWatcher(host, way, board, speaker, lambda host, access: None, lambda run: "")  # type: ignore[arg-type]

    def facts() -> HostFacts:
        if way.access_method is AccessMethod.DEBUG_POD:
            way.access_method = AccessMethod.API
            raise Unreachable("A command on masternode1 was stopped by etcdtui.")
        return HostFacts("masternode1", has_host_access=False)

    monkeypatch.setattr(watcher, "_read_facts", facts)
    watcher.poll()
    assert board.view().hosts[0].facts.problem is None
    monkeypatch.setattr(watcher, "_read_facts", lambda: (_ for _ in ()).throw(Unreachable("It is off.")))
    with pytest.raises(Unreachable, match="It is off"):
        watcher.poll()


def test_hanging_api_request_is_reported_beside_ssh_that_never_worked():
    both = way(Way(ConnectionRefused("port 22")), Way(RequestTimedOut("exec")))
    with pytest.raises(RequestTimedOut, match="port 22"):
        both.ping(GIVE_UP)
    assert both.access_method is AccessMethod.API


def test_debug_pod_answers_for_a_host_without_ssh_and_without_etcds_pod():
    api = Way()
    api.missing = True
    both = way(Way(ConnectionRefused("port 22")), api)
    with pytest.raises(NotFound):
        both.ping(GIVE_UP)
    both.open_host_access()
    both.ping(GIVE_UP)
    assert (both.access_method, both.etcd_query_layout) == (AccessMethod.DEBUG_POD, LAYOUT)
