"""A check mark stands only for what a run did."""

import pytest

from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.procedures.engine.procedure import Gate
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.reports.run_text import format_run_details
from etcdtui.procedures.states import Ending, GateKind, StepState, UserChoice
from etcdtui.ui.procedure.steps import make_step_entries
from tests.sim.cluster import NODE_3
from tests.sim.faults import inject
from tests.sim.fixtures import SHORT_DELAYS
from tests.sim.user import User
from tests.support.displayed_runs import join_lines, replay_events
from tests.support.procedures.fakes import (
    make_check_step,
    make_command_step,
    make_failing_check,
    make_passing_check,
    make_procedure,
    run_procedure,
)


def render_rows(plan, events):
    return [
        join_lines(part.line for part in item.paragraphs)
        for item in make_step_entries(replay_events(plan, events), 77)
    ]


def back_up_and_damage_member(cluster, etcdtui):
    etcdtui.take_backup()
    inject(cluster, "wal", NODE_3)


@pytest.mark.tier("ci")
def test_replacement_with_a_fresh_backup_names_it_and_shows_the_backup_step_as_skipped(simulate):
    _, etcdtui = simulate(back_up_and_damage_member, delays=SHORT_DELAYS)
    plan, user = etcdtui.plan(ReplaceRequest(0xA3)), User()
    assert dict(plan.summary)["Backup"].endswith("(2 minutes old)")
    assert etcdtui.complete(plan, user).incomplete == ""
    assert render_rows(plan, user.events)[1].startswith("– 2 Take a backup skipped Using the backup")
    assert ("take", StepState.SKIPPED) in user.states


def test_replacement_plan_takes_a_backup_first_if_the_last_one_is_over_an_hour_old(simulate):
    cluster, etcdtui = simulate(back_up_and_damage_member, delays=SHORT_DELAYS)
    cluster.process.kill()  # only the clock matters
    etcdtui.kill()
    cluster.advance(59 * 60)
    etcdtui.start()
    assert dict(etcdtui.plan(ReplaceRequest(0xA3)).summary)["Backup"].endswith("taken first")


def test_already_done_step_is_shown_as_skipped_on_screen_and_in_the_journal(tmp_path):
    plan, journal = (
        make_procedure(make_command_step(already_done=make_passing_check("It was so."))),
        Journal(tmp_path),
    )
    finished, user = run_procedure(plan, journal)
    assert (finished.ending, finished.incomplete) == (Ending.DONE, "")
    assert render_rows(plan, user.events) == ["– 1 Do the short thing skipped, already done"]
    *_, row, message = format_run_details(journal.read_run(plan.id))
    assert row.split()[0] == "1" and "skipped" in row and message.strip() == "It was so."


def test_step_that_ran_before_an_interruption_keeps_its_check_mark(tmp_path):
    plan, journal = make_procedure(make_command_step(already_done=make_passing_check())), Journal(tmp_path)
    record, _ = journal.open_run(plan, 1.0)
    record.write(2.0, "command", "short", host="masternode2", argv=["short-thing"])
    record.close()
    _, user = run_procedure(plan, journal)
    assert render_rows(plan, user.events) == ["✓ 1 Do the short thing"]


def test_phase_with_a_declined_step_has_no_check_mark(tmp_path):
    optional = make_command_step(
        phase="Both", gate=Gate(GateKind.CONFIRM, optional=True), already_done=make_failing_check()
    )
    plan = make_procedure(optional, make_check_step(phase="Both"))
    _, user = run_procedure(plan, Journal(tmp_path), UserAnswer(UserChoice.NO))
    assert render_rows(plan, user.events) == ["▲ 1 Both 1 skipped"]
