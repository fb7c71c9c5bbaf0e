"""Members that join after a quorum restore get its raised revision only through a raft snapshot."""

from dataclasses import replace

import pytest

from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.invariants.checks import Invariant
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.states import Ending, StepState
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import inject
from tests.sim.files import MANIFESTS
from tests.sim.fixtures import SHORT_DELAYS
from tests.sim.user import User
from tests.support.restore.simulated import ALL_NODES

CI = pytest.mark.tier("ci")


def keep_only_first_member(cluster, etcdtui):
    cluster.put("/wanted/key")
    inject(cluster, "db", NODE_2, NODE_3)
    etcdtui.wait(60)


def remove_raft_snapshot(cluster):
    data = cluster.hosts[NODE_1].data
    data.state = replace(data.state, has_raft_snapshot=False)


def let_members_diverge(cluster, etcdtui):
    """Lose the snapshot after the plan has looked for it. Return the plan and its end."""
    plan = etcdtui.plan_quorum_restore()
    user = User().at("restore", StepState.DONE, lambda: remove_raft_snapshot(cluster))
    return plan, etcdtui.run(plan, user)


def assert_all_members_agree(cluster):
    assert cluster.voting_hosts == ALL_NODES and "/wanted/key" in cluster.state.keys
    assert len({cluster.read_status(host).revision for host in cluster.hosts.values()}) == 1


def test_survivor_without_a_raft_snapshot_is_restored_as_a_snapshot(simulate):
    cluster, etcdtui = simulate(keep_only_first_member, release="4.19", delays=SHORT_DELAYS)
    remove_raft_snapshot(cluster)
    etcdtui.complete(etcdtui.plan_quorum_restore())
    assert_all_members_agree(cluster)
    assert not cluster.list_changes("quorum-restore.sh")


@CI
def test_restore_stops_when_a_member_joins_below_the_raised_revision(simulate):
    cluster, etcdtui = simulate(keep_only_first_member, release="4.19")
    _, finished = let_members_diverge(cluster, etcdtui)
    assert finished.ending is not Ending.DONE and f"Only {NODE_1} has the restored data" in finished.message
    assert len(cluster.voting_hosts) < 3  # it did not wait for the last member


@CI
def test_diverged_majority_is_blamed_and_a_second_restore_keeps_the_recovery_hosts_data(simulate):
    cluster, etcdtui = simulate(keep_only_first_member, release="4.19", delays=SHORT_DELAYS)
    plan, _ = let_members_diverge(cluster, etcdtui)
    etcdtui.operations.abandon(etcdtui.operations.get_interruption(plan.id), "the members differ")
    cluster.advance_until(lambda: cluster.stays_stable(60))
    for _ in range(3):
        etcdtui.wait(5)
    assessment = assess_cluster(diagnose_members(etcdtui.monitor))
    blamed_ids = assessment.health.find_violation(Invariant.SAME_REVISION).member_ids
    assert blamed_ids == {cluster.get_member_id(NODE_2), cluster.get_member_id(NODE_3)}
    assert not {step.kind for step in assessment.next_steps} & {"replace", "exchange"}
    for name in (NODE_2, NODE_3):
        cluster.hosts[name].files.move(MANIFESTS["etcd"], "/root/etcd-pod.yaml")
    etcdtui.wait(120)
    etcdtui.complete(etcdtui.plan_quorum_restore())
    assert_all_members_agree(cluster)


@CI
def test_wait_of_a_replacement_asks_at_once_when_an_alarm_is_raised(simulate):
    cluster, etcdtui = simulate(release="4.19")
    inject(cluster, "wal", NODE_3)
    raised_at = []

    def raise_alarm():
        cluster.raise_alarm("NOSPACE")
        raised_at.append(cluster.now)

    plan = etcdtui.plan(ReplaceRequest(0xA3))
    wait = next(step for step in plan.steps if step.goal and step.goal.timeout >= 900)
    finished = etcdtui.run(plan, User(takes_backup=False).at(wait.key, StepState.VERIFYING, raise_alarm))
    assert finished.ending is not Ending.DONE and "NOSPACE" in finished.message
    assert cluster.now - raised_at[0] < 120
