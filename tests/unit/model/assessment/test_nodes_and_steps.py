"""Unusual but sound clusters get no advice, and missing knowledge justifies nothing drastic."""

from dataclasses import replace

import pytest

from etcdtui.cli.health.status_text import status_to_json
from etcdtui.guidance.next_step import NextStepKind
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.platform import Certificate, MachineFacts, NodeFacts, NodeUpdate, OperatorFacts
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.model.cluster.probes.probe import MemberProbeResult
from etcdtui.model.diagnosis.causes import Cause, Confidence
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.membership.members import Member, MemberList
from etcdtui.model.problems import ordering
from etcdtui.model.sources.readings import Reading
from etcdtui.model.sources.unknown import UnknownReason
from tests.support.clusters.api_facts import without_parts
from tests.support.clusters.finding_helpers import make_changed_host
from tests.support.clusters.views import (
    NOW,
    make_api_reading,
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_host_view,
    make_member,
    make_member_status,
)


def make_nodes(**third_node):
    first, second, third = (NodeFacts(f"masternode{n}", make_member(n).host_address, True) for n in (1, 2, 3))
    return first, second, replace(third, **third_node)


def make_two_member_view(*more_members, **facts):
    members = MemberList(0xC1, (make_member(1), make_member(2), *more_members), 0xA1)
    endpoints = (make_endpoint(1), make_endpoint(2))
    return make_healthy_view(
        members=Reading(members, NOW), endpoints=endpoints, api=make_api_reading(**facts)
    )


@pytest.mark.parametrize(
    "facts",
    [
        {"machines": tuple(MachineFacts(f"prod-master-{n}") for n in range(3))},
        {"machines": (MachineFacts("prod-master-0", "masternode1.example.com"),)},
        {"nodes": make_nodes(name="masternode3.example.com")},
    ],
)
def test_machine_or_node_that_may_belong_to_a_voter_is_no_further_node(facts):
    assessment = assess_cluster(make_healthy_view(api=make_api_reading(**facts)))
    assert (len(assessment.nodes), assessment.problems) == (3, ())


MACHINES = tuple(MachineFacts(f"prod-master-{n - 1}", f"masternode{n}") for n in (1, 2, 3))
FAILED_MACHINE = MachineFacts("prod-master-3", changed_at=NOW - 60, failed=True)
STARTING_MACHINE = MachineFacts("prod-master-3", provisioning=True, changed_at=NOW - 60)


def list_plan_commands(view):
    kinds = (NextStepKind.REPLACE, NextStepKind.EXCHANGE)
    return [step.command for step in assess_cluster(view).next_steps if step.kind in kinds]


@pytest.mark.parametrize("order", [1, -1])
def test_node_that_two_machines_name_gets_the_usable_one(order):
    old, new = replace(MACHINES[2], failed=True), replace(STARTING_MACHINE, node="masternode3")
    machines = (*MACHINES[:2], old, new)[::order]
    view = make_two_member_view(nodes=make_nodes(ready=False), machines=machines)
    nodes = [(node.name, node.machine) for node in assess_cluster(view).nodes[2:]]
    assert nodes == [("masternode3", new), (old.name, old)]
    assert list_plan_commands(view) == [f":replace {old.name}"]


def test_old_machine_that_names_a_voter_is_reported_with_the_effect_of_its_deletion():
    machines = (*MACHINES, replace(FAILED_MACHINE, node="masternode3"))
    (problem,) = assess_cluster(make_healthy_view(api=make_api_reading(machines=machines))).problems
    assert (problem.node.name, problem.step.kind) == (FAILED_MACHINE.name, NextStepKind.MANUAL)
    assert "restart the kubelet on masternode3" in problem.step.message


def test_failed_machine_without_addresses_stands_for_the_missing_node():
    view = make_two_member_view(nodes=make_nodes()[:2], machines=(*MACHINES[:2], FAILED_MACHINE), replicas=3)
    assert (len(assess_cluster(view).nodes), list_plan_commands(view)) == (3, [":replace prod-master-3"])


def test_only_the_first_of_several_missing_nodes_is_offered():
    view = make_two_member_view(
        nodes=make_nodes(ready=False), machines=(*MACHINES[:2], replace(MACHINES[2], failed=True)), replicas=5
    )
    assert (len(assess_cluster(view).problems), list_plan_commands(view)) == (3, [":replace masternode3"])


@pytest.mark.parametrize(
    ("seconds", "successors", "is_offered"),
    [(30, (), False), (600, (), True), (600, (FAILED_MACHINE,), True), (86400, (STARTING_MACHINE,), False)],
)
def test_deleted_machine_of_a_healthy_member_needs_an_exchange_without_a_usable_successor(
    seconds, successors, is_offered
):
    machines = (*MACHINES[:2], replace(MACHINES[2], deleting=True, changed_at=NOW - seconds), *successors)
    view = make_healthy_view(api=make_api_reading(machines=machines))
    assert list_plan_commands(view) == [":exchange masternode3"] * is_offered


@pytest.mark.parametrize(
    ("size", "replicas", "is_cordoned", "newest_age", "is_offered"),
    [
        (4, 3, True, 3600, True),
        (4, 3, False, 3600, False),
        (4, 3, True, 1e6, False),
        (4, 4, True, 3600, False),
        (5, 3, True, 3600, False),
    ],
)
def test_voter_is_offered_for_retirement_only_if_it_is_cordoned_beside_a_new_fourth_one(
    size, replicas, is_cordoned, newest_age, is_offered
):
    numbers = range(1, size + 1)
    nodes = [NodeFacts(f"masternode{n}", make_member(n).host_address, True) for n in numbers]
    nodes[1] = replace(nodes[1], cordoned=is_cordoned)
    nodes[-1] = replace(nodes[-1], created_at=NOW - newest_age)
    view = make_healthy_view(
        members=Reading(MemberList(0xC1, tuple(map(make_member, numbers)), 0xA1), NOW),
        endpoints=tuple(map(make_endpoint, numbers)),
        api=make_api_reading(nodes=tuple(nodes), replicas=replicas),
    )
    assert list_plan_commands(view) == [":exchange masternode2"] * is_offered


@pytest.mark.parametrize(("fourth_name", "node_count"), [("etcd-bootstrap", 3), ("masternode4", 5)])
def test_four_voters_are_no_exchange_during_an_installation_or_beside_a_fifth_node(fourth_name, node_count):
    members = (*map(make_member, (1, 2, 3)), replace(make_member(4), name=fourth_name))
    nodes = tuple(NodeFacts(f"masternode{n}", make_member(n).host_address, True) for n in range(1, 6))
    view = make_healthy_view(
        members=Reading(MemberList(0xC1, members, 0xA1), NOW),
        endpoints=tuple(map(make_endpoint, (1, 2, 3, 4))),
        api=make_api_reading(nodes=nodes[:node_count], replicas=3),
    )
    assert assess_cluster(view).health.quorum.healthy == 4
    assert Cause.EXCHANGE_UNFINISHED not in [problem.cause for problem in assess_cluster(view).problems]


def test_unreadable_nodes_do_not_count_as_deleted():
    assessment = assess_cluster(
        without_parts(make_two_member_view(replicas=3), ApiPart.NODES, reason=UnknownReason.FORBIDDEN)
    )
    (problem,) = assessment.problems
    assert (problem.diagnosis.confidence, problem.step.command) == (Confidence.UNSURE, "")
    assert assessment.health.level is HealthLevel.DEGRADED


@pytest.mark.parametrize(
    ("node", "is_wrong"), [({}, True), ({"ready": False}, False), ({"address": "fd00::3"}, False)]
)
def test_learner_at_another_address_is_corrected_only_for_a_node_that_waits_for_it(node, is_wrong):
    learner = Member(0xB1, "", ("https://192.168.50.99:2380",), learner=True)
    view = make_two_member_view(learner, nodes=make_nodes(**node))
    diagnosis = assess_cluster(view).diagnose(0xB1, MemberProbeResult(NOW, duration=1.0))
    assert (diagnosis.cause is Cause.WRONG_PEER_URL) == is_wrong


def test_corrupt_member_is_not_stopped_while_another_member_is_unknown():
    errors = (f"memberID:{0xA3} alarm:CORRUPT",)
    endpoints = tuple(
        make_endpoint(n, status=Reading(make_member_status(n, errors=errors), NOW)) for n in (1, 3)
    )
    view = make_healthy_view(endpoints=endpoints).add_probe(0xA3, MemberProbeResult(NOW, duration=1.0))
    assert assess_cluster(view).get_step(0xA3).kind is NextStepKind.WAIT


@pytest.mark.parametrize(("kind", "tolerance"), [("peer", 0), ("serving-metrics", 1)])
def test_voter_with_an_expired_peer_certificate_is_no_spare_vote(kind, tolerance):
    host = make_changed_host(3, certificates=(Certificate(f"/x/etcd-{kind}-masternode3.crt", NOW - 60),))
    view = make_healthy_view(hosts=(make_host_view(1), make_host_view(2), host))
    assert assess_cluster(view).dependable_quorum.fault_tolerance == tolerance


@pytest.mark.parametrize(("unready_seconds", "label"), [(60, "UPDATING"), (86400, "DEGRADED")])
def test_reboot_is_overdue_by_the_time_of_the_node_even_on_a_first_look(unready_seconds, label):
    nodes = make_nodes(ready=False, update=NodeUpdate.RUNNING, ready_changed_at=NOW - unready_seconds)
    endpoints = (make_endpoint(1), make_endpoint(2), make_down_endpoint(3))
    api = make_api_reading(nodes=nodes, installing_node="masternode3")
    assessment = assess_cluster(make_healthy_view(endpoints=endpoints, api=api))
    is_stuck = any(finding.code is FindingCode.ROLLOUT_STUCK for finding in assessment.findings)
    assert (assessment.headline[0], is_stuck) == (label, label == "DEGRADED")


@pytest.mark.logs_exception("KeyError")
def test_bug_in_a_diagnosis_leaves_the_status_readable(monkeypatch):
    monkeypatch.setattr(ordering, "diagnose_all_members", lambda view: {})
    status = status_to_json(assess_cluster(make_healthy_view()))
    assert "internal-error" in [finding["code"] for finding in status["findings"]]


@pytest.mark.parametrize(("seconds", "kind"), [(600, NextStepKind.WAIT), (4000, NextStepKind.MANUAL)])
def test_rollout_of_the_api_servers_is_overdue_after_an_hour(seconds, kind):
    operator = OperatorFacts("kube-apiserver", True, True, False, progressing_since=NOW - seconds)
    view = make_healthy_view(api=make_api_reading(operators=(operator,)))
    assert assess_cluster(view).next_steps[0].kind is kind
