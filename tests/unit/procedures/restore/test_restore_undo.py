"""The undo of a restore, on hosts that are local directories."""

import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.procedures.engine.procedure import HostCommand, Step
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.move_aside import build_move_command
from etcdtui.procedures.restore.earlier_runs import require_undoable_restore
from etcdtui.procedures.restore.step_order import make_steps_for_decision
from etcdtui.procedures.restore.steps.moved_files import make_move_change
from etcdtui.procedures.restore.undo import undo_files
from etcdtui.procedures.restore.undo.undo_plan import UndoRequest
from etcdtui.procedures.states import GateKind
from tests.support.clusters.views import NOW
from tests.support.records import rebuild_from_record
from tests.support.restore.builders import make_move_back_plan
from tests.support.restore.journaled_restore import (
    MOVED_MANIFEST,
    make_command_entries,
    write_restore_journal,
)
from tests.support.restore.sandbox import RestoreSandbox, sandbox

pytestmark = pytest.mark.tier("ci")

STAMPS = ("20260921-143000", "20260922-100000")

__all__ = ["sandbox"]


def test_undo_is_confirmed_by_typing_the_cluster_name_and_deletes_nothing(sandbox: RestoreSandbox) -> None:
    plan = make_move_back_plan(sandbox.decision, ran=True)
    gate = plan.get_step("begin").gate
    assert gate.kind is GateKind.PHRASE and gate.phrase == "put prod back"
    assert all("rm" not in step.argv for step in plan.steps) and plan.needs_locks
    again = rebuild_from_record(plan)
    assert [(s.key, s.argv) for s in again.steps] == [(s.key, s.argv) for s in plan.steps]


def test_undo_explains_that_current_data_is_moved_aside_to_make_way_for_the_old_data(
    sandbox: RestoreSandbox,
) -> None:
    steps = make_move_back_plan(sandbox.decision, ran=True).steps
    assert any(step.key.startswith("aside ") for step in steps)
    for step in steps:
        if step.key.startswith("aside "):
            assert "makes way for the old data" in step.explanation and "new member" not in step.explanation


def test_undo_moves_back_any_file_that_a_restore_step_declares_as_moved(
    sandbox: RestoreSandbox, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The undo does not need to know the step, because the step declares what it moves."""
    decision, path = sandbox.decision, "/etc/kubernetes/some.conf"
    paths = {host.name: str(host.path(path)) for host in (sandbox.recovery_host, sandbox.other_host)}
    steps = [
        Step(
            f"conf {node.host}",
            "Move a file",
            "",
            host=node.host,
            action=HostCommand(
                build_move_command((), paths[node.host], decision.get_moved_file_path(paths[node.host]))
            ),
            changes=(
                make_move_change(
                    node,
                    paths[node.host],
                    decision.get_moved_file_path(paths[node.host]),
                    description="a file",
                ),
            ),
        )
        for node in (decision.recovery, *decision.reachable_others)
    ]
    monkeypatch.setattr(
        undo_files, "make_steps_for_decision", lambda decision: (*make_steps_for_decision(decision), *steps)
    )
    sandbox.recovery_host.path(path).write_text("old")  # the other host has no such file
    for step in steps:
        subprocess.run(step.argv, check=True)
    assert not sandbox.recovery_host.path(path).exists()
    sandbox.recovery_host.path(path).write_text("new")
    for step in make_move_back_plan(decision).steps:
        if "etcdtui-return" in step.argv:
            subprocess.run(step.argv, check=True)
            assert step.goal.check(sandbox.context).allowed
    assert (
        sandbox.recovery_host.path(path).read_text() == "old" and not sandbox.other_host.path(path).exists()
    )
    assert sandbox.recovery_host.path(f"{path}.restore-20260921-160000").read_text() == "new"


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
    with pytest.raises(NotAllowed, match="“Restore it again” ran later, 0 seconds ago"):
        operations.plan(UndoRequest(first.id))
    require_undoable_restore(journal.read_run(second.id), journal.list_runs(), NOW + 63)
