"""Earlier restores in the journal of a cluster: unfinished ones, and those that were undone."""

from __future__ import annotations

from collections.abc import Iterable

from etcdtui.errors import NotAllowed
from etcdtui.model.write_keys import WriteKey
from etcdtui.procedures.journal.reader import RunRecord
from etcdtui.procedures.kinds import RESTORES
from etcdtui.procedures.registry import read_decision
from etcdtui.procedures.restore.change_report import KINDS, to_put_back
from etcdtui.procedures.restore.decision import UNDOING
from etcdtui.procedures.states import Ending
from etcdtui.refusals import Refusal
from etcdtui.text import age, clean


def unfinished(runs: Iterable[RunRecord]) -> str:
    """Return a sentence about an unfinished restore or undo, or "" if there is none."""
    for run in runs:
        if run.kind in KINDS and (run.alive or run.resumable or run.retriable):
            return f"“{clean(run.title)}” was started and has not finished."
    return ""


def refuse_second(runs: Iterable[RunRecord]) -> None:
    """Raise NotAllowed while an earlier restore is unfinished."""
    begun = unfinished(runs)
    if begun:
        raise NotAllowed(
            begun,
            "Resume it, undo it, or abandon it with a reason.",
            code=Refusal.UNFINISHED_RUN,
        )


def newest_to_undo(runs: Iterable[RunRecord]) -> RunRecord | None:
    """Return the newest restore that moved files and has not been undone."""
    known = list(runs)
    undone = {_read_stamp(run) for run in known if run.kind == UNDOING and run.ending is Ending.DONE}
    restores = (run for run in known if run.kind in RESTORES)
    return next((run for run in restores if to_put_back(run) and _read_stamp(run) not in undone), None)


def list_related(run: RunRecord, runs: Iterable[RunRecord]) -> list[RunRecord]:
    """Return the runs that undo this restore or, for an undo, that belong to the same restore."""
    if run.kind not in KINDS:
        return []
    others = (other for other in runs if other.kind in KINDS and other.id != run.id)
    undo_pairs = (other for other in others if UNDOING in (run.kind, other.kind))
    return [other for other in undo_pairs if _read_stamp(other) == _read_stamp(run)]


def _read_stamp(run: RunRecord) -> str:
    """Return the run's stamp.

    The stamp is in the name of every file that a restore moves, so it links an undo to its restore.
    """
    decided = read_decision(run)
    return decided.stamp if decided else run.id


def refuse_undone(restore: RunRecord, runs: Iterable[RunRecord], now: float) -> None:
    """Raise NotAllowed unless the restore can be undone now.

    It cannot if it was already undone, if its undo is unfinished, or if a later restore has not been undone.
    The later restore's script has put other data where this one kept its own.
    """
    known = list(runs)
    for run in known:
        if run.kind != UNDOING or _read_stamp(run) != _read_stamp(restore):
            continue
        if run.ending is Ending.DONE:
            ago = age(now - run.last)
            raise NotAllowed(
                f"That restore was undone {ago} ago, so there is nothing left to undo.",
                code=Refusal.NOTHING_TO_DO,
            )
        if run.alive or run.resumable or run.retriable:
            raise NotAllowed(
                f"“{clean(run.title)}” was started and has not finished.",
                "Resume that run instead.",
                code=Refusal.UNFINISHED_RUN,
            )
    newest = newest_to_undo(known)
    if newest is not None and newest.began > restore.began:
        raise NotAllowed(
            f"“{clean(newest.title)}” ran later, and must be undone first.",
            f"{WriteKey.UNDO_RESTORE} reverts the newest one.",
            code=Refusal.UNFINISHED_RUN,
        )
