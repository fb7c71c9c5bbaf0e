"""Determine whether the run behind a leftover lock can still be active, using this machine's journal."""

from __future__ import annotations

import socket
from contextlib import suppress
from dataclasses import replace

from etcdtui.model.cluster.lock import Lock
from etcdtui.model.write_keys import WriteKey
from etcdtui.procedures.engine.unfinished_jobs import unended
from etcdtui.procedures.journal.reader import JournalError, RunRecord
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.kinds import RESTORES
from etcdtui.procedures.states import Ending
from etcdtui.text import clean


def over(journal: Journal, run: str) -> str:
    """Explain why the run is over, and say where one of its commands may still be running.

    Return "" if the run may be active, or if that is unknown because it belongs to another machine or user.
    """
    with suppress(JournalError):
        return _over(journal.read(run))
    return ""


def explain_lock(journal: Journal, lock: Lock) -> Lock:
    """Return ``lock`` with what this machine's journal knows about its run."""
    with suppress(JournalError):
        run = journal.read(lock.run)
        undo = WriteKey.UNDO_RESTORE if run.kind in RESTORES and run.abandoned else None
        end_reason = _over(run)
        next_step = WriteKey.RESUME if run.resumable or run.retriable else undo
        return replace(lock, over=end_reason, way_on=next_step)
    return lock


def _over(run: RunRecord) -> str:
    if run.abandoned:
        why = "it was abandoned"
    elif run.ending is not None:
        why = "it was stopped" if run.ending is Ending.STOPPED else f"it has ended ({run.ending.value})"
    elif run.who.host == socket.gethostname() and not run.alive:
        why = "its process is gone"
    else:
        return ""
    jobs = unended(run.entries)
    return f"{why}; one of its commands may still be running on {clean(jobs[-1].host)}" if jobs else why
