"""The last line of a headless run starts with "done" only if every step succeeded."""

import io
import json
from pathlib import Path

from etcdtui.cli.runs.headless import Console
from etcdtui.procedures.engine.procedure import Goal
from etcdtui.procedures.journal.writer import Journal
from tests.support.procedures.fakes import (
    FakeJobs,
    make_check_step,
    make_job_step,
    make_passing_check,
    make_procedure,
    run_procedure,
)


def print_last_line(directory: Path, status: int, *, as_json: bool = False) -> str:
    needless = make_check_step(key="needless", skip_if=make_passing_check())
    plan, out = (
        make_procedure(
            make_job_step(), needless, make_check_step(goal=Goal(make_passing_check("All vote.")))
        ),
        io.StringIO(),
    )
    run_procedure(
        plan, Journal(directory), jobs=FakeJobs(status=status), user=Console(plan, True, as_json, out)
    )
    return out.getvalue().splitlines()[-1]


def test_last_line_starts_with_done_when_no_step_failed(tmp_path):
    assert print_last_line(tmp_path, 0) == "done      All vote."


def test_last_line_names_a_failed_step_that_was_skipped(tmp_path):
    assert print_last_line(tmp_path, 1) == "partly    Not done: “Do the long thing”. All vote."


def test_final_json_event_is_done_and_names_the_skipped_step(tmp_path):
    last = json.loads(print_last_line(tmp_path, 1, as_json=True))
    assert last["left"] == "1 step skipped"
    assert (last["ending"], last["sentence"]) == ("done", "Not done: “Do the long thing”. All vote.")
