"""Delete job records from hosts once the journal has their results."""

from collections.abc import Callable

from etcdtui.errors import EtcdTuiError, Unreachable
from etcdtui.procedures.engine.jobs.unfinished_jobs import parse_job
from etcdtui.procedures.journal.reader import RunRecord
from etcdtui.procedures.journal.writer import Journal
from etcdtui.remote.background_jobs import Job

JobRecordDeleter = Callable[[str, Job], None]
"""Deletes the record of a job from a host; raises EtcdTuiError if that is not possible now."""


def clean_up_job_records(
    journal: Journal, run_id: str, delete_record: JobRecordDeleter, now: Callable[[], float]
) -> None:
    """Delete the job records of all attempts of the run ``run_id``, and of abandoned runs on its cluster.

    A record that cannot be deleted now is left in place. For abandoned runs, it is tried again next time.
    """
    run = journal.read_run(run_id)
    unreachable_hosts: set[str] = set()
    _delete_run_job_records(run, delete_record, unreachable_hosts)
    for other_run in journal.list_current_runs(run.cluster):
        needs_cleanup = other_run.abandon_reason and not (other_run.is_cleaned_up or other_run.was_taken_over)
        if not needs_cleanup:
            continue
        all_deleted = _delete_run_job_records(other_run, delete_record, unreachable_hosts)
        if all_deleted:
            journal.mark_cleaned_up(other_run.id, now())


def _delete_run_job_records(
    run: RunRecord, delete_record: JobRecordDeleter, unreachable_hosts: set[str]
) -> bool:
    """Delete a run's job records and return True if none is left. An unreachable host is not tried again."""
    all_deleted = True
    for entry in run.entries:
        announced = parse_job(entry)
        if announced is None:
            continue
        host = announced.host
        if host in unreachable_hosts:
            all_deleted = False
            continue
        try:
            delete_record(host, announced.job)
        except EtcdTuiError as exc:
            all_deleted = False
            if isinstance(exc, Unreachable):
                unreachable_hosts.add(host)
    return all_deleted
