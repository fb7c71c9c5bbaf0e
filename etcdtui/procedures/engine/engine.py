"""Run a procedure step by step, writing a journal entry before each action and prompting the user.

An interrupted run continues where its record ends. Only a repeatable command may run twice.
"""

import logging
import traceback
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from functools import partial

from etcdtui.advice_text import Advice
from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.procedures.engine.answers import Mailbox
from etcdtui.procedures.engine.api_writes import run_api_writes
from etcdtui.procedures.engine.checks import Checker, RunContext
from etcdtui.procedures.engine.cluster_changes import has_changed_cluster, has_only_paused
from etcdtui.procedures.engine.effects import Effect
from etcdtui.procedures.engine.events import Event, UserAnswer
from etcdtui.procedures.engine.executor import Executor
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.engine.finished_runs import keep_finished_run
from etcdtui.procedures.engine.history import StepHistory, build_history
from etcdtui.procedures.engine.item_groups import read_item_groups
from etcdtui.procedures.engine.jobs.job_cleanup import clean_up_job_records
from etcdtui.procedures.engine.jobs.job_follower import CommandOutcome, JobBackend, describe_command_failure
from etcdtui.procedures.engine.locking.locks import RunLocks
from etcdtui.procedures.engine.procedure import (
    ALREADY_DONE_FACT,
    BACKUP_IS_NEXT_FACT,
    ApiWrites,
    ClusterAccess,
    HostCommand,
    HostJob,
    LocalWork,
    Procedure,
    Step,
    describe_remaining_work,
)
from etcdtui.procedures.engine.questions import Questions
from etcdtui.procedures.engine.remaining_tasks import read_tasks
from etcdtui.procedures.engine.run_watch import RunWatch
from etcdtui.procedures.engine.session import CancelRequested, Intervals, LeftRunning, RunSession
from etcdtui.procedures.engine.step_guard import StepGuard
from etcdtui.procedures.engine.step_outcome import (
    AlreadyDone,
    EndRun,
    GateRejected,
    Retry,
    SameAttempt,
    Skipped,
    prompt_after_diagnosis,
    prompt_after_failure,
)
from etcdtui.procedures.journal.reader import JournalError
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.kinds import make_read_only_error
from etcdtui.procedures.states import FINAL_REFUSALS, Ending, StepState, UserChoice
from etcdtui.remote.background_jobs import Job
from etcdtui.text import join_with_and, sanitize

__all__ = ["Engine", "Intervals", "JobBackend"]

JOB_CLEANUP_TIMEOUT = 5.0  # seconds to delete the record of a finished job from its host

log = logging.getLogger(__name__)

MAX_AUTOMATIC_ATTEMPTS = 4  # of a job, before the user is asked


class Engine:
    """One run of one procedure. ``run`` blocks. The other methods are for other threads and never block."""

    def __init__(
        self,
        procedure: Procedure,
        cluster: ClusterAccess,
        journal: Journal,
        emit: Callable[[Event], None],
        *,
        jobs: JobBackend | None = None,
        intervals: Intervals | None = None,
    ) -> None:
        self._procedure, self._cluster, self._journal, self._emit = procedure, cluster, journal, emit
        self._jobs = jobs if jobs is not None else _load_default_jobs()
        self._intervals = intervals or Intervals()
        self._mailbox = Mailbox(cluster.runtime)

    def answer(self, answer: UserAnswer) -> None:
        """Pass on the user's answer. An unexpected answer is dropped."""
        self._mailbox.put(answer)

    def cancel(self) -> None:
        """Request a cancellation.

        If a job is running, the user is asked first: STOP ends it, and WAIT lets it continue.
        """
        self._mailbox.request_cancel()

    def leave(self) -> None:
        """Stop following the run immediately. Commands on hosts keep running, and the run can be resumed."""
        self._mailbox.request_leave()

    def run(self) -> Finished:
        """Run the procedure to its end, starting where its record ends if it has one. Never raises."""
        procedure, now = self._procedure, self._cluster.now
        try:
            if procedure.writes and self._cluster.view().read_only:
                raise make_read_only_error(procedure.cluster)
            writer, previous = self._journal.open_run(procedure, now())
        except EtcdTuiError as exc:
            code = exc.code if isinstance(exc, NotAllowed) else Refusal.UNREADABLE_RECORD
            return self._report_finished(Finished(Ending.REFUSED, str(exc), code=code))
        try:
            session = RunSession(
                writer,
                build_history(previous.entries),
                self._mailbox,
                self._emit,
                now,
                self._cluster.runtime,
                self._intervals,
            )
            finished = _StepSequence(procedure, self._cluster, session, self._jobs, self._journal).run()
            with suppress(JournalError):
                session.write_entry(
                    "finished", ending=finished.ending.value, sentence=finished.message, code=finished.code
                )
        finally:
            writer.close()
        return self._report_finished(finished)

    def _report_finished(self, finished: Finished) -> Finished:
        log.info("%s: %s: %s", self._procedure.id, finished.status_text, finished.message)
        try:
            self._emit(finished)
        except Exception:
            log.exception("cannot report the end of the run")
        return finished


def _load_default_jobs() -> JobBackend:
    from etcdtui.remote import background_jobs

    return background_jobs


class _StepSequence:
    """Runs the steps of one run in order."""

    def __init__(
        self,
        procedure: Procedure,
        cluster: ClusterAccess,
        session: RunSession,
        jobs: JobBackend,
        journal: Journal,
    ) -> None:
        self._procedure, self._cluster, self._session, self._jobs = procedure, cluster, session, jobs
        self._journal = journal
        self._checker = Checker(session, RunContext(cluster, session.history, journal))
        self._locks = RunLocks(procedure, cluster, session, journal)
        self._guard = StepGuard(procedure, session, self._checker, self._locks)
        self._questions = Questions(procedure, session, self._checker)
        self._executor = Executor(
            procedure.id, session, jobs, self._checker.context, self._locks.guard_runner
        )
        self._watch = RunWatch(procedure, session, self._checker.context, self._locks)
        self._current_step: Step | None = None
        self._work_result = CheckResult(True, "")  # result of the last LocalWork or ApiWrites

    def run(self) -> Finished:
        try:
            self._watch.start()
            finished = self._run_and_handle_errors()
        finally:
            self._watch.close()
            # Even after a crash. Otherwise the locks would look active for as long as this process lives.
            self._locks.stop_refreshing()
            self._guard.close_watches()
        if watched := self._procedure.describe_watched(self._session.history):
            finished = replace(finished, message=Advice(finished.message, watched))
        finished = self._append_changes(finished)
        if self._procedure.conclude and not self._session.mailbox.is_leave_requested:
            with suppress(EtcdTuiError):
                finished = self._procedure.conclude(self._checker.context, finished)
        if finished.ending is Ending.DONE:
            keep_finished_run(self._procedure, self._cluster, self._session.history)
        return self._locks.release(finished, has_open_job=bool(self._busy_host))

    def _append_changes(self, finished: Finished) -> Finished:
        """If the run ended early, append a description of the changes made so far to its message."""
        describe_changes = self._procedure.describe_changes
        history = self._session.history
        if describe_changes is None or not history.has_side_effects or finished.ending is Ending.DONE:
            return finished
        try:
            changes_text = describe_changes(self._procedure, history)
        except Exception:  # the run must still end, or its caller would wait forever
            log.exception("cannot describe the changes of %s", self._procedure.id)
            changes_text = "etcdtui failed to list the changes so far. See the journal of this run for them."
        return replace(finished, message=Advice(finished.message, changes_text))

    def _run_and_handle_errors(self) -> Finished:
        """Run the remaining steps, and turn every way in which they can end into the run's result."""
        try:
            return self._make_done_result(self._run_all_steps())
        except GateRejected as end:
            return self._end_unchanged_run() or end.finished
        except EndRun as end:
            return end.finished
        except LeftRunning:
            return self._make_detached_result()
        except CancelRequested:
            return self._make_cancelled_result()
        except JournalError as exc:
            ending = self._ending_after_error if self._session.history.has_side_effects else Ending.REFUSED
            return Finished(ending, f"{exc} {self._describe_position()}".strip())
        except EtcdTuiError as exc:
            return self._record_failure(str(exc))
        except Exception as exc:
            log.exception("%s failed", self._procedure.id)
            with suppress(JournalError):
                self._session.write_entry("error", self._current_step, traceback=traceback.format_exc())
            return self._record_failure(
                f"Internal error in etcdtui: {type(exc).__name__}: {sanitize(str(exc))}. "
                "This is a bug. The details are in the journal of this run."
            )

    def _run_all_steps(self) -> str:
        """Run the remaining steps, and return the message of the last completed step that has one."""
        message = ""
        for step in self._procedure.steps:
            self._current_step = step
            step_history = self._session.history.get_step(step.key)
            if step_history.is_settled and not step.transient and not self._needs_reconfirmation(step):
                self._session.send_event(self._session.make_state_event(step))
            else:
                self._run_step(step)
            if step_history.state is StepState.DONE:
                message = step_history.message or message
        self._clean_up_jobs()
        return message

    def _needs_reconfirmation(self, step: Step) -> bool:
        if not step.reconfirm_until:
            return False
        later_step = self._session.history.get_step(step.reconfirm_until)
        return not (later_step.has_started or later_step.is_settled)

    def _make_done_result(self, message: str) -> Finished:
        """Build the result of a run that reached its end.

        Skipped steps are named first, because the last step's message does not know about them.
        """
        procedure = self._procedure
        facts = self._session.history.get_step(procedure.steps[-1].key).facts
        incomplete = describe_remaining_work(
            self._session.history, [step.key for step in procedure.steps], procedure.incomplete
        )
        skipped = [
            f"“{step.title}”"
            for step in procedure.steps
            if self._checker.context.get_fact(step.key, "skipped")
        ]
        if skipped:
            message = Advice(f"Not done: {join_with_and(skipped)}.", message)
        message = message or f"{procedure.title}: done."
        return Finished(
            Ending.DONE,
            message,
            incomplete,
            read_tasks(facts),
            item_groups=read_item_groups(facts),
            is_backup_next=bool(facts.get(BACKUP_IS_NEXT_FACT)),
        )

    def _run_step(self, step: Step) -> None:
        """Attempt a step until it is done or skipped, and record its final state."""
        step_history = self._session.history.get_step(step.key)
        self._session.start_step_clock()
        while True:
            try:
                result = self._attempt_step(step, step_history)
            except SameAttempt:
                continue
            except Retry:
                command_may_have_run = step_history.announced and (
                    step_history.job_started
                    or step_history.status is not None
                    or isinstance(step.action, HostCommand)
                )
                if command_may_have_run:  # then the next try is a new attempt, with a new job ID
                    self._session.write_entry("attempt", step, number=step_history.attempt + 1)
            except AlreadyDone as done:
                facts = {**done.result.facts, ALREADY_DONE_FACT: not step_history.has_started}
                self._session.set_step_state(step, StepState.DONE, done.result.reason, facts=facts)
                return
            except Skipped as skipped:
                if not skipped.facts.get("not_needed"):  # the user may have counted on this step
                    self._questions.forget_early_answers()
                self._session.set_step_state(step, StepState.SKIPPED, skipped.message, facts=skipped.facts)
                return
            else:
                self._session.set_step_state(step, StepState.DONE, result.reason, facts=result.facts)
                return

    def _attempt_step(self, step: Step, step_history: StepHistory) -> CheckResult:
        """Make one attempt at a step. Return its result, or raise a StepOutcome."""
        if not step_history.announced:
            self._session.raise_if_interrupted()
        if step_history.status is None:
            if not self._busy_host:  # a job that may be running is looked for first
                self._checker.skip_if_unneeded(step)
            already_done = self._check_already_done(step, step_history)
            if already_done is not None:
                return already_done
            command_result = self._execute_action(step, step_history)
        elif _is_repeated_on_resume(step, step_history):
            raise Retry
        else:  # the journal already has the command's exit code, so it does not run again
            was_terminated = step_history.cancelling and step_history.status != 0
            command_result = CommandOutcome(
                step_history.status, step_history.last_output, cancelled=was_terminated
            )
        if step_history.cancelling and command_result is not None:
            self._end_cancelled_run(step, command_result)
        if command_result is not None and command_result.status != 0:
            self._retry_passing_failure(step, step_history, command_result)
            diagnosis = self._checker.diagnose_failure(step, command_result.status, command_result.output)
            if diagnosis is not None:
                continue_message = prompt_after_diagnosis(self._session, step, diagnosis)
                return CheckResult(True, continue_message)
            prompt_after_failure(self._session, step, describe_command_failure(step, command_result))
        goal_result = self._checker.wait_for_goal(step)
        if self._checker.needs_repeat(step):
            raise Retry
        if goal_result is not None:
            return goal_result
        if command_result is not None:
            return CheckResult(True, f"The command on {step.host} succeeded.")
        is_work = isinstance(step.action, LocalWork | ApiWrites)
        return self._work_result if is_work else self._guard.precheck_result

    def _retry_passing_failure(self, step: Step, step_history: StepHistory, outcome: CommandOutcome) -> None:
        """Pause and raise Retry if the job failed with its ``retry_on`` and has attempts left."""
        text = step.action.retry_on if isinstance(step.action, HostJob) else ""
        if not text or text not in outcome.output or step_history.attempt >= MAX_AUTOMATIC_ATTEMPTS:
            return
        session = self._session
        message = f"The command on {step.host} failed with “{text}”. Trying again."
        session.set_step_state(step, StepState.RUNNING, message)
        session.wait_for_answer(step, session.intervals.max_backoff)
        session.raise_if_interrupted()
        raise Retry

    def _check_already_done(self, step: Step, step_history: StepHistory) -> CheckResult | None:
        """Return the step's result if its goal is already reached, and None if its action has to run.

        If an interrupted command may have run and cannot safely be repeated, the user is asked, which raises
        a StepOutcome.
        """
        if step_history.announced and isinstance(step.action, HostJob | LocalWork | ApiWrites):
            # A job tracks its own state, and local work detects what it has already done.
            return None
        result = self._checker.check_already_done(step)
        repeatable = isinstance(step.action, HostCommand) and step.action.repeatable
        is_outcome_unknown = step_history.announced and step.already_done is None
        if result is None and is_outcome_unknown and not repeatable:
            prompt_after_failure(
                self._session,
                step,
                f"“{step.title}” was about to run on {step.host} when etcdtui exited. Check whether it ran, "
                "then retry or skip the step.",
            )
        if result is not None and not step_history.has_started:
            return replace(result, facts={**result.facts, ALREADY_DONE_FACT: True})
        return result

    def _execute_action(self, step: Step, step_history: StepHistory) -> CommandOutcome | None:
        """Run the prechecks, get any confirmation, and run the step's action.

        A job that has already started is followed instead. Return the outcome of the command, or None if the
        step has no command.
        """
        if isinstance(step.action, HostJob) and step_history.announced:
            job_result = self._executor.resume_job(step, step_history)
            if job_result is not None:
                return job_result
            self._checker.skip_if_unneeded(step)
        repeat_checks = partial(self._enforce_checks, step, step_history)
        self._questions.check_and_confirm(step, repeat_checks)
        self._session.raise_if_interrupted()
        match step.action:
            case HostCommand(timeout=timeout):
                return self._executor.run_command(step, timeout)
            case HostJob():
                return self._executor.run_job(step, step_history, repeat_checks)
            case LocalWork() | ApiWrites() as action:
                work = action.run if isinstance(action, LocalWork) else partial(run_api_writes, action)
                may_continue = partial(self._guard.do_conditions_still_hold, step)
                self._work_result = self._executor.run_local_work(step, work, repeat_checks, may_continue)
        return None

    def _enforce_checks(self, step: Step, step_history: StepHistory) -> None:
        """Check the locks, the conditions and the prechecks. On a refusal, raise Retry or EndRun."""
        refusal = self._guard.find_refusal(step)
        tracks_itself = step_history.announced and isinstance(step.action, HostJob | LocalWork | ApiWrites)
        if not tracks_itself and (result := self._checker.recheck_already_done(step)):
            raise AlreadyDone(result)
        if refusal is None:
            return
        reason, code = refusal.reason, refusal.code
        if (
            isinstance(step.action, HostJob)
            and step_history.announced
            and self._executor.has_job_started(step, step_history)
        ):
            raise Retry  # the job did start, and that is why the precheck failed
        has_side_effects = self._session.history.has_side_effects
        if not has_side_effects or code in FINAL_REFUSALS:
            self._session.set_step_state(step, StepState.FAILED, reason)
            raise EndRun(Ending.FAILED if has_side_effects else Ending.REFUSED, reason, code)
        answer = self._session.prompt(step, StepState.FAILED, reason, (UserChoice.RETRY, UserChoice.STOP))
        if answer.choice is UserChoice.RETRY:
            raise Retry
        raise EndRun(Ending.STOPPED, Advice(f"Stopped before “{step.title}”:", reason), code)

    # -- Ending a run

    def _clean_up_jobs(self) -> None:
        """Delete the records of finished jobs from their hosts. The journal has their results."""
        if self._cluster.view().read_only:
            return
        step = self._procedure.steps[-1]

        def delete_record(host: str, job: Job) -> None:
            call = partial(self._jobs.remove_job_record, self._cluster.runner(host), job, JOB_CLEANUP_TIMEOUT)
            self._session.run_with_progress(step, call, f"Cleaning up on {host}")

        with suppress(EtcdTuiError, CancelRequested, LeftRunning):
            clean_up_job_records(self._journal, self._procedure.id, delete_record, self._cluster.now)

    def _end_cancelled_run(self, step: Step, job_result: CommandOutcome) -> None:
        """End the run after the user cancelled its job, and say what the job left behind. Raises EndRun."""
        if not job_result.cancelled:
            message = f"The command on {step.host} had succeeded before it could be stopped."
            raise EndRun(Ending.STOPPED, message)
        leftovers = self._checker.describe_state_after_cancel(step)
        message = f"Stopped: the command on {step.host} was terminated. {leftovers}".strip()
        self._session.set_step_state(step, StepState.CANCELLED, message)
        if any(change.needs_undo for change in self._procedure.list_changes(self._session.history)):
            raise EndRun(Ending.STOPPED, message)
        raise EndRun(Ending.CANCELLED, message)

    def _end_unchanged_run(self) -> Finished | None:
        """End a run that its user has stopped for good, if it has only prepared. Otherwise, return None."""
        procedure, step = self._procedure, self._current_step
        if step is None or not procedure.needs_locks or self._busy_host:
            return None
        if has_changed_cluster(procedure, self._session.history) and not self._take_back_pauses(step):
            return None
        with suppress(JournalError):
            self._session.set_step_state(step, StepState.CANCELLED, "Stopped.")
        self._clean_up_jobs()
        outcome = (
            "The restore is still unfinished" if procedure.inherits_changes else "The cluster is unchanged"
        )
        return Finished(Ending.CANCELLED, f"Stopped at “{step.title}”. {outcome}.")

    def _take_back_pauses(self, step: Step) -> bool:
        """Undo the run's changes if it has only paused updates, and return whether that is done."""
        release, history = self._procedure.release_pauses, self._session.history
        if release is None or not has_only_paused(self._procedure, history):
            return False
        pause = next(step for step in self._procedure.steps if step.effects is Effect.PAUSES_UPDATE)

        def record_release(pool: str) -> None:
            self._session.write_entry("releasing", pool=pool)

        def resume() -> bool:
            return self._locks.are_still_held(pause) and release(self._cluster, history, record_release)

        try:
            return self._session.run_with_progress(step, resume, "Resuming updates", interruptible=False)
        except EtcdTuiError, LeftRunning:
            return False

    def _make_cancelled_result(self) -> Finished:
        if not self._session.history.has_side_effects:
            return Finished(Ending.CANCELLED, "Stopped. Nothing has run.")
        return self._end_unchanged_run() or Finished(
            Ending.STOPPED, f"Stopped. Completed steps are not undone. {self._describe_position()}".strip()
        )

    def _make_detached_result(self) -> Finished:
        if self._busy_host:
            return Finished(Ending.STOPPED, f"The command on {self._busy_host} is still running.")
        return Finished(Ending.STOPPED, f"Left the run. {self._describe_position()}".strip())

    def _record_failure(self, message: str) -> Finished:
        step = self._current_step
        if step is not None:
            with suppress(JournalError):
                self._session.set_step_state(step, StepState.FAILED, message)
        return Finished(self._ending_after_error, Advice(message, self._describe_position()))

    @property
    def _ending_after_error(self) -> Ending:
        """The ending after an error: STOPPED (resumable and locked) while a command may still be running."""
        return Ending.STOPPED if self._busy_host else Ending.FAILED

    @property
    def _busy_host(self) -> str:
        """The host on which the current step's command may still be running, or ""."""
        step = self._current_step
        if step is None or not isinstance(step.action, HostJob):
            return ""
        step_history = self._session.history.get_step(step.key)
        return step.host if step_history.announced and step_history.status is None else ""

    def _describe_position(self) -> str:
        if self._current_step is None:
            return ""
        running_note = f" Its command may still be running on {self._busy_host}." if self._busy_host else ""
        return f"It stopped at “{self._current_step.title}”.{running_note}"


def _is_repeated_on_resume(step: Step, step_history: StepHistory) -> bool:
    """The advice after this failure is to resume once its cause is gone, so the old result is outdated."""
    has_failed = step_history.state is StepState.FAILED and step_history.status != 0
    return has_failed and isinstance(step.action, HostJob) and step.action.repeatable
