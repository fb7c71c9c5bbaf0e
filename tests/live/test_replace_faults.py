"""Faults during a replacement: the API goes down, the leader changes, or the query host is lost."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from etcdtui.etcd.commands import make_move_leader_command
from etcdtui.procedures.engine.events import Output
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending, StepState
from tests.live.lab_monitor import LabMonitor, monitor_lab
from tests.live.labs import Lab
from tests.live.replacement_runs import (
    FAILED_NODE,
    AutoAnsweredRun,
    assert_member_replaced,
    plan_replacement_once_down,
    read_key_revisions,
)
from tests.support.waiting import WAIT_TIMEOUT, poll_until

pytestmark = pytest.mark.live

OUTAGE_SECONDS = 8.0
LONG_OUTAGE_SECONDS = 30.0  # longer than a frozen host is waited for silently


@pytest.fixture
def monitor(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[LabMonitor]:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    with Lab(keys=200, pace=0.3) as lab, monitor_lab(lab, tmp_path) as monitor:
        yield monitor


class TemporaryOutage:
    """An outage that ends by itself after some seconds."""

    def __init__(
        self, start: Callable[[], object], end: Callable[[], object], seconds: float = OUTAGE_SECONDS
    ) -> None:
        self._start, self._end, self._seconds = start, end, seconds
        self._timer: threading.Timer | None = None

    def __call__(self) -> None:
        self._start()
        self._timer = threading.Timer(self._seconds, self._end)
        self._timer.start()

    def wait_until_over(self) -> None:
        assert self._timer is not None, "it never happened"
        self._timer.join()


StepHooks = dict[tuple[str, StepState], Callable[[], object]]


def replace_with_hooks(
    monitor: LabMonitor, state: Path, hooks_or_factory: StepHooks | Callable[[Procedure], StepHooks]
) -> AutoAnsweredRun:
    """Destroy and replace masternode3 while the hooks are called, and check that no key is lost."""
    monitor.wait_until_healthy()
    before = read_key_revisions(monitor)
    target = monitor.observe().member(FAILED_NODE).member.id
    monitor.lab.run_action("destroy-node", FAILED_NODE)
    operations = Operations(monitor.cluster, state)
    plan = plan_replacement_once_down(monitor, operations)
    hooks = hooks_or_factory(plan) if callable(hooks_or_factory) else hooks_or_factory
    run = AutoAnsweredRun(monitor, plan, Journal(state / "journal"), hooks)
    finished = run.run()
    assert finished.ending is Ending.DONE, (finished.message, run.all_messages, run.wait_reasons[-3:])
    assert not run.uncalled_hooks, "a hook was never called"
    for hook in hooks.values():
        if isinstance(hook, TemporaryOutage):
            hook.wait_until_over()
    assert_member_replaced(monitor, operations, target)
    removals = [e for e in Journal(state / "journal").read_run(plan.id).entries if e.kind == "ended"]
    assert [e.facts["status"] for e in removals if e.step == "remove"] == [0]
    assert before <= read_key_revisions(monitor)
    return run


def test_replacement_waits_for_the_api_when_it_goes_down(monitor: LabMonitor, tmp_path: Path) -> None:
    """It goes down before a write and again during a wait. Both steps report what they wait for."""
    writing, watching = (
        TemporaryOutage(lambda: monitor.lab.run_action("api-down"), lambda: monitor.lab.run_action("api-up"))
        for _ in range(2)
    )
    hooks = {("remove", StepState.DONE): writing, ("scale", StepState.VERIFYING): watching}
    run = replace_with_hooks(monitor, tmp_path, hooks)
    lines = [e.text for e in run.events if isinstance(e, Output) and e.step == "old node"]
    assert any("Waiting for the API; no progress is lost." in line for line in lines), lines
    assert any("The API does not answer; waiting for it." in reason for reason in run.wait_reasons)


def test_replacement_completes_despite_leader_changes(monitor: LabMonitor, tmp_path: Path) -> None:
    """It hands over just before the removal, and is killed while the new member catches up."""
    leaders: list[str] = []

    def hand_over() -> None:
        leader, other = find_leader_and_follower(monitor)
        leaders.append(leader)
        member = monitor.observe().member(other).member
        url = monitor.observe().member(leader).member.client_urls[0]
        host, access = monitor.cluster.find_etcdctl(FAILED_NODE)
        result = monitor.cluster.runner(host).run(
            make_move_leader_command(access, member.id, url), timeout=WAIT_TIMEOUT
        )
        assert result.ok, result.stderr_text()
        leaders.append(other)

    def crash_leader() -> None:
        leader, _ = find_leader_and_follower(monitor)
        leaders.append(leader)
        monitor.lab.run_action("crash", leader)

    hooks = {("guard off", StepState.DONE): hand_over, ("scale", StepState.VERIFYING): crash_leader}
    run = replace_with_hooks(monitor, tmp_path, hooks)
    assert len(leaders) == 3 and leaders[0] != leaders[1] and leaders[2] in leaders[:2]
    assert f"No member lists {FAILED_NODE} any more" in run.get_done_message("remove")


def find_leader_and_follower(monitor: LabMonitor) -> tuple[str, str]:
    """Return the names of the leader and of a healthy follower."""

    def find_pair() -> tuple[str, str] | None:
        rows = [row for row in monitor.observe().health.members if row.is_healthy and not row.member.learner]
        leaders = [row.member.name for row in rows if row.role == "leader"]
        others = [row.member.name for row in rows if row.role == "follower"]
        return (leaders[0], others[0]) if leaders and others else None

    pair = poll_until(find_pair, "no member leads")
    assert pair is not None
    return pair


def test_replacement_queries_etcd_from_another_host_when_ssh_to_the_first_is_lost(
    monitor: LabMonitor, tmp_path: Path
) -> None:
    """The host is lost right after the removal."""
    query_hosts: list[str] = []

    def stop_query_host() -> None:
        query_hosts.append(monitor.cluster.view().query_host)
        monitor.lab.run_action("stop-ssh", query_hosts[0])

    def restart_query_host() -> None:
        query_hosts.append(monitor.cluster.view().query_host)
        monitor.lab.run_action("start-ssh", query_hosts[0])
        monitor.cluster.refresh()

    replace_with_hooks(
        monitor,
        tmp_path,
        {("remove", StepState.DONE): stop_query_host, ("report", StepState.DONE): restart_query_host},
    )
    assert query_hosts[0] and query_hosts[1] and query_hosts[0] != query_hosts[1]


@pytest.mark.parametrize(("fault", "heal"), [("stop-ssh", "start-ssh"), ("freeze-ssh", "thaw-ssh")])
def test_member_removal_waits_and_says_why_while_the_host_it_runs_on_is_unreachable(
    monitor: LabMonitor, tmp_path: Path, fault: str, heal: str
) -> None:
    host: list[str] = []

    def make_hooks(plan: Procedure) -> StepHooks:
        host.append(plan.get_step("remove").host)
        return {
            ("guard off", StepState.DONE): TemporaryOutage(
                lambda: monitor.lab.run_action(fault, host[0]),
                lambda: (monitor.lab.run_action(heal, host[0]), monitor.cluster.refresh()),
                LONG_OUTAGE_SECONDS,
            )
        }

    run = replace_with_hooks(monitor, tmp_path, make_hooks)
    assert f"This step runs on {host[0]}, which does not answer" in run.all_messages, run.all_messages
