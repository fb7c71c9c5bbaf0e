"""Determine whether the run behind a leftover lock can still be active, using this machine's journal."""

import socket
from contextlib import suppress
from dataclasses import replace

from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.cluster.lock import Lock, RunState
from etcdtui.procedures.abandoning import choose_key_instead_of_resuming
from etcdtui.procedures.engine.history import build_history
from etcdtui.procedures.engine.jobs.unfinished_jobs import list_unfinished_jobs
from etcdtui.procedures.journal.reader import JournalError, RunRecord
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.kinds import RESTORE_KINDS, get_kind
from etcdtui.procedures.run_needs import read_run_needs
from etcdtui.procedures.states import Ending
from etcdtui.text import sanitize


def explain_run_end(journal: Journal, run_id: str) -> str:
    """Explain why the run is over, and say where one of its commands may still be running.

    Return "" if the run may be active, or if that is unknown because it belongs to another machine or user.
    """
    with suppress(JournalError):
        return _describe_run_end(journal.read_run(run_id))
    return ""


def explain_lock(journal: Journal, lock: Lock) -> Lock:
    """Return ``lock`` with what this machine's journal knows about its run."""
    if lock.paused:
        lock = replace(lock, paused=explain_lock(journal, lock.paused))
    with suppress(JournalError):
        run = journal.read_run(lock.run)
        recovery_key: WriteKey | None = None
        if run.is_resumable or run.is_retriable:
            recovery_key = WriteKey.RESUME
            lock = replace(lock, key_instead_of_resuming=choose_key_instead_of_resuming(run))
        elif (
            run.kind in RESTORE_KINDS
            and _awaits_undo(run, lock)
            and not run.was_taken_over
            and not _is_superseded(journal, run)
        ):
            recovery_key = WriteKey.UNDO_RESTORE
        needs = read_run_needs(run) if recovery_key else None
        return replace(lock, end_reason=_describe_run_end(run), recovery_key=recovery_key, needs=needs)
    return lock


def _awaits_undo(run: RunRecord, lock: Lock) -> bool:
    """A host that was away keeps the lock of any abandoned run. A lock without a state may await an undo."""
    return run.was_abandoned_for_undo or (
        bool(run.abandon_reason) and lock.progress.state is RunState.UNKNOWN
    )


def _is_superseded(journal: Journal, run: RunRecord) -> bool:
    """A later run leaves the old lock on a host that it cannot write to."""
    return any(
        get_kind(other.kind).attended and build_history(other.entries).has_side_effects
        for other in journal.list_runs(run.cluster)
        if other.started_at > run.started_at
    )


def _describe_run_end(run: RunRecord) -> str:
    """Return a clause that says why the run is over, or "" if it may still be active."""
    if run.abandon_reason:
        reason = "it was abandoned"
    elif run.ending is not None:
        reason = "it was stopped" if run.ending is Ending.STOPPED else f"it has ended ({run.ending.value})"
    elif run.who.host == socket.gethostname() and not run.is_alive:
        reason = "its process is gone"
    else:
        return ""
    jobs = list_unfinished_jobs(run.entries)
    if not jobs:
        return reason
    last_job = jobs[-1]
    return f"{reason}; one of its commands may still be running on {sanitize(last_job.host)}"
