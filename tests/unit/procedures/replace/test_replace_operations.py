"""Replacements through Operations: one at a time, none in read-only mode, and quorum guard reminders."""

from __future__ import annotations

from contextlib import nullcontext
from dataclasses import replace
from pathlib import Path
from typing import Any, cast

import pytest

from etcdtui.cli import resume
from etcdtui.config.clusters import ClusterConfig
from etcdtui.errors import NotAllowed
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.openshift import quorum_guard
from etcdtui.openshift.api_objects import ETCD_PATH
from etcdtui.procedures.engine.events import StepChanged, UserAnswer
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.replace import guard_reminder
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.procedures import run
from tests.replacing import DEAD, Situation, willing
from tests.views import NOW, api, healthy


class Opened(Situation):
    """The fake cluster with the interface of an opened cluster."""

    name = "prod"
    read_only = False

    def wait(self, condition: Any, timeout: float) -> Any:
        return self.shown


def operations(context: Opened, tmp_path: Path) -> Operations:
    return Operations(cast(Any, context), tmp_path)


def left_after(context: Opened, tmp_path: Path, step: str) -> str:
    """Start a replacement, and leave it once ``step`` is done. Return its ID."""
    made = operations(context, tmp_path).plan(ReplaceRequest(DEAD))
    human = willing()
    human.on.append(
        (
            lambda e: isinstance(e, StepChanged) and e.step == step and e.state is StepState.DONE,
            lambda engine: engine.leave(),
        )
    )
    finished, _ = run(made, Journal(tmp_path / "journal"), context=context, human=human)
    assert finished.ending is Ending.STOPPED
    return made.id


def test_the_next_only_when_the_former_is_finished(tmp_path: Path) -> None:
    context = Opened()
    left_after(context, tmp_path, "guard off")
    with pytest.raises(
        NotAllowed, match="“Replace masternode3 in prod” was started but not finished"
    ) as told:
        operations(context, tmp_path).plan(ReplaceRequest(DEAD))
    assert ":resume" in told.value.hint, "the hint must name the command"


def test_after_it_was_abandoned_another_may_begin(tmp_path: Path) -> None:
    context = Opened()
    run_id = left_after(context, tmp_path, "guard off")
    Journal(tmp_path / "journal").abandon(run_id, "planned anew", NOW)
    made = operations(context, tmp_path).plan(ReplaceRequest(DEAD))
    # The guard is already off. The earlier run has the reminder, and it is not turned off twice.
    assert "guard off" not in [step.key for step in made.steps]
    assert len(operations(context, tmp_path).list_guard_reminders()) == 1


def test_one_that_failed_in_the_middle_is_not_lost(tmp_path: Path) -> None:
    context = Opened()
    context.refuses = {"remove": "etcdserver: unhealthy cluster"}
    ours = operations(context, tmp_path)
    journal = Journal(tmp_path / "journal")
    finished, _ = run(ours.plan(ReplaceRequest(DEAD)), journal, context=context, human=willing())
    assert finished.ending is Ending.FAILED and context.api_.guard_off
    with pytest.raises(NotAllowed, match="Two replacements at once"):
        ours.plan(ReplaceRequest(DEAD))
    context.refuses = {}
    (found,) = ours.list_interrupted_runs(query_hosts=False)
    human = willing()
    human.answers = [UserAnswer(UserChoice.RETRY)]
    finished, _ = run(ours.resume(found), journal, context=context, human=human)
    assert finished.ending is Ending.DONE and not context.api_.guard_off


def test_an_interrupted_one_goes_on_to_its_end(tmp_path: Path) -> None:
    context = Opened()
    left_after(context, tmp_path, "remove")
    ours = operations(context, tmp_path)
    (found,) = ours.list_interrupted_runs(query_hosts=False)
    assert "“Replace masternode3 in prod” on prod was interrupted" in found.message
    finished, _ = run(ours.resume(found), Journal(tmp_path / "journal"), context=context, human=willing())
    assert finished.ending is Ending.DONE
    assert sum("remove" in argv for argv in context.ran) == 1


def test_nothing_is_resumed_or_abandoned_in_read_only(tmp_path: Path) -> None:
    context = Opened()
    left_after(context, tmp_path, "guard off")
    context.read_only = True
    ours = operations(context, tmp_path)
    (found,) = ours.list_interrupted_runs(query_hosts=False)
    with pytest.raises(NotAllowed, match="read-only"):
        ours.resume(found)
    with pytest.raises(NotAllowed, match="read-only"):
        ours.abandon(found, "Not needed.")


def test_nothing_is_resumed_by_the_command_line_in_read_only(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    context = Opened()
    run_id = left_after(context, tmp_path, "guard off")
    context.read_only = True
    ours = operations(context, tmp_path)
    monkeypatch.setattr(resume, "open_cluster", lambda config: nullcontext((context, ours)))
    assert resume.resume_procedure(ClusterConfig("prod"), run_id, yes=True, as_json=False) == 2
    said = capsys.readouterr().out
    assert said.startswith("refused   prod is open read-only") and context.ran == []


def test_a_debt_is_paid_from_the_screen(tmp_path: Path) -> None:
    context = Opened()
    run_id = left_after(context, tmp_path, "guard off")
    journal = Journal(tmp_path / "journal")
    journal.abandon(run_id, "the machine came back", NOW)
    ours = operations(context, tmp_path)
    (debt,) = ours.list_guard_reminders()
    made = ours.plan(guard_reminder.GuardRequest(debt))
    assert made.kind == guard_reminder.KIND
    finished, _ = run(made, journal, context=context, human=willing())
    assert finished.ending is Ending.DONE and not context.api_.guard_off and not ours.list_guard_reminders()


@pytest.mark.parametrize("others", [{}, {"x": 1}])
def test_a_guard_that_somebody_else_turned_off(tmp_path: Path, others: dict[str, int]) -> None:
    context = Opened()
    context.api_.patch(ETCD_PATH, {"spec": {"unsupportedConfigOverrides": others}})
    context.api_.patch(ETCD_PATH, quorum_guard.build_disable_patch())
    ours = operations(context, tmp_path)
    assert not ours.list_guard_reminders() and not guard_reminder.find_external_reminders(healthy())
    (found,) = guard_reminder.find_external_reminders(healthy(api=api(quorum_guard_off=True)))
    assert "no run on this machine turned it off" in found.describe(NOW)
    made = ours.plan(guard_reminder.GuardRequest(found))
    finished, _ = run(made, Journal(tmp_path / "journal"), context=context, human=willing())
    assert finished.ending is Ending.DONE
    # An empty object would count as an override, and block updates of OpenShift.
    assert quorum_guard.get_overrides(context.api_.get(ETCD_PATH)) == (others or None)


def test_where_only_the_api_reaches_the_hosts_they_are_opened_for_the_lock(tmp_path: Path) -> None:
    """Otherwise no host could be locked, and the guard would stay off."""
    context = Opened()
    left_after(context, tmp_path, "guard off")
    hosts = tuple(replace(host, access_method=AccessMethod.API) for host in context.shown.hosts)
    context.shown = replace(context.shown, hosts=hosts)
    ours = operations(context, tmp_path)
    made = ours.plan(guard_reminder.GuardRequest(ours.list_guard_reminders()[0]))
    assert [step.key for step in made.steps] == ["open masternode1", "open masternode2", "guard on"]


@pytest.mark.parametrize(
    ("then", "truth"),
    [
        ([], "“Remove masternode3 from the member list” had started."),
        (
            [("ended", {"status": 0, "stdout": "removed", "stderr": ""}), ("state", {"state": "verifying"})],
            "The command of “Remove masternode3 from the member list” finished successfully.",
        ),
        (
            [("ended", {"status": 1, "stdout": "", "stderr": "no"})],
            "The command of “Remove masternode3 from the member list” finished with exit code 1.",
        ),
    ],
)
def test_what_was_answered_before_the_end_is_not_asked_again_in_words(
    tmp_path: Path, then: list[tuple[str, dict[str, object]]], truth: str
) -> None:
    """The run was killed during the removal, so the prompt for the member's name is out of date."""
    context = Opened()
    ours = operations(context, tmp_path)
    made = ours.plan(ReplaceRequest(DEAD))
    record, _ = Journal(tmp_path / "journal").open_run(made, NOW)
    record.write(NOW, "state", "state", state="done", sentence="It is as planned.", choices=[])
    asked = {"state": StepState.WAITING, "sentence": "Type masternode3 to remove it.", "choices": []}
    record.write(NOW, "state", "remove", **asked)
    record.write(NOW, "answer", "remove", choice="go", text="masternode3")
    record.write(NOW, "state", "remove", state="running", sentence="", choices=[])
    record.write(NOW, "command", "remove", argv=["etcdctl"], host="masternode1")
    for kind, facts in then:
        record.write(NOW, kind, "remove", **facts)
    record.close()
    (found,) = ours.list_interrupted_runs()
    assert found.current_state == f"{truth} Its result is checked before the run continues."
    assert "Type masternode3" not in found.details[2], "the line that tells how it ended"
    assert ours.list_completed_steps(found) == [StepChanged("state", StepState.DONE, "It is as planned.")]


def test_step_of_an_interrupted_run_keeps_its_warning(tmp_path: Path) -> None:
    ours = operations(Opened(), tmp_path)
    record, _ = Journal(tmp_path / "journal").open_run(ours.plan(ReplaceRequest(DEAD)), NOW)
    record.write(NOW, "state", "state", state="done", sentence="Slow.", facts={"warning": "Slow."})
    record.close()
    (found,) = ours.list_interrupted_runs()
    assert ours.list_completed_steps(found) == [
        StepChanged("state", StepState.DONE, "Slow.", warning="Slow.")
    ]


def test_a_command_that_was_not_on_its_way_yet_has_not_begun(tmp_path: Path) -> None:
    """A command is written to the record before it runs."""
    ours = operations(Opened(), tmp_path)
    made = ours.plan(ReplaceRequest(DEAD))
    record, _ = Journal(tmp_path / "journal").open_run(made, NOW)
    record.write(NOW, "state", "remove", state="running", sentence="", choices=[])
    record.close()
    (found,) = ours.list_interrupted_runs()
    assert found.current_state == "“Remove masternode3 from the member list” had not started."
