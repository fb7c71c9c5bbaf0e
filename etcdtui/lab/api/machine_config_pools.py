"""Machine config pools with their status, which is computed from their nodes."""

from etcdtui.lab.api import objects
from etcdtui.lab.api.objects import LabObjects
from etcdtui.lab.metadata import Document, build_condition
from etcdtui.lab.object_store import POOLS
from etcdtui.lab.operators.machine_config_pools import summarize_pool


def list_pools(lab: LabObjects) -> list[Document]:
    """Return all pools, each with a status computed from its nodes."""
    nodes = objects.list_nodes(lab)
    return [{**pool, "status": _compute_pool_status(lab, pool, nodes)} for pool in lab.store.list(POOLS)]


def _compute_pool_status(lab: LabObjects, pool: Document, nodes: list[Document]) -> Document:
    labels = pool["spec"]["nodeSelector"]["matchLabels"]
    pool_nodes = [node for node in nodes if labels.items() <= node["metadata"]["labels"].items()]
    counts, reports = summarize_pool(pool, pool_nodes)
    since = lab.metadata_factory.created_at
    conditions = [
        build_condition(item.type, item.status, item.reason, item.message, since) for item in reports
    ]
    return {**counts, "conditions": conditions}
