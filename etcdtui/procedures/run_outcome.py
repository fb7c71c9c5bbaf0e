"""How a run has ended, and the next step after that. Every front end and the journal share it.

The step is chosen for the cluster as it is now, so it changes when a host comes back.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from typing import assert_never

from etcdtui.advice_text import Advice
from etcdtui.errors import NotAllowed
from etcdtui.guidance.current_hints import get_hint_style
from etcdtui.guidance.hints import cite_hint
from etcdtui.guidance.next_step import NextStep, NextStepKind, make_manual_step
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.lock import RunNeeds
from etcdtui.model.cluster.run_access import (
    add_later_step,
    describe_resuming,
    find_access_step,
    make_abandon_step,
    make_step_instead_of_resuming,
)
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.obstacles.shared_run import find_shared_run
from etcdtui.procedures.abandoning import (
    AbandonedWork,
    choose_key_instead_of_resuming,
    describe_abandoned_work,
)
from etcdtui.procedures.engine.history import build_history
from etcdtui.procedures.engine.procedure import Procedure, Step, describe_remaining_work
from etcdtui.procedures.engine.remaining_tasks import read_tasks
from etcdtui.procedures.journal.reader import RunRecord
from etcdtui.procedures.registry import rebuild_procedure
from etcdtui.procedures.run_needs import list_run_needs, was_blocked
from etcdtui.procedures.states import FINAL_REFUSALS, StepState
from etcdtui.text import join_with_and, sanitize

_BACKUP_VERIFIED_STEP = "prove"
# A check also refuses with these when it is in doubt, so only its own words may advise stopping or deleting.
_REFUSALS_WITHOUT_SAFE_STEP = frozenset(
    {Refusal.UNSPECIFIED, Refusal.CLUSTER_RUNS, Refusal.MEMBER_ALIVE, Refusal.OWN_MOUNT}
)


class RunOutcome(Enum):
    """Every state in which a run can be found."""

    RUNNING = auto()
    DONE = auto()
    PARTLY_DONE = auto()
    REFUSED = auto()
    CANCELLED = auto()  # or declined
    STOPPED = auto()
    FAILED = auto()
    INTERRUPTED = auto()
    ABANDONED = auto()
    ABANDONED_FOR_UNDO = auto()
    TAKEN_OVER = auto()


@dataclass(frozen=True, slots=True)
class RunEnd:
    """What the next step depends on, from a run's record."""

    id: str
    kind: str
    outcome: RunOutcome
    noun: str = "procedure"
    can_resume: bool = False  # as far as its record is concerned
    resume_refusal: str = ""  # why this version cannot
    key_instead_of_resuming: WriteKey | None = None  # unless that refusal has its own hint
    abandoned_work: AbandonedWork = field(default_factory=AbandonedWork)
    was_blocked: bool = False
    code: Refusal | None = None
    needs: RunNeeds = field(default_factory=RunNeeds)
    lacks_backup: bool = False  # it is a backup that has no verified copy yet
    failed_step: str = ""
    can_skip: bool = False  # that step
    skipped_titles: tuple[str, ...] = ()
    task: str = ""  # the first that a run that is done leaves for now


def read_run_end(run: RunRecord) -> RunEnd:
    """This rebuilds the run's plan, which is too slow for the UI thread."""
    history = build_history(run.entries)
    finished = next((entry for entry in reversed(run.entries) if entry.kind == "finished"), None)
    stored_code = finished.get_text("code") if finished and run.ending else ""
    step = run.last_step
    end = RunEnd(
        run.id,
        run.kind,
        _read_outcome(run),
        can_resume=run.is_resumable or run.is_retriable,
        was_blocked=was_blocked(run),
        code=next((code for code in Refusal if code == stored_code), None),
        lacks_backup=run.kind == "backup" and not history.get_step(_BACKUP_VERIFIED_STEP).is_settled,
        failed_step=step.key if step and history.get_step(step.key).state is StepState.FAILED else "",
    )
    try:
        procedure = rebuild_procedure(run)
    except NotAllowed as refusal:
        return replace(end, resume_refusal=str(refusal))
    if end.can_resume:
        end = _add_resume_refusal(end, run)
    if end.outcome is RunOutcome.ABANDONED:
        end = replace(end, abandoned_work=describe_abandoned_work(run))
    can_skip = any(step.key == end.failed_step and step.skippable for step in procedure.steps)
    end = replace(end, noun=procedure.noun, can_skip=can_skip, needs=list_run_needs(run, procedure))
    return _add_remaining_work(end, run, procedure) if end.outcome is RunOutcome.DONE else end


def _add_resume_refusal(end: RunEnd, run: RunRecord) -> RunEnd:
    key = choose_key_instead_of_resuming(run)
    if key is None:
        return end
    if not (run.is_resumable or run.is_half_done):  # it has ended and has no lock, so nothing offers it
        return replace(end, can_resume=False)
    refusal = (
        f"“{sanitize(run.title)}” cannot be resumed, because etcdtui {sanitize(run.version, 20)} planned it "
        "with other steps or questions."
    )
    return replace(end, resume_refusal=refusal, key_instead_of_resuming=key)


def _read_outcome(run: RunRecord) -> RunOutcome:
    if run.is_alive:
        return RunOutcome.RUNNING
    if run.was_taken_over:
        return RunOutcome.TAKEN_OVER
    if run.abandon_reason:
        return RunOutcome.ABANDONED_FOR_UNDO if run.was_abandoned_for_undo else RunOutcome.ABANDONED
    return RunOutcome.INTERRUPTED if run.ending is None else RunOutcome[run.ending.name]


def _add_remaining_work(end: RunEnd, run: RunRecord, procedure: Procedure) -> RunEnd:
    history, keys = build_history(run.entries), [step.key for step in run.steps or procedure.steps]
    skipped: list[Step] = [
        step for step in procedure.steps if history.get_step(step.key).facts.get("skipped")
    ]
    tasks = (task.message for task in read_tasks(history.get_step(keys[-1]).facts) if not task.is_later)
    is_complete = not (skipped or describe_remaining_work(history, keys, procedure.incomplete))
    return replace(
        end,
        outcome=RunOutcome.DONE if is_complete else RunOutcome.PARTLY_DONE,
        needs=RunNeeds(stores=tuple(store for step in skipped for store in step.stores)),
        skipped_titles=tuple(sanitize(step.title) for step in skipped),
        task=next(tasks, ""),
    )


def choose_step_after_run(
    end: RunEnd, view: ClusterView | None, resume_options: Sequence[str] = ()
) -> NextStep:
    """Return the next step. Without a ``view``, it names what has to answer instead of checking that."""
    advisor = _Advisor(end, view, tuple(resume_options))
    match end.outcome:
        case RunOutcome.RUNNING:
            return NextStep(NextStepKind.WAIT, "Follow it where it is running.")
        case RunOutcome.DONE:
            return make_manual_step(end.task) if end.task else _make_no_step("It has left nothing to do.")
        case RunOutcome.PARTLY_DONE:
            return advisor.finish_remaining_work()
        case RunOutcome.CANCELLED:
            return _make_no_step("Nothing needs to be undone. Start it again if you still need it.")
        case RunOutcome.REFUSED:
            return advisor.start_again()
        case RunOutcome.STOPPED | RunOutcome.FAILED | RunOutcome.INTERRUPTED:
            can_resume = end.can_resume and end.code not in FINAL_REFUSALS
            return advisor.continue_run() if can_resume else advisor.start_again()
        case RunOutcome.ABANDONED:
            work, lead_in = end.abandoned_work, "It cannot be continued, and its changes were kept."
            return advisor.turn_to_cluster(Advice(lead_in, work.hosts_to_keep_off, work.remaining_steps))
        case RunOutcome.ABANDONED_FOR_UNDO:
            return advisor.undo()
        case RunOutcome.TAKEN_OVER:
            return _make_no_step("Nothing needs doing here. Its new owner continues or undoes it.")
        case _:
            assert_never(end.outcome)


def _make_no_step(message: str) -> NextStep:
    return NextStep(NextStepKind.NONE, message)


class _Advisor:
    def __init__(self, end: RunEnd, view: ClusterView | None, resume_options: tuple[str, ...]) -> None:
        self._end, self._view, self._resume_options = end, view, resume_options
        self._hints, self._read_only = get_hint_style(), view is not None and view.read_only
        self._access_step = find_access_step(view, end.needs, end.noun) if view else None
        self._has_lost_quorum = (
            view is not None and assess_cluster(view).health.level is HealthLevel.NO_QUORUM
        )

    def continue_run(self) -> NextStep:
        end = self._end
        if key := end.key_instead_of_resuming:
            way_out = make_step_instead_of_resuming(self._hints, self._read_only, end.noun, key)
            return replace(way_out, message=Advice(end.resume_refusal, way_out.message))
        if end.resume_refusal:
            return replace(self._abandon(), message=end.resume_refusal)
        if end.lacks_backup and (self._access_step or end.failed_step == _BACKUP_VERIFIED_STEP):
            return self._take_new_backup()
        if self._access_step:
            later = cite_hint(describe_resuming(end.noun), self._format_resume())
            is_upload = end.can_skip and not self._access_step.node
            return add_later_step(self._access_step, later, self._skip() if is_upload else self._abandon())
        if step := self._find_step_for_failed_pod():
            return step
        if end.kind == "replace" and self._has_lost_quorum:
            return self.turn_to_cluster("The replacement cannot go on without quorum.")
        if self._view is None and (needed := [*end.needs.hosts, *(f"“{x}”" for x in end.needs.stores)]):
            names = sanitize(join_with_and(needed), 500)
            return self._resume(f"If {names} can be reached, resume the {end.noun}", self._abandon())
        if end.was_blocked:
            return self._resume(f"Once the cause is gone, resume the {end.noun}", self._abandon())
        return self._resume(f"Resume the {end.noun}")

    def start_again(self) -> NextStep:
        end = self._end
        if end.lacks_backup and self._access_step:
            return self._take_new_backup()
        if end.code is Refusal.NOTHING_TO_DO:
            return _make_no_step(end.code.step)
        later = f"Then start the {end.noun} again."
        if self._access_step:
            return add_later_step(self._access_step, later, self.turn_to_cluster(""))
        if end.code is not None and end.code not in _REFUSALS_WITHOUT_SAFE_STEP:
            message = f"The {end.noun} has to be started again. {end.code.step}"
            return NextStep(NextStepKind.START_AGAIN, message)
        return NextStep(NextStepKind.START_AGAIN, f"Correct what its result names. {later}")

    def finish_remaining_work(self) -> NextStep:
        end = self._end
        if end.needs.stores and self._hints.cluster_options is not None and not self._has_lost_quorum:
            return self._replace_upload_with_backup()
        if end.needs.stores:
            key = self._format_key(WriteKey.UPLOAD)
            if self._access_step:
                return add_later_step(self._access_step, cite_hint("Then upload the backup", key), None)
            command = self._hints.format_command(WriteKey.UPLOAD)
            message = cite_hint("Once the store accepts it, upload the backup", key)
            return NextStep(NextStepKind.UPLOAD, message, command=command)
        if end.task:
            return make_manual_step(end.task)
        if end.kind == "backup":
            return _make_no_step("The backup can be used as it is. The next one tries those steps again.")
        skipped = join_with_and([f"“{title}”" for title in end.skipped_titles])
        return self.turn_to_cluster(f"It skipped {skipped}." if skipped else "It has left some work.")

    def undo(self) -> NextStep:
        key = self._format_key(WriteKey.UNDO_RESTORE)
        if self._access_step:
            later = cite_hint("Then undo the restore", key)
            return add_later_step(self._access_step, later, self._abandon())
        message = cite_hint("Unless that has been done, undo the restore", key)
        return NextStep(NextStepKind.UNDO, message, command=self._hints.format_command(WriteKey.UNDO_RESTORE))

    def turn_to_cluster(self, lead_in: str) -> NextStep:
        """A lock in the view may be this run's own, until it is read again."""
        steps = assess_cluster(self._view).next_steps if self._view else ()
        lock_codes = (FindingCode.LOCK_HELD, FindingCode.LOCK_LEFT)
        step = next((step for step in steps if step.problem not in lock_codes), None)
        if step is not None and lead_in:
            subject = f"{step.node}:" if step.node not in step.message else ""
            return replace(step, message=Advice(lead_in, subject, step.message))
        command = self._hints.format_cli_command("status")
        advice = self._hints.choose_wording(
            "Take the first step that the dashboard shows, if any.",
            Advice("To see what the cluster needs now, run:", command),
        )
        return NextStep(NextStepKind.DIAGNOSE, Advice(lead_in, advice), command=command)

    def _replace_upload_with_backup(self) -> NextStep:
        """Only the dashboard can upload, and a store that has a newer backup needs no older one."""
        key = self._format_key(WriteKey.BACKUP)
        if self._access_step:
            return add_later_step(self._access_step, cite_hint("Then take a new backup", key), None)
        message = cite_hint("Once the store accepts uploads, take a new backup", key)
        return NextStep(NextStepKind.BACKUP, message, command=self._hints.format_command(WriteKey.BACKUP))

    def _find_step_for_failed_pod(self) -> NextStep | None:
        """The finding about the run's lock knows whether its restore pod can start again."""
        shared = find_shared_run(self._view) if self._view else None
        if shared is None or shared.lock.run != self._end.id or not shared.failed_restore_pod:
            return None
        findings = assess_cluster(shared.view).findings
        return next((finding.step for finding in findings if finding.key == shared.lock.finding_key), None)

    def _take_new_backup(self) -> NextStep:
        if self._has_lost_quorum:
            return self.turn_to_cluster("A new backup needs quorum.")
        access_step, key = self._access_step, self._format_key(WriteKey.BACKUP)
        if access_step and access_step.node:
            lead_in = f"{sanitize(access_step.node)} cannot be reached. Take a new backup on another member"
        else:
            lead_in = "Take a new backup"
        command = self._hints.format_command(WriteKey.BACKUP)
        return NextStep(NextStepKind.BACKUP, cite_hint(lead_in, key), command=command)

    def _resume(self, sentence: str, fallback: NextStep | None = None) -> NextStep:
        command = self._hints.format_cli_command("resume", self._end.id, *self._resume_options)
        message = cite_hint(sentence, self._format_resume())
        return NextStep(NextStepKind.RESUME, message, command=command, fallback=fallback)

    def _skip(self) -> NextStep:
        return self._resume(f"Resume the {self._end.noun}, and skip the steps for that store")

    def _abandon(self) -> NextStep:
        return make_abandon_step(self._hints, self._read_only, self._end.noun)

    def _format_resume(self) -> str:
        if self._read_only:
            return self._format_key(WriteKey.RESUME)
        command = self._hints.format_cli_command("resume", self._end.id, *self._resume_options)
        return self._hints.choose_wording(WriteKey.RESUME.key, command)

    def _format_key(self, key: WriteKey) -> str:
        return self._hints.format_write_key(key, self._read_only)
