"""The journal, the incident report, the key hashes, and reminders about the quorum guard and interrupted
runs.
"""

import stat
import threading
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.errors import EtcdTuiError, Unreachable
from etcdtui.model.cluster.platform import OperatorCondition
from etcdtui.model.cluster.storage.key_hashes import HashResponse, compare_key_hashes
from etcdtui.procedures import registry
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.interruptions import UnclearRun
from etcdtui.procedures.journal.reader import RunRecord
from etcdtui.procedures.journal.writer import JournalError
from etcdtui.procedures.replace.guard_reminder import GuardReminder, GuardRequest
from etcdtui.procedures.states import Ending
from tests.support.clusters.api_facts import (
    with_facts,
)
from tests.support.tiers import parametrize_by_tier
from tests.support.ui import fakes
from tests.support.ui.driver import drive_app, in_tier
from tests.support.ui.frames import assert_frame
from tests.support.ui.run_records import write_run_record


@pytest.fixture
def runs(tmp_path: Path) -> list[RunRecord]:
    """Newest first."""
    done = {"kind": "finished", "ending": "done", "sentence": "Two files, 92M."}
    step_output = {"kind": "ended", "step": "take", "status": 1, "stdout": "[/red] \x1b[2J\n", "stderr": ""}
    failed = {"kind": "finished", "ending": "failed", "sentence": "The script [/red] \x1b[2J failed."}
    abandoned = {"kind": "abandoned", "reason": "Wrong cluster.", "user": "bob", "host": "bastion"}
    return [
        write_run_record(tmp_path, 4, "Backup of prod", done, ago=600),
        write_run_record(tmp_path, 3, "Backup [/red] \x1b[2J of prod", step_output, failed, ago=4000),
        write_run_record(tmp_path, 2, "Maintenance of masternode3", abandoned, ago=7200),
        write_run_record(tmp_path, 1, "Replace masternode3 in prod", ago=90_000),
    ]


async def test_journal_lists_procedure_runs_and_shows_their_details(runs: list[RunRecord]) -> None:
    async with drive_app(procedures=fakes.FakeProcedures(journal=runs)) as driver:
        await driver.press("J")
        await driver.wait_for_text("4 runs")
        assert_frame(driver.app, "journal-80x24")
        await driver.press("j")
        assert "The script [/red] \\x1b[2J failed." in driver.text
        await driver.press("enter")
        assert_frame(driver.app, "journal-run-80x24")
        await driver.press("a")
        assert "raw records" in driver.text and "1     ended with exit code 1" in driver.text
        await driver.press("a")
        assert_frame(driver.app, "journal-run-80x24")
        await driver.press("escape", "j")
        assert "Wrong cluster." in driver.text
        await driver.press("escape")
        assert driver.screen_name == "DashboardScreen"


@pytest.mark.tier("ci")
async def test_journal_shows_the_user_on_a_wide_screen_and_the_r_key_reloads_the_journal(
    runs: list[RunRecord],
) -> None:
    async with drive_app(size=(160, 50), procedures=fakes.FakeProcedures(journal=runs)) as driver:
        await driver.run_command("journal")
        await driver.wait_for_text("4 runs")
        assert "alice@bastion" in driver.text
        driver.procedures.journal = runs[:1]
        await driver.press("r")
        await driver.wait_until(lambda: "1 run" in driver.text and "4 runs" not in driver.text)


@pytest.mark.tier("ci")
async def test_journal_marks_a_run_that_left_something_to_do(tmp_path: Path) -> None:
    skipped = {"kind": "state", "step": "take", "state": "skipped", "facts": {"skipped": True}}
    run = write_run_record(tmp_path, 1, "Backup of prod", skipped, {"kind": "finished", "ending": "done"})
    async with drive_app(procedures=fakes.FakeProcedures(journal=[run])) as driver:
        await driver.press("J")
        await driver.wait_for_text("▲ partly done")
        await driver.press("enter")
        assert "▲ partly done" in driver.text and "✓" not in driver.text


@pytest.mark.tier("ci")
async def test_journal_copies_a_run_without_rebuilding_its_plan_on_the_ui_thread(
    runs: list[RunRecord], monkeypatch: pytest.MonkeyPatch
) -> None:
    threads = set()
    rebuild_procedure = registry.rebuild_procedure

    def record_thread(run: RunRecord) -> object:
        threads.add(threading.current_thread())
        return rebuild_procedure(run)

    monkeypatch.setattr(registry, "rebuild_procedure", record_thread)
    async with drive_app(procedures=fakes.FakeProcedures(journal=runs)) as driver:
        await driver.press("J")
        await driver.wait_for_text("4 runs")
        await driver.press("y")
        await driver.wait_until(lambda: "Take the backup" in driver.app.clipboard)
    assert threads and threading.current_thread() not in threads


@pytest.mark.tier("ci")
async def test_empty_journal_shows_a_placeholder_and_an_unreadable_one_an_error() -> None:
    async with drive_app() as driver:
        await driver.press("J")
        assert "0 runs" in driver.text and "No procedure has run on this cluster" in driver.text
        driver.procedures.journal = JournalError("The journal /s cannot be read.")
        await driver.press("escape", "J")
        assert driver.screen_name == "ErrorScreen" and "The journal /s cannot be read." in driver.text


def find_report(directory: Path) -> Path:
    (path,) = directory.glob("*.md")
    return path


@pytest.mark.parametrize(
    "keys", [("E",), in_tier("ci", ("colon", *"export", "enter")), in_tier("ci", ("J", "E"))]
)
async def test_incident_report_is_saved_and_shown(
    tmp_path: Path, runs: list[RunRecord], keys: tuple[str, ...]
) -> None:
    directory = tmp_path / "incidents"
    procedures = fakes.FakeProcedures(journal=runs, report_directory=directory)
    async with drive_app(procedures=procedures, size=(120, 36)) as driver:
        await driver.show_view(fakes.make_member_down_view())
        await driver.show_view(fakes.make_healthy_view())
        await driver.press(*keys)
        await driver.wait_for_screen("IncidentScreen")
        path = find_report(directory)
        assert str(path) in "".join(driver.text.split()) or path.name in driver.text
        assert stat.S_IMODE(path.stat().st_mode) == 0o600
        text = path.read_text()
        assert "masternode3: etcd is not running" in text and "**What was done:**" in text
        await driver.press("a")
        await driver.wait_for_screen("DocumentScreen")
        assert "etcdtui --from /state/case.tar.gz" in driver.text
        assert "Not collected: the API (not configured)." in driver.text


@pytest.mark.tier("ci")
async def test_incident_report_includes_events_during_a_pause_or_says_why_it_was_not_saved(
    tmp_path: Path,
) -> None:
    async with drive_app() as driver:
        await driver.press("p")
        await driver.show_view(fakes.make_member_down_view())
        assert "masternode3: down" not in driver.text
        await driver.press("E")
        assert driver.screen_name == "ErrorScreen" and "this machine: full." in driver.text
        driver.procedures.report_directory = tmp_path
        await driver.press("escape", "E")
        assert driver.screen_name == "IncidentScreen"
        assert "masternode3: etcd is not running" in find_report(tmp_path).read_text()


NAMES = ("masternode1", "masternode2", "master [/red] \x1b[2J")
IDENTICAL_HASHES = compare_key_hashes(
    18_442_107, [HashResponse(name, 0xABCDEF01, 18_000_000) for name in NAMES]
)
DIFFERENT_HASHES = compare_key_hashes(
    18_442_107, [HashResponse(name, 0xABCDEF01 + n // 2, 18_000_000) for n, name in enumerate(NAMES)]
)
INCOMPLETE_HASHES = compare_key_hashes(
    7,
    [
        HashResponse("masternode1", 1, -1),
        HashResponse("masternode2", error="context deadline exceeded [/red]"),
    ],
    ["masternode3"],
)


@pytest.mark.tier("ci")
async def test_hash_comparison_matches_its_frame_for_each_outcome_and_can_be_retried() -> None:
    procedures = fakes.FakeProcedures(hashes=Unreachable("No host can be reached.", "Look at the findings."))
    async with drive_app(procedures=procedures) as driver:
        await driver.run_command("hashes")
        assert "No host can be reached." in driver.text
        for name, hashes in {
            "identical": IDENTICAL_HASHES,
            "different": DIFFERENT_HASHES,
            "could": INCOMPLETE_HASHES,
        }.items():
            procedures.hashes = hashes
            await driver.press("r")
            assert_frame(driver.app, f"hashes-{name}-80x24")


@pytest.mark.tier("ci")
async def test_hashes_are_compared_in_the_background() -> None:
    hang = threading.Event()
    procedures = fakes.FakeProcedures(hashes=IDENTICAL_HASHES, hang=hang)
    async with drive_app(procedures=procedures) as driver:
        await driver.run_command("hashes")
        assert "querying all members" in driver.text
        await driver.press("r", "escape")
        assert driver.screen_name == "DashboardScreen"
        hang.set()


GUARD_REMINDER = GuardReminder(
    "replace-1", "prod", "Replace masternode3 [/red]", "alice@bastion", fakes.NOW - 840
)


async def test_quorum_guard_reminder_appears_at_startup_and_offers_to_turn_the_guard_on() -> None:
    reminders = [GUARD_REMINDER, replace(GUARD_REMINDER, run="replace-0")]  # they share one prompt
    async with drive_app(procedures=fakes.FakeProcedures(guard_reminders=reminders)) as driver:
        await driver.wait_for_screen("QuestionScreen")
        assert_frame(driver.app, "debt-80x24")
        await driver.press("p")
        await driver.wait_for_screen("ProcedureScreen")
        assert driver.procedures.requests == [GuardRequest(GUARD_REMINDER)]
        assert driver.procedures.started == [], "the plan is shown first"


@pytest.mark.tier("ci")
async def test_dismissed_quorum_guard_reminder_can_be_reopened_by_command() -> None:
    async with drive_app(procedures=fakes.FakeProcedures(guard_reminders=[GUARD_REMINDER])) as driver:
        await driver.wait_for_screen("QuestionScreen")
        await driver.press("escape")
        await driver.show_view(fakes.make_healthy_view())
        assert driver.screen_name == "DashboardScreen", "asked once, not again and again"
        assert driver.procedures.requests == []
        await driver.run_command("guard")
        await driver.wait_for_screen("QuestionScreen")
        await driver.press("escape")
        await driver.run_command("guard")
        await driver.press("enter")
        assert driver.screen_name == "ProcedureScreen" and driver.procedures.started == []
        await driver.press("escape")
        driver.procedures.guard_reminders = []
        await driver.run_command("guard")
        await driver.wait_for_text("The quorum guard is on")


@pytest.mark.tier("ci")
async def test_quorum_guard_left_off_by_a_colleague_is_prompted_once_all_members_vote() -> None:
    procedures = fakes.FakeProcedures(guard_reminders=[replace(GUARD_REMINDER, run="", since=fakes.NOW)])
    async with drive_app(fakes.make_member_down_view(), procedures=procedures) as driver:
        await driver.show_view(fakes.make_member_down_view())
        assert driver.screen_name == "DashboardScreen"
        await driver.show_view(fakes.make_healthy_view())
        await driver.wait_for_text("no run on this machine")


@pytest.mark.tier("ci")
async def test_quorum_guard_left_off_by_a_restore_is_prompted_once_when_all_members_vote() -> None:
    reminder = replace(GUARD_REMINDER, since=fakes.NOW, awaited_voters=3)
    one_member = fakes.make_healthy_view(("masternode1",))  # the other nodes have been deleted
    async with drive_app(one_member, procedures=fakes.FakeProcedures(guard_reminders=[reminder])) as driver:
        await driver.show_view(one_member)
        assert driver.screen_name == "DashboardScreen"
        await driver.run_command("guard")
        await driver.wait_for_text("Members are still missing. Only 1 of 3")
        assert "ended before" not in driver.words
        await driver.press("escape")
        await driver.show_view(fakes.make_healthy_view())
        await driver.wait_for_text("All members are voting now.")
        await driver.press("escape")
        await driver.show_view(fakes.make_healthy_view())
        assert driver.screen_name == "DashboardScreen"


@pytest.mark.tier("ci")
async def test_quorum_guard_turned_off_by_someone_else_can_be_turned_on_by_command() -> None:
    view = fakes.make_healthy_view()
    assert view.api.value is not None
    off = with_facts(view, quorum_guard_off=True)
    async with drive_app(cluster=fakes.FakeCluster(off)) as driver:
        await driver.show_view(off)
        assert driver.screen_name == "DashboardScreen", "no automatic prompt: somebody else may be at work"
        await driver.run_command("guard")
        await driver.wait_until(lambda: "no run on this machine has left" in driver.words)
        await driver.press("p")
        await driver.wait_for_screen("ProcedureScreen")
        (request,) = driver.procedures.requests
        assert isinstance(request, GuardRequest) and not request.reminder.run


@pytest.mark.tier("ci")
async def test_no_reminder_is_shown_when_the_quorum_guard_was_turned_on_by_hand() -> None:
    view = fakes.make_healthy_view()
    assert view.api.value is not None
    conditions = (OperatorCondition("EtcdMembersAvailable", "True"),)
    view = with_facts(view, conditions=conditions)
    async with drive_app(view, procedures=fakes.FakeProcedures(guard_reminders=[GUARD_REMINDER])) as driver:
        await driver.run_command("guard")
        await driver.wait_for_text("The quorum guard is on")
        assert driver.screen_name == "DashboardScreen"


@pytest.mark.tier("ci")
async def test_quorum_guard_reminder_comes_after_the_prompt_about_an_interrupted_procedure() -> None:
    procedures = fakes.FakeProcedures(
        guard_reminders=[GUARD_REMINDER], interrupted_runs=[fakes.FakeInterruptedRun()]
    )
    async with drive_app(procedures=procedures) as driver:
        await driver.wait_for_screen("ProcedureScreen")
        assert "was interrupted" in driver.text
        await driver.press("escape")
        await driver.show_view(fakes.make_healthy_view())
        await driver.wait_for_screen("QuestionScreen")
        assert "guard" in driver.text


@pytest.mark.tier("ci")
async def test_quorum_guard_cannot_be_turned_on_in_read_only_mode() -> None:
    async with drive_app(
        read_only=True, procedures=fakes.FakeProcedures(guard_reminders=[GUARD_REMINDER])
    ) as driver:
        await driver.wait_for_screen("QuestionScreen")
        assert "is open read-only, so the quorum guard cannot" in driver.words
        assert "Turn on now" not in driver.text
        await driver.press("p")
        assert driver.procedures.requests == []


@pytest.mark.tier("ci")
async def test_unreadable_quorum_guard_reminders_show_an_error(monkeypatch: pytest.MonkeyPatch) -> None:
    procedures = fakes.FakeProcedures()

    def unreadable() -> list[GuardReminder]:
        raise EtcdTuiError("The journal /s cannot be read.")

    monkeypatch.setattr(procedures, "list_guard_reminders", unreadable)
    async with drive_app(procedures=procedures) as driver:
        await driver.wait_for_screen("ErrorScreen")
        assert "The journal /s cannot be read." in driver.text


@pytest.mark.parametrize("ending", [in_tier("ci", Ending.STOPPED), Ending.DONE])
async def test_quorum_guard_reminder_appears_after_leaving_the_screen_of_a_finished_procedure(
    ending: Ending,
) -> None:
    """Even a successful run may have found the guard off, and left it off."""
    async with drive_app() as driver:
        await driver.start_plan()
        driver.procedures.guard_reminders = [GUARD_REMINDER]
        await driver.emit([*fakes.make_events_until_gate(), Finished(ending, "It has ended.")])
        await driver.show_view(fakes.make_healthy_view())
        assert driver.screen_name == "ProcedureScreen", "the user reads the result first"
        await driver.press("escape")
        await driver.show_view(fakes.make_healthy_view())
        await driver.wait_for_screen("QuestionScreen")
        assert "guard" in driver.text


@pytest.mark.tier("ci")
async def test_resume_command_reopens_the_prompt_about_an_interrupted_procedure() -> None:
    procedures = fakes.FakeProcedures(interrupted_runs=[fakes.FakeInterruptedRun()])
    async with drive_app(procedures=procedures) as driver:
        await driver.wait_for_screen("ProcedureScreen")
        await driver.press("escape", "colon", *"resume", "enter")
        await driver.wait_for_screen("ProcedureScreen")
        assert "was interrupted" in driver.text
        await driver.press("escape")
        driver.procedures.interrupted_runs = []
        await driver.run_command("resume")
        await driver.wait_for_text("No interrupted procedure.")


@pytest.mark.tier("ci")
async def test_startup_and_the_resume_command_mention_a_procedure_whose_cluster_is_unknown() -> None:
    procedures = fakes.FakeProcedures(
        unattributed_runs=[UnclearRun("prune-3", "etcdtui resume prune-3 --adopt")]
    )
    async with drive_app(procedures=procedures) as driver:
        await driver.wait_for_text("prune-3 --adopt")
        procedures.unattributed_runs = [UnclearRun("prune-4", "etcdtui resume prune-4 --adopt")]
        await driver.run_command("resume")
        await driver.wait_for_text("prune-4 --adopt")
        assert "No interrupted procedure." not in driver.text


@parametrize_by_tier("locked", [False, True], quick=[0])
async def test_interrupted_procedure_in_read_only_mode_can_only_be_abandoned_and_only_if_unlocked(
    locked: bool,
) -> None:
    procedures = fakes.FakeProcedures(
        interrupted_runs=[fakes.FakeInterruptedRun(can_undo=True, holds_lock=locked)]
    )
    async with drive_app(read_only=True, procedures=procedures) as driver:
        await driver.wait_for_screen("QuestionScreen")
        assert "start etcdtui without --read-only" in driver.words
        assert "Resume" not in driver.text and "Undo…" not in driver.text
        assert ("Abandon…" in driver.text) is not locked


@pytest.mark.tier("ci")
async def test_quorum_guard_prompt_after_an_abandoned_replacement_says_that_a_member_is_missing() -> None:
    view = replace(fakes.make_healthy_view(("masternode1", "masternode2")), api=fakes.make_healthy_view().api)
    procedures = fakes.FakeProcedures(guard_reminders=[replace(GUARD_REMINDER, since=fakes.NOW)])
    async with drive_app(view, procedures=procedures) as driver:
        await driver.show_view(view)
        await driver.wait_for_text("Members are still missing. Only 2 of 3")
