"""Two users on the same cluster: procedure locks in real directories, with real shells."""

from __future__ import annotations

import os
import subprocess
import sys
import threading
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any, cast

import pytest

from etcdtui.config import clusters
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.lock import LOCK_STALE_SECONDS, Lock
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from etcdtui.monitoring.hosts.host_transport import HostTransport
from etcdtui.monitoring.hosts.query_host import QueryHostSelector
from etcdtui.monitoring.watchers.host_watchers import HostWatcher
from etcdtui.procedures.engine.answers import Mailbox
from etcdtui.procedures.engine.engine import Engine
from etcdtui.procedures.engine.events import Finished, Progress, StepChanged, UserAnswer
from etcdtui.procedures.engine.history import build_history
from etcdtui.procedures.engine.leftover_locks import explain_lock, explain_run_end
from etcdtui.procedures.engine.locks import RunLocks, release_leftover_locks
from etcdtui.procedures.engine.procedure import Step, StepContext
from etcdtui.procedures.engine.session import RunSession
from etcdtui.procedures.engine.step_outcome import EndRun
from etcdtui.procedures.interruptions import Interruption
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.reports.run_text import format_run_details
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending, StepState, UserChoice
from etcdtui.remote import lock
from etcdtui.remote.local import LocalRunner
from etcdtui.remote.lock import LockResult
from tests.support.clusters.views import NODE_NAMES, NOW
from tests.support.procedures.fakes import (
    CONFIRM_GATE,
    CrashingJournal,
    FakeJobs,
    FakeUser,
    Killed,
    answer_proceed,
    make_check_step,
    make_job_step,
    make_procedure,
    run_procedure,
)
from tests.support.procedures.lockable_hosts import (
    LOCK_INTERVALS,
    OTHER_CLAIM,
    LockableCluster,
    lockable_cluster,
    make_locking_procedure,
    make_logging_step,
)
from tests.support.waiting import WAIT_TIMEOUT, poll_until

__all__ = ["lockable_cluster"]

ROOT = Path(__file__).parents[4]


def wait_at_gate(directory: str) -> None:
    """Run a procedure up to its second gate, and wait there. This runs in a child process."""
    cluster = LockableCluster(Path(directory))
    plan = make_locking_procedure(
        make_logging_step(cluster), make_logging_step(cluster, "second", gate=CONFIRM_GATE)
    )
    user = FakeUser(lambda: print("at the gate", flush=True))
    run_procedure(
        plan, Journal(Path(directory, "journal")), user=user, context=cluster, intervals=LOCK_INTERVALS
    )


@pytest.fixture
def journal(tmp_path: Path) -> Journal:
    return Journal(tmp_path / "journal")


def make_lock_listing_step(cluster: LockableCluster) -> Step:
    """Return a step that reports which hosts are locked when it runs."""

    def check(context: StepContext) -> CheckResult:
        return CheckResult(True, f"Locked: {' '.join(cluster.locked_hosts) or 'none'}.")

    return make_check_step(key="look", already_done=check)


def test_every_host_is_locked_from_the_first_change_until_the_run_ends(
    lockable_cluster: LockableCluster, journal: Journal
) -> None:
    before = replace(make_lock_listing_step(lockable_cluster), key="before")
    finished, user = run_procedure(
        make_locking_procedure(
            before, make_logging_step(lockable_cluster), make_lock_listing_step(lockable_cluster)
        ),
        journal,
        context=lockable_cluster,
        intervals=LOCK_INTERVALS,
    )
    messages = {e.step: e.message for e in user.events if isinstance(e, StepChanged) and e.message}
    assert messages["before"] == "Locked: none."
    assert messages["look"] == "Locked: masternode1 masternode2 masternode3."
    assert (finished.ending, lockable_cluster.executed_steps, lockable_cluster.locked_hosts) == (
        Ending.DONE,
        ["first"],
        [],
    )


def test_procedure_that_needs_no_lock_neither_takes_nor_waits_for_it(
    lockable_cluster: LockableCluster, journal: Journal
) -> None:
    lockable_cluster.lock_as_other_user("masternode1")
    finished, _ = run_procedure(
        make_procedure(make_logging_step(lockable_cluster), make_lock_listing_step(lockable_cluster)),
        journal,
        context=lockable_cluster,
        intervals=LOCK_INTERVALS,
    )
    assert (finished.ending, finished.message) == (Ending.DONE, "Locked: masternode1.")


def test_second_user_is_refused_and_shown_who_holds_the_lock(
    lockable_cluster: LockableCluster, tmp_path: Path
) -> None:
    """Two engines, on two machines, at once."""
    waiting = threading.Event()
    first = FakeUser()
    first.reactions.append(
        (lambda e: isinstance(e, StepChanged) and e.state is StepState.WAITING, lambda _: waiting.set())
    )
    steps = (
        make_logging_step(lockable_cluster),
        make_logging_step(lockable_cluster, "second", gate=CONFIRM_GATE),
    )
    engine = Engine(
        make_locking_procedure(*steps),
        lockable_cluster,
        Journal(tmp_path / "jane"),
        first,
        intervals=LOCK_INTERVALS,
    )
    first.engine = engine
    thread = threading.Thread(target=engine.run, daemon=True)
    thread.start()
    assert waiting.wait(WAIT_TIMEOUT)
    theirs = make_locking_procedure(make_logging_step(lockable_cluster, "theirs"), id_="replace-of-john")
    finished, _ = run_procedure(
        theirs, Journal(tmp_path / "john"), context=lockable_cluster, intervals=LOCK_INTERVALS
    )
    assert finished.ending is Ending.REFUSED
    assert "is running “Replace masternode3” on prod" in finished.message
    assert "Its lock is on masternode1. Two procedures at once can break quorum" in finished.message
    assert len(lockable_cluster.locked_hosts) == 3
    engine.answer(answer_proceed())
    thread.join(WAIT_TIMEOUT)
    assert (lockable_cluster.executed_steps, lockable_cluster.locked_hosts) == (["first", "second"], [])
    finished, _ = run_procedure(
        replace(theirs, id="again"),
        Journal(tmp_path / "john"),
        context=lockable_cluster,
        intervals=LOCK_INTERVALS,
    )
    assert finished.ending is Ending.DONE


def test_refused_run_releases_the_locks_it_already_took(
    lockable_cluster: LockableCluster, journal: Journal
) -> None:
    lockable_cluster.lock_as_other_user("masternode2")
    finished, _ = run_procedure(
        make_locking_procedure(make_logging_step(lockable_cluster)),
        journal,
        context=lockable_cluster,
        intervals=LOCK_INTERVALS,
    )
    assert finished.ending is Ending.REFUSED
    assert (lockable_cluster.locked_hosts, lockable_cluster.executed_steps) == (["masternode2"], [])


class TestStaleLock:
    def test_breaking_a_stale_lock_requires_a_reason(
        self, lockable_cluster: LockableCluster, journal: Journal
    ) -> None:
        for name in NODE_NAMES:
            lockable_cluster.lock_as_other_user(name, idle_seconds=LOCK_STALE_SECONDS + 60)
        answers = (UserAnswer(UserChoice.BREAK_LOCK), UserAnswer(UserChoice.BREAK_LOCK, "John's laptop died"))
        finished, user = run_procedure(
            make_locking_procedure(make_logging_step(lockable_cluster)),
            journal,
            *answers,
            context=lockable_cluster,
            intervals=LOCK_INTERVALS,
        )
        assert finished.ending is Ending.DONE
        question = user.questions[0]
        assert question.choices == (UserChoice.BREAK_LOCK, UserChoice.RETRY, UserChoice.STOP)
        assert "john@desk started “Replace masternode2” on prod" in question.message
        assert "last active 6 min ago" in question.message and "john@desk is running" not in question.message
        assert "To break the lock, give a short reason" in user.questions[1].message
        assert (lockable_cluster.executed_steps, lockable_cluster.locked_hosts) == (["first"], [])
        messages = "\n".join(format_run_details(journal.read_run("replace-of-jane")))
        assert "Broke the lock of john@desk (“Replace masternode2”): John's laptop died" in messages

    def test_stopping_at_the_stale_lock_prompt_changes_nothing(
        self, lockable_cluster: LockableCluster, journal: Journal
    ) -> None:
        lockable_cluster.lock_as_other_user("masternode3", idle_seconds=LOCK_STALE_SECONDS + 60)
        finished, _ = run_procedure(
            make_locking_procedure(make_logging_step(lockable_cluster)),
            journal,
            UserAnswer(UserChoice.STOP),
            context=lockable_cluster,
            intervals=LOCK_INTERVALS,
        )
        assert finished.ending is Ending.REFUSED
        assert (lockable_cluster.executed_steps, lockable_cluster.locked_hosts) == ([], ["masternode3"])

    def test_lock_that_is_still_fresh_on_another_host_is_not_broken(
        self, lockable_cluster: LockableCluster, journal: Journal
    ) -> None:
        lockable_cluster.lock_as_other_user("masternode1", idle_seconds=LOCK_STALE_SECONDS + 60)
        lockable_cluster.lock_as_other_user("masternode3")
        answers = (UserAnswer(UserChoice.BREAK_LOCK, "it is old"),)
        finished, _ = run_procedure(
            make_locking_procedure(make_logging_step(lockable_cluster)),
            journal,
            *answers,
            context=lockable_cluster,
            intervals=LOCK_INTERVALS,
        )
        assert finished.ending is Ending.REFUSED
        assert "is on masternode3" in finished.message
        assert (lockable_cluster.executed_steps, lockable_cluster.locked_hosts) == ([], ["masternode3"])

    def test_run_stops_after_its_lock_was_broken(
        self, lockable_cluster: LockableCluster, journal: Journal
    ) -> None:
        """The laptop was asleep, and another user broke its lock in the meantime."""

        def break_locks_and_proceed() -> None:
            for name in NODE_NAMES:
                path = lockable_cluster.get_lock_path(name)
                os.utime(path, (0, 0))
                layout = lockable_cluster.get_layout(name)
                lock.break_stale_lock(
                    lockable_cluster.runner(name),
                    layout,
                    OTHER_CLAIM,
                    "replace-of-jane",
                    "nobody there",
                    10.0,
                )
            assert user.engine is not None
            user.engine.answer(answer_proceed())

        user = FakeUser(break_locks_and_proceed, UserAnswer(UserChoice.STOP))
        intervals = replace(LOCK_INTERVALS, max_precheck_age=0.0)
        steps = (
            make_logging_step(lockable_cluster),
            make_logging_step(lockable_cluster, "second", gate=CONFIRM_GATE),
        )
        finished, _ = run_procedure(
            make_locking_procedure(*steps), journal, user=user, context=lockable_cluster, intervals=intervals
        )
        assert finished.ending is Ending.STOPPED
        assert "john@desk is running" in finished.message
        assert "The previous lock was broken: nobody there." in finished.message
        assert "Its lock stays on the hosts" not in finished.message, "the lock is John's"
        assert lockable_cluster.executed_steps == ["first"]
        assert lockable_cluster.locked_hosts == list(NODE_NAMES)  # john's


class TestInterruptedRun:
    @pytest.mark.parametrize(
        ("crash_line", "timing"), [(3, "torn"), *((crash_line, "after") for crash_line in range(2, 15))]
    )
    def test_run_killed_at_any_journal_line_recognises_its_lock_on_resume(
        self, lockable_cluster: LockableCluster, tmp_path: Path, crash_line: int, timing: str
    ) -> None:
        directory = tmp_path / "journal"
        first, second = (
            make_logging_step(lockable_cluster, key, already_done=make_done_check(lockable_cluster, key))
            for key in ("first", "second")
        )
        plan = make_locking_procedure(first, second)
        with pytest.raises(Killed):
            run_procedure(
                plan,
                CrashingJournal(directory, crash_line, timing),
                context=lockable_cluster,
                intervals=LOCK_INTERVALS,
            )
        # A half-finished run always holds its locks.
        assert lockable_cluster.locked_hosts == list(NODE_NAMES) or (
            lockable_cluster.locked_hosts == []
            and lockable_cluster.executed_steps in ([], ["first", "second"])
        )
        finished, _ = run_procedure(
            plan, Journal(directory), context=lockable_cluster, intervals=LOCK_INTERVALS
        )
        assert finished.ending is Ending.DONE, finished
        assert (lockable_cluster.executed_steps, lockable_cluster.locked_hosts) == (["first", "second"], [])

    @pytest.mark.logs_exception("RuntimeError")
    def test_run_that_crashes_stops_refreshing_its_locks(
        self, lockable_cluster: LockableCluster, journal: Journal
    ) -> None:
        def crash(*_: object) -> str:
            raise Killed

        def record_threads_and_fail(context: StepContext) -> CheckResult:
            new_threads.extend(set(threading.enumerate()) - earlier_threads)
            raise RuntimeError("the second step fails")

        new_threads: list[threading.Thread] = []
        earlier_threads = set(threading.enumerate())
        first = make_logging_step(lockable_cluster, "first")
        second = make_logging_step(lockable_cluster, "second", already_done=record_threads_and_fail)
        plan = replace(make_locking_procedure(first, second), describe_changes=crash)
        with pytest.raises(Killed):
            run_procedure(plan, journal, context=lockable_cluster, intervals=LOCK_INTERVALS)
        (refresh_thread,) = {thread for thread in new_threads if thread.name == "lock"}
        refresh_thread.join(WAIT_TIMEOUT)
        assert not refresh_thread.is_alive(), "the locks would never become stale"
        assert lockable_cluster.locked_hosts == list(NODE_NAMES)

    @pytest.mark.logs_exception("RuntimeError")
    def test_run_whose_changes_cannot_be_described_still_ends_and_says_so(
        self, lockable_cluster: LockableCluster, journal: Journal
    ) -> None:
        def fail(*_: object) -> Any:
            raise RuntimeError("a bug")

        first = make_logging_step(lockable_cluster, "first")
        second = make_logging_step(lockable_cluster, "second", already_done=fail)
        plan = replace(make_locking_procedure(first, second), describe_changes=fail)
        finished, _ = run_procedure(plan, journal, context=lockable_cluster, intervals=LOCK_INTERVALS)
        assert finished.ending is not Ending.DONE
        assert "Internal error" in finished.message and "failed to list the changes" in finished.message

    def test_lock_of_a_killed_process_blocks_other_runs_until_it_is_resumed(
        self, lockable_cluster: LockableCluster, journal: Journal, tmp_path: Path
    ) -> None:
        code = f"import runpy; runpy.run_path({__file__!r})['wait_at_gate']({str(tmp_path)!r})"
        argv = [sys.executable, "-c", code]
        process = subprocess.Popen(argv, stdout=subprocess.PIPE, text=True, cwd=ROOT)
        try:
            assert process.stdout is not None and process.stdout.readline() == "at the gate\n"
        finally:
            process.kill()
            process.communicate()
        assert (lockable_cluster.executed_steps, lockable_cluster.locked_hosts) == (
            ["first"],
            list(NODE_NAMES),
        )
        other, _ = run_procedure(
            make_locking_procedure(make_logging_step(lockable_cluster, "x"), id_="other"),
            Journal(tmp_path / "john"),
            context=lockable_cluster,
            intervals=LOCK_INTERVALS,
        )
        assert other.ending is Ending.REFUSED
        assert "is running" in other.message, "the journal of another machine cannot be read"
        ours, _ = run_procedure(
            make_locking_procedure(make_logging_step(lockable_cluster, "x"), id_="ours"),
            journal,
            context=lockable_cluster,
            intervals=LOCK_INTERVALS,
        )
        assert "It is no longer running: its process is gone" in ours.message
        assert "is running" not in ours.message
        plan = make_locking_procedure(
            make_logging_step(lockable_cluster),
            make_logging_step(lockable_cluster, "second", gate=CONFIRM_GATE),
        )
        finished, _ = run_procedure(
            plan, journal, answer_proceed(), context=lockable_cluster, intervals=LOCK_INTERVALS
        )
        assert (finished.ending, lockable_cluster.executed_steps, lockable_cluster.locked_hosts) == (
            Ending.DONE,
            ["first", "second"],
            [],
        )

    def test_stopped_run_keeps_its_lock_until_it_is_resumed(
        self, lockable_cluster: LockableCluster, journal: Journal
    ) -> None:
        plan = make_locking_procedure(
            make_logging_step(lockable_cluster),
            make_logging_step(lockable_cluster, "second", gate=CONFIRM_GATE),
        )
        finished, _ = run_procedure(
            plan, journal, UserAnswer(UserChoice.STOP), context=lockable_cluster, intervals=LOCK_INTERVALS
        )
        assert finished.ending is Ending.STOPPED
        assert finished.message.endswith("Its lock stays on the hosts until it is resumed or abandoned.")
        assert lockable_cluster.locked_hosts == list(NODE_NAMES)
        other, _ = run_procedure(
            make_locking_procedure(make_logging_step(lockable_cluster, "x"), id_="other"),
            journal,
            context=lockable_cluster,
            intervals=LOCK_INTERVALS,
        )
        assert other.ending is Ending.REFUSED
        assert "an interrupted run of your own" in other.message
        assert "It is no longer running: it was stopped." in other.message
        finished, _ = run_procedure(
            plan, journal, answer_proceed(), context=lockable_cluster, intervals=LOCK_INTERVALS
        )
        assert (finished.ending, lockable_cluster.executed_steps, lockable_cluster.locked_hosts) == (
            Ending.DONE,
            ["first", "second"],
            [],
        )

    @pytest.mark.parametrize(("kind", "locked"), [("replace", list(NODE_NAMES)), ("leftovers", [])])
    def test_failed_run_keeps_its_lock_only_if_it_is_half_done(
        self, lockable_cluster: LockableCluster, journal: Journal, kind: str, locked: list[str]
    ) -> None:
        plan = make_locking_procedure(
            make_logging_step(lockable_cluster),
            make_logging_step(lockable_cluster, "second", argv=("false",)),
        )
        plan = replace(plan, kind=kind)
        finished, _ = run_procedure(
            plan, journal, UserAnswer(UserChoice.STOP), context=lockable_cluster, intervals=LOCK_INTERVALS
        )
        assert (finished.ending, lockable_cluster.locked_hosts) == (Ending.FAILED, locked)
        assert ("Its lock stays on the hosts" in finished.message) is bool(locked)
        assert journal.read_run("replace-of-jane").is_half_done is bool(locked)

    def test_detaching_from_a_run_before_any_change_releases_the_lock(
        self, lockable_cluster: LockableCluster, journal: Journal
    ) -> None:
        user = FakeUser(lambda: user.engine.leave() if user.engine else None)
        plan = make_locking_procedure(make_logging_step(lockable_cluster, gate=CONFIRM_GATE))
        finished, _ = run_procedure(
            plan, journal, user=user, context=lockable_cluster, intervals=LOCK_INTERVALS
        )
        assert (finished.ending, lockable_cluster.locked_hosts) == (Ending.STOPPED, [])

    def test_lock_of_the_users_own_abandoned_run_does_not_block_a_new_run(
        self, lockable_cluster: LockableCluster, journal: Journal
    ) -> None:
        plan = make_locking_procedure(
            make_logging_step(lockable_cluster),
            make_logging_step(lockable_cluster, "second", gate=CONFIRM_GATE),
        )
        run_procedure(
            plan, journal, UserAnswer(UserChoice.STOP), context=lockable_cluster, intervals=LOCK_INTERVALS
        )
        journal.abandon("replace-of-jane", "Done by hand.", NOW)
        finished, _ = run_procedure(
            make_locking_procedure(make_logging_step(lockable_cluster, "x"), id_="other"),
            journal,
            context=lockable_cluster,
            intervals=LOCK_INTERVALS,
        )
        assert (finished.ending, lockable_cluster.locked_hosts) == (Ending.DONE, [])

    def test_new_run_takes_over_the_lock_of_an_abandoned_run_without_a_gap(
        self, lockable_cluster: LockableCluster, journal: Journal
    ) -> None:
        plan = make_locking_procedure(
            make_logging_step(lockable_cluster),
            make_logging_step(lockable_cluster, "second", gate=CONFIRM_GATE),
        )
        run_procedure(
            plan, journal, UserAnswer(UserChoice.STOP), context=lockable_cluster, intervals=LOCK_INTERVALS
        )
        journal.abandon("replace-of-jane", "Everything is put back.", NOW)
        john, layout = LocalRunner("masternode1"), lockable_cluster.get_layout("masternode1")
        tries: list[LockResult] = []

        def john_tries() -> None:
            if "x" not in lockable_cluster.executed_steps:
                tries.append(lock.acquire_lock(john, layout, OTHER_CLAIM, 10.0).result)

        lockable_cluster.hosts["masternode1"].after_command = john_tries
        finished, _ = run_procedure(
            make_locking_procedure(make_logging_step(lockable_cluster, "x"), id_="other"),
            journal,
            context=lockable_cluster,
            intervals=LOCK_INTERVALS,
        )
        john.close()
        assert (finished.ending, lockable_cluster.executed_steps) == (Ending.DONE, ["first", "x"])
        assert set(tries) == {LockResult.HELD}

    def test_locks_cannot_be_acquired_after_the_run_has_ended(
        self, lockable_cluster: LockableCluster, journal: Journal
    ) -> None:
        """A user who leaves while the hosts are being locked does not wait for the remaining hosts."""
        plan = make_locking_procedure(make_logging_step(lockable_cluster))
        record, past = journal.open_run(plan, NOW)
        history = build_history(past.entries)
        session = RunSession(
            record, history, Mailbox(), lambda event: None, lockable_cluster.now, LOCK_INTERVALS
        )
        locks = RunLocks(plan, lockable_cluster, session, journal)
        locks.release(Finished(Ending.STOPPED, "Left."))
        with pytest.raises(EndRun):
            locks.acquire(plan.steps[0])
        record.close()
        assert lockable_cluster.locked_hosts == []

    def test_resumed_run_refreshes_its_lock_while_it_follows_a_job(
        self, lockable_cluster: LockableCluster, journal: Journal
    ) -> None:
        plan, jobs, leaving = (
            make_locking_procedure(make_logging_step(lockable_cluster), make_job_step()),
            FakeJobs(endless=True),
            FakeUser(),
        )
        leaving.reactions.append(
            (
                lambda e: isinstance(e, Progress) and e.step == "long" and "command on" in e.awaiting,
                lambda e: e.leave(),
            )
        )
        run_procedure(
            plan, journal, user=leaving, context=lockable_cluster, jobs=jobs, intervals=LOCK_INTERVALS
        )
        first = lockable_cluster.get_lock_path("masternode1")
        os.utime(first, (0, 0))
        user = FakeUser()
        user.reactions.append(
            (
                lambda e: isinstance(e, Progress) and first.stat().st_mtime > 0,
                lambda e: setattr(jobs, "endless", False),
            )
        )
        intervals = replace(LOCK_INTERVALS, lock_refresh_interval=0.05)
        finished, _ = run_procedure(
            plan, journal, user=user, context=lockable_cluster, jobs=jobs, intervals=intervals
        )
        assert (finished.ending, lockable_cluster.locked_hosts) == (Ending.DONE, [])

    def test_abandoning_a_run_releases_its_lock(
        self, lockable_cluster: LockableCluster, journal: Journal, tmp_path: Path
    ) -> None:
        plan = make_locking_procedure(
            make_logging_step(lockable_cluster),
            make_logging_step(lockable_cluster, "second", gate=CONFIRM_GATE),
        )
        run_procedure(
            plan, journal, UserAnswer(UserChoice.STOP), context=lockable_cluster, intervals=LOCK_INTERVALS
        )
        operations = Operations(cast(Any, lockable_cluster), tmp_path)
        operations.abandon(Interruption("replace-of-jane", "", ""), "Done by hand.")
        poll_until(lambda: lockable_cluster.locked_hosts == [])

    def test_releasing_leftover_locks_reports_the_unreachable_hosts(
        self, lockable_cluster: LockableCluster, journal: Journal
    ) -> None:
        plan = make_locking_procedure(
            make_logging_step(lockable_cluster),
            make_logging_step(lockable_cluster, "second", gate=CONFIRM_GATE),
        )
        run_procedure(
            plan, journal, UserAnswer(UserChoice.STOP), context=lockable_cluster, intervals=LOCK_INTERVALS
        )
        lockable_cluster.hosts["masternode1"].down = True
        left = release_leftover_locks(journal.read_run("replace-of-jane"), lockable_cluster)
        assert left == {"masternode1": "masternode1 does not answer."}
        assert lockable_cluster.locked_hosts == ["masternode1"]

    def test_leftover_lock_is_shown_as_abandoned_when_its_host_is_reachable_again(
        self, lockable_cluster: LockableCluster, journal: Journal
    ) -> None:
        plan = make_locking_procedure(
            make_logging_step(lockable_cluster),
            make_logging_step(lockable_cluster, "second", gate=CONFIRM_GATE),
        )
        run_procedure(
            plan, journal, UserAnswer(UserChoice.STOP), context=lockable_cluster, intervals=LOCK_INTERVALS
        )
        assert explain_run_end(journal, "replace-of-jane") == "it was stopped"
        lockable_cluster.hosts["masternode1"].down = True
        journal.abandon("replace-of-jane", "Done by hand.", NOW)
        release_leftover_locks(journal.read_run("replace-of-jane"), lockable_cluster)
        lockable_cluster.hosts["masternode1"].down = False
        own_lock = poll_host_lock(lockable_cluster, "masternode1", lambda held: explain_lock(journal, held))
        assert own_lock is not None and own_lock.end_reason == "it was abandoned"
        assert "is running" not in own_lock.description and "It is no longer running" in own_lock.description
        lockable_cluster.lock_as_other_user("masternode2")
        other = poll_host_lock(lockable_cluster, "masternode2", lambda held: explain_lock(journal, held))
        assert other is not None and (other.run, other.end_reason) == (OTHER_CLAIM.run, "")

    @pytest.mark.parametrize(
        ("kind", "recovery_key"), [("restore", WriteKey.UNDO_RESTORE), ("replace", None)]
    )
    def test_lock_of_an_abandoned_run_suggests_undo_only_for_a_restore(
        self, lockable_cluster: LockableCluster, journal: Journal, kind: str, recovery_key: WriteKey | None
    ) -> None:
        record, _ = journal.open_run(
            replace(make_locking_procedure(make_logging_step(lockable_cluster)), kind=kind), NOW
        )
        record.close()
        held = Lock("replace-of-jane", "jane", "", "prod", 9.0, 9.0)
        assert explain_lock(journal, held).recovery_key is WriteKey.RESUME
        journal.abandon(held.run, "To undo it.", NOW)
        assert explain_lock(journal, held).recovery_key is recovery_key

    def test_run_has_no_end_reason_until_it_has_finished(
        self, lockable_cluster: LockableCluster, journal: Journal
    ) -> None:
        messages: list[str] = []

        def at_the_gate() -> None:
            messages.append(explain_run_end(journal, "replace-of-jane"))
            assert user.engine is not None
            user.engine.answer(answer_proceed())

        user = FakeUser(at_the_gate)
        finished, _ = run_procedure(
            make_locking_procedure(make_logging_step(lockable_cluster, gate=CONFIRM_GATE)),
            journal,
            user=user,
            context=lockable_cluster,
            intervals=LOCK_INTERVALS,
        )
        assert finished.ending is Ending.DONE and messages == [""]
        assert explain_run_end(journal, "replace-of-jane") == "it has ended (done)"

    def test_description_of_a_stopped_run_mentions_a_command_that_may_still_be_running(
        self, lockable_cluster: LockableCluster, journal: Journal
    ) -> None:
        record, _ = journal.open_run(make_locking_procedure(make_logging_step(lockable_cluster)), NOW)
        job_facts = {
            "job": "take-1",
            "host": "masternode2",
            "directory": "/var/tmp/etcdtui",
            "argv": ["sleep", "9"],
        }
        record.write(NOW, "command", "first", **job_facts)
        record.write(NOW, "finished", ending="stopped", sentence="")
        record.close()
        assert explain_run_end(journal, "replace-of-jane") == (
            "it was stopped; one of its commands may still be running on masternode2"
        )

    def test_cancelling_before_any_change_releases_the_lock(
        self, lockable_cluster: LockableCluster, journal: Journal
    ) -> None:
        plan = make_locking_procedure(make_logging_step(lockable_cluster, gate=CONFIRM_GATE))
        finished, _ = run_procedure(
            plan, journal, UserAnswer(UserChoice.STOP), context=lockable_cluster, intervals=LOCK_INTERVALS
        )
        assert (finished.ending, lockable_cluster.locked_hosts) == (Ending.CANCELLED, [])


def poll_host_lock(context: LockableCluster, name: str, explain: Callable[[Lock], Lock]) -> Lock | None:
    """Return the lock on a host as the dashboard's watcher reports it."""
    state = ClusterState(ClusterSettings("prod", False, False))
    state.add_host(name, name)
    configured_host = clusters.ConfiguredHost(name, name, layout=context.get_layout(name))
    selector = QueryHostSelector(state, lambda: None)
    transport = HostTransport(configured_host.layout, lambda: name, context.runner(name), None)
    HostWatcher(configured_host, transport, state, selector, lambda host, access: None, explain).poll()
    facts = state.view().hosts[0].facts.value
    return facts.lock if facts else None


class TestUnreachableHost:
    def test_unreachable_host_does_not_block_the_run(
        self, lockable_cluster: LockableCluster, journal: Journal
    ) -> None:
        lockable_cluster.hosts["masternode3"].down = True
        finished, user = run_procedure(
            make_locking_procedure(
                make_logging_step(lockable_cluster), make_lock_listing_step(lockable_cluster)
            ),
            journal,
            context=lockable_cluster,
            intervals=LOCK_INTERVALS,
        )
        assert finished.ending is Ending.DONE
        assert finished.message.startswith("Locked: masternode1 masternode2.")
        messages = "".join(getattr(e, "text", "") for e in user.events)
        assert messages == "masternode3 is not locked: masternode3 does not answer.\n"

    def test_host_reachable_only_through_the_api_is_not_locked(
        self, lockable_cluster: LockableCluster, journal: Journal
    ) -> None:
        """The host joined during the run, so it has no debug pod."""
        lockable_cluster.hosts["masternode3"].down = True
        joined = replace(lockable_cluster.current_view.hosts[2], access_method=AccessMethod.API)
        lockable_cluster.current_view = replace(
            lockable_cluster.current_view, hosts=(*lockable_cluster.current_view.hosts[:2], joined)
        )
        finished, user = run_procedure(
            make_locking_procedure(
                make_logging_step(lockable_cluster), make_lock_listing_step(lockable_cluster)
            ),
            journal,
            context=lockable_cluster,
            intervals=LOCK_INTERVALS,
        )
        assert finished.ending is Ending.DONE and "could not be released" not in finished.message
        assert not [event for event in user.events if "not locked" in getattr(event, "text", "")]

    def test_host_known_to_be_down_is_not_locked(
        self, lockable_cluster: LockableCluster, journal: Journal
    ) -> None:
        problem = Problem(Fault.SILENT, "masternode3 is silent.")
        hosts = [
            replace(h, link=Reading(problem=problem)) if h.name == "masternode3" else h
            for h in lockable_cluster.current_view.hosts
        ]
        lockable_cluster.current_view = replace(lockable_cluster.current_view, hosts=tuple(hosts))
        finished, _ = run_procedure(
            make_locking_procedure(
                make_logging_step(lockable_cluster), make_lock_listing_step(lockable_cluster)
            ),
            journal,
            context=lockable_cluster,
            intervals=LOCK_INTERVALS,
        )
        assert finished.message == "Locked: masternode1 masternode2."

    def test_run_is_refused_if_no_host_can_be_locked(
        self, lockable_cluster: LockableCluster, journal: Journal
    ) -> None:
        for host in lockable_cluster.hosts.values():
            host.down = True
        finished, _ = run_procedure(
            make_locking_procedure(make_logging_step(lockable_cluster)),
            journal,
            context=lockable_cluster,
            intervals=LOCK_INTERVALS,
        )
        assert finished.ending is Ending.REFUSED
        assert "No host could be locked against other runs. masternode1 does" in finished.message

    def test_lock_release_is_retried_when_a_host_is_briefly_unreachable(
        self, lockable_cluster: LockableCluster, journal: Journal
    ) -> None:
        host = lockable_cluster.hosts["masternode3"]

        def leave(context: StepContext) -> CheckResult:
            host.down = True
            threading.Timer(0.1, lambda: setattr(host, "down", False)).start()
            return CheckResult(True, "Healthy.")

        intervals = replace(LOCK_INTERVALS, lock_release_timeout=5.0)
        finished, _ = run_procedure(
            make_locking_procedure(
                make_logging_step(lockable_cluster), make_check_step(key="last", already_done=leave)
            ),
            journal,
            context=lockable_cluster,
            intervals=intervals,
        )
        assert (finished.message, lockable_cluster.locked_hosts) == ("Healthy.", [])

    def test_unreleased_lock_is_reported_and_cleared_by_the_next_run(
        self, lockable_cluster: LockableCluster, journal: Journal
    ) -> None:
        def leave(context: StepContext) -> CheckResult:
            lockable_cluster.hosts["masternode3"].down = True
            return CheckResult(True, "Healthy.")

        steps = (make_logging_step(lockable_cluster), make_check_step(key="last", already_done=leave))
        finished, _ = run_procedure(
            make_locking_procedure(*steps), journal, context=lockable_cluster, intervals=LOCK_INTERVALS
        )
        assert finished.message == (
            "Healthy. The lock on masternode3 could not be released: masternode3 does not answer."
        )
        assert (finished.ending, lockable_cluster.locked_hosts) == (Ending.DONE, ["masternode3"])
        lockable_cluster.hosts["masternode3"].down = False
        finished, _ = run_procedure(
            make_locking_procedure(make_logging_step(lockable_cluster, "x"), id_="next"),
            journal,
            context=lockable_cluster,
            intervals=LOCK_INTERVALS,
        )
        assert (finished.ending, lockable_cluster.locked_hosts) == (Ending.DONE, [])


def make_done_check(cluster: LockableCluster, key: str) -> Callable[[StepContext], CheckResult]:
    return lambda context: CheckResult(
        key in cluster.executed_steps, f"{key} is {'' if key in cluster.executed_steps else 'not '}done."
    )


def test_locks_are_refreshed_while_a_prompt_is_open(
    lockable_cluster: LockableCluster, journal: Journal
) -> None:
    def think() -> None:
        first, second = (lockable_cluster.get_lock_path(name) for name in NODE_NAMES[:2])
        os.utime(first, (0, 0))
        second.unlink()  # deleted by hand; the running procedure takes it again
        poll_until(lambda: first.stat().st_mtime > 0 and second.exists())
        assert user.engine is not None
        user.engine.answer(answer_proceed())

    user = FakeUser(think)
    steps = (
        make_logging_step(lockable_cluster),
        make_logging_step(lockable_cluster, "second", gate=CONFIRM_GATE),
    )
    intervals = replace(LOCK_INTERVALS, lock_refresh_interval=0.05)
    finished, _ = run_procedure(
        make_locking_procedure(*steps), journal, user=user, context=lockable_cluster, intervals=intervals
    )
    assert (finished.ending, lockable_cluster.locked_hosts) == (Ending.DONE, [])


def test_refusal_for_untrusted_lock_directories_shows_the_command_to_fix_them(
    lockable_cluster: LockableCluster, journal: Journal
) -> None:
    for name in NODE_NAMES:
        lockable_cluster.get_lock_path(name).parent.mkdir(parents=True)
        lockable_cluster.get_lock_path(name).parent.chmod(0o777)
    finished, _ = run_procedure(
        make_locking_procedure(make_logging_step(lockable_cluster)),
        journal,
        context=lockable_cluster,
        intervals=LOCK_INTERVALS,
    )
    assert (finished.ending, lockable_cluster.executed_steps) == (Ending.REFUSED, [])
    assert finished.message.count("sudo mv -T") == 1
