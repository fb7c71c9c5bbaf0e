"""Loads all lab actions and runs them."""

import time

from etcdtui.errors import NotAllowed
from etcdtui.lab import status, user_keys
from etcdtui.lab.action_registry import ACTIONS, ActionTarget, LabAction, LoggedAction
from etcdtui.lab.faults import (
    api_access,
    bare_metal,
    database,
    disasters,
    etcd_process,
    healing,
    http_ports,
    load,
    minor_faults,
    nodes,
)
from etcdtui.lab.supervisor import LabSupervisor

# These modules register their actions when they are imported.
_MODULES = (
    api_access,
    bare_metal,
    database,
    disasters,
    etcd_process,
    healing,
    http_ports,
    load,
    nodes,
    status,
    minor_faults,
    user_keys,
)
__all__ = ["ACTIONS", "perform_action", "validate_action"]


def perform_action(lab: LabSupervisor, name: str, node: str | None) -> str:
    """Run an action and return a message for the user. Raises NotAllowed for an unknown name."""
    action = validate_action(name, node)
    message = _call_with_target(lab, action, node)
    if not action.read_only:
        lab.action_log.append(LoggedAction(name, node, time.time()))
        lab.machines.step()  # so that the Machines show its effect by the time it returns
    return message


def _call_with_target(lab: LabSupervisor, action: LabAction, node: str | None) -> str:
    """Call an action with the argument that its target requires: none, a name or a host."""
    if node is None or action.target is ActionTarget.LAB:
        return action.run(lab)
    if action.target in (ActionTarget.NAME, ActionTarget.NAMESPACE):
        return action.run(lab, node)
    if action.target is ActionTarget.RUNNING_HOST:
        return action.run(lab, lab.fleet.get_running_host(node))
    return action.run(lab, lab.fleet.get_host(node))


def validate_action(name: str, node: str | None) -> LabAction:
    """Return the action with that name. Raises NotAllowed if it is unknown or its argument is wrong."""
    action = ACTIONS.get(name)
    if action is None:
        raise NotAllowed(f"There is no lab action {name!r}.", f"Actions: {', '.join(sorted(ACTIONS))}.")
    if action.target is ActionTarget.NAMESPACE and not node:
        raise NotAllowed(f"{name} needs a namespace.", f"For example: {name} default")
    if action.target is not ActionTarget.LAB and not node:
        raise NotAllowed(f"{name} needs a node.", f"For example: {name} masternode1")
    if node and action.target is ActionTarget.LAB:
        raise NotAllowed(f"{name} applies to the whole lab, not to {node}.")
    return action
