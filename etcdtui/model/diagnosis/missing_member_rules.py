"""Finds what keeps a control plane node from getting a member."""

import shlex
from dataclasses import replace

from etcdtui.advice_text import Advice
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.health import ClusterHealth, HealthLevel
from etcdtui.model.cluster.nodes import ClusterNode, join_nodes
from etcdtui.model.cluster.operators.open_items import (
    NODE_STARTUP_SECONDS,
    advise_binding_claim,
    find_restore_pods,
    format_redeployment_command,
    is_rollout_due,
)
from etcdtui.model.cluster.operators.operator_presence import find_lack_of_operator
from etcdtui.model.cluster.operators.operator_progress import count_quiet_seconds, list_condition_rows
from etcdtui.model.cluster.operators.quorum_guard import (
    GUARD_OFF_COMMAND,
    is_blocked_by_guard,
)
from etcdtui.model.cluster.quorum import USUAL_NODE_COUNT
from etcdtui.model.cluster.topology import find_external_manager
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import (
    Cause,
    Confidence,
    Diagnosis,
    RecommendedAction,
    format_default_step,
)
from etcdtui.model.diagnosis.exchange_rules import (
    MACHINE_API_SECONDS,
    count_extra_voters,
    diagnose_unfinished_exchange,
    is_recent,
    is_stray_node,
    needs_machine,
)
from etcdtui.model.diagnosis.manifest_copies import diagnose_manifest_copy
from etcdtui.model.diagnosis.report import DiagnosisReport
from etcdtui.model.diagnosis.unread_rules import (
    diagnose_unread,
)
from etcdtui.model.sources.evidence_rows import EvidenceRows, make_rows
from etcdtui.model.sources.failures import Fault
from etcdtui.model.sources.unknown import Unknown, get_seen, is_absent, list_unknown
from etcdtui.text import sanitize

_UNKNOWN_SUMMARY = "the cause is unknown"
_OPERATOR_LOG_COMMAND = Cause.NOT_ADDED_YET.info.command


def diagnose_membership(view: ClusterView, health: ClusterHealth, node: ClusterNode) -> list[DiagnosisReport]:
    """Return why the node has no member, or why it still has one that should have left."""
    name = sanitize(node.name, 100) or "a control plane node"
    obstacle = (
        diagnose_unfinished_exchange(view, health, node)
        if node.row
        else _find_obstacle(view, health, node, name)
    )
    if obstacle is None:
        return []
    if node.machine and node.machine.report and (not node.row or node.is_being_deleted):
        obstacle = replace(obstacle, summary=f"{obstacle.summary} ({node.machine.report})")
    report = DiagnosisReport(
        name,
        (),
        obstacle.cause,
        obstacle.confidence,
        f"{name} {obstacle.summary}" if node.row else f"{name} has no member: {obstacle.summary}",
        obstacle.advice or obstacle.cause.info.advice,
        obstacle.step or format_default_step(obstacle.cause, view.hints),
        obstacle.command or "",
        reasons=obstacle.reasons,
        is_manual=obstacle.is_manual,
        conditional_replacement=obstacle.cause.info.when_to_replace if obstacle.may_need_replacement else "",
        host=node.name if (obstacle.command or "").startswith("sudo ") else "",
    )
    return [report]


def _advise_plan(cause: Cause, summary: str, step: str = "Finish its replacement") -> Diagnosis:
    return Diagnosis(cause, summary, step=step, advice=RecommendedAction.REPLACE)


def _find_obstacle(view: ClusterView, health: ClusterHealth, node: ClusterNode, name: str) -> Diagnosis:
    platform = view.platform
    if (manager := find_external_manager(view)) and manager.recovery_hint:
        return Diagnosis(
            Cause.NO_MEMBER, manager.reason, step="Let pacemaker start etcd", command="sudo pcs status"
        )
    if not health.quorum.has_majority and (view.pasted is None or health.level is HealthLevel.NO_QUORUM):
        return Diagnosis(Cause.NO_QUORUM, "none can be added without quorum")
    if reason := find_lack_of_operator(view, health):
        addition = Diagnosis(Cause.NO_MEMBER, reason, command="etcdctl member add --learner")
        return _diagnose_full_disk(view, node, name) or addition
    if unknowns := list_unknown(platform.etcd_operator, platform.nodes, platform.machines):
        return diagnose_unread(view, _UNKNOWN_SUMMARY, unknowns)
    if node.machine and any(row.member.name == node.machine.node != "" for row in health.members):
        step = f"Delete this Machine, then restart the kubelet on {node.machine.node}, whose Node goes too"
        return Diagnosis(Cause.NO_MEMBER, "a newer Machine has its node", step=step)
    if node.machine and node.machine.unbound_claims:
        step = advise_binding_claim(node.machine.unbound_claims[0], view.hints)
        return Diagnosis(Cause.NO_MEMBER, "its Machine is waiting for a static address", step=step)
    if count_extra_voters(view, health) >= 0 and (diagnosis := _diagnose_extra_node(view, node)):
        return diagnosis
    if node.is_usable and (diagnosis := _diagnose_full_disk(view, node, name)):
        return diagnosis
    facts = get_seen(view.observe_host(node.host), None) if node.host else None
    if copy := diagnose_manifest_copy("its host", facts):
        return copy
    if node.api_node is None or not node.api_node.ready or not node.is_usable:
        return _diagnose_absent_node(view, node, name)
    if needs_machine(view, node):
        return Diagnosis(Cause.MACHINE_MISSING, "the operator ignores a node without a Machine")
    if obstacle := diagnose_missing_pod(view, node):
        return replace(obstacle, advice=RecommendedAction.REPLACE, step="Give it a new member", command="")
    conditions = list_condition_rows(platform.seen_etcd_operator.conditions)
    is_overdue = count_quiet_seconds(view) > Cause.NOT_ADDED_YET.info.wait_seconds
    if is_overdue and not platform.may_operators_lag(view.now):
        diagnosis = _advise_plan(Cause.NO_MEMBER, "the operator is not adding one", "Give it a new member")
    else:
        diagnosis = Diagnosis(
            Cause.NOT_ADDED_YET, "the etcd operator has yet to add it", command=_OPERATOR_LOG_COMMAND
        )
    if error := describe_etcd_error(view, node):
        diagnosis = replace(diagnosis, summary=f"{diagnosis.summary}, and {error}")
    return replace(diagnosis, reasons=conditions)


def _diagnose_full_disk(view: ClusterView, node: ClusterNode, name: str) -> Diagnosis | None:
    """No pod starts there, so the operator adds no member. The repair needs one, so the step is manual."""
    facts = get_seen(view.observe_host(node.host), None) if node.host else None
    if facts is None or facts.data_disk is None or not facts.data_disk.is_full:
        return None
    return Diagnosis(
        Cause.DISK_FULL,
        "its etcd disk is full",
        step=f"Free up disk space on {name}. To see what fills it, run there",
        command=Cause.DISK_FULL.info.command.format(disk=shlex.quote(sanitize(facts.data_disk.path))),
        is_manual=True,
    )


def describe_etcd_error(view: ClusterView, node: ClusterNode) -> str:
    """Return why the etcd on a joining node last exited, as a clause, or "" if it has not."""
    pod = get_seen(view.platform.find_pod_on_node(node.name), None)
    if pod is None or pod.is_ready or not pod.etcd_error:
        return ""
    return f"its etcd last exited with “{sanitize(pod.etcd_error, 200)}”"


def diagnose_missing_pod(view: ClusterView, node: ClusterNode) -> Diagnosis | None:
    """Return why the operator is not going to install etcd on this Ready node."""
    platform = view.platform
    if platform.has_etcd_operator is not True or not (node.api_node and node.api_node.ready):
        return None
    if is_blocked_by_guard(view, node.api_node):
        summary = "the quorum guard is blocking the operator"
        return Diagnosis(Cause.GUARD_BLOCKS, summary, (), Confidence.CERTAIN, command=GUARD_OFF_COMMAND)
    host_facts = get_seen(view.observe_host_files(node.host), None) if node.host else None
    if host_facts is not None:  # after a restore, the API has the backup's pods
        lacks_pod = "etcd-pod.yaml" not in host_facts.manifests
    else:
        lacks_pod = is_absent(platform.find_pod_on_node(node.name))
    is_new = view.now - node.changed_at < NODE_STARTUP_SECONDS
    if not lacks_pod or is_rollout_due(view) is not False or is_new:
        return None
    summary = "it has no etcd pod, and no rollout is due"
    return Diagnosis(Cause.POD_MISSING, summary, command=format_redeployment_command("etcd"))


def _diagnose_extra_node(view: ClusterView, node: ClusterNode) -> Diagnosis | None:
    """Diagnose a node beside a complete cluster, unless the control plane is growing to an odd size."""
    if node.has_pending_csr and node.is_usable and view.now - node.changed_at > MACHINE_API_SECONDS:
        return Diagnosis(Cause.CSR_PENDING, "a certificate request is pending")
    if node.is_usable and is_stray_node(view, node):
        # A host that was just built by hand looks like one that an abandoned replacement has left.
        return Diagnosis(
            Cause.MACHINE_MISSING,
            "the operator ignores a node without a Machine",
            step=Advice(
                f"If {node.name} is to join, create a Machine and link it to its Node. See",
                view.hints.format_help_command("replace"),
            ),
            advice=RecommendedAction.REPAIR,
            may_need_replacement=True,
        )
    is_leaving = node.is_being_deleted and any(is_recent(view, other) for other in join_nodes(view))
    if is_leaving or (node.is_usable and is_recent(view, node)):
        return Diagnosis(Cause.EXCHANGE, f"it is {'joining' if node.is_usable else 'leaving'} in an exchange")
    if not node.is_usable:
        return _advise_plan(Cause.NODE_LOST, "it is left over", "Delete what is left of it")
    if not (node.api_node and node.api_node.ready):
        step = "Delete what is left of it, unless it is a new node whose host you have yet to bring up"
        return _advise_plan(Cause.NODE_LOST, "it is not a Ready node, and no further one is needed", step)
    if len(get_seen(view.platform.nodes, ())) % 2:
        return None
    step = f"If {node.name} is being retired, drain it and power it off. Otherwise, read the operator's log"
    return Diagnosis(Cause.NO_MEMBER, "no further one is needed", step=step, command=_OPERATOR_LOG_COMMAND)


def _diagnose_absent_node(view: ClusterView, node: ClusterNode, name: str) -> Diagnosis:
    """Diagnose a node whose Node does not exist or is not Ready, or whose Machine cannot be used."""
    is_new = view.now - node.changed_at < NODE_STARTUP_SECONDS
    wait = f"Wait up to an hour for the Machine API to finish {name}"
    if node.is_being_deleted and is_new and any(m.provisioning for m in get_seen(view.platform.machines, ())):
        return Diagnosis(Cause.EXCHANGE, "it is being deleted", step=wait)
    if not node.is_usable:
        return _advise_plan(
            Cause.NODE_LOST, "it is being deleted" if node.is_being_deleted else "its Machine has failed"
        )
    if _has_node_of_former_host(view, node):  # a kubelet registers only once, so this comes before its CSR
        return _advise_plan(Cause.NODE_LOST, "its new host cannot use the old Node")
    if node.has_pending_csr or (not node.name and view.platform.seen_csr_nodes):
        return Diagnosis(Cause.CSR_PENDING, "a certificate request is pending")
    if isinstance(csr_nodes := view.platform.csr_nodes, Unknown):
        return diagnose_unread(view, _UNKNOWN_SUMMARY, [csr_nodes])
    if node.machine and node.machine.provisioning:
        if is_recent(view, node):
            return Diagnosis(Cause.EXCHANGE, "it is being created", step=wait)
        return _advise_plan(Cause.NO_MEMBER, "its Machine has not become a node")
    if node.api_node and is_new and not node.api_node.is_kubelet_silent:
        return Diagnosis(Cause.NOT_ADDED_YET, "its new Node is not Ready yet", command=_OPERATOR_LOG_COMMAND)
    if node.host and isinstance(files := view.observe_host_files(node.host), Unknown) and files.is_late:
        return diagnose_unread(view, _UNKNOWN_SUMMARY, [files])
    problem = node.host.link.problem if node.host and node.host.access_method is AccessMethod.SSH else None
    if problem is not None and problem.fault is Fault.LOGIN:  # only a running host refuses a login
        summary, step = "its host is up, but refuses the login", f"Get SSH access to {name}, then check again"
        return Diagnosis(Cause.NOT_READ, summary, step=step, advice=RecommendedAction.REPAIR)
    if find_restore_pods(view) and all(isinstance(view.observe_lock(host), Unknown) for host in view.hosts):
        summary, step = "a restore may still be running", "Get SSH access to a host, then check again"
        return Diagnosis(Cause.NOT_READ, summary, step=step, advice=RecommendedAction.REPAIR)
    if node.host is None or not node.host.link.read_at or node.host.link.problem:
        if node.api_node or node.machine:
            return _advise_plan(Cause.NODE_LOST, "its node is down", "Replace it, if it is gone for good")
        return Diagnosis(Cause.NODE_MISSING, "its Node does not exist", _explain_planned_size(view))
    host_facts = node.host.facts.value
    # A kubelet that has had a Node sends no CSR, and registers again only when it starts.
    has_been_node = host_facts and (host_facts.has_backup_script or "etcd-pod.yaml" in host_facts.manifests)
    booted_at = host_facts.booted_at if host_facts else None
    seconds_waited = min(count_quiet_seconds(view), view.now - (booted_at or 0.0))
    if node.api_node is None and not has_been_node and seconds_waited < Cause.NOT_ADDED_YET.info.wait_seconds:
        step = f"Wait up to 30 minutes for a CSR from {name}, then restart its kubelet"
        return Diagnosis(Cause.NOT_ADDED_YET, "its new host has not registered yet", step=step)
    summary, step = "its host is up, but is not a Ready node", f"Restart the kubelet on {name}"
    if node.api_node:
        step = f"If {name} was reinstalled, plan its replacement. Otherwise, restart its kubelet"
    return Diagnosis(Cause.KUBELET_FAILING, summary, step=step, command="sudo systemctl restart kubelet")


def _explain_planned_size(view: ClusterView) -> EvidenceRows:
    if view.required_voters <= (view.platform.seen_etcd_operator.replicas or USUAL_NODE_COUNT):
        return ()
    if view.planned_voters == view.required_voters:
        return make_rows("Planned size", f"an abandoned run aimed at {view.planned_voters} voters")
    return make_rows(
        "Planned size",
        f"an unfinished replacement aims at {view.required_voters} voters, until it is abandoned",
    )


def _has_node_of_former_host(view: ClusterView, node: ClusterNode) -> bool:
    created_at = (node.api_node.changed_at if node.api_node else None) or view.now
    if node.machine and node.machine.provisioning:
        return created_at < (node.machine.changed_at or 0.0)
    # An older reading may be of the former host.
    current = get_seen(view.observe_host_files(node.host), None) if node.host else None
    if current and current.chassis_id and node.api_node and node.api_node.chassis_id:
        return current.chassis_id != node.api_node.chassis_id
    host = node.host.facts.value if node.host else None
    is_blank = host is not None and host.has_host_access and not (host.manifests or host.has_backup_script)
    # A new Node has been NotReady since its creation.
    return (
        is_blank
        and node.api_node is not None
        and node.api_node.ready_changed_at - created_at > NODE_STARTUP_SECONDS
    )
