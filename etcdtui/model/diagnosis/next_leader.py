"""Chooses the member that should take over when the leader goes away or is slow."""

from __future__ import annotations

from etcdtui.model.cluster.health import MemberHealth, MemberState, assess_cluster_health
from etcdtui.model.cluster.measurements.slowness import get_recent_metrics, has_slow_fsyncs, is_cpu_starved
from etcdtui.model.cluster.member_state import MAX_LAG_ENTRIES
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.bottlenecks import find_bottlenecks
from etcdtui.model.diagnosis.causes import Cause


def choose_next_leader(view: ClusterView, leader_id: int) -> MemberHealth | None:
    """Return the best follower to take over: one that is not slow, reads fastest and lags least."""

    def rank(row: MemberHealth) -> tuple[bool, float, int, str]:
        median = row.endpoint.linearizable.percentile(0.5) if row.endpoint else None
        read_seconds = 1.0 if median is None else round(median, 3)  # an unknown latency counts as slow
        return _is_member_slow(view, row), read_seconds, row.lag or 0, row.member.label

    followers = [
        row
        for row in assess_cluster_health(view).members
        if row.member.id != leader_id and row.role == "follower"
    ]
    candidates = [
        row for row in followers if row.is_healthy and row.lag is not None and row.lag <= MAX_LAG_ENTRIES
    ]
    return min(candidates, key=rank, default=None)


def find_faster_leader(view: ClusterView, row: MemberHealth) -> MemberHealth | None:
    """Return the follower that should take over from this slow member.

    Return None if the member is not the leader, or if no follower is faster.
    """
    candidate = choose_next_leader(view, row.member.id) if row.role == "leader" else None
    if candidate is None or _is_member_slow(view, candidate):
        return None
    # If the follower's disk is not at least twice as fast, the same advice would immediately apply to it.
    diagnosis = find_bottlenecks(view).get(row.member.id)
    disks_are_similar = 2 * _get_mean_fsync_time(view, candidate) > _get_mean_fsync_time(view, row)
    if diagnosis is not None and diagnosis.cause is Cause.SLOW_DISK and disks_are_similar:
        return None
    return candidate


def _get_mean_fsync_time(view: ClusterView, row: MemberHealth) -> float:
    member_profile = view.profile.find_member(row.member.id) if view.profile else None
    return member_profile.metrics.fsync.mean if member_profile and member_profile.metrics else 0.0


def _is_member_slow(view: ClusterView, row: MemberHealth) -> bool:
    metrics = get_recent_metrics(view, row)
    fsyncs_are_slow = metrics is not None and has_slow_fsyncs(metrics)
    diagnosis = find_bottlenecks(view).get(row.member.id)
    is_bottleneck = diagnosis is not None and diagnosis.cause is not Cause.WAITING_FOR_MEMBER
    return row.state is MemberState.SLOW or fsyncs_are_slow or is_bottleneck or is_cpu_starved(row)
