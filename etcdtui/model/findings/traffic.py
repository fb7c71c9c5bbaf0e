"""Rules about the traffic between members and clients: elections, round trips, and failed requests.

All of these are symptoms. Each finding lists the possible causes, and is merged into any finding that
explains it.
"""

from collections.abc import Iterator

from etcdtui import text
from etcdtui.advice_text import Advice
from etcdtui.guidance.hints import HintStyle, cite_hint
from etcdtui.guidance.next_step import NextStep, NextStepKind, make_manual_step
from etcdtui.model.cluster.alerts import Alert
from etcdtui.model.cluster.health import ClusterHealth, MemberHealth
from etcdtui.model.cluster.measurements.latency import RTT_ALERT_SECONDS
from etcdtui.model.cluster.measurements.slowness import (
    get_recent_metrics,
)
from etcdtui.model.cluster.view import METRICS_MAX_AGE_SECONDS, ClusterView
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import (
    Finding,
    Rule,
    Severity,
    make_failed_member_key,
    make_slow_member_key,
)
from etcdtui.model.membership.members import DiskMetrics
from etcdtui.model.sources.evidence_rows import EvidenceRow, make_latency_row, make_rows

ELECTIONS_KEY = "elections"  # the key of the finding about leader changes
# The thresholds of OpenShift's alerts. The alerts wait for minutes; here, a minimum number of samples rules
# out a single stall.
MAX_LEADER_CHANGES, LEADER_CHANGE_WINDOW_SECONDS = 5, 600.0
MIN_PEER_PROBES = 6
FAILED_REQUEST_FRACTION, MIN_CALLS_PER_SECOND, FAILED_PROPOSALS_PER_SECOND, MIN_FAILURES = 0.1, 2.0, 5.0, 50
# A stream that its client closes, as happens in a rollout, may be counted as failed.
STREAMING_METHODS = ("Watch", "LeaseKeepAlive")


def check_leader_changes(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report frequent leader changes if a majority has seen them.

    One member's count is not enough, because a member that loses its connection counts extra changes.
    """
    counts = sorted((_count_leader_changes(view, row) for row in health.members), reverse=True)
    if not counts:
        return
    # With the highest count first, a majority has seen at least as many changes as the middle member.
    changes, seconds = counts[len(counts) // 2]
    if changes > MAX_LEADER_CHANGES:
        yield Finding(
            FindingCode.LEADER_CHANGES,
            ELECTIONS_KEY,
            Severity.WARNING,
            f"{changes} leader changes within the last {text.format_duration(seconds)}.",
            (
                EvidenceRow("Elections", str(changes), str(MAX_LEADER_CHANGES), is_over_limit=True),
                EvidenceRow("Effect", "Writes are delayed during each election."),
                EvidenceRow(
                    "Usual causes", "a slow disk, too little CPU, the network, or leadership transfers"
                ),
            ),
            make_manual_step(_advise_profiling(view.hints)),
            effect_of=("quorum",),
            alert=Alert.LEADER_CHANGES,
        )


def _count_leader_changes(view: ClusterView, row: MemberHealth) -> tuple[int, float]:
    """Return how many leader changes the member has seen recently, and over how many seconds."""
    metrics = row.endpoint.metrics.get_if_fresh(view.now, METRICS_MAX_AGE_SECONDS) if row.endpoint else None
    if row.endpoint is None or metrics is None or metrics.leader_changes is None:
        return 0, 0.0
    readings = list(row.endpoint.leader_change_history)  # (time, value of etcd's counter)
    if metrics.started:
        facts = row.host.facts.value if row.host else None
        clock_offset = (facts.clock_offset if facts else None) or 0.0
        # The process starts at 1, because its first leader does not count as a change.
        readings.append((metrics.started - clock_offset, 1))
    counts_with_age = [
        (count, view.now - timestamp)
        for timestamp, count in readings
        if 0 <= view.now - timestamp <= LEADER_CHANGE_WINDOW_SECONDS
    ]
    # The lowest count in the window is the baseline.
    baseline, seconds = min(counts_with_age, default=(metrics.leader_changes, 0.0))
    return metrics.leader_changes - baseline, seconds


def check_peer_latency(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report all slow round trips between members in one finding.

    etcd itself answers the probe, so a busy peer looks the same as a slow network.
    """
    slow_links = []
    for source_row, metrics in _list_voters_with_metrics(view, health):
        for peer in metrics.peers:
            target_row = health.find_member(peer.member_id)
            is_slow = peer.timing.count >= MIN_PEER_PROBES and peer.timing.median > RTT_ALERT_SECONDS
            if is_slow and target_row is not None:
                slow_links.append((peer.timing.median, source_row, target_row))
    if not slow_links:
        return
    worst_seconds, row, peer_row = max(slow_links, key=lambda link: link[0])
    links = (
        f"{source.member.label} to {target.member.label} {text.format_milliseconds(seconds)} ms"
        for seconds, source, target in slow_links
    )
    # Any problem at either end of the slowest link would explain it.
    cause_keys = [
        make_key(end.member)
        for end in (peer_row, row)
        for make_key in (make_failed_member_key, make_slow_member_key)
    ]
    yield Finding(
        FindingCode.NETWORK_SLOW,
        "rtt",
        Severity.WARNING,
        f"{row.member.label} to {peer_row.member.label}: "
        f"a round trip takes {text.format_milliseconds(worst_seconds)} ms.",
        (
            make_latency_row("Round trip", worst_seconds, RTT_ALERT_SECONDS),
            *make_rows("Medians", *links),
            EvidenceRow("Usual causes", "the network, or too little CPU at either end"),
        ),
        NextStep(NextStepKind.DIAGNOSE, view.hints.advise_diagnosis(row.member.label)),
        row.member.label,
        member_id=row.member.id,
        effect_of=(*cause_keys, ELECTIONS_KEY),
        alert=Alert.PEERS_SLOW,
    )


def check_failed_requests(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report failing requests and failing proposals, each for the member that has the most."""
    measured = [
        (row, metrics, metrics.window)
        for row, metrics in _list_voters_with_metrics(view, health)
        if metrics.window
    ]
    failing = [
        (row, calls, window)
        for row, metrics, window in measured
        for calls in metrics.calls
        if calls.method not in STREAMING_METHODS
        and calls.failed >= max(MIN_FAILURES, calls.count * FAILED_REQUEST_FRACTION)
        and calls.count / window > MIN_CALLS_PER_SECOND
    ]
    if failing:
        row, calls, window = max(failing, key=lambda entry: entry[1].failed)
        method = text.sanitize(calls.method, 24)
        yield Finding(
            FindingCode.REQUESTS_FAIL,
            "requests-fail",
            Severity.WARNING,
            f"{row.member.label}: {calls.failed / calls.count:.0%} of {method} requests are failing.",
            (
                EvidenceRow(
                    "Failing",
                    f"{calls.failed / calls.count:.0%}",
                    f"{FAILED_REQUEST_FRACTION:.0%}",
                    is_over_limit=True,
                ),
                EvidenceRow(
                    "Requests",
                    f"{text.format_number(calls.failed)} of {text.format_number(calls.count)} "
                    f"in the last {text.format_duration(window)}",
                ),
            ),
            make_manual_step(
                cite_hint(
                    "Read the errors in its log", view.hints.format_key_hint("press l on the member", "logs")
                )
            ),
            row.member.label,
            effect_of=("alarm-nospace", "alarm-corrupt", *_list_cause_keys(health)),
            alert=Alert.REQUESTS_FAIL,
        )
    failing_proposals = [
        (row, metrics.failed_proposals, window)
        for row, metrics, window in measured
        if metrics.failed_proposals >= max(MIN_FAILURES, window * FAILED_PROPOSALS_PER_SECOND)
    ]
    if failing_proposals:
        row, failed, window = max(failing_proposals, key=lambda entry: entry[1])
        yield Finding(
            FindingCode.PROPOSALS_FAIL,
            "proposals-fail",
            Severity.WARNING,
            f"{row.member.label}: {text.format_number(failed)} proposals failed in the last "
            f"{text.format_duration(window)}.",
            (
                EvidenceRow("Effect", "These writes were not committed."),
                EvidenceRow("Usual causes", "a missing leader, a slow disk, too little CPU, or the network"),
            ),
            make_manual_step(_advise_profiling(view.hints)),
            row.member.label,
            effect_of=(*_list_cause_keys(health), "requests-fail"),
            alert=Alert.PROPOSALS_FAIL,
        )


def _list_voters_with_metrics(
    view: ClusterView, health: ClusterHealth
) -> list[tuple[MemberHealth, DiskMetrics]]:
    """Return the voting members with their recent metrics.

    Members that are not voting have a finding of their own, and a learner rejects requests.
    """
    voters = [(row, get_recent_metrics(view, row)) for row in health.members if row.is_voting]
    return [(row, metrics) for row, metrics in voters if metrics is not None]


def _list_cause_keys(health: ClusterHealth) -> tuple[str, ...]:
    """Return the keys of the findings that would explain failed requests."""
    return ("quorum", *(make_slow_member_key(row.member) for row in health.members), ELECTIONS_KEY)


RULES: tuple[Rule, ...] = (check_leader_changes, check_peer_latency, check_failed_requests)


def _advise_profiling(hints: HintStyle) -> str:
    return hints.choose_wording(
        "Press Enter on a member to measure disks, CPUs, network and clients.",
        Advice("Measure disks, CPUs, network and clients:", hints.format_diagnosis_hint("a member")),
    )
