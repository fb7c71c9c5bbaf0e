"""Runs a procedure without the dashboard, printing events as text or JSON and answering questions by rule.

``--yes`` confirms every step except those that need a typed name or are reserved for the dashboard. Otherwise
the answer is no, if the procedure can continue without the step. A failed step is skipped if possible, and
ends the run if not. The run does not depend on anyone reading its output.

Procedures that need a user's decisions, such as a restore or a member replacement, are only watched: running
jobs and checks continue, but the first question or failure ends the run, even with ``--yes``.
"""

from __future__ import annotations

import json
import signal
import sys
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from typing import Protocol, TextIO

from etcdtui.cli.runs.run_lines import RunLines
from etcdtui.model.hints import name_command
from etcdtui.procedures.engine.events import Event, Finished, StepChanged, UserAnswer
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.kinds import get_kind
from etcdtui.procedures.states import Choice, Ending, GateKind, StepState
from etcdtui.terminal_output import say

SKIPPED = "it failed, and this run is not interactive"
CLEAN_UP = 60.0  # seconds to wait after the result for debug pods to be deleted


class Running(Protocol):
    """The part of the engine that is used here."""

    @property
    def running(self) -> bool: ...

    def answer(self, answer: UserAnswer) -> None: ...

    def cancel(self) -> None: ...

    def leave(self) -> None: ...

    def wait(self, timeout: float) -> None: ...


@dataclass
class Console:
    """Prints events, as lines or as JSON, and answers questions."""

    procedure: Procedure
    yes: bool = False
    as_json: bool = False
    out: TextIO = field(default_factory=lambda: sys.stdout)
    verbose: bool = False
    engine: Running | None = None
    finished: Finished | None = None
    ended: threading.Event = field(default_factory=threading.Event)
    skipped: list[str] = field(default_factory=list)  # keys of skipped steps
    declined: list[str] = field(default_factory=list)  # those that were declined
    needless: list[str] = field(default_factory=list)  # those that had nothing to do
    _asked: bool = False  # set when only a user can answer a question

    def __post_init__(self) -> None:
        self._lines = RunLines(self.procedure, self.out, verbose=self.verbose)
        if not self.as_json:
            self._lines.show_warnings()

    def __call__(self, event: Event) -> None:
        """Print an event and act on it. This is called from the engine's thread."""
        if isinstance(event, Finished) and self._asked:
            # A run that was cancelled cannot be continued.
            restarts = self.procedure.kind == "defragment" and event.ending is Ending.CANCELLED
            then = "type :defrag in the dashboard" if restarts else "continue there"
            advice = f"This needs your decision. Start {name_command()} and {then}."
            event = replace(event, sentence=f"{event.sentence} {advice}")
        try:
            self._tell(event)
        finally:  # even if printing fails: otherwise the run would wait forever
            self._act(event)

    def _tell(self, event: Event) -> None:
        if self.as_json:
            self._json(event)
        else:
            self._lines.show(event)

    def _act(self, event: Event) -> None:
        if isinstance(event, Finished):
            self.finished = event
            self.ended.set()
        elif isinstance(event, StepChanged):
            if event.state is StepState.SKIPPED:
                self.skipped.append(event.step)
                if event.needless:
                    self.needless.append(event.step)
                if event.declined:
                    self.declined.append(event.step)
            if event.choices and self.engine is not None:
                self.engine.answer(self._answer(event))

    @contextmanager
    def interruptible(self) -> Iterator[Sequence[int]]:
        """Cancel the run on Ctrl-C or SIGTERM, and detach from it on a second signal.

        Yields the list of signals received so far. If the procedure is only watched, the first signal
        detaches, because a script that would leave the cluster half changed must not be stopped without
        confirmation.
        """
        asked: list[int] = []

        def stop(number: int, frame: object) -> None:
            if self.engine is None:
                return
            asked.append(number)
            if len(asked) == 1 and not self._followed:
                self.engine.cancel()
            else:
                self.engine.leave()

        before = {number: signal.signal(number, stop) for number in (signal.SIGINT, signal.SIGTERM)}
        try:
            yield asked
        finally:
            for number, handler in before.items():
                signal.signal(number, handler)

    @property
    def _followed(self) -> bool:
        """Whether the procedure needs a user's decisions, so that no question is answered here."""
        return get_kind(self.procedure.kind).attended

    def _answer(self, asked: StepChanged) -> UserAnswer:
        choices = asked.choices
        if self._followed:
            self._asked = True
            return UserAnswer(Choice.STOP, step=asked.step)
        step = self.procedure.step(asked.step)
        if Choice.GO in choices and (step.needs_screen or step.gate.kind is GateKind.PHRASE):
            self._asked = True
        elif Choice.GO in choices and self.yes:
            return UserAnswer(Choice.GO, step=asked.step)
        elif Choice.GO in choices and not self.as_json:
            self._lines.offer_yes()
        if Choice.NO in choices:
            return UserAnswer(Choice.NO, step=asked.step)
        if asked.state is StepState.FAILED and Choice.SKIP in choices:
            return UserAnswer(Choice.SKIP, SKIPPED, asked.step)
        return UserAnswer(Choice.STOP, step=asked.step)

    def _json(self, event: Event) -> None:
        match event:
            case StepChanged():
                facts = {"step": event.step, "state": event.state.value, "sentence": event.sentence}
                if event.gate is not None and event.gate.facts:
                    facts["asked"] = "; ".join(f"{label}: {words}" for label, words in event.gate.facts)
            case Finished():
                facts = {"ending": event.ending.value, "sentence": event.sentence}
                if event.code:
                    facts["code"] = event.code
                if event.left:
                    facts["left"] = event.left
                if event.next_steps:
                    facts["next"] = " ".join(event.next_steps)
            case _:
                return
        kind = "finished" if isinstance(event, Finished) else "step"
        say(json.dumps({"event": kind, "procedure": self.procedure.id, **facts}), self.out)


def run(console: Console, begin: Callable[[Procedure, Callable[[Event], None]], Running]) -> Finished:
    """Start the procedure and wait for it to finish.

    Unless a signal was received, also wait for its debug pods to be deleted.
    """
    begun = threading.Event()

    def emit(event: Event) -> None:
        begun.wait()
        console(event)

    with console.interruptible() as signals:
        console.engine = begin(console.procedure, emit)
        begun.set()
        while not console.ended.wait(0.5):
            pass
        end = time.monotonic() + CLEAN_UP
        while not signals and console.engine.running and time.monotonic() < end:
            console.engine.wait(0.5)
    assert console.finished is not None
    return console.finished
