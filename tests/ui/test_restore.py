"""The pages of a restore (survey, advice, backup, host and plan), and undoing a restore."""

from __future__ import annotations

import stat
import threading
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.errors import NotAllowed, Unreachable
from etcdtui.model.advice.surviving_data import DataPosition, Survivor
from etcdtui.model.backups.locations import Location, LocationKind
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.engine.events import Finished
from etcdtui.procedures.journal.reader import OperatorProcess, RunRecord
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.restore.plan import RestoreRequest
from etcdtui.procedures.restore.quorum_plan import QuorumRequest
from etcdtui.procedures.restore.survey import Survey
from etcdtui.procedures.restore.survey_data import SurveyProgress
from etcdtui.procedures.restore.undo_plan import UndoRequest
from etcdtui.procedures.states import Ending
from tests import views
from tests.support.restore import quorum as test_restore_quorum
from tests.support.restore.plan import looked, placed, stamp_of, survivors
from tests.ui import fakes
from tests.ui.driving import Driven, driven
from tests.ui.frames import assert_frame
from tests.ui.shelf import ShelfCluster, shelves
from tests.waiting import soon

pytestmark = pytest.mark.long

SIZES = [(80, 24), (120, 36)]


def no_quorum() -> Survey:
    """One node responds, one is stopped and one is unreachable. There are backups of every kind."""
    return looked(
        placed(),
        placed(ago=90000, revision=300),
        placed(ago=60, manifest=False),
        placed(Location(LocationKind.STORE, "nexus"), ago=200000, revision=200),
        found=_found(),
        reports={3: "masternode3 does not answer: no route to host."},
    )


def _found() -> tuple[Survivor, ...]:
    one, two, _ = survivors(900, 850, 1, running=frozenset({1}))
    return one, two, Survivor("masternode3", "masternode3", error="masternode3 does not answer.")


def healthy() -> Survey:
    return looked(placed(), view=views.healthy(), found=survivors(900, 900, 900))


def unproven() -> Survey:
    return looked(placed(manifest=False), view=views.healthy(), found=survivors(900, 900, 900))


SITUATIONS = {"no-quorum": no_quorum, "healthy": healthy, "refused": unproven}


async def advised(it: Driven) -> None:
    await it.press("R")
    await it.until(lambda: "you lose" in it.text or "No backup" in it.text)


async def planned(it: Driven) -> None:
    """Go to the plan by accepting every proposal."""
    await advised(it)
    await it.press("enter", "enter", "enter")
    await it.until(lambda: it.screen_name != "RestoreHostScreen")


@pytest.mark.parametrize("size", SIZES)
@pytest.mark.parametrize("situation", SITUATIONS)
async def test_pages(situation: str, size: tuple[int, int]) -> None:
    room = f"{size[0]}x{size[1]}"
    procedures = fakes.FakeProcedures(found=SITUATIONS[situation]())
    async with driven(size=size, procedures=procedures) as it:
        await advised(it)
        assert_frame(it.app, f"restore-advice-{situation}-{room}")
        await it.press("enter")
        assert_frame(it.app, f"restore-backup-{situation}-{room}")
        await it.press("enter")
        if situation == "refused":
            assert it.screen_name == "RestoreBackupScreen"
            assert "This backup cannot be chosen" in it.text and "was never verified" in it.text
            return
        assert_frame(it.app, f"restore-host-{situation}-{room}")
        await it.press("enter")
        await it.until(lambda: it.screen_name == "ProcedureScreen")
        assert_frame(it.app, f"restore-plan-{situation}-{room}")


async def test_a_wide_screen_shows_beside_the_list_what_is_known_of_the_backup() -> None:
    async with driven(size=(160, 50), procedures=fakes.FakeProcedures(found=no_quorum())) as it:
        await advised(it)
        await it.press("enter")
        assert_frame(it.app, "restore-backup-no-quorum-160x50")
        assert "behind: revision 800, live 900" in it.text and "✓ all             So." in it.text
        await it.press("j", "j")
        assert "behind: revision 300, live 900" in it.text, "it follows the cursor"


async def test_while_it_looks_it_says_how_far_it_is_and_can_be_left() -> None:
    hang = threading.Event()
    seen = [
        SurveyProgress("", "The backups of all places are listed.", finished=True),
        SurveyProgress("masternode1", "Its data is at revision 900."),
        SurveyProgress(
            "masternode2", "masternode2 does not answer: no route to host.", finished=True, failed=True
        ),
    ]
    procedures = fakes.FakeProcedures(found=no_quorum(), seen=seen, hang=hang)
    async with driven(procedures=procedures) as it:
        await it.press("R")
        await it.until(lambda: "revision 900" in it.text)
        assert_frame(it.app, "restore-looking-80x24")
        await it.press("enter", "r", "y")
        assert it.screen_name == "RestoreAdviceScreen" and len(procedures.asked) == 1, (
            "there is no result to continue with"
        )
        await it.press("escape")
        assert it.screen_name == "DashboardScreen"
        hang.set()
        await it.settle()
        assert it.screen_name == "DashboardScreen", "what comes in later is dropped"


async def test_no_key_waits_while_it_looks() -> None:
    hang = threading.Event()
    async with driven(procedures=fakes.FakeProcedures(found=no_quorum(), hang=hang)) as it:
        with soon():
            await it.press("R", "question_mark")
            assert it.screen_name == "HelpScreen"
            await it.press("escape", "escape")
        assert it.screen_name == "DashboardScreen"
        hang.set()


async def test_it_looks_again_by_r() -> None:
    procedures = fakes.FakeProcedures(found=no_quorum())
    async with driven(procedures=procedures) as it:
        await advised(it)
        it.time[0] += 120
        await it.until(lambda: True)
        procedures.found = healthy()
        await it.press("r")
        await it.until(lambda: "etcd is healthy" in it.text)
        assert procedures.asked.count("load restore options") == 2


async def test_a_look_that_fails_is_told_in_place_and_can_be_tried_again() -> None:
    procedures = fakes.FakeProcedures(found=Unreachable("No host answers.", "Look at the network."))
    async with driven(procedures=procedures) as it:
        await it.press("R")
        await it.until(lambda: "No host answers." in it.text)
        assert "Look at the network." in it.text and it.screen_name == "RestoreAdviceScreen"
        procedures.found = no_quorum()
        await it.press("r")
        await it.until(lambda: "you lose" in it.text or "No backup" in it.text)


async def test_the_answer_comes_first_then_what_to_do_instead_then_what_a_backup_loses() -> None:
    async with driven(procedures=fakes.FakeProcedures(found=healthy())) as it:
        await advised(it)
        said = " ".join(it.text.split())
        answer = said.index("NO. etcd is healthy. A restore would lose 100 revisions")
        assert answer < said.index("c If something was deleted") < said.index("you lose")


async def test_the_advice_for_a_healthy_cluster_leads_to_what_was_deleted(tmp_path: Path) -> None:
    cluster = ShelfCluster(shelves(tmp_path))
    async with driven(cluster=cluster, procedures=fakes.FakeProcedures(found=healthy())) as it:
        await advised(it)
        await it.press("c")
        await it.until(lambda: it.screen_name == "CompareScreen" and "r Recover…" in it.text)


async def test_the_whole_advice_is_copied() -> None:
    async with driven(procedures=fakes.FakeProcedures(found=no_quorum())) as it:
        await advised(it)
        await it.press("y")
        assert "Member data, newest first\n  masternode1 is responding: revision" in it.app.clipboard
        assert "backup " in it.app.clipboard.splitlines()[-1].lower()


async def test_what_else_would_do_is_opened_by_its_key() -> None:
    one_down = views.with_endpoints(views.endpoint(1), views.endpoint(2), views.gone(3))
    procedures = fakes.FakeProcedures(found=looked(placed(), view=one_down, found=survivors(900, 900, 900)))
    async with driven(procedures=procedures) as it:
        await advised(it)
        assert "X Repair or replace masternode3 It is down." in " ".join(it.text.split())
        await it.press("X")
        await it.until(lambda: it.screen_name == "ProcedureScreen")
        assert procedures.asked[-1] == ReplaceRequest(0xA3, (0xA3,))
        await it.press("escape")
        assert it.screen_name == "RestoreAdviceScreen"


async def test_a_stopped_member_whose_data_is_there_is_looked_at() -> None:
    async with driven(procedures=fakes.FakeProcedures(found=no_quorum())) as it:
        await advised(it)
        assert "X" not in it.text.splitlines()[-1] and "s Start…" in it.text
        await it.press("s")
        assert it.screen_name == "MemberScreen"
        assert it.cluster.calls[-1].startswith("probe ")


async def test_a_quorum_restore_is_planned_by_its_key_where_the_host_has_the_script() -> None:
    async with driven(procedures=fakes.FakeProcedures(found=no_quorum())) as it:
        await advised(it)
        assert "Q Quorum" not in it.text.splitlines()[-1], "no host has quorum-restore.sh"
        await it.press("Q")
        assert it.screen_name == "RestoreAdviceScreen"
        it.procedures.found = test_restore_quorum.seen(900, 950, 900)
        await it.press("r")
        await it.until(lambda: "Q Quorum" in it.text.splitlines()[-1])
        await it.press("Q")
        await it.until(lambda: "nothing: masternode2 has the newest data" in " ".join(it.text.split()))
        assert it.screen_name == "ProcedureScreen"
        assert it.procedures.ran == [] and isinstance(it.procedures.asked[-1], QuorumRequest)


async def test_every_backup_says_why_not_and_the_newest_proven_one_is_proposed() -> None:
    async with driven(procedures=fakes.FakeProcedures(found=no_quorum()), size=(120, 36)) as it:
        await advised(it)
        await it.press("enter")
        table = it.app.screen.query_one("#offers")
        assert table.current.proposed  # type: ignore[attr-defined]
        assert "lacks 100 revisions" in it.text and "“lose 100 revisions”" in it.text
        for key, words in (
            ("k", "was never verified"),
            ("G", "is only in nexus"),
            ("k", "“lose 600 revisions”"),
        ):
            await it.press(key)
            assert words in " ".join(it.text.split()), key


async def test_a_refused_backup_is_not_chosen_and_another_one_can_be() -> None:
    async with driven(procedures=fakes.FakeProcedures(found=no_quorum())) as it:
        await advised(it)
        await it.press("enter", "k", "enter")
        assert it.screen_name == "RestoreBackupScreen" and "This backup cannot be chosen" in it.text
        await it.press("j", "enter")
        assert it.screen_name == "RestoreHostScreen"


async def test_without_any_backup_there_is_nothing_to_choose() -> None:
    seen = looked()
    bare = tuple(
        replace(host, facts=Reading(replace(host.facts.value, backups=()), views.NOW))
        for host in seen.view.hosts
        if host.facts.value is not None
    )
    found = Survey(replace(seen.view, hosts=bare), seen.survivors, seen.reports)
    async with driven(procedures=fakes.FakeProcedures(found=found)) as it:
        await advised(it)
        assert "No backup was found." in it.text
        await it.press("enter", "enter")
        assert it.screen_name == "RestoreBackupScreen" and "Nothing can be restored" in it.text


async def test_a_backup_is_compared_with_the_cluster_and_its_details_are_a_key_away() -> None:
    cluster = ShelfCluster(fakes.healthy())
    async with driven(cluster=cluster, procedures=fakes.FakeProcedures(found=no_quorum())) as it:
        await advised(it)
        await it.press("enter", "d")
        await it.until(lambda: it.screen_name == "BackupScreen")
        await it.press("escape", "c")
        await it.until(lambda: it.screen_name == "CompareScreen" and "→ prod as it is now" in it.text)
        await it.press("escape")
        assert it.screen_name == "RestoreBackupScreen"
        await it.press("G", "c")
        await it.until(lambda: it.screen_name == "ErrorScreen")
        assert "is not on this machine" in " ".join(it.text.replace("│", " ").split())


async def test_a_host_that_cannot_take_it_is_not_chosen() -> None:
    async with driven(procedures=fakes.FakeProcedures(found=no_quorum())) as it:
        await advised(it)
        await it.press("enter", "enter", "G", "enter")
        assert it.screen_name == "RestoreHostScreen"
        assert "masternode3: It cannot be checked" in " ".join(it.text.split())
        await it.press("escape", "enter", "G", "e")
        assert "masternode3: It cannot be checked" in " ".join(it.text.split()), "its plan is not written"
        await it.press("g", "j", "enter")
        await it.until(lambda: isinstance(it.procedures.asked[-1], RestoreRequest))
        request = it.procedures.asked[-1]
        assert isinstance(request, RestoreRequest)
        assert (request.backup, request.host) == (stamp_of(views.NOW - 7200), "masternode2")


async def test_a_refused_plan_is_told_and_one_can_choose_otherwise() -> None:
    refusal = NotAllowed(
        "masternode4 is in the member list, and no host is known for it.", "Name every host."
    )
    procedures = fakes.FakeProcedures(found=no_quorum(), refusal=refusal)
    async with driven(procedures=procedures) as it:
        await planned(it)
        said = " ".join(it.text.split())
        assert "masternode4 is in the member list" in said and "Name every host." in said
        procedures.refusal = None
        await it.press("escape")
        assert it.screen_name == "RestoreHostScreen"
        await it.press("enter")
        await it.until(lambda: it.screen_name == "ProcedureScreen")


async def test_escape_goes_one_step_back_and_changes_nothing() -> None:
    async with driven(procedures=fakes.FakeProcedures(found=no_quorum())) as it:
        await planned(it)
        for name in ("RestoreHostScreen", "RestoreBackupScreen", "RestoreAdviceScreen", "DashboardScreen"):
            await it.press("escape")
            assert it.screen_name == name
        assert it.procedures.ran == []


async def test_the_plan_says_what_is_lost_and_what_has_to_be_typed() -> None:
    async with driven(procedures=fakes.FakeProcedures(found=no_quorum()), size=(120, 36)) as it:
        await planned(it)
        said = " ".join(it.text.split())
        assert "Lost 100 revisions: everything written since" in said
        assert "You type “lose 100 revisions”" in said and "NOT RECOMMENDED" in said


async def test_the_plan_is_written_for_its_owners_eyes_alone(tmp_path: Path) -> None:
    procedures = fakes.FakeProcedures(found=no_quorum(), folder=tmp_path)
    async with driven(procedures=procedures) as it:
        await advised(it)
        await it.press("enter", "enter", "e")
        await it.until(lambda: "Written to" in it.text)
        (path,) = list(tmp_path.iterdir())  # noqa: ASYNC240
        assert path.suffix == ".txt" and stat.S_IMODE(path.stat().st_mode) == 0o600
        text = path.read_text()
        command = "$ sudo -n env ETCD_ETCDCTL_RESTORE_ENABLE_BUMP=true /usr/local/bin/cluster-restore.sh"
        assert "  1. Check hosts and scripts" in text and f"{command} /home/core/backup/restore-" in text
        procedures.folder = None
        await it.press("e")
        await it.until(lambda: "cannot be written" in it.text)


async def test_enter_goes_to_the_procedure_and_from_there_the_pages_are_left_behind() -> None:
    async with driven(procedures=fakes.FakeProcedures(found=no_quorum())) as it:
        await planned(it)
        assert it.procedures.ran == [], "the plan comes first"
        await it.press("escape")
        assert it.screen_name == "RestoreHostScreen"
        await it.press("enter")
        await it.until(lambda: it.screen_name == "ProcedureScreen")
        await it.press("enter")
        await it.until(lambda: it.procedures.ran)
        assert it.procedures.ran[0].kind == "restore"
        await it.press("escape")
        await it.until(lambda: it.screen_name == "DashboardScreen")
        await it.press("R")
        await it.until(lambda: it.screen_name == "ProcedureScreen")


async def test_a_plan_that_rests_on_an_old_look_is_not_gone_on_with() -> None:
    async with driven(procedures=fakes.FakeProcedures(found=no_quorum())) as it:
        await advised(it)
        await it.press("enter", "enter")
        it.time[0] += 700
        await it.press("enter")
        assert it.screen_name == "RestoreHostScreen"
        assert "were checked 11 min ago" in " ".join(it.text.split())


async def test_an_unfinished_restore_is_said_first() -> None:
    begun = "“Restore prod” was started and is not finished."
    async with driven(procedures=fakes.FakeProcedures(found=no_quorum(), begun=begun)) as it:
        await advised(it)
        said = " ".join(it.text.split())
        assert said.index(begun) < said.index("NO. ")
        assert ":undo to revert it." in said


async def test_it_is_gone_in_read_only_mode() -> None:
    cluster = fakes.FakeCluster(fakes.healthy(), read_only=True)
    async with driven(cluster=cluster, procedures=fakes.FakeProcedures(found=no_quorum())) as it:
        assert "READ-ONLY" in it.text and "Restore" not in it.text.splitlines()[-1]
        await it.press("R")
        assert it.screen_name == "DashboardScreen" and "read-only" in it.text
        for command in ("restore", "putback"):
            await it.press("colon", *command, "enter")
            assert it.screen_name == "ErrorScreen"
            await it.press("escape")
        assert it.procedures.asked == []


async def test_the_command_opens_the_same_page() -> None:
    async with driven(procedures=fakes.FakeProcedures(found=no_quorum())) as it:
        await it.press("colon", *"restore", "enter")
        await it.until(lambda: it.screen_name == "RestoreAdviceScreen")


async def test_the_command_leads_back_to_the_open_page() -> None:
    async with driven(procedures=fakes.FakeProcedures(found=no_quorum())) as it:
        await advised(it)
        page = it.app.screen
        await it.press("enter", "colon", *"restore", "enter")
        await it.until(lambda: it.app.screen is page)
        assert it.procedures.asked == ["load restore options"]


async def test_foreign_text_is_text_on_every_page() -> None:
    bad = "[/red]\x1b[2J" + "x" * 200
    base = no_quorum()
    view = replace(
        base.view,
        name=bad,
        hosts=tuple(replace(h, name=f"{bad}{n}", node=bad) for n, h in enumerate(base.view.hosts)),
    )
    found = tuple(
        Survivor(f"{bad}{n}", f"{bad}{n}", n == 1, DataPosition(1000, 900 - n, 7), views.NOW - 30, error=bad)
        for n in range(3)
    )
    reports = {f"{bad}{n}": one for n, one in enumerate(base.reports.values())}
    nasty = Survey(view, (*found, Survivor(bad, "nowhere", error=bad)), reports)
    procedures = fakes.FakeProcedures(
        found=nasty, seen=[SurveyProgress(bad, bad), SurveyProgress(f"{bad}1", bad, failed=True)], begun=bad
    )
    async with driven(procedures=procedures) as it:
        await advised(it)
        pages = [it.text]
        for key in ("enter", "enter", "enter"):
            await it.press(key)
            pages.append(it.text)
        await it.press("G")
        pages.append(it.text)
        for page in pages:
            assert "\x1b" not in page
            assert all(len(line) <= 80 for line in page.splitlines())
        assert "[/red]" in pages[0]


# undoing a restore


def run(folder: Path, *, ending: str = "", abandoned: bool = False) -> RunRecord:
    from etcdtui.procedures.journal.reader import JournalEntry

    entries = []
    if ending:
        entries.append(
            JournalEntry("restore-1", views.NOW, "finished", "", {"ending": ending, "sentence": "So."})
        )
    if abandoned:
        entries.append(JournalEntry("restore-1", views.NOW, "abandoned", "", {"reason": "Wrong one."}))
    who = OperatorProcess("kim", "elsewhere", 1, "")
    return RunRecord(
        *("restore-1", "restore", "prod", "Restore prod", {}, (), views.NOW - 60, who, "1", tuple(entries)),
        folder / "restore-1.jsonl",
    )


async def test_the_way_back_is_planned_by_command(tmp_path: Path) -> None:
    procedures = fakes.FakeProcedures(put_back=run(tmp_path, ending="done"))
    async with driven(procedures=procedures) as it:
        await it.press("colon", *"putback", "enter")
        await it.until(lambda: it.screen_name == "ProcedureScreen")
        assert procedures.asked[-1] == UndoRequest("restore-1") and procedures.ran == []


async def test_an_unfinished_restore_is_put_back_only_after_it_was_said_that_it_is_abandoned(
    tmp_path: Path,
) -> None:
    changed = ["What it changed, and how that is put back:", "  masternode1", "    The data was moved."]
    procedures = fakes.FakeProcedures(put_back=run(tmp_path, ending="stopped"), changed=changed)
    async with driven(procedures=procedures) as it:
        await it.press("colon", *"putback", "enter")
        await it.until(lambda: it.screen_name == "QuestionScreen")
        assert "you must abandon it" in it.text and "The data was moved." in it.text
        await it.press("l")
        assert procedures.asked == ["find restore to undo"]
        await it.press("colon", *"putback", "enter")
        await it.until(lambda: it.screen_name == "QuestionScreen")
        it.time[0] += 2
        await it.press("p")
        await it.until(lambda: it.screen_name == "ProcedureScreen")
        assert procedures.asked[-1] == UndoRequest("restore-1", abandon=True)


async def test_without_a_restore_there_is_nothing_to_be_put_back() -> None:
    async with driven() as it:
        await it.press("colon", *"putback", "enter")
        await it.until(lambda: "There is nothing to undo" in " ".join(it.text.split()))


async def test_the_journal_offers_it_on_a_restore_alone(tmp_path: Path) -> None:
    restored = run(tmp_path, ending="done")
    other = replace(restored, id="backup-1", kind="backup", title="Back up prod")
    procedures = fakes.FakeProcedures(journal=[other, restored], put_back=restored)
    async with driven(procedures=procedures) as it:
        await it.press("J")
        await it.until(lambda: "Restore prod" in it.text)
        assert "Undo" not in it.text.splitlines()[-1]
        await it.press("j")
        assert "B Undo" in it.text.splitlines()[-1]
        await it.press("B")
        await it.until(lambda: it.screen_name == "ProcedureScreen")
        assert procedures.asked == ["find restore to undo restore-1", UndoRequest("restore-1")]


async def test_an_interrupted_restore_can_be_put_back_from_its_question(tmp_path: Path) -> None:
    earlier = fakes.FakeInterrupted("A restore was interrupted.", id="restore-1", can_undo=True)
    procedures = fakes.FakeProcedures(earlier=[earlier], put_back=run(tmp_path, ending="stopped"))
    async with driven(procedures=procedures) as it:
        await it.until(lambda: it.screen_name == "QuestionScreen")
        assert "Undo…" in it.text
        it.time[0] += 2
        await it.press("p")
        await it.until(lambda: "is not finished." in it.text)
        assert procedures.asked == ["find restore to undo restore-1"]


async def test_how_it_is_put_back_stands_on_the_screen_once_it_was_stopped() -> None:
    changed = [
        "What it changed, and how that is put back:",
        "  masternode1",
        "    The manifest of etcd was moved to /etc/kubernetes/x.",
        "      back: sudo -n mv -n -- /etc/kubernetes/x /etc/kubernetes/manifests/etcd-pod.yaml",
    ]
    async with driven(procedures=fakes.FakeProcedures(changed=changed), size=(120, 36)) as it:
        await it.press("b")
        await it.until(lambda: it.screen_name == "ProcedureScreen")
        await it.press("enter")
        await it.emit([*fakes.to_the_gate(), Finished(Ending.STOPPED, "Stopped before “Restore”.")])
        await it.until(lambda: "What it changed" in it.text)
        assert "back: sudo -n mv -n -- /etc/kubernetes/x" in " ".join(it.text.split())
