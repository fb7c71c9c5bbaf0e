"""What a run prints to a terminal, with --verbose, and into a pipe."""

import io
import re
from dataclasses import replace

import pytest

from etcdtui.cli.runs.run_lines import RunPrinter
from etcdtui.procedures.engine.events import Output, Progress, StepChanged
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.engine.procedure import Gate
from etcdtui.procedures.states import Ending, GateKind, StepState
from tests.support.procedures.fakes import make_check_step, make_job_step, make_procedure

JOB, LAST = replace(make_job_step(), title="Take it on a host with a long name " * 3), make_check_step()
LONG_RESULT = "FOUND " * 60
EVENTS = (
    StepChanged(JOB.key, StepState.RUNNING),
    Output(JOB.key, "PRINTED \x1b[2J\n"),
    Progress(JOB.key, 4.0, 512, "snapshot.db", 1024, 256.0, 2.0),
    StepChanged(JOB.key, StepState.DONE, f"{LONG_RESULT} DOUBT", warning="DOUBT"),
    StepChanged(LAST.key, StepState.DONE, "RESULT"),
    Finished(Ending.DONE, "RESULT"),
)


@pytest.fixture(autouse=True)
def _terminal_of_80_columns(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.setenv("NO_COLOR", "1")


def print_run(*events, terminal: bool, verbose: bool = False) -> str:
    out = io.StringIO()
    out.isatty = lambda: terminal
    lines = RunPrinter(replace(make_procedure(JOB, LAST), warning="AGAINST"), out, verbose=verbose)
    lines.show_warnings()
    for event in events:
        lines.show_event(event)
    return out.getvalue()


def test_terminal_shows_a_short_line_per_step_and_a_progress_bar():
    printed = print_run(*EVENTS, terminal=True)
    final_lines = [line.rpartition("\x1b[K")[2] for line in printed.split("\n")[:-1]]
    assert [line.split()[0] for line in final_lines] == ["warning", "done", "warning", "done", "done"]
    assert max(map(len, re.split(r"\r\x1b\[K|\n", printed))) < 80
    assert "▕████████        ▏ 512B of 1.0K" in printed
    assert "FOUND" not in printed and "PRINTED" not in printed


def test_final_failure_is_printed_only_once_on_a_terminal():
    events = StepChanged(JOB.key, StepState.FAILED, "FAILURE"), Finished(Ending.FAILED, "FAILURE LEFT")
    printed = print_run(*events, terminal=True)
    assert (printed.count("FAILURE"), printed.count("LEFT")) == (1, 1)


def test_stalled_transfer_shows_the_reason_instead_of_its_bar():
    printed = print_run(Progress(LAST.key, 9.0, 512, "snapshot.db", 1024, note="STALLED"), terminal=True)
    assert "STALLED" in printed and "█" not in printed


def test_verbose_adds_step_results_and_escaped_command_output():
    printed = print_run(*EVENTS, terminal=True, verbose=True)
    assert printed.count("FOUND") == 60 and "PRINTED \\x1b[2J" in printed


def test_pipe_gets_full_messages_and_no_control_sequences():
    printed = print_run(*EVENTS, terminal=False)
    assert LONG_RESULT in printed and not re.search("[\r\x1b█]", printed)


@pytest.mark.parametrize("verbose", [False, True])
@pytest.mark.parametrize("terminal", [False, True])
def test_warnings_failures_confirmations_and_the_result_are_printed_exactly_once(terminal, verbose):
    gate = Gate(GateKind.CONFIRM, facts=(("Quorum", "FACT"),))
    problem_events = (
        StepChanged(JOB.key, StepState.WAITING, "QUESTION", gate=gate),
        StepChanged(JOB.key, StepState.RUNNING, "ALARM"),
        StepChanged(JOB.key, StepState.FAILED, "FAILURE"),
        StepChanged(JOB.key, StepState.SKIPPED, "REASON"),
    )
    printed = print_run(*problem_events, *EVENTS, terminal=terminal, verbose=verbose)
    markers = ("AGAINST", "QUESTION", "FACT", "ALARM", "FAILURE", "REASON", "DOUBT", "RESULT")
    assert {marker: printed.count(marker) for marker in markers} == dict.fromkeys(markers, 1)
    assert f"{JOB.host}: {JOB.argv[0]}" in printed


@pytest.mark.parametrize(("terminal", "line_count"), [(True, 1), (False, 2)])
def test_terminal_gives_the_reason_for_skipping_the_steps_of_a_phase_once(terminal, line_count):
    steps = [replace(step, phase="Take a backup") for step in (JOB, LAST)]
    out = io.StringIO()
    out.isatty = lambda: terminal
    printer = RunPrinter(make_procedure(*steps), out, verbose=False)
    for step in steps:
        printer.show_event(StepChanged(step.key, StepState.SKIPPED, "REASON", not_needed=True))
    assert out.getvalue().count("REASON") == line_count
