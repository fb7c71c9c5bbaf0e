"""Faults that restrict access to the API: logins, permissions, pod security and connections."""

from etcdtui.errors import NotAllowed
from etcdtui.lab.action_registry import ActionTarget, register_action
from etcdtui.lab.api.admission import NAMESPACES
from etcdtui.lab.hosts.fleet import LabHost
from etcdtui.lab.supervisor import LabSupervisor


@register_action("restrict-pods", ActionTarget.LAB)
def restrict_pods(lab: LabSupervisor) -> str:
    """Make the default namespace reject privileged pods."""
    lab.api.objects.pods.security_levels["default"] = "restricted"
    return "The default namespace now enforces the restricted pod security level."


@register_action("restrict-all-pods", ActionTarget.LAB)
def restrict_all_pods(lab: LabSupervisor) -> str:
    """Make every namespace reject privileged pods."""
    lab.api.objects.pods.security_levels.update(dict.fromkeys(NAMESPACES, "restricted"))
    return "Every namespace now enforces the restricted pod security level."


@register_action("deny-pods", ActionTarget.LAB)
def deny_pods(lab: LabSupervisor) -> str:
    """Revoke the kubeconfig user's permission to create pods."""
    lab.api.objects.pods.denied_permissions.add("create pods")
    return "The kubeconfig's user is no longer allowed to create pods."


@register_action("deny-exec", ActionTarget.LAB)
def deny_exec(lab: LabSupervisor) -> str:
    """Revoke the kubeconfig user's permission to run commands in pods."""
    lab.api.objects.pods.denied_permissions.update({"create pods/exec", "get pods/exec"})
    return "The kubeconfig's user is no longer allowed to run commands in pods."


@register_action("allow-pods", ActionTarget.LAB)
def allow_pods(lab: LabSupervisor) -> str:
    """Undo restrict-pods, restrict-all-pods, deny-pods and deny-exec."""
    lab.api.objects.pods.security_levels.clear()
    lab.api.objects.pods.denied_permissions.clear()
    return "Creating pods and running commands in them is allowed again."


@register_action("cut-streams", ActionTarget.LAB)
def cut_streams(lab: LabSupervisor) -> str:
    """Drop every connection to the API, as a restarting load balancer does."""
    lab.api.drop_connections()
    return "All connections to the API were dropped."


@register_action("log-in", ActionTarget.LAB)
def log_in(lab: LabSupervisor) -> str:
    """Get a new token, as oc login does. Restoring an earlier backup deletes it."""
    try:
        lab.write_kubeconfig(lab.api.login.log_in())
    except OSError as exc:
        raise NotAllowed(f"Logging in needs etcd: {exc}.") from exc
    return "The kubeconfig has a new token, which is stored in etcd."


@register_action("expire-token", ActionTarget.LAB)
def expire_token(lab: LabSupervisor) -> str:
    """Let the kubeconfig's token expire; log-in undoes it."""
    lab.api.login.expire()
    return "The kubeconfig's token has expired."


@register_action("balancer-down", ActionTarget.LAB)
def stop_balancer(lab: LabSupervisor) -> str:
    """Stop the API's load balancer; the hosts still reach their own API server."""
    lab.api.is_balancer_down = True
    lab.api.drop_connections()
    return "The API's load balancer is down."


@register_action("balancer-up", ActionTarget.LAB)
def start_balancer(lab: LabSupervisor) -> str:
    """Undo balancer-down."""
    lab.api.is_balancer_down = False
    return "The API's load balancer is up."


@register_action("kubelet-off", ActionTarget.RUNNING_HOST)
def disconnect_kubelet(lab: LabSupervisor, host: LabHost) -> str:
    """Make a node's kubelet stop responding; its containers keep running."""
    host.serving = False
    host.record_change()
    lab.api.drop_connections()  # interrupts connections through it; clients reconnect
    return f"The kubelet on {host.node.name} has stopped responding."


@register_action("kubelet-on", ActionTarget.RUNNING_HOST)
def reconnect_kubelet(lab: LabSupervisor, host: LabHost) -> str:
    """Undo kubelet-off."""
    host.serving = True
    host.record_change()
    return f"The kubelet on {host.node.name} is responding again."
