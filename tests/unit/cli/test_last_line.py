"""The last line of a headless run starts with "done" only if every step succeeded."""

from __future__ import annotations

import io
import json
from pathlib import Path

from etcdtui.cli.runs.headless import Console
from etcdtui.procedures.engine.procedure import Goal
from etcdtui.procedures.journal.writer import Journal
from tests.procedures import FakeJobs, check_step, job_step, procedure, run, yes


def print_last_line(folder: Path, status: int, *, as_json: bool = False) -> str:
    needless = check_step(key="needless", skip_if=yes())
    made, out = procedure(job_step(), needless, check_step(goal=Goal(yes("All vote.")))), io.StringIO()
    run(made, Journal(folder), jobs=FakeJobs(status=status), human=Console(made, True, as_json, out))
    return out.getvalue().splitlines()[-1]


def test_a_run_without_a_failure_ends_with_done(tmp_path: Path) -> None:
    assert print_last_line(tmp_path, 0) == "done      All vote."


def test_a_run_that_skipped_a_failed_step_ends_by_naming_it(tmp_path: Path) -> None:
    assert print_last_line(tmp_path, 1) == "partly    Not done: “Do the long thing”. All vote."


def test_json_after_a_skipped_step_keeps_its_ending_and_names_the_step(tmp_path: Path) -> None:
    last = json.loads(print_last_line(tmp_path, 1, as_json=True))
    assert last["left"] == "1 step skipped"
    assert (last["ending"], last["sentence"]) == ("done", "Not done: “Do the long thing”. All vote.")
