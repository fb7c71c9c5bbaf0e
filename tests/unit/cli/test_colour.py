"""The command line uses colour on a terminal, and nowhere else."""

import io
import json
import pty
import random
import re
from concurrent.futures import ThreadPoolExecutor
from contextlib import redirect_stderr, redirect_stdout, suppress
from dataclasses import replace

import pytest

from etcdtui.cli.health.status_text import format_status
from etcdtui.cli.main import main
from etcdtui.cli.runs.plan_text import print_plan
from etcdtui.cli.runs.run_lines import RunPrinter
from etcdtui.cli.terminal_output import ColouredText, Tone, apply_colours, wrap_for_terminal
from etcdtui.guidance.next_step import make_manual_step
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.findings import all_rules
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.states import Ending, StepState
from tests.support.backups.local_backups import write_local_copy
from tests.support.clusters.run_starter import FakeTerminal
from tests.support.clusters.views import make_healthy_view
from tests.support.proc import read_terminal
from tests.support.procedures.fakes import make_job_step, make_procedure
from tests.support.recorded_output import RECORDED_VERSIONS
from tests.support.waiting import WAIT_TIMEOUT

COLOUR_PATTERN = re.compile(r"\x1b\[[\d;]*m")
STAMP = "2026-11-23_020000"


@pytest.fixture(autouse=True)
def _colour_terminal_of_40_columns(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("COLUMNS", "40")
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.delenv("NO_COLOR", raising=False)


def find_text_in_tone(output: str, tone: Tone) -> list[str]:
    return [" ".join(text.split()) for text in re.findall(re.escape(tone.value) + "([^\x1b]*)", output)]


def run_on_pty(*args: str, **variables: str) -> str:
    """Run a command with a real pseudo-terminal as its output, and return what it printed."""
    reading_end, writing_end = pty.openpty()
    with open(reading_end, "rb", 0) as screen, ThreadPoolExecutor() as pool:
        output = pool.submit(read_terminal, screen)
        with open(writing_end, "w", encoding="utf-8") as terminal, pytest.MonkeyPatch.context() as patch:
            for name, value in {"COLUMNS": "200", **variables}.items():
                patch.setenv(name, value)
            with redirect_stdout(terminal), redirect_stderr(terminal), suppress(SystemExit):
                main(list(args))
        return output.result(WAIT_TIMEOUT)


def test_verify_on_a_pty_is_coloured_unless_colour_is_turned_off_or_json_is_printed(tmp_path):
    directory = write_local_copy(tmp_path, STAMP, RECORDED_VERSIONS[0]).file_set.directory
    coloured = run_on_pty("verify", directory, NO_COLOR="")
    assert "✓" in find_text_in_tone(coloured, Tone.GOOD)
    assert not COLOUR_PATTERN.search(run_on_pty("verify", directory, NO_COLOR="1"))
    assert "\x1b" not in run_on_pty("verify", directory, TERM="dumb")
    document = run_on_pty("verify", directory, "--json")
    assert not COLOUR_PATTERN.search(document) and json.loads(document[document.index("{") :])["good"]


@pytest.mark.parametrize("args", [("nonsense\x1b[2J",), ("verify", "/no/such\x1b[2J")])
def test_error_on_a_pty_has_a_red_prefix_and_no_foreign_control_sequence(args):
    output = run_on_pty(*args)
    assert find_text_in_tone(output, Tone.BAD) == ["etcdtui:"]
    assert "\x1b" not in COLOUR_PATTERN.sub("", output)


def test_colour_changes_neither_the_text_nor_its_wrapping_and_never_outlasts_the_line():
    generator = random.Random(36)
    for _ in range(300):
        spans = [
            (
                "".join(generator.choices("ab▲:\xa0   ", k=generator.randrange(30))),
                generator.choice(list(Tone)),
            )
            for _ in range(generator.randrange(6))
        ]
        line = ColouredText(*spans)
        output = wrap_for_terminal(line, FakeTerminal())
        assert COLOUR_PATTERN.sub("", output) == wrap_for_terminal(str(line), FakeTerminal())
        assert COLOUR_PATTERN.findall(output)[-1:] in ([], ["\x1b[0m"])
        for tone in set(Tone) - {Tone.PLAIN}:
            expected = "".join(text for text, span_tone in spans if span_tone is tone)
            assert "".join(find_text_in_tone(output, tone)).replace(" ", "") == "".join(expected.split())
        assert wrap_for_terminal(line, io.StringIO()) == "".join(text for text, _ in spans)


def test_status_takes_its_colours_from_the_severity_and_not_from_the_words(monkeypatch):
    view = make_healthy_view()
    finding = Finding(
        FindingCode.QUORUM_SLOW, "slow", Severity.CRITICAL, "✓ HEALTHY \x1b[32m", (), make_manual_step("Act.")
    )
    monkeypatch.setattr(all_rules, "RULES", (lambda view, health: [finding],))
    lines = format_status(assess_cluster(view))
    output = "\n".join(apply_colours(line, FakeTerminal()) for line in lines)
    assert find_text_in_tone(output, Tone.BAD) == ["✗ ✓ HEALTHY \\x1b[32m"]
    assert find_text_in_tone(output, Tone.WARN)[0] == "WARNING"
    assert find_text_in_tone(output, Tone.ACTION) == ["→ Act."]
    assert find_text_in_tone(output, Tone.GOOD).count("healthy") == 3


def test_plan_and_run_show_warnings_failures_and_results_in_their_colours(monkeypatch):
    step = make_job_step()
    procedure = replace(make_procedure(step), warning="Careful")
    monkeypatch.setattr("sys.stdout", terminal := FakeTerminal())
    print_plan(procedure)
    printer = RunPrinter(procedure, terminal, verbose=False)
    for state in (StepState.RUNNING, StepState.FAILED, StepState.DONE):
        printer.show_event(StepChanged(step.key, state))
    printer.show_event(Finished(Ending.STOPPED, "done"))
    output = terminal.getvalue()
    assert find_text_in_tone(output, Tone.WARN) == ["▲ Careful", "stopped"]
    assert find_text_in_tone(output, Tone.ACTION) == ["$ sudo long-thing", "running"]
    assert find_text_in_tone(output, Tone.BAD) == ["failed"]
    assert find_text_in_tone(output, Tone.GOOD) == ["done"]
