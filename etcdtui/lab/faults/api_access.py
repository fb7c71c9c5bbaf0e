"""Restrictions of the API: permissions, pod security, interrupted connections."""

from __future__ import annotations

from etcdtui.lab.action_registry import On, action
from etcdtui.lab.api.admission import NAMESPACES
from etcdtui.lab.hosts.fleet import Host
from etcdtui.lab.supervisor import Supervisor


@action("restrict-pods", On.LAB)
def restrict_pods(lab: Supervisor) -> str:
    """Let the namespace default refuse privileged pods."""
    lab.api.world.pods.security["default"] = "restricted"
    return "default enforces the pod security level restricted."


@action("restrict-all-pods", On.LAB)
def restrict_all_pods(lab: Supervisor) -> str:
    """Let every namespace refuse privileged pods."""
    lab.api.world.pods.security.update(dict.fromkeys(NAMESPACES, "restricted"))
    return "Every namespace enforces the pod security level restricted."


@action("deny-pods", On.LAB)
def deny_pods(lab: Supervisor) -> str:
    """Take the right to make pods from the kubeconfig's user."""
    lab.api.world.pods.denied.add("create pods")
    return "The user of the kubeconfig may not create pods."


@action("deny-exec", On.LAB)
def deny_exec(lab: Supervisor) -> str:
    """Take the right to run commands in pods from the kubeconfig's user."""
    lab.api.world.pods.denied.update({"create pods/exec", "get pods/exec"})
    return "The user of the kubeconfig may not run commands in pods."


@action("allow-pods", On.LAB)
def allow_pods(lab: Supervisor) -> str:
    """End restrict-pods, restrict-all-pods, deny-pods and deny-exec."""
    lab.api.world.pods.security.clear()
    lab.api.world.pods.denied.clear()
    return "Pods may be made, and commands run in them."


@action("cut-streams", On.LAB)
def cut_streams(lab: Supervisor) -> str:
    """End every connection to the API, as a load balancer does that restarts."""
    lab.api.cut()
    return "Every connection to the API was cut."


@action("kubelet-off", On.RUNNING)
def kubelet_off(lab: Supervisor, host: Host) -> str:
    """Let the kubelet of a node answer nobody; its containers run on."""
    host.serving = False
    host.mark()
    lab.api.cut()  # interrupts connections through it; clients reconnect
    return f"The kubelet of {host.node.name} answers nobody."


@action("kubelet-on", On.RUNNING)
def kubelet_on(lab: Supervisor, host: Host) -> str:
    """End kubelet-off."""
    host.serving = True
    host.mark()
    return f"The kubelet of {host.node.name} answers again."
