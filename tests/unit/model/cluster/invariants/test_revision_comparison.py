"""Comparing the revisions of members that are polled at different moments."""

import random
from itertools import accumulate

import pytest

from etcdtui.model.cluster.invariants.observations import MemberProgress, RaftPosition
from etcdtui.model.cluster.invariants.revisions import RevisionGap, compare_positions
from tests.support.clusters.views import NOW, make_member_status
from tests.support.tiers import parametrize_by_tier

VOTERS = frozenset({1, 2, 3})


def make_idle_positions(revision: int, count: int = 2) -> list[RaftPosition]:
    return [RaftPosition(100, 100, revision)] * count


def poll_busy_cluster(seed: int, missed_by_third: int) -> dict[int, list[RaftPosition]]:
    """Poll three members at their own moments while about 200 entries a second are committed."""
    generator = random.Random(seed)
    # One entry in 200 changes no key, as a lease grant or a compaction does.
    revisions = list(accumulate(generator.random() > 0.005 for _ in range(3000)))
    positions: dict[int, list[RaftPosition]] = {}
    for member_id in VOTERS:
        phase = generator.randrange(200)
        for poll in range(5):
            applied = 500 + phase + 200 * poll
            committed = applied + generator.choice((0, 0, 0, 1, 2))
            # The revision of an entry is visible before the entry counts as applied.
            revision = revisions[generator.randint(applied, min(applied + 1, committed))]
            missed = missed_by_third if member_id == 3 else 0
            positions.setdefault(member_id, []).append(RaftPosition(committed, applied, revision - missed))
    return positions


@parametrize_by_tier("seed", range(100), quick=range(25))
def test_members_with_equal_data_never_show_a_gap_under_load(seed):
    comparison = compare_positions(poll_busy_cluster(seed, missed_by_third=0), VOTERS)
    assert (comparison.gaps, comparison.is_in_doubt) == ((), False)


@parametrize_by_tier("seed", range(100), quick=range(25))
def test_member_that_missed_a_few_writes_is_found_under_load(seed):
    comparison = compare_positions(poll_busy_cluster(seed, missed_by_third=5), VOTERS)
    assert comparison.minority_ids == {3}
    assert all(gap.behind_id == 3 and gap.revisions <= 6 for gap in comparison.gaps)


def test_one_missing_revision_is_found_in_an_idle_cluster():
    positions = {1: make_idle_positions(60), 2: make_idle_positions(60), 3: make_idle_positions(59)}
    comparison = compare_positions(positions, VOTERS)
    assert set(comparison.gaps) == {RevisionGap(3, 1, 1), RevisionGap(3, 2, 1)}
    assert comparison.minority_ids == {3}


def test_member_with_more_revisions_than_the_majority_is_the_minority():
    positions = {1: make_idle_positions(60), 2: make_idle_positions(75), 3: make_idle_positions(60)}
    assert compare_positions(positions, VOTERS).minority_ids == {2}


def test_lagging_member_is_not_taken_for_one_with_different_data():
    positions = {1: make_idle_positions(60), 2: make_idle_positions(60), 3: [RaftPosition(100, 70, 30)] * 2}
    assert compare_positions(positions, VOTERS).gaps == ()


def test_single_contradicting_response_only_asks_for_another():
    comparison = compare_positions({1: make_idle_positions(60), 2: make_idle_positions(59, count=1)}, VOTERS)
    assert (comparison.gaps, comparison.is_in_doubt) == ((), True)


@pytest.mark.parametrize("revisions", [(60, 50), (60, 50, 40)])
def test_nobody_is_blamed_without_a_majority_that_agrees(revisions):
    positions = {number: make_idle_positions(revision) for number, revision in enumerate(revisions, 1)}
    comparison = compare_positions(positions, VOTERS)
    assert comparison.gaps and not comparison.minority_ids


@pytest.mark.parametrize("change", [{"cluster_id": 0xC2}, {"member_id": 0xB1}, {"raft_index": 4}])
def test_positions_from_before_a_restore_or_replacement_are_forgotten(change):
    before = make_member_status(1)
    progress = MemberProgress().with_status(None, before, NOW - 1)
    progress = progress.with_status(before, make_member_status(1, **change), NOW)
    assert (len(progress.positions), progress.responding_since) == (1, NOW)
