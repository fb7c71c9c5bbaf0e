"""The changes that a restore made, derived from its record alone, and the commands that undo them."""

from __future__ import annotations

import shlex
from dataclasses import replace
from pathlib import Path
from typing import Any, cast

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.procedures.engine.history import build_history
from etcdtui.procedures.engine.procedure import Goal, Procedure
from etcdtui.procedures.journal.reader import JournalEntry, RunRecord
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.reports.run_text import format_run_details
from etcdtui.procedures.restore import undo_plan
from etcdtui.procedures.restore.change_report import (
    NO_CHANGES_MESSAGE,
    UNKNOWN_CHANGES_MESSAGE,
    advise_resuming,
    advise_undoing,
    format_change_report,
    has_changes_to_undo,
    list_changes,
    summarise_changes,
)
from etcdtui.procedures.restore.decision import FreshBackup
from etcdtui.procedures.restore.host_state import NO_MANIFEST_CLAUSE
from etcdtui.procedures.restore.undo_plan import UndoRequest
from etcdtui.procedures.states import Ending, UserChoice
from tests import procedures
from tests.procedures import FakeRunner, FakeWorld, command_step, yes
from tests.support.restore import etcd_alone as test_restore_etcd_alone
from tests.support.restore import quorum as test_restore_quorum
from tests.support.restore.changes import ASIDE, ended, entry, kept, made
from tests.support.restore.plan import NOW, decided, looked, placed, survivors

DATA = "/var/lib/etcd-restore-20260921-143000"


def began(step: str) -> list[JournalEntry]:
    """Return the entries of a command whose end was not recorded."""
    return [entry(step, "command", host="h", argv=["x"])]


def worked(step: str, sentence: str = "") -> list[JournalEntry]:
    """Return the entries of local work, which is done if it has a message."""
    done = [entry(step, "state", state="done", sentence=sentence)] if sentence else []
    return [entry(step, "work"), *done]


def run_of(folder: Path, *entries: JournalEntry, procedure: Procedure | None = None) -> RunRecord:
    journal = Journal(folder)
    record, _ = journal.open_run(procedure or made(), NOW)
    record.close()
    run = journal.read_run((procedure or made()).id)
    return replace(run, entries=(*run.entries, *entries))


def test_before_anything_ran_nothing_is_changed(tmp_path: Path) -> None:
    waiting = entry("begin", "state", state="waiting for you", sentence="Type prod.")
    run = run_of(tmp_path, waiting)
    assert (
        list_changes(run) == ()
        and format_change_report(run) == [NO_CHANGES_MESSAGE]
        and not has_changes_to_undo(run)
    )
    assert summarise_changes(made(), build_history(run.entries)) == NO_CHANGES_MESSAGE


def test_each_move_is_told_with_its_host_and_the_exact_way_back(tmp_path: Path) -> None:
    kept = f"etcd on masternode1 is stopped; its manifest is {ASIDE}."
    run = run_of(
        tmp_path,
        *ended("stop etcd masternode1", kept),
        *ended("aside masternode1", f"The data of masternode1 is kept as {DATA}."),
    )
    manifest, data = list_changes(run)
    assert manifest.host == data.host == "masternode1" and manifest.is_certain and data.is_certain
    assert shlex.split(manifest.undo) == [
        *("sudo", "-n", "mv", "-n", "--"),
        *(ASIDE, "/etc/kubernetes/manifests/etcd-pod.yaml"),
    ]
    assert shlex.split(data.undo)[2:] == ["mv", "-n", "-T", "--", DATA, "/var/lib/etcd/member"]
    said = format_change_report(run)
    assert said[1] == "  masternode1" and has_changes_to_undo(run)
    assert said.index(f"      undo: {data.undo}") < said.index(f"      undo: {manifest.undo}")
    assert ":undo" in said[-1]
    assert (
        summarise_changes(made(), build_history(run.entries))
        == f"{advise_undoing()} On masternode1: moved to {ASIDE} and {DATA}."
    )


def test_the_way_back_that_is_told_really_leads_back(tmp_path: Path) -> None:
    """The commands run exactly as reported, on local files."""
    import subprocess

    from etcdtui.openshift.paths import Layout
    from etcdtui.procedures.restore import plan

    root = tmp_path / "root"
    layout = Layout(root=str(root), sudo=())
    seen = looked(placed(), found=survivors(900, 900, 900, running=frozenset({3})))
    planned = plan.plan_restore(
        seen, lambda name: layout, procedure_id="restore-1", stamp="s", backup=None, host="masternode3"
    )
    manifest, data = root / "etc/kubernetes/manifests/etcd-pod.yaml", root / "var/lib/etcd/member"
    for path, text in ((manifest, "pod"), (data / "db", "data")):
        path.parent.mkdir(parents=True)
        path.write_text(text)
    entries: list[JournalEntry] = []
    for key in ("stop etcd masternode1", "aside masternode1"):
        step = planned.get_step(key)
        subprocess.run(step.argv, check=True)
        entries += ended(key, f"It is kept as {step.argv[-1]}.")
    assert not manifest.exists() and not data.exists()
    run = run_of(tmp_path / "journal", *entries, procedure=planned)
    for change in sorted(list_changes(run), key=lambda one: one.undo_order):
        subprocess.run(shlex.split(change.undo), check=True)
    assert manifest.read_text() == "pod" and (data / "db").read_text() == "data"


def test_where_there_was_nothing_to_be_moved_nothing_is_told(tmp_path: Path) -> None:
    none = f"etcd on masternode1 is stopped; {NO_MANIFEST_CLAUSE}"
    assert list_changes(run_of(tmp_path, *ended("stop etcd masternode1", none))) == ()
    empty = ended("aside masternode1", "There is no data of etcd on masternode1.")
    assert list_changes(run_of(tmp_path / "1", *empty)) == ()
    refused = ended("stop etcd masternode1", "mv: permission denied", status=1)
    assert list_changes(run_of(tmp_path / "2", *refused)) == ()


def test_damaged_facts_are_no_facts(tmp_path: Path) -> None:
    done = entry("aside masternode1", "state", state="done", sentence="Kept.", facts={"paths": 7})
    assert list_changes(run_of(tmp_path, *began("aside masternode1"), done)) == ()


def test_a_command_whose_end_is_not_on_record_is_told_as_not_known(tmp_path: Path) -> None:
    run = run_of(tmp_path, *began("stop etcd masternode1"))
    (change,) = list_changes(run)
    assert not change.is_certain and change.undo
    assert change.clause == f"perhaps the manifest of etcd was moved to {ASIDE}"
    assert f"On masternode1: possibly moved to {ASIDE}." in summarise_changes(
        made(), build_history(run.entries)
    )
    assert "does not show whether this happened" in "\n".join(
        format_change_report(run_of(tmp_path / "2", *began("aside masternode1")))
    )


def test_what_was_found_done_after_an_interruption_is_sure(tmp_path: Path) -> None:
    found = entry("aside masternode1", "state", state="done", sentence=f"Kept as {DATA}.")
    (change,) = list_changes(run_of(tmp_path, *began("aside masternode1"), found))
    assert change.is_certain and change.moved_to == DATA


def test_a_step_that_was_tried_again_is_not_forgotten(tmp_path: Path) -> None:
    """The move succeeded but its verification failed, and the second attempt found it done."""
    step = "stop etcd masternode1"
    first = [
        entry(step, "command", host="h", argv=["x"]),
        entry(step, "ended", status=0, stdout="", stderr=""),
        entry(step, "state", state="failed", sentence="On masternode1 etcd still runs."),
        entry(step, "attempt", number=2),
        entry(
            step, "state", state="done", sentence=f"etcd on masternode1 is stopped; its manifest is {ASIDE}."
        ),
    ]
    (change,) = list_changes(run_of(tmp_path, *first))
    assert change.is_certain and ASIDE in change.undo


def test_an_attempt_that_is_made_anew_does_not_forget_the_first(tmp_path: Path) -> None:
    again = entry("aside masternode1", "attempt", number=2)
    (change,) = list_changes(run_of(tmp_path, *ended("aside masternode1", "Failed.", status=1), again))
    assert change.clause.startswith("perhaps etcd's data was moved")


STOPPING = "...stopping etcd-pod.yaml\nWaiting for container etcd to stop\ncomplete\n"
MOVED = f"{STOPPING}Moving etcd data-dir /var/lib/etcd/member to /var/lib/etcd-backup\n"


@pytest.mark.parametrize(
    ("status", "said", "words", "data_goes_back"),
    [
        (1, "required dependencies not found\n", "exited with code 1, without changing anything", None),
        (1, "Backup integrity verification failed\n", "exited with code 1, without changing anything", None),
        (1, STOPPING, "exited with code 1: the containers etcd have stopped", False),
        (1, MOVED, "exited with code 1: it has moved the old data away", True),
        (0, f"{MOVED}starting restore-etcd static pod\n", "it has started the restore pod", True),
    ],
)
def test_how_far_the_script_came_is_heard_in_its_words(
    tmp_path: Path, status: int, said: str, words: str, data_goes_back: bool | None
) -> None:
    aside = "/etc/kubernetes/etcd-pod.restore-20260921-143000.yaml"
    stopped = ended("stop etcd masternode3", f"etcd on masternode3 is stopped; its manifest is {aside}.")
    run = run_of(tmp_path, *stopped, *ended("restore", "So.", status=status, said=said))
    etcd, script, *moved = list_changes(run)
    assert script.description.startswith("the script cluster-restore.sh ") and script.description.endswith(
        words
    )
    assert not script.undo and {one.host for one in (etcd, script, *moved)} == {"masternode3"}
    data = "sudo -n mv -n -T -- /var/lib/etcd-backup/member /var/lib/etcd/member"
    assert (data in [one.undo for one in moved]) is bool(data_goes_back)
    if data_goes_back:
        assert moved.pop(0).undo_order == 1
    # Moves that the script logged are certain. Once the data is moved, all of them are.
    assert all(one.is_certain is bool(data_goes_back) for one in moved)
    pods = ("kube-apiserver", "kube-controller-manager", "kube-scheduler")
    assert [one.undo.split()[-2:] for one in moved] == [
        [f"/home/core/assets/manifests-stopped/{pod}-pod.yaml", f"/etc/kubernetes/manifests/{pod}-pod.yaml"]
        for pod in (pods if data_goes_back is not None else ())
    ]
    # etcdtui moved etcd's own manifest. It goes back last, because that starts etcd.
    last = [line for line in format_change_report(run) if "undo: " in line][-1]
    assert last.endswith(f"{aside} /etc/kubernetes/manifests/etcd-pod.yaml")


def test_a_script_whose_end_is_not_known_is_gone_on_with_first(tmp_path: Path) -> None:
    safe = ended("safe", "The data of masternode3 is kept in /var/lib/etcd-before-20260921-143000.")
    running = [entry("restore", "command"), entry("restore", "started")]
    copy, script = list_changes(run_of(tmp_path, *safe, *running))
    assert copy.clause == "a copy of its data is in /var/lib/etcd-before-20260921-143000"
    assert (
        "may still be running" in script.description and "/var/lib/etcd-backup/member" in script.description
    )
    assert script.undo.startswith("first resume this restore") and ":resume" in script.undo


def test_a_second_attempt_of_the_script_does_not_forget_what_the_first_has_moved(tmp_path: Path) -> None:
    first = ended("restore", "Failed.", status=1, said=MOVED)
    second = ended("restore", "Failed.", status=2, said="required dependencies not found\n")
    script, data, *_ = list_changes(run_of(tmp_path, *first, entry("restore", "attempt", number=2), *second))
    assert script.description.endswith("exited with code 2: it has moved the old data away")
    assert data.moved_to == "/var/lib/etcd-backup/member" and data.is_certain


def test_what_was_brought_and_the_fresh_backup_are_told_and_need_no_way_back(tmp_path: Path) -> None:
    fresh = replace(FROM_3, fresh=FreshBackup("masternode2", 4096))
    planned = replace(made(), decision=fresh)
    run = run_of(tmp_path, *worked("deliver", "There."), *ended("fresh", "So."), procedure=planned)
    brought, backup = list_changes(run)
    assert (brought.host, backup.host) == ("masternode3", "masternode2")
    assert brought.clause.startswith(f"the two files of the backup are in {fresh.restore_directory}")
    assert backup.clause == f"a fresh backup is in {fresh.fresh_backup_directory}"
    assert not has_changes_to_undo(run) and not any("undo: " in line for line in format_change_report(run))
    assert summarise_changes(planned, build_history(run.entries)).startswith("Nothing needs to be undone. ")
    (cut,) = list_changes(run_of(tmp_path / "2", *ended("fresh", "No.", status=1), procedure=planned))
    assert ", possibly incomplete, is in " in cut.clause


FROM_3 = decided(looked(placed(), found=survivors(900, 900, 900, running=frozenset({3}))), host="masternode3")


def test_what_was_done_through_the_api_is_told_apart(tmp_path: Path) -> None:
    run = run_of(tmp_path, *worked("redeploy etcd", "So."))
    assert "  through the API" in format_change_report(run) and not has_changes_to_undo(run)
    assert summarise_changes(made(), build_history(run.entries)) == (
        "Nothing needs to be undone. Through the API: etcd was told to redeploy, and continues on its own."
    )


def test_the_guard_is_off_until_it_is_put_on_again(tmp_path: Path) -> None:
    (off,) = list_changes(run_of(tmp_path, *worked("guard off", "Off.")))
    assert off == StepChange("the quorum guard was turned off", off.undo) and ":guard" in off.undo
    (perhaps,) = list_changes(run_of(tmp_path / "2", *worked("guard off")))
    assert perhaps.clause == f"perhaps {off.description}"
    trying = [*worked("guard off", "Off."), *worked("guard on")]
    assert list_changes(run_of(tmp_path / "3", *trying)) == (off,)
    assert list_changes(run_of(tmp_path / "4", *trying, *worked("guard on", "On."))) == ()


def test_approved_requests_are_told_by_what_the_step_said(tmp_path: Path) -> None:
    (done,) = list_changes(run_of(tmp_path, *worked("approve client", "Approved: csr-1 and csr-2.")))
    assert done.clause == "certificate requests may have been approved: Approved: csr-1 and csr-2"
    assert done.is_certain and not done.undo
    (begun,) = list_changes(run_of(tmp_path / "2", *worked("approve serving")))
    assert begun.clause == "certificate requests may have been approved: see its step"


def test_the_manifest_of_the_new_backup_is_none_of_a_host(tmp_path: Path) -> None:
    assert list_changes(run_of(tmp_path, *worked("manifest", "Written."))) == ()


def test_a_record_without_what_was_decided_says_so(tmp_path: Path) -> None:
    run = replace(
        run_of(tmp_path, *ended("aside masternode1", f"Kept as {DATA}.")), parameters={"decided": "{"}
    )
    assert (
        format_change_report(run) == [UNKNOWN_CHANGES_MESSAGE]
        and list_changes(run) == ()
        and not has_changes_to_undo(run)
    )


def test_the_journal_tells_it_before_the_steps_and_only_for_restores(tmp_path: Path) -> None:
    run = run_of(tmp_path, *ended("aside masternode1", f"Kept as {DATA}."))
    said = format_run_details(run)
    assert any(DATA in line and "undo: " in line for line in said)
    assert said.index("  What it changed, and how to undo it:") < said.index("  1. Check hosts and scripts")
    assert format_change_report(replace(run, kind="backup")) == []


def test_after_a_whole_restore_nobody_is_told_to_move_things_by_hand(tmp_path: Path) -> None:
    done = entry("", "finished", ending="done", sentence="All is well.")
    said = format_change_report(run_of(tmp_path, *ended("aside masternode1", f"Kept as {DATA}."), done))
    assert not any("undo: " in line for line in said) and ":undo" in said[-1]


def test_a_host_that_disabled_etcd_itself_is_told_by_where_its_script_puts_the_manifest(
    tmp_path: Path,
) -> None:
    planned = test_restore_etcd_alone.made()
    sentence = (
        "etcd on masternode1 is stopped; its manifest is /home/core/assets/manifests-stopped/etcd-pod.yaml."
    )
    run = run_of(tmp_path, *ended("stop etcd masternode1", sentence), procedure=planned)
    (change,) = list_changes(run)
    assert change.host == "masternode1" and change.is_certain
    kept, there = shlex.split(change.undo)[-2:]
    assert kept == "/home/core/assets/manifests-stopped/etcd-pod.yaml"
    assert there == "/etc/kubernetes/manifests/etcd-pod.yaml"
    # The script waits after the move, so a failed script may have moved the manifest too.
    failed = ended("stop etcd masternode1", "It was ended.", status=143)
    (perhaps,) = list_changes(run_of(tmp_path / "2", *failed, procedure=planned))
    assert not perhaps.is_certain and perhaps.undo == change.undo
    restored = ended("restore", "So.", said=f"{MOVED}starting restore-etcd static pod\n")
    late = list_changes(run_of(tmp_path / "3", *restored, procedure=planned))
    assert late[1].undo_order == 1 and not any("kube-apiserver" in one.undo for one in late), (
        "etcd alone was stopped"
    )


def test_after_a_quorum_restore_the_copy_is_what_was_before(tmp_path: Path) -> None:
    planned = test_restore_quorum.plan(test_restore_quorum.seen(900, 950, 900))
    said = "starting restore-etcd static pod\n"
    safe = ended("safe", "It is kept.", said="moving /var/lib/etcd/old.tar to /var/lib/etcd-before/\n")
    run = run_of(tmp_path, *safe, *ended("restore", "It went through.", said=said), procedure=planned)
    told = list_changes(run)
    assert told[0].description == "a copy of its data is in /var/lib/etcd-before-20260921-143000"
    assert told[1].description == "/var/lib/etcd/old.tar was moved to /var/lib/etcd-before/"
    assert told[2].description.startswith("the script quorum-restore.sh was run: ")
    assert "/var/lib/etcd-before-20260921-143000/member" in told[3].description and ":undo" in told[3].undo
    assert has_changes_to_undo(run)
    assert planned.describe_changes is not None
    short = planned.describe_changes(planned, build_history(run.entries))
    assert short.startswith(f"{advise_undoing()} On {told[0].host}: a copy of its data is in ")
    (running,) = list_changes(run_of(tmp_path / "2", *began("restore"), procedure=planned))
    assert running.description.endswith("may still be running") and ":resume" in running.undo


def test_what_a_way_back_has_changed_is_told_and_it_is_gone_on_with(tmp_path: Path) -> None:
    restored = run_of(tmp_path, *ended("stop etcd masternode1", f"{ASIDE}."), *stopped())
    back = undo_plan.plan_undo(restored, procedure_id="undo-1", stamp="20260922-100000")
    new = "/var/lib/etcd-restore-20260922-100000"
    run = run_of(
        tmp_path,
        *ended("aside masternode3", f"The data of masternode3 is kept as {new}."),
        *ended("data masternode1", "/var/lib/etcd/member is there on masternode1."),
        *began("manifest etcd masternode1"),
        procedure=back,
    )
    aside, data, manifest = list_changes(run)
    assert (aside.host, aside.moved_to, aside.is_certain) == ("masternode3", new, True)
    assert (data.host, data.clause) == ("masternode1", "/var/lib/etcd/member was moved back")
    assert manifest.clause == "perhaps /etc/kubernetes/manifests/etcd-pod.yaml was moved back"
    said = format_change_report(run)
    assert f"  {advise_resuming()} To do it by hand, " in said[-1] and ":undo" not in said[-1]
    assert back.describe_changes is not None
    assert back.describe_changes(back, build_history(run.entries)) == (
        f"{advise_resuming()} On masternode3: moved to {new}. "
        f"On masternode1: {data.clause}; {manifest.clause}."
    )
    refused = ended("data masternode1", "nothing to move back", status=1)
    assert list_changes(run_of(tmp_path / "2", *refused, procedure=back)) == ()


def stopped() -> list[JournalEntry]:
    return [entry("", "finished", ending="stopped", sentence="So."), entry("", "abandoned", reason="So.")]


def test_a_restore_that_ends_before_its_time_says_so(tmp_path: Path) -> None:
    steps = (
        command_step(
            key="stop etcd masternode1",
            host="masternode2",
            argv=("true",),
            goal=Goal(yes(paths=[ASIDE])),
            changes=(StepChange("its manifest", "mv", "masternode1", ASIDE),),
        ),
        command_step(key="aside masternode1", host="masternode2", argv=("false",), goal=Goal(yes())),
    )
    short: Procedure = replace(made(), steps=steps, lockless=True)
    runner = FakeRunner()
    runner.on("true")
    runner.on("false", status=1, err="mv: cannot stat\n")
    context = FakeWorld(None, runner)
    finished, _ = procedures.run(short, Journal(tmp_path), UserAnswer(UserChoice.STOP), context=context)
    assert finished.ending is Ending.FAILED
    assert f"{advise_undoing()} On masternode1: moved to {ASIDE}." in finished.message


# -- planning the undo


def test_the_newest_restore_that_moved_something_can_be_put_back(tmp_path: Path) -> None:
    operations, planned = kept(tmp_path, *ended("aside masternode1", f"Kept as {DATA}."))
    found = operations.find_restore_to_undo()
    assert found is not None and found.id == planned.id
    assert DATA in "\n".join(operations.describe_changes(planned.id))
    assert operations.describe_changes("no-such-run") == ()


def test_one_that_moved_nothing_is_not_offered(tmp_path: Path) -> None:
    operations, _ = kept(tmp_path)
    assert operations.find_restore_to_undo() is None


def test_an_unfinished_one_is_abandoned_only_when_the_way_back_stands(tmp_path: Path) -> None:
    running = [entry("restore", "command", host="h", argv=["x"]), entry("restore", "started")]
    operations, planned = kept(tmp_path, *running)
    with pytest.raises(NotAllowed, match="may still be running"):
        operations.plan(UndoRequest(planned.id, abandon=True))
    assert Journal(tmp_path / "journal").read_run(planned.id).is_resumable, "it is not abandoned"
    operations, planned = kept(tmp_path / "2", *ended("stop etcd masternode1", f"{ASIDE}."))
    with pytest.raises(NotAllowed, match="has not finished"):
        operations.plan(UndoRequest(planned.id))
    back = operations.plan(UndoRequest(planned.id, abandon=True))
    assert back.kind == undo_plan.KIND
    assert Journal(tmp_path / "2" / "journal").read_run(planned.id).abandon_reason == "It is being undone."


def test_the_lock_of_an_unfinished_one_stays_until_the_way_back_takes_it_over(tmp_path: Path) -> None:
    locked = entry("", "lock", hosts=["masternode2"])
    operations, planned = kept(tmp_path, locked, *ended("stop etcd masternode1", f"{ASIDE}."))
    runner = cast(Any, operations)._cluster.runners["masternode2"]
    runner.on("etcdtui-lock", out="etcdtui-lock 1 gone ")
    operations.plan(UndoRequest(planned.id, abandon=True))
    assert runner.ran == []


def test_it_is_not_put_back_twice(tmp_path: Path) -> None:
    operations, planned = kept(tmp_path, *ended("stop etcd masternode1", f"{ASIDE}."))
    back = operations.plan(UndoRequest(planned.id, abandon=True))
    journal = Journal(tmp_path / "journal")
    record, _ = journal.open_run(back, NOW)
    record.close()
    with pytest.raises(NotAllowed, match="was started and has not finished"):
        operations.plan(UndoRequest(planned.id))
    record, _ = journal.open_run(back, NOW)
    record.write(NOW, "finished", ending="done", sentence="As before.")
    record.close()
    with pytest.raises(NotAllowed, match="nothing left to undo"):
        operations.plan(UndoRequest(planned.id))
    assert operations.find_restore_to_undo() is None


def test_a_restart_of_the_network_is_told_and_needs_no_way_back(tmp_path: Path) -> None:
    run = run_of(tmp_path, *worked("ovn", "Done."), *worked("ovn masternode1", "Done."))
    assert [(one.host, one.message, one.undo) for one in list_changes(run)] == [
        ("", "OVN-Kubernetes was restarted.", ""),
        ("masternode1", "OVN-Kubernetes was restarted.", ""),
    ]
