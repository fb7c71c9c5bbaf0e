"""Restores, undos and repairs on hosts whose kubelets have not reached the API since they started."""

import pytest

from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.procedures.engine.finished_runs import read_finished_runs
from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.procedures.reports.history.run_entries import list_run_entries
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


@CI
def test_survivor_is_told_apart_from_the_damaged_members(simulate):
    _, etcdtui = simulate(cut_power, release="4.19")
    assessment = assess_cluster(etcdtui.operations.survey_for_restore().view)
    waiting = [row for row in assessment.health.members if assessment.is_awaiting_quorum(row)]
    assert [row.member.name for row in waiting] == [NODE_1]
    assert assessment.describe_state(waiting[0]) == "waiting"


@pytest.mark.parametrize(
    ("release", "make_plan"),
    [
        ("4.19", Etcdtui.plan_quorum_restore),
        pytest.param("4.16", Etcdtui.plan_restore, marks=CI),
        pytest.param("4.19", Etcdtui.plan_restore, marks=ALL),
        pytest.param("4.16", Etcdtui.plan_quorum_restore, marks=ALL),
    ],
)
def test_restore_reaches_the_api_with_one_kubelet_restart(simulate, release, make_plan):
    cluster, etcdtui = simulate(cut_power, release=release)
    etcdtui.run(make_plan(etcdtui, host=NODE_1), leave_after(step_keys.API_STARTED))
    assert etcdtui.user.questions[-1].step == step_keys.CONFIRMATION
    assert cluster.api.is_up and cluster.voting_hosts == [NODE_1]
    assert len(cluster.list_changes("systemctl")) == 1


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
    assert [change[1] for change in cluster.changes if change[0] == NODE_2 and "kill" not in change][-4:] == [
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


@CI
def test_result_and_record_of_a_quorum_restore_keep_the_discarded_entries_the_cause_and_the_outage(simulate):
    cluster, etcdtui = simulate(cut_power, release="4.19")
    cluster.hosts[NODE_1].discarded_entry_count = 2
    assert "etcd discarded 2 entries" in etcdtui.complete(etcdtui.plan_quorum_restore()).message
    (entry,) = list_run_entries((), read_finished_runs(etcdtui.monitor), cluster.now)
    outage, cause = (detail.text for detail in entry.details)
    assert "quorum was lost" in cause and "The API was back within" in outage


@CI
def test_unknown_host_keys_are_one_first_step_that_promises_nothing_about_the_data(simulate):
    cluster, etcdtui = simulate(cut_power, release="4.19")
    cluster.hosts[NODE_2].ssh_fault = cluster.hosts[NODE_3].ssh_fault = "unknown key"
    first, *others = assess_cluster(etcdtui.wait(60)).next_steps
    assert f"host keys of {NODE_2} and {NODE_3}" in first.message
    assert not [step for step in others if "no data loss" in step.message]
