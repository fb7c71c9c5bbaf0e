"""Formats restore advice and plans as lines of text, for the dashboard and the command line. No I/O."""

from collections.abc import Iterator

from etcdtui.model.planning.restore_advice import RestoreAdvice
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.plan_lines import (
    LineKind,
    TextLine,
    format_plan_lines,
    format_step_lines,
)

MAX_LISTED_BACKUPS = 5  # the newest ones; the detailed view lists all


def format_advice_lines(advice: RestoreAdvice, *, details: bool = False) -> Iterator[TextLine]:
    """Yield the recommendation, the alternatives, the facts, and the loss for each backup.

    With ``details``, list every member's data and every backup.
    """
    yield TextLine(advice.headline, LineKind.WARNING)
    if advice.unusable_data_reason:
        yield TextLine(advice.unusable_data_reason, indent=2)
    for alternative in advice.alternatives:
        yield TextLine(f"→ {alternative.description}", indent=2)
    yield TextLine()
    for label, fact in advice.facts:
        yield TextLine(f"{label:<6} {fact}", indent=2)
    if details:
        yield TextLine()
        yield TextLine("Member data, newest first", LineKind.HEADING)
        yield from (TextLine(line, indent=2) for line in advice.survivor_descriptions)
    yield TextLine()
    yield TextLine("Backups", LineKind.HEADING)
    listed_backups = (
        advice.backup_descriptions if details else advice.backup_descriptions[:MAX_LISTED_BACKUPS]
    )
    yield from (TextLine(line, indent=2) for line in listed_backups)
    hidden_count = len(advice.backup_descriptions) - len(listed_backups)
    if hidden_count > 0:
        yield TextLine(f"{hidden_count} older", indent=2)


def format_full_plan_lines(procedure: Procedure, advice: RestoreAdvice) -> Iterator[TextLine]:
    """Yield the advice, the plan and every step."""
    yield from format_advice_lines(advice, details=True)
    yield TextLine()
    yield from format_plan_lines(procedure)
    yield from format_step_lines(procedure)
