"""Formats a plan as lines of text. No I/O."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from enum import StrEnum

from etcdtui.advice_text import Advice
from etcdtui.errors import NotAllowed
from etcdtui.guidance.step_text import format_manual_command, list_step_details
from etcdtui.procedures.engine.phases import group_into_phases
from etcdtui.procedures.engine.procedure import LocalWork, Procedure, Step
from etcdtui.procedures.kinds import RESTORE_KINDS
from etcdtui.procedures.states import GateKind
from etcdtui.procedures.typed_command import format_typed_command, is_abridged
from etcdtui.text import format_count, format_short_duration, sanitize

MAX_LINE_LENGTH = 4000  # characters


class LineKind(StrEnum):
    """The kind of a line, for its colour."""

    WARNING = "warning"
    HEADING = "heading"
    PLAIN = "sentence"
    STEP = "step"
    COMMAND = "command"
    GATE = "gate"
    REFUSED = "refused"


@dataclass(frozen=True, slots=True)
class TextLine:
    """One line with its indentation. Untrusted text in it has not been cleaned yet."""

    text: str = ""
    kind: LineKind = LineKind.PLAIN
    indent: int = 0

    @property
    def printable(self) -> str:
        """The indented line, with untrusted text cleaned."""
        return " " * self.indent + sanitize(self.text, MAX_LINE_LENGTH)


def format_plan_lines(procedure: Procedure) -> Iterator[TextLine]:
    """Yield the plan, phase by phase."""
    yield TextLine(f"{procedure.title} (plan: nothing has run)", LineKind.HEADING)
    if procedure.warning:
        yield TextLine(Advice("▲", procedure.warning), LineKind.WARNING, indent=2)
    if manual := procedure.alternative_command:
        yield TextLine(format_manual_command(manual.command, manual.host), LineKind.COMMAND, indent=4)
    step_count = format_count(len(procedure.steps), "step")
    length = ("Length", step_count)
    if has_time_estimates(procedure):
        length = ("Time", f"about {format_short_duration(estimate_total_seconds(procedure))} in {step_count}")
    rows = (*procedure.summary_with_outage, *procedure.identity_summary, *procedure.unread_summary, length)
    for label, fact in rows:
        yield TextLine(Advice(f"{label:<9}", fact), indent=2)
    yield TextLine()
    for number, phase in enumerate(group_into_phases(procedure.steps), 1):
        yield TextLine(f"{number:>3}  {phase.title}", LineKind.STEP)
        for step in list_steps_with_phrase(phase.steps):
            yield TextLine(f"you type: {step.gate.phrase}", LineKind.GATE, indent=5)


def format_step_lines(procedure: Procedure) -> Iterator[TextLine]:
    """Yield the plan's reasons, then every step with its reason and command."""
    yield TextLine()
    yield TextLine("Steps", LineKind.HEADING)
    yield from (TextLine(reason, indent=2) for reason in procedure.reasons)
    for number, step in enumerate(procedure.steps, 1):
        yield TextLine()
        time_text = (
            f"   about {format_short_duration(step.duration)}" if has_time_estimates(procedure) else ""
        )
        host_text = f" on {step.host}" if step.host and step.host not in step.title else ""
        yield TextLine(f"{number:>3}. {step.title}{host_text}{time_text}", LineKind.STEP)
        yield TextLine(step.explanation, indent=5)
        if step.argv:
            command = f"$ {format_typed_command(step.argv)}{format_fallback_note(step)}"
            yield TextLine(command, LineKind.COMMAND, indent=5)
        else:
            for manual in step.manual_commands:
                yield TextLine(format_manual_command(manual.command, manual.host), LineKind.COMMAND, indent=5)
        if step.gate.prompt:
            yield TextLine(f"asks: {step.gate.prompt}", LineKind.GATE, indent=5)
        if step.gate.phrase:
            yield TextLine(f"you type: {step.gate.phrase}", LineKind.GATE, indent=5)
    if any(step.argv and is_abridged(step.argv) for step in procedure.steps):
        yield TextLine()
        yield TextLine("The commands are shortened. A dry run with --json has the exact ones.")


def format_refusal_lines(refusal: NotAllowed) -> Iterator[TextLine]:
    yield TextLine(Advice("refused  ", str(refusal)), LineKind.REFUSED)
    yield from format_refusal_details(refusal)


def format_refusal_details(refusal: NotAllowed) -> Iterator[TextLine]:
    return (TextLine(line, indent=10) for line in list_step_details(refusal.next_step, refusal.hint))


def has_time_estimates(procedure: Procedure) -> bool:
    """Only a restore has them. A replacement depends on how long the platform takes to provide a host."""
    return procedure.kind in RESTORE_KINDS


def estimate_total_seconds(procedure: Procedure) -> float:
    """Return the usual duration in seconds, not counting time spent waiting for the user."""
    return sum(step.duration for step in procedure.steps)


def list_steps_with_phrase(steps: Sequence[Step]) -> Sequence[Step]:
    """Return the steps in which the user must type a phrase, in order."""
    return [step for step in steps if step.gate.kind is GateKind.PHRASE]


def format_fallback_note(step: Step) -> str:
    """Return a comment for a command that may never run, or ""."""
    return "  # only if needed" if isinstance(step.action, LocalWork) and step.action.is_fallback else ""
