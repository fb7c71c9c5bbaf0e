"""Rules about performance and size: slow members, slow disks, lag, quota and fragmentation."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise

from etcdtui import text
from etcdtui.guidance.hints import HintStyle, ReadKey
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.cluster.database_growth import estimate_growth
from etcdtui.model.cluster.health import ClusterHealth, MemberHealth, MemberState, is_latency_slow
from etcdtui.model.cluster.measurements.expected_delays import Activity
from etcdtui.model.cluster.measurements.growth_rate import compute_growth_rate
from etcdtui.model.cluster.measurements.harm import assess_harm
from etcdtui.model.cluster.measurements.latency import (
    COMMIT_ALERT_SECONDS,
    COMMIT_RECOMMENDED_SECONDS,
    FSYNC_ALERT_SECONDS,
    FSYNC_RECOMMENDED_SECONDS,
)
from etcdtui.model.cluster.measurements.quota import QUOTA_CRITICAL_FRACTION, QUOTA_WARNING_FRACTION
from etcdtui.model.cluster.measurements.slowness import (
    get_recent_metrics,
    has_slow_disk,
    has_slow_fsyncs,
    is_cpu_starved,
)
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.findings.alerts import Alert
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import (
    SLOW_DISK_FINDING_KEY,
    Finding,
    Rule,
    Severity,
    make_bottleneck_key,
    make_failed_member_key,
    make_slow_member_key,
)
from etcdtui.model.membership.members import DiskMetrics

# The thresholds of the etcdDatabaseHighFragmentationRatio alert.
FRAGMENTED_IN_USE_FRACTION, MIN_FRAGMENTED_BYTES = 0.5, 104_857_600
QUOTA_WARNING_DAYS = 14  # warn if growth reaches the quota sooner than this
RAPID_GROWTH_HORIZON_SECONDS = 4 * 3600.0  # the horizon of the etcdExcessiveDatabaseGrowth alert
MIN_GROWTH_TREND_SECONDS = 600.0
MIN_P99_WINDOW_SECONDS = 10.0  # Over a shorter window, the p99 is just the slowest fsync.
SNAPSHOT_CATCH_UP_ENTRIES = 5000  # A follower that is further behind is sent a full snapshot.


def check_slow_reads(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report slow members, and members whose quorum reads are slow."""
    for row in health.members:
        if row.endpoint is None or _is_slowness_expected(view, row):
            continue
        name = row.member.label
        metrics = get_recent_metrics(view, row)
        lacks_cpu = is_cpu_starved(row)
        fsyncs_are_slow = metrics is not None and has_slow_fsyncs(metrics)
        if row.state is MemberState.SLOW or (row.is_healthy and lacks_cpu and fsyncs_are_slow):
            median = text.format_milliseconds(row.endpoint.serializable.percentile(0.5))
            cpu_note = ""
            if lacks_cpu:
                cpu_note = " It is slow even without disk I/O, so it is probably short of CPU or memory."
            cause_keys = [make_bottleneck_key(row.member)]
            if fsyncs_are_slow and not lacks_cpu:
                cause_keys.append(SLOW_DISK_FINDING_KEY)
            yield Finding(
                FindingCode.MEMBER_SLOW,
                make_slow_member_key(row.member),
                Severity.WARNING,
                f"{name} is slow: a local read takes {median} ms.",
                f"That is the median; a few ms is normal.{cpu_note}",
                view.hints.advise_diagnosis(name, "Do not remove it: it still counts toward quorum."),
                name,
                member_id=row.member.id,
                effect_of=tuple(cause_keys),
                alert=choose_disk_alert(metrics) if metrics and fsyncs_are_slow and lacks_cpu else None,
            )
        elif row.is_healthy and is_latency_slow(row.endpoint.linearizable) and row.role != "leader":
            leader_name = health.leader.member.label if health.leader else "the leader"
            median = text.format_milliseconds(row.endpoint.linearizable.percentile(0.5))
            cause_keys = [make_bottleneck_key(other_row.member) for other_row in health.members]
            if health.leader:
                cause_keys += [make_slow_member_key(health.leader.member), SLOW_DISK_FINDING_KEY]
            yield Finding(
                FindingCode.QUORUM_SLOW,
                f"quorum-slow-{row.member.hex_id}",
                Severity.ADVICE,
                f"{name}: quorum reads take {median} ms.",
                "Its local reads are fast.",
                f"Check {leader_name} and the network between the members.",
                name,
                effect_of=tuple(cause_keys),
            )


def _is_slowness_expected(view: ClusterView, row: MemberHealth, seconds: float = 0.0) -> bool:
    """Return whether a start, a backup or a defragmentation in the last ``seconds`` explains all delays."""
    harm = assess_harm(view)[row.member.id]
    has_recent_activity = any(
        not period.is_repeated
        and period.activity is not Activity.FAILURE
        and view.now - period.end <= seconds
        for period in harm.activities
    )
    return has_recent_activity and not harm.is_clear


@dataclass(frozen=True, slots=True)
class _DiskLatencyMetric:
    """A disk latency metric, with its recommended maximum and its alert threshold in seconds."""

    key: str
    name: str
    recommended: float
    alert: float
    get_p99: Callable[[DiskMetrics], float | None]


_FSYNC_METRIC = _DiskLatencyMetric(
    "fsync", "WAL fsync", FSYNC_RECOMMENDED_SECONDS, FSYNC_ALERT_SECONDS, lambda metrics: metrics.fsync_p99
)
_COMMIT_METRIC = _DiskLatencyMetric(
    "commit",
    "backend commit",
    COMMIT_RECOMMENDED_SECONDS,
    COMMIT_ALERT_SECONDS,
    lambda metrics: metrics.commit_p99,
)
DISK_LATENCY_METRICS = (_FSYNC_METRIC, _COMMIT_METRIC)


def check_slow_disks(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report disks above the alert thresholds, and any others above etcd's recommendation."""
    measured = []
    for member_row in health.members:
        recent_metrics = get_recent_metrics(view, member_row)
        # A process that is waiting for a CPU counts that time as disk time.
        if recent_metrics is not None and not is_cpu_starved(member_row):
            # The window still holds the few long stalls of an operation that has finished.
            is_steady = has_slow_disk(member_row, recent_metrics)
            if not is_steady and _is_slowness_expected(view, member_row, recent_metrics.window or 0.0):
                continue
            measured.append((member_row, recent_metrics))
    above_alert = [(row, metrics) for row, metrics in measured if has_slow_fsyncs(metrics)]
    if above_alert:
        all_are_slow = len(health.members) > 1 and len(above_alert) == len(health.members)
        yield _make_slow_disk_finding(above_alert, view.hints, all_are_slow=all_are_slow)
    below_alert = [(row, metrics) for row, metrics in measured if not has_slow_fsyncs(metrics)]
    for metric in DISK_LATENCY_METRICS:
        p99_values = [
            (row, metric.get_p99(metrics) or 0)
            for row, metrics in below_alert
            if (metrics.window or 0) >= MIN_P99_WINDOW_SECONDS
        ]
        above_recommended = [(row, p99) for row, p99 in p99_values if p99 > metric.recommended]
        if above_recommended:
            member_list = text.join_with_and(
                [f"{row.member.label} {text.format_milliseconds(p99)}" for row, p99 in above_recommended]
            )
            slowest, highest_p99 = max(above_recommended, key=lambda entry: entry[1])
            affected = member_list
            if len(above_recommended) > 1:
                affected = f"{len(above_recommended)} members, up to {text.format_milliseconds(highest_p99)}"
            title = f"{metric.name[0].upper()}{metric.name[1:]}"
            yield Finding(
                FindingCode.DISK_LATENCY,
                metric.key,
                Severity.ADVICE,
                f"{title} p99 above {metric.recommended * 1000:.0f} ms: {affected}.",
                f"{member_list} ms. etcd recommends less than {metric.recommended * 1000:.0f} ms; "
                f"the alert fires at {metric.alert * 1000:.0f} ms.",
                view.hints.advise_diagnosis(slowest.member.label),
                member_id=slowest.member.id,
                effect_of=(make_bottleneck_key(slowest.member),),
            )


def choose_disk_alert(metrics: DiskMetrics) -> Alert:
    """Return the commit alert if only commits are above the threshold, and the fsync alert otherwise."""
    if metrics.commit.tail > COMMIT_ALERT_SECONDS and metrics.fsync.tail <= COMMIT_ALERT_SECONDS:
        return Alert.COMMIT
    return Alert.FSYNC


def _make_slow_disk_finding(
    slow_members: Sequence[tuple[MemberHealth, DiskMetrics]], hints: HintStyle, *, all_are_slow: bool
) -> Finding:
    """Return a single finding for all these members. Enter on it diagnoses the slowest."""

    def get_worst_latency(member: tuple[MemberHealth, DiskMetrics]) -> float:
        _, member_metrics = member
        return max(member_metrics.fsync.tail, member_metrics.commit.tail)

    row, metrics = max(slow_members, key=get_worst_latency)
    alert = choose_disk_alert(metrics)
    metric = _COMMIT_METRIC if alert is Alert.COMMIT else _FSYNC_METRIC
    name = row.member.label
    worst_p99 = text.format_milliseconds(metric.get_p99(metrics))
    disk_is_cause = has_slow_disk(row, metrics)
    explanation = (
        "Its process responds quickly" if disk_is_cause else "The cause is the disk, or too little CPU"
    )
    window_note = f"Measured over the last {text.format_duration(metrics.window or 0)}. {explanation}."
    if len(slow_members) == 1:
        symptom = "slow disk" if disk_is_cause else "slow fsyncs"
        summary = f"{name}: {symptom}, {metric.name} p99 {worst_p99} ms."
        evidence = f"{_describe_disk_latency(metrics)}. {window_note} Do not back up from this member."
        cause_keys = [make_failed_member_key(row.member), make_bottleneck_key(row.member)]
        step = hints.advise_diagnosis(name, "Do not remove it: it still counts toward quorum.")
    else:
        names = text.join_with_and([entry.member.label for entry, _ in slow_members])
        symptom = "Slow disks" if disk_is_cause else "Slow fsyncs"
        summary = f"{symptom} (up to {worst_p99} ms): {names}."
        per_member = "; ".join(
            f"{entry.member.label}: {_describe_disk_latency(metrics)}" for entry, metrics in slow_members
        )
        storage_hint = " Check the storage that they share." if all_are_slow else ""
        evidence = f"{per_member}. {window_note}{storage_hint}"
        subject = hints.choose_wording("It", name)
        step = hints.advise_diagnosis(name, f"{subject} is the slowest. Do not remove members.")
        cause_keys = [make_bottleneck_key(row.member)]
    return Finding(
        FindingCode.DISK_SLOW,
        SLOW_DISK_FINDING_KEY,
        Severity.WARNING,
        summary,
        evidence,
        step,
        name if len(slow_members) == 1 else "",
        member_id=row.member.id,
        effect_of=tuple(cause_keys),
        cause=Cause.SLOW_DISK if disk_is_cause else None,
        alert=alert,
    )


def _describe_disk_latency(metrics: DiskMetrics) -> str:
    """Return text such as "WAL fsync p99 812 ms (advised: 10), backend commit p99 40.0 ms (advised: 25)"."""
    return ", ".join(
        f"{metric.name} p99 {text.format_milliseconds(metric.get_p99(metrics))} ms (advised: "
        f"{metric.recommended * 1000:.0f})"
        for metric in DISK_LATENCY_METRICS
    )


def check_lag(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report members that are far behind the leader."""
    for row in health.members:
        name = row.member.label
        if row.lag is not None and row.lag > SNAPSHOT_CATCH_UP_ENTRIES:
            yield Finding(
                FindingCode.MEMBER_LAGS,
                f"lag-{row.member.hex_id}",
                Severity.WARNING,
                f"{name} is {text.format_number(row.lag)} entries behind the leader.",
                f"Beyond {text.format_number(SNAPSHOT_CATCH_UP_ENTRIES)} entries, "
                "the leader sends it the whole database.",
                "Wait until it has caught up. Do not reboot or remove any member.",
                name,
            )


def check_database_sizes(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report databases that are near their quota, or consist mostly of free pages."""
    for row in health.members:
        if row.status is None or not row.is_current:
            continue
        quota = row.quota
        size, in_use = row.status.db_size, row.status.db_in_use
        name = row.member.label
        if quota and size / quota > QUOTA_WARNING_FRACTION:
            critical = size / quota > QUOTA_CRITICAL_FRACTION
            yield Finding(
                FindingCode.QUOTA_CRITICAL if critical else FindingCode.QUOTA_LOW,
                f"quota-{row.member.hex_id}",
                Severity.CRITICAL if critical else Severity.WARNING,
                f"{name}: database at {size / quota:.0%} of its quota "
                f"({text.format_size(size)} of {text.format_size(quota)}).",
                f"{text.format_size(in_use)} of it is in use. At the quota, "
                "etcd rejects writes (alarm NOSPACE).",
                f"{view.hints.format_key(ReadKey.SPACE)} shows what fills it. Free unused pages: "
                f"{view.hints.format_write_key(WriteKey.DEFRAGMENTATION, view.read_only)}",
                name,
                effect_of=("alarm-nospace",),
                alert=Alert.QUOTA,
            )
        elif in_use > MIN_FRAGMENTED_BYTES and in_use < size * FRAGMENTED_IN_USE_FRACTION:
            step = "Defragment at a quiet time, as it blocks the member"
            if view.api.value and view.api.value.has_auto_defrag:
                step = "The operator should defragment it within minutes. If not"
            yield Finding(
                FindingCode.FRAGMENTED,
                f"fragmented-{row.member.hex_id}",
                Severity.ADVICE,
                f"{name}: {text.format_size(size - in_use)} of the {text.format_size(size)} "
                "database is free pages.",
                "Compaction freed them, but the file does not shrink by itself.",
                f"{step}: {view.hints.format_write_key(WriteKey.DEFRAGMENTATION, view.read_only)}",
                name,
                alert=Alert.FRAGMENTATION,
            )


def check_database_growth(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report growth that will soon reach the quota, long before the size itself triggers a warning."""
    sizes = [(row.status.db_size, row) for row in health.members if row.status and row.is_current]
    if not sizes:
        return
    largest_size, row = max(sizes, key=lambda entry: entry[0])
    quota = row.quota
    if not quota or largest_size >= quota:
        return
    daily_growth = estimate_growth(view, largest_size, quota)
    rate = _measure_recent_growth(view, row, largest_size)
    if rate * RAPID_GROWTH_HORIZON_SECONDS > quota - largest_size:
        time_left = text.format_duration((quota - largest_size) / rate)
        pace = f"{text.format_size(rate * 3600)} an hour and will hit its quota in {time_left}"
        basis = "its size over the last few hours"
    elif (
        daily_growth.days_left is not None
        and daily_growth.days_left < QUOTA_WARNING_DAYS
        and largest_size / quota <= QUOTA_WARNING_FRACTION
    ):
        pace = (
            f"{text.format_size(daily_growth.bytes_per_day)} a day and will hit its quota in "
            f"{daily_growth.days_left:.0f} d"
        )
        basis = "the sizes of recent backups"
    else:
        return
    yield Finding(
        FindingCode.DATABASE_GROWS,
        "growth",
        Severity.WARNING,
        f"The database is growing {pace}.",
        f"{text.format_size(largest_size)} of {text.format_size(quota)} used. "
        f"The forecast is based on {basis}.",
        f"{view.hints.format_key(ReadKey.SPACE)} shows what fills it. At the quota, etcd rejects writes.",
        effect_of=("alarm-nospace", f"quota-{row.member.hex_id}"),
        alert=Alert.GROWTH,
    )


def _measure_recent_growth(view: ClusterView, row: MemberHealth, size: int) -> float:
    """Return the growth over the last few hours, in bytes per second.

    Return 0 if a single step accounts for nearly all of it, because one import is not a trend.
    """
    history = row.endpoint.size_history if row.endpoint else ()
    points = [
        (timestamp, earlier_size)
        for timestamp, earlier_size in history
        if 0 < view.now - timestamp <= RAPID_GROWTH_HORIZON_SECONDS
    ]
    points.append((view.now, size))
    recent_growth = compute_growth_rate(points)
    largest_step = max((after - before for (_, before), (_, after) in pairwise(points)), default=0)
    is_trend = (
        recent_growth.seconds >= MIN_GROWTH_TREND_SECONDS
        and largest_step < 0.9 * recent_growth.rate * recent_growth.seconds
    )
    return recent_growth.rate if is_trend else 0.0


RULES: tuple[Rule, ...] = (
    check_slow_reads,
    check_slow_disks,
    check_lag,
    check_database_sizes,
    check_database_growth,
)
