"""Chooses the member that should take over when the leader goes away or is slow."""

from __future__ import annotations

from etcdtui.model.cluster.health import MemberHealth, MemberState, judge
from etcdtui.model.cluster.measurements.slowness import get_metrics, has_slow_flushes, is_starved
from etcdtui.model.cluster.member_state import LAGGING
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.bottlenecks import find_bottlenecks
from etcdtui.model.diagnosis.causes import Cause


def heir(view: ClusterView, member_id: int) -> MemberHealth | None:
    """Return the best follower to take over: one that is not slow, reads fastest and lags least."""

    def rank(row: MemberHealth) -> tuple[bool, float, int, str]:
        median = row.endpoint.linearizable.percentile(0.5) if row.endpoint else None
        return (
            _is_slow(view, row),
            1.0 if median is None else round(median, 3),
            row.lag or 0,
            row.member.label,
        )

    followers = [r for r in judge(view).members if r.member.id != member_id and r.role == "follower"]
    fit = [r for r in followers if r.well and r.lag is not None and r.lag <= LAGGING]
    return min(fit, key=rank, default=None)


def find_quick_heir(view: ClusterView, row: MemberHealth) -> MemberHealth | None:
    """Return the follower that should take over from this slow member.

    Return None if the member is not the leader, or if no follower is faster.
    """
    best = heir(view, row.member.id) if row.role == "leader" else None
    if best is None or _is_slow(view, best):
        return None
    # If the disks are similar, the same advice would immediately apply to the new leader.
    own = find_bottlenecks(view).get(row.member.id)
    alike = 2 * _time_flush(view, best) > _time_flush(view, row)
    return None if own is not None and own.cause is Cause.SLOW_DISK and alike else best


def _time_flush(view: ClusterView, row: MemberHealth) -> float:
    seen = view.profile.member(row.member.id) if view.profile else None
    return seen.metrics.fsync.mean if seen and seen.metrics else 0.0


def _is_slow(view: ClusterView, row: MemberHealth) -> bool:
    metrics = get_metrics(view, row)
    flushes = metrics is not None and has_slow_flushes(metrics)
    own = find_bottlenecks(view).get(row.member.id)
    blamed = own is not None and own.cause is not Cause.WAITS
    return row.state is MemberState.SLOW or flushes or blamed or is_starved(row)
