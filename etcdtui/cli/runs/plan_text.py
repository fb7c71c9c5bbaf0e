"""Prints a plan without running it: its steps, hosts and commands."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import TYPE_CHECKING

from etcdtui.advice_text import Advice
from etcdtui.cli.terminal_output import ColouredText, Tone, apply_colours, wrap_for_terminal
from etcdtui.model.sources.unknown import Unknown, is_absent
from etcdtui.text import sanitize

if TYPE_CHECKING:
    from etcdtui.procedures.engine.procedure import Procedure

# The keys in JSON are public, so they keep the wording with which they were released.
_JSON_SUMMARY_KEYS = {
    "Already exist": "Exist already",
    "Outage": "Down",
    "Skip": "Not run again",
    "Unrecoverable": "Cannot return",
    "local": "here",  # the locations in a plan that prunes
    "store:local": "local",
}


def print_plan(procedure: Procedure, *, as_json: bool, names: Mapping[str, str] | None = None) -> None:
    """Print the plan to standard output, as text or as a single JSON ``plan`` event."""
    from etcdtui.procedures.typed_command import format_typed_command, is_abridged

    if as_json:
        print(json.dumps({**make_plan_event(procedure), **(names or {})}))
        return
    print(apply_colours(ColouredText((sanitize(procedure.title), Tone.STRONG))))
    if procedure.warning:
        warning = Advice("  ▲", sanitize(procedure.warning_with_command, 2000))
        print(wrap_for_terminal(ColouredText((warning, Tone.WARN))))
    rows = (*procedure.summary_with_outage, *procedure.identity_summary, *procedure.unread_summary)
    for label, value in rows:
        print(wrap_for_terminal(ColouredText((f"  {sanitize(label)}: ", Tone.MUTED), sanitize(value, 2000))))
    for reason in procedure.reasons:
        print(wrap_for_terminal(ColouredText("  ", sanitize(reason, 2000))))
    # Consecutive steps of one phase share a number. A step without a phase gets its own.
    number = 0
    phase = ""
    for step in procedure.steps:
        if not step.phase or step.phase != phase:
            number += 1
            phase = step.phase
            print(apply_colours(ColouredText((f"{number:>3} {sanitize(phase or step.title)}", Tone.STRONG))))
        if phase and step.title != phase:
            print(f"    {sanitize(step.title)}")
        if step.argv:
            command = sanitize(format_typed_command(step.argv), 4000)
            print(
                apply_colours(ColouredText(f"    {sanitize(step.host or 'local')}: ", (command, Tone.ACTION)))
            )
    if any(step.argv and is_abridged(step.argv) for step in procedure.steps):
        print("The commands are shortened. Add --json to see the exact ones.")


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
        "summary": {_JSON_SUMMARY_KEYS.get(label, label): value for label, value in summary},
        "outage": outage_to_json(procedure),
        "api_identity": procedure.api_identity,
        "reasons": list(procedure.reasons),
        "steps": steps,
        "not_read": unread_sources_to_json(procedure.unread),
    }
