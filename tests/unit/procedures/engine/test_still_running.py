"""A command that may still be running is never started again."""

from pathlib import Path

from etcdtui.errors import AuthFailed, NotAllowed
from etcdtui.procedures.engine.events import Progress, UserAnswer
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.states import Ending, UserChoice
from tests.support.procedures.fakes import (
    FakeJobs,
    FakeUser,
    make_job_step,
    make_procedure,
    run_procedure,
)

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
