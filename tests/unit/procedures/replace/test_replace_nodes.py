"""The old Node in a replacement: when it is deleted, when it is kept, and what waits for it."""

from dataclasses import replace

import pytest

from etcdtui.errors import Forbidden, InvalidObject, NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.platform import (
    CONTROL_PLANE_OPERATORS,
    NodeFacts,
    OperatorCondition,
    OperatorFacts,
)
from etcdtui.openshift.api_objects import NODES_PATH
from etcdtui.openshift.machine_api import MACHINE_SETS_PATH, MACHINES_PATH
from etcdtui.procedures.engine.procedure import WARNING_FACT
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.registry import rebuild_for_resume
from etcdtui.procedures.states import Ending
from tests.support.prechecks.replacement import ReplaceLostMachine
from tests.support.prechecks.scenario import fail_second_member
from tests.support.procedures.fake_replacement import (
    ConfirmingUser,
    FakeApi,
    FakeReplacementCluster,
    make_view_with_member_down,
)
from tests.support.procedures.fakes import make_procedure, run_procedure
from tests.support.records import record_plan

OLD_NODE = f"{NODES_PATH}/masternode3"
DELETION = "oc delete node masternode3"


def list_keys(plan):
    return [step.key for step in plan.steps]


def change_facts(cluster, **changes):
    reading = cluster.current_view.api
    cluster.current_view = replace(
        cluster.current_view, api=replace(reading, value=replace(reading.value, **changes))
    )


def add_unready_node(cluster, name):
    change_facts(cluster, nodes=(*cluster.current_view.api.value.nodes, NodeFacts(name, "", False)))


@pytest.mark.parametrize("platform", [{}, {"sets": True}, {"machines": False}], ids=str)
def test_node_is_deleted_once_after_the_member_is_removed_and_before_its_secrets_are_deleted(platform):
    keys = list_keys(FakeReplacementCluster(objects=FakeApi.openshift(**platform)).plan())
    assert keys[keys.index("guard off") :][:4] == ["guard off", "remove", "old node", "secrets"]
    assert keys.count("old node") == 1


def test_node_is_kept_when_the_host_is_not_rebuilt():
    cluster = FakeReplacementCluster(make_view_with_member_down(crashing=True))
    assert {"old node", "static pods"}.isdisjoint(list_keys(cluster.plan()))
    assert cluster.fake_api.dry_run_deletes == []


def test_plan_has_no_deletion_step_for_a_node_that_is_already_gone():
    cluster = FakeReplacementCluster(objects=FakeApi.openshift(machines=False))
    del cluster.fake_api.objects[OLD_NODE]
    assert "old node" not in list_keys(cluster.plan())


def test_rebuilt_node_with_the_same_name_is_not_deleted(tmp_path):
    scenario = ReplaceLostMachine().advance_to("old node")
    scenario.context.fake_api.objects[OLD_NODE]["metadata"]["uid"] = "of-the-rebuilt-host"
    finished, _ = run_procedure(
        make_procedure(scenario.step), Journal(tmp_path), context=scenario.context, user=ConfirmingUser()
    )
    assert finished.ending is Ending.DONE and OLD_NODE in scenario.context.fake_api.objects


def test_node_that_is_ready_again_is_kept_with_a_warning():
    cluster = FakeReplacementCluster(objects=FakeApi.openshift(machines=False))
    step = cluster.plan().get_step("old node")
    cluster.fake_api.objects[OLD_NODE]["status"]["conditions"][0]["status"] = "True"
    result = step.already_done(cluster)
    assert result.allowed and DELETION in result.facts[WARNING_FACT]


@pytest.mark.parametrize("machines", [True, False])
def test_replacement_journaled_by_an_older_version_resumes_with_its_original_steps(machines):
    record = record_plan(FakeReplacementCluster(objects=FakeApi.openshift(machines=machines)).plan())
    del record.parameters["members"][0]["platform"]["node_uid"]
    deletion = next(step for step in record.steps if step.key == "old node")
    steps = [step for step in record.steps if step.key not in ("old node", "static pods")]
    if not machines:
        steps.insert([step.key for step in steps].index("scale"), deletion)
    older = replace(record, steps=tuple(steps))
    assert list_keys(rebuild_for_resume(older)) == list_keys(older)


def test_wait_for_the_new_node_suggests_deleting_the_old_node():
    cluster = FakeReplacementCluster(objects=FakeApi.openshift(machines=False))
    result = cluster.plan().get_step("node").goal.check(cluster)
    assert not result.allowed and DELETION in result.reason


def test_wait_for_the_new_node_continues_if_the_old_node_registers_again():
    cluster = FakeReplacementCluster(objects=FakeApi.openshift(machines=False))
    check = cluster.plan().get_step("node").goal.check
    cluster.join_member(4)
    assert check(cluster).allowed
    add_unready_node(cluster, "masternode3")
    assert not check(cluster).allowed and DELETION in check(cluster).reason


def test_plan_warns_about_another_unready_node():
    cluster = FakeReplacementCluster()
    assert "oc delete node" not in cluster.plan().warning
    add_unready_node(cluster, "masternode9")
    assert cluster.plan().warning.endswith("oc delete node masternode9")


@pytest.mark.parametrize(
    ("progressing", "code"), [("True", Refusal.ROLLOUT_RUNNING), ("False", Refusal.QUORUM_AT_RISK)]
)
def test_member_down_during_a_rollout_is_reported_as_a_rollout_not_a_quorum_risk(progressing, code, tmp_path):
    scenario = ReplaceLostMachine().advance_to("secrets")
    change_facts(
        scenario.context, conditions=(OperatorCondition("NodeInstallerProgressing", progressing, ""),)
    )
    fail_second_member(scenario)
    finished, started = scenario.run_step(tmp_path)
    assert (finished.code, started) == (code, False)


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
def test_final_wait_includes_the_scheduler_on_the_rebuilt_host(changes, passes, warns):
    cluster = FakeReplacementCluster()
    check = cluster.plan().get_step("static pods").goal.check
    cluster.join_member(3)
    *others, scheduler = (OperatorFacts(name, True, False, False) for name in CONTROL_PLANE_OPERATORS)
    change_facts(cluster, operators=(*others, replace(scheduler, **changes)))
    result = check(cluster)
    assert (result.allowed, WARNING_FACT in result.facts) == (passes, warns)


def fail_at(cluster, verb, failing_path, error):
    call = getattr(cluster.fake_api, verb)

    def fail(path, **options):
        if path == failing_path:
            raise error
        return call(path, **options)

    setattr(cluster.fake_api, verb, fail)


def test_planning_deletes_the_machine_and_the_node_only_as_a_dry_run():
    cluster = FakeReplacementCluster()
    cluster.plan()
    assert (cluster.fake_api.dry_run_deletes, cluster.fake_api.writes) == (
        ["prod-master-2", "masternode3"],
        [],
    )


@pytest.mark.parametrize("error", [Forbidden, InvalidObject])
@pytest.mark.parametrize("path", [f"{MACHINES_PATH}/prod-master-2", OLD_NODE])
def test_plan_is_refused_when_a_webhook_denies_a_deletion(path, error):
    cluster = FakeReplacementCluster()
    fail_at(cluster, "delete", path, error('admission webhook "managed" denied the request.'))
    with pytest.raises(NotAllowed) as refusal:
        cluster.plan()
    assert refusal.value.code is Refusal.NO_ACCESS and refusal.value.hint


def test_plan_is_allowed_when_a_webhook_does_not_support_dry_runs():
    cluster = FakeReplacementCluster()
    fail_at(cluster, "delete", OLD_NODE, InvalidObject('admission webhook "old" does not support dry run.'))
    assert "old node" in list_keys(cluster.plan())


@pytest.mark.parametrize("path", [MACHINES_PATH, MACHINE_SETS_PATH])
def test_plan_is_refused_when_machines_or_machine_sets_cannot_be_listed(path):
    cluster = FakeReplacementCluster(objects=FakeApi.openshift(sets=True))
    fail_at(cluster, "get_list", path, Forbidden("It may not be listed.", "Ask for the right to list it."))
    with pytest.raises(NotAllowed) as refusal:
        cluster.plan()
    assert (refusal.value.code, refusal.value.hint) == (Refusal.NO_ACCESS, "Ask for the right to list it.")
