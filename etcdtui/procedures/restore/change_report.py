"""Reports what a restore or its undo has changed so far, host by host, with the commands to undo it.

The report uses only the run's record, so it works even when no host responds.
"""

from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import replace

from etcdtui.advice_text import Advice
from etcdtui.errors import NotAllowed
from etcdtui.guidance.current_hints import format_key, get_hint_style
from etcdtui.guidance.hints import cite_hint
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.history import RunHistory, build_history
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.reader import RunRecord
from etcdtui.procedures.kinds import RESTORE_KINDS
from etcdtui.procedures.registry import rebuild_for_resume, rebuild_procedure
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.decision import UNDO_KIND
from etcdtui.procedures.restore.script_output import may_have_started_etcd
from etcdtui.procedures.states import Ending

RESTORE_AND_UNDO_KINDS = (*RESTORE_KINDS, UNDO_KIND)

NO_CHANGES_MESSAGE = "It has not changed anything on any host."
UNKNOWN_CHANGES_MESSAGE = (
    "Its record is incomplete, so what it changed is unknown. See the commands that it ran."
)
MANUAL_UNDO_ADVICE = (
    "To revert these changes by hand, first stop etcd on every host (move its manifest away and stop its "
    "containers), then follow each list from top to bottom. Do not overwrite anything: rename whatever is in "
    "the way. Never do this if any restore has run since."
)


def list_changes(run: RunRecord) -> tuple[StepChange, ...]:
    """Return the run's changes in order. Other kinds of runs, and incomplete records, have none."""
    return _read_changes(run) or ()


def has_changes_to_undo(run: RunRecord) -> bool:
    """Return whether any files that the run moved on a host have not been moved back."""
    return _needs_undo(list_changes(run))


def format_change_report(run: RunRecord, *, read_only: bool = False) -> list[str]:
    """Return the lines of the full report, for the journal or a screen. Other kinds of runs have none."""
    if run.kind not in RESTORE_AND_UNDO_KINDS:
        return []
    changes = _read_changes(run)
    if not changes:
        return [UNKNOWN_CHANGES_MESSAGE if changes is None else NO_CHANGES_MESSAGE]
    # Once clients may have seen a restored etcd, moving files back would make its revision go backwards.
    script = build_history(run.entries).get_step(step_keys.SCRIPT)
    is_unfinished = run.ending is not Ending.DONE
    by_hand = is_unfinished and not may_have_started_etcd(script)
    undo_hint = get_hint_style().format_write_key(WriteKey.UNDO_RESTORE, read_only)
    report = ["What it changed, and how to undo it:" if by_hand else "What it changed:"]
    for host, host_changes in _group_by_host(changes):
        report.append(f"  {host or 'through the API'}")
        for change in sorted(host_changes, key=lambda change: change.undo_order):
            report.append(f"    {change.message}")
            if change.undo and (by_hand if change.path else is_unfinished):
                report.append(f"      undo: {change.undo}")
    if by_hand and _needs_undo(changes):
        guided_undo_advice = f"etcdtui can undo all of this step by step: {undo_hint}."
        advice = guided_undo_advice if run.kind in RESTORE_KINDS else _advise_finishing_undo(run)
        report.append(f"  {advice} {MANUAL_UNDO_ADVICE}")
    elif _needs_undo(changes) and run.kind in RESTORE_KINDS:
        report.append(f"  To undo the whole restore: {undo_hint}.")
    elif run.ending is Ending.CANCELLED and run.kind == UNDO_KIND:
        report.append(f"  To plan the undo again: {undo_hint}.")
    elif is_unfinished and run.kind == UNDO_KIND:
        report.append(f"  {_advise_finishing_undo(run)}")
    return report


def add_change_report(procedure: Procedure) -> Procedure:
    """Return the procedure, set up to report its changes if it ends early."""
    return replace(procedure, describe_changes=summarise_changes)


def summarise_changes(procedure: Procedure, history: RunHistory) -> str:
    """Say what a run that ended early leaves to do. The journal and the screen list its changes."""
    changes = procedure.list_changes(history)
    if procedure.kind not in RESTORE_KINDS:  # it is the undo of a restore
        return Advice("The undo is not finished.", "" if changes else NO_CHANGES_MESSAGE)
    if history.watched and not may_have_started_etcd(history.get_step(step_keys.SCRIPT)):
        # With a host that came back, the old cluster may regain quorum, and an undo is then refused.
        return cite_hint("Abandon it, and take the next step", format_key(WriteKey.ABANDON))
    if not changes:
        return NO_CHANGES_MESSAGE
    return advise_undoing() if _needs_undo(changes) else "Nothing needs to be undone."


def _group_by_host(changes: Iterable[StepChange]) -> Iterator[tuple[str, list[StepChange]]]:
    for host in dict.fromkeys(change.host for change in changes):
        yield host, [change for change in changes if change.host == host]


def _needs_undo(changes: Iterable[StepChange]) -> bool:
    return any(change.needs_undo for change in changes)


def _read_changes(run: RunRecord) -> tuple[StepChange, ...] | None:
    """Return the run's changes, or None if its plan cannot be rebuilt from the record."""
    if run.kind not in RESTORE_AND_UNDO_KINDS:
        return ()
    try:
        return rebuild_procedure(run).list_changes(build_history(run.entries))
    except NotAllowed:
        return None


def advise_undoing() -> str:
    return cite_hint("It can be undone", format_key(WriteKey.UNDO_RESTORE))


def _advise_finishing_undo(run: RunRecord) -> str:
    with suppress(NotAllowed):
        if not run.abandon_reason and rebuild_for_resume(run):
            return cite_hint("Resume it to finish the undo", format_key(WriteKey.RESUME))
    return cite_hint("Once this run is abandoned, plan the undo again", format_key(WriteKey.UNDO_RESTORE))
