"""Findings that match OpenShift's alerts: each needs enough samples, and is merged into its cause."""

from dataclasses import replace
from typing import Any

import pytest

from etcdtui.model.assessment.headline import choose_status_label
from etcdtui.model.cluster.alerts import Alert
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.measurements.latency import LatencySeries
from etcdtui.model.cluster.measurements.prometheus_data import FiringAlert, PrometheusData
from etcdtui.model.cluster.member_state import is_latency_slow
from etcdtui.model.cluster.view import ClusterView, EndpointView
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.model.membership.members import DiskMetrics, MethodCalls, PeerRoundTrip, Timing
from etcdtui.model.sources.readings import Reading
from etcdtui.monitoring.readiness import has_enough_metrics
from tests.support.clusters.views import (
    MIB,
    NOW,
    make_down_endpoint,
    make_endpoint,
    make_fsync_endpoint,
    make_leaderless_endpoint,
    make_member_status,
    make_view_with_endpoints,
)

HIGH_LATENCY = LatencySeries((0.2,) * 6)
SLOW_PEER = (PeerRoundTrip(0xA3, 0.4, Timing(10, 0.3, 0.4)),)


def make_measured_endpoint(number: int, window: float | None = 30.0, **metrics: Any) -> EndpointView:
    return make_endpoint(number, metrics=Reading(DiskMetrics(window=window, **metrics), NOW))


def build_view(*first: EndpointView) -> ClusterView:
    return make_view_with_endpoints(*first, *(make_endpoint(number) for number in range(len(first) + 1, 4)))


def list_alerts(*first: EndpointView) -> list[Finding]:
    view = build_view(*first)
    return [finding for finding in collect_findings(view, assess_cluster_health(view)) if finding.alert]


def make_growing_endpoint(*sizes: int) -> EndpointView:
    """Return an endpoint whose database had these sizes in MiB, ten minutes apart and ending now."""
    history = tuple((NOW - 600.0 * ago, size * MIB) for ago, size in enumerate(reversed(sizes)))[::-1]
    now = make_member_status(1, db_size=sizes[-1] * MIB, db_in_use=sizes[-1] * MIB)
    return make_endpoint(1, status=Reading(now, NOW), size_history=history[:-1])


@pytest.mark.parametrize(
    ("first", "alert"),
    [
        (make_down_endpoint(1), Alert.MEMBERS_DOWN),
        (make_leaderless_endpoint(1), Alert.NO_LEADER),
        (make_fsync_endpoint(1, 0.15), Alert.FSYNC),
        (make_measured_endpoint(1, commit_p99=0.9, commit=Timing(40, 0.01, 0.9)), Alert.COMMIT),
        (make_measured_endpoint(1, peers=SLOW_PEER), Alert.PEERS_SLOW),
        (make_measured_endpoint(1, reads=Timing(3000, 0.01, 4.0)), Alert.READS_SLOW),
        (make_measured_endpoint(1, writes=Timing(30, 6.0, 7.0)), Alert.WRITES_SLOW),
        (make_measured_endpoint(1, calls=(MethodCalls("Txn", 900, 100),)), Alert.REQUESTS_FAIL),
        (make_measured_endpoint(1, failed_proposals=200), Alert.PROPOSALS_FAIL),
        (make_endpoint(1, status=Reading(make_member_status(1, db_size=7000 * MIB), NOW)), Alert.QUOTA),
        (
            make_endpoint(
                1, status=Reading(make_member_status(1, db_size=900 * MIB, db_in_use=200 * MIB), NOW)
            ),
            Alert.FRAGMENTATION,
        ),
        (make_growing_endpoint(1000, 1400, 1800), Alert.GROWTH),
    ],
)
def test_each_alert_condition_gives_a_single_finding_that_fits_two_lines(first, alert):
    (finding,) = list_alerts(first)
    assert finding.alert is alert
    assert len(finding.summary) <= 74 and len(finding.next_step) <= 72


@pytest.mark.parametrize(
    "first",
    [
        make_measured_endpoint(1, calls=(MethodCalls("Watch", 150, 150),)),
        make_growing_endpoint(2000, 2300, 2301),
        make_measured_endpoint(1, fsync_p99=2.0, fsync=Timing(100, 0.004, 0.03)),
        make_measured_endpoint(1, fsync_p99=0.3, fsync=Timing(3, 0.2, 0.2)),
        make_measured_endpoint(1, None, fsync_p99=2.0, fsync=Timing(100, 1.0, 2.0)),
        make_measured_endpoint(1, peers=(PeerRoundTrip(0xA3, 3.0, Timing(2, 2.0, 0.0)),)),
        make_measured_endpoint(1, reads=Timing(60, 0.002, 7.0)),
        make_measured_endpoint(1, calls=(MethodCalls("Range", 70, 20),), failed_proposals=20),
        make_growing_endpoint(1000, 1000, 1800),
        make_growing_endpoint(1000, 1010, 1020),
    ],
)
def test_isolated_stall_or_too_few_samples_give_no_finding(first):
    assert list_alerts(first) == []


def collect_with_firing_alert(name: str, *first: EndpointView) -> tuple[Finding, ...]:
    alerts = Reading((FiringAlert(NOW - 600, name, "critical"),), NOW)
    view = replace(build_view(*first), prometheus=PrometheusData(alerts))
    return collect_findings(view, assess_cluster_health(view))


@pytest.mark.parametrize(
    ("name", "first"),
    [
        (Alert.FSYNC.value, make_fsync_endpoint(1, 0.15)),
        ("etcdGRPCRequestsSlow", make_measured_endpoint(1, writes=Timing(30, 6.0, 7.0))),
    ],
)
def test_firing_alert_becomes_evidence_of_the_matching_finding(name, first):
    findings = collect_with_firing_alert(name, first)
    assert [name in candidate.evidence_text for candidate in findings if candidate.alert] == [True]
    assert FindingCode.ALERT_FIRING not in [candidate.code for candidate in findings]


@pytest.mark.parametrize(
    ("name", "topic"),
    [(Alert.FSYNC.value,) * 2, ("etcdBackendQuotaLowSpace",) * 2, ("etcdOwn\x1b[31m", "alerts")],
)
def test_firing_alert_without_a_matching_finding_is_a_warning_with_a_help_topic(name, topic):
    (finding,) = (
        candidate
        for candidate in collect_with_firing_alert(name)
        if candidate.code is FindingCode.ALERT_FIRING
    )
    assert finding.severity is Severity.WARNING and "\x1b" not in finding.summary
    assert finding.next_step.endswith(f"help {topic}")


def test_lost_quorum_finding_lists_the_alerts_that_it_causes():
    quorum, *_ = list_alerts(make_leaderless_endpoint(1), make_down_endpoint(2), make_down_endpoint(3))
    assert quorum.alert is Alert.INSUFFICIENT_MEMBERS and Alert.NO_LEADER in quorum.evidence_text


@pytest.mark.parametrize(
    ("first", "code", "cause"),
    [
        (make_fsync_endpoint(1, 0.15), FindingCode.DISK_SLOW, Cause.SLOW_DISK),
        (make_fsync_endpoint(1, 0.8, median=0.002), FindingCode.DISK_SLOW, None),
        (make_fsync_endpoint(1, 0.8, diskless=LatencySeries()), FindingCode.DISK_SLOW, None),
        (
            make_fsync_endpoint(1, 0.8, diskless=HIGH_LATENCY, serializable=HIGH_LATENCY),
            FindingCode.MEMBER_SLOW,
            None,
        ),
    ],
)
def test_disk_is_blamed_only_if_fsync_is_steadily_slow_and_etcd_is_otherwise_responsive(first, code, cause):
    assert [(finding.code, finding.cause) for finding in list_alerts(first)] == [(code, cause)]


def test_second_alert_of_a_slow_member_becomes_evidence_of_the_same_finding():
    first = make_measured_endpoint(1, fsync_p99=0.9, fsync=Timing(40, 0.9, 0.9), writes=Timing(30, 6.0, 7.0))
    findings = collect_with_firing_alert("etcdGRPCRequestsSlow", first)
    (finding,) = (candidate for candidate in findings if candidate.severity is Severity.WARNING)
    assert finding.alert is Alert.FSYNC and "etcdGRPCRequestsSlow" in finding.evidence_text


def test_slow_round_trips_to_a_slow_member_raise_no_network_alert():
    assert (
        list_alerts(
            make_measured_endpoint(1, peers=SLOW_PEER),
            make_endpoint(2),
            make_endpoint(3, serializable=HIGH_LATENCY),
        )
        == []
    )


def make_endpoint_with_elections(
    number: int, changes: int, *history: tuple[float, int], age: float = 9e6
) -> EndpointView:
    return replace(
        make_measured_endpoint(number, leader_changes=changes, started=int(NOW - age)),
        leader_change_history=history,
    )


def test_six_recent_leader_changes_give_a_warning_with_count_and_time():
    view = build_view(
        *(make_endpoint_with_elections(n, 46, (NOW - 400, 40), (NOW - 50, 40)) for n in (1, 2, 3))
    )
    findings = collect_findings(view, assess_cluster_health(view))
    (finding,) = (candidate for candidate in findings if candidate.alert is Alert.LEADER_CHANGES)
    assert finding.summary.startswith("6 ") and "50 s" in finding.summary
    assert choose_status_label(assess_cluster_health(view), findings)[1] is HealthLevel.DEGRADED


@pytest.mark.parametrize(("changes", "age", "expected"), [(7, 90, True), (6, 90, False), (46, 9e6, False)])
def test_leader_changes_since_etcd_started_count_only_if_it_started_recently(changes, age, expected):
    assert (
        bool(list_alerts(*(make_endpoint_with_elections(n, changes, age=age) for n in (1, 2, 3)))) is expected
    )


def test_leader_changes_seen_by_a_single_member_raise_no_alert():
    assert list_alerts(make_endpoint_with_elections(1, 20, age=90)) == []


def test_member_stops_being_slow_after_as_many_fast_reads_as_slow_ones_or_after_ten():
    for slow, quick in ((3, 3), (6, 6), (60, 10)):
        assert is_latency_slow(LatencySeries((0.2,) * slow + (0.001,) * (quick - 1)))
        assert not is_latency_slow(LatencySeries((0.2,) * slow + (0.001,) * quick))


def test_slow_state_does_not_flap_when_fast_and_slow_reads_alternate():
    latencies_ms = (
        4,
        7,
        218,
        27,
        227,
        30,
        236,
        41,
        246,
        53,
        250,
        58,
        271,
        78,
        281,
        118,
        308,
        7,
        172,
        4,
        200,
        10,
        22,
    )
    states = [
        is_latency_slow(LatencySeries(tuple(ms / 1000 for ms in latencies_ms[:end])))
        for end in range(len(latencies_ms) + 1)
    ]
    assert states == [False] * 7 + [True] * 17


@pytest.mark.parametrize(
    ("window", "median", "expected"),
    [(None, 0.002, False), (1, 0.002, True), (1, 0.2, False), (5, 0.2, True)],
)
def test_status_command_collects_metrics_for_longer_only_if_fsync_seems_slow(window, median, expected):
    assert (
        has_enough_metrics(build_view(make_measured_endpoint(1, window, fsync=Timing(4, median, median))))
        is expected
    )
