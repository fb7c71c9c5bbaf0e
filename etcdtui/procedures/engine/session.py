"""The journal, events and user answers of one run. The journal is written before the screen is notified."""

import logging
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from types import MappingProxyType
from typing import Any

from etcdtui.advice_text import Advice
from etcdtui.awaited import WaitTracker
from etcdtui.local_files import TransferProgress
from etcdtui.model.cluster.lock import LOCK_REFRESH_INTERVAL
from etcdtui.procedures.engine.answers import Mailbox
from etcdtui.procedures.engine.events import Event, Output, Progress, StepChanged, UserAnswer
from etcdtui.procedures.engine.history import RunHistory, StepHistory
from etcdtui.procedures.engine.procedure import ALREADY_DONE_FACT, WARNING_FACT, Gate, Step
from etcdtui.procedures.journal.writer import RecordWriter
from etcdtui.procedures.states import StepState, UserChoice
from etcdtui.runtime import Runtime

MAX_OUTPUT_CHARS = 1024 * 1024  # of one command; the rest is not passed on
PROMPT_WAIT_SECONDS = 3600.0  # one round of waiting; a prompt itself never times out

log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class Intervals:
    """Polling intervals and time limits, in seconds."""

    progress_interval: float = 0.3  # between progress events
    job_poll_interval: float = 0.4  # between two polls of a running job
    goal_poll_interval: float = 1.0  # between two checks of a step's goal
    max_goal_poll_interval: float = 3.0  # the same in a long wait, because each check probes every host
    max_host_api_poll_interval: float = 10.0  # the same while each check also reads the API via a host
    max_backoff: float = 5.0  # longest pause between retries over a dropped connection
    lost_host_timeout: float = 600.0  # for a job's host to answer again, before the user is asked
    request_timeout: float = 15.0  # for one request to a host
    refresh_timeout: float = 10.0  # for polling every source again
    max_precheck_age: float = 3.0  # older checks are repeated before a change
    max_check_seconds: float = 120.0  # conditions that took longer to check count as unknown
    outage_timeout: float = 90.0  # for missing data or a brief fault to pass, before the user is asked
    restart_outage_timeout: float = 300.0  # the same in a rollout, where a restart may cost the quorum
    rollout_timeout: float = 600.0  # for a temporary refusal to clear, before the user is asked
    job_watch_interval: float = 5.0  # between two status reports of a job
    cancel_timeout: float = 20.0  # for a cancelled command to exit
    lock_refresh_interval: float = LOCK_REFRESH_INTERVAL
    lock_release_timeout: float = 10.0  # for retries on an unreachable host at the end


class Stopwatch:
    """Measures the seconds since its creation.

    It also reads the wall clock, because the monotonic clock stops while this machine sleeps.
    """

    def __init__(self, runtime: Runtime) -> None:
        self._runtime = runtime
        self._monotonic_start, self._wall_clock_start = runtime.monotonic(), runtime.now()

    @property
    def seconds(self) -> float:
        runtime = self._runtime
        return max(runtime.monotonic() - self._monotonic_start, runtime.now() - self._wall_clock_start)


class LeftRunning(Exception):
    """The user is leaving the run. Commands on hosts keep running."""


class CancelRequested(Exception):
    """A cancel was requested, and nothing is running that needs a confirmation before it is stopped."""


def make_state_event(key: str, step_history: StepHistory) -> StepChanged:
    facts = step_history.facts
    return StepChanged(
        key,
        step_history.state or StepState.PENDING,
        step_history.message,
        not_needed=bool(facts.get("not_needed") or facts.get("not_repeated")),
        declined=facts.get("declined") is True,
        warning=str(facts.get(WARNING_FACT, "")),
        already_done=facts.get(ALREADY_DONE_FACT) is True,
    )


class RunSession:
    """Connects one run to its record, its screen and the user's answers."""

    def __init__(
        self,
        writer: RecordWriter,
        history: RunHistory,
        mailbox: Mailbox,
        emit: Callable[[Event], None],
        now: Callable[[], float],
        runtime: Runtime,
        intervals: Intervals,
    ) -> None:
        self.writer = writer
        self.history = history
        self.mailbox = mailbox
        self.runtime = runtime
        self.intervals = intervals
        self.answer_count = 0
        self.on_prompt: Callable[[], None] = lambda: None
        self._emit, self._now = emit, now
        self._write_lock = runtime.make_lock()
        self._output_chars = 0
        self._step_started = self.runtime.monotonic()

    # -- Recording and reporting

    def write_entry(self, kind: str, step: Step | None = None, **facts: Any) -> None:
        """Append an entry to the record. It is on disk when this returns. Raises JournalError."""
        step_key = step.key if step else ""
        with self._write_lock:  # a watch writes from its own threads
            entry = self.writer.write(self._now(), kind, step_key, **facts)
            self.history.apply_entry(entry)

    def set_step_state(
        self,
        step: Step,
        state: StepState,
        message: str = "",
        choices: tuple[UserChoice, ...] = (),
        facts: Mapping[str, Any] = MappingProxyType({}),
        gate: Gate | None = None,
    ) -> None:
        """Record and show a step's new state. ``facts`` are for later steps; ``message`` is for people."""
        fields: dict[str, Any] = {"state": state.value, "sentence": message}
        fields["choices"] = [choice.value for choice in choices]
        if gate is not None and gate.facts:
            fields["asked"] = dict(gate.facts)
        self.write_entry("state", step, **fields, facts=dict(facts))
        log.info("%s: %s %s", step.title, state.value, message, extra={"about": step.key})
        self.send_event(replace(self.make_state_event(step), message=message, choices=choices, gate=gate))

    def make_state_event(self, step: Step) -> StepChanged:
        """Return an event with the last recorded state of a step."""
        return make_state_event(step.key, self.history.get_step(step.key))

    def send_event(self, event: Event) -> None:
        """Send an event to the screen. An error there must not end the procedure, so it is only logged."""
        try:
            self._emit(event)
        except Exception:
            log.exception("cannot show an event")

    def start_step_clock(self, elapsed: float = 0.0) -> None:
        """Start the clock of a step, as if ``elapsed`` seconds had already passed."""
        self._step_started = self.runtime.monotonic() - elapsed
        self._output_chars = 0

    @property
    def elapsed(self) -> float:
        return self.runtime.monotonic() - self._step_started

    def report_progress(self, step: Step, awaiting: str, measured: int | None = None) -> None:
        self.send_event(Progress(step.key, self.elapsed, measured, awaiting))

    def report_transfer(self, step: Step, transfer: TransferProgress | None) -> None:
        """Report the progress of a transfer."""
        if transfer is None:
            self.report_progress(step, "")
            return
        awaiting = f"{transfer.name}: {transfer.note}" if transfer.note else transfer.name
        self.send_event(
            Progress(
                step.key,
                self.elapsed,
                measured_bytes=transfer.done,
                awaiting=awaiting,
                total=transfer.total,
                rate=transfer.rate,
                seconds_left=transfer.seconds_left,
                note=transfer.note,
            )
        )

    def report_output(self, step: Step, text: str, *, stderr: bool) -> None:
        if not text or self._output_chars > MAX_OUTPUT_CHARS:
            return
        self._output_chars += len(text)
        self.send_event(Output(step.key, text, stderr))
        if self._output_chars > MAX_OUTPUT_CHARS:
            self.send_event(Output(step.key, "… further output is not shown.\n", stderr))

    # -- Waiting

    def run_with_progress[T](
        self,
        step: Step,
        call: Callable[[], T],
        awaiting: str | Callable[[], None],
        *,
        interruptible: bool = True,
    ) -> T:
        """Run ``call`` in a thread, report progress until it finishes, and return its result.

        ``awaiting`` is either the text to show or a function that reports the progress itself. Raises
        LeftRunning if the user leaves, and CancelRequested if ``interruptible`` and the user cancels. In both
        cases the call is abandoned.
        """
        done, tracker = self.runtime.make_flag(), WaitTracker()
        results: list[T] = []
        errors: list[BaseException] = []

        def work() -> None:
            try:
                results.append(tracker.run(call))
            except BaseException as exc:
                errors.append(exc)
            finally:
                done.set()
                self.mailbox.wake()

        self.runtime.start_thread(f"etcdtui-{step.key}", work)
        while not done.is_set():
            self.mailbox.wait_for(done, self.intervals.progress_interval)
            if done.is_set():
                break
            if self.mailbox.is_leave_requested:
                raise LeftRunning
            if interruptible and self.mailbox.is_cancel_requested:
                raise CancelRequested
            if callable(awaiting):
                awaiting()
            elif wait := tracker.describe():
                self.report_progress(step, Advice(awaiting, f"({wait})"))
            else:
                self.report_progress(step, awaiting)
        if errors:
            raise errors[0]
        return results[0]

    def raise_if_interrupted(self) -> None:
        """Raise LeftRunning or CancelRequested if the user asked to leave or to cancel.

        Call this before starting anything new.
        """
        if self.mailbox.is_leave_requested:
            raise LeftRunning
        if self.mailbox.is_cancel_requested:
            raise CancelRequested

    def wait_for_answer(self, step: Step, seconds: float) -> UserAnswer | None:
        """Wait at most ``seconds`` for an answer to this step, or for a cancel. Raises LeftRunning."""
        deadline = self.runtime.monotonic() + seconds
        while True:
            answer = self.mailbox.take_answer(max(0.0, deadline - self.runtime.monotonic()))
            if self.mailbox.is_leave_requested:
                raise LeftRunning
            if answer is not None and answer.step in {"", step.key}:
                return answer
            if self.mailbox.is_cancel_requested or self.runtime.monotonic() >= deadline:
                return None

    def prompt(
        self,
        step: Step,
        state: StepState,
        message: str,
        choices: tuple[UserChoice, ...],
        gate: Gate | None = None,
    ) -> UserAnswer:
        """Ask a question and wait for a valid answer. Raises LeftRunning and CancelRequested."""
        self.show_prompt(step, state, message, choices, gate)
        while True:
            answer = self.wait_for_answer(step, PROMPT_WAIT_SECONDS)
            if self.mailbox.is_cancel_requested:
                raise CancelRequested
            if answer is not None and self.accept_answer(step, state, answer, choices):
                return answer

    def show_prompt(
        self,
        step: Step,
        state: StepState,
        message: str,
        choices: tuple[UserChoice, ...],
        gate: Gate | None = None,
    ) -> None:
        """Ask a question without waiting for the answer. Answers to earlier questions are dropped."""
        self.mailbox.clear_answers()
        self.set_step_state(step, state, message, choices, gate=gate)
        self.on_prompt()

    def accept_answer(
        self, step: Step, state: StepState, answer: UserAnswer, choices: tuple[UserChoice, ...]
    ) -> bool:
        """Record the answer and return True if it is one of ``choices``.

        Skipping a step or breaking a lock needs a reason. Without one, ask for it and return False.
        """
        if answer.choice not in choices:
            return False
        if answer.choice in {UserChoice.SKIP, UserChoice.BREAK_LOCK} and not answer.text.strip():
            action = "skip this step" if answer.choice is UserChoice.SKIP else "break the lock"
            self.show_prompt(step, state, f"To {action}, give a short reason for the journal.", choices)
            return False
        self.write_entry("answer", step, choice=answer.choice.value, text=answer.text)
        self.answer_count += 1
        return True
