"""The command line says the same of steps and gates as the screen."""

import io

from etcdtui.cli.runs.run_lines import RunLines
from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.engine.procedure import Gate
from etcdtui.procedures.states import Choice, GateKind, StepState
from tests.procedures import check_step, command_step, procedure

GATE = Gate(GateKind.CONFIRM, prompt="Begin?")


def print_event(event):
    out = io.StringIO()
    RunLines(procedure(check_step(gate=GATE), command_step()), out, verbose=False).show(event)
    return out.getvalue()


def test_step_that_was_found_done_is_printed_as_skipped():
    assert print_event(StepChanged("short", StepState.DONE, found_done=True)).startswith("skipped")


def test_gate_without_an_action_prints_the_command_that_it_starts():
    asked = StepChanged("check", StepState.WAITING, GATE.prompt, (Choice.GO,), GATE)
    assert "masternode2: short-thing" in print_event(asked)
