"""A command that may still be running is never started again, and no other run starts alongside it."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any, cast

import pytest

from etcdtui.errors import AuthFailed, NotAllowed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.cluster.lock import LOCK_STALE_SECONDS
from etcdtui.procedures.engine.events import Progress, UserAnswer
from etcdtui.procedures.engine.procedure import StepContext
from etcdtui.procedures.interruptions import Interruption
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending, UserChoice
from etcdtui.remote import background_jobs
from etcdtui.remote.background_jobs import Job
from tests.procedures import CONFIRM, FakeJobs, Human, job_step, no, procedure, run
from tests.support.procedures.locking import PACE, Hosts, change, locking, world
from tests.views import NAMES, NOW
from tests.waiting import GIVE_UP, HANGS, until

__all__ = ["world"]

LOCKED_OUT = AuthFailed("masternode2 rejected the login.", "Load your SSH key.")
RETRY, STOP = UserAnswer(UserChoice.RETRY), UserAnswer(UserChoice.STOP)


def left_running(journal: Journal) -> FakeJobs:
    """Start a run, and close its screen while its job is running."""
    jobs, human = FakeJobs(endless=True), Human()
    human.on.append((lambda e: isinstance(e, Progress) and "command on" in e.awaiting, lambda e: e.leave()))
    finished, _ = run(procedure(job_step()), journal, human=human, jobs=jobs)
    assert finished.ending is Ending.STOPPED
    return jobs


def test_a_host_that_lets_nobody_in_is_asked_again_for_the_same_command(tmp_path: Path) -> None:
    """As after a crash, when the key is not loaded yet."""
    journal = Journal(tmp_path)
    jobs = left_running(journal)
    jobs.endless, jobs.trouble["look"] = False, [LOCKED_OUT]
    finished, human = run(procedure(job_step()), journal, RETRY, jobs=jobs)
    (asked,) = human.questions
    assert asked.choices == (UserChoice.RETRY, UserChoice.STOP), "the next step would run beside it"
    assert "may still be running on masternode2" in asked.message
    assert (finished.ending, jobs.begun) == (Ending.DONE, ["test-1-long"])


def test_stopped_there_it_can_be_resumed(tmp_path: Path) -> None:
    journal = Journal(tmp_path)
    jobs = left_running(journal)
    jobs.endless, jobs.trouble["look"] = False, [LOCKED_OUT]
    finished, _ = run(procedure(job_step()), journal, STOP, jobs=jobs)
    assert finished.ending is Ending.STOPPED and journal.read_run("test-1").is_resumable
    finished, _ = run(procedure(job_step()), journal, jobs=jobs)
    assert (finished.ending, jobs.begun) == (Ending.DONE, ["test-1-long"])


def test_one_that_does_not_end_by_force_is_ended_again(tmp_path: Path) -> None:
    jobs = FakeJobs(endless=True)
    jobs.trouble["cancel"] = [NotAllowed("It does not end, not even by force.")]
    human = Human(STOP, RETRY)  # confirm the cancel, then retry it
    human.on.append((lambda e: isinstance(e, Progress) and not human.questions, lambda e: e.cancel()))
    finished, _ = run(procedure(job_step()), Journal(tmp_path), human=human, jobs=jobs)
    assert (finished.ending, jobs.begun) == (Ending.CANCELLED, ["test-1-long"])
    assert jobs.cancelled == ["test-1-long"]


@pytest.fixture
def hanging(world: Hosts) -> Iterator[Job]:
    """A command on masternode2 that does not end."""
    job = Job("replace-of-jane-second", str(world.lock_of("masternode2").parent), ("sleep", str(HANGS)))
    background_jobs.start_job(world.runner("masternode2"), job, GIVE_UP)
    yield job
    background_jobs.cancel_job(world.runner("masternode2"), job, GIVE_UP)


def stopped_with(journal: Journal, context: Hosts, job: Job) -> None:
    """Record a stopped run that holds its locks, and whose ``job`` has no recorded end."""
    planned = locking(change(context), change(context, "second", gate=CONFIRM))
    run(planned, journal, STOP, context=context, pace=PACE)
    record, _ = journal.open_run(planned, NOW)
    told = {"job": job.id, "host": "masternode2", "directory": job.directory, "argv": list(job.argv)}
    record.write(NOW, "command", "second", **told)
    record.write(NOW, "finished", ending="stopped", sentence="")
    record.close()


def test_a_run_is_not_abandoned_while_its_command_runs(world: Hosts, tmp_path: Path, hanging: Job) -> None:
    """Its lock keeps other runs off the hosts on which cluster-restore.sh, for example, is running."""
    journal = Journal(tmp_path / "journal")
    stopped_with(journal, world, hanging)
    operations, left = Operations(cast(Any, world), tmp_path), Interruption("replace-of-jane", "", "")
    with pytest.raises(NotAllowed, match="still running on masternode2"):
        operations.abandon(left, "It hangs.")
    assert world.locked == list(NAMES) and journal.read_run("replace-of-jane").is_resumable
    background_jobs.cancel_job(world.runner("masternode2"), hanging, GIVE_UP)
    operations.abandon(left, "It was ended.")
    until(lambda: world.locked == [])


def test_the_lock_of_an_abandoned_run_stays_while_its_command_runs(
    world: Hosts, tmp_path: Path, hanging: Job
) -> None:
    """Its host did not answer when the run was abandoned."""
    journal = Journal(tmp_path / "journal")
    stopped_with(journal, world, hanging)
    journal.abandon("replace-of-jane", "masternode2 is gone.", NOW)
    other = locking(change(world, "x"), id_="other")
    finished, _ = run(other, journal, context=world, pace=PACE)
    assert finished.ending is Ending.REFUSED and world.ran == ["first"]
    assert "one of its commands may still be running on masternode2" in finished.message
    background_jobs.cancel_job(world.runner("masternode2"), hanging, GIVE_UP)
    finished, _ = run(other, journal, context=world, pace=PACE)
    assert (finished.ending, world.locked) == (Ending.DONE, [])


def test_what_a_change_needs_is_checked_under_the_lock(world: Hosts, tmp_path: Path) -> None:
    """Until the lock is taken, another run can change the cluster."""
    checked: list[tuple[list[str], int]] = []

    def precheck(context: StepContext) -> CheckResult:
        checked.append((world.locked, world.looked))
        return CheckResult(True, "It is well.")

    step = change(world, already_done=no(), prechecks=(precheck,))
    finished, _ = run(locking(step), Journal(tmp_path / "journal"), context=world, pace=PACE)
    assert finished.ending is Ending.DONE
    assert checked == [(list(NAMES), 2)], "the view must be refreshed after the lock is taken"


def test_a_stale_lock_is_not_broken_while_a_command_of_its_run_runs(world: Hosts, tmp_path: Path) -> None:
    """The user who started the run has closed the laptop, and cluster-restore.sh continues."""
    for name in NAMES:
        world.claim(name, silent=LOCK_STALE_SECONDS + 60)
    first, second, third = world.shown.hosts
    assert second.facts.value is not None
    told = replace(second.facts.value, running_jobs=("replace-of-john-restore",))
    second = replace(second, facts=replace(second.facts, value=told))
    world.shown = replace(world.shown, hosts=(first, second, third))
    finished, human = run(locking(change(world)), Journal(tmp_path / "journal"), context=world, pace=PACE)
    assert finished.ending is Ending.REFUSED and world.ran == human.questions == []
    assert "is still running on masternode2. Wait for it to finish." in finished.message
