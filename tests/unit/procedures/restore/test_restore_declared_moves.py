"""Every file that a restore moves is declared by its step, and the undo moves it back."""

from __future__ import annotations

import json

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.restore import undo_plan
from etcdtui.procedures.restore.earlier_runs import find_newest_restore_to_undo, require_undoable_restore
from etcdtui.procedures.restore.steps import run_script
from etcdtui.procedures.restore.undo_steps import UndoParameters, make_undo_steps
from tests.restoring import Restoring, decided
from tests.support.procedures.declared import PLANS
from tests.support.records import read_released_headers

RELEASED = [*read_released_headers("2787d0b"), *read_released_headers("52cd7cf4")]
RESTORES = [record for record in RELEASED if record["procedure"] in ("restore", "quorum-restore")]


def returned(told, *, ran=True):
    """Return the possible sources of each file that the undo moves back, by host and target."""
    undo = UndoParameters("20260921-160000", ran, beside=told.beside)
    found = {}
    for step in make_undo_steps(told, undo):
        if "etcdtui-put-back" in step.argv:
            _, target, *places = step.argv[step.argv.index("etcdtui-put-back") :]
            found[step.host, target] = places
        if "etcdtui-return" in step.argv:
            _, target, _, *places = step.argv[step.argv.index("etcdtui-return") :]
            found[step.host, target] = places
    return found


@pytest.mark.parametrize("name", [name for name in PLANS if name != "undone"])
def test_the_undo_returns_everything_that_a_step_declares_to_move(name):
    made = PLANS[name]
    moved = [change for step in made.steps for change in step.changes or () if change.moved_to or change.path]
    assert len(moved) > 3
    back = returned(made.decision)
    for change in moved:
        assert change.path, (
            f"{change.description}: declare it by steps/moved_files, so that the undo returns it"
        )
        there = back.get((change.host, change.path))
        assert there, f"the undo does not return {change.path}"
        assert set(change.undo_sources) <= set(there) and change.moved_to in (*there, "")


def test_a_step_moves_nothing_that_it_does_not_declare(tmp_path, monkeypatch):
    """On simulated hosts that write down every move."""
    sums = {f"{decided().restore_directory}/{f.name}": f.sha256 for f in decided().backup.files}
    monkeypatch.setattr(run_script, "compute_digest_on_host", lambda runner, sudo, path: sums[path])
    hosts = Restoring(tmp_path)
    hosts.run()
    declared = {
        (change.host, change.path, change.moved_to)
        for step in hosts.procedure.steps
        for change in step.changes or ()
    }
    moved = {
        (node.host, *what[1:]) for node in (hosts.one, hosts.two) for what in node.did if what[0] == "mv"
    }
    assert len(moved) == 6 and moved <= declared


@pytest.mark.parametrize("record", RESTORES, ids=lambda record: f"{record['title']} {len(record['steps'])}")
def test_a_restore_of_the_released_program_is_undone(record, tmp_path):
    """Each file is moved back from where the steps of that version put it."""
    record = record | {"id": "old"}
    moves = [step for step in record["steps"] if step["key"].startswith(("stop ", "aside "))]
    began = [{"at": 1.0, "kind": "command", "step": step["key"]} for step in moves]
    ended = [
        {"at": 2.0, "kind": "finished", "ending": "stopped", "sentence": ""},
        {"at": 3.0, "kind": "abandoned", "reason": "So."},
    ]
    lines = [json.dumps(line) for line in (record, *began, *ended)]
    (tmp_path / "old.jsonl").write_text("\n".join(lines) + "\n", "utf-8")
    journal = Journal(tmp_path)
    made = undo_plan.plan_undo(journal.read_run("old"), procedure_id="undo-1", stamp="20260921-160000")
    back = returned(made.decision.undone_restore)
    assert moves
    for step in moves:
        if step["argv"][-1].endswith("disable-etcd.sh"):
            continue
        *_, source, target = step["argv"]
        assert target in back[step["host"], source], step["key"]

    # The undo is recorded in the current format, and is still matched to this restore.
    assert find_newest_restore_to_undo(journal.list_runs()).id == "old"
    undone, _ = journal.open_run(made, 4.0)
    undone.write(5.0, "finished", ending="done", sentence="As before.")
    undone.close()
    assert find_newest_restore_to_undo(journal.list_runs()) is None
    with pytest.raises(NotAllowed, match="nothing left to undo"):
        require_undoable_restore(journal.read_run("old"), journal.list_runs(), 6.0)


def test_before_the_script_ran_its_folders_are_left_alone():
    """They may hold the files of an earlier restore."""
    told = decided()
    before = returned(told, ran=False)
    after = returned(told)
    for path in (told.recovery.member_directory, told.recovery.get_manifest_path("kube-apiserver")):
        at = (told.recovery.host, path)
        assert len(after[at]) > 1 and before[at] == after[at][-1:]
