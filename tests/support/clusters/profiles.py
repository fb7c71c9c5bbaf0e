"""Builders for views with a profile, and with delays in the members' logs and in etcdtui's own reads."""

from dataclasses import replace

from etcdtui.model.cluster.measurements.history import GraphMetric
from etcdtui.model.cluster.measurements.profile import (
    DeviceLoad,
    EtcdLoad,
    HostLoad,
    LogEvent,
    LogEventKind,
    MemberProfile,
    Profile,
)
from etcdtui.model.diagnosis.slowness.bottlenecks import find_bottlenecks
from etcdtui.model.membership.members import DiskMetrics, Timing, Traffic
from tests.support.clusters.views import MIB, NOW, make_healthy_view

MEMBER_IDS = LEADER_ID, SECOND_ID, THIRD_ID = 0xA1, 0xA2, 0xA3
NORMAL_ETCD_LOAD = EtcdLoad(running=0.1, waiting=0.01, written=100_000)
IDLE_DISK = DeviceLoad("vda4", 200_000, 0.001, 0.05)
SATURATED_DISK = DeviceLoad("vda4", 200_000, 0.04, 0.95)


def make_metrics(*, fsync=0.003, requests=0.003, traffic=None):
    """Return metrics with these mean times of fsyncs and requests."""
    return DiskMetrics(
        window=1.5,
        fsync=Timing(30, fsync, fsync, fsync),
        requests=Timing(90, requests, requests, requests),
        traffic=traffic or Traffic(MIB, 50_000, 30),
    )


def make_member_profile(
    member=THIRD_ID, *, fsync=0.003, requests=0.003, lateness=0.001, traffic=None, ranges=(), log=(), **host
):
    metrics = make_metrics(fsync=fsync, requests=requests, traffic=traffic)
    load = HostLoad(**{"device": IDLE_DISK, "etcd": NORMAL_ETCD_LOAD, "memory_total": 16_000 * MIB, **host})
    events = tuple(sorted(log, key=lambda event: event.at))
    return MemberProfile(member, metrics, lateness, load, ranges, log_events=events)


def add_slices(member, *slices):
    intervals = tuple((NOW - 1.5 * (len(slices) - number), part) for number, part in enumerate(slices, 1))
    return replace(member, metrics=replace(member.metrics, intervals=intervals))


def make_log(ages, seconds=0.6, kind=LogEventKind.SLOW_REQUEST):
    """Return an event for each age in seconds."""
    return [LogEvent(kind, NOW - age, seconds, line=kind.value) for age in ages]


def add_profile(*changed, view=None, profiled_at=NOW, **fields):
    members = {profile.member_id: profile for profile in (*map(make_member_profile, MEMBER_IDS), *changed)}
    return replace(
        view or make_healthy_view(), profile=Profile(profiled_at, tuple(members.values()), **fields)
    )


def add_reads(view, ages, seconds, name="masternode3"):
    history = view.history
    for age in sorted(ages, reverse=True):
        history = history.add_sample(GraphMetric.READ, name, NOW - age, seconds)
    return replace(view, history=history, started=NOW - 600)


def list_causes(view):
    return {member: bottleneck.cause for member, bottleneck in find_bottlenecks(view).items()}
