"""The lab's actions for the manual steps of real plans."""

import json
from unittest.mock import Mock

from etcdtui.drill.manual_steps import find_lab_work
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from tests.sim.cluster import NODE_3
from tests.sim.faults import inject


def test_rebuild_destroys_the_old_host_only_if_it_still_exists(simulate):
    cluster, etcdtui = simulate(machines="none")
    inject(cluster, "machine gone", NODE_3)
    etcdtui.wait(600)
    plan = etcdtui.plan(ReplaceRequest(0xA3))
    assert find_lab_work(Mock(), plan, plan.get_step("backup")) is None
    for power, actions in (("destroyed", ["build-node"]), ("off", ["destroy-node", "build-node"])):
        lab = Mock()
        lab.run_action.return_value = json.dumps({"nodes": {NODE_3: {"power": power}}})
        find_lab_work(lab, plan, plan.get_step("host"))()
        assert [call.args for call in lab.run_action.call_args_list[1:]] == [
            (name, NODE_3) for name in actions
        ]
