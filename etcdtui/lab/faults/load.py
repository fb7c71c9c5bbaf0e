"""Clients that overload etcd."""

from etcdtui.lab.action_registry import ActionTarget, register_action
from etcdtui.lab.hosts.fleet import LabHost
from etcdtui.lab.runaway import NAMESPACE, RunawayController
from etcdtui.lab.supervisor import LabSupervisor


@register_action("runaway", ActionTarget.RUNNING_HOST)
def start_runaway(lab: LabSupervisor, host: LabHost) -> str:
    """Start a controller that rewrites its objects endlessly through a node's API server."""
    scale_down(lab, NAMESPACE)
    lab.runaway = RunawayController(host.node)
    return f"A runaway controller is now writing in {NAMESPACE}."


@register_action("scale-down", ActionTarget.NAMESPACE)
def scale_down(lab: LabSupervisor, namespace: str) -> str:
    """Stop the controllers of a namespace; in the right namespace, this undoes runaway."""
    if namespace == NAMESPACE and lab.runaway is not None:
        lab.runaway.stop()
        lab.runaway = None
    return f"All controllers in {namespace} are stopped."
