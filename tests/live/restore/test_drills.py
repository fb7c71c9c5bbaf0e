"""Drills on a real lab: the cause is diagnosed in time, and the goal is reached without losing a key.

The faults and procedures of the drills that are not played here have their own tests.
"""

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from itertools import count
from pathlib import Path

import pytest

from etcdtui.config import clusters
from etcdtui.drill.catalogue import M2, M3, find_drill
from etcdtui.drill.debrief import evaluate_drill
from etcdtui.drill.definitions import Mistake
from etcdtui.drill.observer import ObservedCluster
from etcdtui.drill.pace import DEMO_INTERVALS
from etcdtui.drill.run import DrillSession
from etcdtui.model.cluster.failure_evidence import collect_view_evidence
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.view import ClusterView
from etcdtui.monitoring import Cluster
from etcdtui.procedures.engine.engine import Engine
from etcdtui.procedures.engine.events import Event, StepChanged, UserAnswer
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.engine.procedure import ManualTask, Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.restore.quorum_plan import QuorumRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending, UserChoice
from tests.live.labs import Lab
from tests.live.repair_runs import plan_repair
from tests.live.replacement_runs import choose_answer, plan_on_fresh_data
from tests.support.waiting import PROBE_INTERVAL, WAIT_TIMEOUT, poll_until

pytestmark = pytest.mark.live

MARK_BY_DRILL = {"timeouts": pytest.mark.slowness}


class DrillPlayer:
    """A started drill, and a cluster that monitors its lab as the program would."""

    def __init__(self, session: DrillSession, cluster: Cluster, state: Path) -> None:
        self.session, self.cluster = session, cluster
        self.drill = session.drill
        self.operations = Operations(cluster, state)
        self.journal = Journal(state / "journal")
        self.observed_cluster = ObservedCluster(cluster, session.record_diagnosis)
        self.has_declined_backup = False

    def wait_until(self, condition: Callable[[ClusterView], bool]) -> ClusterView:
        view = self.cluster.wait(condition, WAIT_TIMEOUT)
        assert condition(view), (
            assess_cluster_health(view).summary,
            [r.state for r in assess_cluster_health(view).members],
        )
        return view

    def get_member_id(self, name: str) -> int:
        return next(
            r.member.id for r in assess_cluster_health(self.cluster.view()).members if r.member.name == name
        )

    def wait_for_diagnosis(self, name: str) -> None:
        """Probe the member until the expected cause is diagnosed."""
        self.wait_until(lambda view: any(r.member.name == name for r in assess_cluster_health(view).members))

        def has_expected_cause() -> bool:
            self.observed_cluster.probe_member(self.get_member_id(name), lambda probe: None)
            return self.session.diagnoses[-1].cause in self.drill.causes[name]

        poll_until(has_expected_cause, lambda: (name, self.session.diagnoses[-1]), interval=PROBE_INTERVAL)

    def wait_until_healthy(self, nodes: int) -> None:
        def condition(view: ClusterView) -> bool:
            health = assess_cluster_health(view)
            return health.level is HealthLevel.HEALTHY and health.quorum.voters == nodes

        self.wait_until(condition)

    def replace_members(self, *names: str) -> None:
        """Wait until two sources report the members as down, then run the replacement for the first."""
        ids = [self.get_member_id(name) for name in names]
        self.wait_until(lambda view: all(_is_reported_down(view, member_id) for member_id in ids))
        finished = self.run_procedure(
            plan_on_fresh_data(self.cluster, self.operations, ReplaceRequest(ids[0], ids))
        )
        assert finished.ending is Ending.DONE, finished.message

    def plan_repair(self, name: str) -> Procedure:
        return plan_repair(self.cluster, self.operations, name)

    def run_procedure(self, plan: Procedure) -> Finished:
        """Run the procedure like a user who types the required phrases and does the manual tasks."""
        tries = count(1)

        def answer(event: Event) -> None:
            if not isinstance(event, StepChanged):
                return
            step = plan.get_step(event.step)
            continues_without_answer = (
                isinstance(step.action, ManualTask)
                and step.key != "backup"
                and UserChoice.PROCEED not in event.choices
            )
            if not event.choices or (continues_without_answer and UserChoice.WAIT not in event.choices):
                return
            user_answer = choose_answer(plan, event, next(tries) if UserChoice.RETRY in event.choices else 0)
            if user_answer.choice is UserChoice.NO and plan.kind != "replace":
                user_answer = UserAnswer(UserChoice.PROCEED, (event.gate or step.gate).phrase, event.step)
            if (event.step, user_answer.choice) == ("take", UserChoice.NO):
                self.has_declined_backup = True
            if user_answer.choice is UserChoice.RETRY:
                time.sleep(1)
            engine.answer(user_answer)

        engine = Engine(plan, self.cluster, self.journal, answer, intervals=DEMO_INTERVALS)
        return engine.run()

    def assert_goal_reached(self) -> None:
        """Check the goal as the program's debrief does."""
        facts = self.session.collect_facts()
        debrief = evaluate_drill(self.drill, facts)
        assert debrief.goal_reached, (debrief.outcome, facts)
        # A replacement's backup is declined unless it is required. That must be the only mistake reported.
        expected_mistakes = {Mistake.NO_BACKUP} if self.has_declined_backup else set()
        assert set(debrief.mistakes_made) == expected_mistakes and not debrief.unnecessary_steps, debrief
        assert facts.state.keys is not None and facts.state.keys.is_unchanged


def _is_reported_down(view: ClusterView, target: int) -> bool:
    row = assess_cluster_health(view).find_member(target)
    evidence = collect_view_evidence(view, row.member) if row else ()
    return len({item.source for item in evidence}) >= 2 and all(item.is_down for item in evidence)


@contextmanager
def start_drill(name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[DrillPlayer]:
    drill = find_drill(name)
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    state = tmp_path / "etcdtui"
    with Lab(nodes=drill.node_count, keys=300, pace=0.3) as lab:
        config = clusters.load_config(lab.config).get_cluster(None)
        session = DrillSession(drill, lab, config, state)
        session.prepare(lambda line: None)
        session.start()
        cluster = Cluster(config, state)
        cluster.start()
        try:
            yield DrillPlayer(session, cluster, state)
        finally:
            session.close()
            cluster.close()


def solve_by_hand(*actions: str) -> Callable[[DrillPlayer], None]:
    def solve(player: DrillPlayer) -> None:
        for action in actions:
            player.session.run_manual_action(action)
        player.wait_until_healthy(player.drill.node_count)

    return solve


def solve_by_repair(*names: str) -> Callable[[DrillPlayer], None]:
    """Return a solution that uses only the program, with no manual action."""

    def solve(player: DrillPlayer) -> None:
        for name in names:
            finished = player.run_procedure(player.plan_repair(name))
            assert finished.ending is Ending.DONE, finished.message
        player.wait_until_healthy(player.drill.node_count)
        assert not player.session.collect_facts().manual_actions

    return solve


def solve_by_replacement(player: DrillPlayer) -> None:
    player.replace_members(*sorted(player.drill.lost_members))


def solve_by_repairing_newest_member_first(player: DrillPlayer) -> None:
    assert player.run_procedure(player.plan_repair(M3)).ending is Ending.DONE
    solve_by_hand(f"power-on {M2}")(player)


def solve_from_survivor(player: DrillPlayer) -> None:
    operations = player.operations
    finished = player.run_procedure(operations.plan(QuorumRequest(operations.survey_for_restore())))
    assert finished.ending is Ending.DONE, finished.message


@pytest.mark.parametrize(
    ("name", "solve"),
    [
        pytest.param(name, solve, id=name, marks=MARK_BY_DRILL.get(name, ()))
        for name, solve in {
            "silent-logs": solve_by_repair(M3),
            "timeouts": solve_by_hand(f"fast {M3}"),
            "ssh-is-back": solve_by_replacement,
            "no-writes": solve_by_repairing_newest_member_first,
            "power-cut": solve_from_survivor,
        }.items()
    ],
)
def test_fault_of_a_drill_is_diagnosed_correctly_and_its_solution_passes_the_drill(
    name: str, solve: Callable[[DrillPlayer], None], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with start_drill(name, tmp_path, monkeypatch) as player:
        for member in player.drill.causes:
            player.wait_for_diagnosis(member)
        solve(player)
        player.assert_goal_reached()
