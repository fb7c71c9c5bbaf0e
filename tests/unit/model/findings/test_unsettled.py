"""Findings after a restore, when only SSH or only the API is available."""

from dataclasses import replace

import pytest

from etcdtui.model.cluster.health import assess_cluster_health
from etcdtui.model.cluster.platform import OperatorMemberReport
from etcdtui.model.cluster.restore_pod import RestorePod
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.readings import Reading
from tests.views import NOW, api, endpoint, healthy, host, member

ONE_MEMBER = Reading(MemberList(0xC1, (member(1),), 0xA1), NOW - 1)


def list_findings(view):
    return {finding.code: finding for finding in collect_findings(view, assess_cluster_health(view))}


def change_facts(number, **changes):
    return host(number, facts=Reading(replace(host(number).facts.value, **changes), NOW - 3))


@pytest.mark.parametrize("has_operator", [True, False])
def test_member_add_is_advised_only_where_no_operator_adds_members(has_operator):
    hosts = tuple(change_facts(number, has_backup_script=has_operator) for number in (1, 2, 3))
    view = healthy(members=ONE_MEMBER, endpoints=(endpoint(1),), hosts=hosts, api=Reading())
    assert (
        "etcdctl member add" in list_findings(view)[FindingCode.MEMBERS_MISSING].next_step
    ) != has_operator


def test_no_node_is_named_as_missing_if_only_the_operator_counted_the_members():
    report = api(member_report=OperatorMemberReport(1, 1, "1 members are available", NOW))
    view = healthy(members=Reading(), endpoints=(), hosts=(), query_host="", api=report)
    assert "masternode" not in list_findings(view)[FindingCode.MEMBERS_MISSING].next_step


def test_restore_pod_is_reported_from_the_manifest_without_the_api():
    hosts = (change_facts(1, restore_pod=RestorePod.BACKUP), host(2), host(3))
    assert (
        list_findings(healthy(hosts=hosts, api=Reading()))[FindingCode.RESTORE_POD].subject == "masternode1"
    )


def test_restore_pod_in_the_api_is_ignored_once_the_host_has_the_usual_manifest():
    pods = tuple(replace(pod, restore_pod=RestorePod.QUORUM) for pod in api().value.pods)
    assert FindingCode.RESTORE_POD not in list_findings(healthy(api=api(pods=pods)))
    assert FindingCode.RESTORE_POD in list_findings(healthy(api=api(pods=pods), hosts=()))
