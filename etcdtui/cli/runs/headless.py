"""Runs a procedure without the dashboard, printing events as text or JSON and answering questions by rule.

``--yes`` confirms every step except those that need a typed name or are reserved for the dashboard. Otherwise
the answer is no, if the procedure can continue without the step. A failed step is skipped if possible, and
ends the run if not. A backup that later steps rely on is never declined or skipped. The run does not depend
on anyone reading its output.

Procedures that need a user's decisions, such as a restore or a member replacement, are only watched: running
jobs and checks continue, but the first question or failure ends the run, even with ``--yes``.
"""

import json
import logging
import signal
import sys
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from typing import Protocol, TextIO

from etcdtui.advice_text import Advice, attach_command, list_commands
from etcdtui.cli.runs.dry_run import obstacles_to_json
from etcdtui.cli.runs.run_lines import RunPrinter
from etcdtui.cli.signals import catch_signals
from etcdtui.cli.terminal_output import is_terminal, print_line, print_wrapped
from etcdtui.guidance.current_hints import format_cli_command
from etcdtui.guidance.next_step import NextStep, NextStepKind
from etcdtui.guidance.step_text import commands_to_json, list_step_details
from etcdtui.procedures.engine.events import Event, Notice, StepChanged, UserAnswer
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.engine.item_groups import ItemGroup
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.kinds import get_kind
from etcdtui.procedures.reports.findings_json import step_to_json
from etcdtui.procedures.states import Ending, GateKind, StepState, UserChoice
from etcdtui.text import sanitize

SKIP_REASON = "it failed, and this run is not interactive"
CLEANUP_TIMEOUT = 60.0  # seconds to wait after the result for debug pods to be deleted


class RunningEngine(Protocol):
    """The part of the engine that is used here."""

    @property
    def is_running(self) -> bool: ...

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
    # Returns the next step after a run, given its ID and the options for resuming it.
    advise: Callable[[str, Sequence[str]], NextStep | None] = lambda run_id, options: None
    names: Mapping[str, str] = field(default_factory=dict)  # the fields that name the cluster in each event
    next_step: NextStep | None = None
    engine: RunningEngine | None = None
    finished: Finished | None = None
    finished_event: threading.Event = field(default_factory=threading.Event)
    skipped: list[str] = field(default_factory=list)  # keys of skipped steps
    declined: list[str] = field(default_factory=list)  # those that were declined
    unnecessary: list[str] = field(default_factory=list)  # those that had nothing to do
    _needs_user: bool = False  # set when only a user can answer a question
    _lacks_backup: bool = False
    _lacks_yes: bool = False
    _optional_step: str = ""  # the key of the running step, if Ctrl-C skips it

    def __post_init__(self) -> None:
        self._printer = RunPrinter(self.procedure, self.out, verbose=self.verbose)
        if not self.as_json:
            self._printer.show_warnings()

    def __call__(self, event: Event) -> None:
        """Print an event and act on it. This is called from the engine's thread."""
        try:
            self._print_event(self._add_advice(event) if isinstance(event, Finished) else event)
        finally:  # even if printing fails: otherwise the run would wait forever
            self._handle_event(event)

    def _add_advice(self, event: Finished) -> Finished:
        """Choose the next step. If only the lack of a user is in the way, the result itself says so."""
        try:
            step = self.advise(self.procedure.id, ("--yes",) if self.yes or self._lacks_yes else ())
        except Exception:  # the result must still be printed
            logging.getLogger(__name__).exception("cannot choose the step after %s", self.procedure.id)
            step = None
        is_out_of_reach = step is not None and step.kind is NextStepKind.MANUAL and step.fallback is not None
        if self._lacks_backup:
            advice = "Nothing was repaired. To repair without a backup, run fix with --no-backup."
        elif self._needs_user and not is_out_of_reach:
            # A run that was cancelled cannot be continued.
            must_restart = self.procedure.kind == "defragment" and event.ending is Ending.CANCELLED
            action = "type :defrag in the dashboard" if must_restart else "continue there"
            advice = attach_command(
                f"This needs your decision. Start etcdtui and {action}", format_cli_command()
            )
        else:
            self.next_step = step
            return event
        self.next_step = NextStep(NextStepKind.MANUAL, advice)
        return replace(event, message=Advice(event.message, advice))

    def _print_event(self, event: Event) -> None:
        if self.as_json:
            self._print_json_event(event)
        else:
            self._printer.show_event(event)
        if isinstance(event, Finished):
            self._print_next_step(event)

    def _print_next_step(self, event: Finished) -> None:
        """It goes to standard error, so that the result stays the last line of the output."""
        step = self.next_step
        if step is None or step.kind is NextStepKind.NONE:
            return
        if step.message not in event.message and step.message not in event.next_steps:
            for text in (step.message, *list_step_details(step, step.message)):
                print_wrapped(Advice("etcdtui:", sanitize(text, 2000)), sys.stderr)

    def _handle_event(self, event: Event) -> None:
        if isinstance(event, Finished):
            self.finished = event
            self.finished_event.set()
        elif isinstance(event, StepChanged):
            is_optional = event.state is StepState.RUNNING and self.procedure.get_step(event.step).is_optional
            was_offered = is_optional and is_terminal(self.out) and not self.as_json
            self._optional_step = event.step if was_offered else ""
            if event.state is StepState.SKIPPED:
                self.skipped.append(event.step)
                if event.not_needed:
                    self.unnecessary.append(event.step)
                if event.declined:
                    self.declined.append(event.step)
            if event.choices and self.engine is not None:
                self.engine.answer(self._choose_answer(event))

    @contextmanager
    def handle_signals(self) -> Iterator[Sequence[int]]:
        """Cancel the run on Ctrl-C or SIGTERM, and detach from it on a second signal.

        SIGHUP always detaches, because a lost terminal is no request to stop a job on a host.

        Yields the list of signals received so far. If the procedure is only watched, the first signal
        detaches, because a script that would leave the cluster half changed must not be stopped without
        confirmation.
        """
        received_signals: list[int] = []

        def on_signal(signal_number: int) -> None:
            if self.engine is not None and signal_number == signal.SIGINT and self._optional_step:
                self.engine.answer(UserAnswer(UserChoice.NO, step=self._optional_step))
                self._optional_step = ""
                return
            received_signals.append(signal_number)
            self.obey_signals(received_signals)

        with catch_signals(on_signal):
            yield received_signals

    def obey_signals(self, signals: Sequence[int]) -> None:
        if self.engine is None or not signals:
            return
        if len(signals) == 1 and signal.SIGHUP not in signals and not self._is_watch_only:
            self.engine.cancel()
        else:
            self.engine.leave()

    @property
    def _is_watch_only(self) -> bool:
        """Whether the procedure needs a user's decisions, so that no question is answered here."""
        return get_kind(self.procedure.kind).attended

    def _choose_answer(self, question: StepChanged) -> UserAnswer:
        """Answer a question without a user.

        Proceed if ``--yes`` covers the step. Otherwise decline the step, skip it if it failed, or stop the
        run.
        """
        choices = question.choices
        if self._is_watch_only:
            self._needs_user = True
            return UserAnswer(UserChoice.STOP, step=question.step, is_automatic=True)
        step = self.procedure.get_step(question.step)
        if UserChoice.PROCEED in choices:
            gate = question.gate or step.gate
            subject = self.procedure.get_step(gate.step or step.key)
            if subject.needs_screen or gate.has_changed or GateKind.PHRASE in {subject.gate.kind, gate.kind}:
                self._needs_user = True
            elif self.yes:
                return UserAnswer(UserChoice.PROCEED, step=question.step)
            else:
                self._lacks_yes = True
                if not self.as_json:
                    self._printer.suggest_yes_flag()
        if step.is_promised_backup:
            self._lacks_backup = UserChoice.PROCEED not in choices
            return UserAnswer(UserChoice.STOP, step=question.step, is_automatic=True)
        if UserChoice.NO in choices:
            return UserAnswer(UserChoice.NO, step=question.step)
        if question.state is StepState.FAILED and UserChoice.SKIP in choices:
            return UserAnswer(UserChoice.SKIP, SKIP_REASON, question.step)
        return UserAnswer(UserChoice.STOP, step=question.step, is_automatic=True)

    def _print_json_event(self, event: Event) -> None:
        fields: dict[str, object]
        match event:
            case StepChanged():
                fields = {"step": event.step, "state": event.state.value, "sentence": event.message}
                if event.gate is not None and event.gate.facts:
                    fields["asked"] = "; ".join(f"{label}: {value}" for label, value in event.gate.facts)
            case Notice():
                fields = {"step": event.step, "sentence": event.message}
            case Finished():
                fields = {"ending": event.ending.value, "sentence": event.message}
                if event.code:
                    fields["code"] = event.code
                if event.obstacles is not None:
                    fields["reasons"] = obstacles_to_json(event.obstacles)
                if event.incomplete:
                    fields["left"] = event.incomplete
                if event.next_steps:
                    fields["next"] = " ".join(event.next_steps)
                    fields["tasks"] = [
                        {"sentence": task.message, "later": task.is_later, **commands_to_json(task.message)}
                        for task in event.tasks
                    ]
                if self.next_step:
                    fields["next_step"] = step_to_json(self.next_step)
                if event.item_groups:
                    fields["objects"] = item_groups_to_json(event.item_groups)
            case _:
                return
        if list_commands(event.message):
            fields |= commands_to_json(event.message)
        kind = {Finished: "finished", Notice: "notice"}.get(type(event), "step")
        print_line(
            json.dumps({"event": kind, "procedure": self.procedure.id, **self.names, **fields}), self.out
        )


def item_groups_to_json(groups: Sequence[ItemGroup]) -> list[dict[str, object]]:
    return [{"outcome": group.outcome, "reason": group.reason, "names": group.names} for group in groups]


def run_headless(
    console: Console, start_engine: Callable[[Procedure, Callable[[Event], None]], RunningEngine]
) -> Finished:
    """Start the procedure and wait for it to finish.

    Unless a signal was received, also wait for its debug pods to be deleted.
    """
    started = threading.Event()

    def emit(event: Event) -> None:
        started.wait()  # the console needs the engine to answer questions
        console(event)

    with console.handle_signals() as signals:
        console.engine = start_engine(console.procedure, emit)
        console.obey_signals(signals)  # those that arrived during the start
        started.set()
        while not console.finished_event.wait(0.5):
            pass
        deadline = time.monotonic() + CLEANUP_TIMEOUT
        while not signals and console.engine.is_running and time.monotonic() < deadline:
            console.engine.wait(0.5)
    assert console.finished is not None
    return console.finished
