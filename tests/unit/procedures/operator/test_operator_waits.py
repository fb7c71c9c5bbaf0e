"""The steps that wait for the etcd operator, against its simulation with the real delays."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from etcdtui.guidance.refusals import Refusal
from etcdtui.lab.object_store import SECRETS
from etcdtui.model.advice.node_maintenance import check_take_down
from etcdtui.model.advice.open_items import GUARD_OFF_COMMAND, GUARD_ON_COMMAND, list_open_items
from etcdtui.model.advice.risks import AcceptableRisk
from etcdtui.model.cluster.health import HealthLevel, assess_cluster_health
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.findings.codes import FindingCode
from etcdtui.openshift import quorum_guard
from etcdtui.openshift.api_objects import ETCD_PATH
from etcdtui.openshift.operators import (
    build_redeployment_patch,
    get_redeployment_reason,
    list_node_secret_names,
)
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.engine.procedure import INCOMPLETE_FACT, NEXT_STEPS_FACT, TEMPORARY_REFUSAL_FACT
from etcdtui.procedures.operator.goals import check_control_plane_settled
from etcdtui.procedures.operator.wait import AWAITING_LEASE_MESSAGE, STEADY_SECONDS, OperatorWait
from etcdtui.procedures.replace import rejoin_steps
from etcdtui.procedures.replace.decision import (
    PlannedCommand,
    PlatformDecision,
    ReplaceDecision,
    ReplacementCase,
)
from etcdtui.procedures.restore import undo_steps
from etcdtui.procedures.restore.decision import HAS_QUORUM_RISK, ControlPlaneNode
from etcdtui.procedures.restore.steps import etcd_only, final_checks, rollout, running_rollout
from etcdtui.procedures.restore.steps.stop_hosts import list_stop_checks
from tests.support.clusters import views
from tests.support.operated_cluster import NAMES, NODE_1, NODE_2, NODE_3, REAL_DELAYS, OperatedCluster
from tests.support.restore import fake_restore


@pytest.fixture
def cluster():
    return OperatedCluster()


def decide_restore(*off, **changes):
    nodes = [ControlPlaneNode(name, name, Layout(), reached=name not in off) for name in NAMES]
    return replace(
        fake_restore.make_two_node_decision(),
        recovery=nodes[0],
        others=tuple(nodes[1:]),
        **{"etcd_only": True, **changes},
    )


def run_steps(cluster, steps):
    """Run the steps, and return the messages of each."""
    messages = {}
    for step in steps:
        result, messages[step.key] = cluster.run_step(step)
        assert result.allowed, (step.key, result.reason)
    return messages


def find_step(steps, key):
    return next(step for step in steps if step.key == key)


def list_findings(cluster):
    view = cluster.view()
    return {finding.code: finding for finding in collect_findings(view, assess_cluster_health(view))}


def is_guard_off(cluster):
    return quorum_guard.is_disabled(cluster.get(ETCD_PATH))


# -- a restore


def test_etcd_only_restore_stabilises_without_a_forced_redeployment(cluster):
    cluster.restore()
    run_steps(cluster, etcd_only.make_etcd_rollout_steps(decide_restore()))
    assert not is_guard_off(cluster) and get_redeployment_reason(cluster.get(ETCD_PATH)) == ""
    assert cluster.stays_stable()
    assert INCOMPLETE_FACT not in final_checks.report_remaining_tasks(decide_restore(), cluster.view())


def test_single_node_restore_does_not_change_the_quorum_guard():
    steps = etcd_only.make_etcd_rollout_steps(replace(decide_restore(), others=()))
    assert [step.key for step in steps] == ["redeploy etcd", "members", "stable"]


def test_restore_of_an_older_release_stabilises_after_a_forced_redeployment():
    cluster = OperatedCluster("4.16")
    cluster.restore()
    decision = decide_restore(etcd_only=False, guard=True)
    run_steps(cluster, rollout.make_rollout_steps(decision)[:4])
    assert cluster.wait_for(OperatorWait(check_control_plane_settled, steady=True))[-1].allowed
    assert not is_guard_off(cluster) and cluster.stays_stable()


def test_operator_status_from_before_the_outage_is_ignored(cluster):
    cluster.restore(down_nodes=(NODE_2, NODE_3))
    stable = find_step(etcd_only.make_etcd_rollout_steps(decide_restore(NODE_2, NODE_3)), "stable")
    results = cluster.wait_for(stable.goal.check, limit=int(REAL_DELAYS.takeover) - 10)
    assert {result.reason for result in results} == {AWAITING_LEASE_MESSAGE}


def test_rollout_blocked_by_the_quorum_guard_is_reported_after_the_operator_restarts(cluster):
    cluster.restore()
    started = cluster.now()
    result, _ = cluster.run_step(
        find_step(etcd_only.make_etcd_rollout_steps(decide_restore()), "redeploy etcd")
    )
    assert not result.allowed and GUARD_OFF_COMMAND in result.reason
    assert "RevisionControllerDegraded: CheckSafeToScaleCluster found 1 healthy" in result.reason
    assert "MissingStaticPod" not in result.reason
    assert cluster.now() - started > REAL_DELAYS.takeover + 2 * etcd_only.ROLLOUT_STALL_SECONDS
    assert get_redeployment_reason(cluster.get(ETCD_PATH)) == f"recovery-{decide_restore().stamp}-from-7"


def test_wait_names_the_operator_that_never_stabilises(cluster):
    cluster.other_operators["network"] = "Progressing"
    result, _ = cluster.run_step(find_step(etcd_only.make_etcd_rollout_steps(decide_restore()), "stable"))
    assert not result.allowed and "network is progressing: rolling." in result.reason


def test_restore_with_one_host_off_ends_with_two_members_and_the_quorum_guard_off(cluster):
    cluster.restore(down_nodes=(NODE_3,))
    run_steps(cluster, etcd_only.make_etcd_rollout_steps(decide_restore(NODE_3)))
    assert [member.name for member in cluster.list_members()] == [NODE_1, NODE_2] and is_guard_off(cluster)
    assert list_findings(cluster)[FindingCode.RESTORE_POD].severity.name == "CRITICAL"


def test_following_the_final_advice_repairs_a_cluster_restored_with_two_hosts_off(cluster):
    cluster.restore(down_nodes=(NODE_2, NODE_3))
    decision = decide_restore(NODE_2, NODE_3)
    run_steps(cluster, etcd_only.make_etcd_rollout_steps(decision))
    steps = final_checks.report_remaining_tasks(decision, cluster.view())[NEXT_STEPS_FACT]
    assert steps[0].startswith(f"Do not restart {NODE_1}") and "drops all other members" in steps[0]
    assert steps[1].endswith(f"oc delete node {NODE_2}") and steps[2].endswith(f"oc delete node {NODE_3}")
    assert steps[3].startswith("Rebuild") and "quorum guard on" in steps[5]

    findings = list_findings(cluster)
    assert {FindingCode.RESTORE_POD, FindingCode.QUORUM_GUARD_OFF} <= findings.keys()
    assert findings[FindingCode.MEMBERS_MISSING].next_step.endswith(f"oc delete node {NODE_2}")
    for name in (NODE_2, NODE_3):
        cluster.delete_node(name)
    cluster.advance(900)
    findings = list_findings(cluster)
    assert (
        FindingCode.RESTORE_POD not in findings
        and assess_cluster_health(cluster.view()).level is HealthLevel.DEGRADED
    )
    assert "2 missing nodes" in findings[FindingCode.MEMBERS_MISSING].next_step
    assert findings[FindingCode.QUORUM_GUARD_OFF].next_step.startswith("When all 3 members are voting")

    for name in (NODE_2, NODE_3):
        cluster.rebuild(name)
        cluster.advance(1800)
    cluster.set_quorum_guard(off=False)
    assert cluster.stays_stable() and list_open_items(cluster.view()) == ()


def test_restore_resumed_after_a_host_rebuild_keeps_the_quorum_guard_on_and_deletes_no_node(cluster):
    decision = decide_restore(NODE_2, NODE_3)
    run_steps(cluster, etcd_only.make_etcd_rollout_steps(decision))
    assert not is_guard_off(cluster)
    (only_step,) = final_checks.report_remaining_tasks(decision, cluster.view())[NEXT_STEPS_FACT]
    assert "delete the old data" in only_step


def test_restore_with_a_host_off_does_not_wait_for_operators_that_need_that_host(cluster):
    cluster.restore(down_nodes=(NODE_2, NODE_3))
    cluster.other_operators["control-plane-machine-set"] = "Degraded"
    run_steps(cluster, etcd_only.make_etcd_rollout_steps(decide_restore(NODE_2, NODE_3)))


def test_finding_names_the_quorum_guard_when_it_blocks_members_from_joining(cluster):
    cluster.restore()
    cluster.advance(600)
    finding = list_findings(cluster)[FindingCode.MEMBERS_MISSING]
    assert (
        finding.next_step.endswith(GUARD_OFF_COMMAND) and f"adding {NODE_2} and {NODE_3}" in finding.evidence
    )


@pytest.mark.parametrize("off", [(), (NODE_3,)])
@pytest.mark.parametrize("make_steps", [etcd_only.make_etcd_rollout_steps, rollout.make_rollout_steps])
def test_restore_without_a_kubeconfig_shows_the_commands_for_the_quorum_guard(make_steps, off):
    (step,) = make_steps(decide_restore(*off, api=False, guard=True))
    commands = [manual.command for manual in step.manual_commands]
    assert commands[: len(off) + 1] == [*(f"oc delete node {name}" for name in off), GUARD_OFF_COMMAND]
    assert (commands[-1] == GUARD_ON_COMMAND) == (not off)


# -- a rollout before the hosts are stopped


def test_stopping_a_host_waits_for_a_rollout_that_started_after_planning(cluster, monkeypatch):
    monkeypatch.setattr(
        running_rollout, "read_restore_host_state", lambda *_: SimpleNamespace(installer_running=False)
    )
    decision = decide_restore()
    wait, (*_, precheck) = (
        running_rollout.make_wait_for_rollout_step(decision),
        list_stop_checks(decision, decision.reachable_others[0]),
    )
    facts = wait.goal.check(cluster).facts
    cluster.get_fact = lambda step, name: facts.get(name)
    assert precheck(cluster).allowed
    cluster.patch(ETCD_PATH, build_redeployment_patch("by somebody else"))
    cluster.advance_until(lambda: not cluster.rollout.is_done)
    refusal = precheck(cluster)
    assert refusal.code is Refusal.ROLLOUT_RUNNING and refusal.facts[TEMPORARY_REFUSAL_FACT]
    assert not wait.goal.check(cluster).allowed
    assert cluster.wait_for(precheck)[-1].allowed and cluster.rollout.is_done


def test_stopping_a_host_ignores_a_stuck_rollout_if_the_wait_was_skipped(cluster, monkeypatch):
    monkeypatch.setattr(
        running_rollout, "read_restore_host_state", lambda *_: SimpleNamespace(installer_running=False)
    )
    cluster.patch(ETCD_PATH, build_redeployment_patch("by somebody else"))
    cluster.advance_until(lambda: not cluster.rollout.is_done)
    decision = decide_restore()
    assert running_rollout.check_no_installer(decision, decision.reachable_others[0])(cluster).allowed


# -- an undo


def test_undo_waits_for_the_operator_and_reports_that_the_quorum_guard_is_off(cluster):
    cluster.set_quorum_guard(off=True)
    cluster.api_is_up = False
    cluster.advance(120)
    cluster.api_is_up, started = True, cluster.now()
    decision = decide_restore(accept=(AcceptableRisk(HAS_QUORUM_RISK, "", "", ""),))
    result, _ = cluster.run_step(undo_steps.make_wait_for_old_cluster_step(decision))
    assert result.allowed and cluster.now() - started > REAL_DELAYS.takeover
    assert result.facts[INCOMPLETE_FACT] == "the quorum guard is off"


def test_undo_does_not_wait_for_a_rollout_to_a_node_that_is_down(cluster):
    cluster.patch(ETCD_PATH, build_redeployment_patch("before the restore"))
    cluster.advance_until(lambda: cluster.rollout.latest == 8)
    cluster.down_nodes.add(NODE_3)
    cluster.advance(900)
    decision = decide_restore(NODE_3, accept=(AcceptableRisk(HAS_QUORUM_RISK, "", "", ""),))
    result, _ = cluster.run_step(undo_steps.make_wait_for_old_cluster_step(decision))
    assert (
        result.allowed
        and result.facts[INCOMPLETE_FACT] == f"the rollout is waiting for {NODE_3}, which is not Ready"
    )


# -- a replacement


def start_replacement(cluster):
    """Run a replacement until the new member votes. Return its final health check."""
    members = tuple(views.make_member(number) for number in (1, 2, 3))
    arguments = (
        0xC1,
        members[2],
        members,
        ReplacementCase.CRASHING,
        "stamp",
        NODE_3,
        Layout(),
        PlannedCommand(NODE_1, ()),
    )
    decision = ReplaceDecision(*arguments, PlatformDecision(operator=True))
    cluster.set_quorum_guard(off=True)
    cluster.stop(NODE_3)
    cluster.remove_member(NODE_3)
    cluster.advance(15)
    cluster.delete_secrets(NODE_3)
    run_steps(cluster, [rejoin_steps.make_scale_up_step(decision)])
    cluster.set_quorum_guard(off=False)
    return rejoin_steps.make_health_steps(decision, list_node_secret_names(NODE_3))[0]


@pytest.mark.parametrize("slow", ["sign", "settle"])
def test_replacement_ends_only_after_the_rollout_of_the_new_certificates(slow):
    """This holds even if the operator pauses for longer than the stability window."""
    cluster = OperatedCluster(delays=replace(REAL_DELAYS, **{slow: 2 * STEADY_SECONDS}))
    run_steps(cluster, [start_replacement(cluster)])
    assert (
        set(list_node_secret_names(NODE_3)) <= set(cluster.store.list_names(SECRETS))
        and cluster.stays_stable()
    )


def test_replacement_stabilises_even_if_the_lease_and_revisions_are_unreadable(cluster):
    cluster.forbidden = {"leases", "configmaps"}
    run_steps(cluster, [start_replacement(cluster)])
    assert cluster.stays_stable()


def test_wait_advises_deleting_a_failed_node_only_after_its_member_is_removed(cluster):
    cluster.set_quorum_guard(off=True)
    cluster.down_nodes.add(NODE_3)
    cluster.patch(ETCD_PATH, build_redeployment_patch("test"))
    wait = OperatorWait(check_control_plane_settled, steady=True)
    result = cluster.wait_for(wait, limit=600)[-1]
    assert not result.allowed and "replace its member" in result.reason and "oc delete" not in result.reason
    cluster.remove_member(NODE_3)
    reason = cluster.wait_for(wait, limit=60)[-1].reason
    assert reason.endswith(f"keep it off and delete it: oc delete node {NODE_3}")


def test_stability_window_restarts_after_an_api_outage(cluster):
    wait = OperatorWait(check_control_plane_settled, steady=True)
    assert not cluster.wait_for(wait, limit=100)[-1].allowed
    cluster.api_is_up = False
    assert not cluster.wait_for(wait, limit=300)[-1].allowed
    cluster.api_is_up, started = True, cluster.now()
    assert cluster.wait_for(wait)[-1].allowed and cluster.now() - started > REAL_DELAYS.takeover + 100


# -- maintenance


def list_refusals(cluster):
    return {reason.code for reason in check_take_down(cluster.view(), 0xA2).reasons}


def test_maintenance_is_refused_while_a_rollout_is_pending(cluster):
    assert Refusal.ROLLOUT_RUNNING not in list_refusals(cluster)
    cluster.member_list[2] = replace(cluster.member_list[2], id="b1")
    assert cluster.rollout.is_done and Refusal.ROLLOUT_RUNNING in list_refusals(cluster)
    assert FindingCode.ROLLOUT_DUE in list_findings(cluster)


def test_maintenance_is_refused_while_a_member_runs_the_restore_pod(cluster):
    cluster.pods[NODE_1] = (0, 0.0)
    assert Refusal.ROLLOUT_RUNNING in list_refusals(cluster)


def test_maintenance_is_refused_while_the_quorum_guard_is_off(cluster):
    assert Refusal.QUORUM_AT_RISK not in list_refusals(cluster)
    cluster.set_quorum_guard(off=True)
    assert Refusal.QUORUM_AT_RISK in list_refusals(cluster)
