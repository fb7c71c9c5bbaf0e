"""The changes that a restore made, derived from its record alone, and the commands that undo them."""

import shlex
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.procedures.engine.history import build_history
from etcdtui.procedures.engine.procedure import Goal, Procedure
from etcdtui.procedures.journal.reader import JournalEntry, RunRecord
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.reports.run_text import format_run_details
from etcdtui.procedures.restore.change_report import (
    NO_CHANGES_MESSAGE,
    UNKNOWN_CHANGES_MESSAGE,
    advise_undoing,
    format_change_report,
    has_changes_to_undo,
    list_changes,
    summarise_changes,
)
from etcdtui.procedures.restore.decision import FreshBackup
from etcdtui.procedures.restore.surveying.host_state import NO_MANIFEST_CLAUSE
from etcdtui.procedures.states import Ending, UserChoice
from tests.support.procedures import fakes
from tests.support.procedures.fakes import FakeContext, FakeRunner, make_command_step, make_passing_check
from tests.support.procedures.unchecked import replace_unchecked
from tests.support.restore import etcd_only_release, quorum_builders
from tests.support.restore.builders import (
    NOW,
    make_backup_copy,
    make_move_back_plan,
    make_restore_decision,
    make_restore_survey,
    make_survivors,
)
from tests.support.restore.etcd_only_release import rebuild_as_released
from tests.support.restore.journaled_restore import (
    MOVED_MANIFEST,
    make_command_entries,
    make_entry,
    make_plan_for_third_node,
    write_restore_journal,
)

DATA = "/var/lib/etcd-restore-20260921-143000"


def make_unfinished_command(step: str) -> list[JournalEntry]:
    """Return the entries of a command whose end was not recorded."""
    return [make_entry(step, "command", host="h", argv=["x"])]


def make_work_entries(step: str, message: str = "") -> list[JournalEntry]:
    """Return the entries of local work, which is done if it has a message."""
    done = [make_entry(step, "state", state="done", sentence=message)] if message else []
    return [make_entry(step, "work"), *done]


def make_run(directory: Path, *entries: JournalEntry, procedure: Procedure | None = None) -> RunRecord:
    journal = Journal(directory)
    record, _ = journal.open_run(procedure or make_plan_for_third_node(), NOW)
    record.close()
    run = journal.read_run((procedure or make_plan_for_third_node()).id)
    return replace(run, entries=(*run.entries, *entries))


def test_no_changes_are_reported_before_any_command_ran(tmp_path: Path) -> None:
    waiting = make_entry("begin", "state", state="waiting for you", sentence="Type prod.")
    run = make_run(tmp_path, waiting)
    assert (
        list_changes(run) == ()
        and format_change_report(run) == [NO_CHANGES_MESSAGE]
        and not has_changes_to_undo(run)
    )
    assert summarise_changes(make_plan_for_third_node(), build_history(run.entries)) == NO_CHANGES_MESSAGE


def test_each_move_is_reported_with_its_host_and_its_undo_command(tmp_path: Path) -> None:
    stop_message = f"etcd on masternode1 is stopped; its manifest is {MOVED_MANIFEST}."
    run = make_run(
        tmp_path,
        *make_command_entries("stop etcd masternode1", stop_message),
        *make_command_entries("aside masternode1", f"The data of masternode1 is kept as {DATA}."),
    )
    manifest, data = list_changes(run)
    assert manifest.host == data.host == "masternode1" and manifest.is_certain and data.is_certain
    assert shlex.split(manifest.undo) == [
        *("sudo", "-n", "mv", "-n", "--"),
        *(MOVED_MANIFEST, "/etc/kubernetes/manifests/etcd-pod.yaml"),
    ]
    assert shlex.split(data.undo)[2:] == ["mv", "-n", "-T", "--", DATA, "/var/lib/etcd/member"]
    lines = format_change_report(run)
    assert lines[1] == "  masternode1" and has_changes_to_undo(run)
    assert lines.index(f"      undo: {data.undo}") < lines.index(f"      undo: {manifest.undo}")
    assert ":undo" in lines[-1]
    assert summarise_changes(make_plan_for_third_node(), build_history(run.entries)) == advise_undoing()


def test_reported_undo_commands_restore_the_files(tmp_path: Path) -> None:
    """The commands run exactly as reported, on local files."""
    import subprocess

    from etcdtui.openshift.paths import Layout
    from etcdtui.procedures.restore import plan

    root = tmp_path / "root"
    layout = Layout(root=str(root), sudo=())
    survey = make_restore_survey(
        make_backup_copy(), surviving=make_survivors(900, 900, 900, running=frozenset({3}))
    )
    restore_plan = plan.plan_restore(
        survey, lambda name: layout, procedure_id="restore-1", stamp="s", backup=None, host="masternode3"
    )
    manifest, data = root / "etc/kubernetes/manifests/etcd-pod.yaml", root / "var/lib/etcd/member"
    for path, text in ((manifest, "pod"), (data / "db", "data")):
        path.parent.mkdir(parents=True)
        path.write_text(text)
    entries: list[JournalEntry] = []
    for key in ("stop etcd masternode1", "aside masternode1"):
        step = restore_plan.get_step(key)
        subprocess.run(step.argv, check=True)
        entries += make_command_entries(key, f"It is kept as {step.argv[-1]}.")
    assert not manifest.exists() and not data.exists()
    run = make_run(tmp_path / "journal", *entries, procedure=restore_plan)
    for change in sorted(list_changes(run), key=lambda item: item.undo_order):
        subprocess.run(shlex.split(change.undo), check=True)
    assert manifest.read_text() == "pod" and (data / "db").read_text() == "data"


def test_no_change_is_reported_if_nothing_was_moved(tmp_path: Path) -> None:
    none = f"etcd on masternode1 is stopped; {NO_MANIFEST_CLAUSE}"
    assert list_changes(make_run(tmp_path, *make_command_entries("stop etcd masternode1", none))) == ()
    empty = make_command_entries("aside masternode1", "There is no data of etcd on masternode1.")
    assert list_changes(make_run(tmp_path / "1", *empty)) == ()
    refused = make_command_entries("stop etcd masternode1", "mv: permission denied", status=1)
    assert list_changes(make_run(tmp_path / "2", *refused)) == ()


def test_malformed_step_results_in_the_journal_are_ignored(tmp_path: Path) -> None:
    done = make_entry("aside masternode1", "state", state="done", sentence="Kept.", facts={"paths": 7})
    assert list_changes(make_run(tmp_path, *make_unfinished_command("aside masternode1"), done)) == ()


def test_command_without_a_recorded_end_is_reported_as_uncertain(tmp_path: Path) -> None:
    run = make_run(tmp_path, *make_unfinished_command("stop etcd masternode1"))
    (change,) = list_changes(run)
    assert not change.is_certain and change.undo
    assert change.clause == f"perhaps the manifest of etcd was moved to {MOVED_MANIFEST}"
    assert "does not show whether this happened" in "\n".join(
        format_change_report(make_run(tmp_path / "2", *make_unfinished_command("aside masternode1")))
    )


def test_file_move_found_complete_after_an_interruption_is_reported_as_certain(tmp_path: Path) -> None:
    done_entry = make_entry("aside masternode1", "state", state="done", sentence=f"Kept as {DATA}.")
    (change,) = list_changes(make_run(tmp_path, *make_unfinished_command("aside masternode1"), done_entry))
    assert change.is_certain and change.moved_to == DATA


def test_move_is_reported_after_its_step_was_retried(tmp_path: Path) -> None:
    """The move succeeded but its verification failed, and the second attempt found it done."""
    step = "stop etcd masternode1"
    first = [
        make_entry(step, "command", host="h", argv=["x"]),
        make_entry(step, "ended", status=0, stdout="", stderr=""),
        make_entry(step, "state", state="failed", sentence="On masternode1 etcd still runs."),
        make_entry(step, "attempt", number=2),
        make_entry(
            step,
            "state",
            state="done",
            sentence=f"etcd on masternode1 is stopped; its manifest is {MOVED_MANIFEST}.",
        ),
    ]
    (change,) = list_changes(make_run(tmp_path, *first))
    assert change.is_certain and MOVED_MANIFEST in change.undo


def test_failed_first_attempt_is_reported_as_uncertain_after_a_retry_starts(tmp_path: Path) -> None:
    again = make_entry("aside masternode1", "attempt", number=2)
    (change,) = list_changes(
        make_run(tmp_path, *make_command_entries("aside masternode1", "Failed.", status=1), again)
    )
    assert change.clause.startswith("perhaps etcd's data was moved")


STOPPING = "...stopping etcd-pod.yaml\nWaiting for container etcd to stop\ncomplete\n"
MOVED = f"{STOPPING}Moving etcd data-dir /var/lib/etcd/member to /var/lib/etcd-backup\n"


@pytest.mark.parametrize(
    ("status", "output", "expected", "has_moved_data"),
    [
        (1, "required dependencies not found\n", "exited with code 1, without changing anything", None),
        (1, "Backup integrity verification failed\n", "exited with code 1, without changing anything", None),
        (1, STOPPING, "exited with code 1: the containers etcd have stopped", False),
        (1, MOVED, "exited with code 1: it has moved the old data away", True),
        (0, f"{MOVED}starting restore-etcd static pod\n", "it has started the restore pod", True),
    ],
)
def test_changes_of_the_script_are_derived_from_its_output(
    tmp_path: Path, status: int, output: str, expected: str, has_moved_data: bool | None
) -> None:
    aside = "/etc/kubernetes/etcd-pod.restore-20260921-143000.yaml"
    stopped = make_command_entries(
        "stop etcd masternode3", f"etcd on masternode3 is stopped; its manifest is {aside}."
    )
    run = make_run(
        tmp_path,
        *stopped,
        *make_command_entries("restore", "So.", status=status, stdout=output),
        procedure=rebuild_as_released(make_plan_for_third_node()),
    )
    etcd, script, *moved = list_changes(run)
    assert script.description.startswith("the script cluster-restore.sh ") and script.description.endswith(
        expected
    )
    assert not script.undo and {item.host for item in (etcd, script, *moved)} == {"masternode3"}
    data = "sudo -n mv -n -T -- /var/lib/etcd-backup/member /var/lib/etcd/member"
    assert (data in [item.undo for item in moved]) is bool(has_moved_data)
    if has_moved_data:
        assert moved.pop(0).undo_order == 1
    # Moves that the script logged are certain. Once the data is moved, all of them are.
    assert all(item.is_certain is bool(has_moved_data) for item in moved)
    pods = ("kube-apiserver", "kube-controller-manager", "kube-scheduler")
    assert [item.undo.split()[-2:] for item in moved] == [
        [f"/home/core/assets/manifests-stopped/{pod}-pod.yaml", f"/etc/kubernetes/manifests/{pod}-pod.yaml"]
        for pod in (pods if has_moved_data is not None else ())
    ]
    commands = [line for line in format_change_report(run) if " mv " in line]
    if has_moved_data:  # the restored etcd may have started, so no file may be moved back by hand
        assert not commands and ":undo" in format_change_report(run)[-1]
    else:  # etcdtui moved etcd's own manifest. It goes back last, because that starts etcd.
        assert commands[-1].endswith(f"{aside} /etc/kubernetes/manifests/etcd-pod.yaml")


def test_undo_advice_is_to_resume_first_if_the_restore_script_may_still_be_running(tmp_path: Path) -> None:
    safe = make_command_entries(
        "safe", "The data of masternode3 is kept in /var/lib/etcd-before-20260921-143000."
    )
    running = [make_entry("restore", "command"), make_entry("restore", "started")]
    copy, script = list_changes(make_run(tmp_path, *safe, *running))
    assert copy.clause == "a copy of its data is in /var/lib/etcd-before-20260921-143000"
    assert (
        "may still be running" in script.description and "/var/lib/etcd-backup/member" in script.description
    )
    assert script.undo.startswith("first resume this restore") and ":resume" in script.undo


def test_moves_of_the_first_script_attempt_are_still_reported_after_a_second(tmp_path: Path) -> None:
    first = make_command_entries("restore", "Failed.", status=1, stdout=MOVED)
    second = make_command_entries("restore", "Failed.", status=2, stdout="required dependencies not found\n")
    script, data, *_ = list_changes(
        make_run(tmp_path, *first, make_entry("restore", "attempt", number=2), *second)
    )
    assert script.description.endswith("exited with code 2: it has moved the old data away")
    assert data.moved_to == "/var/lib/etcd-backup/member" and data.is_certain


def test_copied_backup_files_and_a_fresh_backup_are_reported_without_an_undo_command(tmp_path: Path) -> None:
    fresh = replace(DECISION_FOR_THIRD_NODE, fresh=FreshBackup("masternode2", 4096))
    restore_plan = replace(make_plan_for_third_node(), decision=fresh)
    run = make_run(
        tmp_path,
        *make_work_entries("deliver", "There."),
        *make_command_entries("fresh", "So."),
        procedure=restore_plan,
    )
    brought, backup = list_changes(run)
    assert (brought.host, backup.host) == ("masternode3", "masternode2")
    assert brought.clause.startswith(f"the two files of the backup are in {fresh.restore_directory}")
    assert backup.clause == f"a fresh backup is in {fresh.fresh_backup_directory}"
    assert not has_changes_to_undo(run) and not any("undo: " in line for line in format_change_report(run))
    assert summarise_changes(restore_plan, build_history(run.entries)) == "Nothing needs to be undone."
    (cut,) = list_changes(
        make_run(tmp_path / "2", *make_command_entries("fresh", "No.", status=1), procedure=restore_plan)
    )
    assert ", possibly incomplete, is in " in cut.clause


DECISION_FOR_THIRD_NODE = make_restore_decision(
    make_restore_survey(make_backup_copy(), surviving=make_survivors(900, 900, 900, running=frozenset({3}))),
    host="masternode3",
)


def test_changes_through_the_api_are_reported_separately(tmp_path: Path) -> None:
    run = make_run(tmp_path, *make_work_entries("redeploy etcd", "So."))
    assert "  through the API" in format_change_report(run) and not has_changes_to_undo(run)


def test_quorum_guard_is_reported_as_off_until_it_is_turned_on_again(tmp_path: Path) -> None:
    (off,) = list_changes(make_run(tmp_path, *make_work_entries("guard off", "Off.")))
    assert (off.clause, off.host) == ("the quorum guard was turned off", "") and ":guard" in off.undo
    (perhaps,) = list_changes(make_run(tmp_path / "2", *make_work_entries("guard off")))
    assert perhaps.clause == f"perhaps {off.description}"
    trying = [*make_work_entries("guard off", "Off."), *make_work_entries("guard on")]
    assert list_changes(make_run(tmp_path / "3", *trying)) == (off,)
    assert list_changes(make_run(tmp_path / "4", *trying, *make_work_entries("guard on", "On."))) == ()


def test_approved_csrs_are_reported_with_the_message_of_their_step(tmp_path: Path) -> None:
    (done,) = list_changes(
        make_run(tmp_path, *make_work_entries("approve client", "Approved: csr-1 and csr-2."))
    )
    assert done.clause == "certificate requests may have been approved: Approved: csr-1 and csr-2"
    assert done.is_certain and not done.undo
    (started,) = list_changes(make_run(tmp_path / "2", *make_work_entries("approve serving")))
    assert started.clause == "certificate requests may have been approved: see its step"


def test_manifest_of_the_new_backup_is_not_reported_as_a_change(tmp_path: Path) -> None:
    assert list_changes(make_run(tmp_path, *make_work_entries("manifest", "Written."))) == ()


def test_changes_are_reported_as_unknown_if_the_plan_in_the_journal_is_unreadable(tmp_path: Path) -> None:
    run = replace(
        make_run(tmp_path, *make_command_entries("aside masternode1", f"Kept as {DATA}.")),
        parameters={"decided": "{"},
    )
    assert (
        format_change_report(run) == [UNKNOWN_CHANGES_MESSAGE]
        and list_changes(run) == ()
        and not has_changes_to_undo(run)
    )


def test_run_details_list_changes_before_the_steps_and_only_for_restores(tmp_path: Path) -> None:
    run = make_run(tmp_path, *make_command_entries("aside masternode1", f"Kept as {DATA}."))
    lines = format_run_details(run)
    assert any(DATA in line and "undo: " in line for line in lines)
    first_step = next(index for index, line in enumerate(lines) if line.endswith("Check hosts and scripts"))
    assert lines.index("  What it changed, and how to undo it:") < first_step
    assert format_change_report(replace(run, kind="backup")) == []


def test_completed_restore_suggests_the_undo_command_instead_of_manual_moves(tmp_path: Path) -> None:
    done = make_entry("", "finished", ending="done", sentence="All is well.")
    lines = format_change_report(
        make_run(tmp_path, *make_command_entries("aside masternode1", f"Kept as {DATA}."), done)
    )
    assert not any("undo: " in line for line in lines) and ":undo" in lines[-1]


def test_manifest_moved_by_disable_etcd_sh_is_reported_at_the_scripts_path(
    tmp_path: Path,
) -> None:
    restore_plan = rebuild_as_released(etcd_only_release.make_etcd_only_plan())
    message = (
        "etcd on masternode1 is stopped; its manifest is /home/core/assets/manifests-stopped/etcd-pod.yaml."
    )
    run = make_run(tmp_path, *make_command_entries("stop etcd masternode1", message), procedure=restore_plan)
    (change,) = list_changes(run)
    assert change.host == "masternode1" and change.is_certain
    source, target = shlex.split(change.undo)[-2:]
    assert source == "/home/core/assets/manifests-stopped/etcd-pod.yaml"
    assert target == "/etc/kubernetes/manifests/etcd-pod.yaml"
    # The script waits after the move, so a failed script may have moved the manifest too.
    failed = make_command_entries("stop etcd masternode1", "It was ended.", status=143)
    (perhaps,) = list_changes(make_run(tmp_path / "2", *failed, procedure=restore_plan))
    assert not perhaps.is_certain and perhaps.undo == change.undo
    restored = make_command_entries("restore", "So.", stdout=f"{MOVED}starting restore-etcd static pod\n")
    late = list_changes(make_run(tmp_path / "3", *restored, procedure=restore_plan))
    assert late[1].undo_order == 1 and not any("kube-apiserver" in item.undo for item in late), (
        "etcd alone was stopped"
    )


def test_quorum_restore_reports_the_safety_copy_as_the_source_for_undo(tmp_path: Path) -> None:
    restore_plan = quorum_builders.make_quorum_plan(quorum_builders.make_quorum_survey(900, 950, 900))
    output = "starting restore-etcd static pod\n"
    safe = make_command_entries(
        "safe", "It is kept.", stdout="moving /var/lib/etcd/old.tar to /var/lib/etcd-before/\n"
    )
    run = make_run(
        tmp_path,
        *safe,
        *make_command_entries("restore", "It went through.", stdout=output),
        procedure=restore_plan,
    )
    changes = list_changes(run)
    assert changes[0].description == "a copy of its data is in /var/lib/etcd-before-20260921-143000"
    assert changes[1].description == "/var/lib/etcd/old.tar was moved to /var/lib/etcd-before/"
    assert changes[2].description.startswith("the script quorum-restore.sh was run: ")
    assert (
        "/var/lib/etcd-before-20260921-143000/member" in changes[3].description and ":undo" in changes[3].undo
    )
    assert has_changes_to_undo(run)
    assert restore_plan.describe_changes is not None
    short = restore_plan.describe_changes(restore_plan, build_history(run.entries))
    assert short == advise_undoing()
    (running,) = list_changes(
        make_run(tmp_path / "2", *make_unfinished_command("restore"), procedure=restore_plan)
    )
    assert running.description.endswith("may still be running") and ":resume" in running.undo


def test_interrupted_undo_reports_its_changes_and_advises_resuming(tmp_path: Path) -> None:
    undo_procedure = make_move_back_plan(make_plan_for_third_node().decision, stamp="20260922-100000")
    new = "/var/lib/etcd-restore-20260922-100000"
    run = make_run(
        tmp_path,
        *make_command_entries("aside masternode3", f"The data of masternode3 is kept as {new}."),
        *make_command_entries("data masternode1", "/var/lib/etcd/member is there on masternode1."),
        *make_unfinished_command("manifest etcd masternode1"),
        procedure=undo_procedure,
    )
    aside, data, manifest = list_changes(run)
    assert (aside.host, aside.moved_to, aside.is_certain) == ("masternode3", new, True)
    assert (data.host, data.clause) == ("masternode1", "/var/lib/etcd/member was moved back")
    assert manifest.clause == "perhaps /etc/kubernetes/manifests/etcd-pod.yaml was moved back"
    lines = format_change_report(run)
    assert "  Resume it to finish the undo (:resume). To revert these changes by hand, " in lines[-1]
    assert undo_procedure.describe_changes is not None
    assert (
        undo_procedure.describe_changes(undo_procedure, build_history(run.entries))
        == "The undo is not finished."
    )
    refused = make_command_entries("data masternode1", "nothing to move back", status=1)
    assert list_changes(make_run(tmp_path / "2", *refused, procedure=undo_procedure)) == ()


def make_abandoned_entries() -> list[JournalEntry]:
    return [
        make_entry("", "finished", ending="stopped", sentence="So."),
        make_entry("", "abandoned", reason="So."),
    ]


def test_failed_restore_offers_its_undo_in_the_final_message(tmp_path: Path) -> None:
    steps = (
        make_command_step(
            key="stop etcd masternode1",
            host="masternode2",
            argv=("true",),
            goal=Goal(make_passing_check(paths=[MOVED_MANIFEST])),
            changes=(StepChange("its manifest", "mv", "masternode1", MOVED_MANIFEST),),
        ),
        make_command_step(
            key="aside masternode1", host="masternode2", argv=("false",), goal=Goal(make_passing_check())
        ),
    )
    short: Procedure = replace_unchecked(
        make_plan_for_third_node(), steps=steps, conditions=(), lockless=True
    )
    runner = FakeRunner()
    runner.on("true")
    runner.on("false", status=1, err="mv: cannot stat\n")
    context = FakeContext(None, runner)
    finished, _ = fakes.run_procedure(short, Journal(tmp_path), UserAnswer(UserChoice.STOP), context=context)
    assert finished.ending is Ending.FAILED
    assert advise_undoing() in finished.message


# -- planning the undo


def test_newest_restore_that_moved_something_is_offered_for_undo(tmp_path: Path) -> None:
    operations, restore_plan = write_restore_journal(
        tmp_path, *make_command_entries("aside masternode1", f"Kept as {DATA}.")
    )
    match = operations.find_restore_to_undo()
    assert match is not None and match.id == restore_plan.id
    assert DATA in "\n".join(operations.describe_changes(restore_plan.id))
    assert operations.describe_changes("no-such-run") == ()


def test_restore_that_moved_nothing_is_not_offered_for_undo(tmp_path: Path) -> None:
    operations, _ = write_restore_journal(tmp_path)
    assert operations.find_restore_to_undo() is None


def test_ovn_restart_is_reported_without_an_undo_command(tmp_path: Path) -> None:
    run = make_run(
        tmp_path, *make_work_entries("ovn", "Done."), *make_work_entries("ovn masternode1", "Done.")
    )
    assert [(item.host, item.message, item.undo) for item in list_changes(run)] == [
        ("", "OVN-Kubernetes was restarted.", ""),
        ("masternode1", "OVN-Kubernetes was restarted.", ""),
    ]
