"""A restore waits for all pods at once, and does not wait again for each host that is off."""

from dataclasses import replace
from functools import partial

import pytest

from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.procedures.engine.procedure import Goal, HostJob
from etcdtui.procedures.states import StepState
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.connections import CONNECT_TIMEOUT
from tests.sim.faults import inject
from tests.sim.hosts import STOP_SECONDS
from tests.sim.user import User
from tests.support.restore.endings import (
    MAX_SECONDS_AFTER_ROLLOUT,
    REAL_GOAL_POLLS,
    RESTORES,
    measure_end_of_restore,
)
from tests.support.restore.etcd_only_release import rebuild_as_released
from tests.support.restore.simulated import (
    LATER_KEYS,
    back_up,
    leave_after,
    plan_undo,
    read_wanted_keys,
)

CI = pytest.mark.tier("ci")


def lose_two_hosts(cluster, etcdtui):
    back_up(cluster, etcdtui)
    inject(cluster, "off", NODE_2, NODE_3)
    etcdtui.wait(60)


def measure_until(step, cluster, etcdtui):
    times = []
    user = leave_after(step).at("begin", StepState.DONE, lambda: times.append(cluster.now))
    etcdtui.run(etcdtui.plan_restore(host=NODE_1), user)
    return cluster.now - times[0]


def test_five_hosts_stop_in_little_more_than_the_time_of_their_slowest_pod(simulate):
    cluster, etcdtui = simulate(back_up, size=5)
    assert 1 < measure_until("restore", cluster, etcdtui) / STOP_SECONDS["kube-apiserver"] < 1.5


@CI
def test_steps_do_not_wait_for_a_new_timeout_of_the_hosts_that_are_off(simulate):
    cluster, etcdtui = simulate(lose_two_hosts)
    assert measure_until("label", cluster, etcdtui) < 2 * CONNECT_TIMEOUT


@CI
@pytest.mark.parametrize(("step", "blocked_step"), [("label", "safe"), ("raise", "restore")])
def test_host_that_is_switched_on_during_the_outage_blocks_the_next_change(simulate, step, blocked_step):
    cluster, etcdtui = simulate(lose_two_hosts)
    user = User().at(step, StepState.DONE, cluster.hosts[NODE_3].power_on)
    assert etcdtui.run(etcdtui.plan_restore(host=NODE_1), user).code is Refusal.CLUSTER_RUNS
    assert user.questions[-1].step == blocked_step


@CI
def test_result_and_report_state_the_outage(simulate):
    _, etcdtui = simulate(lose_two_hosts)
    sentence = "The API was back within 4 minutes of the start of this run."  # a limit is rounded up
    assert sentence in etcdtui.complete(etcdtui.plan_restore()).message and sentence in etcdtui.user.output


@CI
def test_second_attempt_starts_the_pods_that_the_first_one_stopped(simulate):
    cluster, etcdtui = simulate(lose_two_hosts)
    cluster.hosts[NODE_1].script_forgets_pods = True
    plan = etcdtui.plan_restore()
    etcdtui.run(plan, leave_after("safe"))
    etcdtui.operations.abandon(etcdtui.operations.get_interruption(plan.id), "a good reason")
    etcdtui.wait(60)
    assert "The API was back" not in etcdtui.complete(etcdtui.plan_restore()).message and cluster.api.is_up


@CI
@pytest.mark.parametrize(("release", "plan_restore"), RESTORES.values(), ids=RESTORES)
def test_restore_ends_soon_after_the_last_rollout(simulate, release, plan_restore):
    cluster, etcdtui = simulate(release=release, intervals=REAL_GOAL_POLLS)
    assert measure_end_of_restore(cluster, etcdtui, plan_restore) <= MAX_SECONDS_AFTER_ROLLOUT


@CI
def test_undo_does_not_wait_for_the_api_that_the_restore_has_stopped(simulate):
    cluster, etcdtui = simulate(back_up, release="4.19")
    plan = etcdtui.plan_restore(host=NODE_1)
    etcdtui.run(plan, leave_after("raise"))
    undo, started = plan_undo(etcdtui, plan), cluster.now
    etcdtui.run(undo, leave_after("no rollout"))
    assert cluster.now - started < 10


def order_as_released(plan):
    """Up to 0.5.0, each pod was waited for, and a host's data was moved before the next host stopped."""
    plan = rebuild_as_released(plan)
    decision, steps = plan.decision, {step.key: step for step in plan.steps}
    stopping = []
    for node in decision.stopped_nodes:
        for pod in decision.list_stopped_pods(node):
            step = replace(steps.pop(f"stop {pod} {node.host}"), goal=Goal(partial(wait_for_pod, pod)))
            if node.disabled:
                script = (*node.layout.sudo, "/usr/local/bin/disable-etcd.sh")
                step = replace(step, action=HostJob(script, directory=node.layout.jobs))
            stopping.append(step)
        stopping.append(steps.pop("resources" if node is decision.recovery else f"aside {node.host}"))
    kept = [step for step in steps.values() if step.key not in ("start kubelets", "stopped", "label")]
    index = kept.index(steps["begin"]) + 1
    return replace(plan, steps=(*kept[:index], *stopping, *kept[index:]))


def wait_for_pod(pod, context):
    context.runtime.sleep(STOP_SECONDS[pod] + 15)
    return CheckResult(True, "")


@CI
@pytest.mark.parametrize("release", ["4.16", "4.19"])
@pytest.mark.parametrize("step", [f"aside {NODE_2}", pytest.param("safe", marks=pytest.mark.tier("all"))])
def test_restore_that_stopped_one_host_at_a_time_is_undone(simulate, release, step):
    cluster, etcdtui = simulate(back_up, release=release)
    plan = order_as_released(etcdtui.plan_restore(host=NODE_1))
    etcdtui.run(plan, leave_after(step))
    etcdtui.complete(plan_undo(etcdtui, plan))
    assert read_wanted_keys(cluster.state) == LATER_KEYS
