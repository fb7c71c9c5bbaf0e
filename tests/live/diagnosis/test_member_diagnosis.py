"""Faults are injected into a real cluster, and the diagnosis must name the cause of each."""

import shutil
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from etcdtui.model.cluster.health import MemberState
from etcdtui.model.cluster.probes.probe import MemberProbeResult
from etcdtui.model.diagnosis.causes import Trait, list_causes
from etcdtui.model.diagnosis.member_rules import diagnose_member
from etcdtui.model.diagnosis.report import (
    Cause,
    Confidence,
    DiagnosisReport,
    LayerStatus,
    RecommendedAction,
)
from tests.live.lab_monitor import LabMonitor, ObservedState, monitor_lab
from tests.live.labs import Lab
from tests.support.waiting import PROBE_INTERVAL, WAIT_TIMEOUT, poll_until

pytestmark = pytest.mark.live

M1, M2, M3 = "masternode1", "masternode2", "masternode3"
ETCD_3_4_DIRECTORY = Path("/usr/bin")
CI_ACTIONS = {"stop", "expire-cert", "damage-data"}
ANSWERED = (LayerStatus.OK, LayerStatus.BAD)
LOG_BASED_ACTIONS = {"expire-peer-cert", "damage-data", "wipe-data"}  # their diagnosis depends on etcd's log


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    if not (shutil.which("sshd") or Path("/usr/sbin/sshd").exists()):
        pytest.skip("OpenSSH's sshd is not installed (openssh-server)")
    with Lab(ssh="openssh", keys=100) as running:
        yield running


@pytest.fixture(scope="module")
def old_lab() -> Iterator[Lab]:
    if not (ETCD_3_4_DIRECTORY / "etcdctl").exists():
        pytest.skip("Debian's etcd 3.4 is not installed (etcd-server, etcd-client)")
    with Lab(etcd_dir=ETCD_3_4_DIRECTORY, ssh="builtin", keys=100) as running:
        yield running


@pytest.fixture
def monitor(lab: Lab, tmp_path: Path) -> Iterator[LabMonitor]:
    with monitor_lab(lab, tmp_path) as monitor:
        yield monitor
        monitor.heal()


@pytest.fixture
def old_monitor(old_lab: Lab, tmp_path: Path) -> Iterator[LabMonitor]:
    with monitor_lab(old_lab, tmp_path) as monitor:
        yield monitor
        monitor.heal()


def diagnose(monitor: LabMonitor, name: str) -> DiagnosisReport:
    """Probe and diagnose a member. The probe must complete even if something hangs."""
    member_id = monitor.observe().member(name).member.id
    updates: list[MemberProbeResult] = []
    probe = monitor.cluster.probe_member(member_id, updates.append)
    assert updates[-1] is probe or updates[-1] == probe
    assert not updates[0].is_complete and probe.is_complete
    return diagnose_member(monitor.cluster.view(), member_id, probe)


def diagnose_until(
    monitor: LabMonitor, name: str, condition: Callable[[DiagnosisReport], bool]
) -> DiagnosisReport:
    """Diagnose the member until the report meets the condition, and return that report."""
    return poll_until(
        lambda: report if condition(report := diagnose(monitor, name)) else None,
        lambda: diagnose(monitor, name),
        interval=PROBE_INTERVAL,
    )


def get_layer_status(report: DiagnosisReport, layer: str) -> LayerStatus:
    return next(candidate.status for candidate in report.layers if candidate.name == layer)


def is_conclusive(report: DiagnosisReport) -> bool:
    """Whether neither a restart nor a busy machine explains the report."""
    return report.confidence is Confidence.CERTAIN and report.cause not in {
        Cause.STARTING,
        *list_causes(Trait.SLOW),
    }


def is_answered(report: DiagnosisReport) -> bool:
    return report.confidence is not Confidence.UNSURE


def match_member_state(*wanted: MemberState) -> Callable[[ObservedState], bool]:
    return lambda observed: observed.member(M3).state in wanted


def is_always_true(observed: ObservedState) -> bool:
    return True


@dataclass(frozen=True)
class FaultCase:
    """A fault, the action that undoes it, how it shows in the view, and the expected diagnosis."""

    action: str
    undo: str
    is_noticed: Callable[[ObservedState], bool]
    cause: Cause
    advice: RecommendedAction
    message: str
    bad_layer: str  # a layer that shows it


DOWN_STATES = (MemberState.DOWN, MemberState.UNRESPONSIVE)
FAULT_CASES = [
    FaultCase(
        "stop",
        "start",
        match_member_state(*DOWN_STATES),
        Cause.PROCESS_EXITED,
        RecommendedAction.RESTART,
        "its kubelet is inactive",
        "Container",
    ),
    FaultCase(
        "freeze",
        "thaw",
        match_member_state(*DOWN_STATES),
        Cause.FROZEN,
        RecommendedAction.RESTART,
        "is suspended",
        "TLS",
    ),
    FaultCase(
        "hang-start",
        "start",
        match_member_state(*DOWN_STATES),
        Cause.HUNG,
        RecommendedAction.RESTART,
        "etcd on masternode3 is stuck starting up",
        "HTTP",
    ),
    FaultCase(
        "wrong-cert",
        "right-cert",
        match_member_state(MemberState.TLS_ERROR),
        Cause.CERTIFICATE_UNTRUSTED,
        RecommendedAction.REPAIR,
        "is signed by an unknown authority: CN = a-stranger",
        "TLS",
    ),
    FaultCase(
        "expire-cert",
        "right-cert",
        match_member_state(MemberState.TLS_ERROR),
        Cause.CERTIFICATE_EXPIRED,
        RecommendedAction.REPAIR,
        "masternode3's serving certificate expired 1 hour ago",
        "TLS",
    ),
    FaultCase(
        "expire-peer-cert",
        "right-cert",
        lambda observed: not observed.member(M3).is_healthy,
        Cause.CERTIFICATE_EXPIRED,
        RecommendedAction.REPAIR,
        "masternode3's peer certificate expired 1 hour ago",
        "TLS",
    ),
    FaultCase(
        "fill-disk",
        "free-disk",
        is_always_true,
        Cause.DISK_FULL,
        RecommendedAction.REPAIR,
        "masternode3's etcd disk is full",
        "Disk",
    ),
    FaultCase(
        "clock-off",
        "clock-right",
        is_always_true,
        Cause.CLOCK_SKEW,
        RecommendedAction.REPAIR,
        "90 seconds ahead",
        "SSH",
    ),
    FaultCase(
        "damage-data",
        "repair-data",
        match_member_state(*DOWN_STATES),
        Cause.DATA_DAMAGED,
        RecommendedAction.REPLACE,
        "database corrupt",
        "Container",
    ),
    FaultCase(
        "wipe-data",
        "unwipe-data",
        match_member_state(*DOWN_STATES),
        Cause.DATA_WIPED,
        RecommendedAction.REPLACE,
        "its data was deleted",
        "Container",
    ),
    FaultCase(
        "power-off",
        "power-on",
        lambda observed: (
            match_member_state(*DOWN_STATES)(observed)
            and any(h.name == M3 and h.link.problem for h in observed.view.hosts)
        ),
        Cause.NODE_DOWN,
        RecommendedAction.WAIT,
        "masternode3's machine is stopped",
        "Node",
    ),
]


@pytest.mark.parametrize(
    "fault",
    [
        pytest.param(fault, marks=pytest.mark.tier("ci") if fault.action in CI_ACTIONS else ())
        for fault in FAULT_CASES
    ],
    ids=lambda fault: fault.action,
)
def test_diagnosis_names_the_cause_of_an_injected_fault(monitor: LabMonitor, fault: FaultCase) -> None:
    _assert_fault_is_diagnosed(monitor, fault)


def _assert_fault_is_diagnosed(monitor: LabMonitor, fault: FaultCase) -> None:
    monitor.lab.run_action(fault.action, M3)
    try:
        monitor.wait_until(fault.is_noticed)
        # A layer may answer late, or etcd may start once more before it fails, so the diagnosis is repeated.
        diagnosis = diagnose_until(
            monitor,
            M3,
            lambda report: is_conclusive(report) and get_layer_status(report, fault.bad_layer) in ANSWERED,
        )
        assert (diagnosis.cause, diagnosis.confidence, diagnosis.advice) == (
            fault.cause,
            Confidence.CERTAIN,
            fault.advice,
        ), diagnosis.one_line_text
        assert fault.message in diagnosis.one_line_text
        assert get_layer_status(diagnosis, fault.bad_layer) is LayerStatus.BAD
        # While this machine's disk is slow, the other members are rightly diagnosed as slow.
        diagnose_until(monitor, M1, lambda report: report.cause is Cause.HEALTHY)
    finally:
        monitor.lab.run_action(fault.undo, M3)


@pytest.mark.tier("ci")
def test_healthy_member_passes_every_check_of_the_diagnosis(monitor: LabMonitor) -> None:
    diagnosis = diagnose_until(
        monitor,
        M2,
        lambda report: is_conclusive(report) and all(layer.status in ANSWERED for layer in report.layers),
    )
    assert (diagnosis.cause, diagnosis.advice) == (Cause.HEALTHY, RecommendedAction.LEAVE), (
        diagnosis.one_line_text
    )
    assert diagnosis.confidence is Confidence.CERTAIN, diagnosis.layers
    assert {layer.status for layer in diagnosis.layers} == {LayerStatus.OK}, diagnosis.layers


def test_moved_manifest_is_diagnosed_as_missing(monitor: LabMonitor) -> None:
    layout = monitor.cluster.get_layout(M3)
    manifest, moved = (
        layout.resolve(f"{layout.manifests}/etcd-pod.yaml"),
        layout.resolve("/tmp/etcd-pod.yaml"),
    )
    runner = monitor.cluster.runner(M3)
    assert runner.run(("sudo", "-n", "mv", manifest, moved), timeout=WAIT_TIMEOUT).ok
    try:
        monitor.wait_until(match_member_state(*DOWN_STATES))
        diagnosis = diagnose_until(monitor, M3, is_answered)
        assert (diagnosis.cause, diagnosis.advice) == (Cause.MANIFEST_MISSING, RecommendedAction.REPAIR), (
            diagnosis.one_line_text
        )
        assert "manifest is missing" in diagnosis.one_line_text
    finally:
        assert runner.run(("sudo", "-n", "mv", moved, manifest), timeout=WAIT_TIMEOUT).ok


def test_member_that_waits_for_its_ports_is_diagnosed_as_starting(monitor: LabMonitor) -> None:
    monitor.lab.run_action("slow-start", M3)
    try:
        monitor.wait_until(match_member_state(*DOWN_STATES))
        diagnosis = diagnose_until(
            monitor, M3, lambda report: "waiting for its ports" in report.one_line_text
        )
        assert (diagnosis.cause, diagnosis.advice) == (Cause.STARTING, RecommendedAction.WAIT), (
            diagnosis.one_line_text
        )
        assert "waiting for its ports" in diagnosis.one_line_text
    finally:
        monitor.lab.run_action("quick-start", M3)


@pytest.mark.slowness
def test_slow_member_is_diagnosed_as_slow_or_short_of_cpu(monitor: LabMonitor) -> None:
    monitor.lab.run_action("slow", M3)
    monitor.wait_until(match_member_state(MemberState.SLOW))
    diagnosis = diagnose(monitor, M3)
    # The kernel does not count its pauses as waiting for a CPU, but on a busy machine it waits as well.
    assert diagnosis.cause in (Cause.SLOW, Cause.SHORT_OF_CPU), diagnosis.one_line_text
    assert diagnosis.advice is RecommendedAction.REPAIR and M3 in diagnosis.one_line_text


def test_frozen_member_is_diagnosed_while_the_api_is_down(monitor: LabMonitor) -> None:
    monitor.lab.run_action("api-down")
    monitor.lab.run_action("freeze", M3)
    monitor.wait_until(match_member_state(*DOWN_STATES))
    monitor.wait_until(lambda observed: observed.view.api.problem is not None)
    diagnosis = diagnose_until(monitor, M3, is_conclusive)
    assert (diagnosis.cause, diagnosis.confidence) == (Cause.FROZEN, Confidence.CERTAIN), (
        diagnosis.one_line_text
    )
    assert get_layer_status(diagnosis, "Node") is LayerStatus.UNKNOWN


def test_diagnosis_completes_while_ssh_hangs_on_another_host(monitor: LabMonitor) -> None:
    monitor.lab.run_action("freeze-ssh", M2)
    monitor.lab.run_action("stop", M3)
    monitor.wait_until(match_member_state(*DOWN_STATES))
    diagnosis = diagnose(monitor, M3)
    assert diagnosis.cause is Cause.PROCESS_EXITED, diagnosis.one_line_text


def test_advice_is_to_leave_the_last_running_member_alone_when_quorum_is_lost(monitor: LabMonitor) -> None:
    for name in (M1, M2):
        monitor.lab.run_action("stop", name)
    monitor.wait_until(lambda observed: observed.member(M3).state is MemberState.NO_LEADER)
    diagnosis = diagnose(monitor, M3)
    assert (diagnosis.cause, diagnosis.advice) == (Cause.NO_QUORUM, RecommendedAction.LEAVE), (
        diagnosis.one_line_text
    )


@pytest.mark.tier("ci")
def test_probe_result_contains_no_private_key_or_tls_secret(monitor: LabMonitor) -> None:
    diagnose(monitor, M3)
    ran = [record.command for record in monitor.cluster.command_log()]
    assert any("s_client" in command for command in ran)
    member = monitor.observe().member(M3).member
    probe = monitor.cluster.probe_member(member.id, lambda probe: None)
    assert "PRIVATE KEY" not in repr(probe) and "Master-Key" not in repr(probe)


def test_destroyed_machine_is_diagnosed_as_gone_and_needs_replacing(tmp_path: Path) -> None:
    with Lab(keys=20) as lab, monitor_lab(lab, tmp_path) as monitor:
        lab.run_action("destroy-node", M3)
        monitor.wait_until(match_member_state(*DOWN_STATES))
        diagnosis = diagnose_until(monitor, M3, is_answered)
        assert (diagnosis.cause, diagnosis.advice) == (
            Cause.MACHINE_GONE,
            RecommendedAction.REPLACE,
        ), diagnosis.one_line_text


@pytest.mark.parametrize(
    "fault",
    [fault for fault in FAULT_CASES if fault.action in LOG_BASED_ACTIONS],
    ids=lambda fault: fault.action,
)
def test_log_based_causes_are_also_diagnosed_on_etcd_3_4(old_monitor: LabMonitor, fault: FaultCase) -> None:
    _assert_fault_is_diagnosed(old_monitor, fault)
