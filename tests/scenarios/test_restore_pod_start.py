"""The kubelet waits for the API before it starts the restore pod."""

import pytest

from etcdtui.procedures.restore.steps.pod_start import RESTART_KUBELET_COMMAND
from etcdtui.procedures.states import UserChoice
from tests.sim.cluster import NODE_1
from tests.sim.program import Etcdtui
from tests.support.restore.simulated import leave_after, lose_quorum

CI = pytest.mark.tier("ci")


@pytest.mark.parametrize(
    "make_plan", [pytest.param(Etcdtui.plan_restore, marks=CI), Etcdtui.plan_quorum_restore]
)
def test_wait_for_etcd_names_the_kubelet_and_its_restart_ends_the_wait(simulate, make_plan):
    cluster, etcdtui = simulate(lose_quorum, release="4.19")
    host = cluster.hosts[NODE_1]
    host.kubelet_waits_until = cluster.now + 3600
    user = leave_after("etcd").answers("etcd", UserChoice.WAIT)
    user.when(lambda event: user.questions and user.questions[-1].step == "etcd", host.start_kubelet)
    etcdtui.run(make_plan(etcdtui, host=NODE_1), user)
    assert RESTART_KUBELET_COMMAND in user.questions[-1].message and cluster.voting_hosts == [NODE_1]


@CI
def test_restore_pod_that_keeps_exiting_is_not_blamed_on_the_kubelet(simulate):
    cluster, etcdtui = simulate(lose_quorum)
    cluster.hosts[NODE_1].start_script_error = "etcdutl: command not found"
    etcdtui.run(etcdtui.plan_restore(host=NODE_1))
    question = etcdtui.user.questions[-1]
    assert question.step == "etcd" and UserChoice.WAIT in question.choices
    assert "kubelet" not in question.message
