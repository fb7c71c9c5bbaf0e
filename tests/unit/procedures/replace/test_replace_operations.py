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
from tests.support.clusters.views import NOW, make_api_reading, make_healthy_view
from tests.support.procedures.fake_replacement import (
    FAILED_MEMBER_ID,
    FakeReplacementCluster,
    make_confirming_user,
)
from tests.support.procedures.fakes import run_procedure


class FakeOpenedCluster(FakeReplacementCluster):
    """The fake cluster with the interface of an opened cluster."""

    name = "prod"
    read_only = False

    def wait(self, condition: Any, timeout: float) -> Any:
        return self.current_view


def make_operations(context: FakeOpenedCluster, tmp_path: Path) -> Operations:
    return Operations(cast(Any, context), tmp_path)


def interrupt_after(context: FakeOpenedCluster, tmp_path: Path, step: str) -> str:
    """Start a replacement, and leave it once ``step`` is done. Return its ID."""
    plan = make_operations(context, tmp_path).plan(ReplaceRequest(FAILED_MEMBER_ID))
    user = make_confirming_user()
    user.reactions.append(
        (
            lambda e: isinstance(e, StepChanged) and e.step == step and e.state is StepState.DONE,
            lambda engine: engine.leave(),
        )
    )
    finished, _ = run_procedure(plan, Journal(tmp_path / "journal"), context=context, user=user)
    assert finished.ending is Ending.STOPPED
    return plan.id


def test_second_replacement_is_refused_while_the_first_is_unfinished(tmp_path: Path) -> None:
    context = FakeOpenedCluster()
    interrupt_after(context, tmp_path, "guard off")
    with pytest.raises(
        NotAllowed, match="“Replace masternode3 in prod” was started but not finished"
    ) as refusal:
        make_operations(context, tmp_path).plan(ReplaceRequest(FAILED_MEMBER_ID))
    assert ":resume" in refusal.value.hint, "the hint must name the command"


def test_new_replacement_can_start_after_the_first_is_abandoned(tmp_path: Path) -> None:
    context = FakeOpenedCluster()
    run_id = interrupt_after(context, tmp_path, "guard off")
    Journal(tmp_path / "journal").abandon(run_id, "planned anew", NOW)
    plan = make_operations(context, tmp_path).plan(ReplaceRequest(FAILED_MEMBER_ID))
    # The guard is already off. The earlier run has the reminder, and it is not turned off twice.
    assert "guard off" not in [step.key for step in plan.steps]
    assert len(make_operations(context, tmp_path).list_guard_reminders()) == 1


def test_failed_replacement_blocks_new_replacements_and_can_be_resumed(tmp_path: Path) -> None:
    context = FakeOpenedCluster()
    context.command_errors = {"remove": "etcdserver: unhealthy cluster"}
    service = make_operations(context, tmp_path)
    journal = Journal(tmp_path / "journal")
    finished, _ = run_procedure(
        service.plan(ReplaceRequest(FAILED_MEMBER_ID)), journal, context=context, user=make_confirming_user()
    )
    assert finished.ending is Ending.FAILED and context.fake_api.is_guard_off
    with pytest.raises(NotAllowed, match="Two replacements at once"):
        service.plan(ReplaceRequest(FAILED_MEMBER_ID))
    context.command_errors = {}
    (interruption,) = service.list_interrupted_runs(query_hosts=False)
    user = make_confirming_user()
    user.answers = [UserAnswer(UserChoice.RETRY)]
    finished, _ = run_procedure(service.resume(interruption), journal, context=context, user=user)
    assert finished.ending is Ending.DONE and not context.fake_api.is_guard_off


def test_interrupted_replacement_resumes_without_repeating_the_removal(tmp_path: Path) -> None:
    context = FakeOpenedCluster()
    interrupt_after(context, tmp_path, "remove")
    service = make_operations(context, tmp_path)
    (interruption,) = service.list_interrupted_runs(query_hosts=False)
    assert "“Replace masternode3 in prod” on prod was interrupted" in interruption.message
    finished, _ = run_procedure(
        service.resume(interruption),
        Journal(tmp_path / "journal"),
        context=context,
        user=make_confirming_user(),
    )
    assert finished.ending is Ending.DONE
    assert sum("remove" in argv for argv in context.write_commands) == 1


def test_resume_and_abandon_are_refused_in_read_only_mode(tmp_path: Path) -> None:
    context = FakeOpenedCluster()
    interrupt_after(context, tmp_path, "guard off")
    context.read_only = True
    service = make_operations(context, tmp_path)
    (interruption,) = service.list_interrupted_runs(query_hosts=False)
    with pytest.raises(NotAllowed, match="read-only"):
        service.resume(interruption)
    with pytest.raises(NotAllowed, match="read-only"):
        service.abandon(interruption, "Not needed.")


def test_resume_command_is_refused_in_read_only_mode(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    context = FakeOpenedCluster()
    run_id = interrupt_after(context, tmp_path, "guard off")
    context.read_only = True
    service = make_operations(context, tmp_path)
    monkeypatch.setattr(resume, "open_cluster", lambda config: nullcontext((context, service)))
    assert resume.resume_procedure(ClusterConfig("prod"), run_id, yes=True, as_json=False) == 2
    output = capsys.readouterr().out
    assert output.startswith("refused   prod is open read-only") and context.write_commands == []


def test_guard_left_off_by_an_abandoned_run_can_be_turned_back_on(tmp_path: Path) -> None:
    context = FakeOpenedCluster()
    run_id = interrupt_after(context, tmp_path, "guard off")
    journal = Journal(tmp_path / "journal")
    journal.abandon(run_id, "the machine came back", NOW)
    service = make_operations(context, tmp_path)
    (reminder,) = service.list_guard_reminders()
    plan = service.plan(guard_reminder.GuardRequest(reminder))
    assert plan.kind == guard_reminder.KIND
    finished, _ = run_procedure(plan, journal, context=context, user=make_confirming_user())
    assert (
        finished.ending is Ending.DONE
        and not context.fake_api.is_guard_off
        and not service.list_guard_reminders()
    )


@pytest.mark.parametrize("others", [{}, {"x": 1}])
def test_guard_turned_off_outside_etcdtui_can_be_turned_back_on(
    tmp_path: Path, others: dict[str, int]
) -> None:
    context = FakeOpenedCluster()
    context.fake_api.patch(ETCD_PATH, {"spec": {"unsupportedConfigOverrides": others}})
    context.fake_api.patch(ETCD_PATH, quorum_guard.build_disable_patch())
    service = make_operations(context, tmp_path)
    assert not service.list_guard_reminders() and not guard_reminder.find_external_reminders(
        make_healthy_view()
    )
    (reminder,) = guard_reminder.find_external_reminders(
        make_healthy_view(api=make_api_reading(quorum_guard_off=True))
    )
    assert "no run on this machine turned it off" in reminder.describe(NOW)
    plan = service.plan(guard_reminder.GuardRequest(reminder))
    finished, _ = run_procedure(
        plan, Journal(tmp_path / "journal"), context=context, user=make_confirming_user()
    )
    assert finished.ending is Ending.DONE
    # An empty object would count as an override, and block updates of OpenShift.
    assert quorum_guard.get_overrides(context.fake_api.get(ETCD_PATH)) == (others or None)


def test_plan_to_enable_the_quorum_guard_opens_debug_pods_to_lock_hosts_without_ssh(tmp_path: Path) -> None:
    """Otherwise no host could be locked, and the guard would stay off."""
    context = FakeOpenedCluster()
    interrupt_after(context, tmp_path, "guard off")
    hosts = tuple(replace(host, access_method=AccessMethod.API) for host in context.current_view.hosts)
    context.current_view = replace(context.current_view, hosts=hosts)
    service = make_operations(context, tmp_path)
    plan = service.plan(guard_reminder.GuardRequest(service.list_guard_reminders()[0]))
    assert [step.key for step in plan.steps] == ["open masternode1", "open masternode2", "guard on"]


@pytest.mark.parametrize(
    ("later_entries", "expected"),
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
def test_interrupted_run_shows_its_command_state_instead_of_the_answered_prompt(
    tmp_path: Path, later_entries: list[tuple[str, dict[str, object]]], expected: str
) -> None:
    """The run was killed during the removal, so the prompt for the member's name is out of date."""
    context = FakeOpenedCluster()
    service = make_operations(context, tmp_path)
    plan = service.plan(ReplaceRequest(FAILED_MEMBER_ID))
    record, _ = Journal(tmp_path / "journal").open_run(plan, NOW)
    record.write(NOW, "state", "state", state="done", sentence="It is as planned.", choices=[])
    prompt_fields = {"state": StepState.WAITING, "sentence": "Type masternode3 to remove it.", "choices": []}
    record.write(NOW, "state", "remove", **prompt_fields)
    record.write(NOW, "answer", "remove", choice="go", text="masternode3")
    record.write(NOW, "state", "remove", state="running", sentence="", choices=[])
    record.write(NOW, "command", "remove", argv=["etcdctl"], host="masternode1")
    for kind, facts in later_entries:
        record.write(NOW, kind, "remove", **facts)
    record.close()
    (interruption,) = service.list_interrupted_runs()
    assert interruption.current_state == f"{expected} Its result is checked before the run continues."
    assert "Type masternode3" not in interruption.details[2], "the line that tells how it ended"
    assert service.list_completed_steps(interruption) == [
        StepChanged("state", StepState.DONE, "It is as planned.")
    ]


def test_step_of_an_interrupted_run_keeps_its_warning(tmp_path: Path) -> None:
    service = make_operations(FakeOpenedCluster(), tmp_path)
    record, _ = Journal(tmp_path / "journal").open_run(service.plan(ReplaceRequest(FAILED_MEMBER_ID)), NOW)
    record.write(NOW, "state", "state", state="done", sentence="Slow.", facts={"warning": "Slow."})
    record.close()
    (interruption,) = service.list_interrupted_runs()
    assert service.list_completed_steps(interruption) == [
        StepChanged("state", StepState.DONE, "Slow.", warning="Slow.")
    ]


def test_step_without_a_recorded_command_is_reported_as_not_started(tmp_path: Path) -> None:
    """A command is written to the record before it runs."""
    service = make_operations(FakeOpenedCluster(), tmp_path)
    plan = service.plan(ReplaceRequest(FAILED_MEMBER_ID))
    record, _ = Journal(tmp_path / "journal").open_run(plan, NOW)
    record.write(NOW, "state", "remove", state="running", sentence="", choices=[])
    record.close()
    (interruption,) = service.list_interrupted_runs()
    assert interruption.current_state == "“Remove masternode3 from the member list” had not started."
