"""Parses Kubernetes and OpenShift objects (raw JSON) into facts. Null,
missing and invalid values are skipped."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from typing import Any, TypeVar

from etcdtui.errors import (
    AuthFailed,
    EtcdTuiError,
    Forbidden,
    NotFound,
    TlsFailed,
    UnexpectedOutput,
    Unreachable,
)
from etcdtui.etcd import cluster_version
from etcdtui.model.cluster.platform import (
    ApiFacts,
    Condition,
    NodeFacts,
    NodeUpdate,
    OperatorFacts,
    OperatorWord,
    PodFacts,
    PoolFacts,
)
from etcdtui.openshift import machines
from etcdtui.openshift import quorum_guard as guard
from etcdtui.text import clean

NAMESPACE = "openshift-etcd"
NODES = "/api/v1/nodes"
PODS = f"/api/v1/namespaces/{NAMESPACE}/pods"
ETCD = "/apis/operator.openshift.io/v1/etcds/cluster"
VERSION = "/apis/config.openshift.io/v1/clusterversions/version"
OPERATORS = "/apis/config.openshift.io/v1/clusteroperators"
POOLS = "/apis/machineconfiguration.openshift.io/v1/machineconfigpools"
INFRASTRUCTURE = "/apis/config.openshift.io/v1/infrastructures/cluster"

GetList = Callable[..., Iterable[Any]]
Get = Callable[[str], Any]
T = TypeVar("T")

_CONTROL = tuple(f"node-role.kubernetes.io/{role}" for role in ("master", "control-plane", "arbiter"))
_CONTROL_POOLS = ("master", "arbiter")
_MACHINE_CONFIG = "machineconfiguration.openshift.io"
_OTHERS = ("etcd-quorum-guard", "etcd-guard", "installer-", "revision-pruner-")
_OF = re.compile(r"\A\s*(\d{1,3}) of (\d{1,3}) members are available")
_ALL = re.compile(r"\A\s*(\d{1,3}) members are available")


def collect(get_list: GetList, get: Get) -> ApiFacts:
    """Read the platform's state from the API.

    ``get_list`` returns the items of a list for a path and an optional query, ``get`` one
    object. Parts that fail are listed in ``missing``. Raises if the API does not respond to
    the first part, or if all parts fail.
    """
    failures: list[EtcdTuiError] = []
    missing: list[str] = []
    parts = 0

    def part(what: str, read: Callable[[], T]) -> T | None:
        nonlocal parts
        parts += 1
        try:
            return read()
        except EtcdTuiError as exc:
            if len(failures) == parts - 1 and isinstance(exc, Unreachable | TlsFailed | AuthFailed):
                raise  # the other parts would only run into the same timeout
            failures.append(exc)
            why = "not readable with this login" if isinstance(exc, Forbidden) else clean(exc.message, 200)
            if isinstance(exc, Forbidden) and exc.right:
                why += f", which lacks the right “{clean(exc.right)}”"
            missing.append(f"{what}: {why.rstrip('.')}.")
            return None

    etcd = part("The etcd operator's conditions", lambda: as_dict(get(ETCD))) or {}
    conditions = parse_conditions(etcd)
    nodes, other_nodes = part("The nodes", lambda: _by_role(get_list(NODES))) or ((), ())
    pods = part("The etcd pods", lambda: parse_pods(get_list(PODS))) or ()
    cluster_version = part("The cluster version", lambda: _cluster_version(get(VERSION)))
    version, cluster_id, updating, installed = cluster_version or ("", "", False, None)
    operators = part("The cluster operators", lambda: parse_operators(get_list(OPERATORS))) or ()
    pools = part("The machine config pools", lambda: parse_pools(_known(get_list, POOLS)))
    leaving = (
        part(
            "The machines",
            lambda: machines.leaving(_known(get_list, machines.MACHINES, machines.OF_CONTROL_PLANE)),
        )
        or ()
    )
    if len(failures) == parts:
        raise failures[0]
    return ApiFacts(
        version=version,
        cluster_id=cluster_id,
        updating=updating,
        installed=installed,
        conditions=conditions,
        nodes=tuple(replace(n, deleting=n.deleting or n.name in leaving) for n in nodes),
        other_nodes=other_nodes,
        pods=pods,
        operators=operators,
        pools=pools,
        word=operator_word(conditions),
        guard_off=guard.is_off(etcd),
        replicas=parse_replicas(etcd),
        topology=_topology(get),
        missing=tuple(missing),
    )


def _known(get_list: GetList, path: str, query: Sequence[tuple[str, str]] = ()) -> Iterable[Any]:
    """Items of a list; empty if the cluster does not have this resource type."""
    try:
        return get_list(path, query)
    except NotFound:
        return ()


def parse_conditions(resource: Any) -> tuple[Condition, ...]:
    """Parse ``.status.conditions`` of an operator's resource."""
    conditions = []
    for item in _items(_status(resource).get("conditions")):
        kind = as_text(item.get("type"))
        if kind:
            conditions.append(
                Condition(
                    kind,
                    as_text(item.get("status")) or "Unknown",
                    as_text(item.get("reason")),
                    as_text(item.get("message")),
                    moment(item.get("lastTransitionTime")),
                )
            )
    return tuple(conditions)


def operator_word(conditions: Sequence[Condition]) -> OperatorWord | None:
    """Member counts in the message of EtcdMembersAvailable; None if it has none."""
    condition = next((c for c in conditions if c.type == "EtcdMembersAvailable"), None)
    if condition is None:
        return None
    if match := _OF.match(condition.message):
        available, members = int(match[1]), int(match[2])
    elif match := _ALL.match(condition.message):
        available = members = int(match[1])
    else:
        return None
    return OperatorWord(available, members, condition.message.strip(), condition.changed)


def parse_nodes(items: Iterable[Any]) -> tuple[NodeFacts, ...]:
    """Nodes that run etcd, by name: masters, and the arbiter in clusters with two of them."""
    found = []
    for node in _items(items):
        meta = as_dict(node.get("metadata"))
        name = as_text(meta.get("name"))
        if name and any(label in as_dict(meta.get("labels")) for label in _CONTROL):
            found.append(_node(node, name))
    return tuple(sorted(found, key=lambda n: n.name))


def _by_role(items: Iterable[Any]) -> tuple[tuple[NodeFacts, ...], tuple[NodeFacts, ...]]:
    """Control plane nodes, and all others."""
    items = list(_items(items))
    nodes = parse_nodes(items)
    names = {node.name for node in nodes}
    named = ((node, as_text(as_dict(node.get("metadata")).get("name"))) for node in items)
    return nodes, tuple(_node(node, name) for node, name in named if name and name not in names)


def parse_pods(items: Iterable[Any]) -> tuple[PodFacts, ...]:
    """etcd pods by node, without guard, installer and pruner pods."""
    pods = []
    for pod in _items(items):
        meta = as_dict(pod.get("metadata"))
        name, labels = as_text(meta.get("name")), as_dict(meta.get("labels"))
        if not name.startswith("etcd-") or name.startswith(_OTHERS):
            continue
        if labels and "etcd" not in (labels.get("k8s-app"), labels.get("app")):
            continue
        pods.append(_pod(pod, name))
    return tuple(sorted(pods, key=lambda p: (p.node, p.name)))


def parse_version(resource: Any) -> tuple[str, str]:
    """Version and ID of the cluster. During an update this is the desired version."""
    told = cluster_version.parse(resource)
    return told.version, told.cluster_id


def _cluster_version(resource: Any) -> tuple[str, str, bool, float | None]:
    return *parse_version(resource), parse_updating(resource), parse_installed(resource)


def parse_updating(resource: Any) -> bool:
    """Whether an OpenShift update is in progress, by the newest entry of the history."""
    newest = next(iter(_items(_status(resource).get("history"))), {})
    return newest.get("state") == "Partial"


def parse_installed(resource: Any) -> float | None:
    """End of the installation in epoch seconds: the oldest completed entry of the history."""
    history = _items(_status(resource).get("history"))
    ends = [moment(entry.get("completionTime")) for entry in history if entry.get("state") == "Completed"]
    return min((end for end in ends if end is not None), default=None)


def parse_replicas(etcd: Any) -> int:
    """Number of control plane nodes that the etcd operator expects; 0 if unknown."""
    observed = as_dict(as_dict(as_dict(etcd).get("spec")).get("observedConfig"))
    return _count(as_dict(observed.get("controlPlane")).get("replicas"))


def parse_topology(infrastructure: Any) -> str:
    """HighlyAvailable, SingleReplica, DualReplica, HighlyAvailableArbiter or External."""
    return as_text(_status(infrastructure).get("controlPlaneTopology"))


def _topology(get: Get) -> str:
    """Empty on plain Kubernetes, and without permission to read it."""
    try:
        return parse_topology(get(INFRASTRUCTURE))
    except EtcdTuiError:
        return ""


def parse_operators(items: Iterable[Any]) -> tuple[OperatorFacts, ...]:
    """Cluster operators by name with their three conditions; the message belongs to the most serious one."""
    operators = []
    for item in _items(items):
        name = as_text(as_dict(item.get("metadata")).get("name"))
        if not name:
            continue
        conditions = {c.type: c for c in parse_conditions(item)}

        def holds(kind: str, conditions: Mapping[str, Condition] = conditions) -> bool:
            return kind in conditions and conditions[kind].status == "True"

        available, progressing, degraded = holds("Available"), holds("Progressing"), holds("Degraded")
        worst = "Degraded" if degraded else "Available" if not available else "Progressing"
        operators.append(
            OperatorFacts(
                name,
                available,
                progressing,
                degraded,
                conditions[worst].message if worst in conditions else "",
            )
        )
    return tuple(sorted(operators, key=lambda o: o.name))


def parse_pools(items: Iterable[Any]) -> tuple[PoolFacts, ...]:
    """Machine config pools of the nodes that run etcd, by name."""
    pools = []
    for pool in _items(items):
        name, status = as_text(as_dict(pool.get("metadata")).get("name")), _status(pool)
        if name in _CONTROL_POOLS:
            holds = {c.type for c in parse_conditions(pool) if c.status == "True"}
            pools.append(
                PoolFacts(
                    name,
                    nodes=_count(status.get("machineCount")),
                    updated=_count(status.get("updatedMachineCount")),
                    updating="Updating" in holds or _has_new_configuration(pool),
                    paused=as_dict(pool.get("spec")).get("paused") is True,
                    degraded="Degraded" in holds,
                )
            )
    return tuple(sorted(pools, key=lambda p: p.name))


def _has_new_configuration(pool: Mapping[str, Any]) -> bool:
    """Whether the pool's desired configuration is newer than the one in its status.

    The status is updated within seconds, but can take minutes if its
    controller is itself moved to another node.
    """
    wanted, had = (
        as_text(as_dict(as_dict(pool.get(part)).get("configuration")).get("name"))
        for part in ("spec", "status")
    )
    return bool(wanted and had) and wanted != had


def moment(value: Any) -> float | None:
    """An RFC 3339 time in epoch seconds; None if invalid."""
    if not isinstance(value, str) or len(value) > 40:
        return None
    try:
        when = datetime.fromisoformat(value)
    except ValueError:
        return None
    try:
        return (when if when.tzinfo else when.replace(tzinfo=UTC)).timestamp()
    except (OverflowError, ValueError):
        return None


def _node(node: Mapping[str, Any], name: str) -> NodeFacts:
    status = _status(node)
    addresses = [a for a in _items(status.get("addresses")) if a.get("type") == "InternalIP"]
    address = next((as_text(a.get("address")) for a in addresses if as_text(a.get("address"))), "")
    ready = next((c for c in parse_conditions(node) if c.type == "Ready"), None)
    meta, spec = as_dict(node.get("metadata")), as_dict(node.get("spec"))
    reason = ""
    if ready is None or ready.status != "True":
        taints = [as_text(t.get("key")) for t in _items(spec.get("taints"))]
        reason = (ready.reason or ready.message) if ready else "not reported"
        reason = "unreachable" if "node.kubernetes.io/unreachable" in taints else reason
    return NodeFacts(
        name,
        address,
        ready is not None and ready.status == "True",
        reason,
        cordoned=spec.get("unschedulable") is True,
        update=_update(as_dict(meta.get("annotations"))),
        deleting=bool(meta.get("deletionTimestamp")),
        disk_pressure=has_disk_pressure(node),
    )


def has_disk_pressure(node: Mapping[str, Any]) -> bool:
    return any(c.type == "DiskPressure" and c.status == "True" for c in parse_conditions(node))


def _update(annotations: Mapping[str, Any]) -> NodeUpdate:
    """Update state of a node, from the annotations of the machine-config operator."""
    current, desired, state, drain = (
        as_text(annotations.get(f"{_MACHINE_CONFIG}/{key}"))
        for key in ("currentConfig", "desiredConfig", "state", "desiredDrain")
    )
    wanted = bool(desired) and current != desired
    if wanted and state in ("Degraded", "Unreconcilable"):
        return NodeUpdate.FAILED
    if wanted or state in ("Working", "Rebooting") or drain.startswith("drain-"):
        return NodeUpdate.RUNNING
    return NodeUpdate.NONE


def _pod(pod: Mapping[str, Any], name: str) -> PodFacts:
    spec, status = as_dict(pod.get("spec")), _status(pod)
    statuses = list(_items(status.get("containerStatuses")))
    containers = len(list(_items(spec.get("containers")))) or len(statuses)
    waiting = ""
    for container in statuses:
        state = as_dict(container.get("state"))
        reason = as_text(as_dict(state.get("waiting")).get("reason"))
        reason = reason or as_text(as_dict(state.get("terminated")).get("reason"))
        if reason and (not waiting or container.get("name") == "etcd"):
            waiting = reason
    return PodFacts(
        name=name,
        node=as_text(spec.get("nodeName")) or name.removeprefix("etcd-"),
        ready=sum(1 for container in statuses if container.get("ready") is True),
        containers=containers,
        phase=as_text(status.get("phase")) or "Unknown",
        restarts=sum(_count(container.get("restartCount")) for container in statuses),
        waiting=waiting,
    )


def _status(resource: Any) -> Mapping[str, Any]:
    if not isinstance(resource, dict):
        raise UnexpectedOutput("The API sent an unexpected answer instead of an object.")
    return as_dict(resource.get("status"))


def as_dict(value: Any) -> Mapping[str, Any]:
    return value if isinstance(value, dict) else {}


def _items(value: Any) -> Iterable[Mapping[str, Any]]:
    if isinstance(value, dict):  # a complete list object
        value = value.get("items")
    return [item for item in value if isinstance(item, dict)] if isinstance(value, list | tuple) else []


def as_text(value: Any) -> str:
    return value if isinstance(value, str) else ""


def _count(value: Any) -> int:
    return value if isinstance(value, int) and not isinstance(value, bool) and value > 0 else 0
