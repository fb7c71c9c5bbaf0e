"""Reads the runs for the history: this machine's from its journal, and the others from the hosts."""

import math
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace

from etcdtui.config.operator_process import OperatorProcess, get_current_process
from etcdtui.errors import EtcdTuiError
from etcdtui.model.cluster.measurements.log_review import RECENT_SECONDS
from etcdtui.model.diagnosis.causes import RepairKind
from etcdtui.model.findings.finding import Severity
from etcdtui.procedures.engine.finished_runs import FinishedRun
from etcdtui.procedures.engine.history import RunHistory, build_history
from etcdtui.procedures.engine.locking.shared_record import unpack_record
from etcdtui.procedures.engine.procedure import Procedure, describe_remaining_work
from etcdtui.procedures.journal.reader import JournalEntry, RunRecord, find_first_start
from etcdtui.procedures.kinds import RESTORE_KINDS, get_kind
from etcdtui.procedures.registry import DAMAGED_RECORD_ERRORS, build_from_parameters, rebuild_procedure
from etcdtui.procedures.repair.member_decision import RepairDecision
from etcdtui.procedures.replace.decision import Replacement, ReplacementCase
from etcdtui.procedures.reports.history.entry import HistoryEntry, Outcome, RunSummary, sort_entries
from etcdtui.procedures.reports.run_steps import describe_incompleteness
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.decision import RestoreDecision, RestoreTargets
from etcdtui.procedures.restore.outage import CAUSE_FACT, describe_measured_outage
from etcdtui.procedures.restore.steps.checks.larger_loss import describe_accepted_loss
from etcdtui.procedures.restore.steps.checks.stale_watches import describe_current_loss
from etcdtui.procedures.restore.undo.undo_decision import UndoDecision
from etcdtui.procedures.states import Ending
from etcdtui.text import join_with_and

MAX_ATTENDED_AGE_SECONDS = 7 * 86400.0  # a restore or a replacement matters for longer than other events
_FAILURE_CASES = (ReplacementCase.MACHINE_GONE, ReplacementCase.NOT_READY, ReplacementCase.CRASHING)
_RESULT_BY_REPAIR = {
    RepairKind.START_KUBELET: "kubelet started",
    RepairKind.RESTART_FROZEN: "etcd restarted",
    RepairKind.RESTART_HUNG: "etcd restarted",
    RepairKind.RESTORE_MANIFEST: "manifest moved back",
    RepairKind.RENEW_INVALID_CERTIFICATE: "certificates renewed",
    RepairKind.RENEW_EXPIRING_CERTIFICATE: "certificates renewed",
    RepairKind.SYNC_CLOCK: "clock synchronized",
    RepairKind.FREE_DISK: "disk space freed",
    RepairKind.CLEAR_NOSPACE: "NOSPACE alarm cleared",
}


def list_run_entries(
    own: Iterable[RunRecord], finished: Iterable[FinishedRun], since: float
) -> tuple[HistoryEntry, ...]:
    """Return the runs that were recent at the time ``since``, and later ones. Their keys are their IDs."""
    entries = {
        run.id: _convert_own_run(run)
        for run in own
        if (_is_recent(run.kind, run.updated_at, since) or run.is_alive)
        and not (run.kind == "backup" and run.ending is Ending.DONE)  # the backup itself is listed
    }
    for run in finished:
        has_valid_times = 0 <= run.started_at <= run.finished_at < 2 * since
        if run.id not in entries and has_valid_times and _is_recent(run.kind, run.finished_at, since):
            entries[run.id] = _convert_finished_run(run)
    return tuple(entries.values())


def _is_recent(kind: str, at: float, now: float) -> bool:
    return now - at <= (MAX_ATTENDED_AGE_SECONDS if get_kind(kind).attended else RECENT_SECONDS)


def _convert_own_run(run: RunRecord) -> HistoryEntry:
    # Abandoning a run or tidying up after it may come days later.
    end = max((x.at for x in run.entries if x.kind == "finished" or x.step), default=run.started_at)
    entry = HistoryEntry(run.first_started_at, end, run.title, key=run.id)
    if remaining_work := describe_incompleteness(run):
        entry = _mark_partly_done(entry, run.title, remaining_work)
    elif run.ending is Ending.DONE:
        entry = replace(entry, text=f"{run.title}: done", severity=Severity.GOOD, outcome=Outcome.ENDED)
    elif run.is_alive:
        entry = replace(entry, end=math.inf, outcome=Outcome.ONGOING)
    else:
        ending = str(run.ending or "interrupted")
        if run.abandon_reason:
            ending = "taken over" if run.was_taken_over else "abandoned"
        is_fault = run.ending in (None, Ending.FAILED) and not run.was_taken_over
        entry = replace(entry, text=f"{run.title}: {ending}", severity=Severity.WARNING if is_fault else None)
    summary = _summarize_kind(run.kind, run.who, any(line.kind == "work" for line in run.entries))
    if get_kind(run.kind).needs_locks:  # the other kinds have nothing to add to their title
        with suppress(EtcdTuiError, *DAMAGED_RECORD_ERRORS):  # it is listed without its notes
            procedure = rebuild_procedure(run)
            entry = _add_notes(entry, procedure, run.entries)
            summary = _summarize_record(procedure, build_history(run.entries), run.who)
    return _add_summary(entry, replace(summary, remaining_work=remaining_work))


def _convert_finished_run(run: FinishedRun) -> HistoryEntry:
    entry = HistoryEntry(
        run.started_at, run.finished_at, f"{run.title}: done", Severity.GOOD, Outcome.ENDED, key=run.id
    )
    summary = _summarize_kind(run.kind, run.who, has_worked=True)
    if record := unpack_record(run.record):
        entry = replace(entry, start=find_first_start(record.entries, run.started_at))
        with suppress(EtcdTuiError, *DAMAGED_RECORD_ERRORS):
            procedure = build_from_parameters(run.kind, run.id, "cluster", record.parameters)
            keys = [step.key for step in procedure.steps]
            history = build_history(record.entries)
            if remaining_work := describe_remaining_work(history, keys, procedure.incomplete):
                entry = _mark_partly_done(entry, run.title, remaining_work)
            entry = _add_notes(entry, procedure, record.entries)
            summary = replace(_summarize_record(procedure, history, run.who), remaining_work=remaining_work)
    return _add_summary(entry, summary)


def _mark_partly_done(entry: HistoryEntry, title: str, remaining_work: str) -> HistoryEntry:
    note = HistoryEntry(entry.end, entry.end, f"Remaining: {remaining_work}", None)
    text = f"{title}: partly done"
    return replace(entry, text=text, severity=Severity.ADVICE, outcome=Outcome.ENDED, details=(note,))


def _add_notes(entry: HistoryEntry, procedure: Procedure, journal: Sequence[JournalEntry]) -> HistoryEntry:
    """Add what the run itself has recorded."""
    if entry.severity is Severity.GOOD and (result := _describe_result(procedure)):
        entry = replace(entry, text=result)
    history = build_history(journal)
    notes = list(entry.details)
    if watched := procedure.describe_watched(history):
        at = next(line.at for line in journal if line.kind == "watched")
        notes.append(HistoryEntry(at, at, watched.rstrip("."), Severity.WARNING))
    notes.extend(_iter_outage_details(procedure, history))
    return replace(entry, details=sort_entries(notes))


def _iter_outage_details(procedure: Procedure, history: RunHistory) -> Iterator[HistoryEntry]:
    """The rollout after a restore deletes the logs, so only its record tells of the cause and the outage."""
    if (restore := _find_restore(procedure)) is None:
        return
    check = history.get_step(step_keys.CHECK_HOSTS)
    if cause := check.facts.get(CAUSE_FACT):
        yield HistoryEntry(check.reached_at, check.reached_at, f"Before the restore: {cause}", None)
    if outage := describe_measured_outage(restore, history.get_step):
        waited_at = history.get_step(step_keys.API_STARTED).reached_at
        yield HistoryEntry(waited_at, waited_at, outage.rstrip("."), None)


def _describe_result(procedure: Procedure) -> str:
    """Name the cure, or return "" if the run's title does."""
    decision = procedure.decision
    if isinstance(decision, Replacement) and all(member.needs_successor for member in decision.members):
        return f"{join_with_and(procedure.replaced_nodes)} replaced"
    if isinstance(decision, RepairDecision) and (repair := decision.cause.info.repair):
        return f"{decision.name} repaired: {_RESULT_BY_REPAIR[repair.kind]}"
    return ""


def _find_restore(procedure: Procedure) -> RestoreTargets | None:
    decision = procedure.decision
    restore = decision.second_restore if isinstance(decision, UndoDecision) else decision
    return restore if isinstance(restore, RestoreTargets) else None


def _summarize_kind(kind: str, who: OperatorProcess, has_worked: bool) -> RunSummary:
    """Return what is known of a run whose plan is not rebuilt."""
    summary = RunSummary("", str(who))
    if kind in (*RESTORE_KINDS, "restore-undone"):
        return replace(summary, loss="Unknown, because the record of a restore cannot be read.")
    if kind == "recover" and has_worked:
        cause = "Objects had to be recovered from a backup. Who deleted them is not recorded"
        return replace(summary, cause=cause, loss="What changed in the recovered objects after their backup.")
    return summary


def _summarize_record(procedure: Procedure, history: RunHistory, who: OperatorProcess) -> RunSummary:
    decision, summary = procedure.decision, RunSummary("", str(who))
    if isinstance(decision, RepairDecision):
        return replace(summary, cause=decision.what)
    if isinstance(decision, Replacement):
        failed = (member for member in decision.members if member.case in _FAILURE_CASES)
        faults = (member.fault or f"{member.target.label}: {member.case}" for member in failed)
        return replace(summary, cause="; ".join(faults))
    if (restore := _find_restore(procedure)) is None:
        return summary
    cause = history.get_fact(step_keys.CHECK_HOSTS, CAUSE_FACT)
    return replace(
        summary,
        cause=f"Before the restore, {cause}" if cause else "",
        outage=describe_measured_outage(restore, history.get_step),
        loss=_describe_loss(restore, history) if history.get_step(step_keys.SCRIPT).has_started else "",
    )


def _describe_loss(restore: RestoreTargets, history: RunHistory) -> str:
    if restore.source.is_survivor or not isinstance(restore, RestoreDecision):
        loss = describe_accepted_loss(restore, history)
        return (
            f"The restore kept the data of {restore.recovery.host}, and gave up {loss}. "
            "The WAL has the last writes that a member had not yet saved in its database."
        )
    if restore.old_data:
        return f"The undo of the restore returned to the old data, and gave up {restore.lost}."
    return f"The restore of a backup gave up {describe_current_loss(restore, history)}."


def _add_summary(entry: HistoryEntry, summary: RunSummary) -> HistoryEntry:
    state = ": running" if entry.outcome is Outcome.ONGOING else ""
    entry = replace(entry, run=replace(summary, text=f"{entry.text}{state}"))
    is_own = summary.owner == str(get_current_process())
    return entry if is_own else replace(entry, text=f"{entry.text}, by {summary.owner}")
