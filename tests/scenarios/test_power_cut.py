"""Restores, undos and repairs on hosts whose kubelets have not reached the API since they started."""

import pytest

from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.undo.undo_plan import UndoRequest
from etcdtui.procedures.states import Ending, StepState
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.files import MANIFESTS
from tests.sim.program import Etcdtui
from tests.support.restore.simulated import leave_after

CI = pytest.mark.tier("ci")
ALL = pytest.mark.tier("all")


def cut_power(cluster, etcdtui):
    etcdtui.take_backup()
    for host in cluster.hosts.values():
        host.power_off()
        host.power_on()
    for name in (NODE_2, NODE_3):
        cluster.hosts[name].data.damage = "panic: invalid database"
    etcdtui.wait(120)


@pytest.mark.parametrize(
    ("release", "make_plan", "restart_count"),
    [
        ("4.19", Etcdtui.plan_quorum_restore, 2),
        pytest.param("4.16", Etcdtui.plan_restore, 1, marks=CI),
        pytest.param("4.19", Etcdtui.plan_restore, 1, marks=ALL),
        pytest.param("4.16", Etcdtui.plan_quorum_restore, 1, marks=ALL),
    ],
)
def test_restore_reaches_the_api_with_one_kubelet_restart_for_each_pod(
    simulate, release, make_plan, restart_count
):
    cluster, etcdtui = simulate(cut_power, release=release)
    etcdtui.run(make_plan(etcdtui, host=NODE_1), leave_after(step_keys.API_STARTED))
    assert etcdtui.user.questions[-1].step == step_keys.CONFIRMATION
    assert cluster.api.is_up and cluster.voting_hosts == [NODE_1]
    assert len(cluster.list_changes("systemctl")) == restart_count


@CI
@pytest.mark.parametrize("last_step", [step_keys.SAFETY_COPY, step_keys.START_RESTORE_POD])
def test_stopped_restore_is_undone(simulate, last_step):
    cluster, etcdtui = simulate(cut_power, release="4.19")
    host = cluster.hosts[NODE_1]
    old_state = host.data.state
    etcdtui.run(plan := etcdtui.plan_restore(host=NODE_1), leave_after(last_step))
    assert etcdtui.run(etcdtui.plan(UndoRequest(plan.id, abandon=True))).ending is Ending.DONE
    assert host.is_etcd_running and host.data.state.count_missing_writes(old_state) == 0


@CI
def test_kubelet_that_is_starting_the_pod_is_not_restarted(simulate):
    cluster, etcdtui = simulate(cut_power, release="4.19")
    user = leave_after(step_keys.ETCD_STARTED).at(
        step_keys.SCRIPT, StepState.DONE, cluster.hosts[NODE_1].start_kubelet
    )
    etcdtui.run(etcdtui.plan_restore(host=NODE_1), user)
    assert cluster.voting_hosts == [NODE_1] and not cluster.list_changes("systemctl")


@CI
def test_stopped_kubelets_are_started_once_their_manifests_are_gone(simulate):
    cluster, etcdtui = simulate(cut_power, release="4.19")
    cluster.hosts[NODE_1].kubelet = cluster.hosts[NODE_2].kubelet = "inactive"
    etcdtui.wait(30)
    etcdtui.run(etcdtui.plan_quorum_restore(), leave_after(step_keys.API_STARTED))
    assert cluster.api.is_up and {host.kubelet for host in cluster.hosts.values()} == {"active"}
    assert [change[1] for change in cluster.changes if change[0] == NODE_2][-4:] == [
        "mv",
        "systemctl",
        "crictl",
        "mv",
    ]


@CI
def test_manifest_of_another_revision_is_started_without_quorum(simulate):
    cluster, etcdtui = simulate(cut_power, release="4.19")
    host = cluster.hosts[NODE_2]
    host.install("etcd", host.pods["etcd"].manifest.revision + 1)
    del host.files[MANIFESTS["etcd"]]
    host.end_etcd(0)
    host.data.damage, host.etcd.last_line, host.etcd.exit_code, host.previous_etcd = "", "", 0, None
    etcdtui.wait(30)
    assert etcdtui.run(etcdtui.plan(RepairRequest(0xA2))).ending is Ending.DONE
    assert cluster.voting_hosts == [NODE_1, NODE_2]
