"""Every file that a restore moves is declared by its step, and the undo moves it back."""

import json
from dataclasses import replace

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.registry import read_decision
from etcdtui.procedures.restore.earlier_runs import (
    find_newest_restore_to_undo,
    require_undoable_restore,
)
from tests.support.procedures.restore_variants import RESTORE_VARIANTS
from tests.support.records import read_released_headers
from tests.support.restore.builders import make_move_back_plan
from tests.support.restore.etcdctl_responses import make_decision_for_first_node

RESTORES = [
    record
    for release in ("0.1.0a", "0.1.0b", "0.5.0", "0.9.0")
    for record in read_released_headers(release)
    if record["procedure"] in ("restore", "quorum-restore")
]


def collect_undo_moves(decision, *, ran=True):
    """Return the possible sources of each file that the undo moves back, by host and target."""
    moves_back = {}
    for step in make_move_back_plan(decision, ran=ran).steps:
        if "etcdtui-put-back" in step.argv:
            _, target, *sources = step.argv[step.argv.index("etcdtui-put-back") :]
            moves_back[step.host, target] = sources
        if "etcdtui-return" in step.argv:
            _, target, _, *sources = step.argv[step.argv.index("etcdtui-return") :]
            moves_back[step.host, target] = sources
    return moves_back


@pytest.mark.parametrize("name", [name for name in RESTORE_VARIANTS if "undone" not in name])
def test_undo_moves_back_every_file_that_a_step_declares(name):
    plan = RESTORE_VARIANTS[name]
    moved = [change for step in plan.steps for change in step.changes or () if change.moved_to or change.path]
    assert len(moved) > 3
    moves_back = collect_undo_moves(plan.decision)
    for change in moved:
        assert change.path, (
            f"{change.description}: declare it by steps/moved_files, so that the undo returns it"
        )
        sources = moves_back.get((change.host, change.path))
        assert sources, f"the undo does not return {change.path}"
        # Once the script has moved the data, the undo is a second restore.
        sources = {*sources, f"{plan.decision.moved_data}/member"}
        assert set(change.undo_sources) <= sources and change.moved_to in (*sources, "")


@pytest.mark.parametrize("record", RESTORES, ids=lambda record: f"{record['title']} {len(record['steps'])}")
def test_restore_recorded_by_a_released_version_can_be_undone(record, tmp_path):
    """Each file is moved back from where the steps of that version put it."""
    record = record | {"id": "old"}
    moves = [step for step in record["steps"] if step["key"].startswith(("stop ", "aside "))]
    command_entries = [{"at": 1.0, "kind": "command", "step": step["key"]} for step in moves]
    end_entries = [
        {"at": 2.0, "kind": "finished", "ending": "stopped", "sentence": ""},
        {"at": 3.0, "kind": "abandoned", "reason": "So."},
    ]
    lines = [json.dumps(line) for line in (record, *command_entries, *end_entries)]
    (tmp_path / "old.jsonl").write_text("\n".join(lines) + "\n", "utf-8")
    journal = Journal(tmp_path)
    plan = make_move_back_plan(read_decision(journal.read_run("old"), object))
    moves_back = collect_undo_moves(plan.decision.undone_restore)
    assert moves
    for step in moves:
        if step["argv"][-1].endswith("disable-etcd.sh"):
            continue
        *_, source, target = step["argv"]
        assert target in moves_back[step["host"], source], step["key"]

    # The undo is recorded in the current format, and is still matched to this restore.
    assert find_newest_restore_to_undo(journal.list_runs()).id == "old"
    undone, _ = journal.open_run(plan, 4.0)
    undone.write(5.0, "finished", ending="done", sentence="As before.")
    undone.close()
    assert find_newest_restore_to_undo(journal.list_runs()) is None
    with pytest.raises(NotAllowed, match="nothing left to undo"):
        require_undoable_restore(journal.read_run("old"), journal.list_runs(), 6.0)


def test_undo_ignores_the_scripts_directories_if_the_script_never_ran():
    """They may hold the files of an earlier restore."""
    decision = replace(make_decision_for_first_node(), stops_all_pods_first=False)
    before = collect_undo_moves(decision, ran=False)
    after = collect_undo_moves(decision)
    for path in (decision.recovery.member_directory, decision.recovery.get_manifest_path("kube-apiserver")):
        key = (decision.recovery.host, path)
        script_directories = (decision.moved_data, decision.moved_manifests)
        assert not any(source.startswith(script_directories) for source in before[key])
        assert set(before[key]) < set(after[key])
