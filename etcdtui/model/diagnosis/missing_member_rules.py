"""Finds what keeps a control plane node from getting a member."""

from __future__ import annotations

import shlex

from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.nodes import USUAL_NODE_COUNT, ClusterNode, join_nodes
from etcdtui.model.cluster.open_items import (
    GUARD_OFF_COMMAND,
    format_node_deletion_command,
    format_redeployment_command,
    is_guard_blocking,
    is_revision_pending,
)
from etcdtui.model.cluster.platform import ApiFacts
from etcdtui.model.cluster.topology import find_external_manager
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import (
    REMEDIES,
    WAIT_SECONDS,
    Cause,
    Confidence,
    Diagnosis,
    format_default_step,
)
from etcdtui.model.diagnosis.report import DiagnosisReport
from etcdtui.text import sanitize

NODE_STARTUP_SECONDS = 600.0  # for a new Node to become Ready
_OPERATOR_LOG_COMMAND = REMEDIES[Cause.NOT_ADDED_YET].command


def diagnose_missing_member(view: ClusterView, health: ClusterHealth, node: ClusterNode) -> DiagnosisReport:
    name = sanitize(node.name, 100) or "a control plane node"
    obstacle = _find_obstacle(view, health, node, name)
    return DiagnosisReport(
        name,
        (),
        obstacle.cause,
        obstacle.confidence,
        f"{name} has no member: {obstacle.summary}",
        REMEDIES[obstacle.cause].advice,
        obstacle.step or format_default_step(obstacle.cause, view.hints),
        obstacle.command or "",
        host=node.name if (obstacle.command or "").startswith("sudo ") else "",
        reasons=obstacle.reasons,
    )


def is_exchange_running(view: ClusterView, health: ClusterHealth) -> bool:
    """Return whether a node has recently begun to join or leave a control plane that has all its voters."""
    facts = view.current_api_facts
    expected_count = (facts.replicas if facts else 0) or USUAL_NODE_COUNT
    nodes = join_nodes(view)
    is_complete = health.quorum.healthy == health.quorum.voters >= expected_count
    is_recent = any(view.now - node.changed_at < WAIT_SECONDS[Cause.EXCHANGE] for node in nodes)
    return is_complete and is_recent and sum(bool(n.api_node or n.machine) for n in nodes) > expected_count


def _find_obstacle(view: ClusterView, health: ClusterHealth, node: ClusterNode, name: str) -> Diagnosis:
    facts = view.current_api_facts
    if (manager := find_external_manager(view)) and manager.recovery_hint:
        return Diagnosis(
            Cause.NO_MEMBER, manager.reason, step="Let pacemaker start etcd", command="sudo pcs status"
        )
    if not health.quorum.has_majority:
        return Diagnosis(Cause.NO_QUORUM, "none can be added without quorum")
    # OpenShift's etcd operator installs the backup script.
    if facts is None and any(host.facts.value and host.facts.value.has_backup_script for host in view.hosts):
        step = "Make the API reachable: the etcd operator adds the members through it"
        return Diagnosis(Cause.NO_MEMBER, "only the API can show why", (), Confidence.UNSURE, step)
    if facts is None or not facts.has_etcd_operator:
        return Diagnosis(Cause.NO_MEMBER, "the cluster has no etcd operator", command="etcdctl member add")
    if not facts.nodes:
        step = "Check the nodes with a login that can list them"
        return Diagnosis(Cause.NO_MEMBER, "the nodes could not be read", (), Confidence.UNSURE, step)
    if is_exchange_running(view, health):
        return Diagnosis(
            Cause.EXCHANGE, f"it is {'leaving' if node.is_being_deleted else 'joining'} in an exchange"
        )
    if node.api_node is None or not node.api_node.ready or node.is_being_deleted:
        return _diagnose_absent_node(view, facts, node, name)
    if health.quorum.voters >= (facts.replicas or USUAL_NODE_COUNT) and len(facts.nodes) % 2 == 0:
        step = "Delete the node that is not needed, or read the operator's log"
        return Diagnosis(
            Cause.NO_MEMBER, "no further one is needed", step=step, command=_OPERATOR_LOG_COMMAND
        )
    if facts.machines and node.machine is None and facts.release >= (4, 11):
        return Diagnosis(Cause.MACHINE_MISSING, "the operator ignores a node without a Machine")
    if is_guard_blocking(facts, health):
        summary = "the quorum guard is blocking the operator"
        return Diagnosis(Cause.GUARD_BLOCKS, summary, (), Confidence.CERTAIN, command=GUARD_OFF_COMMAND)
    is_rollout_due = bool(facts.nodes_behind) or is_revision_pending(view, facts.revision_voters)
    host_facts = node.host.facts.value if node.host else None
    has_pod = facts.find_pod_on_node(node.name) is not None
    if host_facts and host_facts.has_host_access:  # after a restore, the API has the backup's pods
        has_pod = "etcd-pod.yaml" in host_facts.manifests
    if not has_pod and not is_rollout_due and view.now - node.changed_at > NODE_STARTUP_SECONDS:
        summary, command = "it has no etcd pod, and no rollout is due", format_redeployment_command("etcd")
        return Diagnosis(Cause.POD_MISSING, summary, command=command)
    last_change = max((condition.changed_at or view.now for condition in facts.conditions), default=view.now)
    if (
        view.now - last_change > WAIT_SECONDS[Cause.NOT_ADDED_YET]
        and has_pod
        and not facts.may_operators_lag(view.now)
    ):
        step = "Read the operator's log"
        return Diagnosis(Cause.NO_MEMBER, "the operator is stuck", step=step, command=_OPERATOR_LOG_COMMAND)
    return Diagnosis(
        Cause.NOT_ADDED_YET, "the etcd operator has yet to add it", command=_OPERATOR_LOG_COMMAND
    )


def _diagnose_absent_node(view: ClusterView, facts: ApiFacts, node: ClusterNode, name: str) -> Diagnosis:
    """Diagnose a node whose Node does not exist, is not Ready, or is being deleted."""
    age, machine = view.now - node.changed_at, node.machine
    if node.has_pending_csr or (not node.name and facts.csr_nodes):
        return Diagnosis(Cause.CSR_PENDING, "a certificate request is pending")
    is_changing = node.is_being_deleted or (machine is not None and machine.provisioning)
    if is_changing and age < WAIT_SECONDS[Cause.EXCHANGE]:
        summary = f"it is being {'deleted' if node.is_being_deleted else 'created'}"
        return Diagnosis(
            Cause.EXCHANGE, summary, step=f"Wait up to an hour for the Machine API to finish {name}"
        )
    if is_changing and machine is not None:
        command = shlex.join(("oc", "describe", "machine", "-n", "openshift-machine-api", machine.name))
        return Diagnosis(Cause.NO_MEMBER, "its Machine is stuck", step="Read its events", command=command)
    is_reachable = node.host is not None and node.host.link.read_at and not node.host.link.problem
    if is_reachable and node.api_node is not None and age < NODE_STARTUP_SECONDS:
        return Diagnosis(Cause.NOT_ADDED_YET, "its new Node is not Ready yet", command=_OPERATOR_LOG_COMMAND)
    host_facts = node.host.facts.value if node.host else None
    if (
        is_reachable
        and node.api_node is None
        and not (host_facts and "etcd-pod.yaml" in host_facts.manifests)
    ):
        step = f"Wait up to 30 minutes for a CSR from {name}, then restart its kubelet"
        return Diagnosis(Cause.NOT_ADDED_YET, "its new host has not registered yet", step=step)
    if is_reachable:
        summary, step = "its host is up, but is not a Ready node", f"Restart the kubelet on {name}"
        return Diagnosis(Cause.KUBELET_FAILING, summary, step=step, command="sudo systemctl restart kubelet")
    if node.api_node is not None or machine is not None:
        reason = "the operator waits for a node that is down, and a rebuilt host cannot reuse its Node"
        step = f"If {name} is gone for good, delete it"
        command = format_node_deletion_command(facts, node.name)
        return Diagnosis(Cause.NODE_LOST, "its node is down", (reason,), step=step, command=command)
    step = "Create a Machine, modelled on another node's" if facts.machines else ""
    return Diagnosis(Cause.NODE_MISSING, "its Node does not exist", step=step)
