"""The undo of a restore, on hosts that are local directories."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.procedures.engine.procedure import HostCommand, Step
from etcdtui.procedures.move_aside import build_move_command
from etcdtui.procedures.restore import undo_plan, undo_steps
from etcdtui.procedures.restore.step_order import make_steps_for_decision
from etcdtui.procedures.restore.steps.moved_files import make_move_change
from etcdtui.procedures.states import GateKind
from tests.support.records import rebuild_from_record
from tests.support.restore.steps import Place, place
from tests.support.restore.undo import OLD, carry_out, mark, old_again, run_of, script_ran, undo

pytestmark = pytest.mark.long

__all__ = ["place"]


def test_after_a_whole_restore_everything_old_is_back_and_the_new_is_kept(place: Place) -> None:
    mark(place)
    place.stop_all()
    place.do("stop etcd masternode1")
    place.do("safe")
    script_ran(place)
    made = undo(place, ["stop etcd masternode2", "safe", "restore"])
    carry_out(place, made)
    old_again(place.one)
    old_again(place.two)
    for host in (place.one, place.two):
        kept = host.at("/var/lib/etcd-restore-20260921-160000/new")
        assert kept.read_text() == "restored"
    assert Path(place.decided.safety_copy, "member", "old").read_text() == OLD  # the copy stays


def test_after_a_restore_that_was_stopped_early_what_it_moved_is_back(place: Place) -> None:
    mark(place)
    place.runs()
    place.do("stop etcd masternode2")
    carry_out(place, undo(place, ["stop etcd masternode2"]))
    old_again(place.one)
    old_again(place.two)


def test_nothing_is_put_back_while_anything_runs(place: Place) -> None:
    mark(place)
    place.stop_all()
    made = undo(place, ["stop etcd masternode2"])
    step = next(s for s in made.steps if s.key == "data masternode2")
    verdict = step.prechecks[0](place.context)
    assert not verdict.allowed and "is still on masternode1" in verdict.reason


def test_the_first_gate_wants_the_cluster_named_and_nothing_is_deleted(place: Place) -> None:
    made = undo(place, ["stop etcd masternode2", "restore"])
    gate = made.get_step("begin").gate
    assert gate.kind is GateKind.PHRASE and gate.phrase == "put prod back"
    assert all("rm" not in step.argv for step in made.steps) and made.needs_locks
    again = rebuild_from_record(made)
    assert [(s.key, s.argv) for s in again.steps] == [(s.key, s.argv) for s in made.steps]


def test_data_is_set_aside_for_the_old_data_not_to_join_anew(place: Place) -> None:
    steps = undo(place, ["stop etcd masternode2", "restore"]).steps
    assert any(step.key.startswith("aside ") for step in steps)
    for step in steps:
        if step.key.startswith("aside "):
            assert "makes way for the old data" in step.explanation and "new member" not in step.explanation


def test_what_cannot_be_undone_is_refused(place: Place) -> None:
    with pytest.raises(NotAllowed, match="has not finished"):
        undo_plan.plan_undo(run_of(place, ["restore"], abandoned=False), procedure_id="u", stamp="s")
    with pytest.raises(NotAllowed, match="nothing to undo"):
        undo(place, ["prove"])
    with pytest.raises(NotAllowed, match="may still be running on masternode1"):
        undo_plan.plan_undo(
            run_of(place, ["stop etcd masternode2", "restore"], ["stop etcd masternode2"]),
            procedure_id="u",
            stamp="s",
        )


def test_any_other_file_that_a_step_moves_returns_to_its_place(
    place: Place, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The undo does not need to know the step, because the step declares what it moves."""
    told, path = place.decided, "/etc/kubernetes/some.conf"
    at = {host.name: str(host.at(path)) for host in (place.one, place.two)}
    steps = [
        Step(
            f"conf {master.host}",
            "Move a file",
            "",
            host=master.host,
            action=HostCommand(
                build_move_command((), at[master.host], told.get_moved_file_path(at[master.host]))
            ),
            changes=(
                make_move_change(
                    master, at[master.host], told.get_moved_file_path(at[master.host]), description="a file"
                ),
            ),
        )
        for master in (told.recovery, *told.reachable_others)
    ]
    monkeypatch.setattr(
        undo_steps, "make_steps_for_decision", lambda decision: (*make_steps_for_decision(decision), *steps)
    )
    place.one.at(path).write_text("old")  # the other host has no such file
    place.stop_all()
    for step in steps:
        subprocess.run(step.argv, check=True)
    assert not place.one.at(path).exists()
    place.one.at(path).write_text("new")
    carry_out(place, undo(place, ["stop etcd masternode2"]))
    assert place.one.at(path).read_text() == "old" and not place.two.at(path).exists()
    assert place.one.at(f"{path}.restore-20260921-160000").read_text() == "new"
