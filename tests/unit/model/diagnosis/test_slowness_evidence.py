"""A verdict about slowness claims no more and no less than its measurements show."""

from dataclasses import replace

import pytest

from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.measurements.latency import LatencySeries
from etcdtui.model.cluster.measurements.profile import EtcdLoad, LogEventKind, PeerLink, ProcessLoad
from etcdtui.model.cluster.probes.probe import MemberProbeResult
from etcdtui.model.diagnosis.causes import Cause, Confidence
from etcdtui.model.diagnosis.member_rules import diagnose_member
from etcdtui.model.diagnosis.report import LayerStatus
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.findings.finding import Severity
from etcdtui.model.membership.members import DiskMetrics, Timing, Traffic
from etcdtui.model.sources.readings import Reading
from tests.support.clusters.profiles import (
    LEADER_ID,
    MEMBER_IDS,
    SECOND_ID,
    THIRD_ID,
    add_profile,
    add_slices,
    list_causes,
    make_log,
    make_member_profile,
    make_metrics,
)
from tests.support.clusters.views import MIB, NOW, make_endpoint, make_view_with_endpoints

SNAPSHOT = Traffic(90 * MIB, snapshot=True)
ONE_STALL = Timing(3000, 0.002, 0.01, 0.003, slow_count=1, slowest=0.512)
SLOW_READS = LatencySeries((0.3,) * 9)


def diagnose(view):
    return diagnose_member(view, THIRD_ID, MemberProbeResult(NOW, duration=1))


def list_member_findings(view):
    return [finding for finding in collect_findings(view, assess_cluster_health(view)) if finding.member_id]


def make_view(**third_endpoint):
    return make_view_with_endpoints(make_endpoint(1), make_endpoint(2), make_endpoint(3, **third_endpoint))


def make_sender(log=()):
    member = make_member_profile(requests=0.05, traffic=SNAPSHOT, log=log)
    return add_slices(member, member.metrics)


def test_two_logged_stalls_of_less_than_a_second_are_a_problem():
    assert diagnose(add_profile(make_member_profile(log=make_log([20, 90], 0.9)))).cause is Cause.SLOW


@pytest.mark.parametrize(
    ("timings", "cause"),
    [
        ({"fsync": ONE_STALL}, Cause.SLOW),
        ({"requests": ONE_STALL}, Cause.SLOW),
        ({"requests": ONE_STALL, "reads": ONE_STALL}, Cause.HEALTHY),  # may be a large list
    ],
)
def test_rare_stalls_in_the_histograms_count_unless_only_reads_have_them(timings, cause):
    intervals = tuple((NOW - age, DiskMetrics(window=10.0, **timings)) for age in (80, 50, 20))
    assert (
        diagnose(make_view(metrics=Reading(replace(make_metrics(), intervals=intervals), NOW))).cause is cause
    )


@pytest.mark.parametrize(("uptime", "cause"), [(40, Cause.SLOW), (86_400, Cause.HEALTHY)])
def test_stalled_fsyncs_since_the_start_count_only_on_a_young_process(uptime, cause):
    lifetime = DiskMetrics(window=uptime, fsync=replace(ONE_STALL, slow_count=4))
    view = make_view(metrics=Reading(DiskMetrics(started=int(NOW - uptime)), NOW))
    assert diagnose(add_profile(replace(make_member_profile(), lifetime=lifetime), view=view)).cause is cause


@pytest.mark.parametrize(
    ("changes", "ending"),
    [
        ({"is_log_truncated": True, "metrics": DiskMetrics(window=6)}, "was seen in the last 6 seconds"),
        ({}, "no stall was seen in the last 5 minutes"),
        ({"lifetime": DiskMetrics(window=40)}, "no stall was seen in the last 40 seconds"),
        ({"log_events": make_log([30], 0, LogEventKind.ELECTION)}, "no stall was seen in the last 5 minutes"),
        ({"log_events": make_log([30], 0.9)}, "stalled for 0.9 s or more in the last 5 minutes"),
        ({"lifetime": DiskMetrics(window=40, requests=ONE_STALL)}, "0.5 s or more in the last 40 seconds"),
    ],
)
def test_healthy_diagnosis_names_the_observed_period_and_a_single_stall(changes, ending):
    report = diagnose(add_profile(replace(make_member_profile(), **changes)))
    assert report.cause is Cause.HEALTHY and report.summary.endswith(ending)


def test_member_that_answers_its_peers_slowly_but_gets_fast_answers_has_no_slow_network():
    links = tuple(
        PeerLink(source, target, (0.2 if target == THIRD_ID else 0.001,) * 10, 0.001)
        for source in MEMBER_IDS
        for target in MEMBER_IDS
        if source != target
    )
    view = add_profile(make_member_profile(requests=0.2), links=links)
    assert list_causes(view) == {THIRD_ID: Cause.SLOW}
    assert Cause.SLOW_NETWORK not in diagnose(view).alternative_causes


@pytest.mark.parametrize(
    ("kernel", "local_read", "confidence"),
    [
        (0.11, 0.001, Confidence.CERTAIN),
        (0.11, 0.09, Confidence.CERTAIN),
        (None, 0.001, Confidence.LIKELY),
        (0.04, 0.001, Confidence.LIKELY),
        (0.04, 0.09, None),
    ],
)
def test_slow_network_needs_the_kernels_confirmation_or_fast_local_reads(kernel, local_read, confidence):
    times = (0.12,) * 10
    links = (PeerLink(SECOND_ID, THIRD_ID, times, kernel), PeerLink(THIRD_ID, SECOND_ID, times, kernel))
    report = diagnose(add_profile(view=make_view(serializable=LatencySeries((local_read,) * 9)), links=links))
    assert (report.confidence if report.cause is Cause.SLOW_NETWORK else None) is confidence


def test_read_load_on_a_follower_that_slows_all_members_is_one_problem():
    others = [make_member_profile(member, requests=0.04) for member in (LEADER_ID, SECOND_ID)]
    view = add_profile(make_member_profile(requests=0.06, traffic=Traffic(ranges=3000)), *others)
    assert list(list_causes(view).values()) == [Cause.WAITING_FOR_MEMBER] * 2 + [Cause.LARGE_READS]
    assert [finding.member_id for finding in list_member_findings(view)] == [THIRD_ID]


def test_mild_read_load_does_not_explain_long_stalls_of_another_member():
    loaded = make_member_profile(SECOND_ID, requests=0.06, traffic=Traffic(ranges=3000))
    assert diagnose(add_profile(loaded, make_member_profile(log=make_log([20, 50], 2.0)))).cause is Cause.SLOW


def test_long_snapshot_is_named_and_gives_no_finding_although_the_member_is_slow():
    log = make_log([120], 0, LogEventKind.BACKUP_STARTED) + make_log(range(1, 110))
    view = add_profile(make_sender(log), view=make_view(serializable=SLOW_READS))
    assert diagnose(view).cause is Cause.SENDING_SNAPSHOT and not list_member_findings(view)


@pytest.mark.parametrize(("log", "cause"), [((), Cause.SENDING_SNAPSHOT), (make_log([40, 80]), Cause.SLOW)])
def test_snapshot_explains_another_members_slowness_unless_that_began_earlier(log, cause):
    view = add_profile(make_sender(), make_member_profile(SECOND_ID, requests=0.04, log=log))
    assert list_causes(view)[SECOND_ID] is cause


@pytest.mark.parametrize(("wait", "cause"), [(0.3, Cause.SENDING_SNAPSHOT), (1.5, Cause.LARGE_READS)])
def test_repeated_snapshots_are_named_and_are_load_if_they_stall_clients(wait, cause):
    log = make_log([10, 30, 50, 70], 0, LogEventKind.BACKUP_STARTED) + make_log([8, 28, 48, 68], wait)
    report = diagnose(add_profile(make_sender(log)))
    assert report.cause is cause and "one snapshot after another" in report.summary


@pytest.mark.parametrize(
    ("view", "harms_clients"),
    [
        (add_profile(make_member_profile(requests=0.031)), False),
        (make_view(linearizable=LatencySeries((0.055,) * 9)), False),
        (add_profile(make_member_profile(log=make_log([20, 50, 80], 0.26))), False),
        (add_profile(make_member_profile(log=make_log(range(5, 155, 10), 0.11))), False),
        (add_profile(make_member_profile(fsync=0.021)), True),
        (make_view(linearizable=SLOW_READS), True),
    ],
)
def test_mild_latency_is_advice_and_affects_the_label_only_beyond_openshifts_limits(view, harms_clients):
    (finding,) = list_member_findings(view)
    assert (finding.severity, finding.harms_clients) == (Severity.ADVICE, harms_clients)


def test_slow_member_is_reported_with_the_reads_that_made_it_slow():
    view = make_view(serializable=LatencySeries((0.006,) * 100 + (0.3,) * 4))
    (finding,) = list_member_findings(view)
    assert "300 ms" in finding.summary and finding.summary == f"{diagnose(view).headline}."


def test_longer_wait_that_a_start_explains_is_mentioned_beside_the_delays():
    log = make_log([20, 50, 80]) + make_log([200], 2.5) + make_log([200], 0, LogEventKind.STARTED)
    reasons = diagnose(add_profile(make_member_profile(log=log))).reasons
    assert "Not counted: an expected wait of 2500 ms" in map(str, reasons)


def make_busy_host_view(cores, fsync=0.003):
    load = {"etcd": EtcdLoad(0.05, 1.5), "other_processes": (ProcessLoad(7, "bash", cpu=cores),)}
    return add_profile(make_member_profile(fsync=fsync, lateness=0.02, busy_cores=2.0, **load))


@pytest.mark.parametrize(("cores", "ending"), [(3.3, "short of CPU"), (2.1, "bash, 2.0 cores")])
def test_process_is_not_named_with_more_cpu_than_the_host_used(cores, ending):
    assert diagnose(make_busy_host_view(cores)).summary.endswith(ending)


def test_very_slow_disk_comes_before_a_mild_cpu_shortage_and_fails_the_disk_layer():
    report = diagnose(make_busy_host_view(1.5, fsync=0.165))
    assert report.cause is Cause.SLOW_DISK and "short of CPU" in report.reasons[-1].value
    assert [layer.name for layer in report.layers if layer.status is LayerStatus.BAD] == ["Disk"]


def test_disk_layer_is_not_ok_beside_a_slow_fsync_p99():
    report = diagnose(make_view(metrics=Reading(replace(make_metrics(), fsync_p99=0.32), NOW)))
    assert [layer.status for layer in report.layers if layer.name == "Disk"] == [LayerStatus.UNKNOWN]


def test_disk_layer_is_not_ok_while_a_slow_disk_is_not_ruled_out():
    report = diagnose(add_profile(make_member_profile(log=make_log([20, 90], 0.9))))
    assert Cause.SLOW_DISK in report.alternative_causes
    assert [layer.status for layer in report.layers if layer.name == "Disk"] == [LayerStatus.UNKNOWN]


def test_slow_disk_stays_the_cause_when_the_profile_finds_its_host_busy():
    metrics = replace(make_metrics(), fsync=Timing(40, 0.15, 0.2, 0.15), fsync_p99=0.2, window=30.0)
    before = make_view(metrics=Reading(metrics, NOW), diskless=LatencySeries((0.02,) * 9))
    busy = add_profile(make_member_profile(fsync=0.15, lateness=0.045, etcd=EtcdLoad(0.05, 1.5)))
    after = diagnose(replace(before, profile=busy.profile))
    assert diagnose(before).cause is after.cause is Cause.SLOW_DISK
    assert "short of CPU" in after.reasons[-1].value
