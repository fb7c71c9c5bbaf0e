"""A restored operator uses revision numbers again, and must not take the restore pod for its new pod."""

import pytest

from etcdtui.model.cluster.restore_pod import RestorePod
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.files import MANIFESTS, RESTORE_PODS, Manifest
from tests.sim.user import User
from tests.support.restore.simulated import (
    ALL_NODES,
    RESTORED,
    assert_old_files_are_in_place,
    back_up,
    leave_after,
    lose_quorum,
    plan_undo,
    restore_after,
)

CI, ALL = pytest.mark.tier("ci"), pytest.mark.tier("all")


def count_rounds_without_quorum(cluster, finish_run):
    """Count them from the moment at which three members of a newly restored cluster vote."""
    origins = {host.data.state.origin for host in cluster.hosts.values()}
    rounds = []

    def observe():
        state = cluster.last_agreed_state
        if state.origin not in origins and len(state.voters) == 3:
            rounds.append(cluster.etcd.quorum is None)

    cluster.observers.append(observe)
    assert finish_run().ending is Ending.DONE and cluster.voting_hosts == ALL_NODES and rounds
    return sum(rounds)


def plan_second_restore(etcdtui, restore):
    return etcdtui.plan_restore(backup=restore.decision.backup.stamp, host=NODE_1)


@pytest.mark.parametrize(
    ("make_plan", "release"),
    [
        pytest.param(plan_undo, "4.19", marks=CI),
        pytest.param(plan_undo, "4.16", marks=ALL),
        pytest.param(plan_second_restore, "4.16", marks=CI),
        *(pytest.param(plan_second_restore, release, marks=ALL) for release in ("4.10", "4.19")),
    ],
)
def test_rollout_after_an_earlier_restore_never_has_two_members_down(simulate, make_plan, release):
    cluster, etcdtui = simulate(RESTORED, release=release)
    plan = make_plan(etcdtui, etcdtui.prepared.plan)
    assert count_rounds_without_quorum(cluster, lambda: etcdtui.run(plan)) == 0


@ALL
@pytest.mark.parametrize("release", ["4.16", "4.19"])
@pytest.mark.parametrize("revision", range(9, 12))
def test_survivor_with_data_older_than_its_pod_never_has_two_members_down(simulate, release, revision):
    cluster, etcdtui = simulate(release=release)
    for name in (NODE_2, NODE_3):
        cluster.hosts[name].is_partitioned = True
    cluster.hosts[NODE_1].install("etcd", revision)
    etcdtui.wait(120)
    plan, user = etcdtui.plan_quorum_restore(host=NODE_1), User()
    for name in (NODE_2, NODE_3):
        user.at(
            "restore", StepState.DONE, lambda name=name: setattr(cluster.hosts[name], "is_partitioned", False)
        )
    assert count_rounds_without_quorum(cluster, lambda: etcdtui.run(plan, user)) == 0


@CI
def test_undo_before_the_script_returns_the_pod_with_its_own_label(simulate):
    cluster, etcdtui = simulate(restore_after(back_up, until="label"))
    etcdtui.complete(plan_undo(etcdtui, etcdtui.prepared.plan))
    assert_old_files_are_in_place(cluster)
    assert cluster.hosts[NODE_1].files[MANIFESTS["etcd"]] == Manifest(7) and cluster.stays_stable()


@CI
def test_label_that_cannot_be_written_cannot_be_skipped(simulate):
    cluster, etcdtui = simulate(lose_quorum)
    cluster.command_failures["etcdtui-set-pod-label"] = "Read-only file system"
    user = User().answers("label", UserChoice.STOP)
    etcdtui.run(etcdtui.plan_restore(host=NODE_1), user)
    assert UserChoice.SKIP not in user.questions[-1].choices
    assert not cluster.list_changes("cluster-restore.sh")


@ALL
def test_host_without_a_restore_pod_of_its_own_restores_with_the_one_in_the_backup(simulate):
    cluster, etcdtui = simulate(lose_quorum, release="4.5")
    cluster.hosts[NODE_1].files.remove(RESTORE_PODS[RestorePod.BACKUP])
    etcdtui.run(etcdtui.plan_restore(host=NODE_1), leave_after("etcd"))
    assert cluster.running_origins == {NODE_1: "restore 1"}
