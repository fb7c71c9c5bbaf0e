"""Each cause of slowness is distinguished from similar ones, and a victim from the culprit."""

from dataclasses import replace

import pytest

from etcdtui.model.cluster.health import assess_cluster_health
from etcdtui.model.cluster.measurements.latency import LatencySeries
from etcdtui.model.cluster.measurements.profile import (
    AccountRequests,
    AuditSample,
    DeviceLoad,
    EtcdLoad,
    HostLoad,
    MemberProfile,
    PeerLink,
    ProcessLoad,
    Profile,
    ResourceScope,
    SlowRange,
    WriteSample,
)
from etcdtui.model.cluster.measurements.slowness import needs_profiling
from etcdtui.model.cluster.probe import MemberProbeResult
from etcdtui.model.diagnosis.bottlenecks import find_bottlenecks
from etcdtui.model.diagnosis.causes import Cause, Confidence
from etcdtui.model.diagnosis.report import diagnose_member
from etcdtui.model.findings.alerts import Alert
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Severity
from etcdtui.model.membership.members import DiskMetrics, Timing, Traffic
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

LEADER_ID, SECOND_ID, THIRD_ID = 0xA1, 0xA2, 0xA3
NORMAL_ETCD_LOAD = EtcdLoad(running=0.1, waiting=0.01, written=100_000)
IDLE_DISK = DeviceLoad("vda4", 200_000, 0.001, 0.05)
SATURATED_DISK = DeviceLoad("vda4", 200_000, 0.04, 0.95)
CPU_HOG = ProcessLoad(7, "buildah", "pod ci/build-1", cpu=3.0, memory=9000 * MIB)
HEAVY_WRITER = ProcessLoad(8, "vector", "vector.service", written=80 * MIB)
SECRETS, CONFIGMAPS = ResourceScope("secrets"), ResourceScope("configmaps", "shop")
WRITE_LOOP = WriteSample(300, CONFIGMAPS, 280, 280 * 4096, "configmaps shop/prices", 70)


def make_member_profile(member=THIRD_ID, *, fsync=0.003, lateness=0.001, traffic=None, ranges=(), **host):
    metrics = DiskMetrics(fsync=Timing(30, fsync, fsync, fsync), traffic=traffic or Traffic(MIB, 50_000, 30))
    return MemberProfile(
        member, metrics, lateness, HostLoad(**{"device": IDLE_DISK, "etcd": NORMAL_ETCD_LOAD, **host}), ranges
    )


def add_profile(*changed, view=None, profiled_at=NOW, **fields):
    members = {
        profile.member_id: profile
        for profile in (*map(make_member_profile, (LEADER_ID, SECOND_ID, THIRD_ID)), *changed)
    }
    return replace(
        view or make_healthy_view(), profile=Profile(profiled_at, tuple(members.values()), **fields)
    )


def list_causes(view):
    return {member: bottleneck.cause for member, bottleneck in find_bottlenecks(view).items()}


def list_culprits(view, member=THIRD_ID):
    return [culprit.name for culprit in find_bottlenecks(view)[member].culprits]


def test_ordinary_load_has_no_bottleneck():
    leases = WriteSample(60, ResourceScope("leases", "kube-node-lease"), 30, 9000, "leases node-1", 1)
    busy = make_member_profile(
        other_processes=(CPU_HOG, HEAVY_WRITER), device=replace(IDLE_DISK, written=90 * MIB)
    )
    assert not find_bottlenecks(
        add_profile(busy, writes=leases, links=(PeerLink(LEADER_ID, THIRD_ID, 0.02),))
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
        (make_member_profile(traffic=Traffic(compacting=0.7)), Cause.COMPACTING, []),
        (make_member_profile(fsync=0.2, traffic=Traffic(compacting=0.7)), Cause.SLOW_DISK, ["vda4"]),
        (make_member_profile(fsync=0.2, traffic=Traffic(defragmenting=True)), Cause.DEFRAGMENTING, []),
        (make_member_profile(traffic=Traffic(60 * MIB)), Cause.LARGE_READS, []),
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
    assert set(bottleneck.alternative_causes) == {Cause.SLOW_DISK, Cause.SHORT_OF_CPU}
    assert not [finding for finding in collect_findings(view, assess_cluster_health(view)) if finding.cause]


@pytest.mark.parametrize("traffic", [Traffic(90 * MIB, snapshot=True), Traffic(9 * MIB, 1.5 * MIB)])
def test_snapshot_and_watch_traffic_do_not_count_as_large_reads(traffic):
    assert not find_bottlenecks(add_profile(make_member_profile(traffic=traffic)))


def test_slow_links_that_share_a_member_are_blamed_on_that_member():
    links = tuple(
        PeerLink(*pair, 0.3) for pair in ((LEADER_ID, THIRD_ID), (THIRD_ID, LEADER_ID), (SECOND_ID, THIRD_ID))
    )
    view = add_profile(links=links)
    assert list_causes(view) == {THIRD_ID: Cause.SLOW_NETWORK}
    assert list_culprits(view) == ["masternode1", "masternode2"]


def test_slow_link_gives_a_single_finding_for_both_members():
    view = add_profile(links=(PeerLink(SECOND_ID, THIRD_ID, 0.08), PeerLink(THIRD_ID, SECOND_ID, 0.08)))
    assert list_causes(view) == {SECOND_ID: Cause.SLOW_NETWORK, THIRD_ID: Cause.SLOW_NETWORK}
    assert [
        finding.code for finding in collect_findings(view, assess_cluster_health(view)) if finding.cause
    ] == [FindingCode.NETWORK_SLOW]


def test_slow_link_may_be_a_cpu_shortage_when_the_etcd_process_also_lags():
    bottlenecks = find_bottlenecks(
        add_profile(make_member_profile(lateness=0.2), links=(PeerLink(SECOND_ID, THIRD_ID, 0.08),))
    )
    assert {
        (bottleneck.confidence, bottleneck.alternative_causes) for bottleneck in bottlenecks.values()
    } == {(Confidence.UNSURE, (Cause.SHORT_OF_CPU,))}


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


def test_platform_process_is_named_as_culprit_with_advice_not_to_stop_it():
    server = ProcessLoad(9, "kube-apiserver", cpu=6.0, is_platform_process=True)
    view = add_profile(make_member_profile(lateness=0.06, etcd=EtcdLoad(0.05, 4), other_processes=(server,)))
    assert list_culprits(view) == [server.label] and "Do not stop" in find_bottlenecks(view)[THIRD_ID].step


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
    once = make_member_profile(traffic=Traffic(10 * MIB), ranges=(SlowRange(SECRETS, 1, 4000, 30 * MIB),))
    assert find_bottlenecks(add_profile(once))[THIRD_ID].confidence is Confidence.UNSURE


def test_delay_in_a_single_direction_is_not_a_slow_link():
    assert not find_bottlenecks(
        add_profile(links=(PeerLink(SECOND_ID, THIRD_ID, 0.06), PeerLink(THIRD_ID, SECOND_ID, 0.001)))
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


def test_compaction_on_all_members_gives_a_single_finding_without_an_action():
    view = add_profile(
        *(
            make_member_profile(item, traffic=Traffic(compacting=0.7))
            for item in (LEADER_ID, SECOND_ID, THIRD_ID)
        )
    )
    assert [
        (item.cause, item.action)
        for item in collect_findings(view, assess_cluster_health(view))
        if item.cause
    ] == [(Cause.COMPACTING, None)]
