"""The journal, events and user answers of one run. The journal is written before the screen is notified."""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from types import MappingProxyType
from typing import Any, TypeVar

from etcdtui.local_files import Moved
from etcdtui.model.cluster.lock import REFRESH
from etcdtui.procedures.engine.answers import Mailbox
from etcdtui.procedures.engine.events import Event, Output, Progress, StepChanged, UserAnswer
from etcdtui.procedures.engine.history import RunHistory
from etcdtui.procedures.engine.procedure import FOUND_DONE, WARNING, Gate, Step
from etcdtui.procedures.journal.writer import Record
from etcdtui.procedures.states import Choice, StepState

T = TypeVar("T")
OUTPUT_LIMIT = 1024 * 1024  # of one command; the rest is not passed on

log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class Intervals:
    """Polling intervals and time limits, in seconds."""

    tick: float = 0.3  # between progress events
    look: float = 0.4  # between two polls of a running job
    poll: float = 1.0  # between two checks of a step's goal
    backoff: float = 5.0  # longest pause between retries over a dropped connection
    answer: float = 15.0  # for one request to a host
    again: float = 10.0  # for polling every source again
    stale: float = 3.0  # after a longer wait at a gate, the prechecks run again
    rollout: float = 600.0  # for a temporary refusal to clear, before the user is asked
    watch: float = 5.0  # between two status reports of a job
    end: float = 20.0  # for a cancelled command to exit
    alive: float = REFRESH
    lift: float = 10.0  # for retries on an unreachable host at the end


class Stopwatch:
    """Measures the seconds since its creation.

    It also reads the wall clock, because the monotonic clock stops while this machine sleeps.
    """

    def __init__(self) -> None:
        self._steady, self._clock = time.monotonic(), time.time()

    @property
    def seconds(self) -> float:
        return max(time.monotonic() - self._steady, time.time() - self._clock)


class LeftRunning(Exception):
    """The user is leaving the run. Commands on hosts keep running."""


class CancelAsked(Exception):
    """A cancel was requested, and nothing is running that needs a confirmation before it is stopped."""


class RunSession:
    """Connects one run to its record, its screen and the user's answers."""

    def __init__(
        self,
        record: Record,
        history: RunHistory,
        mail: Mailbox,
        emit: Callable[[Event], None],
        now: Callable[[], float],
        pace: Intervals,
    ) -> None:
        self.record, self.history, self.mail, self.pace = record, history, mail, pace
        self._emit, self._now = emit, now
        self._shown = 0
        self._began = time.monotonic()

    # -- Recording and reporting

    def note(self, kind: str, step: Step | None = None, **facts: Any) -> None:
        """Append an entry to the record. It is on disk when this returns. Raises JournalError."""
        self.history.fold(self.record.write(self._now(), kind, step.key if step else "", **facts))

    def change(
        self,
        step: Step,
        state: StepState,
        sentence: str = "",
        choices: tuple[Choice, ...] = (),
        facts: Mapping[str, Any] = MappingProxyType({}),
        gate: Gate | None = None,
    ) -> None:
        """Record and show a step's new state. ``facts`` are for later steps; ``message`` is for people."""
        note: dict[str, Any] = {"state": state.value, "sentence": sentence}
        note["choices"] = [choice.value for choice in choices]
        if gate is not None and gate.facts:
            note["asked"] = dict(gate.facts)
        self.note("state", step, **note, facts=dict(facts))
        log.info("%s: %s %s", step.title, state.value, sentence, extra={"about": step.key})
        self.tell(replace(self.settled(step), sentence=sentence, choices=choices, gate=gate))

    def settled(self, step: Step) -> StepChanged:
        """Return an event with the last recorded state of a step."""
        past = self.history.of(step.key)
        needless, declined = (past.facts.get(name) is True for name in ("not_needed", "declined"))
        state = past.state or StepState.TO_COME
        warning = str(past.facts.get(WARNING, ""))
        return StepChanged(
            step.key,
            state,
            past.sentence,
            needless=needless,
            declined=declined,
            warning=warning,
            found_done=past.facts.get(FOUND_DONE) is True,
        )

    def tell(self, event: Event) -> None:
        """Send an event to the screen. An error there must not end the procedure, so it is only logged."""
        try:
            self._emit(event)
        except Exception:
            log.exception("cannot show an event")

    def begin(self, elapsed: float = 0.0) -> None:
        """Start the clock of a step, as if ``elapsed`` seconds had already passed."""
        self._began = time.monotonic() - elapsed
        self._shown = 0

    @property
    def elapsed(self) -> float:
        return time.monotonic() - self._began

    def progress(self, step: Step, awaiting: str, measured: int | None = None) -> None:
        self.tell(Progress(step.key, self.elapsed, measured, awaiting))

    def moved(self, step: Step, moved: Moved | None) -> None:
        """Report the progress of a transfer."""
        if moved is None:
            self.progress(step, "")
            return
        awaiting = f"{moved.name}: {moved.note}" if moved.note else moved.name
        figures = moved.total, moved.rate, moved.left
        self.tell(Progress(step.key, self.elapsed, moved.done, awaiting, *figures, moved.note))

    def output(self, step: Step, text: str, *, stderr: bool) -> None:
        if not text or self._shown > OUTPUT_LIMIT:
            return
        self._shown += len(text)
        self.tell(Output(step.key, text, stderr))
        if self._shown > OUTPUT_LIMIT:
            self.tell(Output(step.key, "… further output is not shown.\n", stderr))

    # -- Waiting

    def during(
        self, step: Step, call: Callable[[], T], awaiting: str | Callable[[], None], *, cut: bool = True
    ) -> T:
        """Run ``call`` in a thread, report progress until it finishes, and return its result.

        ``awaiting`` is either the text to show or a function that reports the progress itself. Raises
        LeftRunning if the user leaves, and CancelRequested if ``interruptible`` and the user cancels. In both
        cases the call is abandoned.
        """
        done = threading.Event()
        results: list[T] = []
        errors: list[BaseException] = []

        def work() -> None:
            try:
                results.append(call())
            except BaseException as exc:
                errors.append(exc)
            finally:
                done.set()
                self.mail.nudge()

        threading.Thread(target=work, name=f"etcdtui-{step.key}", daemon=True).start()
        while not done.is_set():
            self.mail.wait_for(done, self.pace.tick)
            if done.is_set():
                break
            if self.mail.leaving:
                raise LeftRunning
            if cut and self.mail.cancelling:
                raise CancelAsked
            if callable(awaiting):
                awaiting()
            else:
                self.progress(step, awaiting)
        if errors:
            raise errors[0]
        return results[0]

    def go_on(self) -> None:
        """Raise LeftRunning or CancelRequested if the user asked to leave or to cancel.

        Call this before starting anything new.
        """
        if self.mail.leaving:
            raise LeftRunning
        if self.mail.cancelling:
            raise CancelAsked

    def listen(self, step: Step, seconds: float) -> UserAnswer | None:
        """Wait at most ``seconds`` for an answer to this step, or for a cancel. Raises LeftRunning."""
        end = time.monotonic() + seconds
        while True:
            answer = self.mail.take(max(0.0, end - time.monotonic()))
            if self.mail.leaving:
                raise LeftRunning
            if answer is not None and answer.step in {"", step.key}:
                return answer
            if self.mail.cancelling or time.monotonic() >= end:
                return None

    def ask(
        self,
        step: Step,
        state: StepState,
        sentence: str,
        choices: tuple[Choice, ...],
        gate: Gate | None = None,
    ) -> UserAnswer:
        """Ask a question and wait for a valid answer. Raises LeftRunning and CancelRequested."""
        self.offer(step, state, sentence, choices, gate)
        while True:
            answer = self.listen(step, 3600.0)
            if self.mail.cancelling:
                raise CancelAsked
            if answer is not None and self.acceptable(step, state, answer, choices):
                return answer

    def offer(
        self,
        step: Step,
        state: StepState,
        sentence: str,
        choices: tuple[Choice, ...],
        gate: Gate | None = None,
    ) -> None:
        """Ask a question without waiting for the answer. Answers to earlier questions are dropped."""
        self.mail.forget()
        self.change(step, state, sentence, choices, gate=gate)

    def acceptable(
        self, step: Step, state: StepState, answer: UserAnswer, choices: tuple[Choice, ...]
    ) -> bool:
        """Record the answer and return True if it is a valid choice. If it needs a reason, ask for one."""
        if answer.choice not in choices:
            return False
        if answer.choice in {Choice.SKIP, Choice.BREAK} and not answer.text.strip():
            what = "skip this step" if answer.choice is Choice.SKIP else "break the lock"
            self.offer(step, state, f"To {what}, give a short reason for the journal.", choices)
            return False
        self.note("answer", step, choice=answer.choice.value, text=answer.text)
        return True
