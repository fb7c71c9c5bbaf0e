"""A host is reached via SSH if possible and otherwise via the API: when the transport switches."""

import shutil
import threading
from collections.abc import Callable, Sequence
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
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.platform import HostFacts
from etcdtui.model.findings.hosts import check_hosts
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from etcdtui.monitoring.command_log import CommandLog
from etcdtui.monitoring.hosts import host_transport
from etcdtui.monitoring.hosts.connections import SharedApiClient
from etcdtui.monitoring.hosts.host_transport import HostTransport
from etcdtui.monitoring.hosts.query_host import QueryHostSelector
from etcdtui.monitoring.hosts.transport_pool import TransportPool
from etcdtui.monitoring.watchers.host_watchers import HostWatcher, LinkWatcher
from etcdtui.openshift import etcd_pod
from etcdtui.openshift.paths import Layout
from etcdtui.remote.kubernetes.api_client import ApiClient
from etcdtui.remote.kubernetes.node_runner import NodeRunner
from etcdtui.remote.local import LocalRunner
from etcdtui.remote.runner import Runner
from tests.support.clusters.views import make_healthy_view
from tests.support.waiting import WAIT_TIMEOUT, poll_until

LAYOUT = Layout()
EXEC_PREFIX = etcd_pod.build_exec_prefix("etcd-masternode1")


class EchoStream:
    """A stream that echoes its input, like ``cat``."""

    def __init__(self, runner: FakeRunner) -> None:
        self.runner, self.buffer = runner, b""

    def send(self, data: bytes, timeout: float) -> None:
        self.buffer += data

    def receive(self, timeout: float) -> bytes:
        self.runner.check(())
        data, self.buffer = self.buffer, b""
        return data

    def close(self) -> None:
        """There is nothing to release."""


class FakeRunner:
    """A connection to a host that a test can delay or break."""

    host = "masternode1"

    def __init__(self, error: Exception | None = None) -> None:
        self.error = error
        self.is_pod_missing = False
        self.calls: list[tuple[str, ...]] = []
        self.released = threading.Event()
        self.released.set()
        self.is_debug_pod_allowed = False

    def check(self, argv: Sequence[str]) -> None:
        self.released.wait()
        if self.error is not None:
            raise self.error
        if self.is_pod_missing and etcd_pod.has_exec_prefix(argv):
            raise NotFound("pods “etcd-masternode1” not found")

    def run(self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"") -> None:
        self.calls.append(tuple(argv))
        self.check(argv)

    def stream(self, argv: Sequence[str], *, timeout: float, bulk: bool = False) -> EchoStream:
        self.calls.append(tuple(argv))
        self.check(argv)
        return EchoStream(self)

    def reconnect(self) -> None: ...

    def close(self) -> None: ...

    def allow_debug_pod(self) -> None:
        self.is_debug_pod_allowed = True

    def remove_debug_pod(self) -> None:
        self.is_debug_pod_allowed = False


def make_transport(ssh: FakeRunner | None, api: FakeRunner | None) -> HostTransport:
    return HostTransport(LAYOUT, lambda: "etcd-masternode1", ssh, api)


def ping_until(transport: HostTransport, condition: Callable[[], bool]) -> None:
    """Ping until the condition holds."""
    poll_until(lambda: transport.ping(WAIT_TIMEOUT) is not None and condition())


def test_api_is_not_used_while_ssh_works():
    ssh, api = FakeRunner(), FakeRunner()
    transport = make_transport(ssh, api)
    transport.ping(WAIT_TIMEOUT)
    assert (transport.access_method, transport.etcd_query_layout, api.calls) == (AccessMethod.SSH, LAYOUT, [])


def test_etcd_pod_is_used_for_etcd_queries_but_not_for_host_commands_when_ssh_fails():
    ssh, api = FakeRunner(ConnectionRefused("nothing is listening there")), FakeRunner()
    transport = make_transport(ssh, api)
    transport.ping(WAIT_TIMEOUT)
    assert (transport.access_method, transport.etcd_query_layout.sudo, transport.layout) == (
        AccessMethod.API,
        EXEC_PREFIX,
        LAYOUT,
    )
    assert api.calls == [(*EXEC_PREFIX, "cat")]


def test_slow_ssh_takes_over_from_the_api_once_it_responds(monkeypatch):
    monkeypatch.setattr(host_transport, "SSH_HEAD_START_SECONDS", 0.01)
    ssh, api = FakeRunner(), FakeRunner()
    ssh.released.clear()
    transport = make_transport(ssh, api)
    transport.ping(WAIT_TIMEOUT)
    assert transport.access_method is AccessMethod.API and transport.awaits_ssh
    ssh.released.set()
    ping_until(transport, lambda: transport.access_method is AccessMethod.SSH)
    assert not transport.awaits_ssh


def test_api_is_used_without_waiting_when_ssh_has_already_failed():
    transport = make_transport(FakeRunner(ConnectionRefused("nothing is listening there")), FakeRunner())
    transport.ping(WAIT_TIMEOUT)
    assert transport.access_method is AccessMethod.API and not transport.awaits_ssh


def test_ssh_that_has_failed_once_is_not_awaited_while_it_is_retried(monkeypatch):
    ssh = FakeRunner(ConnectionRefused("nothing is listening there"))
    transport = make_transport(ssh, FakeRunner())
    transport.ping(WAIT_TIMEOUT)
    monkeypatch.setattr(host_transport, "SSH_RETRY_INTERVAL", 0.0)
    ssh.released.clear()
    transport.ping(WAIT_TIMEOUT)
    assert transport.access_method is AccessMethod.API and not transport.awaits_ssh
    ssh.released.set()


def test_lost_ssh_falls_back_to_the_api_and_returns_on_reconnect():
    ssh, api = FakeRunner(), FakeRunner()
    transport = make_transport(ssh, api)
    transport.ping(WAIT_TIMEOUT)
    ssh.error = TimedOut("no echo")
    transport.ping(WAIT_TIMEOUT)
    assert transport.access_method is AccessMethod.API
    ssh.error = None
    transport.reconnect()
    ping_until(transport, lambda: transport.access_method is AccessMethod.SSH)


def test_error_of_the_last_working_transport_is_raised_when_ssh_and_api_both_fail():
    ssh, api = FakeRunner(), FakeRunner(Unreachable("the API is down"))
    transport = make_transport(ssh, api)
    transport.ping(WAIT_TIMEOUT)
    ssh.error = ConnectionRefused("nothing is listening there")
    with pytest.raises(ConnectionRefused):
        transport.ping(WAIT_TIMEOUT)
    with pytest.raises(Unreachable, match="the API is down"):
        make_transport(ssh, api).ping(WAIT_TIMEOUT)


def test_ssh_error_is_raised_when_the_api_server_refuses_connections():
    ssh, api = FakeRunner(AuthFailed("no key")), FakeRunner(ConnectionRefused("nothing is listening there"))
    transport = make_transport(ssh, api)
    with pytest.raises(AuthFailed):
        transport.ping(WAIT_TIMEOUT)
    assert transport.access_method is AccessMethod.SSH


def test_unknown_host_key_is_reported_even_when_the_api_works():
    transport = make_transport(
        FakeRunner(HostKeyUnknown("masternode1", 22, "ed25519", "SHA256:x", "line")), FakeRunner()
    )
    transport.ping(WAIT_TIMEOUT)
    assert transport.access_method is AccessMethod.API and transport.unknown_host_key is not None


def test_dropped_stream_is_reopened_on_the_next_ping():
    api = FakeRunner()
    transport = make_transport(None, api)
    transport.ping(WAIT_TIMEOUT)
    api.error = ConnectionDropped("cut")
    with pytest.raises(ConnectionDropped):
        transport.ping(WAIT_TIMEOUT)
    api.error = None
    assert transport.ping(WAIT_TIMEOUT) >= 0


def test_debug_pod_is_used_while_the_etcd_pod_is_missing():
    api = FakeRunner()
    transport = make_transport(None, api)
    transport.ping(WAIT_TIMEOUT)
    transport.open_host_access()
    assert (transport.access_method, transport.host_read_layout, transport.etcd_query_layout.sudo) == (
        AccessMethod.DEBUG_POD,
        LAYOUT,
        EXEC_PREFIX,
    )
    api.error, api.is_pod_missing = ConnectionDropped("its container ended"), True
    with pytest.raises(ConnectionDropped):
        transport.ping(WAIT_TIMEOUT)
    api.error = None
    transport.ping(WAIT_TIMEOUT)
    assert transport.etcd_query_layout == LAYOUT
    transport.delete_debug_pod()
    assert (transport.access_method, api.is_debug_pod_allowed) == (AccessMethod.API, False)


def test_no_connection_is_opened_after_close():
    """An attempt that is still in progress would otherwise open a connection that nobody closes."""

    def fail_on_api_use() -> ApiClient:
        raise AssertionError("the API was used")

    node = NodeRunner("masternode1", lambda: "masternode1", "/jobs", fail_on_api_use)
    node.close()
    with pytest.raises(Unreachable, match="has disconnected"):
        node.stream((*EXEC_PREFIX, "cat"), timeout=1.0)
    config, log = ClusterConfig(name="prod", kubeconfig="/nowhere", reach="api"), CommandLog(lambda: 0.0)
    api = SharedApiClient(config, log)
    pool = TransportPool(config, lambda host, options: pytest.fail("SSH"), log, api, make_healthy_view)
    transport = pool.add(ConfiguredHost("masternode1", "masternode1"))
    transport.close()
    with pytest.raises(Unreachable, match="has disconnected"):
        transport.run((*EXEC_PREFIX, "true"), timeout=1.0)
    api.close()
    with pytest.raises(Unreachable, match="has been closed"):
        api.get()


@pytest.mark.skipif(not shutil.which("ssh"), reason="no ssh on this machine")
@pytest.mark.parametrize(("line", "uses_ssh"), [("", False), ("Host 127.0.*\n  ProxyJump bastion\n", True)])
def test_loopback_address_from_the_api_uses_ssh_only_if_ssh_config_redirects_it(tmp_path, line, uses_ssh):
    """SSH to a loopback address that the API gave reaches this machine, unless ssh_config leads elsewhere."""
    (tmp_path / "ssh_config").write_text(line)
    options = SshOptions(config=str(tmp_path / "ssh_config"))
    config, log = ClusterConfig(name="prod", kubeconfig="/nowhere", ssh=options), CommandLog(lambda: 0.0)
    connected: list[str] = []

    def connect(host: ConfiguredHost, options: SshOptions) -> Runner:
        connected.append(host.name)
        return LocalRunner(host.name)

    TransportPool(config, connect, log, SharedApiClient(config, log), make_healthy_view).add(
        ConfiguredHost("masternode1", "127.0.0.1")
    )
    assert connected == ["masternode1"] * uses_ssh


def test_debug_pod_deleted_while_reading_host_facts_is_not_an_error(monkeypatch):
    state = ClusterState(ClusterSettings("prod", False, False))
    state.add_host("masternode1", "10.0.0.1")
    transport = SimpleNamespace(
        access_method=AccessMethod.DEBUG_POD,
        etcd_query_layout=LAYOUT,
        host_read_layout=LAYOUT,
        method_selected=Mock(),
    )
    host, selector = ConfiguredHost("masternode1", "10.0.0.1"), QueryHostSelector(state, lambda: None)
    watcher = HostWatcher(host, transport, state, selector, lambda host, access: None, lambda run: "")

    def read_facts() -> HostFacts:
        if transport.access_method is AccessMethod.DEBUG_POD:
            transport.access_method = AccessMethod.API
            raise Unreachable("A command on masternode1 was stopped by etcdtui.")
        return HostFacts("masternode1", has_host_access=False)

    monkeypatch.setattr(watcher, "_read_facts", read_facts)
    watcher.poll()
    assert state.view().hosts[0].facts.problem is None
    monkeypatch.setattr(watcher, "_read_facts", lambda: (_ for _ in ()).throw(Unreachable("It is off.")))
    with pytest.raises(Unreachable, match="It is off"):
        watcher.poll()


def test_api_timeout_is_reported_with_the_ssh_error_when_ssh_never_worked():
    transport = make_transport(FakeRunner(ConnectionRefused("port 22")), FakeRunner(RequestTimedOut("exec")))
    with pytest.raises(RequestTimedOut, match="port 22"):
        transport.ping(WAIT_TIMEOUT)
    assert transport.access_method is AccessMethod.API


def test_ssh_timeout_is_reported_first_when_the_api_server_fails_by_itself():
    transport = make_transport(FakeRunner(TimedOut("No SSH.")), FakeRunner(Unreachable("Status 500.")))
    with pytest.raises(Unreachable, match=r"No SSH\. Status 500"):
        transport.ping(WAIT_TIMEOUT)


def test_debug_pod_reaches_a_host_that_has_neither_ssh_nor_an_etcd_pod():
    api = FakeRunner()
    api.is_pod_missing = True
    transport = make_transport(FakeRunner(ConnectionRefused("port 22")), api)
    with pytest.raises(NotFound):
        transport.ping(WAIT_TIMEOUT)
    transport.open_host_access()
    transport.ping(WAIT_TIMEOUT)
    assert (transport.access_method, transport.etcd_query_layout) == (AccessMethod.DEBUG_POD, LAYOUT)


def test_slow_first_login_outlasts_the_ping_timeout_while_the_api_is_down(monkeypatch):
    monkeypatch.setattr(host_transport, "SSH_HEAD_START_SECONDS", 0.0)
    monkeypatch.setattr(host_transport, "API_RETRY_INTERVAL", 0.0)
    ssh, api = FakeRunner(), FakeRunner(ConnectionRefused("nothing is listening there"))
    ssh.released.clear()

    def finish_login() -> None:
        poll_until(lambda: len(api.calls) > 1)
        ssh.released.set()

    threading.Thread(target=finish_login, daemon=True).start()
    transport = HostTransport(LAYOUT, lambda: "etcd-masternode1", ssh, api, logins=Mock(login_allowance=60.0))
    transport.ping(0.01)
    assert transport.access_method is AccessMethod.SSH


@pytest.mark.parametrize(
    ("ssh_error", "ssh_phrase"),
    [
        (TimedOut("No SSH."), "over SSH (no answer) or "),
        (AuthFailed("No key."), "over SSH (login) or "),
        (None, ""),
    ],
)
def test_unreachable_host_finding_names_the_failure_of_ssh_first_if_it_was_tried(ssh_error, ssh_phrase):
    transport = make_transport(ssh_error and FakeRunner(ssh_error), FakeRunner(Unreachable("Status 500.")))
    host = ConfiguredHost("masternode1", "masternode1")
    state = ClusterState(ClusterSettings("prod", False, False))
    state.add_host("masternode1", "10.0.0.1")
    with pytest.raises(Unreachable) as caught:
        transport.ping(WAIT_TIMEOUT)
    LinkWatcher(host, transport, state, Mock(), Mock(), Mock()).record_error(caught.value)
    view = make_healthy_view(hosts=state.view().hosts)
    (finding,) = check_hosts(view, assess_cluster_health(view))
    assert finding.summary == f"masternode1: not reachable {ssh_phrase}through the API (unreachable)."
    assert view.hosts[0].access_method is AccessMethod.API
