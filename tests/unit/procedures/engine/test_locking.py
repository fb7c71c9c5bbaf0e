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
from tests.procedures import (
    CONFIRM,
    CutJournal,
    FakeJobs,
    Human,
    Killed,
    check_step,
    go,
    job_step,
    procedure,
    run,
)
from tests.support.procedures.locking import OTHER, PACE, Hosts, change, locking, world
from tests.views import NAMES, NOW
from tests.waiting import GIVE_UP, until

__all__ = ["world"]

ROOT = Path(__file__).parents[4]


def wait_at_gate(directory: str) -> None:
    """Run a procedure up to its second gate, and wait there. This runs in a child process."""
    cluster = Hosts(Path(directory))
    plan = locking(change(cluster), change(cluster, "second", gate=CONFIRM))
    user = Human(lambda: print("at the gate", flush=True))
    run(plan, Journal(Path(directory, "journal")), human=user, context=cluster, pace=PACE)


@pytest.fixture
def journal(tmp_path: Path) -> Journal:
    return Journal(tmp_path / "journal")


def seen(world: Hosts) -> Step:
    """Return a step that reports which hosts are locked when it runs."""

    def check(context: StepContext) -> CheckResult:
        return CheckResult(True, f"Locked: {' '.join(world.locked) or 'none'}.")

    return check_step(key="look", already_done=check)


def test_every_host_is_locked_from_the_first_change_to_the_end(world: Hosts, journal: Journal) -> None:
    before = replace(seen(world), key="before")
    finished, human = run(locking(before, change(world), seen(world)), journal, context=world, pace=PACE)
    told = {e.step: e.message for e in human.events if isinstance(e, StepChanged) and e.message}
    assert told["before"] == "Locked: none."
    assert told["look"] == "Locked: masternode1 masternode2 masternode3."
    assert (finished.ending, world.ran, world.locked) == (Ending.DONE, ["first"], [])


def test_a_procedure_that_asks_for_none_takes_none(world: Hosts, journal: Journal) -> None:
    world.claim("masternode1")
    finished, _ = run(procedure(change(world), seen(world)), journal, context=world, pace=PACE)
    assert (finished.ending, finished.message) == (Ending.DONE, "Locked: masternode1.")


def test_a_second_operator_is_refused_and_told_who_is_at_it(world: Hosts, tmp_path: Path) -> None:
    """Two engines, on two machines, at once."""
    waiting = threading.Event()
    first = Human()
    first.on.append(
        (lambda e: isinstance(e, StepChanged) and e.state is StepState.WAITING, lambda _: waiting.set())
    )
    steps = (change(world), change(world, "second", gate=CONFIRM))
    engine = Engine(locking(*steps), world, Journal(tmp_path / "jane"), first, intervals=PACE)
    first.engine = engine
    thread = threading.Thread(target=engine.run, daemon=True)
    thread.start()
    assert waiting.wait(GIVE_UP)
    theirs = locking(change(world, "theirs"), id_="replace-of-john")
    finished, _ = run(theirs, Journal(tmp_path / "john"), context=world, pace=PACE)
    assert finished.ending is Ending.REFUSED
    assert "is running “Replace masternode3” on prod" in finished.message
    assert "Its lock is on masternode1. Two procedures at once can break quorum" in finished.message
    assert len(world.locked) == 3
    engine.answer(go())
    thread.join(GIVE_UP)
    assert (world.ran, world.locked) == (["first", "second"], [])
    finished, _ = run(replace(theirs, id="again"), Journal(tmp_path / "john"), context=world, pace=PACE)
    assert finished.ending is Ending.DONE


def test_what_was_locked_on_the_way_to_a_refusal_is_free_again(world: Hosts, journal: Journal) -> None:
    world.claim("masternode2")
    finished, _ = run(locking(change(world)), journal, context=world, pace=PACE)
    assert finished.ending is Ending.REFUSED
    assert (world.locked, world.ran) == (["masternode2"], [])


class TestStale:
    def test_it_is_broken_only_with_a_reason(self, world: Hosts, journal: Journal) -> None:
        for name in NAMES:
            world.claim(name, silent=LOCK_STALE_SECONDS + 60)
        answers = (UserAnswer(UserChoice.BREAK_LOCK), UserAnswer(UserChoice.BREAK_LOCK, "John's laptop died"))
        finished, human = run(locking(change(world)), journal, *answers, context=world, pace=PACE)
        assert finished.ending is Ending.DONE
        asked = human.questions[0]
        assert asked.choices == (UserChoice.BREAK_LOCK, UserChoice.RETRY, UserChoice.STOP)
        assert "john@desk started “Replace masternode2” on prod" in asked.message
        assert "last active 6 min ago" in asked.message and "john@desk is running" not in asked.message
        assert "To break the lock, give a short reason" in human.questions[1].message
        assert (world.ran, world.locked) == (["first"], [])
        told = "\n".join(format_run_details(journal.read_run("replace-of-jane")))
        assert "Broke the lock of john@desk (“Replace masternode2”): John's laptop died" in told

    def test_stopping_there_changes_nothing(self, world: Hosts, journal: Journal) -> None:
        world.claim("masternode3", silent=LOCK_STALE_SECONDS + 60)
        finished, _ = run(
            locking(change(world)), journal, UserAnswer(UserChoice.STOP), context=world, pace=PACE
        )
        assert finished.ending is Ending.REFUSED
        assert (world.ran, world.locked) == ([], ["masternode3"])

    def test_one_that_still_lives_somewhere_is_not_broken_there(self, world: Hosts, journal: Journal) -> None:
        world.claim("masternode1", silent=LOCK_STALE_SECONDS + 60)
        world.claim("masternode3")
        answers = (UserAnswer(UserChoice.BREAK_LOCK, "it is old"),)
        finished, _ = run(locking(change(world)), journal, *answers, context=world, pace=PACE)
        assert finished.ending is Ending.REFUSED
        assert "is on masternode3" in finished.message
        assert (world.ran, world.locked) == ([], ["masternode3"])

    def test_whose_lock_was_broken_does_not_go_on(self, world: Hosts, journal: Journal) -> None:
        """The laptop was asleep, and another user broke its lock in the meantime."""

        def broken() -> None:
            for name in NAMES:
                path = world.lock_of(name)
                os.utime(path, (0, 0))
                layout = world.get_layout(name)
                lock.break_stale_lock(
                    world.runner(name), layout, OTHER, "replace-of-jane", "nobody there", 10.0
                )
            assert human.engine is not None
            human.engine.answer(go())

        human = Human(broken, UserAnswer(UserChoice.STOP))
        pace = replace(PACE, max_precheck_age=0.0)
        steps = (change(world), change(world, "second", gate=CONFIRM))
        finished, _ = run(locking(*steps), journal, human=human, context=world, pace=pace)
        assert finished.ending is Ending.STOPPED
        assert "john@desk is running" in finished.message
        assert "The previous lock was broken: nobody there." in finished.message
        assert "Its lock stays on the hosts" not in finished.message, "the lock is John's"
        assert world.ran == ["first"]
        assert world.locked == list(NAMES)  # john's


class TestInterrupted:
    @pytest.mark.parametrize(("cut", "how"), [(3, "torn"), *((cut, "after") for cut in range(2, 15))])
    def test_killed_at_any_line_it_knows_its_lock_again(
        self, world: Hosts, tmp_path: Path, cut: int, how: str
    ) -> None:
        folder = tmp_path / "journal"
        first, second = (change(world, key, already_done=done(world, key)) for key in ("first", "second"))
        planned = locking(first, second)
        with pytest.raises(Killed):
            run(planned, CutJournal(folder, cut, how), context=world, pace=PACE)
        # A half-finished run always holds its locks.
        assert world.locked == list(NAMES) or (world.locked == [] and world.ran in ([], ["first", "second"]))
        finished, _ = run(planned, Journal(folder), context=world, pace=PACE)
        assert finished.ending is Ending.DONE, finished
        assert (world.ran, world.locked) == (["first", "second"], [])

    def test_a_real_kill_leaves_the_lock_to_the_run_that_goes_on(
        self, world: Hosts, journal: Journal, tmp_path: Path
    ) -> None:
        code = f"import runpy; runpy.run_path({__file__!r})['wait_at_gate']({str(tmp_path)!r})"
        words = [sys.executable, "-c", code]
        process = subprocess.Popen(words, stdout=subprocess.PIPE, text=True, cwd=ROOT)
        try:
            assert process.stdout is not None and process.stdout.readline() == "at the gate\n"
        finally:
            process.kill()
            process.communicate()
        assert (world.ran, world.locked) == (["first"], list(NAMES))
        other, _ = run(
            locking(change(world, "x"), id_="other"), Journal(tmp_path / "john"), context=world, pace=PACE
        )
        assert other.ending is Ending.REFUSED
        assert "is running" in other.message, "the journal of another machine cannot be read"
        ours, _ = run(locking(change(world, "x"), id_="ours"), journal, context=world, pace=PACE)
        assert "It is no longer running: its process is gone" in ours.message
        assert "is running" not in ours.message
        planned = locking(change(world), change(world, "second", gate=CONFIRM))
        finished, _ = run(planned, journal, go(), context=world, pace=PACE)
        assert (finished.ending, world.ran, world.locked) == (Ending.DONE, ["first", "second"], [])

    def test_stopped_it_keeps_the_lock_until_it_is_gone_on_with(self, world: Hosts, journal: Journal) -> None:
        planned = locking(change(world), change(world, "second", gate=CONFIRM))
        finished, _ = run(planned, journal, UserAnswer(UserChoice.STOP), context=world, pace=PACE)
        assert finished.ending is Ending.STOPPED
        assert finished.message.endswith("Its lock stays on the hosts until it is resumed or abandoned.")
        assert world.locked == list(NAMES)
        other, _ = run(locking(change(world, "x"), id_="other"), journal, context=world, pace=PACE)
        assert other.ending is Ending.REFUSED
        assert "an interrupted run of your own" in other.message
        assert "It is no longer running: it was stopped." in other.message
        finished, _ = run(planned, journal, go(), context=world, pace=PACE)
        assert (finished.ending, world.ran, world.locked) == (Ending.DONE, ["first", "second"], [])

    @pytest.mark.parametrize(("kind", "locked"), [("replace", list(NAMES)), ("leftovers", [])])
    def test_failed_it_keeps_the_lock_where_the_next_start_asks_about_it(
        self, world: Hosts, journal: Journal, kind: str, locked: list[str]
    ) -> None:
        planned = locking(change(world), change(world, "second", argv=("false",)))
        planned = replace(planned, kind=kind)
        finished, _ = run(planned, journal, UserAnswer(UserChoice.STOP), context=world, pace=PACE)
        assert (finished.ending, world.locked) == (Ending.FAILED, locked)
        assert ("Its lock stays on the hosts" in finished.message) is bool(locked)
        assert journal.read_run("replace-of-jane").is_half_done is bool(locked)

    def test_left_before_anything_ran_it_lifts_the_lock(self, world: Hosts, journal: Journal) -> None:
        human = Human(lambda: human.engine.leave() if human.engine else None)
        planned = locking(change(world, gate=CONFIRM))
        finished, _ = run(planned, journal, human=human, context=world, pace=PACE)
        assert (finished.ending, world.locked) == (Ending.STOPPED, [])

    def test_the_lock_of_an_abandoned_run_of_ours_is_no_obstacle(
        self, world: Hosts, journal: Journal
    ) -> None:
        planned = locking(change(world), change(world, "second", gate=CONFIRM))
        run(planned, journal, UserAnswer(UserChoice.STOP), context=world, pace=PACE)
        journal.abandon("replace-of-jane", "Done by hand.", NOW)
        finished, _ = run(locking(change(world, "x"), id_="other"), journal, context=world, pace=PACE)
        assert (finished.ending, world.locked) == (Ending.DONE, [])

    def test_the_lock_of_an_abandoned_run_passes_on_without_a_gap(
        self, world: Hosts, journal: Journal
    ) -> None:
        planned = locking(change(world), change(world, "second", gate=CONFIRM))
        run(planned, journal, UserAnswer(UserChoice.STOP), context=world, pace=PACE)
        journal.abandon("replace-of-jane", "Everything is put back.", NOW)
        john, layout = LocalRunner("masternode1"), world.get_layout("masternode1")
        tries: list[LockResult] = []

        def john_tries() -> None:
            if "x" not in world.ran:
                tries.append(lock.acquire_lock(john, layout, OTHER, 10.0).result)

        world.hosts["masternode1"].then = john_tries
        finished, _ = run(locking(change(world, "x"), id_="other"), journal, context=world, pace=PACE)
        john.close()
        assert (finished.ending, world.ran) == (Ending.DONE, ["first", "x"])
        assert set(tries) == {LockResult.HELD}

    def test_no_host_is_locked_after_the_end(self, world: Hosts, journal: Journal) -> None:
        """A user who leaves while the hosts are being locked does not wait for the remaining hosts."""
        planned = locking(change(world))
        record, past = journal.open_run(planned, NOW)
        history = build_history(past.entries)
        session = RunSession(record, history, Mailbox(), lambda event: None, world.now, PACE)
        locks = RunLocks(planned, world, session, journal)
        locks.release(Finished(Ending.STOPPED, "Left."))
        with pytest.raises(EndRun):
            locks.acquire(planned.steps[0])
        record.close()
        assert world.locked == []

    def test_resumed_it_shows_signs_of_life_while_it_follows_its_command(
        self, world: Hosts, journal: Journal
    ) -> None:
        planned, jobs, leaving = locking(change(world), job_step()), FakeJobs(endless=True), Human()
        leaving.on.append(
            (lambda e: isinstance(e, Progress) and "command on" in e.awaiting, lambda e: e.leave())
        )
        run(planned, journal, human=leaving, context=world, jobs=jobs, pace=PACE)
        first = world.lock_of("masternode1")
        os.utime(first, (0, 0))
        human = Human()
        human.on.append(
            (
                lambda e: isinstance(e, Progress) and first.stat().st_mtime > 0,
                lambda e: setattr(jobs, "endless", False),
            )
        )
        pace = replace(PACE, lock_refresh_interval=0.05)
        finished, _ = run(planned, journal, human=human, context=world, jobs=jobs, pace=pace)
        assert (finished.ending, world.locked) == (Ending.DONE, [])

    def test_to_abandon_it_lifts_the_lock(self, world: Hosts, journal: Journal, tmp_path: Path) -> None:
        planned = locking(change(world), change(world, "second", gate=CONFIRM))
        run(planned, journal, UserAnswer(UserChoice.STOP), context=world, pace=PACE)
        operations = Operations(cast(Any, world), tmp_path)
        operations.abandon(Interruption("replace-of-jane", "", ""), "Done by hand.")
        until(lambda: world.locked == [])

    def test_a_run_that_is_given_up_can_be_unlocked_at_once(self, world: Hosts, journal: Journal) -> None:
        planned = locking(change(world), change(world, "second", gate=CONFIRM))
        run(planned, journal, UserAnswer(UserChoice.STOP), context=world, pace=PACE)
        world.hosts["masternode1"].down = True
        left = release_leftover_locks(journal.read_run("replace-of-jane"), world)
        assert left == {"masternode1": "masternode1 does not answer."}
        assert world.locked == ["masternode1"]

    def test_of_what_stays_on_a_host_that_was_away_it_is_known_that_nobody_is_at_it(
        self, world: Hosts, journal: Journal
    ) -> None:
        planned = locking(change(world), change(world, "second", gate=CONFIRM))
        run(planned, journal, UserAnswer(UserChoice.STOP), context=world, pace=PACE)
        assert explain_run_end(journal, "replace-of-jane") == "it was stopped"
        world.hosts["masternode1"].down = True
        journal.abandon("replace-of-jane", "Done by hand.", NOW)
        release_leftover_locks(journal.read_run("replace-of-jane"), world)
        world.hosts["masternode1"].down = False
        seen = watched(world, "masternode1", lambda held: explain_lock(journal, held))
        assert seen is not None and seen.end_reason == "it was abandoned"
        assert "is running" not in seen.description and "It is no longer running" in seen.description
        world.claim("masternode2")
        other = watched(world, "masternode2", lambda held: explain_lock(journal, held))
        assert other is not None and (other.run, other.end_reason) == (OTHER.run, "")

    @pytest.mark.parametrize(("kind", "way_on"), [("restore", WriteKey.UNDO_RESTORE), ("replace", None)])
    def test_lock_of_an_abandoned_run_names_the_undo_or_nothing(
        self, world: Hosts, journal: Journal, kind: str, way_on: WriteKey | None
    ) -> None:
        record, _ = journal.open_run(replace(locking(change(world)), kind=kind), NOW)
        record.close()
        held = Lock("replace-of-jane", "jane", "", "prod", 9.0, 9.0)
        assert explain_lock(journal, held).recovery_key is WriteKey.RESUME
        journal.abandon(held.run, "To undo it.", NOW)
        assert explain_lock(journal, held).recovery_key is way_on

    def test_one_that_runs_is_not_said_to_be_over(self, world: Hosts, journal: Journal) -> None:
        told: list[str] = []

        def at_the_gate() -> None:
            told.append(explain_run_end(journal, "replace-of-jane"))
            assert human.engine is not None
            human.engine.answer(go())

        human = Human(at_the_gate)
        finished, _ = run(
            locking(change(world, gate=CONFIRM)), journal, human=human, context=world, pace=PACE
        )
        assert finished.ending is Ending.DONE and told == [""]
        assert explain_run_end(journal, "replace-of-jane") == "it has ended (done)"

    def test_a_command_that_may_still_run_is_not_forgotten(self, world: Hosts, journal: Journal) -> None:
        record, _ = journal.open_run(locking(change(world)), NOW)
        told = {
            "job": "take-1",
            "host": "masternode2",
            "directory": "/var/tmp/etcdtui",
            "argv": ["sleep", "9"],
        }
        record.write(NOW, "command", "first", **told)
        record.write(NOW, "finished", ending="stopped", sentence="")
        record.close()
        assert explain_run_end(journal, "replace-of-jane") == (
            "it was stopped; one of its commands may still be running on masternode2"
        )

    def test_cancelled_before_anything_ran_it_lifts_the_lock(self, world: Hosts, journal: Journal) -> None:
        planned = locking(change(world, gate=CONFIRM))
        finished, _ = run(planned, journal, UserAnswer(UserChoice.STOP), context=world, pace=PACE)
        assert (finished.ending, world.locked) == (Ending.CANCELLED, [])


def watched(context: Hosts, name: str, explain: Callable[[Lock], Lock]) -> Lock | None:
    """Return the lock on a host as the dashboard's watcher reports it."""
    board = ClusterState(ClusterSettings("prod", False, False))
    board.add_host(name, name)
    place = clusters.ConfiguredHost(name, name, layout=context.get_layout(name))
    selector = QueryHostSelector(board, lambda: None)
    way = HostTransport(place.layout, lambda: name, context.runner(name), None)
    HostWatcher(place, way, board, selector, lambda host, access: None, explain).poll()
    facts = board.view().hosts[0].facts.value
    return facts.lock if facts else None


class TestHostGone:
    def test_a_dead_host_does_not_keep_the_others_from_being_repaired(
        self, world: Hosts, journal: Journal
    ) -> None:
        world.hosts["masternode3"].down = True
        finished, human = run(locking(change(world), seen(world)), journal, context=world, pace=PACE)
        assert finished.ending is Ending.DONE
        assert finished.message.startswith("Locked: masternode1 masternode2.")
        told = "".join(getattr(e, "text", "") for e in human.events)
        assert told == "masternode3 is not locked: masternode3 does not answer.\n"

    def test_a_host_on_which_nothing_can_be_run_is_left_out(self, world: Hosts, journal: Journal) -> None:
        """The host joined during the run, so it has no debug pod."""
        world.hosts["masternode3"].down = True
        joined = replace(world.shown.hosts[2], access_method=AccessMethod.API)
        world.shown = replace(world.shown, hosts=(*world.shown.hosts[:2], joined))
        finished, human = run(locking(change(world), seen(world)), journal, context=world, pace=PACE)
        assert finished.ending is Ending.DONE and "could not be released" not in finished.message
        assert not [event for event in human.events if "not locked" in getattr(event, "text", "")]

    def test_a_host_that_is_known_to_be_down_is_not_waited_for(self, world: Hosts, journal: Journal) -> None:
        problem = Problem(Fault.SILENT, "masternode3 is silent.")
        hosts = [
            replace(h, link=Reading(problem=problem)) if h.name == "masternode3" else h
            for h in world.shown.hosts
        ]
        world.shown = replace(world.shown, hosts=tuple(hosts))
        finished, _ = run(locking(change(world), seen(world)), journal, context=world, pace=PACE)
        assert finished.message == "Locked: masternode1 masternode2."

    def test_without_any_host_nothing_is_begun(self, world: Hosts, journal: Journal) -> None:
        for host in world.hosts.values():
            host.down = True
        finished, _ = run(locking(change(world)), journal, context=world, pace=PACE)
        assert finished.ending is Ending.REFUSED
        assert "No host could be locked against other runs. masternode1 does" in finished.message

    def test_a_host_that_is_away_for_a_moment_at_the_end_gives_its_lock_back_after_all(
        self, world: Hosts, journal: Journal
    ) -> None:
        host = world.hosts["masternode3"]

        def leave(context: StepContext) -> CheckResult:
            host.down = True
            threading.Timer(0.1, lambda: setattr(host, "down", False)).start()
            return CheckResult(True, "Healthy.")

        pace = replace(PACE, lock_release_timeout=5.0)
        finished, _ = run(
            locking(change(world), check_step(key="last", already_done=leave)),
            journal,
            context=world,
            pace=pace,
        )
        assert (finished.message, world.locked) == ("Healthy.", [])

    def test_gone_at_the_end_it_says_so_and_the_next_run_lifts_it(
        self, world: Hosts, journal: Journal
    ) -> None:
        def leave(context: StepContext) -> CheckResult:
            world.hosts["masternode3"].down = True
            return CheckResult(True, "Healthy.")

        steps = (change(world), check_step(key="last", already_done=leave))
        finished, _ = run(locking(*steps), journal, context=world, pace=PACE)
        assert finished.message == (
            "Healthy. The lock on masternode3 could not be released: masternode3 does not answer."
        )
        assert (finished.ending, world.locked) == (Ending.DONE, ["masternode3"])
        world.hosts["masternode3"].down = False
        finished, _ = run(locking(change(world, "x"), id_="next"), journal, context=world, pace=PACE)
        assert (finished.ending, world.locked) == (Ending.DONE, [])


def done(world: Hosts, key: str) -> Callable[[StepContext], CheckResult]:
    return lambda context: CheckResult(
        key in world.ran, f"{key} is {'' if key in world.ran else 'not '}done."
    )


def test_it_shows_signs_of_life_while_a_human_thinks(world: Hosts, journal: Journal) -> None:
    def think() -> None:
        first, second = (world.lock_of(name) for name in NAMES[:2])
        os.utime(first, (0, 0))
        second.unlink()  # deleted by hand; the running procedure takes it again
        until(lambda: first.stat().st_mtime > 0 and second.exists())
        assert human.engine is not None
        human.engine.answer(go())

    human = Human(think)
    steps = (change(world), change(world, "second", gate=CONFIRM))
    pace = replace(PACE, lock_refresh_interval=0.05)
    finished, _ = run(locking(*steps), journal, human=human, context=world, pace=pace)
    assert (finished.ending, world.locked) == (Ending.DONE, [])


def test_a_run_refused_for_untrusted_folders_names_the_way_on(world: Hosts, journal: Journal) -> None:
    for name in NAMES:
        world.lock_of(name).parent.mkdir(parents=True)
        world.lock_of(name).parent.chmod(0o777)
    finished, _ = run(locking(change(world)), journal, context=world, pace=PACE)
    assert (finished.ending, world.ran) == (Ending.REFUSED, [])
    assert finished.message.count("sudo mv -T") == 1
