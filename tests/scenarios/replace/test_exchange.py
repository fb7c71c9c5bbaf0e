"""The exchange of a healthy member: its successor votes before it is removed."""

import pytest

from etcdtui.guidance.refusals import Refusal
from etcdtui.lab.object_store import MACHINES, NODES, SECRETS
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.openshift.machine_api import SKIP_DRAIN_ANNOTATION
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.states import Ending, StepState
from tests.sim.cluster import NODE_2, NODE_3
from tests.sim.faults import inject
from tests.support.ordering import assert_in_order
from tests.support.procedures.replacements import (
    CRASHING,
    OFF,
    assert_complete,
    get_refusal,
    list_changing_keys,
    list_keys,
    list_written,
    make_exchanging_user,
    make_user,
)

REQUEST = ReplaceRequest(node=NODE_3, exchange=True)
CI = pytest.mark.tier("ci")


def reach_four_voters(cluster, etcdtui):
    plan = etcdtui.plan(REQUEST)
    etcdtui.run(plan, make_user().leave_at("settle", StepState.DONE))
    etcdtui.operations.abandon(etcdtui.operations.get_interruption(plan.id), "continued by hand")


@pytest.mark.parametrize("machines", ["api", pytest.param("set", marks=CI), pytest.param("none", marks=CI)])
def test_exchange_keeps_three_voters_and_the_quorum_guard(simulate, machines):
    cluster, etcdtui = simulate(machines=machines)
    states = set()
    cluster.observers.append(lambda: states.add((len(cluster.state.voters), cluster.is_guard_off)))
    finished = etcdtui.complete(etcdtui.plan(REQUEST), make_exchanging_user(cluster))
    assert "lock" not in finished.message
    assert not [finding for finding in assess_cluster(etcdtui.wait(1)).findings if "lock" in finding.code]
    assert_complete(cluster)
    assert states == {(3, False), (4, False)} and NODE_3 not in cluster.voting_hosts
    assert cluster.store.find(SECRETS, f"etcd-peer-{NODE_3}") is None


@CI
def test_healthy_member_whose_machine_is_being_deleted_gets_a_successor_before_any_other(simulate):
    cluster, etcdtui = simulate()
    cluster.delete_object(MACHINES, "prod-master-2")
    etcdtui.wait(600)
    assert NODE_3 in get_refusal(etcdtui, ReplaceRequest(node=NODE_2, exchange=True)).hint
    etcdtui.complete(etcdtui.plan(REQUEST), make_user())
    assert_complete(cluster)
    assert "prod-master-2" not in list_written(cluster, "patch"), "the hook is left to the operator"


@CI
@pytest.mark.parametrize("is_off", [False, True])
def test_fourth_voter_is_retired_and_nothing_is_created(simulate, is_off):
    cluster, etcdtui = simulate(reach_four_voters)
    if is_off:
        inject(cluster, OFF, NODE_3)
    unchosen = etcdtui.plan(ReplaceRequest(node=NODE_3, exchange=not is_off))
    assert "machine new" in list_changing_keys(unchosen) and f":retire {NODE_3}" in unchosen.warning
    plan = etcdtui.plan(ReplaceRequest(node=NODE_3, retire=True))
    expected = ["remove", "old node", "machine old", "secrets"] if is_off else ["machine old", "secrets"]
    assert_in_order(list_changing_keys(plan), *expected)
    assert "machine new" not in list_changing_keys(plan) and ("remove" in list_changing_keys(plan)) is is_off
    etcdtui.complete(plan, make_user())
    assert_complete(cluster)


def test_exchange_is_refused_if_the_deletion_would_skip_the_hook(simulate):
    cluster, etcdtui = simulate()
    cluster.store.patch(MACHINES, "prod-master-2", {"metadata": {"annotations": {SKIP_DRAIN_ANNOTATION: ""}}})
    assert get_refusal(etcdtui, REQUEST).code is Refusal.QUORUM_AT_RISK


def fail_machine(cluster, etcdtui, **status):
    cluster.store.patch(MACHINES, "prod-master-2", {"status": {"phase": "Failed", **status}})
    etcdtui.wait(60)


@CI
@pytest.mark.parametrize("status", [{}, {"addresses": None}])
def test_host_of_a_failed_machine_is_powered_off_before_that_is_deleted(simulate, status):
    cluster, etcdtui = simulate()
    fail_machine(cluster, etcdtui, **status)
    plan = etcdtui.plan(REQUEST)
    keys = list_keys(plan)
    assert keys.index("machine new") < keys.index("power off") < keys.index("machine old")
    etcdtui.complete(plan, make_user().at("power off", StepState.WAITING, cluster.hosts[NODE_3].power_off))
    assert_complete(cluster)


@CI
def test_machine_set_replaces_a_failed_machine_that_the_hook_still_holds(simulate):
    cluster, etcdtui = simulate(machines="set")
    fail_machine(cluster, etcdtui)
    counts = set()
    cluster.observers.append(lambda: counts.add(len(cluster.state.voters)))
    plan = etcdtui.plan(REQUEST)
    assert dict(plan.summary)["Host"].startswith("may keep running")
    finished = etcdtui.complete(plan, make_user())
    assert f"the old host of {NODE_3} is off" in " ".join(finished.next_steps)
    assert_complete(cluster)
    assert counts == {3, 4}


@CI
@pytest.mark.parametrize(
    "status",
    [
        {"addresses": None},
        {"addresses": [{"type": "ExternalIP", "address": "203.0.113.9"}]},
        {"nodeRef": None},
    ],
)
def test_failed_machine_that_no_hook_holds_is_replaced_by_its_set_only_once_it_is_off(simulate, status):
    cluster, etcdtui = simulate(machines="set")
    fail_machine(cluster, etcdtui, **status)
    assert "power its host off" in get_refusal(etcdtui, REQUEST).hint
    inject(cluster, OFF, NODE_3)
    etcdtui.complete(etcdtui.plan(ReplaceRequest(node=NODE_3)), make_user())
    assert_complete(cluster)


@CI
def test_machine_that_loses_its_addresses_during_an_exchange_is_not_deleted(simulate):
    cluster, etcdtui = simulate()
    failure = {"status": {"phase": "Failed", "addresses": None}}
    user = make_user().at(
        "settle", StepState.DONE, lambda: cluster.store.patch(MACHINES, "prod-master-2", failure)
    )
    finished = etcdtui.run(etcdtui.plan(REQUEST), user)
    assert finished.ending is Ending.STOPPED and "Plan again" in finished.message
    assert not list_written(cluster, "delete")


@CI
def test_fourth_voter_whose_machine_has_failed_is_retired(simulate):
    cluster, etcdtui = simulate(reach_four_voters)
    fail_machine(cluster, etcdtui, addresses=None)
    plan = etcdtui.plan(ReplaceRequest(node=NODE_3, exchange=True, retire=True))
    assert "Done" not in dict(plan.summary)
    etcdtui.complete(plan, make_user().at("power off", StepState.WAITING, cluster.hosts[NODE_3].power_off))
    assert_complete(cluster)


@CI
def test_request_to_power_off_is_withdrawn_when_another_member_fails(simulate):
    cluster, etcdtui = simulate(machines="none")
    user = make_user().at("host", StepState.WAITING, lambda: cluster.build_host(4))
    user.at("power off", StepState.WAITING, cluster.hosts[NODE_2].power_off)
    assert etcdtui.run(etcdtui.plan(REQUEST), user).ending is Ending.STOPPED
    assert f"Keep {NODE_3} running" in user.questions[-1].message


def lose_fourth_voter_and_its_node(cluster, etcdtui):
    cluster.build_host(4).kubelet_certificates = set(cluster.hosts[NODE_2].kubelet_certificates)
    cluster.advance_until(lambda: len(cluster.voting_hosts) == 4 and cluster.stays_stable(60))
    inject(cluster, OFF, NODE_3)
    cluster.delete_object(NODES, NODE_3)
    etcdtui.wait(120)


@CI
def test_removal_of_a_fourth_voter_whose_node_is_gone_deletes_its_secrets(simulate):
    cluster, etcdtui = simulate(lose_fourth_voter_and_its_node, machines="none")
    etcdtui.complete(etcdtui.plan(ReplaceRequest(0xA3)), make_user())
    assert cluster.store.find(SECRETS, f"etcd-peer-{NODE_3}") is None


@CI
def test_removal_beside_a_failed_member_keeps_the_secrets_and_says_so(simulate):
    cluster, etcdtui = simulate(machines="none")
    cluster.build_host(4).kubelet_certificates = set(cluster.hosts[NODE_2].kubelet_certificates)
    cluster.advance_until(lambda: len(cluster.voting_hosts) == 4 and cluster.stays_stable(60))
    cluster.etcd.quorum.update_member(0xA3, learner=True)
    inject(cluster, OFF, NODE_3)
    inject(cluster, CRASHING, NODE_2)
    cluster.delete_object(NODES, NODE_3)
    etcdtui.wait(120)
    plan = etcdtui.plan(ReplaceRequest(0xA3))
    assert dict(plan.summary)["Secrets"].startswith("kept") and "secrets" not in list_keys(plan)
    finished = etcdtui.run(plan, make_user())
    assert f"oc delete secret -n openshift-etcd etcd-peer-{NODE_3}" in " ".join(finished.next_steps)
    assert cluster.store.find(SECRETS, f"etcd-peer-{NODE_3}")


@CI
@pytest.mark.parametrize("size", [3, 4])
def test_exchange_abandoned_after_days_gets_no_second_successor(simulate, size):
    cluster, etcdtui = simulate(size=size, installed_size=3)
    etcdtui.wait(60)
    plan = etcdtui.plan(REQUEST)
    etcdtui.run(plan, make_user().leave_at("settle", StepState.DONE))
    cluster.hosts[NODE_3].power_off()
    cluster.remove_member(NODE_3)
    etcdtui.wait(400)
    cluster.process.kill()  # only the clock matters
    etcdtui.kill()
    cluster.advance(3 * 24 * 3600)
    etcdtui.start()
    etcdtui.operations.abandon(etcdtui.operations.get_interruption(plan.id), "continued by hand")
    etcdtui.wait(60)
    plan = etcdtui.plan(ReplaceRequest(node=NODE_3))
    assert "machine new" not in list_changing_keys(plan) and plan.planned_voters == size
