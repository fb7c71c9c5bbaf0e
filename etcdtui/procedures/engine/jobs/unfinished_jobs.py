"""Find the jobs that have no end in their run's record, and check their current state on the hosts."""

import shlex
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import ConfigError, EtcdTuiError, NotAllowed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.procedures.engine.deferred import precheck
from etcdtui.procedures.engine.procedure import StepContext
from etcdtui.procedures.journal.reader import JournalEntry
from etcdtui.remote import background_jobs
from etcdtui.remote.background_jobs import Job
from etcdtui.remote.runner import Runner
from etcdtui.text import sanitize

QUERY_TIMEOUT = 20.0  # seconds for one request to a host
RunnerLookup = Callable[[str], Runner]


@dataclass(frozen=True, slots=True)
class UnfinishedJob:
    """One job of one attempt at a step."""

    step: str
    host: str
    job: Job


def parse_job(entry: JournalEntry) -> UnfinishedJob | None:
    """Return the job that this entry announces, or None for a damaged entry or any other kind."""
    argv = entry.facts.get("argv")
    if entry.kind != "command" or not entry.get_text("job") or not isinstance(argv, list):
        return None
    try:
        job = Job(entry.get_text("job"), entry.get_text("directory"), tuple(map(str, argv)))
    except ConfigError:
        return None
    return UnfinishedJob(entry.step, entry.get_text("host"), job)


def list_unfinished_jobs(entries: Iterable[JournalEntry]) -> tuple[UnfinishedJob, ...]:
    """List the unfinished jobs of all attempts. The end of one attempt does not end another."""
    unfinished: dict[str, UnfinishedJob] = {}
    last_job_by_step: dict[str, str] = {}
    for entry in entries:
        if unfinished_job := parse_job(entry):
            unfinished[unfinished_job.job.id] = unfinished_job
            last_job_by_step[entry.step] = unfinished_job.job.id
        elif entry.kind == "ended":
            unfinished.pop(last_job_by_step.get(entry.step, ""), None)
    return tuple(unfinished.values())


def describe_running_job(get_runner: RunnerLookup, unfinished_jobs: Sequence[UnfinishedJob]) -> str:
    """Return a message about the first of these jobs that is running, or "" if none is.

    Raises Unreachable and its subclasses, CommandFailed.
    """
    for unfinished_job in unfinished_jobs:
        runner = get_runner(unfinished_job.host)
        job_state = background_jobs.poll_job(runner, unfinished_job.job, timeout=QUERY_TIMEOUT)
        if job_state.state == "running":
            return (
                f"The command of “{unfinished_job.step}” is still running on {unfinished_job.host} as "
                f"job {unfinished_job.job.id}."
            )
    return ""


def describe_known_running_job(get_runner: RunnerLookup, unfinished_jobs: Sequence[UnfinishedJob]) -> str:
    """Work like ``describe_running_job``, but treat a job on an unreachable host as not running."""
    for unfinished_job in unfinished_jobs:
        try:
            message = describe_running_job(get_runner, (unfinished_job,))
        except EtcdTuiError:
            continue
        if message:
            return message
    return ""


def require_no_known_running_job(get_runner: RunnerLookup, unfinished_jobs: Sequence[UnfinishedJob]) -> None:
    """Raise NotAllowed with a step that also works for a run that cannot be resumed."""
    for unfinished_job in unfinished_jobs:
        if message := describe_known_running_job(get_runner, (unfinished_job,)):
            job = unfinished_job.job
            raise NotAllowed(message, advise_ending_job(job.directory, job.id), code=Refusal.BUSY)


def advise_ending_job(directory: str, job_id: str) -> str:
    pid_file = shlex.quote(sanitize(f"{directory}/{job_id}/pid"))
    command = f"sudo kill -- -$(sudo cut -d ' ' -f 1 {pid_file})"
    return Advice("Wait for it to finish, or end it there:", ShellCommand(command, is_held=True))


@precheck(Refusal.BUSY)
def check_no_job_running(context: StepContext, unfinished_jobs: Sequence[UnfinishedJob]) -> CheckResult:
    """Check that every job has finished or is gone, according to its host."""
    message = describe_running_job(context.runner, unfinished_jobs)
    if message:
        return CheckResult(False, f"{message} Wait for it to finish, or stop it on the host.")
    return CheckResult(True, "No command from the restore is still running.")
