"""How long a restore goes on after the last rollout, for its test and for the benchmark."""

from dataclasses import replace

from etcdtui.openshift.json_values import parse_timestamp
from etcdtui.procedures.engine.session import Intervals
from etcdtui.procedures.states import StepState
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import inject
from tests.sim.program import INTERVALS
from tests.sim.user import User
from tests.support.restore.simulated import back_up

MAX_SECONDS_AFTER_ROLLOUT = 30
REAL_GOAL_POLLS = replace(INTERVALS, goal_poll_interval=Intervals().goal_poll_interval)


def plan_backup_restore(cluster, etcdtui):
    back_up(cluster, etcdtui)
    return etcdtui.plan_restore(host=NODE_1), User()


def plan_restore_with_returning_hosts(cluster, etcdtui):
    def switch_on():
        for name in (NODE_2, NODE_3):
            cluster.hosts[name].power_on()

    inject(cluster, "off", NODE_2, NODE_3)
    etcdtui.wait(60)
    return etcdtui.plan_quorum_restore(), User().at("restore", StepState.DONE, switch_on)


RESTORES = {
    "backup": ("4.19", plan_backup_restore),
    "backup-before-4.18": ("4.16", plan_backup_restore),
    "returning-hosts": ("4.19", plan_restore_with_returning_hosts),
}


def measure_end_of_restore(cluster, etcdtui, plan_restore):
    """Return the seconds from the end of any operator's last rollout, including the final backup."""
    etcdtui.complete(*plan_restore(cluster, etcdtui))
    rollout_ends = [
        parse_timestamp(condition["lastTransitionTime"])
        for operator in cluster.operators.describe_cluster_operators()
        for condition in operator["status"]["conditions"]
        if condition["type"] == "Progressing"
    ]
    seconds = cluster.now - max(rollout_ends)
    assert not cluster.operators.list_progressing() and cluster.stays_stable()
    return seconds
