"""Procedures that the released programs ran in a lab until they were killed.

The drivers in ``tests/live`` made these records. Each prefix of one is a run that was interrupted earlier.
"""

from dataclasses import replace

import pytest

from etcdtui.procedures import registry
from etcdtui.procedures.engine.history import build_history
from etcdtui.procedures.journal.reader import read_record
from etcdtui.procedures.reports.run_text import format_run_details
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.change_report import has_changes_to_undo
from etcdtui.procedures.restore.script_output import may_have_started_etcd
from tests.support.records import RELEASED

RECORDS = sorted(RELEASED.glob("runs-*/*.jsonl"))
with_each_record = pytest.mark.parametrize(
    "path", RECORDS, ids=lambda path: f"{path.parent.name}-{path.stem}"
)


@with_each_record
def test_killed_run_is_rebuilt_and_shows_whether_the_restored_etcd_started(path):
    run = read_record(path)
    procedure = registry.rebuild_procedure(run)
    if run.kind == "replace":
        assert build_history(run.entries).get_step("remove").succeeded
        return
    if run.kind != "restore-undone":
        assert has_changes_to_undo(run)
        has_run_script = any(entry.step == step_keys.SCRIPT for entry in run.entries)
        assert may_have_started_etcd(build_history(run.entries).get_step(step_keys.SCRIPT)) == has_run_script
    else:
        assert procedure.decision.undo.may_have_started_etcd


@pytest.mark.tier("ci")
@with_each_record
def test_run_killed_in_any_state_can_be_opened(path):
    run = read_record(path)
    ends = [index + 1 for index, entry in enumerate(run.entries) if entry.kind == "state"]
    assert ends
    for end in ends:
        earlier = replace(run, entries=run.entries[:end])
        assert earlier.is_resumable and format_run_details(earlier)
