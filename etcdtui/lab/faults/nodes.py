"""Changes to how the API shows nodes: cordons, config rollouts, and other control plane topologies."""

import uuid
from collections.abc import Callable

from etcdtui.errors import NotAllowed
from etcdtui.lab.action_registry import ActionTarget, register_action
from etcdtui.lab.hosts.fleet import LabHost
from etcdtui.lab.hosts.manifests import COMPANION_PODS
from etcdtui.lab.metadata import Document
from etcdtui.lab.object_store import NODES, POOLS, LabApiError, LabObjectStore
from etcdtui.lab.operators.machine_config_pools import (
    DESIRED_CONFIG_ANNOTATION,
    DESIRED_DRAIN_ANNOTATION,
    STATE_ANNOTATION,
    create_pools,
    get_up_to_date_annotations,
    make_config_name,
)
from etcdtui.lab.paths import MANIFESTS_DIR
from etcdtui.lab.supervisor import LabSupervisor

HIGHLY_AVAILABLE, EXTERNAL = "HighlyAvailable", "External"
NODE_COUNT_BY_TOPOLOGY = {
    HIGHLY_AVAILABLE: 3,
    "SingleReplica": 1,
    "HighlyAvailableArbiter": 3,
    "DualReplica": 2,
    EXTERNAL: 3,
}
"""Initial number of nodes for each topology."""

_ROLE_LABEL_PREFIX = "node-role.kubernetes.io/"


@register_action("topology", ActionTarget.NAME)
def set_topology(lab: LabSupervisor, name: str) -> str:
    """Switch the control plane to another topology, such as External or DualReplica."""
    if name not in NODE_COUNT_BY_TOPOLOGY:
        raise NotAllowed(
            f"There is no topology {name!r}.", f"Known topologies: {', '.join(NODE_COUNT_BY_TOPOLOGY)}."
        )
    lab.machines.topology = name
    if name == "HighlyAvailableArbiter":
        last_node = lab.layout.nodes[-1]
        make_arbiter(lab, lab.fleet.get_host(last_node.name))
    for node in lab.layout.nodes:
        corosync = node.local_path("/etc/corosync/corosync.conf")
        if name == "DualReplica":  # Two Nodes with Fencing (TNF), which uses Corosync
            corosync.parent.mkdir(parents=True, exist_ok=True)
            corosync.write_text("totem {\n    cluster_name: TNF\n}\n")
        else:
            corosync.unlink(missing_ok=True)
    if name == EXTERNAL:
        for node in lab.layout.nodes:
            lab.store.update(NODES, node.name, _convert_to_worker)
    return f"The control plane topology is now {name}."


@register_action("cordon", ActionTarget.HOST)
def cordon_node(lab: LabSupervisor, host: LabHost) -> str:
    """Cordon a node, as oc adm cordon does."""
    _annotate_and_cordon(lab.store, host.node.name, {}, cordoned=True)
    return f"{host.node.name} is cordoned."


@register_action("uncordon", ActionTarget.HOST)
def uncordon_node(lab: LabSupervisor, host: LabHost) -> str:
    """Undo cordon."""
    _annotate_and_cordon(lab.store, host.node.name, {}, cordoned=False)
    return f"{host.node.name} is no longer cordoned."


@register_action("delete-node", ActionTarget.NAME)
def delete_node(lab: LabSupervisor, name: str) -> str:
    """Delete a Node from the API, as oc delete node does; its host is not touched."""
    try:
        lab.store.delete(NODES, name)
    except LabApiError as exc:
        raise NotAllowed(f"The API has no node {name}.") from exc
    return f"The Node {name} was deleted."


@register_action("pool-rollout", ActionTarget.HOST)
def start_pool_rollout(lab: LabSupervisor, host: LabHost) -> str:
    """Start a machine config rollout on the control plane, and drain this node."""
    config_name = make_config_name("master", str(uuid.uuid4()))
    new_annotations = {
        DESIRED_CONFIG_ANNOTATION: config_name,
        STATE_ANNOTATION: "Working",
        DESIRED_DRAIN_ANNOTATION: f"drain-{config_name}",
    }
    _annotate_and_cordon(lab.store, host.node.name, new_annotations, cordoned=True)
    lab.store.update(
        POOLS,
        "master",
        lambda pool: {**pool, "spec": {**pool["spec"], "configuration": {"name": config_name}}},
    )
    return f"The control plane pool is updating, and {host.node.name} is being drained."


@register_action("pool-updated", ActionTarget.LAB)
def finish_pool_rollout(lab: LabSupervisor) -> str:
    """Finish pool-rollout, so that every control plane node has the new configuration."""
    for node in lab.store.list(NODES):
        pool = "arbiter" if f"{_ROLE_LABEL_PREFIX}arbiter" in node["metadata"]["labels"] else "master"
        _annotate_and_cordon(
            lab.store, node["metadata"]["name"], get_up_to_date_annotations(lab.store, pool), cordoned=False
        )
    return "The control plane pool is up to date."


@register_action("forbid-pools", ActionTarget.LAB)
def forbid_pools(lab: LabSupervisor) -> str:
    """Make the API refuse to show machine config pools, as it does for a restricted account."""
    lab.api.forbidden = frozenset({POOLS})
    return "Reading the machine config pools is now forbidden."


@register_action("allow-pools", ActionTarget.LAB)
def allow_pools(lab: LabSupervisor) -> str:
    """Undo forbid-pools."""
    lab.api.forbidden = frozenset()
    return "Reading the machine config pools is allowed again."


@register_action("arbiter", ActionTarget.HOST)
def make_arbiter(lab: LabSupervisor, host: LabHost) -> str:
    """Make a node the arbiter for two control plane nodes: it runs etcd and little else."""
    if lab.store.find(POOLS, "arbiter") is None:
        create_pools(lab.store, "arbiter")

    def convert_to_arbiter(node: Document) -> Document:
        meta = node["metadata"]
        other_labels = {
            key: value for key, value in meta["labels"].items() if not key.startswith(_ROLE_LABEL_PREFIX)
        }
        new_annotations = meta.get("annotations", {}) | get_up_to_date_annotations(lab.store, "arbiter")
        taint = {"key": f"{_ROLE_LABEL_PREFIX}arbiter", "effect": "NoSchedule"}
        labels = {**other_labels, f"{_ROLE_LABEL_PREFIX}arbiter": ""}
        spec = {**node["spec"], "taints": [taint]}
        return {**node, "metadata": {**meta, "labels": labels, "annotations": new_annotations}, "spec": spec}

    _update_node(lab.store, host.node.name, convert_to_arbiter)
    for pod in COMPANION_PODS:
        host.node.local_path(f"{MANIFESTS_DIR}/{pod}.yaml").unlink(missing_ok=True)
    return f"{host.node.name} is the arbiter."


def _annotate_and_cordon(
    store: LabObjectStore, name: str, new_annotations: dict[str, str], *, cordoned: bool
) -> None:
    """Add annotations to a Node, and cordon or uncordon it. Raises NotAllowed if there is no such Node."""

    def apply_changes(node: Document) -> Document:
        meta = node["metadata"]
        spec = {key: value for key, value in node["spec"].items() if key != "unschedulable"}
        if cordoned:
            spec["unschedulable"] = True
        return {
            **node,
            "metadata": {**meta, "annotations": meta.get("annotations", {}) | new_annotations},
            "spec": spec,
        }

    _update_node(store, name, apply_changes)


def _update_node(store: LabObjectStore, name: str, transform: Callable[[Document], Document]) -> None:
    try:
        store.update(NODES, name, transform)
    except LabApiError as exc:
        raise NotAllowed(f"The API has no node {name}.") from exc


def _convert_to_worker(node: Document) -> Document:
    """Return the Node as a worker, because the API of a hosted control plane shows only workers."""
    meta = node["metadata"]
    labels = {key: value for key, value in meta["labels"].items() if not key.startswith(_ROLE_LABEL_PREFIX)}
    return {
        **node,
        "metadata": {**meta, "labels": {**labels, f"{_ROLE_LABEL_PREFIX}worker": ""}},
        "spec": {"taints": []},
    }
