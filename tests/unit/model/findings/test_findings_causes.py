"""Findings name the cause. Its effects become its evidence, and none is lost when they are merged."""

from __future__ import annotations

from dataclasses import replace

from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.health import HealthLevel, assess_cluster_health
from etcdtui.model.cluster.platform import Certificate, NodeFacts
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.all_rules import RULES, Severity
from etcdtui.model.findings.headline import choose_status_label
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from tests.support.clusters.findings import changed, found, one, troubled
from tests.views import (
    MIB,
    NOW,
    api,
    endpoint,
    gone,
    healthy,
    host,
    leaderless,
    member,
    status,
    with_endpoints,
)


def with_expired_certificates(view: ClusterView) -> ClusterView:
    """Return the view with the peer certificate on every host expired an hour ago."""
    expired = (
        changed(n, certificates=(Certificate(f"/x/etcd-peer-masternode{n}.crt", NOW - 3600),))
        for n in (1, 2, 3)
    )
    return replace(view, hosts=tuple(expired))


def test_expired_certificates_that_cost_the_quorum_are_seen_beside_it() -> None:
    """Members without a leader are an effect of the lost quorum, but the certificates are its cause."""
    first, *others = found(with_expired_certificates(with_endpoints(*map(leaderless, (1, 2, 3)))))
    assert first.key == "quorum"
    ended = [f for f in others if f.severity is Severity.CRITICAL]
    assert [f.subject for f in ended] == ["masternode1", "masternode2", "masternode3"]
    assert "expired 1 h ago" in ended[0].summary


def test_no_finding_is_lost_when_effects_are_merged() -> None:
    """The cause of a finding may itself be the effect of another."""
    gone_api = Reading(None, None, Problem(Fault.REFUSED, "connection refused"), NOW - 30)
    lost = replace(with_endpoints(leaderless(1), gone(2), gone(3, Fault.SILENT)), api=gone_api)
    away = Reading(0.001, NOW - 60, Problem(Fault.SILENT, "No answer within 3 s."), NOW - 50)
    by_api = replace(
        lost,
        hosts=(host(1, link=away), *(host(n, link=away, access_method=AccessMethod.API) for n in (2, 3))),
    )
    for view in (*troubled(), *map(with_expired_certificates, troubled()), lost, by_api):
        health = assess_cluster_health(view)
        told = " ".join(f"{f.summary} {f.evidence}" for f in found(view))
        for finding in (f for rule in RULES for f in rule(view, health)):
            assert finding.summary in told, finding.key


def test_all_errors_of_a_member_are_told() -> None:
    odd = status(2, errors=("first trouble", "second trouble", "alarm:NOSPACE"))
    finding = one(with_endpoints(endpoint(1), endpoint(2, status=Reading(odd, NOW)), endpoint(3)), "error")
    assert finding.summary == "masternode2 reports: first trouble" and finding.evidence == "second trouble"


def test_a_cluster_with_a_critical_finding_is_not_called_healthy() -> None:
    full = int(0.9 * 8 * 1024 * MIB)
    large = Reading(status(2, db_size=full, db_in_use=full), NOW)
    view = with_endpoints(endpoint(1), endpoint(2, status=large), endpoint(3))
    assert assess_cluster_health(view).level is HealthLevel.HEALTHY
    assert choose_status_label(assess_cluster_health(view), found(view)) == ("WARNING", HealthLevel.DEGRADED)


def test_where_pacemaker_runs_etcd_nobody_is_told_to_start_or_restore_it() -> None:
    facts = api(topology="DualReplica", nodes=tuple(NodeFacts(f"masternode{n}", "", True) for n in (1, 2)))
    two = Reading(MemberList(0xC1, (member(1), member(2)), 0xA1), NOW - 1)
    lost = healthy(members=two, endpoints=(leaderless(1), gone(2)), hosts=(host(1), host(2)), api=facts)
    assert one(lost, "quorum").next_step == "Let pacemaker start etcd. Check it with: sudo pcs status"
    fenced = healthy(
        members=Reading(MemberList(0xC1, (member(1),), 0xA1), NOW - 1),
        endpoints=(endpoint(1),),
        hosts=(host(1), host(2)),
        api=facts,
    )
    assert one(fenced, "voters").next_step == one(lost, "quorum").next_step


def test_a_stranger_at_a_members_address_is_no_member_that_runs() -> None:
    """masternode3 was restored on its own. That explains the lost quorum, and it cannot help to regain it."""
    alone = endpoint(3, status=Reading(status(3, cluster_id=0xBAD, leader_id=0xA3), NOW))
    view = with_endpoints(leaderless(1), gone(2), alone)
    assert one(view, "quorum").next_step.startswith("Press F on masternode2 to start etcd")
    assert one(view, "member-a3").summary == "masternode3: another etcd is responding at its address"
