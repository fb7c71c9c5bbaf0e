"""The health level of a cluster and the state of each member, as assessed from a cluster view."""

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdtui.model.cluster.health import HealthLevel, MemberState, is_latency_slow
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.measurements.latency import LatencySeries, ReadTimes
from etcdtui.model.cluster.member_state import MEDIAN_WINDOW_SAMPLES
from etcdtui.model.cluster.platform import NodeFacts, OperatorCondition, OperatorMemberReport
from etcdtui.model.cluster.platform_facts import ApiPart, PlatformFacts
from etcdtui.model.cluster.view import ClusterView, EndpointView
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from tests.support.clusters.views import (
    NOW,
    make_api_reading,
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_host_view,
    make_leaderless_endpoint,
    make_member,
    make_member_status,
    make_view_with_endpoints,
)

NO_ANSWER = SourceFailure(Fault.SILENT, "masternode1 gives no answer.")


def list_member_states(view: ClusterView) -> list[MemberState]:
    return [row.state for row in assess_cluster_health(view).members]


def make_member_list(*members: object) -> Reading[MemberList]:
    return Reading(MemberList(0xC1, members, 0xA1), NOW - 1)


def without_ssh(view: ClusterView) -> ClusterView:
    """Return the view with no host reachable over SSH and no response from etcd so far."""
    return replace(
        view,
        hosts=tuple(make_host_view(n, link=Reading(None, None, NO_ANSWER, NOW - 20)) for n in (1, 2, 3)),
        endpoints=tuple(EndpointView(e.url, e.member_id) for e in view.endpoints),
        query_host="",
    )


def test_three_healthy_members_make_a_healthy_cluster():
    health = assess_cluster_health(make_healthy_view())
    assert (health.level, health.level.label) == (HealthLevel.HEALTHY, "HEALTHY")
    assert health.summary == "3/3 members healthy." and health.quorum.fault_tolerance == 1
    assert health.leader is not None and health.leader.member.name == "masternode1"
    assert [row.role for row in health.members] == ["leader", "follower", "follower"]
    assert health.source == "etcd" and health.age == 0.5


def test_cluster_is_degraded_when_a_member_of_three_is_down():
    health = assess_cluster_health(
        make_view_with_endpoints(make_endpoint(1), make_endpoint(2), make_down_endpoint(3))
    )
    assert health.level is HealthLevel.DEGRADED and health.quorum.fault_tolerance == 0
    assert health.summary == "masternode3 is down. Quorum holds: 2 of 3 healthy, 2 needed."
    row = health.find_member(0xA3)
    assert row is not None and row.state is MemberState.DOWN and row.since == NOW - 14 and not row.is_current
    assert row.status is not None and row.age == 14 and row.role == "" and row.lag is None


def make_api_with_nodes(count: int) -> Reading[PlatformFacts]:
    names = tuple(NodeFacts(f"masternode{n}", f"192.168.50.1{n}", n == 1) for n in range(1, count + 1))
    return make_api_reading(nodes=names)


def make_view_with_voters(count: int, **changes: object) -> ClusterView:
    """Return a cluster of ``count`` voters that are all healthy."""
    numbers = range(1, count + 1)
    return make_healthy_view(
        members=make_member_list(*(make_member(n) for n in numbers)),
        endpoints=tuple(make_endpoint(n) for n in numbers),
        **changes,
    )


@pytest.mark.parametrize("count", [1, 2])
def test_cluster_with_fewer_voters_than_control_plane_nodes_is_degraded(count):
    """After a restore with two nodes off, the remaining member is healthy but no failure is tolerated."""
    view = make_view_with_voters(count, api=make_api_with_nodes(3))
    health = assess_cluster_health(view)
    assert health.level is HealthLevel.DEGRADED and health.quorum.fault_tolerance == 0
    assert health.summary.endswith("healthy, but the control plane has 3 nodes.")
    assert health.all_voters_healthy and health.expected_members == 3
    # The node count is remembered after the API stops responding.
    assert (
        assess_cluster_health(replace(view, api=replace(make_api_with_nodes(3), read_at=NOW - 600))).level
        is HealthLevel.DEGRADED
    )


@pytest.mark.parametrize("count", [1, 2, 3])
def test_cluster_with_a_voter_on_every_control_plane_node_is_healthy(count):
    view = make_view_with_voters(count, api=make_api_with_nodes(count))
    assert (
        assess_cluster_health(view).level is HealthLevel.HEALTHY
        and assess_cluster_health(view).expected_members == 0
    )


def test_without_an_api_more_hosts_than_voters_is_degraded_only_if_no_failure_is_tolerated():
    alone = make_view_with_voters(1, api=Reading(), api_configured=False)
    assert (
        assess_cluster_health(alone).level is HealthLevel.DEGRADED
        and assess_cluster_health(alone).expected_members == 3
    )
    assert assess_cluster_health(replace(alone, hosts=(make_host_view(1),))).level is HealthLevel.HEALTHY
    # A replaced host may still be configured, which must not make three of three look degraded.
    three = make_view_with_voters(3, api=Reading(), api_configured=False)
    assert (
        assess_cluster_health(replace(three, hosts=(*three.hosts, make_host_view(4)))).level
        is HealthLevel.HEALTHY
    )


def test_cluster_is_degraded_when_the_operator_reports_fewer_members_than_nodes():
    report = OperatorMemberReport(1, 1, "1 members are available")
    view = replace(
        without_ssh(make_view_with_voters(1)),
        api=make_api_reading(nodes=make_api_with_nodes(3).value.nodes, member_report=report),
    )
    assert (
        assess_cluster_health(view).source == "operator"
        and assess_cluster_health(view).level is HealthLevel.DEGRADED
    )


@given(st.integers(1, 5), st.integers(0, 7))
def test_cluster_is_healthy_only_with_a_voter_for_every_node(count, known):
    health = assess_cluster_health(
        make_view_with_voters(count, api=make_api_with_nodes(known), hosts=(make_host_view(1),))
    )
    assert (health.level is HealthLevel.HEALTHY) == (known <= count) and health.all_voters_healthy


def test_quorum_is_lost_when_two_members_of_three_are_down():
    health = assess_cluster_health(
        make_view_with_endpoints(make_leaderless_endpoint(1), make_down_endpoint(2), make_down_endpoint(3))
    )
    assert health.level is HealthLevel.NO_QUORUM and health.quorum.healthy == 0
    assert "0 of 3 members healthy, 2 needed: masternode1 has no leader" in health.summary


def test_quorum_is_lost_even_if_the_last_member_still_reports_a_leader():
    late = SourceFailure(Fault.NO_QUORUM_READ, "No read was confirmed.")
    view = make_view_with_endpoints(
        make_endpoint(1, reads=Reading(None, None, late, NOW - 1)),
        make_down_endpoint(2),
        make_down_endpoint(3),
    )
    assert assess_cluster_health(view).level is HealthLevel.NO_QUORUM
    assert list_member_states(view)[0] is MemberState.ISOLATED


def test_successful_linearizable_read_proves_quorum_despite_unresponsive_members():
    view = make_view_with_endpoints(
        make_endpoint(1), make_down_endpoint(2, Fault.SILENT), make_down_endpoint(3, Fault.SILENT)
    )
    health = assess_cluster_health(view)
    assert health.level is HealthLevel.DEGRADED and "still serves quorum reads" in health.summary


def test_quorum_is_lost_when_no_member_responds_but_the_hosts_do():
    view = make_view_with_endpoints(*(make_down_endpoint(n, Fault.SILENT) for n in (1, 2, 3)))
    health = assess_cluster_health(view)
    assert health.level is HealthLevel.NO_QUORUM and "is not responding" in health.summary


def test_health_is_unknown_when_neither_members_nor_hosts_respond():
    view = make_view_with_endpoints(*(make_down_endpoint(n, Fault.SILENT) for n in (1, 2, 3)))
    unreachable = replace(
        view,
        hosts=tuple(make_host_view(n, link=Reading(0.001, NOW - 20, NO_ANSWER, NOW - 20)) for n in (1, 2, 3)),
    )
    assert assess_cluster_health(replace(unreachable, api=Reading())).level is HealthLevel.UNKNOWN
    assert (
        "No host is reachable over SSH" in assess_cluster_health(replace(unreachable, api=Reading())).summary
    )


@pytest.mark.parametrize(
    ("report", "level"),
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
def test_health_comes_from_the_operator_when_ssh_is_unavailable(report, level):
    health = assess_cluster_health(
        replace(without_ssh(make_healthy_view()), api=make_api_reading(member_report=report))
    )
    assert health.level is level and health.source == "operator"
    assert "etcd itself was not queried" in health.summary


def test_status_from_etcd_takes_precedence_over_the_operator_report():
    health = assess_cluster_health(
        make_view_with_endpoints(make_leaderless_endpoint(1), make_down_endpoint(2), make_down_endpoint(3))
    )
    assert health.level is HealthLevel.NO_QUORUM and health.source == "etcd"


def test_health_is_unknown_without_ssh_and_with_a_stale_api_response():
    old = replace(make_api_reading(), read_at=NOW - 120)
    assert (
        assess_cluster_health(replace(without_ssh(make_healthy_view()), api=old)).level is HealthLevel.UNKNOWN
    )


def test_health_is_unknown_before_any_response():
    health = assess_cluster_health(ClusterView("new", NOW))
    assert (health.level, health.summary) == (HealthLevel.UNKNOWN, "No response yet.")
    assert health.members == () and health.age is None and health.leader is None


def test_health_becomes_unknown_when_the_readings_are_stale():
    health = assess_cluster_health(replace(make_healthy_view(), now=NOW + 60, api=Reading()))
    assert health.level is HealthLevel.UNKNOWN and health.age == pytest.approx(60.5)
    assert not any(row.is_healthy for row in health.members)


def test_learner_does_not_count_toward_quorum():
    new = make_member(4, learner=True)
    view = replace(
        make_healthy_view(),
        members=make_member_list(*(make_member(n) for n in (1, 2, 3)), new),
        endpoints=(
            *(make_endpoint(n) for n in (1, 2, 3)),
            make_endpoint(4, status=Reading(make_member_status(4, learner=True), NOW)),
        ),
    )
    health = assess_cluster_health(view)
    assert health.level is HealthLevel.HEALTHY and health.quorum.voters == 3
    assert health.members[-1].state is MemberState.LEARNER and health.members[-1].role == "learner"


def test_unstarted_voter_counts_toward_the_cluster_size():
    new = make_member(4, name="", client_urls=())
    view = replace(make_healthy_view(), members=make_member_list(*(make_member(n) for n in (1, 2, 3)), new))
    health = assess_cluster_health(view)
    assert health.quorum.voters == 4 and health.quorum.fault_tolerance == 0
    assert health.level is HealthLevel.DEGRADED and "never started" in health.summary
    assert health.members[-1].state is MemberState.UNSTARTED


def test_unstarted_voter_does_not_hide_a_lost_quorum():
    new = make_member(4, name="", client_urls=())
    view = replace(
        make_view_with_endpoints(
            make_leaderless_endpoint(1), make_leaderless_endpoint(2), make_down_endpoint(3)
        ),
        members=make_member_list(*(make_member(n) for n in (1, 2, 3)), new),
    )
    assert assess_cluster_health(view).level is HealthLevel.NO_QUORUM


@pytest.mark.parametrize(
    ("alarm", "alarmed"),
    [("memberID:161 alarm:NOSPACE ", 3), ("memberID:161 alarm:CORRUPT ", 1), ("alarm:CORRUPT ", 3)],
)
def test_alarm_marks_all_members_unless_it_is_a_corrupt_alarm_for_a_specific_member(alarm, alarmed):
    """A full database stops all writes. Corruption concerns a single member, if etcd knows which."""
    base_status = make_member_status(1, errors=(alarm,))
    view = make_view_with_endpoints(
        *(make_endpoint(n, status=Reading(replace(base_status, member_id=0xA0 + n), NOW)) for n in (1, 2, 3))
    )
    health = assess_cluster_health(view)
    assert health.level is HealthLevel.DEGRADED
    assert list_member_states(view) == [MemberState.ALARM] * alarmed + [MemberState.HEALTHY] * (3 - alarmed)
    assert "alarm is active" in health.summary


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
def test_connection_fault_maps_to_a_member_state(fault, state):
    assert (
        list_member_states(
            make_view_with_endpoints(make_endpoint(1), make_endpoint(2), make_down_endpoint(3, fault))
        )[2]
        is state
    )


def test_slow_member_is_marked_slow_but_the_cluster_stays_healthy():
    slow = make_endpoint(3, serializable=LatencySeries((0.001,) * 5 + (0.4,) * MEDIAN_WINDOW_SAMPLES))
    view = make_view_with_endpoints(make_endpoint(1), make_endpoint(2), slow)
    assert (
        list_member_states(view)[2] is MemberState.SLOW
        and assess_cluster_health(view).level is HealthLevel.HEALTHY
    )


def test_latency_is_slow_only_after_several_slow_responses():
    assert not is_latency_slow(LatencySeries((0.001, 0.001, 0.001, 0.9)))
    assert not is_latency_slow(LatencySeries((0.9, 0.9)))
    assert not is_latency_slow(LatencySeries((None, None, None, None, 0.9)))
    assert is_latency_slow(LatencySeries((0.9, 0.9, 0.9)))


def test_slow_linearizable_reads_alone_do_not_mark_a_member_slow():
    late = make_endpoint(1, reads=Reading(ReadTimes(0.8, 0.001), NOW), linearizable=LatencySeries((0.8,) * 9))
    assert (
        list_member_states(make_view_with_endpoints(late, make_endpoint(2), make_endpoint(3)))[0]
        is MemberState.HEALTHY
    )


def test_lag_is_the_number_of_entries_behind_the_leader():
    behind = make_endpoint(3, status=Reading(make_member_status(3, raft_applied=988), NOW))
    rows = assess_cluster_health(make_view_with_endpoints(make_endpoint(1), make_endpoint(2), behind)).members
    assert [row.lag for row in rows] == [0, 0, 12]


MEMBER_KINDS = st.sampled_from(["healthy", "gone", "silent", "leaderless", "unknown", "alarm"])


def test_leaderless_majority_means_lost_quorum_but_a_single_leaderless_member_means_unknown():
    odd = make_down_endpoint(3, Fault.UNEXPECTED_RESPONSE, "strange words")
    assert (
        assess_cluster_health(
            make_view_with_endpoints(make_leaderless_endpoint(1), make_leaderless_endpoint(2), odd)
        ).level
        is HealthLevel.NO_QUORUM
    )
    unknown = EndpointView("https://192.168.50.11:2379"), EndpointView("https://192.168.50.12:2379")
    health = assess_cluster_health(make_view_with_endpoints(make_leaderless_endpoint(1), *unknown))
    assert health.level is HealthLevel.UNKNOWN and "masternode1 has no leader" in health.summary


def test_health_is_unknown_until_the_first_read_has_been_tried():
    """Each member has reported its status, but no read has been tried yet."""
    view = make_view_with_endpoints(*(make_endpoint(n, reads=Reading()) for n in (1, 2, 3)))
    assert assess_cluster_health(replace(view, api=Reading())).level is HealthLevel.UNKNOWN


@given(st.lists(MEMBER_KINDS, min_size=1, max_size=9))
def test_cluster_is_never_wrongly_reported_as_healthy_or_without_quorum_for_any_mix_of_members(kinds):

    def make_endpoint_of_kind(kind: str, number: int) -> EndpointView:
        match kind:
            case "healthy":
                return make_endpoint(number)
            case "gone":
                return make_down_endpoint(number)
            case "silent":
                return make_down_endpoint(number, Fault.SILENT)
            case "leaderless":
                return make_leaderless_endpoint(number)
            case "alarm":
                return make_endpoint(
                    number, status=Reading(make_member_status(number, errors=("alarm:NOSPACE",)), NOW)
                )
        return EndpointView(f"https://192.168.50.{number + 9}:2379")

    numbers = range(1, len(kinds) + 1)
    view = replace(
        make_healthy_view(),
        members=make_member_list(*(make_member(n) for n in numbers)),
        endpoints=tuple(make_endpoint_of_kind(kind, n) for kind, n in zip(kinds, numbers, strict=True)),
        api=Reading(),
    )
    health = assess_cluster_health(view)
    healthy_count, alarmed = kinds.count("healthy"), kinds.count("alarm")
    assert health.quorum.healthy == healthy_count + alarmed and len(health.members) == len(kinds)
    assert health.summary.endswith(".")
    if health.level is HealthLevel.HEALTHY:
        assert healthy_count == len(kinds)
    if health.level is HealthLevel.NO_QUORUM:
        failed = len(kinds) - kinds.count("unknown") - alarmed
        assert healthy_count == alarmed == 0 and failed > len(kinds) - health.quorum.needed
    if "leaderless" in kinds:  # the operator's stale report is not used then
        assert assess_cluster_health(replace(view, api=make_api_reading())).source == "etcd"
    if healthy_count + alarmed >= health.quorum.needed:
        assert health.level in (HealthLevel.HEALTHY, HealthLevel.DEGRADED)


class TestAccessFailures:
    """A failure of etcdtui's own access must never be reported as a lost quorum."""

    def test_health_is_unknown_when_every_tls_handshake_fails(self):
        view = replace(
            make_view_with_endpoints(*(make_down_endpoint(n, Fault.TLS) for n in (1, 2, 3))), api=Reading()
        )
        health = assess_cluster_health(view)
        assert health.level is HealthLevel.UNKNOWN and "fails the TLS handshake" in health.summary

    def test_health_is_unknown_when_the_hosts_lack_the_required_tools(self):
        view = replace(
            make_view_with_endpoints(*(make_down_endpoint(n, Fault.NO_TOOLS) for n in (1, 2, 3))),
            api=Reading(),
        )
        assert assess_cluster_health(view).level is HealthLevel.UNKNOWN

    @pytest.mark.parametrize("own_endpoint", [make_leaderless_endpoint(1), make_down_endpoint(1)])
    def test_lost_quorum_seen_from_an_isolated_host_needs_a_second_host_to_confirm(self, own_endpoint):
        """The query host's member has no quorum. The others do not respond, but their hosts are up."""
        view = make_view_with_endpoints(
            own_endpoint, make_down_endpoint(2, Fault.SILENT), make_down_endpoint(3, Fault.SILENT)
        )
        cut_off = replace(view, api=Reading(), query_host_count=3, checked_from=("masternode1",))
        health = assess_cluster_health(cut_off)
        assert health.level is HealthLevel.UNKNOWN and "seen from masternode1 only" in health.summary
        agreed = replace(cut_off, checked_from=("masternode1", "masternode2"))
        assert assess_cluster_health(agreed).level is HealthLevel.NO_QUORUM

    def test_quorum_is_lost_when_two_nodes_are_powered_off(self):
        """Two nodes respond to neither etcd requests nor SSH, and the third member has no leader."""
        off = {n: make_host_view(n, link=Reading(0.001, NOW - 60, NO_ANSWER, NOW - 60)) for n in (2, 3)}
        view = make_view_with_endpoints(
            make_leaderless_endpoint(1),
            make_down_endpoint(2, Fault.SILENT),
            make_down_endpoint(3, Fault.UNREACHABLE),
        )
        assert (
            assess_cluster_health(
                replace(view, hosts=(make_host_view(1), off[2], off[3]), query_host_count=1)
            ).level
            is HealthLevel.NO_QUORUM
        )


def test_different_etcd_responding_at_a_members_address_is_detected():
    foreign_status = make_member_status(3, cluster_id=0xBAD, leader_id=0xA3)
    health = assess_cluster_health(
        make_view_with_endpoints(
            make_endpoint(1), make_endpoint(2), make_endpoint(3, status=Reading(foreign_status, NOW))
        )
    )
    assert health.level is HealthLevel.DEGRADED and health.members[2].state is MemberState.FOREIGN
    replaced = make_member_status(3, member_id=0xFF)
    view = make_view_with_endpoints(
        make_endpoint(1), make_endpoint(2), make_endpoint(3, status=Reading(replaced, NOW))
    )
    problem = str(assess_cluster_health(view).members[2].problem)
    assert "masternode3 is not at its address: the member responding there is ff, not a3" in problem


def test_alarm_does_not_reduce_the_number_of_healthy_voters():
    alarm = ("memberID:161 alarm:NOSPACE ",)
    view = make_view_with_endpoints(
        *(make_endpoint(n, status=Reading(make_member_status(n, errors=alarm), NOW)) for n in (1, 2, 3))
    )
    health = assess_cluster_health(view)
    assert health.level is HealthLevel.DEGRADED
    assert (health.quorum.healthy, health.quorum.fault_tolerance) == (3, 1)


def test_writes_between_two_status_readings_are_not_counted_as_lag():
    """The leader reported its index a second after the follower, with 500 writes in between."""
    leader = make_endpoint(1, raft_index_history=((NOW - 1.5, 1000), (NOW - 0.5, 1500)))
    follower = make_endpoint(2, status=Reading(make_member_status(2, raft_applied=1000), NOW - 1.4))
    health = assess_cluster_health(make_view_with_endpoints(leader, follower, make_endpoint(3)))
    assert health.members[1].lag == 0


def test_downtime_from_before_monitoring_is_taken_from_the_operator():
    """Without the operator's condition, only a lower bound is known."""
    never_responded = replace(
        make_down_endpoint(3), status=replace(make_down_endpoint(3).status, value=None, read_at=None)
    )
    view = make_view_with_endpoints(make_endpoint(1), make_endpoint(2), never_responded)
    row = assess_cluster_health(view).members[2]
    assert row.predates_monitoring and row.format_problem_duration(NOW) == "at least 14 s"
    degraded = OperatorCondition(
        "EtcdMembersDegraded", "True", "UnhealthyMembers", "masternode3 is unhealthy", NOW - 900
    )
    row_with_operator = assess_cluster_health(
        replace(view, api=make_api_reading(conditions=(degraded,)))
    ).members[2]
    assert (
        not row_with_operator.predates_monitoring
        and row_with_operator.format_problem_duration(NOW) == "15 min"
    )


def test_downtime_is_not_shortened_by_a_late_operator_report():
    never_responded = replace(
        make_down_endpoint(3), status=replace(make_down_endpoint(3).status, value=None, read_at=None)
    )
    view = make_view_with_endpoints(make_endpoint(1), make_endpoint(2), never_responded)
    degraded = OperatorCondition("EtcdMembersDegraded", "True", "UnhealthyMembers", "", NOW - 3)
    row = assess_cluster_health(replace(view, api=make_api_reading(conditions=(degraded,)))).members[2]
    assert (row.since, row.predates_monitoring) == (NOW - 14, True)


class TestSilentMembersBesideAnsweringApi:
    """Seen from masternode1, which has no leader, the other two members have failed for 14 seconds."""

    RECENT = Reading(None, NOW - 1)

    def assess(self, readings, fault=Fault.SILENT, api_problem=None, **changes):
        view = make_view_with_endpoints(
            make_leaderless_endpoint(1), make_down_endpoint(2, fault), make_down_endpoint(3, fault)
        )
        api = replace(view.api, value=replace(view.api.value, readings=readings), problem=api_problem)
        return assess_cluster_health(replace(view, api=api, query_host_count=1, **changes)).level

    @pytest.mark.parametrize("fault", [Fault.SILENT, Fault.UNREACHABLE])
    def test_health_is_unknown_after_a_later_quorum_read(self, fault):
        assert self.assess({ApiPart.ETCD_OPERATOR: self.RECENT}, fault) is HealthLevel.UNKNOWN

    def test_health_is_unknown_at_once_if_the_members_never_answered(self):
        silent = Reading(None, None, NO_ANSWER, NOW - 2)
        endpoints = tuple(make_endpoint(n, status=silent, reads=silent) for n in (1, 2, 3))
        assert self.assess({ApiPart.ETCD_OPERATOR: self.RECENT}, endpoints=endpoints) is HealthLevel.UNKNOWN

    @pytest.mark.parametrize(
        "readings",
        [
            {ApiPart.ETCD_OPERATOR: Reading(None, NOW - 15)},
            {ApiPart.ETCD_OPERATOR: Reading(None, NOW - 11)},
            {ApiPart.NODES: RECENT},
            {ApiPart.ETCD_OPERATOR: RECENT, ApiPart.PODS: Reading(problem=NO_ANSWER)},
        ],
        ids=["earlier", "in-transit", "cached-list", "partly-timed-out"],
    )
    def test_quorum_is_lost_if_the_answer_proves_nothing(self, readings):
        assert self.assess(readings) is HealthLevel.NO_QUORUM

    @pytest.mark.parametrize(
        "evidence", [{"fault": Fault.REFUSED}, {"query_host": "masternode2"}, {"api_problem": NO_ANSWER}]
    )
    def test_quorum_is_lost_if_there_is_more_evidence_than_silence(self, evidence):
        assert self.assess({ApiPart.ETCD_OPERATOR: self.RECENT}, **evidence) is HealthLevel.NO_QUORUM
