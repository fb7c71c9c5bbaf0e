"""Advice, repairs and undos on hosts without a free byte."""

from dataclasses import replace

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.findings.finding import group_findings_by_cause
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.procedures.restore.undo.undo_plan import UndoRequest
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.console import YesFlag
from tests.sim.faults import inject
from tests.sim.jobs import HostLock
from tests.sim.user import User

LARGEST = "/var/log 100G"


def fill_all_disks(cluster, etcdtui):
    etcdtui.take_backup()
    inject(cluster, "disk full", *cluster.hosts)
    etcdtui.wait(60)


def interrupt_restore(cluster, etcdtui):
    etcdtui.take_backup()
    cluster.put("/newer")
    plan = etcdtui.plan_restore()
    etcdtui.run(plan, User().leave_at("safe", StepState.DONE))
    return plan


def test_status_restore_and_repair_all_name_what_fills_the_disk(simulate):
    cluster, etcdtui = simulate()
    etcdtui.take_backup()
    for fault in ("stopped", "disk full"):
        inject(cluster, fault, NODE_2, NODE_3)
    etcdtui.wait(60)
    cause = f"{NODE_2}'s etcd disk is full"
    findings = group_findings_by_cause(assess_cluster(diagnose_members(etcdtui.monitor)).findings)
    (finding,) = (finding for finding in findings if finding.summary.startswith(cause))
    assert finding.evidence[0].value == LARGEST
    advice = etcdtui.operations.load_restore_options(None).advice.alternatives[0]
    assert advice.description.startswith(f"Free disk space on {NODE_2}. {cause}. Largest: {LARGEST}.")
    assert etcdtui.plan(RepairRequest(0xA2)).summary[:2] == (("Cause", cause), ("Largest", LARGEST))


def test_restore_with_all_disks_full_is_refused_with_what_fills_them(simulate):
    _, etcdtui = simulate(fill_all_disks)
    with pytest.raises(NotAllowed, match=LARGEST):
        etcdtui.plan_restore()


def test_repair_with_all_disks_full_deletes_only_what_the_user_confirms(simulate):
    cluster, etcdtui = simulate(fill_all_disks)
    plan = etcdtui.plan(RepairRequest(0xA2))
    etcdtui.run(plan, YesFlag(plan))
    assert not cluster.list_changes("rm")
    etcdtui.run(etcdtui.plan(RepairRequest(0xA2)), User().leave_at("remove", StepState.DONE))
    assert plan.decision.ours
    assert cluster.list_changes("rm") == [(NODE_2, "rm", entry.path) for entry in plan.decision.ours]


def test_repair_with_all_disks_full_respects_the_lock_of_another_run(simulate):
    cluster, etcdtui = simulate(fill_all_disks)
    plan = etcdtui.plan(RepairRequest(0xA2))
    cluster.hosts[NODE_3].lock = HostLock("restore-other", int(cluster.now), int(cluster.now))
    assert etcdtui.run(plan).code is Refusal.LOCKED and not cluster.list_changes("rm")


@pytest.mark.tier("ci")
def test_node_that_cannot_join_after_a_restore_is_advised_to_free_space(simulate):
    cluster, etcdtui = simulate(release="4.19")
    etcdtui.take_backup()
    inject(cluster, "disk full", NODE_3)
    etcdtui.run(etcdtui.plan_restore(), User().leave_at("api", StepState.DONE))
    etcdtui.wait(60)
    step = assess_cluster(diagnose_members(etcdtui.monitor)).next_steps[0]
    assert (step.problem, step.host) == ("disk-full", NODE_3)
    assert step.command == "sudo du -xhd2 /var | sort -h | tail"


def test_undo_with_one_full_disk_brings_the_other_members_back(simulate):
    cluster, etcdtui = simulate(release="4.19")
    restore = interrupt_restore(cluster, etcdtui)
    inject(cluster, "disk full", NODE_1)
    etcdtui.complete(etcdtui.plan(UndoRequest(restore.id, abandon=True)))
    assert cluster.voting_hosts == [NODE_2, NODE_3] and "/newer" in cluster.state.keys
    assert cluster.hosts[NODE_1].data and not cluster.lock_holders


@pytest.mark.tier("ci")
@pytest.mark.parametrize("is_unlocked", [False, True])
def test_undo_with_all_disks_full_moves_the_data_back_and_names_the_repair(simulate, is_unlocked):
    cluster, etcdtui = simulate(release="4.19")
    restore = interrupt_restore(cluster, etcdtui)
    if is_unlocked:
        etcdtui.operations.abandon(etcdtui.operations.get_interruption(restore.id), "Wrong backup.")
    inject(cluster, "disk full", *cluster.hosts)
    undo = etcdtui.plan(UndoRequest(restore.id, abandon=True))
    etcdtui.run(undo, User().answers("quorum", UserChoice.STOP))
    assert all(host.data for host in cluster.hosts.values())
    assert f"fix {NODE_1}" in etcdtui.user.questions[-1].message
    etcdtui.run(etcdtui.plan(RepairRequest(0xA2)), User().leave_at("remove", StepState.DONE))
    assert cluster.list_changes(NODE_2, "rm")
    for host in cluster.hosts.values():
        host.disk = replace(host.disk, free=host.disk.total // 2)
    assert etcdtui.resume(undo).ending is Ending.DONE and "/newer" in cluster.state.keys
