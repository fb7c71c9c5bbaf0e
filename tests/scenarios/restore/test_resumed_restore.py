"""A restore that goes on after an interruption does and announces only what remains."""

import pytest

from etcdtui.model.cluster.lock import LOCK_STALE_SECONDS
from etcdtui.procedures.engine.history import build_history
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.states import StepState
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import inject
from tests.sim.fixtures import SHORT_DELAYS
from tests.sim.user import User
from tests.support.restore.simulated import back_up, leave_after

pytestmark = pytest.mark.tier("ci")
OPTIONS = {"release": "4.19", "delays": SHORT_DELAYS}


def summarize(etcdtui, run_id):
    return dict(etcdtui.operations.resume(etcdtui.operations.get_interruption(run_id)).summary_with_outage)


def lose_restore_before_the_kubelet_restart(cluster, etcdtui):
    back_up(cluster, etcdtui)
    plan = etcdtui.plan_restore(host=NODE_1)
    etcdtui.run(plan, User().kill_at(step_keys.START_RESTORE_POD, StepState.RUNNING))
    cluster.advance(LOCK_STALE_SECONDS + 10)
    return plan


def test_takeover_leaves_the_kubelet_alone_and_states_only_what_was_recorded(simulate):
    cluster, _ = simulate(lose_restore_before_the_kubelet_restart, **OPTIONS)
    _, colleague = simulate.start_on(cluster)
    colleague.wait(15)
    operations = colleague.operations
    run = operations.take_over(operations.find_foreign_run(), "prod")
    assert "interrupted 5 minutes ago" in run.message and "Took the run over from" in run.message
    assert ", taken over " in run.details[1] and summarize(colleague, run.id)["Outage"] == "none expected"
    finished = colleague.complete(operations.resume(run))
    assert not cluster.list_changes("kubelet.service")
    history = build_history(colleague.journal.read_run(run.id).entries)
    assert history.get_step(step_keys.START_RESTORE_POD).facts == {"not_repeated": True}
    report = colleague.user.output
    assert "- accepted: " in report and "by typing “prod " not in report
    assert "The API was back" not in report + finished.message


def test_report_of_a_resumed_run_has_the_typed_phrase_and_what_was_kept(simulate):
    _, etcdtui = simulate(lose_restore_before_the_kubelet_restart, **OPTIONS)
    etcdtui.resume(etcdtui.prepared)
    decision, report = etcdtui.prepared.decision, etcdtui.user.output
    assert f"accepted by typing “{decision.phrase}”" in report and "The API was back" not in report
    kept = report.partition("## What is kept")[2]
    old_data = map(decision.get_moved_data_path, decision.others)
    assert all(path in kept for path in (decision.fresh_backup_directory, decision.safety_copy, *old_data))


@pytest.mark.parametrize(("delay", "restarts"), [(0, True), (200, False)])
def test_kubelet_is_restarted_unless_the_pod_starts_during_the_last_checks(simulate, delay, restarts):
    cluster, etcdtui = simulate(back_up, **OPTIONS)
    host = cluster.hosts[NODE_1]
    host.kubelet_waits_until = cluster.now + 3600

    def delay_checks():
        host.kubelet_waits_until = cluster.now + 180
        etcdtui.runtime.sleep(delay)

    user = leave_after("etcd").at(step_keys.START_RESTORE_POD, StepState.RUNNING, delay_checks)
    etcdtui.run(etcdtui.plan_restore(host=NODE_1), user)
    assert bool(cluster.list_changes("kubelet.service")) is restarts


def test_summary_says_that_the_backup_has_been_verified_since(simulate):
    cluster, _ = simulate(back_up, **OPTIONS)
    for host in cluster.hosts.values():  # as after a cron job
        for path in [path for path in host.files if "backup" in path and path.endswith(".json")]:
            del host.files[path]
    _, colleague = simulate.start_on(cluster)
    colleague.wait(15)
    colleague.run(plan := colleague.plan_restore(), leave_after("safe"))
    assert dict(plan.summary)["Backup"].endswith("to be verified first")
    summary = summarize(colleague, plan.id)
    assert ", verified, revision " in summary["Backup"] and summary["Outage"].endswith(" min more")


def test_summary_of_a_quorum_restore_still_announces_its_second_outage(simulate):
    cluster, etcdtui = simulate(**OPTIONS)
    inject(cluster, "off", NODE_2, NODE_3)
    etcdtui.wait(60)
    etcdtui.run(plan := etcdtui.plan_quorum_restore(), leave_after("etcd"))
    etcdtui.wait(100)
    assert summarize(etcdtui, plan.id)["Outage"].endswith("when etcd restarts once more")
