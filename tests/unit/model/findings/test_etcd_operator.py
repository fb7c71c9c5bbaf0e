"""Findings about the etcd operator's list of addresses, and about its backup before an update."""

import json
import shlex

import pytest

from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.platform import OperatorCondition
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.model.cluster.unread_sources import describe_unread_sources
from etcdtui.openshift.api_objects import parse_operators
from tests.support.clusters.api_facts import with_facts, without_parts
from tests.support.clusters.views import NOW, make_healthy_view, make_member

DISCONNECTED = (OperatorCondition("EtcdMembersControllerDegraded", "True", changed_at=NOW - 9000),)


def make_operators(**statuses):
    conditions = [{"type": kind, "status": status, "message": "why"} for kind, status in statuses.items()]
    return parse_operators([{"metadata": {"name": "etcd"}, "status": {"conditions": conditions}}])


def list_problems(view):
    return [step.problem for step in assess_cluster(view).next_steps]


def test_operator_without_the_address_of_any_voter_is_given_the_voters_instead_of_a_restart():
    operators = make_operators(Available="True", Degraded="True")
    view = with_facts(
        make_healthy_view(), endpoints=("192.0.2.99",), conditions=DISCONNECTED, operators=operators
    )
    assert list_problems(view) == ["operator-endpoints"]
    assert "192.0.2.99" in assess_cluster(view).findings[0].evidence_text
    [patch] = json.loads(shlex.split(assess_cluster(view).next_steps[0].command)[-1])
    assert patch["value"] == {member.hex_id: member.host_address for member in map(make_member, (1, 2, 3))}


@pytest.mark.parametrize(
    ("endpoints", "conditions"),
    [
        (("192.0.2.99", make_member(2).host_address), DISCONNECTED),
        (("192.0.2.99",), ()),
        (None, DISCONNECTED),
    ],
)
def test_addresses_are_not_reported_while_the_operator_can_correct_them(endpoints, conditions):
    view = with_facts(make_healthy_view(), endpoints=endpoints, conditions=conditions)
    assert "operator-endpoints" not in list_problems(view)


@pytest.mark.parametrize("conditions", [DISCONNECTED, ()])
def test_unread_addresses_are_named_only_if_the_operator_cannot_list_the_members(conditions):
    view = without_parts(with_facts(make_healthy_view(), conditions=conditions), ApiPart.ENDPOINTS)
    assert ("etcd-endpoints" in describe_unread_sources(view)) is bool(conditions)


@pytest.mark.parametrize(
    ("status", "problems"), [("False", ["update-backup-failed"]), ("Unknown", []), ("True", [])]
)
def test_backup_before_an_update_is_reported_once_it_has_failed(status, problems):
    view = with_facts(make_healthy_view(), operators=make_operators(Available="True", RecentBackup=status))
    assert list_problems(view) == problems
