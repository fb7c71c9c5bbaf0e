"""Describes harm whose cause no profile has caught: what is known about it, and what is still possible."""

from collections.abc import Iterator
from statistics import median

from etcdtui.model.cluster.measurements.delays import DelaySource, list_intervals, list_log_events
from etcdtui.model.cluster.measurements.harm import (
    NOTABLE_WAIT_SECONDS,
    STALL_SECONDS,
    make_fsync_row,
    make_pause_row,
    make_ping_row,
    make_slowest_fsync_row,
)
from etcdtui.model.cluster.measurements.latency import HISTORY_WINDOW_SECONDS, RTT_RECOMMENDED_SECONDS
from etcdtui.model.cluster.measurements.load import ALL_SHAPES
from etcdtui.model.cluster.measurements.profile import LogEvent, LogEventKind
from etcdtui.model.cluster.measurements.slowness import (
    get_diskless_latency,
    get_recent_metrics,
    is_cpu_starved,
)
from etcdtui.model.cluster.member_state import SLOW_READ_SECONDS
from etcdtui.model.cluster.probes.probe import LogSignature
from etcdtui.model.diagnosis.causes import (
    CHECK_HOST_LOAD_STEP,
    DIAGNOSE_AGAIN_STEP,
    Cause,
    Confidence,
    Diagnosis,
    Trait,
    list_causes,
)
from etcdtui.model.diagnosis.slowness.profiled_member import ProfiledMember, list_profiled_members
from etcdtui.model.sources.evidence_rows import EvidenceRow, EvidenceRows, make_latency_row, make_rows
from etcdtui.text import format_count, format_duration, join_with_and

MIN_SLOW_SAMPLES = 3  # fewer are chance
_NOUN_BY_KIND = {
    LogEventKind.SLOW_FSYNC: "slow fsync",
    LogEventKind.LATE_HEARTBEAT: "late heartbeat",
    LogEventKind.SLOW_REQUEST: "slow request",
    LogEventKind.FAILED_REQUEST: "failed request",
    LogEventKind.LARGE_READ: "large read",
    LogEventKind.SLOW_READ_INDEX: "slow quorum read",
    LogEventKind.SLOW_TRACE: "slow trace",
    LogEventKind.ELECTION: "election",
}


def diagnose_from_history(member: ProfiledMember) -> Diagnosis:
    """Return a slow disk if the member's log keeps showing one, and else that the cause is unknown."""
    harm = member.harm
    log_entries = summarize_log(member)
    reasons = describe_slowness(member)
    if harm.is_recurring and not harm.severe_symptoms:
        state = "is slow from time to time"
    elif harm.is_ongoing:
        state = "is slow"
    else:
        state = f"was slow until {format_duration(harm.age)} ago"
    if _has_stalling_disk(member):
        return Diagnosis(
            Cause.SLOW_DISK,
            f"slow disk on {member.name} from time to time: fsyncs take over a second",
            reasons,
            alternative_causes=(Cause.SHORT_OF_CPU,),
            log_entries=log_entries,
        )
    # A slow network does not delay what a member does on its own.
    network = () if any(list_local_signs(member)) else (Cause.SLOW_NETWORK,)
    disk = () if is_cpu_starved(member.row) else (Cause.SLOW_DISK,)
    measurement = f": {harm.symptoms[0].description}" if harm.severe_symptoms else ""
    return Diagnosis(
        Cause.SLOW,
        f"{member.name} {state}, cause unknown{measurement}",
        reasons,
        Confidence.UNSURE,
        CHECK_HOST_LOAD_STEP if harm.is_ongoing else DIAGNOSE_AGAIN_STEP,
        alternative_causes=(
            *disk,
            Cause.SHORT_OF_CPU,
            Cause.SHORT_OF_MEMORY,
            *network,
            *list_causes(Trait.CLIENT_LOAD),
        ),
        log_entries=log_entries,
    )


def describe_slowness(member: ProfiledMember) -> EvidenceRows:
    """Return all that is known about the member's delays, as reasons for a diagnosis."""
    reasons = [*member.harm.list_evidence(member.view.now), *list_local_signs(member), *_list_context(member)]
    reasons += make_rows("Log", join_with_and([entry.description for entry in summarize_log(member)]))
    return tuple(dict.fromkeys(reasons))


def list_local_signs(member: ProfiledMember) -> Iterator[EvidenceRow]:
    """Describe the delays that arose in the member itself, and not from waiting for the others."""
    yield from (symptom.measurement for symptom in member.harm.symptoms if symptom.is_local)
    if is_cpu_starved(member.row):
        yield make_ping_row(get_diskless_latency(member.row) or 0.0)
    if member.is_profiled and member.has_slow_fsyncs:
        yield make_fsync_row(member.fsync_timing)
    else:
        # The intervals of the profile and of the watcher overlap, so this is not a count.
        intervals = [metrics.fsync for _, metrics in list_intervals(member.view, member.row)]
        if sum(fsync.slow_count for fsync in intervals) >= MIN_SLOW_SAMPLES:
            yield make_slowest_fsync_row(max(fsync.slowest for fsync in intervals))
    pause = max(member.profile.response_delays, default=0.0)
    if pause >= NOTABLE_WAIT_SECONDS:
        yield make_pause_row(pause)
    local_reads = member.row.endpoint.serializable.samples if member.row.endpoint else ()
    slow_count = sum(seconds is not None and seconds > SLOW_READ_SECONDS for seconds in local_reads)
    if slow_count >= MIN_SLOW_SAMPLES:
        yield EvidenceRow("Slow reads", f"{slow_count} of the last {len(local_reads)} local reads")
    medians = [(link, median(link.round_trips)) for link in member.links if link.round_trips]
    incoming = min((seconds for link, seconds in medians if link.target == member.id), default=0.0)
    outgoing = max((seconds for link, seconds in medians if link.source == member.id), default=incoming)
    if incoming - outgoing > RTT_RECOMMENDED_SECONDS:
        yield make_latency_row("Late to peers", incoming - outgoing, RTT_RECOMMENDED_SECONDS)
    kinds = {event.kind for event in _list_harmful_events(member)}
    if LogEventKind.LATE_HEARTBEAT in kinds:
        yield EvidenceRow("Heartbeats", "sent late")
    if LogEventKind.SLOW_FSYNC in kinds:
        yield EvidenceRow("Logged fsyncs", "over a second")


def summarize_log(member: ProfiledMember) -> tuple[LogSignature, ...]:
    """Return an entry for each kind of message that the member logged while its clients were harmed."""
    events = _list_harmful_events(member)
    entries = []
    for kind, noun in _NOUN_BY_KIND.items():
        matching = [event for event in events if event.kind is kind]
        if matching:
            count = sum(event.count for event in matching)
            slowest = max(matching, key=lambda event: event.seconds)
            worst = f" (up to {slowest.seconds:.1f} s)" if slowest.seconds else ""
            description = f"{format_count(count, noun)}{worst}"
            entries.append(LogSignature(kind.value, description, slowest.line, at=slowest.at, count=count))
    return tuple(entries)


def _list_harmful_events(member: ProfiledMember) -> list[LogEvent]:
    return [
        event
        for event in list_log_events(member.view, member.row)
        if any(episode.start <= event.at <= episode.end for episode in member.harm.episodes)
        or (event.kind is LogEventKind.LARGE_READ and member.harm.is_clear)
    ]


def _has_stalling_disk(member: ProfiledMember) -> bool:
    """Return whether most stalls had a slow fsync. A pause of the process catches one only by chance."""
    fsync_times = [
        event.at for event in _list_harmful_events(member) if event.kind is LogEventKind.SLOW_FSYNC
    ]
    stalls = [episode for episode in member.harm.episodes if episode.worst >= STALL_SECONDS]
    with_fsync = [stall for stall in stalls if any(stall.start <= at <= stall.end for at in fsync_times)]
    return (
        member.harm.is_recurring
        and len(with_fsync) >= max(2, 2 * len(stalls) / 3)
        and not member.responds_slowly
    )


def _list_context(member: ProfiledMember) -> Iterator[EvidenceRow]:
    """Describe what else may have a part in the slowness, without claiming that it does."""
    view, profile = member.view, member.profile
    members = list_profiled_members(view)
    names = {other.id: other.name for other in members}
    yield from (
        EvidenceRow("Repeated", f"{names[period.member_id]} has had one {period.activity} after another")
        for period in member.harm.activities
        if period.is_repeated
    )
    elections = sum(
        event.is_election and 0 <= view.now - event.at <= HISTORY_WINDOW_SECONDS
        for event in view.history.events
    )
    if elections:
        window = format_duration(HISTORY_WINDOW_SECONDS)
        yield EvidenceRow("Elections", f"{elections} in the last {window}")
    slow_fsyncs = {
        other.id: other.profile.lifetime.fsync.slow_count for other in members if other.profile.lifetime
    }
    own_count = slow_fsyncs.pop(member.id, 0)
    other_count = max(slow_fsyncs.values(), default=own_count)
    if own_count >= MIN_SLOW_SAMPLES * max(1, other_count):
        yield EvidenceRow("Slow fsyncs", f"{own_count} since it started, the others at most {other_count}")
    if metrics := profile.metrics or get_recent_metrics(view, member.row):
        traffic = metrics.traffic
        heavy = [shape.describe(metrics) for shape in ALL_SHAPES if shape.is_heavy(metrics)]
        ordinary = f"sending {traffic.calls:.0f} requests and writing {traffic.writes:.0f} keys a second"
        yield EvidenceRow("Clients", join_with_and(heavy) or ordinary)
    was_measured = profile.metrics is not None and profile.problem is None
    if was_measured and not member.responds_slowly and member.harm.sources == [DelaySource.READS]:
        yield EvidenceRow("Note", "etcd recorded no delay, so it may be between this machine and the hosts")
    if profile.problem is not None:
        yield EvidenceRow("Profile", profile.problem.message.rstrip("."))
