"""A restore that is interrupted at any step, in any way, can be resumed or fully undone."""

from __future__ import annotations

import shlex
import shutil
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import cast

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.events import Event, StepChanged, UserAnswer
from etcdtui.procedures.engine.history import build_history
from etcdtui.procedures.engine.procedure import Procedure, StepContext
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.restore import undo_plan
from etcdtui.procedures.restore.change_report import list_changes, summarise_changes
from etcdtui.procedures.restore.decision import STATIC_PODS, ControlPlaneNode
from etcdtui.procedures.restore.steps.stop_hosts import make_can_stop_check
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.support.clusters.views import make_healthy_view
from tests.support.procedures.fakes import CrashingJournal, Killed
from tests.support.restore.fake_restore import (
    OLD,
    FakeNode,
    FakeRestore,
    PhraseTypingUser,
    make_two_node_decision,
)
from tests.support.restore.fast_io import fake_digests_and_fsync

__all__ = ["fake_digests_and_fsync"]

pytestmark = pytest.mark.tier("ci")

STEPS = [
    *(f"stop {pod} masternode2" for pod in STATIC_PODS),
    "aside masternode2",
    "stop etcd masternode1",
    "safe",
    "restore",
]


@pytest.fixture
def hosts(tmp_path: Path) -> FakeRestore:
    return FakeRestore(tmp_path)


def list_journal_lines(hosts: FakeRestore) -> list[tuple[str, str]]:
    """Run a whole restore, and return the kind and step of each journal line."""
    finished, _ = hosts.run()
    assert finished.ending is Ending.DONE and hosts.is_restored, finished.message
    return [(e.kind, e.step) for e in hosts.journal.read_run("restore-1").entries]


def generate_crash_points(lines: list[tuple[str, str]]) -> Iterator[tuple[int, str]]:
    """Yield the points where kill -9 is most dangerous: around the start and the end of each command."""
    for number, (kind, _) in enumerate(lines, 1):
        if kind in ("command", "started", "ended"):
            yield from ((number, timing) for timing in ("torn", "after"))


def test_restore_killed_around_any_command_resumes_without_repeating_it(
    hosts: FakeRestore, tmp_path: Path
) -> None:
    crash_points = list(generate_crash_points(list_journal_lines(hosts)))
    assert len(crash_points) >= 2 * (2 * 6 + 3 * 2)  # six commands with two lines, two jobs with three
    for number, timing in crash_points:
        again = FakeRestore(tmp_path / f"{number}-{timing}")
        with pytest.raises(Killed):
            again.run(journal=CrashingJournal(again.directory, number, timing))
        finished, user = again.run()
        assert finished.ending is Ending.DONE, (number, timing, finished.message, user.questions)
        assert again.is_restored and again.repeated_changes == [], (number, timing, again.repeated_changes)
        assert len(again.jobs.started) == 2, (number, timing, again.jobs.started)


@pytest.mark.parametrize(
    ("view", "expected"),
    [
        (make_healthy_view(), "has returned"),
        (make_healthy_view(endpoints=(), api=Reading()), "its state is unknown now"),
    ],
)
def test_resume_is_refused_if_quorum_returned_during_the_interruption(
    hosts: FakeRestore, tmp_path: Path, view: ClusterView, expected: str
) -> None:
    first = "stop etcd masternode2"
    line_number = list_journal_lines(hosts).index(("command", first)) + 1
    again = FakeRestore(tmp_path / "again")
    with pytest.raises(Killed):
        again.run(journal=CrashingJournal(again.directory, line_number, "before"))
    again.context.current_view = view
    finished, _ = again.run()
    assert finished.ending is Ending.REFUSED and expected in finished.message
    assert again.recovery_node.changes == again.other_node.changes == [] and again.jobs.started == []
    again.context.current_view = hosts.context.current_view
    finished, _ = again.run()  # the refusal skipped no step
    assert finished.ending is Ending.DONE and again.is_restored


def test_host_is_not_stopped_once_quorum_is_back_unless_it_is_already_partly_stopped() -> None:
    decision, context = make_two_node_decision(), FakeRestore(Path("/nowhere")).context
    (other,) = decision.reachable_others

    def check_can_stop(node: ControlPlaneNode) -> tuple[bool, str]:
        verdict = make_can_stop_check(decision, node)(cast(StepContext, context))
        return verdict.allowed, verdict.reason

    context.current_view = make_healthy_view(endpoints=(), api=Reading())
    assert (
        not check_can_stop(other)[0] and check_can_stop(decision.recovery)[0]
    )  # by then, the quorum can rarely be read
    context.current_view = make_healthy_view()
    assert not check_can_stop(other)[0]
    allowed, reason = check_can_stop(decision.recovery)
    assert not allowed and "nothing more will be stopped" in reason
    node = context.runners["masternode2"]
    assert isinstance(node, FakeNode)
    del node.paths[other.get_manifest_path("etcd")]
    assert check_can_stop(other)[0]


def test_restore_finishes_despite_a_dropped_connection_at_any_step(
    hosts: FakeRestore, tmp_path: Path
) -> None:
    for key in STEPS:
        for fault in ("lost response", "unreachable"):
            again = FakeRestore(tmp_path / f"{key}-{fault}".replace(" ", "-"))
            plan = again.procedure
            node = again.recovery_node if plan.get_step(key).host == "masternode1" else again.other_node
            user = PhraseTypingUser(plan)

            def drop(engine: object, node: FakeNode = node, fault: str = fault) -> None:
                if fault == "lost response":
                    node.lost_responses = 2
                else:
                    node.unreachable_calls = 2

            user.reactions.append((_match_first_start(key), drop))
            finished, _ = again.run(plan, user=user)
            assert finished.ending is Ending.DONE, (key, fault, finished.message, user.failures)
            assert again.is_restored and again.repeated_changes == [], (key, fault, again.repeated_changes)


def _match_first_start(key: str) -> Callable[[Event], bool]:
    """Return a predicate that matches only the first start of the step."""
    has_started = False

    def matches(event: Event) -> bool:
        nonlocal has_started
        is_start = isinstance(event, StepChanged) and event.step == key and event.state is StepState.RUNNING
        is_first, has_started = is_start and not has_started, has_started or is_start
        return is_first

    return matches


@pytest.mark.parametrize("key", STEPS)
def test_manual_undo_commands_restore_the_hosts_after_a_stop_at_any_step(
    hosts: FakeRestore, key: str
) -> None:
    """The commands run host by host, as the journal lists them. Other tests cover the undo procedure."""
    plan = hosts.procedure
    finished, _ = hosts.run(plan, user=PhraseTypingUser(plan, lambda e: e.step == key))
    assert finished.ending is Ending.STOPPED
    run = hosts.journal.read_run(plan.id)
    changes = list_changes(run)
    assert {change.host for change in changes} == {
        node.host
        for node in (hosts.recovery_node, hosts.other_node)
        if any(action[0] == "mv" for action in node.changes)
    }
    assert finished.message.endswith(summarise_changes(plan, build_history(run.entries)))
    for change in changes:
        assert (
            f"On {change.host}: " in finished.message
            and (change.moved_to or change.clause) in finished.message
        )
    for change in sort_for_undo(changes):
        node = hosts.recovery_node if change.host == "masternode1" else hosts.other_node
        assert node.run(shlex.split(change.undo), timeout=1).ok, change.undo
    assert hosts.is_unchanged


def sort_for_undo(changes: Sequence[StepChange]) -> list[StepChange]:
    """Return the changes that can be undone, in the order of undoing them."""
    return sorted((change for change in changes if change.undo), key=lambda change: change.undo_order)


@pytest.mark.parametrize(("fail", "data"), [("manifests", False), ("data", True)])
def test_manual_undo_commands_restore_the_hosts_after_the_script_failed(
    hosts: FakeRestore, fail: str, data: bool
) -> None:
    hosts.jobs.fail_at = fail
    plan = hosts.procedure
    user = PhraseTypingUser(plan)
    user.failures = ["", "", "", ""]  # no second try: the script ended half-way
    finished, _ = hosts.run(plan, user=user)
    assert finished.ending is Ending.FAILED
    summary = finished.message.partition("On masternode1: ")[2]
    assert ("/var/lib/etcd-backup/member" in summary) is data
    assert ("it has moved the old data away" in summary) is data
    assert hosts.recovery_node.active_files == ({} if data else {"/var/lib/etcd/member": OLD})
    for change in sort_for_undo(list_changes(hosts.journal.read_run(plan.id))):
        node = hosts.recovery_node if change.host == "masternode1" else hosts.other_node
        node.run(shlex.split(change.undo), timeout=1)
    assert hosts.is_unchanged


def stop_and_abandon(hosts: FakeRestore, key: str) -> None:
    plan = hosts.procedure
    hosts.run(plan, user=PhraseTypingUser(plan, lambda e: e.step == key))
    hosts.journal.abandon(plan.id, "It is being undone.", 1.0)


def make_undo_plan(hosts: FakeRestore) -> Procedure:
    plan = undo_plan.plan_undo(
        hosts.journal.read_run("restore-1"), procedure_id="undo-1", stamp="20260921-160000"
    )
    return replace(plan, steps=tuple(s for s in plan.steps if s.key != "quorum"), lockless=True)


@pytest.mark.parametrize("key", STEPS)
def test_undo_restores_the_hosts_after_a_stop_at_any_step(hosts: FakeRestore, key: str) -> None:
    stop_and_abandon(hosts, key)
    began = [action for node in (hosts.recovery_node, hosts.other_node) for action in node.changes]
    if not began:
        with pytest.raises(NotAllowed, match="nothing to undo"):
            make_undo_plan(hosts)
        return
    if key == "restore" and hosts.jobs.started[-1].endswith("restore"):
        with pytest.raises(NotAllowed, match="may still be running"):
            make_undo_plan(hosts)
        return
    finished, user = hosts.run(make_undo_plan(hosts))
    assert finished.ending is Ending.DONE, (finished.message, user.questions)
    assert hosts.is_unchanged


@pytest.mark.parametrize("fail", ["", "manifests", "data"])
def test_undo_restores_the_hosts_after_the_script_has_run(hosts: FakeRestore, fail: str) -> None:
    hosts.jobs.fail_at = fail
    plan = hosts.procedure
    user = PhraseTypingUser(plan)
    user.failures = ["", "", "", ""]
    hosts.run(plan, user=user)
    run = hosts.journal.read_run(plan.id)
    if run.ending is not Ending.DONE:
        hosts.journal.abandon(plan.id, "It is being undone.", 1.0)
    finished, _ = hosts.run(make_undo_plan(hosts))
    assert finished.ending is Ending.DONE and hosts.is_unchanged, finished.message


@pytest.mark.tier("all")  # slow, because it crashes fifty times
def test_undo_killed_around_any_command_resumes_without_repeating_it(tmp_path: Path) -> None:
    first = FakeRestore(tmp_path / "first")
    first.run()
    shutil.copytree(first.directory, tmp_path / "kept")
    kept = [dict(node.paths) for node in (first.recovery_node, first.other_node)]
    first.run(make_undo_plan(first))
    lines = [(e.kind, e.step) for e in first.journal.read_run("undo-1").entries]
    for number, timing in generate_crash_points(lines):
        shutil.copytree(tmp_path / "kept", tmp_path / f"{number}-{timing}")
        again = FakeRestore(tmp_path / f"{number}-{timing}")
        again.recovery_node.paths, again.other_node.paths = map(dict, kept)
        with pytest.raises(Killed):
            again.run(make_undo_plan(again), journal=CrashingJournal(again.directory, number, timing))
        finished, user = again.run(make_undo_plan(again))
        assert finished.ending is Ending.DONE, (number, timing, finished.message, user.questions)
        assert again.is_unchanged and again.repeated_changes == [], (number, timing, again.repeated_changes)


def test_script_does_not_run_unless_its_phrase_is_typed_exactly(tmp_path: Path) -> None:
    hosts = FakeRestore(tmp_path)
    plan = hosts.procedure
    typed: list[str] = []

    class Wrong(PhraseTypingUser):
        def __call__(self, event: Event) -> None:
            if isinstance(event, StepChanged) and event.step == "restore" and event.choices:
                self.events.append(event)
                assert self.engine is not None
                text = ["prod", "prod 2026-09-21", "PROD 2026-09-21 02:00"][len(typed) :][:1]
                typed.extend(text or ["stopped"])
                choice = UserChoice.PROCEED if text else UserChoice.STOP
                self.engine.answer(UserAnswer(choice, "".join(text), "restore"))
                return
            super().__call__(event)

    finished, user = hosts.run(plan, user=Wrong(plan))
    assert finished.ending is Ending.STOPPED and len(typed) == 4
    assert ("cluster-restore.sh",) not in hosts.recovery_node.changes
    assert any("not “prod 2026-09-21 02:00”" in q.message for q in user.questions)
    assert Journal(tmp_path).read_run(plan.id).is_resumable
