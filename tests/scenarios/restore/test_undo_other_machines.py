"""An undo applies only to the restore that the running data came from, whichever machine ran it."""

from dataclasses import replace
from unittest.mock import patch

import pytest

from etcdtui.config.operator_process import OperatorProcess
from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.procedures.engine import finished_runs
from etcdtui.procedures.states import UserChoice
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import inject
from tests.sim.files import DATA, LAYOUT, OLD_DATA_DIRECTORY
from tests.sim.fixtures import SHORT_DELAYS
from tests.sim.program import Etcdtui
from tests.sim.record_scripts import list_records
from tests.sim.user import User
from tests.support.restore.simulated import RESTORED, STOPPED, back_up, plan_undo, restore_after

pytestmark = pytest.mark.tier("ci")
OPTIONS = {"release": "4.19", "delays": SHORT_DELAYS}
KEY, DAY = "/wanted/between", 86400


def start_colleague(etcdtui):
    colleague = Etcdtui(etcdtui.cluster, etcdtui.directory / "colleague")
    colleague.wait(60)
    return colleague


def restore_on_two_machines(cluster, etcdtui):
    first = RESTORED(cluster, etcdtui).plan
    cluster.scheduler.skip(30 * DAY)
    colleague = start_colleague(etcdtui)
    colleague.take_backup()
    cluster.put(KEY)
    second = colleague.plan_restore()
    with patch.object(finished_runs, "get_current_process", return_value=OperatorProcess("ann", "desk", 1)):
        colleague.complete(second)
    colleague.kill()
    cluster.scheduler.skip(3 * DAY)
    return first, second


def delete_records(cluster):
    for host in cluster.hosts.values():
        for path in list_records(host.files, LAYOUT.jobs):
            host.files.remove(path)


def get_refusal(etcdtui, restore):
    etcdtui.wait(60)
    with pytest.raises(NotAllowed) as refused:
        plan_undo(etcdtui, restore)
    assert refused.value.hint
    return refused.value


def get_gate(etcdtui):
    return next(question.gate for question in etcdtui.user.questions if question.step == "begin")


def test_older_restore_is_refused_with_the_later_one_and_its_age(simulate):
    _, etcdtui = simulate(restore_on_two_machines, **OPTIONS)
    first, second = etcdtui.prepared
    assert get_refusal(etcdtui, first).message == f"“{second.title}” ran later, 3 days ago, by ann@desk."


def test_restore_of_a_colleague_is_undone_once(simulate):
    cluster, etcdtui = simulate(restore_on_two_machines, **OPTIONS)
    first, second = etcdtui.prepared
    colleague = start_colleague(etcdtui)
    outdated_plan = plan_undo(colleague, second)
    etcdtui.wait(60)
    etcdtui.complete(plan_undo(etcdtui, etcdtui.operations.find_restore_to_undo()))
    assert KEY in cluster.state.keys
    assert dict(get_gate(etcdtui).facts)["Restore"] == "started 3 days ago by ann@desk"
    assert get_refusal(colleague, second).code is Refusal.NOTHING_TO_DO
    further_back = plan_undo(colleague, first)
    assert further_back.warning.startswith("The last restore was already undone")
    assert "go further back" in [step.gate.phrase for step in further_back.steps]
    assert "restored again" in colleague.run(outdated_plan).message
    assert len(cluster.list_changes("cluster-restore.sh")) == 3


@pytest.mark.parametrize("evidence", ["dated directory", "script's directory", "cluster ID"])
def test_later_restore_without_a_record_is_recognised_by_the_data(simulate, evidence):
    cluster, etcdtui = simulate(restore_on_two_machines, **OPTIONS)
    first, second = etcdtui.prepared
    stamp = second.decision.stamp
    traces = {"dated directory": stamp, "script's directory": OLD_DATA_DIRECTORY, "cluster ID": "cluster ID"}
    kept_trace = traces.pop(evidence)
    delete_records(cluster)
    for host in cluster.hosts.values():
        for path in [path for path in host.files if any(trace in path for trace in traces.values())]:
            host.files.remove(path)
    if evidence != "cluster ID":
        inject(cluster, "stopped", NODE_1, NODE_2, NODE_3)
    refusal = get_refusal(etcdtui, first)
    assert refusal.code is Refusal.STATE_CHANGED
    assert kept_trace in refusal.message and "ran 33 days ago" in refusal.message


def test_later_quorum_restore_without_a_record_is_recognised_despite_the_same_cluster_id(simulate):
    cluster, etcdtui = simulate(RESTORED, **OPTIONS)
    cluster_id = cluster.state.cluster_id
    inject(cluster, "db", NODE_2, NODE_3)
    colleague = start_colleague(etcdtui)
    colleague.complete(colleague.plan_quorum_restore())
    delete_records(cluster)
    assert cluster.state.cluster_id == cluster_id
    assert get_refusal(etcdtui, etcdtui.prepared.plan).code is Refusal.STATE_CHANGED


def test_damaged_record_of_the_last_restore_is_named(simulate):
    cluster, etcdtui = simulate(restore_on_two_machines, **OPTIONS)
    for files in (host.files for host in cluster.hosts.values()):
        path = list_records(files, LAYOUT.jobs)[-1]
        files[path] = replace(
            files[path], content=files[path].content.replace(b'"record":"', b'"record":"AAAA')
        )
    refusal = get_refusal(etcdtui, etcdtui.prepared[0])
    assert refusal.code is Refusal.UNREADABLE_RECORD and "ann@desk" in refusal.message


@pytest.mark.parametrize("doubt", ["could not be checked", f"moved the data on {NODE_2}"])
def test_question_says_when_a_later_restore_cannot_be_excluded(simulate, doubt):
    cluster, etcdtui = simulate(RESTORED, **OPTIONS)
    inject(cluster, "wal", *([NODE_2] if "moved" in doubt else [NODE_2, NODE_3]))
    if "moved" in doubt:
        cluster.hosts[NODE_2].files.move(DATA, f"{LAYOUT.data}-old")
    etcdtui.wait(60)
    etcdtui.run(plan_undo(etcdtui, etcdtui.prepared.plan), User().answers("begin", UserChoice.STOP))
    assert doubt in get_gate(etcdtui).prompt


@pytest.mark.parametrize("step", ["raise", f"aside {NODE_2}"])
def test_abandoned_restore_is_not_undone_past_an_unrecorded_one_that_has_lost_quorum(simulate, step):
    cluster, etcdtui = simulate(restore_after(back_up, until=step), **OPTIONS)
    restore = etcdtui.prepared.plan
    etcdtui.operations.abandon(etcdtui.operations.get_interruption(restore.id), "a good reason")
    colleague = start_colleague(etcdtui)
    colleague.complete(colleague.plan_restore(host=NODE_1))
    delete_records(cluster)
    cluster.scheduler.skip(30 * DAY)
    inject(cluster, "db", NODE_2, NODE_3)
    assert get_refusal(etcdtui, restore).code is Refusal.STATE_CHANGED


def test_files_of_an_old_unfinished_restore_are_moved_back_with_a_warning(simulate):
    cluster, etcdtui = simulate(STOPPED, **OPTIONS)
    cluster.scheduler.skip(DAY)
    etcdtui.wait(60)
    plan = plan_undo(etcdtui, etcdtui.prepared.plan)
    assert plan.decision.second_restore is None and "could not be checked" in plan.warning
