"""Diagnosing a member: the cause, confidence, advice and wording that follow from each probe result."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdtui.etcd.log_signatures import find_signatures
from etcdtui.guidance.next_step import NextStepKind
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.health import assess_cluster_health
from etcdtui.model.cluster.measurements.latency import LatencySeries
from etcdtui.model.cluster.platform import Certificate, DiskSpace, NodeFacts, TimeSource
from etcdtui.model.cluster.probe import (
    ConnectionAttempt,
    ContainerInfo,
    DataDirectoryInfo,
    HealthResponse,
    HostInspection,
    MachineInfo,
    MemberProbeResult,
    Port,
    ServerCertificate,
    StartupPhase,
)
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import REMEDIES, REPAIRABLE_CAUSES
from etcdtui.model.diagnosis.report import (
    Cause,
    Confidence,
    DiagnosisReport,
    LayerStatus,
    RecommendedAction,
    ReplacementScenario,
    describe_clock_problem,
    diagnose_member,
    is_diagnosis_final,
)
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.backup import host_selection
from etcdtui.procedures.restore.survey_data import find_member_on_host
from etcdtui.ui.members.diagnosis_text import render_conclusion
from tests.support.clusters.examination import FORMER, M3, ONE_DEAD, namesakes
from tests.views import NAMES, NOW, api, endpoint, flushing, gone, healthy, host, leaderless, member, status

GIB = 1024**3
REFUSED = Problem(Fault.REFUSED, "nothing listens there")
SILENT = Problem(Fault.SILENT, "it accepts the connection, but not TLS within 3 s")
GOOD = ServerCertificate("CN = it", "CN = signer", NOW - 9e6, NOW + 9e6, ("192.168.50.12",))


def tries(
    problem: Problem | None = None, hosts: tuple[str, ...] = NAMES, **changes: Any
) -> tuple[ConnectionAttempt, ...]:
    """Return connection attempts to the client and peer ports from each of these hosts."""
    made: dict[str, Any] = {"problem": problem, "connected": problem is None}
    if problem is None:
        made |= {
            "certificate": GOOD,
            "verify_code": 0,
            "verify_message": "ok",
            "health": HealthResponse(200, '{"health":"true"}'),
        }
    made |= changes
    peer = {**made, "health": None}
    return tuple(
        ConnectionAttempt(name, port, f"192.168.50.12:{number}", **(made if port is Port.CLIENT else peer))
        for name in hosts
        for port, number in ((Port.CLIENT, 2379), (Port.PEER, 2380))
    )


def own(container: ContainerInfo | None = None, **changes: Any) -> HostInspection:
    base = HostInspection(
        name=M3,
        hostname=M3,
        clock_offset=0.01,
        has_manifest=True,
        manifest_path="/etc/kubernetes/manifests/etcd-pod.yaml",
        runtime_responded=True,
        containers=(container,) if container else (),
        data=DataDirectoryInfo("/var/lib/etcd", True, 92 << 20, 5),
        disk=DiskSpace("/var", 100 * GIB, 50 * GIB, 1_000_000),
    )
    return replace(base, **changes)


def fatal(error: str) -> str:
    return f'{{"level":"fatal","ts":"2026-09-21T14:13:20.000Z","msg":"it failed","error":"{error}"}}'


RUNNING = ContainerInfo("c0ffee", "running", 0, None, NOW - 3600, process_state="S")


def ended(code: int, *lines: str, attempt: int = 6) -> ContainerInfo:
    return ContainerInfo(
        "c0ffee",
        "exited",
        attempt,
        code,
        NOW - 20,
        last_lines=lines,
        signatures=find_signatures(lines, running=False),
    )


def probe(
    tried: tuple[ConnectionAttempt, ...] = (), seen: HostInspection | None = None, **changes: Any
) -> MemberProbeResult:
    return replace(MemberProbeResult(started_at=NOW, attempts=tried, own_host=seen, duration=0.5), **changes)


def view_of(third: Any, **changes: Any) -> ClusterView:
    return healthy(endpoints=(endpoint(1), endpoint(2), third), **changes)


DOWN = view_of(gone(3))
WELL = healthy()


def look(view: ClusterView, what: MemberProbeResult) -> DiagnosisReport:
    return diagnose_member(view, 0xA3, what)


def outcome(seen: DiagnosisReport, layer: str) -> LayerStatus:
    return next(found.status for found in seen.layers if found.name == layer)


def test_a_member_that_is_well() -> None:
    seen = look(WELL, probe(tries(), own(RUNNING)))
    assert (seen.cause, seen.confidence, seen.advice) == (
        Cause.HEALTHY,
        Confidence.CERTAIN,
        RecommendedAction.LEAVE,
    )
    assert not seen.has_problem and seen.one_line_text == "masternode3 is healthy. No action needed."
    assert {found.status for found in seen.layers} == {LayerStatus.OK}
    assert [found.name for found in seen.layers] == [
        "Address", "TCP", "TLS", "HTTP", "Raft", "Disk", "Container", "Node", "SSH",
    ]  # fmt: skip


def test_a_process_that_ended() -> None:
    seen = look(DOWN, probe(tries(REFUSED), own(ended(143))))
    assert (seen.cause, seen.advice, seen.case) == (
        Cause.PROCESS_EXITED,
        RecommendedAction.RESTART,
        ReplacementScenario.NONE,
    )
    assert seen.summary == "etcd on masternode3 stopped (exit code 143)"
    assert (seen.command, seen.host) == ("sudo systemctl restart kubelet", "masternode3")
    assert outcome(seen, "TCP") is LayerStatus.BAD and outcome(seen, "Container") is LayerStatus.BAD


def test_a_manifest_that_was_taken_away() -> None:
    seen = look(DOWN, probe(tries(REFUSED), own(None, has_manifest=False)))
    assert seen.cause is Cause.MANIFEST_MISSING and "manifest is missing" in seen.one_line_text
    assert (seen.confidence, seen.advice) == (Confidence.CERTAIN, RecommendedAction.REPAIR)


def test_a_manifest_that_was_taken_away_while_etcd_still_ends() -> None:
    """etcd closes its ports first, so its container keeps running for a while without responding."""
    for started in (NOW - 9, NOW - 3600):
        seen = look(DOWN, probe(tries(REFUSED), own(replace(RUNNING, started=started), has_manifest=False)))
        assert (seen.cause, seen.confidence, seen.advice) == (
            Cause.MANIFEST_MISSING,
            Confidence.LIKELY,
            RecommendedAction.REPAIR,
        )
        assert "is stopping" in seen.one_line_text and "its container is still running" in seen.reasons
    unruled = look(healthy(), probe(tries(), own(RUNNING, has_manifest=False)))
    assert unruled.cause is Cause.HEALTHY, unruled.one_line_text


def test_a_frozen_process() -> None:
    stopped = own(replace(RUNNING, process_state="T"))
    seen = look(view_of(gone(3, Fault.SILENT)), probe(tries(SILENT, connected=True), stopped))
    assert (seen.cause, seen.confidence, seen.advice) == (
        Cause.FROZEN,
        Confidence.CERTAIN,
        RecommendedAction.RESTART,
    )
    assert outcome(seen, "TCP") is LayerStatus.OK and outcome(seen, "TLS") is LayerStatus.BAD


def test_a_process_that_hangs_without_being_stopped() -> None:
    seen = look(view_of(gone(3, Fault.SILENT)), probe(tries(SILENT, connected=True), own(RUNNING)))
    assert seen.cause is Cause.HUNG and seen.advice is RecommendedAction.RESTART


def test_without_a_quorum_one_that_says_nothing_may_only_wait_for_the_others() -> None:
    """An etcd that starts without quorum accepts connections but does not respond."""
    view = healthy(endpoints=(gone(1), gone(2), gone(3, Fault.SILENT)))
    seen = look(view, probe(tries(SILENT, connected=True), own(RUNNING)))
    assert (seen.cause, seen.confidence, seen.advice) == (
        Cause.NO_QUORUM,
        Confidence.LIKELY,
        RecommendedAction.LEAVE,
    )
    assert (
        "waiting for the other members" in seen.one_line_text
        and "Start the other members first" in seen.one_line_text
    )
    busy = own(RUNNING, load=9.0)
    assert look(view, probe(tries(SILENT, connected=True), busy)).cause is Cause.NO_QUORUM, (
        "the lost quorum ranks higher"
    )


def test_beside_others_that_answer_it_may_hang_too() -> None:
    view = healthy(endpoints=(gone(1), leaderless(2), gone(3, Fault.SILENT)))
    seen = look(view, probe(tries(SILENT, connected=True), own(RUNNING)))
    assert (seen.cause, seen.confidence) == (Cause.HUNG, Confidence.UNSURE)
    assert "waiting for the others" in seen.one_line_text and "Start the other members first" in seen.step


@pytest.mark.parametrize(
    ("code", "verdict", "cause", "words"),
    [
        (
            10,
            "certificate has expired",
            Cause.CERTIFICATE_EXPIRED,
            "masternode3's serving certificate expired 1 h ago",
        ),
        (9, "certificate is not yet valid", Cause.CERTIFICATE_NOT_YET_VALID, "not valid yet"),
        (
            20,
            "unable to get local issuer certificate",
            Cause.CERTIFICATE_UNTRUSTED,
            "unknown authority: CN = a-stranger",
        ),
        (
            64,
            "IP address mismatch",
            Cause.CERTIFICATE_NAME_MISMATCH,
            "is for 10.9.9.9, not for 192.168.50.12",
        ),
    ],
)
def test_certificates(code: int, verdict: str, cause: Cause, words: str) -> None:
    shown = ServerCertificate("CN = it", "CN = a-stranger", NOW - 9e6, NOW - 3600, ("10.9.9.9",))
    bad = Problem(Fault.TLS, f"its certificate is invalid: {verdict}")
    tried = tries(bad, certificate=shown, verify_code=code, verify_message=verdict, connected=True)
    good_peer = tuple(t for t in tries() if t.port is Port.PEER)
    clients = tuple(t for t in tried if t.port is Port.CLIENT)
    seen = look(view_of(gone(3, Fault.TLS)), probe((*clients, *good_peer), own(RUNNING)))
    assert (seen.cause, seen.confidence, seen.advice) == (cause, Confidence.CERTAIN, RecommendedAction.REPAIR)
    assert words in seen.one_line_text and "probably still voting" in " ".join(seen.reasons)
    assert outcome(seen, "TLS") is LayerStatus.BAD
    some_find_it_good = (*clients[:1], *(t for t in tries() if t.host != "masternode1"), *good_peer[:1])
    assert look(view_of(gone(3, Fault.TLS)), probe(some_find_it_good)).confidence is Confidence.UNSURE


@pytest.mark.parametrize(
    ("line", "cause", "advice"),
    [
        (
            "panic: tocommit(10) is out of range [lastIndex(0)]. Was it lost?",
            Cause.DATA_WIPED,
            RecommendedAction.REPLACE,
        ),
        (fatal("member 5e6b has already been bootstrapped"), Cause.DATA_WIPED, RecommendedAction.REPLACE),
        (
            fatal("the member has been permanently removed from the cluster"),
            Cause.REMOVED,
            RecommendedAction.REPLACE,
        ),
        (
            "panic: assertion failed: Page expected to be: 5, but it is 0",
            Cause.DATA_DAMAGED,
            RecommendedAction.REPLACE,
        ),
        (fatal("failed to recover v3 backend from snapshot"), Cause.DATA_DAMAGED, RecommendedAction.REPLACE),
        (fatal("walpb: crc mismatch"), Cause.DATA_DAMAGED, RecommendedAction.REPLACE),
        (fatal("write /var/lib/etcd/x: no space left on device"), Cause.DISK_FULL, RecommendedAction.REPAIR),
        (
            fatal("listen tcp 10.0.0.3:2380: bind: address already in use"),
            Cause.PORT_TAKEN,
            RecommendedAction.REPAIR,
        ),
        (
            fatal("listen tcp: bind: cannot assign requested address"),
            Cause.ADDRESS_MISSING,
            RecommendedAction.REPAIR,
        ),
        (
            fatal("open /etc/kubernetes/a.crt: no such file or directory"),
            Cause.CERTIFICATE_FILES,
            RecommendedAction.REPAIR,
        ),
        (
            fatal("error validating peerURLs: member count is unequal"),
            Cause.MISCONFIGURED,
            RecommendedAction.REPAIR,
        ),
    ],
)
def test_a_crash_loop_is_named_by_its_last_words(line: str, cause: Cause, advice: RecommendedAction) -> None:
    seen = look(DOWN, probe(tries(REFUSED), own(ended(2, "something before", line))))
    assert (seen.cause, seen.confidence, seen.advice) == (cause, Confidence.CERTAIN, advice)
    assert seen.summary.startswith("etcd on masternode3 keeps crashing: ")
    if advice is RecommendedAction.REPLACE:
        assert seen.case is ReplacementScenario.CRASH_LOOP


def test_a_crash_loop_nobody_knows() -> None:
    seen = look(DOWN, probe(tries(REFUSED), own(ended(1, "a line nobody has ever seen"))))
    assert (seen.cause, seen.confidence, seen.case) == (
        Cause.CRASH_LOOP,
        Confidence.LIKELY,
        ReplacementScenario.CRASH_LOOP,
    )
    assert any("a line nobody has ever seen" in why for why in seen.reasons)


AWAY = Problem(Fault.SILENT, "no connection within 3 s")
NO_SSH = host(3, link=Reading(0.001, NOW - 400, Problem(Fault.SILENT, "no answer"), NOW - 400))


def away(view_since: float = 400.0, **changes: Any) -> tuple[ClusterView, MemberProbeResult]:
    dead = gone(3, Fault.SILENT)
    dead = replace(dead, status=replace(dead.status, failing_since=NOW - view_since))
    view = view_of(dead, hosts=(host(1), host(2), NO_SSH), **changes)
    return view, probe(
        tries(AWAY, hosts=NAMES[:2]), None, own_host_problem=Problem(Fault.SILENT, "no answer")
    )


def nodes(third: NodeFacts | None) -> Any:
    known = tuple(NodeFacts(name, "192.168.50.1", True) for name in NAMES[:2])
    return api(nodes=(*known, third) if third else known)


@pytest.mark.parametrize(
    ("fault", "cause"), [(Fault.SILENT, Cause.NODE_DOWN), (Fault.REFUSED, Cause.PROCESS_EXITED)]
)
def test_a_machine_that_was_off_before_anybody_looked(fault: Fault, cause: Cause) -> None:
    """SSH has failed, so the host's problem is that the API cannot reach its kubelet."""
    deaf = Problem(Fault.KUBELET, "The API does not reach its kubelet.")
    view = view_of(
        gone(3, fault),
        hosts=(
            host(1),
            host(2),
            host(3, access_method=AccessMethod.API, link=Reading(None, None, deaf, NOW - 9)),
        ),
        api=nodes(NodeFacts(M3, "192.168.50.12", False, "unreachable")),
    )
    machine = MachineInfo("lab-master-2", "Running", "stopped")
    asked = probe(tries(Problem(fault, "no connection"), hosts=NAMES[:2]), own_host_problem=deaf)
    seen = look(view, replace(asked, machine=machine))
    assert seen.cause is cause, seen.one_line_text
    if cause is Cause.NODE_DOWN:
        assert "is stopped" in seen.one_line_text and "Start its machine" in seen.step
        assert "masternode3 is not reachable through the API" in seen.reasons


def test_a_machine_that_is_gone() -> None:
    view, asked = away(api=nodes(None))
    seen = look(view, asked)
    assert (seen.cause, seen.confidence, seen.advice, seen.case) == (
        Cause.MACHINE_GONE, Confidence.CERTAIN, RecommendedAction.REPLACE, ReplacementScenario.MACHINE,
    )  # fmt: skip
    assert "its node was deleted" in seen.one_line_text and outcome(seen, "Node") is LayerStatus.BAD
    metal = MachineInfo("master-3", "Provisioned", bare_metal=True)
    assert look(view, replace(asked, machine=metal)).case is ReplacementScenario.BARE_METAL
    # The Machine shows the loss before the Node is deleted.
    ready = nodes(NodeFacts(M3, "192.168.50.12", True))
    ended_machine = MachineInfo("lab-master-2", "Failed", "terminated", "Can't find created instance.")
    view, asked = away(10.0, api=ready)
    seen = look(view, replace(asked, machine=ended_machine))
    assert (seen.cause, seen.confidence, seen.advice) == (
        Cause.MACHINE_GONE,
        Confidence.CERTAIN,
        RecommendedAction.REPLACE,
    )
    assert any("terminated" in why for why in seen.reasons)


def test_a_look_that_the_loss_of_power_ended_is_no_sign_of_life() -> None:
    view, asked = away()
    cut = Problem(Fault.NO_TOOLS, "the state of etcd cannot be read")
    assert look(view, replace(asked, own_host_problem=cut)).cause is Cause.NODE_DOWN


@pytest.mark.parametrize("bare_metal", [True, False])
def test_that_no_machine_stands_for_a_node_is_not_what_proves_it_down(bare_metal: bool) -> None:
    view, asked = away(10.0, api=nodes(NodeFacts(M3, "192.168.50.12", False, "unreachable")))
    seen = look(view, replace(asked, machine=MachineInfo("", bare_metal=bare_metal)))
    assert seen.cause is Cause.NODE_DOWN and seen.reasons[0].startswith("SSH to ")
    assert "the Machine API has no machine for it" in seen.reasons and "Machine API" not in seen.one_line_text


def test_a_machine_that_is_switched_off_is_to_be_switched_on() -> None:
    view, asked = away(10.0, api=nodes(NodeFacts(M3, "192.168.50.12", True)))
    seen = look(view, replace(asked, machine=MachineInfo("lab-master-2", "Running", "stopped")))
    assert (seen.cause, seen.confidence, seen.advice) == (
        Cause.NODE_DOWN,
        Confidence.CERTAIN,
        RecommendedAction.WAIT,
    )
    assert (
        "masternode3's machine is stopped" in seen.one_line_text and "Start its machine" in seen.one_line_text
    )


def test_without_a_quorum_nobody_is_told_to_replace_a_member() -> None:
    view, asked = away(10.0, api=nodes(NodeFacts(M3, "192.168.50.12", True)))
    view = replace(view, endpoints=(gone(1), leaderless(2), gone(3, Fault.SILENT)))
    for machine, cause in (
        (MachineInfo("lab-master-2", "Running", "stopped"), Cause.NODE_DOWN),
        (MachineInfo("lab-master-2", "Failed", "terminated"), Cause.MACHINE_GONE),
    ):
        seen = look(view, replace(asked, machine=machine))
        assert seen.cause is cause and seen.step.endswith("R") and "Replace" not in seen.step


def test_a_node_that_is_down_is_first_waited_for() -> None:
    not_ready = NodeFacts(M3, "192.168.50.12", False, "Kubelet stopped posting node status")
    view, asked = away(api=nodes(not_ready))
    seen = look(view, asked)
    assert (seen.cause, seen.confidence, seen.advice) == (
        Cause.NODE_DOWN,
        Confidence.CERTAIN,
        RecommendedAction.REPLACE,
    )
    view, asked = away(60.0, api=nodes(not_ready))
    assert (
        look(view, asked).advice is RecommendedAction.WAIT and "rebooting" in look(view, asked).one_line_text
    )


def test_a_node_down_with_the_api_down_is_only_likely() -> None:
    silent_api = Reading(None, None, Problem(Fault.REFUSED, "The API refuses."), NOW - 100)
    view, asked = away(api=silent_api)
    seen = look(view, asked)
    assert (seen.cause, seen.confidence) == (Cause.NODE_DOWN, Confidence.LIKELY)
    assert outcome(seen, "Node") is LayerStatus.UNKNOWN


def test_a_node_called_ready_that_nobody_reaches_is_waited_for() -> None:
    view, asked = away(api=nodes(NodeFacts(M3, "192.168.50.12", True)))
    seen = look(view, asked)
    assert (seen.cause, seen.confidence) == (Cause.NODE_DOWN, Confidence.LIKELY)
    assert "still reports the node as Ready" in " ".join(seen.reasons)


def test_without_a_quorum_the_members_that_live_are_not_to_be_touched() -> None:
    view = healthy(endpoints=(gone(1), gone(2), leaderless(3)), query_host=M3, query_host_count=1)
    view = replace(view, hosts=tuple(host(n) for n in (1, 2, 3)))
    seen = look(view, probe(tries(hosts=(M3,)), own(RUNNING)))
    assert (seen.cause, seen.advice) == (Cause.NO_QUORUM, RecommendedAction.LEAVE)
    assert "masternode1 is down" in " ".join(seen.reasons)


def test_an_address_that_is_somebody_elses_now() -> None:
    told = status(3, member_id=0xBAD, cluster_id=0xBAD)
    stranger = endpoint(3, member_id=None, status=Reading(told, NOW - 0.5))
    seen = look(view_of(stranger), probe(tries(), own(RUNNING)))
    assert seen.cause is Cause.ADDRESS_REUSED and "another etcd" in seen.one_line_text
    assert seen.advice is RecommendedAction.REPAIR, "a member is not removed while its address responds"


def test_an_address_that_another_machine_has_now() -> None:
    """The files there are not the member's, so the missing manifest is not reported."""
    there = own(
        None, hostname="worker7.example.com", has_manifest=False, data=DataDirectoryInfo("/var/lib/etcd")
    )
    nodes = tuple(NodeFacts(n, "192.168.50.12", n != M3) for n in NAMES)
    view = replace(view_of(gone(3)), api=api(nodes=nodes))
    seen = look(view, probe(tries(REFUSED), there))
    assert (seen.cause, seen.confidence, seen.advice) == (
        Cause.ADDRESS_REUSED,
        Confidence.CERTAIN,
        RecommendedAction.REPLACE,
    )
    assert "another machine has masternode3's address: worker7.example.com" in seen.one_line_text
    assert outcome(seen, "SSH") is LayerStatus.BAD


def test_a_machine_may_be_called_otherwise_than_its_member() -> None:
    """If the other hosts are also named differently from their members, the name proves nothing."""
    facts = host(1).facts.value
    assert facts is not None
    named = tuple(
        host(n, facts=Reading(replace(facts, hostname=f"ip-10-0-0-{n}"), NOW - 3)) for n in (1, 2, 3)
    )
    view = replace(view_of(gone(3)), hosts=named)
    seen = look(view, probe(tries(REFUSED), own(None, hostname="ip-10-0-0-3", has_manifest=False)))
    assert seen.cause is Cause.MANIFEST_MISSING
    dotted = own(None, hostname=f"{M3}.example.com", has_manifest=False)
    assert look(view_of(gone(3)), probe(tries(REFUSED), dotted)).cause is Cause.MANIFEST_MISSING


def test_a_full_disk_is_named_though_etcd_answers() -> None:
    full = DiskSpace("/var", 100 * GIB, 0, 1_000_000)
    seen = look(WELL, probe(tries(), own(RUNNING, disk=full)))
    assert seen.cause is Cause.DISK_FULL and "masternode3's etcd disk is full" in seen.one_line_text
    assert outcome(seen, "Disk") is LayerStatus.BAD
    no_inodes = DiskSpace("/var", 100 * GIB, 50 * GIB, 0)
    assert look(WELL, probe(tries(), own(RUNNING, disk=no_inodes))).cause is Cause.DISK_FULL


def test_a_slow_disk() -> None:
    slow = flushing(3, 0.812)
    seen = look(view_of(slow), probe(tries(), own(RUNNING)))
    assert seen.cause is Cause.SLOW_DISK and "slow disk" in seen.one_line_text and "812" in seen.one_line_text


def test_slow_flushes_of_a_process_that_is_late_without_its_disk_do_not_blame_the_disk() -> None:
    late = LatencySeries((0.2,) * 6)
    seen = look(view_of(flushing(3, 0.812, serializable=late, diskless=late)), probe(tries(), own(RUNNING)))
    assert (seen.cause, seen.confidence, outcome(seen, "Disk")) == (
        Cause.SLOW,
        Confidence.LIKELY,
        LayerStatus.OK,
    )


@pytest.mark.parametrize(("answered", "cause"), [(-1.0, Cause.FROZEN), (1.0, Cause.SLOW)])
def test_stopped_process_is_not_suspended_if_it_answered_during_the_probe(
    answered: float, cause: Cause
) -> None:
    seen = probe((), own(replace(RUNNING, process_state="T")))
    silent = Reading(status(3), seen.started_at + answered).with_problem(Problem(Fault.SILENT, "late"), NOW)
    late = endpoint(3, status=silent, diskless=LatencySeries((0.3,) * 6))
    assert look(view_of(late), seen).cause is cause


def test_some_slow_flushes_among_quick_ones_leave_the_cause_open() -> None:
    seen = look(view_of(flushing(3, 0.812, median=0.002)), probe(tries(), own(RUNNING)))
    assert (seen.cause, seen.confidence) == (Cause.SLOW, Confidence.UNSURE)


@pytest.mark.parametrize(("stalls", "cause"), [(1, Cause.CUT_OFF), (5, Cause.SLOW_DISK)])
def test_member_without_quorum_is_not_cut_off_if_its_log_repeats_slow_flushes(
    stalls: int, cause: Cause
) -> None:
    logged = find_signatures(['{"level":"warn","msg":"slow fdatasync","took":"1.2s"}'] * stalls, running=True)
    late = endpoint(3, reads=Reading(problem=Problem(Fault.NO_QUORUM_READ, "late")))
    assert look(view_of(late), probe(tries(), own(replace(RUNNING, signatures=logged)))).cause is cause


@pytest.mark.parametrize(
    ("alarm", "cause", "sure"),
    [
        ("memberID:163 alarm:CORRUPT ", Cause.DIVERGED, Confidence.CERTAIN),
        ("memberID:161 alarm:CORRUPT ", Cause.HEALTHY, Confidence.CERTAIN),
        ("alarm:CORRUPT ", Cause.DIVERGED, Confidence.UNSURE),
    ],
)
def test_only_the_member_that_an_alarm_names_holds_different_data(
    alarm: str, cause: Cause, sure: Confidence
) -> None:
    """Every member reports the alarm, and a healthy member must not be replaced because of it."""
    view = view_of(endpoint(3, status=Reading(status(3, errors=(alarm,)), NOW)))
    seen = look(view, probe(tries(), own(RUNNING)))
    assert (seen.cause, seen.confidence) == (cause, sure)


def test_a_clock_that_is_off_only_where_the_others_agree() -> None:
    seen = look(WELL, probe(tries(), own(RUNNING, clock_offset=-90.0)))
    assert seen.cause is Cause.CLOCK_SKEW and "90 s behind" in seen.one_line_text
    facts = [host(n).facts.value for n in (1, 2, 3)]
    ours = tuple(
        host(n, facts=Reading(replace(f, clock_offset=-90.0), NOW - 3)) for n, f in enumerate(facts, 1) if f
    )
    assert look(healthy(hosts=ours), probe(tries(), own(RUNNING, clock_offset=-90.0))).cause is Cause.HEALTHY


def test_a_clock_is_not_called_right_because_something_else_explains_more() -> None:
    late = probe(tries(REFUSED), own(ended(143), clock_offset=-90.0))
    assert look(DOWN, late).cause is Cause.PROCESS_EXITED
    assert describe_clock_problem(DOWN, 0xA3, late) == "The clock on masternode3 is 90 s behind"
    assert not describe_clock_problem(DOWN, 0xA3, probe(tries(REFUSED), own(ended(143))))


def test_a_disk_of_unknown_size_is_not_called_full() -> None:
    nothing = own(RUNNING, disk=DiskSpace("/var", 0, 0))
    assert look(WELL, probe(tries(), nothing)).cause is Cause.HEALTHY


def test_what_will_fail_soon_is_the_cause_of_a_healthy_member_alone() -> None:
    facts = host(3).facts.value
    assert facts is not None
    ends = replace(facts, certificates=(Certificate("/x/etcd-peer-masternode3.crt", NOW + 86400 * 5),))
    hosts = (host(1), host(2), host(3, facts=Reading(ends, NOW - 3)))
    seen = look(healthy(hosts=hosts), probe(tries(), own(RUNNING)))
    assert (
        seen.cause is Cause.CERTIFICATE_EXPIRING
        and seen.summary == "a certificate on masternode3 expires in 5 d"
    )
    assert seen.command == "oc delete secret -n openshift-etcd etcd-peer-masternode3"
    assert (
        look(view_of(gone(3), hosts=hosts), probe(tries(REFUSED), own(RUNNING))).cause
        is not Cause.CERTIFICATE_EXPIRING
    )
    tight = DiskSpace("/var", 100 * GIB, 6 * GIB, 1_000_000)
    assert look(WELL, probe(tries(), own(RUNNING, disk=tight))).cause is Cause.DISK_ALMOST_FULL
    assert look(WELL, probe(tries(), own(RUNNING, time_source=TimeSource()))).cause is Cause.NO_TIME_SERVER


def test_a_clock_that_is_right_is_not_said_to_be_behind_by_nothing() -> None:
    seen = look(WELL, probe(tries(), own(RUNNING, clock_offset=-0.03)))
    assert next(layer.summary for layer in seen.layers if "clock" in layer.summary).endswith("clock +0.0 s")


def test_a_way_that_is_cut_for_some() -> None:
    mixed = (*tries(hosts=(M3,)), *tries(AWAY, hosts=NAMES[:2]))
    seen = look(view_of(gone(3, Fault.SILENT)), probe(mixed, own(RUNNING)))
    assert seen.cause is Cause.NETWORK and "is not reachable from" in seen.one_line_text


def test_a_member_that_never_started_and_one_that_is_not_listed() -> None:
    members = MemberList(0xC1, (member(1), member(2), member(3, name="", client_urls=())), 0xA1)
    view = healthy(members=Reading(members, NOW - 1), endpoints=(endpoint(1), endpoint(2)))
    assert look(view, probe()).cause is Cause.UNSTARTED
    assert diagnose_member(view, 0xBEEF, probe()).cause is Cause.NOT_LISTED


def test_nothing_could_be_asked() -> None:
    dead = gone(3, Fault.NOT_QUERIED, "no host")
    seen = look(view_of(dead), probe(skipped_hosts=(("masternode1", SILENT),)))
    assert (seen.cause, seen.confidence, seen.advice) == (
        Cause.CANNOT_PROBE,
        Confidence.UNSURE,
        RecommendedAction.LEAVE,
    )
    assert outcome(seen, "TCP") is LayerStatus.NOT_CHECKED


def test_nothing_is_certain_while_something_is_awaited() -> None:
    half = probe(tries(REFUSED), own(ended(143)), pending=("masternode2",), duration=None)
    seen = look(DOWN, half)
    assert seen.confidence is Confidence.LIKELY and not seen.is_complete


PROBLEMS = st.sampled_from(
    [None, REFUSED, SILENT, AWAY, Problem(Fault.TLS, "x"), Problem(Fault.NOT_QUERIED, "y")]
)
CONTAINERS = st.sampled_from(
    [None, RUNNING, replace(RUNNING, process_state="T"), ended(2), ended(0), ended(137)]
)
THIRDS = st.sampled_from([endpoint(3), gone(3), gone(3, Fault.SILENT), gone(3, Fault.TLS), leaderless(3)])


@given(THIRDS, st.lists(PROBLEMS, max_size=3), CONTAINERS, st.booleans(), st.booleans())
def test_whatever_is_seen_one_sentence_says_it(
    third: Any, problems: list[Problem | None], container: ContainerInfo | None, looked: bool, manifest: bool
) -> None:
    tried = tuple(
        t for name, problem in zip(NAMES, problems, strict=False) for t in tries(problem, hosts=(name,))
    )
    seen = look(view_of(third), probe(tried, own(container, has_manifest=manifest) if looked else None))
    assert "\n" not in seen.one_line_text and seen.summary and seen.step
    assert "{" not in seen.command and len(seen.summary) <= 76, "a line at 80 columns"
    assert len(seen.step) <= 74
    # never for a member that responds or can be repaired
    if seen.advice is RecommendedAction.REPLACE:
        assert not third.status.get_if_fresh(NOW, 3.5) and seen.case is not ReplacementScenario.NONE
        assert seen.confidence is not Confidence.UNSURE
    if any(p is None for p in problems):
        assert seen.cause not in (Cause.MACHINE_GONE, Cause.NODE_DOWN, Cause.CANNOT_PROBE)


def test_every_cause_has_its_treatment() -> None:
    assert set(REMEDIES) == set(Cause)
    for treatment in REMEDIES.values():
        assert (treatment.case is not ReplacementScenario.NONE) <= (
            treatment.advice in (RecommendedAction.REPLACE, RecommendedAction.REPAIR)
        )


def test_another_machine_at_its_address() -> None:
    other = Problem(Fault.HOST_KEY_CHANGED, "192.168.50.12 shows another SSH host key than the known one")
    not_ready = NodeFacts(M3, "192.168.50.12", False, "unreachable")
    view, asked = away(api=nodes(not_ready))
    hosts = tuple(replace(h, link=replace(h.link, problem=other)) if h.name == M3 else h for h in view.hosts)
    asked = replace(asked, attempts=tries(REFUSED, hosts=NAMES[:2]), own_host_problem=other)
    seen = look(replace(view, hosts=hosts), asked)
    assert (seen.cause, seen.advice, seen.confidence) == (
        Cause.ADDRESS_REUSED,
        RecommendedAction.REPLACE,
        Confidence.CERTAIN,
    ), seen.one_line_text
    assert "another machine without etcd has masternode3's address" in seen.one_line_text


def test_a_host_that_was_only_too_slow_to_be_looked_at_is_not_called_away() -> None:
    slow = Problem(Fault.SILENT, "no answer within 4.6 s")
    asked = probe(tries(REFUSED), None, own_host_problem=slow)
    fresh = replace(view_of(gone(3)), now=NOW + 10)
    hosts = tuple(replace(h, link=Reading(0.001, NOW + 9)) if h.name == M3 else h for h in fresh.hosts)
    assert look(replace(fresh, hosts=hosts), asked).cause is Cause.PROCESS_EXITED
    silent = tuple(replace(h, link=Reading(0.001, NOW - 60)) if h.name == M3 else h for h in fresh.hosts)
    assert look(replace(fresh, hosts=silent), asked).cause is Cause.NODE_DOWN


def test_of_a_clock_that_could_not_be_read_nobody_says_for_certain_that_nothing_is_wrong() -> None:
    seen = look(WELL, probe(tries(), own(RUNNING, clock_offset=None)))
    assert (seen.cause, seen.confidence) == (Cause.HEALTHY, Confidence.LIKELY)
    assert "its clock could not be read" in seen.one_line_text


# What the container logs before etcd itself starts.

GONE = 'member "https://192.168.50.12:2380" dataDir has been destroyed and must be removed from the cluster'
UNLISTED = (
    'member "https://192.168.50.12:2380" not found in member list but dataDir exists, check operator logs '
    "for possible scaling problems"
)


def started(seconds: float, startup: StartupPhase = StartupPhase.FINISHED, **changes: Any) -> ContainerInfo:
    return replace(RUNNING, started=NOW - seconds, startup=startup, **changes)


def test_an_etcd_that_has_not_opened_its_ports_has_its_time_without_a_quorum_too() -> None:
    """All control plane nodes were switched on together."""
    view = healthy(endpoints=(gone(1), gone(2), gone(3)), api=Reading())
    seen = look(view, probe(tries(REFUSED), own(started(100))))
    assert (seen.cause, seen.advice) == (Cause.STARTING, RecommendedAction.WAIT)


@pytest.mark.parametrize(
    "startup", [StartupPhase.FETCHING_MEMBERS, StartupPhase.WAITING_FOR_PORTS, StartupPhase.OPENING_DATABASE]
)
def test_a_container_that_starts_is_left_alone(startup: StartupPhase) -> None:
    """Stopping the container would only make it start its wait again, every time."""
    seen = look(DOWN, probe(tries(REFUSED), own(started(100, startup))))
    assert (seen.cause, seen.advice, seen.confidence) == (
        Cause.STARTING,
        RecommendedAction.WAIT,
        Confidence.CERTAIN,
    ), seen.one_line_text
    assert startup.value in seen.one_line_text and "crictl stop" not in seen.one_line_text


def test_a_silent_start_is_left_to_the_kubelet() -> None:
    assert look(DOWN, probe(tries(REFUSED), own(started(150)))).advice is RecommendedAction.WAIT
    assert look(DOWN, probe(tries(REFUSED), own(started(250)))).advice is RecommendedAction.RESTART


def test_ports_that_never_become_free_are_somebody_elses() -> None:
    long = look(DOWN, probe(tries(REFUSED), own(started(200, StartupPhase.WAITING_FOR_PORTS))))
    before = replace(started(230, StartupPhase.WAITING_FOR_PORTS), state="exited", exit_code=137)
    again = look(
        DOWN, probe(tries(REFUSED), own(containers=(started(20, StartupPhase.WAITING_FOR_PORTS), before)))
    )
    for seen in (long, again):
        assert (seen.cause, seen.advice) == (
            Cause.PORT_TAKEN,
            RecommendedAction.REPAIR,
        ) and "ss -tanp" in seen.command
    stopped = replace(started(60, StartupPhase.WAITING_FOR_PORTS), state="exited", exit_code=137)
    by_hand = look(
        DOWN, probe(tries(REFUSED), own(containers=(started(20, StartupPhase.WAITING_FOR_PORTS), stopped)))
    )
    assert by_hand.cause is Cause.STARTING, "the previous container was stopped by hand"


def test_a_start_that_hangs_is_ended_once() -> None:
    """A restart frees a lock held inside the container. If the lock persists, its holder is elsewhere."""
    slow = look(DOWN, probe(tries(SILENT, connected=True), own(started(100, StartupPhase.OPENING_DATABASE))))
    assert (slow.cause, slow.advice) == (Cause.STARTING, RecommendedAction.WAIT), slow.one_line_text
    busy = own(started(600, StartupPhase.OPENING_DATABASE), load=9.0)
    stuck = look(DOWN, probe(tries(SILENT, connected=True), busy))
    assert (stuck.cause, stuck.confidence, stuck.advice) == (
        Cause.HUNG,
        Confidence.CERTAIN,
        RecommendedAction.RESTART,
    )
    assert "is stuck starting up" in stuck.one_line_text and "crictl stop" in stuck.command
    before = replace(started(620, StartupPhase.OPENING_DATABASE), state="exited", exit_code=137)
    again = look(
        DOWN, probe(tries(SILENT), own(containers=(started(20, StartupPhase.OPENING_DATABASE), before)))
    )
    assert (again.cause, again.advice) == (
        Cause.DATABASE_LOCKED,
        RecommendedAction.REPAIR,
    ) and "lslocks" in again.command


def test_the_query_for_the_members_ends_by_itself() -> None:
    before = replace(started(400, StartupPhase.FETCHING_MEMBERS), state="exited", exit_code=1)
    repeated = own(containers=(started(20, StartupPhase.FETCHING_MEMBERS), before))
    assert look(DOWN, probe(tries(REFUSED), repeated)).cause is Cause.STARTING


def test_a_start_that_finds_its_data_gone() -> None:
    seen = look(DOWN, probe(tries(REFUSED), own(ended(1, GONE))))
    assert (seen.cause, seen.advice, seen.case) == (
        Cause.DATA_WIPED,
        RecommendedAction.REPLACE,
        ReplacementScenario.CRASH_LOOP,
    )
    assert "its data was deleted" in seen.one_line_text


def test_a_start_that_is_not_in_the_list_waits_for_the_operator() -> None:
    container = started(
        9, StartupPhase.FETCHING_MEMBERS, signatures=find_signatures((UNLISTED,), running=True)
    )
    for seen in (container, replace(container, state="exited", exit_code=1)):
        told = look(DOWN, probe(tries(REFUSED), own(seen)))
        assert (told.cause, told.advice) == (Cause.NOT_ADDED_YET, RecommendedAction.WAIT), told.one_line_text


def test_a_panic_is_told_by_its_message() -> None:
    seen = look(DOWN, probe(tries(REFUSED), own(ended(2, "panic: failed to nodeToMember", "exit status 2"))))
    assert "its log: panic: failed to nodeToMember" in seen.reasons


def test_an_overloaded_host_is_not_told_to_restart_etcd() -> None:
    busy = own(RUNNING, load=9.0)
    seen = look(view_of(gone(3, Fault.SILENT)), probe(tries(SILENT, connected=True), busy))
    assert (seen.cause, seen.advice) == (Cause.HOST_OVERLOADED, RecommendedAction.WAIT), seen.one_line_text


def test_a_host_that_takes_connections_is_not_down() -> None:
    """Not even SSH responds, but the machine is overloaded and must not be replaced."""
    late = Problem(Fault.SILENT, "no session within 8 s")
    view = view_of(
        gone(3, Fault.SILENT), hosts=(host(1), host(2), host(3, link=Reading(0.001, NOW - 60, late)))
    )
    seen = look(view, probe(tries(SILENT, connected=True), own_host_problem=late))
    assert (seen.cause, seen.advice) == (Cause.HOST_OVERLOADED, RecommendedAction.WAIT), seen.one_line_text
    off = look(view, probe(tries(SILENT), own_host_problem=late))
    assert off.cause is Cause.NODE_DOWN, off.one_line_text


@pytest.mark.parametrize(
    ("view", "came"),
    [
        (DOWN, MemberProbeResult(started_at=NOW)),
        (DOWN, probe(tries(REFUSED))),
        (view_of(gone(3, Fault.SILENT)), probe(tries(SILENT, connected=True), own(RUNNING))),
        (view_of(gone(3, Fault.SILENT)), probe(tries(SILENT))),
    ],
)
def test_silence_is_no_verdict_while_somebody_is_asked(view: ClusterView, came: MemberProbeResult) -> None:
    came = replace(came, duration=None, pending=("masternode2",))
    assert look(view, came).cause is Cause.STILL_PROBING and not is_diagnosis_final(view, 0xA3, came)
    assert look(view, replace(came, duration=20.0, pending=())).cause is not Cause.STILL_PROBING


def test_healthy_member_is_not_settled_before_its_host_answers() -> None:
    came = probe(tries(), duration=None, pending=("its host",))
    assert not is_diagnosis_final(WELL, 0xA3, came)
    assert is_diagnosis_final(WELL, 0xA3, replace(came, own_host=own(RUNNING)))


# Two members with the same name.


def test_a_former_member_of_a_rebuilt_host_is_removed_and_its_host_left_alone() -> None:
    seen = diagnose_member(ONE_DEAD, FORMER.id, probe(tries(REFUSED)))
    assert (seen.cause, seen.advice) == (Cause.FORMER_MEMBER, RecommendedAction.REMOVE), seen.one_line_text
    assert "etcdctl member remove a9" in seen.one_line_text and "192.168.50.18" in seen.one_line_text
    assert "crictl" not in seen.one_line_text and "kubelet" not in seen.one_line_text
    living = diagnose_member(ONE_DEAD, 0xA3, probe(tries(), own(RUNNING)))
    assert living.cause is Cause.HEALTHY and "192.168.50.12" in living.one_line_text


def test_the_host_is_the_living_members_also_where_addresses_do_not_tell() -> None:
    view = namesakes(endpoint(1), endpoint(2), endpoint(3), gone(9), address="")
    rows = {row.member.id: row for row in assess_cluster_health(view).members}
    assert rows[0xA3].host is not None and rows[0xA3].pod is not None
    assert rows[FORMER.id].host is None and rows[FORMER.id].pod is None


def test_what_runs_on_a_host_is_the_living_member() -> None:
    third = next(h for h in ONE_DEAD.hosts if h.name == M3)
    on_host, of_host = (
        host_selection.find_member_on_host(ONE_DEAD, third),
        find_member_on_host(ONE_DEAD, third),
    )
    assert on_host is not None and on_host.member.id == 0xA3, "backups are taken from there"
    assert of_host is not None and of_host.id == 0xA3, "a restore reads its data"


def test_while_neither_answers_nobody_is_removed() -> None:
    known = namesakes(endpoint(1), endpoint(2), gone(3), gone(9))
    never = replace(gone(3).status, value=None)
    unknown = namesakes(
        endpoint(1), endpoint(2), replace(gone(3), status=never), replace(gone(9), status=never), address=""
    )
    for view in (known, unknown):
        for one in (0xA3, FORMER.id):
            assert diagnose_member(view, one, probe(tries(REFUSED))).advice is not RecommendedAction.REMOVE
    assert (
        "Do not remove either until one of them responds"
        in diagnose_member(unknown, 0xA3, probe(tries(REFUSED))).one_line_text
    )


def test_a_former_member_is_told_with_its_address_once_while_its_heir_restarts() -> None:
    view = namesakes(endpoint(1), endpoint(2), gone(3), gone(9))
    heir = replace(RUNNING, peer_url="https://192.168.50.12:2380")
    seen = diagnose_member(view, FORMER.id, probe(tries(REFUSED), own(heir)))
    assert seen.advice is RecommendedAction.REMOVE and seen.summary.startswith(
        "masternode3 (192.168.50.18) is a former "
    )


def test_what_nobody_could_try_is_not_removed() -> None:
    assert diagnose_member(ONE_DEAD, FORMER.id, probe()).advice is RecommendedAction.LEAVE
    assert (
        diagnose_member(ONE_DEAD, FORMER.id, probe(tries(SILENT, hosts=NAMES[:1]))).advice
        is RecommendedAction.REMOVE
    )


def test_without_a_quorum_the_others_come_first() -> None:
    view = namesakes(leaderless(1), leaderless(2), endpoint(3), gone(9))
    assert (
        "Start the other members first"
        in diagnose_member(view, FORMER.id, probe(tries(REFUSED))).one_line_text
    )


def test_a_container_of_another_member_is_never_to_be_ended() -> None:
    """The host was rebuilt at another address, and its new etcd is not in the list yet."""
    other = replace(RUNNING, peer_url="https://192.168.50.99:2380", process_state="T")
    seen = look(DOWN, probe(tries(REFUSED), own(other)))
    assert (seen.cause, seen.advice) == (Cause.FORMER_MEMBER, RecommendedAction.REMOVE), seen.one_line_text
    assert "192.168.50.99" in " ".join(seen.reasons) and "etcdctl member remove a3" in seen.one_line_text
    assert "another member" in next(found.summary for found in seen.layers if found.name == "Container")


def test_a_member_that_is_listed_by_its_host_name_is_itself() -> None:
    """Clusters installed with 4.3 have such members, although their etcd starts with an IP address."""
    third = member(3, peer_urls=("https://etcd-2.ocp.lab:2380",))
    members = Reading(MemberList(0xC1, (member(1), member(2), third), 0xA1), NOW - 1)
    frozen = own(replace(RUNNING, process_state="T", peer_url="https://192.168.50.12:2380"))
    seen = look(replace(DOWN, members=members), probe(tries(SILENT), frozen))
    assert seen.cause is Cause.FROZEN, seen.one_line_text


def test_a_finding_tells_them_apart() -> None:
    found = collect_findings(
        replace(ONE_DEAD, probes={FORMER.id: probe(tries(REFUSED))}), assess_cluster_health(ONE_DEAD)
    )
    dead = next(f for f in found if f.key == "member-a9")
    assert dead.cause is Cause.FORMER_MEMBER and "masternode3 (192.168.50.18)" in dead.summary
    assert dead.action is not None and (dead.action.kind, dead.action.member_id) == (
        NextStepKind.REPLACE,
        0xA9,
    )


def test_http_that_has_a_port_of_its_own_is_no_fault() -> None:
    """From OpenShift 4.23 on, the client port closes the connection on an HTTP request."""
    closed = Problem(Fault.DROPPED, "it closes the connection without an answer")
    silent = probe(
        tries(closed, connected=True, certificate=GOOD, verify_code=0, verify_message="ok"), own(RUNNING)
    )
    seen = diagnose_member(healthy(), member(3).id, silent)
    http = next(layer for layer in seen.layers if layer.name == "HTTP")
    assert (http.status, http.summary) == (LayerStatus.UNKNOWN, "no /health on this port")
    assert seen.cause is Cause.HEALTHY


def test_the_causes_that_are_repaired_here_have_a_repair() -> None:
    from etcdtui.procedures.repair.member_plan import REPAIR_BY_CAUSE

    assert {*REPAIR_BY_CAUSE, Cause.QUOTA} == REPAIRABLE_CAUSES


def test_a_likely_cause_is_called_likely() -> None:
    seen = DiagnosisReport(
        "m3", (), Cause.NODE_DOWN, Confidence.LIKELY, "m3 is down", RecommendedAction.LEAVE
    )
    assert "  likely" in repr(render_conclusion(seen, None, False)[-1])


@pytest.mark.parametrize("port", [SILENT, REFUSED], ids=["silent", "refused"])
@pytest.mark.parametrize("fault", [Fault.SILENT, Fault.REFUSED, Fault.UNREACHABLE, Fault.DROPPED])
def test_error_of_the_api_is_shown_and_is_no_evidence_about_host_or_network(fault, port):
    error = Problem(fault, "The API failed")
    third = host(3, access_method=AccessMethod.API, link=Reading().with_problem(error, NOW))
    view = view_of(gone(3, port.fault), hosts=(host(1), host(2), third))
    seen = look(view, probe(tries(port, NAMES[:2], connected=port is SILENT), own_host_problem=error))
    assert (seen.cause, seen.reasons[0]) == (Cause.UNKNOWN, error.message)


@pytest.mark.parametrize(("ready", "cause"), [(True, Cause.MANIFEST_MISSING), (False, Cause.UNKNOWN)])
def test_missing_pod_points_to_the_manifest_only_on_a_ready_node(ready, cause):
    error = Problem(Fault.NO_POD, "No pod.")
    hosts = (
        host(1),
        host(2),
        host(3, access_method=AccessMethod.API, link=Reading().with_problem(error, NOW)),
    )
    view = view_of(gone(3), hosts=hosts, api=api(pods=(), nodes=(NodeFacts(M3, "192.168.50.12", ready),)))
    assert look(view, probe(tries(REFUSED, NAMES[:2]), own_host_problem=error)).cause is cause


def test_disk_is_short_before_the_kubelet_evicts_pods():
    disk = DiskSpace("/var", 100 * GIB, 16 * GIB)
    assert look(WELL, probe(tries(), own(RUNNING, disk=disk))).cause is Cause.DISK_ALMOST_FULL


@pytest.mark.parametrize(
    ("line", "cause"),
    [
        (fatal("wal: file not found"), Cause.DATA_DAMAGED),
        (fatal("walpb: crc mismatch"), Cause.DATA_DAMAGED),
        ("panic: a3 state.commit 912 is out of range [1, 900]", Cause.DATA_DAMAGED),
        (fatal("failed to open database: input/output error"), Cause.FILESYSTEM_ERROR),
        (fatal("open /var/lib/etcd/member/wal: structure needs cleaning"), Cause.FILESYSTEM_ERROR),
        (fatal("failed to open database: cannot allocate memory"), Cause.OUT_OF_MEMORY),
        ("fatal error: runtime: out of memory", Cause.OUT_OF_MEMORY),
        ("panic: runtime error: invalid memory address or nil pointer dereference", Cause.CRASH_LOOP),
    ],
)
def test_crash_is_called_damaged_data_only_by_words_about_its_data(line, cause):
    assert look(DOWN, probe(tries(REFUSED), own(ended(2, line)))).cause is cause


@pytest.mark.parametrize(
    ("written", "started", "process", "cause"),
    [
        (2, 3600, "S", Cause.DEFRAGMENTING),
        (2, 3600, "D", Cause.DEFRAGMENTING),
        (2, 3600, "T", Cause.FROZEN),
        (900, 3600, "S", Cause.HUNG),
        (250, 200, "S", Cause.HUNG),
    ],
)
def test_silent_member_is_defragmenting_only_while_it_writes_the_new_file(written, started, process, cause):
    data = DataDirectoryInfo("/var/lib/etcd", True, defrag_written_at=NOW - written)
    seen = own(replace(RUNNING, process_state=process, started=NOW - started), data=data)
    assert look(view_of(gone(3, Fault.SILENT)), probe(tries(SILENT), seen)).cause is cause


def test_learner_that_never_started_is_one_finding_without_a_vote():
    spare = member(4, name="", client_urls=(), learner=True)
    view = healthy(members=Reading(MemberList(0xC1, (*map(member, (1, 2, 3)), spare), 0xA1), NOW))
    (finding,) = [
        one for one in collect_findings(view, assess_cluster_health(view)) if one.member_id == spare.id
    ]
    assert "does not vote" in finding.summary


@pytest.mark.parametrize(
    ("log", "data", "cause"),
    [
        ("first-wal-file-missing", None, Cause.DATA_DAMAGED),
        ("middle-wal-file-missing", None, Cause.DATA_DAMAGED),
        ("last-wal-file-missing", None, Cause.DATA_DAMAGED),
        ("commit-out-of-range", None, Cause.DATA_DAMAGED),
        ("no-wal-file", DataDirectoryInfo("/var/lib/etcd", True, 92 << 20, 0), Cause.DATA_DAMAGED),
        ("no-wal-file", DataDirectoryInfo("/var/lib/etcd", True, 20480, 0), Cause.DATA_WIPED),
    ],
)
def test_real_last_words_about_the_wal_tell_damage_from_deleted_data(log, data, cause):
    lines = (Path(__file__).parents[3] / f"data/last-words/3.5.1-{log}.log").read_text().splitlines()
    seen = look(DOWN, probe(tries(REFUSED), own(ended(2, *lines), data=data)))
    assert (seen.cause, seen.advice) == (cause, RecommendedAction.REPLACE)


def test_no_renewal_is_advised_when_the_signer_has_expired():
    signer = Certificate("/c/configmaps/etcd-all-bundles/server-ca-bundle.crt", NOW - 3600)
    third = host(3, facts=Reading(replace(host(3).facts.value, certificates=(signer,)), NOW))
    view = view_of(gone(3, Fault.TLS), hosts=(host(1), host(2), third))
    tried = tries(Problem(Fault.TLS, "expired"), certificate=GOOD, verify_code=10, connected=True)
    assert look(view, probe(tried, own(RUNNING))).cause is Cause.TLS
