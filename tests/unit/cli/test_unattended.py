"""Unattended procedures: what they print, how their gates are answered, and how signals stop them."""

from __future__ import annotations

import errno
import io
import json
import os
import signal
import threading
from collections.abc import Callable
from contextlib import nullcontext
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.cli.runs.headless import Console, run_headless
from etcdtui.errors import NotAllowed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.local_files import TransferProgress
from etcdtui.procedures.engine.engine import Engine
from etcdtui.procedures.engine.events import Event, Finished
from etcdtui.procedures.engine.procedure import Gate, Procedure, Reporter, StepContext
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.states import Ending, GateKind
from etcdtui.terminal_output import print_line, wrap_for_terminal
from tests.procedures import QUICK, FakeJobs, FakeWorld, check_step, job_step, procedure, yes
from tests.support.clusters.unattended import Terminal, begin
from tests.support.procedures.engine_work import work_step
from tests.waiting import GIVE_UP

ON_SCREEN = "This needs your decision. Start etcdtui and continue there."


def went(plan: Procedure, path: Path, **how: object) -> tuple[Finished, Console, str]:
    out = how.pop("out", None) or io.StringIO()
    console = Console(plan, out=out, **how)  # type: ignore[arg-type]
    finished = run_headless(console, begin(path))
    return finished, console, out.getvalue()  # type: ignore[attr-defined]


def good(context: StepContext, report: Reporter) -> CheckResult:
    report.report_progress(TransferProgress("snapshot.db", 512, 1024, 256.0, 2.0))
    threading.Event().wait(0.1)
    return CheckResult(True, "It is there.")


def down(context: StepContext, report: Reporter) -> CheckResult:
    raise NotAllowed("nexus is down.")


def test_one_line_an_event(tmp_path: Path) -> None:
    finished, _, said = went(procedure(work_step(good)), tmp_path)
    assert finished.ending is Ending.DONE
    assert said.splitlines() == [
        "running   Bring it off",
        "done      Bring it off",
        "done      It is there.",
    ]


def test_progress_only_on_a_terminal(tmp_path: Path) -> None:
    _, _, said = went(procedure(work_step(good)), tmp_path, out=Terminal())
    assert "512B of 1.0K 256B/s 2 s left" in said and "\r" in said


def test_json_lines(tmp_path: Path) -> None:
    _, _, said = went(procedure(work_step(good)), tmp_path, as_json=True)
    events = [json.loads(line) for line in said.splitlines()]
    assert events[-1] == {
        "event": "finished",
        "procedure": "test-1",
        "ending": "done",
        "sentence": "It is there.",
    }
    assert [event.get("state") for event in events[:-1]] == ["running", "done"]


def test_what_fails_is_skipped_where_it_may_be(tmp_path: Path) -> None:
    plan = procedure(work_step(down), check_step(prechecks=(yes("The other checks passed."),)))
    finished, console, said = went(plan, tmp_path)
    assert finished.ending is Ending.DONE
    assert console.skipped == ["bring"]
    assert "failed    Bring it off: nexus is down." in said.splitlines(), "the step is named once"
    assert "this run is not interactive" in said


def test_what_may_not_be_skipped_ends_it(tmp_path: Path) -> None:
    finished, _, _ = went(procedure(work_step(down, skippable=False)), tmp_path)
    assert finished.ending is Ending.FAILED


@pytest.mark.parametrize(
    ("yes_", "optional", "ending", "sentence"),
    [
        (True, True, Ending.DONE, "It is there."),
        (False, True, Ending.DONE, "A test: done."),
        (False, False, Ending.CANCELLED, "Stopped before"),
    ],
)
def test_gates(tmp_path: Path, yes_: bool, optional: bool, ending: Ending, sentence: str) -> None:
    gate = Gate(GateKind.CONFIRM, prompt="Remove 3?", optional=optional)
    finished, _, said = went(procedure(work_step(good, make_gate=lambda context: gate)), tmp_path, yes=yes_)
    assert finished.ending is ending
    assert finished.message.startswith(sentence)
    assert "Remove 3?" in said


def test_a_typed_gate_is_never_passed(tmp_path: Path) -> None:
    gate = Gate(GateKind.PHRASE, phrase="masternode2")
    finished, _, _ = went(procedure(work_step(good, gate=gate)), tmp_path, yes=True)
    assert finished.ending is Ending.CANCELLED


def test_a_gate_for_people_alone_is_never_passed(tmp_path: Path) -> None:
    gate = Gate(GateKind.CONFIRM, prompt="It is too young. Take one all the same?")
    step = replace(work_step(good, make_gate=lambda context: gate), needs_screen=True)
    finished, _, said = went(procedure(step), tmp_path, yes=True)
    assert finished.ending is Ending.CANCELLED and "too young" in said and ON_SCREEN in said


def of_people(plan: Procedure) -> Procedure:
    return replace(plan, kind="restore", lockless=True)


@pytest.mark.parametrize("yes_", [True, False])
@pytest.mark.parametrize("optional", [True, False])
def test_what_people_decide_ends_at_its_first_question(tmp_path: Path, yes_: bool, optional: bool) -> None:
    gate = Gate(GateKind.CONFIRM, prompt="Are all nodes Ready?", optional=optional)
    plan = of_people(procedure(work_step(good, gate=gate), check_step()))
    finished, console, said = went(plan, tmp_path, yes=yes_)
    assert finished.ending is Ending.CANCELLED and console.skipped == []
    assert "Are all nodes Ready?" in said and said.rstrip().endswith(ON_SCREEN)


@pytest.mark.parametrize("as_json", [False, True], ids=["lines", "json"])
def test_a_proof_that_failed_is_never_passed_over_where_people_decide(tmp_path: Path, as_json: bool) -> None:
    def other(context: StepContext, report: Reporter) -> CheckResult:
        return CheckResult(False, "/a does not match the backup.")

    plan = of_people(procedure(work_step(other), check_step(prechecks=(yes("The other checks passed."),))))
    finished, console, said = went(plan, tmp_path, yes=True, as_json=as_json)
    assert finished.ending is Ending.FAILED and console.skipped == []
    assert "The other checks passed" not in said and ON_SCREEN in said.splitlines()[-1]


def test_where_nothing_is_asked_what_people_decided_is_followed_to_its_end(tmp_path: Path) -> None:
    finished, _, said = went(of_people(procedure(work_step(good))), tmp_path)
    assert finished.ending is Ending.DONE and ON_SCREEN not in said


def test_run_with_a_slow_api_returns_after_its_debug_pods_are_deleted(tmp_path):
    deleted = threading.Event()

    def delete_slowly():
        threading.Event().wait(0.3)
        deleted.set()

    run_headless(Console(procedure(work_step(good)), out=io.StringIO()), begin(tmp_path, delete_slowly))
    assert deleted.is_set()


def test_ctrl_c_while_debug_pods_are_deleted_keeps_the_result(tmp_path):
    over = threading.Event()

    def hang():
        os.kill(os.getpid(), signal.SIGINT)
        over.wait(GIVE_UP)

    finished = run_headless(Console(procedure(work_step(good)), out=io.StringIO()), begin(tmp_path, hang))
    over.set()
    assert finished.ending is Ending.DONE


def test_ctrl_c_leaves_the_script_of_a_restore_alone(tmp_path: Path) -> None:
    jobs, out = FakeJobs(needs=10_000), io.StringIO()

    def started(plan: Procedure, emit: Callable[[Event], None]) -> Engine:
        engine = Engine(plan, FakeWorld(), Journal(tmp_path), emit, jobs=jobs, intervals=QUICK)

        def course() -> None:
            threading.Timer(0.3, os.kill, (os.getpid(), signal.SIGINT)).start()
            engine.run()

        threading.Thread(target=course, daemon=True).start()
        return engine

    finished = run_headless(Console(of_people(procedure(job_step())), out=out), started)
    assert finished.ending is Ending.STOPPED and "is still running" in finished.message
    assert not jobs.cancelled


def test_ctrl_c_cancels(tmp_path: Path) -> None:
    def work(context: StepContext, report: Reporter) -> CheckResult:
        os.kill(os.getpid(), signal.SIGINT)
        assert report.cancelled.wait(GIVE_UP)
        raise NotAllowed("stopped")

    finished, _, _ = went(procedure(work_step(work)), tmp_path)
    assert finished.ending is Ending.STOPPED


class Full(io.StringIO):
    def write(self, text: str) -> int:
        raise OSError(errno.ENOSPC, "No space left on device")


def closed() -> io.StringIO:
    stream = io.StringIO()
    stream.close()
    return stream


@pytest.mark.parametrize("as_json", [False, True], ids=["lines", "json"])
@pytest.mark.parametrize("out", [Full(), closed(), None], ids=["full", "closed", "none"])
def test_a_run_that_nobody_reads_is_answered_and_ends(
    tmp_path: Path, out: io.StringIO | None, as_json: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("sys.stdout", None)
    # Only a main thread may catch signals.
    monkeypatch.setattr(Console, "handle_signals", lambda console: nullcontext())
    gate = Gate(GateKind.CONFIRM, prompt="Remove 3?", optional=True)
    console = Console(procedure(work_step(good, make_gate=lambda context: gate)), as_json=as_json, out=out)  # type: ignore[arg-type]
    ended: list[Finished] = []
    watch = threading.Thread(target=lambda: ended.append(run_headless(console, begin(tmp_path))), daemon=True)
    watch.start()
    watch.join(GIVE_UP)
    assert [finished.ending for finished in ended] == [Ending.DONE]
    assert console.skipped == ["bring"]


def test_a_pipe_that_closed_takes_nothing_more_and_raises_nothing() -> None:
    reads, writes = os.pipe()
    with os.fdopen(writes, "w") as stream:
        os.close(reads)
        print_line("first", stream)
        print_line("second", stream)


@pytest.mark.parametrize(
    ("line", "shown"),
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
        (
            "See why: etcdtui --config 'my clusters.toml' diagnose 'm2 (10.0.0.2)'",
            ["See why:", "etcdtui --config 'my clusters.toml' diagnose 'm2 (10.0.0.2)'"],
        ),
    ],
)
def test_a_terminal_breaks_no_word(line: str, shown: list[str], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("COLUMNS", "40")
    assert wrap_for_terminal(line, Terminal()).splitlines() == shown
    assert wrap_for_terminal(line, io.StringIO()) == line, "a pipe gets whole lines"
