"""The command line describes steps and gates in the same way as the screen."""

import io

from etcdtui.cli.runs.run_lines import RunPrinter
from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.engine.procedure import Gate
from etcdtui.procedures.states import GateKind, StepState, UserChoice
from tests.procedures import check_step, command_step, procedure

GATE = Gate(GateKind.CONFIRM, prompt="Begin?")


def print_event(event):
    out = io.StringIO()
    RunPrinter(procedure(check_step(gate=GATE), command_step()), out, verbose=False).show_event(event)
    return out.getvalue()


def test_step_that_was_found_done_is_printed_as_skipped():
    assert print_event(StepChanged("short", StepState.DONE, already_done=True)).startswith("skipped")


def test_gate_without_an_action_prints_the_command_that_it_starts():
    asked = StepChanged("check", StepState.WAITING, GATE.prompt, (UserChoice.PROCEED,), GATE)
    assert "masternode2: short-thing" in print_event(asked)
