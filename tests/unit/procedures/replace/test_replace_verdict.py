"""The verdict on a marked member, and the evidence that it is down."""

from dataclasses import replace

import pytest

from etcdtui.model.cluster.failure_evidence import (
    FailureEvidence,
    collect_probe_evidence,
    collect_view_evidence,
)
from etcdtui.model.cluster.nodes import find_member_node
from etcdtui.model.cluster.platform import NodeFacts, OperatorMemberReport, PodFacts
from etcdtui.model.cluster.probes.probe import (
    ConnectionAttempt,
    ContainerInfo,
    HostInspection,
    MemberProbeResult,
    Port,
)
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.member_rules import diagnose_member
from etcdtui.model.membership.members import Member, MemberList
from etcdtui.model.obstacles.obstacle import Action, RemovalFacts
from etcdtui.model.obstacles.table import list_obstacles
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.replace.checks import weigh_evidence
from etcdtui.procedures.replace.judgement import RemovalStatus
from etcdtui.procedures.replace.verdict import judge_removal
from tests.support.clusters.api_facts import (
    with_facts,
)
from tests.support.clusters.views import (
    NODE_NAMES,
    NOW,
    make_api_reading,
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_host_view,
    make_member,
)

SURPLUS_ID = 0xA9
BOOTSTRAP = make_member(9, name="etcd-bootstrap")
FORMER = make_member(9, name="masternode3")


def make_view_with_surplus(extra: Member) -> ClusterView:
    """Return a view of three nodes with a healthy member each, and a surplus member that is down."""
    report = OperatorMemberReport(3, 4, f"3 of 4 members are available, {extra.name} is unhealthy", NOW - 60)
    return make_healthy_view(
        members=Reading(MemberList(0xC1, (*(make_member(n) for n in (1, 2, 3)), extra), 0xA1), NOW - 1),
        endpoints=(*(make_endpoint(n) for n in (1, 2, 3)), make_down_endpoint(9)),
        api=make_api_reading(member_report=report, replicas=3),
    )


def probe_from(*hosts):
    refused = SourceFailure(Fault.REFUSED, "connection refused")
    attempts = (
        ConnectionAttempt(host, Port.CLIENT, "10.0.0.3:2379", False, problem=refused) for host in hosts
    )
    return MemberProbeResult(NOW, tuple(attempts))


def collect_evidence(**changes):
    """Return what a view says about masternode3, whose etcd is down."""
    view = make_healthy_view(endpoints=(make_endpoint(1), make_endpoint(2), make_down_endpoint(3)))
    return collect_view_evidence(replace(view, **changes), make_member(3))


def test_surplus_member_must_be_removed_before_another_is_replaced() -> None:
    view = make_view_with_surplus(BOOTSTRAP)
    five = (*(make_member(n) for n in range(1, 6)), BOOTSTRAP)
    nodes = tuple(NodeFacts(f"masternode{n}", "192.168.50.1", n != 5) for n in range(1, 6))
    view = replace(
        view,
        members=Reading(MemberList(0xC1, five, 0xA1), NOW - 1),
        endpoints=(*(make_endpoint(n) for n in range(1, 5)), make_down_endpoint(5), make_down_endpoint(9)),
        api=make_api_reading(member_report=None, replicas=5, nodes=nodes, pods=()),
    )
    assert "remove the surplus member etcd-bootstrap first" in judge_removal(view, 0xA5, (0xA5,)).message
    assert judge_removal(view, SURPLUS_ID, (SURPLUS_ID,)).is_removal_only


def test_refusal_for_a_reused_name_quotes_the_whole_diagnosis() -> None:
    endpoints = (make_endpoint(1), make_endpoint(2), make_down_endpoint(3), make_down_endpoint(9))
    view = replace(make_view_with_surplus(FORMER), endpoints=endpoints)
    diagnosis = diagnose_member(view, SURPLUS_ID, probe_from("masternode1"))
    diagnosis = replace(diagnosis, summary=f"{diagnosis.name} is not responding")
    node, facts = find_member_node(view, SURPLUS_ID), RemovalFacts((), diagnosis)
    obstacles = list_obstacles(view, Action.REPLACE, node, removal=facts)
    assert diagnosis.summary in [obstacle.reason for obstacle in obstacles]


def test_former_member_with_a_reused_name_is_removable_only_after_a_probe() -> None:
    view = make_view_with_surplus(FORMER)
    assert view.api.value is not None
    view = with_facts(view, replicas=5)
    assert judge_removal(view, SURPLUS_ID, (SURPLUS_ID,)).status is RemovalStatus.DIAGNOSING
    probe_result = probe_from("masternode1", "masternode2")
    judged = judge_removal(view, SURPLUS_ID, (SURPLUS_ID,), probe=probe_result)
    assert judged.status is RemovalStatus.ALLOWED and judged.is_removal_only, judged
    untried = judge_removal(
        view, SURPLUS_ID, (SURPLUS_ID,), probe=MemberProbeResult(started_at=NOW, duration=1.0)
    )
    assert untried.status is RemovalStatus.REFUSED and "could not be checked" in untried.message


def test_every_removal_is_refused_when_quorum_is_lost() -> None:
    view = replace(
        make_view_with_surplus(BOOTSTRAP),
        endpoints=(make_endpoint(1), make_endpoint(2), make_down_endpoint(3), make_down_endpoint(9)),
    )
    for member_id in (0xA3, SURPLUS_ID):
        assert (
            "too few members are responding for a quorum"
            in judge_removal(view, member_id, (member_id,)).message
        )


def test_removal_of_a_healthy_member_is_unnecessary():
    assert judge_removal(make_healthy_view(), 0xA1, (0xA1,)).status is RemovalStatus.UNNECESSARY


@pytest.mark.parametrize(
    ("fault", "failing", "is_evidence"),
    [(Fault.SILENT, (3,), True), (Fault.SILENT, (1, 2, 3), False), (Fault.LOGIN, (3,), False)],
)
def test_failed_ssh_is_evidence_only_if_it_is_a_timeout_and_other_hosts_respond(fault, failing, is_evidence):
    link = Reading(0.001, NOW - 60, SourceFailure(fault, "no access"), NOW - 50)
    hosts = tuple(make_host_view(n, link=link) if n in failing else make_host_view(n) for n in (1, 2, 3))
    assert ("SSH" in {item.source for item in collect_evidence(hosts=hosts)}) is is_evidence


@pytest.mark.parametrize(("other", "allowed"), [(1, False), (2, True), (3, False)])
def test_connection_is_a_second_source_only_from_neither_the_query_host_nor_the_members_own(other, allowed):
    evidence = collect_evidence(api=Reading(), hosts=(make_host_view(1),))
    evidence += collect_probe_evidence(probe_from("masternode1", f"masternode{other}"), "masternode3")
    assert weigh_evidence("masternode3", evidence).allowed is allowed


def test_removal_needs_two_sources_of_evidence_that_the_member_is_down():
    verdict = weigh_evidence("m3", ())
    assert not verdict.allowed and "No source says so" in verdict.reason
    assert not weigh_evidence("m3", [FailureEvidence("a", True, text) for text in ("one", "two")]).allowed


@pytest.mark.parametrize(
    ("containers", "expected"),
    [
        ((ContainerInfo("a1", "exited", exit_code=2),), ["its container on m3 has exited with code 2"]),
        ((ContainerInfo("a1", "running"),), []),
        ((), ["there is no etcd container on m3"]),
    ],
)
def test_container_is_evidence_only_if_it_has_exited_or_is_missing(containers, expected):
    probe = MemberProbeResult(own_host=HostInspection("m3", runtime_responded=True, containers=containers))
    assert [item.description for item in collect_probe_evidence(probe, "m3")] == expected


def test_pod_status_on_an_unreachable_node_is_ignored():
    nodes = tuple(NodeFacts(n, "", n != "masternode3", "unreachable") for n in NODE_NAMES)
    pods = tuple(PodFacts(f"etcd-{n}", n, 4, 4, "Running") for n in NODE_NAMES)
    evidence = collect_evidence(api=make_api_reading(nodes=nodes, pods=pods, member_report=None))
    assert all(item.is_down for item in evidence) and "the kubelet" not in {item.source for item in evidence}


@pytest.mark.parametrize("name", ["masternode3", "masternode", "masternode33", "other-masternode3"])
def test_operator_report_matches_a_member_only_by_its_exact_name(name):
    report = OperatorMemberReport(2, 3, f"2 of 3 members are available, {name} is unhealthy", NOW)
    evidence = collect_evidence(api=make_api_reading(member_report=report))
    assert [item.is_down for item in evidence if item.source == "the etcd operator"] == [
        name == "masternode3"
    ]


@pytest.mark.parametrize("ready", [True, False])
def test_node_without_a_control_plane_label_is_not_reported_as_missing(ready):
    nodes, other = tuple(NodeFacts(n, "", True) for n in NODE_NAMES[:2]), NodeFacts("masternode3", "", ready)
    evidence = collect_evidence(api=make_api_reading(nodes=nodes, other_nodes=(other,), pods=()))
    text = " ".join(item.description for item in evidence)
    assert "has no node" not in text and ("not Ready" in text) is not ready
