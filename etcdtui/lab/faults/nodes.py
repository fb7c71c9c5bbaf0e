"""Changes to how the API shows nodes: cordons, config rollouts, and other control plane topologies."""

from __future__ import annotations

import uuid
from collections.abc import Callable

from etcdtui.errors import NotAllowed
from etcdtui.lab.action_registry import On, action
from etcdtui.lab.hosts.fleet import Host
from etcdtui.lab.hosts.manifests import COMPANIONS
from etcdtui.lab.metadata import Document
from etcdtui.lab.object_store import NODES, POOLS, ApiRefusal, Store
from etcdtui.lab.operators.machine_config_pools import (
    DESIRED,
    STATE,
    WANTED_DRAIN,
    configured,
    found,
    name_configuration,
)
from etcdtui.lab.paths import MANIFESTS
from etcdtui.lab.supervisor import Supervisor

HIGHLY_AVAILABLE, EXTERNAL = "HighlyAvailable", "External"
NODES_OF = {
    HIGHLY_AVAILABLE: 3,
    "SingleReplica": 1,
    "HighlyAvailableArbiter": 3,
    "DualReplica": 2,
    EXTERNAL: 3,
}
"""Initial number of nodes for each topology."""

_ROLE = "node-role.kubernetes.io/"


@action("topology", On.NAME)
def topology(lab: Supervisor, name: str) -> str:
    """Switch the control plane to another topology, such as External or DualReplica."""
    if name not in NODES_OF:
        raise NotAllowed(f"There is no topology {name!r}.", f"Known topologies: {', '.join(NODES_OF)}.")
    lab.machines.topology = name
    if name == "HighlyAvailableArbiter":
        arbiter(lab, lab.fleet.host(lab.plan.nodes[-1].name))
    for node in lab.plan.nodes:
        corosync = node.at("/etc/corosync/corosync.conf")
        if name == "DualReplica":
            corosync.parent.mkdir(parents=True, exist_ok=True)
            corosync.write_text("totem {\n    cluster_name: TNF\n}\n")
        else:
            corosync.unlink(missing_ok=True)
    if name == EXTERNAL:
        for node in lab.plan.nodes:
            lab.store.change(NODES, node.name, _worker)
    return f"The control plane topology is now {name}."


@action("cordon", On.HOST)
def cordon(lab: Supervisor, host: Host) -> str:
    """Cordon a node, as oc adm cordon does."""
    _write(lab.store, host.node.name, {}, cordoned=True)
    return f"{host.node.name} is cordoned."


@action("uncordon", On.HOST)
def uncordon(lab: Supervisor, host: Host) -> str:
    """Undo cordon."""
    _write(lab.store, host.node.name, {}, cordoned=False)
    return f"{host.node.name} is no longer cordoned."


@action("delete-node", On.NAME)
def delete_node(lab: Supervisor, name: str) -> str:
    """Delete a Node from the API, as oc delete node does; its host is not touched."""
    try:
        lab.store.delete(NODES, name)
    except ApiRefusal as exc:
        raise NotAllowed(f"The API has no node {name}.") from exc
    return f"The Node {name} was deleted."


@action("pool-rollout", On.HOST)
def pool_rollout(lab: Supervisor, host: Host) -> str:
    """Start a machine config rollout on the control plane, and drain this node."""
    wanted = name_configuration("master", str(uuid.uuid4()))
    notes = {DESIRED: wanted, STATE: "Working", WANTED_DRAIN: f"drain-{wanted}"}
    _write(lab.store, host.node.name, notes, cordoned=True)
    lab.store.change(
        POOLS, "master", lambda pool: {**pool, "spec": {**pool["spec"], "configuration": {"name": wanted}}}
    )
    return f"The control plane pool is updating, and {host.node.name} is being drained."


@action("pool-updated", On.LAB)
def pool_updated(lab: Supervisor) -> str:
    """Finish pool-rollout, so that every control plane node has the new configuration."""
    for node in lab.store.list(NODES):
        pool = "arbiter" if f"{_ROLE}arbiter" in node["metadata"]["labels"] else "master"
        _write(lab.store, node["metadata"]["name"], configured(lab.store, pool), cordoned=False)
    return "The control plane pool is up to date."


@action("forbid-pools", On.LAB)
def forbid_pools(lab: Supervisor) -> str:
    """Make the API refuse to show machine config pools, as it does for a restricted account."""
    lab.api.forbidden = frozenset({POOLS})
    return "Reading the machine config pools is now forbidden."


@action("allow-pools", On.LAB)
def allow_pools(lab: Supervisor) -> str:
    """Undo forbid-pools."""
    lab.api.forbidden = frozenset()
    return "Reading the machine config pools is allowed again."


@action("arbiter", On.HOST)
def arbiter(lab: Supervisor, host: Host) -> str:
    """Make a node the arbiter for two control plane nodes: it runs etcd and little else."""
    if lab.store.find(POOLS, "arbiter") is None:
        found(lab.store, "arbiter")

    def changed(node: Document) -> Document:
        meta = node["metadata"]
        others = {key: value for key, value in meta["labels"].items() if not key.startswith(_ROLE)}
        notes = meta.get("annotations", {}) | configured(lab.store, "arbiter")
        taint = {"key": f"{_ROLE}arbiter", "effect": "NoSchedule"}
        labels = {**others, f"{_ROLE}arbiter": ""}
        spec = {**node["spec"], "taints": [taint]}
        return {**node, "metadata": {**meta, "labels": labels, "annotations": notes}, "spec": spec}

    _change(lab.store, host.node.name, changed)
    for pod in COMPANIONS:
        host.node.at(f"{MANIFESTS}/{pod}.yaml").unlink(missing_ok=True)
    return f"{host.node.name} is the arbiter."


def _write(store: Store, name: str, notes: dict[str, str], *, cordoned: bool) -> None:
    """Add annotations to a Node, and cordon or uncordon it. Raises NotAllowed if there is no such Node."""

    def written(node: Document) -> Document:
        meta = node["metadata"]
        spec = {key: value for key, value in node["spec"].items() if key != "unschedulable"}
        return {
            **node,
            "metadata": {**meta, "annotations": meta.get("annotations", {}) | notes},
            "spec": {**spec, **({"unschedulable": True} if cordoned else {})},
        }

    _change(store, name, written)


def _change(store: Store, name: str, how: Callable[[Document], Document]) -> None:
    try:
        store.change(NODES, name, how)
    except ApiRefusal as exc:
        raise NotAllowed(f"The API has no node {name}.") from exc


def _worker(node: Document) -> Document:
    """Return the Node as a worker, because the API of a hosted control plane shows only workers."""
    meta = node["metadata"]
    labels = {key: value for key, value in meta["labels"].items() if not key.startswith(_ROLE)}
    return {**node, "metadata": {**meta, "labels": {**labels, f"{_ROLE}worker": ""}}, "spec": {"taints": []}}
