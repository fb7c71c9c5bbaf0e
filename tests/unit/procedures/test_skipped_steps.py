"""A check mark stands only for what a run did."""

from dataclasses import replace

import pytest

from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.procedures.engine.procedure import Gate
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.reports.run_text import format_run_details
from etcdtui.procedures.states import Ending, GateKind, StepState, UserChoice
from etcdtui.ui.procedure.steps import make_step_entries
from tests.procedures import check_step, command_step, no, procedure, run, yes
from tests.replacing import Situation, Willing, one_down
from tests.support.clusters.maintenance import place, placed
from tests.support.shown_runs import join_lines, replay


def render_rows(plan, events):
    return [
        join_lines(part.line for part in item.paragraphs)
        for item in make_step_entries(replay(plan, events), 77)
    ]


def make_cluster(backup_minutes):
    return Situation(replace(one_down(), locations=(place(placed(hours=backup_minutes / 60)),)))


def test_replacement_with_a_fresh_backup_shows_the_backup_step_as_skipped(tmp_path):
    cluster = make_cluster(backup_minutes=2)
    plan = cluster.plan()
    finished, human = run(plan, Journal(tmp_path), context=cluster, human=Willing())
    assert (finished.ending, finished.incomplete) == (Ending.DONE, "")
    assert render_rows(plan, human.events)[1] == "– 2 Take a backup skipped"
    assert ("take", StepState.SKIPPED) in human.states


@pytest.mark.parametrize(("minutes", "expected"), [(2, "(2 min old)"), (61, "taken first")])
def test_replacement_plan_names_the_backup_that_it_relies_on(minutes, expected):
    assert dict(make_cluster(minutes).plan().summary)["Backup"].endswith(expected)


def test_step_whose_aim_was_reached_before_is_skipped_on_screen_and_in_the_journal(tmp_path):
    plan, journal = procedure(command_step(already_done=yes("It was so."))), Journal(tmp_path)
    finished, human = run(plan, journal)
    assert (finished.ending, finished.incomplete) == (Ending.DONE, "")
    assert render_rows(plan, human.events) == ["– 1 Do the short thing skipped"]
    assert any(
        line.endswith("1. skipped: It was so.") for line in format_run_details(journal.read_run(plan.id))
    )


def test_step_that_ran_before_an_interruption_keeps_its_check_mark(tmp_path):
    plan, journal = procedure(command_step(already_done=yes())), Journal(tmp_path)
    record, _ = journal.open_run(plan, 1.0)
    record.write(2.0, "command", "short", host="masternode2", argv=["short-thing"])
    record.close()
    _, human = run(plan, journal)
    assert render_rows(plan, human.events) == ["✓ 1 Do the short thing"]


def test_phase_with_a_declined_step_has_no_check_mark(tmp_path):
    optional = command_step(phase="Both", gate=Gate(GateKind.CONFIRM, optional=True), already_done=no())
    plan = procedure(optional, check_step(phase="Both"))
    _, human = run(plan, Journal(tmp_path), UserAnswer(UserChoice.NO))
    assert render_rows(plan, human.events) == ["▲ 1 Both 1 skipped"]
