"""Leftover locks of this machine's runs: can the run behind one still be active?"""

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
    """The reason why ``run`` is over, and which command of it may still run. Empty if it may be active, or if
    that is unknown because it belongs to another machine or user."""
    with suppress(JournalError):
        return _over(journal.read(run))
    return ""


def explain_lock(journal: Journal, lock: Lock) -> Lock:
    """``lock`` with what this machine's journal knows of its run."""
    with suppress(JournalError):
        run = journal.read(lock.run)
        undo = WriteKey.UNDO_RESTORE if run.kind in RESTORES and run.abandoned else None
        return replace(
            lock, over=_over(run), way_on=WriteKey.RESUME if run.resumable or run.retriable else undo
        )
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
    return f"{why}; a command of it may still run on {clean(jobs[-1].host)}" if jobs else why
