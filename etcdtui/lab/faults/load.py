"""Clients that overload etcd."""

from __future__ import annotations

from etcdtui.lab.action_registry import On, action
from etcdtui.lab.hosts.fleet import Host
from etcdtui.lab.runaway import NAMESPACE, Runaway
from etcdtui.lab.supervisor import Supervisor


@action("runaway", On.RUNNING)
def start_runaway(lab: Supervisor, host: Host) -> str:
    """Start a controller that rewrites its objects endlessly through a node's API server."""
    scale_down(lab, NAMESPACE)
    lab.runaway = Runaway(host.node)
    return f"A runaway controller is now writing in {NAMESPACE}."


@action("scale-down", On.NAMESPACE)
def scale_down(lab: Supervisor, namespace: str) -> str:
    """Stop the controllers of a namespace; in the right namespace, this undoes runaway."""
    if namespace == NAMESPACE and lab.runaway is not None:
        lab.runaway.end()
        lab.runaway = None
    return f"All controllers in {namespace} are stopped."
