"""A simulated control plane machine set. While it is active, it replaces each deleted machine."""

from __future__ import annotations

import re
import secrets

from etcdtui.lab.metadata import Document
from etcdtui.lab.object_store import MACHINE_SETS, MACHINES, Store

NAME = "cluster"


def make(store: Store, namespace: str, replicas: int) -> None:
    """Create an active machine set. Raises ApiRefusal if there already is one."""
    store.create(
        MACHINE_SETS,
        {
            "metadata": {"name": NAME, "namespace": namespace},
            "spec": {"state": "Active", "replicas": replicas, "strategy": {"type": "RollingUpdate"}},
        },
    )


def replacement(store: Store) -> tuple[str, Document] | None:
    """Return the name and spec of the machine that should replace a deleted one, or None if none is due."""
    found = store.find(MACHINE_SETS, NAME)
    machines = store.list(MACHINES)
    leaving = [m for m in machines if "deletionTimestamp" in m["metadata"]]
    if found is None or not leaving or len(machines) - len(leaving) >= found["spec"]["replicas"]:
        return None
    old = leaving[0]
    index = re.search(r"(\d+)$", old["metadata"]["name"])
    prefix = old["metadata"]["labels"]["machine.openshift.io/cluster-api-cluster"]
    name = f"{prefix}-master-{secrets.token_hex(3)[:5]}-{index[1] if index else 0}"
    spec = {key: value for key, value in old["spec"].items() if key not in ("providerID", "lifecycleHooks")}
    return name, spec
