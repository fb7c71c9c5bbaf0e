"""Faults that restrict access to the API: permissions, pod security and dropped connections."""

from __future__ import annotations

from etcdtui.lab.action_registry import On, action
from etcdtui.lab.api.admission import NAMESPACES
from etcdtui.lab.hosts.fleet import Host
from etcdtui.lab.supervisor import Supervisor


@action("restrict-pods", On.LAB)
def restrict_pods(lab: Supervisor) -> str:
    """Make the default namespace reject privileged pods."""
    lab.api.world.pods.security["default"] = "restricted"
    return "The default namespace now enforces the restricted pod security level."


@action("restrict-all-pods", On.LAB)
def restrict_all_pods(lab: Supervisor) -> str:
    """Make every namespace reject privileged pods."""
    lab.api.world.pods.security.update(dict.fromkeys(NAMESPACES, "restricted"))
    return "Every namespace now enforces the restricted pod security level."


@action("deny-pods", On.LAB)
def deny_pods(lab: Supervisor) -> str:
    """Revoke the kubeconfig user's permission to create pods."""
    lab.api.world.pods.denied.add("create pods")
    return "The kubeconfig's user is no longer allowed to create pods."


@action("deny-exec", On.LAB)
def deny_exec(lab: Supervisor) -> str:
    """Revoke the kubeconfig user's permission to run commands in pods."""
    lab.api.world.pods.denied.update({"create pods/exec", "get pods/exec"})
    return "The kubeconfig's user is no longer allowed to run commands in pods."


@action("allow-pods", On.LAB)
def allow_pods(lab: Supervisor) -> str:
    """Undo restrict-pods, restrict-all-pods, deny-pods and deny-exec."""
    lab.api.world.pods.security.clear()
    lab.api.world.pods.denied.clear()
    return "Creating pods and running commands in them is allowed again."


@action("cut-streams", On.LAB)
def cut_streams(lab: Supervisor) -> str:
    """Drop every connection to the API, as a restarting load balancer does."""
    lab.api.cut()
    return "All connections to the API were dropped."


@action("kubelet-off", On.RUNNING)
def kubelet_off(lab: Supervisor, host: Host) -> str:
    """Make a node's kubelet stop responding; its containers keep running."""
    host.serving = False
    host.mark()
    lab.api.cut()  # interrupts connections through it; clients reconnect
    return f"The kubelet on {host.node.name} has stopped responding."


@action("kubelet-on", On.RUNNING)
def kubelet_on(lab: Supervisor, host: Host) -> str:
    """Undo kubelet-off."""
    host.serving = True
    host.mark()
    return f"The kubelet on {host.node.name} is responding again."
