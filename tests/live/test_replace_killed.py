"""The process of a replacement is killed with SIGKILL at every step, and the next process resumes it."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.openshift import quorum_guard
from etcdtui.openshift.api_objects import ETCD_PATH
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.replace import guard_reminder
from etcdtui.procedures.replace.guard_reminder import GuardRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending
from tests.live.killed_runs import FINISHED_STATES, STARTED_STATES, KilledRun
from tests.live.lab_client import MACHINES, LabClient
from tests.live.lab_monitor import LabMonitor, monitor_lab
from tests.live.labs import Lab
from tests.live.replacement_runs import (
    FAILED_NODE,
    AutoAnsweredRun,
    assert_member_replaced,
    is_reported_down,
    plan_replacement,
    read_key_revisions,
)
from tests.support.waiting import WAIT_TIMEOUT

pytestmark = pytest.mark.live

ETCD_3_4_DIRECTORY = Path("/usr/bin")
MAX_KILLS = 90  # more than there are kill points


@pytest.fixture
def monitor(
    request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[LabMonitor]:
    directory: Path | None = getattr(request, "param", None)
    if directory is not None and not (directory / "etcdctl").exists():
        pytest.skip("Debian's etcd 3.4 is not installed (etcd-server, etcd-client)")
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    with Lab(keys=200, pace=0.3, etcd_dir=directory) as lab, monitor_lab(lab, tmp_path / "watch") as monitor:
        yield monitor


def is_quorum_guard_off(monitor: LabMonitor) -> bool:
    return quorum_guard.is_disabled(LabClient(monitor.lab).get(ETCD_PATH))


@pytest.mark.parametrize("monitor", [None, ETCD_3_4_DIRECTORY], indirect=True, ids=["etcd 3.5", "etcd 3.4"])
@pytest.mark.parametrize("fault", ["destroy-node", "damage-data"])
@pytest.mark.parametrize("kill_states", [STARTED_STATES, FINISHED_STATES], ids=["started", "finished"])
def test_replacement_killed_at_every_step_completes_and_removes_the_member_once(
    monitor: LabMonitor, tmp_path: Path, fault: str, kill_states: frozenset[str]
) -> None:
    monitor.wait_until_healthy()
    before = read_key_revisions(monitor)
    ids = {row.member.name: row.member.id for row in monitor.observe().health.members}
    monitor.lab.run_action(fault, FAILED_NODE)
    monitor.wait_until(lambda observed: is_reported_down(monitor, ids[FAILED_NODE]))
    killed_run = KilledRun(monitor, tmp_path / "ours", kill_states)
    kills = 0
    while killed_run.run_until_killed(killed_run.is_new_kill_point):
        kills += 1
        assert kills < MAX_KILLS, killed_run.kill_points
        assert killed_run.run.is_resumable
        if is_quorum_guard_off(monitor):
            assert guard_reminder.find_guard_reminders([killed_run.run]), "the disabled guard was forgotten"
    assert killed_run.ending.startswith(Ending.DONE.value), (killed_run.ending, killed_run.kill_points[-3:])
    assert killed_run.ending.endswith("3/3 members healthy, tolerates 1 failure.")

    run, steps = killed_run.run, {step for step, _ in killed_run.kill_points}
    reached = {e.step for e in run.entries if e.kind == "state" and e.get_text("state") in kill_states}
    assert steps == reached and "remove" in steps, "it was killed at every step"
    assert kill_states != FINISHED_STATES or steps == {step.key for step in run.steps}, "every step ends"
    assert len(killed_run.resume_messages) == kills and all(
        "was interrupted" in message for message in killed_run.resume_messages
    )
    assert run.ending is Ending.DONE
    removals = [e for e in run.entries if e.kind == "ended" and e.step == "remove"]
    assert [e.facts.get("status") for e in removals] in ([0], []), "removed once, possibly unrecorded"
    commands = {" ".join(e.facts["argv"]) for e in run.entries if e.kind == "command" and e.step == "remove"}
    assert all(argv.endswith(f"member remove {ids[FAILED_NODE]:x}") for argv in commands)

    assert_member_replaced(monitor, Operations(monitor.cluster, killed_run.state_directory), ids[FAILED_NODE])
    now = {row.member.id for row in monitor.observe().health.members}
    assert now > {ids["masternode1"], ids["masternode2"]} and ids[FAILED_NODE] not in now
    client = LabClient(monitor.lab)
    assert not is_quorum_guard_off(monitor) and len(client.get(MACHINES)["items"]) == 3
    assert not list_locked_hosts(monitor), "no lock is left on any host"
    assert before <= read_key_revisions(monitor)


def list_locked_hosts(monitor: LabMonitor) -> list[str]:
    hosts = []
    for host in monitor.cluster.view().hosts:
        if host.link.problem is not None:
            continue
        layout = monitor.cluster.get_layout(host.name)
        result = monitor.cluster.runner(host.name).run(
            ("test", "-e", f"{layout.resolve(layout.jobs)}/lock"), timeout=WAIT_TIMEOUT
        )
        hosts += [host.name] if result.ok else []
    return hosts


def test_lock_of_a_killed_replacement_blocks_others_until_the_replacement_is_abandoned(
    monitor: LabMonitor, tmp_path: Path
) -> None:
    """The run is killed with the quorum guard off. Abandoning it keeps the reminder to enable the guard."""
    monitor.wait_until_healthy()
    target = monitor.observe().member(FAILED_NODE).member.id
    monitor.lab.run_action("destroy-node", FAILED_NODE)
    killed_run = KilledRun(monitor, tmp_path / "ours")
    assert killed_run.run_until_killed(lambda step, state: (step, state) == ("guard off", "done"))
    assert sorted(list_locked_hosts(monitor)) == ["masternode1", "masternode2"]

    second = Operations(monitor.cluster, tmp_path / "second")
    plan = plan_replacement(monitor, second, target)
    finished = AutoAnsweredRun(monitor, plan, Journal(tmp_path / "second" / "journal")).run()
    assert finished.ending is not Ending.DONE
    assert "“Replace masternode3 in lab” on lab" in finished.message
    assert "Two procedures at once can break quorum" in finished.message
    assert any(row.member.id == target for row in monitor.observe().health.members), "nothing was removed"

    operations = Operations(monitor.cluster, killed_run.state_directory)
    (interruption,) = operations.list_interrupted_runs(query_hosts=False)
    with pytest.raises(NotAllowed, match="Give a reason"):
        operations.abandon(interruption, " ")
    (reminder,) = operations.list_guard_reminders()
    operations.abandon(interruption, "it comes back by itself")
    monitor.wait_until(lambda observed: not list_locked_hosts(monitor))
    assert operations.list_guard_reminders() == (reminder,), "abandoning must keep the reminder"
    guard_run = AutoAnsweredRun(
        monitor, operations.plan(GuardRequest(reminder)), Journal(killed_run.state_directory / "journal")
    )
    assert guard_run.run().ending is Ending.DONE and guard_run.get_done_message("guard on")
    assert not is_quorum_guard_off(monitor) and operations.list_guard_reminders() == ()
