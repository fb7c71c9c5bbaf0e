"""Loads all lab actions and runs them."""

from __future__ import annotations

import time

from etcdtui.errors import NotAllowed
from etcdtui.lab import status, user_keys
from etcdtui.lab.action_registry import ACTIONS, Action, On, Order
from etcdtui.lab.faults import (
    api_access,
    database,
    disasters,
    etcd_process,
    healing,
    http_ports,
    load,
    nodes,
    troubles,
)
from etcdtui.lab.supervisor import Supervisor

# These modules register their actions when they are imported.
_MODULES = (
    api_access,
    database,
    disasters,
    etcd_process,
    healing,
    http_ports,
    load,
    nodes,
    status,
    troubles,
    user_keys,
)
__all__ = ["ACTIONS", "check", "perform"]


def perform(lab: Supervisor, name: str, node: str | None) -> str:
    """Run an action and return a message for the user. Raises NotAllowed for an unknown name."""
    action = check(name, node)
    said = _run(lab, action, node)
    if not action.looks:
        lab.orders.append(Order(name, node, time.time()))
    return said


def _run(lab: Supervisor, action: Action, node: str | None) -> str:
    if node is None or action.on is On.LAB:
        return action.run(lab)
    if action.on in (On.NAME, On.NAMESPACE):
        return action.run(lab, node)
    host = lab.fleet.running(node) if action.on is On.RUNNING else lab.fleet.host(node)
    return action.run(lab, host)


def check(name: str, node: str | None) -> Action:
    """Return the action with that name. Raises NotAllowed if it is unknown or its argument is wrong."""
    action = ACTIONS.get(name)
    if action is None:
        raise NotAllowed(f"There is no lab action {name!r}.", f"Actions: {', '.join(sorted(ACTIONS))}.")
    if action.on is On.NAMESPACE and not node:
        raise NotAllowed(f"{name} needs a namespace.", f"For example: {name} default")
    if action.on is not On.LAB and not node:
        raise NotAllowed(f"{name} needs a node.", f"For example: {name} masternode1")
    if node and action.on is On.LAB:
        raise NotAllowed(f"{name} applies to the whole lab, not to {node}.")
    return action
