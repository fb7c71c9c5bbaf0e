"""Machine config pools with their status, which is computed from their nodes.

Like pkg/controller/node/status.go in openshift/machine-config-operator: a pool also reports Updating while
one of its nodes is cordoned or not Ready, even if all have their configuration.
"""

from __future__ import annotations

from etcdtui.lab.api import objects
from etcdtui.lab.api.objects import LabObjects
from etcdtui.lab.metadata import Document, build_condition
from etcdtui.lab.object_store import POOLS
from etcdtui.lab.operators.machine_config_pools import (
    CURRENT_CONFIG_ANNOTATION,
    DESIRED_CONFIG_ANNOTATION,
    STATE_ANNOTATION,
)

_FAILED_STATES = ("Degraded", "Unreconcilable")


def list_pools(lab: LabObjects) -> list[Document]:
    """Return all pools, each with a status computed from its nodes."""
    nodes = objects.list_nodes(lab)
    return [{**pool, "status": _compute_pool_status(lab, pool, nodes)} for pool in lab.store.list(POOLS)]


def _compute_pool_status(lab: LabObjects, pool: Document, nodes: list[Document]) -> Document:
    """Count the pool's nodes by their update state, and derive the pool's conditions from the counts."""
    spec = pool["spec"]
    created_at = lab.metadata_factory.created_at
    config_name = spec["configuration"]["name"]
    labels = spec["nodeSelector"]["matchLabels"]
    pool_nodes = [node for node in nodes if labels.items() <= node["metadata"]["labels"].items()]
    updated = [node for node in pool_nodes if _has_desired_config(node, config_name)]
    ready = [node for node in updated if _is_available(node)]
    failed = [node for node in pool_nodes if _get_annotation(node, STATE_ANNOTATION) in _FAILED_STATES]
    updating = [node for node in pool_nodes if not _has_desired_config(node) and node not in failed]
    unavailable = [node for node in pool_nodes if not _is_available(node) or node in updating]
    done = len(ready) == len(pool_nodes) and not unavailable
    message = "" if done else f"All nodes are updating to MachineConfig {config_name}"
    if spec.get("paused") and not done:
        message = f"Pool is paused; will not update to MachineConfig {config_name}"
    return {
        "machineCount": len(pool_nodes),
        "updatedMachineCount": len(updated),
        "readyMachineCount": len(ready),
        "unavailableMachineCount": len(unavailable),
        "degradedMachineCount": len(failed),
        "conditions": [
            build_condition("Updated", done, "", "", created_at),
            build_condition("Updating", not done and not spec.get("paused"), "", message, created_at),
            build_condition("Degraded", bool(failed), "", "", created_at),
        ],
    }


def _has_desired_config(node: Document, config_name: str = "") -> bool:
    """Return whether a node has its desired configuration and no update is in progress.

    If ``config_name`` is given, the node must have that configuration.
    """
    current = _get_annotation(node, CURRENT_CONFIG_ANNOTATION)
    if config_name and current != config_name:
        return False
    desired = _get_annotation(node, DESIRED_CONFIG_ANNOTATION)
    return current == desired and _get_annotation(node, STATE_ANNOTATION) == "Done"


def _is_available(node: Document) -> bool:
    ready = any(
        node_condition["type"] == "Ready" and node_condition["status"] == "True"
        for node_condition in node["status"]["conditions"]
    )
    return ready and not node["spec"].get("unschedulable")


def _get_annotation(node: Document, annotation: str) -> str:
    return str(node["metadata"].get("annotations", {}).get(annotation, ""))
