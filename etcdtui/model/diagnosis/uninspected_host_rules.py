"""Rules for a failed member whose host is running but could not be inspected, usually for lack of SSH."""

from etcdtui.model.diagnosis.causes import (
    START_KUBELET_COMMAND,
    START_KUBELET_WITHOUT_API_STEP,
    Cause,
    Confidence,
    Diagnosis,
)
from etcdtui.model.diagnosis.evidence import Evidence
from etcdtui.model.diagnosis.host_evidence_text import describe_container
from etcdtui.model.diagnosis.routine_rules import may_be_between_pods
from etcdtui.model.diagnosis.unreachable_rules import describe_connection_errors
from etcdtui.model.sources.evidence_rows import EvidenceRow
from etcdtui.model.sources.failures import Fault
from etcdtui.model.sources.unknown import is_absent


def diagnose_uninspected_host(evidence: Evidence) -> Diagnosis | None:
    """Diagnose a failed member whose host could not be inspected, from connection errors and the API."""
    problem = evidence.probe.own_host_problem
    if (
        evidence.host_was_inspected
        or problem is None
        or evidence.is_responding
        or not evidence.all_attempts_failed
    ):
        return None
    reasons = (EvidenceRow("Host", problem.message.rstrip(".")), *describe_connection_errors(evidence))
    refused = evidence.all_attempts_failed_with(Fault.REFUSED)
    if refused and evidence.kubelet_problem:
        summary = f"etcd on {evidence.name} stopped; its kubelet {evidence.kubelet_problem}"
        return Diagnosis(
            Cause.PROCESS_EXITED,
            summary,
            reasons,
            Confidence.LIKELY,
            START_KUBELET_WITHOUT_API_STEP,
            START_KUBELET_COMMAND,
        )
    if (
        refused
        and problem.fault is Fault.NO_POD
        and is_absent(evidence.view.platform.find_pod_on_node(evidence.row.member.name))
        and evidence.node
        and evidence.node.ready
        and not may_be_between_pods(evidence)
    ):
        summary = f"etcd on {evidence.name} has no pod: its static pod manifest is missing or invalid"
        return Diagnosis(Cause.MANIFEST_MISSING, summary, (EvidenceRow("Node", "Ready"), *reasons))
    container = evidence.host_evidence.find_container("etcd")
    if refused and container is not None and container.has_failed and evidence.node and evidence.node.ready:
        reasons = (EvidenceRow("Container", describe_container(container)), *reasons)
        if container.reason == "OOMKilled":
            summary = f"etcd on {evidence.name} was killed for lack of memory"
            return Diagnosis(Cause.OUT_OF_MEMORY, summary, reasons)
    if evidence.is_accessed_via_api or any(attempt.connected for attempt in evidence.client_attempts):
        symptom = "running" if refused else "responding"
        summary = f"etcd on {evidence.name} is not {symptom}; its host cannot be read"
        step = "Diagnose again in a minute, or check its container over SSH or the console"
        command = "sudo crictl ps -a --label io.kubernetes.pod.namespace=openshift-etcd"
        return Diagnosis(
            Cause.UNKNOWN, summary, reasons, Confidence.UNSURE, step, command, based_on_timeout=True
        )
    return None
