"""Why a member is bad: each cause from what is seen, in the words of the sentence."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdtui.etcd.log_signatures import recognise
from etcdtui.model.cluster.health import judge
from etcdtui.model.cluster.measurements.latency import LatencySeries
from etcdtui.model.cluster.platform import Certificate, DiskSpace, NodeFacts, TimeSource
from etcdtui.model.cluster.probe import (
    ContainerSeen,
    DataSeen,
    HostSeen,
    MachineSeen,
    Page,
    Port,
    Probe,
    Shown,
    Startup,
    Try,
)
from etcdtui.model.cluster.reach import Reach
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import REPAIRED_HERE, TREATMENTS
from etcdtui.model.diagnosis.report import (
    Advice,
    Case,
    Cause,
    Examination,
    Outcome,
    Sure,
    clock_trouble,
    examine,
    settled,
)
from etcdtui.model.findings.all_rules import find
from etcdtui.model.members import MemberList
from etcdtui.model.problems import Fault, Problem
from etcdtui.model.readings import Reading
from etcdtui.procedures.backup.choose_host import member_on
from etcdtui.procedures.restore.survey_data import member_of
from etcdtui.ui.members.diagnosis_text import verdict
from etcdtui.way_on import WayKind
from tests.views import NAMES, NOW, api, endpoint, flushing, gone, healthy, host, leaderless, member, status

GIB = 1024**3
M3 = "masternode3"
REFUSED = Problem(Fault.REFUSED, "nothing listens there")
SILENT = Problem(Fault.SILENT, "it accepts the connection, but not TLS within 3 s")
GOOD = Shown("CN = it", "CN = signer", NOW - 9e6, NOW + 9e6, ("192.168.50.12",))


def tries(problem: Problem | None = None, hosts: tuple[str, ...] = NAMES, **changes: Any) -> tuple[Try, ...]:
    """Both ports, from these hosts."""
    made: dict[str, Any] = {"problem": problem, "connected": problem is None}
    if problem is None:
        made |= {
            "certificate": GOOD,
            "verified": 0,
            "verdict": "ok",
            "health": Page(200, '{"health":"true"}'),
        }
    made |= changes
    peer = {**made, "health": None}
    return tuple(
        Try(name, port, f"192.168.50.12:{number}", **(made if port is Port.CLIENT else peer))
        for name in hosts
        for port, number in ((Port.CLIENT, 2379), (Port.PEER, 2380))
    )


def own(container: ContainerSeen | None = None, **changes: Any) -> HostSeen:
    base = HostSeen(
        name=M3,
        hostname=M3,
        clock_offset=0.01,
        manifest=True,
        manifest_path="/etc/kubernetes/manifests/etcd-pod.yaml",
        runtime=True,
        containers=(container,) if container else (),
        data=DataSeen("/var/lib/etcd", True, 92 << 20, 5),
        disk=DiskSpace("/var", 100 * GIB, 50 * GIB, 1_000_000),
    )
    return replace(base, **changes)


def fatal(error: str) -> str:
    return f'{{"level":"fatal","ts":"2026-09-21T14:13:20.000Z","msg":"it failed","error":"{error}"}}'


RUNNING = ContainerSeen("c0ffee", "running", 0, None, NOW - 3600, process="S")


def ended(code: int, *lines: str, attempt: int = 6) -> ContainerSeen:
    return ContainerSeen(
        "c0ffee",
        "exited",
        attempt,
        code,
        NOW - 20,
        last_lines=lines,
        signatures=recognise(lines, running=False),
    )


def probe(tried: tuple[Try, ...] = (), seen: HostSeen | None = None, **changes: Any) -> Probe:
    return replace(Probe(began=NOW, tries=tried, own=seen, took=0.5), **changes)


def view_of(third: Any, **changes: Any) -> ClusterView:
    return healthy(endpoints=(endpoint(1), endpoint(2), third), **changes)


DOWN = view_of(gone(3))
WELL = healthy()


def look(view: ClusterView, what: Probe) -> Examination:
    return examine(view, 0xA3, what)


def outcome(seen: Examination, layer: str) -> Outcome:
    return next(found.outcome for found in seen.layers if found.name == layer)


def test_a_member_that_is_well() -> None:
    seen = look(WELL, probe(tries(), own(RUNNING)))
    assert (seen.cause, seen.sure, seen.advice) == (Cause.NOTHING, Sure.CERTAIN, Advice.LEAVE)
    assert not seen.ails and seen.sentence == "masternode3 is healthy. No action needed."
    assert {found.outcome for found in seen.layers} == {Outcome.OK}
    assert [found.name for found in seen.layers] == [
        "Address", "TCP", "TLS", "HTTP", "Raft", "Disk", "Container", "Node", "SSH",
    ]  # fmt: skip


def test_a_process_that_ended() -> None:
    seen = look(DOWN, probe(tries(REFUSED), own(ended(143))))
    assert (seen.cause, seen.advice, seen.case) == (Cause.PROCESS_ENDED, Advice.RESTART, Case.NONE)
    assert seen.what == "etcd on masternode3 stopped (exit code 143)"
    assert (seen.command, seen.host) == ("sudo systemctl restart kubelet", "masternode3")
    assert outcome(seen, "TCP") is Outcome.BAD and outcome(seen, "Container") is Outcome.BAD


def test_a_manifest_that_was_taken_away() -> None:
    seen = look(DOWN, probe(tries(REFUSED), own(None, manifest=False)))
    assert seen.cause is Cause.MANIFEST_AWAY and "manifest is missing" in seen.sentence
    assert (seen.sure, seen.advice) == (Sure.CERTAIN, Advice.REPAIR)


def test_a_manifest_that_was_taken_away_while_etcd_still_ends() -> None:
    """It closes its ports first: for a while its container runs, young or old, and nobody answers there."""
    for started in (NOW - 9, NOW - 3600):
        seen = look(DOWN, probe(tries(REFUSED), own(replace(RUNNING, started=started), manifest=False)))
        assert (seen.cause, seen.sure, seen.advice) == (Cause.MANIFEST_AWAY, Sure.LIKELY, Advice.REPAIR)
        assert "is stopping" in seen.sentence and "its container still runs" in seen.because
    unruled = look(healthy(), probe(tries(), own(RUNNING, manifest=False)))
    assert unruled.cause is Cause.NOTHING, unruled.sentence


def test_a_frozen_process() -> None:
    stopped = own(replace(RUNNING, process="T"))
    seen = look(view_of(gone(3, Fault.SILENT)), probe(tries(SILENT, connected=True), stopped))
    assert (seen.cause, seen.sure, seen.advice) == (Cause.FROZEN, Sure.CERTAIN, Advice.RESTART)
    assert outcome(seen, "TCP") is Outcome.OK and outcome(seen, "TLS") is Outcome.BAD


def test_a_process_that_hangs_without_being_stopped() -> None:
    seen = look(view_of(gone(3, Fault.SILENT)), probe(tries(SILENT, connected=True), own(RUNNING)))
    assert seen.cause is Cause.HUNG and seen.advice is Advice.RESTART


def test_without_a_quorum_one_that_says_nothing_may_only_wait_for_the_others() -> None:
    """etcd that starts without a quorum takes connections and answers nobody."""
    view = healthy(endpoints=(gone(1), gone(2), gone(3, Fault.SILENT)))
    seen = look(view, probe(tries(SILENT, connected=True), own(RUNNING)))
    assert (seen.cause, seen.sure, seen.advice) == (Cause.NO_QUORUM, Sure.LIKELY, Advice.LEAVE)
    assert "waits for the other members" in seen.sentence and "Start the other members first" in seen.sentence
    busy = own(RUNNING, load=9.0)
    assert look(view, probe(tries(SILENT, connected=True), busy)).cause is Cause.NO_QUORUM, "it explains more"


def test_beside_others_that_answer_it_may_hang_too() -> None:
    view = healthy(endpoints=(gone(1), leaderless(2), gone(3, Fault.SILENT)))
    seen = look(view, probe(tries(SILENT, connected=True), own(RUNNING)))
    assert (seen.cause, seen.sure) == (Cause.HUNG, Sure.UNSURE)
    assert "waits for the others" in seen.sentence and "Start the other members first" in seen.step


@pytest.mark.parametrize(
    ("code", "verdict", "cause", "words"),
    [
        (10, "certificate has expired", Cause.EXPIRED, "of masternode3 expired 1 h ago"),
        (9, "certificate is not yet valid", Cause.NOT_YET_VALID, "not valid yet"),
        (20, "unable to get local issuer certificate", Cause.UNTRUSTED, "unknown authority: CN = a-stranger"),
        (64, "IP address mismatch", Cause.MISNAMED, "is for 10.9.9.9, not for 192.168.50.12"),
    ],
)
def test_certificates(code: int, verdict: str, cause: Cause, words: str) -> None:
    shown = Shown("CN = it", "CN = a-stranger", NOW - 9e6, NOW - 3600, ("10.9.9.9",))
    bad = Problem(Fault.TLS, f"its certificate is invalid: {verdict}")
    tried = tries(bad, certificate=shown, verified=code, verdict=verdict, connected=True)
    good_peer = tuple(t for t in tries() if t.port is Port.PEER)
    clients = tuple(t for t in tried if t.port is Port.CLIENT)
    seen = look(view_of(gone(3, Fault.TLS)), probe((*clients, *good_peer), own(RUNNING)))
    assert (seen.cause, seen.sure, seen.advice) == (cause, Sure.CERTAIN, Advice.REPAIR)
    assert words in seen.sentence and "likely still votes" in " ".join(seen.because)
    assert outcome(seen, "TLS") is Outcome.BAD
    some_find_it_good = (*clients[:1], *(t for t in tries() if t.host != "masternode1"), *good_peer[:1])
    assert look(view_of(gone(3, Fault.TLS)), probe(some_find_it_good)).sure is Sure.UNSURE


@pytest.mark.parametrize(
    ("line", "cause", "advice"),
    [
        ("panic: tocommit(10) is out of range [lastIndex(0)]. Was it lost?", Cause.WIPED, Advice.REPLACE),
        (fatal("member 5e6b has already been bootstrapped"), Cause.WIPED, Advice.REPLACE),
        (fatal("the member has been permanently removed from the cluster"), Cause.REMOVED, Advice.REPLACE),
        ("panic: assertion failed: Page expected to be: 5, but it is 0", Cause.DAMAGED, Advice.REPLACE),
        (fatal("failed to recover v3 backend from snapshot"), Cause.DAMAGED, Advice.REPLACE),
        (fatal("walpb: crc mismatch"), Cause.DAMAGED, Advice.REPLACE),
        (fatal("write /var/lib/etcd/x: no space left on device"), Cause.DISK_FULL, Advice.REPAIR),
        (fatal("listen tcp 10.0.0.3:2380: bind: address already in use"), Cause.PORT_TAKEN, Advice.REPAIR),
        (fatal("listen tcp: bind: cannot assign requested address"), Cause.ADDRESS_AWAY, Advice.REPAIR),
        (fatal("open /etc/kubernetes/a.crt: no such file or directory"), Cause.FILES, Advice.REPAIR),
        (fatal("error validating peerURLs: member count is unequal"), Cause.MISCONFIGURED, Advice.REPAIR),
    ],
)
def test_a_crash_loop_is_named_by_its_last_words(line: str, cause: Cause, advice: Advice) -> None:
    seen = look(DOWN, probe(tries(REFUSED), own(ended(2, "something before", line))))
    assert (seen.cause, seen.sure, seen.advice) == (cause, Sure.CERTAIN, advice)
    assert seen.what.startswith("etcd on masternode3 crash-loops: ")
    if advice is Advice.REPLACE:
        assert seen.case is Case.CRASH_LOOP


def test_a_crash_loop_nobody_knows() -> None:
    seen = look(DOWN, probe(tries(REFUSED), own(ended(1, "a line nobody has ever seen"))))
    assert (seen.cause, seen.sure, seen.case) == (Cause.CRASH_LOOP, Sure.LIKELY, Case.CRASH_LOOP)
    assert any("a line nobody has ever seen" in why for why in seen.because)


AWAY = Problem(Fault.SILENT, "no connection within 3 s")
NO_SSH = host(3, link=Reading(0.001, NOW - 400, Problem(Fault.SILENT, "no answer"), NOW - 400))


def away(view_since: float = 400.0, **changes: Any) -> tuple[ClusterView, Probe]:
    dead = gone(3, Fault.SILENT)
    dead = replace(dead, status=replace(dead.status, since=NOW - view_since))
    view = view_of(dead, hosts=(host(1), host(2), NO_SSH), **changes)
    return view, probe(tries(AWAY, hosts=NAMES[:2]), None, own_problem=Problem(Fault.SILENT, "no answer"))


def nodes(third: NodeFacts | None) -> Any:
    known = tuple(NodeFacts(name, "192.168.50.1", True) for name in NAMES[:2])
    return api(nodes=(*known, third) if third else known)


@pytest.mark.parametrize(
    ("fault", "cause"), [(Fault.SILENT, Cause.NODE_DOWN), (Fault.REFUSED, Cause.PROCESS_ENDED)]
)
def test_a_machine_that_was_off_before_anybody_looked(fault: Fault, cause: Cause) -> None:
    """SSH fails, and the API reaches no kubelet: that is what the host's problem says then."""
    deaf = Problem(Fault.KUBELET, "The API does not reach its kubelet.")
    view = view_of(
        gone(3, fault),
        hosts=(host(1), host(2), host(3, reach=Reach.API, link=Reading(None, None, deaf, NOW - 9))),
        api=nodes(NodeFacts(M3, "192.168.50.12", False, "unreachable")),
    )
    machine = MachineSeen("lab-master-2", "Running", "stopped")
    asked = probe(tries(Problem(fault, "no connection"), hosts=NAMES[:2]), own_problem=deaf)
    seen = look(view, replace(asked, machine=machine))
    assert seen.cause is cause, seen.sentence
    if cause is Cause.NODE_DOWN:
        assert "is stopped" in seen.sentence and "Start its machine" in seen.step
        assert "masternode3 is not reachable through the API" in seen.because


def test_a_machine_that_is_gone() -> None:
    view, asked = away(api=nodes(None))
    seen = look(view, asked)
    assert (seen.cause, seen.sure, seen.advice, seen.case) == (
        Cause.MACHINE_GONE, Sure.CERTAIN, Advice.REPLACE, Case.MACHINE,
    )  # fmt: skip
    assert "its node is deleted" in seen.sentence and outcome(seen, "Node") is Outcome.BAD
    metal = MachineSeen("master-3", "Provisioned", bare_metal=True)
    assert look(view, replace(asked, machine=metal)).case is Case.BARE_METAL
    # The Machine says so before the node is deleted.
    ready = nodes(NodeFacts(M3, "192.168.50.12", True))
    ended_machine = MachineSeen("lab-master-2", "Failed", "terminated", "Can't find created instance.")
    view, asked = away(10.0, api=ready)
    seen = look(view, replace(asked, machine=ended_machine))
    assert (seen.cause, seen.sure, seen.advice) == (Cause.MACHINE_GONE, Sure.CERTAIN, Advice.REPLACE)
    assert any("terminated" in why for why in seen.because)


def test_a_look_that_the_loss_of_power_ended_is_no_sign_of_life() -> None:
    view, asked = away()
    cut = Problem(Fault.NO_TOOLS, "the state of etcd cannot be read")
    assert look(view, replace(asked, own_problem=cut)).cause is Cause.NODE_DOWN


@pytest.mark.parametrize("bare_metal", [True, False])
def test_that_no_machine_stands_for_a_node_is_not_what_proves_it_down(bare_metal: bool) -> None:
    view, asked = away(10.0, api=nodes(NodeFacts(M3, "192.168.50.12", False, "unreachable")))
    seen = look(view, replace(asked, machine=MachineSeen("", bare_metal=bare_metal)))
    assert seen.cause is Cause.NODE_DOWN and seen.because[0].startswith("SSH to ")
    assert "the Machine API has no machine for it" in seen.because and "Machine API" not in seen.sentence


def test_a_machine_that_is_switched_off_is_to_be_switched_on() -> None:
    view, asked = away(10.0, api=nodes(NodeFacts(M3, "192.168.50.12", True)))
    seen = look(view, replace(asked, machine=MachineSeen("lab-master-2", "Running", "stopped")))
    assert (seen.cause, seen.sure, seen.advice) == (Cause.NODE_DOWN, Sure.CERTAIN, Advice.WAIT)
    assert "machine of masternode3 is stopped" in seen.sentence and "Start its machine" in seen.sentence


def test_without_a_quorum_nobody_is_told_to_replace_a_member() -> None:
    view, asked = away(10.0, api=nodes(NodeFacts(M3, "192.168.50.12", True)))
    view = replace(view, endpoints=(gone(1), leaderless(2), gone(3, Fault.SILENT)))
    for machine, cause in (
        (MachineSeen("lab-master-2", "Running", "stopped"), Cause.NODE_DOWN),
        (MachineSeen("lab-master-2", "Failed", "terminated"), Cause.MACHINE_GONE),
    ):
        seen = look(view, replace(asked, machine=machine))
        assert seen.cause is cause and seen.step.endswith("R") and "Replace it" not in seen.step


def test_a_node_that_is_down_is_first_waited_for() -> None:
    not_ready = NodeFacts(M3, "192.168.50.12", False, "Kubelet stopped posting node status")
    view, asked = away(api=nodes(not_ready))
    seen = look(view, asked)
    assert (seen.cause, seen.sure, seen.advice) == (Cause.NODE_DOWN, Sure.CERTAIN, Advice.REPLACE)
    view, asked = away(60.0, api=nodes(not_ready))
    assert look(view, asked).advice is Advice.WAIT and "rebooting" in look(view, asked).sentence


def test_a_node_down_with_the_api_down_is_only_likely() -> None:
    silent_api = Reading(None, None, Problem(Fault.REFUSED, "The API refuses."), NOW - 100)
    view, asked = away(api=silent_api)
    seen = look(view, asked)
    assert (seen.cause, seen.sure) == (Cause.NODE_DOWN, Sure.LIKELY)
    assert outcome(seen, "Node") is Outcome.UNKNOWN


def test_a_node_called_ready_that_nobody_reaches_is_waited_for() -> None:
    view, asked = away(api=nodes(NodeFacts(M3, "192.168.50.12", True)))
    seen = look(view, asked)
    assert (seen.cause, seen.sure) == (Cause.NODE_DOWN, Sure.LIKELY)
    assert "still reports the node Ready" in " ".join(seen.because)


def test_without_a_quorum_the_members_that_live_are_not_to_be_touched() -> None:
    view = healthy(endpoints=(gone(1), gone(2), leaderless(3)), speaking=M3, voices=1)
    view = replace(view, hosts=tuple(host(n) for n in (1, 2, 3)))
    seen = look(view, probe(tries(hosts=(M3,)), own(RUNNING)))
    assert (seen.cause, seen.advice) == (Cause.NO_QUORUM, Advice.LEAVE)
    assert "masternode1 is down" in " ".join(seen.because)


def test_an_address_that_is_somebody_elses_now() -> None:
    told = status(3, member_id=0xBAD, cluster_id=0xBAD)
    stranger = endpoint(3, member_id=None, status=Reading(told, NOW - 0.5))
    seen = look(view_of(stranger), probe(tries(), own(RUNNING)))
    assert seen.cause is Cause.IMPOSTOR and "another etcd" in seen.sentence
    assert seen.advice is Advice.REPAIR, "a member at whose address something answers is not removed"


def test_an_address_that_another_machine_has_now() -> None:
    """What lies and runs there is not the member's: no word of a manifest that was taken away."""
    there = own(None, hostname="worker7.example.com", manifest=False, data=DataSeen("/var/lib/etcd"))
    nodes = tuple(NodeFacts(n, "192.168.50.12", n != M3) for n in NAMES)
    view = replace(view_of(gone(3)), api=api(nodes=nodes))
    seen = look(view, probe(tries(REFUSED), there))
    assert (seen.cause, seen.sure, seen.advice) == (Cause.IMPOSTOR, Sure.CERTAIN, Advice.REPLACE)
    assert "another machine has masternode3's address: worker7.example.com" in seen.sentence
    assert outcome(seen, "SSH") is Outcome.BAD


def test_a_machine_may_be_called_otherwise_than_its_member() -> None:
    """Where that is so for the others, too, its name says nothing."""
    facts = host(1).facts.value
    assert facts is not None
    named = tuple(
        host(n, facts=Reading(replace(facts, hostname=f"ip-10-0-0-{n}"), NOW - 3)) for n in (1, 2, 3)
    )
    view = replace(view_of(gone(3)), hosts=named)
    seen = look(view, probe(tries(REFUSED), own(None, hostname="ip-10-0-0-3", manifest=False)))
    assert seen.cause is Cause.MANIFEST_AWAY
    dotted = own(None, hostname=f"{M3}.example.com", manifest=False)
    assert look(view_of(gone(3)), probe(tries(REFUSED), dotted)).cause is Cause.MANIFEST_AWAY


def test_a_full_disk_is_named_though_etcd_answers() -> None:
    full = DiskSpace("/var", 100 * GIB, 0, 1_000_000)
    seen = look(WELL, probe(tries(), own(RUNNING, disk=full)))
    assert seen.cause is Cause.DISK_FULL and "etcd disk of masternode3 is full" in seen.sentence
    assert outcome(seen, "Disk") is Outcome.BAD
    no_inodes = DiskSpace("/var", 100 * GIB, 50 * GIB, 0)
    assert look(WELL, probe(tries(), own(RUNNING, disk=no_inodes))).cause is Cause.DISK_FULL


def test_a_slow_disk() -> None:
    slow = flushing(3, 0.812)
    seen = look(view_of(slow), probe(tries(), own(RUNNING)))
    assert seen.cause is Cause.SLOW_DISK and "slow disk" in seen.sentence and "812" in seen.sentence


def test_slow_flushes_of_a_process_that_is_late_without_its_disk_do_not_blame_the_disk() -> None:
    late = LatencySeries((0.2,) * 6)
    seen = look(view_of(flushing(3, 0.812, serializable=late, diskless=late)), probe(tries(), own(RUNNING)))
    assert (seen.cause, seen.sure, outcome(seen, "Disk")) == (Cause.SLOW, Sure.LIKELY, Outcome.OK)


@pytest.mark.parametrize(("answered", "cause"), [(-1.0, Cause.FROZEN), (1.0, Cause.SLOW)])
def test_stopped_process_is_not_suspended_if_it_answered_during_the_probe(
    answered: float, cause: Cause
) -> None:
    seen = probe((), own(replace(RUNNING, process="T")))
    silent = Reading(status(3), seen.began + answered).failed(Problem(Fault.SILENT, "late"), NOW)
    late = endpoint(3, status=silent, diskless=LatencySeries((0.3,) * 6))
    assert look(view_of(late), seen).cause is cause


def test_some_slow_flushes_among_quick_ones_leave_the_cause_open() -> None:
    seen = look(view_of(flushing(3, 0.812, median=0.002)), probe(tries(), own(RUNNING)))
    assert (seen.cause, seen.sure) == (Cause.SLOW, Sure.UNSURE)


@pytest.mark.parametrize(("stalls", "cause"), [(1, Cause.CUT_OFF), (5, Cause.SLOW_DISK)])
def test_member_without_quorum_is_not_cut_off_if_its_log_repeats_slow_flushes(
    stalls: int, cause: Cause
) -> None:
    logged = recognise(['{"level":"warn","msg":"slow fdatasync","took":"1.2s"}'] * stalls, running=True)
    late = endpoint(3, reads=Reading(problem=Problem(Fault.NO_QUORUM_READ, "late")))
    assert look(view_of(late), probe(tries(), own(replace(RUNNING, signatures=logged)))).cause is cause


@pytest.mark.parametrize(
    ("alarm", "cause", "sure"),
    [
        ("memberID:163 alarm:CORRUPT ", Cause.DIVERGED, Sure.CERTAIN),
        ("memberID:161 alarm:CORRUPT ", Cause.NOTHING, Sure.CERTAIN),
        ("alarm:CORRUPT ", Cause.DIVERGED, Sure.UNSURE),
    ],
)
def test_only_the_member_that_an_alarm_names_holds_different_data(
    alarm: str, cause: Cause, sure: Sure
) -> None:
    """Every member tells of the alarm: a healthy one must not be replaced for it."""
    view = view_of(endpoint(3, status=Reading(status(3, errors=(alarm,)), NOW)))
    seen = look(view, probe(tries(), own(RUNNING)))
    assert (seen.cause, seen.sure) == (cause, sure)


def test_a_clock_that_is_off_only_where_the_others_agree() -> None:
    seen = look(WELL, probe(tries(), own(RUNNING, clock_offset=-90.0)))
    assert seen.cause is Cause.CLOCK and "90 s behind" in seen.sentence
    facts = [host(n).facts.value for n in (1, 2, 3)]
    ours = tuple(
        host(n, facts=Reading(replace(f, clock_offset=-90.0), NOW - 3)) for n, f in enumerate(facts, 1) if f
    )
    assert look(healthy(hosts=ours), probe(tries(), own(RUNNING, clock_offset=-90.0))).cause is Cause.NOTHING


def test_a_clock_is_not_called_right_because_something_else_explains_more() -> None:
    late = probe(tries(REFUSED), own(ended(143), clock_offset=-90.0))
    assert look(DOWN, late).cause is Cause.PROCESS_ENDED
    assert clock_trouble(DOWN, 0xA3, late) == "Clock of masternode3's host is 90 s behind"
    assert not clock_trouble(DOWN, 0xA3, probe(tries(REFUSED), own(ended(143))))


def test_a_disk_of_unknown_size_is_not_called_full() -> None:
    nothing = own(RUNNING, disk=DiskSpace("/var", 0, 0))
    assert look(WELL, probe(tries(), nothing)).cause is Cause.NOTHING


def test_what_will_fail_soon_is_the_cause_of_a_healthy_member_alone() -> None:
    facts = host(3).facts.value
    assert facts is not None
    ends = replace(facts, certificates=(Certificate("/x/etcd-peer-masternode3.crt", NOW + 86400 * 5),))
    hosts = (host(1), host(2), host(3, facts=Reading(ends, NOW - 3)))
    seen = look(healthy(hosts=hosts), probe(tries(), own(RUNNING)))
    assert seen.cause is Cause.EXPIRES and seen.what == "a certificate of masternode3 expires in 5 d"
    assert seen.command == "oc delete secret -n openshift-etcd etcd-peer-masternode3"
    assert look(view_of(gone(3), hosts=hosts), probe(tries(REFUSED), own(RUNNING))).cause is not Cause.EXPIRES
    tight = DiskSpace("/var", 100 * GIB, 6 * GIB, 1_000_000)
    assert look(WELL, probe(tries(), own(RUNNING, disk=tight))).cause is Cause.DISK_FILLS
    assert look(WELL, probe(tries(), own(RUNNING, time_source=TimeSource()))).cause is Cause.CLOCK_ALONE


def test_a_clock_that_is_right_is_not_said_to_be_behind_by_nothing() -> None:
    seen = look(WELL, probe(tries(), own(RUNNING, clock_offset=-0.03)))
    assert next(layer.sentence for layer in seen.layers if "clock" in layer.sentence).endswith("clock +0.0 s")


def test_a_way_that_is_cut_for_some() -> None:
    mixed = (*tries(hosts=(M3,)), *tries(AWAY, hosts=NAMES[:2]))
    seen = look(view_of(gone(3, Fault.SILENT)), probe(mixed, own(RUNNING)))
    assert seen.cause is Cause.NETWORK and "is not reachable from" in seen.sentence


def test_a_member_that_never_started_and_one_that_is_not_listed() -> None:
    members = MemberList(0xC1, (member(1), member(2), member(3, name="", client_urls=())), 0xA1)
    view = healthy(members=Reading(members, NOW - 1), endpoints=(endpoint(1), endpoint(2)))
    assert look(view, probe()).cause is Cause.UNSTARTED
    assert examine(view, 0xBEEF, probe()).cause is Cause.GONE


def test_nothing_could_be_asked() -> None:
    dead = gone(3, Fault.NOT_ASKED, "no host")
    seen = look(view_of(dead), probe(unasked=(("masternode1", SILENT),)))
    assert (seen.cause, seen.sure, seen.advice) == (Cause.UNASKED, Sure.UNSURE, Advice.LEAVE)
    assert outcome(seen, "TCP") is Outcome.NOT_ASKED


def test_nothing_is_certain_while_something_is_awaited() -> None:
    half = probe(tries(REFUSED), own(ended(143)), pending=("masternode2",), took=None)
    seen = look(DOWN, half)
    assert seen.sure is Sure.LIKELY and not seen.complete


PROBLEMS = st.sampled_from(
    [None, REFUSED, SILENT, AWAY, Problem(Fault.TLS, "x"), Problem(Fault.NOT_ASKED, "y")]
)
CONTAINERS = st.sampled_from([None, RUNNING, replace(RUNNING, process="T"), ended(2), ended(0), ended(137)])
THIRDS = st.sampled_from([endpoint(3), gone(3), gone(3, Fault.SILENT), gone(3, Fault.TLS), leaderless(3)])


@given(THIRDS, st.lists(PROBLEMS, max_size=3), CONTAINERS, st.booleans(), st.booleans())
def test_whatever_is_seen_one_sentence_says_it(
    third: Any, problems: list[Problem | None], container: ContainerSeen | None, looked: bool, manifest: bool
) -> None:
    tried = tuple(
        t for name, problem in zip(NAMES, problems, strict=False) for t in tries(problem, hosts=(name,))
    )
    seen = look(view_of(third), probe(tried, own(container, manifest=manifest) if looked else None))
    assert "\n" not in seen.sentence and seen.what and seen.step
    assert "{" not in seen.command and len(seen.what) <= 76, "a line at 80 columns"
    assert len(seen.step) <= 74
    if seen.advice is Advice.REPLACE:  # never one that answers, nor what can be mended
        assert not third.status.current(NOW, 3.5) and seen.case is not Case.NONE
        assert seen.sure is not Sure.UNSURE
    if any(p is None for p in problems):
        assert seen.cause not in (Cause.MACHINE_GONE, Cause.NODE_DOWN, Cause.UNASKED)


def test_every_cause_has_its_treatment() -> None:
    assert set(TREATMENTS) == set(Cause)
    for treatment in TREATMENTS.values():
        assert (treatment.case is not Case.NONE) <= (treatment.advice in (Advice.REPLACE, Advice.REPAIR))


def test_another_machine_at_its_address() -> None:
    other = Problem(Fault.OTHER_HOST, "192.168.50.12 shows another SSH host key than the known one")
    not_ready = NodeFacts(M3, "192.168.50.12", False, "unreachable")
    view, asked = away(api=nodes(not_ready))
    hosts = tuple(replace(h, link=replace(h.link, problem=other)) if h.name == M3 else h for h in view.hosts)
    asked = replace(asked, tries=tries(REFUSED, hosts=NAMES[:2]), own_problem=other)
    seen = look(replace(view, hosts=hosts), asked)
    assert (seen.cause, seen.advice, seen.sure) == (Cause.IMPOSTOR, Advice.REPLACE, Sure.CERTAIN), (
        seen.sentence
    )
    assert "another machine has masternode3's address" in seen.sentence


def test_a_host_that_was_only_too_slow_to_be_looked_at_is_not_called_away() -> None:
    slow = Problem(Fault.SILENT, "no answer within 4.6 s")
    asked = probe(tries(REFUSED), None, own_problem=slow)
    fresh = replace(view_of(gone(3)), now=NOW + 10)
    hosts = tuple(replace(h, link=Reading(0.001, NOW + 9)) if h.name == M3 else h for h in fresh.hosts)
    assert look(replace(fresh, hosts=hosts), asked).cause is Cause.PROCESS_ENDED
    silent = tuple(replace(h, link=Reading(0.001, NOW - 60)) if h.name == M3 else h for h in fresh.hosts)
    assert look(replace(fresh, hosts=silent), asked).cause is Cause.NODE_DOWN


def test_of_a_clock_that_could_not_be_read_nobody_says_for_certain_that_nothing_is_wrong() -> None:
    seen = look(WELL, probe(tries(), own(RUNNING, clock_offset=None)))
    assert (seen.cause, seen.sure) == (Cause.NOTHING, Sure.LIKELY)
    assert "its clock could not be read" in seen.sentence


# What the container says before etcd itself runs.

GONE = 'member "https://192.168.50.12:2380" dataDir has been destroyed and must be removed from the cluster'
UNLISTED = (
    'member "https://192.168.50.12:2380" not found in member list but dataDir exists, check operator logs '
    "for possible scaling problems"
)


def started(seconds: float, startup: Startup = Startup.OVER, **changes: Any) -> ContainerSeen:
    return replace(RUNNING, started=NOW - seconds, startup=startup, **changes)


def test_an_etcd_that_has_not_opened_its_ports_has_its_time_without_a_quorum_too() -> None:
    """All control plane nodes were switched on together."""
    view = healthy(endpoints=(gone(1), gone(2), gone(3)), api=Reading())
    seen = look(view, probe(tries(REFUSED), own(started(100))))
    assert (seen.cause, seen.advice) == (Cause.STARTING, Advice.WAIT)


@pytest.mark.parametrize("startup", [Startup.MEMBERS, Startup.PORTS, Startup.DATABASE])
def test_a_container_that_starts_is_left_alone(startup: Startup) -> None:
    """Who ends it begins its wait again, and so for ever."""
    seen = look(DOWN, probe(tries(REFUSED), own(started(100, startup))))
    assert (seen.cause, seen.advice, seen.sure) == (Cause.STARTING, Advice.WAIT, Sure.CERTAIN), seen.sentence
    assert startup.value in seen.sentence and "crictl stop" not in seen.sentence


def test_a_silent_start_is_left_to_the_kubelet() -> None:
    assert look(DOWN, probe(tries(REFUSED), own(started(150)))).advice is Advice.WAIT
    assert look(DOWN, probe(tries(REFUSED), own(started(250)))).advice is Advice.RESTART


def test_ports_that_never_become_free_are_somebody_elses() -> None:
    long = look(DOWN, probe(tries(REFUSED), own(started(200, Startup.PORTS))))
    before = replace(started(230, Startup.PORTS), state="exited", exit_code=137)
    again = look(DOWN, probe(tries(REFUSED), own(containers=(started(20, Startup.PORTS), before))))
    for seen in (long, again):
        assert (seen.cause, seen.advice) == (Cause.PORT_TAKEN, Advice.REPAIR) and "ss -tanp" in seen.command
    stopped = replace(started(60, Startup.PORTS), state="exited", exit_code=137)
    by_hand = look(DOWN, probe(tries(REFUSED), own(containers=(started(20, Startup.PORTS), stopped))))
    assert by_hand.cause is Cause.STARTING, "somebody ended the one before: the wait began again"


def test_a_start_that_hangs_is_ended_once() -> None:
    """Another process in its container has locked the database; if it is still locked then, that one is
    elsewhere."""
    slow = look(DOWN, probe(tries(SILENT, connected=True), own(started(100, Startup.DATABASE))))
    assert (slow.cause, slow.advice) == (Cause.STARTING, Advice.WAIT), slow.sentence
    busy = own(started(600, Startup.DATABASE), load=9.0)
    stuck = look(DOWN, probe(tries(SILENT, connected=True), busy))
    assert (stuck.cause, stuck.sure, stuck.advice) == (Cause.HUNG, Sure.CERTAIN, Advice.RESTART)
    assert "hangs in its start" in stuck.sentence and "crictl stop" in stuck.command
    before = replace(started(620, Startup.DATABASE), state="exited", exit_code=137)
    again = look(DOWN, probe(tries(SILENT), own(containers=(started(20, Startup.DATABASE), before))))
    assert (again.cause, again.advice) == (Cause.LOCKED, Advice.REPAIR) and "lslocks" in again.command


def test_the_query_for_the_members_ends_by_itself() -> None:
    before = replace(started(400, Startup.MEMBERS), state="exited", exit_code=1)
    repeated = own(containers=(started(20, Startup.MEMBERS), before))
    assert look(DOWN, probe(tries(REFUSED), repeated)).cause is Cause.STARTING


def test_a_start_that_finds_its_data_gone() -> None:
    seen = look(DOWN, probe(tries(REFUSED), own(ended(1, GONE))))
    assert (seen.cause, seen.advice, seen.case) == (Cause.WIPED, Advice.REPLACE, Case.CRASH_LOOP)
    assert "its data was deleted" in seen.sentence


def test_a_start_that_is_not_in_the_list_waits_for_the_operator() -> None:
    container = started(9, Startup.MEMBERS, signatures=recognise((UNLISTED,), running=True))
    for seen in (container, replace(container, state="exited", exit_code=1)):
        told = look(DOWN, probe(tries(REFUSED), own(seen)))
        assert (told.cause, told.advice) == (Cause.UNLISTED, Advice.WAIT), told.sentence


def test_a_panic_is_told_by_its_message() -> None:
    seen = look(DOWN, probe(tries(REFUSED), own(ended(2, "panic: failed to nodeToMember", "exit status 2"))))
    assert "its log: panic: failed to nodeToMember" in seen.because


def test_an_overloaded_host_is_not_told_to_restart_etcd() -> None:
    busy = own(RUNNING, load=9.0)
    seen = look(view_of(gone(3, Fault.SILENT)), probe(tries(SILENT, connected=True), busy))
    assert (seen.cause, seen.advice) == (Cause.BUSY, Advice.WAIT), seen.sentence


def test_a_host_that_takes_connections_is_not_down() -> None:
    """Nothing on it answers, SSH neither: a machine that is overloaded, not one to be replaced."""
    late = Problem(Fault.SILENT, "no session within 8 s")
    view = view_of(
        gone(3, Fault.SILENT), hosts=(host(1), host(2), host(3, link=Reading(0.001, NOW - 60, late)))
    )
    seen = look(view, probe(tries(SILENT, connected=True), own_problem=late))
    assert (seen.cause, seen.advice) == (Cause.BUSY, Advice.WAIT), seen.sentence
    off = look(view, probe(tries(SILENT), own_problem=late))
    assert off.cause is Cause.NODE_DOWN, off.sentence


@pytest.mark.parametrize(
    ("view", "came"),
    [
        (DOWN, Probe(began=NOW)),
        (DOWN, probe(tries(REFUSED))),
        (view_of(gone(3, Fault.SILENT)), probe(tries(SILENT, connected=True), own(RUNNING))),
        (view_of(gone(3, Fault.SILENT)), probe(tries(SILENT))),
    ],
)
def test_silence_is_no_verdict_while_somebody_is_asked(view: ClusterView, came: Probe) -> None:
    came = replace(came, took=None, pending=("masternode2",))
    assert look(view, came).cause is Cause.ASKING and not settled(view, 0xA3, came)
    assert look(view, replace(came, took=20.0, pending=())).cause is not Cause.ASKING


def test_healthy_member_is_not_settled_before_its_host_answers() -> None:
    came = probe(tries(), took=None, pending=("its host",))
    assert not settled(WELL, 0xA3, came)
    assert settled(WELL, 0xA3, replace(came, own=own(RUNNING)))


# Members of one name.

FORMER = member(9, name=M3)  # 192.168.50.18; the living one has 192.168.50.12


def namesakes(*endpoints: Any, address: str = "192.168.50.12") -> ClusterView:
    nodes = tuple(NodeFacts(name, address if name == M3 else "10.0.0.1", True) for name in NAMES)
    members = MemberList(0xC1, (member(1), member(2), FORMER, member(3)), 0xA1)
    return healthy(members=Reading(members, NOW - 1), endpoints=endpoints, api=api(nodes=nodes))


ONE_DEAD = namesakes(endpoint(1), endpoint(2), endpoint(3), gone(9))


def test_a_former_member_of_a_rebuilt_host_is_removed_and_its_host_left_alone() -> None:
    seen = examine(ONE_DEAD, FORMER.id, probe(tries(REFUSED)))
    assert (seen.cause, seen.advice) == (Cause.FORMER, Advice.REMOVE), seen.sentence
    assert "etcdctl member remove a9" in seen.sentence and "192.168.50.18" in seen.sentence
    assert "crictl" not in seen.sentence and "kubelet" not in seen.sentence
    living = examine(ONE_DEAD, 0xA3, probe(tries(), own(RUNNING)))
    assert living.cause is Cause.NOTHING and "192.168.50.12" in living.sentence


def test_the_host_is_the_living_members_also_where_addresses_do_not_tell() -> None:
    view = namesakes(endpoint(1), endpoint(2), endpoint(3), gone(9), address="")
    rows = {row.member.id: row for row in judge(view).members}
    assert rows[0xA3].host is not None and rows[0xA3].pod is not None
    assert rows[FORMER.id].host is None and rows[FORMER.id].pod is None


def test_what_runs_on_a_host_is_the_living_member() -> None:
    third = next(h for h in ONE_DEAD.hosts if h.name == M3)
    on_host, of_host = member_on(ONE_DEAD, third), member_of(ONE_DEAD, third)
    assert on_host is not None and on_host.member.id == 0xA3, "backups are taken from there"
    assert of_host is not None and of_host.id == 0xA3, "a restore looks at its data"


def test_while_neither_answers_nobody_is_removed() -> None:
    known = namesakes(endpoint(1), endpoint(2), gone(3), gone(9))
    never = replace(gone(3).status, value=None)
    unknown = namesakes(
        endpoint(1), endpoint(2), replace(gone(3), status=never), replace(gone(9), status=never), address=""
    )
    for view in (known, unknown):
        for one in (0xA3, FORMER.id):
            assert examine(view, one, probe(tries(REFUSED))).advice is not Advice.REMOVE
    assert (
        "Remove neither before one of them answers" in examine(unknown, 0xA3, probe(tries(REFUSED))).sentence
    )


def test_a_former_member_is_told_with_its_address_once_while_its_heir_restarts() -> None:
    view = namesakes(endpoint(1), endpoint(2), gone(3), gone(9))
    heir = replace(RUNNING, peer_url="https://192.168.50.12:2380")
    seen = examine(view, FORMER.id, probe(tries(REFUSED), own(heir)))
    assert seen.advice is Advice.REMOVE and seen.what.startswith("masternode3 (192.168.50.18) is a former ")


def test_what_nobody_could_try_is_not_removed() -> None:
    assert examine(ONE_DEAD, FORMER.id, probe()).advice is Advice.LEAVE
    assert examine(ONE_DEAD, FORMER.id, probe(tries(SILENT, hosts=NAMES[:1]))).advice is Advice.REMOVE


def test_without_a_quorum_the_others_come_first() -> None:
    view = namesakes(leaderless(1), leaderless(2), endpoint(3), gone(9))
    assert "Start the other members first" in examine(view, FORMER.id, probe(tries(REFUSED))).sentence


def test_a_container_of_another_member_is_never_to_be_ended() -> None:
    """The host was rebuilt at another address, and its new etcd is not in the list yet."""
    other = replace(RUNNING, peer_url="https://192.168.50.99:2380", process="T")
    seen = look(DOWN, probe(tries(REFUSED), own(other)))
    assert (seen.cause, seen.advice) == (Cause.FORMER, Advice.REMOVE), seen.sentence
    assert "192.168.50.99" in " ".join(seen.because) and "etcdctl member remove a3" in seen.sentence
    assert "another member" in next(found.sentence for found in seen.layers if found.name == "Container")


def test_a_member_that_is_listed_by_its_host_name_is_itself() -> None:
    """Clusters that began with 4.3 have such members; their etcd starts with an address."""
    third = member(3, peer_urls=("https://etcd-2.ocp.lab:2380",))
    members = Reading(MemberList(0xC1, (member(1), member(2), third), 0xA1), NOW - 1)
    frozen = own(replace(RUNNING, process="T", peer_url="https://192.168.50.12:2380"))
    seen = look(replace(DOWN, members=members), probe(tries(SILENT), frozen))
    assert seen.cause is Cause.FROZEN, seen.sentence


def test_a_finding_tells_them_apart() -> None:
    found = find(replace(ONE_DEAD, probes={FORMER.id: probe(tries(REFUSED))}), judge(ONE_DEAD))
    dead = next(f for f in found if f.key == "member-a9")
    assert dead.cause is Cause.FORMER and "masternode3 (192.168.50.18)" in dead.sentence
    assert dead.way is not None and (dead.way.kind, dead.way.member_id) == (WayKind.REPLACE, 0xA9)


def test_http_that_has_a_port_of_its_own_is_no_fault() -> None:
    """As from OpenShift 4.23 on: the client port ends the connection at the first line of HTTP."""
    closed = Problem(Fault.DROPPED, "it closes the connection without an answer")
    silent = probe(tries(closed, connected=True, certificate=GOOD, verified=0, verdict="ok"), own(RUNNING))
    seen = examine(healthy(), member(3).id, silent)
    http = next(layer for layer in seen.layers if layer.name == "HTTP")
    assert (http.outcome, http.sentence) == (Outcome.UNKNOWN, "no /health on this port")
    assert seen.cause is Cause.NOTHING


def test_the_causes_that_are_repaired_here_have_a_repair() -> None:
    from etcdtui.procedures.repair.member_plan import REPAIRS

    assert {*REPAIRS, Cause.QUOTA} == REPAIRED_HERE


def test_a_likely_cause_is_called_likely() -> None:
    seen = Examination("m3", (), Cause.NODE_DOWN, Sure.LIKELY, "m3 is down", Advice.LEAVE)
    assert "  likely" in repr(verdict(seen, None, False)[-1])


@pytest.mark.parametrize("port", [SILENT, REFUSED], ids=["silent", "refused"])
@pytest.mark.parametrize("fault", [Fault.SILENT, Fault.REFUSED, Fault.UNREACHABLE, Fault.DROPPED])
def test_error_of_the_api_is_shown_and_is_no_evidence_about_host_or_network(fault, port):
    error = Problem(fault, "The API failed")
    third = host(3, reach=Reach.API, link=Reading().failed(error, NOW))
    view = view_of(gone(3, port.fault), hosts=(host(1), host(2), third))
    seen = look(view, probe(tries(port, NAMES[:2], connected=port is SILENT), own_problem=error))
    assert (seen.cause, seen.because[0]) == (Cause.UNKNOWN, error.message)


@pytest.mark.parametrize(("ready", "cause"), [(True, Cause.MANIFEST_AWAY), (False, Cause.UNKNOWN)])
def test_missing_pod_points_to_the_manifest_only_on_a_ready_node(ready, cause):
    error = Problem(Fault.NO_POD, "No pod.")
    hosts = (host(1), host(2), host(3, reach=Reach.API, link=Reading().failed(error, NOW)))
    view = view_of(gone(3), hosts=hosts, api=api(pods=(), nodes=(NodeFacts(M3, "192.168.50.12", ready),)))
    assert look(view, probe(tries(REFUSED, NAMES[:2]), own_problem=error)).cause is cause


def test_disk_is_short_before_the_kubelet_evicts_pods():
    disk = DiskSpace("/var", 100 * GIB, 16 * GIB)
    assert look(WELL, probe(tries(), own(RUNNING, disk=disk))).cause is Cause.DISK_FILLS


@pytest.mark.parametrize(
    ("line", "cause"),
    [
        (fatal("wal: file not found"), Cause.DAMAGED),
        (fatal("walpb: crc mismatch"), Cause.DAMAGED),
        ("panic: a3 state.commit 912 is out of range [1, 900]", Cause.DAMAGED),
        (fatal("failed to open database: input/output error"), Cause.FILESYSTEM),
        (fatal("open /var/lib/etcd/member/wal: structure needs cleaning"), Cause.FILESYSTEM),
        (fatal("failed to open database: cannot allocate memory"), Cause.MEMORY),
        ("fatal error: runtime: out of memory", Cause.MEMORY),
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
    data = DataSeen("/var/lib/etcd", True, rewritten=NOW - written)
    seen = own(replace(RUNNING, process=process, started=NOW - started), data=data)
    assert look(view_of(gone(3, Fault.SILENT)), probe(tries(SILENT), seen)).cause is cause


def test_learner_that_never_started_is_one_finding_without_a_vote():
    spare = member(4, name="", client_urls=(), learner=True)
    view = healthy(members=Reading(MemberList(0xC1, (*map(member, (1, 2, 3)), spare), 0xA1), NOW))
    (finding,) = [one for one in find(view, judge(view)) if one.member_id == spare.id]
    assert "does not vote" in finding.sentence


@pytest.mark.parametrize(
    ("log", "data", "cause"),
    [
        ("first-wal-file-missing", None, Cause.DAMAGED),
        ("middle-wal-file-missing", None, Cause.DAMAGED),
        ("last-wal-file-missing", None, Cause.DAMAGED),
        ("commit-out-of-range", None, Cause.DAMAGED),
        ("no-wal-file", DataSeen("/var/lib/etcd", True, 92 << 20, 0), Cause.DAMAGED),
        ("no-wal-file", DataSeen("/var/lib/etcd", True, 20480, 0), Cause.WIPED),
    ],
)
def test_real_last_words_about_the_wal_tell_damage_from_deleted_data(log, data, cause):
    lines = (Path(__file__).parents[3] / f"data/last-words/3.5.1-{log}.log").read_text().splitlines()
    seen = look(DOWN, probe(tries(REFUSED), own(ended(2, *lines), data=data)))
    assert (seen.cause, seen.advice) == (cause, Advice.REPLACE)


def test_no_renewal_is_advised_when_the_signer_has_expired():
    signer = Certificate("/c/configmaps/etcd-all-bundles/server-ca-bundle.crt", NOW - 3600)
    third = host(3, facts=Reading(replace(host(3).facts.value, certificates=(signer,)), NOW))
    view = view_of(gone(3, Fault.TLS), hosts=(host(1), host(2), third))
    tried = tries(Problem(Fault.TLS, "expired"), certificate=GOOD, verified=10, connected=True)
    assert look(view, probe(tried, own(RUNNING))).cause is Cause.TLS
