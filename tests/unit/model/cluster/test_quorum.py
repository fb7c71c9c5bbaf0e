"""The quorum arithmetic that decides whether a member can be removed."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdtui.model.cluster.quorum import Quorum, check_member_removal, compute_quorum
from etcdtui.model.membership.members import Member


def make_members(voters: int, learners: int = 0) -> list[Member]:
    named = [Member(i + 1, f"m{i + 1}") for i in range(voters)]
    return named + [Member(100 + i, f"l{i + 1}", learner=True) for i in range(learners)]


@pytest.mark.parametrize(
    ("voters", "needed", "tolerated"),
    [(1, 1, 0), (2, 2, 0), (3, 2, 1), (4, 3, 1), (5, 3, 2), (6, 4, 2), (7, 4, 3), (8, 5, 3), (9, 5, 4)],
)
def test_quorum_size_and_fault_tolerance_match_the_etcd_documentation(voters, needed, tolerated):
    quorum = Quorum(voters, voters)
    assert (quorum.needed, quorum.fault_tolerance, quorum.has_majority) == (needed, tolerated, True)
    assert Quorum(voters, needed).has_majority and not Quorum(voters, needed - 1).has_majority


def test_cluster_without_voters_has_no_quorum():
    assert not Quorum(0, 0).has_majority and Quorum(0, 0).fault_tolerance == 0


VOTER_COUNTS = st.integers(min_value=1, max_value=9)


@given(VOTER_COUNTS, st.integers(min_value=0, max_value=3), st.data())
def test_allowed_removal_always_keeps_quorum_for_any_mix_of_members(voters, learners, data):
    all_members = make_members(voters, learners)
    ids = [m.id for m in all_members]
    healthy = data.draw(st.sets(st.sampled_from(ids)))
    target = data.draw(st.sampled_from(ids))
    before = compute_quorum(all_members, healthy)
    assert before.voters == voters and before.healthy == len([i for i in healthy if i < 100])
    assert before.has_majority == (before.healthy > voters / 2)
    if before.has_majority:  # it tolerates exactly this many more failures
        assert Quorum(voters, before.healthy - before.fault_tolerance).has_majority
        assert not Quorum(voters, before.healthy - before.fault_tolerance - 1).has_majority

    verdict = check_member_removal(all_members, healthy, target)
    rest = [m for m in all_members if m.id != target]
    after = compute_quorum(rest, healthy)
    assert verdict.reason.endswith(".") and len(verdict.reason) > 20
    if verdict.allowed:
        assert before.has_majority and after.has_majority
        # A healthy voter is never removed while an unhealthy voter remains.
        if target < 100 and target in healthy:
            assert all(m.learner or m.id in healthy for m in rest)
    elif before.has_majority and target < 100 and after.has_majority:
        assert target in healthy and any(not m.learner and m.id not in healthy for m in rest)
    if target >= 100:
        assert verdict.allowed == before.has_majority


def test_failed_member_of_three_can_be_removed():
    verdict = check_member_removal(make_members(3), {1, 2}, 3)
    assert verdict.allowed and "2 of 2 healthy afterwards, 2 needed" in verdict.reason


def test_removal_of_a_healthy_member_is_refused_while_another_is_down():
    verdict = check_member_removal(make_members(3), {1, 2}, 2)
    assert not verdict.allowed and "quorum would be lost" in verdict.reason


def test_removal_is_refused_without_quorum():
    verdict = check_member_removal(make_members(3), {1}, 3)
    assert not verdict.allowed and "no quorum" in verdict.reason


def test_last_voter_cannot_be_removed():
    verdict = check_member_removal(make_members(1, 1), {1, 100}, 1)
    assert not verdict.allowed and "last voting member" in verdict.reason


def test_member_that_never_started_counts_as_a_voter():
    new = Member(9, "", ("https://10.0.0.9:2380",))
    all_members = [*make_members(3), new]
    assert compute_quorum(all_members, {1, 2, 3}).needed == 3
    assert check_member_removal(all_members, {1, 2, 3}, 9).allowed
    assert not check_member_removal(all_members, {1, 2, 3}, 1).allowed


def test_healthy_member_of_five_can_be_removed_only_if_all_are_healthy():
    assert check_member_removal(make_members(5), {1, 2, 3, 4, 5}, 1).allowed
    assert not check_member_removal(make_members(5), {1, 2, 3, 4}, 1).allowed


def test_unknown_member_cannot_be_removed():
    assert not check_member_removal(make_members(3), {1, 2, 3}, 0xABC).allowed
    assert "abc" in check_member_removal(make_members(3), {1, 2, 3}, 0xABC).reason
