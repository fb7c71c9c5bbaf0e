"""Unattended procedures: what they print, how their gates are answered, and how signals stop them."""

import errno
import io
import json
import os
import signal
import threading
from collections.abc import Callable
from contextlib import nullcontext
from dataclasses import replace
from functools import partial
from pathlib import Path

import pytest

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.cli.runs.headless import Console, run_headless
from etcdtui.cli.terminal_output import print_line, wrap_for_terminal
from etcdtui.errors import NotAllowed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.local_files import TransferProgress
from etcdtui.procedures.engine.engine import Engine
from etcdtui.procedures.engine.events import Event
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.engine.procedure import Gate, Procedure, Reporter, StepContext
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.states import Ending, GateKind
from tests.support.clusters.run_starter import FakeTerminal, make_run_starter
from tests.support.procedures.fakes import (
    FAST_INTERVALS,
    FakeContext,
    FakeJobs,
    make_check_step,
    make_job_step,
    make_passing_check,
    make_procedure,
)
from tests.support.procedures.work_steps import make_work_step
from tests.support.waiting import WAIT_TIMEOUT, poll_until

USE_DASHBOARD_HINT = "This needs your decision. Start etcdtui and continue there: etcdtui"


def run_unattended(plan: Procedure, path: Path, **options: object) -> tuple[Finished, Console, str]:
    out = options.pop("out", None) or io.StringIO()
    console = Console(plan, out=out, **options)
    finished = run_headless(console, make_run_starter(path))
    return finished, console, out.getvalue()


def succeed(context: StepContext, report: Reporter) -> CheckResult:
    report.report_progress(TransferProgress("snapshot.db", 512, 1024, 256.0, 2.0))
    threading.Event().wait(0.1)
    return CheckResult(True, "It is there.")


def fail_with_store_down(context: StepContext, report: Reporter) -> CheckResult:
    raise NotAllowed("nexus is down.")


def test_each_event_is_printed_on_its_own_line(tmp_path):
    finished, _, output = run_unattended(make_procedure(make_work_step(succeed)), tmp_path)
    assert finished.ending is Ending.DONE
    assert output.splitlines() == [
        "running   Bring it off",
        "done      Bring it off",
        "done      It is there.",
    ]


def test_transfer_progress_is_shown_on_a_terminal(tmp_path):
    terminal = FakeTerminal()

    def wait_until_shown(context: StepContext, report: Reporter) -> CheckResult:
        result = succeed(context, report)
        poll_until(lambda: "512B" in terminal.getvalue())
        return result

    _, _, output = run_unattended(make_procedure(make_work_step(wait_until_shown)), tmp_path, out=terminal)
    assert "512B of 1.0K 256B/s 2 s left" in output and "\r" in output


def test_json_output_has_an_object_per_event(tmp_path):
    _, _, output = run_unattended(make_procedure(make_work_step(succeed)), tmp_path, as_json=True)
    events = [json.loads(line) for line in output.splitlines()]
    assert events[-1] == {
        "event": "finished",
        "procedure": "test-1",
        "ending": "done",
        "sentence": "It is there.",
    }
    assert [event.get("state") for event in events[:-1]] == ["running", "done"]


def test_failed_step_is_skipped_if_it_is_skippable(tmp_path):
    plan = make_procedure(
        make_work_step(fail_with_store_down),
        make_check_step(prechecks=(make_passing_check("The other checks passed."),)),
    )
    finished, console, output = run_unattended(plan, tmp_path)
    assert finished.ending is Ending.DONE
    assert console.skipped == ["bring"]
    assert "failed    Bring it off: nexus is down." in output.splitlines(), "the step is named once"
    assert "this run is not interactive" in output


def test_failed_step_ends_the_procedure_if_it_is_not_skippable(tmp_path):
    finished, _, _ = run_unattended(
        make_procedure(make_work_step(fail_with_store_down, skippable=False)), tmp_path
    )
    assert finished.ending is Ending.FAILED


@pytest.mark.parametrize(
    ("yes_", "optional", "ending", "expected"),
    [
        (True, True, Ending.DONE, "It is there."),
        (False, True, Ending.DONE, "A test: done."),
        (False, False, Ending.CANCELLED, "Stopped before"),
    ],
)
def test_without_the_yes_flag_a_confirmation_cancels_the_procedure_or_is_skipped_if_optional(
    tmp_path, yes_, optional, ending, expected
):
    gate = Gate(GateKind.CONFIRM, prompt="Remove 3?", optional=optional)
    finished, _, output = run_unattended(
        make_procedure(make_work_step(succeed, make_gate=lambda context: gate)), tmp_path, yes=yes_
    )
    assert finished.ending is ending
    assert finished.message.startswith(expected)
    assert "Remove 3?" in output


def test_yes_flag_does_not_answer_a_confirmation_that_requires_a_typed_phrase(tmp_path):
    gate = Gate(GateKind.PHRASE, phrase="masternode2")
    finished, _, _ = run_unattended(make_procedure(make_work_step(succeed, gate=gate)), tmp_path, yes=True)
    assert finished.ending is Ending.CANCELLED


def test_yes_flag_does_not_answer_a_confirmation_that_needs_the_dashboard(tmp_path):
    gate = Gate(GateKind.CONFIRM, prompt="It is too young. Take one all the same?")
    step = replace(make_work_step(succeed, make_gate=lambda context: gate), needs_screen=True)
    finished, _, output = run_unattended(make_procedure(step), tmp_path, yes=True)
    assert finished.ending is Ending.CANCELLED and "too young" in output and USE_DASHBOARD_HINT in output


def as_restore(plan: Procedure) -> Procedure:
    return replace(plan, kind="restore", lockless=True)


@pytest.mark.parametrize("yes_", [True, False])
@pytest.mark.parametrize("optional", [True, False])
def test_unattended_restore_stops_at_its_first_confirmation(tmp_path, yes_, optional):
    gate = Gate(GateKind.CONFIRM, prompt="Are all nodes Ready?", optional=optional)
    plan = as_restore(make_procedure(make_work_step(succeed, gate=gate), make_check_step()))
    finished, console, output = run_unattended(plan, tmp_path, yes=yes_)
    assert finished.ending is Ending.CANCELLED and console.skipped == []
    assert "Are all nodes Ready?" in output and output.rstrip().endswith(USE_DASHBOARD_HINT)


@pytest.mark.parametrize("as_json", [False, True], ids=["lines", "json"])
def test_unattended_restore_never_skips_a_failed_verification(tmp_path, as_json):
    def fail_verification(context: StepContext, report: Reporter) -> CheckResult:
        return CheckResult(False, "/a does not match the backup.")

    plan = as_restore(
        make_procedure(
            make_work_step(fail_verification),
            make_check_step(prechecks=(make_passing_check("The other checks passed."),)),
        )
    )
    finished, console, output = run_unattended(plan, tmp_path, yes=True, as_json=as_json)
    assert finished.ending is Ending.FAILED and console.skipped == []
    assert "The other checks passed" not in output and USE_DASHBOARD_HINT in output.splitlines()[-1]


def test_unattended_restore_without_confirmations_runs_to_completion(tmp_path):
    finished, _, output = run_unattended(as_restore(make_procedure(make_work_step(succeed))), tmp_path)
    assert finished.ending is Ending.DONE and USE_DASHBOARD_HINT not in output


def test_procedure_waits_until_its_debug_pods_are_deleted_even_if_the_api_is_slow(tmp_path):
    deleted = threading.Event()

    def delete_slowly():
        threading.Event().wait(0.3)
        deleted.set()

    run_headless(
        Console(make_procedure(make_work_step(succeed)), out=io.StringIO()),
        make_run_starter(tmp_path, delete_slowly),
    )
    assert deleted.is_set()


def test_ctrl_c_during_debug_pod_cleanup_does_not_change_the_result_of_the_procedure(tmp_path):
    released = threading.Event()

    def hang():
        os.kill(os.getpid(), signal.SIGINT)
        released.wait(WAIT_TIMEOUT)

    finished = run_headless(
        Console(make_procedure(make_work_step(succeed)), out=io.StringIO()), make_run_starter(tmp_path, hang)
    )
    released.set()
    assert finished.ending is Ending.DONE


@pytest.mark.parametrize(("number", "is_restore"), [(signal.SIGINT, True), (signal.SIGHUP, False)])
def test_job_outlasts_a_hangup_and_that_of_a_restore_also_ctrl_c(
    tmp_path, set_hangup_handler, number, is_restore
):
    jobs, out = FakeJobs(polls_needed=10_000), io.StringIO()

    def start_engine(plan: Procedure, emit: Callable[[Event], None]) -> Engine:
        engine = Engine(plan, FakeContext(), Journal(tmp_path), emit, jobs=jobs, intervals=FAST_INTERVALS)

        def interrupt() -> None:
            poll_until(lambda: jobs.started)
            os.kill(os.getpid(), number)

        for target in (engine.run, interrupt):
            threading.Thread(target=target, daemon=True).start()
        return engine

    plan = make_procedure(make_job_step())
    finished = run_headless(Console(as_restore(plan) if is_restore else plan, out=out), start_engine)
    assert finished.ending is Ending.STOPPED and "is still running" in finished.message
    assert not jobs.cancelled


@pytest.fixture
def set_hangup_handler():
    previous = signal.signal(signal.SIGHUP, signal.SIG_DFL)
    yield partial(signal.signal, signal.SIGHUP)
    signal.signal(signal.SIGHUP, previous)


@pytest.mark.parametrize(("handler", "count"), [(signal.SIG_DFL, 1), (signal.SIG_IGN, 0)])
def test_hangup_counts_once_and_not_at_all_under_nohup(set_hangup_handler, handler, count):
    set_hangup_handler(handler)
    with Console(make_procedure(make_job_step()), out=io.StringIO()).handle_signals() as received:
        signal.raise_signal(signal.SIGHUP)
        signal.raise_signal(signal.SIGHUP)
    assert len(received) == count and signal.getsignal(signal.SIGHUP) is handler


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_signal_cancels_the_running_step(tmp_path, number):
    def work(context: StepContext, report: Reporter) -> CheckResult:
        os.kill(os.getpid(), number)
        assert report.cancelled.wait(WAIT_TIMEOUT)
        raise NotAllowed("stopped")

    finished, _, _ = run_unattended(make_procedure(make_work_step(work)), tmp_path)
    assert finished.ending is Ending.STOPPED


class FakeFullStream(io.StringIO):
    def write(self, text: str) -> int:
        raise OSError(errno.ENOSPC, "No space left on device")


def make_closed_stream() -> io.StringIO:
    stream = io.StringIO()
    stream.close()
    return stream


@pytest.mark.parametrize("as_json", [False, True], ids=["lines", "json"])
@pytest.mark.parametrize(
    "out", [FakeFullStream(), make_closed_stream(), None], ids=["full", "closed", "none"]
)
def test_procedure_finishes_even_if_its_output_is_full_or_closed(tmp_path, out, as_json, monkeypatch):
    monkeypatch.setattr("sys.stdout", None)
    # Only a main thread may catch signals.
    monkeypatch.setattr(Console, "handle_signals", lambda console: nullcontext())
    gate = Gate(GateKind.CONFIRM, prompt="Remove 3?", optional=True)
    console = Console(
        make_procedure(make_work_step(succeed, make_gate=lambda context: gate)), as_json=as_json, out=out
    )
    results: list[Finished] = []
    watch = threading.Thread(
        target=lambda: results.append(run_headless(console, make_run_starter(tmp_path))), daemon=True
    )
    watch.start()
    watch.join(WAIT_TIMEOUT)
    assert [finished.ending for finished in results] == [Ending.DONE]
    assert console.skipped == ["bring"]


def test_printing_to_a_closed_pipe_does_not_raise():
    reads, writes = os.pipe()
    with os.fdopen(writes, "w") as stream:
        os.close(reads)
        print_line("first", stream)
        print_line("second", stream)


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("short", ["short"]),
        (
            "  ▲ masternode2 is the leader: move it first",
            ["  ▲ masternode2 is the leader: move it", "    first"],
        ),
        (
            "done      Take the backup on masternode1: good",
            ["done      Take the backup on", "          masternode1: good"],
        ),
    ],
)
def test_terminal_output_wraps_at_spaces(line, expected, monkeypatch):
    monkeypatch.setenv("COLUMNS", "40")
    assert wrap_for_terminal(line, FakeTerminal()).splitlines() == expected
    assert wrap_for_terminal(line, io.StringIO()) == line, "a pipe gets whole lines"


@pytest.mark.parametrize("stream", [FakeTerminal, io.StringIO])
def test_command_is_printed_whole_on_its_own_line(stream, monkeypatch):
    monkeypatch.setenv("COLUMNS", "40")
    monkeypatch.setenv("NO_COLOR", "1")
    command = "etcdtui --config 'my clusters.toml' diagnose 'm2 (10.0.0.2)'"
    advice = Advice("See why:", ShellCommand(command), "Then try again.")
    assert wrap_for_terminal(advice, stream()) == f"See why:\n  $ {command}\nThen try again."
