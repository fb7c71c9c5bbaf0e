"""Findings name the cause. Its effects become its evidence, and none is lost when they are merged."""

from dataclasses import replace

import pytest

from etcdtui.model.assessment.headline import choose_status_label
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.platform import Certificate, NodeFacts
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.all_rules import RULES, Severity
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from tests.support.clusters.finding_helpers import (
    get_finding,
    list_findings,
    make_changed_host,
    make_faulty_views,
)
from tests.support.clusters.views import (
    MIB,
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


def with_expired_certificates(view: ClusterView) -> ClusterView:
    """Return the view with the peer certificate on every host expired an hour ago."""
    expired = (
        make_changed_host(n, certificates=(Certificate(f"/x/etcd-peer-masternode{n}.crt", NOW - 3600),))
        for n in (1, 2, 3)
    )
    return replace(view, hosts=tuple(expired))


def test_expired_peer_certificates_are_reported_next_to_the_lost_quorum():
    """Members without a leader are an effect of the lost quorum, but the certificates are its cause."""
    first, *others = list_findings(
        with_expired_certificates(make_view_with_endpoints(*map(make_leaderless_endpoint, (1, 2, 3))))
    )
    assert first.key == "quorum"
    critical = [f for f in others if f.severity is Severity.CRITICAL]
    assert [f.subject for f in critical] == ["masternode1", "masternode2", "masternode3"]
    assert "expired 1 hour ago" in critical[0].summary


@pytest.mark.tier("ci")
def test_no_finding_is_lost_when_symptoms_are_merged_into_their_cause():
    """The cause of a finding may itself be the effect of another."""
    gone_api = Reading(None, None, SourceFailure(Fault.REFUSED, "connection refused"), NOW - 30)
    lost = replace(
        make_view_with_endpoints(
            make_leaderless_endpoint(1), make_down_endpoint(2), make_down_endpoint(3, Fault.SILENT)
        ),
        api=gone_api,
    )
    lost_link = Reading(0.001, NOW - 60, SourceFailure(Fault.SILENT, "No answer within 3 s."), NOW - 50)
    by_api = replace(
        lost,
        hosts=(
            make_host_view(1, link=lost_link),
            *(make_host_view(n, link=lost_link, access_method=AccessMethod.API) for n in (2, 3)),
        ),
    )
    for view in (*make_faulty_views(), *map(with_expired_certificates, make_faulty_views()), lost, by_api):
        health = assess_cluster_health(view)
        text = " ".join(f"{f.summary} {f.evidence_text}" for f in list_findings(view))
        for finding in (f for rule in RULES for f in rule(view, health)):
            assert finding.summary in text, finding.key


def test_all_errors_of_a_member_appear_in_its_finding():
    odd = make_member_status(2, errors=("first trouble", "second trouble", "alarm:NOSPACE"))
    finding = get_finding(
        make_view_with_endpoints(
            make_endpoint(1), make_endpoint(2, status=Reading(odd, NOW)), make_endpoint(3)
        ),
        "error",
    )
    assert (
        finding.summary == "masternode2 reports: first trouble"
        and finding.evidence_text == "Also: second trouble."
    )


def test_cluster_with_a_critical_finding_is_not_labelled_healthy():
    full = int(0.9 * 8 * 1024 * MIB)
    large = Reading(make_member_status(2, db_size=full, db_in_use=full), NOW)
    view = make_view_with_endpoints(make_endpoint(1), make_endpoint(2, status=large), make_endpoint(3))
    assert assess_cluster_health(view).level is HealthLevel.HEALTHY
    assert choose_status_label(assess_cluster_health(view), list_findings(view)) == (
        "WARNING",
        HealthLevel.DEGRADED,
    )


def test_next_step_defers_to_pacemaker_when_it_manages_etcd():
    facts = make_api_reading(
        topology="DualReplica", nodes=tuple(NodeFacts(f"masternode{n}", "", True) for n in (1, 2))
    )
    two = Reading(MemberList(0xC1, (make_member(1), make_member(2)), 0xA1), NOW - 1)
    lost = make_healthy_view(
        members=two,
        endpoints=(make_leaderless_endpoint(1), make_down_endpoint(2)),
        hosts=(make_host_view(1), make_host_view(2)),
        api=facts,
    )
    assert get_finding(lost, "quorum").next_step == "Let pacemaker start etcd. Check it with: sudo pcs status"
    fenced = make_healthy_view(
        members=Reading(MemberList(0xC1, (make_member(1),), 0xA1), NOW - 1),
        endpoints=(make_endpoint(1),),
        hosts=(make_host_view(1), make_host_view(2)),
        api=facts,
    )
    assert get_finding(fenced, "voters").step.command == "sudo pcs status"


def test_etcd_of_another_cluster_at_a_member_address_does_not_count_toward_quorum():
    """masternode3 was restored on its own. That explains the lost quorum, and it cannot help to regain it."""
    alone = make_endpoint(3, status=Reading(make_member_status(3, cluster_id=0xBAD, leader_id=0xA3), NOW))
    view = make_view_with_endpoints(make_leaderless_endpoint(1), make_down_endpoint(2), alone)
    assert get_finding(view, "quorum").next_step.startswith("Press Enter on masternode2 ")
    assert get_finding(view, "member-a3").summary == "masternode3: another etcd is responding at its address"
