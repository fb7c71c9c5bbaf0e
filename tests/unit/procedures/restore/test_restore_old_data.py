"""An undo brings back exactly the data from before the restore, or is refused before it stops anything."""

from __future__ import annotations

import shutil
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.restore.undo_plan import UndoRequest
from tests.support.restore.changes import ASIDE, ended, kept
from tests.support.restore.steps import Place, place
from tests.support.restore.undo import carry_out, mark, old_again, script_ran, undo
from tests.views import NOW

pytestmark = pytest.mark.long

__all__ = ["place"]

STAMPS = ("20260921-143000", "20260922-100000")


@pytest.fixture
def back(place: Place) -> Procedure:
    """The undo of a restore that was completed."""
    mark(place)
    place.stop_all()
    place.do("stop etcd masternode1")
    place.do("safe")
    script_ran(place)
    return undo(place, ["stop etcd masternode2", "safe", "restore"])


def before_anything_stops(place: Place, back: Procedure) -> CheckResult:
    return back.get_step("begin").prechecks[-1](place.context)


def test_nothing_is_stopped_where_the_old_data_was_deleted(place: Place, back: Procedure) -> None:
    """The end of a restore advises deleting it after a few healthy days."""
    assert before_anything_stops(place, back).allowed
    shutil.rmtree(place.decided.get_moved_data_path(place.other))
    verdict = before_anything_stops(place, back)
    assert not verdict.allowed and "The old data of masternode2 is gone" in verdict.reason


def test_where_another_restore_moved_it_on_the_safety_copy_returns(place: Place, back: Procedure) -> None:
    shutil.rmtree(place.decided.previous_data)
    assert before_anything_stops(place, back).allowed
    carry_out(place, back)
    old_again(place.one)
    old_again(place.two)


@pytest.mark.parametrize("host", ["masternode1", "masternode2"])
def test_data_that_etcd_made_since_it_was_stopped_is_not_taken_for_the_old(
    place: Place, back: Procedure, host: str
) -> None:
    """A rollout was in progress, and wrote the manifest again."""
    step = back.get_step(f"data {host}")
    carry_out(place, replace(back, steps=back.steps[: back.steps.index(step)]))
    made = Path(
        place.one.master.member_directory if host == "masternode1" else place.two.master.member_directory
    )
    (made / "snap").mkdir(parents=True)
    assert step.already_done is not None and not step.already_done(place.context).allowed
    verdict = step.prechecks[-1](place.context)
    assert not verdict.allowed and f"Move {made} away, then try again" in verdict.reason
    shutil.rmtree(made)
    carry_out(place, replace(back, steps=back.steps[back.steps.index(step) :]))
    old_again(place.one)
    old_again(place.two)


def test_a_restore_before_another_one_is_undone_after_it(tmp_path: Path) -> None:
    """On the recovery host, the later restore has put its data where the earlier one kept its own."""
    operations, first = kept(tmp_path, *ended("stop etcd masternode1", f"{ASIDE}."))
    journal = Journal(tmp_path / "journal")
    journal.abandon(first.id, "Another backup is better.", NOW)
    second = replace(
        first, id="restore-2", title="Restore it again", decision=replace(first.decision, stamp=STAMPS[1])
    )
    record, _ = journal.open_run(second, NOW + 60)
    for one in ended("stop etcd masternode1", f"{ASIDE.replace(*STAMPS)}."):
        record.write(NOW + 61, one.kind, one.step, **one.facts)
    record.write(NOW + 62, "finished", ending="done", sentence="It is restored.")
    record.close()
    with pytest.raises(NotAllowed, match="“Restore it again” ran later, and must be undone first"):
        operations.plan(UndoRequest(first.id))
    assert operations.plan(UndoRequest(second.id)).kind == "restore-undone"
