"""Detects clients that overload etcd, and names the resource and the account.

Load is a cause only if it lasts and somebody suffers from it. Every rollout causes a burst, and a large
cluster is always busy.
"""

import re
import shlex
from collections.abc import Collection, Sequence
from dataclasses import replace

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.model.cluster.measurements import load
from etcdtui.model.cluster.measurements.delays import list_log_events
from etcdtui.model.cluster.measurements.harm import ONGOING_SECONDS, get_current_profile
from etcdtui.model.cluster.measurements.load import (
    HEAVY_WRITE_BYTES_PER_SECOND,
    LOOP_WRITES_PER_SECOND,
    LoadShape,
)
from etcdtui.model.cluster.measurements.profile import (
    LARGE_RESPONSE_BYTES,
    AuditSample,
    LogEventKind,
    ResourceScope,
    WriteSample,
)
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause, Confidence, Culprit, CulpritKind, Diagnosis
from etcdtui.model.diagnosis.slowness.profiled_member import ProfiledMember
from etcdtui.model.membership.members import DiskMetrics
from etcdtui.model.sources.evidence_rows import EvidenceRow, make_rows
from etcdtui.text import format_count, format_duration, format_number, format_size, join_with_and, sanitize

FLOOD_WRITES_PER_SECOND = 100.0  # of one kind in one namespace
AUDIT_MAX_AGE_SECONDS = 600.0
MIN_REPEATED_REQUESTS = 3  # fewer requests than this are not a pattern
MIN_ACCOUNT_BUSY_FRACTION = 0.01  # of the time that the audit logs cover; less cannot be the load
MIN_LOAD_SECONDS = 8.0  # for load that is reported although it delays nobody else
MIN_SLOW_LISTS, LIST_WINDOW_SECONDS = 6, 30.0  # in that many different seconds of this window
FIRST_RELEASE_AUDITING_EVENTS = (4, 18)
_PLATFORM_ACCOUNT_PATTERN = re.compile(r"system:(?!serviceaccount:)|system:serviceaccount:(openshift|kube)-")
_RELEASE_PATTERN = re.compile(r"(\d{1,3})\.(\d{1,3})")
_WRITE_VERBS = ("create", "update", "patch", "apply", "delete", "deletecollection")
_COMPARE_CLIENTS_STEP = "Find the client that changed: compare the API servers' request rates by resource"


def diagnose_client_load(
    members: Sequence[ProfiledMember], suffering_ids: Collection[int]
) -> dict[int, list[Diagnosis]]:
    """Return the diagnoses of the members that clients overload, by member ID.

    Reads are reported for every member that serves them. Writes burden all members, and are reported for the
    one that receives the most.
    """
    measured = [(member, member.profile.metrics) for member in members if member.profile.metrics]
    if not measured:
        return {}
    top_writer, _ = max(measured, key=lambda entry: entry[1].traffic.received)
    write_rate = sum(metrics.traffic.received for _, metrics in measured)
    diagnoses = {}
    for member, metrics in measured:
        is_suffering = member.id in suffering_ids
        # Writes alone cause traffic to clients: every API server watches every write, and receives the
        # previous value too.
        is_sending_more_than_watches = metrics.traffic.sent >= 2 * len(members) * write_rate
        reads = _diagnose_large_reads(member, metrics, is_suffering) if is_sending_more_than_watches else None
        writes = _diagnose_writes(member, metrics, bool(suffering_ids)) if member is top_writer else None
        found = [diagnosis for diagnosis in (reads, writes) if diagnosis]
        if is_suffering and not reads and (requests := _diagnose_many_requests(member, metrics)):
            found.append(requests)
        diagnoses[member.id] = found
    # The requests that write are counted as requests too, and every member works to apply them.
    if any(diagnosis.cause is Cause.WRITE_LOAD for diagnosis in diagnoses[top_writer.id]):
        return {
            member_id: [diagnosis for diagnosis in found if diagnosis.confidence is not Confidence.UNSURE]
            or [diagnosis for diagnosis in found if diagnosis.cause is Cause.WRITE_LOAD]
            for member_id, found in diagnoses.items()
        }
    return diagnoses


def _is_lasting(member: ProfiledMember, shape: LoadShape) -> bool:
    """Return whether the load is there throughout the profile, and is not the member's ordinary load."""
    metrics = member.profile.metrics
    return (
        metrics is not None
        and member.profile.shows_throughout(shape.is_heavy)
        and shape.is_unusual(metrics, member.profile.lifetime)
    )


def _comes_with_the_delays(member: ProfiledMember, shape: LoadShape) -> bool:
    """Return whether the harm keeps coming back, and the profile caught it together with this load."""
    loaded = [part for part in member.profile.slices if shape.is_heavy(part)]
    return (
        member.harm.is_recurring
        and any(
            part.requests.slow_count and shape.is_unusual(part, member.profile.lifetime) for part in loaded
        )
        and not any(part.requests.slow_count for part in member.profile.slices if not shape.is_heavy(part))
    )


def _describe_load(member: ProfiledMember, shapes: Sequence[LoadShape]) -> tuple[str, Confidence] | None:
    """Describe those of the shapes that last or, less surely, that come and go with the delays."""
    metrics = member.profile.metrics
    assert metrics is not None
    if lasting := [shape.describe(metrics) for shape in shapes if _is_lasting(member, shape)]:
        return join_with_and(lasting[:2]), Confidence.LIKELY
    for shape in shapes:
        if _comes_with_the_delays(member, shape):
            peak = max(member.profile.slices, key=lambda part: shape.get_rate(part.traffic))
            return f"{shape.describe(peak)} at times", Confidence.UNSURE
    return None


def _keeps_listing(member: ProfiledMember) -> bool:
    """Return whether the log shows large lists that have been slow for a while, and still are."""
    now = member.view.profile.at if member.view.profile else member.view.now
    ages = [
        now - event.at
        for event in list_log_events(member.view, member.row)
        if event.kind is LogEventKind.LARGE_READ and now - event.at <= LIST_WINDOW_SECONDS
    ]
    return (
        len(ages) >= MIN_SLOW_LISTS
        and min(ages) <= ONGOING_SECONDS
        and max(ages) - min(ages) >= MIN_LOAD_SECONDS
        and any(map(load.BYTES_READ.is_heavy, member.profile.slices))
    )


def _diagnose_large_reads(
    member: ProfiledMember, metrics: DiskMetrics, is_suffering: bool
) -> Diagnosis | None:
    """Detect clients that read much data from the member, and name the resource if etcd's log shows it."""
    keeps_listing = _keeps_listing(member)
    described = _describe_load(member, (load.BYTES_READ,)) if is_suffering else None
    if described is None and not keeps_listing:
        return None
    activity, confidence = described or (load.BYTES_READ.describe(metrics), Confidence.LIKELY)
    rate_reason = EvidenceRow("Sent", f"{format_size(metrics.traffic.sent)}/s to its clients")
    large_range = next(
        (slow for slow in member.profile.slow_ranges if slow.size >= LARGE_RESPONSE_BYTES), None
    )
    if large_range is None:
        summary = f"clients of {member.name} are {activity}"
        if load.WATCH_EVENTS.is_heavy(metrics):
            summary += f" and {load.WATCH_EVENTS.describe(metrics)}"
            return Diagnosis(Cause.LARGE_READS, summary, (rate_reason,), confidence, _COMPARE_CLIENTS_STEP)
        diagnosis = Diagnosis(Cause.LARGE_READS, summary, (rate_reason,), confidence)
        return _attribute_to_account(diagnosis, member.view, ("list",), resource=None)
    log_reason = EvidenceRow(
        "Log",
        f"{format_count(large_range.count, 'slow read')} of {large_range.resource}, "
        f"up to {format_number(large_range.objects)} objects",
    )
    # An API server lists everything once when it starts, so a single large read means little.
    verb = "keeps listing"
    if large_range.count < MIN_REPEATED_REQUESTS:
        verb, confidence = "is listing", Confidence.UNSURE
    elif is_suffering and _is_lasting(member, load.BYTES_READ):
        confidence = Confidence.CERTAIN
    else:
        confidence = Confidence.LIKELY
    summary = (
        f"a client {verb} {large_range.resource} on {member.name}, {format_size(large_range.size)} at a time"
    )
    diagnosis = Diagnosis(Cause.LARGE_READS, summary, (rate_reason, log_reason), confidence)
    return _attribute_to_account(diagnosis, member.view, ("list",), large_range.resource)


def _diagnose_many_requests(member: ProfiledMember, metrics: DiskMetrics) -> Diagnosis | None:
    """Detect load that moves little data: small reads, watches, and any other call."""
    described = _describe_load(member, (load.WATCH_EVENTS, load.RANGES))
    if described is None and (described := _describe_load(member, (load.CALLS, load.ETCD_CPU))):
        described = described[0], Confidence.UNSURE  # these do not say what the requests are
    if described is None:
        return None
    activity, confidence = described
    reasons = []
    if busiest := max(metrics.calls, key=lambda calls: calls.count, default=None):
        total = sum(calls.count for calls in metrics.calls)
        reasons.append(
            EvidenceRow("Calls", f"{busiest.count} of {total} were {sanitize(busiest.method, 24)}")
        )
    reasons.append(EvidenceRow("etcd's CPU", f"{metrics.traffic.cpu:.1f} cores"))
    summary = f"clients of {member.name} are {activity}"
    return Diagnosis(Cause.LARGE_READS, summary, tuple(reasons), confidence, _COMPARE_CLIENTS_STEP)


def _diagnose_writes(
    member: ProfiledMember, metrics: DiskMetrics, is_anyone_suffering: bool
) -> Diagnosis | None:
    """Detect heavy writes of any shape, and name the resource if one stands out."""
    profile = get_current_profile(member.view)
    sample = profile.writes if profile and profile.writes and profile.writes.count else None
    described = _describe_load(member, load.WRITE_SHAPES) if is_anyone_suffering else None
    is_loop = sample is not None and _is_lasting_loop(member, sample, metrics)
    if described is None and not is_loop:
        return None
    activity, confidence = described or ("", Confidence.LIKELY)
    if sample is not None and sample.count >= LOOP_WRITES_PER_SECOND:
        scale = metrics.traffic.writes / sample.count  # writes per second that each sampled write stands for
        writes_per_second, bytes_per_second = sample.resource_writes * scale, sample.resource_bytes * scale
        # Many lease writes are normal, because each node renews its own lease.
        is_flood = writes_per_second >= FLOOD_WRITES_PER_SECOND and sample.resource.kind != "leases"
        is_heavy = is_flood or bytes_per_second >= HEAVY_WRITE_BYTES_PER_SECOND
        stands_out = (
            sample.resource_writes >= sample.count / 3 or bytes_per_second >= metrics.traffic.received / 2
        )
        if is_loop or (is_heavy and stands_out):
            summary = (
                f"a client writes {sample.resource} {writes_per_second:.0f} times a second, "
                f"{format_size(bytes_per_second)}/s"
            )
            reasons = make_rows("Its share", f"{sample.resource_writes} of {sample.count} consecutive writes")
            if is_loop:
                reasons += make_rows(
                    "Busiest key",
                    f"{sample.key} is rewritten {sample.key_writes * scale:.0f} times a second, "
                    f"{format_number(sample.key_version)} times so far",
                )
                confidence = Confidence.CERTAIN
            diagnosis = Diagnosis(Cause.WRITE_LOAD, summary, reasons, confidence)
            return _attribute_to_account(diagnosis, member.view, _WRITE_VERBS, sample.resource)
    reason = EvidenceRow("Received", f"{format_size(metrics.traffic.received)}/s by {member.name}, the most")
    diagnosis = Diagnosis(Cause.WRITE_LOAD, f"clients are {activity}", (reason,), confidence)
    return _attribute_to_account(diagnosis, member.view, _WRITE_VERBS, resource=None)


def _is_lasting_loop(member: ProfiledMember, sample: WriteSample, metrics: DiskMetrics) -> bool:
    """Return whether one key has been rewritten in a loop for a while, as its version shows.

    A fast loop does harm even if it delays nobody yet, because etcd keeps every version until a compaction.
    """
    key_rate = sample.key_writes * metrics.traffic.writes / sample.count
    is_fast = member.profile.shows_throughout(
        lambda part: part.traffic.writes >= load.FAST_LOOP_WRITES_PER_SECOND
    )
    is_steady = member.profile.shows_throughout(
        lambda part: part.traffic.writes >= metrics.traffic.writes / 2
    )
    return (
        load.is_write_loop(sample, metrics.traffic.writes)
        and sample.key_version >= key_rate * MIN_LOAD_SECONDS
        and is_steady
        and is_fast
    )


def _explain_missing_account(
    view: ClusterView, audit: AuditSample, resource: ResourceScope | None
) -> tuple[str, str]:
    """Return why the audit logs have no such requests, and the next step."""
    release = _RELEASE_PATTERN.match(view.openshift.version)
    if audit.is_outdated:
        step: str = Advice(
            "Check whether the audit profile is None:", ShellCommand("oc get apiserver cluster -o yaml")
        )
        return "the audit logs have no recent entries, so these requests are not recorded", step
    if (
        resource is not None
        and resource.kind == "events"
        and (release is None or (int(release[1]), int(release[2])) < FIRST_RELEASE_AUDITING_EVENTS)
    ):
        scope = f"-n {shlex.quote(resource.namespace)}" if resource.namespace else "-A"
        step = Advice("Find their source:", ShellCommand(f"oc get events {scope} -o wide"))
        return "OpenShift up to 4.17 does not record requests for Events in its audit logs", step
    if audit.read_errors:
        return audit.read_errors[0].rstrip("."), "Find the client in the audit logs that could not be read"
    step = "Find the client: it may be using etcd directly, or OpenShift's own API server"
    return "the audit logs have no such requests", step


def _attribute_to_account(
    diagnosis: Diagnosis, view: ClusterView, verbs: tuple[str, ...], resource: ResourceScope | None
) -> Diagnosis:
    """Add the responsible account from the audit logs to the diagnosis.

    An account is named only if its requests took at least half of the time spent on all matching requests.
    """
    if resource is not None:
        diagnosis = replace(diagnosis, culprits=(Culprit(CulpritKind.RESOURCE, str(resource)),))
    audit = view.audit
    if audit is None or view.now - audit.at > AUDIT_MAX_AGE_SECONDS:
        return diagnosis
    matching = [
        requests
        for requests in audit.requests
        if requests.verb in verbs and (not resource or resource.covers(requests.resource))
    ]
    if not matching or audit.is_outdated:
        reason, step = _explain_missing_account(view, audit, resource)
        return replace(diagnosis, reasons=(*diagnosis.reasons, EvidenceRow("Account", reason)), step=step)
    # The audit sample is sorted by time spent, so the first match is the busiest account.
    total_seconds = sum(requests.seconds for requests in matching)
    if matching[0].count < MIN_REPEATED_REQUESTS or matching[0].seconds < total_seconds / 2:
        reason = "no account stands out in the audit logs"
        step = "Compare the accounts in the audit logs: several of them share these requests"
        return replace(diagnosis, reasons=(*diagnosis.reasons, EvidenceRow("Account", reason)), step=step)
    top_requests = matching[0]
    if top_requests.seconds < MIN_ACCOUNT_BUSY_FRACTION * audit.span:
        reason = "the audit logs have too few such requests to explain it"
        return replace(
            diagnosis,
            reasons=(*diagnosis.reasons, EvidenceRow("Account", reason)),
            step=_COMPARE_CLIENTS_STEP,
        )
    step = f"Find out why {top_requests.account} makes these requests, and scale it down if it is faulty"
    if _PLATFORM_ACCOUNT_PATTERN.match(top_requests.account):
        step = f"Find out what keeps {top_requests.account} busy, but leave it running"
    audit_reason = EvidenceRow(
        "Audit logs",
        f"{top_requests.verb} {top_requests.resource}, "
        f"{format_number(top_requests.count)} times in {format_duration(audit.span)}",
    )
    return replace(
        diagnosis,
        reasons=(audit_reason, *diagnosis.reasons),
        step=step,
        culprits=(*diagnosis.culprits, Culprit(CulpritKind.ACCOUNT, top_requests.account)),
    )
