"""The NOSPACE alarm beside members that are down, and in restored data."""

from dataclasses import replace

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.guidance.next_step import NextStepKind
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.procedures.repair.nospace_plan import NospaceRequest
from etcdtui.procedures.restore.undo.undo_plan import UndoRequest
from etcdtui.procedures.states import Ending, StepState
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import inject
from tests.sim.user import User
from tests.support.records import rebuild_from_record
from tests.support.tiers import parametrize_by_tier

KIB, MIB = 1 << 10, 1 << 20
CI = pytest.mark.tier("ci")


def fill_database(cluster):
    cluster.fill_database(NODE_3)


def list_defragmented(cluster):
    return [change[3] for change in cluster.list_changes("defrag")]


@parametrize_by_tier(("fault", "ssh"), [("wal", True), ("off", True), ("wal", False)], quick=[0])
def test_repair_leaves_out_a_failed_member_if_a_vote_is_spare(simulate, fault, ssh):
    cluster, etcdtui = simulate(ssh=ssh, size=5)
    fill_database(cluster)
    inject(cluster, fault, NODE_3)
    plan = etcdtui.plan(RepairRequest(0xA1))
    assert dict(plan.summary)["Left out"].startswith(NODE_3)
    etcdtui.complete(plan)
    assert (set(list_defragmented(cluster)), cluster.state.alarms) == (set(cluster.hosts) - {NODE_3}, ())


@parametrize_by_tier(
    ("size", "ssh", "is_one_off"), [(3, True, False), (3, False, False), (3, True, True)], quick=[0]
)
def test_alarm_is_only_disarmed_once_space_was_freed_by_hand(simulate, size, ssh, is_one_off):
    cluster, etcdtui = simulate(size=size, ssh=ssh)
    fill_database(cluster)
    cluster.set_database_size(live=48 * KIB, history=0, free=0)
    if is_one_off:
        inject(cluster, "off", NODE_3)
    etcdtui.wait(60)
    assessment = assess_cluster(diagnose_members(etcdtui.monitor))
    problems = [problem for problem in assessment.problems if problem.cause is Cause.QUOTA]
    advice = [text for problem in problems for text in (problem.step.message, problem.diagnosis.step)]
    assert advice and all("disarm" in text.lower() and "defragment" not in text for text in advice)
    plan = etcdtui.plan(RepairRequest(0xA1))
    assert not [
        step for step in rebuild_from_record(plan).steps if step.key.startswith(("compact", "defrag"))
    ]
    etcdtui.complete(plan)
    assert (list_defragmented(cluster), cluster.state.alarms) == ([], ())


@CI
def test_repair_leaves_out_a_member_that_was_defragmented_by_hand(simulate):
    cluster, etcdtui = simulate()
    fill_database(cluster)
    cluster.hosts[NODE_2].data.file_bytes = 64 * KIB
    etcdtui.wait(30)
    etcdtui.complete(etcdtui.plan(RepairRequest(0xA1)))
    assert (set(list_defragmented(cluster)), cluster.state.alarms) == ({NODE_1, NODE_3}, ())


def test_repair_without_a_spare_vote_is_refused_with_the_manual_step(simulate):
    cluster, etcdtui = simulate()
    fill_database(cluster)
    inject(cluster, "wal", NODE_3)
    with pytest.raises(NotAllowed, match=r"quorum needs every other member.*free space manually"):
        etcdtui.plan(NospaceRequest())
    step = assess_cluster(diagnose_members(etcdtui.monitor)).next_steps[0]
    assert (step.kind, step.problem) == (NextStepKind.MANUAL, Cause.QUOTA)


def test_disk_without_space_for_the_repair_is_named_if_its_own_repair_needs_a_debug_pod(simulate):
    cluster, etcdtui = simulate(ssh=False)
    fill_database(cluster)
    cluster.hosts[NODE_2].disk = replace(cluster.hosts[NODE_2].disk, free=10 * MIB)
    etcdtui.wait(60)
    step = assess_cluster(diagnose_members(etcdtui.monitor)).next_steps[0]
    assert (step.kind, step.node) == (NextStepKind.MANUAL, NODE_2), step


@parametrize_by_tier(
    ("fault", "names", "reason"),
    [("stopped", (NODE_2, NODE_3), "quorum"), ("defragmenting", (NODE_3,), "being defragmented")],
    quick=[0],
)
def test_repair_is_refused_without_quorum_or_beside_a_defragmentation(simulate, fault, names, reason):
    cluster, etcdtui = simulate()
    fill_database(cluster)
    inject(cluster, fault, *names)
    with pytest.raises(NotAllowed, match=reason):
        etcdtui.plan(NospaceRequest())


@CI
def test_member_that_returns_with_a_full_database_is_included_in_the_next_repair(simulate):
    cluster, etcdtui = simulate(size=5)
    fill_database(cluster)
    host = cluster.hosts[NODE_3]
    host.is_partitioned = True
    etcdtui.wait(60)
    etcdtui.complete(etcdtui.plan(NospaceRequest()))
    host.is_partitioned = False
    cluster.advance_until(lambda: cluster.state.alarms)
    etcdtui.complete(etcdtui.plan(NospaceRequest()))
    cluster.advance(60)
    assert (host.data.file_bytes, cluster.state.alarms) == (48 * KIB, ())


@parametrize_by_tier("release", ["4.19", "4.16"], quick=[0])
def test_restore_clears_the_alarm_that_returns_with_a_survivor(simulate, release):
    cluster, etcdtui = simulate(release=release)
    fill_database(cluster)
    inject(cluster, "wal", NODE_2, NODE_3)
    etcdtui.wait(120)
    etcdtui.complete(etcdtui.plan_quorum_restore())
    assert "Free space" in [question.gate.action for question in etcdtui.user.questions if question.gate]
    assert (list_defragmented(cluster), cluster.state.alarms, len(cluster.voting_hosts)) == ([NODE_1], (), 3)


@CI
def test_restore_that_frees_too_little_goes_on_after_objects_are_deleted(simulate):
    cluster, etcdtui = simulate(release="4.19")
    fill_database(cluster)
    cluster.etcd.quota = 48 * KIB
    inject(cluster, "wal", NODE_2, NODE_3)
    etcdtui.wait(120)
    plan = etcdtui.plan_quorum_restore()
    assert "Not enough space was freed" in etcdtui.run(plan).message
    cluster.etcd.quorum.commit(live_bytes=16 * KIB)
    etcdtui.resume(plan, User().leave_at("api", StepState.DONE))
    assert not cluster.state.alarms


@CI
def test_undo_of_a_finished_restore_clears_the_alarm_of_the_old_data(simulate):
    cluster, etcdtui = simulate(release="4.19")
    etcdtui.take_backup()
    fill_database(cluster)
    plan = etcdtui.plan_restore()
    etcdtui.complete(plan, User(takes_backup=False))
    assert not list_defragmented(cluster)
    etcdtui.complete(etcdtui.plan(UndoRequest(plan.id)), User(takes_backup=False))
    assert (len(list_defragmented(cluster)), cluster.state.alarms, len(cluster.voting_hosts)) == (1, (), 3)


@CI
def test_undo_that_moves_full_databases_back_ends_with_the_repair_as_the_next_step(simulate):
    cluster, etcdtui = simulate(release="4.19")
    etcdtui.take_backup()
    fill_database(cluster)
    plan = etcdtui.plan_restore()
    assert etcdtui.run(plan, User().leave_at("stopped", StepState.DONE)).ending is Ending.STOPPED
    etcdtui.complete(etcdtui.plan(UndoRequest(plan.id, abandon=True)))
    step = assess_cluster(etcdtui.wait(30)).next_steps[0]
    assert (step.kind, step.problem) == (NextStepKind.REPAIR, Cause.QUOTA)
