"""Prints the events of a run as lines of text.

A terminal gets one short line per step, plus a line for the current step that is updated in place. Pipes and
``--verbose`` get every message. Warnings, failures and gates are always printed.
"""

from __future__ import annotations

import shlex
from typing import TextIO

from etcdtui.procedures.engine.events import Event, Finished, Output, Progress, StepChanged
from etcdtui.procedures.engine.gate_commands import list_confirmed_steps
from etcdtui.procedures.engine.procedure import Procedure, Step
from etcdtui.procedures.kinds import get_kind
from etcdtui.procedures.states import StepState
from etcdtui.terminal_output import Ticker, draw_bar, is_terminal, shorten
from etcdtui.text import age, clean, clean_lines, size

_WORDS = {StepState.WAITING: "confirm"}


class RunLines:
    def __init__(self, procedure: Procedure, out: TextIO, *, verbose: bool) -> None:
        self._procedure, self._ticker, self._verbose = procedure, Ticker(out), verbose
        self._last: StepChanged | None = None
        self._terminal = is_terminal(out)
        # In a restore or a replacement, a finished step often reports what it could not check.
        self._brief = self._terminal and not verbose and not get_kind(procedure.kind).attended

    def show_warnings(self) -> None:
        """Print the plan's warnings, which the user would otherwise miss with ``--yes``."""
        cautions = [words for label, words in self._procedure.summary if label in ("Warning", "Caution")]
        for warning in filter(None, (self._procedure.warning, *cautions)):
            self._say("warning", warning)

    def offer_yes(self) -> None:
        if self._terminal:
            self._say("", "To answer yes, add --yes.")

    def show(self, event: Event) -> None:
        match event:
            case StepChanged():
                self._show_step(self._procedure.step(event.step), event)
            case Progress() if self._terminal:
                self._ticker.over(self._describe_progress(event))
            case Output() if self._verbose:
                for line in filter(str.strip, clean_lines(event.text)):
                    self._ticker.stay(_label("", f"| {line}"), whole=True)
            case Finished():
                self._say("partly" if event.left else event.ending.value, self._conclude(event.sentence))
                for words in event.next_steps:
                    self._say("next", words)

    def _conclude(self, sentence: str) -> str:
        """Replace the text of a failure that was just printed with a reference to it."""
        last = self._last
        if self._brief and last and last.state is StepState.FAILED and last.sentence:
            return sentence.replace(last.sentence, "See the failure above.")
        return sentence

    def _show_step(self, step: Step, event: StepChanged) -> None:
        self._last = event
        state, title = event.state, clean(step.title)
        word = "skipped" if event.found_done else _WORDS.get(state, state.value)
        if state is StepState.TO_COME:
            return
        if state is StepState.VERIFYING or (
            self._brief and state is StepState.RUNNING and not event.sentence
        ):
            self._ticker.over(_label(word, title))
        elif self._brief and state is StepState.DONE:
            self._show_briefly(word, title, event)
        # its message is printed as the result
        elif state is StepState.DONE and step is self._procedure.steps[-1]:
            self._say(word, title)
        else:
            self._say(word, f"{title}: {event.sentence}" if event.sentence else title)
        if state is StepState.WAITING:
            self._show_gate(step, event)

    def _show_briefly(self, word: str, title: str, event: StepChanged) -> None:
        self._ticker.stay(shorten(_label(word, title)))
        if event.warning and event.step != self._procedure.steps[-1].key:
            self._say("warning", event.warning)

    def _show_gate(self, step: Step, event: StepChanged) -> None:
        commands = [(manual_command.host, manual_command.command) for manual_command in step.by_hand]
        if event.gate is not None:
            for label, words in event.gate.facts:
                self._say("", f"{label}: {words}")
            confirmed = list_confirmed_steps(self._procedure, step)
            commands += [
                (confirmed_step.host, shlex.join(confirmed_step.argv) or event.gate.command)
                for confirmed_step in confirmed
            ]
        for host, command in commands:
            for line in clean_lines(f"{host or 'here'}: {command}", 20_000) if command else ():
                self._ticker.stay(_label("", line), whole=True)

    def _describe_progress(self, event: Progress) -> str:
        title = clean(self._procedure.step(event.step).title)
        if event.measured is None:
            awaiting = clean(event.awaiting) if event.elapsed >= 3 else ""
            return _label("running", f"{title}  {age(event.elapsed)}  {awaiting}")
        if event.note:
            return _label("running", f"{title}: {clean(event.note)}")
        words = [size(event.measured)]
        if event.total:
            words = [draw_bar(event.measured, event.total), *words, f"of {size(event.total)}"]
        if event.rate:
            words.append(f"{size(int(event.rate))}/s")
        if event.left is not None:
            words.append(f"{age(event.left)} left")
        figures = " ".join(words)
        return f"{shorten(_label('running', title), len(figures) + 2)}  {figures}"

    def _say(self, word: str, sentence: str) -> None:
        self._ticker.stay(_label(word, clean(sentence, 4000)))


def _label(word: str, text: str) -> str:
    return f"{word:<9} {text}"
