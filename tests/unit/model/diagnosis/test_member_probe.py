"""Probing a member from all hosts in parallel: a slow host blocks no other, and late results are dropped."""

import threading
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any

import pytest

from etcdtui.errors import EtcdTuiError, NotFound, TimedOut
from etcdtui.model.assessment.assessment import Assessment
from etcdtui.model.cluster.probes.probe import MemberProbeResult, Port
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.member_rules import diagnose_member
from etcdtui.model.diagnosis.report import Cause, RecommendedAction
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.monitoring import member_probe
from etcdtui.monitoring.hosts.probe_queue import ProbeQueue
from etcdtui.monitoring.hosts.query_host import QueryHost
from etcdtui.monitoring.member_probe import MemberProber
from etcdtui.monitoring.read_only_commands import is_read_only_command
from etcdtui.openshift.host.host_output import HostAccess
from etcdtui.openshift.paths import Layout
from etcdtui.remote.runner import CommandResult, Stream
from tests.support.clusters.views import (
    NODE_NAMES,
    NOW,
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_member,
    make_view_with_endpoints,
)
from tests.support.waiting import HANG_SECONDS, WAIT_TIMEOUT, assert_does_not_hang

ACCESS = HostAccess(ca="/ca.crt", certificate="/it.crt", key="/it.key", openssl="openssl")
REFUSED_LINES = b"code 1\n%s line connect:errno=111\n"
CONNECT_OUTPUT = (
    b"etcdtui try\nclient " + REFUSED_LINES % b"client" + b"peer " + REFUSED_LINES % b"peer" + b"end\n"
)
INSPECT_OUTPUT = b"etcdtui member\nhostname masternode3\nmanifest no\nend\n"
STOPPED_KUBELET_OUTPUT = (
    b"etcdtui member\nhostname masternode3\nmanifest yes\ndata\ndatabase 1089536\nwal 2\n"
    b"unit LoadState=loaded\nunit ActiveState=inactive\nruntime 0\nend\n"
)
ScriptResponse = bytes | Exception | Callable[[], bytes]


@dataclass
class FakeHost:
    """A host that responds to the probe scripts as configured. Any other command is an error."""

    host: str
    connect_response: ScriptResponse = CONNECT_OUTPUT
    inspect_response: ScriptResponse = INSPECT_OUTPUT
    connect_timeouts: list[int] = field(default_factory=list)  # in seconds, one per connection attempt
    evidence_requests: int = 0
    probe_queue: ProbeQueue = field(default_factory=ProbeQueue)

    def run(self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"") -> CommandResult:
        if argv[5] == "etcdtui-try":
            self.connect_timeouts.append(int(argv[6]))
        if argv[5] == "etcdtui-failure":
            self.evidence_requests += 1
            return CommandResult(tuple(argv), 0, b"etcdtui failure\nuptime 42.5\nend\n", b"")
        if argv[5] == "etcdtui-api-pod":
            assert is_read_only_command(argv)
            return CommandResult(tuple(argv), 0, b"etcdtui api\ndate 1\nmanifest no\nend\n", b"")
        response = {"etcdtui-try": self.connect_response, "etcdtui-member": self.inspect_response}[argv[5]]
        if isinstance(response, Exception):
            raise response
        return CommandResult(tuple(argv), 0, response if isinstance(response, bytes) else response(), b"")

    def stream(self, argv: Sequence[str], *, timeout: float, bulk: bool = False) -> Stream:
        raise AssertionError("nothing is streamed")

    def reconnect(self) -> None: ...
    def close(self) -> None: ...


@dataclass
class FakeMachineApi:
    """The part of the API that the prober queries."""

    response: list[dict[str, Any]] | Exception = field(default_factory=list)

    def get_list(
        self, path: str, query: Sequence[tuple[str, str]] = (), timeout: tuple[float, float] = (1, 1)
    ) -> list[dict[str, Any]]:
        assert path.endswith("/machines")
        if isinstance(self.response, Exception):
            raise self.response
        return self.response


@dataclass
class FakeCluster:
    """A cluster of three fake hosts."""

    hosts: dict[str, FakeHost] = field(default_factory=lambda: {name: FakeHost(name) for name in NODE_NAMES})
    machines: FakeMachineApi = field(default_factory=FakeMachineApi)
    current_view: ClusterView = field(default_factory=make_healthy_view)
    query_host_names: tuple[str, ...] = NODE_NAMES

    def view(self) -> ClusterView:
        return self.current_view

    def runner(self, host: str) -> FakeHost:
        return self.hosts[host]

    def get_read_layout(self, host: str, *, etcd: bool = False) -> Layout:
        return Layout()

    def get_api_client(self) -> FakeMachineApi:
        return self.machines

    def list_query_hosts(self) -> Sequence[QueryHost]:
        return [
            QueryHost(name, self.hosts[name], ACCESS, ("sudo", "-n"), 1) for name in self.query_host_names
        ]

    def run_probe(self, member_id: int = 0xA3) -> tuple[MemberProbeResult, list[MemberProbeResult]]:
        updates: list[MemberProbeResult] = []
        probe = MemberProber(self, self.list_query_hosts, lambda: NOW).probe_member(member_id, updates.append)
        return probe, updates


def test_probe_tries_both_ports_from_every_host_and_inspects_the_members_own_host():
    probe, updates = FakeCluster().run_probe()
    assert [(attempt.host, attempt.port) for attempt in probe.attempts] == [
        (n, p) for n in NODE_NAMES for p in Port
    ]
    assert {attempt.target for attempt in probe.attempts} == {"192.168.50.12:2379", "192.168.50.12:2380"}
    assert probe.own_host is not None and probe.own_host.has_manifest is False
    assert probe.is_complete and not probe.pending and updates[-1] == probe
    assert set(updates[0].pending) == {*NODE_NAMES, "its own host", "its machine"}


@dataclass
class BlockedResponse:
    """A response that blocks until it is released."""

    output: bytes
    released: threading.Event = field(default_factory=threading.Event)
    requested: threading.Event = field(default_factory=threading.Event)

    def __call__(self) -> bytes:
        self.requested.set()
        assert self.released.wait(HANG_SECONDS), "the response was never released"
        return self.output


def test_hanging_host_is_skipped_when_the_other_results_are_conclusive(monkeypatch):
    monkeypatch.setattr(member_probe, "QUICK_RESULT_SECONDS", 0.2)
    monkeypatch.setattr(member_probe, "PROBE_TIMEOUT", 2 * HANG_SECONDS)
    view = make_view_with_endpoints(make_endpoint(1), make_endpoint(2), make_down_endpoint(3))
    cluster, blocked = FakeCluster(current_view=view), BlockedResponse(CONNECT_OUTPUT)
    cluster.hosts["masternode2"].connect_response = blocked
    cluster.hosts["masternode3"].inspect_response = STOPPED_KUBELET_OUTPUT
    with assert_does_not_hang():
        probe, updates = cluster.run_probe()
    assert {attempt.host for attempt in probe.attempts} == {"masternode1", "masternode3"}
    assert [(host, problem.fault) for host, problem in probe.skipped_hosts] == [("masternode2", Fault.SILENT)]
    count = len(updates)
    blocked.released.set()
    assert len(updates) == count and updates[-1] == probe, "late results are dropped"


def test_probe_waits_for_the_slow_host_of_a_failed_member(monkeypatch):
    monkeypatch.setattr(member_probe, "QUICK_RESULT_SECONDS", 0.0)
    cluster, blocked = (
        FakeCluster(
            current_view=make_view_with_endpoints(make_endpoint(1), make_endpoint(2), make_down_endpoint(3))
        ),
        BlockedResponse(INSPECT_OUTPUT),
    )
    cluster.hosts["masternode3"].inspect_response = blocked
    host_checks = ("its own host", "the evidence on its host")
    updates: list[MemberProbeResult] = []

    def on_progress(probe: MemberProbeResult) -> None:
        updates.append(probe)
        if probe.pending == host_checks:
            assert not cluster.hosts["masternode3"].evidence_requests, "the inspection goes first"
            blocked.released.set()

    probe = MemberProber(cluster, cluster.list_query_hosts, lambda: NOW).probe_member(0xA3, on_progress)
    assert probe.own_host is not None and probe.own_host_problem is None
    awaited = next(p for p in updates if p.pending == host_checks)
    report = diagnose_member(cluster.current_view, 0xA3, awaited)
    assert (report.cause, report.advice) == (Cause.STILL_PROBING, RecommendedAction.WAIT), (
        report.one_line_text
    )
    assert "waiting for the host inspection" in report.one_line_text


def test_port_that_times_out_is_tried_again():
    late = b"etcdtui try\nclient code 124\nclient tcp\npeer code 124\npeer tcp\nend\n"
    answers = iter([late, CONNECT_OUTPUT])
    cluster = FakeCluster(query_host_names=NODE_NAMES[:1])
    cluster.hosts["masternode1"].connect_response = lambda: next(answers)
    probe, updates = cluster.run_probe()
    first = next(p for p in updates if p.attempts)
    assert {attempt.problem.fault for attempt in first.attempts if attempt.problem} == {
        Fault.SILENT
    } and not first.is_complete
    assert {attempt.problem.fault for attempt in probe.attempts if attempt.problem} == {
        Fault.REFUSED
    } and len(probe.attempts) == 2


def test_retry_gets_the_longer_timeout_only_if_the_tcp_connection_succeeded():
    off = b"etcdtui try\nclient code 124\npeer code 124\nend\n"
    busy = b"etcdtui try\nclient code 124\nclient tcp\npeer code 124\npeer tcp\nend\n"
    for response, retry_timeout in (
        (off, member_probe.PORT_TIMEOUT),
        (busy, member_probe.CONNECTED_PORT_TIMEOUT),
    ):
        cluster = FakeCluster(query_host_names=NODE_NAMES[:1])
        host = cluster.hosts["masternode1"]
        host.connect_response = response
        cluster.run_probe()
        assert host.connect_timeouts == [member_probe.PORT_TIMEOUT, retry_timeout]


def test_probe_gives_up_on_a_hanging_host_after_the_timeout(monkeypatch):
    monkeypatch.setattr(member_probe, "QUICK_RESULT_SECONDS", 0.02)
    monkeypatch.setattr(member_probe, "PROBE_TIMEOUT", 0.06)
    cluster, blocked = (
        FakeCluster(
            current_view=make_view_with_endpoints(make_endpoint(1), make_endpoint(2), make_down_endpoint(3))
        ),
        BlockedResponse(INSPECT_OUTPUT),
    )
    cluster.hosts["masternode3"].inspect_response = blocked
    probe, _ = cluster.run_probe()
    assert (
        probe.is_complete
        and probe.own_host_problem is not None
        and probe.own_host_problem.fault is Fault.SILENT
    )
    blocked.released.set()


def test_partial_results_are_reported_as_they_arrive():
    gate = threading.Event()
    cluster = FakeCluster()

    def late() -> bytes:
        gate.wait(WAIT_TIMEOUT)
        return CONNECT_OUTPUT

    cluster.hosts["masternode1"].connect_response = late
    updates: list[MemberProbeResult] = []

    def on_progress(probe: MemberProbeResult) -> None:
        updates.append(probe)
        if probe.pending == ("masternode1",):
            gate.set()

    MemberProber(cluster, cluster.list_query_hosts, lambda: NOW).probe_member(0xA3, on_progress)
    assert any(p.own_host is not None and not p.is_complete for p in updates)


@pytest.mark.parametrize(
    "error",
    [
        TimedOut("It does not answer."),
        pytest.param(ValueError("a bug"), marks=pytest.mark.logs_exception("ValueError")),
        EtcdTuiError("sudo wants a password"),
    ],
)
def test_host_errors_are_recorded_as_problems_instead_of_raised(error):
    cluster = FakeCluster()
    cluster.hosts["masternode3"].inspect_response = error
    cluster.hosts["masternode1"].connect_response = error
    probe, _ = cluster.run_probe()
    expected = str(error) if isinstance(error, EtcdTuiError) else "ValueError"
    assert probe.own_host_problem is not None and expected in probe.own_host_problem.message
    assert [host for host, _ in probe.skipped_hosts] == ["masternode1"]


def test_hosts_that_cannot_query_etcd_are_skipped_but_can_still_be_inspected():
    probe, _ = FakeCluster(query_host_names=NODE_NAMES[:1]).run_probe()
    assert [host for host, _ in probe.skipped_hosts] == ["masternode2", "masternode3"]
    assert {attempt.host for attempt in probe.attempts} == {"masternode1"}
    assert probe.own_host is not None, "inspecting a host needs no access to etcd"


def test_machine_is_queried_only_when_the_api_is_available():
    assert FakeCluster(machines=FakeMachineApi(NotFound("no such kind"))).run_probe()[0].machine is not None
    assert FakeCluster(machines=FakeMachineApi(TimedOut("the API is silent"))).run_probe()[0].machine is None
    silent = Reading(None, None, SourceFailure(Fault.SILENT, "the API is silent"), NOW - 30)
    for view in (make_healthy_view(api_configured=False), make_healthy_view(api=silent)):
        probe, updates = FakeCluster(current_view=view).run_probe()
        assert probe.machine is None and "its machine" not in updates[0].pending
    assert not FakeCluster(machines=FakeMachineApi(TimedOut("x"))).run_probe()[0].skipped_hosts


def test_api_server_is_inspected_only_while_the_api_is_down():
    down = make_healthy_view(api=Reading(None, None, SourceFailure(Fault.REFUSED, "refused"), NOW - 30))
    assert FakeCluster(current_view=down).run_probe()[0].api_server.has_manifest is False
    assert FakeCluster().run_probe()[0].api_server is None


def test_probe_skips_unlisted_members_and_the_client_port_of_unstarted_members():
    unstarted = MemberList(0xC1, (make_member(1), make_member(3, name="", client_urls=())), 0xA1)
    probe, _ = FakeCluster(current_view=make_healthy_view(members=Reading(unstarted, NOW))).run_probe()
    assert {
        attempt.port
        for attempt in probe.attempts
        if attempt.problem and attempt.problem.fault is not Fault.NOT_QUERIED
    } <= {Port.PEER}
    probe, updates = FakeCluster().run_probe(0xBEEF)
    assert probe.is_complete and not probe.attempts and not updates


def test_results_that_arrive_after_the_timeout_are_dropped(monkeypatch):
    monkeypatch.setattr(member_probe, "QUICK_RESULT_SECONDS", 0.02)
    monkeypatch.setattr(member_probe, "PROBE_TIMEOUT", 0.06)
    cluster, connect, inspect = (
        FakeCluster(),
        BlockedResponse(CONNECT_OUTPUT),
        BlockedResponse(INSPECT_OUTPUT),
    )
    cluster.hosts["masternode2"].connect_response = connect
    cluster.hosts["masternode3"].inspect_response = inspect
    before = set(threading.enumerate())
    probe, updates = cluster.run_probe()
    connect.released.set()
    inspect.released.set()
    for thread in set(threading.enumerate()) - before:
        if thread.name.startswith("examine "):
            thread.join(WAIT_TIMEOUT)
    assert probe.own_host is None and updates[-1] is probe


def test_general_evidence_is_collected_only_from_the_host_of_a_failed_member():
    cluster = FakeCluster(
        current_view=make_view_with_endpoints(make_endpoint(1), make_endpoint(2), make_down_endpoint(3))
    )
    assert cluster.run_probe(0xA2)[0].host_evidence is None
    assert cluster.run_probe(0xA3)[0].host_evidence.uptime == 42.5
    assert [host.evidence_requests for host in cluster.hosts.values()] == [0, 0, 1]


def test_probe_waits_for_a_reachable_host_although_the_cause_is_certain(monkeypatch):
    monkeypatch.setattr(member_probe, "QUICK_RESULT_SECONDS", 0.0)
    monkeypatch.setattr(Assessment, "is_diagnosis_final", lambda *_, **__: True)
    cluster, blocked = FakeCluster(), BlockedResponse(INSPECT_OUTPUT)
    cluster.hosts["masternode3"].inspect_response = blocked
    # It is released once the probe has decided whether to wait.
    is_final = member_probe._ProbeRun._is_diagnosis_final
    monkeypatch.setattr(
        member_probe._ProbeRun, "_is_diagnosis_final", lambda run: blocked.released.set() or is_final(run)
    )
    assert cluster.run_probe()[0].own_host is not None


@pytest.mark.parametrize(
    ("log", "peer_output", "timeouts"),
    [
        ("failed to publish local member", "peer code 0", [60]),
        ("failed to publish local member", "peer code 124", [60, 3, 15]),
        ("ready to serve client requests", "peer code 0", [60, 3, 15]),
    ],
)
def test_client_port_is_not_tried_again_if_etcd_has_never_joined_a_quorum(
    monkeypatch, log, peer_output, timeouts
):
    monkeypatch.setattr(member_probe, "QUICK_PORT_TIMEOUT", 60)  # also its wait for the inspection
    view = make_view_with_endpoints(
        make_down_endpoint(1), make_down_endpoint(2), make_down_endpoint(3, Fault.SILENT)
    )
    cluster = FakeCluster(current_view=view, query_host_names=NODE_NAMES[2:])
    host = cluster.hosts["masternode3"]
    host.connect_response = (
        f"etcdtui try\nclient code 124\nclient tcp\n{peer_output}\npeer tcp\nend\n".encode()
    )
    host.inspect_response = (
        'etcdtui member\nruntime 0\ncontainer a1\ninspect     "state": "CONTAINER_RUNNING",\n'
        f'log {{"level":"warn","msg":"{log}"}}\nlogged 0\nend\n'
    ).encode()
    cluster.run_probe()
    assert host.connect_timeouts == timeouts
