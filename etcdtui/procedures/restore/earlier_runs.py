"""Earlier restores in the journal of a cluster: unfinished ones, and those that were undone."""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from itertools import takewhile

from etcdtui.advice_text import Advice, punctuate
from etcdtui.errors import NotAllowed
from etcdtui.guidance.current_hints import format_key
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.procedures.engine.history import build_history
from etcdtui.procedures.journal.reader import RunRecord
from etcdtui.procedures.kinds import RESTORE_KINDS
from etcdtui.procedures.registry import read_decision
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.change_report import RESTORE_AND_UNDO_KINDS, has_changes_to_undo
from etcdtui.procedures.restore.decision import UNDO_KIND, RestoreTargets
from etcdtui.procedures.restore.script_output import may_have_started_etcd
from etcdtui.procedures.restore.step_facts import get_safety_copy, get_started_etcd
from etcdtui.procedures.restore.steps.raise_revision import START_FACT
from etcdtui.procedures.restore.surveying.survey import Survey
from etcdtui.procedures.restore.undo.undo_decision import UndoDecision
from etcdtui.procedures.states import Ending
from etcdtui.text import format_duration, sanitize


def describe_unfinished_restore(runs: Iterable[RunRecord]) -> str:
    """Return a sentence about an unfinished restore or undo, or "" if there is none."""
    for run in runs:
        if run.kind in RESTORE_AND_UNDO_KINDS and (run.is_alive or run.is_resumable or run.is_retriable):
            return f"“{sanitize(run.title)}” was started and has not finished."
    return ""


def refuse_if_restore_unfinished(runs: Iterable[RunRecord]) -> None:
    """Raise NotAllowed while an earlier restore is unfinished."""
    message = describe_unfinished_restore(runs)
    if message:
        raise NotAllowed(
            message,
            "Resume it, undo it, or abandon it with a reason.",
            code=Refusal.UNFINISHED_RUN,
        )


def find_highest_recorded_revision(runs: Iterable[RunRecord]) -> int:
    """Return the highest revision that any restore or undo found, set or saw its etcd at, or 0."""
    histories = [build_history(run.entries) for run in runs if run.kind in RESTORE_AND_UNDO_KINDS]
    revisions = (
        revision
        for history in histories
        for revision in (
            get_safety_copy(history).revision,
            history.get_step(step_keys.RAISE_REVISION).facts.get(START_FACT),
            get_started_etcd(history).revision,
        )
    )
    return max((revision for revision in revisions if isinstance(revision, int)), default=0)


def add_former_client_urls(survey: Survey, runs: Sequence[RunRecord]) -> Survey:
    """Add the URLs that earlier restores recorded. A host that has not joined since is in no member list."""
    decisions = (read_decision(run, RestoreTargets) for run in reversed(runs) if run.kind in RESTORE_KINDS)
    nodes = (node for decision in decisions if decision for node in (decision.recovery, *decision.others))
    return replace(
        survey, former_client_urls={node.host: node.client_url for node in nodes if node.client_url}
    )


def find_newest_restore_to_undo(runs: Iterable[RunRecord]) -> RunRecord | None:
    """Return the newest restore that moved files and has not been undone. ``runs`` must be newest first."""
    all_runs = list(runs)
    undone_stamps = {
        _read_stamp(run) for run in all_runs if run.kind == UNDO_KIND and run.ending is Ending.DONE
    }
    for run in all_runs:
        is_open = run.kind in RESTORE_KINDS and _read_stamp(run) not in undone_stamps
        if is_open and has_changes_to_undo(run) and not _is_superseded(run, all_runs):
            return run
    return None


def list_abandoned_predecessors(restore: RunRecord, runs: Iterable[RunRecord]) -> list[RunRecord]:
    """List the restores that were given up right before this one. ``runs`` must be newest first."""
    earlier = (
        run for run in runs if run.kind in RESTORE_AND_UNDO_KINDS and run.started_at < restore.started_at
    )
    unfinished = takewhile(lambda run: run.ending is not Ending.DONE, earlier)
    return [run for run in unfinished if run.kind in RESTORE_KINDS]


def list_related_runs(run: RunRecord, runs: Iterable[RunRecord]) -> list[RunRecord]:
    """Return the runs that undo this restore or, for an undo, that belong to the same restore."""
    if run.kind not in RESTORE_AND_UNDO_KINDS:
        return []
    others = (other for other in runs if other.kind in RESTORE_AND_UNDO_KINDS and other.id != run.id)
    undo_pairs = (other for other in others if UNDO_KIND in (run.kind, other.kind))
    return [other for other in undo_pairs if _read_stamp(other) == _read_stamp(run)]


def _read_stamp(run: RunRecord) -> str:
    """Return the run's stamp.

    The stamp is in the name of every file that a restore moves, so it links an undo to its restore.
    """
    decision = (
        read_decision(run, UndoDecision) if run.kind == UNDO_KIND else read_decision(run, RestoreTargets)
    )
    return decision.stamp if decision else run.id


def require_undoable_restore(restore: RunRecord, runs: Iterable[RunRecord], now: float) -> None:
    """Raise NotAllowed unless the restore can be undone now.

    It cannot if it was already undone, if its undo is unfinished, or until every later restore is undone.
    """
    all_runs = list(runs)
    for run in all_runs:
        if run.kind != UNDO_KIND or _read_stamp(run) != _read_stamp(restore):
            continue
        if run.ending is Ending.DONE:
            ago = format_duration(now - run.updated_at)
            raise NotAllowed(
                f"That restore was undone {ago} ago, so there is nothing left to undo.",
                Advice(
                    "If clients still show the undone objects, take a backup and restore it, or restore "
                    "the pre-restore backup:",
                    punctuate(format_key(WriteKey.RESTORE)),
                ),
                code=Refusal.NOTHING_TO_DO,
            )
        if run.is_alive or run.is_resumable or run.is_retriable:
            raise NotAllowed(
                f"“{sanitize(run.title)}” was started and has not finished.",
                "Resume that run, or abandon it first.",
                code=Refusal.UNFINISHED_RUN,
            )
    newest = find_newest_restore_to_undo(all_runs)
    if newest is not None and newest.started_at > restore.started_at:
        raise NotAllowed(
            f"“{sanitize(newest.title)}” ran later, {format_duration(now - newest.first_started_at)} ago, "
            f"by {sanitize(str(newest.who))}.",
            f"{format_key(WriteKey.UNDO_RESTORE)} reverts the newest one.",
            code=Refusal.UNFINISHED_RUN,
        )
    if _is_superseded(restore, all_runs):
        raise NotAllowed(
            f"“{sanitize(restore.title)}” never started etcd, and a later undo brought back its old data.",
            suggest_restoring_old_data(),
            code=Refusal.NOTHING_TO_DO,
        )


def find_later_undo(restore: RunRecord, runs: Iterable[RunRecord]) -> RunRecord | None:
    """Return the last undo of a later restore that has started a new etcd. ``runs`` must be newest first.

    That etcd has the data that ``restore`` left, so one more undo reaches the data from before it.
    """
    for run in runs:
        is_later = run.kind == UNDO_KIND and run.ending is Ending.DONE and run.started_at > restore.started_at
        if is_later and (undo := read_decision(run, UndoDecision)) and undo.second_restore:
            return run
    return None


def _is_superseded(restore: RunRecord, runs: Sequence[RunRecord]) -> bool:
    """The next restore has replaced the same data as this one, so its undo was for both."""
    return find_later_undo(restore, runs) is not None and not _may_have_started_any_etcd(restore, runs)


def _may_have_started_any_etcd(restore: RunRecord, runs: Sequence[RunRecord]) -> bool:
    histories = (build_history(run.entries) for run in (restore, *list_related_runs(restore, runs)))
    scripts = (history.get_step(step_keys.SCRIPT) for history in histories)
    return any(script.has_started and may_have_started_etcd(script) for script in scripts)


def advise_undo_first(runs: Iterable[RunRecord]) -> str:
    """Return the advice for a new restore if the last one was given up halfway, and otherwise ""."""
    all_runs = list(runs)
    last = find_newest_restore_to_undo(all_runs)
    if last is None or last.ending is Ending.DONE or find_later_undo(last, all_runs):
        return ""
    return (
        f"To return to the data from before the abandoned restore, use {format_key(WriteKey.UNDO_RESTORE)} "
        "instead."
    )


def suggest_restoring_old_data() -> str:
    return Advice(
        "To go back to earlier data, restore a backup of it:", punctuate(format_key(WriteKey.RESTORE))
    )
