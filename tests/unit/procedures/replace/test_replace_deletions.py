"""Steps that delete objects of the API read them again after the confirmation, however quickly it came."""

from dataclasses import replace
from math import inf

import pytest

from etcdtui.openshift.api_objects import NODES_PATH
from etcdtui.openshift.machine_api import MACHINES_PATH
from etcdtui.openshift.operators import SECRETS_PATH
from etcdtui.procedures.journal.writer import Journal
from tests.procedures import QUICK, procedure, run
from tests.replacing import SECRET_NAMES
from tests.support.prechecks.replacement import ReplaceLostMachine, reassign_machine, rejoin_member
from tests.support.prechecks.scene import confirm_after


def list_deleted_after(change, step, context, journal):
    """Run the step alone, with a change at its gate. The engine does not repeat the prechecks."""
    human = confirm_after(change)
    run(
        procedure(step),
        Journal(journal),
        context=context,
        human=human,
        pace=replace(QUICK, max_precheck_age=inf),
    )
    assert human.questions[0].gate
    return [name for verb, name in context.api_.wrote if verb == "delete"]


def recreate_machine(scene):
    scene.context.api_.objects[f"{MACHINES_PATH}/prod-master-2"]["metadata"]["uid"] = "another"


@pytest.mark.parametrize("fault", [reassign_machine, rejoin_member, recreate_machine])
def test_machine_is_kept_after_a_change_at_the_gate(fault, tmp_path):
    scene = ReplaceLostMachine().advance_to("machine old")
    assert list_deleted_after(lambda: fault(scene), scene.step, scene.context, tmp_path) == []
    assert f"{MACHINES_PATH}/prod-master-2" in scene.context.api_.objects


def test_secret_is_kept_when_it_was_issued_again_at_the_gate(tmp_path):
    scene = ReplaceLostMachine().advance_to("secrets")
    metadata = scene.context.api_.objects[f"{SECRETS_PATH}/{SECRET_NAMES[0]}"]["metadata"]
    deleted = list_deleted_after(lambda: metadata.update(uid="another"), scene.step, scene.context, tmp_path)
    assert sorted(deleted) == SECRET_NAMES[1:]


@pytest.mark.parametrize(("ready", "deleted"), [("True", []), ("False", ["masternode3"])])
def test_old_node_is_deleted_unless_it_became_ready_at_the_gate(ready, deleted, tmp_path):
    scene = ReplaceLostMachine().advance_to("old node")
    (condition,) = scene.context.api_.objects[f"{NODES_PATH}/masternode3"]["status"]["conditions"]
    names = list_deleted_after(lambda: condition.update(status=ready), scene.step, scene.context, tmp_path)
    assert names == deleted
