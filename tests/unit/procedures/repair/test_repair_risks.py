"""Repairs of a member during an update, a deletion or a rollout that may never end."""

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.openshift.operators import SECRETS_PATH
from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.procedures.states import GateKind
from tests.procedures import plan_of
from tests.support.prechecks import repair
from tests.support.prechecks.scene import fail_second_member
from tests.views import member

GUARDED = [make for make in repair.SCENES if make is not repair.RepairDisk]


def plan_after(scene, fault):
    fault(scene)
    return plan_of(RepairRequest(member(3).id), scene.context)


def list_refusals(plan, context):
    results = [check(context) for step in plan.steps for check in step.prechecks]
    return {result.code for result in results if not result.allowed}


@pytest.mark.parametrize("make", GUARDED)
@pytest.mark.parametrize(
    ("fault", "code"),
    [(repair.update_node, Refusal.UPDATE_RUNNING), (repair.delete_node, Refusal.NODE_DELETING)],
)
def test_repair_of_a_stuck_node_passes_after_a_typed_phrase(make, fault, code):
    scene = make()
    plan = plan_after(scene, fault)
    first = plan.steps[0]
    assert (first.key, first.gate.kind, first.skippable) == (
        f"accept {code} masternode3",
        GateKind.PHRASE,
        False,
    )
    assert not list_refusals(plan, scene.context)


@pytest.mark.parametrize("make", [repair.RepairHungContainer, repair.RepairCertificate])
def test_accepted_update_does_not_override_the_quorum(make):
    scene = make()
    plan = plan_after(scene, repair.update_node)
    fail_second_member(scene)
    assert Refusal.QUORUM_AT_RISK in list_refusals(plan, scene.context)


def test_disk_is_freed_during_an_update_without_a_phrase():
    scene = repair.RepairDisk()
    plan = plan_after(scene, repair.update_node)
    assert not plan.decision.accept and not list_refusals(plan, scene.context)


@pytest.mark.parametrize("deleted", [False, True])
def test_renewal_during_a_rollout_is_refused_and_names_the_node(deleted):
    scene = repair.RepairCertificate()
    objects = scene.context.get_api_client().objects
    for path in [path for path in objects if deleted and path.startswith(SECRETS_PATH)]:
        del objects[path]
    with pytest.raises(NotAllowed, match="masternode2") as refusal:
        plan_after(scene, repair.begin_rollout)
    assert refusal.value.code is Refusal.ROLLOUT_RUNNING


def test_renewal_during_a_rollout_is_planned_before_4_17():
    assert plan_after(repair.RepairCertificate(), lambda scene: repair.begin_rollout(scene, "4.16.9")).steps
