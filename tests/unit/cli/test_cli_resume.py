"""``etcdtui resume``: which run it continues, and what it prints when that is ambiguous."""

import json
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Any

import pytest

from etcdtui.cli import resume
from etcdtui.config.clusters import ClusterConfig
from etcdtui.errors import NotAllowed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.procedures.interruptions import Interruption, UnclearRun
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.states import Ending, UserChoice
from tests.support.clusters.views import make_healthy_view
from tests.support.procedures.fakes import FakeContext, make_procedure, run_procedure
from tests.support.procedures.work_steps import make_work_step

FIRST = Interruption("backup-1", "“Back up” was interrupted 14 min ago at step 4 of 9.", "It has ended well.")
SECOND = Interruption("prune-2", "“Thin out” was interrupted 2 h ago.", "")


class FakeOperations:
    """Stands in for the operations, as far as this command uses them."""

    def __init__(self, *interruptions: Interruption) -> None:
        self.interruptions = interruptions

    def list_interrupted_runs(self) -> Sequence[Interruption]:
        return self.interruptions

    def find_foreign_run(self) -> None:
        return None

    def list_unattributed_runs(self) -> Sequence[UnclearRun]:
        return ()

    def get_interruption(self, run_id: str) -> Interruption:
        raise NotAllowed(f"{run_id} is done: it lies everywhere.", "Start it again.")


def run_resume(
    monkeypatch: pytest.MonkeyPatch, operations: FakeOperations, *args: str, as_json: bool = False
) -> int:
    @contextmanager
    def open_cluster(config: ClusterConfig) -> Iterator[Any]:
        yield FakeContext(make_healthy_view()), operations

    monkeypatch.setattr(resume, "open_cluster", open_cluster)
    return resume.resume_procedure(ClusterConfig("prod"), *(args or (None,)), yes=False, as_json=as_json)


def test_resume_reports_that_nothing_was_interrupted(monkeypatch, capsys):
    assert run_resume(monkeypatch, FakeOperations()) == 0
    assert capsys.readouterr().out == "Cluster: prod\nNothing on prod was interrupted.\n"
    assert run_resume(monkeypatch, FakeOperations(), as_json=True) == 0
    assert json.loads(capsys.readouterr().out) == {"event": "interrupted", "runs": [], "cluster": "prod"}


def test_resume_lists_the_interrupted_procedures_when_there_are_several(monkeypatch, capsys):
    assert run_resume(monkeypatch, FakeOperations(FIRST, SECOND)) == 3
    _, header, *rows = capsys.readouterr().out.splitlines()
    assert header.split() == ["ID", "STATE"]
    assert rows[0] == f"backup-1  {FIRST.message} It has ended well." and rows[1].startswith("prune-2")
    assert "etcdtui resume ID" in rows[-1]
    assert run_resume(monkeypatch, FakeOperations(FIRST, SECOND), as_json=True) == 3
    assert [entry["id"] for entry in json.loads(capsys.readouterr().out)["runs"]] == ["backup-1", "prune-2"]


def test_resume_refuses_a_procedure_that_has_finished(monkeypatch, capsys):
    assert run_resume(monkeypatch, FakeOperations(FIRST), "backup-0") == 2
    assert capsys.readouterr().out.endswith(
        "refused   backup-0 is done: it lies everywhere. Start it again.\n"
    )


@pytest.mark.parametrize("passes_prechecks", [True, False])
def test_procedure_can_be_retried_after_a_failed_step_but_not_after_a_failed_precheck(
    tmp_path, passes_prechecks
):
    checks = () if passes_prechecks else (lambda context: CheckResult(False, "Not now."),)
    step = make_work_step(lambda context, report: CheckResult(False, "The disk is full."), prechecks=checks)
    journal, plan = Journal(tmp_path), make_procedure(step)
    run_procedure(plan, journal, UserAnswer(UserChoice.STOP))
    record = journal.read_run(plan.id)
    assert record.ending is (Ending.FAILED if passes_prechecks else Ending.REFUSED)
    assert record.is_retriable is passes_prechecks and not record.is_resumable
    if passes_prechecks:
        journal.abandon(plan.id, "not wanted", 0.0)
        assert not journal.read_run(plan.id).is_retriable


def test_procedure_run_under_an_old_cluster_name_is_reassigned_only_with_the_adopt_flag(monkeypatch, capsys):
    adopted: list[str] = []

    class FakeRenamedOperations(FakeOperations):
        adopt = adopted.append

        def list_unattributed_runs(self) -> Sequence[UnclearRun]:
            return [UnclearRun("prune-3", "If it was this one: etcdtui resume prune-3 --adopt")]

    assert run_resume(monkeypatch, FakeRenamedOperations()) == 0
    assert "resume prune-3 --adopt" in capsys.readouterr().err
    run_resume(monkeypatch, FakeRenamedOperations(), "prune-3")
    assert not adopted
    resume.resume_procedure(ClusterConfig("prod"), "prune-3", yes=False, as_json=False, adopt=True)
    assert adopted == ["prune-3"]


def test_resume_with_the_adopt_flag_succeeds_for_a_procedure_that_has_finished(monkeypatch):
    class FakeFinishedOperations(FakeOperations):
        def adopt(self, run_id: str) -> bool:
            return True

        def can_resume(self, run_id: str) -> bool:
            return False

    assert run_resume(monkeypatch, FakeFinishedOperations(), "restore-1") == 2
    assert (
        resume.resume_procedure(ClusterConfig("prod"), "restore-1", yes=False, as_json=False, adopt=True) == 0
    )
