"""A wait ends by the times that the cluster records, also for a view that has just been started."""

from dataclasses import replace
from datetime import UTC, datetime

import pytest

from etcdtui.guidance.next_step import NextStepKind
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.lock import Lock
from etcdtui.model.cluster.platform import OperatorCondition, OperatorFacts, OperatorMemberReport, PodFacts
from etcdtui.model.findings.finding import Severity
from etcdtui.model.sources.readings import Reading
from etcdtui.openshift.api_objects import parse_nodes, parse_pools
from tests.support.clusters.api_facts import with_facts
from tests.support.clusters.finding_helpers import make_changed_host
from tests.support.clusters.views import NODE_NAMES, NOW, make_endpoint, make_healthy_view, make_member_status

MINUTE, LONG_AGO = 60, 100_000
WAIT, MANUAL = NextStepKind.WAIT, NextStepKind.MANUAL


def assess(view, code):
    assessment = assess_cluster(replace(view, started=NOW))
    (finding,) = (finding for finding in assessment.findings if finding.code == code)
    (step,) = (step for step in assessment.next_steps if step.problem == code)
    return finding, step


def make_view_with_third_member(minutes_up, **status):
    def make(number, minutes, **changes):
        endpoint = make_endpoint(number, status=Reading(make_member_status(number, **changes), NOW - 0.5))
        metrics = replace(endpoint.metrics.value, started=minutes and int(NOW - minutes * MINUTE))
        return replace(endpoint, metrics=Reading(metrics, NOW - 5))

    return make_healthy_view(endpoints=(make(1, LONG_AGO), make(2, LONG_AGO), make(3, minutes_up, **status)))


def with_condition(view, minutes_ago):
    changed_at = NOW - minutes_ago * MINUTE
    return with_facts(
        view, conditions=(OperatorCondition("InstallerPodDegraded", "True", "", "no image", changed_at),)
    )


@pytest.mark.parametrize(
    ("code", "status", "limit", "advice"),
    [
        ("versions-differ", {"version": "3.5.16"}, 60, "deploy/etcd-operator"),
        ("member-lags", {"raft_applied": -9000}, 10, "disk"),
    ],
)
class TestWaitForMember:
    def test_wait_ends_after_the_last_start_of_a_member(self, code, status, limit, advice):
        assert assess(make_view_with_third_member(limit - 1, **status), code)[1].kind is WAIT
        _, step = assess(make_view_with_third_member(limit + 1, **status), code)
        assert step.kind is MANUAL and advice in step.message

    def test_overdue_wait_quotes_the_operator(self, code, status, limit, advice):
        view = make_view_with_third_member(LONG_AGO, **status)
        assert assess(with_condition(view, limit - 1), code)[1].kind is WAIT
        finding, step = assess(with_condition(view, limit + 1), code)
        assert step.kind is MANUAL and "InstallerPodDegraded: no image" in finding.evidence_text

    def test_wait_without_a_recorded_time_says_what_to_do_afterwards(self, code, status, limit, advice):
        _, step = assess(make_view_with_third_member(None, **status), code)
        assert step.kind is WAIT and advice in step.message


@pytest.mark.parametrize(("minutes", "kind", "severity"), [(179, WAIT, "advice"), (181, MANUAL, "warning")])
def test_lock_of_a_running_procedure_is_overdue_after_three_hours(minutes, kind, severity):
    lock = Lock("run", "ann@laptop", "Replace", "prod", minutes * MINUTE, 5)
    view = make_healthy_view(hosts=tuple(make_changed_host(number, lock=lock) for number in (1, 2, 3)))
    finding, step = assess(view, "lock-held")
    assert (step.kind, finding.severity) == (kind, severity) and "ann@laptop" in step.message


def format_time(minutes_ago):
    return datetime.fromtimestamp(NOW - minutes_ago * MINUTE, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def make_true_condition(kind, minutes_ago, message=""):
    return {
        "type": kind,
        "status": "True",
        "lastTransitionTime": format_time(minutes_ago),
        "message": message,
    }


def make_updating_view(pool=None, cordon=None, previous_node=LONG_AGO):
    """The arguments say how many minutes ago the pool started, and the nodes changed."""
    labels = {"node-role.kubernetes.io/master": ""}
    nodes = [
        {
            "metadata": {"name": name, "labels": labels},
            "status": {"conditions": [make_true_condition("Ready", ago)]},
        }
        for name, ago in zip(NODE_NAMES, (previous_node, LONG_AGO, LONG_AGO), strict=True)
    ]
    nodes[1]["metadata"]["annotations"] = {"machineconfiguration.openshift.io/state": "Working"}
    if cordon:
        taint = {"key": "node.kubernetes.io/unschedulable", "timeAdded": format_time(cordon)}
        nodes[1]["spec"] = {"unschedulable": True, "taints": [taint]}
    conditions = [make_true_condition("Updating", pool, "All nodes are updating")] if pool else []
    pools = parse_pools([{"metadata": {"name": "master"}, "status": {"conditions": conditions}}])
    return with_facts(make_healthy_view(), nodes=parse_nodes(nodes), pools=pools)


@pytest.mark.parametrize(
    "times", [{"pool": 59}, {"pool": 90, "cordon": 59}, {"pool": 90, "previous_node": 59}]
)
def test_update_of_a_ready_node_is_routine_for_an_hour_after_its_last_progress(times):
    finding, step = assess(make_updating_view(**times), "node-leaving")
    assert (step.kind, finding.severity) == (WAIT, Severity.ADVICE)


@pytest.mark.parametrize(
    "times", [{"pool": 61}, {"cordon": 61}, {"pool": 90, "cordon": 61, "previous_node": 1}]
)
def test_update_of_a_ready_node_is_stuck_after_an_hour(times):
    finding, step = assess(make_updating_view(**times), "node-leaving")
    assert (step.kind, finding.severity) == (MANUAL, Severity.WARNING)
    assert ("All nodes are updating" in finding.evidence_text) == ("pool" in times)


def test_update_without_a_recorded_start_says_what_to_do_afterwards():
    _, step = assess(make_updating_view(), "node-leaving")
    assert step.kind is WAIT and "machine-config-controller" in step.message


@pytest.mark.parametrize(("minutes", "problem"), [(59, "operator-progressing"), (61, "rollout-stuck")])
def test_etcd_rollout_that_only_its_cluster_operator_shows_is_stuck_after_an_hour(minutes, problem):
    operator = OperatorFacts("etcd", True, True, False, progressing_since=NOW - minutes * MINUTE)
    view = with_facts(make_healthy_view(), operators=(operator,))
    assert assess_cluster(view).next_steps[0].problem == problem


@pytest.mark.parametrize(("minutes_ready", "kind"), [(29, WAIT), (31, MANUAL), (LONG_AGO, WAIT)])
def test_operator_is_overdue_once_the_pod_has_shown_the_recovery_for_half_an_hour(minutes_ready, kind):
    pod = PodFacts("etcd-3", "masternode3", 4, 4, "Running", ready_changed_at=NOW - minutes_ready * MINUTE)
    view = with_facts(
        make_healthy_view(),
        pods=(pod,),
        operators=(OperatorFacts("etcd", True, False, True),),
        conditions=(OperatorCondition("EtcdMembersDegraded", "True", changed_at=NOW - 40 * MINUTE),),
        member_report=OperatorMemberReport(2, 3, "2 of 3 members are available, masternode3 is unhealthy"),
    )
    assert assess(view, "operator-degraded")[1].kind is kind


@pytest.mark.parametrize(("minutes", "is_routine"), [(4, True), (6, False)])
def test_restart_that_only_the_operator_reports_is_routine_for_five_minutes(minutes, is_routine):
    view = with_facts(
        make_healthy_view(members=Reading(), endpoints=(), hosts=(), query_host=""),
        pods=(PodFacts("etcd-3", "masternode3", 3, 4, "Running", ready_changed_at=NOW - minutes * MINUTE),),
        installing_node="masternode3",
        member_report=OperatorMemberReport(
            2, 3, "2 of 3 members are available, masternode3 is unhealthy", NOW
        ),
    )
    assert any(finding.is_routine for finding in assess_cluster(view).findings) is is_routine
