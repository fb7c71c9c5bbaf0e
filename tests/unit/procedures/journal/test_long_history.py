"""Lists that skip the body of a routine run that is over, and never hide one that is not."""

import json
from contextlib import closing
from pathlib import Path

import pytest

from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.reports.run_text import format_journal, format_run_summary
from tests.support.clusters.views import NOW
from tests.support.procedures.fakes import make_check_step, make_procedure


def write_run(journal: Journal, run_id: str, ending: str) -> Path:
    record, _ = journal.open_run(make_procedure(make_check_step(), id_=run_id), NOW)
    with closing(record):
        record.write(NOW + 1, "state", "check", state="done")
        if ending:
            record.write(NOW + 2, "finished", ending=ending)
    return record.path


@pytest.mark.parametrize(
    ("run_id", "ending", "is_current"),
    [
        ("backup-1", "done", False),
        ("prune-1", "cancelled", False),
        ("backup-1", "", True),
        ("backup-1", "stopped", True),
        ("backup-1", "failed", True),
        ("restore-1", "done", True),
    ],
)
def test_only_routine_runs_that_are_over_are_not_current(tmp_path, run_id, ending, is_current):
    journal = Journal(tmp_path)
    write_run(journal, run_id, ending)
    (run,) = journal.list_runs()
    assert journal.list_current_runs() == ([run] if is_current else [])
    assert journal.list_current_runs(since=NOW) == [run]
    assert [*map(format_run_summary, journal.list_outlines())] == [format_run_summary(run)]


def test_finished_run_is_current_again_once_its_last_line_is_damaged(tmp_path):
    journal = Journal(tmp_path)
    path = write_run(journal, "backup-1", "done")
    assert journal.list_current_runs() == []
    path.write_bytes(path.read_bytes()[:-2] + b"x\n")
    for (run,) in (journal.list_current_runs(), journal.list_outlines()):
        assert run.is_resumable and run.unreadable_lines == 1


def test_json_has_every_entry_of_a_routine_run(tmp_path):
    journal = Journal(tmp_path)
    write_run(journal, "backup-1", "done")
    kinds = [json.loads(line)["kind"] for line in format_journal(journal, None, as_json=True)]
    assert kinds == ["header", "state", "finished"]
