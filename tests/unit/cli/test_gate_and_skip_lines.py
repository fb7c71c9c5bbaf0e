"""The command line describes steps and gates in the same way as the screen."""

import io

from etcdtui.cli.runs.run_lines import RunPrinter
from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.engine.procedure import Gate
from etcdtui.procedures.states import GateKind, StepState, UserChoice
from tests.support.procedures.fakes import make_check_step, make_command_step, make_procedure

GATE = Gate(GateKind.CONFIRM, prompt="Begin?")


def print_event(event):
    out = io.StringIO()
    RunPrinter(
        make_procedure(make_check_step(gate=GATE), make_command_step()), out, verbose=False
    ).show_event(event)
    return out.getvalue()


def test_step_that_was_already_done_is_printed_as_skipped():
    assert print_event(StepChanged("short", StepState.DONE, already_done=True)).startswith("skipped")


def test_confirmation_without_a_command_of_its_own_prints_the_command_of_the_next_step():
    event = StepChanged("check", StepState.WAITING, GATE.prompt, (UserChoice.PROCEED,), GATE)
    assert "masternode2: short-thing" in print_event(event)
