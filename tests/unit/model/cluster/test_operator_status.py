"""The operator's member count is compared with etcd's own status, and a difference becomes a finding."""

from dataclasses import replace

import pytest

from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.operators.operator_status import count_operator_discrepancy
from etcdtui.model.cluster.platform import OperatorMemberReport
from etcdtui.model.cluster.view import ClusterView, EndpointView
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.findings.finding import Finding
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.readings import Reading
from tests.support.clusters.views import (
    NOW,
    make_api_reading,
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_member,
    make_view_with_endpoints,
)


def make_operator_report(available: int, members: int = 3) -> OperatorMemberReport:
    return OperatorMemberReport(available, members, f"{available} members are available", NOW - 120)


def find_disagreement(view: ClusterView) -> Finding | None:
    return next(
        (f for f in collect_findings(view, assess_cluster_health(view)) if f.key == "operator-disagrees"),
        None,
    )


@pytest.mark.parametrize(("available", "expected"), [(3, 0), (2, -1), (5, 2)])
def test_discrepancy_is_the_operator_count_minus_the_healthy_members(available, expected):
    assert (
        count_operator_discrepancy(
            make_operator_report(available), assess_cluster_health(make_healthy_view())
        )
        == expected
    )


@pytest.mark.parametrize("available", [3, 4])
def test_there_is_no_discrepancy_whether_or_not_the_operator_counts_a_learner(available):
    members = (*(make_member(n) for n in (1, 2, 3)), make_member(4, learner=True))
    view = replace(make_healthy_view(), members=Reading(MemberList(0xC1, members), NOW - 1))
    assert count_operator_discrepancy(make_operator_report(available, 4), assess_cluster_health(view)) == 0


def test_there_is_no_finding_while_the_operator_and_etcd_agree():
    assert (
        find_disagreement(make_healthy_view(api=make_api_reading(member_report=make_operator_report(3))))
        is None
    )


def test_finding_for_a_failed_member_quotes_the_operators_outdated_member_count():
    view = replace(
        make_view_with_endpoints(make_endpoint(1), make_endpoint(2), make_down_endpoint(3)),
        api=make_api_reading(member_report=make_operator_report(3)),
    )
    assert find_disagreement(view) is None
    failed = next(f for f in collect_findings(view, assess_cluster_health(view)) if f.key == "member-a3")
    assert "The etcd operator reports 3 of 3 members available." in failed.evidence_text


def test_operator_that_counts_fewer_members_than_etcd_causes_a_finding():
    finding = find_disagreement(
        make_healthy_view(api=make_api_reading(member_report=make_operator_report(2)))
    )
    assert finding is not None
    assert "read the operator's log" in finding.next_step
    assert finding.evidence_text.endswith("etcd itself: 3 of 3 healthy.")


def test_operator_count_is_shown_with_a_caveat_while_etcd_health_is_unknown():
    # One member has completed a linearizable read. The others have not been queried yet.
    not_queried = (EndpointView(make_endpoint(n).url, 0xA0 + n) for n in (2, 3))
    view = replace(
        make_view_with_endpoints(make_endpoint(1), *not_queried),
        api=make_api_reading(member_report=make_operator_report(3)),
    )
    assert assess_cluster_health(view).level is HealthLevel.UNKNOWN
    finding = find_disagreement(view)
    assert finding is not None and "stops updating without quorum" in finding.evidence_text
