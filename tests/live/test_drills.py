"""Every drill on a real lab: its cause is diagnosed in time, and its goal is reached without losing a key."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from itertools import count
from pathlib import Path

import pytest

from etcdtui.config import clusters
from etcdtui.drill.catalogue import DRILLS, M1, M2, M3, find_drill
from etcdtui.drill.debrief import evaluate_drill
from etcdtui.drill.definitions import Drill, Mistake
from etcdtui.drill.observer import ObservedCluster
from etcdtui.drill.run import DrillSession
from etcdtui.errors import NotAllowed
from etcdtui.model.advice.member_removal import assess_member_removal
from etcdtui.model.cluster.health import HealthLevel, assess_cluster_health
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.monitoring import Cluster
from etcdtui.procedures.engine.engine import Engine
from etcdtui.procedures.engine.events import Event, Finished, StepChanged, UserAnswer
from etcdtui.procedures.engine.procedure import ManualTask, Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.replace.failure_evidence import collect_view_evidence
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.restore.plan import RestoreRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending, UserChoice
from tests.live.guiding import plan_on_fresh_data, willing
from tests.live.labs import Lab
from tests.live.repairing import repair_of
from tests.waiting import GIVE_UP, until

pytestmark = pytest.mark.live

OLD = Path("/usr/bin")
FOLDERS = pytest.mark.parametrize("etcd_dir", [None, OLD], ids=["etcd 3.5", "etcd 3.4"])


class Played:
    """A started drill, and a cluster that monitors its lab as the program would."""

    def __init__(self, scene: DrillSession, cluster: Cluster, state: Path) -> None:
        self.scene, self.cluster = scene, cluster
        self.drill = scene.drill
        self.operations = Operations(cluster, state)
        self.journal = Journal(state / "journal")
        self.witness = ObservedCluster(cluster, scene.record_diagnosis)

    def until(self, true: Callable[[ClusterView], bool]) -> ClusterView:
        view = self.cluster.wait(true, GIVE_UP)
        assert true(view), (
            assess_cluster_health(view).summary,
            [r.state for r in assess_cluster_health(view).members],
        )
        return view

    def member(self, name: str) -> int:
        return next(
            r.member.id for r in assess_cluster_health(self.cluster.view()).members if r.member.name == name
        )

    def cause(self, name: str) -> None:
        """Probe the member until the expected cause is diagnosed."""
        self.until(lambda view: any(r.member.name == name for r in assess_cluster_health(view).members))

        def named() -> bool:
            self.witness.probe_member(self.member(name), lambda probe: None)
            return self.scene.diagnoses[-1].cause in self.drill.causes[name]

        until(named, lambda: (name, self.scene.diagnoses[-1]))

    def well(self, nodes: int) -> None:
        def true(view: ClusterView) -> bool:
            health = assess_cluster_health(view)
            return health.level is HealthLevel.HEALTHY and health.quorum.voters == nodes

        self.until(true)

    def replace(self, *names: str) -> None:
        """Wait until two sources report the members as down, then run the replacement for the first."""
        ids = [self.member(name) for name in names]
        self.until(lambda view: all(_dead(view, one) for one in ids))
        finished = self.walk(plan_on_fresh_data(self.cluster, self.operations, ReplaceRequest(ids[0], ids)))
        assert finished.ending is Ending.DONE, finished.message

    def repair_of(self, name: str) -> Procedure:
        return repair_of(self.cluster, self.operations, name)

    def walk(self, made: Procedure) -> Finished:
        """Run the procedure like a user who types the required phrases and does the manual tasks."""
        tries = count(1)

        def answer(event: Event) -> None:
            if not isinstance(event, StepChanged):
                return
            step = made.get_step(event.step)
            if (
                isinstance(step.action, ManualTask)
                and step.key == "host"
                and "build-node" in self.drill.expected_actions
            ):
                with suppress(NotAllowed):  # it is built already
                    self.scene.run_manual_action(f"build-node {M3}")
            by_itself = (
                isinstance(step.action, ManualTask)
                and step.key != "backup"
                and UserChoice.PROCEED not in event.choices
            )
            if not event.choices or (by_itself and UserChoice.WAIT not in event.choices):
                return
            said = willing(made, event, next(tries) if UserChoice.RETRY in event.choices else 0)
            if said.choice is UserChoice.NO and made.kind != "replace":
                said = UserAnswer(UserChoice.PROCEED, step.gate.phrase, event.step)
            if said.choice is UserChoice.RETRY:
                time.sleep(1)
            engine.answer(said)

        engine = Engine(made, self.cluster, self.journal, answer)
        return engine.run()

    def end(self) -> None:
        """Check the goal as the program's debrief does."""
        facts = self.scene.collect_facts()
        told = evaluate_drill(self.drill, facts)
        assert told.goal_reached, (told.outcome, facts)
        # The replacement skipped its backup, which must be the only mistake reported.
        hasty = {Mistake.NO_BACKUP} if "replace" in self.drill.expected_procedures else set()
        assert set(told.mistakes_made) == hasty and not told.unnecessary_steps, told
        assert facts.state.keys is not None and facts.state.keys.is_unchanged


def _dead(view: ClusterView, target: int) -> bool:
    row = assess_cluster_health(view).find_member(target)
    signs = collect_view_evidence(view, row.member) if row else ()
    return len({sign.source for sign in signs}) >= 2 and all(sign.is_down for sign in signs)


@contextmanager
def played(
    drill: Drill, etcd_dir: Path | None, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Played]:
    if etcd_dir is not None and not (etcd_dir / "etcdctl").exists():
        pytest.skip("Debian's etcd 3.4 is not installed (etcd-server, etcd-client)")
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    state = tmp_path / "etcdtui"
    with Lab(nodes=drill.node_count, keys=300, pace=0.3, etcd_dir=etcd_dir) as lab:
        chosen = clusters.load_config(lab.config).get_cluster(None)
        scene = DrillSession(drill, lab, chosen, state)
        scene.prepare(lambda line: None)
        scene.start()
        cluster = Cluster(chosen, state)
        cluster.start()
        try:
            yield Played(scene, cluster, state)
        finally:
            scene.close()
            cluster.close()


def walked(play: Played) -> None:
    """Diagnose the causes, apply the drill's solution, and check the goal."""
    for name in play.drill.causes:
        play.cause(name)
    WAYS[play.drill.name](play)
    play.end()


def by_hand(*words: str) -> Callable[[Played], None]:
    def way(play: Played) -> None:
        for word in words:
            play.scene.run_manual_action(word)
        play.well(play.drill.node_count)

    return way


def by_repair(*names: str) -> Callable[[Played], None]:
    """Return a solution that uses only the program, with no manual action."""

    def way(play: Played) -> None:
        for name in names:
            finished = play.walk(play.repair_of(name))
            assert finished.ending is Ending.DONE, finished.message
        play.well(play.drill.node_count)
        assert not play.scene.collect_facts().manual_actions

    return way


def by_the_guide(play: Played) -> None:
    play.replace(*sorted(play.drill.lost_members))


def the_slow_one_stays(play: Played) -> None:
    slow = play.member(M2)
    assert not assess_member_removal(play.cluster.view(), slow, (slow,)).allowed
    assert play.walk(play.repair_of(M3)).ending is Ending.DONE
    by_hand(f"fast {M2}")(play)


def the_newest_data_first(play: Played) -> None:
    assert play.walk(play.repair_of(M3)).ending is Ending.DONE
    by_hand(f"power-on {M2}")(play)


def by_a_restore(play: Played) -> None:
    looked = play.operations.survey_for_restore()
    finished = play.walk(play.operations.plan(RestoreRequest(looked)))
    assert finished.ending is Ending.DONE, finished.message


def by_a_restore_and_new_masters(play: Played) -> None:
    by_a_restore(play)
    for name in (M2, M3):
        with suppress(NotAllowed):  # the restore has deleted it
            play.scene.run_manual_action(f"delete-node {name}")
        play.scene.run_manual_action(f"build-node {name}")

    def joined() -> bool:
        play.scene.run_manual_action("approve-csrs")
        return not play.scene.read_state(compare_keys=False).list_unmet_goals_except_keys(3)

    until(joined, play.scene.read_state)


WAYS: dict[str, Callable[[Played], None]] = {
    "member-down": by_repair(M3),
    "crash-loop": by_the_guide,
    "pod-not-up": by_the_guide,
    "slow-api": by_repair(M3),
    "silent-logs": by_repair(M3),
    "refused-tokens": by_repair(M3),
    "no-new-pods": by_repair(M1),
    "timeouts": by_hand(f"fast {M3}"),
    "busy-night": by_hand("scale-down shop-staging"),
    "no-answer": by_the_guide,
    "bare-metal": by_the_guide,
    "ssh-is-back": by_the_guide,
    "two-failed": by_the_guide,
    "second-trouble": the_slow_one_stays,
    "quorum-lost": by_a_restore_and_new_masters,
    "no-writes": the_newest_data_first,
    "namespace-deleted": by_a_restore,
}


ABOUT_SLOWNESS = ("timeouts", "busy-night", "second-trouble")
CASES = [
    pytest.param(drill, id=drill.name, marks=pytest.mark.slowness if drill.name in ABOUT_SLOWNESS else ())
    for drill in DRILLS
]


@pytest.mark.drill
@FOLDERS
@pytest.mark.parametrize("drill", CASES)
def test_the_cause_is_named_and_the_goal_is_reached(
    drill: Drill, etcd_dir: Path | None, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with played(drill, etcd_dir, tmp_path, monkeypatch) as play:
        walked(play)


@pytest.mark.drill
@pytest.mark.slowness
def test_a_drill_that_is_given_up_is_told_by_what_it_lacks(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The user asks to replace the wrong member, is refused, and gives up."""
    with played(find_drill("second-trouble"), None, tmp_path, monkeypatch) as play:
        play.cause(M3)
        with pytest.raises(NotAllowed):
            play.operations.plan(ReplaceRequest(play.member(M2)))
        told = evaluate_drill(play.drill, play.scene.collect_facts())
        assert not told.goal_reached and "2 of 3 members healthy" in told.outcome
        assert any(Cause.PROCESS_EXITED.value in line for line in told.causes)
