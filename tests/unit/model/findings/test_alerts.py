"""Findings that match OpenShift's alerts: each needs enough samples, and is merged into its cause."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from etcdtui.model.cluster.health import HealthLevel, assess_cluster_health
from etcdtui.model.cluster.measurements.latency import LatencySeries
from etcdtui.model.cluster.measurements.prometheus_data import FiringAlert, PrometheusData
from etcdtui.model.cluster.member_state import is_latency_slow
from etcdtui.model.cluster.view import ClusterView, EndpointView
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.findings.alerts import Alert
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.model.findings.headline import choose_status_label
from etcdtui.model.membership.members import DiskMetrics, MethodCalls, PeerRoundTrip, Timing
from etcdtui.model.sources.readings import Reading
from etcdtui.monitoring.readiness import has_enough_metrics
from tests.views import MIB, NOW, endpoint, flushing, gone, leaderless, status, with_endpoints

LATE = LatencySeries((0.2,) * 6)
SLOW_PEER = (PeerRoundTrip(0xA3, 0.4, Timing(10, 0.3, 0.4)),)


def measure(number: int, window: float | None = 30.0, **figures: Any) -> EndpointView:
    return endpoint(number, metrics=Reading(DiskMetrics(window=window, **figures), NOW))


def build_view(*first: EndpointView) -> ClusterView:
    return with_endpoints(*first, *(endpoint(number) for number in range(len(first) + 1, 4)))


def list_alerts(*first: EndpointView) -> list[Finding]:
    view = build_view(*first)
    return [finding for finding in collect_findings(view, assess_cluster_health(view)) if finding.alert]


def grow(*sizes: int) -> EndpointView:
    """Return an endpoint whose database had these sizes in MiB, ten minutes apart and ending now."""
    history = tuple((NOW - 600.0 * ago, size * MIB) for ago, size in enumerate(reversed(sizes)))[::-1]
    now = status(1, db_size=sizes[-1] * MIB, db_in_use=sizes[-1] * MIB)
    return endpoint(1, status=Reading(now, NOW), size_history=history[:-1])


@pytest.mark.parametrize(
    ("first", "alert"),
    [
        (gone(1), Alert.MEMBERS_DOWN),
        (leaderless(1), Alert.NO_LEADER),
        (flushing(1, 0.15), Alert.FSYNC),
        (measure(1, commit_p99=0.9, commit=Timing(40, 0.01, 0.9)), Alert.COMMIT),
        (measure(1, peers=SLOW_PEER), Alert.PEERS_SLOW),
        (measure(1, reads=Timing(3000, 0.01, 4.0)), Alert.READS_SLOW),
        (measure(1, writes=Timing(30, 6.0, 7.0)), Alert.WRITES_SLOW),
        (measure(1, calls=(MethodCalls("Txn", 900, 100),)), Alert.REQUESTS_FAIL),
        (measure(1, failed_proposals=200), Alert.PROPOSALS_FAIL),
        (endpoint(1, status=Reading(status(1, db_size=7000 * MIB), NOW)), Alert.QUOTA),
        (
            endpoint(1, status=Reading(status(1, db_size=900 * MIB, db_in_use=200 * MIB), NOW)),
            Alert.FRAGMENTATION,
        ),
        (grow(1000, 1400, 1800), Alert.GROWTH),
    ],
)
def test_condition_of_an_alert_is_one_finding_of_two_lines(first: EndpointView, alert: Alert) -> None:
    (finding,) = list_alerts(first)
    assert finding.alert is alert
    assert len(finding.summary) <= 74 and len(finding.next_step) <= 72


@pytest.mark.parametrize(
    "first",
    [
        measure(1, calls=(MethodCalls("Watch", 150, 150),)),
        grow(2000, 2300, 2301),
        measure(1, fsync_p99=2.0, fsync=Timing(100, 0.004, 0.03)),
        measure(1, fsync_p99=0.3, fsync=Timing(3, 0.2, 0.2)),
        measure(1, None, fsync_p99=2.0, fsync=Timing(100, 1.0, 2.0)),
        measure(1, peers=(PeerRoundTrip(0xA3, 3.0, Timing(2, 2.0, 0.0)),)),
        measure(1, reads=Timing(60, 0.002, 7.0)),
        measure(1, calls=(MethodCalls("Range", 70, 20),), failed_proposals=20),
        grow(1000, 1000, 1800),
        grow(1000, 1010, 1020),
    ],
)
def test_single_stall_or_few_samples_are_no_finding(first: EndpointView) -> None:
    assert list_alerts(first) == []


def fire(name: str, *first: EndpointView) -> tuple[Finding, ...]:
    alerts = Reading((FiringAlert(NOW - 600, name, "critical"),), NOW)
    view = replace(build_view(*first), prometheus=PrometheusData(alerts))
    return collect_findings(view, assess_cluster_health(view))


@pytest.mark.parametrize(
    ("name", "first"),
    [
        (Alert.FSYNC.value, flushing(1, 0.15)),
        ("etcdGRPCRequestsSlow", measure(1, writes=Timing(30, 6.0, 7.0))),
    ],
)
def test_firing_alert_is_evidence_of_its_finding(name: str, first: EndpointView) -> None:
    findings = fire(name, first)
    assert [name in one.evidence for one in findings if one.alert] == [True]
    assert FindingCode.ALERT_FIRING not in [one.code for one in findings]


@pytest.mark.parametrize(
    ("name", "topic"),
    [(Alert.FSYNC.value,) * 2, ("etcdBackendQuotaLowSpace",) * 2, ("etcdOwn\x1b[31m", "alerts")],
)
def test_firing_alert_without_a_finding_is_a_warning_that_names_its_help(name: str, topic: str) -> None:
    (finding,) = (one for one in fire(name) if one.code is FindingCode.ALERT_FIRING)
    assert finding.severity is Severity.WARNING and "\x1b" not in finding.summary
    assert finding.next_step.endswith(f"help {topic}")


def test_lost_quorum_names_the_alerts_of_its_effects() -> None:
    quorum, *_ = list_alerts(leaderless(1), gone(2), gone(3))
    assert quorum.alert is Alert.INSUFFICIENT_MEMBERS and Alert.NO_LEADER in quorum.evidence


@pytest.mark.parametrize(
    ("first", "code", "cause"),
    [
        (flushing(1, 0.15), FindingCode.DISK_SLOW, Cause.SLOW_DISK),
        (flushing(1, 0.8, median=0.002), FindingCode.DISK_SLOW, None),
        (flushing(1, 0.8, diskless=LatencySeries()), FindingCode.DISK_SLOW, None),
        (flushing(1, 0.8, diskless=LATE, serializable=LATE), FindingCode.MEMBER_SLOW, None),
    ],
)
def test_disk_is_blamed_only_if_the_process_is_prompt(
    first: EndpointView, code: FindingCode, cause: Cause | None
) -> None:
    assert [(finding.code, finding.cause) for finding in list_alerts(first)] == [(code, cause)]


def test_round_trips_to_a_slow_member_are_its_effect() -> None:
    assert list_alerts(measure(1, peers=SLOW_PEER), endpoint(2), endpoint(3, serializable=LATE)) == []


def elect(number: int, changes: int, *history: tuple[float, int], age: float = 9e6) -> EndpointView:
    return replace(
        measure(number, leader_changes=changes, started=int(NOW - age)), leader_change_history=history
    )


def test_six_leader_changes_since_an_earlier_run_are_a_warning_with_number_and_time() -> None:
    view = build_view(*(elect(n, 46, (NOW - 400, 40), (NOW - 50, 40)) for n in (1, 2, 3)))
    findings = collect_findings(view, assess_cluster_health(view))
    (finding,) = (one for one in findings if one.alert is Alert.LEADER_CHANGES)
    assert finding.summary.startswith("6 ") and "50 s" in finding.summary
    assert choose_status_label(assess_cluster_health(view), findings)[1] is HealthLevel.DEGRADED


@pytest.mark.parametrize(("changes", "age", "found"), [(7, 90, True), (6, 90, False), (46, 9e6, False)])
def test_leader_changes_count_from_the_start_of_a_young_process(
    changes: int, age: float, found: bool
) -> None:
    assert bool(list_alerts(*(elect(n, changes, age=age) for n in (1, 2, 3)))) is found


def test_leader_changes_of_one_member_are_not_the_clusters() -> None:
    assert list_alerts(elect(1, 20, age=90)) == []


def test_member_stays_slow_for_as_many_quick_reads_as_were_slow_and_at_most_ten() -> None:
    for slow, quick in ((3, 3), (6, 6), (60, 10)):
        assert is_latency_slow(LatencySeries((0.2,) * slow + (0.001,) * (quick - 1)))
        assert not is_latency_slow(LatencySeries((0.2,) * slow + (0.001,) * quick))


def test_state_does_not_flap_when_every_other_read_is_quick() -> None:
    seen = (4, 7, 218, 27, 227, 30, 236, 41, 246, 53, 250, 58, 271, 78, 281, 118, 308, 7, 172, 4, 200, 10, 22)
    states = [
        is_latency_slow(LatencySeries(tuple(ms / 1000 for ms in seen[:end]))) for end in range(len(seen) + 1)
    ]
    assert states == [False] * 7 + [True] * 17


@pytest.mark.parametrize(
    ("window", "median", "done"), [(None, 0.002, False), (1, 0.002, True), (1, 0.2, False), (5, 0.2, True)]
)
def test_status_measures_longer_only_if_flushes_look_slow(
    window: float | None, median: float, done: bool
) -> None:
    assert has_enough_metrics(build_view(measure(1, window, fsync=Timing(4, median, median)))) is done
