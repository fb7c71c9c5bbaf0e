"""Finds members whose revisions contradict each other, although they are polled at different moments.

All members apply the same raft entries, and an entry raises the revision by at most one. So a position of one
member gives a lowest possible revision for any applied index, and a member below that has missed writes. This
cannot see different values at equal revisions; only the key hashes show those.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from itertools import permutations

from etcdtui.model.cluster.identity_key import cache_per_view
from etcdtui.model.cluster.invariants.observations import RaftPosition
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import Unknown

# etcd does not read the revision and the indexes at one instant, so a single response may mislead.
MIN_CONTRADICTING_RESPONSES = 2


@dataclass(frozen=True, slots=True)
class RevisionGap:
    """Evidence that one member lacks at least ``revisions`` that another member has."""

    behind_id: int
    ahead_id: int
    revisions: int


@dataclass(frozen=True, slots=True)
class RevisionComparison:
    """The result of comparing the members in ``compared_ids``.

    ``minority_ids`` are the members that disagree with a majority of the voters, and is empty if there is no
    such majority. ``unconfirmed_gaps`` are those that only one response showed.

    ``restored_ids`` are the members that alone have the revisions which a restore added. They are the
    reference, and all that are behind them count as the minority, however many they are.
    """

    compared_ids: frozenset[int] = frozenset()
    gaps: tuple[RevisionGap, ...] = ()
    minority_ids: frozenset[int] = frozenset()
    unconfirmed_gaps: tuple[RevisionGap, ...] = ()
    restored_ids: frozenset[int] = frozenset()

    @property
    def is_in_doubt(self) -> bool:
        return bool(self.unconfirmed_gaps)


@cache_per_view
def compare_revisions(view: ClusterView) -> RevisionComparison:
    """Compare the members that currently follow a leader of the listed cluster."""
    member_list = view.member_list
    if isinstance(member_list, Unknown):
        return RevisionComparison()
    positions_by_id = {}
    for member in member_list.members:
        endpoint = view.find_endpoint(member)
        status = endpoint.status.get_if_fresh(view.now, endpoint.max_age) if endpoint else None
        if endpoint is None or status is None or not status.leader_id or not endpoint.progress.positions:
            continue
        if (status.cluster_id, status.member_id) == (member_list.cluster_id, member.id):
            positions_by_id[member.id] = endpoint.progress.positions
    voter_ids = frozenset(member.id for member in member_list.voters)
    return compare_positions(positions_by_id, voter_ids)


def compare_positions(
    positions_by_id: Mapping[int, Sequence[RaftPosition]], voter_ids: frozenset[int]
) -> RevisionComparison:
    """Compare the recent positions of members of one cluster, given by member ID."""
    compared_ids = frozenset(positions_by_id)
    # Members mostly report the same positions, so this is much cheaper than comparing each pair.
    distinct = {position for positions in positions_by_id.values() for position in positions}
    if not any(_count_missing_revisions(own, distinct) for own in distinct):
        return RevisionComparison(compared_ids)
    gaps = []
    unconfirmed = []
    for behind_id, ahead_id in permutations(positions_by_id, 2):
        own_positions = positions_by_id[behind_id]
        shortfalls = [_count_missing_revisions(own, positions_by_id[ahead_id]) for own in own_positions]
        shortfalls = sorted((count for count in shortfalls if count > 0), reverse=True)
        if len(shortfalls) >= MIN_CONTRADICTING_RESPONSES:
            gaps.append(RevisionGap(behind_id, ahead_id, shortfalls[MIN_CONTRADICTING_RESPONSES - 1]))
        elif shortfalls:
            unconfirmed.append(RevisionGap(behind_id, ahead_id, shortfalls[0]))
    # Only a restore raises the revision by more than the whole raft log has entries.
    log_length = max(position.committed for position in distinct)
    if raised := [gap for gap in gaps if gap.revisions > log_length]:
        behind_ids = frozenset(gap.behind_id for gap in raised)
        restored_ids = frozenset(gap.ahead_id for gap in raised) - behind_ids
        return RevisionComparison(compared_ids, tuple(gaps), behind_ids, tuple(unconfirmed), restored_ids)
    minority_ids = _find_minority(compared_ids, gaps, voter_ids)
    return RevisionComparison(compared_ids, tuple(gaps), minority_ids, tuple(unconfirmed))


def _count_missing_revisions(own: RaftPosition, others: Iterable[RaftPosition]) -> int:
    """Return how far ``own`` is below the lowest revision that another member's positions allow."""
    lowest_allowed = own.revision
    for other in others:
        if other.revision > lowest_allowed:
            # The commit index is the safe bound: a revision appears before its entry counts as applied.
            entries_ahead = max(0, other.committed - own.applied, other.applied - own.applied)
            lowest_allowed = max(lowest_allowed, other.revision - entries_ahead)
    return lowest_allowed - own.revision


def _find_minority(
    compared_ids: frozenset[int], gaps: Sequence[RevisionGap], voter_ids: frozenset[int]
) -> frozenset[int]:
    """Return the members that contradict a majority of the voters, provided that this majority agrees."""
    conflicts = {frozenset((gap.behind_id, gap.ahead_id)) for gap in gaps}
    minority_ids = set()
    for member_id in compared_ids:
        opponents = {other_id for other_id in voter_ids if frozenset((member_id, other_id)) in conflicts}
        opponents_agree = not any(conflict <= opponents for conflict in conflicts)
        if 2 * len(opponents) > len(voter_ids) and opponents_agree:
            minority_ids.add(member_id)
    return frozenset(minority_ids)
