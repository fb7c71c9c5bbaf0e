"""Rules about what passes between members and clients: elections, round trips, slow and failed requests.

All are symptoms. They name the causes that remain, and yield to a finding that explains them.
"""

from __future__ import annotations

from collections.abc import Iterator

from etcdtui import text
from etcdtui.model.cluster.health import ClusterHealth, MemberHealth
from etcdtui.model.cluster.measurements.latency import RTT_ALERT
from etcdtui.model.cluster.measurements.slowness import READS_ALERT, WRITES_ALERT, get_metrics
from etcdtui.model.cluster.view import FRESH_METRICS, ClusterView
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
from etcdtui.model.hints import advise_diagnosis, name_diagnosis, name_key
from etcdtui.model.members import DiskMetrics, Timing

ELECTIONS = "elections"  # key of the finding
# Limits of OpenShift's alerts. Those wait for minutes; here a number of samples rules out a single stall.
CHANGES_ALERT, CHANGES_WITHIN = 5, 600.0
PROBES = 6
FAILED_SHARE, CALLS_PER_SECOND, PROPOSALS_PER_SECOND, FAILURES = 0.1, 2.0, 5.0, 50
STREAMS = ("Watch", "LeaseKeepAlive")  # one that its client closes may count as failed, as in a rollout


def find_elections(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Leader changes that a majority has seen: a member that loses its connection counts some of its own."""
    counted = sorted((_count_changes(view, row) for row in health.members), reverse=True)
    changes, seconds = counted[len(counted) // 2] if counted else (0, 0.0)
    if changes > CHANGES_ALERT:
        yield Finding(
            Code.LEADER_CHANGES,
            ELECTIONS,
            Severity.WARNING,
            f"{changes} leader changes within the last {text.age(seconds)}.",
            "Writes wait during each election. Unless leadership was moved on purpose, the leader's "
            "heartbeats came late: a slow disk, too little CPU, or the network.",
            _advise_profile(),
            effect_of=("quorum",),
            alert=Alert.LEADER_CHANGES,
        )


def _count_changes(view: ClusterView, row: MemberHealth) -> tuple[int, float]:
    """The changes that it is known to have seen in the last minutes, and within how many seconds."""
    metrics = row.endpoint.metrics.current(view.now, FRESH_METRICS) if row.endpoint else None
    if row.endpoint is None or metrics is None or metrics.leader_changes is None:
        return 0, 0.0
    points = list(row.endpoint.change_history)
    if metrics.started:
        facts = row.host.facts.value if row.host else None
        offset = (facts.clock_offset if facts else None) or 0.0
        points.append((metrics.started - offset, 1))  # its first leader is no change
    recent = [(count, view.now - at) for at, count in points if 0 <= view.now - at <= CHANGES_WITHIN]
    count, seconds = min(recent, default=(metrics.leader_changes, 0.0))
    return metrics.leader_changes - count, seconds


def find_slow_peers(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """One finding for all pairs. The probe is answered by etcd, so a busy peer looks like a slow network."""
    slow = [
        (peer.timing.median, row, other)
        for row, metrics in _list_measured(view, health)
        for peer in metrics.peers
        if peer.timing.count >= PROBES and peer.timing.median > RTT_ALERT
        if (other := health.member(peer.member_id)) is not None
    ]
    if not slow:
        return
    worst, row, other = max(slow, key=lambda pair: pair[0])
    each = ", ".join(f"{a.member.label} to {b.member.label} {text.milliseconds(t)} ms" for t, a, b in slow)
    yield Finding(
        Code.NETWORK_SLOW,
        "rtt",
        Severity.WARNING,
        f"{row.member.label} to {other.member.label}: a round trip takes {text.milliseconds(worst)} ms.",
        f"Medians: {each}. The limit is {RTT_ALERT * 1000:.0f} ms. The cause is the network, or too little "
        "CPU at either end.",
        advise_diagnosis(row.member.label),
        row.member.label,
        member_id=row.member.id,
        effect_of=(
            *(key(one.member) for one in (other, row) for key in (member_key, bottleneck_key, slow_key)),
            ELECTIONS,
        ),
        alert=Alert.PEERS_SLOW,
    )


def find_slow_requests(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Reads and writes of all clients, as etcd times them."""
    measured = _list_measured(view, health)
    for kind, limit, alert, timings in (
        ("reads", READS_ALERT, Alert.READS_SLOW, [(row, now.reads) for row, now in measured]),
        ("writes", WRITES_ALERT, Alert.WRITES_SLOW, [(row, now.writes) for row, now in measured]),
    ):
        slow = [(row, timing) for row, timing in timings if _exceeds(timing, limit)]
        if slow:
            row, timing = max(slow, key=lambda one: one[1].tail)
            yield Finding(
                Code.REQUESTS_SLOW,
                f"requests-{kind}",
                Severity.WARNING,
                f"{row.member.label}: slow {kind} of clients, p99 {timing.tail:.1f} s.",
                f"Of {text.grouped(timing.count)} {kind}; the limit is {limit:.0f} s. The cause is a slow "
                "disk, too little CPU, the network, or large requests.",
                advise_diagnosis(row.member.label),
                row.member.label,
                member_id=row.member.id,
                effect_of=_list_causes(health),
                alert=alert,
            )


def _exceeds(timing: Timing, limit: float) -> bool:
    """Among few requests, those that waited for one election would decide the p99."""
    return (timing.count >= 500 and timing.tail > limit) or (timing.count >= 20 and timing.median > limit)


def find_failures(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Requests and proposals that fail, each for the member with the most."""
    measured = [(row, now, now.window) for row, now in _list_measured(view, health) if now.window]
    failing = [
        (row, calls, window)
        for row, now, window in measured
        for calls in now.calls
        if calls.method not in STREAMS
        and calls.failed >= max(FAILURES, calls.count * FAILED_SHARE)
        and calls.count / window > CALLS_PER_SECOND
    ]
    if failing:
        row, calls, window = max(failing, key=lambda one: one[1].failed)
        method = text.clean(calls.method, 24)
        yield Finding(
            Code.REQUESTS_FAIL,
            "requests-fail",
            Severity.WARNING,
            f"{row.member.label}: {calls.failed / calls.count:.0%} of the {method} requests fail.",
            f"{text.grouped(calls.failed)} of {text.grouped(calls.count)} in the last {text.age(window)}.",
            f"Read the errors in its log: {name_key('l on the member', ':logs')}.",
            row.member.label,
            effect_of=("alarm-nospace", "alarm-corrupt", *_list_causes(health)),
            alert=Alert.REQUESTS_FAIL,
        )
    dropping = [
        (row, now.failed_proposals, window)
        for row, now, window in measured
        if now.failed_proposals >= max(FAILURES, window * PROPOSALS_PER_SECOND)
    ]
    if dropping:
        row, failed, window = max(dropping, key=lambda one: one[1])
        yield Finding(
            Code.PROPOSALS_FAIL,
            "proposals-fail",
            Severity.WARNING,
            f"{row.member.label}: {text.grouped(failed)} proposals failed in the last {text.age(window)}.",
            "These writes were not committed: no leader, a slow disk, too little CPU, or the network.",
            _advise_profile(),
            row.member.label,
            effect_of=(*_list_causes(health), "requests-fail"),
            alert=Alert.PROPOSALS_FAIL,
        )


def _list_measured(view: ClusterView, health: ClusterHealth) -> list[tuple[MemberHealth, DiskMetrics]]:
    """Without members that do not vote: they have their own finding, and a learner refuses requests."""
    return [(row, now) for row in health.members if row.votes and (now := get_metrics(view, row))]


def _list_causes(health: ClusterHealth) -> tuple[str, ...]:
    members = [key(row.member) for key in (bottleneck_key, slow_key) for row in health.members]
    return ("quorum", SLOW_DISK, *members, ELECTIONS)


RULES: tuple[Rule, ...] = (find_elections, find_slow_peers, find_slow_requests, find_failures)


def _advise_profile() -> str:
    return f"{name_diagnosis('a member')} measures disks, CPUs, the network and the clients."
