"""An undo brings back exactly the data from before the restore."""

from __future__ import annotations

import shutil
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.restore.undo_plan import UndoRequest
from tests.support.clusters.views import NOW
from tests.support.restore.journaled_restore import (
    MOVED_MANIFEST,
    make_command_entries,
    write_restore_journal,
)
from tests.support.restore.sandbox import RestoreSandbox, sandbox
from tests.support.restore.sandbox_undo import (
    assert_original_state,
    make_undo_plan,
    mark_original_data,
    run_plan_commands,
    simulate_restore_script,
)

pytestmark = pytest.mark.tier("ci")

__all__ = ["sandbox"]

STAMPS = ("20260921-143000", "20260922-100000")


@pytest.fixture
def undo_procedure(sandbox: RestoreSandbox) -> Procedure:
    """The undo of a restore that was completed."""
    mark_original_data(sandbox)
    sandbox.stop_all()
    sandbox.run_command("stop etcd masternode1")
    sandbox.run_command("safe")
    simulate_restore_script(sandbox)
    return make_undo_plan(sandbox, ["stop etcd masternode2", "safe", "restore"])


def test_undo_uses_the_safety_copy_if_the_moved_data_is_gone(
    sandbox: RestoreSandbox, undo_procedure: Procedure
) -> None:
    shutil.rmtree(sandbox.decision.previous_data)
    assert undo_procedure.get_step("begin").prechecks[-1](sandbox.context).allowed
    run_plan_commands(sandbox, undo_procedure)
    assert_original_state(sandbox.recovery_host)
    assert_original_state(sandbox.other_host)


def test_earlier_restore_cannot_be_undone_before_a_later_restore(tmp_path: Path) -> None:
    """On the recovery host, the later restore has put its data where the earlier one kept its own."""
    operations, first = write_restore_journal(
        tmp_path, *make_command_entries("stop etcd masternode1", f"{MOVED_MANIFEST}.")
    )
    journal = Journal(tmp_path / "journal")
    journal.abandon(first.id, "Another backup is better.", NOW)
    second = replace(
        first, id="restore-2", title="Restore it again", decision=replace(first.decision, stamp=STAMPS[1])
    )
    record, _ = journal.open_run(second, NOW + 60)
    for entry in make_command_entries("stop etcd masternode1", f"{MOVED_MANIFEST.replace(*STAMPS)}."):
        record.write(NOW + 61, entry.kind, entry.step, **entry.facts)
    record.write(NOW + 62, "finished", ending="done", sentence="It is restored.")
    record.close()
    with pytest.raises(NotAllowed, match="“Restore it again” ran later, and must be undone first"):
        operations.plan(UndoRequest(first.id))
    assert operations.plan(UndoRequest(second.id)).kind == "restore-undone"
