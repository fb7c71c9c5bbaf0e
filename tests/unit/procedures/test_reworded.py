"""Every message is reworded, and every decision stays the same: no logic depends on text for people."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any, cast

import pytest

from etcdtui.errors import EtcdTuiError
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.advice.surviving_data import Survivor
from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.sources.problems import Problem
from etcdtui.procedures.engine.procedure import Failure, Gate, Goal, JobStatus, Step, StepContext
from etcdtui.procedures.engine.session import RunSession
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.replace import guard_reminder
from etcdtui.procedures.restore import undo_plan
from etcdtui.procedures.restore.change_report import list_changes
from etcdtui.procedures.restore.steps.final_checks import make_final_check_steps
from etcdtui.procedures.restore.steps.safety_backup import make_fresh_backup_steps
from etcdtui.procedures.states import Ending, GateKind, UserChoice
from tests.support.backups import backup_scenarios
from tests.support.procedures import fakes
from tests.support.procedures.fake_replacement import (
    FakeReplacementCluster,
    make_confirming_user,
    make_view_with_member_down,
)
from tests.support.procedures.fakes import (
    FakeUser,
    UserAnswer,
    make_check_step,
    make_procedure,
    run_procedure,
)
from tests.support.restore.fake_restore import FakeRestore, PhraseTypingUser, make_two_node_decision
from tests.support.restore.fast_io import fake_digests_and_fsync

__all__ = ["fake_digests_and_fsync"]

REPLACEMENT_TEXT = "Other words."
MESSAGE_FIELDS: dict[type, tuple[str, ...]] = {
    CheckResult: ("reason",),
    Problem: ("message", "hint"),
    Failure: ("message", "continue_message"),
    JobStatus: ("message", "alarm"),
    ClusterHealth: ("summary",),
    Survivor: ("error",),
    Gate: ("prompt",),
    Step: ("title", "explanation", "cancel_note"),
    Goal: ("alternatives",),
    EtcdTuiError: ("message", "hint"),
}
"""The fields that hold messages, by class. An empty message stays empty."""


@contextmanager
def reword_all_messages() -> Iterator[None]:
    """Replace every message that is created, shown or recorded within the block."""
    with pytest.MonkeyPatch.context() as patch:
        for kind, names in MESSAGE_FIELDS.items():
            patch.setattr(kind, "__init__", _wrap_init(kind.__init__, names))  # type: ignore[misc]
        change = RunSession.set_step_state

        def recorded(
            session: RunSession, step: Step, state: Any, message: str = "", *more: Any, **kwargs: Any
        ) -> None:
            change(session, step, state, REPLACEMENT_TEXT if message else "", *more, **kwargs)

        patch.setattr(RunSession, "set_step_state", recorded)
        yield


def _wrap_init(original_init: Callable[..., None], names: tuple[str, ...]) -> Callable[..., None]:
    def init(self: Any, *values: Any, **kwargs: Any) -> None:
        original_init(self, *values, **kwargs)
        for name in names:
            if getattr(self, name):
                object.__setattr__(self, name, REPLACEMENT_TEXT)

    return init


def assert_independent_of_wording(decide: Callable[[Path], object], directory: Path) -> object:
    """Check that the outcome is the same with both wordings, and return it."""
    plain = decide(directory / "plain")
    with reword_all_messages():
        reworded = decide(directory / "reworded")
    assert reworded == plain
    return plain


def list_step_changes(user: FakeUser) -> list[tuple[str, str, tuple[UserChoice, ...]]]:
    """Return every state of every step, with the choices that were offered."""
    return [(e.step, e.state.value, e.choices) for e in user.events if isinstance(e, fakes.StepChanged)]


HALFWAY = ("manifests", "data")


@pytest.mark.parametrize("fail", ["", *HALFWAY])
def test_restore_and_undo_do_not_depend_on_message_text(tmp_path: Path, fail: str) -> None:
    def decide(directory: Path) -> object:
        hosts = FakeRestore(directory)
        hosts.jobs.fail_at = fail
        plan = hosts.procedure
        user = PhraseTypingUser(plan)
        if fail in HALFWAY:
            user.failures = ["", "", "", ""]  # a failure is not tried again
        finished, _ = hosts.run(plan, user=user)
        run_ = hosts.journal.read_run(plan.id)
        changed = [(c.host, c.undo, c.moved_to, c.is_certain, c.undo_order) for c in list_changes(run_)]
        restored = dict(hosts.recovery_node.paths), dict(hosts.other_node.paths)
        if finished.ending is not Ending.DONE:
            hosts.journal.abandon(plan.id, "So.", 1.0)
        undo_procedure = undo_plan.plan_undo(
            hosts.journal.read_run(plan.id), procedure_id="undo-1", stamp="20260921-160000"
        )
        undo_procedure = replace(
            undo_procedure, steps=tuple(s for s in undo_procedure.steps if s.key != "quorum"), lockless=True
        )
        undone, again = hosts.run(undo_procedure)
        return (
            *(
                finished.ending,
                list_step_changes(user),
                hosts.recovery_node.changes,
                hosts.other_node.changes,
                restored,
                changed,
            ),
            *(
                [(s.key, s.host, s.argv) for s in undo_procedure.steps],
                undone.ending,
                list_step_changes(again),
                hosts.is_unchanged,
            ),
        )

    outcome = cast(tuple[Any, ...], assert_independent_of_wording(decide, tmp_path))
    assert outcome[0] is (Ending.FAILED if fail in HALFWAY else Ending.DONE)
    assert outcome[-3] is Ending.DONE and outcome[-1] is True, "everything is as before"


@pytest.mark.parametrize("crashing", [False, True])
def test_replacement_does_not_depend_on_message_text(tmp_path: Path, crashing: bool) -> None:
    def decide(directory: Path) -> object:
        context, journal, user = (
            FakeReplacementCluster(make_view_with_member_down(crashing=crashing)),
            Journal(directory),
            make_confirming_user(),
        )
        plan = context.plan()
        finished, _ = run_procedure(plan, journal, context=context, user=user)
        steps = [(s.key, s.host, s.argv, s.gate.kind, s.gate.phrase) for s in plan.steps]
        reminder_count = len(guard_reminder.find_guard_reminders(journal.list_runs("prod")))
        return (
            finished.ending,
            steps,
            list_step_changes(user),
            context.write_commands,
            context.fake_api.writes,
            reminder_count,
        )

    outcome = cast(tuple[Any, ...], assert_independent_of_wording(decide, tmp_path))
    assert outcome[0] is Ending.DONE and outcome[3]


@pytest.mark.parametrize(
    "files",
    [
        (*backup_scenarios.OLD_BACKUP_LINES, *backup_scenarios.NEW_BACKUP_LINES),
        backup_scenarios.OLD_BACKUP_LINES,
    ],
)
def test_backup_does_not_depend_on_message_text(tmp_path: Path, files: tuple[str, ...]) -> None:
    def decide(directory: Path) -> object:
        runner = backup_scenarios.make_backup_runner(backup_scenarios.format_file_listing(*files))
        ending, _, user = backup_scenarios.run_backup_on_host(directory, runner, UserAnswer(UserChoice.STOP))
        return (
            ending,
            list_step_changes(user),
            list(dict.fromkeys(runner.commands)),
        )  # a check is repeated as time allows

    outcome = cast(tuple[Any, ...], assert_independent_of_wording(decide, tmp_path))
    assert outcome[0] is (Ending.DONE if files != backup_scenarios.OLD_BACKUP_LINES else Ending.FAILED)


def test_restore_prompts_do_not_depend_on_the_messages_of_earlier_steps(tmp_path: Path) -> None:
    """Whether clients hold stale watches, and whether a fresh backup is missing."""

    def decide(directory: Path) -> object:
        gates = []
        for revision in (6, 1_000_000_006):
            fake_context = fakes.FakeContext()
            fake_context.step_results = {
                "etcd": CheckResult(True, "It answers at revision 7.", {"revision": revision}),
                "safe": CheckResult(True, "It is kept.", {"revision": 900}),
                "past": CheckResult(True, "A watch was answered with 410 Gone.", {"answer": "GONE"}),
                "fresh": CheckResult(True, "Passed over: no room.", {"not_needed": True}),
            }
            steps = (
                *make_final_check_steps(make_two_node_decision()),
                *make_fresh_backup_steps(make_two_node_decision()),
            )
            context = cast(StepContext, fake_context)
            gates += [
                (s.key, s.make_gate(context).kind) for s in steps if s.key == "watchers" and s.make_gate
            ]
        return gates

    assert assert_independent_of_wording(decide, tmp_path) == [
        ("watchers", GateKind.CONFIRM),
        ("watchers", GateKind.NONE),
    ]


def test_check_with_reworded_messages_detects_a_step_that_depends_on_message_text(tmp_path: Path) -> None:
    def reads(context: StepContext) -> CheckResult:
        return CheckResult("revision 5" in context.get_step_message("first"), "It was read.")

    def decide(directory: Path) -> object:
        first = make_check_step(key="first", prechecks=(fakes.make_passing_check("It is at revision 5."),))
        plan = make_procedure(first, make_check_step(key="second", prechecks=(reads,)))
        finished, user = run_procedure(plan, Journal(directory), UserAnswer(UserChoice.STOP))
        return finished.ending, list_step_changes(user)

    with pytest.raises(AssertionError):
        assert_independent_of_wording(decide, tmp_path)
