"""Parses Kubernetes and OpenShift objects (raw JSON) into facts. Null,
missing and invalid values are skipped."""

import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any

from etcdtui.errors import (
    UnexpectedOutput,
)
from etcdtui.etcd import cluster_version
from etcdtui.model.cluster.platform import (
    CONTROL_PLANE_OPERATORS,
    PAUSE_MARK,
    FailedInstaller,
    MachineFacts,
    MachineSetFacts,
    NodeFacts,
    NodeUpdate,
    OperatorCondition,
    OperatorFacts,
    OperatorMemberReport,
    OperatorReport,
    PodFacts,
    PoolFacts,
)
from etcdtui.model.cluster.platform_facts import EtcdOperatorFacts, VersionFacts
from etcdtui.model.cluster.restore_pod import recognize_restore_pod
from etcdtui.openshift import machine_api, operator_quotes, quorum_guard
from etcdtui.openshift.json_values import count_at, dict_at, dicts_at, parse_timestamp, text_at

NAMESPACE = "openshift-etcd"
NODES_PATH = "/api/v1/nodes"
PODS_PATH = f"/api/v1/namespaces/{NAMESPACE}/pods"
ETCD_PATH = "/apis/operator.openshift.io/v1/etcds/cluster"
CLUSTER_VERSION_PATH = "/apis/config.openshift.io/v1/clusterversions/version"
OPERATORS_PATH = "/apis/config.openshift.io/v1/clusteroperators"
POOLS_PATH = "/apis/machineconfiguration.openshift.io/v1/machineconfigpools"
INFRASTRUCTURE_PATH = "/apis/config.openshift.io/v1/infrastructures/cluster"


CONTROL_PLANE_LABELS = tuple(
    f"node-role.kubernetes.io/{role}" for role in ("master", "control-plane", "arbiter")
)
_CONTROL_PLANE_POOLS = ("master", "arbiter")
_POOL_CONDITIONS = ("NodeDegraded", "RenderDegraded", "Degraded", "Updating")  # the most serious first
# A Node keeps the ID of the first host that ran OVN under its name, and a webhook refuses any other.
CHASSIS_ANNOTATION = "k8s.ovn.org/node-chassis-id"
_MACHINE_CONFIG_GROUP = "machineconfiguration.openshift.io"
_AUXILIARY_POD_PREFIXES = ("etcd-quorum-guard", "etcd-guard", "installer-", "revision-pruner-")
_SOME_AVAILABLE_PATTERN = re.compile(r"\A\s*(\d{1,3}) of (\d{1,3}) members are available")
_ALL_AVAILABLE_PATTERN = re.compile(r"\A\s*(\d{1,3}) members are available")


def parse_etcd_operator(etcd: Any) -> EtcdOperatorFacts:
    conditions = parse_conditions(etcd)
    latest = count_at(etcd, "status", "latestAvailableRevision")
    behind, installing = _parse_node_statuses(etcd, latest)
    return EtcdOperatorFacts(
        conditions=conditions,
        member_report=parse_member_availability(conditions),
        quorum_guard_off=quorum_guard.is_disabled(etcd),
        has_other_overrides=quorum_guard.has_other_overrides(quorum_guard.get_overrides(etcd)),
        latest_revision=latest,
        nodes_behind=behind,
        installing_node=installing,
        replicas=parse_replicas(etcd),
        unready_nodes=operator_quotes.parse_unready_nodes(conditions),
        failed_installer=_find_failed_installer(etcd, latest),
        redeployment_reason=text_at(etcd, "spec", "forceRedeploymentReason"),
    )


def mark_deleted_nodes(
    nodes: Iterable[NodeFacts], machines: Iterable[machine_api.Machine]
) -> tuple[NodeFacts, ...]:
    """A deleted Machine takes the Node that it refers to with it, even a new one of the same name."""
    deleted_at = {m.node: _parse_lifecycle_time(m.document) for m in machines if m.deleting}
    return tuple(
        replace(node, deleting=True, changed_at=deleted_at[node.name]) if node.name in deleted_at else node
        for node in nodes
    )


def describe_machines(
    machines: Iterable[machine_api.Machine], nodes: Sequence[NodeFacts]
) -> tuple[MachineFacts, ...]:
    return tuple(_describe_machine(machine, nodes) for machine in machines)


def _describe_machine(machine: machine_api.Machine, nodes: Sequence[NodeFacts]) -> MachineFacts:
    known_names = [node.name for node in nodes if node.name in machine.node_names]
    return MachineFacts(
        machine.name,
        next(iter(known_names or machine.node_names), ""),
        machine.is_starting,
        machine.deleting,
        _parse_lifecycle_time(machine.document),
        failed=machine.phase is machine_api.MachinePhase.FAILED,
        is_bare_metal=machine_api.is_bare_metal(machine.document),
        provider_id=text_at(machine.document, "spec", "providerID"),
        report=machine.report,
        unbound_claims=machine.unbound_claims,
        created_at=machine.created_at,
        is_linked=bool(machine.node),
        addresses=machine.addresses,
    )


def parse_active_machine_set(items: Iterable[Any]) -> MachineSetFacts | None:
    for document in _get_items(list(items)):
        machine_set = machine_api.parse_machine_set(document)
        if machine_set is not None and machine_set.active:
            return MachineSetFacts(machine_set.replicas, machine_api.describe_machine_set_fault([document]))
    return None


def _parse_lifecycle_time(document: Any) -> float | None:
    meta = dict_at(document, "metadata")
    return parse_timestamp(meta.get("deletionTimestamp") or meta.get("creationTimestamp"))


def _parse_node_statuses(etcd: Any, latest: int) -> tuple[tuple[str, ...], str]:
    """Return the nodes that are not at the latest revision, and which of them is being updated."""
    statuses = dicts_at(etcd, "status", "nodeStatuses")
    behind = [status for status in statuses if count_at(status, "currentRevision") != latest]
    installing = next((status for status in behind if count_at(status, "targetRevision")), {})
    return tuple(text_at(status, "nodeName") for status in behind), text_at(installing, "nodeName")


def _find_failed_installer(etcd: Any, latest: int) -> FailedInstaller | None:
    """A failure stays in the status after a retry has succeeded."""
    for status in dicts_at(etcd, "status", "nodeStatuses"):
        if count_at(status, "currentRevision") < latest == count_at(status, "lastFailedRevision"):
            return FailedInstaller(text_at(status, "nodeName"), count_at(status, "targetRevision") > 0)
    return None


def parse_conditions(resource: Any) -> tuple[OperatorCondition, ...]:
    """Parse ``.status.conditions`` of an operator's resource."""
    conditions = []
    for item in dicts_at(_get_status(resource), "conditions"):
        kind = text_at(item, "type")
        if kind:
            conditions.append(
                OperatorCondition(
                    kind,
                    text_at(item, "status") or "Unknown",
                    text_at(item, "reason"),
                    _redact_quoted_log(text_at(item, "message")),
                    parse_timestamp(item.get("lastTransitionTime")),
                )
            )
    return tuple(conditions)


def _redact_quoted_log(message: str) -> str:
    """An operator quotes the end of the log of a failed container of a static pod, or of an installer."""
    if " is terminated: " not in message and "installer: " not in message:
        return message
    from etcdtui.redaction import redact_text  # slow to import

    return redact_text(message)


def parse_member_availability(conditions: Sequence[OperatorCondition]) -> OperatorMemberReport | None:
    """Parse the member counts in the message of EtcdMembersAvailable. Return None if it has none."""
    condition = next(
        (candidate for candidate in conditions if candidate.type == "EtcdMembersAvailable"), None
    )
    if condition is None:
        return None
    if match := _SOME_AVAILABLE_PATTERN.match(condition.message):
        available, members = int(match[1]), int(match[2])
    elif match := _ALL_AVAILABLE_PATTERN.match(condition.message):
        available = members = int(match[1])
    else:
        return None
    return OperatorMemberReport(available, members, condition.message.strip(), condition.changed_at)


def parse_nodes(items: Iterable[Any]) -> tuple[NodeFacts, ...]:
    """Return the nodes that run etcd, sorted by name: the control plane nodes and any arbiter."""
    nodes = []
    for node in _get_items(items):
        meta = dict_at(node, "metadata")
        name = text_at(meta, "name")
        if name and any(label in dict_at(meta, "labels") for label in CONTROL_PLANE_LABELS):
            nodes.append(_parse_node(node, name))
    return tuple(sorted(nodes, key=lambda facts: facts.name))


def split_nodes_by_role(items: Iterable[Any]) -> tuple[tuple[NodeFacts, ...], tuple[NodeFacts, ...]]:
    """Return the control plane nodes, and all other nodes."""
    items = list(_get_items(items))
    nodes = parse_nodes(items)
    names = {node.name for node in nodes}
    named = ((node, text_at(node, "metadata", "name")) for node in items)
    return nodes, tuple(_parse_node(node, name) for node, name in named if name and name not in names)


def parse_pods(items: Iterable[Any]) -> tuple[PodFacts, ...]:
    """Return the etcd pods sorted by node, without guard, installer and pruner pods."""
    pods = []
    for pod in _get_items(items):
        meta = dict_at(pod, "metadata")
        name, labels = text_at(meta, "name"), dict_at(meta, "labels")
        if not name.startswith("etcd-") or name.startswith(_AUXILIARY_POD_PREFIXES):
            continue
        if labels and "etcd" not in (labels.get("k8s-app"), labels.get("app")):
            continue
        pods.append(_parse_pod(pod, name))
    return tuple(sorted(pods, key=lambda facts: (facts.node, facts.name)))


def parse_version(resource: Any) -> tuple[str, str]:
    """Return the version and the ID of the cluster. During an update this is the desired version."""
    parsed = cluster_version.parse_resource(resource)
    return parsed.version, parsed.cluster_id


def parse_version_facts(resource: Any) -> VersionFacts:
    status = _get_status(resource)
    conditions = {text_at(item, "type"): text_at(item, "status") for item in dicts_at(status, "conditions")}
    return VersionFacts(
        *parse_version(resource),
        parse_updating(resource),
        parse_installed(resource),
        is_failing=conditions.get("Failing") == "True",
        update_started_at=parse_timestamp(next(iter(dicts_at(status, "history")), {}).get("startedTime")),
    )


def parse_updating(resource: Any) -> bool:
    """Return whether an OpenShift update is in progress, according to the newest history entry."""
    newest = next(iter(dicts_at(_get_status(resource), "history")), {})
    return newest.get("state") == "Partial"


def parse_installed(resource: Any) -> float | None:
    """Return when the installation finished (the oldest completed history entry), in epoch seconds."""
    history = dicts_at(_get_status(resource), "history")
    completion_times = [
        parse_timestamp(entry.get("completionTime")) for entry in history if entry.get("state") == "Completed"
    ]
    return min((end for end in completion_times if end is not None), default=None)


def parse_replicas(etcd: Any) -> int:
    """Return the number of control plane nodes in the install-config, or 0 if unknown."""
    observed = dict_at(etcd, "spec", "observedConfig")
    return count_at(observed, "controlPlane", "replicas")


def parse_topology(infrastructure: Any) -> str:
    """Return HighlyAvailable, SingleReplica, DualReplica, HighlyAvailableArbiter or External."""
    return text_at(_get_status(infrastructure), "controlPlaneTopology")


def parse_operators(items: Iterable[Any]) -> tuple[OperatorFacts, ...]:
    """Return the cluster operators sorted by name, each with the message of its most serious condition."""
    operators = []
    for item in _get_items(items):
        name = text_at(item, "metadata", "name")
        if not name:
            continue
        conditions = {condition.type: condition for condition in parse_conditions(item)}
        true_conditions = {kind for kind, condition in conditions.items() if condition.status == "True"}
        available = "Available" in true_conditions
        progressing = "Progressing" in true_conditions
        degraded = "Degraded" in true_conditions
        if degraded:
            worst = "Degraded"
        elif not available:
            worst = "Available"
        else:
            worst = "Progressing"
        message = conditions[worst].message if worst in conditions else ""
        backup = conditions["RecentBackup"] if "RecentBackup" in true_conditions else None
        since = conditions["Progressing"].changed_at if progressing else None
        operator = OperatorFacts(name, available, progressing, degraded, message, progressing_since=since)
        if operator.is_failing and worst in conditions:
            operator = replace(operator, failing_since=conditions[worst].changed_at)
        if backup:
            operator = replace(
                operator,
                recent_backup=backup.message,
                recent_backup_node=operator_quotes.parse_backup_node(backup.message),
                recent_backup_at=backup.changed_at,
            )
        elif (failure := conditions.get("RecentBackup")) and failure.status == "False":
            operator = replace(operator, backup_failure=failure.message or "False, without a message")
        if name in CONTROL_PLANE_OPERATORS:
            operator = replace(operator, quoted=_parse_quoted_report(conditions.values()))
        operators.append(operator)
    return tuple(sorted(operators, key=lambda operator: operator.name))


def _parse_quoted_report(summaries: Collection[OperatorCondition]) -> OperatorReport:
    conditions = tuple(operator_quotes.split_quoted_conditions(summaries))
    unready_nodes = operator_quotes.parse_unready_nodes(conditions)
    # The two counts are written one after the other, so the lower one may be the only one that has changed.
    reports = map(parse_member_availability, (conditions, operator_quotes.find_degraded_count(summaries)))
    lowest = min(filter(None, reports), key=lambda report: report.available, default=None)
    lowest = lowest or parse_member_availability(operator_quotes.find_quoted_count(conditions))
    return OperatorReport(conditions, lowest, unready_nodes)


def parse_pools(items: Iterable[Any]) -> tuple[PoolFacts, ...]:
    """Return the machine config pools of the nodes that run etcd, sorted by name."""
    pools = []
    for pool in _get_items(items):
        name, status = text_at(pool, "metadata", "name"), _get_status(pool)
        if name in _CONTROL_PLANE_POOLS:
            true_conditions = {item.type: item for item in parse_conditions(pool) if item.status == "True"}
            updating = true_conditions.get("Updating")
            messages = (true_conditions[kind].message for kind in _POOL_CONDITIONS if kind in true_conditions)
            pools.append(
                PoolFacts(
                    name,
                    nodes=count_at(status, "machineCount"),
                    updated=count_at(status, "updatedMachineCount"),
                    updating="Updating" in true_conditions or has_new_configuration(pool),
                    paused=dict_at(pool, "spec").get("paused") is True,
                    degraded="Degraded" in true_conditions,
                    updating_since=(updating.changed_at or 0.0) if updating else 0.0,
                    report=next(filter(None, messages), ""),
                    pause_mark=text_at(pool, "metadata", "annotations", PAUSE_MARK),
                )
            )
    return tuple(sorted(pools, key=lambda facts: facts.name))


def has_new_configuration(pool: Mapping[str, Any]) -> bool:
    """Return whether the pool's desired configuration is newer than the one in its status.

    The status is updated within seconds, but can take minutes if its
    controller is itself moved to another node.
    """
    desired, current = (text_at(pool, part, "configuration", "name") for part in ("spec", "status"))
    return bool(desired and current) and desired != current


def _parse_node(node: Mapping[str, Any], name: str) -> NodeFacts:
    """Parse a Node: its internal address, its readiness or why it is not Ready, and its update state."""
    status = _get_status(node)
    addresses = [entry for entry in dicts_at(status, "addresses") if entry.get("type") == "InternalIP"]
    address = next((text_at(entry, "address") for entry in addresses if text_at(entry, "address")), "")
    ready = next((condition for condition in parse_conditions(node) if condition.type == "Ready"), None)
    meta, spec = dict_at(node, "metadata"), dict_at(node, "spec")
    reason = ""
    if ready is None or ready.status != "True":
        taints = [text_at(taint, "key") for taint in dicts_at(spec, "taints")]
        if "node.kubernetes.io/unreachable" in taints:
            reason = "unreachable"
        elif ready:
            reason = ready.reason or ready.message
        else:
            reason = "not reported"
    return NodeFacts(
        name,
        address,
        ready is not None and ready.status == "True",
        reason,
        cordoned=spec.get("unschedulable") is True,
        update=_parse_node_update(dict_at(meta, "annotations")),
        deleting=bool(meta.get("deletionTimestamp")),
        disk_pressure=has_disk_pressure(node),
        ready_changed_at=_parse_ready_time(node),
        changed_at=_parse_lifecycle_time(node),
        created_at=parse_timestamp(meta.get("creationTimestamp")) or 0.0,
        cordoned_at=_parse_cordon_time(spec),
        uid=text_at(meta, "uid"),
        update_report=text_at(meta, "annotations", f"{_MACHINE_CONFIG_GROUP}/reason"),
        message=ready.message if ready and ready.status != "True" else "",
        chassis_id=text_at(meta, "annotations", CHASSIS_ANNOTATION),
    )


def _parse_cordon_time(spec: Mapping[str, Any]) -> float:
    taints = (
        item for item in dicts_at(spec, "taints") if item.get("key") == "node.kubernetes.io/unschedulable"
    )
    return next((parse_timestamp(taint.get("timeAdded")) or 0.0 for taint in taints), 0.0)


def has_disk_pressure(node: Mapping[str, Any]) -> bool:
    return any(
        condition.type == "DiskPressure" and condition.status == "True"
        for condition in parse_conditions(node)
    )


def _parse_node_update(annotations: Mapping[str, Any]) -> NodeUpdate:
    """Parse the update state of a node from the annotations of the machine-config operator."""
    current = text_at(annotations, f"{_MACHINE_CONFIG_GROUP}/currentConfig")
    desired = text_at(annotations, f"{_MACHINE_CONFIG_GROUP}/desiredConfig")
    state = text_at(annotations, f"{_MACHINE_CONFIG_GROUP}/state")
    drain = text_at(annotations, f"{_MACHINE_CONFIG_GROUP}/desiredDrain")
    current_image = text_at(annotations, f"{_MACHINE_CONFIG_GROUP}/currentImage")
    desired_image = text_at(annotations, f"{_MACHINE_CONFIG_GROUP}/desiredImage")
    update_pending = (bool(desired) and current != desired) or current_image != desired_image
    if update_pending and state in ("Degraded", "Unreconcilable"):
        return NodeUpdate.FAILED
    if update_pending or state in ("Working", "Rebooting") or drain.startswith("drain-"):
        return NodeUpdate.RUNNING
    return NodeUpdate.NONE


def _parse_pod(pod: Mapping[str, Any], name: str) -> PodFacts:
    """Parse an etcd pod. If several containers are not running, the etcd container's reason is reported."""
    spec, status = dict_at(pod, "spec"), _get_status(pod)
    statuses = dicts_at(status, "containerStatuses")
    containers = len(dicts_at(spec, "containers")) or len(statuses)
    waiting = ""
    for container in statuses:
        state = dict_at(container, "state")
        reason = text_at(state, "waiting", "reason")
        reason = reason or text_at(state, "terminated", "reason")
        if reason and (not waiting or container.get("name") == "etcd"):
            waiting = reason
    for container in dicts_at(status, "initContainerStatuses"):
        if waiting in ("", "PodInitializing"):  # The init container that holds up the others says why.
            waiting = text_at(container, "state", "waiting", "reason") or waiting
    etcd = next((container for container in statuses if container.get("name") == "etcd"), {})
    last_run = dict_at(etcd, "state", "terminated") or dict_at(etcd, "lastState", "terminated")
    awaits_restart = bool(last_run) and "running" not in dict_at(etcd, "state")
    return PodFacts(
        name=name,
        node=text_at(spec, "nodeName") or name.removeprefix("etcd-"),
        ready=sum(1 for container in statuses if container.get("ready") is True),
        containers=containers,
        phase=text_at(status, "phase") or "Unknown",
        restarts=sum(count_at(container, "restartCount") for container in statuses),
        waiting=waiting,
        restore_pod=recognize_restore_pod(_join_commands(spec)),
        etcd_exits=count_at(etcd, "restartCount") + awaits_restart,
        etcd_error=_describe_failed_run(last_run),
        etcd_started_at=parse_timestamp(text_at(etcd, "state", "running", "startedAt")) or 0.0,
        ready_changed_at=_parse_ready_time(pod),
    )


def _parse_ready_time(resource: Mapping[str, Any]) -> float:
    """Return when a node or pod last became Ready or stopped being so, or 0 if that is unknown."""
    return next((item.changed_at or 0.0 for item in parse_conditions(resource) if item.type == "Ready"), 0.0)


def _describe_failed_run(terminated: Mapping[str, Any]) -> str:
    """Return why a container failed, or "" if it did not. The kubelet's message is the end of its log."""
    exit_code = count_at(terminated, "exitCode")
    if not exit_code:
        return ""
    from etcdtui.etcd.logs.quotes import quote_log_text
    from etcdtui.etcd.stderr_causes import find_last_error_line  # slow to import

    line = find_last_error_line(str(terminated.get("message") or ""), limit=4000)
    return quote_log_text(line, 200) or f"exit code {exit_code}"


def _join_commands(spec: Mapping[str, Any]) -> str:
    containers = (*dicts_at(spec, "initContainers"), *dicts_at(spec, "containers"))
    return " ".join(str(container.get(key, "")) for container in containers for key in ("command", "args"))


def _get_items(value: Any) -> list[Mapping[str, Any]]:
    """Return the items of a plain list or of a Kubernetes list object."""
    return dicts_at(value, "items") or dicts_at(value)


def _get_status(resource: Any) -> Mapping[str, Any]:
    if not isinstance(resource, dict):
        raise UnexpectedOutput("The API sent an unexpected response instead of an object.")
    return dict_at(resource, "status")
