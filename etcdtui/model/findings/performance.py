"""Rules about performance and size: slow members, slow disks, lag, quota and fragmentation."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise

from etcdtui import text
from etcdtui.model.advice.database_growth import growth
from etcdtui.model.cluster.health import ClusterHealth, MemberHealth, MemberState, is_slow
from etcdtui.model.cluster.measurements.growth_rate import growing
from etcdtui.model.cluster.measurements.latency import (
    COMMIT_ADVICE,
    COMMIT_ALERT,
    FSYNC_ADVICE,
    FSYNC_ALERT,
)
from etcdtui.model.cluster.measurements.slowness import (
    get_metrics,
    has_slow_disk,
    has_slow_flushes,
    is_starved,
)
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.findings.alerts import Alert
from etcdtui.model.findings.codes import Code
from etcdtui.model.findings.finding import (
    SLOW_DISK,
    Finding,
    Rule,
    Severity,
    bottleneck_key,
    member_key,
    slow_key,
)
from etcdtui.model.hints import ReadKey, advise_diagnosis, pick
from etcdtui.model.members import DiskMetrics
from etcdtui.model.write_keys import WriteKey

# The thresholds of OpenShift's etcdDatabaseQuotaLowSpace alert.
QUOTA_WARNING, QUOTA_CRITICAL = 0.75, 0.85
# The thresholds of the etcdDatabaseHighFragmentationRatio alert.
FRAGMENTED_SHARE, FRAGMENTED_BYTES = 0.5, 104_857_600
SOON = 14  # warn if growth reaches the quota sooner than this
RUSH = 4 * 3600.0  # the horizon of the etcdExcessiveDatabaseGrowth alert
RUSH_SEEN = 600.0
ADVICE_WINDOW = 10.0  # Over a shorter window, the p99 is just the slowest fsync.
LAG_ENTRIES = 5000  # A follower that is further behind is sent a full snapshot.


def slow_reads(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report slow members, and members whose quorum reads are slow."""
    for row in health.members:
        if row.endpoint is None:
            continue
        name = row.member.label
        now = get_metrics(view, row)
        starved = is_starved(row)
        flushes = now is not None and has_slow_flushes(now)
        if row.state is MemberState.SLOW or (row.well and starved and flushes):
            median = text.milliseconds(row.endpoint.serializable.percentile(0.5))
            why = ""
            if starved:
                why = " It is slow even without disk I/O, so it is probably short of CPU or memory."
            yield Finding(
                Code.MEMBER_SLOW,
                slow_key(row.member),
                Severity.WARNING,
                f"{name} is slow: a local read takes {median} ms.",
                f"That is the median; a few ms is normal.{why}",
                advise_diagnosis(name, "Do not remove it: it still votes."),
                name,
                member_id=row.member.id,
                effect_of=(bottleneck_key(row.member), *((SLOW_DISK,) if flushes and not starved else ())),
                alert=choose_alert(now) if now and flushes and starved else None,
            )
        elif row.well and is_slow(row.endpoint.linearizable) and row.role != "leader":
            leader = health.leader.member.label if health.leader else "the leader"
            median = text.milliseconds(row.endpoint.linearizable.percentile(0.5))
            yield Finding(
                Code.QUORUM_SLOW,
                f"quorum-slow-{row.member.hex_id}",
                Severity.ADVICE,
                f"{name}: quorum reads take {median} ms.",
                "Its local reads are fast.",
                f"Check {leader} and the network between the members.",
                name,
                effect_of=(
                    *(bottleneck_key(one.member) for one in health.members),
                    *((slow_key(health.leader.member), SLOW_DISK) if health.leader else ()),
                ),
            )


@dataclass(frozen=True, slots=True)
class _Scale:
    """A disk latency metric, with its recommended maximum and its alert threshold in seconds."""

    key: str
    name: str
    advice: float
    alert: float
    of: Callable[[DiskMetrics], float | None]


SCALES = (
    _Scale("fsync", "WAL fsync", FSYNC_ADVICE, FSYNC_ALERT, lambda metrics: metrics.fsync_p99),
    _Scale("commit", "backend commit", COMMIT_ADVICE, COMMIT_ALERT, lambda metrics: metrics.commit_p99),
)


def slow_disks(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report disks above the alert thresholds, and any others above etcd's recommendation."""
    # A process that is waiting for a CPU counts that time as disk time.
    measured = [
        (row, now) for row in health.members if (now := get_metrics(view, row)) and not is_starved(row)
    ]
    alarming = [(row, now) for row, now in measured if has_slow_flushes(now)]
    if alarming:
        yield _alarm(alarming, shared=len(alarming) == len(health.members) > 1)
    others = [(row, now) for row, now in measured if not has_slow_flushes(now)]
    for scale in SCALES:
        above = [(row, scale.of(now) or 0) for row, now in others if (now.window or 0) >= ADVICE_WINDOW]
        advised = [(row, p99) for row, p99 in above if p99 > scale.advice]
        if advised:
            slow = text.listed([f"{row.member.label} {text.milliseconds(p99)}" for row, p99 in advised])
            worst, most = max(advised, key=lambda one: one[1])
            where = slow
            if len(advised) > 1:
                where = f"{len(advised)} members, up to {text.milliseconds(most)}"
            title = f"{scale.name[0].upper()}{scale.name[1:]}"
            yield Finding(
                Code.DISK_LATENCY,
                scale.key,
                Severity.ADVICE,
                f"{title} p99 above {scale.advice * 1000:.0f} ms: {where}.",
                f"{slow} ms. etcd recommends less than {scale.advice * 1000:.0f} ms; "
                f"the alert fires at {scale.alert * 1000:.0f} ms.",
                advise_diagnosis(worst.member.label),
                member_id=worst.member.id,
                effect_of=(bottleneck_key(worst.member),),
            )


def choose_alert(metrics: DiskMetrics) -> Alert:
    return Alert.COMMIT if metrics.commit.tail > COMMIT_ALERT >= metrics.fsync.tail else Alert.FSYNC


def _alarm(slow: Sequence[tuple[MemberHealth, DiskMetrics]], *, shared: bool) -> Finding:
    """Return a single finding for all these members. Enter on it diagnoses the slowest."""
    row, metrics = max(slow, key=lambda one: max(one[1].fsync.tail, one[1].commit.tail))
    alert = choose_alert(metrics)
    scale = SCALES[alert is Alert.COMMIT]
    name, worst = row.member.label, text.milliseconds(scale.of(metrics))
    disk = has_slow_disk(row, metrics)
    why = "Its process responds quickly" if disk else "The cause is the disk, or too little CPU"
    window = f"Measured over the last {text.age(metrics.window or 0)}. {why}."
    if len(slow) == 1:
        symptom = "slow disk" if disk else "slow fsyncs"
        sentence = f"{name}: {symptom}, {scale.name} p99 {worst} ms."
        evidence = f"{_measured(slow[0][1])}. {window} Do not back up from this member."
        step = advise_diagnosis(name, "Do not remove it: it still votes.")
    else:
        names = text.listed([one.member.label for one, _ in slow])
        symptom = "Slow disks" if disk else "Slow fsyncs"
        sentence = f"{symptom} (up to {worst} ms): {names}."
        each = "; ".join(f"{one.member.label}: {_measured(metrics)}" for one, metrics in slow)
        storage_hint = " Check the storage that they share." if shared else ""
        evidence = f"{each}. {window}{storage_hint}"
        step = advise_diagnosis(name, f"{pick('It', name)} is the slowest. Do not remove members.")
    return Finding(
        Code.DISK_SLOW,
        SLOW_DISK,
        Severity.WARNING,
        sentence,
        evidence,
        step,
        name if len(slow) == 1 else "",
        member_id=row.member.id,
        effect_of=(*((member_key(row.member),) if len(slow) == 1 else ()), bottleneck_key(row.member)),
        cause=Cause.SLOW_DISK if disk else None,
        alert=alert,
    )


def _measured(metrics: DiskMetrics) -> str:
    """Return text such as "WAL fsync p99 812 ms (advised: 10), backend commit p99 40.0 ms (advised: 25)"."""
    return ", ".join(
        f"{scale.name} p99 {text.milliseconds(scale.of(metrics))} ms (advised: {scale.advice * 1000:.0f})"
        for scale in SCALES
    )


def find_lag(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report members that are far behind the leader."""
    for row in health.members:
        name = row.member.label
        if row.lag is not None and row.lag > LAG_ENTRIES:
            yield Finding(
                Code.MEMBER_LAGS,
                f"lag-{row.member.hex_id}",
                Severity.WARNING,
                f"{name} is {text.grouped(row.lag)} entries behind the leader.",
                f"Beyond {text.grouped(LAG_ENTRIES)} entries, the leader sends it the whole database.",
                "Wait until it has caught up. Do not reboot or remove any member.",
                name,
            )


def sizes(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report databases that are near their quota, or consist mostly of free pages."""
    for row in health.members:
        if row.status is None or not row.current:
            continue
        quota = row.quota
        size, used = row.status.db_size, row.status.db_in_use
        name = row.member.label
        if quota and size / quota > QUOTA_WARNING:
            critical = size / quota > QUOTA_CRITICAL
            yield Finding(
                Code.QUOTA_CRITICAL if critical else Code.QUOTA_LOW,
                f"quota-{row.member.hex_id}",
                Severity.CRITICAL if critical else Severity.WARNING,
                f"{name}: database at {size / quota:.0%} of its quota "
                f"({text.size(size)} of {text.size(quota)}).",
                f"{text.size(used)} of it is in use. At the quota, etcd rejects writes (alarm NOSPACE).",
                f"{ReadKey.SPACE} shows what fills it. Free unused pages: "
                f"{WriteKey.DEFRAGMENTATION.shown(view.read_only)}",
                name,
                effect_of=("alarm-nospace",),
                alert=Alert.QUOTA,
            )
        elif used > FRAGMENTED_BYTES and used < size * FRAGMENTED_SHARE:
            step = "Defragment at a quiet time, as it blocks the member"
            if view.api.value and view.api.value.defragments:
                step = "The operator should defragment it within minutes. If not"
            yield Finding(
                Code.FRAGMENTED,
                f"fragmented-{row.member.hex_id}",
                Severity.ADVICE,
                f"{name}: {text.size(size - used)} of the {text.size(size)} database is free pages.",
                "Compaction freed them, but the file does not shrink by itself.",
                f"{step}: {WriteKey.DEFRAGMENTATION.shown(view.read_only)}",
                name,
                alert=Alert.FRAGMENTATION,
            )


def grows(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report growth that will soon reach the quota, long before the size itself triggers a warning."""
    sized = [(row.status.db_size, row) for row in health.members if row.status and row.current]
    if not sized:
        return
    largest, row = max(sized, key=lambda entry: entry[0])
    if not (quota := row.quota) or largest >= quota:
        return
    known = growth(view, largest, quota)
    rate = _measure_rush(view, row, largest)
    if rate * RUSH > quota - largest:
        time_left = text.age((quota - largest) / rate)
        pace = f"{text.size(rate * 3600)} an hour and will hit its quota in {time_left}"
        source = "its size over the last few hours"
    elif known.days_left is not None and known.days_left < SOON and largest / quota <= QUOTA_WARNING:
        pace = f"{text.size(known.per_day)} a day and will hit its quota in {known.days_left:.0f} d"
        source = "the sizes of recent backups"
    else:
        return
    yield Finding(
        Code.DATABASE_GROWS,
        "growth",
        Severity.WARNING,
        f"The database is growing {pace}.",
        f"{text.size(largest)} of {text.size(quota)} used. The forecast is based on {source}.",
        f"{ReadKey.SPACE} shows what fills it. At the quota, etcd rejects writes.",
        effect_of=("alarm-nospace", f"quota-{row.member.hex_id}"),
        alert=Alert.GROWTH,
    )


def _measure_rush(view: ClusterView, row: MemberHealth, size: int) -> float:
    """Return the growth over the last few hours, in bytes per second.

    Return 0 if a single step accounts for nearly all of it, because one import is not a trend.
    """
    saved = row.endpoint.size_history if row.endpoint else ()
    points = [*((at, was) for at, was in saved if 0 < view.now - at <= RUSH), (view.now, size)]
    grown = growing(points)
    largest = max((after - before for (_, before), (_, after) in pairwise(points)), default=0)
    is_trend = grown.seconds >= RUSH_SEEN and largest < 0.9 * grown.rate * grown.seconds
    return grown.rate if is_trend else 0.0


RULES: tuple[Rule, ...] = (slow_reads, slow_disks, find_lag, sizes, grows)
