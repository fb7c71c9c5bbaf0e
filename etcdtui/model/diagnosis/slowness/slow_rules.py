"""Rules for a member that is running but slow. They add what its probe found to the bottlenecks."""

from dataclasses import replace

from etcdtui.model.cluster.measurements.delays import LONG_WAIT_SECONDS
from etcdtui.model.cluster.measurements.latency import HISTORY_WINDOW_SECONDS
from etcdtui.model.cluster.measurements.profile import PROFILE_REUSE_SECONDS
from etcdtui.model.cluster.measurements.slowness import (
    get_recent_metrics,
    has_slow_fsyncs,
    is_cpu_starved,
)
from etcdtui.model.cluster.member_state import MAX_LAG_ENTRIES, NO_QUORUM_STATES, MemberState
from etcdtui.model.diagnosis.causes import (
    FIND_OVERLOAD_STEP,
    Cause,
    Confidence,
    Diagnosis,
    Trait,
    list_causes,
)
from etcdtui.model.diagnosis.evidence import NETWORK_FAULTS, Evidence
from etcdtui.model.diagnosis.slowness.bottlenecks import find_bottlenecks
from etcdtui.model.diagnosis.slowness.profiled_member import get_profiled_member
from etcdtui.model.diagnosis.slowness.unexplained_slowness import describe_slowness, summarize_log
from etcdtui.model.membership.members import DiskMetrics
from etcdtui.model.sources.evidence_rows import EvidenceRow, make_rows
from etcdtui.text import format_duration

MIN_LOGGED_STALLS = 3  # Logged fsyncs of over a second. A process that was paused once logs only one.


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
    member = get_profiled_member(evidence.view, evidence.row)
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
    return _diagnose_logged_fsyncs(evidence) or bottleneck


def diagnose_slowness(evidence: Evidence) -> Diagnosis | None:
    """Diagnose slowness that matters more than lag or an early warning."""
    bottleneck = get_bottleneck(evidence)
    is_severe = bool(get_profiled_member(evidence.view, evidence.row).harm.severe_symptoms)
    if bottleneck is not None and bottleneck.confidence is not Confidence.UNSURE:
        return bottleneck if is_severe or (evidence.row.lag or 0) > MAX_LAG_ENTRIES else None
    if _is_process_suspended(evidence):
        return _make_pausing_diagnosis(evidence)
    return _diagnose_logged_fsyncs(evidence) or (bottleneck if is_severe else None)


def add_observed_period(evidence: Evidence, healthy: Diagnosis) -> Diagnosis:
    """Say for how long a healthy member was observed, and name a stall that was too rare to count as harm."""
    member = get_profiled_member(evidence.view, evidence.row)
    if not member.is_profiled or member.profile.problem is not None:
        return healthy
    harm, lifetime = member.harm, member.profile.lifetime or DiskMetrics()
    seconds, longest_wait = HISTORY_WINDOW_SECONDS, harm.longest_wait
    if lifetime.window and lifetime.window < seconds:  # its log and its histograms cover the same time
        seconds = lifetime.window
        longest_wait = max(longest_wait, lifetime.requests.slowest, lifetime.fsync.slowest)
    elif member.profile.is_log_truncated and member.profile.metrics and longest_wait < LONG_WAIT_SECONDS:
        seconds = member.profile.metrics.window or 0.0
    period = f"in the last {format_duration(seconds)}"
    if longest_wait < LONG_WAIT_SECONDS:
        return replace(healthy, summary=f"{healthy.summary}; no stall was seen {period}")
    summary = f"{healthy.summary}; a request stalled for {longest_wait:.1f} s or more {period}"
    reasons = (*healthy.reasons, *harm.list_evidence(evidence.view.now))
    return replace(healthy, summary=summary, reasons=reasons, confidence=Confidence.LIKELY)


def describe_stalled_cluster(evidence: Evidence) -> Diagnosis:
    """Describe a member whose reads time out although a majority follows a leader."""
    member = get_profiled_member(evidence.view, evidence.row)
    return Diagnosis(
        Cause.NO_QUORUM,
        f"etcd on {evidence.name} is up, but its requests time out",
        (
            EvidenceRow("Leader", "a majority follows it, so the members reach each other"),
            *describe_slowness(member),
        ),
        Confidence.UNSURE,
        FIND_OVERLOAD_STEP,
        alternative_causes=(
            *list_causes(Trait.CLIENT_LOAD),
            Cause.SLOW_DISK,
            Cause.SHORT_OF_CPU,
            Cause.SLOW_NETWORK,
        ),
        log_entries=summarize_log(member),
    )


def _make_pausing_diagnosis(evidence: Evidence) -> Diagnosis:
    member = get_profiled_member(evidence.view, evidence.row)
    reasons = (
        EvidenceRow("Process", "seen stopped (state T), although it responds"),
        *describe_slowness(member),
    )
    summary = f"etcd on {evidence.name} keeps pausing"
    return Diagnosis(Cause.SLOW, summary, reasons, log_entries=summarize_log(member))


def _is_only_peer_port_unreachable(evidence: Evidence) -> bool:
    """Return whether the probe failed only at the peer port. A slow process fails at both ports."""
    return not evidence.all_attempts_failed and any(
        attempt.problem is not None and attempt.problem.fault in NETWORK_FAULTS
        for attempt in evidence.peer_attempts
    )


def _diagnose_logged_fsyncs(evidence: Evidence) -> Diagnosis | None:
    """Detect a slow disk from the log that the probe read, because a member may be too slow to profile."""
    entry = evidence.find_signature("slow-flush")
    if entry is None or entry.count < MIN_LOGGED_STALLS or not evidence.is_container_running:
        return None
    # The log covers the last 30 seconds, so it must not overrule fsyncs that are fast again.
    metrics = get_recent_metrics(evidence.view, evidence.row)
    is_fast = metrics is not None and metrics.fsync.count > MIN_LOGGED_STALLS and not has_slow_fsyncs(metrics)
    if is_fast or is_cpu_starved(evidence.row):
        return None
    summary = f"slow disk on {evidence.name}: fsyncs take over a second"
    reasons = make_rows("Log", f"{entry.count} times: {entry.line}")
    return Diagnosis(Cause.SLOW_DISK, summary, reasons, log_entries=(entry,))


def _is_process_suspended(evidence: Evidence) -> bool:
    return (
        evidence.is_container_running
        and evidence.container is not None
        and evidence.container.process_state == "T"
    )
