"""The journal, the incident report, the key hashes, and reminders about the quorum guard and interrupted
runs.
"""

from __future__ import annotations

import json
import stat
import threading
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.errors import EtcdTuiError, Unreachable
from etcdtui.model.cluster.key_hashes import HashResponse, compare_key_hashes
from etcdtui.model.cluster.platform import OperatorCondition
from etcdtui.procedures.engine.events import Finished
from etcdtui.procedures.interruptions import UnclearRun
from etcdtui.procedures.journal.reader import RunRecord, read_record
from etcdtui.procedures.journal.writer import JournalError
from etcdtui.procedures.replace.guard_reminder import GuardReminder, GuardRequest
from etcdtui.procedures.states import Ending
from tests.ui import fakes
from tests.ui.driving import driven
from tests.ui.frames import assert_frame


def recorded(folder: Path, number: int, title: str, *lines: dict[str, object], ago: float = 600) -> RunRecord:
    at = fakes.NOW - ago
    header = {
        "at": at,
        "kind": "header",
        "procedure": "backup",
        "cluster": "prod",
        "title": title,
        "parameters": {},
        "steps": [{"key": "take", "title": "Take the backup", "host": "masternode2", "argv": ["true"]}],
        "user": "alice",
        "host": "bastion",
        "pid": 1,
        "started": "",
        "version": "0.4",
    }
    path = folder / f"backup-{number}.jsonl"
    path.write_text("".join(json.dumps({"at": at, **line}) + "\n" for line in (header, *lines)))
    found = read_record(path)
    assert found is not None
    return found


@pytest.fixture
def runs(tmp_path: Path) -> list[RunRecord]:
    """Newest first."""
    done = {"kind": "finished", "ending": "done", "sentence": "Two files, 92M."}
    said = {"kind": "ended", "step": "take", "status": 1, "stdout": "[/red] \x1b[2J\n", "stderr": ""}
    failed = {"kind": "finished", "ending": "failed", "sentence": "The script [/red] \x1b[2J failed."}
    left = {"kind": "abandoned", "reason": "Wrong cluster.", "user": "bob", "host": "bastion"}
    return [
        recorded(tmp_path, 4, "Backup of prod", done, ago=600),
        recorded(tmp_path, 3, "Backup [/red] \x1b[2J of prod", said, failed, ago=4000),
        recorded(tmp_path, 2, "Maintenance of masternode3", left, ago=7200),
        recorded(tmp_path, 1, "Replace masternode3 in prod", ago=90_000),
    ]


async def test_the_journal(runs: list[RunRecord]) -> None:
    async with driven(procedures=fakes.FakeProcedures(journal=runs)) as it:
        await it.press("J")
        await it.until(lambda: "4 runs" in it.text)
        assert_frame(it.app, "journal-80x24")
        await it.press("j")
        assert "The script [/red] \\x1b[2J failed." in it.text
        await it.press("enter")
        assert_frame(it.app, "journal-run-80x24")
        await it.press("escape", "j")
        assert "Wrong cluster." in it.text
        await it.press("escape")
        assert it.screen_name == "DashboardScreen"


async def test_the_journal_with_more_room(runs: list[RunRecord]) -> None:
    async with driven(size=(160, 50), procedures=fakes.FakeProcedures(journal=runs)) as it:
        await it.press("colon", *"journal", "enter")
        await it.until(lambda: "4 runs" in it.text)
        assert "alice@bastion" in it.text
        it.procedures.journal = runs[:1]
        await it.press("r")
        await it.until(lambda: "1 run" in it.text and "4 runs" not in it.text)


async def test_a_journal_that_cannot_be_read_is_told() -> None:
    procedures = fakes.FakeProcedures(journal=JournalError("The journal /s cannot be read."))
    async with driven(procedures=procedures) as it:
        await it.press("J")
        await it.until(lambda: it.screen_name == "ErrorScreen")
        assert "The journal /s cannot be read." in it.text


async def test_an_empty_journal_says_so() -> None:
    async with driven() as it:
        await it.press("J")
        await it.until(lambda: "0 runs" in it.text)
        assert "No procedure has run on this cluster" in it.text


def written(folder: Path) -> Path:
    (path,) = folder.glob("*.md")
    return path


@pytest.mark.parametrize("by", [("E",), ("colon", *"export", "enter"), ("J", "E")])
async def test_an_incident_is_written_and_shown(
    tmp_path: Path, runs: list[RunRecord], by: tuple[str, ...]
) -> None:
    folder = tmp_path / "incidents"
    procedures = fakes.FakeProcedures(journal=runs, folder=folder)
    async with driven(procedures=procedures, size=(120, 36)) as it:
        await it.look(fakes.one_down())
        await it.look(fakes.healthy())
        await it.press(*by)
        await it.until(lambda: it.screen_name == "DocumentScreen")
        path = written(folder)
        assert str(path) in "".join(it.text.split()) or path.name in it.text
        assert stat.S_IMODE(path.stat().st_mode) == 0o600
        text = path.read_text()
        assert "**critical**: masternode3: etcd is not running" in text
        assert "cleared: masternode3: etcd is not running" in text
        assert "### Backup of prod" in text


async def test_a_held_picture_holds_no_timeline(tmp_path: Path) -> None:
    procedures = fakes.FakeProcedures(folder=tmp_path)
    async with driven(procedures=procedures) as it:
        await it.press("p")
        await it.look(fakes.one_down())
        assert "masternode3: down" not in it.text
        await it.press("E")
        await it.until(lambda: it.screen_name == "DocumentScreen")
        assert "**critical**: masternode3: etcd is not running" in written(tmp_path).read_text()


async def test_an_incident_that_cannot_be_written_is_told() -> None:
    async with driven() as it:
        await it.press("E")
        await it.until(lambda: it.screen_name == "ErrorScreen")
        await it.until(lambda: "this machine: full." in it.text)


NAMES = ("masternode1", "masternode2", "master [/red] \x1b[2J")
SAME = compare_key_hashes(18_442_107, [HashResponse(name, 0xABCDEF01, 18_000_000) for name in NAMES])
ODD = compare_key_hashes(
    18_442_107,
    [HashResponse(name, 0xABCDEF01 + n // 2, 18_000_000) for n, name in enumerate(NAMES)],
)
PARTLY = compare_key_hashes(
    7,
    [
        HashResponse("masternode1", 1, -1),
        HashResponse("masternode2", error="context deadline exceeded [/red]"),
    ],
    ["masternode3"],
)


@pytest.mark.parametrize(
    ("found", "words"),
    [(SAME, "● identical"), (ODD, "✗ different"), (PARTLY, "○ could not compare")],
)
async def test_hashes_are_explained(found: object, words: str) -> None:
    procedures = fakes.FakeProcedures(hashes=found)  # type: ignore[arg-type]
    async with driven(procedures=procedures) as it:
        await it.press("colon", *"hashes", "enter")
        await it.until(lambda: words in it.text)
        assert "\x1b" not in it.text
        assert_frame(it.app, f"hashes-{words.split()[1]}-80x24")


async def test_hashes_are_asked_in_the_background() -> None:
    hang = threading.Event()
    procedures = fakes.FakeProcedures(hashes=SAME, hang=hang)
    async with driven(procedures=procedures) as it:
        await it.press("colon", *"hashes", "enter")
        assert "querying all members" in it.text
        await it.press("r", "escape")
        assert it.screen_name == "DashboardScreen"
        hang.set()


async def test_hashes_that_cannot_be_had_are_told_and_asked_again() -> None:
    procedures = fakes.FakeProcedures(hashes=Unreachable("No host can be reached.", "Look at the findings."))
    async with driven(procedures=procedures) as it:
        await it.press("colon", *"hashes", "enter")
        await it.until(lambda: "No host can be reached." in it.text)
        it.procedures.hashes = SAME
        await it.press("r")
        await it.until(lambda: "● identical" in it.text)
        assert "No host can be reached." not in it.text


DEBT = GuardReminder("replace-1", "prod", "Replace masternode3 [/red]", "alice@bastion", fakes.NOW - 840)


async def test_a_debt_is_told_at_the_start_and_paid() -> None:
    async with driven(procedures=fakes.FakeProcedures(owed=[DEBT])) as it:
        await it.until(lambda: it.screen_name == "QuestionScreen")
        assert_frame(it.app, "debt-80x24")
        it.time[0] += 2
        await it.press("p")
        await it.until(lambda: it.screen_name == "ProcedureScreen")
        assert it.procedures.asked == [GuardRequest(DEBT)]
        assert it.procedures.ran == [], "the plan is shown first"


async def test_a_debt_put_off_comes_back_by_command() -> None:
    async with driven(procedures=fakes.FakeProcedures(owed=[DEBT])) as it:
        await it.until(lambda: it.screen_name == "QuestionScreen")
        await it.press("escape")
        await it.look(fakes.healthy())
        assert it.screen_name == "DashboardScreen", "asked once, not again and again"
        assert it.procedures.asked == []
        await it.press("colon", *"debts", "enter")
        await it.until(lambda: it.screen_name == "QuestionScreen")
        it.time[0] += 2
        await it.press("escape")
        it.procedures.owed = []
        await it.press("colon", *"debts", "enter")
        await it.until(lambda: "The quorum guard is on" in it.text)


async def test_a_guard_that_somebody_else_turned_off_is_turned_on_by_command() -> None:
    view = fakes.healthy()
    assert view.api.value is not None
    off = replace(view, api=replace(view.api, value=replace(view.api.value, quorum_guard_off=True)))
    async with driven(cluster=fakes.FakeCluster(off)) as it:
        await it.look(off)
        assert it.screen_name == "DashboardScreen", "no automatic prompt: somebody else may be at work"
        await it.press("colon", *"debts", "enter")
        await it.until(lambda: "no run on this machine turned it" in " ".join(it.text.split()))
        it.time[0] += 2
        await it.press("p")
        await it.until(lambda: it.screen_name == "ProcedureScreen")
        (asked,) = it.procedures.asked
        assert isinstance(asked, GuardRequest) and not asked.reminder.run


async def test_a_guard_that_was_turned_on_by_hand_since_is_not_called_off() -> None:
    view = fakes.healthy()
    assert view.api.value is not None
    told = (OperatorCondition("EtcdMembersAvailable", "True"),)
    view = replace(view, api=replace(view.api, value=replace(view.api.value, conditions=told)))
    async with driven(view, procedures=fakes.FakeProcedures(owed=[DEBT])) as it:
        await it.press("colon", *"debts", "enter")
        await it.until(lambda: "The quorum guard is on" in it.text)
        assert it.screen_name == "DashboardScreen"


async def test_one_answer_is_enough_for_all_debts() -> None:
    """There is only one quorum guard."""
    async with driven(procedures=fakes.FakeProcedures(owed=[DEBT, replace(DEBT, run="replace-0")])) as it:
        await it.until(lambda: it.screen_name == "QuestionScreen")
        assert "after this one" not in it.text


async def test_a_debt_waits_for_the_interrupted_run() -> None:
    procedures = fakes.FakeProcedures(owed=[DEBT], earlier=[fakes.FakeInterrupted()])
    async with driven(procedures=procedures) as it:
        await it.until(lambda: it.screen_name == "QuestionScreen")
        assert "was interrupted" in it.text
        it.time[0] += 2
        await it.press("l")
        await it.look(fakes.healthy())
        await it.until(lambda: it.screen_name == "QuestionScreen")
        assert "guard" in it.text


async def test_a_debt_cannot_be_paid_in_read_only_mode() -> None:
    cluster = fakes.FakeCluster(fakes.healthy(), read_only=True)
    async with driven(cluster=cluster, procedures=fakes.FakeProcedures(owed=[DEBT])) as it:
        await it.until(lambda: it.screen_name == "QuestionScreen")
        assert "is open read-only, so the quorum guard cannot" in " ".join(it.text.split())
        assert "Turn on now" not in it.text
        it.time[0] += 2
        await it.press("p")
        assert it.procedures.asked == []


async def test_debts_that_cannot_be_read_are_told(monkeypatch: pytest.MonkeyPatch) -> None:
    procedures = fakes.FakeProcedures()

    def unreadable() -> list[GuardReminder]:
        raise EtcdTuiError("The journal /s cannot be read.")

    monkeypatch.setattr(procedures, "list_guard_reminders", unreadable)
    async with driven(procedures=procedures) as it:
        await it.until(lambda: it.screen_name == "ErrorScreen")
        assert "The journal /s cannot be read." in it.text


@pytest.mark.parametrize("ending", [Ending.STOPPED, Ending.DONE])
async def test_after_a_run_the_guard_is_asked_about(ending: Ending) -> None:
    """Even a successful run may have found the guard off, and left it off."""
    async with driven() as it:
        await it.press("b")
        await it.until(lambda: it.screen_name == "ProcedureScreen")
        await it.press("enter")
        it.procedures.owed = [DEBT]
        await it.emit([*fakes.to_the_gate(), Finished(ending, "It has ended.")])
        await it.look(fakes.healthy())
        assert it.screen_name == "ProcedureScreen", "the user reads the result first"
        await it.press("escape")
        await it.look(fakes.healthy())
        await it.until(lambda: it.screen_name == "QuestionScreen")
        assert "guard" in it.text


async def test_what_was_interrupted_comes_back_by_command() -> None:
    procedures = fakes.FakeProcedures(earlier=[fakes.FakeInterrupted()])
    async with driven(procedures=procedures) as it:
        await it.until(lambda: it.screen_name == "QuestionScreen")
        it.time[0] += 2
        await it.press("l", "colon", *"resume", "enter")
        await it.until(lambda: it.screen_name == "QuestionScreen")
        assert "was interrupted" in it.text
        it.time[0] += 2
        await it.press("l")
        it.procedures.earlier = []
        await it.press("colon", *"resume", "enter")
        await it.until(lambda: "No interrupted procedure." in it.text)


async def test_unclear_run_is_mentioned_at_the_start_and_on_request() -> None:
    procedures = fakes.FakeProcedures(unclear=[UnclearRun("prune-3", "etcdtui resume prune-3 --adopt")])
    async with driven(procedures=procedures) as it:
        await it.until(lambda: "prune-3 --adopt" in it.text)
        procedures.unclear = [UnclearRun("prune-4", "etcdtui resume prune-4 --adopt")]
        await it.press("colon", *"resume", "enter")
        await it.until(lambda: "prune-4 --adopt" in it.text)
        assert "No interrupted procedure." not in it.text


async def test_nothing_is_resumed_in_read_only_mode() -> None:
    cluster = fakes.FakeCluster(fakes.healthy(), read_only=True)
    async with driven(cluster=cluster) as it:
        await it.press("colon", *"resume", "enter")
        assert "prod is open read-only." in it.text


@pytest.mark.parametrize("locked", [False, True])
async def test_in_read_only_mode_an_interrupted_run_offers_only_what_is_possible(locked: bool) -> None:
    cluster = fakes.FakeCluster(fakes.healthy(), read_only=True)
    procedures = fakes.FakeProcedures(earlier=[fakes.FakeInterrupted(can_undo=True, holds_lock=locked)])
    async with driven(cluster=cluster, procedures=procedures) as it:
        await it.until(lambda: it.screen_name == "QuestionScreen")
        assert "start etcdtui without --read-only" in " ".join(it.text.replace("│", " ").split())
        assert "Resume" not in it.text and "Undo…" not in it.text
        assert ("Abandon…" in it.text) is not locked
