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
from tests.views import MIB, NOW, endpoint, flushing, gone, healthy, leaderless, with_endpoints

LEADER, SECOND, THIRD = 0xA1, 0xA2, 0xA3
ETCD = EtcdLoad(running=0.1, waiting=0.01, written=100_000)
IDLE = DeviceLoad("vda4", 200_000, 0.001, 0.05)
STRAINED = DeviceLoad("vda4", 200_000, 0.04, 0.95)
HOG = ProcessLoad(7, "buildah", "pod ci/build-1", cpu=3.0, memory=9000 * MIB)
WRITER = ProcessLoad(8, "vector", "vector.service", written=80 * MIB)
SECRETS, MAPS = ResourceScope("secrets"), ResourceScope("configmaps", "shop")
LOOP = WriteSample(300, MAPS, 280, 280 * 4096, "configmaps shop/prices", 70)


def profile_member(member=THIRD, *, fsync=0.003, lateness=0.001, traffic=None, ranges=(), **host):
    metrics = DiskMetrics(fsync=Timing(30, fsync, fsync, fsync), traffic=traffic or Traffic(MIB, 50_000, 30))
    return MemberProfile(
        member, metrics, lateness, HostLoad(**{"device": IDLE, "etcd": ETCD, **host}), ranges
    )


def add_profile(*changed, view=None, at=NOW, **more):
    members = {one.member_id: one for one in (*map(profile_member, (LEADER, SECOND, THIRD)), *changed)}
    return replace(view or healthy(), profile=Profile(at, tuple(members.values()), **more))


def list_causes(view):
    return {member: found.cause for member, found in find_bottlenecks(view).items()}


def list_culprits(view, member=THIRD):
    return [one.name for one in find_bottlenecks(view)[member].culprits]


def test_ordinary_load_has_no_bottleneck():
    leases = WriteSample(60, ResourceScope("leases", "kube-node-lease"), 30, 9000, "leases node-1", 1)
    busy = profile_member(other_processes=(HOG, WRITER), device=replace(IDLE, written=90 * MIB))
    assert not find_bottlenecks(add_profile(busy, writes=leases, links=(PeerLink(LEADER, THIRD, 0.02),)))
    assert not needs_profiling(healthy(), include_early_signs=True)


@pytest.mark.parametrize(
    ("member", "cause", "culprits"),
    [
        (profile_member(fsync=0.04), Cause.SLOW_DISK, ["vda4"]),
        (profile_member(fsync=0.04, lateness=0.03, device=STRAINED), Cause.SLOW_DISK, ["vda4"]),
        (
            profile_member(
                fsync=0.2, device=replace(STRAINED, written=70 * MIB), other_processes=(HOG, WRITER)
            ),
            Cause.SLOW_DISK,
            ["vda4", "vector (vector.service)"],
        ),
        # The device is not saturated, so the writer is not blamed.
        (
            profile_member(fsync=0.2, device=replace(IDLE, written=70 * MIB), other_processes=(WRITER,)),
            Cause.SLOW_DISK,
            ["vda4"],
        ),
        # The writer uses another device.
        (profile_member(fsync=0.2, device=STRAINED, other_processes=(WRITER,)), Cause.SLOW_DISK, ["vda4"]),
        (
            profile_member(
                fsync=0.08, lateness=0.06, etcd=EtcdLoad(0.05, 1.5), other_processes=(HOG, WRITER)
            ),
            Cause.SHORT_OF_CPU,
            ["buildah (pod ci/build-1)"],
        ),
        (
            profile_member(lateness=0.05, etcd=replace(ETCD, throttled=0.9), other_processes=(HOG,)),
            Cause.SHORT_OF_CPU,
            [],
        ),
        (profile_member(lateness=0.05, steal=0.4, etcd=None), Cause.SHORT_OF_CPU, []),
        (
            profile_member(
                fsync=0.1, memory_free=0.02, etcd=replace(ETCD, faults=300), other_processes=(HOG,)
            ),
            Cause.SHORT_OF_MEMORY,
            ["buildah (pod ci/build-1)"],
        ),
        (profile_member(traffic=Traffic(compacting=0.7)), Cause.COMPACTING, []),
        (profile_member(fsync=0.2, traffic=Traffic(compacting=0.7)), Cause.SLOW_DISK, ["vda4"]),
        (profile_member(fsync=0.2, traffic=Traffic(defragmenting=True)), Cause.DEFRAGMENTING, []),
        (profile_member(traffic=Traffic(60 * MIB)), Cause.LARGE_READS, []),
        (
            profile_member(
                fsync=0.04, traffic=Traffic(60 * MIB), ranges=(SlowRange(SECRETS, 9, 4000, 60 * MIB),)
            ),
            Cause.LARGE_READS,
            ["secrets"],
        ),
    ],
)
def test_member_with_one_trouble_gets_its_cause_and_culprit(member, cause, culprits):
    view = add_profile(member)
    assert list_causes(view) == {THIRD: cause} and list_culprits(view) == culprits
    assert diagnose_member(view, THIRD, MemberProbeResult(NOW, duration=1)).cause is cause


def test_steal_is_not_blamed_for_a_member_that_gives_no_answer():
    silent = replace(profile_member(lateness=None, steal=0.2, etcd=None), metrics=None)
    assert not find_bottlenecks(add_profile(silent))


def test_slow_flushes_of_a_late_process_name_both_rivals():
    view = add_profile(profile_member(fsync=0.08, lateness=0.06))
    found = find_bottlenecks(view)[THIRD]
    assert (found.cause, found.confidence) == (Cause.SLOW, Confidence.UNSURE)
    assert set(found.alternative_causes) == {Cause.SLOW_DISK, Cause.SHORT_OF_CPU}
    assert not [one for one in collect_findings(view, assess_cluster_health(view)) if one.cause]


@pytest.mark.parametrize("traffic", [Traffic(90 * MIB, snapshot=True), Traffic(9 * MIB, 1.5 * MIB)])
def test_snapshot_and_watched_writes_are_no_large_reads(traffic):
    assert not find_bottlenecks(add_profile(profile_member(traffic=traffic)))


def test_slow_links_with_a_common_end_blame_only_that_member():
    links = tuple(PeerLink(*pair, 0.3) for pair in ((LEADER, THIRD), (THIRD, LEADER), (SECOND, THIRD)))
    view = add_profile(links=links)
    assert list_causes(view) == {THIRD: Cause.SLOW_NETWORK}
    assert list_culprits(view) == ["masternode1", "masternode2"]


def test_one_slow_link_is_one_finding_about_both_ends():
    view = add_profile(links=(PeerLink(SECOND, THIRD, 0.08), PeerLink(THIRD, SECOND, 0.08)))
    assert list_causes(view) == {SECOND: Cause.SLOW_NETWORK, THIRD: Cause.SLOW_NETWORK}
    assert [one.code for one in collect_findings(view, assess_cluster_health(view)) if one.cause] == [
        FindingCode.NETWORK_SLOW
    ]


def test_slow_link_to_a_late_member_is_not_sure():
    found = find_bottlenecks(
        add_profile(profile_member(lateness=0.2), links=(PeerLink(SECOND, THIRD, 0.08),))
    )
    assert {(one.confidence, one.alternative_causes) for one in found.values()} == {
        (Confidence.UNSURE, (Cause.SHORT_OF_CPU,))
    }


def test_followers_of_a_slow_leader_are_victims_in_its_finding():
    waiting = LatencySeries((0.3,) * 9)
    view = with_endpoints(
        flushing(1, 0.7), endpoint(2, linearizable=waiting), endpoint(3, linearizable=waiting)
    )
    view = add_profile(profile_member(LEADER, fsync=0.7), view=view)
    assert list_causes(view) == {
        LEADER: Cause.SLOW_DISK,
        SECOND: Cause.WAITING_FOR_MEMBER,
        THIRD: Cause.WAITING_FOR_MEMBER,
    }
    (finding,) = (
        one
        for one in collect_findings(view, assess_cluster_health(view))
        if one.member_id or one.code is FindingCode.QUORUM_SLOW
    )
    assert (finding.code, finding.severity, finding.alert) == (
        FindingCode.DISK_SLOW,
        Severity.WARNING,
        Alert.FSYNC,
    )


def test_mild_bottleneck_is_advice():
    view = add_profile(profile_member(fsync=0.04))
    assert [one.severity for one in collect_findings(view, assess_cluster_health(view)) if one.cause] == [
        Severity.ADVICE
    ]


def test_leadership_is_not_offered_to_a_member_with_a_bottleneck():
    view = add_profile(profile_member(LEADER, fsync=0.04), profile_member(SECOND, fsync=0.04))
    assert diagnose_member(view, LEADER, MemberProbeResult(NOW, duration=1)).next_leader_id == THIRD


def test_write_loop_is_blamed_where_it_arrives_and_strained_disks_are_victims():
    arrives = profile_member(SECOND, fsync=0.05, traffic=Traffic(MIB, 900_000, 200))
    view = add_profile(arrives, profile_member(fsync=0.05, traffic=Traffic(MIB, 1000, 200)), writes=LOOP)
    assert list_causes(view) == {SECOND: Cause.WRITE_LOAD, THIRD: Cause.WAITING_FOR_MEMBER}
    assert list_culprits(view, SECOND) == ["configmaps in shop"]


@pytest.mark.parametrize(
    ("requests", "account"),
    [
        (
            [("kubelet", "list", MAPS, 90), ("sync", "update", MAPS, 50), ("other", "patch", MAPS, 5)],
            ["sync"],
        ),
        ([("sync", "update", ResourceScope("configmaps", "elsewhere"), 50)], []),
        ([(name, "update", MAPS, 10) for name in "abc"], []),
    ],
)
def test_account_is_named_only_if_it_causes_most_of_these_requests(requests, account):
    audit = AuditSample(NOW, 60, tuple(AccountRequests(*one[:3], 100, one[3]) for one in requests))
    view = replace(add_profile(profile_member(traffic=Traffic(MIB, 900_000, 200)), writes=LOOP), audit=audit)
    assert list_culprits(view) == ["configmaps in shop", *account]


def test_old_profile_explains_nothing():
    assert not find_bottlenecks(add_profile(profile_member(fsync=0.2), at=NOW - 60))


@pytest.mark.parametrize(("taken", "cause"), [(NOW, Cause.SLOW_DISK), (NOW - 20, Cause.CUT_OFF)])
def test_failed_member_is_explained_only_by_a_profile_of_its_probe(taken, cause):
    view = with_endpoints(endpoint(1), endpoint(2), leaderless(3))
    view = add_profile(profile_member(fsync=1.2), view=view, at=taken)
    assert diagnose_member(view, THIRD, MemberProbeResult(NOW - 4, duration=4)).cause is cause


def test_dead_member_is_no_reason_for_a_profile():
    assert not needs_profiling(with_endpoints(leaderless(1), gone(2), gone(3)), include_early_signs=True)
    assert needs_profiling(with_endpoints(endpoint(1), endpoint(2), flushing(3, 0.2)))


def test_platform_process_is_named_but_not_to_be_stopped():
    server = ProcessLoad(9, "kube-apiserver", cpu=6.0, is_platform_process=True)
    view = add_profile(profile_member(lateness=0.06, etcd=EtcdLoad(0.05, 4), other_processes=(server,)))
    assert list_culprits(view) == [server.label] and "Do not stop" in find_bottlenecks(view)[THIRD].step


def test_pod_that_starts_in_a_busy_cluster_is_no_write_loop():
    churn = WriteSample(300, ResourceScope("pods", "shop"), 20, 20 * 9000, "pods shop/web", 4)
    assert not find_bottlenecks(add_profile(profile_member(traffic=Traffic(MIB, 900_000, 300)), writes=churn))


def test_failing_disk_is_not_hidden_by_a_client():
    loop = profile_member(SECOND, traffic=Traffic(MIB, 900_000, 200))
    failing = profile_member(fsync=0.3, device=STRAINED, traffic=Traffic(60 * MIB))
    assert list_causes(add_profile(loop, failing, writes=LOOP)) == {
        SECOND: Cause.WRITE_LOAD,
        THIRD: Cause.SLOW_DISK,
    }


def test_single_large_list_is_not_sure():
    once = profile_member(traffic=Traffic(10 * MIB), ranges=(SlowRange(SECRETS, 1, 4000, 30 * MIB),))
    assert find_bottlenecks(add_profile(once))[THIRD].confidence is Confidence.UNSURE


def test_delay_in_one_direction_is_no_slow_link():
    assert not find_bottlenecks(
        add_profile(links=(PeerLink(SECOND, THIRD, 0.06), PeerLink(THIRD, SECOND, 0.001)))
    )


def test_leadership_is_not_offered_between_like_disks():
    disks = (profile_member(one, fsync=0.021 if one == LEADER else 0.019) for one in (LEADER, SECOND, THIRD))
    assert (
        diagnose_member(add_profile(*disks), LEADER, MemberProbeResult(NOW, duration=1)).next_leader_id
        is None
    )


def test_compaction_on_all_members_is_one_finding_without_a_repair():
    view = add_profile(
        *(profile_member(one, traffic=Traffic(compacting=0.7)) for one in (LEADER, SECOND, THIRD))
    )
    assert [
        (one.cause, one.action) for one in collect_findings(view, assess_cluster_health(view)) if one.cause
    ] == [(Cause.COMPACTING, None)]
