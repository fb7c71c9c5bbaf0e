"""The referee reports an outage, unless it was announced or a new fault explains it."""

from contextlib import ExitStack
from copy import copy
from dataclasses import replace

import pytest

from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.obstacles import update_race
from etcdtui.model.obstacles.obstacle import OUTAGE_PHRASE
from etcdtui.model.planning.outage import Outage
from etcdtui.procedures.engine.procedure import Gate
from etcdtui.procedures.replace import conditions, outage, quorum_watch, survey
from etcdtui.procedures.replace.steps import pool_steps
from etcdtui.procedures.states import GateKind
from tests.search.case import Case, parse_case
from tests.search.events import apply_event
from tests.search.generation import draw_case
from tests.search.properties import Property, Violation
from tests.search.report import format_failure
from tests.search.rules import Change, Effect
from tests.search.starts import STARTS
from tests.search.trial import Outcome
from tests.sim.cluster import NODE_1, NODE_2
from tests.sim.files import MANIFESTS

pytestmark = pytest.mark.tier("ci")
PASSED = CheckResult(True, "")


@pytest.fixture
def begin(trials):
    """Return a function that plans a run and lets the referee watch it, although it does nothing."""
    with ExitStack() as stack:

        def open_and_begin(start="replace-machine"):
            world = stack.enter_context(trials.open_world(Case(start, "4.19")))
            run = world.plan(STARTS[start].arrange(world)())
            world.referee.begin(run)
            return world, run

        yield open_and_begin


def restart_member(world, name=NODE_1):
    """Do what an installer does, and wait until the member votes again."""
    cluster = world.cluster
    cluster.hosts[name].install("etcd", 7)
    cluster.hosts[name].stop_pod("etcd")
    world.referee.observe()
    cluster.advance_until(lambda: name in cluster.voting_hosts)


def reports_outage(text="lost quorum to a rollout"):
    return pytest.raises(Violation, match=f"{Property.ANNOUNCED_OUTAGE}: .* {text}")


def count_outages(world):
    return len(world.referee.outages.recorder.list_seconds())


@pytest.mark.parametrize(("event", "host"), [("nothing", 0), ("ssh-hangs", 2), ("member-crashes", 3)])
def test_host_that_was_lost_before_the_plan_explains_no_restart_of_a_last_voter(begin, event, host):
    world, _ = begin()
    apply_event(world, event, host)
    with reports_outage():
        restart_member(world)


def test_new_fault_explains_an_outage_only_while_its_vote_is_missing(begin):
    world, _ = begin()
    apply_event(world, "member-freezes", 2, seconds=20)
    world.cluster.advance(120)
    assert count_outages(world) == 1
    with reports_outage():
        restart_member(world, NODE_2)


def test_new_fault_explains_the_restart_that_takes_the_last_spare_vote(begin):
    world, _ = begin("leftovers")
    apply_event(world, "member-crashes", 2)
    restart_member(world)
    assert count_outages(world) == 1


def test_loss_of_the_api_with_quorum_is_reported(begin):
    world, _ = begin("leftovers")
    for host in world.cluster.hosts.values():
        host.stop_pod("kube-apiserver")
    with reports_outage("lost the API"):
        world.referee.observe()


def test_typed_phrase_announces_an_outage(begin):
    world, run = begin()
    run.accept(Gate(GateKind.PHRASE, OUTAGE_PHRASE), has_quorum=True)
    restart_member(world)
    assert count_outages(world) == 1


def test_outage_that_is_much_longer_than_announced_is_reported(begin):
    world, run = begin()
    run.procedure, run.accepts_outage = replace(run.procedure, outage=Outage(60, "soon")), True
    restart_member(world)
    world.referee.outages.check_length(run)
    for _ in range(3):
        restart_member(world)
    with reports_outage("much longer"):
        world.referee.outages.check_length(run)


def test_outage_that_a_plan_only_states_is_reported(begin):
    world, run = begin()
    run.procedure, run.releases_restarts = replace(run.procedure, outage=Outage(60, "soon")), True
    with reports_outage():
        restart_member(world)


def test_stated_rollout_is_excused_only_if_there_was_no_spare_vote(begin):
    world, run = begin()
    run.procedure, run.found_rollout = replace(run.procedure, outage=Outage(60, "soon")), True
    restart_member(world)
    assert count_outages(world) == 1
    world.cluster.hosts[NODE_2].end_etcd(137)
    with reports_outage("lost quorum to a stopped member"):
        world.cluster.advance(1)
        world.referee.observe()


def test_slow_event_does_not_explain_the_restarts_of_an_operator(begin):
    world, _ = begin()
    with reports_outage(), world.referee.outages.watch_injection():
        world.cluster.advance(60)
        restart_member(world)


@pytest.mark.parametrize("is_stopped_by_restore", [True, False])
def test_undo_answers_for_an_outage_unless_its_restore_has_stopped_the_pods(begin, is_stopped_by_restore):
    world, restore = begin("restore-working")
    undo, outages = copy(restore), world.referee.outages
    restore.typed_count = 1
    outages.note_change(restore, Change(Effect.STOP_ETCD, NODE_1), world.cluster.now)
    for name in (NODE_1, NODE_2):
        world.cluster.hosts[name].files.remove(MANIFESTS["etcd"])
        if is_stopped_by_restore:
            outages.note_change(restore, Change(Effect.STOP_ETCD, name), world.cluster.now)
    world.referee.begin(undo)
    with ExitStack() if is_stopped_by_restore else reports_outage("lost quorum to a stopped member"):
        world.cluster.advance(60)
    assert count_outages(world) == 1


def test_guard_that_is_turned_off_after_the_last_check_explains_a_rollout(trials):
    case = "replace-bare-host,4.19,3,ssh,resume,1,guard-turned-off:0:host:question:paused:0"
    result = trials.run(parse_case(case))
    assert not result.signature, format_failure(result)
    assert any(line.endswith("quorum: none") for line in result.timeline)


@pytest.mark.parametrize(
    ("case", "module", "name", "stand_in", "cause"),
    [
        (
            "replace-machine,4.19,3,ssh,resume,1,promotion-delayed:0:remove:before:running:1200",
            quorum_watch,
            "_find_ready_learner",
            lambda decision, view: None,
            "a rollout",
        ),
        (
            "replace-bare-host,4.19,3,ssh,resume,1,pool-updates:0:host:question:away:0",
            pool_steps,
            "list_pools_to_pause",
            lambda view, decisions: (),
            "the update of a node",
        ),
    ],
    ids=["late promotion", "new update"],
)
def test_routine_work_explains_no_outage(trials, monkeypatch, case, module, name, stand_in, cause):
    result = trials.run(parse_case(case))
    assert not result.signature, format_failure(result)
    monkeypatch.setattr(module, name, stand_in)
    assert f"lost quorum to {cause}" in trials.run(parse_case(case)).signature


def test_search_finds_the_outage_of_a_replacement_with_the_guard_off_within_50_runs(trials, monkeypatch):
    monkeypatch.setattr(survey, "_is_guard_in_the_way", lambda etcd, inventory: True)
    for module in (outage, conditions):
        monkeypatch.setattr(module, "forecast_deletion", lambda *args, **options: None)
    signatures = (trials.run(draw_case(seed)).signature for seed in range(50))
    assert next(filter(None, signatures), "") == (
        f"{Property.ANNOUNCED_OUTAGE}: replace lost quorum to a rollout without announcing it"
    )


def test_replacement_that_ignores_an_open_rollout_is_a_violation(trials, monkeypatch):
    case = parse_case("replace-machine,4.19,3,ssh,resume,6,open-rollout")
    result = trials.run(case)
    assert result.outcome is Outcome.FINISHED, format_failure(result)
    for module in (outage, conditions):
        monkeypatch.setattr(module, "forecast_deletion", lambda *args, **options: None)
    assert "lost quorum to a rollout" in trials.run(case).signature


def test_replacement_that_does_not_resume_the_pool_is_a_violation(trials, monkeypatch):
    case = parse_case("replace-metal-same,4.19,3,ssh,resume,1,died-in-update")
    result = trials.run(case)
    assert result.outcome is Outcome.FINISHED, format_failure(result)
    monkeypatch.setattr(pool_steps, "_check_must_stay_paused", lambda *_: lambda context: PASSED)
    assert "finished with the pool" in trials.run(case).signature


def test_repair_that_releases_a_rollout_and_an_update_without_a_phrase_is_a_violation(trials, monkeypatch):
    case = parse_case("repair-process,4.19,3,ssh,resume,2,open-rollout,pool-updates:0:0:planning:running:0")
    result = trials.run(case)
    assert not result.signature, format_failure(result)
    monkeypatch.setattr(update_race, "can_update_meet_rollout", lambda view, opens_rollout: False)
    assert "repair lost quorum to the update of a node" in trials.run(case).signature


def test_learner_on_a_lost_host_is_removed_by_a_plan_that_announces_its_outage(trials):
    case = (
        "replace-external,4.22,3,api,resume,20600191,backups=on-host,saved=none,faults=lasting,"
        "members-return:0:500:decision:running:0,member-partitioned:3:837:decision:running:0"
    )
    result = trials.run(parse_case(case))
    assert result.outcome is Outcome.RECOVERED, format_failure(result)
    assert any("accept outage" in line for line in result.timeline)


def test_stopped_kubelet_is_restarted_before_a_replacement_that_it_would_block(trials):
    case = (
        "replace-machine-set,4.12,3,api,abandon,20601050,saved=outdated,faults=lasting,"
        "fault-kubelet:2:0:planning:running:0,restored-by-hand:1:54:command:away:200"
    )
    result = trials.run(parse_case(case))
    advice = [line for line in result.timeline if "advice:" in line]
    assert not result.signature and Cause.KUBELET_FAILING in advice[0], format_failure(result)
