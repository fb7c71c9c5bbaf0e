"""Rules about performance and size: disk latency, lag, quota and fragmentation."""

from collections.abc import Iterator
from dataclasses import replace
from itertools import pairwise

from etcdtui import text
from etcdtui.advice_text import Advice, punctuate
from etcdtui.guidance.hints import ReadKey, explain_hint
from etcdtui.guidance.next_step import NextStep, NextStepKind, make_manual_step, make_wait
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.cluster.alerts import Alert
from etcdtui.model.cluster.health import ClusterHealth, MemberHealth
from etcdtui.model.cluster.measurements.growth_rate import compute_growth_rate
from etcdtui.model.cluster.measurements.harm import assess_harm, has_activity_since
from etcdtui.model.cluster.measurements.latency import (
    COMMIT_ALERT_SECONDS,
    COMMIT_RECOMMENDED_SECONDS,
    FSYNC_ALERT_SECONDS,
    FSYNC_RECOMMENDED_SECONDS,
)
from etcdtui.model.cluster.measurements.quota import QUOTA_CRITICAL_FRACTION, QUOTA_WARNING_FRACTION
from etcdtui.model.cluster.measurements.slowness import (
    get_recent_metrics,
    has_slow_fsyncs,
    is_cpu_starved,
)
from etcdtui.model.cluster.operators.operator_progress import (
    count_seconds_without_change,
    list_condition_rows,
)
from etcdtui.model.cluster.storage.database_growth import estimate_growth
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import (
    Finding,
    Rule,
    Severity,
    make_slow_member_key,
)
from etcdtui.model.sources.evidence_rows import EvidenceRow, make_latency_row, make_rows

# The thresholds of the etcdDatabaseHighFragmentationRatio alert.
FRAGMENTED_IN_USE_FRACTION, MIN_FRAGMENTED_BYTES = 0.5, 104_857_600
QUOTA_WARNING_DAYS = 14  # warn if growth reaches the quota sooner than this
RAPID_GROWTH_HORIZON_SECONDS = 4 * 3600.0  # the horizon of the etcdExcessiveDatabaseGrowth alert
MIN_GROWTH_TREND_SECONDS = 600.0
MIN_P99_WINDOW_SECONDS = 10.0  # Over a shorter window, the p99 is just the slowest fsync.
SNAPSHOT_CATCH_UP_ENTRIES = 5000  # A follower that is further behind is sent a full snapshot.
SLOW_HEALTH_CHECK_SECONDS = 0.5  # It takes about three round trips, and 6 to 25 ms on healthy clusters.


def check_disk_latency(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report disks that miss etcd's hardware recommendation, even if no client notices it."""
    measured = []
    for row in health.members:
        metrics, harm = get_recent_metrics(view, row), assess_harm(view)[row.member.id]
        # A process that is waiting for a CPU counts that time as disk time.
        if metrics is None or has_slow_fsyncs(metrics) or is_cpu_starved(row):
            continue
        seconds = metrics.window or 0.0
        if seconds >= MIN_P99_WINDOW_SECONDS and not has_activity_since(harm.activities, view.now - seconds):
            measured.append(
                (row.member, {"fsync": metrics.fsync_p99 or 0, "commit": metrics.commit_p99 or 0})
            )
    for key, title, recommended, alert in (
        ("fsync", "WAL fsync", FSYNC_RECOMMENDED_SECONDS, FSYNC_ALERT_SECONDS),
        ("commit", "Backend commit", COMMIT_RECOMMENDED_SECONDS, COMMIT_ALERT_SECONDS),
    ):
        slow = [(member, p99[key]) for member, p99 in measured if p99[key] > recommended]
        if not slow:
            continue
        slowest, highest_p99 = max(slow, key=lambda entry: entry[1])
        values = text.join_with_and(
            [f"{member.label} {text.format_milliseconds(p99)}" for member, p99 in slow]
        )
        overview = f"{len(slow)} members, up to {text.format_milliseconds(highest_p99)}"
        yield Finding(
            FindingCode.DISK_LATENCY,
            key,
            Severity.ADVICE,
            f"{title} p99 above {recommended * 1000:.0f} ms: {overview if len(slow) > 1 else values}.",
            (
                make_latency_row(f"{title} p99", highest_p99, recommended),
                EvidenceRow("Members", f"{values} ms"),
                EvidenceRow("Alert fires at", f"{alert * 1000:.0f} ms"),
            ),
            NextStep(NextStepKind.DIAGNOSE, view.hints.advise_diagnosis(slowest.label)),
            member_id=slowest.id,
            effect_of=(make_slow_member_key(slowest),),
        )


def check_saved_health_checks(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report slow health checks of etcdctl, which are the only timing that a must-gather has."""
    if view.host_gap is None:
        return
    urls = [endpoint.url for endpoint in view.endpoints]
    seconds_by_name = {
        row.member.label if urls.count(row.endpoint.url) == 1 else "a member with a masked address": seconds
        for row in health.members
        if row.endpoint and (seconds := row.endpoint.health_check_duration or 0.0) > SLOW_HEALTH_CHECK_SECONDS
    }
    if not seconds_by_name:
        return
    times = text.join_with_and([f"{seconds:.1f} s on {name}" for name, seconds in seconds_by_name.items()])
    command = view.hints.format_cli_command("diagnose")
    yield Finding(
        FindingCode.QUORUM_SLOW,
        "slow-health-check",
        Severity.WARNING,
        f"etcdctl's health check took {times}.",
        make_rows("Note", "This is one quorum read, including its connection. A slow leader delays it too."),
        make_manual_step(
            "To confirm it and find the cause, run this on the live cluster", command, changes_nothing=True
        ),
    )


def check_lag(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report members that are far behind the leader."""
    for row in health.members:
        name = row.member.label
        if row.lag is not None and row.lag > SNAPSHOT_CATCH_UP_ENTRIES:
            finding = Finding(
                FindingCode.MEMBER_LAGS,
                f"lag-{row.member.hex_id}",
                Severity.WARNING,
                f"{name} is {text.format_number(row.lag)} entries behind the leader.",
                (
                    EvidenceRow(
                        "Behind leader",
                        text.format_number(row.lag),
                        text.format_number(SNAPSHOT_CATCH_UP_ENTRIES),
                        is_over_limit=True,
                    ),
                    EvidenceRow("Note", "Beyond the limit, the leader sends it the whole database."),
                ),
                subject=name,
            )
            yield _limit_lag_wait(view, finding)


def _limit_lag_wait(view: ClusterView, finding: Finding) -> Finding:
    """etcd does not record when a member fell behind, but only a recent change makes that routine."""
    seconds, limit = count_seconds_without_change(view), Cause.CATCHING_UP.info.wait_seconds
    if seconds <= limit:
        later_step = "" if seconds else "After that, check its disk and its network."
        return replace(finding, step=make_wait(limit, later_step), caution="Do not remove any member.")
    conditions = list_condition_rows(view.platform.seen_etcd_operator.conditions)
    return replace(
        finding,
        evidence=(*finding.evidence, EvidenceRow("Note", "No recent restart explains it."), *conditions),
        step=make_manual_step(
            f"Check the disk and the network of {finding.subject}. Do not reboot or remove any member."
        ),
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
                (
                    EvidenceRow("Database", text.format_size(size), text.format_size(quota), size >= quota),
                    EvidenceRow("In use", text.format_size(in_use)),
                    EvidenceRow("Risk", "At the quota, etcd rejects writes (alarm NOSPACE)."),
                ),
                make_manual_step(
                    Advice(
                        explain_hint(view.hints.format_key(ReadKey.SPACE), "shows what fills it"),
                        "Free unused pages:",
                        view.hints.format_write_key(WriteKey.DEFRAGMENTATION, view.read_only),
                    )
                ),
                name,
                effect_of=("alarm-nospace",),
                alert=Alert.QUOTA,
            )
        elif in_use > MIN_FRAGMENTED_BYTES and in_use < size * FRAGMENTED_IN_USE_FRACTION:
            step = "Defragment at a quiet time, as it blocks the member"
            if view.last_platform.is_auto_defrag_seen:
                step = "The operator should defragment it within minutes. If not"
            yield Finding(
                FindingCode.FRAGMENTED,
                f"fragmented-{row.member.hex_id}",
                Severity.ADVICE,
                f"{name}: {text.format_size(size - in_use)} of the {text.format_size(size)} "
                "database is free pages.",
                make_rows("Note", "Compaction freed them, but the file does not shrink by itself."),
                make_manual_step(
                    Advice(
                        punctuate(step, ":"),
                        view.hints.format_write_key(WriteKey.DEFRAGMENTATION, view.read_only),
                    )
                ),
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
        time_left = text.format_short_duration((quota - largest_size) / rate)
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
        (
            EvidenceRow("Database", text.format_size(largest_size), text.format_size(quota)),
            EvidenceRow("Forecast from", basis),
        ),
        make_manual_step(
            Advice(
                explain_hint(view.hints.format_key(ReadKey.SPACE), "shows what fills it"),
                "At the quota, etcd rejects writes.",
            )
        ),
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
    check_disk_latency,
    check_saved_health_checks,
    check_lag,
    check_database_sizes,
    check_database_growth,
)
