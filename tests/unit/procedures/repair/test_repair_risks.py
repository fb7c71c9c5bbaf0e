"""Repairs of a member during an update, a deletion or a rollout that may never end."""

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.openshift.operators import SECRETS_PATH
from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.procedures.states import GateKind
from tests.support.clusters.views import make_member
from tests.support.prechecks import repair
from tests.support.prechecks.scenario import fail_second_member
from tests.support.procedures.fakes import make_plan_without_history

GUARDED = [scenario_class for scenario_class in repair.SCENARIOS if scenario_class is not repair.RepairDisk]


def plan_after(scenario, fault):
    fault(scenario)
    return make_plan_without_history(RepairRequest(make_member(3).id), scenario.context)


def list_refusals(plan, context):
    results = [check(context) for step in plan.steps for check in step.prechecks]
    return {result.code for result in results if not result.allowed}


@pytest.mark.parametrize("scenario_class", GUARDED)
@pytest.mark.parametrize(
    ("fault", "code"),
    [(repair.update_node, Refusal.UPDATE_RUNNING), (repair.delete_node, Refusal.NODE_DELETING)],
)
def test_repair_on_a_node_that_is_being_updated_or_deleted_requires_a_typed_phrase(
    scenario_class, fault, code
):
    scenario = scenario_class()
    plan = plan_after(scenario, fault)
    first = plan.steps[0]
    assert (first.key, first.gate.kind, first.skippable) == (
        f"accept {code} masternode3",
        GateKind.PHRASE,
        False,
    )
    assert not list_refusals(plan, scenario.context)


@pytest.mark.parametrize("scenario_class", [repair.RepairHungContainer, repair.RepairCertificate])
def test_accepting_the_update_risk_does_not_bypass_the_quorum_check(scenario_class):
    scenario = scenario_class()
    plan = plan_after(scenario, repair.update_node)
    fail_second_member(scenario)
    assert Refusal.QUORUM_AT_RISK in list_refusals(plan, scenario.context)


def test_freeing_disk_space_during_a_node_update_requires_no_typed_phrase():
    scenario = repair.RepairDisk()
    plan = plan_after(scenario, repair.update_node)
    assert not plan.decision.accept and not list_refusals(plan, scenario.context)


@pytest.mark.parametrize("deleted", [False, True])
def test_certificate_renewal_during_a_rollout_is_refused_and_names_the_node(deleted):
    scenario = repair.RepairCertificate()
    objects = scenario.context.get_api_client().objects
    for path in [path for path in objects if deleted and path.startswith(SECRETS_PATH)]:
        del objects[path]
    with pytest.raises(NotAllowed, match="masternode2") as refusal:
        plan_after(scenario, repair.start_rollout)
    assert refusal.value.code is Refusal.ROLLOUT_RUNNING


def test_certificate_renewal_during_a_rollout_is_allowed_before_openshift_4_17():
    assert plan_after(
        repair.RepairCertificate(), lambda scenario: repair.start_rollout(scenario, "4.16.9")
    ).steps
