"""Maintenance, defragmentation and exchange agree on a member that may restart soon."""

import json
from contextlib import nullcontext
from dataclasses import replace

import pytest

from etcdtui.cli.maintenance import question
from etcdtui.lab.object_store import NODES, POOLS
from etcdtui.model.cluster.nodes import join_nodes
from etcdtui.model.cluster.platform import PoolFacts
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.model.obstacles.obstacle import Action, find_blocker
from etcdtui.model.obstacles.table import list_obstacles
from etcdtui.model.planning.node_maintenance import check_take_down
from etcdtui.model.sources.unknown import Unknown, UnknownReason
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.procedures.engine.effects import Effect
from etcdtui.procedures.repair.defragment_plan import DefragmentRequest
from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import MEMBER_FAULTS, inject, start_node_deletion, start_node_update
from tests.sim.user import User
from tests.support.clusters.api_facts import without_parts
from tests.support.procedures.replacements import (
    CRASHING,
    REQUEST,
    distort_views,
    list_written,
    make_exchanging_user,
    make_user,
)

pytestmark = pytest.mark.tier("ci")
EXCHANGE = ReplaceRequest(0xA3, exchange=True)
KIB, MIB = 1 << 10, 1 << 20


def cordon(cluster, name):
    cluster.store.patch(NODES, name, {"spec": {"unschedulable": True}})


def start_pool_update(cluster, etcdtui):
    status = {"machineCount": 3, "updatedMachineCount": 1}
    cluster.store.create(POOLS, {"metadata": {"name": "master"}, "status": status})


def make_rollout_pending(cluster, etcdtui):
    """The simulated operator would make the missing revision at once."""

    def drop_voter(view):
        facts = replace(view.api.value, revision_voters=frozenset({0xA1, 0xA2}))
        return replace(view, api=replace(view.api, value=facts))

    distort_views(etcdtui, drop_voter)


# Each has what starts it, the words that name it, and the phrase that accepts it.
STATES = {
    "update": (
        lambda cluster, _: start_node_update(cluster, NODE_2),
        "is being updated",
        f"{NODE_2} is stuck",
    ),
    "cordon": (lambda cluster, _: cordon(cluster, NODE_2), f"{NODE_2} is cordoned", f"{NODE_2} stays up"),
    "pool": (start_pool_update, "pool is updating", "master pool is stuck"),
    "rollout": (make_rollout_pending, "rollout is pending", "rollout is stuck"),
}
each_state = pytest.mark.parametrize(("start", "words", "phrase"), STATES.values(), ids=STATES)


def add_free_pages(cluster):
    cluster.set_database_size(live=48 * KIB, history=16 * KIB, free=100 * MIB)


def list_accepting_phrases(steps_or_questions):
    return [item.gate.phrase for item in steps_or_questions if item.gate and item.gate.action == "Accept"]


@pytest.mark.tier("quick")
@each_state
def test_state_that_refuses_maintenance_is_a_risk_of_defragmentation_and_exchange(
    simulate, start, words, phrase
):
    cluster, etcdtui = simulate()
    add_free_pages(cluster)
    start(cluster, etcdtui)
    assert words in check_take_down(etcdtui.wait(1), 0xA3).blockers[0].reason
    for plan in map(etcdtui.plan, (DefragmentRequest(), EXCHANGE)):
        assert list_accepting_phrases(plan.steps) == [phrase] and words in dict(plan.summary)["Risk"]


@each_state
def test_defragmentation_stops_at_a_new_state_and_finishes_once_it_is_accepted(
    simulate, start, words, phrase
):
    cluster, etcdtui = simulate()
    add_free_pages(cluster)
    plan = etcdtui.plan(DefragmentRequest())
    finished = etcdtui.run(plan, User().at("defragment a2", StepState.DONE, lambda: start(cluster, etcdtui)))
    assert words in finished.message and len(cluster.list_changes("defrag")) == 1
    etcdtui.operations.abandon(etcdtui.operations.get_interruption(plan.id), "planned again")
    assert etcdtui.run(etcdtui.plan(DefragmentRequest())).ending is Ending.DONE


@each_state
@pytest.mark.parametrize(
    ("machines", "after"), [("set", "state"), ("api", "state"), ("api", "settle"), ("none", "settle")]
)
def test_exchange_asks_about_a_new_state_before_its_next_change(
    simulate, machines, after, start, words, phrase
):
    cluster, etcdtui = simulate(machines=machines)
    plan = etcdtui.plan(EXCHANGE)
    following = plan.steps[plan.steps.index(plan.get_step(after)) + 1 :]
    change = next(step for step in following if step.effects & ~Effect.WRITES_BACKUP)
    user = make_user().at(after, StepState.DONE, lambda: start(cluster, etcdtui))
    if machines == "none":
        user.at("host", StepState.WAITING, lambda: cluster.build_host(4))
    early_answer = [UserChoice.PROCEED] if (machines, after) == ("api", "settle") else []
    user.answers(change.key, *early_answer, UserChoice.STOP)
    assert etcdtui.run(plan, user).ending is not Ending.DONE
    assert list_accepting_phrases(user.questions) == [phrase] and words in user.questions[-1].gate.prompt
    assert NODE_3 in cluster.voting_hosts and not list_written(cluster, "delete")


def test_exchange_whose_successor_was_removed_is_refused_without_a_question_about_the_rollout(simulate):
    cluster, etcdtui = simulate()
    user = make_user().at("settle", StepState.DONE, lambda: cluster.remove_member("masternode4"))
    assert etcdtui.run(etcdtui.plan(EXCHANGE), user).ending is not Ending.DONE
    assert not list_accepting_phrases(user.questions) and not list_written(cluster, "delete")


@pytest.mark.parametrize("machines", ["api", "set", "none"])
def test_exchange_does_not_ask_about_its_own_cordon_node_and_rollouts(simulate, machines):
    cluster, etcdtui = simulate(machines=machines)
    cordon(cluster, NODE_3)

    def add_pool_that_awaits_new_node(view):
        nodes = view.platform.nodes
        if isinstance(nodes, Unknown):
            return view
        voters = {member.name for member in view.members.value.members if not member.learner}
        updated = sum(node.name in {NODE_3, *voters} for node in nodes)
        is_updating = updated < len(nodes) or any(node.cordoned for node in nodes)
        facts = replace(view.api.value, pools=(PoolFacts("master", len(nodes), updated, is_updating),))
        return replace(view, api=replace(view.api, value=facts))

    distort_views(etcdtui, add_pool_that_awaits_new_node)
    user = make_exchanging_user(cluster)
    etcdtui.complete(etcdtui.plan(EXCHANGE), user)
    assert not list_accepting_phrases(user.questions)


@pytest.mark.parametrize("fault", [CRASHING, "stopped", "hung", "expired"])
def test_cure_is_not_held_up_by_cordons(simulate, fault):
    cluster, etcdtui = simulate()
    inject(cluster, fault, NODE_3)
    for name in (NODE_1, NODE_2, NODE_3):
        cordon(cluster, name)
    user = make_user()
    etcdtui.complete(etcdtui.plan(REQUEST if fault == CRASHING else RepairRequest(0xA3)), user)
    assert not list_accepting_phrases(user.questions) and len(cluster.voting_hosts) == 3


@pytest.mark.parametrize("state", [*STATES, *MEMBER_FAULTS])
def test_maintenance_is_refused_exactly_if_the_table_has_a_blocker(simulate, state):
    cluster, etcdtui = simulate()
    etcdtui.take_backup()
    assert check_take_down(etcdtui.wait(15), 0xA3).allowed
    if state in STATES:
        STATES[state][0](cluster, etcdtui)
    else:
        inject(cluster, state, NODE_2)
    full = diagnose_members(etcdtui.monitor)
    reasons = (UnknownReason.PENDING, UnknownReason.FORBIDDEN)
    partial_views = (without_parts(full, part, reason=reason) for part in ApiPart for reason in reasons)
    for view in (full, replace(full, locations=()), *partial_views):
        for node in (node for node in join_nodes(view) if node.row):
            blocker = find_blocker(list_obstacles(view, Action.TAKE_DOWN, node))
            assert check_take_down(view, node.member_id).allowed == (blocker is None)


@pytest.mark.tier("quick")
def test_maintenance_command_prints_a_row_and_a_code_for_each_reason(simulate, monkeypatch, capsys):
    cluster, etcdtui = simulate()
    start_node_deletion(cluster, NODE_2)
    monkeypatch.setattr(question, "open_cluster", lambda config: nullcontext((etcdtui.monitor, None)))
    assert question.check_maintenance(etcdtui.monitor.config, node=NODE_1, as_json=False) == 1
    _, headline, *rows = capsys.readouterr().out.splitlines()
    assert headline == f"Do not take {NODE_1} down:" and [row.split()[0] for row in rows] == list("✗→✗→▲→")
    assert question.check_maintenance(etcdtui.monitor.config, node=NODE_1, as_json=True) == 1
    reasons = {
        (reason["weight"], reason["code"]) for reason in json.loads(capsys.readouterr().out)["reasons"]
    }
    assert reasons == {
        ("no", "update-running"),
        ("no", "no-backup"),
        ("warning", "member-leads"),
        ("warning", "member-unhealthy"),
        ("ok", "passed"),
    }


@pytest.mark.parametrize(("later_parts", "count"), [((), 3), ((ApiPart.NODES,), 1)])
def test_defragmentation_does_without_only_the_parts_that_its_plan_named(simulate, later_parts, count):
    cluster, etcdtui = simulate()
    add_free_pages(cluster)
    parts = [ApiPart.POOLS]
    distort_views(etcdtui, lambda view: without_parts(view, *parts, reason=UnknownReason.FAILED))
    user = User().at("defragment a2", StepState.DONE, lambda: parts.extend(later_parts))
    etcdtui.run(etcdtui.plan(DefragmentRequest()), user)
    assert len(cluster.list_changes("defrag")) == count
