"""Detects a member that answers although its pod is not running etcd, so that nothing would restart it."""

from etcdtui.advice_text import Advice
from etcdtui.model.cluster.probes.probe import ContainerInfo, StartupPhase
from etcdtui.model.diagnosis.causes import Cause, Confidence, Diagnosis, format_default_step
from etcdtui.model.diagnosis.evidence import Evidence
from etcdtui.model.sources.evidence_rows import EvidenceRow
from etcdtui.text import format_count

_MIN_EXIT_AGE_SECONDS = 5.0  # An exit that is more recent may have followed the member's last answer.


def diagnose_stray_process(evidence: Evidence) -> Diagnosis | None:
    """Detect an etcd that has outlived its container, or was started by hand."""
    own_host, container = evidence.probe.own_host, evidence.container
    if own_host is None or container is None or not _has_answered_throughout(evidence):
        return None
    conflict = evidence.find_signature("port", "locked")
    is_blocked = conflict is not None or container.startup is not StartupPhase.FINISHED
    if container.is_running:
        is_idle = is_blocked and bool(container.last_lines)
    else:
        # The API may report an exit for some time after the next start.
        is_idle = is_blocked or (own_host.has_host_access and _has_exited_earlier(evidence, container))
    if not is_idle or evidence.kubelet_problem:  # ending the process is of no use until the kubelet runs
        return None
    reasons = [EvidenceRow("Container", f"the member answers, but {_describe_container(container)}")]
    if conflict is not None:
        reasons.append(EvidenceRow("Log", conflict.line))
    reasons.append(EvidenceRow("Risk", "nothing will restart that process if it exits"))
    step = format_default_step(Cause.STRAY_PROCESS, evidence.view.hints)
    if own_host.has_manifest is False:
        step = "Keep the member. Move etcd-pod.yaml back, then end that process"
    elif not is_blocked:
        step = "Keep the member. Make sure that its pod can start, then end that process"
    quorum = evidence.health.quorum
    if quorum.has_majority and not quorum.fault_tolerance and not evidence.row.member.learner:
        step = Advice("Ending that process loses quorum until the pod has started etcd.", step)
    return Diagnosis(
        Cause.STRAY_PROCESS,
        f"another etcd process on {evidence.name}, outside its pod, holds the ports",
        tuple(reasons),
        Confidence.CERTAIN if is_blocked and own_host.has_host_access else Confidence.LIKELY,
        step,
    )


def _has_answered_throughout(evidence: Evidence) -> bool:
    """Return whether the member answered before and during the probe, so that it did not just restart."""
    row = evidence.row
    since = row.endpoint.progress.responding_since if row.endpoint else None
    if not row.is_current or since is None or since > evidence.probe.started_at:
        return False
    return any(attempt.is_trusted for attempt in evidence.client_attempts)


def _has_exited_earlier(evidence: Evidence, container: ContainerInfo) -> bool:
    host_now = evidence.probe.started_at + (evidence.clock_offset or 0.0)
    return container.finished is not None and host_now - container.finished >= _MIN_EXIT_AGE_SECONDS


def _describe_container(container: ContainerInfo) -> str:
    restarts = format_count(container.attempt, "restart")
    if not container.is_running:
        return f"its container has exited (exit code {container.exit_code}, {restarts})"
    if container.startup is StartupPhase.WAITING_FOR_PORTS:
        return f"its container is waiting for the ports ({restarts})"
    return f"its container does not get past its start ({restarts})"
