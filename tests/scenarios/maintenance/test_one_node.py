"""Transfers of leadership, and taking a member down for maintenance."""

import pytest

from etcdtui.guidance.refusals import Refusal
from etcdtui.procedures.maintenance.one_node import MaintenanceRequest
from etcdtui.procedures.member.leadership import LeadershipRequest
from etcdtui.procedures.states import Ending, StepState
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import inject
from tests.sim.sweeps import complete_with_kills
from tests.sim.user import User
from tests.support.tiers import parametrize_by_tier


@pytest.mark.parametrize("ssh", [True, False])
def test_leadership_moves_to_the_selected_follower(simulate, ssh):
    cluster, etcdtui = simulate(ssh=ssh)
    assert f"{NODE_3} leads now." in etcdtui.complete(etcdtui.plan(LeadershipRequest(0xA3))).message
    assert (cluster.etcd.quorum.leader_id, cluster.changes) == (
        0xA3,
        [(NODE_1, "etcdctl", "move-leader", "a3")],
    )


def test_transfer_killed_at_every_step_moves_leadership_once(simulate):
    cluster, etcdtui = simulate()
    assert complete_with_kills(etcdtui, etcdtui.plan(LeadershipRequest(0xA3)), User) == {"move"}
    assert (cluster.etcd.quorum.leader_id, len(cluster.changes)) == (0xA3, 1)


@pytest.mark.parametrize(("leader", "ending"), [(0xA2, Ending.REFUSED), (0xA3, Ending.DONE)])
def test_transfer_does_not_run_if_the_leader_changed_after_planning(simulate, leader, ending):
    cluster, etcdtui = simulate()
    plan = etcdtui.plan(LeadershipRequest(0xA3))
    cluster.etcd.quorum.leader_id = leader
    finished = etcdtui.run(plan)
    assert (finished.ending, cluster.changes) == (ending, [])
    assert ending is Ending.DONE or f"{NODE_2} leads now, not {NODE_1}" in finished.message


@parametrize_by_tier(("name", "commands"), [(NODE_1, ["move-leader"]), (NODE_2, [])], quick=[0])
def test_maintenance_moves_leadership_away_and_ends_when_the_member_is_back(simulate, name, commands):
    cluster, etcdtui = simulate()
    etcdtui.take_backup()
    cluster.changes.clear()
    host, member_id, leaders = cluster.hosts[name], cluster.get_member_id(name), []

    def power_off():
        leaders.append(cluster.etcd.quorum.leader_id)
        host.power_off()

    user = User().at("down", StepState.WAITING, power_off).at("back", StepState.WAITING, host.power_on)
    finished = etcdtui.complete(etcdtui.plan(MaintenanceRequest(member_id)), user)
    assert member_id not in leaders and [change[2] for change in cluster.changes] == commands
    assert f"{name} is back after" in finished.message
    assert (cluster.voting_hosts, cluster.lock_holders) == ([NODE_1, NODE_2, NODE_3], {})


def test_maintenance_of_a_follower_is_refused_while_another_member_is_down(simulate):
    cluster, etcdtui = simulate()
    inject(cluster, "stopped", NODE_3, settle_seconds=10)
    finished = etcdtui.run(etcdtui.plan(MaintenanceRequest(0xA2)))
    assert (finished.ending, finished.code, cluster.changes) == (Ending.REFUSED, Refusal.QUORUM_AT_RISK, [])
    assert "quorum would be lost: 1 of 3" in finished.message
