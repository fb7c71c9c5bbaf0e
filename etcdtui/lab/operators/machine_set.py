"""A simulated control plane machine set.

While it is Active and not Degraded, it creates a Machine for each index whose Machine is deleted or gone.
It has no template, so it never replaces a Machine for being outdated.
"""

from __future__ import annotations

import itertools
import secrets
from collections.abc import Sequence

from etcdtui.lab.metadata import Document
from etcdtui.lab.object_changes import is_being_deleted
from etcdtui.lab.object_store import MACHINE_SETS, NODES, LabObjectStore
from etcdtui.lab.operators.conditions import ConditionReport, merge_reports
from etcdtui.lab.operators.member_machines import list_master_machines

MACHINE_SET_NAME = "cluster"
_MASTER_NODE_LABEL = "node-role.kubernetes.io/master"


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
    """Return the name and spec of the Machine that the set creates now, or None if none is due."""
    machine_set = store.find(MACHINE_SETS, MACHINE_SET_NAME)
    if machine_set is None or machine_set["spec"]["state"] != "Active":
        return None
    machines, replicas = list_master_machines(store), machine_set["spec"]["replicas"]
    if not machines or _report_degraded(store, machines, replicas).status:
        return None
    if machine_set["spec"]["strategy"]["type"] == "RollingUpdate" and len(machines) > replicas:
        return None  # it replaces one at a time
    by_index = _group_by_index(machines)
    if len(by_index) < replicas:
        free_index = next(index for index in map(str, itertools.count()) if index not in by_index)
        return _copy_machine(machines[0], free_index)
    for index, group in by_index.items():
        if all(map(is_being_deleted, group)):
            return _copy_machine(group[0], index)
    return None


def update_status(store: LabObjectStore, now: float | None = None) -> None:
    """Write the set's replica counts and its Degraded condition, if there is a set."""
    machine_set = store.find(MACHINE_SETS, MACHINE_SET_NAME)
    if machine_set is None:
        return
    machines = list_master_machines(store)
    report = _report_degraded(store, machines, machine_set["spec"]["replicas"])
    status = {
        "replicas": len(machines),
        "readyReplicas": sum(_get_phase(machine) == "Running" for machine in machines),
        "conditions": merge_reports(machine_set.get("status", {}).get("conditions", ()), [report], now),
    }
    store.update(MACHINE_SETS, MACHINE_SET_NAME, lambda document: {**document, "status": status})


def _report_degraded(store: LabObjectStore, machines: Sequence[Document], replicas: int) -> ConditionReport:
    managed = {machine.get("status", {}).get("nodeRef", {}).get("name") for machine in machines}
    unmanaged = [
        node["metadata"]["name"]
        for node in store.list(NODES)
        if _MASTER_NODE_LABEL in node["metadata"].get("labels", {})
        and node["metadata"]["name"] not in managed
    ]
    if unmanaged:
        return ConditionReport(
            "Degraded", True, "UnmanagedNodes", f"Found {len(unmanaged)} unmanaged node(s)"
        )
    by_index = _group_by_index(machines)
    if len(by_index) > replicas:
        message = f"Observed {len(by_index) - replicas} index(es) in excess"
        return ConditionReport("Degraded", True, "ExcessIndexes", message)
    replaced = (
        machine for group in by_index.values() if any(map(is_being_deleted, group)) for machine in group
    )
    if failed_count := sum(
        not is_being_deleted(machine) and _get_phase(machine) == "Failed" for machine in replaced
    ):
        message = f"Observed {failed_count} replacement machine(s) in error state"
        return ConditionReport("Degraded", True, "FailedReplacement", message)
    return ConditionReport("Degraded", False, "AsExpected", "")


def _get_phase(machine: Document) -> str:
    return str(machine.get("status", {}).get("phase", ""))


def _group_by_index(machines: Sequence[Document]) -> dict[str, list[Document]]:
    """The index of a Machine is the last part of its name."""
    by_index: dict[str, list[Document]] = {}
    for machine in machines:
        by_index.setdefault(machine["metadata"]["name"].rpartition("-")[2], []).append(machine)
    return by_index


def _copy_machine(machine: Document, index: str) -> tuple[str, Document]:
    prefix = machine["metadata"]["labels"]["machine.openshift.io/cluster-api-cluster"]
    spec = {
        key: value for key, value in machine["spec"].items() if key not in ("providerID", "lifecycleHooks")
    }
    return f"{prefix}-master-{secrets.token_hex(3)[:5]}-{index}", spec
