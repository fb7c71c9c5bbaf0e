"""Each cause of slowness is distinguished from similar ones, and a victim from the culprit."""

from dataclasses import replace

import pytest

from etcdtui.cli.health.next_steps import format_next_steps
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.alerts import Alert
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.measurements.latency import LatencySeries
from etcdtui.model.cluster.measurements.profile import (
    AccountRequests,
    AuditSample,
    EtcdLoad,
    LogEventKind,
    PeerLink,
    ProcessLoad,
    ResourceScope,
    SlowRange,
    WriteSample,
)
from etcdtui.model.cluster.measurements.slowness import needs_profiling
from etcdtui.model.cluster.probes.probe import MemberProbeResult
from etcdtui.model.diagnosis.causes import Cause, Confidence
from etcdtui.model.diagnosis.member_rules import diagnose_member
from etcdtui.model.diagnosis.slowness.bottlenecks import find_bottlenecks
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Severity
from etcdtui.model.membership.members import Traffic
from tests.support.clusters.profiles import (
    IDLE_DISK,
    LEADER_ID,
    MEMBER_IDS,
    NORMAL_ETCD_LOAD,
    SATURATED_DISK,
    SECOND_ID,
    THIRD_ID,
    add_profile,
    add_slices,
    list_causes,
    make_log,
    make_member_profile,
    make_metrics,
)
from tests.support.clusters.views import (
    MIB,
    NOW,
    make_down_endpoint,
    make_endpoint,
    make_fsync_endpoint,
    make_healthy_view,
    make_leaderless_endpoint,
    make_view_with_endpoints,
)

CPU_HOG = ProcessLoad(7, "buildah", "pod ci/build-1", cpu=3.0, memory=9000 * MIB)
HEAVY_WRITER = ProcessLoad(8, "vector", "vector.service", written=80 * MIB)
SECRETS, CONFIGMAPS = ResourceScope("secrets"), ResourceScope("configmaps", "shop")
WRITE_LOOP = WriteSample(300, CONFIGMAPS, 280, 280 * 4096, "configmaps shop/prices", 70, key_version=9000)


def list_culprits(view, member=THIRD_ID):
    return [culprit.name for culprit in find_bottlenecks(view)[member].culprits]


def test_ordinary_load_has_no_bottleneck():
    leases = WriteSample(60, ResourceScope("leases", "kube-node-lease"), 30, 9000, "leases node-1", 1)
    busy = make_member_profile(
        other_processes=(CPU_HOG, HEAVY_WRITER), device=replace(IDLE_DISK, written=90 * MIB)
    )
    assert not find_bottlenecks(
        add_profile(busy, writes=leases, links=(PeerLink(LEADER_ID, THIRD_ID, (0.02,) * 10),))
    )
    assert not needs_profiling(make_healthy_view(), include_early_signs=True)


@pytest.mark.parametrize(
    ("member", "cause", "culprits"),
    [
        (make_member_profile(fsync=0.04), Cause.SLOW_DISK, ["vda4"]),
        (make_member_profile(fsync=0.04, lateness=0.03, device=SATURATED_DISK), Cause.SLOW_DISK, ["vda4"]),
        (
            make_member_profile(
                fsync=0.2,
                device=replace(SATURATED_DISK, written=70 * MIB),
                other_processes=(CPU_HOG, HEAVY_WRITER),
            ),
            Cause.SLOW_DISK,
            ["vda4", "vector (vector.service)"],
        ),
        # The device is not saturated, so the writer is not blamed.
        (
            make_member_profile(
                fsync=0.2, device=replace(IDLE_DISK, written=70 * MIB), other_processes=(HEAVY_WRITER,)
            ),
            Cause.SLOW_DISK,
            ["vda4"],
        ),
        # The writer uses another device.
        (
            make_member_profile(fsync=0.2, device=SATURATED_DISK, other_processes=(HEAVY_WRITER,)),
            Cause.SLOW_DISK,
            ["vda4"],
        ),
        (
            make_member_profile(
                fsync=0.08, lateness=0.06, etcd=EtcdLoad(0.05, 1.5), other_processes=(CPU_HOG, HEAVY_WRITER)
            ),
            Cause.SHORT_OF_CPU,
            ["buildah (pod ci/build-1)"],
        ),
        (
            make_member_profile(
                lateness=0.05, etcd=replace(NORMAL_ETCD_LOAD, throttled=0.9), other_processes=(CPU_HOG,)
            ),
            Cause.SHORT_OF_CPU,
            [],
        ),
        (make_member_profile(lateness=0.05, steal=0.4, etcd=None), Cause.SHORT_OF_CPU, []),
        (
            make_member_profile(
                fsync=0.1,
                memory_free=0.02,
                etcd=replace(NORMAL_ETCD_LOAD, faults=300),
                other_processes=(CPU_HOG,),
            ),
            Cause.SHORT_OF_MEMORY,
            ["buildah (pod ci/build-1)"],
        ),
        (make_member_profile(requests=0.02, traffic=Traffic(compacting=0.7)), Cause.COMPACTING, []),
        (make_member_profile(fsync=0.2, traffic=Traffic(compacting=0.7)), Cause.SLOW_DISK, ["vda4"]),
        (make_member_profile(fsync=0.2, traffic=Traffic(defragmenting=True)), Cause.DEFRAGMENTING, []),
        (make_member_profile(requests=0.05, traffic=Traffic(60 * MIB)), Cause.LARGE_READS, []),
        (
            make_member_profile(
                fsync=0.04, traffic=Traffic(60 * MIB), ranges=(SlowRange(SECRETS, 9, 4000, 60 * MIB),)
            ),
            Cause.LARGE_READS,
            ["secrets"],
        ),
    ],
)
def test_single_bottleneck_is_diagnosed_with_its_cause_and_culprits(member, cause, culprits):
    view = add_profile(member)
    assert list_causes(view) == {THIRD_ID: cause} and list_culprits(view) == culprits
    assert diagnose_member(view, THIRD_ID, MemberProbeResult(NOW, duration=1)).cause is cause


def test_cpu_steal_is_not_blamed_for_an_unresponsive_member():
    silent = replace(make_member_profile(lateness=None, steal=0.2, etcd=None), metrics=None)
    assert not find_bottlenecks(add_profile(silent))


def test_slow_fsync_may_be_due_to_disk_or_cpu_when_the_etcd_process_also_lags():
    view = add_profile(make_member_profile(fsync=0.08, lateness=0.06))
    bottleneck = find_bottlenecks(view)[THIRD_ID]
    assert (bottleneck.cause, bottleneck.confidence) == (Cause.SLOW, Confidence.UNSURE)
    assert set(bottleneck.alternative_causes) >= {Cause.SLOW_DISK, Cause.SHORT_OF_CPU, Cause.WRITE_LOAD}
    assert not [finding for finding in collect_findings(view, assess_cluster_health(view)) if finding.cause]


@pytest.mark.parametrize("traffic", [Traffic(90 * MIB, snapshot=True), Traffic(9 * MIB, 1.5 * MIB)])
def test_snapshot_and_watch_traffic_do_not_count_as_large_reads(traffic):
    view = add_profile(make_member_profile(requests=0.05, traffic=traffic))
    assert Cause.LARGE_READS not in list_causes(view).values()


def test_slow_links_that_share_a_member_are_blamed_on_that_member():
    links = tuple(
        PeerLink(*pair, (0.3,) * 10)
        for pair in ((LEADER_ID, THIRD_ID), (THIRD_ID, LEADER_ID), (SECOND_ID, THIRD_ID))
    )
    view = add_profile(links=links)
    assert list_causes(view) == {THIRD_ID: Cause.SLOW_NETWORK}
    assert list_culprits(view) == ["masternode1", "masternode2"]


def test_slow_link_gives_a_single_finding_for_both_members():
    view = add_profile(
        links=(PeerLink(SECOND_ID, THIRD_ID, (0.08,) * 10), PeerLink(THIRD_ID, SECOND_ID, (0.08,) * 10))
    )
    assert list_causes(view) == {SECOND_ID: Cause.SLOW_NETWORK, THIRD_ID: Cause.SLOW_NETWORK}
    assert [
        finding.code for finding in collect_findings(view, assess_cluster_health(view)) if finding.cause
    ] == [FindingCode.NETWORK_SLOW]


def test_slow_link_is_not_blamed_when_the_etcd_process_also_lags():
    lagging = make_member_profile(lateness=0.2, requests=0.2)
    view = add_profile(lagging, links=(PeerLink(SECOND_ID, THIRD_ID, (0.08,) * 10),))
    assert list_causes(view) == {THIRD_ID: Cause.SLOW}


def test_slow_leader_gets_the_only_finding_and_followers_are_diagnosed_as_waiting():
    waiting = LatencySeries((0.3,) * 9)
    view = make_view_with_endpoints(
        make_fsync_endpoint(1, 0.7),
        make_endpoint(2, linearizable=waiting),
        make_endpoint(3, linearizable=waiting),
    )
    view = add_profile(make_member_profile(LEADER_ID, fsync=0.7), view=view)
    assert list_causes(view) == {
        LEADER_ID: Cause.SLOW_DISK,
        SECOND_ID: Cause.WAITING_FOR_MEMBER,
        THIRD_ID: Cause.WAITING_FOR_MEMBER,
    }
    (finding,) = (
        candidate
        for candidate in collect_findings(view, assess_cluster_health(view))
        if candidate.member_id or candidate.code is FindingCode.QUORUM_SLOW
    )
    assert (finding.code, finding.severity, finding.alert) == (
        FindingCode.DISK_SLOW,
        Severity.WARNING,
        Alert.FSYNC,
    )


def test_mild_bottleneck_is_reported_as_advice_not_as_a_warning():
    view = add_profile(make_member_profile(fsync=0.04))
    assert [
        finding.severity for finding in collect_findings(view, assess_cluster_health(view)) if finding.cause
    ] == [Severity.ADVICE]


def test_member_with_a_bottleneck_is_not_suggested_as_the_next_leader():
    view = add_profile(make_member_profile(LEADER_ID, fsync=0.04), make_member_profile(SECOND_ID, fsync=0.04))
    assert diagnose_member(view, LEADER_ID, MemberProbeResult(NOW, duration=1)).next_leader_id == THIRD_ID


def test_write_loop_is_blamed_on_the_member_that_receives_it_not_on_slow_disks():
    receiver = make_member_profile(SECOND_ID, fsync=0.05, traffic=Traffic(MIB, 900_000, 200))
    view = add_profile(
        receiver, make_member_profile(fsync=0.05, traffic=Traffic(MIB, 1000, 200)), writes=WRITE_LOOP
    )
    assert list_causes(view) == {SECOND_ID: Cause.WRITE_LOAD, THIRD_ID: Cause.WAITING_FOR_MEMBER}
    assert list_culprits(view, SECOND_ID) == ["configmaps in shop"]


@pytest.mark.parametrize(
    ("requests", "account"),
    [
        (
            [
                ("kubelet", "list", CONFIGMAPS, 90),
                ("sync", "update", CONFIGMAPS, 50),
                ("other", "patch", CONFIGMAPS, 5),
            ],
            ["sync"],
        ),
        ([("sync", "update", ResourceScope("configmaps", "elsewhere"), 50)], []),
        ([(name, "update", CONFIGMAPS, 10) for name in "abc"], []),
    ],
)
def test_account_is_named_as_a_culprit_only_if_it_sends_most_of_the_writes(requests, account):
    audit = AuditSample(
        NOW, 60, tuple(AccountRequests(*request[:3], 100, request[3]) for request in requests)
    )
    view = replace(
        add_profile(make_member_profile(traffic=Traffic(MIB, 900_000, 200)), writes=WRITE_LOOP), audit=audit
    )
    assert list_culprits(view) == ["configmaps in shop", *account]


def test_stale_profile_gives_no_bottlenecks():
    assert not find_bottlenecks(add_profile(make_member_profile(fsync=0.2), profiled_at=NOW - 60))


@pytest.mark.parametrize(("profiled_at", "cause"), [(NOW, Cause.SLOW_DISK), (NOW - 20, Cause.CUT_OFF)])
def test_load_profile_explains_a_member_failure_only_if_taken_during_the_probe(profiled_at, cause):
    view = make_view_with_endpoints(make_endpoint(1), make_endpoint(2), make_leaderless_endpoint(3))
    view = add_profile(make_member_profile(fsync=1.2), view=view, profiled_at=profiled_at)
    assert diagnose_member(view, THIRD_ID, MemberProbeResult(NOW - 4, duration=4)).cause is cause


def test_profiling_is_needed_for_a_slow_member_but_not_for_failed_members():
    assert not needs_profiling(
        make_view_with_endpoints(make_leaderless_endpoint(1), make_down_endpoint(2), make_down_endpoint(3)),
        include_early_signs=True,
    )
    assert needs_profiling(
        make_view_with_endpoints(make_endpoint(1), make_endpoint(2), make_fsync_endpoint(3, 0.2))
    )


def test_platform_process_is_named_as_culprit_with_advice_to_leave_it_running():
    server = ProcessLoad(9, "kube-apiserver", cpu=6.0, is_platform_process=True)
    view = add_profile(make_member_profile(lateness=0.06, etcd=EtcdLoad(0.05, 4), other_processes=(server,)))
    assert (
        list_culprits(view) == [server.label] and "leave it running" in find_bottlenecks(view)[THIRD_ID].step
    )


def test_ordinary_pod_churn_is_not_a_write_loop():
    churn = WriteSample(300, ResourceScope("pods", "shop"), 20, 20 * 9000, "pods shop/web", 4)
    assert not find_bottlenecks(
        add_profile(make_member_profile(traffic=Traffic(MIB, 900_000, 300)), writes=churn)
    )


def test_failing_disk_is_still_reported_under_heavy_client_load():
    loop = make_member_profile(SECOND_ID, traffic=Traffic(MIB, 900_000, 200))
    failing = make_member_profile(fsync=0.3, device=SATURATED_DISK, traffic=Traffic(60 * MIB))
    assert list_causes(add_profile(loop, failing, writes=WRITE_LOOP)) == {
        SECOND_ID: Cause.WRITE_LOAD,
        THIRD_ID: Cause.SLOW_DISK,
    }


def test_single_large_list_request_gives_an_unsure_diagnosis():
    once = make_member_profile(
        requests=0.05, traffic=Traffic(10 * MIB), ranges=(SlowRange(SECRETS, 1, 4000, 30 * MIB),)
    )
    assert find_bottlenecks(add_profile(once))[THIRD_ID].confidence is Confidence.UNSURE


def test_delay_in_a_single_direction_is_not_a_slow_link():
    assert not find_bottlenecks(
        add_profile(
            links=(PeerLink(SECOND_ID, THIRD_ID, (0.06,) * 10), PeerLink(THIRD_ID, SECOND_ID, (0.001,) * 10))
        )
    )


def test_leadership_move_is_not_offered_when_all_disks_are_similarly_slow():
    disks = (
        make_member_profile(member_id, fsync=0.021 if member_id == LEADER_ID else 0.019)
        for member_id in (LEADER_ID, SECOND_ID, THIRD_ID)
    )
    assert (
        diagnose_member(add_profile(*disks), LEADER_ID, MemberProbeResult(NOW, duration=1)).next_leader_id
        is None
    )


def test_compaction_on_all_members_gives_a_single_finding_without_a_repair():
    view = add_profile(
        *(
            make_member_profile(item, requests=0.02, traffic=Traffic(compacting=0.7))
            for item in (LEADER_ID, SECOND_ID, THIRD_ID)
        )
    )
    assert [
        (item.cause, item.step.kind)
        for item in collect_findings(view, assess_cluster_health(view))
        if item.cause
    ] == [(Cause.COMPACTING, "by-hand")]


def diagnose(view, member=THIRD_ID):
    return diagnose_member(view, member, MemberProbeResult(NOW, duration=1))


def list_member_findings(view):
    return [finding for finding in collect_findings(view, assess_cluster_health(view)) if finding.member_id]


def make_cut_off_view():
    return make_view_with_endpoints(make_endpoint(1), make_endpoint(2), make_leaderless_endpoint(3))


@pytest.mark.parametrize("slow_member", [LEADER_ID, THIRD_ID])
@pytest.mark.parametrize("fsync", [0.025, 0.15])
def test_mildly_slow_disk_does_not_hide_a_partition(slow_member, fsync):
    view = add_profile(make_member_profile(slow_member, fsync=fsync), view=make_cut_off_view())
    assert THIRD_ID not in find_bottlenecks(view) and diagnose(view).cause is Cause.CUT_OFF
    assert diagnose(view, LEADER_ID).next_leader_id is None


def test_very_slow_leader_explains_a_follower_without_quorum_only_if_their_link_works():
    leader = make_member_profile(LEADER_ID, fsync=1.2)
    assert diagnose(add_profile(leader, view=make_cut_off_view())).cause is Cause.WAITING_FOR_MEMBER
    cut = add_profile(leader, view=make_cut_off_view(), links=(PeerLink(LEADER_ID, THIRD_ID, ()),))
    assert diagnose(cut).cause is Cause.CUT_OFF


def test_member_that_still_completes_slow_requests_is_not_called_cut_off():
    view = add_profile(make_member_profile(log=make_log([2, 14, 26], 2.0)), view=make_cut_off_view())
    assert (diagnose(view).cause, diagnose(view).confidence) == (Cause.SLOW, Confidence.UNSURE)
    failing = make_log(range(1, 30), 2.0, LogEventKind.FAILED_REQUEST)
    assert (
        diagnose(add_profile(make_member_profile(log=failing), view=make_cut_off_view())).cause
        is Cause.CUT_OFF
    )


def test_fault_that_is_absent_during_the_profile_is_reported_from_the_log():
    view = add_profile(make_member_profile(log=make_log([20, 50, 80])))
    report = diagnose(view)
    assert (report.cause, report.confidence) == (Cause.SLOW, Confidence.UNSURE)
    assert {Cause.WRITE_LOAD, Cause.LARGE_READS, Cause.SLOW_NETWORK} <= set(report.alternative_causes)
    assert str(report.reasons[2]).startswith("Last seen: 20 seconds ago")
    assert [(entry.name, entry.count) for entry in report.log_entries] == [("slow-apply", 3)]
    assert [(item.code, item.severity) for item in list_member_findings(view)] == [
        (FindingCode.REQUESTS_SLOW, Severity.ADVICE)
    ]


def test_leader_whose_log_keeps_showing_slow_fsyncs_has_a_slow_disk_and_followers_wait():
    stalls = make_log([20, 50, 80], 1.5)
    leader = make_member_profile(LEADER_ID, log=make_log([20, 50, 80], 1.5, LogEventKind.SLOW_FSYNC))
    view = add_profile(leader, make_member_profile(SECOND_ID, log=stalls))
    assert list_causes(view) == {LEADER_ID: Cause.SLOW_DISK, SECOND_ID: Cause.WAITING_FOR_MEMBER}
    assert [(item.code, item.severity) for item in list_member_findings(view)] == [
        (FindingCode.DISK_SLOW, Severity.WARNING)
    ]
    assert diagnose(view, LEADER_ID).confidence is Confidence.LIKELY


def test_mildly_slow_leader_does_not_explain_long_stalls_of_a_follower():
    view = add_profile(
        make_member_profile(LEADER_ID, fsync=0.03), make_member_profile(log=make_log([20, 50], 2.0))
    )
    assert list_causes(view) == {LEADER_ID: Cause.SLOW_DISK, THIRD_ID: Cause.SLOW}


def list_problems_after_probes(view):
    probes = dict.fromkeys(MEMBER_IDS, MemberProbeResult(NOW, duration=1))
    return assess_cluster(replace(view, probes=probes)).problems


def test_known_cause_of_slowness_comes_before_unexplained_slowness():
    unexplained = make_member_profile(SECOND_ID, log=make_log([20, 50], 2.0))
    problems = list_problems_after_probes(add_profile(unexplained, make_member_profile(THIRD_ID, fsync=0.08)))
    assert [problem.cause for problem in problems] == [Cause.SLOW_DISK, Cause.SLOW]


def test_waiting_member_gets_the_step_of_the_member_that_it_waits_for():
    followers = make_member_profile(SECOND_ID, fsync=0.08), make_member_profile(THIRD_ID, fsync=0.2)
    view = add_profile(make_member_profile(LEADER_ID, requests=0.05), *followers)
    *_, waiting = list_problems_after_probes(view)
    assert waiting.summary.endswith("waiting for the slow member masternode3")
    assert waiting.step.member_id == THIRD_ID


def test_leader_waits_if_both_followers_are_slow():
    followers = [make_member_profile(member, fsync=0.08) for member in (SECOND_ID, THIRD_ID)]
    view = add_profile(make_member_profile(LEADER_ID, requests=0.05), *followers)
    assert list_causes(view)[LEADER_ID] is Cause.WAITING_FOR_MEMBER


def test_link_that_is_slow_at_times_is_found_although_its_fastest_round_trip_is_fast():
    times = (0.001,) * 20 + (0.4,) * 5
    links = (PeerLink(LEADER_ID, THIRD_ID, times), PeerLink(THIRD_ID, LEADER_ID, times))
    bottleneck = find_bottlenecks(add_profile(make_member_profile(log=make_log([2, 14, 26])), links=links))[
        THIRD_ID
    ]
    assert (bottleneck.cause, bottleneck.confidence) == (Cause.SLOW_NETWORK, Confidence.LIKELY)
    pausing = make_member_profile(log=make_log([2, 14, 26]), lateness=0.05)
    assert list_causes(add_profile(pausing, links=links)) == {THIRD_ID: Cause.SLOW}


def test_member_with_slow_local_reads_is_not_diagnosed_with_a_slow_network():
    pausing = make_endpoint(3, serializable=LatencySeries((0.3,) * 9))
    links = (PeerLink(LEADER_ID, THIRD_ID, (0.2,) * 9), PeerLink(THIRD_ID, LEADER_ID, (0.2,) * 9))
    view = add_profile(
        view=make_view_with_endpoints(make_endpoint(1), make_endpoint(2), pausing), links=links
    )
    assert diagnose(view).cause is Cause.SLOW


LOAD_SHAPES = [
    (Traffic(ranges=3000), Cause.LARGE_READS),
    (Traffic(watch_events=50_000), Cause.LARGE_READS),
    (Traffic(calls=2000), Cause.LARGE_READS),
    (Traffic(cpu=1.8), Cause.LARGE_READS),
    (Traffic(received=100_000, writes=900, calls=900), Cause.WRITE_LOAD),
    (Traffic(received=9 * MIB, writes=9), Cause.WRITE_LOAD),
    (Traffic(received=100_000, deletes=900), Cause.WRITE_LOAD),
    (Traffic(received=100_000, leases=900), Cause.WRITE_LOAD),
]


@pytest.mark.parametrize(("traffic", "cause"), LOAD_SHAPES)
def test_load_of_any_shape_is_a_cause_only_with_harm_and_duration(traffic, cause):
    harmed = make_member_profile(requests=0.06, traffic=traffic)
    assert list_causes(add_profile(harmed)) == {THIRD_ID: cause}
    assert not find_bottlenecks(add_profile(make_member_profile(traffic=traffic)))
    burst = replace(harmed, metrics=make_metrics(fsync=0.03, requests=0.06, traffic=traffic))
    burst = add_slices(burst, make_metrics(), burst.metrics, burst.metrics, make_metrics())
    assert not find_bottlenecks(add_profile(burst))


@pytest.mark.parametrize("traffic", [traffic for traffic, _ in LOAD_SHAPES])
def test_load_that_a_member_always_carries_is_only_an_alternative(traffic):
    harmed = make_member_profile(requests=0.06, traffic=traffic)
    always_busy = replace(harmed, lifetime=replace(harmed.metrics, window=86_400))
    assert list_causes(add_profile(always_busy)) == {THIRD_ID: Cause.SLOW}


def test_slightly_slow_requests_are_reported_only_together_with_lasting_load():
    assert not find_bottlenecks(add_profile(make_member_profile(requests=0.02)))
    loaded = make_member_profile(requests=0.02, traffic=Traffic(ranges=3000))
    assert list_causes(add_profile(loaded)) == {THIRD_ID: Cause.LARGE_READS}


def test_resource_is_not_named_when_large_writes_are_spread_over_many():
    member = make_member_profile(requests=0.06, traffic=Traffic(received=20 * MIB, writes=40))
    view = add_profile(member, writes=WriteSample(20, CONFIGMAPS, 1, MIB, "configmaps shop/a", 1))
    assert list_causes(view) == {THIRD_ID: Cause.WRITE_LOAD} and list_culprits(view) == []


def test_write_loop_that_has_just_begun_is_not_reported():
    member = make_member_profile(traffic=Traffic(MIB, 900_000, 200))
    assert not find_bottlenecks(add_profile(member, writes=replace(WRITE_LOOP, key_version=90)))


def test_certain_cause_outranks_a_single_large_list():
    member = make_member_profile(
        lateness=0.05,
        etcd=replace(NORMAL_ETCD_LOAD, throttled=0.9),
        traffic=Traffic(10 * MIB),
        ranges=(SlowRange(SECRETS, 1, 4000, 30 * MIB),),
    )
    assert [finding.cause for finding in list_member_findings(add_profile(member))] == [Cause.SHORT_OF_CPU]


@pytest.mark.parametrize(
    ("device", "process"),
    [
        (replace(SATURATED_DISK, read=90 * MIB), ProcessLoad(8, "scanner", read=90 * MIB)),
        (SATURATED_DISK, ProcessLoad(8, "scanner", written=100_000, is_blocked=True)),
    ],
)
def test_process_that_keeps_the_disk_busy_without_writing_much_is_named(device, process):
    view = add_profile(make_member_profile(fsync=0.1, device=device, other_processes=(process,)))
    assert list_culprits(view) == ["vda4", "scanner (PID 8)"] and "Top disk user" in diagnose(view).summary


@pytest.mark.parametrize(
    "process",
    [
        ProcessLoad(1, "systemd", cpu=3.0, memory=9000 * MIB),
        ProcessLoad(9, "chronyd", cpu=0.3, memory=4 * MIB),
        ProcessLoad(9, "one-of-many", cpu=1.0, memory=900 * MIB),
    ],
)
@pytest.mark.parametrize(
    "shortage", [{"etcd": EtcdLoad(0.05, 4)}, {"etcd": EtcdLoad(faults=300), "memory_free": 0.02}]
)
def test_pid_1_and_small_processes_are_never_blamed(process, shortage):
    view = add_profile(
        make_member_profile(lateness=0.06, other_processes=(process,), busy_cores=8, **shortage)
    )
    assert list_culprits(view) == []


@pytest.mark.parametrize("symptom", [{"fsync": 0.04}, {"log": make_log([20, 50, 80])}])
def test_same_symptom_on_all_members_gives_one_finding_about_a_shared_cause(symptom):
    view = add_profile(*(make_member_profile(member, **symptom) for member in MEMBER_IDS))
    (finding,) = list_member_findings(view)
    assert "all members" in finding.summary.lower() and "all members share" in finding.next_step
    assert diagnose(view, LEADER_ID).next_leader_id is None


@pytest.mark.parametrize(
    ("kind", "audit", "expected"),
    [
        ("events", AuditSample(NOW), "does not record requests for Events"),
        ("configmaps", AuditSample(NOW, is_outdated=True), "no recent entries"),
        (
            "accesstokens",
            AuditSample(
                NOW, 60, (AccountRequests("robot", "create", ResourceScope("oauthaccesstokens"), 99, 5),)
            ),
            "Audit logs: create oauthaccesstokens",
        ),
    ],
)
def test_audit_log_is_matched_by_api_name_or_said_not_to_record_the_requests(kind, audit, expected):
    member = make_member_profile(traffic=Traffic(MIB, 900_000, 200))
    view = add_profile(member, writes=replace(WRITE_LOOP, resource=ResourceScope(kind)))
    assert expected in "; ".join(map(str, diagnose(replace(view, audit=audit)).reasons))


def test_step_for_client_load_says_where_its_key_works():
    """Refusals repeat the step on pages that do not have the key."""
    view = add_profile(make_member_profile(traffic=Traffic(MIB, 900_000, 200)), writes=WRITE_LOOP)
    assert diagnose(view).step.endswith(": press a in the diagnosis")
    (finding,) = list_member_findings(view)
    assert finding.next_step.startswith("Press Enter on masternode3, then press a")


SHORT_OF_CPU = {"lateness": 0.06, "etcd": EtcdLoad(0.05, 4), "busy_cores": 8}


def list_member_steps(view):
    probes = dict.fromkeys(MEMBER_IDS, MemberProbeResult(NOW, duration=1))
    return [step for step in assess_cluster(replace(view, probes=probes)).next_steps if step.member_id]


@pytest.mark.parametrize("symptom", [{"fsync": 0.04}, SHORT_OF_CPU])
def test_cause_that_all_members_share_is_a_step_for_each_node_and_one_line(symptom):
    view = add_profile(*(make_member_profile(member, **symptom) for member in MEMBER_IDS))
    steps = list_member_steps(view)
    assert sorted(step.node for step in steps) == ["masternode1", "masternode2", "masternode3"]
    _, line = format_next_steps(steps)
    assert all(step.node in line for step in steps)


def test_cause_that_only_two_members_have_stays_a_step_for_each():
    view = add_profile(*(make_member_profile(member, **SHORT_OF_CPU) for member in (SECOND_ID, THIRD_ID)))
    assert len({step.node for step in list_member_steps(view)}) == 2
