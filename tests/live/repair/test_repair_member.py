"""Faulty members of a real cluster, each repaired according to its cause without losing a key."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from etcdtui.model.diagnosis.member_rules import diagnose_member
from etcdtui.model.diagnosis.report import Cause, DiagnosisReport
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending
from tests.live.lab_monitor import LabMonitor, monitor_lab
from tests.live.labs import Lab
from tests.live.repair_runs import RepairRun, kill_at_first_command, plan_repair, resume_run
from tests.live.replacement_runs import read_key_revisions
from tests.live.simulated_twin import SimulatedTwin
from tests.sim.faults import inject
from tests.support.waiting import PROBE_INTERVAL, poll_until

pytestmark = pytest.mark.live
M3 = "masternode3"
# Each fault and the step that repairs it. A drill repairs a full disk, and the rig a frozen member and a
# moved manifest.
REPAIR_STEPS = {
    "hang-start": "end",
    "clock-off": "clock",
    "expire-peer-cert": "secrets",
    "stop-chrony": "clock",
    "expire-kubelet-cert": "approve",
}


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    with Lab(keys=300, pace=0.3) as running:
        yield running


@pytest.fixture
def monitor(lab: Lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[LabMonitor]:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    with monitor_lab(lab, tmp_path) as monitor:
        yield monitor
        for action in ("clock-right", "start-chrony"):
            lab.run_action(action, M3)
        monitor.heal()


def diagnose(monitor: LabMonitor) -> DiagnosisReport:
    member = monitor.observe().member(M3).member.id
    probe = monitor.cluster.probe_member(member, lambda update: None)
    return diagnose_member(monitor.cluster.view(), member, probe)


def is_hung_at_startup(report: DiagnosisReport) -> bool:
    """Until etcd logs what it is waiting for, it only seems silent, and a busy host allows no repair for
    that.
    """
    return report.cause is Cause.HUNG and "is stuck starting up" in report.one_line_text


def inject_fault(monitor: LabMonitor, fault: str) -> None:
    """Inject the fault, and wait until it is noticed."""
    monitor.lab.run_action(fault, M3)
    if fault in ("stop", "hang-start"):
        monitor.wait_until(lambda observed: not observed.member(M3).is_healthy)
    if fault == "hang-start":  # etcd logs after 10 s what it is waiting for
        poll_until(
            lambda: is_hung_at_startup(diagnose(monitor)),
            lambda: diagnose(monitor).one_line_text,
            interval=PROBE_INTERVAL,
        )
    if fault == "expire-kubelet-cert":
        monitor.wait_until(lambda observed: any(finding.key == "csrs" for finding in observed.findings))
    if fault == "stop-chrony":  # an early warning: the member still works
        monitor.cluster.refresh()
        monitor.wait_until(
            lambda observed: (
                observed.member(M3).is_healthy
                and any(f.next_step.startswith(f"Press F on {M3}") for f in observed.findings)
            )
        )


@pytest.mark.parametrize(("fault", "step"), REPAIR_STEPS.items())
def test_faulty_member_is_repaired_in_place_without_losing_keys(
    monitor: LabMonitor, tmp_path: Path, fault: str, step: str
) -> None:
    before = read_key_revisions(monitor)
    inject_fault(monitor, fault)
    plan = plan_repair(monitor.cluster, Operations(monitor.cluster, tmp_path), M3)
    run = RepairRun(monitor, plan, Journal(tmp_path / "journal"))
    finished = run.run()
    assert finished.ending is Ending.DONE, finished.message
    assert run.get_done_message(step)
    assert plan.steps[-1].key != "follow" or run.get_done_message("follow").startswith(f"{M3} is healthy")
    monitor.wait_until_healthy()
    monitor.wait_until(
        lambda observed: (
            observed.view.api.value is not None and all(n.ready for n in observed.view.api.value.nodes)
        )
    )
    assert read_key_revisions(monitor) == before


@pytest.mark.tier("ci")
def test_killed_repair_is_resumed_without_losing_keys(monitor, simulate):
    twin = SimulatedTwin(monitor, simulate)
    before = read_key_revisions(monitor)
    inject_fault(monitor, "stop")
    kill_at_first_command(monitor.lab, "fix", M3, "--yes")
    assert "was interrupted" in resume_run(monitor.lab)
    monitor.wait_until_healthy()
    assert read_key_revisions(monitor) == before

    inject(twin.cluster, "stopped", M3)
    twin.etcdtui.complete(twin.etcdtui.plan(RepairRequest(0xA3)))
    twin.assert_same_state()
