"""Clients that ask too much of etcd."""

from __future__ import annotations

from etcdtui.lab.action_registry import On, action
from etcdtui.lab.hosts.fleet import Host
from etcdtui.lab.runaway import NAMESPACE, Runaway
from etcdtui.lab.supervisor import Supervisor


@action("runaway", On.RUNNING)
def start_runaway(lab: Supervisor, host: Host) -> str:
    """Let a controller rewrite its objects without end, through the API server of a node."""
    scale_down(lab, NAMESPACE)
    lab.runaway = Runaway(host.node)
    return f"A controller in {NAMESPACE} runs away."


@action("scale-down", On.NAMESPACE)
def scale_down(lab: Supervisor, namespace: str) -> str:
    """Stop the controllers of a namespace; in the right one, that ends runaway."""
    if namespace == NAMESPACE and lab.runaway is not None:
        lab.runaway.end()
        lab.runaway = None
    return f"No controller runs in {namespace} any more."
