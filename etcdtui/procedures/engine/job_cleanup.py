"""Delete job records from hosts once the journal has their results."""

from __future__ import annotations

from collections.abc import Callable

from etcdtui.errors import EtcdTuiError, Unreachable
from etcdtui.procedures.engine.unfinished_jobs import parse_job
from etcdtui.procedures.journal.reader import RunRecord
from etcdtui.procedures.journal.writer import Journal
from etcdtui.remote.jobs import Job

Forget = Callable[[str, Job], None]
"""Deletes the record of a job from a host; raises EtcdTuiError if that is not possible now."""


def tidy(journal: Journal, done: str, forget: Forget, now: Callable[[], float]) -> None:
    """Delete the job records of all attempts of the run ``run_id``, and of abandoned runs on its cluster.

    A record that cannot be deleted now is left in place. For abandoned runs, it is tried again next time.
    """
    run = journal.read(done)
    silent: set[str] = set()
    _forget_all(run, forget, silent)
    for left in journal.runs(run.cluster):
        if left.abandoned and not left.tidied and _forget_all(left, forget, silent):
            journal.tidied(left.id, now())


def _forget_all(run: RunRecord, forget: Forget, silent: set[str]) -> bool:
    """Delete a run's job records and return True if none is left. An unreachable host is not tried again."""
    gone = True
    for announced in filter(None, map(parse_job, run.entries)):
        host, job = announced.host, announced.job
        try:
            if host in silent:
                raise Unreachable(f"{host} did not answer a moment ago.")
            forget(host, job)
        except EtcdTuiError as exc:
            gone = False
            if isinstance(exc, Unreachable):
                silent.add(host)
    return gone
