"""The kubelet waits for the API before it starts the restore pod."""

import pytest

from etcdtui.procedures.states import StepState, UserChoice
from tests.sim.cluster import NODE_1
from tests.sim.program import Etcdtui
from tests.support.restore.simulated import leave_after, lose_quorum

CI = pytest.mark.tier("ci")


@pytest.mark.parametrize(
    "make_plan", [pytest.param(Etcdtui.plan_restore, marks=CI), Etcdtui.plan_quorum_restore]
)
def test_waiting_kubelet_is_restarted_for_each_new_pod(simulate, make_plan):
    cluster, etcdtui = simulate(lose_quorum, release="4.19")
    host = cluster.hosts[NODE_1]
    host.kubelet_waits_until = cluster.now + 3600
    user = leave_after("api").at(
        "etcd", StepState.DONE, lambda: setattr(host, "kubelet_waits_until", cluster.now + 3600)
    )
    etcdtui.run(make_plan(etcdtui, host=NODE_1), user)
    assert user.questions[-1].step == "begin" and cluster.voting_hosts == [NODE_1]
    assert len(cluster.list_changes("systemctl")) == (1 if make_plan is Etcdtui.plan_restore else 2)


@CI
def test_restore_pod_that_keeps_exiting_is_not_blamed_on_the_kubelet(simulate):
    cluster, etcdtui = simulate(lose_quorum)
    cluster.hosts[NODE_1].start_script_error = "etcdutl: command not found"
    etcdtui.run(etcdtui.plan_restore(host=NODE_1))
    question = etcdtui.user.questions[-1]
    assert question.step == "etcd" and UserChoice.WAIT in question.choices
    assert "has not started" not in question.message
