"""Why a node is not Ready or cannot be updated, according to its kubelet and machine-config daemon."""

import shlex
from collections.abc import Sequence
from dataclasses import dataclass, replace

from etcdtui.advice_text import Advice, ShellCommand, fill_template
from etcdtui.model.cluster.operators.messages import end_sentence, shorten_message
from etcdtui.model.cluster.platform import NodeFacts
from etcdtui.text import sanitize

UPDATE_LOG_COMMAND = "oc logs -n openshift-machine-config-operator deploy/machine-config-controller"


@dataclass(frozen=True, slots=True)
class NodeFault:
    """``cause`` is a clause about the node. A message that contains one of the ``markers`` has this cause."""

    markers: tuple[str, ...]
    cause: str
    step: str


_NETWORK_STEP = Advice(
    "Find the network pod that does not start on it:",
    ShellCommand("oc get pods -A --field-selector spec.nodeName={node} | grep -E 'ovn|sdn|multus'"),
)
_RUNTIME_STEP = Advice(
    "Check CRI-O on {node}, and restart it if it hangs:", ShellCommand("sudo systemctl status crio")
)
_KUBELET_FAULTS = (
    NodeFault(
        ("no cni configuration", "cni config uninitialized"), "it has no CNI configuration", _NETWORK_STEP
    ),
    NodeFault(("networkpluginnotready",), "its network plugin is not ready", _NETWORK_STEP),
    NodeFault(("pleg is not healthy",), "its container runtime answers too slowly", _RUNTIME_STEP),
    NodeFault(("container runtime is down",), "its container runtime is down", _RUNTIME_STEP),
)
_UPDATE_FAULTS = (
    NodeFault(
        ("podman pull", "error pulling image", "pinging container registry", "reading manifest"),
        "it cannot pull an image",
        "Check the DNS, the proxy and the pull secret with which {node} reaches the registry. "
        "The update is retried by itself.",
    ),
    NodeFault(
        ("failed to drain",),
        "it cannot be drained",
        Advice(
            "Find the pod that cannot be evicted, and never force out the pod that protects etcd:",
            ShellCommand(UPDATE_LOG_COMMAND),
        ),
    ),
    NodeFault(
        ("unexpected on-disk state", "content mismatch", "mode mismatch"),
        "it differs from its MachineConfig",
        "Undo the change on {node} that the message names. The update is retried by itself.",
    ),
    NodeFault(
        ("no space left on device",),
        "its disk is full",
        Advice("Free up space on {node}:", ShellCommand("sudo du -xhd2 /var | sort -h | tail")),
    ),
    NodeFault(
        ("unreconcilable", "can't reconcile config"),
        "its new MachineConfig cannot be applied",
        Advice(
            "Correct or delete the newest MachineConfig:",
            ShellCommand("oc get machineconfigs --sort-by=.metadata.creationTimestamp"),
        ),
    ),
)


def explain_unready_node(node: NodeFacts) -> NodeFault | None:
    return _find_fault(_KUBELET_FAULTS, node.message, node.name)


def explain_failed_update(node: NodeFacts, message: str) -> NodeFault | None:
    return _find_fault(_UPDATE_FAULTS, message, node.name)


def _find_fault(faults: Sequence[NodeFault], message: str, node: str) -> NodeFault | None:
    message = message.lower()
    for fault in faults:
        if any(marker in message for marker in fault.markers):
            return replace(fault, step=fill_template(fault.step, node=shlex.quote(sanitize(node, 253))))
    return None


def quote_unready_node(node: NodeFacts) -> str:
    """Return the Node's own reason and message as a sentence, or "" if it has neither."""
    parts = dict.fromkeys(shorten_message(part, 300) for part in (node.reason, node.message) if part)
    return end_sentence(": ".join(parts))
