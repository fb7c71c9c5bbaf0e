"""The operator's member count is compared with etcd's own status, and a difference becomes a finding."""

from __future__ import annotations

from dataclasses import replace

import pytest

from etcdtui.model.cluster.health import HealthLevel, assess_cluster_health
from etcdtui.model.cluster.operator_status import count_operator_discrepancy
from etcdtui.model.cluster.platform import OperatorMemberReport
from etcdtui.model.cluster.view import ClusterView, EndpointView
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.findings.finding import Finding
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.readings import Reading
from tests.views import NOW, api, endpoint, gone, healthy, member, with_endpoints


def word(available: int, members: int = 3) -> OperatorMemberReport:
    return OperatorMemberReport(available, members, f"{available} members are available", NOW - 120)


def said(view: ClusterView) -> Finding | None:
    return next(
        (f for f in collect_findings(view, assess_cluster_health(view)) if f.key == "operator-disagrees"),
        None,
    )


@pytest.mark.parametrize(("available", "off"), [(3, 0), (2, -1), (5, 2)])
def test_how_far_both_ways_are_apart(available: int, off: int) -> None:
    assert count_operator_discrepancy(word(available), assess_cluster_health(healthy())) == off


@pytest.mark.parametrize("available", [3, 4])
def test_the_operator_may_count_a_learner_or_not(available: int) -> None:
    members = (*(member(n) for n in (1, 2, 3)), member(4, learner=True))
    view = replace(healthy(), members=Reading(MemberList(0xC1, members), NOW - 1))
    assert count_operator_discrepancy(word(available, 4), assess_cluster_health(view)) == 0


def test_nothing_is_told_while_both_agree() -> None:
    assert said(healthy(api=api(member_report=word(3)))) is None


def test_an_operator_that_still_counts_a_failed_member_is_told_with_that_member() -> None:
    view = replace(with_endpoints(endpoint(1), endpoint(2), gone(3)), api=api(member_report=word(3)))
    assert said(view) is None
    failed = next(f for f in collect_findings(view, assess_cluster_health(view)) if f.key == "member-a3")
    assert "The etcd operator reports 3 of 3 members available." in failed.evidence


def test_an_operator_that_sees_fewer() -> None:
    finding = said(healthy(api=api(member_report=word(2))))
    assert finding is not None
    assert "read the operator's log" in finding.next_step
    assert finding.evidence.endswith("etcd itself reports 3 of 3 healthy.")


def test_while_etcd_cannot_tell_its_word_is_a_hint_and_nothing_is_said_of_voters() -> None:
    # One member has completed a linearizable read. The others have not been queried yet.
    unasked = (EndpointView(endpoint(n).url, 0xA0 + n) for n in (2, 3))
    view = replace(with_endpoints(endpoint(1), *unasked), api=api(member_report=word(3)))
    assert assess_cluster_health(view).level is HealthLevel.UNKNOWN
    finding = said(view)
    assert finding is not None and "stops updating without quorum" in finding.evidence
