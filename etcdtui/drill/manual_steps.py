"""Does a procedure's manual steps in the lab, whose machines the user cannot walk up to."""

from __future__ import annotations

import json
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from etcdtui.lab.hosts.fleet import PowerState
from etcdtui.lab.operators.provisioning.hardware import read_node_number

if TYPE_CHECKING:
    from etcdtui.lab.demo import Lab
    from etcdtui.procedures.engine.procedure import Procedure, Step

_ACTIONS_BY_STEP_KEY = {
    "room": ("free-disk",),
    "down": ("cordon", "power-off"),
    "back": ("power-on", "uncordon"),
}


def find_lab_work(lab: Lab, procedure: Procedure, step: Step) -> Callable[[], str] | None:
    """Return a function that does this manual step and says what it did, or None if the lab cannot do it."""
    from etcdtui.procedures.replace.decision import Replacement

    if not isinstance(procedure.decision, Replacement):
        actions = _ACTIONS_BY_STEP_KEY.get(step.key.partition(" ")[0])
        return partial(_run_actions, lab, step.host, *actions) if actions else None
    for decision in procedure.decision.members:
        platform, name = decision.platform, decision.target.name
        if step.key == decision.format_step_key("power off"):
            return partial(_run_actions, lab, name, "power-off")
        needs_plain_host = not (platform.is_host_reinstalled or platform.bare_metal)
        if step.key == decision.format_step_key("host") and needs_plain_host:
            return partial(_build_host, lab, "" if decision.is_exchange else name)
    return None


def _build_host(lab: Lab, name: str) -> str:
    """Build a host in place of the one with this name, or without a name, an additional one."""
    nodes = json.loads(lab.run_action("status"))["nodes"]
    if name in nodes and nodes[name]["power"] != PowerState.DESTROYED.value:
        lab.run_action("destroy-node", name)
    return lab.run_action("build-node", name or f"masternode{max(map(read_node_number, nodes)) + 1}")


def _run_actions(lab: Lab, node: str, *actions: str) -> str:
    return " ".join(lab.run_action(action, node) for action in actions)
