"""Builders for cluster views: a healthy three-member cluster, and members in various failed states."""

from dataclasses import replace
from itertools import permutations

from etcdtui.model.backups.host_files import ListedFile
from etcdtui.model.cluster.invariants.api_caches import CacheCheck, CacheState, CacheSurvey
from etcdtui.model.cluster.invariants.observations import (
    MemberProgress,
    NetworkSurvey,
    PeerPortCheck,
    PortState,
    RaftPosition,
)
from etcdtui.model.cluster.measurements.latency import LatencySeries, ReadTimes
from etcdtui.model.cluster.platform import (
    DiskSpace,
    HostFacts,
    NodeFacts,
    OperatorFacts,
    OperatorMemberReport,
    PodFacts,
)
from etcdtui.model.cluster.platform_facts import PlatformFacts
from etcdtui.model.cluster.view import ClusterView, EndpointTransport, EndpointView, HostView
from etcdtui.model.membership.members import DiskMetrics, EndpointStatus, Member, MemberList, Timing
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from tests.support.clusters.api_facts import (
    change_facts,
    make_platform_facts,
)

NOW = 1_790_000_000.0
NODE_NAMES = ("masternode1", "masternode2", "masternode3")
MIB = 1024 * 1024


def make_member(number: int, **changes: object) -> Member:
    base = Member(
        0xA0 + number,
        f"masternode{number}",
        (f"https://192.168.50.{number + 9}:2380",),
        (f"https://192.168.50.{number + 9}:2379",),
    )
    return replace(base, **changes)  # type: ignore[arg-type]


def make_member_status(number: int, **changes: object) -> EndpointStatus:
    base = EndpointStatus(
        cluster_id=0xC1,
        member_id=0xA0 + number,
        version="3.5.14",
        db_size=92 * MIB,
        db_in_use=61 * MIB,
        leader_id=0xA1,
        raft_term=7,
        raft_index=1000,
        raft_applied=1000,
        revision=900,
        quota=8 * 1024 * MIB,
    )
    return replace(base, **changes)  # type: ignore[arg-type]


def make_endpoint(number: int, **changes: object) -> EndpointView:
    base = EndpointView(
        url=f"https://192.168.50.{number + 9}:2379",
        member_id=0xA0 + number,
        status=Reading(make_member_status(number), NOW - 0.5),
        reads=Reading(ReadTimes(0.002, 0.001, 0.001), NOW - 0.5),
        linearizable=LatencySeries((0.002,) * 10),
        serializable=LatencySeries((0.001,) * 10),
        metrics=Reading(DiskMetrics(0.004, 0.008, 0.002, 1, 8 * 1024 * MIB, 10.0), NOW - 5),
        transport=EndpointTransport.PIPE,
        progress=MemberProgress((RaftPosition(999, 999, 899), RaftPosition(1000, 1000, 900)), NOW - 60),
    )
    return replace(base, **changes)  # type: ignore[arg-type]


def make_fsync_endpoint(
    number: int, p99: float, *, median: float | None = None, **changes: object
) -> EndpointView:
    """Return a member with this fsync latency, whose process otherwise responds quickly."""
    fsync = Timing(40, p99 if median is None else median, p99)
    metrics = Reading(DiskMetrics(p99, 0.04, window=10.0, fsync=fsync), NOW)
    return make_endpoint(number, **{"metrics": metrics, "diskless": LatencySeries((0.001,) * 5), **changes})


def make_host_view(number: int, **changes: object) -> HostView:
    facts = HostFacts(
        hostname=f"masternode{number}",
        clock_offset=0.01,
        data_disk=DiskSpace("/var", 100 * 1024 * MIB, 50 * 1024 * MIB),
        backup_disk=DiskSpace("/var", 100 * 1024 * MIB, 50 * 1024 * MIB),
        backups=tuple(make_host_backup_files(number)) if number == 2 else (),
        has_backup_script=True,
        etcdctl="path",
        openssl=True,
    )
    base = HostView(
        f"masternode{number}",
        f"192.168.50.{number + 9}",
        f"masternode{number}",
        Reading(0.001, NOW - 0.5),
        Reading(facts, NOW - 3),
    )
    return replace(base, **changes)  # type: ignore[arg-type]


def make_host_backup_files(number: int, stamp: str = "2026-09-21_020000") -> list[ListedFile]:
    location = (f"masternode{number}", "/home/core/backup")
    return [
        ListedFile(*location, f"snapshot_{stamp}.db", 92 * MIB + 32, NOW - 7200),
        ListedFile(*location, f"static_kuberesources_{stamp}.tar.gz", 70_000, NOW - 7200),
    ]


def make_api_reading(**changes: object) -> Reading[PlatformFacts]:
    base = make_platform_facts(
        version="4.16.3",
        nodes=tuple(NodeFacts(name, "192.168.50.1", True) for name in NODE_NAMES),
        pods=tuple(PodFacts(f"etcd-{name}", name, 4, 4, "Running") for name in NODE_NAMES),
        operators=(OperatorFacts("etcd", True, False, False),),
        member_report=OperatorMemberReport(3, 3, "3 members are available", NOW - 9000),
    )
    return Reading(change_facts(base, **changes), NOW - 4)


def make_open_network() -> NetworkSurvey:
    """Return checks in which up to five members have reached each other's peer ports."""
    links = permutations(range(0xA1, 0xA6), 2)
    return NetworkSurvey(
        tuple(PeerPortCheck(source, target, PortState.OPEN, NOW - 30) for source, target in links)
    )


def make_healthy_view(**changes: object) -> ClusterView:
    base = ClusterView(
        name="prod",
        now=NOW,
        members=Reading(MemberList(0xC1, tuple(make_member(n) for n in (1, 2, 3)), 0xA1), NOW - 1),
        endpoints=tuple(make_endpoint(n) for n in (1, 2, 3)),
        hosts=tuple(make_host_view(n) for n in (1, 2, 3)),
        api=make_api_reading(),
        api_configured=True,
        query_host="masternode1",
        started=NOW - 60,
        network=make_open_network(),
        api_caches=CacheSurvey(NOW, tuple(CacheCheck(name, CacheState.CURRENT) for name in NODE_NAMES)),
    )
    return replace(base, **changes)  # type: ignore[arg-type]


def make_down_endpoint(
    number: int, fault: Fault = Fault.REFUSED, message: str = "connection refused"
) -> EndpointView:
    """Return a member that has not responded for 14 seconds."""
    problem = SourceFailure(fault, f"https://192.168.50.{number + 9}:2379: {message}.")
    return make_endpoint(
        number,
        status=Reading(make_member_status(number), NOW - 14, problem, NOW - 14),
        reads=Reading(ReadTimes(0.002, 0.001), NOW - 14, problem, NOW - 14),
        linearizable=LatencySeries((0.002,) * 10 + (None,) * 14),
    )


def make_leaderless_endpoint(number: int) -> EndpointView:
    """Return a member that responds but has no leader."""
    problem = SourceFailure(Fault.NO_LEADER, "No leader: no read can be confirmed.")
    return make_endpoint(
        number,
        status=Reading(make_member_status(number, leader_id=0, errors=("etcdserver: no leader",)), NOW - 0.5),
        reads=Reading(ReadTimes(0.002, 0.001), NOW - 14, problem, NOW - 13),
    )


def make_view_with_endpoints(*endpoints: EndpointView) -> ClusterView:
    return make_healthy_view(endpoints=endpoints)
