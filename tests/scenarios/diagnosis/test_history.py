"""The history of whole incidents, as the owner of the runs and a colleague see it."""

import re
from unittest.mock import patch

import pytest

from etcdtui.config.operator_process import OperatorProcess
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.findings.finding import Severity
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.procedures.engine import finished_runs
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.reports.history.build import build_cluster_history
from etcdtui.procedures.reports.history.entry import Outcome
from etcdtui.procedures.reports.history.run_entries import list_run_entries
from etcdtui.procedures.reports.timeline import Timeline
from etcdtui.procedures.states import StepState
from tests.sim.cluster import NODE_2, NODE_3
from tests.sim.faults import inject
from tests.sim.program import Etcdtui
from tests.sim.user import User

pytestmark = pytest.mark.tier("ci")
WATCH_INTERVAL = 15.0


def watch(etcdtui):
    """Record the findings from now on, as the dashboard does."""
    timeline = Timeline()

    def record():
        while True:
            assessment = assess_cluster(diagnose_members(etcdtui.monitor))
            timeline.update(assessment.view, assessment.health, assessment.findings)
            etcdtui.runtime.sleep(WATCH_INTERVAL)

    etcdtui.runtime.start_thread("dashboard", record)
    etcdtui.wait(60)
    return timeline


def read_history(etcdtui, timeline=None):
    """Return the entries, oldest first."""
    view, runs = etcdtui.wait(30), etcdtui.operations.list_run_entries(asks_hosts=True)
    return build_cluster_history(view, timeline.events if timeline else (), None, runs)[::-1]


def list_runs(history):
    """The key of a run is its ID."""
    return [entry for entry in history if entry.key.startswith(("quorum-restore-", "replace-"))]


def test_lost_quorum_and_its_cure_are_listed(simulate, tmp_path):
    cluster, etcdtui = simulate(machines="none")
    etcdtui.take_backup()
    timeline = watch(etcdtui)
    for node in (NODE_2, NODE_3):
        inject(cluster, "machine gone", node, settle_seconds=0)
    etcdtui.wait(180)
    with patch.object(finished_runs, "get_current_process", return_value=OperatorProcess("ann", "desk", 1)):
        etcdtui.complete(etcdtui.plan_quorum_restore())
        for number, node in ((2, NODE_2), (3, NODE_3)):
            user = User().at("host", StepState.WAITING, lambda number=number: cluster.build_host(number))
            etcdtui.complete(etcdtui.plan(ReplaceRequest(node=node)), user)
    history = read_history(etcdtui, timeline)
    colleague = read_history(Etcdtui(cluster, tmp_path / "colleague"))
    runs = [
        "Restore the quorum of prod on masternode1: partly done",
        "Replace masternode2 in prod: partly done",
        "masternode3 replaced",
    ]
    assert [entry.text for entry in list_runs(history)] == runs
    assert [entry.text for entry in list_runs(colleague)] == [f"{run}, by ann@desk" for run in runs]
    restore, *replacements = (entry.run for entry in list_runs(colleague))
    assert restore.owner == "ann@desk" and restore.cause.startswith("Before the restore, quorum was lost")
    assert f"gave up newer writes that {NODE_2} and {NODE_3} may have" in restore.loss
    assert [(run.cause, run.loss) for run in replacements] == [("", ""), ("", "")]
    for entries in (history, colleague):
        severities = [entry.severity for entry in list_runs(entries)]
        assert severities == [Severity.ADVICE, Severity.ADVICE, Severity.GOOD]
    losses = next(entry for entry in history if entry.text.startswith("Quorum lost"))
    loss, restore = (losses, *losses.details)[-1], list_runs(history)[0]
    assert loss.start < restore.start < loss.end < restore.end and loss.outcome is Outcome.ENDED
    failure = next(entry for entry in history if entry.cause)
    assert failure.nodes == (NODE_2, NODE_3)
    assert not [entry for entry in history if entry.outcome is Outcome.ONGOING]


@pytest.mark.tier("all")
def test_fault_of_another_member_during_a_replacement_keeps_its_line(simulate):
    cluster, etcdtui = simulate(size=5)
    etcdtui.take_backup()
    timeline = watch(etcdtui)
    inject(cluster, "wal", NODE_3)

    def cut_power():
        cluster.hosts[NODE_2].power_off()
        etcdtui.runtime.sleep(120)
        cluster.hosts[NODE_2].power_on()
        etcdtui.runtime.sleep(240)

    etcdtui.complete(etcdtui.plan(ReplaceRequest(0xA3)), User().at("remove", StepState.DONE, cut_power))
    history = read_history(etcdtui, timeline)
    failures = {(*entry.nodes, entry.cause) for entry in history if entry.is_fault}
    assert {(NODE_3, Cause.DATA_DAMAGED), (NODE_2, Cause.NODE_DOWN)} <= failures


def test_colleague_sees_an_unfinished_run_from_its_lock(simulate, tmp_path):
    cluster, etcdtui = simulate()
    inject(cluster, "wal", NODE_3)
    plan = etcdtui.plan(ReplaceRequest(0xA3))
    etcdtui.run(plan, User().kill_at("remove", StepState.DONE))
    colleague = Etcdtui(cluster, tmp_path / "colleague")
    (run,) = list_runs(read_history(colleague))
    assert run.key == plan.id and run.outcome is not Outcome.ENDED
    cluster.advance(400)
    (run,) = list_runs(read_history(colleague))
    assert run.text.endswith(": interrupted")


def test_record_of_a_restore_counts_its_loss(simulate):
    _, etcdtui = simulate()
    etcdtui.take_backup()
    etcdtui.wait(60)
    etcdtui.complete(etcdtui.plan_restore())
    (restore,) = (entry.run for entry in read_history(etcdtui) if entry.run)
    assert re.match(
        r"The restore of a backup gave up [\d,]+ revisions: everything written since", restore.loss
    )


def test_removal_is_no_replacement(simulate):
    _, etcdtui = simulate(size=5, installed_size=3)
    etcdtui.complete(etcdtui.plan(ReplaceRequest(0xA3, retire=True)))
    (run,) = finished_runs.read_finished_runs(etcdtui.monitor)
    (entry,) = list_run_entries((), (run,), run.finished_at)
    assert entry.text == "Remove masternode3 in prod: done"
