"""A violated invariant changes the verdict, the findings, the diagnosis and maintenance alike."""

from dataclasses import replace

import pytest

from etcdtui.cli.health.status_text import format_status
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.assessment.headline import describe_missing_checks
from etcdtui.model.cluster.health import HealthLevel, MemberState
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.invariants.checks import Invariant, InvariantState
from etcdtui.model.cluster.invariants.observations import NetworkSurvey, PortState
from etcdtui.model.cluster.probes.probe import MemberProbeResult
from etcdtui.model.cluster.view import ClusterView, EndpointTransport
from etcdtui.model.diagnosis.member_rules import diagnose_member
from etcdtui.model.diagnosis.report import Cause, RecommendedAction
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.membership.members import MemberList
from etcdtui.model.planning.node_maintenance import check_take_down_any
from etcdtui.model.sources.readings import Reading
from etcdtui.monitoring.readiness import are_invariants_checked
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.backup import host_selection
from tests.support.clusters.maintenance_views import list_messages
from tests.support.clusters.views import (
    NOW,
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_leaderless_endpoint,
    make_member,
    make_member_status,
    make_open_network,
    make_view_with_endpoints,
)
from tests.support.clusters.violations import (
    make_blocked_network,
    make_idle_endpoint,
    make_lone_member_view,
    make_view_with_alarm,
    make_view_with_revisions,
    make_view_with_scrapes,
)

EMPTY_PROBE = MemberProbeResult(started_at=NOW, duration=0.0)
REMOVED_MEMBER_ALARM = "memberID:1234567890123 alarm:CORRUPT "
STALLED_VIEW = make_view_with_scrapes((5.0, 2, 0), (1.0, 2, 0))
CLOSED_PORT_VIEW = make_healthy_view(network=make_blocked_network((1, 3), (2, 3)))
VIOLATIONS = {
    "different revisions": (
        make_view_with_revisions(900, 900, 880),
        3,
        FindingCode.REVISIONS_DIFFER,
        Cause.DIVERGED,
    ),
    "alarm of a removed member": (
        make_view_with_alarm(REMOVED_MEMBER_ALARM),
        1,
        FindingCode.ALARM_CORRUPT,
        Cause.STALE_ALARM,
    ),
    "stalled writes": (STALLED_VIEW, 1, FindingCode.WRITES_STALLED, Cause.WRITES_STALLED),
    "closed peer port": (CLOSED_PORT_VIEW, 3, FindingCode.PEER_PORT_CLOSED, Cause.PEER_PORT_CLOSED),
    "second cluster": (
        make_lone_member_view(cluster_id=0xC2),
        1,
        FindingCode.CLUSTER_IDS_DIFFER,
        Cause.OTHER_CLUSTER,
    ),
    "second cluster with the same ID": (
        make_lone_member_view(leader_id=0xA2),
        1,
        FindingCode.CLUSTER_IDS_DIFFER,
        Cause.OTHER_CLUSTER,
    ),
}


def get_state(view: ClusterView, invariant: Invariant) -> InvariantState:
    return next(
        check.state for check in assess_cluster_health(view).invariants if check.invariant is invariant
    )


def test_every_invariant_holds_in_a_healthy_cluster():
    health = assess_cluster_health(make_healthy_view())
    assert [(check.invariant, check.state) for check in health.invariants] == [
        (invariant, InvariantState.HOLDS) for invariant in Invariant
    ]


@pytest.mark.parametrize("name", VIOLATIONS)
def test_violation_degrades_the_verdict_leads_the_findings_and_blocks_maintenance(name):
    view, number, code, cause = VIOLATIONS[name]
    health = assess_cluster_health(view)
    (violation,) = health.violations
    assert health.level is HealthLevel.DEGRADED
    assert collect_findings(view, health)[0].code is code
    assert diagnose_member(view, 0xA0 + number, EMPTY_PROBE).cause is cause
    verdict = check_take_down_any(view)
    assert not verdict.allowed and list_messages(verdict.blockers)
    assert "healthy" not in next(format_status(assess_cluster(view))).lower()
    assert health.summary.startswith(violation.summary)


@pytest.mark.parametrize(
    ("view", "reason"),
    [
        (make_view_with_alarm("memberID:161 alarm:NOSPACE "), "NOSPACE alarm"),
        (make_view_with_alarm(REMOVED_MEMBER_ALARM), "CORRUPT alarm"),
        (STALLED_VIEW, "nothing commits"),
    ],
)
def test_status_says_first_that_no_write_is_accepted(view, reason):
    assert next(format_status(assess_cluster(view))) == f"prod: NO WRITES, {reason}, 3/3 voting"


class TestAlarms:
    def test_alarm_of_a_removed_member_leads_to_disarming_and_not_to_a_replacement(self):
        report = diagnose_member(make_view_with_alarm(REMOVED_MEMBER_ALARM), 0xA2, EMPTY_PROBE)
        assert (report.advice, report.command) == (RecommendedAction.REPAIR, "etcdctl alarm disarm")

    @pytest.mark.parametrize(
        "error", ["memberID:163 alarm:CORRUPT ", "memberID:0 alarm:CORRUPT ", "alarm:CORRUPT"]
    )
    def test_disarming_is_not_advised_if_the_alarm_may_concern_a_listed_member(self, error):
        view = make_view_with_alarm(error)
        finding = collect_findings(view, assess_cluster_health(view))[0]
        assert finding.cause is Cause.DIVERGED and "disarm" not in finding.next_step


class TestCommits:
    @pytest.mark.parametrize(
        ("scrapes", "state"),
        [
            ([(10.0, 0, 4), (0.0, 0, 4)], InvariantState.HOLDS),  # old failures say nothing
            ([(10.0, 1, 0), (0.0, 0, 0)], InvariantState.HOLDS),
            ([(10.0, 0, 0), (0.0, 1, 0)], InvariantState.PENDING),  # it may have just arrived
            ([(2.0, 1, 0), (0.0, 1, 0)], InvariantState.PENDING),
            ([(9.0, 1, 0), (0.0, 0, 1)], InvariantState.VIOLATED),  # the client is between two attempts
        ],
    )
    def test_idle_cluster_is_stalled_only_if_a_write_keeps_waiting_or_fails(self, scrapes, state):
        view = make_view_with_scrapes(*scrapes)
        assert get_state(view, Invariant.WRITES_COMMIT) is state
        assert are_invariants_checked(view) is (state is not InvariantState.PENDING)

    def test_writes_that_wait_on_a_lagging_member_are_no_stall_of_the_cluster(self):
        ahead = make_member_status(1, raft_index=1200, raft_applied=1200)
        leader = replace(STALLED_VIEW.endpoints[0], status=Reading(ahead, NOW))
        view = make_view_with_endpoints(leader, *STALLED_VIEW.endpoints[1:])
        assert get_state(view, Invariant.WRITES_COMMIT) is not InvariantState.VIOLATED

    def test_next_commit_ends_the_wait(self):
        progress = STALLED_VIEW.endpoints[1].progress
        progress = progress.with_status(make_member_status(2), make_member_status(2, raft_index=1001), NOW)
        assert progress.commit_wait is None and progress.has_committed

    def test_commits_count_as_not_checked_in_an_idle_cluster_without_counters(self):
        endpoints = [make_idle_endpoint(number) for number in (1, 2, 3)]
        view = make_view_with_endpoints(
            *(
                replace(
                    e, transport=EndpointTransport.ETCDCTL, progress=replace(e.progress, commit_wait=None)
                )
                for e in endpoints
            )
        )
        assert get_state(view, Invariant.WRITES_COMMIT) is InvariantState.NOT_CHECKED
        assert assess_cluster_health(view).level is HealthLevel.HEALTHY


class TestDifferentData:
    def test_only_the_minority_gets_the_state_and_it_still_counts_toward_quorum(self):
        health = assess_cluster_health(make_view_with_revisions(900, 880, 900))
        assert [row.state for row in health.members] == [
            MemberState.HEALTHY,
            MemberState.DIVERGED,
            MemberState.HEALTHY,
        ]
        assert health.quorum.healthy == 3

    def test_no_replacement_is_advised_without_a_majority(self):
        view = make_view_with_revisions(900, 890, 880)
        assert {diagnose_member(view, 0xA0 + n, EMPTY_PROBE).advice for n in (1, 2, 3)} == {
            RecommendedAction.LEAVE
        }

    @pytest.mark.parametrize(
        "view", [make_view_with_revisions(900, 900, 880), make_view_with_alarm("memberID:163 alarm:CORRUPT ")]
    )
    def test_member_with_different_data_cannot_take_a_backup(self, view):
        first, _, third = (host_selection.assess_host(view, host, Layout(), 1) for host in view.hosts)
        assert isinstance(first, host_selection.BackupCandidate)
        assert isinstance(third, host_selection.UnsuitableHost)
        assert third.obstacle is host_selection.HostObstacle.DIFFERENT_DATA

    def test_only_member_that_has_some_writes_is_not_to_be_replaced(self):
        report = diagnose_member(make_view_with_revisions(900, 880, 880), 0xA1, EMPTY_PROBE)
        assert (report.cause, report.advice) == (Cause.DIVERGED, RecommendedAction.LEAVE)

    def test_alarm_that_names_a_member_of_the_majority_does_not_condemn_it(self):
        endpoints = []
        for endpoint in make_view_with_revisions(880, 900, 900).endpoints:
            status = replace(endpoint.status.value, errors=("memberID:163 alarm:CORRUPT ",))
            endpoints.append(replace(endpoint, status=Reading(status, NOW)))
        view = replace(make_view_with_endpoints(*endpoints), probes={0xA3: EMPTY_PROBE})
        health = assess_cluster_health(view)
        assert diagnose_member(view, 0xA1, EMPTY_PROBE).advice is RecommendedAction.REPLACE
        assert "Do not remove any yet" in assess_cluster(view).get_step(0xA3).message
        assert FindingCode.REVISIONS_DIFFER in {finding.code for finding in collect_findings(view, health)}
        assert isinstance(
            host_selection.assess_host(view, view.hosts[2], Layout(), 1), host_selection.BackupCandidate
        )

    def test_backup_without_a_majority_carries_a_warning(self):
        assert host_selection.list_data_warnings(make_view_with_revisions(900, 890, 880)) == [
            "The members hold different data, and no majority agrees."
        ]


class TestPeerPorts:
    @pytest.mark.parametrize(
        ("links", "numbers"),
        [
            ([(1, 3)], {3}),
            ([(3, 1), (3, 2)], {3}),
            ([(1, 3), (2, 3), (3, 1), (3, 2)], {3}),
            ([(1, 2), (2, 1)], {1, 2}),
        ],
    )
    def test_blame_falls_on_the_member_that_all_blocked_links_share(self, links, numbers):
        (violation,) = assess_cluster_health(
            make_healthy_view(network=make_blocked_network(*links))
        ).violations
        assert violation.member_ids == {0xA0 + number for number in numbers}

    @pytest.mark.parametrize("blocked_before_at", [None, NOW - 90], ids=["one attempt", "before a restart"])
    def test_blocked_port_needs_two_attempts_while_its_etcd_runs(self, blocked_before_at):
        view = make_healthy_view(network=make_blocked_network((1, 3), blocked_before_at=blocked_before_at))
        assert get_state(view, Invariant.PEERS_REACHABLE) is InvariantState.PENDING

    def test_port_of_a_member_that_is_down_is_not_reported_as_closed(self):
        view = replace(
            CLOSED_PORT_VIEW, endpoints=(make_endpoint(1), make_endpoint(2), make_down_endpoint(3))
        )
        assert not assess_cluster_health(view).violations

    def test_healthy_finding_names_the_check_that_could_not_be_made(self):
        checks = tuple(
            replace(check, state=PortState.NOT_CHECKED) if check.source_id == 0xA2 else check
            for check in make_open_network().peer_ports
        )
        view = make_healthy_view(network=NetworkSurvey(checks))
        findings = {finding.code: finding for finding in collect_findings(view, assess_cluster_health(view))}
        assert (
            "The peer ports were not checked from masternode2." in findings[FindingCode.HEALTHY].evidence_text
        )
        assert describe_missing_checks(assess_cluster_health(view)) == "1 check not made"

    def test_member_that_is_cut_off_although_all_ports_are_open_is_not_told_to_open_them(self):
        checks = tuple(replace(check, started_at=NOW - 1) for check in make_open_network().peer_ports)
        endpoints = (make_endpoint(1), make_endpoint(2), make_leaderless_endpoint(3))
        report = diagnose_member(
            make_healthy_view(endpoints=endpoints, network=NetworkSurvey(checks)), 0xA3, EMPTY_PROBE
        )
        assert report.cause is Cause.CUT_OFF and "MTU" in report.step


class TestSecondCluster:
    def test_waiting_for_the_operator_is_not_advised_while_the_other_hosts_run_a_cluster(self):
        view = make_lone_member_view(cluster_id=0xC2)
        codes = [finding.code for finding in collect_findings(view, assess_cluster_health(view))]
        assert FindingCode.MEMBERS_MISSING not in codes

    @pytest.mark.parametrize(
        "view",
        [make_lone_member_view(leader_id=0xA1), make_lone_member_view(has_quorum=False, leader_id=0)],
        ids=["joining", "left behind without quorum"],
    )
    def test_unlisted_member_of_the_same_cluster_is_no_second_cluster(self, view):
        assert get_state(view, Invariant.ONE_CLUSTER) is InvariantState.HOLDS

    def test_unlisted_address_that_could_not_be_queried_counts_as_not_checked(self):
        view = make_lone_member_view()
        failed = replace(view.network.unlisted[0], status=None, members=None, query_failed=True)
        view = replace(view, network=replace(view.network, unlisted=(failed,)))
        assert get_state(view, Invariant.ONE_CLUSTER) is InvariantState.NOT_CHECKED

    def test_verdict_waits_until_the_unlisted_addresses_were_queried(self):
        view = make_lone_member_view()
        assert not are_invariants_checked(replace(view, network=replace(view.network, unlisted=())))

    def test_only_another_cluster_that_lists_more_of_the_same_addresses_is_the_larger_one(self):
        lone = MemberList(0xC2, (make_member(3),))
        three = tuple(make_member(number) for number in (1, 2, 3))
        assert MemberList(0xC1, three).is_larger_cluster_than(lone)
        assert not MemberList(0xC2, three).is_larger_cluster_than(lone)
        assert not MemberList(0xC1, three[:2]).is_larger_cluster_than(lone)
        assert not lone.is_larger_cluster_than(MemberList(0xC1, three))
