"""Prints a plan without running it, and gives its JSON ``plan`` event."""

from __future__ import annotations

from typing import TYPE_CHECKING

from etcdtui.cli.runs.dry_run import print_lines
from etcdtui.model.sources.unknown import Unknown, is_absent

if TYPE_CHECKING:
    from etcdtui.procedures.engine.procedure import Procedure


def print_plan(procedure: Procedure, *, steps: bool | None = None) -> None:
    """``steps`` is the option --steps. A command that lacks it shows the steps if they run any commands."""
    from etcdtui.procedures.plan_lines import TextLine, format_plan_lines, format_step_lines

    print_lines(format_plan_lines(procedure))
    if steps is False:
        print("\nAdd --steps to see every step and its command.")
    elif steps or any(step.argv for step in procedure.steps):
        print_lines(format_step_lines(procedure))
    elif procedure.reasons:
        print_lines((TextLine(), *(TextLine(reason, indent=2) for reason in procedure.reasons)))


def outage_to_json(procedure: Procedure) -> dict[str, object]:
    from etcdtui.model.planning.outage import describe_outage

    outage = procedure.outage
    if isinstance(outage, Unknown):
        return {"expected": None, "seconds": None, "sentence": describe_outage(outage)}
    seconds = outage.seconds if outage else 0
    return {
        "expected": outage is not None,
        "seconds": None if seconds is None else round(seconds),
        "sentence": describe_outage(outage),
    }


def make_plan_event(procedure: Procedure) -> dict[str, object]:
    from etcdtui.cli.health.status_text import unread_sources_to_json

    steps = [
        {"step": step.key, "title": step.title, "host": step.host, "command": list(step.argv)}
        for step in procedure.steps
    ]
    summary = procedure.summary if is_absent(procedure.outage) else procedure.summary_with_outage
    return {
        "event": "plan",
        "title": procedure.title,
        "warning": procedure.warning_with_command,
        "summary": dict(summary),
        "outage": outage_to_json(procedure),
        "api_identity": procedure.api_identity,
        "reasons": list(procedure.reasons),
        "steps": steps,
        "not_read": unread_sources_to_json(procedure.unread),
    }
