"""Find the jobs that have no end in their run's record, and check their current state on the hosts."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass

from etcdtui.errors import ConfigError, EtcdTuiError
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.procedures.engine.deferred import precheck
from etcdtui.procedures.engine.procedure import StepContext
from etcdtui.procedures.journal.reader import Entry
from etcdtui.refusals import Refusal
from etcdtui.remote import jobs
from etcdtui.remote.jobs import Job
from etcdtui.remote.runner import Runner

ASK = 20.0  # seconds for one request to a host
RunnerOf = Callable[[str], Runner]


@dataclass(frozen=True, slots=True)
class UnfinishedJob:
    """One job of one attempt at a step."""

    step: str
    host: str
    job: Job


def parse_job(entry: Entry) -> UnfinishedJob | None:
    """Return the job that this entry announces, or None for a damaged entry or any other kind."""
    argv = entry.facts.get("argv")
    if entry.kind != "command" or not entry.text("job") or not isinstance(argv, list):
        return None
    try:
        job = Job(entry.text("job"), entry.text("directory"), tuple(map(str, argv)))
    except ConfigError:
        return None
    return UnfinishedJob(entry.step, entry.text("host"), job)


def unended(entries: Iterable[Entry]) -> tuple[UnfinishedJob, ...]:
    """List the unfinished jobs of all attempts. The end of one attempt does not end another."""
    unfinished: dict[str, UnfinishedJob] = {}
    last: dict[str, str] = {}
    for entry in entries:
        if one := parse_job(entry):
            unfinished[one.job.id] = one
            last[entry.step] = one.job.id
        elif entry.kind == "ended":
            unfinished.pop(last.get(entry.step, ""), None)
    return tuple(unfinished.values())


def living(runner_of: RunnerOf, told: Sequence[UnfinishedJob]) -> str:
    """Return a message about the first of these jobs that is running, or "" if none is.

    Raises Unreachable and its subclasses, CommandFailed.
    """
    for one in told:
        if jobs.look(runner_of(one.host), one.job, timeout=ASK).state == "running":
            return f"The command of “{one.step}” is still running on {one.host} as job {one.job.id}."
    return ""


def known_living(runner_of: RunnerOf, told: Sequence[UnfinishedJob]) -> str:
    """Work like ``describe_running_job``, but treat a job on an unreachable host as not running."""
    for one in told:
        try:
            said = living(runner_of, (one,))
        except EtcdTuiError:
            continue
        if said:
            return said
    return ""


@precheck(Refusal.BUSY)
def none_runs(world: StepContext, told: Sequence[UnfinishedJob]) -> CheckResult:
    """Check that every job has finished or is gone, according to its host."""
    said = living(world.runner, told)
    if said:
        return CheckResult(False, f"{said} Wait for it to finish, or stop it on the host.")
    return CheckResult(True, "No command from the restore is still running.")
