"""The restore, with its questions answered."""

from functools import partial

import pytest

from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.restore.plan import RestoreRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending, StepState
from tests.live.guiding import Guided, assert_settled
from tests.rig.driving import etcdtui, kubectl, read_member_ids, sudo, wait, watch_rig
from tests.rig.layout import NODES

pytestmark = [pytest.mark.rig, pytest.mark.usefixtures("rig")]


def test_restore_makes_the_api_serve_the_objects_of_the_backup(tmp_path):
    kubectl("create", "configmap", "in-backup")
    etcdtui("api", "backup")
    kubectl("delete", "configmap", "in-backup")
    kubectl("create", "configmap", "after-backup")

    def restart_kubelet():
        """Through an old connection it may wait six minutes for an API server, before it starts the pod."""
        host = plan.decision.recovery.host
        sudo(next(node for node in NODES if node.name == host), "systemctl restart kubelet")

    with watch_rig("ssh", tmp_path) as watch:
        operations = Operations(watch.cluster, tmp_path)
        plan = operations.plan(RestoreRequest(operations.survey_for_restore()))
        guided = Guided(
            watch, plan, Journal(tmp_path / "journal"), {("restore", StepState.DONE): restart_kubelet}
        )
        finished = guided.run()
        assert finished.ending is Ending.DONE, guided.told
        assert finished.incomplete == ""
        assert_settled(watch)
    for node in NODES:
        names = wait(partial(kubectl, f"--server=https://{node.address}:6443", "get", "cm", check=False))
        assert "in-backup" in names and "after-backup" not in names
    assert len(read_member_ids()) == 3
