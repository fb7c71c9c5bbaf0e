"""Rules about performance and size: slow members, disks, lag, quota, fragmentation."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

from etcdtui import text
from etcdtui.model.advice.database_growth import growth
from etcdtui.model.cluster.health import ClusterHealth, MemberHealth, MemberState, is_slow
from etcdtui.model.cluster.latency import (
    COMMIT_ADVICE,
    COMMIT_ALERT,
    DISK_USERS,
    FSYNC_ADVICE,
    FSYNC_ALERT,
)
from etcdtui.model.cluster.view import FRESH_METRICS, ClusterView
from etcdtui.model.findings.codes import Code
from etcdtui.model.findings.finding import Finding, Rule, Severity
from etcdtui.model.members import DiskMetrics
from etcdtui.model.write_keys import WriteKey

RTT_ALERT = 0.15  # seconds, p99; limit of the alert etcdMemberCommunicationSlow
QUOTA_WARNING, QUOTA_CRITICAL = 0.75, 0.85  # limits of OpenShift's alert etcdDatabaseQuotaLowSpace
# limits of the alert etcdDatabaseHighFragmentationRatio
FRAGMENTED_SHARE, FRAGMENTED_BYTES = 0.5, 104_857_600
SOON = 14  # days until the quota is reached below which growth is a warning
SLOW_DISK = "slow-disk"  # key of the finding about all slow disks
LAG_ENTRIES = 5000  # a follower that is further behind gets a complete snapshot (catch-up entries)


def slow_reads(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Slow members, and a quorum that confirms reads slowly."""
    for row in health.members:
        if row.endpoint is None:
            continue
        name = row.member.label
        if row.state is MemberState.SLOW:
            median = text.milliseconds(row.endpoint.serializable.percentile(0.5))
            yield Finding(
                Code.MEMBER_SLOW,
                f"slow-{row.member.hex_id}",
                Severity.WARNING,
                f"{name} is slow: a local read takes {median} ms.",
                "Median; a few ms are normal.",
                f"enter: diagnose {name}. Do not remove it, it votes.",
                name,
                member_id=row.member.id,
                effect_of=(SLOW_DISK,) if (now := _now(view, row)) and _alarms(now) else (),
            )
        elif row.well and is_slow(row.endpoint.linearizable) and row.role != "leader":
            leader = health.leader.member.label if health.leader else "the leader"
            median = text.milliseconds(row.endpoint.linearizable.percentile(0.5))
            yield Finding(
                Code.QUORUM_SLOW,
                f"quorum-slow-{row.member.hex_id}",
                Severity.ADVICE,
                f"{name}: reads through the quorum take {median} ms.",
                "Its local reads are fast.",
                f"Check {leader} and the network between the members.",
                name,
                effect_of=(f"slow-{health.leader.member.hex_id}",) if health.leader else (),
            )


@dataclass(frozen=True, slots=True)
class _Scale:
    """A disk metric with its two limits in seconds."""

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
    """Slow disks, by etcd's alert limits and, for the others, by its recommendation."""
    measured = [(row, now) for row in health.members if (now := _now(view, row)) and now.window is not None]
    alarming = [(row, now) for row, now in measured if _alarms(now)]
    if alarming:
        yield _alarm(alarming, shared=len(alarming) == len(health.members) > 1)
    for scale in SCALES:
        above = [(row, scale.of(now) or 0) for row, now in measured if not _alarms(now)]
        advised = [(row, p99) for row, p99 in above if p99 > scale.advice]
        if advised:
            slow = text.listed([f"{row.member.label} {text.milliseconds(p99)}" for row, p99 in advised])
            worst, most = max(advised, key=lambda one: one[1])
            where = slow if len(advised) == 1 else f"{len(advised)} members, up to {text.milliseconds(most)}"
            yield Finding(
                Code.DISK_LATENCY,
                scale.key,
                Severity.ADVICE,
                f"{scale.name[0].upper()}{scale.name[1:]} p99 above {scale.advice * 1000:.0f} ms: {where}.",
                f"{slow} ms. etcd advises less than {scale.advice * 1000:.0f}; the alert is at "
                f"{scale.alert * 1000:.0f}.",
                f"Find what else writes on {worst.member.label}: {DISK_USERS}",
            )


def _alarms(metrics: DiskMetrics) -> bool:
    """Whether a disk is slower than etcd's alerts allow. Values since the process start say nothing about the
    present."""
    return metrics.window is not None and any((scale.of(metrics) or 0) > scale.alert for scale in SCALES)


def _alarm(slow: Sequence[tuple[MemberHealth, DiskMetrics]], *, shared: bool) -> Finding:
    """One finding for all these members; `enter` diagnoses the slowest. ``shared``: no disk is fast."""
    readings = [(scale.of(metrics) or 0, scale, row) for row, metrics in slow for scale in SCALES]
    p99, scale, row = max(readings, key=lambda reading: reading[0] / reading[1].alert)
    name, worst = row.member.label, text.milliseconds(p99)
    window = _window(next(metrics.window for one, metrics in slow if one is row))
    if len(slow) == 1:
        sentence = f"{name}: slow disk, {scale.name} p99 {worst} ms."
        evidence = f"{_measured(slow[0][1])}. {window} Take no backup from this member."
        step = f"enter: diagnose {name}. Do not remove it, it votes."
    else:
        names = text.listed([one.member.label for one, _ in slow])
        sentence = f"Slow disks (up to {worst} ms): {names}."
        each = "; ".join(f"{one.member.label}: {_measured(metrics)}" for one, metrics in slow)
        evidence = f"{each}. {window}{' Check the storage that they share.' if shared else ''}"
        step = f"enter: diagnose {name}, the slowest. Remove no member."
    return Finding(
        Code.DISK_SLOW,
        SLOW_DISK,
        Severity.WARNING,
        sentence,
        evidence,
        step,
        name if len(slow) == 1 else "",
        member_id=row.member.id,
    )


def _measured(metrics: DiskMetrics) -> str:
    """For example: WAL fsync p99 812 ms (advised: 10), backend commit p99 40.0 ms (advised: 25)."""
    return ", ".join(
        f"{scale.name} p99 {text.milliseconds(scale.of(metrics))} ms (advised: {scale.advice * 1000:.0f})"
        for scale in SCALES
    )


def _now(view: ClusterView, row: MemberHealth) -> DiskMetrics | None:
    """Current disk metrics of a member; None if it does not respond."""
    if row.endpoint is None or not row.current:
        return None
    return row.endpoint.metrics.current(view.now, FRESH_METRICS)


def slow_peers(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Slow network between members, and members far behind the leader."""
    for row in health.members:
        metrics = _now(view, row)
        rtt = metrics.peer_rtt_p99 if metrics and metrics.window is not None else None
        name = row.member.label
        if rtt is not None and rtt > RTT_ALERT:
            yield Finding(
                Code.NETWORK_SLOW,
                f"rtt-{row.member.hex_id}",
                Severity.WARNING,
                f"{name}: slow network, peer round trip p99 {text.milliseconds(rtt)} ms.",
                f"The alert is at {RTT_ALERT * 1000:.0f} ms.",
                "Check the network between the control plane hosts.",
                name,
            )
        if row.lag is not None and row.lag > LAG_ENTRIES:
            yield Finding(
                Code.MEMBER_LAGS,
                f"lag-{row.member.hex_id}",
                Severity.WARNING,
                f"{name} is {text.grouped(row.lag)} entries behind the leader.",
                f"Beyond {text.grouped(LAG_ENTRIES)} the leader sends it the whole database.",
                "Wait until it has caught up. Reboot or remove no member.",
                name,
            )


def sizes(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Databases near their quota, or with mostly free pages."""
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
                f"{text.size(used)} of it is in use. At the quota etcd accepts no writes (alarm NOSPACE).",
                "c on a backup shows what grew. Free unused pages: "
                f"{WriteKey.DEFRAGMENTATION.shown(view.read_only)}",
                name,
                effect_of=("alarm-nospace",),
            )
        elif used > FRAGMENTED_BYTES and used < size * FRAGMENTED_SHARE:
            step = "Defragment at a quiet time, it blocks the member"
            if view.api.value and view.api.value.defragments:
                step = "Wait: the operator defragments it within minutes. If not"
            yield Finding(
                Code.FRAGMENTED,
                f"fragmented-{row.member.hex_id}",
                Severity.ADVICE,
                f"{name}: {text.size(size - used)} of the {text.size(size)} database are free pages.",
                "Compaction freed them; the file keeps its size.",
                f"{step}: {WriteKey.DEFRAGMENTATION.shown(view.read_only)}",
                name,
            )


def grows(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Growth that reaches the quota soon, long before the size itself causes a warning."""
    sized = [(row.status.db_size, row.quota) for row in health.members if row.status and row.current]
    largest, quota = max(sized, key=lambda known: known[0], default=(0, None))
    if not quota or largest / quota > QUOTA_WARNING:
        return
    known = growth(view, largest, quota)
    if known.days_left is not None and known.days_left < SOON:
        yield Finding(
            Code.DATABASE_GROWS,
            "growth",
            Severity.WARNING,
            f"The database grows {text.size(known.per_day)} a day: quota reached in {known.days_left:.0f} d.",
            f"{text.size(largest)} of {text.size(quota)}; by the sizes of the last backups.",
            "c on a backup shows what grew. At the quota etcd accepts no writes.",
        )


def _window(seconds: float | None) -> str:
    return "Since it started." if seconds is None else f"Over the last {text.age(seconds)}."


RULES: tuple[Rule, ...] = (slow_reads, slow_disks, slow_peers, sizes, grows)
