"""The Nodes of a replacement: deleting the old one, its Machine and secrets, and letting the new one in."""

from dataclasses import replace

import pytest

from etcdtui.guidance.refusals import Refusal
from etcdtui.lab.object_store import CSRS, MACHINES, NODES, SECRETS
from etcdtui.model.cluster.platform import (
    CONTROL_PLANE_OPERATORS,
    NodeFacts,
    OperatorCondition,
    OperatorFacts,
)
from etcdtui.procedures.engine.procedure import WARNING_FACT
from etcdtui.procedures.node_csrs.csr_plan import CsrRequest
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.sim.cluster import NODE_2, NODE_3
from tests.sim.nodes import find_not_ready_time
from tests.sim.program import INTERVALS
from tests.sim.user import User
from tests.support.clusters.api_facts import with_facts
from tests.support.clusters.views import make_member
from tests.support.ordering import assert_in_order
from tests.support.procedures.replacements import (
    CRASHING,
    GONE,
    OFF,
    REQUEST,
    assert_replaced,
    distort_views,
    list_keys,
    list_written,
    make_user,
    planned,
)
from tests.support.procedures.step_checks import find_step_refusals
from tests.support.tiers import parametrize_by_tier

SECRET_NAMES = [f"etcd-{kind}-masternode3" for kind in ("peer", "serving", "serving-metrics")]


def add_unready_node(etcdtui, name):
    node = NodeFacts(name, "", False)
    distort_views(etcdtui, lambda view: with_facts(view, nodes=(*view.api.value.nodes, node)))


def recreate(resource, name):
    def change(cluster):
        document = cluster.store.find(resource, name)
        cluster.store.delete(resource, name)
        cluster.store.create(resource, document)

    return change


def boot_old_host(cluster):
    cluster.hosts[NODE_3].power_on()
    cluster.advance_until(lambda: not find_not_ready_time(cluster.store.find(NODES, NODE_3)))


def report_node_not_ready(cluster):
    ready = {"type": "Ready", "status": "False", "lastTransitionTime": "2026-01-01T00:00:00Z"}
    cluster.store.patch(NODES, NODE_3, {"status": {"conditions": [ready]}})


def reassign_machine(cluster):
    cluster.machines.step = lambda: None
    cluster.store.patch(MACHINES, "prod-master-2", {"status": {"nodeRef": {"name": NODE_2}}})


def rejoin_member(cluster):
    cluster.etcd.quorum.commit(members=(*cluster.state.members, make_member(3, id=0xB9, learner=True)))


@pytest.mark.parametrize("machines", ["api", "set", "none"])
def test_node_is_deleted_once_after_the_member_is_removed_and_before_its_secrets_are_deleted(
    simulate, machines
):
    keys = list_keys(simulate(planned(GONE), machines=machines)[1].prepared)
    assert_in_order(keys, "remove", "old node", "secrets", "host")
    assert keys.count("old node") == 1


@pytest.mark.parametrize(("fault", "names"), [(GONE, ["prod-master-2", NODE_3]), (CRASHING, [])])
def test_only_a_host_that_is_rebuilt_loses_its_machine_and_node_and_planning_uses_dry_runs(
    simulate, fault, names
):
    cluster, etcdtui = simulate(planned(fault))
    assert (cluster.api.dry_run_deletions, cluster.changes) == (names, [])
    assert len({"old node", "static pods"} & set(list_keys(etcdtui.prepared))) == len(names)


def test_plan_has_no_deletion_step_for_a_node_that_is_gone_and_warns_about_another_unready_node(simulate):
    cluster, etcdtui = simulate(planned(GONE), machines="none")
    assert "oc delete node" not in etcdtui.prepared.warning
    cluster.delete_object(NODES, NODE_3)
    add_unready_node(etcdtui, "masternode9")
    plan = etcdtui.plan(REQUEST)
    assert "old node" not in list_keys(plan) and ":replace masternode9" in plan.warning


@parametrize_by_tier(
    ("step", "change", "deleted"),
    [
        ("old node", boot_old_host, []),
        ("old node", report_node_not_ready, [NODE_3]),
        ("old node", recreate(NODES, NODE_3), []),
        ("secrets", recreate(SECRETS, SECRET_NAMES[0]), SECRET_NAMES[1:]),
        ("machine old", reassign_machine, []),
        ("machine old", rejoin_member, []),
        ("machine old", recreate(MACHINES, "prod-master-2"), []),
    ],
    quick=[0, 3, 4],
)
def test_object_is_not_deleted_if_it_changed_after_its_step_started(simulate, step, change, deleted):
    previous = "old node" if step == "secrets" else "remove"
    cluster, etcdtui = simulate(planned(OFF, previous), machines="none" if step == "old node" else "api")
    cluster.changes.clear()
    user = make_user().at(
        step, StepState.RUNNING, lambda: (change(cluster), etcdtui.wait(INTERVALS.max_precheck_age))
    )
    user.when(lambda _: (step, StepState.DONE) in user.states, lambda: user.run.leave(), required=False)
    etcdtui.resume(etcdtui.prepared, user)
    assert (step, StepState.RUNNING) in user.states
    assert list_written(cluster, "delete") == deleted
    assert change is not rejoin_member or "masternode3 is a member again" in user.messages[step]


def test_old_node_that_is_ready_again_is_kept_and_the_wait_for_the_new_one_names_a_new_plan(simulate):
    cluster, etcdtui = simulate(planned(OFF), machines="none")
    plan = etcdtui.prepared
    result = plan.get_step("node").goal.check(etcdtui.monitor)
    assert not result.allowed and f":replace {NODE_3}" in result.reason and "oc delete" not in result.reason
    boot_old_host(cluster)
    result = plan.get_step("old node").already_done(etcdtui.monitor)
    assert result.allowed and "plan again" in result.facts[WARNING_FACT]


@pytest.mark.parametrize(
    ("progressing", "code"), [("True", Refusal.ROLLOUT_RUNNING), ("False", Refusal.QUORUM_AT_RISK)]
)
def test_member_down_during_a_rollout_is_reported_as_a_rollout_not_a_quorum_risk(simulate, progressing, code):
    cluster, etcdtui = simulate(planned(GONE, "remove"))
    conditions = (OperatorCondition("NodeInstallerProgressing", progressing, ""),)
    distort_views(etcdtui, lambda view: with_facts(view, conditions=conditions))
    cluster.hosts[NODE_2].end_etcd(0)
    etcdtui.wait(5)
    results = find_step_refusals(etcdtui.prepared, "secrets", etcdtui.monitor).values()
    assert [result.code for result in results][:1] == [code]


@pytest.mark.parametrize(
    ("changes", "passes", "warns"),
    [
        ({}, True, False),
        ({"progressing": True}, False, False),
        ({"available": False}, False, False),
        ({"degraded": True, "message": "Missing operand on node masternode3"}, False, False),
        ({"degraded": True, "message": "Missing operand on node masternode1"}, True, True),
        ({"name": "unreadable"}, True, True),
    ],
)
def test_final_wait_includes_the_scheduler_on_the_rebuilt_host(simulate, changes, passes, warns):
    _, etcdtui = simulate(planned(GONE))
    *others, scheduler = (OperatorFacts(name, True, False, False) for name in CONTROL_PLANE_OPERATORS)
    distort_views(etcdtui, lambda view: with_facts(view, operators=(*others, replace(scheduler, **changes))))
    result = etcdtui.prepared.get_step("static pods").goal.check(etcdtui.monitor)
    assert (result.allowed, WARNING_FACT in result.facts) == (passes, warns)


# -- Certificate requests


def rebuild_by_hand(simulate, number):
    cluster, etcdtui = simulate(planned(GONE, "secrets"), machines="none")
    assert "(BMC, PXE or ISO)" in etcdtui.prepared.get_step("host").explanation
    return cluster, etcdtui, make_user().at("host", StepState.WAITING, lambda: cluster.build_host(number))


def test_csr_of_the_host_rebuilt_by_hand_is_approved_but_the_csr_of_an_unknown_host_is_not(simulate):
    cluster, etcdtui, user = rebuild_by_hand(simulate, 3)
    user.at("host", StepState.DONE, lambda: cluster.nodes.add_request("csr-stranger", "masternode77"))
    assert etcdtui.resume(etcdtui.prepared, user).ending is Ending.DONE
    assert_replaced(cluster, etcdtui)
    client, serving = list_written(cluster, "put")
    question = next(question for question in user.questions if question.step == "csr client")
    assert client in str(question.gate) and NODE_3 in str(question.gate)
    assert "csr-stranger" not in (client, serving) and "masternode77" not in str(question)
    assert not [change for change in cluster.changes if change[2].startswith("prod-master")]


def test_no_csr_is_approved_without_confirmation(simulate):
    cluster, etcdtui, user = rebuild_by_hand(simulate, 3)
    finished = etcdtui.resume(etcdtui.prepared, user.answers("csr client", UserChoice.STOP))
    assert finished.ending is Ending.STOPPED and user.questions[-1].step == "csr client"
    assert not list_written(cluster, "put")


def test_host_with_a_new_name_is_let_in_after_confirmation_but_the_old_node_must_stay_away(simulate):
    cluster, etcdtui, user = rebuild_by_hand(simulate, 4)
    etcdtui.resume(etcdtui.prepared, user.leave_at("node", StepState.DONE))
    question = next(question for question in user.questions if question.step == "csr client")
    assert list_written(cluster, "put")[0] in str(question.gate) and "masternode4" in str(question.gate)
    assert "Its name is not masternode3. Is it the new host for masternode3?" in question.message
    assert cluster.store.find(NODES, NODE_3) is None, "rollouts would wait for it"
    add_unready_node(etcdtui, NODE_3)
    result = etcdtui.prepared.get_step("node").goal.check(etcdtui.monitor)
    assert not result.allowed and f":replace {NODE_3}" in result.reason


def test_approval_is_reported_although_its_response_was_lost(simulate):
    cluster, etcdtui = simulate()
    cluster.nodes.add_request("csr-ours", NODE_3)
    cluster.api.lost_responses = 1
    finished = etcdtui.complete(etcdtui.plan(CsrRequest()))
    assert finished.message.startswith("Approved: csr-ours.") and finished.next_steps
    assert (cluster.api.lost_responses, list_written(cluster, "put")) == (0, ["csr-ours"])


def deny_request(cluster):
    cluster.store.patch(CSRS, "csr-ours", {"status": {"conditions": [{"type": "Denied", "status": "True"}]}})


def delete_node(cluster):
    cluster.delete_object(NODES, NODE_3)


@pytest.mark.parametrize("change", [recreate(CSRS, "csr-ours"), deny_request, delete_node])
@pytest.mark.parametrize("earlier", [[], ["csr-first"]], ids=["the prompt", "another approval"])
def test_csr_is_not_approved_if_it_changed_during_the_prompt_or_another_approval(simulate, change, earlier):
    cluster, etcdtui = simulate()
    for name in (*earlier, "csr-ours"):
        cluster.nodes.add_request(name, NODE_3)
    plan, changes = etcdtui.plan(CsrRequest()), [change]
    user = User().answers(plan.steps[-1].key, UserChoice.PROCEED, UserChoice.STOP)
    if earlier:
        cluster.observers.append(lambda: cluster.changes and changes and changes.pop()(cluster))
    else:
        user.when(lambda _: user.questions, lambda: changes.pop()(cluster))
    etcdtui.run(plan, user)
    assert not changes and list_written(cluster, "put") == earlier


@pytest.mark.tier("ci")
def test_unstarted_member_of_a_dead_node_is_not_added_again_after_its_removal(simulate):
    cluster, etcdtui = simulate()
    cluster.remove_member(NODE_3)
    cluster.advance_until(lambda: ("add", NODE_3) in cluster.operators.events)
    cluster.hosts[NODE_3].power_off()
    cluster.set_quorum_guard(off=True)
    etcdtui.wait(900)
    (learner,) = (member for member in cluster.state.members if member.learner)
    etcdtui.complete(etcdtui.plan(ReplaceRequest(learner.id)), make_user())
    assert len(cluster.state.members) == 2 and cluster.operators.events.count(("add", NODE_3)) == 1
