"""Probing a member from all hosts in parallel: a slow host blocks no other, and late results are dropped."""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any

import pytest

from etcdtui.errors import EtcdTuiError, NotFound, TimedOut
from etcdtui.model.cluster.probe import MemberProbeResult, Port
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.report import Cause, RecommendedAction, diagnose_member
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from etcdtui.monitoring import member_probe
from etcdtui.monitoring.hosts.query_host import QueryHost
from etcdtui.monitoring.member_probe import MemberProber
from etcdtui.openshift.host.host_output import HostAccess
from etcdtui.openshift.paths import Layout
from etcdtui.remote.runner import CommandResult, Stream
from tests.views import NAMES, NOW, endpoint, gone, healthy, member, with_endpoints
from tests.waiting import GIVE_UP, HANGS, soon

ACCESS = HostAccess(ca="/ca.crt", certificate="/it.crt", key="/it.key", openssl="openssl")
REFUSED = b"code 1\n%s line connect:errno=111\n"
TRIED = b"etcdtui try\nclient " + REFUSED % b"client" + b"peer " + REFUSED % b"peer" + b"end\n"
LOOKED = b"etcdtui member\nhostname masternode3\nmanifest no\nend\n"
Said = bytes | Exception | Callable[[], bytes]


@dataclass
class OneHost:
    """A host that responds to the two probe scripts as configured. Any other command is an error."""

    host: str
    tried: Said = TRIED
    looked: Said = LOOKED
    limits: list[int] = field(default_factory=list)  # in seconds, one per connection attempt

    def run(self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"") -> CommandResult:
        if argv[5] == "etcdtui-try":
            self.limits.append(int(argv[6]))
        said = {"etcdtui-try": self.tried, "etcdtui-member": self.looked}[argv[5]]
        if isinstance(said, Exception):
            raise said
        return CommandResult(tuple(argv), 0, said if isinstance(said, bytes) else said(), b"")

    def stream(self, argv: Sequence[str], *, timeout: float, bulk: bool = False) -> Stream:
        raise AssertionError("nothing is streamed")

    def reconnect(self) -> None: ...
    def close(self) -> None: ...


@dataclass
class Machines:
    """The part of the API that the prober queries."""

    said: list[dict[str, Any]] | Exception = field(default_factory=list)

    def get_list(
        self, path: str, query: Sequence[tuple[str, str]] = (), timeout: tuple[float, float] = (1, 1)
    ) -> list[dict[str, Any]]:
        assert path.endswith("/machines")
        if isinstance(self.said, Exception):
            raise self.said
        return self.said


@dataclass
class Cluster:
    """A cluster of three fake hosts."""

    hosts: dict[str, OneHost] = field(default_factory=lambda: {name: OneHost(name) for name in NAMES})
    machines: Machines = field(default_factory=Machines)
    seen: ClusterView = field(default_factory=healthy)
    able: tuple[str, ...] = NAMES

    def view(self) -> ClusterView:
        return self.seen

    def runner(self, host: str) -> OneHost:
        return self.hosts[host]

    def get_read_layout(self, host: str, *, etcd: bool = False) -> Layout:
        return Layout()

    def get_api_client(self) -> Machines:
        return self.machines

    def voices(self) -> Sequence[QueryHost]:
        return [QueryHost(name, self.hosts[name], ACCESS, ("sudo", "-n"), 1) for name in self.able]

    def examine(self, member_id: int = 0xA3) -> tuple[MemberProbeResult, list[MemberProbeResult]]:
        heard: list[MemberProbeResult] = []
        probe = MemberProber(self, self.voices, lambda: NOW).probe_member(member_id, heard.append)
        return probe, heard


def test_every_host_tries_both_ports_and_its_own_host_is_looked_at() -> None:
    probe, heard = Cluster().examine()
    assert [(t.host, t.port) for t in probe.attempts] == [(n, p) for n in NAMES for p in Port]
    assert {t.target for t in probe.attempts} == {"192.168.50.12:2379", "192.168.50.12:2380"}
    assert probe.own_host is not None and probe.own_host.has_manifest is False
    assert probe.is_complete and not probe.pending and heard[-1] == probe
    assert set(heard[0].pending) == {*NAMES, "its own host", "its machine"}


@dataclass
class Hanging:
    """A response that blocks until it is released."""

    answer: bytes
    free: threading.Event = field(default_factory=threading.Event)
    asked: threading.Event = field(default_factory=threading.Event)

    def __call__(self) -> bytes:
        self.asked.set()
        assert self.free.wait(HANGS), "the response was never released"
        return self.answer


def test_a_host_that_hangs_holds_nobody_up_where_the_others_say_enough(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(member_probe, "QUICK_RESULT_SECONDS", 0.2)
    cluster, hang = Cluster(), Hanging(TRIED)
    cluster.hosts["masternode2"].tried = hang
    with soon():
        probe, heard = cluster.examine()
    assert {t.host for t in probe.attempts} == {"masternode1", "masternode3"}
    assert [(host, problem.fault) for host, problem in probe.skipped_hosts] == [("masternode2", Fault.SILENT)]
    count = len(heard)
    hang.free.set()
    assert len(heard) == count and heard[-1] == probe, "late results are dropped"


def test_a_busy_host_is_waited_for_before_silence_is_a_verdict(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(member_probe, "QUICK_RESULT_SECONDS", 0.0)
    cluster, hang = Cluster(seen=with_endpoints(endpoint(1), endpoint(2), gone(3))), Hanging(LOOKED)
    cluster.hosts["masternode3"].looked = hang
    heard: list[MemberProbeResult] = []

    def on_progress(probe: MemberProbeResult) -> None:
        heard.append(probe)
        if probe.pending == ("its own host",):
            hang.free.set()

    probe = MemberProber(cluster, cluster.voices, lambda: NOW).probe_member(0xA3, on_progress)
    assert probe.own_host is not None and probe.own_host_problem is None
    awaited = next(p for p in heard if p.pending == ("its own host",))
    seen = diagnose_member(cluster.seen, 0xA3, awaited)
    assert (seen.cause, seen.advice) == (Cause.STILL_PROBING, RecommendedAction.WAIT), seen.one_line_text
    assert "waiting for its own host" in seen.one_line_text


def test_a_port_that_is_only_slow_gets_its_time() -> None:
    late = b"etcdtui try\nclient code 124\nclient tcp\npeer code 124\npeer tcp\nend\n"
    answers = iter([late, TRIED])
    cluster = Cluster(able=NAMES[:1])
    cluster.hosts["masternode1"].tried = lambda: next(answers)
    probe, heard = cluster.examine()
    first = next(p for p in heard if p.attempts)
    assert {t.problem.fault for t in first.attempts if t.problem} == {Fault.SILENT} and not first.is_complete
    assert {t.problem.fault for t in probe.attempts if t.problem} == {Fault.REFUSED} and len(
        probe.attempts
    ) == 2


def test_a_host_that_takes_no_connection_is_not_waited_for_like_a_busy_process() -> None:
    off = b"etcdtui try\nclient code 124\npeer code 124\nend\n"
    busy = b"etcdtui try\nclient code 124\nclient tcp\npeer code 124\npeer tcp\nend\n"
    for said, second in ((off, member_probe.PORT_TIMEOUT), (busy, member_probe.CONNECTED_PORT_TIMEOUT)):
        cluster = Cluster(able=NAMES[:1])
        host = cluster.hosts["masternode1"]
        host.tried = said
        cluster.examine()
        assert host.limits == [member_probe.PORT_TIMEOUT, second]


def test_what_never_comes_is_given_up_at_last(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(member_probe, "QUICK_RESULT_SECONDS", 0.1)
    monkeypatch.setattr(member_probe, "PROBE_TIMEOUT", 0.3)
    cluster, hang = Cluster(seen=with_endpoints(endpoint(1), endpoint(2), gone(3))), Hanging(LOOKED)
    cluster.hosts["masternode3"].looked = hang
    probe, _ = cluster.examine()
    assert (
        probe.is_complete
        and probe.own_host_problem is not None
        and probe.own_host_problem.fault is Fault.SILENT
    )
    hang.free.set()


def test_parts_are_heard_as_they_come() -> None:
    gate = threading.Event()
    cluster = Cluster()

    def late() -> bytes:
        gate.wait(GIVE_UP)
        return TRIED

    cluster.hosts["masternode1"].tried = late
    heard: list[MemberProbeResult] = []

    def on_progress(probe: MemberProbeResult) -> None:
        heard.append(probe)
        if probe.pending == ("masternode1",):
            gate.set()

    MemberProber(cluster, cluster.voices, lambda: NOW).probe_member(0xA3, on_progress)
    assert any(p.own_host is not None and not p.is_complete for p in heard)


@pytest.mark.parametrize(
    "error",
    [
        TimedOut("It does not answer."),
        pytest.param(ValueError("a bug"), marks=pytest.mark.logs_exception("ValueError")),
        EtcdTuiError("sudo wants a password"),
    ],
)
def test_failures_are_said_in_words(error: Exception) -> None:
    cluster = Cluster()
    cluster.hosts["masternode3"].looked = error
    cluster.hosts["masternode1"].tried = error
    probe, _ = cluster.examine()
    expected = str(error) if isinstance(error, EtcdTuiError) else "ValueError"
    assert probe.own_host_problem is not None and expected in probe.own_host_problem.message
    assert [host for host, _ in probe.skipped_hosts] == ["masternode1"]


def test_a_host_that_cannot_ask_etcd_is_named_with_its_reason() -> None:
    probe, _ = Cluster(able=NAMES[:1]).examine()
    assert [host for host, _ in probe.skipped_hosts] == ["masternode2", "masternode3"]
    assert {t.host for t in probe.attempts} == {"masternode1"}
    assert probe.own_host is not None, "inspecting a host needs no access to etcd"


def test_the_machine_is_asked_only_where_there_is_an_api() -> None:
    assert Cluster(machines=Machines(NotFound("no such kind"))).examine()[0].machine is not None
    assert Cluster(machines=Machines(TimedOut("the API is silent"))).examine()[0].machine is None
    silent = Reading(None, None, Problem(Fault.SILENT, "the API is silent"), NOW - 30)
    for view in (healthy(api_configured=False), healthy(api=silent)):
        probe, heard = Cluster(seen=view).examine()
        assert probe.machine is None and "its machine" not in heard[0].pending
    assert not Cluster(machines=Machines(TimedOut("x"))).examine()[0].skipped_hosts


def test_a_member_without_urls_and_one_that_is_not_listed() -> None:
    unstarted = MemberList(0xC1, (member(1), member(3, name="", client_urls=())), 0xA1)
    probe, _ = Cluster(seen=healthy(members=Reading(unstarted, NOW))).examine()
    assert {t.port for t in probe.attempts if t.problem and t.problem.fault is not Fault.NOT_QUERIED} <= {
        Port.PEER
    }
    probe, heard = Cluster().examine(0xBEEF)
    assert probe.is_complete and not probe.attempts and not heard


def test_what_comes_too_late_is_heard_by_nobody(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(member_probe, "QUICK_RESULT_SECONDS", 0.1)
    monkeypatch.setattr(member_probe, "PROBE_TIMEOUT", 0.3)
    cluster, tried, looked = Cluster(), Hanging(TRIED), Hanging(LOOKED)
    cluster.hosts["masternode2"].tried = tried
    cluster.hosts["masternode3"].looked = looked
    before = set(threading.enumerate())
    probe, heard = cluster.examine()
    tried.free.set()
    looked.free.set()
    for thread in set(threading.enumerate()) - before:
        if thread.name.startswith("examine "):
            thread.join(GIVE_UP)
    assert probe.own_host is None and heard[-1] is probe
