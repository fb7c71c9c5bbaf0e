"""Journal, events and user answers of one run. Writes the journal before it notifies the screen."""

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
OUTPUT_LIMIT = 1024 * 1024  # most characters of one command's output that are passed on

log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class Intervals:
    """Polling intervals and time limits, in seconds."""

    tick: float = 0.3  # between progress events
    look: float = 0.4  # between two looks at a running job
    poll: float = 1.0  # between two checks of a verification
    backoff: float = 5.0  # longest pause between retries over a dropped connection
    answer: float = 15.0  # for one request to a host
    again: float = 10.0  # for querying every source again
    stale: float = 3.0  # after a longer wait at a gate, the prechecks run again
    rollout: float = 600.0  # for a refusal that passes by itself, before the user is asked
    watch: float = 5.0  # between two status reports of a job
    end: float = 20.0  # for a cancelled command to end
    alive: float = REFRESH  # between two refreshes of our lock
    lift: float = 10.0  # for an unreachable host to release its lock at the end


class Stopwatch:
    """Seconds since its creation. The monotonic clock alone omits those in which this machine slept."""

    def __init__(self) -> None:
        self._steady, self._clock = time.monotonic(), time.time()

    @property
    def seconds(self) -> float:
        return max(time.monotonic() - self._steady, time.time() - self._clock)


class LeftRunning(Exception):
    """The user leaves; commands on hosts keep running."""


class CancelAsked(Exception):
    """A cancel was requested while nothing runs that needs a confirmation."""


class RunSession:
    """The record, the screen and the user's answers of one run."""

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

    # -- writing and speaking

    def note(self, kind: str, step: Step | None = None, **facts: Any) -> None:
        """Append a line to the record; it is on the disk on return. Raises JournalError."""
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
        """Record and show a step's new state. ``facts`` are for later steps, ``sentence`` is for people."""
        note: dict[str, Any] = {"state": state.value, "sentence": sentence}
        note["choices"] = [choice.value for choice in choices]
        if gate is not None and gate.facts:
            note["asked"] = dict(gate.facts)
        self.note("state", step, **note, facts=dict(facts))
        log.info("%s: %s %s", step.title, state.value, sentence, extra={"about": step.key})
        self.tell(replace(self.settled(step), sentence=sentence, choices=choices, gate=gate))

    def settled(self, step: Step) -> StepChanged:
        """The last state of a step, as recorded."""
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
        """Send an event to the screen, whose errors must not end a procedure."""
        try:
            self._emit(event)
        except Exception:
            log.exception("an event cannot be shown")

    def begin(self, elapsed: float = 0.0) -> None:
        """Start a step's clock, ``elapsed`` seconds ago."""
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
            self.tell(Output(step.key, "… it prints more than is shown here.\n", stderr))

    # -- waiting and listening

    def during(
        self, step: Step, call: Callable[[], T], awaiting: str | Callable[[], None], *, cut: bool = True
    ) -> T:
        """Run ``call`` in a thread and return its result, reporting progress meanwhile: ``awaiting`` is a
        text, or a function that reports.

        Raises LeftRunning when the user leaves and, with ``cut``, CancelAsked; the call is then abandoned.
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
        """Raises LeftRunning or CancelAsked if requested; called before anything new is started."""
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
        """Ask a question and wait for a valid answer. Raises LeftRunning and CancelAsked."""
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
        """Ask a question without waiting; answers to earlier ones are dropped."""
        self.mail.forget()
        self.change(step, state, sentence, choices, gate=gate)

    def acceptable(
        self, step: Step, state: StepState, answer: UserAnswer, choices: tuple[Choice, ...]
    ) -> bool:
        """Whether the answer is a valid choice; asks for a missing reason, and records valid answers."""
        if answer.choice not in choices:
            return False
        if answer.choice in {Choice.SKIP, Choice.BREAK} and not answer.text.strip():
            what = "skip this step" if answer.choice is Choice.SKIP else "break the lock"
            self.offer(step, state, f"To {what}, say in a few words why; it goes into the record.", choices)
            return False
        self.note("answer", step, choice=answer.choice.value, text=answer.text)
        return True
