"""Steps that delete objects of the API read them again after the confirmation, however quickly it came."""

from dataclasses import replace
from math import inf

import pytest

from etcdtui.openshift.api_objects import NODES_PATH
from etcdtui.openshift.machine_api import MACHINES_PATH
from etcdtui.openshift.operators import SECRETS_PATH
from etcdtui.procedures.journal.writer import Journal
from tests.support.prechecks.replacement import ReplaceLostMachine, reassign_machine, rejoin_member
from tests.support.prechecks.scenario import confirm_after
from tests.support.procedures.fake_replacement import SECRET_NAMES
from tests.support.procedures.fakes import FAST_INTERVALS, make_procedure, run_procedure


def list_deleted_after(change, step, context, journal):
    """Run the step alone, with a change at its gate. The engine does not repeat the prechecks."""
    user = confirm_after(change)
    run_procedure(
        make_procedure(step),
        Journal(journal),
        context=context,
        user=user,
        intervals=replace(FAST_INTERVALS, max_precheck_age=inf),
    )
    assert user.questions[0].gate
    return [name for verb, name in context.fake_api.writes if verb == "delete"]


def recreate_machine(scenario):
    scenario.context.fake_api.objects[f"{MACHINES_PATH}/prod-master-2"]["metadata"]["uid"] = "another"


@pytest.mark.parametrize("fault", [reassign_machine, rejoin_member, recreate_machine])
def test_machine_is_not_deleted_if_it_changed_during_the_prompt(fault, tmp_path):
    scenario = ReplaceLostMachine().advance_to("machine old")
    assert list_deleted_after(lambda: fault(scenario), scenario.step, scenario.context, tmp_path) == []
    assert f"{MACHINES_PATH}/prod-master-2" in scenario.context.fake_api.objects


def test_secret_is_not_deleted_if_it_was_reissued_during_the_prompt(tmp_path):
    scenario = ReplaceLostMachine().advance_to("secrets")
    metadata = scenario.context.fake_api.objects[f"{SECRETS_PATH}/{SECRET_NAMES[0]}"]["metadata"]
    deleted = list_deleted_after(
        lambda: metadata.update(uid="another"), scenario.step, scenario.context, tmp_path
    )
    assert sorted(deleted) == SECRET_NAMES[1:]


@pytest.mark.parametrize(("ready", "deleted"), [("True", []), ("False", ["masternode3"])])
def test_old_node_is_deleted_unless_it_became_ready_during_the_prompt(ready, deleted, tmp_path):
    scenario = ReplaceLostMachine().advance_to("old node")
    (condition,) = scenario.context.fake_api.objects[f"{NODES_PATH}/masternode3"]["status"]["conditions"]
    names = list_deleted_after(
        lambda: condition.update(status=ready), scenario.step, scenario.context, tmp_path
    )
    assert names == deleted
