"""Rules about the traffic between members and clients: elections, round trips, and slow or failed requests.

All of these are symptoms. Each finding lists the possible causes, and is merged into any finding that
explains it.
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
from etcdtui.model.hints import advise_diagnosis, name_diagnosis, name_key, pick
from etcdtui.model.members import DiskMetrics, Timing

ELECTIONS = "elections"  # the key of the finding about leader changes
# The thresholds of OpenShift's alerts. The alerts wait for minutes; here, a minimum number of samples rules
# out a single stall.
CHANGES_ALERT, CHANGES_WITHIN = 5, 600.0
PROBES = 6
FAILED_SHARE, CALLS_PER_SECOND, PROPOSALS_PER_SECOND, FAILURES = 0.1, 2.0, 5.0, 50
# A stream that its client closes, as happens in a rollout, may be counted as failed.
STREAMS = ("Watch", "LeaseKeepAlive")


def find_elections(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report frequent leader changes if a majority has seen them.

    One member's count is not enough, because a member that loses its connection counts extra changes.
    """
    counted = sorted((_count_changes(view, row) for row in health.members), reverse=True)
    changes, seconds = counted[len(counted) // 2] if counted else (0, 0.0)
    if changes > CHANGES_ALERT:
        yield Finding(
            Code.LEADER_CHANGES,
            ELECTIONS,
            Severity.WARNING,
            f"{changes} leader changes within the last {text.age(seconds)}.",
            "Writes are delayed during each election. Unless leadership was moved on purpose, the leader's "
            "heartbeats arrived late because of a slow disk, too little CPU, or the network.",
            _advise_profile(),
            effect_of=("quorum",),
            alert=Alert.LEADER_CHANGES,
        )


def _count_changes(view: ClusterView, row: MemberHealth) -> tuple[int, float]:
    """Return how many leader changes the member has seen recently, and over how many seconds."""
    metrics = row.endpoint.metrics.current(view.now, FRESH_METRICS) if row.endpoint else None
    if row.endpoint is None or metrics is None or metrics.leader_changes is None:
        return 0, 0.0
    points = list(row.endpoint.change_history)
    if metrics.started:
        facts = row.host.facts.value if row.host else None
        offset = (facts.clock_offset if facts else None) or 0.0
        # its first leader does not count as a change
        points.append((metrics.started - offset, 1))
    recent = [(count, view.now - at) for at, count in points if 0 <= view.now - at <= CHANGES_WITHIN]
    count, seconds = min(recent, default=(metrics.leader_changes, 0.0))
    return metrics.leader_changes - count, seconds


def find_slow_peers(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report all slow round trips between members in one finding.

    etcd itself answers the probe, so a busy peer looks the same as a slow network.
    """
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
        f"Medians: {each}. The limit is {RTT_ALERT * 1000:.0f} ms. "
        "The cause is the network, or too little CPU at either end.",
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
    """Report slow client reads and writes, as timed by etcd."""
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
                f"{row.member.label}: slow client {kind}, p99 {timing.tail:.1f} s.",
                f"Measured over {text.grouped(timing.count)} {kind}; the limit is {limit:.0f} s. "
                "The cause is a slow disk, too little CPU, the network, or large requests.",
                advise_diagnosis(row.member.label),
                row.member.label,
                member_id=row.member.id,
                effect_of=_list_causes(health),
                alert=alert,
            )


def _exceeds(timing: Timing, limit: float) -> bool:
    """Return whether the requests are slower than ``threshold``.

    With few requests the median is used, because those that waited for a single election would dominate the
    p99.
    """
    return (timing.count >= 500 and timing.tail > limit) or (timing.count >= 20 and timing.median > limit)


def find_failures(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report failing requests and failing proposals, each for the member that has the most."""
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
            f"{row.member.label}: {calls.failed / calls.count:.0%} of {method} requests are failing.",
            f"{text.grouped(calls.failed)} of {text.grouped(calls.count)} in the last {text.age(window)}.",
            f"Read the errors in its log ({name_key('press l on the member', ':logs')}).",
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
            "These writes were not committed. The cause is a missing leader, a slow disk, too little CPU, "
            "or the network.",
            _advise_profile(),
            row.member.label,
            effect_of=(*_list_causes(health), "requests-fail"),
            alert=Alert.PROPOSALS_FAIL,
        )


def _list_measured(view: ClusterView, health: ClusterHealth) -> list[tuple[MemberHealth, DiskMetrics]]:
    """Return the voting members with their recent metrics.

    Members that are not voting have a finding of their own, and a learner rejects requests.
    """
    return [(row, now) for row in health.members if row.votes and (now := get_metrics(view, row))]


def _list_causes(health: ClusterHealth) -> tuple[str, ...]:
    members = [key(row.member) for key in (bottleneck_key, slow_key) for row in health.members]
    return ("quorum", SLOW_DISK, *members, ELECTIONS)


RULES: tuple[Rule, ...] = (find_elections, find_slow_peers, find_slow_requests, find_failures)


def _advise_profile() -> str:
    return pick(
        "Press Enter on a member to measure disks, CPUs, network and clients.",
        f"Measure disks, CPUs, network and clients: {name_diagnosis('a member')}",
    )
