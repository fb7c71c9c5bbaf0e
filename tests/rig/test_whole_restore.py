"""The restore, with its questions answered."""

from functools import partial

import pytest

from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.restore.plan import RestoreRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending, StepState
from tests.live.replacement_runs import AutoAnsweredRun, assert_settled
from tests.rig.driving import kubectl, monitor_rig, read_member_ids, run_as_root, run_etcdtui, wait_until
from tests.rig.layout import NODES

pytestmark = [pytest.mark.rig, pytest.mark.usefixtures("rig")]


def test_restore_makes_the_api_serve_the_objects_of_the_backup(tmp_path):
    kubectl("create", "configmap", "in-backup")
    run_etcdtui("api", "backup")
    kubectl("delete", "configmap", "in-backup")
    kubectl("create", "configmap", "after-backup")

    def restart_kubelet():
        """Through an old connection it may wait six minutes for an API server, before it starts the pod."""
        host = plan.decision.recovery.host
        run_as_root(next(node for node in NODES if node.name == host), "systemctl restart kubelet")

    with monitor_rig("ssh", tmp_path) as monitor:
        operations = Operations(monitor.cluster, tmp_path)
        plan = operations.plan(RestoreRequest(operations.survey_for_restore()))
        run = AutoAnsweredRun(
            monitor, plan, Journal(tmp_path / "journal"), {("restore", StepState.DONE): restart_kubelet}
        )
        finished = run.run()
        assert finished.ending is Ending.DONE, run.all_messages
        assert finished.incomplete == ""
        assert_settled(monitor)
    for node in NODES:
        names = wait_until(
            partial(kubectl, f"--server=https://{node.address}:6443", "get", "cm", check=False)
        )
        assert "in-backup" in names and "after-backup" not in names
    assert len(read_member_ids()) == 3
