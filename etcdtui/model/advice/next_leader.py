"""Which member should lead when the leader goes away. Pure."""

from __future__ import annotations

from etcdtui.model.cluster.health import MemberHealth, MemberState, judge
from etcdtui.model.cluster.member_state import LAGGING
from etcdtui.model.cluster.view import ClusterView


def heir(view: ClusterView, member_id: int) -> MemberHealth | None:
    """The follower to which the leadership is best moved: not slow, quick, close behind."""

    def rank(row: MemberHealth) -> tuple[bool, float, int, str]:
        median = row.endpoint.linearizable.percentile(0.5) if row.endpoint else None
        slow = row.state is MemberState.SLOW
        return slow, 1.0 if median is None else round(median, 3), row.lag or 0, row.member.label

    followers = [r for r in judge(view).members if r.member.id != member_id and r.role == "follower"]
    fit = [r for r in followers if r.well and r.lag is not None and r.lag <= LAGGING]
    return min(fit, key=rank, default=None)
