"""The lab's etcd operator follows the rules of the real one, and etcdtui's steps wait for it correctly."""

from dataclasses import replace
from functools import cache, partial

import pytest

from etcdtui.errors import Forbidden, NotFound
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.lab.object_store import ETCDS, LEASES, NODES, SECRETS
from etcdtui.lab.operators.leader_election import LEASE_NAME
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.operators.open_items import GUARD_OFF_COMMAND, list_open_items
from etcdtui.model.cluster.restore_pod import RestorePod
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Severity
from etcdtui.model.planning.node_maintenance import check_take_down
from etcdtui.model.planning.risks import AcceptableRisk
from etcdtui.openshift.operators import (
    build_redeployment_patch,
    get_redeployment_reason,
    list_node_secret_names,
)
from etcdtui.procedures.engine.procedure import INCOMPLETE_FACT, TEMPORARY_REFUSAL_FACT
from etcdtui.procedures.engine.remaining_tasks import NEXT_STEPS_FACT
from etcdtui.procedures.operator.goals import check_control_plane_settled
from etcdtui.procedures.operator.wait import (
    AWAITING_LEASE_MESSAGE,
    LATE_LEASE_NOTE,
    STEADY_SECONDS,
    OperatorWait,
)
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.restore.decision import HAS_QUORUM_RISK
from etcdtui.procedures.restore.steps import etcd_only, rollout, running_rollout
from etcdtui.procedures.restore.steps.checks import final_checks
from etcdtui.procedures.restore.steps.stop_hosts import make_stop_pods_steps
from etcdtui.procedures.restore.undo import undo_steps
from etcdtui.procedures.states import Ending, StepState
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import inject, start_rollout
from tests.sim.files import MANIFESTS
from tests.sim.operators import REAL_DELAYS
from tests.sim.user import User
from tests.support.prechecks import replacement
from tests.support.procedures.fakes import FakeContext
from tests.support.procedures.replacements import lose_host_in_rollout
from tests.support.procedures.unchecked import replace_unchecked

ALL_NODES = [NODE_1, NODE_2, NODE_3]
POLL_SECONDS = 15
ci = pytest.mark.tier("ci")


@cache
def prepare_restore(off, is_run):
    def prepare(cluster, etcdtui):
        etcdtui.take_backup()
        is_quorum_restore = is_run and off
        inject(cluster, "wal", *([NODE_2] if is_quorum_restore else []), settle_seconds=0)
        inject(cluster, "off", *off, settle_seconds=0)
        etcdtui.wait(60 if off else 0)
        plan = (etcdtui.plan_quorum_restore if is_quorum_restore else etcdtui.plan_restore)(host=NODE_1)
        if is_run:  # without these steps, the restore pod stays
            plan = replace(plan, steps=tuple(step for step in plan.steps if "usual" not in step.key))
            etcdtui.run(plan, User().leave_at("api", StepState.DONE))
        return plan

    return prepare


@pytest.fixture
def restored(simulate):
    """Return a cluster whose API is just back after a restore on masternode1, etcdtui, and the decision.

    With hosts that are ``off``, it is a quorum restore. Unless it ``is_run``, a restore is only planned.
    """

    def start(*off, release="newest", is_run=True):
        cluster, etcdtui = simulate(prepare_restore(off, is_run), release=release, machines="none")
        return cluster, etcdtui, etcdtui.prepared.decision

    return start


def run_steps(etcdtui, steps, *keys):
    """Run these steps as if they were the whole restore. With ``keys``, run only those."""
    chosen = tuple(step for step in steps if not keys or step.key in keys)
    return etcdtui.run(
        replace_unchecked(etcdtui.prepared, id="restore-20260921-150000-ab12", steps=chosen, lockless=True)
    )


def poll(etcdtui, check, limit=3600):
    """Poll a check until it passes, as the engine would. Return all of its results."""
    etcdtui.wait(0)
    results = [check(etcdtui.monitor)]
    while not results[-1].allowed and len(results) * POLL_SECONDS <= limit:
        etcdtui.cluster.advance(POLL_SECONDS)
        results.append(check(etcdtui.monitor))
    return results


def list_findings(etcdtui):
    view = etcdtui.wait(0)
    return {finding.code: finding for finding in collect_findings(view, assess_cluster_health(view))}


def force_redeployment(cluster):
    cluster.store.patch(ETCDS, "cluster", build_redeployment_patch("test"))


def read_redeployment_reason(cluster):
    return get_redeployment_reason(cluster.store.find(ETCDS, "cluster"))


def rebuild(cluster, name):
    cluster.build_host(ALL_NODES.index(name) + 1).kubelet_certificates = set(
        cluster.hosts[NODE_1].kubelet_certificates
    )


# -- The operator


def test_unchanged_cluster_gets_no_new_revision(simulate):
    cluster, _ = simulate(release="newest")
    assert cluster.stays_stable(900) and cluster.operators.events == []


def test_forced_redeployment_restarts_the_nodes_in_turn(simulate):
    cluster, _ = simulate(release="newest")
    start_rollout(cluster)
    cluster.advance_until(lambda: not cluster.state or cluster.operators.rollout.is_done)
    assert cluster.operators.events == [("install", name, 8) for name in ALL_NODES] and cluster.stays_stable()


def test_quorum_guard_blocks_a_forced_redeployment_after_a_restore(restored):
    cluster, etcdtui, _ = restored()
    force_redeployment(cluster)
    cluster.advance(900)
    operators = cluster.operators
    assert (operators.rollout.latest, operators.events) == (7, [])
    assert "found 1 healthy member(s)" in operators.find_condition("RevisionControllerDegraded")["message"]
    assert "didn't show up" in operators.find_condition("MissingStaticPodControllerDegraded")["message"]
    finding = list_findings(etcdtui)[FindingCode.MEMBERS_MISSING]
    assert finding.cause is Cause.GUARD_BLOCKS and f"{NODE_3} has no member" in finding.evidence_text


def test_quorum_guard_does_not_block_the_rollout_to_a_rebuilt_node(simulate):
    cluster, _ = simulate(release="newest", machines="none")
    cluster.hosts[NODE_3].power_off()
    cluster.remove_member(NODE_3)
    cluster.delete_object(NODES, NODE_3)
    cluster.advance(600)
    assert cluster.operators.rollout.latest == 7
    rebuild(cluster, NODE_3)
    cluster.advance_until(lambda: ("promote", NODE_3) in cluster.operators.events)


def test_rejoining_member_is_installed_added_and_promoted_before_a_new_revision(simulate):
    cluster, _ = simulate(release="newest")
    operators = cluster.operators
    cluster.set_quorum_guard(off=True)
    inject(cluster, "manifest", NODE_3, settle_seconds=45)
    cluster.remove_member(NODE_3)
    cluster.advance_until(lambda: operators.rollout.latest == 9 and operators.rollout.is_done)
    assert operators.events[:3] == [("install", NODE_3, 8), ("add", NODE_3), ("promote", NODE_3)]
    assert ("install", NODE_3, 9) in operators.events and cluster.stays_stable()


def test_certificates_are_reissued_after_the_rollout_and_start_a_new_rollout(simulate):
    cluster, _ = simulate(release="newest")
    start_rollout(cluster)
    for name in list_node_secret_names(NODE_2):
        cluster.store.delete(SECRETS, name)
    cluster.advance_until(lambda: cluster.operators.rollout.is_done)
    assert f"etcd-peer-{NODE_2}" not in cluster.store.list_names(SECRETS)
    cluster.advance_until(lambda: cluster.operators.rollout.latest == 9)
    assert f"etcd-peer-{NODE_2}" in cluster.store.list_names(SECRETS)


@pytest.mark.tier("ci")
def test_installer_waits_for_a_failed_host_until_its_node_object_is_deleted(restored):
    cluster, _, _ = restored(NODE_2, NODE_3)
    cluster.set_quorum_guard(off=True)
    cluster.advance(900)
    assert cluster.operators.rollout.target == (NODE_2, 8) and cluster.operators.events == []
    for name in (NODE_2, NODE_3):
        cluster.delete_object(NODES, name)
    cluster.advance_until(lambda: not cluster.hosts[NODE_1].files[MANIFESTS["etcd"]].restore)


def test_running_installer_writes_its_manifest_even_if_the_api_goes_down(simulate):
    cluster, _ = simulate(release="newest")
    start_rollout(cluster)
    cluster.advance_until(lambda: cluster.hosts[NODE_1].is_installer_running)
    cluster.api.is_down = True
    inject(cluster, "manifest", NODE_1, settle_seconds=60)
    assert cluster.operators.events == [("install", NODE_1, 8)]


def test_failed_member_is_reported_after_a_delay_and_degrades_the_revision_controller(simulate):
    cluster, _ = simulate(release="newest")
    cluster.advance(10)  # so that the failure falls between two reports
    cluster.hosts[NODE_3].power_off()
    find_condition = cluster.operators.find_condition
    assert (
        25
        <= cluster.advance_until(lambda: NODE_3 in find_condition("EtcdMembersAvailable")["message"])
        <= 100
    )
    assert find_condition("RevisionControllerDegraded")["status"] == "True"


def test_operator_status_and_lease_stay_stale_for_minutes_after_an_outage(simulate):
    cluster, _ = simulate(release="newest")
    before, cluster.api.is_down = cluster.store.find(LEASES, LEASE_NAME), True
    inject(cluster, "off", NODE_3)
    cluster.api.is_down = False
    assert 150 <= cluster.advance_until(lambda: cluster.store.find(LEASES, LEASE_NAME) != before) <= 180
    assert cluster.operators.find_condition("EtcdMembersAvailable")["message"] == "3 members are available"


# -- A restore


def report_remaining_tasks(etcdtui, decision):
    """Return the last step's facts for a restore that has raised the revision."""
    context = FakeContext(etcdtui.wait(0))
    context.step_results["etcd"] = CheckResult(True, "", {"revision": 2_000_000_000})
    return final_checks.report_remaining_tasks(decision, context)


@pytest.mark.tier("ci")
def test_etcd_only_restore_stabilises_without_a_forced_redeployment(restored):
    cluster, etcdtui, decision = restored()
    assert run_steps(etcdtui, etcd_only.make_etcd_rollout_steps(decision)).ending is Ending.DONE
    assert not cluster.is_guard_off and read_redeployment_reason(cluster) == "" and cluster.stays_stable()
    assert INCOMPLETE_FACT not in report_remaining_tasks(etcdtui, decision)


def test_single_node_restore_does_not_change_the_quorum_guard(restored):
    steps = etcd_only.make_etcd_rollout_steps(replace(restored(is_run=False)[2], others=()))
    keys = [step.key for step in steps]
    assert "redeploy etcd" in keys and not [key for key in keys if key.startswith("guard")]


@pytest.mark.tier("ci")
def test_restore_of_an_older_release_stabilises_after_a_forced_redeployment(restored):
    cluster, etcdtui, decision = restored(release="4.16")
    steps = [step for step in etcdtui.prepared.steps if step.key.startswith("kubelet")]
    assert run_steps(etcdtui, (*steps, *rollout.make_rollout_steps(decision)[:4])).ending is Ending.DONE
    assert poll(etcdtui, OperatorWait(check_control_plane_settled))[-1].allowed
    assert not cluster.is_guard_off and cluster.stays_stable()


def test_operator_status_from_before_the_outage_is_ignored(restored):
    _, etcdtui, decision = restored(NODE_2, NODE_3)
    results = poll(
        etcdtui, etcd_only.make_etcd_rollout_steps(decision)[-1].goal.check, REAL_DELAYS.takeover - 50
    )
    reasons = list(dict.fromkeys(result.reason for result in results))
    assert reasons == [AWAITING_LEASE_MESSAGE, f"{AWAITING_LEASE_MESSAGE} {LATE_LEASE_NOTE}"]


@pytest.mark.tier("ci")
def test_rollout_blocked_by_the_quorum_guard_is_reported_after_the_operator_restarts(restored):
    cluster, etcdtui, decision = restored()
    lease, renewed_at = cluster.store.find(LEASES, LEASE_NAME), []
    cluster.observers.append(
        lambda: cluster.store.find(LEASES, LEASE_NAME) != lease and renewed_at.append(cluster.now)
    )
    finished = run_steps(etcdtui, etcd_only.make_etcd_rollout_steps(decision), "redeploy etcd")
    assert finished.ending is not Ending.DONE and GUARD_OFF_COMMAND in finished.message
    assert "RevisionControllerDegraded: CheckSafeToScaleCluster found 1 healthy" in finished.message
    assert "MissingStaticPod" not in finished.message
    assert cluster.now - renewed_at[0] > 2 * etcd_only.ROLLOUT_STALL_SECONDS
    assert read_redeployment_reason(cluster) == f"recovery-{decision.stamp}-from-7"


def test_wait_names_the_operator_that_never_stabilises(restored):
    cluster, etcdtui, decision = restored(is_run=False)
    cluster.operators.other_conditions["network"] = "Progressing"
    stable = next(step for step in etcd_only.make_etcd_rollout_steps(decision) if step.key == "stable")
    result = poll(etcdtui, stable.goal.check, 3 * STEADY_SECONDS)[-1]
    assert not result.allowed and "network is progressing: rolling." in result.reason


@pytest.mark.tier("ci")
def test_restore_with_one_host_off_ends_with_two_members_and_the_quorum_guard_off(restored):
    cluster, etcdtui, decision = restored(NODE_3)
    assert run_steps(etcdtui, etcd_only.make_etcd_rollout_steps(decision)).ending is Ending.DONE
    assert cluster.voting_hosts == [NODE_1, NODE_2] and cluster.is_guard_off
    assert list_findings(etcdtui)[FindingCode.RESTORE_POD].severity is Severity.CRITICAL


@pytest.mark.tier("ci")
def test_following_the_final_advice_repairs_a_cluster_restored_with_two_hosts_off(restored):
    cluster, etcdtui, decision = restored(NODE_2, NODE_3)
    cluster.operators.other_conditions["control-plane-machine-set"] = "Degraded"  # it needs those hosts
    assert run_steps(etcdtui, etcd_only.make_etcd_rollout_steps(decision)).ending is Ending.DONE
    cluster.operators.other_conditions.clear()
    steps = report_remaining_tasks(etcdtui, decision)[NEXT_STEPS_FACT]
    assert steps[0].startswith(f"Do not restart {NODE_1}") and "drops all other members" in steps[0]
    assert f":replace {NODE_2}" in steps[2] and f":replace {NODE_3}" in steps[3]

    findings = list_findings(etcdtui)
    assert {FindingCode.RESTORE_POD, FindingCode.QUORUM_GUARD_OFF} <= findings.keys()
    assert findings[FindingCode.MEMBERS_MISSING].step.command == f":replace {NODE_2}"
    for name in (NODE_2, NODE_3):
        cluster.delete_object(NODES, name)
    assert assess_cluster_health(etcdtui.wait(600)).level is HealthLevel.DEGRADED
    findings = list_findings(etcdtui)
    assert FindingCode.RESTORE_POD not in findings
    assert findings[FindingCode.MEMBERS_MISSING].cause is Cause.NODE_MISSING
    assert findings[FindingCode.QUORUM_GUARD_OFF].next_step.startswith("When all 3 members are voting")

    for interruption in etcdtui.operations.list_interrupted_runs(query_hosts=False):
        etcdtui.operations.abandon(interruption, "Its last steps ran separately.")
    for number in (2, 3):
        user = User(takes_backup=False).at("host", StepState.WAITING, partial(cluster.build_host, number))
        etcdtui.complete(etcdtui.plan(ReplaceRequest(node=f"masternode{number}")), user)
    assert cluster.stays_stable()
    assert list_open_items(etcdtui.wait(0)) == ()


def test_restore_resumed_after_a_host_rebuild_keeps_the_quorum_guard_on_and_deletes_no_node(restored):
    decision = restored(NODE_2, NODE_3)[2]
    cluster, etcdtui, _ = restored(is_run=False)
    assert run_steps(etcdtui, etcd_only.make_etcd_rollout_steps(decision)).ending is Ending.DONE
    assert not cluster.is_guard_off
    (only_step,) = report_remaining_tasks(etcdtui, decision)[NEXT_STEPS_FACT]
    assert "delete the old data" in only_step


# -- A rollout before the hosts are stopped


def test_stopping_a_host_waits_for_a_rollout_that_started_after_planning(restored):
    cluster, etcdtui, decision = restored(is_run=False)
    wait = running_rollout.make_wait_for_rollout_step(decision).goal.check
    *_, precheck = make_stop_pods_steps(decision)[0].prechecks
    facts = wait(etcdtui.monitor).facts
    etcdtui.monitor.get_fact = lambda step, name: facts.get(name)
    assert precheck(etcdtui.monitor).allowed
    start_rollout(cluster)
    (refusal,) = poll(etcdtui, precheck, limit=0)
    assert refusal.code is Refusal.ROLLOUT_RUNNING and refusal.facts[TEMPORARY_REFUSAL_FACT]
    assert not wait(etcdtui.monitor).allowed
    assert poll(etcdtui, precheck)[-1].allowed and cluster.operators.rollout.is_done


def test_stopping_a_host_ignores_a_stuck_rollout_if_the_wait_was_skipped(restored):
    cluster, etcdtui, decision = restored(is_run=False)
    cluster.hosts[NODE_1].kubelet = "inactive"  # so its installer never starts
    start_rollout(cluster)
    etcdtui.monitor.get_fact = lambda step, name: None
    assert poll(etcdtui, running_rollout.check_no_installer(decision, decision.reachable_others[0]), 0)[
        0
    ].allowed


# -- An undo


def wait_for_old_cluster(etcdtui, decision):
    decision = replace(decision, accept=(AcceptableRisk(HAS_QUORUM_RISK, "", "", ""),))
    result = poll(etcdtui, undo_steps.make_wait_for_old_cluster_step(decision).goal.check)[-1]
    assert result.allowed, result.reason
    return result.facts[INCOMPLETE_FACT]


def test_undo_waits_for_the_operator_and_reports_that_the_quorum_guard_is_off(restored):
    cluster, etcdtui, decision = restored(is_run=False)
    cluster.set_quorum_guard(off=True)
    cluster.api.is_down = True
    cluster.advance(120)
    cluster.api.is_down, started = False, cluster.now
    assert wait_for_old_cluster(etcdtui, decision) == "the quorum guard is off"
    assert cluster.now - started > REAL_DELAYS.takeover


def test_undo_does_not_wait_for_a_rollout_to_a_node_that_is_down(restored):
    cluster, etcdtui, _ = restored(is_run=False)
    start_rollout(cluster)
    inject(cluster, "off", NODE_3, settle_seconds=300)
    incomplete = wait_for_old_cluster(etcdtui, restored(NODE_3, is_run=False)[2])
    assert incomplete == f"the rollout is waiting for {NODE_3}, which is not Ready"


def test_undo_holds_its_wait_if_the_old_cluster_looks_unhealthy(restored):
    cluster, etcdtui, decision = restored(is_run=False)
    inject(cluster, "wal", NODE_3)
    started = cluster.now
    assert poll(etcdtui, undo_steps.make_wait_for_old_cluster_step(decision).goal.check)[-1].allowed
    assert cluster.now - started >= STEADY_SECONDS


# -- A replacement


def replace_member(cluster, etcdtui):
    inject(cluster, "wal", NODE_3)
    etcdtui.complete(etcdtui.plan(ReplaceRequest(0xA3)))


@ci
@pytest.mark.parametrize(
    ("make_plan", "is_held"),
    [
        (replacement.replace_crashing_member, False),
        (replacement.exchange_member, True),
        (replacement.remove_surplus_member, True),
        (lose_host_in_rollout, True),
    ],
)
def test_replacement_holds_after_the_last_rollout_only_if_a_node_leaves_last(simulate, make_plan, is_held):
    goal = simulate(make_plan)[1].prepared.get_step("whole").goal
    _, settled = simulate()
    *waiting, last = poll(settled, goal.check)
    assert last.allowed and any("another rollout follows" in result.reason for result in waiting) == is_held


@ci
@pytest.mark.parametrize("slow", ["sign", "settle"])
def test_replacement_ends_only_after_the_rollout_of_the_new_certificates(simulate, slow):
    """This holds even if the operator pauses for longer than the stability window."""
    cluster, etcdtui = simulate(release="newest", delays=replace(REAL_DELAYS, **{slow: 2 * STEADY_SECONDS}))
    replace_member(cluster, etcdtui)
    assert (
        set(list_node_secret_names(NODE_3)) <= set(cluster.store.list_names(SECRETS))
        and cluster.stays_stable()
    )


@pytest.mark.tier("ci")
def test_replacement_stabilises_even_if_the_lease_and_revisions_are_unreadable(simulate):
    cluster, etcdtui = simulate(release="newest")
    cluster.api.errors = {
        ("get", plural): NotFound("The API has none.") for plural in ("leases", "configmaps")
    }
    replace_member(cluster, etcdtui)
    assert cluster.stays_stable()


def test_wait_leaves_the_deletion_of_a_failed_node_to_a_plan(simulate):
    cluster, etcdtui = simulate(release="newest", machines="none")
    cluster.set_quorum_guard(off=True)
    cluster.hosts[NODE_3].power_off()
    force_redeployment(cluster)
    wait = OperatorWait(check_control_plane_settled)
    result = poll(etcdtui, wait, limit=600)[-1]
    assert not result.allowed and "replace its member" in result.reason and "oc delete" not in result.reason
    cluster.remove_member(NODE_3)
    reason = poll(etcdtui, wait, limit=60)[-1].reason
    assert f":replace {NODE_3}" in reason and "oc delete" not in reason


@pytest.mark.parametrize("change", ["redeployment", "secret", "node"])
def test_wait_does_not_end_while_the_operator_is_slow_to_create_a_revision(simulate, change):
    cluster, etcdtui = simulate(release="newest", delays=replace(REAL_DELAYS, settle=2 * STEADY_SECONDS))
    wait = OperatorWait(check_control_plane_settled, is_operator_back=True)
    assert poll(etcdtui, wait, limit=0)[-1].allowed
    if change == "redeployment":
        force_redeployment(cluster)
    elif change == "secret":
        cluster.delete_object(SECRETS, list_node_secret_names(NODE_3)[0])
    else:
        inject(cluster, "off", NODE_3)
        cluster.delete_object(NODES, NODE_3)
        cluster.advance(5)
    result = poll(etcdtui, wait, limit=1.5 * STEADY_SECONDS)[-1]
    assert not result.allowed and "has yet to create a revision" in result.reason


@pytest.mark.parametrize("is_milestone", [False, True])
def test_goal_that_proves_nothing_is_held_unless_it_is_a_milestone(simulate, is_milestone):
    cluster, etcdtui = simulate(release="newest")
    wait, started = OperatorWait(lambda *_: CheckResult(True, ""), is_milestone=is_milestone), cluster.now
    assert poll(etcdtui, wait)[-1].allowed
    assert (cluster.now - started < STEADY_SECONDS) == is_milestone


def test_wait_says_when_the_login_may_not_read_a_revision(simulate):
    cluster, etcdtui = simulate(release="newest")
    cluster.api.errors = {("get", "secrets"): Forbidden("No.")}
    assert "may not check" in poll(etcdtui, OperatorWait(check_control_plane_settled))[-1].reason


def test_stability_window_restarts_after_an_api_outage(simulate):
    cluster, etcdtui = simulate(release="newest")
    cluster.api.errors = {("get", "configmaps"): NotFound("The API has none.")}
    wait = OperatorWait(check_control_plane_settled)
    assert not poll(etcdtui, wait, limit=100)[-1].allowed
    cluster.api.is_down = True
    assert not poll(etcdtui, wait, limit=300)[-1].allowed
    cluster.api.is_down, started = False, cluster.now
    assert poll(etcdtui, wait)[-1].allowed and cluster.now - started > REAL_DELAYS.takeover + 100


# -- Maintenance


def list_refusals(etcdtui):
    return {reason.code for reason in check_take_down(etcdtui.wait(0), 0xA2).blockers}


def test_maintenance_is_refused_while_a_rollout_is_pending(simulate):
    cluster, etcdtui = simulate(release="newest")
    assert Refusal.ROLLOUT_RUNNING not in list_refusals(etcdtui)
    cluster.etcd.quorum.update_member(0xA3, id=0xB1)
    cluster.hosts[NODE_3].data.member_id = 0xB1
    assert Refusal.ROLLOUT_RUNNING in list_refusals(etcdtui) and cluster.operators.rollout.is_done
    assert FindingCode.ROLLOUT_DUE in list_findings(etcdtui)


def test_maintenance_is_refused_while_a_member_runs_the_restore_pod(simulate):
    cluster, etcdtui = simulate(release="newest")
    host = cluster.hosts[NODE_1]
    pod = host.pods["etcd"]
    pod.manifest = host.files[MANIFESTS["etcd"]] = replace(pod.manifest, restore=RestorePod.QUORUM)
    assert Refusal.ROLLOUT_RUNNING in list_refusals(etcdtui)


def test_maintenance_is_refused_while_the_quorum_guard_is_off(simulate):
    cluster, etcdtui = simulate(release="newest")
    assert Refusal.QUORUM_AT_RISK not in list_refusals(etcdtui)
    cluster.set_quorum_guard(off=True)
    assert Refusal.QUORUM_AT_RISK in list_refusals(etcdtui)
