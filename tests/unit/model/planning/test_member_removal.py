"""Whether a member can be removed or added, for clusters of one to nine members in any mix of states."""

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdtui.model.cluster.health import HealthLevel, MemberState
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.measurements.latency import LatencySeries
from etcdtui.model.cluster.view import ClusterView, EndpointTransport, EndpointView
from etcdtui.model.membership.members import Member, MemberList
from etcdtui.model.planning.member_removal import assess_member_removal
from etcdtui.model.sources.failures import Fault
from etcdtui.model.sources.readings import Reading
from tests.support.clusters.views import (
    NOW,
    make_down_endpoint,
    make_endpoint,
    make_leaderless_endpoint,
    make_member,
    make_member_status,
)

STATES = ("healthy", "slow", "alarm", "down", "silent", "not queried", "unstarted", "leaderless", "learner")
HEALTHY_STATES = {"healthy", "slow", "alarm"}


def make_cluster(*states: str, **changes: object) -> ClusterView:
    """Return a cluster in which member n (ID 0xA0 + n) is in the nth of these states."""
    members: list[Member] = []
    endpoints: list[EndpointView] = []
    for number, state in enumerate(states, 1):
        if state == "unstarted":
            members.append(make_member(number, name="", client_urls=()))
            continue
        members.append(make_member(number, learner=state == "learner"))
        endpoint_view = make_endpoint(number)
        if state == "slow":
            endpoint_view = make_endpoint(number, serializable=LatencySeries((0.4,) * 10))
        elif state == "alarm":
            endpoint_view = make_endpoint(
                number, status=Reading(make_member_status(number, errors=("alarm:NOSPACE",)), NOW - 0.5)
            )
        elif state == "down":
            endpoint_view = make_down_endpoint(number)
        elif state == "silent":
            endpoint_view = make_down_endpoint(number, Fault.SILENT, "no answer")
        elif state == "not queried":
            endpoint_view = make_down_endpoint(number, Fault.NOT_QUERIED, "no host to query it through")
        elif state == "leaderless":
            endpoint_view = make_leaderless_endpoint(number)
        elif state == "back":
            endpoint_view = make_endpoint(
                number, linearizable=LatencySeries((0.002, None, None, 0.002, 0.002))
            )
        endpoints.append(endpoint_view)
    listed = MemberList(0xC1, tuple(members), 0xA1)
    view = ClusterView(
        name="prod",
        now=NOW,
        members=Reading(listed, NOW - 1),
        endpoints=tuple(endpoints),
        query_host="masternode1",
        query_host_count=len(states),
    )
    return replace(view, **changes)


CLUSTERS = st.lists(st.sampled_from(STATES), min_size=1, max_size=9)


def count_voters(states: list[str], without: int | None = None) -> tuple[int, int, bool]:
    """Return the number of voters and of healthy voters, and whether there is quorum, by plain counting."""
    rest = [s for n, s in enumerate(states) if n != without]
    voters = [s for s in rest if s != "learner"]
    healthy_voters = [s for s in voters if s in HEALTHY_STATES]
    return len(voters), len(healthy_voters), len(voters) > 0 and 2 * len(healthy_voters) > len(voters)


@given(CLUSTERS, st.data())
def test_removal_is_allowed_only_if_quorum_holds_before_and_after(states, data):
    target = data.draw(st.integers(0, len(states) - 1))
    verdict = assess_member_removal(make_cluster(*states), 0xA1 + target)
    voters, healthy_count, quorum_before = count_voters(states)
    left, healthy_left, quorum_after = count_voters(states, target)
    if verdict.allowed:
        assert quorum_before and quorum_after, "what remains has a quorum of healthy voters"
        assert states[target] != "not queried", "its state is unknown"
        assert states[target] == "learner" or "learner" not in states, "one at a time"
        others = [s for n, s in enumerate(states) if n != target and s != "learner"]
        if states[target] in HEALTHY_STATES:
            assert all(s in HEALTHY_STATES for s in others), (
                "a healthy member stays while another is unhealthy"
            )
    elif quorum_before and quorum_after and states[target] != "not queried":
        needed = states[target] in HEALTHY_STATES and healthy_left < left
        assert needed or "learner" in states, "refused for a reason"
    counts = f"{healthy_left} of {left} healthy afterwards" if left else "no voting member is left"
    assert counts in verdict.reason, "the member counts are always given"
    assert f"now {healthy_count} of {voters}" in verdict.reason or not left
    assert verdict.reason.endswith(".") and ".." not in verdict.reason
    assert verdict.reason.startswith(("Cannot remove ", "Waiting: ")) != verdict.allowed


@given(CLUSTERS, st.lists(st.integers(0, 8), unique=True, max_size=4), st.data())
def test_only_the_first_of_several_selected_members_can_be_removed(states, marks, data):
    view = make_cluster(*states)
    marked = [0xA1 + n for n in marks if n < len(states)]
    allowed = [member_id for member_id in marked if assess_member_removal(view, member_id, marked).allowed]
    assert allowed in ([], marked[:1])
    failed = {0xA1 + n for n, state in enumerate(states) if state not in HEALTHY_STATES | {"learner"}}
    lost = assess_cluster_health(view).level is HealthLevel.NO_QUORUM
    for member_id in marked[1:]:
        verdict = assess_member_removal(view, member_id, marked)
        first = next(r for r in assess_cluster_health(view).members if r.member.id == marked[0])
        if lost:
            assert "the cluster has no quorum" in verdict.reason and "Regain quorum first" in verdict.reason
        elif {member_id, marked[0]} <= failed:  # etcd 3.5.14, or an unknown version
            assert f"is removed right after {first.member.label}" in verdict.reason
            assert "is replaced" not in verdict.reason
        else:
            assert f"once {first.member.label} is replaced" in verdict.reason
        assert "Members: " in verdict.reason
    if marked:  # an unmarked member would come after the marked ones
        unmarked = data.draw(st.integers(0, len(states) - 1)) + 0xA1
        if unmarked not in marked:
            assert not assess_member_removal(view, unmarked, marked).allowed


@given(CLUSTERS, st.floats(5.01, 1e6), st.data())
def test_no_member_can_be_removed_while_the_cluster_status_is_stale(states, late, data):
    view = make_cluster(*states)
    target = 0xA1 + data.draw(st.integers(0, len(states) - 1))
    assert not assess_member_removal(view, target, now=NOW + late).allowed


def test_failed_member_of_a_three_member_cluster_can_be_removed():
    verdict = assess_member_removal(make_cluster("healthy", "healthy", "down"), 0xA3)
    assert verdict.allowed
    assert verdict.reason == (
        "Safe to remove masternode3: quorum holds. Members: 2 of 2 healthy afterwards, 2 needed; now 2 of 3."
    )


def test_healthy_member_cannot_be_removed_while_another_is_down_or_unstarted():
    for other, expected in (("down", "masternode3 is down"), ("unstarted", "never started")):
        verdict = assess_member_removal(make_cluster("healthy", "healthy", other), 0xA2)
        assert not verdict.allowed and expected in verdict.reason
    # etcd itself would allow this: removing the healthy leader of four voters, one of them unstarted.
    verdict = assess_member_removal(make_cluster("healthy", "healthy", "healthy", "unstarted"), 0xA1)
    assert not verdict.allowed and "replace that one (unstarted" in verdict.reason


def test_member_that_just_came_back_does_not_count_toward_quorum_for_five_seconds():
    view = make_cluster("healthy", "healthy", "back")
    assert (
        assess_cluster_health(view).find_member(0xA3)
        and assess_cluster_health(view).find_member(0xA3).state is MemberState.HEALTHY
    )
    verdict = assess_member_removal(view, 0xA2)
    assert not verdict.allowed and "masternode3 came back less than 5 s ago" in verdict.reason
    # A member that is down can be removed at any time.
    assert assess_member_removal(make_cluster("healthy", "back", "healthy", "down"), 0xA4).allowed


FAILED_MEMBER_IDS = (0xA4, 0xA5)


def test_both_failed_members_are_removed_first_because_the_operator_would_add_no_member():
    view = make_cluster("healthy", "healthy", "healthy", "down", "down")
    because = "the etcd operator adds no member while a failed one is listed"
    first = assess_member_removal(view, 0xA4, FAILED_MEMBER_IDS)
    assert first.allowed
    after = "masternode5 is removed right after it"
    assert f"{after}, because {because}." in first.reason
    second = assess_member_removal(view, 0xA5, FAILED_MEMBER_IDS)
    assert second.reason == (
        "Waiting: masternode5 is removed right after masternode4 in the same procedure, because "
        f"{because}. Members: 3 of 4 healthy afterwards, 3 needed; now 3 of 5. Replace them in that order."
    )
    alone = assess_member_removal(view, 0xA4, (0xA4,))
    assert alone.allowed and f"Also mark masternode5, because {because}." in alone.reason
    # A healthy member has to wait in any case.
    assert "follows once masternode4 is replaced" in assess_member_removal(view, 0xA1, (0xA4, 0xA1)).reason


def test_three_failed_members_of_seven_are_removed_in_the_order_they_were_selected():
    view = make_cluster(*["healthy"] * 4, *["down"] * 3)
    marked = (0xA6, 0xA5, 0xA7)
    first, last = assess_member_removal(view, 0xA6, marked), assess_member_removal(view, 0xA7, marked)
    assert "masternode5 and masternode7 are removed right after it" in first.reason
    assert "masternode7 is removed right after masternode6 and masternode5" in last.reason


def test_next_removal_waits_until_the_new_learner_is_promoted():
    """The fourth member's replacement is still catching up, so the fifth, which also failed, must wait."""
    refused = assess_member_removal(make_cluster("healthy", "healthy", "healthy", "learner", "down"), 0xA5)
    assert not refused.allowed and "wait until the learner masternode4 is promoted" in refused.reason
    assert "3 of 3 healthy afterwards" in refused.reason
    assert assess_member_removal(
        make_cluster("healthy", "healthy", "healthy", "healthy", "down"), 0xA5
    ).allowed


def test_removal_is_refused_for_the_last_voter_and_without_quorum():
    assert "last voting member" in assess_member_removal(make_cluster("healthy"), 0xA1).reason
    lost = assess_member_removal(make_cluster("leaderless", "down", "down"), 0xA2)
    assert not lost.allowed and "has no quorum" in lost.reason


def test_removal_is_refused_in_read_only_mode_or_with_an_unconfirmed_member_list():
    view = make_cluster("healthy", "healthy", "down", read_only=True)
    assert (
        "read-only" in assess_member_removal(view, 0xA3).reason
        and not assess_member_removal(view, 0xA3).allowed
    )
    writable = make_cluster("healthy", "healthy", "down")
    listed = writable.members.value
    assert listed is not None
    unconfirmed = replace(writable, members=Reading(listed, None))
    assert not assess_member_removal(unconfirmed, 0xA3).allowed


def test_member_that_is_not_listed_cannot_be_removed():
    verdict = assess_member_removal(make_cluster("healthy"), 0xBEEF)
    assert not verdict.allowed and "beef" in verdict.reason


def test_learner_can_be_removed_and_removing_the_leader_adds_a_warning():
    learner = assess_member_removal(make_cluster("healthy", "healthy", "learner"), 0xA3)
    assert learner.allowed and "does not vote" in learner.reason
    leads = assess_member_removal(make_cluster("healthy", "healthy", "healthy"), 0xA1)
    assert leads.allowed and "move leadership first" in leads.reason


@pytest.mark.parametrize("transport", [EndpointTransport.PIPE, EndpointTransport.ETCDCTL])
def test_removal_is_refused_if_a_members_last_read_probe_is_older_than_five_seconds(transport):
    old = make_endpoint(2, transport=transport)
    old = replace(old, reads=replace(old.reads, read_at=NOW - 6))
    view = make_cluster("healthy", "healthy", "down")
    view = replace(view, endpoints=(view.endpoints[0], old, view.endpoints[2]))
    assert not assess_member_removal(view, 0xA3).allowed
