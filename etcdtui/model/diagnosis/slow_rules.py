"""Rules for a member that is running but slow. They use the profile, or else the monitored metrics."""

from __future__ import annotations

from etcdtui.model.cluster.measurements.profile import PROFILE_REUSE_SECONDS
from etcdtui.model.cluster.measurements.slowness import (
    get_diskless_latency,
    get_recent_metrics,
    has_slow_disk,
    has_slow_fsyncs,
    is_cpu_starved,
)
from etcdtui.model.cluster.member_state import MAX_LAG_ENTRIES, NO_QUORUM_STATES, MemberState
from etcdtui.model.diagnosis.bottlenecks import find_bottlenecks
from etcdtui.model.diagnosis.causes import DIAGNOSE_AGAIN_STEP, Cause, Confidence, Diagnosis
from etcdtui.model.diagnosis.evidence import Evidence
from etcdtui.text import format_milliseconds

MIN_LOGGED_STALLS = 3  # Logged fsyncs of over a second. A process that was paused once logs only one.
_RESOURCE_SHORTAGE_CAUSES = (Cause.SHORT_OF_CPU, Cause.SHORT_OF_MEMORY)


def get_bottleneck(evidence: Evidence) -> Diagnosis | None:
    """Return the member's bottleneck according to the profile.

    An old profile is ignored for a member that has failed since, because the cause may have changed.
    """
    profile = evidence.view.profile
    if profile is None:
        return None
    predates_probe = profile.at < evidence.probe.started_at - PROFILE_REUSE_SECONDS
    if predates_probe and not evidence.row.is_healthy:
        return None
    return find_bottlenecks(evidence.view).get(evidence.row.member.id)


def diagnose_stalls(evidence: Evidence) -> Diagnosis | None:
    """Detect fsyncs or pauses so long that they make a member look cut off, hung or suspended."""
    if evidence.row.state is MemberState.UNKNOWN:
        return get_bottleneck(evidence)
    if evidence.row.state not in (*NO_QUORUM_STATES, MemberState.UNRESPONSIVE):
        return None
    if _is_process_suspended(evidence):
        responded_during_probe = (
            evidence.row.endpoint is not None
            and (evidence.row.endpoint.status.read_at or 0.0) > evidence.probe.started_at
        )
        if responded_during_probe and is_cpu_starved(evidence.row):
            return diagnose_slowness(evidence)
        return None
    if (
        evidence.row.state in NO_QUORUM_STATES
        and not evidence.health.quorum.has_majority
        and any(not row.is_running for row in evidence.health.members)
    ):
        return None  # the missing members explain more
    return get_bottleneck(evidence) or _diagnose_slow_disk(evidence)


def diagnose_slowness(evidence: Evidence) -> Diagnosis | None:
    """Diagnose a slow member: from the profile if that is conclusive, and otherwise from its metrics."""
    metrics = get_recent_metrics(evidence.view, evidence.row)
    bottleneck = get_bottleneck(evidence)
    fsyncs_are_slow = metrics is not None and has_slow_fsyncs(metrics)
    reasons = _describe_measurements(evidence)
    is_lagging = (evidence.row.lag or 0) > MAX_LAG_ENTRIES
    has_symptoms = evidence.is_responding_slowly or fsyncs_are_slow or is_lagging
    if has_symptoms and bottleneck and bottleneck.confidence is not Confidence.UNSURE:
        return bottleneck
    if diagnosis := _diagnose_slow_disk(evidence):
        return diagnosis
    if _is_process_suspended(evidence):
        reasons = ("its process was seen stopped (state T), although it responds", *reasons)
        return Diagnosis(Cause.SLOW, f"etcd on {evidence.name} keeps pausing", reasons)
    if not evidence.is_responding_slowly and not fsyncs_are_slow:
        return None
    if is_cpu_starved(evidence.row):
        summary = f"etcd on {evidence.name} is slow even without disk I/O: CPU or memory"
        return Diagnosis(Cause.SLOW, summary, reasons, alternative_causes=_RESOURCE_SHORTAGE_CAUSES)
    alternatives = (Cause.SLOW_DISK, Cause.SHORT_OF_CPU, Cause.LARGE_READS)
    summary = f"{evidence.name} is slow: its disk, too little CPU, or large requests"
    return Diagnosis(
        Cause.SLOW, summary, reasons, Confidence.UNSURE, DIAGNOSE_AGAIN_STEP, alternative_causes=alternatives
    )


def _diagnose_slow_disk(evidence: Evidence) -> Diagnosis | None:
    """Detect a slow disk from the member's metrics, its log, or both."""
    metrics = get_recent_metrics(evidence.view, evidence.row)
    log_entry = evidence.find_signature("slow-flush")
    shown_by_metrics = metrics is not None and has_slow_disk(evidence.row, metrics)
    # The log covers the last 30 seconds, so it must not overrule fsyncs that are fast again.
    fsyncs_are_fast = (
        metrics is not None and metrics.fsync.count > MIN_LOGGED_STALLS and not has_slow_fsyncs(metrics)
    )
    shown_by_log = (
        log_entry is not None
        and log_entry.count >= MIN_LOGGED_STALLS
        and evidence.is_container_running
        and not fsyncs_are_fast
        and not is_cpu_starved(evidence.row)
        and not _is_process_suspended(evidence)
    )
    if not shown_by_metrics and not shown_by_log:
        return None
    reasons = _describe_measurements(evidence)
    symptom = "fsyncs take over a second"
    if metrics is not None and shown_by_metrics:
        symptom = f"fsync p99 {format_milliseconds(metrics.fsync_p99)} ms"
    if log_entry is not None and shown_by_log:
        reasons = (f"its log, {log_entry.count} times: {log_entry.line}", *reasons)
    confidence = Confidence.CERTAIN if shown_by_metrics and shown_by_log else Confidence.LIKELY
    return Diagnosis(Cause.SLOW_DISK, f"slow disk on {evidence.name}: {symptom}", reasons, confidence)


def _describe_measurements(evidence: Evidence) -> tuple[str, ...]:
    """Return the member's read, fsync and diskless latencies as reasons for a diagnosis."""
    metrics = get_recent_metrics(evidence.view, evidence.row)
    diskless_latency = get_diskless_latency(evidence.row)
    measurements = []
    if evidence.is_responding_slowly and evidence.row.endpoint is not None:
        local_read = evidence.row.endpoint.serializable.percentile(0.5)
        measurements.append(f"a local read takes {format_milliseconds(local_read)} ms")
    if metrics is not None and metrics.fsync.count:
        median, p99 = format_milliseconds(metrics.fsync.median), format_milliseconds(metrics.fsync_p99)
        measurements.append(f"{metrics.fsync.count} fsyncs: median {median} ms, p99 {p99} ms")
    if diskless_latency is not None:
        measurements.append(f"a request that needs no disk takes {format_milliseconds(diskless_latency)} ms")
    return tuple(measurements)


def _is_process_suspended(evidence: Evidence) -> bool:
    return (
        evidence.is_container_running
        and evidence.container is not None
        and evidence.container.process_state == "T"
    )
