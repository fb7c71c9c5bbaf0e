"""Finds the open runs that read backups: restores and undos on any machine, and recoveries on this one."""

import math
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import Unknown, UnknownReason, list_unknown
from etcdtui.procedures.journal.reader import RunRecord
from etcdtui.procedures.kinds import get_kind
from etcdtui.text import sanitize

# Clocks differ, and a backup that was being taken at the start of a run may have a later time.
CLOCK_MARGIN_SECONDS = 600.0


@dataclass(frozen=True, slots=True)
class OpenRun:
    """A lock does not say which backup its run has chosen, so the run needs all that it could have chosen.

    Later ones are pruned as usual, so a forgotten run fills no disk. Every open run also needs the backups
    that restores make themselves, and an undo needs no others.
    """

    description: str
    needs_backups_until: float  # epoch seconds


def list_open_runs(view: ClusterView, runs: Iterable[RunRecord]) -> Iterator[OpenRun]:
    """A replacement is not among them. It needs only the newest backup, which is kept anyway."""
    for run in runs:
        if get_kind(run.kind).reads_backups and (run.is_alive or run.is_resumable or run.is_half_done):
            until = -math.inf if run.kind == "restore-undone" else run.started_at + CLOCK_MARGIN_SECONDS
            yield OpenRun(f"the open run “{sanitize(run.title)}”", until)
    for lock in (lock.main for lock in map(view.recall_lock, view.hosts) if lock):
        is_going_back = lock.is_undo or lock.is_abandoned
        until = -math.inf if is_going_back else view.now - lock.age + CLOCK_MARGIN_SECONDS
        if not lock.run:
            yield OpenRun("a run whose lock is unreadable", until)
        elif lock.is_restore and not (lock.is_interrupted and view.has_run_ended(lock)):
            yield OpenRun(f"the open {lock.noun} of {sanitize(lock.owner)}", until)
    if are_locks_awaited(view):
        yield OpenRun("a restore that cannot be ruled out until a host answers", math.inf)


def are_locks_unread(view: ClusterView) -> bool:
    """A run locks every host that it reaches, so one that answers is enough."""
    return all(isinstance(view.observe_lock(host), Unknown) for host in view.hosts)


def are_locks_awaited(view: ClusterView) -> bool:
    """Without SSH they are never read, and that must not stop pruning for good."""
    if not are_locks_unread(view):
        return False
    gaps = list_unknown(*map(view.observe_lock, view.hosts))
    return bool(gaps) and all(gap.reason is not UnknownReason.NOT_CONFIGURED for gap in gaps)
