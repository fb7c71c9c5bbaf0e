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
from tests.support.clusters.views import NODE_NAMES, NOW
from tests.support.procedures.fakes import (
    CONFIRM_GATE,
    FakeJobs,
    FakeUser,
    make_failing_check,
    make_job_step,
    make_procedure,
    run_procedure,
)
from tests.support.procedures.lockable_hosts import (
    LOCK_INTERVALS,
    LockableCluster,
    lockable_cluster,
    make_locking_procedure,
    make_logging_step,
)
from tests.support.waiting import HANG_SECONDS, WAIT_TIMEOUT, poll_until

__all__ = ["lockable_cluster"]

LOCKED_OUT = AuthFailed("masternode2 rejected the login.", "Load your SSH key.")
RETRY, STOP = UserAnswer(UserChoice.RETRY), UserAnswer(UserChoice.STOP)


def leave_job_running(journal: Journal) -> FakeJobs:
    """Start a run, and close its screen while its job is running."""
    jobs, user = FakeJobs(endless=True), FakeUser()
    user.reactions.append(
        (lambda e: isinstance(e, Progress) and "command on" in e.awaiting, lambda e: e.leave())
    )
    finished, _ = run_procedure(make_procedure(make_job_step()), journal, user=user, jobs=jobs)
    assert finished.ending is Ending.STOPPED
    return jobs


def test_retry_after_a_login_failure_follows_the_same_job(tmp_path: Path) -> None:
    """As after a crash, when the key is not loaded yet."""
    journal = Journal(tmp_path)
    jobs = leave_job_running(journal)
    jobs.endless, jobs.errors["look"] = False, [LOCKED_OUT]
    finished, user = run_procedure(make_procedure(make_job_step()), journal, RETRY, jobs=jobs)
    (question,) = user.questions
    assert question.choices == (UserChoice.RETRY, UserChoice.STOP), "the next step would run beside it"
    assert "may still be running on masternode2" in question.message
    assert (finished.ending, jobs.started) == (Ending.DONE, ["test-1-long"])


def test_run_stopped_after_a_login_failure_resumes_the_same_job(tmp_path: Path) -> None:
    journal = Journal(tmp_path)
    jobs = leave_job_running(journal)
    jobs.endless, jobs.errors["look"] = False, [LOCKED_OUT]
    finished, _ = run_procedure(make_procedure(make_job_step()), journal, STOP, jobs=jobs)
    assert finished.ending is Ending.STOPPED and journal.read_run("test-1").is_resumable
    finished, _ = run_procedure(make_procedure(make_job_step()), journal, jobs=jobs)
    assert (finished.ending, jobs.started) == (Ending.DONE, ["test-1-long"])


def test_retry_after_a_failed_cancel_cancels_the_job_again(tmp_path: Path) -> None:
    jobs = FakeJobs(endless=True)
    jobs.errors["cancel"] = [NotAllowed("It does not end, not even by force.")]
    user = FakeUser(STOP, RETRY)  # confirm the cancel, then retry it
    user.reactions.append((lambda e: isinstance(e, Progress) and not user.questions, lambda e: e.cancel()))
    finished, _ = run_procedure(make_procedure(make_job_step()), Journal(tmp_path), user=user, jobs=jobs)
    assert (finished.ending, jobs.started) == (Ending.CANCELLED, ["test-1-long"])
    assert jobs.cancelled == ["test-1-long"]


@pytest.fixture
def hanging_job(lockable_cluster: LockableCluster) -> Iterator[Job]:
    """A command on masternode2 that does not end."""
    job = Job(
        "replace-of-jane-second",
        str(lockable_cluster.get_lock_path("masternode2").parent),
        ("sleep", str(HANG_SECONDS)),
    )
    background_jobs.start_job(lockable_cluster.runner("masternode2"), job, WAIT_TIMEOUT)
    yield job
    background_jobs.cancel_job(lockable_cluster.runner("masternode2"), job, WAIT_TIMEOUT)


def record_stopped_run(journal: Journal, context: LockableCluster, job: Job) -> None:
    """Record a stopped run that holds its locks, and whose ``job`` has no recorded end."""
    plan = make_locking_procedure(
        make_logging_step(context), make_logging_step(context, "second", gate=CONFIRM_GATE)
    )
    run_procedure(plan, journal, STOP, context=context, intervals=LOCK_INTERVALS)
    record, _ = journal.open_run(plan, NOW)
    facts = {"job": job.id, "host": "masternode2", "directory": job.directory, "argv": list(job.argv)}
    record.write(NOW, "command", "second", **facts)
    record.write(NOW, "finished", ending="stopped", sentence="")
    record.close()


def test_run_cannot_be_abandoned_while_its_command_is_running(
    lockable_cluster: LockableCluster, tmp_path: Path, hanging_job: Job
) -> None:
    """Its lock keeps other runs off the hosts on which cluster-restore.sh, for example, is running."""
    journal = Journal(tmp_path / "journal")
    record_stopped_run(journal, lockable_cluster, hanging_job)
    operations, left = (
        Operations(cast(Any, lockable_cluster), tmp_path),
        Interruption("replace-of-jane", "", ""),
    )
    with pytest.raises(NotAllowed, match="still running on masternode2"):
        operations.abandon(left, "It hangs.")
    assert (
        lockable_cluster.locked_hosts == list(NODE_NAMES) and journal.read_run("replace-of-jane").is_resumable
    )
    background_jobs.cancel_job(lockable_cluster.runner("masternode2"), hanging_job, WAIT_TIMEOUT)
    operations.abandon(left, "It was ended.")
    poll_until(lambda: lockable_cluster.locked_hosts == [])


def test_abandoned_run_keeps_its_lock_while_its_command_is_running(
    lockable_cluster: LockableCluster, tmp_path: Path, hanging_job: Job
) -> None:
    """Its host did not answer when the run was abandoned."""
    journal = Journal(tmp_path / "journal")
    record_stopped_run(journal, lockable_cluster, hanging_job)
    journal.abandon("replace-of-jane", "masternode2 is gone.", NOW)
    other = make_locking_procedure(make_logging_step(lockable_cluster, "x"), id_="other")
    finished, _ = run_procedure(other, journal, context=lockable_cluster, intervals=LOCK_INTERVALS)
    assert finished.ending is Ending.REFUSED and lockable_cluster.executed_steps == ["first"]
    assert "one of its commands may still be running on masternode2" in finished.message
    background_jobs.cancel_job(lockable_cluster.runner("masternode2"), hanging_job, WAIT_TIMEOUT)
    finished, _ = run_procedure(other, journal, context=lockable_cluster, intervals=LOCK_INTERVALS)
    assert (finished.ending, lockable_cluster.locked_hosts) == (Ending.DONE, [])


def test_prechecks_run_after_the_lock_is_taken(lockable_cluster: LockableCluster, tmp_path: Path) -> None:
    """Until the lock is taken, another run can change the cluster."""
    checked: list[tuple[list[str], int]] = []

    def precheck(context: StepContext) -> CheckResult:
        checked.append((lockable_cluster.locked_hosts, lockable_cluster.refresh_count))
        return CheckResult(True, "It is well.")

    step = make_logging_step(lockable_cluster, already_done=make_failing_check(), prechecks=(precheck,))
    finished, _ = run_procedure(
        make_locking_procedure(step),
        Journal(tmp_path / "journal"),
        context=lockable_cluster,
        intervals=LOCK_INTERVALS,
    )
    assert finished.ending is Ending.DONE
    assert checked == [(list(NODE_NAMES), 2)], "the view must be refreshed after the lock is taken"


def test_stale_lock_cannot_be_broken_while_its_command_is_running(
    lockable_cluster: LockableCluster, tmp_path: Path
) -> None:
    """The user who started the run has closed the laptop, and cluster-restore.sh continues."""
    for name in NODE_NAMES:
        lockable_cluster.lock_as_other_user(name, idle_seconds=LOCK_STALE_SECONDS + 60)
    first, second, third = lockable_cluster.current_view.hosts
    assert second.facts.value is not None
    facts = replace(second.facts.value, running_jobs=("replace-of-john-restore",))
    second = replace(second, facts=replace(second.facts, value=facts))
    lockable_cluster.current_view = replace(lockable_cluster.current_view, hosts=(first, second, third))
    finished, user = run_procedure(
        make_locking_procedure(make_logging_step(lockable_cluster)),
        Journal(tmp_path / "journal"),
        context=lockable_cluster,
        intervals=LOCK_INTERVALS,
    )
    assert finished.ending is Ending.REFUSED and lockable_cluster.executed_steps == user.questions == []
    assert "is still running on masternode2. Wait for it to finish." in finished.message
