"""Rules for a member that is running but slow. They use the bottlenecks, or else the monitored metrics."""

from __future__ import annotations

from dataclasses import replace

from etcdtui.model.cluster.measurements.harm import SLOW_RESPONSE_SECONDS, STALL_SECONDS
from etcdtui.model.cluster.measurements.load import ALL_SHAPES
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
from etcdtui.model.diagnosis.causes import (
    DIAGNOSE_AGAIN_STEP,
    FIND_OVERLOAD_STEP,
    Cause,
    Confidence,
    Diagnosis,
)
from etcdtui.model.diagnosis.evidence import NETWORK_FAULTS, Evidence
from etcdtui.model.diagnosis.profiled_member import ProfiledMember, list_profiled_members
from etcdtui.model.diagnosis.unexplained_slowness import LOAD_CAUSES, summarize_log
from etcdtui.text import format_milliseconds, join_with_and

MIN_LOGGED_STALLS = 3  # Logged fsyncs of over a second. A process that was paused once logs only one.
_RESOURCE_SHORTAGE_CAUSES: tuple[Cause, ...] = (Cause.SHORT_OF_CPU, Cause.SHORT_OF_MEMORY, *LOAD_CAUSES)


def get_bottleneck(evidence: Evidence) -> Diagnosis | None:
    """Return why the member's clients are harmed, which may be unknown, or None if they are not.

    An old profile is ignored for a member that has failed since, because the cause may have changed.
    """
    view = evidence.view
    if view.profile is not None and not evidence.row.is_healthy:
        predates_probe = view.profile.at < evidence.probe.started_at - PROFILE_REUSE_SECONDS
        if predates_probe:
            view = replace(view, profile=None)
    return find_bottlenecks(view).get(evidence.row.member.id)


def diagnose_stalls(evidence: Evidence) -> Diagnosis | None:
    """Detect fsyncs or pauses so long that they make a member look cut off, hung or suspended."""
    if evidence.row.state is MemberState.UNKNOWN:
        return get_bottleneck(evidence)
    if evidence.row.state not in (*NO_QUORUM_STATES, MemberState.UNRESPONSIVE):
        return None
    member = _get_profiled_member(evidence)
    if _is_process_suspended(evidence):
        responded_during_probe = (
            evidence.row.endpoint is not None
            and (evidence.row.endpoint.status.read_at or 0.0) > evidence.probe.started_at
        )
        if member.is_stalling or (responded_during_probe and is_cpu_starved(evidence.row)):
            return _make_pausing_diagnosis(evidence)
        return None
    if evidence.row.state in NO_QUORUM_STATES:
        if not evidence.health.quorum.has_majority and any(
            not row.is_running for row in evidence.health.members
        ):
            return None  # the missing members explain more
        if member.has_dead_link or _is_only_peer_port_unreachable(evidence):
            return None  # and so does a partition
    bottleneck = get_bottleneck(evidence)
    if bottleneck is not None and bottleneck.cause is not Cause.SLOW:
        return bottleneck
    slow_disk = _diagnose_slow_disk(evidence)
    metrics = get_recent_metrics(evidence.view, evidence.row)
    has_long_fsyncs = metrics is not None and metrics.fsync.tail >= STALL_SECONDS / 2
    if slow_disk is not None and (has_long_fsyncs or slow_disk.log_entries):
        return slow_disk
    return bottleneck


def diagnose_slowness(evidence: Evidence) -> Diagnosis | None:
    """Diagnose a slow member: from the profile if that is conclusive, and otherwise from its metrics."""
    metrics = get_recent_metrics(evidence.view, evidence.row)
    bottleneck = get_bottleneck(evidence)
    harm = _get_profiled_member(evidence).harm
    is_explained = harm.is_expected and not harm.is_clear  # by a start, a backup or a defragmentation
    fsyncs_are_slow = metrics is not None and has_slow_fsyncs(metrics) and not is_explained
    is_lagging = (evidence.row.lag or 0) > MAX_LAG_ENTRIES
    has_symptoms = evidence.is_responding_slowly or fsyncs_are_slow or is_lagging
    if has_symptoms and bottleneck and bottleneck.confidence is not Confidence.UNSURE:
        return bottleneck
    if diagnosis := _diagnose_slow_disk(evidence):
        return diagnosis
    if _is_process_suspended(evidence):
        return _make_pausing_diagnosis(evidence)
    if not evidence.is_responding_slowly and not fsyncs_are_slow:
        return None
    if bottleneck is not None and bottleneck.cause in LOAD_CAUSES:
        return bottleneck
    if is_cpu_starved(evidence.row):
        summary = f"etcd on {evidence.name} is slow even without disk I/O: CPU, memory or load"
        # These times include the way from this machine, so only a profile can confirm them.
        own_delay = _get_profiled_member(evidence).profile.response_delay or 0.0
        confidence = Confidence.LIKELY if own_delay >= SLOW_RESPONSE_SECONDS else Confidence.UNSURE
        alternatives = _RESOURCE_SHORTAGE_CAUSES
    else:
        summary = f"{evidence.name} is slow: its disk, too little CPU, or load from clients"
        confidence, alternatives = Confidence.UNSURE, (Cause.SLOW_DISK, Cause.SHORT_OF_CPU, *LOAD_CAUSES)
    history: tuple[str, ...] = ()
    step = DIAGNOSE_AGAIN_STEP
    if bottleneck is not None and bottleneck.cause is Cause.SLOW:
        history, step = bottleneck.reasons, bottleneck.step  # it may point to a cause that all share
    return Diagnosis(
        Cause.SLOW,
        summary,
        (*_describe_measurements(evidence), *history),
        confidence,
        step,
        alternative_causes=alternatives,
        log_entries=bottleneck.log_entries if bottleneck else (),
    )


def describe_stalled_cluster(evidence: Evidence) -> Diagnosis:
    """Describe a member whose reads time out although a majority follows a leader."""
    member = _get_profiled_member(evidence)
    reasons = ["a majority follows the leader, so the members reach each other"]
    reasons += member.harm.describe(evidence.view.now)
    reasons += _describe_measurements(evidence)
    metrics = member.profile.metrics or get_recent_metrics(evidence.view, evidence.row)
    if metrics and (heavy := [shape.describe(metrics) for shape in ALL_SHAPES if shape.is_heavy(metrics)]):
        reasons.append(f"clients are {join_with_and(heavy)}")
    return Diagnosis(
        Cause.NO_QUORUM,
        f"etcd on {evidence.name} is up, but its requests time out",
        tuple(reasons),
        Confidence.UNSURE,
        FIND_OVERLOAD_STEP,
        alternative_causes=(*LOAD_CAUSES, Cause.SLOW_DISK, Cause.SHORT_OF_CPU, Cause.SLOW_NETWORK),
        log_entries=summarize_log(member),
    )


def _make_pausing_diagnosis(evidence: Evidence) -> Diagnosis:
    member = _get_profiled_member(evidence)
    reasons = (
        "its process was seen stopped (state T), although it responds",
        *_describe_measurements(evidence),
        *member.harm.describe(evidence.view.now),
    )
    summary = f"etcd on {evidence.name} keeps pausing"
    return Diagnosis(Cause.SLOW, summary, reasons, log_entries=summarize_log(member))


def _get_profiled_member(evidence: Evidence) -> ProfiledMember:
    members = list_profiled_members(evidence.view)
    return next(member for member in members if member.id == evidence.row.member.id)


def _is_only_peer_port_unreachable(evidence: Evidence) -> bool:
    """Return whether the probe failed only at the peer port. A slow process fails at both ports."""
    return not evidence.all_attempts_failed and any(
        attempt.problem is not None and attempt.problem.fault in NETWORK_FAULTS
        for attempt in evidence.peer_attempts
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
    log_entries = (log_entry,) if log_entry is not None and shown_by_log else ()
    summary = f"slow disk on {evidence.name}: {symptom}"
    return Diagnosis(Cause.SLOW_DISK, summary, reasons, confidence, log_entries=log_entries)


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
