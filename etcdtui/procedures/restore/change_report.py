"""Reports what a restore or its undo has changed so far, host by host, with the commands to undo it.

The report uses only the run's record, so it works even when no host responds.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace

from etcdtui.errors import NotAllowed
from etcdtui.model.write_keys import WriteKey
from etcdtui.procedures.engine.changes import Change
from etcdtui.procedures.engine.history import RunHistory, history_of
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.reader import RunRecord
from etcdtui.procedures.kinds import RESTORES
from etcdtui.procedures.registry import rebuild
from etcdtui.procedures.restore.decision import UNDOING
from etcdtui.procedures.states import Ending
from etcdtui.text import listed

KINDS = (*RESTORES, UNDOING)

NOTHING = "It has not changed anything on any host."
UNREADABLE = "Its record is incomplete, so what it changed is unknown. See the commands that it ran."
BY_HAND = (
    "To do it by hand, first stop etcd on every host (move its manifest away and stop its containers), then "
    "follow each list from top to bottom. Do not overwrite anything: rename whatever is in the way."
)


def changes(run: RunRecord) -> tuple[Change, ...]:
    """Return the run's changes in order. Other kinds of runs, and incomplete records, have none."""
    return _changes(run) or ()


def to_put_back(run: RunRecord) -> bool:
    """Return whether any files that the run moved on a host have not been moved back."""
    return _to_undo(changes(run))


def lines(run: RunRecord, *, read_only: bool = False) -> list[str]:
    """Return the lines of the full report, for the journal or a screen. Other kinds of runs have none."""
    if run.kind not in KINDS:
        return []
    changes = _changes(run)
    if not changes:
        return [UNREADABLE if changes is None else NOTHING]
    # While the restored cluster runs, its files must not be moved by hand.
    by_hand = run.ending is not Ending.DONE
    undo = WriteKey.UNDO_RESTORE.shown(read_only)
    out = ["What it changed, and how to undo it:" if by_hand else "What it changed:"]
    for host, there in _by_host(changes):
        out.append(f"  {host or 'through the API'}")
        for change in sorted(there, key=lambda one: one.turn):
            out.append(f"    {change.sentence}")
            if change.undo and by_hand:
                out.append(f"      undo: {change.undo}")
    if by_hand and _to_undo(changes):
        step_by_step = f"etcdtui can undo all of this step by step: {undo}."
        out.append(f"  {step_by_step if run.kind in RESTORES else advise_resuming()} {BY_HAND}")
    elif _to_undo(changes) and run.kind in RESTORES:
        out.append(f"  To undo the whole restore: {undo}.")
    return out


def reporting(made: Procedure) -> Procedure:
    """Return the procedure, set up to report its changes if it ends early."""
    return replace(made, changed=in_short)


def in_short(made: Procedure, history: RunHistory) -> str:
    """Summarise the changes of a run that ended early. The advice comes first, because the paths are long."""
    found = made.changes_in(history)
    said = [_on(host, there) for host, there in _by_host(found)] or [NOTHING]
    if made.kind not in RESTORES:
        said.insert(0, advise_resuming())
    elif found:
        said.insert(0, advise_undoing() if _to_undo(found) else "Nothing needs to be undone.")
    return " ".join(said)


def _on(host: str, found: list[Change]) -> str:
    """Describe the changes on one host. For moved files, only the new path is given."""
    sure = [one.kept for one in found if one.kept and one.sure]
    perhaps = [one.kept for one in found if one.kept and not one.sure]
    said = [f"moved to {listed(sure)}"] if sure else []
    said += [f"possibly moved to {listed(perhaps)}"] if perhaps else []
    said += [one.clause for one in found if not one.kept]
    location = f"On {host}" if host else "Through the API"
    return f"{location}: {'; '.join(said)}."


def _by_host(found: Iterable[Change]) -> Iterator[tuple[str, list[Change]]]:
    for host in dict.fromkeys(one.host for one in found):
        yield host, [one for one in found if one.host == host]


def _to_undo(found: Iterable[Change]) -> bool:
    return any(change.to_undo for change in found)


def _changes(run: RunRecord) -> tuple[Change, ...] | None:
    """Return the run's changes, or None if its plan cannot be rebuilt from the record."""
    try:
        return rebuild(run).changes_in(history_of(run.entries)) if run.kind in KINDS else ()
    except NotAllowed:
        return None


def advise_undoing() -> str:
    return f"To undo it, abandon it, then {WriteKey.UNDO_RESTORE}."


def advise_resuming() -> str:
    return f"Resume it to move the remaining files back ({WriteKey.RESUME})."
