"""Run the checks before and after a step, and wait for its goal to be reached."""

from __future__ import annotations

import time
from typing import Any

from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.procedures.engine.history import RunHistory
from etcdtui.procedures.engine.procedure import (
    PASSES_BY_ITSELF,
    Check,
    ClusterAccess,
    Failure,
    Gate,
    Goal,
    HostCommand,
    HostJob,
    LocalWork,
    ManualTask,
    Step,
)
from etcdtui.procedures.engine.session import CancelAsked, RunSession, Stopwatch
from etcdtui.procedures.engine.step_outcome import NotNeeded, choices_of, turn
from etcdtui.procedures.states import Choice, Ending, StepState
from etcdtui.refusals import Refusal
from etcdtui.text import age

READING = "Reading the state of the cluster"


class RunContext:
    """The context of every check: the cluster, plus the output and facts of this run's earlier steps."""

    def __init__(self, world: ClusterAccess, history: RunHistory) -> None:
        self._world, self._history = world, history

    def __getattr__(self, name: str) -> Any:
        return getattr(self._world, name)  # everything that ``ClusterAccess`` declares

    def output_of(self, step: str) -> str:
        return self._history.of(step).said

    def sentence_of(self, step: str) -> str:
        past = self._history.of(step)
        return past.sentence if past.settled else ""

    def fact(self, step: str, name: str) -> Any:
        past = self._history.of(step)
        return past.facts.get(name) if past.settled else None


class Checker:
    """Runs checks and records their results."""

    def __init__(self, session: RunSession, context: RunContext) -> None:
        self._session, self.context = session, context
        # combined result of the last prechecks, if they all passed
        self.found = CheckResult(True, "")
        # The step for which all sources were last polled, and the time since then.
        self._looked: tuple[str, Stopwatch] | None = None

    def already(self, step: Step) -> CheckResult | None:
        """Return the result if the step's goal is known to be reached already, and None otherwise."""
        if step.already_done is None:
            return None
        self.look_again(step)
        self._looked = (step.key, Stopwatch())
        verdict = self.check(step, step.already_done, "Checking if this is already done")
        self._note(step, "done", verdict)
        return verdict if verdict.allowed else None

    def pass_over(self, step: Step) -> None:
        """Raise NotNeeded if the earlier steps of this run have left nothing to do."""
        if step.skip_if is None:
            return
        verdict = self.check(step, step.skip_if, "Checking if this is needed")
        self._note(step, "needless", verdict)
        if verdict.allowed:
            raise NotNeeded(verdict.reason)

    def more(self, step: Step) -> bool:
        """Return whether the step has to run again because more work has come up."""
        if not isinstance(step.action, LocalWork) or step.action.repeat_if is None:
            return False
        verdict = self.check(step, step.action.repeat_if, "Checking for more")
        self._note(step, "again", verdict)
        return verdict.allowed

    def gate(self, step: Step) -> Gate:
        """Return the step's gate for the current state. Errors from reading that state are passed on."""
        if step.ask is None:
            return step.gate
        ask = step.ask
        return self._session.during(step, lambda: ask(self.context), "Checking")

    def refusal(self, step: Step) -> CheckResult | None:
        """Poll all sources, run the prechecks, and return the first refusal, or None.

        As long as a refusal is of the kind that clears by itself, all prechecks are repeated.
        """
        session, waited = self._session, Stopwatch()
        refusal = self._run_prechecks(step)
        while refusal and refusal.facts.get(PASSES_BY_ITSELF) and waited.seconds < session.pace.rollout:
            session.progress(step, refusal.reason)
            session.listen(step, session.pace.poll)
            session.go_on()
            refusal = self._run_prechecks(step, refusal.reason)
        return refusal

    def _run_prechecks(self, step: Step, waiting_for: str = "") -> CheckResult | None:
        """Run the prechecks once. Return the first refusal, or None.

        ``waiting_for`` is the previous refusal, which stays on the screen and is not recorded again.
        """
        self.found = CheckResult(True, "")
        if not step.prechecks:
            return None
        if not self._just_looked(step):
            self.look_again(step, waiting_for or READING)
        agreed: list[CheckResult] = []
        for check in step.prechecks:
            verdict = self.check(step, check, waiting_for or "Checking before this step")
            if not waiting_for or (not verdict.allowed and verdict.reason != waiting_for):
                self._note(step, "precheck", verdict)
            if not verdict.allowed:
                return verdict
            agreed.append(verdict)
        if waiting_for:
            for verdict in agreed:
                self._note(step, "precheck", verdict)
        facts = {name: fact for verdict in agreed for name, fact in verdict.facts.items()}
        self.found = CheckResult(True, " ".join(verdict.reason for verdict in agreed), facts)
        return None

    def _just_looked(self, step: Step) -> bool:
        """Return whether ``check_already_done`` has just polled all sources, with no command or question
        since.

        Polling again could take seconds for each host that is down. That poll can be reused only once,
        because a retry needs current data.
        """
        looked, self._looked = self._looked, None
        if looked is None:
            return False
        step_key, stopwatch = looked
        return step_key == step.key and stopwatch.seconds <= self._session.pace.stale

    def outdate(self) -> None:
        """Make the next prechecks poll all sources again, because something may have changed."""
        self._looked = None

    def afterwards(self, step: Step) -> str:
        """Return a message about what a cancelled step left behind, or "" if the step has no such check."""
        if not isinstance(step.action, HostJob) or step.action.after_cancel is None:
            return ""
        verdict = self.check(step, step.action.after_cancel, "Checking what was left behind", cut=False)
        self._note(step, "after cancel", verdict)
        return verdict.reason

    def examine(self, step: Step, status: int, said: str) -> Failure | None:
        """Find out what the failed command left on the host. Return None if the step has no such check."""
        if not isinstance(step.action, HostJob) or step.action.examine is None:
            return None
        look = step.action.examine
        found = self._session.during(
            step, lambda: look(self.context, status, said), "Checking what was left behind"
        )
        self._session.note("verdict", step, check="after a failure", allowed=False, reason=found.sentence)
        return found

    def verify(self, step: Step) -> CheckResult | None:
        """Wait until the step's goal is reached. Return None if it has no goal.

        Raises a StepOutcome, LeftRunning or CancelRequested.
        """
        if step.verify is None:
            return None
        return _Wait(self, self._session, step, step.verify).until_true()

    def look_again(self, step: Step, awaiting: str = READING) -> None:
        session = self._session
        timeout = session.pace.again
        # Report progress immediately, because the step's question can be read and answered from now on.
        session.progress(step, awaiting)
        try:
            session.during(step, lambda: self.context.look_again(timeout), awaiting)
        except EtcdTuiError as exc:
            # Carry on: the checks take the age of their data into account.
            session.note("trouble", step, sentence=str(exc))

    def check(self, step: Step, check: Check, awaiting: str, *, cut: bool = True) -> CheckResult:
        """Run a check and return its result. An error counts as a refusal, with the error's message."""
        try:
            return self._session.during(step, lambda: check(self.context), awaiting, cut=cut)
        except EtcdTuiError as exc:
            code = exc.code if isinstance(exc, NotAllowed) else Refusal.STALE_DATA
            return CheckResult(False, str(exc), code=code)

    def _note(self, step: Step, what: str, verdict: CheckResult) -> None:
        self._session.note("verdict", step, check=what, allowed=verdict.allowed, reason=verdict.reason)


class _Wait:
    """Waits for one step's goal, and keeps polling while the user is asked whether to continue waiting."""

    def __init__(self, checker: Checker, session: RunSession, step: Step, goal: Goal) -> None:
        self._checker, self._session, self._step, self._goal = checker, session, step, goal
        self._manual = isinstance(step.action, ManualTask)
        self._choices: tuple[Choice, ...] = ()
        self._state = StepState.VERIFYING
        self._seen = ""
        self._patience_from = time.monotonic()

    def until_true(self) -> CheckResult:
        self._session.begin()
        self._announce()
        while True:
            # The last result stays on the screen during the next query.
            self._checker.look_again(self._step, self._awaiting())
            verdict = self._checker.check(self._step, self._goal.check, self._awaiting())
            if verdict.allowed or verdict.reason != self._seen:
                self._session.note(
                    "verdict", self._step, check="verify", allowed=verdict.allowed, reason=verdict.reason
                )
            self._seen = verdict.reason
            if verdict.allowed:
                return verdict
            self._lose_patience()
            self._listen()

    def _announce(self) -> None:
        step = self._step
        self._patience_from = time.monotonic()
        if self._manual:
            self._state, self._choices = StepState.WAITING, choices_of(step)
            words = f"{step.title}. etcdtui is waiting for you to do that."
            self._session.offer(step, self._state, words, self._choices)
        else:
            self._state, self._choices = StepState.VERIFYING, ()
            self._session.change(step, self._state)

    def _lose_patience(self) -> None:
        waited = time.monotonic() - self._patience_from
        if waited < self._goal.timeout:
            return
        step, session = self._step, self._session
        if self._manual:
            self._patience_from = time.monotonic()
            words = f"{step.title}. Still waiting: {self._seen}{self._ways()}"
            session.offer(step, self._state, words, self._choices)
        elif step.action is None and not self._choices:
            self._choices = choices_of(step, Choice.WAIT)
            self._state = StepState.FAILED
            waited_for = f" Waited for {age(waited)}." if self._goal.usual_seconds else ""
            session.offer(step, self._state, f"{self._seen}{waited_for}{self._ways()}", self._choices)
        elif not self._choices:
            self._choices = choices_of(step, Choice.WAIT, Choice.RETRY)
            self._state = StepState.WAITING
            session.offer(step, self._state, self._impatient(waited), self._choices)

    def _impatient(self, waited: float) -> str:
        has_command = isinstance(self._step.action, HostCommand | HostJob)
        ran = "The command ran, but after" if has_command else "After"
        late = f"{ran} {age(waited)} the result is still missing"
        return f"{late}: {self._seen}{self._ways()}"

    def _ways(self) -> str:
        """Describe the usual duration and the alternatives to waiting."""
        goal = self._goal
        usual = f" It usually takes up to {age(goal.usual_seconds)}." if goal.usual_seconds else ""
        return f"{usual} {goal.alternatives}".rstrip()

    def _listen(self) -> None:
        session, step = self._session, self._step
        end = time.monotonic() + session.pace.poll
        while (left := end - time.monotonic()) > 0:
            session.progress(step, self._awaiting())
            answer = session.listen(step, min(left, session.pace.tick))
            if session.mail.cancelling:
                raise CancelAsked
            if answer is None or not self._choices:
                continue
            if not session.acceptable(step, self._state, answer, self._choices):
                continue
            ending = Ending.FAILED if step.action is None else Ending.STOPPED
            if self._manual and not session.history.touched:
                ending = Ending.CANCELLED  # no command has run, so there is nothing to resume
            turn(answer, ending, f"Stopped at “{step.title}”: {self._seen}")
            self._announce()
            return

    def _awaiting(self) -> str:
        if self._seen:
            return self._seen
        usual = f", usually within {age(self._goal.usual_seconds)}" if self._goal.usual_seconds else ""
        activity = "Waiting for you" if self._manual else "Checking the result"
        return f"{activity}{usual}"
