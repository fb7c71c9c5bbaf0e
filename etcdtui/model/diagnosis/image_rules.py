"""Rules for a host that waits for its images. After an unclean shutdown, CRI-O deletes all of them."""

from etcdtui.model.cluster.probes.host_evidence import PullFailure
from etcdtui.model.diagnosis.causes import Cause, Confidence, Diagnosis, RecommendedAction
from etcdtui.model.diagnosis.evidence import Evidence
from etcdtui.model.sources.evidence_rows import EvidenceRow, EvidenceRows, make_rows
from etcdtui.text import join_with_and


def diagnose_waiting_boot(evidence: Evidence) -> Diagnosis | None:
    """Detect a runtime that systemd has yet to start. On premises, a unit before it needs an image."""
    host = evidence.host_evidence
    if not host.awaited_units:
        return None
    units = join_with_and(host.awaited_units)
    waiting = EvidenceRow(
        "Runtime", f"{host.runtime_unit}.service is waiting, and systemd is starting {units}"
    )
    if failure := host.pull_failure:
        return Diagnosis(
            Cause.BOOT_WAITING,
            f"{evidence.name}'s boot is waiting for an image from {join_with_and(failure.registries)}",
            (*_describe_failure(failure), waiting),
            step=Cause.IMAGE_PULL_FAILING.info.step,
        )
    summary = f"{evidence.name}'s boot is waiting for {units}"
    reasons = (waiting, *make_rows("Last output", host.awaited_output))
    if host.uptime is not None and host.uptime < Cause.BOOT_WAITING.info.wait_seconds:
        step = "Wait for its boot to finish. After a power cut, it must pull its images again"
        return Diagnosis(Cause.BOOT_WAITING, summary, reasons, step=step, advice=RecommendedAction.WAIT)
    return Diagnosis(Cause.BOOT_WAITING, summary, reasons)


def diagnose_failing_sandbox(evidence: Evidence) -> Diagnosis | None:
    """Detect a pod that lacks the image of its sandbox, so that none of its containers reports an error."""
    failure = evidence.host_evidence.pull_failure
    if failure is None or evidence.is_responding or evidence.is_container_running or evidence.kubelet_problem:
        return None
    summary = f"{evidence.name} cannot pull its images from {join_with_and(failure.registries)}"
    return Diagnosis(Cause.IMAGE_PULL_FAILING, summary, _describe_failure(failure), Confidence.CERTAIN)


def _describe_failure(failure: PullFailure) -> EvidenceRows:
    return (
        EvidenceRow("Pull", failure.message),
        EvidenceRow("Note", "A power cut deletes a host's images, but not etcd's data."),
    )
