"""What a run asks of its user: a manual step, and the tasks on its result."""

import io
import json
from dataclasses import replace
from unittest.mock import Mock

from etcdtui.advice_text import attach_command, list_commands
from etcdtui.cli.runs.run_lines import RunPrinter
from etcdtui.guidance.next_step import NextStepKind
from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.engine.procedure import Gate, Goal, ManualCommand, ManualTask, Step
from etcdtui.procedures.engine.remaining_tasks import RemainingTask, build_task_facts, read_tasks
from etcdtui.procedures.states import Ending, GateKind, StepState, UserChoice
from etcdtui.ui.lab_app import LabTui
from etcdtui.ui.procedure.facts import get_commands_to_copy, render_facts
from tests.support.displayed_runs import join_lines, replay_events
from tests.support.ui import fakes
from tests.support.ui.driver import drive

STEP = Step("host", "Rebuild the host", explanation="Keep the old one off.", action=ManualTask())
PLAN = replace(fakes.make_backup_plan(), steps=(STEP,))
WAITING = StepChanged(STEP.key, StepState.WAITING, STEP.title, (UserChoice.STOP,))
ASKING = replace(
    WAITING,
    choices=(UserChoice.PROCEED, UserChoice.STOP),
    gate=Gate(GateKind.PHRASE, "risk quorum", "Another node is rebooting."),
)
FACTS = build_task_facts(
    RemainingTask("Clean up.", is_later=True),
    RemainingTask("Replace it.", covered_by=(NextStepKind.REPLACE,)),
    attach_command("Check it", "uptime", "node1"),
)


def test_manual_step_on_a_real_cluster_shows_its_instructions_and_no_lab_key():
    text = join_lines(render_facts(replay_events(PLAN, [WAITING]), 78, 20))
    assert text.startswith(STEP.explanation) and "lab" not in text


async def test_key_has_the_lab_do_a_manual_step_only_once():
    work = Mock(return_value="It was built.")
    cluster = fakes.FakeCluster(fakes.make_healthy_view())
    app = LabTui(cluster, fakes.FakeProcedures(), lambda _: (), lambda *_: work)
    async with drive(app) as driver:
        app.controller.run = replay_events(PLAN, [WAITING])
        app.controller.show_screen()
        await driver.wait_for_text("e Do it in the lab")
        await driver.press("e")
        await driver.wait_for_text("It was built.")
        await driver.press("e")
        assert work.call_count == 1 and "in the lab" not in driver.text


async def test_lab_key_is_not_offered_while_a_manual_step_asks_about_a_risk():
    cluster = fakes.FakeCluster(fakes.make_healthy_view())
    app = LabTui(cluster, fakes.FakeProcedures(), lambda _: (), lambda *_: Mock())
    async with drive(app) as driver:
        app.controller.run = replay_events(PLAN, [ASKING])
        app.controller.show_screen()
        await driver.wait_for_text("risk quorum")
        assert "in the lab" not in driver.text and not app.screen.check_action("do_in_lab", ())


def test_command_line_prints_instructions_only_after_the_question_about_a_risk():
    out, step = io.StringIO(), replace(STEP, goal=Goal(Mock(), 60))
    printer = RunPrinter(replace(PLAN, steps=(step,)), out, verbose=False)
    printer.show_event(ASKING)
    assert STEP.explanation not in out.getvalue()
    printer.show_event(WAITING)
    assert STEP.explanation in out.getvalue()


def test_result_separates_now_from_later_and_omits_only_what_enter_covers():
    finished = Finished(Ending.DONE, "Done.", tasks=read_tasks(FACTS))
    run = replay_events(PLAN, [StepChanged(STEP.key, StepState.DONE), finished])
    assert join_lines(render_facts(run, 78, 20)).startswith("Now 1 Replace it. 2 Check it:")
    text = join_lines(render_facts(run, 78, 20, next_kind=NextStepKind.REPLACE))
    assert text == "Now 1 Check it: $ uptime # on node1 Later · Clean up."
    assert get_commands_to_copy(run, PLAN.steps) == "uptime"


def test_copy_comments_out_a_later_task_and_the_second_command_of_a_manual_step():
    task = RemainingTask(attach_command("Clean up", "rm old"), is_later=True)
    run = replay_events(
        PLAN, [StepChanged(STEP.key, StepState.DONE), Finished(Ending.DONE, "", tasks=(task,))]
    )
    assert get_commands_to_copy(run, PLAN.steps) == "# rm old"
    commands = ManualCommand("oc adm drain node1"), ManualCommand("poweroff", "node1")
    plan = replace(PLAN, steps=(replace(STEP, action=ManualTask(commands)),))
    assert (
        get_commands_to_copy(replay_events(plan, [WAITING]), plan.steps) == "oc adm drain node1\n# poweroff"
    )


def test_stored_tasks_keep_their_commands_and_those_of_older_runs_are_for_now():
    stored = json.loads(json.dumps(FACTS))
    (command,) = list_commands(read_tasks(stored)[1].message)
    assert (command, command.host) == ("uptime", "node1")
    assert stored["next"] == ["Replace it.", "Check it: uptime", "Clean up."]
    assert read_tasks({"next": ["Clean up."]}) == (RemainingTask("Clean up."),)
