"""Run a procedure step by step, writing a journal entry before each action and prompting the user.

An interrupted run continues where its record ends. Only a repeatable command may run twice.
"""

from __future__ import annotations

import logging
import traceback
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from functools import partial

from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.write_keys import WriteKey
from etcdtui.procedures.engine.answers import Mailbox
from etcdtui.procedures.engine.checks import Checker, RunContext
from etcdtui.procedures.engine.events import Event, Finished, UserAnswer
from etcdtui.procedures.engine.executor import Executor
from etcdtui.procedures.engine.history import StepHistory, history_of
from etcdtui.procedures.engine.job_cleanup import tidy
from etcdtui.procedures.engine.job_follower import Ended, Jobs, failure
from etcdtui.procedures.engine.locks import Locks
from etcdtui.procedures.engine.procedure import (
    FOUND_DONE,
    LEFT,
    NEXT_STEPS,
    ClusterAccess,
    HostCommand,
    HostJob,
    LocalWork,
    Procedure,
    Step,
)
from etcdtui.procedures.engine.session import CancelAsked, Intervals, LeftRunning, RunSession, Stopwatch
from etcdtui.procedures.engine.step_outcome import (
    Declined,
    EndRun,
    Retry,
    SameAttempt,
    Skipped,
    examined,
    stuck,
)
from etcdtui.procedures.journal.reader import JournalError
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.kinds import refuse_read_only
from etcdtui.procedures.states import Choice, Ending, GateKind, StepState
from etcdtui.refusals import Refusal
from etcdtui.remote.jobs import Job
from etcdtui.text import clean, counted, listed

__all__ = ["Engine", "Intervals", "Jobs"]

TIDY = 5.0  # seconds to delete the record of a finished job from its host
# No retry can get past these refusals, so the run ends and a new plan is needed.
FINAL = {Refusal.DATABASE_FULL, Refusal.ALL_REFUSED}

log = logging.getLogger(__name__)


class Engine:
    """One run of one procedure. ``run`` blocks. The other methods are for other threads and never block."""

    def __init__(
        self,
        procedure: Procedure,
        world: ClusterAccess,
        journal: Journal,
        emit: Callable[[Event], None],
        *,
        jobs: Jobs | None = None,
        pace: Intervals | None = None,
    ) -> None:
        self._procedure, self._world, self._journal, self._emit = procedure, world, journal, emit
        self._jobs = jobs if jobs is not None else _host_jobs()
        self._pace = pace or Intervals()
        self._mail = Mailbox()

    def answer(self, answer: UserAnswer) -> None:
        """Pass on the user's answer. An unexpected answer is dropped."""
        self._mail.put(answer)

    def cancel(self) -> None:
        """Request a cancellation.

        If a job is running, the user is asked first: STOP ends it, and WAIT lets it continue.
        """
        self._mail.cancel()

    def leave(self) -> None:
        """Stop following the run immediately. Commands on hosts keep running, and the run can be resumed."""
        self._mail.leave()

    def run(self) -> Finished:
        """Run the procedure to its end, starting where its record ends if it has one. Never raises."""
        procedure, now = self._procedure, self._world.now
        try:
            if procedure.writes and self._world.view().read_only:
                raise refuse_read_only(procedure.cluster)
            record, past = self._journal.begin(procedure, now())
        except EtcdTuiError as exc:
            code = exc.code if isinstance(exc, NotAllowed) else Refusal.UNREADABLE_RECORD
            return self._show(Finished(Ending.REFUSED, str(exc), code=code))
        try:
            session = RunSession(record, history_of(past.entries), self._mail, self._emit, now, self._pace)
            finished = _StepSequence(procedure, self._world, session, self._jobs, self._journal).finish()
            with suppress(JournalError):
                session.note(
                    "finished", ending=finished.ending.value, sentence=finished.sentence, code=finished.code
                )
        finally:
            record.close()
        return self._show(finished)

    def _show(self, finished: Finished) -> Finished:
        log.info("%s: %s: %s", self._procedure.id, finished.word, finished.sentence)
        try:
            self._emit(finished)
        except Exception:
            log.exception("cannot report the end of the run")
        return finished


def _host_jobs() -> Jobs:
    from etcdtui.remote import jobs

    return jobs


class _StepSequence:
    """Runs the steps of one run in order."""

    def __init__(
        self, procedure: Procedure, world: ClusterAccess, session: RunSession, jobs: Jobs, journal: Journal
    ) -> None:
        self._procedure, self._world, self._session, self._jobs = procedure, world, session, jobs
        self._journal = journal
        self._checker = Checker(session, RunContext(world, session.history))
        self._locks = Locks(procedure, world, session, journal)
        self._executor = Executor(procedure.id, session, jobs, self._checker.context)
        self._step: Step | None = None
        self._worked = CheckResult(True, "")  # result of the last LocalWork

    def finish(self) -> Finished:
        finished = self._with_changes(self._to_its_end())
        return self._locks.release(finished)

    def _with_changes(self, finished: Finished) -> Finished:
        """If the run ended early, append a description of the changes made so far to its message."""
        told, history = self._procedure.changed, self._session.history
        if told is None or not history.touched or finished.ending is Ending.DONE:
            return finished
        return replace(finished, sentence=f"{finished.sentence} {told(self._procedure, history)}".strip())

    def _to_its_end(self) -> Finished:
        try:
            return self._conclude(self._all())
        except EndRun as end:
            return end.finished
        except LeftRunning:
            return self._left()
        except CancelAsked:
            return self._cancelled_between()
        except JournalError as exc:
            ending = self._failed if self._session.history.touched else Ending.REFUSED
            return Finished(ending, f"{exc} {self._where()}".strip())
        except EtcdTuiError as exc:
            return self._broken(str(exc))
        except Exception as exc:
            log.exception("%s failed", self._procedure.id)
            with suppress(JournalError):
                self._session.note("error", self._step, traceback=traceback.format_exc())
            return self._broken(
                f"Internal error in etcdtui: {type(exc).__name__}: {clean(str(exc))}. "
                "This is a bug. The details are in the journal of this run."
            )

    def _all(self) -> str:
        """Run the remaining steps, and return the message of the last completed step that has one."""
        sentence = ""
        for step in self._procedure.steps:
            self._step = step
            past = self._session.history.of(step.key)
            if past.settled and not step.transient:
                self._session.tell(self._session.settled(step))
            else:
                self._complete(step)
            if past.state is StepState.DONE:
                sentence = past.sentence or sentence
        self._tidy()
        return sentence

    def _conclude(self, sentence: str) -> Finished:
        """Build the result of a run that reached its end.

        Skipped steps are named first, because the last step's message does not know about them.
        """
        procedure = self._procedure
        facts = self._session.history.of(procedure.steps[-1].key).facts
        left = str(facts.get(LEFT) or procedure.left)
        next_steps = tuple(map(str, facts.get(NEXT_STEPS) or ()))
        skipped = [f"“{s.title}”" for s in procedure.steps if self._checker.context.fact(s.key, "skipped")]
        if skipped:
            sentence = f"Not done: {listed(skipped)}. {sentence}".strip()
            left = left or f"{counted(len(skipped), 'step')} skipped"
        return Finished(Ending.DONE, sentence or f"{procedure.title}: done.", left, next_steps)

    def _complete(self, step: Step) -> None:
        """Attempt a step until it is done or skipped, and record its final state."""
        past = self._session.history.of(step.key)
        self._session.begin()
        while True:
            try:
                found = self._once(step, past)
            except SameAttempt:
                continue
            except Retry:
                if past.announced and (
                    past.confirmed or past.status is not None or isinstance(step.action, HostCommand)
                ):
                    self._session.note("attempt", step, number=past.attempt + 1)
            except Skipped as skipped:
                self._session.change(step, StepState.SKIPPED, skipped.sentence, facts=skipped.facts)
                return
            else:
                self._session.change(step, StepState.DONE, found.reason, facts=found.facts)
                return

    def _once(self, step: Step, past: StepHistory) -> CheckResult:
        """Make one attempt at a step. Return its result, or raise a StepOutcome."""
        if not past.announced:
            self._session.go_on()
            self._checker.pass_over(step)
        if past.status is None:
            already = self._already(step, past)
            if already is not None:
                return already
            ended = self._execute(step, past)
        else:
            ended = Ended(past.status, past.said, past.cancelling and past.status != 0)
        if past.cancelling and ended is not None:
            self._cancelled(step, ended)
        if ended is not None and ended.status != 0:
            left = self._checker.examine(step, ended.status, ended.said)
            if left is not None:
                return CheckResult(True, examined(self._session, step, left))
            stuck(self._session, step, failure(step, ended))
        proven = self._checker.verify(step)
        if self._checker.more(step):
            raise Retry
        if proven is not None:
            return proven
        if ended is not None:
            return CheckResult(True, f"The command on {step.host} succeeded.")
        return self._worked if isinstance(step.action, LocalWork) else self._checker.found

    def _already(self, step: Step, past: StepHistory) -> CheckResult | None:
        if past.announced and isinstance(step.action, HostJob | LocalWork):
            # A job tracks its own state, and local work detects what it has already done.
            return None
        already = self._checker.already(step)
        repeatable = isinstance(step.action, HostCommand) and step.action.repeatable
        if already is None and past.announced and step.already_done is None and not repeatable:
            stuck(
                self._session,
                step,
                f"“{step.title}” was about to run on {step.host} when etcdtui exited. Check whether it ran, "
                "then retry or skip the step.",
            )
        if already is not None and not past.begun:
            return replace(already, facts={**already.facts, FOUND_DONE: True})
        return already

    def _execute(self, step: Step, past: StepHistory) -> Ended | None:
        if isinstance(step.action, HostJob) and past.announced:
            ended = self._executor.pick_up(step, past)
            if ended is not None:
                return ended
        self._refuse(step, past)
        waited = self._gate(step)
        if waited > self._session.pace.stale:
            self._refuse(step, past)
        self._session.go_on()
        match step.action:
            case HostCommand(timeout=timeout):
                return self._executor.command(step, timeout)
            case HostJob():
                return self._executor.job(step, past, partial(self._refuse, step, past))
            case LocalWork(run=work):
                self._worked = self._executor.work(step, work, partial(self._refuse, step, past))
        return None

    # -- Before a step

    def _refuse(self, step: Step, past: StepHistory) -> None:
        # Lock first, because until then another run could change what is being checked.
        """Take the locks and run the prechecks. On a refusal, raise Retry or EndRun."""
        if self._locks.hold(step):
            self._checker.outdate()
        refusal = self._checker.refusal(step)
        if refusal is None:
            return
        reason, code = refusal.reason, refusal.code
        if isinstance(step.action, HostJob) and past.announced and self._executor.began(step, past):
            raise Retry  # the job did start, and that is why the precheck failed
        touched = self._session.history.touched
        if not touched or code in FINAL:
            self._session.change(step, StepState.FAILED, reason)
            raise EndRun(Ending.FAILED if touched else Ending.REFUSED, reason, code)
        answer = self._session.ask(step, StepState.FAILED, reason, (Choice.RETRY, Choice.STOP))
        if answer.choice is Choice.RETRY:
            raise Retry
        raise EndRun(Ending.STOPPED, f"Stopped before “{step.title}”: {reason}", code)

    def _gate(self, step: Step) -> float:
        """Wait for the user's confirmation, and return how many seconds that took."""
        waited = Stopwatch()
        try:
            gate = self._checker.gate(step)
        except EtcdTuiError as exc:  # the current state could not be read
            stuck(self._session, step, str(exc))
        if gate.kind is GateKind.NONE:
            return waited.seconds
        choices = (Choice.GO, Choice.NO, Choice.STOP) if gate.optional else (Choice.GO, Choice.STOP)
        phrase = gate.kind is GateKind.PHRASE
        words = gate.prompt or f"{step.title}?"
        while True:
            answer = self._session.ask(step, StepState.WAITING, words, choices, gate)
            if answer.choice is Choice.STOP:
                raise self._stop_before(step)
            if answer.choice is Choice.NO:
                raise Declined
            if not phrase or answer.text.strip() == gate.phrase:
                return waited.seconds
            typed = f"“{clean(answer.text.strip(), 60)}”" if answer.text.strip() else "nothing"
            words = f"You typed {typed}, not “{gate.phrase}”. Nothing has run. {gate.prompt}"

    def _stop_before(self, step: Step) -> EndRun:
        if self._session.history.touched:
            return EndRun(
                Ending.STOPPED, f"Stopped before “{step.title}”. {WriteKey.RESUME} continues from there."
            )
        self._session.change(step, StepState.CANCELLED, "Stopped before it ran.")
        return EndRun(Ending.CANCELLED, f"Stopped before “{step.title}”. Nothing has run.")

    # -- Ending a run

    def _tidy(self) -> None:
        """Delete the records of finished jobs from their hosts. The journal has their results."""
        if self._world.view().read_only:
            return
        step = self._procedure.steps[-1]

        def forget(host: str, job: Job) -> None:
            call = partial(self._jobs.forget, self._world.runner(host), job, TIDY)
            self._session.during(step, call, f"Cleaning up on {host}")

        with suppress(EtcdTuiError, CancelAsked, LeftRunning):
            tidy(self._journal, self._procedure.id, forget, self._world.now)

    def _cancelled(self, step: Step, ended: Ended) -> None:
        if not ended.cancelled:
            raise EndRun(
                Ending.STOPPED,
                f"The command on {step.host} had succeeded before it could be stopped. "
                f"{WriteKey.RESUME} checks what it did.",
            )
        left = self._checker.afterwards(step)
        sentence = f"Stopped: the command on {step.host} was terminated. {left}".strip()
        self._session.change(step, StepState.CANCELLED, sentence)
        if any(change.to_undo for change in self._procedure.changes_in(self._session.history)):
            raise EndRun(Ending.STOPPED, f"{sentence} {WriteKey.RESUME} offers to run it again.")
        raise EndRun(Ending.CANCELLED, sentence)

    def _cancelled_between(self) -> Finished:
        if not self._session.history.touched:
            return Finished(Ending.CANCELLED, "Stopped. Nothing has run.")
        return Finished(Ending.STOPPED, f"Stopped. Completed steps are not undone. {self._where()}".strip())

    def _left(self) -> Finished:
        if self._at_work:
            return Finished(
                Ending.STOPPED,
                f"The command on {self._at_work} is still running. {WriteKey.RESUME} shows how it ends.",
            )
        return Finished(Ending.STOPPED, f"Left the run. {self._where()}".strip())

    def _broken(self, sentence: str) -> Finished:
        step = self._step
        if step is not None:
            with suppress(JournalError):
                self._session.change(step, StepState.FAILED, sentence)
        return Finished(self._failed, f"{sentence} {self._where()}".strip())

    @property
    def _failed(self) -> Ending:
        """The ending after an error. While a command may still be running, the run stays resumable and
        locked.
        """
        return Ending.STOPPED if self._at_work else Ending.FAILED

    @property
    def _at_work(self) -> str:
        """The host on which the current step's command may still be running, or ""."""
        step = self._step
        if step is None or not isinstance(step.action, HostJob):
            return ""
        past = self._session.history.of(step.key)
        return step.host if past.announced and past.status is None else ""

    def _where(self) -> str:
        if self._step is None:
            return ""
        runs = f" Its command may still be running on {self._at_work}." if self._at_work else ""
        return f"It stopped at “{self._step.title}”.{runs}"
