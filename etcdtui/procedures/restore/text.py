"""Formats restore advice and plans as lines of text, for the dashboard and the command line. No I/O."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from enum import StrEnum

from etcdtui.errors import NotAllowed
from etcdtui.model.advice.restore import Advice
from etcdtui.procedures.engine.phases import phases_of
from etcdtui.procedures.engine.procedure import Procedure, Step
from etcdtui.procedures.states import GateKind
from etcdtui.text import age, clean, counted

WIDEST = 4000  # characters
BACKUPS = 5  # the newest ones; the detailed view lists all


class LineKind(StrEnum):
    """The kind of a line, for its colour."""

    WARNING = "warning"
    HEADING = "heading"
    SENTENCE = "sentence"
    STEP = "step"
    COMMAND = "command"
    GATE = "gate"
    REFUSED = "refused"


@dataclass(frozen=True, slots=True)
class TextLine:
    """One line with its indentation. Untrusted text in it has not been cleaned yet."""

    text: str = ""
    sort: LineKind = LineKind.SENTENCE
    indent: int = 0

    @property
    def line(self) -> str:
        """The indented line, with untrusted text cleaned."""
        return " " * self.indent + clean(self.text, WIDEST)


def advice_lines(advice: Advice, *, details: bool = False) -> Iterator[TextLine]:
    """Yield the recommendation, the alternatives, the facts, and the loss for each backup.

    With ``details``, list every member's data and every backup.
    """
    yield TextLine(advice.answer, LineKind.WARNING)
    for way in advice.ways:
        yield TextLine(f"→ {way.sentence}", indent=2)
    yield TextLine()
    for label, fact in advice.facts:
        yield TextLine(f"{label:<6} {fact}", indent=2)
    if details:
        yield TextLine()
        yield TextLine("Member data, newest first", LineKind.HEADING)
        yield from (TextLine(line, indent=2) for line in advice.survivors)
    yield TextLine()
    yield TextLine("Backups", LineKind.HEADING)
    shown = advice.backups if details else advice.backups[:BACKUPS]
    yield from (TextLine(line, indent=2) for line in shown)
    if len(shown) < len(advice.backups):
        yield TextLine(f"{len(advice.backups) - len(shown)} older", indent=2)


def plan_lines(made: Procedure) -> Iterator[TextLine]:
    """Yield the plan, phase by phase."""
    yield TextLine(f"{made.title} (plan: nothing has run)", LineKind.HEADING)
    took = f"about {age(total(made))} in {counted(len(made.steps), 'step')}"
    for label, fact in (*made.summary, ("Time", took)):
        yield TextLine(f"{label:<9} {fact}", indent=2)
    yield TextLine()
    for number, phase in enumerate(phases_of(made.steps), 1):
        yield TextLine(f"{number:>3}  {phase.title}", LineKind.STEP)
        yield from (TextLine(f"you type: {s.gate.phrase}", LineKind.GATE, 5) for s in typed(phase.steps))


def step_lines(made: Procedure) -> Iterator[TextLine]:
    """Yield the plan's reasons, then every step with its reason and exact command."""
    yield from (TextLine(reason, indent=2) for reason in made.reasons)
    for number, step in enumerate(made.steps, 1):
        yield TextLine()
        where = f" on {step.host}" if step.host and step.host not in step.title else ""
        yield TextLine(f"{number:>3}. {step.title}{where}   about {age(step.duration)}", LineKind.STEP)
        yield TextLine(step.why, indent=5)
        if step.argv:
            yield TextLine(command(step), LineKind.COMMAND, 5)
        if step.gate.prompt:
            yield TextLine(f"asks: {step.gate.prompt}", LineKind.GATE, 5)
        if step.gate.phrase:
            yield TextLine(f"you type: {step.gate.phrase}", LineKind.GATE, 5)


def refused_lines(refusal: NotAllowed) -> Iterator[TextLine]:
    yield TextLine(f"refused   {refusal}", LineKind.REFUSED)


def whole(made: Procedure, advice: Advice) -> Iterator[TextLine]:
    """Yield the advice, the plan and every step."""
    yield from advice_lines(advice, details=True)
    yield TextLine()
    yield from plan_lines(made)
    yield TextLine()
    yield TextLine("Steps", LineKind.HEADING)
    yield from step_lines(made)


def total(made: Procedure) -> float:
    """Return the usual duration in seconds, not counting time spent waiting for the user."""
    return sum(step.duration for step in made.steps)


def typed(steps: Sequence[Step]) -> Sequence[Step]:
    """Return the steps in which the user must type a phrase, in order."""
    return [step for step in steps if step.gate.kind is GateKind.PHRASE]


def command(step: Step) -> str:
    """Return the command as a user would type it.

    etcdtui's own scripts are not installed on the hosts, so they are shown by name and arguments.
    """
    words = list(step.argv)
    if "-c" in words and "\n" in words[words.index("-c") + 1]:
        name, *arguments = words[words.index("-c") + 2 :]
        return f"script {name.removeprefix('etcdtui-')}: {shlex.join(arguments)}"
    return f"$ {shlex.join(words)}"
