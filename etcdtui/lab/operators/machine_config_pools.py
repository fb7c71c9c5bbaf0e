"""The machine config pools, the annotations of their nodes, and the status that follows from both.

Source: machine-config-operator, ``pkg/controller/node/status.go``, release-4.12 and 4.19. A pool also reports
Updating while one of its nodes is cordoned or not Ready, even if all have their configuration.
"""

import uuid
from collections.abc import Sequence

from etcdtui.lab.metadata import UUID_NAMESPACE, Document
from etcdtui.lab.object_store import POOLS, LabObjectStore
from etcdtui.lab.operators.conditions import ConditionReport

_PREFIX = "machineconfiguration.openshift.io"
CURRENT_CONFIG_ANNOTATION = f"{_PREFIX}/currentConfig"
DESIRED_CONFIG_ANNOTATION = f"{_PREFIX}/desiredConfig"
STATE_ANNOTATION = f"{_PREFIX}/state"
DESIRED_DRAIN_ANNOTATION = f"{_PREFIX}/desiredDrain"
LAST_DRAIN_ANNOTATION = f"{_PREFIX}/lastAppliedDrain"
_ROLE_LABEL_PREFIX = "node-role.kubernetes.io"
_FAILED_STATES = ("Degraded", "Unreconcilable")


def create_pools(store: LabObjectStore, *names: str) -> None:
    """Create pools with their first configuration."""
    for name in names:
        selector = {"matchLabels": {f"{_ROLE_LABEL_PREFIX}/{name}": ""}}
        spec = {
            "configuration": {"name": make_config_name(name, "1")},
            "nodeSelector": selector,
            "paused": False,
        }
        store.create(POOLS, {"metadata": {"name": name}, "spec": spec})


def get_up_to_date_annotations(store: LabObjectStore, pool: str) -> dict[str, str]:
    """Return the annotations of a node that has its pool's current configuration."""
    stored = store.find(POOLS, pool)
    return build_done_annotations(stored["spec"]["configuration"]["name"]) if stored else {}


def make_config_name(pool: str, seed: str) -> str:
    digest = uuid.uuid5(UUID_NAMESPACE, f"{pool}/{seed}").hex
    return f"rendered-{pool}-{digest}"


def build_done_annotations(configuration: str) -> dict[str, str]:
    drain = f"uncordon-{configuration}"
    config_annotations = {CURRENT_CONFIG_ANNOTATION: configuration, DESIRED_CONFIG_ANNOTATION: configuration}
    return {
        **config_annotations,
        STATE_ANNOTATION: "Done",
        DESIRED_DRAIN_ANNOTATION: drain,
        LAST_DRAIN_ANNOTATION: drain,
    }


def summarize_pool(pool: Document, nodes: Sequence[Document]) -> tuple[Document, list[ConditionReport]]:
    """Return the counts and the conditions in the status of a pool that has these nodes."""
    spec = pool["spec"]
    config_name = spec["configuration"]["name"]
    updated = [
        node
        for node in nodes
        if _is_done(node) and get_annotation(node, CURRENT_CONFIG_ANNOTATION) == config_name
    ]
    counts = {
        "machineCount": len(nodes),
        "updatedMachineCount": len(updated),
        "readyMachineCount": sum(map(is_schedulable, updated)),
        "unavailableMachineCount": sum(map(is_unavailable, nodes)),
        "degradedMachineCount": sum(map(has_failed, nodes)),
    }
    is_updated = counts["readyMachineCount"] == len(nodes)
    message = "" if is_updated else f"All nodes are updating to MachineConfig {config_name}"
    if spec.get("paused") and not is_updated:
        message = f"Pool is paused; will not update to MachineConfig {config_name}"
    return counts, [
        ConditionReport("Updated", is_updated, "", ""),
        ConditionReport("Updating", not is_updated and not spec.get("paused"), "", message),
        ConditionReport("Degraded", bool(counts["degradedMachineCount"]), "", ""),
    ]


def is_unavailable(node: Document) -> bool:
    """Return whether the node counts against maxUnavailable, as it does from the moment of its choice."""
    return not is_schedulable(node) or not (_is_done(node) or has_failed(node))


def is_schedulable(node: Document) -> bool:
    is_ready = any(
        condition["type"] == "Ready" and condition["status"] == "True"
        for condition in node["status"]["conditions"]
    )
    return is_ready and not node["spec"].get("unschedulable")


def has_failed(node: Document) -> bool:
    return get_annotation(node, STATE_ANNOTATION) in _FAILED_STATES


def get_annotation(node: Document, annotation: str) -> str:
    return str(node["metadata"].get("annotations", {}).get(annotation, ""))


def _is_done(node: Document) -> bool:
    """Return whether a node has its desired configuration, and no update is in progress."""
    current = get_annotation(node, CURRENT_CONFIG_ANNOTATION)
    desired = get_annotation(node, DESIRED_CONFIG_ANNOTATION)
    return current == desired and get_annotation(node, STATE_ANNOTATION) == "Done"
