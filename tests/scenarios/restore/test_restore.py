"""A restore of a backup, from its plan to the settled cluster, and the cases in which it stops."""

import pytest

from etcdtui.guidance.refusals import Refusal
from etcdtui.lab.object_store import ETCDS
from etcdtui.openshift.operators import get_redeployment_reason
from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.data import INSTALLATION
from tests.sim.files import MANIFESTS, OLD_DATA_DIRECTORY, STATIC_PODS, Manifest
from tests.sim.jobs import HostLock
from tests.sim.sweeps import SEEDED_RELEASES
from tests.sim.user import User
from tests.support.restore.simulated import (
    ALL_NODES,
    BACKED_UP_KEYS,
    BEFORE_SCRIPT,
    CONFIRMED,
    RESTORED,
    SCRIPT_FAILURES,
    assert_backup_runs_alone,
    assert_nothing_repeated,
    back_up,
    leave_after,
    list_host_changes,
    lose_quorum,
    read_wanted_keys,
    regain_quorum,
    restore_after,
)
from tests.support.tiers import parametrize_by_tier

CI, ALL = pytest.mark.tier("ci"), pytest.mark.tier("all")


def list_asked_steps(user):
    return [question.step for question in user.questions]


@pytest.mark.parametrize(
    "options",
    [
        {},
        pytest.param({"release": "4.19"}, marks=CI),
        *(pytest.param(options, marks=ALL) for options in SEEDED_RELEASES),
    ],
    ids=str,
)
def test_restore_brings_back_the_keys_of_the_backup_on_three_members(simulate, options):
    cluster, etcdtui = simulate(RESTORED, **options)
    finished = etcdtui.prepared.finished
    assert (finished.ending, finished.incomplete) == (Ending.DONE, ""), finished.message
    assert cluster.running_origins == dict.fromkeys(ALL_NODES, "restore 1")
    assert read_wanted_keys(cluster.state) == BACKED_UP_KEYS
    assert cluster.stays_stable() and not cluster.is_guard_off and not cluster.lock_holders
    assert_nothing_repeated(cluster)


def test_restore_keeps_the_old_data_and_moves_only_what_its_steps_declare(simulate):
    cluster, etcdtui = simulate(RESTORED)
    plan = etcdtui.prepared.plan
    declared = {(c.host, "mv", c.path, c.moved_to) for step in plan.steps for c in step.changes or ()}
    moved = set(cluster.list_changes("mv"))
    assert len(moved) == 14 and moved <= declared
    kept = {node.host: plan.decision.get_moved_data_path(node) for node in plan.decision.others}
    kept[NODE_1] = f"{plan.decision.safety_copy}/member"
    assert [cluster.hosts[name].files[kept[name]].state.origin for name in ALL_NODES] == [INSTALLATION] * 3


@CI
def test_restore_advises_to_restart_watchers_if_etcd_cannot_raise_the_revision(simulate):
    _, etcdtui = simulate(RESTORED)
    assert "Restart clients" not in " ".join(etcdtui.prepared.finished.next_steps)
    cluster, etcdtui = simulate()
    cluster.etcd.version = "3.5.1"
    back_up(cluster, etcdtui)
    finished = etcdtui.complete(etcdtui.plan_restore())
    assert "Restart clients" in " ".join(finished.next_steps)
    assert "watchers" not in list_asked_steps(etcdtui.user) and cluster.state.compacted == 0
    assert "too old to raise the revision" in etcdtui.user.messages["raise"]
    assert read_wanted_keys(cluster.state) == BACKED_UP_KEYS


def test_manifests_that_the_script_forgets_are_copied_back(simulate):
    cluster, etcdtui = simulate(BEFORE_SCRIPT)
    cluster.hosts[NODE_1].script_forgets_pods = True
    etcdtui.resume(etcdtui.prepared.plan, leave_after("api"))
    assert "manifests" in list_asked_steps(etcdtui.user)
    assert cluster.list_changes("cp")[1:] == [
        (NODE_1, "cp", etcdtui.prepared.plan.decision.get_old_manifest_path(pod), MANIFESTS[pod])
        for pod in STATIC_PODS[1:]
    ]
    assert_backup_runs_alone(cluster)


# -- refusals


def test_no_host_is_stopped_if_quorum_returns_after_planning(simulate):
    cluster, etcdtui = simulate(lose_quorum)
    plan = etcdtui.plan_restore(host=NODE_1)
    regain_quorum(cluster)
    finished = etcdtui.run(plan)
    assert (finished.ending, finished.code) == (Ending.REFUSED, Refusal.CLUSTER_RUNS)
    assert not etcdtui.user.questions and cluster.changes == []


def test_resume_is_refused_for_as_long_as_quorum_is_back(simulate):
    cluster, etcdtui = simulate(CONFIRMED)
    regain_quorum(cluster)
    finished = etcdtui.resume(etcdtui.prepared.plan)
    assert "has returned" in finished.message and list_host_changes(cluster) == []
    assert finished.code is Refusal.CLUSTER_RUNS
    cluster.hosts[NODE_2].is_partitioned = True
    etcdtui.wait(60)
    etcdtui.resume(etcdtui.prepared.plan, leave_after("restore"))  # the refusal skipped no step
    assert_backup_runs_alone(cluster)


def test_restore_is_refused_while_another_user_holds_the_lock(simulate):
    cluster, etcdtui = simulate(lose_quorum)
    plan = etcdtui.plan_restore(host=NODE_1)
    cluster.hosts[NODE_2].lock = HostLock("restore-of-ann", int(cluster.now), int(cluster.now))
    finished = etcdtui.run(plan)
    assert finished.ending is Ending.REFUSED and "ann@desk" in finished.message
    assert cluster.changes == [] and cluster.lock_holders == {NODE_2: "restore-of-ann"}


def put_manifest_back(cluster):
    cluster.hosts[NODE_2].files[MANIFESTS["etcd"]] = Manifest(7)


def power_on(cluster):
    cluster.hosts[NODE_3].power_on()


def power_on_without_ssh(cluster):
    power_on(cluster)
    cluster.hosts[NODE_3].ssh_fault = "silent"
    cluster.advance(60)


@pytest.mark.parametrize(
    ("meddle", "reason"),
    [
        (put_manifest_back, "someone put it back"),
        (power_on, "masternode3 responds over SSH again"),
        (power_on_without_ssh, "etcd on masternode3 accepts connections, so it is not off"),
    ],
)
def test_script_does_not_run_if_another_host_may_run_etcd_again(simulate, meddle, reason):
    cluster, etcdtui = simulate(BEFORE_SCRIPT)
    meddle(cluster)
    finished = etcdtui.resume(etcdtui.prepared.plan)
    assert finished.ending is Ending.STOPPED and reason in finished.message
    assert not cluster.list_changes("cluster-restore.sh")


def test_nothing_is_stopped_unless_the_phrase_is_typed_exactly(simulate):
    cluster, etcdtui = simulate(restore_after(lose_quorum, until=f"off {NODE_3}"))
    plan = etcdtui.prepared.plan
    phrase = plan.decision.phrase
    wrong = [UserAnswer(UserChoice.PROCEED, text, "begin") for text in ("prod", phrase[:-6], phrase.upper())]
    finished = etcdtui.resume(plan, User().answers("begin", *wrong, UserChoice.STOP))
    assert set(cluster.running_origins) == {NODE_1, NODE_2}
    assert finished.ending is Ending.CANCELLED and not cluster.list_changes("cluster-restore.sh")
    assert [f"not “{phrase}”" in q.message for q in etcdtui.user.questions] == [False, True, True, True]
    assert not etcdtui.journal.read_run(plan.id).is_resumable


# -- a script that fails after it has started the restored etcd


def fail_late(simulate, user):
    cluster, etcdtui = simulate(BEFORE_SCRIPT)
    cluster.script_failures.update(SCRIPT_FAILURES["started etcd"])
    return cluster, etcdtui, etcdtui.resume(etcdtui.prepared.plan, user)


def get_failure(user):
    (failure,) = [question for question in user.questions if question.state is StepState.FAILED]
    return failure


def test_continuing_after_a_late_failure_does_not_run_the_script_again(simulate):
    user = leave_after("api").answers("restore", UserChoice.PROCEED)
    cluster, _, _ = fail_late(simulate, user)
    assert get_failure(user).choices == (UserChoice.PROCEED, UserChoice.STOP)
    assert "it started the restored etcd" in get_failure(user).message
    assert_backup_runs_alone(cluster)
    assert_nothing_repeated(cluster)


@parametrize_by_tier("has_old_retry", [False, True], quick=[0])
def test_run_stopped_after_a_late_failure_resumes_without_the_script(simulate, has_old_retry):
    """Older versions offered a retry after a late failure, which would move the restored data away."""
    cluster, etcdtui, finished = fail_late(simulate, User().answers("restore", UserChoice.STOP))
    assert finished.ending is Ending.FAILED and ":undo" in finished.message
    plan, user = etcdtui.prepared.plan, leave_after("api")
    if has_old_retry:
        record, _ = etcdtui.journal.open_run(plan, cluster.now)
        record.write(cluster.now, "attempt", "restore", number=2)
        record.close()
    else:
        user.answers("restore", UserChoice.PROCEED)
    etcdtui.resume(plan, user)
    assert has_old_retry or get_failure(user).choices == (UserChoice.PROCEED, UserChoice.STOP)
    assert cluster.hosts[NODE_1].files[f"{OLD_DATA_DIRECTORY}/member"].state.origin == INSTALLATION
    assert_backup_runs_alone(cluster)
    assert_nothing_repeated(cluster)


# -- rollouts


@pytest.mark.tier("ci")
def test_resumed_rollout_is_not_requested_again_and_ends_when_every_node_has_it(simulate):
    cluster, etcdtui = simulate(restore_after(back_up, until="guard off"))
    plan, revision = etcdtui.prepared.plan, cluster.operators.rollout.latest
    cluster.changes.clear()
    etcdtui.resume(plan, User().when(lambda _: cluster.list_changes("API", "patch"), etcdtui.kill))
    etcdtui.resume(plan, leave_after("redeploy etcd"))
    rollout = cluster.operators.rollout
    assert rollout.latest > revision and rollout.current == dict.fromkeys(ALL_NODES, rollout.latest)
    assert len(cluster.list_changes("API", "patch")) == 1
    reason = get_redeployment_reason(cluster.store.find(ETCDS, "cluster"))
    assert reason == f"recovery-{plan.decision.stamp}-from-{revision}"
