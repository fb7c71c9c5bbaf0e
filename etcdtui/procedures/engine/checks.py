"""Run the checks before and after a step, and wait for its goal to be reached."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from etcdtui.advice_text import Advice
from etcdtui.errors import EtcdTuiError
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.model.sources.poll_scope import PollScope
from etcdtui.procedures.engine.conditions import CheckState, evaluate_check, get_check_state
from etcdtui.procedures.engine.history import RunHistory, StepHistory
from etcdtui.procedures.engine.invariant_watch import InvariantWatch
from etcdtui.procedures.engine.part_usage import RecordingContext
from etcdtui.procedures.engine.procedure import (
    OBSTACLES_FACT,
    TASK_WITHDRAWN_FACT,
    ApiWrites,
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
from etcdtui.procedures.engine.session import CancelRequested, Intervals, LeftRunning, RunSession, Stopwatch
from etcdtui.procedures.engine.step_outcome import (
    AlreadyDone,
    NotNeeded,
    NotRepeated,
    build_choices,
    raise_for_answer,
)
from etcdtui.procedures.journal.reader import RunRecord
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.states import Ending, GateKind, StepState, UserChoice
from etcdtui.remote.runner import Runner
from etcdtui.text import format_duration

READING_CLUSTER_MESSAGE = "Reading the state of the cluster"


class RunContext:
    """The context of every check: the cluster, plus the output and facts of this run's earlier steps."""

    def __init__(self, cluster: ClusterAccess, history: RunHistory, journal: Journal | None = None) -> None:
        self._cluster, self._history, self._journal = cluster, history, journal

    def __getattr__(self, name: str) -> Any:
        return getattr(self._cluster, name)  # everything that ``ClusterAccess`` declares

    def with_runners(self, get_runner: Callable[[str], Runner]) -> RunContext:
        context = RunContext(self._cluster, self._history, self._journal)
        vars(context)["runner"] = get_runner
        return context

    def get_step_output(self, step: str) -> str:
        return self.get_step_history(step).last_output

    def get_step_message(self, step: str) -> str:
        step_history = self.get_step_history(step)
        return step_history.message if step_history.is_settled else ""

    def get_fact(self, step: str, name: str) -> Any:
        return self._history.get_fact(step, name)

    def get_step_history(self, step: str) -> StepHistory:
        return self._history.steps.get(step) or StepHistory()

    def get_accepted(self, name: str) -> Any:
        return self._history.accepted.get(name)

    def get_watched(self) -> Mapping[str, Mapping[str, Any]]:
        return self._history.watched

    def list_runs(self) -> Sequence[RunRecord]:
        return self._journal.list_current_runs(self._cluster.view().storage_name) if self._journal else ()


class Checker:
    """Runs checks and records their results."""

    def __init__(self, session: RunSession, context: RunContext) -> None:
        self._session, self.context = session, context
        self.invariants = InvariantWatch()
        # The step for which all sources were last polled, and the time since then.
        self._last_refresh: tuple[str, Stopwatch] | None = None
        # The step that was last found not to be done, and the time since then; None if that was unknown.
        self._last_not_done: tuple[str, Stopwatch | None] = ("", None)

    def check_already_done(self, step: Step) -> CheckResult | None:
        """Return the result if the step's goal is known to be reached already, and None otherwise."""
        if step.already_done is None:
            return None
        self.refresh_view(step, step.polls)
        self._last_refresh = (step.key, Stopwatch(self._session.runtime))
        return self._run_already_done(step, step.already_done)

    def recheck_already_done(self, step: Step) -> CheckResult | None:
        """Repeat ``check_already_done`` if its answer was unknown, or may be outdated after a wait."""
        checked_step, since_answer = self._last_not_done
        if step.already_done is None or checked_step != step.key:
            return None
        if since_answer and since_answer.seconds <= self._session.intervals.max_precheck_age:
            return None
        return self._run_already_done(step, step.already_done)

    def _run_already_done(self, step: Step, check: Check) -> CheckResult | None:
        result = self.run_check(step, check, "Checking if this is already done")
        self.record_result(step, "done", result)
        is_known = get_check_state(result) is not CheckState.UNKNOWN
        self._last_not_done = (step.key, Stopwatch(self._session.runtime) if is_known else None)
        return result if result.allowed else None

    def skip_if_unneeded(self, step: Step) -> None:
        """Raise a StepOutcome if the step's action must not run, or not again. No job of it may be running.

        After an interruption, the step's own action may be why ``skip_if`` passes. If that action is seen to
        have worked, the step goes on to its usual result without repeating it.
        """
        if step.skip_if is None:
            return
        result = self.run_check(step, step.skip_if, "Checking if this is needed")
        self.record_result(step, "needless", result)
        if not result.allowed:
            return
        if not self.context.get_step_history(step.key).has_started or isinstance(step.action, HostJob):
            raise NotNeeded(result.reason)
        check_effect = step.action.read_back if isinstance(step.action, ApiWrites) else step.already_done
        if check_effect is None:
            reached = self.wait_for_goal(step)
            raise NotRepeated(result.reason) if reached is None else AlreadyDone(reached)
        effect = self.run_check(step, check_effect, "Checking if this is already done")
        self.record_result(step, "done", effect)
        if effect.allowed:
            raise AlreadyDone(self.wait_for_goal(step) or effect)
        is_unknown = get_check_state(effect) is CheckState.UNKNOWN
        raise NotRepeated(result.reason) if is_unknown else NotNeeded(result.reason)

    def needs_repeat(self, step: Step) -> bool:
        """Return whether the step has to run again because more work has come up."""
        if not isinstance(step.action, LocalWork) or step.action.repeat_if is None:
            return False
        result = self.run_check(step, step.action.repeat_if, "Checking for more")
        self.record_result(step, "again", result)
        return result.allowed

    def resolve_gate(self, step: Step) -> Gate:
        """Return the step's gate for the current state. Errors from reading that state are passed on."""
        may_ask = step.make_gate or step.gate.kind is not GateKind.NONE
        # An interrupted run may have sent the writes already.
        if (
            may_ask
            and isinstance(step.action, ApiWrites)
            and step.already_done
            and self.run_check(step, step.already_done, "Checking").allowed
        ):
            return Gate()
        if step.make_gate is None:
            return step.gate
        make_gate = step.make_gate
        return self._session.run_with_progress(step, lambda: make_gate(self.context), "Checking")

    def ensure_fresh_view(self, step: Step, awaiting: str) -> None:
        if not self._consume_recent_refresh(step):
            self.refresh_view(step, step.polls, awaiting)

    def _consume_recent_refresh(self, step: Step) -> bool:
        """Return whether the prechecks can reuse the poll that ``check_already_done`` has just made.

        Polling again could take seconds for each host that is down. That poll can be reused only once,
        because a retry needs current data.
        """
        last_refresh, self._last_refresh = self._last_refresh, None
        if last_refresh is None:
            return False
        step_key, stopwatch = last_refresh
        return step_key == step.key and stopwatch.seconds <= self._session.intervals.max_precheck_age

    def invalidate_refresh(self) -> None:
        """Make the next prechecks poll all sources again, because something may have changed."""
        self._last_refresh = None

    def describe_state_after_cancel(self, step: Step) -> str:
        """Return a message about what a cancelled step left behind, or "" if the step has no such check."""
        if not isinstance(step.action, HostJob) or step.action.after_cancel is None:
            return ""
        result = self.run_check(
            step, step.action.after_cancel, "Checking what was left behind", interruptible=False
        )
        self.record_result(step, "after cancel", result)
        return result.reason

    def diagnose_failure(self, step: Step, status: int, output: str) -> Failure | None:
        """Find out what the failed command left on the host. Return None if the step has no such check."""
        if not isinstance(step.action, HostJob) or step.action.diagnose is None:
            return None
        diagnose = step.action.diagnose
        failure = self._session.run_with_progress(
            step, lambda: diagnose(self.context, status, output), "Checking what was left behind"
        )
        self._session.write_entry(
            "verdict", step, check="after a failure", allowed=False, reason=failure.message
        )
        return failure

    def wait_for_goal(self, step: Step) -> CheckResult | None:
        """Wait until the step's goal is reached. Return None if it has no goal.

        Raises a StepOutcome, LeftRunning or CancelRequested.
        """
        if step.goal is None:
            return None
        return _GoalWaiter(self, self._session, step, step.goal).wait()

    def refresh_view(
        self, step: Step, scope: PollScope | frozenset[ApiPart], awaiting: str = READING_CLUSTER_MESSAGE
    ) -> None:
        """Poll the sources while showing ``awaiting``. An error is recorded in the journal, not raised."""
        session = self._session
        timeout = session.intervals.refresh_timeout
        # Report progress immediately, because the step's question can be read and answered from now on.
        session.report_progress(step, awaiting)
        if scope is PollScope.NOTHING:
            self.invariants.observe(self.context.view())
            return
        try:
            view = session.run_with_progress(
                step, lambda: self.context.refresh_view(timeout, scope), awaiting
            )
        except EtcdTuiError as exc:
            # Carry on: the checks take the age of their data into account.
            session.write_entry("trouble", step, sentence=str(exc))
        else:
            self.invariants.observe(view)

    def run_check(
        self, step: Step, check: Check, awaiting: str, *, interruptible: bool = True
    ) -> CheckResult:
        """Run a check and return its result. An error counts as a refusal, with the error's message."""
        if self._session.mailbox.is_leave_requested:
            raise LeftRunning
        return self._session.run_with_progress(
            step, lambda: evaluate_check(check, self.context), awaiting, interruptible=interruptible
        )

    def record_result(self, step: Step, check_name: str, result: CheckResult) -> None:
        self._session.write_entry(
            "verdict", step, check=check_name, allowed=result.allowed, reason=result.reason
        )


def choose_goal_pause(intervals: Intervals, waited_seconds: float, *, uses_host_api: bool = False) -> float:
    """Return the seconds until the next check of a goal, which grow while the step waits."""
    longest = intervals.max_host_api_poll_interval if uses_host_api else intervals.max_goal_poll_interval
    return max(intervals.goal_poll_interval, min(waited_seconds / 4, longest))


class _GoalWaiter:
    """Waits for one step's goal, and keeps polling while the user is asked whether to continue waiting."""

    def __init__(self, checker: Checker, session: RunSession, step: Step, goal: Goal) -> None:
        self._checker, self._session, self._step, self._goal = checker, session, step, goal
        self._is_manual = isinstance(step.action, ManualTask)
        self._choices: tuple[UserChoice, ...] = ()
        self._state = StepState.VERIFYING
        self._last_reason = ""
        self._known_obstacles: set[str] = set()
        self._used_parts = frozenset(ApiPart)  # by the last check
        self._wait_started = self._session.runtime.monotonic()

    def wait(self) -> CheckResult:
        """Poll until the goal is reached, and record each result that differs from the previous one."""
        self._session.start_step_clock()
        self._start_waiting()
        while True:
            result = self._poll_and_check()
            if not result.allowed:
                result = self._checker.invariants.refusal or result
            if result.allowed or result.reason != self._last_reason:
                self._session.write_entry(
                    "verdict", self._step, check="verify", allowed=result.allowed, reason=result.reason
                )
            self._last_reason = result.reason
            if result.allowed:
                return result
            self._prompt_if_stuck(result)
            self._wait_for_next_poll()

    def _poll_and_check(self) -> CheckResult:
        """Through a host, poll only the parts of the API that the check used last time.

        If it now uses another one, its result is discarded, and it is repeated after a poll of all parts.
        """
        checker, step, goal = self._checker, self._step, self._goal
        progress = self._describe_progress()  # the last result stays on the screen during the next query
        if goal.polls is not PollScope.EVERYTHING or not checker.context.view().api_route.host:
            checker.refresh_view(step, goal.polls, progress)
            return checker.run_check(step, goal.check, progress)

        def check_after_polling(parts: frozenset[ApiPart]) -> CheckResult:
            checker.refresh_view(step, goal.polls if parts == frozenset(ApiPart) else parts, progress)
            context = RecordingContext(checker.context)
            result = checker.run_check(step, lambda _: goal.check(context), progress)
            self._used_parts = frozenset(context.used_parts)
            return result if self._used_parts <= parts else check_after_polling(frozenset(ApiPart))

        return check_after_polling(self._used_parts)

    def _start_waiting(self) -> None:
        """Restart the timeout, and show that the step is waiting for the user or for its goal."""
        step = self._step
        self._wait_started = self._session.runtime.monotonic()
        if self._is_manual:
            self._state, self._choices = StepState.WAITING, build_choices(step)
            message = f"{step.title}. The run continues by itself once you have done that."
            self._session.show_prompt(step, self._state, message, self._choices)
        else:
            self._state, self._choices = StepState.VERIFYING, ()
            self._session.set_step_state(step, self._state)

    def _prompt_if_stuck(self, result: CheckResult) -> None:
        """After the timeout or a new obstacle, ask the user what to do. Polling continues in the meantime."""
        new_obstacles = set(result.facts.get(OBSTACLES_FACT, ())) - self._known_obstacles
        self._known_obstacles |= new_obstacles
        waited = self._session.runtime.monotonic() - self._wait_started
        if waited < self._goal.timeout and not new_obstacles:
            return
        step, session = self._step, self._session
        if new_obstacles and result is self._checker.invariants.refusal and not self._is_manual:
            self._state, self._choices = StepState.FAILED, build_choices(step, UserChoice.WAIT)
            session.show_prompt(step, self._state, result.reason, self._choices)
            return
        if result.facts.get(TASK_WITHDRAWN_FACT):
            return
        if self._is_manual:
            self._wait_started = self._session.runtime.monotonic()
            message = Advice(f"{step.title}. Still waiting:", self._last_reason, self._describe_options())
            session.show_prompt(step, self._state, message, self._choices)
            return
        if self._choices:
            return  # the question is already on the screen
        if step.action is None:  # the step only checks, so there is nothing to retry
            self._choices = build_choices(step, UserChoice.WAIT)
            self._state = StepState.FAILED
            waited_for = f" Waited for {format_duration(waited)}." if self._goal.usual_seconds else ""
            message = Advice(self._last_reason, waited_for.strip(), self._describe_options())
            session.show_prompt(step, self._state, message, self._choices)
        else:
            self._choices = build_choices(step, UserChoice.WAIT, UserChoice.RETRY)
            self._state = StepState.WAITING
            session.show_prompt(step, self._state, self._describe_timeout(waited), self._choices)

    def _describe_timeout(self, waited: float) -> str:
        has_command = isinstance(self._step.action, HostCommand | HostJob)
        prefix = "The command ran, but after" if has_command else "After"
        message = f"{prefix} {format_duration(waited)} the result is still missing"
        return Advice(f"{message}:", self._last_reason, self._describe_options())

    def _describe_options(self) -> str:
        """Describe the usual duration and the alternatives to waiting."""
        goal = self._goal
        usual = (
            f" It usually takes up to {format_duration(goal.usual_seconds)}." if goal.usual_seconds else ""
        )
        return Advice(usual.strip(), goal.alternatives)

    def _wait_for_next_poll(self) -> None:
        """Pause until the next poll, and act on any answer to the open question.

        Raises a StepOutcome if the user retries, skips or stops, and LeftRunning or CancelRequested.
        """
        session, step = self._session, self._step
        now = session.runtime.monotonic()
        uses_host_api = bool(self._checker.context.view().api_route.host)
        waited = 0.0 if self._goal.polls is PollScope.NOTHING else now - self._wait_started  # it is cheap
        deadline = now + choose_goal_pause(session.intervals, waited, uses_host_api=uses_host_api)
        while (remaining := deadline - session.runtime.monotonic()) > 0:
            session.report_progress(step, self._describe_progress())
            answer = session.wait_for_answer(step, min(remaining, session.intervals.progress_interval))
            if session.mailbox.is_cancel_requested:
                raise CancelRequested
            if answer is None or not self._choices:
                continue
            if not session.accept_answer(step, self._state, answer, self._choices):
                continue
            ending = Ending.FAILED if step.action is None else Ending.STOPPED
            if self._is_manual and not session.history.has_side_effects:
                ending = Ending.CANCELLED  # no command has run, so there is nothing to resume
            raise_for_answer(answer, ending, Advice(f"Stopped at “{step.title}”:", self._last_reason))
            self._start_waiting()  # the user chose to keep waiting
            return

    def _describe_progress(self) -> str:
        if self._last_reason:
            return self._last_reason
        activity = "Waiting for you" if self._is_manual else "Checking the result"
        if self._goal.usual_seconds:
            return f"{activity}, usually within {format_duration(self._goal.usual_seconds)}"
        return activity
