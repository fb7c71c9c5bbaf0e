"""The demo's fault menu names the nodes that a fault affects, and the fault affects those."""

import json
from typing import Any
from unittest.mock import Mock, patch

from etcdtui.config.clusters import ClusterConfig
from etcdtui.drill.demo import Demo
from etcdtui.drill.fault_menu import plan_faults
from etcdtui.lab.action_registry import ActionTarget
from etcdtui.lab.faults.actions import ACTIONS
from etcdtui.ui.ports import MenuEntry

HEALTHY = {"power": "on", "etcd": "healthy", "node": True}
STOPPED = {**HEALTHY, "etcd": "no answer"}
OFF = {**STOPPED, "power": "off"}


def make_nodes(*states: dict[str, Any]) -> dict[str, dict[str, Any]]:
    return {f"masternode{number}": state for number, state in enumerate(states, 1)}


def test_every_fault_of_a_node_names_the_last_healthy_member():
    faults = plan_faults(make_nodes(HEALTHY, HEALTHY, STOPPED))
    node_faults = [fault for fault in faults if ACTIONS[fault.action].target is not ActionTarget.LAB]
    assert len(node_faults) == 6
    assert all(fault.node == "masternode2" and fault.node in fault.name for fault in node_faults)


def test_quorum_loss_names_the_hosts_that_stay_on():
    assert (
        plan_faults(make_nodes(HEALTHY, HEALTHY, HEALTHY))[-1].name == "Lose quorum: all but masternode1 off"
    )
    assert plan_faults(make_nodes(OFF, HEALTHY, HEALTHY))[-1].name == "Lose quorum: all but masternode2 off"
    assert plan_faults(make_nodes(HEALTHY))[-1].name == "Lose quorum: all hosts off"


def test_menu_without_a_healthy_member_offers_healing_and_no_fault_of_a_node():
    faults = plan_faults(make_nodes(STOPPED, OFF, OFF))
    assert faults[0].action == "heal"
    assert not any("masternode" in fault.name for fault in faults)


def test_fault_affects_the_named_node_even_if_the_lab_has_changed_since(tmp_path):
    lab = Mock()
    demo = Demo(lab, ClusterConfig("lab"), tmp_path)
    demo.wait_for_backup = Mock()
    lab.run_action.return_value = json.dumps({"nodes": make_nodes(HEALTHY, HEALTHY, STOPPED)})
    assert "Stop etcd on masternode2" in [entry.name for entry in demo.list_faults()]
    lab.run_action.return_value = json.dumps({"nodes": make_nodes(HEALTHY, HEALTHY, HEALTHY)})
    demo.apply_fault("Stop etcd on masternode2")
    assert lab.run_action.call_args.args == ("stop", "masternode2")


def test_deleting_a_namespace_names_the_command_that_recovers_it(tmp_path):
    lab = Mock()
    lab.run_action.side_effect = [json.dumps({"nodes": make_nodes(HEALTHY)}), "Deleted."]
    demo = Demo(lab, Mock(), tmp_path)
    assert MenuEntry("Delete a namespace", ":recover shop-production") in demo.list_faults()
    with patch.object(demo, "wait_for_backup"):
        assert demo.apply_fault("Delete a namespace").endswith(" :recover shop-production")
