"""The restore, with its questions answered."""

from functools import partial

import pytest

from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.restore.plan import RestoreRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending, StepState
from tests.live.guiding import Guided
from tests.rig.driving import etcdtui, kubectl, read_member_ids, wait, watch_rig
from tests.rig.layout import NODES

pytestmark = [pytest.mark.rig, pytest.mark.usefixtures("rig")]


def test_restore_makes_the_api_serve_the_objects_of_the_backup(tmp_path):
    kubectl("create", "configmap", "in-backup")
    etcdtui("api", "backup")
    kubectl("delete", "configmap", "in-backup")
    kubectl("create", "configmap", "after-backup")

    def redeploy():  # the stand-in does not begin by itself, and is asked only after 5 minutes
        patch = '{"spec": {"forceRedeploymentReason": "restored"}}'
        wait(lambda: kubectl("patch", "etcd", "cluster", "--type=merge", "-p", patch, check=False))

    with watch_rig("ssh", tmp_path) as watch:
        operations = Operations(watch.cluster, tmp_path)
        plan = operations.plan(RestoreRequest(operations.look_for_restore()))
        deeds = {("redeploy etcd", StepState.RUNNING): redeploy}
        guided = Guided(watch, plan, Journal(tmp_path / "journal"), deeds)
        assert guided.run().ending is Ending.DONE, guided.told
    for node in NODES:
        names = wait(partial(kubectl, f"--server=https://{node.address}:6443", "get", "cm", check=False))
        assert "in-backup" in names and "after-backup" not in names
    assert len(read_member_ids()) == 3
