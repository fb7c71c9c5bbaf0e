"""Findings after a restore, when only SSH or only the API is available."""

from dataclasses import replace

import pytest

from etcdtui.model.assessment.headline import choose_status_label
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.platform import OperatorMemberReport
from etcdtui.model.cluster.restore_pod import RestorePod
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.readings import Reading
from tests.support.clusters.views import (
    NOW,
    make_api_reading,
    make_endpoint,
    make_healthy_view,
    make_host_view,
    make_member,
)

ONE_MEMBER = Reading(MemberList(0xC1, (make_member(1),), 0xA1), NOW - 1)


def list_findings(view):
    return {finding.code: finding for finding in collect_findings(view, assess_cluster_health(view))}


def change_facts(number, **changes):
    return make_host_view(
        number, facts=Reading(replace(make_host_view(number).facts.value, **changes), NOW - 3)
    )


@pytest.mark.parametrize("has_operator", [True, False])
def test_manual_member_add_is_advised_only_when_there_is_no_operator(has_operator):
    hosts = tuple(change_facts(number, has_backup_script=has_operator) for number in (1, 2, 3))
    view = make_healthy_view(members=ONE_MEMBER, endpoints=(make_endpoint(1),), hosts=hosts, api=Reading())
    view = replace(view, api_configured=False)
    assert (
        "etcdctl member add" in list_findings(view)[FindingCode.MEMBERS_MISSING].next_step
    ) != has_operator


def test_no_node_is_named_as_missing_if_only_the_operator_counted_the_members():
    report = make_api_reading(member_report=OperatorMemberReport(1, 1, "1 members are available", NOW))
    view = make_healthy_view(members=Reading(), endpoints=(), hosts=(), query_host="", api=report)
    assert "masternode" not in list_findings(view)[FindingCode.MEMBERS_MISSING].next_step


def test_restore_pod_is_detected_from_the_hosts_manifest_when_the_api_is_unavailable():
    hosts = (change_facts(1, restore_pod=RestorePod.BACKUP), make_host_view(2), make_host_view(3))
    assert (
        list_findings(make_healthy_view(hosts=hosts, api=Reading()))[FindingCode.RESTORE_POD].subject
        == "masternode1"
    )


def test_restore_pod_in_the_api_is_ignored_once_the_host_has_the_usual_manifest():
    pods = tuple(replace(pod, restore_pod=RestorePod.QUORUM) for pod in make_api_reading().value.pods)
    assert FindingCode.RESTORE_POD not in list_findings(make_healthy_view(api=make_api_reading(pods=pods)))
    assert FindingCode.RESTORE_POD in list_findings(
        make_healthy_view(api=make_api_reading(pods=pods), hosts=())
    )


def test_cluster_with_a_restore_pod_is_not_labelled_healthy():
    hosts = (change_facts(1, restore_pod=RestorePod.BACKUP), make_host_view(2), make_host_view(3))
    view = make_healthy_view(hosts=hosts, api=Reading())
    label, _ = choose_status_label(
        assess_cluster_health(view), [list_findings(view)[FindingCode.RESTORE_POD]]
    )
    assert label == "WARNING"
