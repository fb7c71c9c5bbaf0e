"""Detects clients that overload etcd with reads or writes, and names the resource and the account."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from dataclasses import replace

from etcdtui.model.cluster.measurements.profile import AuditSample, MemberProfile, Profile, ResourceScope
from etcdtui.model.cluster.measurements.slowness import (
    HEAVY_WRITE_BYTES_PER_SECOND,
    LOOP_WRITES_PER_SECOND,
    has_heavy_reads,
)
from etcdtui.model.cluster.member_state import MemberHealth
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause, Confidence, Culprit, CulpritKind, Diagnosis
from etcdtui.text import format_count, format_duration, format_number, format_size

FLOOD_WRITES_PER_SECOND = 100.0  # of one kind in one namespace
AUDIT_MAX_AGE_SECONDS = 600.0
LARGE_RESPONSE_BYTES = 1 << 20
MIN_REPEATED_REQUESTS = 3  # fewer requests than this are not a pattern
_PLATFORM_ACCOUNT_PATTERN = re.compile(r"system:(?!serviceaccount:)|system:serviceaccount:(openshift|kube)-")
_WRITE_VERBS = ("create", "update", "patch", "apply", "delete")


def diagnose_client_load(
    view: ClusterView, profile: Profile, rows: Mapping[int, MemberHealth]
) -> Iterator[tuple[int, Diagnosis]]:
    """Yield (member ID, diagnosis) for the members that clients overload.

    Heavy reads are reported for every member that serves them, and heavy writes for the member that receives
    the most.
    """
    has_recent_audit = view.audit is not None and view.now - view.audit.at <= AUDIT_MAX_AGE_SECONDS
    audit = view.audit if has_recent_audit else None
    listed_members = [candidate for candidate in profile.members if candidate.member_id in rows]
    top_writer = max(
        listed_members,
        key=lambda candidate: candidate.metrics.traffic.received if candidate.metrics else 0.0,
        default=None,
    )
    write_diagnosis = _diagnose_heavy_writes(top_writer, profile, audit) if top_writer else None
    for member in listed_members:
        write_load = write_diagnosis if member is top_writer else None
        name = rows[member.member_id].member.label
        diagnosis = _diagnose_heavy_reads(member, name, profile, audit, write_load) or write_load
        if diagnosis:
            yield member.member_id, diagnosis


def _diagnose_heavy_reads(
    member: MemberProfile,
    name: str,
    profile: Profile,
    audit: AuditSample | None,
    write_diagnosis: Diagnosis | None,
) -> Diagnosis | None:
    """Detect clients that read heavily from the member, and name the resource if etcd's log shows it."""
    if member.metrics is None or not has_heavy_reads(member.metrics):
        return None
    # Writes alone cause traffic to clients: every API server watches every write, and receives the previous
    # value too.
    write_rate = sum(other.metrics.traffic.received for other in profile.members if other.metrics)
    expected_watch_traffic = 2 * len(profile.members) * write_rate
    if member.metrics.traffic.sent < expected_watch_traffic:
        return None
    rate = f"{format_size(member.metrics.traffic.sent)}/s"
    rate_reason = f"it sends {rate} to its clients"
    write_reasons = (f"also: {write_diagnosis.summary}",) if write_diagnosis else ()
    large_range = next((slow for slow in member.slow_ranges if slow.size >= LARGE_RESPONSE_BYTES), None)
    if large_range is None:
        summary = f"clients are reading {rate} from {name}"
        diagnosis = Diagnosis(Cause.LARGE_READS, summary, (rate_reason, *write_reasons))
        return _attribute_to_account(diagnosis, audit, ("list",), resource=None)
    log_reason = (
        f"its log: {format_count(large_range.count, 'slow read')} of {large_range.resource}, "
        f"up to {format_number(large_range.objects)} objects"
    )
    # An API server lists everything once when it starts, so a single large read means little.
    if large_range.count >= MIN_REPEATED_REQUESTS:
        verb, confidence = "keeps listing", Confidence.CERTAIN
    else:
        verb, confidence = "is listing", Confidence.UNSURE
    summary = f"a client {verb} {large_range.resource} on {name}, {format_size(large_range.size)} at a time"
    diagnosis = Diagnosis(Cause.LARGE_READS, summary, (rate_reason, log_reason, *write_reasons), confidence)
    return _attribute_to_account(diagnosis, audit, ("list",), large_range.resource)


def _diagnose_heavy_writes(
    member: MemberProfile, profile: Profile, audit: AuditSample | None
) -> Diagnosis | None:
    """Detect a client that rewrites one key in a loop, floods one resource, or writes a lot of data."""
    sample = profile.writes
    if sample is None or member.metrics is None or sample.count < LOOP_WRITES_PER_SECOND:
        return None
    # writes per second that each sampled write stands for
    scale = member.metrics.traffic.writes / sample.count
    writes_per_second = sample.resource_writes * scale
    bytes_per_second = sample.resource_bytes * scale
    is_loop = (
        sample.key_writes >= LOOP_WRITES_PER_SECOND
        and sample.key_writes * scale >= LOOP_WRITES_PER_SECOND / 2
        and writes_per_second >= LOOP_WRITES_PER_SECOND
    )
    # Many lease writes are normal, because each node renews its own lease.
    is_flood = writes_per_second >= FLOOD_WRITES_PER_SECOND and sample.resource.kind != "leases"
    if not (is_loop or is_flood or bytes_per_second >= HEAVY_WRITE_BYTES_PER_SECOND):
        return None
    summary = (
        f"a client writes {sample.resource} {writes_per_second:.0f} times a second, "
        f"{format_size(bytes_per_second)}/s"
    )
    reasons: tuple[str, ...] = (f"{sample.resource_writes} of {sample.count} consecutive writes",)
    if is_loop:
        reasons += (f"{sample.key} is rewritten {sample.key_writes * scale:.0f} times a second",)
    diagnosis = Diagnosis(
        Cause.WRITE_LOAD, summary, reasons, Confidence.CERTAIN if is_loop else Confidence.LIKELY
    )
    return _attribute_to_account(diagnosis, audit, _WRITE_VERBS, sample.resource)


def _attribute_to_account(
    diagnosis: Diagnosis, audit: AuditSample | None, verbs: tuple[str, ...], resource: ResourceScope | None
) -> Diagnosis:
    """Add the responsible account from the audit logs to the diagnosis.

    An account is named only if its requests took at least half of the time spent on all matching requests.
    """
    if resource is not None:
        diagnosis = replace(diagnosis, culprits=(Culprit(CulpritKind.RESOURCE, str(resource)),))
    if audit is None:
        return diagnosis
    matching = [
        requests
        for requests in audit.requests
        if requests.verb in verbs and (not resource or resource.covers(requests.resource))
    ]
    # The audit sample is sorted by time spent, so the first match is the busiest account.
    if (
        not matching
        or matching[0].count < MIN_REPEATED_REQUESTS
        or matching[0].seconds < sum(requests.seconds for requests in matching) / 2
    ):
        if audit.read_errors and not matching:
            reason = audit.read_errors[0].rstrip(".")
        else:
            reason = "no account stands out in the audit logs"
        step = "Find the client: it may be using etcd directly, or OpenShift's own API server"
        return replace(diagnosis, reasons=(*diagnosis.reasons, reason), step=step)
    top_requests = matching[0]
    step = f"Scale down or repair the client that runs as {top_requests.account}"
    if _PLATFORM_ACCOUNT_PATTERN.match(top_requests.account):
        step = f"Find out what keeps {top_requests.account} busy. Do not stop it"
    audit_reason = (
        f"audit logs: {top_requests.verb} {top_requests.resource}, "
        f"{format_number(top_requests.count)} times in {format_duration(audit.span)}"
    )
    return replace(
        diagnosis,
        reasons=(audit_reason, *diagnosis.reasons),
        step=step,
        culprits=(*diagnosis.culprits, Culprit(CulpritKind.ACCOUNT, top_requests.account)),
    )
