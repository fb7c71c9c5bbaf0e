"""A journal that contains a restore, and builders for its entries."""

from pathlib import Path
from typing import Any, cast

from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.reader import JournalEntry
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.service import Operations
from tests.support.procedures.fakes import FakeContext
from tests.support.restore.builders import (
    NOW,
    make_backup_copy,
    make_restore_plan,
    make_restore_survey,
    make_survivors,
)

MOVED_MANIFEST = "/etc/kubernetes/etcd-pod.restore-20260921-143000.yaml"


def make_plan_for_third_node() -> Procedure:
    return make_restore_plan(
        make_restore_survey(
            make_backup_copy(), surviving=make_survivors(900, 900, 900, running=frozenset({3}))
        ),
        host="masternode3",
    )


def make_entry(step: str, kind: str, **facts: object) -> JournalEntry:
    return JournalEntry("restore-1", NOW, kind, step, facts)


def make_command_entries(step: str, message: str, *, status: int = 0, stdout: str = "") -> list[JournalEntry]:
    """Return the entries that the engine writes for a command that ran and was verified."""
    return [
        make_entry(step, "state", state="running", sentence=""),
        make_entry(step, "command", host="h", argv=["x"]),
        make_entry(step, "ended", status=status, stdout=stdout, stderr=""),
        make_entry(step, "state", state="done" if status == 0 else "failed", sentence=message),
    ]


def write_restore_journal(directory: Path, *entries: JournalEntry) -> tuple[Operations, Procedure]:
    """Write a journal that contains a restore with these entries."""
    context = FakeContext(make_restore_survey(make_backup_copy()).view)
    context.name, context.read_only = "prod", False  # type: ignore[attr-defined]
    journal, planned = Journal(directory / "journal"), make_plan_for_third_node()
    record, _ = journal.open_run(planned, NOW)
    for journal_entry in entries:
        record.write(
            NOW,
            journal_entry.kind,
            **({"step": journal_entry.step} if journal_entry.step else {}),
            **journal_entry.facts,
        )
    record.close()
    return Operations(cast(Any, context), directory), planned
