"""Faults are injected into a real cluster, and the diagnosis must name the cause of each."""

from __future__ import annotations

import shutil
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from etcdtui.model.cluster.health import MemberState
from etcdtui.model.cluster.probe import MemberProbeResult
from etcdtui.model.diagnosis.report import (
    Cause,
    Confidence,
    DiagnosisReport,
    LayerStatus,
    RecommendedAction,
    ReplacementScenario,
    diagnose_member,
)
from tests.live.labs import Lab
from tests.live.watched import Seen, Watched, watched
from tests.waiting import GIVE_UP, until

pytestmark = pytest.mark.live

M1, M2, M3 = "masternode1", "masternode2", "masternode3"
OLD = Path("/usr/bin")
# The other faults run with the long tests
MAIN = {"stop", "freeze", "expire-cert", "damage-data"}
# their diagnosis depends on etcd's log
OWN_WORDS = {"expire-peer-cert", "damage-data", "wipe-data"}


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    if not (shutil.which("sshd") or Path("/usr/sbin/sshd").exists()):
        pytest.skip("OpenSSH's sshd is not installed (openssh-server)")
    with Lab(ssh="openssh", keys=100) as running:
        yield running


@pytest.fixture(scope="module")
def old_lab() -> Iterator[Lab]:
    if not (OLD / "etcdctl").exists():
        pytest.skip("Debian's etcd 3.4 is not installed (etcd-server, etcd-client)")
    with Lab(etcd_dir=OLD, ssh="builtin", keys=100) as running:
        yield running


@pytest.fixture
def cluster(lab: Lab, tmp_path: Path) -> Iterator[Watched]:
    with watched(lab, tmp_path) as watch:
        yield watch
        watch.heal()


@pytest.fixture
def old_cluster(old_lab: Lab, tmp_path: Path) -> Iterator[Watched]:
    with watched(old_lab, tmp_path) as watch:
        yield watch
        watch.heal()


def look(cluster: Watched, name: str) -> DiagnosisReport:
    """Probe and diagnose a member. The probe must complete even if something hangs."""
    member_id = cluster.look().member(name).member.id
    heard: list[MemberProbeResult] = []
    probe = cluster.cluster.probe_member(member_id, heard.append)
    assert heard[-1] is probe or heard[-1] == probe
    assert not heard[0].is_complete and probe.is_complete
    return diagnose_member(cluster.cluster.view(), member_id, probe)


def look_until(cluster: Watched, name: str, true: Callable[[DiagnosisReport], bool]) -> DiagnosisReport:
    """Diagnose the member until the report meets the condition, and return that report."""
    return until(lambda: seen if true(seen := look(cluster, name)) else None, lambda: look(cluster, name))


def outcome(seen: DiagnosisReport, layer: str) -> LayerStatus:
    return next(found.status for found in seen.layers if found.name == layer)


def state(*wanted: MemberState) -> Callable[[Seen], bool]:
    return lambda seen: seen.member(M3).state in wanted


def at_once(seen: Seen) -> bool:
    return True


@dataclass(frozen=True)
class Hurt:
    """A fault, the action that undoes it, how it shows in the view, and the expected diagnosis."""

    action: str
    undo: str
    noticed: Callable[[Seen], bool]
    cause: Cause
    advice: RecommendedAction
    words: str
    bad: str  # a layer that shows it
    case: ReplacementScenario = ReplacementScenario.NONE


AWAY = (MemberState.DOWN, MemberState.UNRESPONSIVE)
HURTS = [
    Hurt(
        "stop",
        "start",
        state(*AWAY),
        Cause.PROCESS_EXITED,
        RecommendedAction.RESTART,
        "its kubelet is inactive",
        "Container",
    ),
    Hurt("freeze", "thaw", state(*AWAY), Cause.FROZEN, RecommendedAction.RESTART, "is suspended", "TLS"),
    Hurt(
        "hang-start",
        "start",
        state(*AWAY),
        Cause.HUNG,
        RecommendedAction.RESTART,
        "etcd on masternode3 is stuck starting up",
        "HTTP",
    ),
    Hurt(
        "wrong-cert",
        "right-cert",
        state(MemberState.TLS_ERROR),
        Cause.CERTIFICATE_UNTRUSTED,
        RecommendedAction.REPAIR,
        "is signed by an unknown authority: CN = a-stranger",
        "TLS",
    ),
    Hurt(
        "expire-cert",
        "right-cert",
        state(MemberState.TLS_ERROR),
        Cause.CERTIFICATE_EXPIRED,
        RecommendedAction.REPAIR,
        "masternode3's serving certificate expired 1 h ago",
        "TLS",
    ),
    Hurt(
        "expire-peer-cert",
        "right-cert",
        lambda seen: not seen.member(M3).is_healthy,
        Cause.CERTIFICATE_EXPIRED,
        RecommendedAction.REPAIR,
        "masternode3's peer certificate expired 1 h ago",
        "TLS",
    ),
    Hurt(
        "fill-disk",
        "free-disk",
        at_once,
        Cause.DISK_FULL,
        RecommendedAction.REPAIR,
        "masternode3's etcd disk is full",
        "Disk",
    ),
    Hurt(
        "clock-off", "clock-right", at_once, Cause.CLOCK_SKEW, RecommendedAction.REPAIR, "90 s ahead", "SSH"
    ),
    Hurt(
        "damage-data",
        "repair-data",
        state(*AWAY),
        Cause.DATA_DAMAGED,
        RecommendedAction.REPLACE,
        "database corrupt",
        "Container",
        ReplacementScenario.CRASH_LOOP,
    ),
    Hurt(
        "wipe-data",
        "unwipe-data",
        state(*AWAY),
        Cause.DATA_WIPED,
        RecommendedAction.REPLACE,
        "its data was deleted",
        "Container",
        ReplacementScenario.CRASH_LOOP,
    ),
    Hurt(
        "power-off",
        "power-on",
        lambda seen: state(*AWAY)(seen) and any(h.name == M3 and h.link.problem for h in seen.view.hosts),
        Cause.NODE_DOWN,
        RecommendedAction.WAIT,
        "masternode3's machine is stopped",
        "Node",
    ),
]


@pytest.mark.parametrize(
    "hurt",
    [pytest.param(hurt, marks=() if hurt.action in MAIN else pytest.mark.long) for hurt in HURTS],
    ids=lambda hurt: hurt.action,
)
def test_the_cause_is_named(cluster: Watched, hurt: Hurt) -> None:
    _named(cluster, hurt)


def _named(cluster: Watched, hurt: Hurt) -> None:
    cluster.lab.run_action(hurt.action, M3)
    try:
        cluster.until(hurt.noticed)
        # A layer may answer late, or etcd may start once more before it fails, so the diagnosis is repeated.
        seen = look_until(
            cluster,
            M3,
            lambda told: told.confidence is Confidence.CERTAIN and told.cause is not Cause.STARTING,
        )
        assert (seen.cause, seen.confidence, seen.advice, seen.case) == (
            hurt.cause,
            Confidence.CERTAIN,
            hurt.advice,
            hurt.case,
        ), seen.one_line_text
        assert hurt.words in seen.one_line_text
        assert outcome(seen, hurt.bad) is LayerStatus.BAD
        # While this machine's disk is slow, the other members are rightly diagnosed as slow.
        look_until(cluster, M1, lambda told: told.cause is Cause.HEALTHY)
    finally:
        cluster.lab.run_action(hurt.undo, M3)


def test_all_is_well(cluster: Watched) -> None:
    seen = look_until(cluster, M2, lambda told: told.confidence is Confidence.CERTAIN)
    assert (seen.cause, seen.advice) == (Cause.HEALTHY, RecommendedAction.LEAVE), seen.one_line_text
    assert seen.confidence is Confidence.CERTAIN, seen.layers
    assert {layer.status for layer in seen.layers} == {LayerStatus.OK}, seen.layers


@pytest.mark.long
def test_a_manifest_that_somebody_took_away(cluster: Watched) -> None:
    layout = cluster.cluster.get_layout(M3)
    manifest, aside = (
        layout.resolve(f"{layout.manifests}/etcd-pod.yaml"),
        layout.resolve("/tmp/etcd-pod.yaml"),
    )
    runner = cluster.cluster.runner(M3)
    assert runner.run(("sudo", "-n", "mv", manifest, aside), timeout=GIVE_UP).ok
    try:
        cluster.until(state(*AWAY))
        seen = look(cluster, M3)
        assert (seen.cause, seen.advice) == (Cause.MANIFEST_MISSING, RecommendedAction.REPAIR), (
            seen.one_line_text
        )
        assert "manifest is missing" in seen.one_line_text
    finally:
        assert runner.run(("sudo", "-n", "mv", aside, manifest), timeout=GIVE_UP).ok


def test_a_restart_is_left_alone_until_its_ports_are_free(cluster: Watched) -> None:
    cluster.lab.run_action("slow-start", M3)
    try:
        cluster.until(state(*AWAY))
        seen = look_until(cluster, M3, lambda told: "waiting for its ports" in told.one_line_text)
        assert (seen.cause, seen.advice) == (Cause.STARTING, RecommendedAction.WAIT), seen.one_line_text
        assert "waiting for its ports" in seen.one_line_text
    finally:
        cluster.lab.run_action("quick-start", M3)


@pytest.mark.long
@pytest.mark.slowness
def test_a_member_that_answers_late(cluster: Watched) -> None:
    cluster.lab.run_action("slow", M3)
    cluster.until(state(MemberState.SLOW))
    seen = look(cluster, M3)
    # The kernel does not count its pauses as waiting for a CPU, but on a busy machine it waits as well.
    assert seen.cause in (Cause.SLOW, Cause.SHORT_OF_CPU), seen.one_line_text
    assert seen.advice is RecommendedAction.REPAIR and M3 in seen.one_line_text


@pytest.mark.long
def test_the_api_is_not_needed(cluster: Watched) -> None:
    cluster.lab.run_action("api-down")
    cluster.lab.run_action("freeze", M3)
    cluster.until(state(*AWAY))
    cluster.until(lambda observed: observed.view.api.problem is not None)
    seen = look(cluster, M3)
    assert (seen.cause, seen.confidence) == (Cause.FROZEN, Confidence.CERTAIN), seen.one_line_text
    assert outcome(seen, "Node") is LayerStatus.UNKNOWN


@pytest.mark.long
def test_a_host_whose_ssh_hangs_holds_nothing_up(cluster: Watched) -> None:
    cluster.lab.run_action("freeze-ssh", M2)
    cluster.lab.run_action("stop", M3)
    cluster.until(state(*AWAY))
    seen = look(cluster, M3)
    assert seen.cause is Cause.PROCESS_EXITED, seen.one_line_text


def test_without_a_quorum_the_member_that_lives_is_left_alone(cluster: Watched) -> None:
    for name in (M1, M2):
        cluster.lab.run_action("stop", name)
    cluster.until(lambda observed: observed.member(M3).state is MemberState.NO_LEADER)
    seen = look(cluster, M3)
    assert (seen.cause, seen.advice) == (Cause.NO_QUORUM, RecommendedAction.LEAVE), seen.one_line_text


def test_keys_and_secrets_stay_on_their_hosts(cluster: Watched) -> None:
    look(cluster, M3)
    ran = [record.command for record in cluster.cluster.command_log()]
    assert any("s_client" in command for command in ran)
    member = cluster.look().member(M3).member
    probe = cluster.cluster.probe_member(member.id, lambda probe: None)
    assert "PRIVATE KEY" not in repr(probe) and "Master-Key" not in repr(probe)


@pytest.mark.long
def test_a_machine_that_was_destroyed(tmp_path: Path) -> None:
    with Lab(keys=20) as lab, watched(lab, tmp_path) as cluster:
        lab.run_action("destroy-node", M3)
        cluster.until(state(*AWAY))
        seen = look(cluster, M3)
        assert (seen.cause, seen.advice, seen.case) == (
            Cause.MACHINE_GONE,
            RecommendedAction.REPLACE,
            ReplacementScenario.MACHINE,
        ), seen.one_line_text


@pytest.mark.long
def test_a_machine_whose_address_was_used_again(tmp_path: Path) -> None:
    """The new host is not a node yet, and must not be mistaken for the destroyed node."""
    with Lab(keys=20) as lab, watched(lab, tmp_path) as cluster:
        lab.run_action("machine-api-off")
        lab.run_action("destroy-node", M3)
        lab.run_action("reuse-address", M3)
        lab.run_action("build-node", "masternode7")
        # A login before the lab has noted the new host key is refused, and not tried again for two minutes.
        until(lambda: "masternode7" in lab.config.read_text(), "the lab does not name the new host")
        cluster.cluster.refresh()
        cluster.until(lambda observed: state(*AWAY)(observed) and _answers(observed, M3))
        seen = look(cluster, M3)
        assert (seen.cause, seen.advice, seen.case) == (
            Cause.ADDRESS_REUSED,
            RecommendedAction.REPLACE,
            ReplacementScenario.BARE_METAL,
        ), seen.one_line_text
        assert "another machine has masternode3's address: masternode7" in seen.one_line_text
        assert outcome(seen, "SSH") is LayerStatus.BAD


def _answers(seen: Seen, name: str) -> bool:
    return any(h.name == name and h.link.problem is None and h.facts.problem is None for h in seen.view.hosts)


@pytest.mark.drill
@pytest.mark.parametrize(
    "hurt", [hurt for hurt in HURTS if hurt.action in OWN_WORDS], ids=lambda hurt: hurt.action
)
def test_an_old_etcd_says_it_in_other_words(old_cluster: Watched, hurt: Hurt) -> None:
    _named(old_cluster, hurt)
