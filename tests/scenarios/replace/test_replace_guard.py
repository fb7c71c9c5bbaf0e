"""A lost host is replaced with the quorum guard on, and an outage that cannot be avoided is announced."""

import json
import shlex
from dataclasses import replace

import pytest

from etcdtui.cli.runs.plan_text import outage_to_json
from etcdtui.guidance.next_step import NextStepKind
from etcdtui.guidance.refusals import Refusal
from etcdtui.lab.metadata import format_timestamp
from etcdtui.lab.object_store import ETCDS, NODES, SECRETS
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.operators.open_items import list_open_items
from etcdtui.model.cluster.operators.quorum_guard import (
    EXPECTED_REFUSAL_NOTE,
    GUARD_OFF_COMMAND,
    GUARD_REPORT_SECONDS,
    find_blocked_node,
)
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.model.cluster.storage.backup_inventory import find_latest_verified_backup
from etcdtui.model.obstacles.obstacle import OUTAGE_PHRASE
from etcdtui.model.planning.outage import estimate_rollout_outage
from etcdtui.model.sources.readings import Reading
from etcdtui.model.sources.unknown import Unknown, UnknownReason
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.openshift.operators import build_redeployment_patch
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.backup.forced_backup import FORCED_BACKUP_NOTE
from etcdtui.procedures.engine.conditions import CheckState, get_check_state
from etcdtui.procedures.engine.events import Notice
from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.procedures.replace.guard_reminder import GuardRequest, find_external_reminders
from etcdtui.procedures.replace.outage import find_unread_fact
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.replace.sole_backup import list_backup_risks
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.search.by_hand import approve_requests
from tests.sim.api import CLUSTER_VERSIONS
from tests.sim.cluster import NODE_2, NODE_3
from tests.sim.faults import inject
from tests.sim.operators import REAL_DELAYS
from tests.support.clusters.api_facts import without_parts
from tests.support.ordering import assert_in_order
from tests.support.procedures.replacements import (
    CRASHING,
    OFF,
    REQUEST,
    assert_complete,
    list_cluster_changes,
    list_keys,
    list_phrases,
    list_written,
    lose_host_in_rollout,
    make_user,
    planned,
    watch_quorum,
)

CI = pytest.mark.tier("ci")
HOUR = 3600
GUARD_ON_COMMAND = (
    """oc patch etcd/cluster --type=merge -p '{"spec": {"unsupportedConfigOverrides": null}}'"""
)


def assess(etcdtui, seconds=10):
    etcdtui.wait(seconds)
    return assess_cluster(diagnose_members(etcdtui.monitor))


def test_guard_stays_on_and_the_plan_expects_no_outage(simulate):
    cluster, etcdtui = simulate(planned(OFF))
    outage, plan = watch_quorum(cluster), etcdtui.prepared
    assert plan.outage is None and dict(plan.summary_with_outage)["Outage"] == "none expected"
    assert dict(plan.summary)["Quorum"].startswith("kept")
    etcdtui.complete(plan, make_user())
    assert_complete(cluster)
    assert not outage and "cluster" not in list_written(cluster, "patch")
    assert any(EXPECTED_REFUSAL_NOTE in text for text in etcdtui.user.awaited)


def test_replacement_on_the_same_host_turns_the_guard_off_before_the_removal(simulate):
    plan = simulate(planned(CRASHING))[1].prepared
    keys = list_keys(plan)
    assert keys[keys.index("remove") - 1] == "guard off" and plan.outage is None


@CI
@pytest.mark.parametrize("is_run_open", [True, False])
def test_nothing_advises_turning_the_guard_off_while_the_host_is_awaited(simulate, is_run_open):
    cluster, etcdtui = simulate(planned(OFF, "secrets"), machines="none")
    if not is_run_open:
        etcdtui.operations.abandon(*etcdtui.operations.list_interrupted_runs(), "The hardware takes a week.")
    cluster.advance(300)
    cluster.scheduler.skip(2 * HOUR)
    assessment = assess(etcdtui, 60)
    steps = [*assessment.next_steps, *(item.step for item in list_open_items(etcdtui.monitor.view()))]
    steps += filter(None, (finding.step for finding in assessment.findings))
    assert not [step for step in steps if GUARD_OFF_COMMAND in step.instruction]
    assert any(EXPECTED_REFUSAL_NOTE in finding.evidence_text for finding in assessment.findings)


@CI
def test_guard_that_blocks_a_ready_successor_is_turned_off_after_a_question(simulate):
    cluster, etcdtui = simulate(planned(OFF))
    cluster.operators.guard_blocks_new_nodes = True
    outage, times = watch_quorum(cluster), []
    user = make_user().at("node", StepState.DONE, lambda: times.append(cluster.now))
    user.at("guard off", StepState.WAITING, lambda: times.append(cluster.now))
    etcdtui.complete(etcdtui.prepared, user)
    question = next(question for question in user.questions if question.step == "guard off")
    assert "has been Ready for 3 minutes" in dict(question.gate.facts)["Why"]
    assert times[1] - times[0] >= GUARD_REPORT_SECONDS and not outage
    assert_complete(cluster)


@CI
def test_guard_stays_on_if_the_blocked_successor_fails_before_the_answer(simulate):
    cluster, etcdtui = simulate(planned(OFF))
    cluster.operators.guard_blocks_new_nodes = True
    etcdtui.run(etcdtui.prepared, make_user().answers("guard off", UserChoice.STOP))
    inject(cluster, OFF, "masternode4")
    etcdtui.resume(etcdtui.prepared, make_user().leave_at("guard off", StepState.SKIPPED))
    assert not cluster.is_guard_off


@CI
def test_guard_that_somebody_turned_off_is_turned_on_first_and_status_agrees(simulate):
    cluster, etcdtui = simulate(planned(OFF))
    cluster.set_quorum_guard(off=True)
    kinds = [step.kind for step in assess(etcdtui, 600).next_steps]
    assert kinds[0] is NextStepKind.GUARD
    outage, plan = watch_quorum(cluster), etcdtui.plan(REQUEST)
    assert_in_order(list_keys(plan), "guard on first", "take", "remove")
    assert plan.outage is None
    etcdtui.complete(plan, make_user())
    assert_complete(cluster)
    assert not outage


def test_status_leaves_the_guard_off_for_a_member_on_a_ready_node(simulate):
    cluster, etcdtui = simulate(planned(CRASHING))
    cluster.set_quorum_guard(off=True)
    assert NextStepKind.GUARD not in [step.kind for step in assess(etcdtui).next_steps]


def test_run_stops_before_the_removal_if_somebody_turns_the_guard_off(simulate):
    cluster, etcdtui = simulate(planned(OFF))
    user = make_user().at("remove", StepState.WAITING, lambda: cluster.set_quorum_guard(off=True))
    finished = etcdtui.run(etcdtui.prepared, user)
    assert finished.code is Refusal.STATE_CHANGED and "oc patch etcd/cluster" in finished.message
    assert not list_cluster_changes(cluster)


@CI
def test_old_node_holds_an_open_rollout_back_until_the_new_machine_has_joined(simulate):
    cluster, etcdtui = simulate(lose_host_in_rollout)
    outage, keys = watch_quorum(cluster), list_keys(etcdtui.prepared)
    assert keys.index("node") < keys.index("old node") < keys.index("machine old") < keys.index("scale")
    assert etcdtui.prepared.outage is None
    etcdtui.complete(etcdtui.prepared, make_user())
    assert_complete(cluster)
    assert not outage and OUTAGE_PHRASE not in list_phrases(etcdtui.user)
    assert not [name for name in cluster.store.list_names(SECRETS) if NODE_3 in name]


@CI
def test_open_rollout_that_cannot_be_held_back_is_announced_and_needs_the_phrase(simulate):
    cluster, etcdtui = simulate(lose_host_in_rollout, machines="none")
    plan, outage = etcdtui.prepared, watch_quorum(cluster)
    assert "for about 7 min in two outages after the removal" in dict(plan.summary_with_outage)["Outage"]
    etcdtui.run(plan, make_user().answers("accept outage", UserChoice.STOP))
    assert list_phrases(etcdtui.user) == [OUTAGE_PHRASE] and not list_cluster_changes(cluster)
    etcdtui.run(etcdtui.plan(REQUEST), make_user().leave_at("old node", StepState.DONE))
    cluster.advance(600)
    assert outage


@CI
def test_host_that_has_registered_under_another_name_avoids_the_announced_outage(simulate):
    cluster, etcdtui = simulate(lose_host_in_rollout, machines="none")
    assert "a host with another name registers first" in dict(etcdtui.prepared.summary)["Risk"]
    cluster.build_host(4)
    cluster.advance_until(lambda: approve_requests(cluster) or cluster.store.find(NODES, "masternode4"))
    etcdtui.wait(120)
    outage, plan = watch_quorum(cluster), etcdtui.plan(REQUEST)
    assert plan.outage is None
    etcdtui.complete(plan, make_user())
    assert_complete(cluster)
    assert not outage


@CI
def test_rollout_that_opens_after_the_plan_is_asked_about_before_the_removal(simulate):
    cluster, etcdtui = simulate(planned(OFF))
    cluster.set_quorum_guard(off=True)
    cluster.store.patch(ETCDS, "cluster", build_redeployment_patch("by-hand"))
    cluster.advance_until(lambda: not cluster.operators.rollout.is_done)
    cluster.set_quorum_guard(off=False)
    etcdtui.run(etcdtui.prepared, make_user().leave_at("secrets", StepState.DONE))
    assert list_phrases(etcdtui.user) == [OUTAGE_PHRASE, NODE_3, "prod-master-2"]


@CI
def test_guard_that_never_reports_a_refusal_is_not_relied_on(simulate):
    """Early builds of 4.10 have no guard."""
    cluster, etcdtui = simulate(release="4.5")
    cluster.store.patch(CLUSTER_VERSIONS, "version", {"status": {"desired": {"version": "4.10.3"}}})
    inject(cluster, OFF, NODE_3)
    etcdtui.wait(200)
    etcdtui.run(etcdtui.plan(REQUEST), make_user().answers("remove", UserChoice.STOP))
    assert list_phrases(etcdtui.user) == [OUTAGE_PHRASE] and not list_cluster_changes(cluster)


@CI
def test_second_voter_of_a_cluster_with_one_needs_the_phrase(simulate):
    cluster, etcdtui = simulate()
    for name in ("masternode2", NODE_3):
        cluster.remove_member(name)
        cluster.hosts[name].power_off()
    etcdtui.wait(300)
    plan = etcdtui.plan(ReplaceRequest(node=NODE_3))
    assert plan.outage and plan.get_step("accept outage").gate.phrase == OUTAGE_PHRASE
    assert "kept" not in dict(plan.summary)["Quorum"]


@CI
def test_status_and_the_wait_say_to_turn_on_a_guard_that_was_turned_off_beside_an_open_run(simulate):
    cluster, etcdtui = simulate(planned(OFF, "secrets"), machines="none")
    cluster.set_quorum_guard(off=True)
    assert assess(etcdtui, 1).next_steps[0].command == GUARD_ON_COMMAND
    user = make_user()
    user.when(lambda event: GUARD_ON_COMMAND in getattr(event, "awaiting", ""), lambda: user.run.leave())
    etcdtui.resume(etcdtui.prepared, user)


@CI
def test_revision_that_is_due_while_the_guard_is_off_counts_as_an_open_rollout(simulate):
    cluster, etcdtui = simulate(planned(OFF))
    cluster.remove_member(NODE_3)
    cluster.delete_object(NODES, NODE_3)
    etcdtui.wait(60)
    assert etcdtui.plan(ReplaceRequest(node=NODE_3)).outage is None
    cluster.set_quorum_guard(off=True)
    assert etcdtui.plan(ReplaceRequest(node=NODE_3)).outage


@CI
def test_old_host_that_returns_while_its_node_is_kept_keeps_its_secrets(simulate):
    cluster, etcdtui = simulate(lose_host_in_rollout)
    etcdtui.run(etcdtui.prepared, make_user().leave_at("machine new", StepState.DONE))
    cluster.hosts[NODE_3].power_on()
    cluster.advance_until(lambda: NODE_3 in cluster.voting_hosts)
    finished = etcdtui.resume(etcdtui.prepared, make_user())
    assert ":retire" in finished.message and not list_written(cluster, "delete")


@CI
def test_any_plan_states_the_outage_of_a_rollout_that_has_reached_the_last_voters(simulate):
    cluster, etcdtui = simulate(lose_host_in_rollout)
    cluster.set_quorum_guard(off=True)
    request = GuardRequest(*find_external_reminders(etcdtui.wait(1)))
    assert etcdtui.plan(request).outage is None
    cluster.remove_member(NODE_3)
    cluster.delete_object(NODES, NODE_3)
    etcdtui.wait(10)
    assert "during the open rollout" in etcdtui.plan(request).outage.when


@CI
def test_run_that_is_killed_while_it_turns_a_blocking_guard_off_is_resumed(simulate):
    cluster, etcdtui = simulate(planned(OFF))
    cluster.operators.guard_blocks_new_nodes = True
    etcdtui.run(etcdtui.prepared, make_user().kill_at("guard off", StepState.RUNNING))
    cluster.set_quorum_guard(off=True)
    cluster.advance_until(lambda: len(cluster.voting_hosts) == 3)
    assert etcdtui.resume(etcdtui.prepared, make_user()).ending is Ending.DONE
    assert_complete(cluster)


def test_guard_blocks_a_known_node_even_if_it_has_just_become_ready(simulate):
    cluster, etcdtui = simulate(planned(CRASHING))
    cluster.remove_member(NODE_3)
    etcdtui.wait(120)
    ready = {"type": "Ready", "status": "True", "lastTransitionTime": format_timestamp(cluster.now)}
    cluster.store.patch(NODES, NODE_3, {"status": {"conditions": [ready]}})
    assert find_blocked_node(etcdtui.wait(1)).name == NODE_3


def lose_member_and_node(cluster, etcdtui):
    plan = planned(OFF, "remove")(cluster, etcdtui)
    cluster.delete_object(NODES, NODE_3)
    return plan


@CI
def test_lost_host_that_boots_while_its_machine_is_deleted_does_not_lift_the_guard(simulate):
    cluster, etcdtui = simulate(planned(OFF), machines="set", delays=REAL_DELAYS)
    outage = watch_quorum(cluster)
    user = make_user().at("machine old", StepState.DONE, cluster.hosts[NODE_3].power_on)
    etcdtui.complete(etcdtui.prepared, user)
    assert NODE_3 not in list_written(cluster, "delete") and not outage


def test_node_is_deleted_beside_a_machine_whose_deletion_is_stuck(simulate):
    cluster, etcdtui = simulate(planned(OFF))
    cluster.store.patch(NODES, NODE_2, {"spec": {"unschedulable": True}})
    etcdtui.run(etcdtui.prepared, make_user().leave_at("machine new", StepState.DONE))
    assert "the deletion is slow" in etcdtui.user.messages["host gone"]
    assert_in_order(list_written(cluster, "delete"), "prod-master-2", NODE_3)


def test_machine_of_a_lost_host_that_answers_again_is_not_deleted(simulate):
    cluster, etcdtui = simulate(planned(OFF))

    def boot():
        cluster.hosts[NODE_3].power_on()
        etcdtui.runtime.sleep(5)

    user = make_user().at("remove", StepState.DONE, boot)
    finished = etcdtui.run(etcdtui.prepared, user)
    assert "answers again" in finished.message and "prod-master-2" not in list_written(cluster, "delete")


@CI
def test_replacement_in_a_stuck_rollout_forces_its_backup_before_the_removal(simulate):
    _, etcdtui = simulate(lose_host_in_rollout)
    assert list_backup_risks(etcdtui.wait(1), NODE_3)
    user = make_user().kill_at("remove", StepState.DONE)
    etcdtui.run(etcdtui.prepared, user)
    first = user.questions[0]
    assert first.gate.phrase == NODE_3 and ("Warning", FORCED_BACKUP_NOTE) in first.gate.facts
    assert all(question.gate for question in user.questions)  # no work by hand
    view = etcdtui.monitor.refresh_backup_listings(10)
    assert find_latest_verified_backup(view, off_cluster=True, allow_forced=True).dirty
    assert not list_backup_risks(view, NODE_3)


@CI
def test_replacement_in_a_stuck_rollout_reuses_a_recent_forced_backup(simulate):
    _, etcdtui = simulate(lose_host_in_rollout)
    etcdtui.complete(etcdtui.plan(BackupRequest(force=True)), make_user())
    user = make_user().kill_at("remove", StepState.DONE)
    plan = etcdtui.plan(REQUEST)
    assert dict(plan.summary)["Backup"].startswith("using the one from")
    etcdtui.run(plan, user)
    assert ("remove", StepState.DONE) in user.states and ("take", StepState.RUNNING) not in user.states


@CI
def test_run_names_the_announced_outage_only_while_it_lasts(simulate):
    cluster, etcdtui = simulate(lose_host_in_rollout, machines="none", delays=REAL_DELAYS)
    user = make_user().answers("host", *[None] * 9)

    def build():
        cluster.process.sleep(900)
        cluster.build_host(3)

    user.at("host", StepState.WAITING, lambda: cluster.process.start_thread("build", build))
    finished = etcdtui.complete(etcdtui.prepared, user)
    notices = [event.message for event in user.events if isinstance(event, Notice)]
    assert "The plan has announced" in notices[0] and notices[-1] == ""
    assert "announced" not in finished.message


@CI
@pytest.mark.parametrize("address", ["192.168.50.99", ""])
def test_old_certificates_are_dropped_only_for_the_old_name_at_another_address(
    simulate, monkeypatch, address
):
    cluster, etcdtui = simulate(machines="none", release="4.19")
    inject(cluster, OFF, NODE_3)
    cluster.set_quorum_guard(off=True)
    cluster.remove_member(NODE_3)
    cluster.advance_until(lambda: cluster.operators.rollout.target)
    etcdtui.wait(120)

    def build():
        with monkeypatch.context() as patch:
            if address:
                patch.setattr(type(cluster.naming), "make_address", lambda naming, number: address)
            cluster.build_host(3)

    user = make_user().at("host", StepState.WAITING, build).answers("scale", UserChoice.WAIT, UserChoice.WAIT)
    etcdtui.complete(etcdtui.plan(ReplaceRequest(node=NODE_3)), user)
    assert ("etcd-all-certs" in list_written(cluster, "patch")) is bool(address)


@CI
def test_replacement_on_the_same_host_asks_before_the_removal_if_its_node_was_deleted(simulate):
    cluster, etcdtui = simulate(planned(CRASHING, "guard off"))
    cluster.hosts[NODE_3].kubelet = "inactive"
    cluster.delete_object(NODES, NODE_3)
    etcdtui.resume(etcdtui.prepared, make_user().answers("remove", UserChoice.STOP))
    assert list_phrases(etcdtui.user) == [OUTAGE_PHRASE] and not cluster.list_changes("member", "remove")


@CI
def test_refusal_from_before_an_open_rollout_is_no_reason_to_turn_the_guard_off(simulate):
    cluster, etcdtui = simulate(planned(CRASHING))
    cluster.remove_member(NODE_3)
    view = etcdtui.wait(120)
    assert find_blocked_node(view).name == NODE_3

    def open_rollout(seconds_ago):
        operator, name = view.platform.etcd_operator, "NodeInstallerProgressing"
        progressing = replace(operator.find_condition(name), status="True", changed_at=view.now - seconds_ago)
        conditions = (progressing, *(other for other in operator.conditions if other.type != name))
        operator = replace(operator, nodes_behind=(NODE_3,), conditions=conditions)
        return replace(view, api=replace(view.api, value=replace(view.api.value, etcd_operator=operator)))

    assert find_blocked_node(open_rollout(10)) is None
    assert find_blocked_node(open_rollout(GUARD_REPORT_SECONDS)).name == NODE_3


@CI
def test_two_voters_without_quorum_get_an_outage_in_a_repair_but_not_in_a_backup(simulate):
    cluster, etcdtui = simulate()
    backup = etcdtui.plan(BackupRequest())
    etcdtui.run(backup, make_user().kill_at(backup.steps[-1].key, StepState.RUNNING))
    etcdtui.start()
    cluster.remove_member(NODE_3)
    cluster.hosts[NODE_3].power_off()
    etcdtui.wait(60)
    inject(cluster, "stopped", NODE_2)
    etcdtui.wait(60)
    assert "after quorum is back" in etcdtui.plan(RepairRequest(0xA2)).outage.when
    assert etcdtui.operations.resume(*etcdtui.operations.list_interrupted_runs()).outage is None


@CI
def test_advised_command_for_turning_the_guard_on_keeps_other_overrides(simulate):
    cluster, etcdtui = simulate(planned(OFF, "secrets"), machines="none")
    cluster.set_quorum_guard(off=True)
    cluster.store.patch(ETCDS, "cluster", {"spec": {"unsupportedConfigOverrides": {"other": 1}}})
    *_, patch = shlex.split(assess(etcdtui, 1).next_steps[0].command)
    cluster.store.patch(ETCDS, "cluster", json.loads(patch))
    assert cluster.store.find(ETCDS, "cluster")["spec"]["unsupportedConfigOverrides"] == {"other": 1}


def test_host_that_was_not_asked_lately_is_not_taken_to_be_down(simulate):
    etcdtui = simulate(planned(OFF))[1]
    (condition,) = (
        condition
        for condition in etcdtui.prepared.list_conditions(etcdtui.prepared.get_step("machine old"))
        if condition.name == "node is down"
    )
    view = etcdtui.wait(30)
    assert condition.check(etcdtui.monitor).allowed
    hosts = tuple(replace(host, link=Reading()) if host.name == NODE_3 else host for host in view.hosts)
    etcdtui.monitor.view = lambda: replace(view, hosts=hosts)
    assert get_check_state(condition.check(etcdtui.monitor)) is CheckState.UNKNOWN


@CI
@pytest.mark.parametrize("is_restarted", [False, True])
def test_question_before_deleting_a_machine_says_if_its_host_cannot_be_asked(simulate, is_restarted):
    """A new process finds neither a member nor a Node that names the host."""
    cluster, etcdtui = simulate(lose_member_and_node if is_restarted else planned(OFF))
    proceed = etcdtui.resume if is_restarted else etcdtui.run
    proceed(etcdtui.prepared, make_user().leave_at("machine old", StepState.DONE))
    question = next(question for question in etcdtui.user.questions if question.step == "machine old")
    assert ("Not checked" in dict(question.gate.facts)) is is_restarted
    assert "prod-master-2" in list_written(cluster, "delete")


def remove_member_of_host_without_node(cluster, etcdtui):
    """Without a Node, the secrets go before the Machine."""
    inject(cluster, OFF, NODE_3)
    cluster.delete_object(NODES, NODE_3)
    etcdtui.wait(60)
    plan = etcdtui.plan(REQUEST)
    etcdtui.run(plan, make_user().leave_at("remove", StepState.DONE))
    return plan


@CI
def test_host_that_cannot_be_checked_is_asked_about_only_when_its_machine_is_to_be_deleted(simulate):
    _, etcdtui = simulate(remove_member_of_host_without_node)
    etcdtui.resume(etcdtui.prepared, make_user().leave_at("machine old", StepState.WAITING))
    states = etcdtui.user.states
    assert_in_order(states, ("secrets", StepState.DONE), ("machine old", StepState.WAITING))


@CI
def test_run_and_status_agree_on_whether_the_guard_blocks_the_successor(simulate):
    cluster, etcdtui = simulate(planned(OFF))
    cluster.operators.guard_blocks_new_nodes = True
    etcdtui.run(etcdtui.prepared, make_user().answers("guard off", UserChoice.STOP))
    ready = {"type": "Ready", "status": "True", "lastTransitionTime": format_timestamp(cluster.now)}
    cluster.store.patch(NODES, "masternode4", {"status": {"conditions": [ready]}})
    assert find_blocked_node(etcdtui.wait(1)) is None
    blocked = []
    user = make_user().at(
        "guard off", StepState.WAITING, lambda: blocked.append(find_blocked_node(etcdtui.monitor.view()))
    )
    etcdtui.resume(etcdtui.prepared, user)
    assert [node and node.name for node in blocked] == ["masternode4"]
    assert_complete(cluster)


def withhold(etcdtui, part):
    read_view = etcdtui.monitor.view
    etcdtui.monitor.view = lambda: without_parts(read_view(), part, reason=UnknownReason.FAILED)


@CI
def test_replacement_does_not_promise_no_outage_while_the_operator_is_not_read(simulate):
    cluster, etcdtui = simulate(lose_host_in_rollout, machines="none")
    withhold(etcdtui, ApiPart.ETCD_OPERATOR)
    plan = etcdtui.plan(REQUEST)
    assert dict(plan.summary_with_outage)["Outage"] == "unknown without the etcd operator's status"
    assert outage_to_json(plan)["expected"] is None and outage_to_json(plan)["seconds"] is None
    assert etcdtui.run(plan, make_user()).ending is Ending.STOPPED and not list_cluster_changes(cluster)


@CI
def test_forecast_of_a_replacement_needs_the_nodes_too(simulate):
    etcdtui = simulate(planned(OFF))[1]
    view, decisions = etcdtui.wait(10), etcdtui.prepared.decision.members
    assert find_unread_fact(view, decisions) is None
    assert find_unread_fact(without_parts(view, ApiPart.NODES), decisions).subject == ApiPart.NODES.subject


@CI
def test_repair_without_the_api_still_runs_and_leaves_the_outage_open(simulate):
    cluster, etcdtui = simulate()
    inject(cluster, "stopped", NODE_3)
    withhold(etcdtui, ApiPart.ETCD_OPERATOR)
    plan = etcdtui.plan(RepairRequest(0xA3))
    assert (
        isinstance(plan.outage, Unknown) and "etcd operator's status" in dict(plan.unread_summary)["Not read"]
    )
    etcdtui.complete(plan)
    assert NODE_3 in cluster.voting_hosts
    assert etcdtui.plan(BackupRequest()).outage is None, "three voters can spare one for a rollout"


@CI
def test_plain_etcd_without_an_api_expects_no_rollout(simulate):
    cluster, etcdtui = simulate(has_operator=False, api=False)
    inject(cluster, "stopped", NODE_3)
    assert estimate_rollout_outage(etcdtui.wait(30), may_regain_quorum=True) is None
