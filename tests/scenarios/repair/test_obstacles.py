"""Next steps, plans and conditions agree on a member that may fail or restart, and on unread sources."""

import json
from contextlib import nullcontext
from dataclasses import replace

import pytest

from etcdtui.cli.maintenance import question
from etcdtui.errors import TimedOut
from etcdtui.guidance.next_step import NextStepKind
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.model.membership.members import Member
from etcdtui.model.obstacles.obstacle import OUTAGE_PHRASE
from etcdtui.model.sources.unknown import UnknownReason
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.procedures.engine.conditions import CheckState, get_check_state
from etcdtui.procedures.maintenance.one_node import MaintenanceRequest
from etcdtui.procedures.member.leadership import LeadershipRequest
from etcdtui.procedures.repair.defragment_plan import DefragmentRequest
from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.procedures.repair.nospace_plan import NospaceRequest
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import inject, keep_restarting, start_node_update
from tests.sim.user import User
from tests.support.clusters.api_facts import without_parts
from tests.support.procedures.replacements import (
    CRASHING,
    GONE,
    REQUEST,
    assert_replaced,
    distort_views,
    get_refusal,
    list_written,
    make_user,
    planned,
)

pytestmark = pytest.mark.tier("ci")
QUICK = pytest.mark.tier("quick")
EXCHANGE = ReplaceRequest(0xA3, exchange=True)
KIB, MIB = 1 << 10, 1 << 20


def fill_disk(cluster, name):
    """Its member still votes, and there is still room for a copy of its database."""
    host = cluster.hosts[name]
    host.disk = replace(host.disk, free=200 * MIB)


def restart_again_and_again(cluster, name):
    """Only a probe shows this."""
    keep_restarting(cluster, name, 0)


def add_free_pages(cluster):
    cluster.set_database_size(live=48 * KIB, history=16 * KIB, free=100 * MIB)


def list_phrases(plan):
    return [step.gate.phrase for step in plan.steps if step.key.startswith("accept ")]


@pytest.mark.parametrize("endanger", [pytest.param(fill_disk, marks=QUICK), restart_again_and_again])
def test_routine_work_is_refused_beside_a_member_that_is_about_to_fail(simulate, endanger):
    cluster, etcdtui = simulate()
    add_free_pages(cluster)
    endanger(cluster, NODE_3)
    etcdtui.wait(1)
    refusal = get_refusal(etcdtui, DefragmentRequest())
    assert refusal.code is Refusal.QUORUM_AT_RISK and f"{NODE_3} may fail" in refusal.message
    assert f"quorum would depend on {NODE_3}" in etcdtui.plan(MaintenanceRequest(0xA2)).warning
    assert get_refusal(etcdtui, LeadershipRequest(0xA3)).code is Refusal.MEMBER_UNHEALTHY


def test_plans_name_a_restarted_member_whose_probe_has_failed(simulate):
    cluster, etcdtui = simulate()
    etcdtui.take_backup()
    add_free_pages(cluster)
    restart_again_and_again(cluster, NODE_3)
    etcdtui.wait(15)

    def time_out(member_id, on_progress):
        raise TimedOut("The probe timed out.")

    etcdtui.monitor.probe_member = time_out
    (unread,) = etcdtui.plan(DefragmentRequest()).unread
    assert unread.unknown.subject == f"the containers of {NODE_3}"
    assert f"{NODE_3} keeps being restarted" in " ".join(etcdtui.plan(MaintenanceRequest(0xA2)).reasons)


def test_leader_hands_over_to_the_follower_that_is_not_about_to_fail(simulate):
    cluster, etcdtui = simulate()
    fill_disk(cluster, NODE_2)
    assert etcdtui.plan(LeadershipRequest(0xA1)).decision.move.name == NODE_3


def test_defragmentation_pauses_no_further_member_once_another_is_about_to_fail(simulate):
    cluster, etcdtui = simulate()
    add_free_pages(cluster)
    user = User().at("defragment a2", StepState.DONE, lambda: fill_disk(cluster, NODE_1))
    finished = etcdtui.run(etcdtui.plan(DefragmentRequest()), user)
    assert finished.ending is Ending.STOPPED and len(cluster.list_changes("defrag")) == 1


@pytest.mark.parametrize("fault", [CRASHING, "hung", "expired"])
def test_failed_member_can_be_cured_beside_one_that_may_fail_if_the_user_accepts_that(simulate, fault):
    cluster, etcdtui = simulate()
    fill_disk(cluster, NODE_2)
    inject(cluster, fault, NODE_3)
    plan = etcdtui.plan(REQUEST if fault == CRASHING else RepairRequest(0xA3))
    assert list_phrases(plan) == [f"{NODE_2} may fail"] and "disk is full" in dict(plan.summary)["Risk"]
    first, second = assess_cluster(diagnose_members(etcdtui.monitor)).problems[:2]
    assert (first.node.name, second.node.name, second.must_wait) == (NODE_2, NODE_3, False)
    assert etcdtui.run(plan, make_user()).ending is Ending.DONE and len(cluster.voting_hosts) == 3


def test_nospace_alarm_can_be_cleared_beside_a_member_that_may_fail_if_the_user_accepts_that(simulate):
    cluster, etcdtui = simulate()
    cluster.fill_database()
    fill_disk(cluster, NODE_2)
    plan = etcdtui.plan(NospaceRequest())
    assert list_phrases(plan) == [f"{NODE_2} may fail"]
    assert etcdtui.run(plan, make_user()).ending is Ending.DONE and not cluster.state.alarms


def test_renewal_that_can_wait_follows_the_repair_of_a_member_that_may_fail(simulate):
    cluster, etcdtui = simulate()
    fill_disk(cluster, NODE_2)
    inject(cluster, "expiring", NODE_3)
    step = get_refusal(etcdtui, RepairRequest(0xA3)).next_step
    assert (step.kind, step.node) == (NextStepKind.REPAIR, NODE_2)


@QUICK
def test_replacement_asks_about_the_update_of_another_node_before_any_change(simulate):
    cluster, etcdtui = simulate(planned(GONE))
    start_node_update(cluster, NODE_2)
    plan = etcdtui.plan(REQUEST)
    assert list_phrases(plan) == [f"{NODE_2} is stuck", "accept outage"]
    assert not any("Safe" in line for line in plan.reasons)
    etcdtui.run(plan, make_user().answers(f"accept update-running {NODE_2}", UserChoice.STOP))
    assert not list_written(cluster, "patch") and len(cluster.state.members) == 3


@pytest.mark.parametrize("name", [NODE_2, NODE_3])
def test_exchange_asks_about_the_update_of_any_voting_node(simulate, name):
    cluster, etcdtui = simulate()
    start_node_update(cluster, name)
    assert list_phrases(etcdtui.plan(EXCHANGE)) == [f"{name} is stuck"]


def test_replacement_ignores_the_update_of_the_failed_node(simulate):
    cluster, etcdtui = simulate(planned(GONE))
    start_node_update(cluster, NODE_3)
    assert not list_phrases(etcdtui.plan(REQUEST))


def test_old_node_is_deleted_during_a_new_update_only_after_one_acceptance(simulate):
    cluster, etcdtui = simulate(planned(GONE, "remove"))
    start_node_update(cluster, NODE_2)
    etcdtui.resume(etcdtui.prepared, make_user().answers("machine old", UserChoice.STOP))
    assert not list_written(cluster, "delete")
    user = make_user()
    assert etcdtui.resume(etcdtui.prepared, user).ending is Ending.DONE
    assert [q.step for q in user.questions if q.gate and q.gate.phrase == f"{NODE_2} is stuck"] == [
        "machine old"
    ]
    assert_replaced(cluster, etcdtui)


def test_outage_of_an_update_that_began_after_the_plan_is_accepted_before_etcd_is_stopped(simulate):
    cluster, etcdtui = simulate(planned("wal"))
    start_node_update(cluster, NODE_2)
    etcdtui.run(etcdtui.prepared, make_user().leave_at("secrets", StepState.DONE))
    asked = [q.step for q in etcdtui.user.questions if q.gate and q.gate.phrase == OUTAGE_PHRASE]
    assert asked == ["stop"]


def test_removal_by_a_colleague_does_not_excuse_another_change_of_the_members(simulate):
    cluster, etcdtui = simulate(planned(CRASHING, "aside"))
    cluster.remove_member(NODE_3)
    learner = Member(0xB9, "masternode7", ("https://192.168.50.16:2380",), learner=True)
    cluster.etcd.quorum.commit(members=(*cluster.state.members, learner))
    finished = etcdtui.resume(etcdtui.prepared, make_user())
    assert "masternode7 is new" in finished.message and not cluster.is_guard_off


@pytest.mark.parametrize(("fault", "deletions"), [("none", 2), (CRASHING, 1)])
def test_resumed_renewal_deletes_its_next_secret_only_if_the_others_are_healthy(simulate, fault, deletions):
    cluster, etcdtui = simulate()
    inject(cluster, "expired", NODE_3)
    plan = etcdtui.plan(RepairRequest(0xA3))

    def count_deletions():
        return sum(name.startswith("etcd-") for name in list_written(cluster, "delete"))

    def kill_after_first_deletion():
        if count_deletions():
            cluster.observers.remove(kill_after_first_deletion)
            etcdtui.kill()

    cluster.observers.append(kill_after_first_deletion)
    etcdtui.run(plan)
    cluster.advance_until(lambda: not cluster.check_serving_certificate(cluster.hosts[NODE_3]))
    cluster.advance_until(lambda: cluster.stays_stable(60))
    inject(cluster, fault, NODE_2, settle_seconds=0 if fault == "none" else 120)
    etcdtui.resume(plan)
    assert count_deletions() == deletions


@pytest.mark.parametrize("reason", sorted(set(UnknownReason) - {UnknownReason.NOT_CONFIGURED}))
def test_machine_does_not_count_as_gone_while_the_nodes_are_unknown(simulate, reason):
    _, etcdtui = simulate(planned(GONE))
    distort_views(etcdtui, lambda view: without_parts(view, ApiPart.NODES, reason=reason))
    code = Refusal.NO_ACCESS if reason is UnknownReason.FORBIDDEN else Refusal.NO_API
    assert get_refusal(etcdtui).code is code


@pytest.mark.parametrize(
    ("reason", "state"),
    [(UnknownReason.OUTDATED, CheckState.UNKNOWN), (UnknownReason.FAILED, CheckState.HOLDS)],
)
def test_repair_waits_for_late_nodes_but_not_for_an_api_that_has_failed(simulate, reason, state):
    cluster, etcdtui = simulate()
    inject(cluster, "stopped", NODE_3)
    (condition,) = (c for c in etcdtui.plan(RepairRequest(0xA3)).conditions if c.name == "no new risk")
    distort_views(etcdtui, lambda view: without_parts(view, ApiPart.NODES, reason=reason))
    assert get_check_state(condition.check(etcdtui.monitor)) is state


def test_maintenance_json_lists_what_was_not_read(simulate, monkeypatch, capsys):
    _, etcdtui = simulate()
    distort_views(etcdtui, lambda view: without_parts(view, ApiPart.POOLS))
    monkeypatch.setattr(question, "open_cluster", lambda config: nullcontext((etcdtui.monitor, None)))
    assert question.check_maintenance(etcdtui.monitor.config, node=NODE_2, as_json=True) == 1
    (unread,) = json.loads(capsys.readouterr().out)["not_read"]
    assert (unread["name"], unread["reason"]) == ("machine-config-pools", "not-answered-yet")
