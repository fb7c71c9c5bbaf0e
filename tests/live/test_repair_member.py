"""Faulty members of a real cluster, each repaired according to its cause without losing a key."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.advice.risks import list_restart_risks
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.diagnosis.report import Cause, DiagnosisReport, diagnose_member
from etcdtui.openshift import quorum_guard
from etcdtui.openshift.api_objects import ETCD_PATH
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.member import leadership
from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending, StepState
from etcdtui.remote import lock
from tests.live.killed_runs import KilledRun
from tests.live.lab_monitor import LabMonitor, monitor_lab
from tests.live.labs import Lab
from tests.live.repair_runs import RepairRun, kill_at_first_command, plan_repair, resume_run
from tests.live.replacement_runs import read_key_revisions
from tests.live.versions import ETCD_DIRECTORIES, VERSIONS
from tests.support.waiting import WAIT_TIMEOUT, poll_until

pytestmark = pytest.mark.live
M2, M3 = "masternode2", "masternode3"
# Each fault and the step that repairs it. In the first two groups etcd is down, and `etcdtui fix --yes`
# works.
DOWN_FAULTS = {"stop": "start", "freeze": "end", "manifest-away": "manifest"}
HANG_FAULTS = {"hang-start": "end"}  # etcd logs after 10 s what it is waiting for
CERTIFICATE_FAULTS = dict.fromkeys(("expire-cert", "expire-peer-cert", "wrong-cert"), "secrets")
INTERACTIVE_FAULTS = {"fill-disk": "remove", "clock-off": "clock", **CERTIFICATE_FAULTS}
KUBELET_FAULTS = {"expire-kubelet-cert": "approve"}
EARLY_WARNINGS = {"crowd-disk": "remove", "stop-chrony": "clock", "aging-cert": "secrets"}  # it still works
CASES = [
    (fault, step)
    for fault, step in (
        DOWN_FAULTS | HANG_FAULTS | INTERACTIVE_FAULTS | EARLY_WARNINGS | KUBELET_FAULTS
    ).items()
]


@pytest.fixture(scope="module", params=VERSIONS)
def lab(request: pytest.FixtureRequest) -> Iterator[Lab]:
    with Lab(etcd_dir=ETCD_DIRECTORIES[request.param], keys=300, pace=0.3) as running:
        yield running


@pytest.fixture
def monitor(lab: Lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[LabMonitor]:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    with monitor_lab(lab, tmp_path) as monitor:
        yield monitor
        for action in ("manifest-back", "clock-right", "start-chrony"):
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
    if fault in DOWN_FAULTS | HANG_FAULTS:
        monitor.wait_until(lambda observed: not observed.member(M3).is_healthy)
    if fault in HANG_FAULTS:
        poll_until(lambda: is_hung_at_startup(diagnose(monitor)), lambda: diagnose(monitor).one_line_text)
    if fault in KUBELET_FAULTS:
        monitor.wait_until(lambda observed: any(finding.key == "csrs" for finding in observed.findings))
    if fault in EARLY_WARNINGS:
        monitor.cluster.refresh()
        monitor.wait_until(
            lambda observed: (
                observed.member(M3).is_healthy
                and any(f.next_step.startswith(f"Press F on {M3}") for f in observed.findings)
            )
        )


@pytest.mark.parametrize(("fault", "step"), CASES)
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


def test_healthy_voter_is_not_restarted_while_another_member_is_down(
    monitor: LabMonitor, tmp_path: Path
) -> None:
    monitor.lab.run_action("stop", M2)
    observed = monitor.wait_until(lambda observed: not observed.member(M2).is_healthy)

    def needs_no_repair() -> bool:
        """On a busy machine it is slow for a while: that is refused, or its leadership is handed over."""
        try:
            plan = Operations(monitor.cluster, tmp_path).plan(RepairRequest(observed.member(M3).member.id))
        except NotAllowed as refusal:
            return refusal.code is Refusal.NOTHING_TO_DO
        assert plan.kind == leadership.KIND
        return False

    poll_until(needs_no_repair, lambda: diagnose(monitor).one_line_text)


def test_repair_is_refused_when_the_member_recovers_after_planning(
    monitor: LabMonitor, tmp_path: Path
) -> None:
    monitor.lab.run_action("freeze", M3)
    observed = monitor.wait_until(lambda observed: not observed.member(M3).is_healthy)
    plan = Operations(monitor.cluster, tmp_path).plan(
        RepairRequest(observed.member(M3).member.id), observed.view
    )
    monitor.lab.run_action("thaw", M3)
    monitor.wait_until(lambda observed: observed.health.level is HealthLevel.HEALTHY)
    messages: list[str] = []

    def is_called_healthy() -> bool:
        """Just after the thaw it may be called slow; the repair is refused then, too."""
        finished = RepairRun(monitor, plan, Journal(tmp_path / f"journal-{len(messages)}")).run()
        assert (finished.ending, finished.code) == (Ending.REFUSED, Refusal.STATE_CHANGED), finished.message
        messages.append(finished.message)
        return "no repair is needed" in finished.message

    poll_until(is_called_healthy, lambda: messages)


@pytest.mark.parametrize("fault", DOWN_FAULTS | HANG_FAULTS)
@pytest.mark.tier("ci")
def test_killed_repair_is_resumed_without_losing_keys(monitor: LabMonitor, fault: str) -> None:
    before = read_key_revisions(monitor)
    inject_fault(monitor, fault)
    kill_at_first_command(monitor.lab, "fix", M3, "--yes")
    assert "was interrupted" in resume_run(monitor.lab)
    monitor.wait_until_healthy()
    assert read_key_revisions(monitor) == before


@pytest.mark.parametrize("fault", ["fill-disk", "clock-off", "expire-cert", "expire-kubelet-cert"])
def test_interactive_repair_killed_at_every_step_still_completes(
    monitor: LabMonitor, tmp_path: Path, fault: str
) -> None:
    """Each process reports the interruption and resumes. A disabled quorum guard is never forgotten."""
    before = read_key_revisions(monitor)
    inject_fault(monitor, fault)
    kill_states = frozenset({StepState.RUNNING.value, StepState.VERIFYING.value})
    killed_run = KilledRun(monitor, tmp_path / "ours", kill_states, repair=True)
    operations = Operations(monitor.cluster, killed_run.state_directory)
    while killed_run.run_until_killed(killed_run.is_new_kill_point):
        if quorum_guard.is_disabled(monitor.cluster.get_api_client().get(ETCD_PATH)):
            assert operations.list_guard_reminders(), killed_run.kill_points
    assert killed_run.ending.startswith(Ending.DONE.value), (killed_run.ending, killed_run.kill_points)
    assert (INTERACTIVE_FAULTS | KUBELET_FAULTS)[fault] in {step for step, _ in killed_run.kill_points}
    assert len(killed_run.resume_messages) == len(killed_run.kill_points)
    assert all(
        "was interrupted" in message and message.endswith(".") for message in killed_run.resume_messages
    ), killed_run.resume_messages
    assert operations.list_guard_reminders() == () and not quorum_guard.is_disabled(
        monitor.cluster.get_api_client().get(ETCD_PATH)
    )
    monitor.wait_until_healthy()
    assert read_key_revisions(monitor) == before


def test_repair_is_refused_while_another_user_holds_the_lock(monitor: LabMonitor) -> None:
    monitor.lab.run_action("freeze", M3)
    monitor.wait_until(lambda observed: not observed.member(M3).is_healthy)
    runner, layout = monitor.cluster.runner(M2), monitor.cluster.get_layout(M2)
    other = lock.LockClaim("replace-of-anna", "anna@desk", "Replace masternode1", "lab")
    assert lock.acquire_lock(runner, layout, other, WAIT_TIMEOUT).result is lock.LockResult.TAKEN
    args = [sys.executable, "-m", "etcdtui", "fix", M3, "--yes", "--config", str(monitor.lab.config)]
    try:
        result = subprocess.run(args, capture_output=True, text=True, timeout=WAIT_TIMEOUT, check=False)
    finally:
        lock.release_lock(runner, layout, other.run, WAIT_TIMEOUT)
    assert result.returncode == 2 and "anna@desk" in result.stdout, result.stdout + result.stderr
    assert not monitor.observe().member(M3).is_healthy


def test_repair_during_a_stuck_update_cannot_be_confirmed_with_the_yes_option(
    lab: Lab, monitor: LabMonitor, tmp_path: Path
) -> None:
    lab.run_action("pool-rollout", M3)
    try:
        lab.run_action("stop", M3)
        monitor.wait_until(
            lambda observed: not observed.member(M3).is_voting and bool(list_restart_risks(observed.view, M3))
        )
        argv = [sys.executable, "-m", "etcdtui", "fix", M3, "--yes", "--config", str(lab.config)]
        result = subprocess.run(argv, capture_output=True, text=True, timeout=WAIT_TIMEOUT, check=False)
        on_screen = f"This needs your decision. Start etcdtui --config {lab.config} and continue there."
        assert result.returncode == 2 and on_screen in result.stdout, result.stdout + result.stderr
        plan = plan_repair(monitor.cluster, Operations(monitor.cluster, tmp_path), M3)
        assert [risk.key for risk in plan.decision.accept] == [Refusal.UPDATE_RUNNING]
        finished = RepairRun(monitor, plan, Journal(tmp_path / "journal")).run()
        assert finished.ending is Ending.DONE, finished.message
    finally:
        lab.run_action("pool-updated")


def test_certificate_renewal_on_the_newest_release_is_refused_during_a_rollout(tmp_path: Path) -> None:
    with Lab(keys=300, pace=0.3, release="newest") as lab, monitor_lab(lab, tmp_path) as monitor:
        operations = Operations(monitor.cluster, tmp_path)
        lab.run_action("expire-cert", M3)
        monitor.wait_until(lambda observed: not observed.member(M3).is_healthy)
        plan = plan_repair(monitor.cluster, operations, M3)
        lab.run_action("progressing")
        finished = RepairRun(monitor, plan, Journal(tmp_path / "refused")).run()
        assert (finished.ending, finished.code) == (Ending.REFUSED, Refusal.ROLLOUT_RUNNING)
        assert not quorum_guard.is_disabled(monitor.cluster.get_api_client().get(ETCD_PATH))
        lab.run_action("settled")
        finished = RepairRun(monitor, plan, Journal(tmp_path / "journal")).run()
        assert finished.ending is Ending.DONE, finished.message
