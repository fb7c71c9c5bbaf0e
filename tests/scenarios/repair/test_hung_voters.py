"""A member that hangs for clients can still carry the quorum. No repair stops it, but the user can."""

from dataclasses import replace

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.guidance.next_step import NextStepKind
from etcdtui.guidance.refusals import Refusal
from etcdtui.lab.object_store import ETCDS
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.restore_pod import RestorePod
from etcdtui.model.planning.outage import Outage
from etcdtui.model.problems import hung_voter
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.repair.member_plan import RepairRequest
from tests.search.by_hand import redeploy
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import inject
from tests.sim.files import MANIFESTS
from tests.support.procedures.replacements import watch_quorum

pytestmark = pytest.mark.tier("ci")


def read_first_step(etcdtui):
    etcdtui.wait(300)
    return assess_cluster(diagnose_members(etcdtui.monitor)).next_steps[0]


def assert_restart_is_left_to_user(cluster, etcdtui, name):
    step = read_first_step(etcdtui)
    assert (step.kind, step.host) == (NextStepKind.MANUAL, name)
    assert "take a backup, announce an outage" in step.message
    assert cluster.hosts[name].etcd.id.startswith(step.command.removeprefix("sudo crictl stop "))
    with pytest.raises(NotAllowed) as refusal:
        etcdtui.plan(RepairRequest(step.member_id))
    assert refusal.value.next_step.command == step.command
    return refusal.value.code


def hang_one_of_two(cluster):
    cluster.etcd.quorum.remove_member(0xA3)
    cluster.hosts[NODE_3].power_off()
    cluster.hosts[NODE_2].etcd.ignores_clients = True
    cluster.advance(900)


def test_hung_member_that_is_one_of_two_is_restarted_by_hand(simulate):
    cluster, etcdtui = simulate()
    hang_one_of_two(cluster)
    assert assert_restart_is_left_to_user(cluster, etcdtui, NODE_2) is Refusal.QUORUM_AT_RISK
    etcdtui.complete(etcdtui.plan(BackupRequest()))
    cluster.hosts[NODE_2].end_etcd(137)
    assert assess_cluster(etcdtui.wait(240)).health.quorum.healthy == 2


@pytest.mark.parametrize("size", [3, 5])
def test_restart_during_a_rollout_announces_an_outage_unless_a_second_vote_is_spare(simulate, size):
    cluster, etcdtui = simulate(size=size)
    cluster.hosts[NODE_3].etcd.ignores_clients = True
    etcdtui.wait(150)
    redeploy(cluster, ETCDS)
    etcdtui.wait(30)
    plan = etcdtui.plan(RepairRequest(0xA3))
    is_asked = any(risk.key == Refusal.OUTAGE for risk in plan.decision.accept)
    assert is_asked == isinstance(plan.outage, Outage) == (size == 3)


def test_two_reasons_for_an_outage_need_one_phrase(simulate):
    cluster, etcdtui = simulate()
    host = cluster.hosts[NODE_3]
    host.etcd.ignores_clients = True
    etcdtui.wait(150)
    redeploy(cluster, ETCDS)
    pod = host.pods["etcd"]
    pod.manifest = host.files[MANIFESTS["etcd"]] = replace(pod.manifest, restore=RestorePod.QUORUM)
    etcdtui.wait(30)
    (risk,) = etcdtui.plan(RepairRequest(0xA3)).decision.accept
    assert "restore pod" in risk.sentence and "rollout" in risk.sentence


def test_of_two_hung_members_the_leader_is_restarted_last(simulate):
    cluster, etcdtui = simulate()
    outage = watch_quorum(cluster)
    inject(cluster, "hung", NODE_3)
    cluster.hosts[NODE_1].etcd.ignores_clients = True
    assert_restart_is_left_to_user(cluster, etcdtui, NODE_3)
    cluster.hosts[NODE_3].end_etcd(137)
    step = read_first_step(etcdtui)
    assert (step.kind, step.node) == (NextStepKind.REPAIR, NODE_1)
    etcdtui.complete(etcdtui.plan(RepairRequest(step.member_id)))
    assert not outage


def test_no_restart_is_advised_while_another_member_can_be_repaired_first(simulate):
    cluster, etcdtui = simulate()
    inject(cluster, "stopped", NODE_3)
    cluster.hosts[NODE_2].etcd.ignores_clients = True
    step = read_first_step(etcdtui)
    assert (step.kind, step.node) == (NextStepKind.REPAIR, NODE_3)


def test_without_ssh_the_host_is_to_be_checked_first(simulate):
    cluster, etcdtui = simulate(ssh=False)
    hang_one_of_two(cluster)
    step = read_first_step(etcdtui)
    assert step.node == NODE_2 and "--ssh" in step.command


@pytest.mark.parametrize("pod", RestorePod)
def test_restore_pod_is_never_to_be_restarted(simulate, monkeypatch, pod):
    cluster, etcdtui = simulate()
    hang_one_of_two(cluster)
    monkeypatch.setattr(hung_voter, "find_restore_pods", lambda view: {NODE_2: pod})
    step = read_first_step(etcdtui)
    assert step.message.startswith(f"Do not restart {NODE_2}") and not step.command
