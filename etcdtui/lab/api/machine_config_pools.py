"""Machine config pools with their status, which is computed from their nodes.

Like pkg/controller/node/status.go in openshift/machine-config-operator: a pool also reports Updating while
one of its nodes is cordoned or not Ready, even if all have their configuration.
"""

from __future__ import annotations

from etcdtui.lab.api import objects
from etcdtui.lab.api.objects import LabObjects
from etcdtui.lab.metadata import Document, condition
from etcdtui.lab.object_store import POOLS
from etcdtui.lab.operators.machine_config_pools import CURRENT, DESIRED, STATE

_FAILED = ("Degraded", "Unreconcilable")


def pools(world: LabObjects) -> list[Document]:
    """Return all pools, each with a status computed from its nodes."""
    nodes = objects.nodes(world)
    return [{**kept, "status": _status(world, kept, nodes)} for kept in world.store.list(POOLS)]


def _status(world: LabObjects, pool: Document, nodes: list[Document]) -> Document:
    spec, born = pool["spec"], world.maker.born
    wanted = spec["configuration"]["name"]
    labels = spec["nodeSelector"]["matchLabels"]
    mine = [node for node in nodes if labels.items() <= node["metadata"]["labels"].items()]
    updated = [node for node in mine if _has(node, wanted)]
    ready = [node for node in updated if _available(node)]
    failed = [node for node in mine if _annotation(node, STATE) in _FAILED]
    away = [node for node in mine if not _available(node) or not (_has(node) or node in failed)]
    done = len(ready) == len(mine) and not away
    message = "" if done else f"All nodes are updating to MachineConfig {wanted}"
    if spec.get("paused") and not done:
        message = f"Pool is paused; will not update to MachineConfig {wanted}"
    return {
        "machineCount": len(mine),
        "updatedMachineCount": len(updated),
        "readyMachineCount": len(ready),
        "unavailableMachineCount": len(away),
        "degradedMachineCount": len(failed),
        "conditions": [
            condition("Updated", done, "", "", born),
            condition("Updating", not done and not spec.get("paused"), "", message, born),
            condition("Degraded", bool(failed), "", "", born),
        ],
    }


def _has(node: Document, wanted: str = "") -> bool:
    """Return whether a node has its desired configuration and no update is in progress."""
    current = _annotation(node, CURRENT)
    return current == _annotation(node, DESIRED) == (wanted or current) and _annotation(node, STATE) == "Done"


def _available(node: Document) -> bool:
    ready = any(c["type"] == "Ready" and c["status"] == "True" for c in node["status"]["conditions"])
    return ready and not node["spec"].get("unschedulable")


def _annotation(node: Document, annotation: str) -> str:
    return str(node["metadata"].get("annotations", {}).get(annotation, ""))
