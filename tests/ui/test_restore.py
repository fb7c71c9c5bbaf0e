"""The pages of a restore (survey, advice, backup, host and plan), and undoing a restore."""

import stat
import threading
from contextlib import AbstractAsyncContextManager
from dataclasses import replace
from pathlib import Path
from unittest.mock import Mock

import pytest

from etcdtui.errors import NotAllowed, Unreachable
from etcdtui.model.backups.locations import Location, LocationKind
from etcdtui.model.cluster.storage.surviving_data import DataPosition, Survivor
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.backup.downloads.fetch_plan import FetchRequest
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.journal.reader import JournalEntry, OperatorProcess, RunRecord
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.restore.decision import Transfers
from etcdtui.procedures.restore.plan import RestoreRequest, build
from etcdtui.procedures.restore.quorum_plan import QuorumRequest
from etcdtui.procedures.restore.surveying.survey import Survey
from etcdtui.procedures.restore.surveying.survey_data import SurveyProgress
from etcdtui.procedures.restore.undo.undo_plan import UndoRequest
from etcdtui.procedures.states import Ending
from tests.support.clusters import views
from tests.support.restore.builders import (
    format_stamp,
    make_backup_copy,
    make_restore_survey,
    make_survivors,
    remove_host_backups,
)
from tests.support.ui import fakes
from tests.support.ui.driver import AppDriver, Size, drive_app, in_tier
from tests.support.ui.fake_backups import FakeClusterWithKeys, make_view_with_backups
from tests.support.ui.frames import assert_frame

pytestmark = pytest.mark.tier("ci")


def make_no_quorum_survey() -> Survey:
    """One node responds, one is stopped and one is unreachable. There are backups of every kind."""
    return make_restore_survey(
        make_backup_copy(),
        make_backup_copy(ago=90000, revision=300),
        make_backup_copy(ago=60, manifest=False, damage="Its checksum does not match."),
        make_backup_copy(Location(LocationKind.STORE, "nexus"), ago=200000, revision=200),
        surviving=_make_survivors(),
        reports={3: "masternode3 does not answer: no route to host."},
    )


def _make_survivors() -> tuple[Survivor, ...]:
    first, second, _ = make_survivors(900, 850, 1, running=frozenset({1}))
    return first, second, Survivor("masternode3", "masternode3", error="masternode3 does not answer.")


def make_healthy_survey() -> Survey:
    return make_restore_survey(
        make_backup_copy(), view=views.make_healthy_view(), surviving=make_survivors(900, 900, 900)
    )


def make_damaged_survey() -> Survey:
    return make_restore_survey(
        make_backup_copy(manifest=False, damage="Its checksum does not match."),
        view=remove_host_backups(views.make_healthy_view()),
        surviving=make_survivors(900, 900, 900),
    )


SITUATIONS = {
    "no-quorum": make_no_quorum_survey,
    "healthy": make_healthy_survey,
    "refused": make_damaged_survey,
}


def drive_restore(size: Size = (80, 24), **options: object) -> AbstractAsyncContextManager[AppDriver]:
    options.setdefault("survey_result", make_no_quorum_survey())
    return drive_app(size=size, procedures=fakes.FakeProcedures(**options))


async def open_advice(driver: AppDriver) -> None:
    await driver.press("R")
    await driver.wait_until(lambda: " lose" in driver.text or "No backup" in driver.text)


async def open_backups(driver: AppDriver) -> None:
    await driver.press("b" if "b Restore a backup" in driver.text else "enter")


async def open_plan(driver: AppDriver) -> None:
    """Go to the plan for a backup by accepting every proposal."""
    await open_advice(driver)
    await open_backups(driver)
    await driver.press("enter", "enter")
    await driver.wait_until(lambda: driver.screen_name != "RestoreHostScreen")


async def test_chosen_packed_backup_is_fetched_and_stays_selected_although_another_is_newer() -> None:
    older = make_backup_copy(ago=90000, revision=300)
    snapshot, resources = older.file_set.files
    packed_files = (replace(snapshot, name=f"{snapshot.name}.gz"), resources)
    packed = replace(older, file_set=replace(older.file_set, files=packed_files), manifest=None)

    def make_survey(*copies) -> Survey:
        view = remove_host_backups(views.make_healthy_view())
        return make_restore_survey(
            make_backup_copy(), *copies, view=view, surviving=make_survivors(900, 900, 900)
        )

    async with drive_restore(survey_result=make_survey(packed)) as driver:
        driver.procedures.plan = plan = Mock(return_value=fakes.make_backup_plan())
        await open_advice(driver)
        await driver.press("enter", "down")
        assert "Press Enter to unpack" in driver.text and "Press b" not in driver.text
        await driver.press("enter")
        await driver.wait_for_screen("ProcedureScreen")
        assert plan.call_args.args[0] == FetchRequest(older.file_set.stamp)
        driver.procedures.survey_result = make_survey(packed, older)
        driver.time[0] += 2
        await driver.press("enter")
        await driver.emit([Finished(Ending.DONE, "Fetched.")])
        await driver.wait_for_screen("RestoreBackupScreen")
        page = driver.app.screen
        assert [option.needs_fetch for option in page.offer.backups] == [False, False]
        assert page.table.current.backup.stamp == older.file_set.stamp


@pytest.mark.parametrize(
    ("situation", "size"),
    [
        in_tier("quick", "no-quorum", (80, 24)),
        in_tier("quick", "refused", (80, 24)),
        ("healthy", (80, 24)),
        *((name, (120, 36)) for name in SITUATIONS),
    ],
)
async def test_restore_pages_match_their_frames_and_escape_goes_back_without_running_anything(
    situation: str, size: Size
) -> None:
    dimensions = f"{size[0]}x{size[1]}"
    procedures = fakes.FakeProcedures(survey_result=SITUATIONS[situation]())
    async with drive_app(size=size, procedures=procedures) as driver:
        await open_advice(driver)
        assert_frame(driver.app, f"restore-advice-{situation}-{dimensions}")
        await open_backups(driver)
        assert_frame(driver.app, f"restore-backup-{situation}-{dimensions}")
        await driver.press("enter")
        if situation == "refused":
            assert driver.screen_name == "RestoreBackupScreen"
            assert "This backup cannot be chosen" in driver.text and "cannot be restored" in driver.text
            return
        assert_frame(driver.app, f"restore-host-{situation}-{dimensions}")
        await driver.press("enter")
        await driver.wait_for_screen("ProcedureScreen")
        assert_frame(driver.app, f"restore-plan-{situation}-{dimensions}")
        for name in ("RestoreHostScreen", "RestoreBackupScreen", "RestoreAdviceScreen", "DashboardScreen"):
            await driver.press("escape")
            assert driver.screen_name == name
        assert procedures.started == []


async def test_wide_screen_shows_details_of_the_selected_backup_next_to_the_list() -> None:
    async with drive_restore((160, 50)) as driver:
        await open_advice(driver)
        await driver.press("b")
        assert_frame(driver.app, "restore-backup-no-quorum-160x50")
        assert "behind: revision 800, live 900" in driver.text and "✓ all             So." in driver.text
        await driver.press("j", "j")
        assert "behind: revision 300, live 900" in driver.text, "it follows the cursor"


async def test_large_screen_shows_the_evidence_for_each_choice() -> None:
    procedures = fakes.FakeProcedures(survey_result=make_no_quorum_survey())
    async with drive_app(fakes.make_no_quorum_view(), (200, 55), procedures=procedures) as driver:
        await open_advice(driver)
        assert_frame(driver.app, "restore-advice-evidence-200x55")
        for text in ("─ Findings", "─ Recent events", "The newest usable backup is 2026-09-21 12:13"):
            assert text in driver.text
        await driver.show_view(fakes.make_healthy_view())
        assert "─ Findings" not in driver.text, "they are live"
        await driver.press("b")
        assert "Hosts for this backup" in driver.text and "revision 850" in driver.text
        await driver.press("enter")
        await driver.wait_for_text("4  Restore etcd on masternode1")
        assert_frame(driver.app, "restore-host-evidence-200x55")
        await driver.press("j")
        await driver.wait_for_text("4  Restore etcd on masternode2")
        await driver.press("j")
        assert "This host cannot be used" in driver.text and "Steps to come" not in driver.text
        assert procedures.handle is None and driver.app.controller.run is None


async def test_host_scan_shows_its_progress_and_escape_returns_to_the_dashboard() -> None:
    hang = threading.Event()
    progress = [
        SurveyProgress("", "The backups of all places are listed.", finished=True),
        SurveyProgress("masternode1", "Its data is at revision 900."),
        SurveyProgress(
            "masternode2", "masternode2 does not answer: no route to host.", finished=True, failed=True
        ),
    ]
    procedures = fakes.FakeProcedures(
        survey_result=make_no_quorum_survey(), survey_progress=progress, hang=hang
    )
    async with drive_app(procedures=procedures) as driver:
        await driver.press("R")
        await driver.wait_for_text("revision 900")
        assert_frame(driver.app, "restore-looking-80x24")
        await driver.press("enter", "r", "y")
        assert driver.screen_name == "RestoreAdviceScreen" and len(procedures.requests) == 1, (
            "there is no result to continue with"
        )
        await driver.press("question_mark")
        assert driver.screen_name == "HelpScreen"
        await driver.press("escape", "escape")
        assert driver.screen_name == "DashboardScreen"
        hang.set()
        await driver.settle()
        assert driver.screen_name == "DashboardScreen", "what comes in later is dropped"


async def test_failed_host_scan_shows_its_error_on_the_page_and_any_scan_can_be_repeated() -> None:
    procedures = fakes.FakeProcedures(survey_result=Unreachable("No host answers.", "Look at the network."))
    async with drive_app(procedures=procedures) as driver:
        await driver.press("R")
        await driver.wait_for_text("No host answers.")
        assert "Look at the network." in driver.text and driver.screen_name == "RestoreAdviceScreen"
        procedures.survey_result = make_no_quorum_survey()
        await driver.press("r")
        await driver.wait_until(lambda: " lose" in driver.text or "No backup" in driver.text)
        driver.time[0] += 120
        procedures.survey_result = make_healthy_survey()
        await driver.press("r")
        await driver.wait_for_text("etcd is healthy")
        assert procedures.requests.count("load restore options") == 3


async def test_advice_for_a_healthy_cluster_offers_to_recover_deleted_objects(tmp_path: Path) -> None:
    view = make_view_with_backups(tmp_path)
    # The first host has a newer backup, which would be fetched first.
    cluster = FakeClusterWithKeys(replace(view, hosts=(views.make_healthy_view().hosts[0], *view.hosts[1:])))
    async with drive_app(
        cluster=cluster, procedures=fakes.FakeProcedures(survey_result=make_healthy_survey())
    ) as driver:
        await open_advice(driver)
        answer = driver.words.index("NO. etcd is healthy. A restore would lose 100 revisions")
        assert answer < driver.words.index("c If something was deleted") < driver.words.index("you lose")
        await driver.press("c")
        await driver.wait_until(lambda: driver.screen_name == "CompareScreen" and "r Recover…" in driver.text)


async def test_advice_offers_replacement_when_only_a_single_member_is_down() -> None:
    member_down_view = views.make_view_with_endpoints(
        views.make_endpoint(1), views.make_endpoint(2), views.make_down_endpoint(3)
    )
    procedures = fakes.FakeProcedures(
        survey_result=make_restore_survey(
            make_backup_copy(), view=member_down_view, surviving=make_survivors(900, 900, 900)
        )
    )
    async with drive_app(procedures=procedures) as driver:
        await open_advice(driver)
        assert "X Repair or replace masternode3 It is down." in driver.words
        await driver.press("X")
        await driver.wait_for_screen("ProcedureScreen")
        assert procedures.requests[-1] == ReplaceRequest(0xA3, (0xA3,))
        await driver.press("escape")
        assert driver.screen_name == "RestoreAdviceScreen"


async def test_advice_can_be_copied_and_offers_to_diagnose_a_stopped_member_that_has_its_data() -> None:
    async with drive_restore() as driver:
        await open_advice(driver)
        assert "X" not in driver.footer and "s Start…" in driver.text
        await driver.press("y")
        assert "Member data, newest first\n  masternode1 is responding: revision" in driver.app.clipboard
        assert "backup " in driver.app.clipboard.splitlines()[-1].lower()
        await driver.press("s")
        assert driver.screen_name == "MemberScreen"
        assert driver.cluster.calls[-1].startswith("probe ")


@pytest.mark.parametrize("size", [in_tier("quick", (80, 24)), pytest.param((160, 50))])
async def test_enter_continues_from_a_survivor_that_is_newer_than_every_backup(size: Size) -> None:
    async with drive_restore(size) as driver:
        await open_advice(driver)
        await driver.press("enter")
        await driver.wait_for_screen("ProcedureScreen")
        assert_frame(driver.app, f"restore-plan-survivor-{size[0]}x{size[1]}")
        assert driver.procedures.started == [] and isinstance(driver.procedures.requests[-1], QuorumRequest)


async def test_another_survivor_can_be_chosen_and_its_loss_is_shown() -> None:
    async with drive_restore() as driver:
        await open_advice(driver)
        await driver.press("o")
        await driver.wait_for_text("2  masternode2. You lose 50 revisions")
        assert_frame(driver.app, "restore-other-survivor-80x24")
        await driver.press("2")
        await driver.wait_for_text("Restore the quorum of prod on masternode2")


async def test_only_survivor_can_be_chosen_by_name() -> None:
    survivor, *others = make_survivors(900, 900, 900, running=frozenset({1}))
    wiped = (replace(other, position=None, has_no_data=True) for other in others)
    survey_result = make_restore_survey(surviving=(survivor, *wiped))
    async with drive_restore(survey_result=survey_result) as driver:
        await open_advice(driver)
        assert "Other member" not in driver.text
        await driver.press("o", "1")
        await driver.wait_for_text("Restore the quorum of prod on")
        assert driver.procedures.requests[-1].host == "masternode1"


async def test_enter_lists_the_backups_if_one_is_newer_and_q_still_continues_from_the_survivor() -> None:
    async with drive_restore(survey_result=make_restore_survey(make_backup_copy(revision=990))) as driver:
        await open_advice(driver)
        assert driver.text.index("⏎ Restore a backup") < driver.text.index("Q Use a survivor anyway")
        await driver.press("enter")
        assert driver.screen_name == "RestoreBackupScreen"
        await driver.press("escape", "Q")
        await driver.wait_for_screen("ProcedureScreen")
        assert "90 revisions of the backup" in driver.words


async def test_newest_intact_backup_is_proposed_and_the_others_show_their_drawbacks() -> None:
    async with drive_restore((120, 36)) as driver:
        await open_advice(driver)
        await driver.press("b")
        table = driver.app.screen.query_one("#offers")
        assert table.current.proposed  # type: ignore[attr-defined]
        assert "lacks at least 100 revisions" in driver.text and "You will confirm" not in driver.text
        for key, expected in (
            ("k", "checksum does not match"),
            ("G", "lacks at least 700 revisions"),
            ("k", "lacks at least 600 revisions"),
        ):
            await driver.press(key)
            assert expected in driver.words, key


async def test_restore_cannot_proceed_without_any_backup() -> None:
    survey = make_restore_survey()
    empty_hosts = tuple(
        replace(host, facts=Reading(replace(host.facts.value, backups=()), views.NOW))
        for host in survey.view.hosts
        if host.facts.value is not None
    )
    empty_survey = Survey(replace(survey.view, hosts=empty_hosts), survey.survivors, survey.reports)
    async with drive_app(procedures=fakes.FakeProcedures(survey_result=empty_survey)) as driver:
        await open_advice(driver)
        assert "No backup was found." in driver.text
        await driver.press("b", "enter")
        assert driver.screen_name == "RestoreBackupScreen" and "Nothing can be restored" in driver.text


async def test_backup_list_opens_details_and_compares_with_the_cluster() -> None:
    cluster = FakeClusterWithKeys(fakes.make_healthy_view())
    async with drive_app(
        cluster=cluster, procedures=fakes.FakeProcedures(survey_result=make_no_quorum_survey())
    ) as driver:
        await open_advice(driver)
        await driver.press("b", "d")
        await driver.wait_for_screen("BackupScreen")
        await driver.press("escape", "c")
        await driver.wait_until(
            lambda: driver.screen_name == "CompareScreen" and "→ prod as it is now" in driver.text
        )
        await driver.press("escape")
        assert driver.screen_name == "RestoreBackupScreen"
        await driver.press("G", "c")
        await driver.wait_for_screen("ErrorScreen")
        assert "is not on this machine" in driver.words


async def test_refused_backup_and_unreachable_host_cannot_be_chosen_but_others_can() -> None:
    async with drive_restore() as driver:
        await open_advice(driver)
        await driver.press("b", "k", "enter")
        assert driver.screen_name == "RestoreBackupScreen" and "This backup cannot be chosen" in driver.text
        await driver.press("j", "enter", "G", "enter")
        assert driver.screen_name == "RestoreHostScreen"
        assert "masternode3: It cannot be checked" in driver.words
        await driver.press("escape", "enter", "G", "e")
        assert "masternode3: It cannot be checked" in driver.words, "its plan is not written"
        await driver.press("g", "j", "enter")
        await driver.wait_until(lambda: isinstance(driver.procedures.requests[-1], RestoreRequest))
        request = driver.procedures.requests[-1]
        assert isinstance(request, RestoreRequest)
        assert (request.backup, request.host) == (format_stamp(views.NOW - 7200), "masternode2")


async def test_refused_plan_shows_the_reason_and_returns_to_the_host_list() -> None:
    refusal = NotAllowed(
        "masternode4 is in the member list, and no host is known for it.", "Name every host."
    )
    procedures = fakes.FakeProcedures(survey_result=make_no_quorum_survey(), refusal=refusal)
    async with drive_app(procedures=procedures) as driver:
        await open_plan(driver)
        text = driver.words
        assert "masternode4 is in the member list" in text and "Name every host." in text
        procedures.refusal = None
        await driver.press("escape")
        assert driver.screen_name == "RestoreHostScreen"
        await driver.press("enter")
        await driver.wait_for_screen("ProcedureScreen")


async def test_exported_plan_is_readable_only_by_its_owner(tmp_path: Path) -> None:
    procedures = fakes.FakeProcedures(survey_result=make_no_quorum_survey(), report_directory=tmp_path)
    async with drive_app(procedures=procedures) as driver:
        await open_advice(driver)
        await driver.press("b", "enter", "e")
        await driver.wait_for_text("Written to")
        (path,) = list(tmp_path.iterdir())  # noqa: ASYNC240
        assert path.suffix == ".txt" and stat.S_IMODE(path.stat().st_mode) == 0o600
        text = path.read_text()
        command = "$ sudo env ETCD_ETCDCTL_RESTORE_ENABLE_BUMP=true /usr/local/bin/cluster-restore.sh"
        assert "  1. Check hosts and scripts" in text and f"{command} /home/core/backup/restore-" in text
        assert "The commands are shortened" in text
        procedures.report_directory = None
        await driver.press("e")
        await driver.wait_for_text("cannot be written")


async def test_starting_the_restore_closes_the_selection_pages() -> None:
    async with drive_restore() as driver:
        await open_plan(driver)
        assert driver.procedures.started == [], "the plan comes first"
        await driver.press("escape")
        assert driver.screen_name == "RestoreHostScreen"
        await driver.press("enter")
        await driver.wait_for_screen("ProcedureScreen")
        await driver.press("enter")
        await driver.wait_until(lambda: driver.procedures.started)
        assert driver.procedures.started[0].kind == "restore"
        await driver.press("escape")
        await driver.wait_for_screen("DashboardScreen")
        await driver.press("R")
        await driver.wait_for_screen("ProcedureScreen")


@pytest.mark.tier("quick")
async def test_restore_cannot_be_planned_from_an_outdated_host_scan() -> None:
    async with drive_restore() as driver:
        await open_advice(driver)
        await driver.press("b", "enter")
        driver.time[0] += 700
        await driver.press("enter")
        assert driver.screen_name == "RestoreHostScreen"
        assert "were checked 11 minutes ago" in driver.words


async def test_unfinished_restore_is_mentioned_before_the_advice_on_whether_to_restore() -> None:
    notice = "“Restore prod” was started and is not finished."
    async with drive_restore(unfinished_restore=notice) as driver:
        await open_advice(driver)
        text = driver.words
        assert text.index(notice) < text.index("NO. ")
        assert ":undo to revert it." in text


async def test_restore_command_opens_the_advice_and_returns_to_it_without_a_new_host_scan() -> None:
    async with drive_restore() as driver:
        await driver.run_command("restore")
        assert driver.screen_name == "RestoreAdviceScreen"
        page = driver.app.screen
        await driver.press("b", "colon", *"restore", "enter")
        await driver.wait_until(lambda: driver.app.screen is page)
        assert driver.procedures.requests == ["load restore options"]


async def test_hostile_text_is_shown_as_plain_text_on_every_restore_page() -> None:
    hostile = "[/red]\x1b[2J" + "x" * 200
    base = make_no_quorum_survey()
    view = replace(
        base.view,
        name=hostile,
        hosts=tuple(replace(h, name=f"{hostile}{n}", node=hostile) for n, h in enumerate(base.view.hosts)),
    )
    members = tuple(
        Survivor(
            f"{hostile}{n}",
            f"{hostile}{n}",
            n == 1,
            DataPosition(1000, 900 - n, 7),
            views.NOW - 30,
            error=hostile,
        )
        for n in range(3)
    )
    reports = {f"{hostile}{n}": report for n, report in enumerate(base.reports.values())}
    hostile_survey = Survey(view, (*members, Survivor(hostile, "nowhere", error=hostile)), reports)
    procedures = fakes.FakeProcedures(
        survey_result=hostile_survey,
        survey_progress=[
            SurveyProgress(hostile, hostile),
            SurveyProgress(f"{hostile}1", hostile, failed=True),
        ],
        unfinished_restore=hostile,
    )
    async with drive_app(procedures=procedures) as driver:
        await driver.press("R")
        await driver.wait_for_text("hosts checked")  # the long names fill the page
        pages = [driver.text]
        for key in ("b", "enter", "enter"):
            await driver.press(key)
            pages.append(driver.text)
        await driver.press("G")
        pages.append(driver.text)
        for page in pages:
            assert "\x1b" not in page
            assert all(len(line) <= 80 for line in page.splitlines())
        assert "[/red]" in "".join(pages[0].split())  # it may be wrapped


# undoing a restore


def make_restore_record(directory: Path, ending: str) -> RunRecord:
    entries = (JournalEntry("restore-1", views.NOW, "finished", "", {"ending": ending, "sentence": "So."}),)
    operator, path = OperatorProcess("kim", "elsewhere", 1, ""), directory / "restore-1.jsonl"
    return RunRecord(
        "restore-1", "restore", "prod", "Restore prod", {}, (), views.NOW - 60, operator, "1", entries, path
    )


async def test_undo_command_plans_the_undo_of_the_last_restore_if_there_is_one(tmp_path: Path) -> None:
    async with drive_app() as driver:
        await driver.run_command("undo")
        assert "There is nothing to undo" in driver.words
        driver.procedures.restore_to_undo = make_restore_record(tmp_path, "done")
        await driver.press("escape")
        await driver.run_command("undo")
        assert driver.screen_name == "ProcedureScreen" and driver.procedures.started == []
        assert driver.procedures.requests[-1] == UndoRequest("restore-1")


async def test_undoing_an_unfinished_restore_asks_to_abandon_it_first(tmp_path: Path) -> None:
    changes = ["What it changed, and how that is put back:", "  masternode1", "    The data was moved."]
    procedures = fakes.FakeProcedures(
        restore_to_undo=make_restore_record(tmp_path, ending="stopped"), changes=changes
    )
    async with drive_app(procedures=procedures) as driver:
        await driver.run_command("undo")
        await driver.wait_for_screen("QuestionScreen")
        assert "you must abandon it" in driver.text and "The data was moved." in driver.text
        await driver.press("escape")
        assert procedures.requests == ["find restore to undo"]
        await driver.run_command("undo")
        await driver.wait_for_screen("QuestionScreen")
        driver.time[0] += 2
        await driver.press("p")
        await driver.wait_for_screen("ProcedureScreen")
        assert procedures.requests[-1] == UndoRequest("restore-1", abandon=True)


async def test_journal_offers_undo_only_for_a_restore(tmp_path: Path) -> None:
    restored = make_restore_record(tmp_path, ending="done")
    other = replace(restored, id="backup-1", kind="backup", title="Back up prod")
    procedures = fakes.FakeProcedures(journal=[other, restored], restore_to_undo=restored)
    async with drive_app(procedures=procedures) as driver:
        await driver.press("J")
        await driver.wait_for_text("Restore prod")
        assert "Undo" not in driver.footer
        await driver.press("j")
        assert "B Undo" in driver.footer
        await driver.press("B")
        await driver.wait_for_screen("ProcedureScreen")
        assert procedures.requests == ["find restore to undo restore-1", UndoRequest("restore-1")]


async def test_interrupted_restore_can_be_undone_from_its_prompt(tmp_path: Path) -> None:
    interrupted = fakes.FakeInterruptedRun("A restore was interrupted.", id="restore-1", can_undo=True)
    procedures = fakes.FakeProcedures(
        interrupted_runs=[interrupted], restore_to_undo=make_restore_record(tmp_path, ending="stopped")
    )
    async with drive_app(procedures=procedures) as driver:
        await driver.wait_for_screen("ProcedureScreen")
        assert "Undo…" in driver.text
        driver.time[0] += 2
        await driver.press("B")
        await driver.wait_for_text("is not finished.")
        assert procedures.requests == ["find restore to undo restore-1"]


async def test_stopped_procedure_shows_its_changes_and_the_commands_to_undo_them() -> None:
    changes = [
        "What it changed, and how that is put back:",
        "  masternode1",
        "    The manifest of etcd was moved to /etc/kubernetes/x.",
        "      back: sudo -n mv -n -- /etc/kubernetes/x /etc/kubernetes/manifests/etcd-pod.yaml",
    ]
    async with drive_app(procedures=fakes.FakeProcedures(changes=changes), size=(120, 36)) as driver:
        await driver.start_plan()
        await driver.emit(
            [*fakes.make_events_until_gate(), Finished(Ending.STOPPED, "Stopped before “Restore”.")]
        )
        await driver.wait_for_text("What it changed")
        assert "back: sudo -n mv -n -- /etc/kubernetes/x" in driver.words


async def test_plan_that_verifies_on_the_host_names_its_limits_and_offers_the_download(monkeypatch) -> None:
    backup = make_backup_copy(Location(LocationKind.HOST, "masternode1"), manifest=False)
    survey = make_restore_survey(backup, surviving=_make_survivors())
    procedures = fakes.FakeProcedures(survey_result=survey)
    plan_without_link = procedures.plan

    def plan_over_slow_link(request):
        plan = plan_without_link(request)
        transfers = Transfers(200.0, 0.0, avoids_downloads=not request.verifies_fully)
        return build(plan.id, plan.cluster, replace(plan.decision, transfers=transfers))

    monkeypatch.setattr(procedures, "plan", plan_over_slow_link)
    async with drive_app(size=(80, 24), procedures=procedures) as driver:
        await open_plan(driver)
        assert_frame(driver.app, "restore-plan-slow-link-80x24")
        await driver.press("v")
        await driver.wait_until(lambda: "Full check" not in driver.text)
        assert not driver.app.controller.run.procedure.decision.verifies_on_host and procedures.started == []
