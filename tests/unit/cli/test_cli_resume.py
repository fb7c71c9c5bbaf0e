"""``etcdtui resume``: which run it continues, and what it prints when that is ambiguous."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from etcdtui.cli import resume as cli_resume
from etcdtui.config.clusters import ClusterConfig
from etcdtui.errors import NotAllowed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.procedures.interruptions import Interruption, UnclearRun
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.states import Ending, UserChoice
from tests.procedures import procedure, run
from tests.support.procedures.engine_work import work_step

FIRST = Interruption("backup-1", "“Back up” was interrupted 14 min ago at step 4 of 9.", "It has ended well.")
SECOND = Interruption("prune-2", "“Thin out” was interrupted 2 h ago.", "")


class Past:
    """Stands in for the operations, as far as this command uses them."""

    def __init__(self, *found: Interruption) -> None:
        self.found = found

    def list_interrupted_runs(self) -> Sequence[Interruption]:
        return self.found

    def list_unattributed_runs(self) -> Sequence[UnclearRun]:
        return ()

    def get_interruption(self, run_id: str) -> Interruption:
        raise NotAllowed(f"{run_id} is done: it lies everywhere.", "Start it again.")


def resume(monkeypatch: pytest.MonkeyPatch, past: Past, *words: str, as_json: bool = False) -> int:
    @contextmanager
    def opened(config: ClusterConfig) -> Iterator[Any]:
        yield None, past

    monkeypatch.setattr(cli_resume, "open_cluster", opened)
    return cli_resume.resume_procedure(ClusterConfig("prod"), *(words or (None,)), yes=False, as_json=as_json)


def test_nothing_was_interrupted(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    assert resume(monkeypatch, Past()) == 0
    assert capsys.readouterr().out == "Nothing on prod was interrupted.\n"
    assert resume(monkeypatch, Past(), as_json=True) == 0
    assert json.loads(capsys.readouterr().out) == {"event": "interrupted", "runs": []}


def test_several_were_and_one_must_be_named(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    assert resume(monkeypatch, Past(FIRST, SECOND)) == 3
    header, *said = capsys.readouterr().out.splitlines()
    assert header.split() == ["ID", "STATE"]
    assert said[0] == f"backup-1  {FIRST.message} It has ended well." and said[1].startswith("prune-2")
    assert "etcdtui resume ID" in said[-1]
    assert resume(monkeypatch, Past(FIRST, SECOND), as_json=True) == 3
    assert [each["id"] for each in json.loads(capsys.readouterr().out)["runs"]] == ["backup-1", "prune-2"]


def test_one_that_cannot_be_gone_on_with(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    assert resume(monkeypatch, Past(FIRST), "backup-0") == 2
    assert capsys.readouterr().out == "refused   backup-0 is done: it lies everywhere. Start it again.\n"


@pytest.mark.parametrize("may", [True, False])
def test_work_that_failed_may_be_tried_again(tmp_path: Path, may: bool) -> None:
    checks = () if may else (lambda context: CheckResult(False, "Not now."),)
    step = work_step(lambda context, report: CheckResult(False, "The disk is full."), prechecks=checks)
    journal, made = Journal(tmp_path), procedure(step)
    run(made, journal, UserAnswer(UserChoice.STOP))
    found = journal.read_run(made.id)
    assert found.ending is (Ending.FAILED if may else Ending.REFUSED)
    assert found.is_retriable is may and not found.is_resumable
    if may:
        journal.abandon(made.id, "not wanted", 0.0)
        assert not journal.read_run(made.id).is_retriable


def test_run_under_a_former_name_is_mentioned_and_adopted_on_request(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    adopted: list[str] = []

    class FormerPast(Past):
        adopt = adopted.append

        def list_unattributed_runs(self) -> Sequence[UnclearRun]:
            return [UnclearRun("prune-3", "If it was this one: etcdtui resume prune-3 --adopt")]

    assert resume(monkeypatch, FormerPast()) == 0
    assert "resume prune-3 --adopt" in capsys.readouterr().err
    resume(monkeypatch, FormerPast(), "prune-3")
    assert not adopted
    cli_resume.resume_procedure(ClusterConfig("prod"), "prune-3", yes=False, as_json=False, adopt=True)
    assert adopted == ["prune-3"]


def test_adopting_a_finished_run_succeeds(monkeypatch: pytest.MonkeyPatch) -> None:
    class FinishedPast(Past):
        def adopt(self, run_id: str) -> bool:
            return True

        def can_resume(self, run_id: str) -> bool:
            return False

    assert resume(monkeypatch, FinishedPast(), "restore-1") == 2
    assert (
        cli_resume.resume_procedure(ClusterConfig("prod"), "restore-1", yes=False, as_json=False, adopt=True)
        == 0
    )
