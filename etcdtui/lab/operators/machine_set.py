"""A simulated control plane machine set. While it is active, it replaces each deleted machine."""

from __future__ import annotations

import re
import secrets

from etcdtui.lab.metadata import Document
from etcdtui.lab.object_store import MACHINE_SETS, MACHINES, LabObjectStore

MACHINE_SET_NAME = "cluster"


def create_machine_set(store: LabObjectStore, namespace: str, replicas: int) -> None:
    """Create an active machine set. Raises LabApiError if there already is one."""
    store.create(
        MACHINE_SETS,
        {
            "metadata": {"name": MACHINE_SET_NAME, "namespace": namespace},
            "spec": {"state": "Active", "replicas": replicas, "strategy": {"type": "RollingUpdate"}},
        },
    )


def plan_replacement_machine(store: LabObjectStore) -> tuple[str, Document] | None:
    """Return the name and spec of the machine that should replace a deleted one, or None if none is due."""
    machine_set = store.find(MACHINE_SETS, MACHINE_SET_NAME)
    machines = store.list(MACHINES)
    deleting = [machine for machine in machines if "deletionTimestamp" in machine["metadata"]]
    if machine_set is None or not deleting:
        return None
    remaining_count = len(machines) - len(deleting)
    if remaining_count >= machine_set["spec"]["replicas"]:
        return None
    old_machine = deleting[0]
    index_match = re.search(r"(\d+)$", old_machine["metadata"]["name"])
    index = index_match[1] if index_match else "0"
    prefix = old_machine["metadata"]["labels"]["machine.openshift.io/cluster-api-cluster"]
    name = f"{prefix}-master-{secrets.token_hex(3)[:5]}-{index}"
    spec = {
        key: value
        for key, value in old_machine["spec"].items()
        if key not in ("providerID", "lifecycleHooks")
    }
    return name, spec
