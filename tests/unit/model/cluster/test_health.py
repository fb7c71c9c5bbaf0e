"""The health level of a cluster and the state of each member, as assessed from a cluster view."""

from __future__ import annotations

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdtui.model.cluster.health import HealthLevel, MemberState, assess_cluster_health, is_latency_slow
from etcdtui.model.cluster.measurements.latency import LatencySeries, ReadTimes
from etcdtui.model.cluster.member_state import MEDIAN_WINDOW_SAMPLES
from etcdtui.model.cluster.platform import ApiFacts, NodeFacts, OperatorCondition, OperatorMemberReport
from etcdtui.model.cluster.view import ClusterView, EndpointView
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from tests.views import NOW, api, endpoint, gone, healthy, host, leaderless, member, status, with_endpoints

SILENCE = Problem(Fault.SILENT, "masternode1 gives no answer.")


def states(view: ClusterView) -> list[MemberState]:
    return [row.state for row in assess_cluster_health(view).members]


def listed(*members: object) -> Reading[MemberList]:
    return Reading(MemberList(0xC1, members, 0xA1), NOW - 1)  # type: ignore[arg-type]


def out_of_reach(view: ClusterView) -> ClusterView:
    """Return the view with no host reachable over SSH and no response from etcd so far."""
    return replace(
        view,
        hosts=tuple(host(n, link=Reading(None, None, SILENCE, NOW - 20)) for n in (1, 2, 3)),
        endpoints=tuple(EndpointView(e.url, e.member_id) for e in view.endpoints),
        query_host="",
    )


def test_healthy() -> None:
    health = assess_cluster_health(healthy())
    assert (health.level, health.level.label) == (HealthLevel.HEALTHY, "HEALTHY")
    assert health.summary == "3/3 members healthy." and health.quorum.fault_tolerance == 1
    assert health.leader is not None and health.leader.member.name == "masternode1"
    assert [row.role for row in health.members] == ["leader", "follower", "follower"]
    assert health.source == "etcd" and health.age == 0.5


def test_one_down() -> None:
    health = assess_cluster_health(with_endpoints(endpoint(1), endpoint(2), gone(3)))
    assert health.level is HealthLevel.DEGRADED and health.quorum.fault_tolerance == 0
    assert health.summary == "masternode3 is down. Quorum holds: 2 of 3 healthy, 2 needed."
    row = health.find_member(0xA3)
    assert row is not None and row.state is MemberState.DOWN and row.since == NOW - 14 and not row.is_current
    assert row.status is not None and row.age == 14 and row.role == "" and row.lag is None


def nodes(count: int) -> Reading[ApiFacts]:
    names = tuple(NodeFacts(f"masternode{n}", f"192.168.50.1{n}", n == 1) for n in range(1, count + 1))
    return api(nodes=names)


def voters(count: int, **changes: object) -> ClusterView:
    """Return a cluster of ``count`` voters that are all healthy."""
    numbers = range(1, count + 1)
    return healthy(
        members=listed(*(member(n) for n in numbers)),
        endpoints=tuple(endpoint(n) for n in numbers),
        **changes,
    )


@pytest.mark.parametrize("count", [1, 2])
def test_fewer_voters_than_control_plane_nodes_are_not_healthy(count: int) -> None:
    """After a restore with two nodes off, the remaining member is healthy but no failure is tolerated."""
    view = voters(count, api=nodes(3))
    health = assess_cluster_health(view)
    assert health.level is HealthLevel.DEGRADED and health.quorum.fault_tolerance == 0
    assert health.summary.endswith("healthy, but the control plane has 3 nodes.")
    assert health.all_voters_healthy and health.expected_members == 3
    # The node count is remembered after the API stops responding.
    assert (
        assess_cluster_health(replace(view, api=replace(nodes(3), read_at=NOW - 600))).level
        is HealthLevel.DEGRADED
    )


@pytest.mark.parametrize("count", [1, 2, 3])
def test_as_many_voters_as_control_plane_nodes_are_healthy(count: int) -> None:
    view = voters(count, api=nodes(count))
    assert (
        assess_cluster_health(view).level is HealthLevel.HEALTHY
        and assess_cluster_health(view).expected_members == 0
    )


def test_without_an_api_the_named_hosts_count_where_no_voter_can_be_lost() -> None:
    alone = voters(1, api=Reading(), api_configured=False)
    assert (
        assess_cluster_health(alone).level is HealthLevel.DEGRADED
        and assess_cluster_health(alone).expected_members == 3
    )
    assert assess_cluster_health(replace(alone, hosts=(host(1),))).level is HealthLevel.HEALTHY
    # A replaced host may still be configured, which must not make three of three look degraded.
    three = voters(3, api=Reading(), api_configured=False)
    assert assess_cluster_health(replace(three, hosts=(*three.hosts, host(4)))).level is HealthLevel.HEALTHY


def test_fewer_members_than_nodes_by_the_operators_word() -> None:
    word = OperatorMemberReport(1, 1, "1 members are available")
    view = replace(out_of_reach(voters(1)), api=api(nodes=nodes(3).value.nodes, member_report=word))  # type: ignore[union-attr]
    assert (
        assess_cluster_health(view).source == "operator"
        and assess_cluster_health(view).level is HealthLevel.DEGRADED
    )


@given(st.integers(1, 5), st.integers(0, 7))
def test_healthy_means_a_voter_for_every_node(count: int, known: int) -> None:
    health = assess_cluster_health(voters(count, api=nodes(known), hosts=(host(1),)))
    assert (health.level is HealthLevel.HEALTHY) == (known <= count) and health.all_voters_healthy


def test_two_down() -> None:
    health = assess_cluster_health(with_endpoints(leaderless(1), gone(2), gone(3)))
    assert health.level is HealthLevel.NO_QUORUM and health.quorum.healthy == 0
    assert "0 of 3 members healthy, 2 needed: masternode1 has no leader" in health.summary


def test_two_down_and_the_third_has_not_noticed_yet() -> None:
    late = Problem(Fault.NO_QUORUM_READ, "No read was confirmed.")
    view = with_endpoints(endpoint(1, reads=Reading(None, None, late, NOW - 1)), gone(2), gone(3))
    assert assess_cluster_health(view).level is HealthLevel.NO_QUORUM
    assert states(view)[0] is MemberState.ISOLATED


def test_one_confirmed_read_proves_a_quorum_we_cannot_see() -> None:
    view = with_endpoints(endpoint(1), gone(2, Fault.SILENT), gone(3, Fault.SILENT))
    health = assess_cluster_health(view)
    assert health.level is HealthLevel.DEGRADED and "still serves quorum reads" in health.summary


def test_all_silent_while_our_host_answers() -> None:
    view = with_endpoints(*(gone(n, Fault.SILENT) for n in (1, 2, 3)))
    health = assess_cluster_health(view)
    assert health.level is HealthLevel.NO_QUORUM and "is not responding" in health.summary


def test_all_silent_and_our_host_too() -> None:
    view = with_endpoints(*(gone(n, Fault.SILENT) for n in (1, 2, 3)))
    dead = replace(
        view, hosts=tuple(host(n, link=Reading(0.001, NOW - 20, SILENCE, NOW - 20)) for n in (1, 2, 3))
    )
    assert assess_cluster_health(replace(dead, api=Reading())).level is HealthLevel.UNKNOWN
    assert "No host is reachable over SSH" in assess_cluster_health(replace(dead, api=Reading())).summary


@pytest.mark.parametrize(
    ("word", "level"),
    [
        (OperatorMemberReport(3, 3, "3 members are available"), HealthLevel.HEALTHY),
        (
            OperatorMemberReport(2, 3, "2 of 3 members are available, masternode3 is unhealthy"),
            HealthLevel.DEGRADED,
        ),
        # The operator cannot report this without quorum, so the report must be stale.
        (OperatorMemberReport(1, 3, "1 of 3 members are available"), HealthLevel.UNKNOWN),
    ],
)
def test_no_ssh_but_the_api(word: OperatorMemberReport, level: HealthLevel) -> None:
    health = assess_cluster_health(replace(out_of_reach(healthy()), api=api(member_report=word)))
    assert health.level is level and health.source == "operator"
    assert "etcd itself was not queried" in health.summary


def test_the_operators_word_never_beats_etcds_own() -> None:
    health = assess_cluster_health(with_endpoints(leaderless(1), gone(2), gone(3)))
    assert health.level is HealthLevel.NO_QUORUM and health.source == "etcd"


def test_no_ssh_and_an_old_api_answer() -> None:
    old = replace(api(), read_at=NOW - 120)
    assert assess_cluster_health(replace(out_of_reach(healthy()), api=old)).level is HealthLevel.UNKNOWN


def test_nothing_at_all() -> None:
    health = assess_cluster_health(ClusterView("new", NOW))
    assert (health.level, health.summary) == (HealthLevel.UNKNOWN, "No response yet.")
    assert health.members == () and health.age is None and health.leader is None


def test_facts_grow_old() -> None:
    health = assess_cluster_health(replace(healthy(), now=NOW + 60, api=Reading()))
    assert health.level is HealthLevel.UNKNOWN and health.age == pytest.approx(60.5)
    assert not any(row.is_healthy for row in health.members)


def test_a_learner_does_not_count() -> None:
    new = member(4, learner=True)
    view = replace(
        healthy(),
        members=listed(*(member(n) for n in (1, 2, 3)), new),
        endpoints=(
            *(endpoint(n) for n in (1, 2, 3)),
            endpoint(4, status=Reading(status(4, learner=True), NOW)),
        ),
    )
    health = assess_cluster_health(view)
    assert health.level is HealthLevel.HEALTHY and health.quorum.voters == 3
    assert health.members[-1].state is MemberState.LEARNER and health.members[-1].role == "learner"


def test_an_unstarted_voter_counts() -> None:
    new = member(4, name="", client_urls=())
    view = replace(healthy(), members=listed(*(member(n) for n in (1, 2, 3)), new))
    health = assess_cluster_health(view)
    assert health.quorum.voters == 4 and health.quorum.fault_tolerance == 0
    assert health.level is HealthLevel.DEGRADED and "never started" in health.summary
    assert health.members[-1].state is MemberState.UNSTARTED


def test_an_unstarted_voter_does_not_hide_a_lost_quorum() -> None:
    new = member(4, name="", client_urls=())
    view = replace(
        with_endpoints(leaderless(1), leaderless(2), gone(3)),
        members=listed(*(member(n) for n in (1, 2, 3)), new),
    )
    assert assess_cluster_health(view).level is HealthLevel.NO_QUORUM


@pytest.mark.parametrize(
    ("alarm", "alarmed"),
    [("memberID:161 alarm:NOSPACE ", 3), ("memberID:161 alarm:CORRUPT ", 1), ("alarm:CORRUPT ", 3)],
)
def test_an_alarm_is_told_by_every_member_and_concerns_one_or_all(alarm: str, alarmed: int) -> None:
    """A full database stops all writes. Corruption concerns a single member, if etcd knows which."""
    told = status(1, errors=(alarm,))
    view = with_endpoints(
        *(endpoint(n, status=Reading(replace(told, member_id=0xA0 + n), NOW)) for n in (1, 2, 3))
    )
    health = assess_cluster_health(view)
    assert health.level is HealthLevel.DEGRADED
    assert states(view) == [MemberState.ALARM] * alarmed + [MemberState.HEALTHY] * (3 - alarmed)
    assert "has an alarm" in health.summary


@pytest.mark.parametrize(
    ("fault", "state"),
    [
        (Fault.REFUSED, MemberState.DOWN),
        (Fault.UNREACHABLE, MemberState.DOWN),
        (Fault.SILENT, MemberState.UNRESPONSIVE),
        (Fault.TLS, MemberState.TLS_ERROR),
        (Fault.UNEXPECTED_RESPONSE, MemberState.UNKNOWN),
        (Fault.NO_TOOLS, MemberState.UNKNOWN),
    ],
)
def test_faults_have_their_words(fault: Fault, state: MemberState) -> None:
    assert states(with_endpoints(endpoint(1), endpoint(2), gone(3, fault)))[2] is state


def test_slow_is_well_and_said() -> None:
    slow = endpoint(3, serializable=LatencySeries((0.001,) * 5 + (0.4,) * MEDIAN_WINDOW_SAMPLES))
    view = with_endpoints(endpoint(1), endpoint(2), slow)
    assert states(view)[2] is MemberState.SLOW and assess_cluster_health(view).level is HealthLevel.HEALTHY


def test_one_slow_answer_is_no_slow_member() -> None:
    assert not is_latency_slow(LatencySeries((0.001, 0.001, 0.001, 0.9)))
    assert not is_latency_slow(LatencySeries((0.9, 0.9)))
    assert not is_latency_slow(LatencySeries((None, None, None, None, 0.9)))
    assert is_latency_slow(LatencySeries((0.9, 0.9, 0.9)))


def test_a_slow_quorum_is_not_a_slow_member() -> None:
    late = endpoint(1, reads=Reading(ReadTimes(0.8, 0.001), NOW), linearizable=LatencySeries((0.8,) * 9))
    assert states(with_endpoints(late, endpoint(2), endpoint(3)))[0] is MemberState.HEALTHY


def test_lag_is_counted_behind_the_leader() -> None:
    behind = endpoint(3, status=Reading(status(3, raft_applied=988), NOW))
    rows = assess_cluster_health(with_endpoints(endpoint(1), endpoint(2), behind)).members
    assert [row.lag for row in rows] == [0, 0, 12]


VIEW = st.sampled_from(["healthy", "gone", "silent", "leaderless", "unknown", "alarm"])


def test_an_old_word_of_the_operator_does_not_hide_members_that_deny_a_quorum() -> None:
    odd = gone(3, Fault.UNEXPECTED_RESPONSE, "strange words")
    assert (
        assess_cluster_health(with_endpoints(leaderless(1), leaderless(2), odd)).level
        is HealthLevel.NO_QUORUM
    )
    unknown = EndpointView("https://192.168.50.11:2379"), EndpointView("https://192.168.50.12:2379")
    health = assess_cluster_health(with_endpoints(leaderless(1), *unknown))
    assert health.level is HealthLevel.UNKNOWN and "masternode1 has no leader" in health.summary


def test_the_first_answers_do_not_raise_a_false_alarm() -> None:
    """Each member has reported its status, but no read has been tried yet."""
    view = with_endpoints(*(endpoint(n, reads=Reading()) for n in (1, 2, 3)))
    assert assess_cluster_health(replace(view, api=Reading())).level is HealthLevel.UNKNOWN


@given(st.lists(VIEW, min_size=1, max_size=9))
def test_every_mix_of_members(kinds: list[str]) -> None:

    def made(kind: str, number: int) -> EndpointView:
        match kind:
            case "healthy":
                return endpoint(number)
            case "gone":
                return gone(number)
            case "silent":
                return gone(number, Fault.SILENT)
            case "leaderless":
                return leaderless(number)
            case "alarm":
                return endpoint(number, status=Reading(status(number, errors=("alarm:NOSPACE",)), NOW))
        return EndpointView(f"https://192.168.50.{number + 9}:2379")

    numbers = range(1, len(kinds) + 1)
    view = replace(
        healthy(),
        members=listed(*(member(n) for n in numbers)),
        endpoints=tuple(made(kind, n) for kind, n in zip(kinds, numbers, strict=True)),
        api=Reading(),
    )
    health = assess_cluster_health(view)
    well, alarmed = kinds.count("healthy"), kinds.count("alarm")
    assert health.quorum.healthy == well + alarmed and len(health.members) == len(kinds)
    assert health.summary.endswith(".")
    if health.level is HealthLevel.HEALTHY:
        assert well == len(kinds)
    if health.level is HealthLevel.NO_QUORUM:
        failed = len(kinds) - kinds.count("unknown") - alarmed
        assert well == alarmed == 0 and failed > len(kinds) - health.quorum.needed
    if "leaderless" in kinds:  # the operator's stale report is not used then
        assert assess_cluster_health(replace(view, api=api())).source == "etcd"
    if well + alarmed >= health.quorum.needed:
        assert health.level in (HealthLevel.HEALTHY, HealthLevel.DEGRADED)


class TestWhatProvesNothing:
    """A failure of etcdtui's own access must never be reported as a lost quorum."""

    def test_certificates_that_fit_nowhere(self) -> None:
        view = replace(with_endpoints(*(gone(n, Fault.TLS) for n in (1, 2, 3))), api=Reading())
        health = assess_cluster_health(view)
        assert health.level is HealthLevel.UNKNOWN and "fails the TLS handshake" in health.summary

    def test_missing_tools(self) -> None:
        view = replace(with_endpoints(*(gone(n, Fault.NO_TOOLS) for n in (1, 2, 3))), api=Reading())
        assert assess_cluster_health(view).level is HealthLevel.UNKNOWN

    @pytest.mark.parametrize("own", [leaderless(1), gone(1)])
    def test_a_host_that_is_cut_off_itself(self, own: EndpointView) -> None:
        """The query host's member has no quorum. The others do not respond, but their hosts are up."""
        view = with_endpoints(own, gone(2, Fault.SILENT), gone(3, Fault.SILENT))
        cut_off = replace(view, api=Reading(), query_host_count=3, checked_from=("masternode1",))
        health = assess_cluster_health(cut_off)
        assert health.level is HealthLevel.UNKNOWN and "seen from masternode1 only" in health.summary
        agreed = replace(cut_off, checked_from=("masternode1", "masternode2"))
        assert assess_cluster_health(agreed).level is HealthLevel.NO_QUORUM

    def test_masters_that_are_off_altogether(self) -> None:
        """Two nodes respond to neither etcd requests nor SSH, and the third member has no leader."""
        off = {n: host(n, link=Reading(0.001, NOW - 60, SILENCE, NOW - 60)) for n in (2, 3)}
        view = with_endpoints(leaderless(1), gone(2, Fault.SILENT), gone(3, Fault.UNREACHABLE))
        assert (
            assess_cluster_health(replace(view, hosts=(host(1), off[2], off[3]), query_host_count=1)).level
            is HealthLevel.NO_QUORUM
        )


def test_another_cluster_at_a_members_address_is_no_member() -> None:
    alone = status(3, cluster_id=0xBAD, leader_id=0xA3)
    health = assess_cluster_health(
        with_endpoints(endpoint(1), endpoint(2), endpoint(3, status=Reading(alone, NOW)))
    )
    assert health.level is HealthLevel.DEGRADED and health.members[2].state is MemberState.FOREIGN
    replaced = status(3, member_id=0xFF)
    view = with_endpoints(endpoint(1), endpoint(2), endpoint(3, status=Reading(replaced, NOW)))
    told = str(assess_cluster_health(view).members[2].problem)
    assert "masternode3 is not at its address: the member responding there is ff, not a3" in told


def test_an_alarm_takes_no_votes_away() -> None:
    alarm = ("memberID:161 alarm:NOSPACE ",)
    view = with_endpoints(*(endpoint(n, status=Reading(status(n, errors=alarm), NOW)) for n in (1, 2, 3)))
    health = assess_cluster_health(view)
    assert health.level is HealthLevel.DEGRADED
    assert (health.quorum.healthy, health.quorum.fault_tolerance) == (3, 1)


def test_the_load_of_the_cluster_is_no_lag() -> None:
    """The leader reported its index a second after the follower, with 500 writes in between."""
    leader = endpoint(1, raft_index_history=((NOW - 1.5, 1000), (NOW - 0.5, 1500)))
    follower = endpoint(2, status=Reading(status(2, raft_applied=1000), NOW - 1.4))
    health = assess_cluster_health(with_endpoints(leader, follower, endpoint(3)))
    assert health.members[1].lag == 0


def test_since_when_a_member_was_down_before_the_first_look() -> None:
    """Without the operator's condition, only a lower bound is known."""
    never = replace(gone(3), status=replace(gone(3).status, value=None, read_at=None))
    view = with_endpoints(endpoint(1), endpoint(2), never)
    row = assess_cluster_health(view).members[2]
    assert row.predates_monitoring and row.format_problem_duration(NOW) == "at least 14 s"
    degraded = OperatorCondition("EtcdMembersDegraded", "True", "UnhealthyMembers", "", NOW - 900)
    told = assess_cluster_health(replace(view, api=api(conditions=(degraded,)))).members[2]
    assert not told.predates_monitoring and told.format_problem_duration(NOW) == "15 min"


def test_downtime_is_not_shortened_by_the_operators_late_report() -> None:
    never = replace(gone(3), status=replace(gone(3).status, value=None, read_at=None))
    view = with_endpoints(endpoint(1), endpoint(2), never)
    degraded = OperatorCondition("EtcdMembersDegraded", "True", "UnhealthyMembers", "", NOW - 3)
    row = assess_cluster_health(replace(view, api=api(conditions=(degraded,)))).members[2]
    assert (row.since, row.predates_monitoring) == (NOW - 14, True)
