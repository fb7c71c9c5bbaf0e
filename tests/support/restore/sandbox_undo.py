"""Helpers that plan and run the undo of a restore in the sandbox."""

from __future__ import annotations

from collections.abc import Sequence

from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.reader import JournalEntry, RunRecord
from etcdtui.procedures.restore import undo_plan
from tests.support.records import make_record, serialize_decision
from tests.support.restore.sandbox import RestoreSandbox

OLD = "of before the restore"


def make_stopped_run(
    sandbox: RestoreSandbox,
    started_steps: Sequence[str],
    finished_steps: Sequence[str] | None = None,
    *,
    abandoned: bool = True,
) -> RunRecord:
    """Return the record of a restore that stopped after these steps."""
    entries = [JournalEntry("r", 1.0, "command", step) for step in started_steps]
    entries += [
        JournalEntry("r", 2.0, "ended", step)
        for step in (started_steps if finished_steps is None else finished_steps)
    ]
    entries.append(JournalEntry("r", 3.0, "finished", "", {"ending": "stopped", "sentence": "Stopped."}))
    if abandoned:
        entries.append(JournalEntry("r", 4.0, "abandoned", "", {"reason": "Put back."}))
    return make_record("restore", serialize_decision(sandbox.decision), entries)


def make_undo_plan(sandbox: RestoreSandbox, started_steps: Sequence[str]) -> Procedure:
    return undo_plan.plan_undo(
        make_stopped_run(sandbox, started_steps), procedure_id="undo-1", stamp="20260921-160000"
    )


def mark_original_data(sandbox: RestoreSandbox) -> None:
    for host in (sandbox.recovery_host, sandbox.other_host):
        host.path("/var/lib/etcd/member/old").write_text(OLD)
