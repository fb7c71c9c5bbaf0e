"""Prints a plan without running it: its steps, hosts and exact commands."""

from __future__ import annotations

import json
import shlex
from typing import TYPE_CHECKING

from etcdtui.terminal_output import fitted
from etcdtui.text import clean

if TYPE_CHECKING:
    from etcdtui.procedures.engine.procedure import Procedure


def show(procedure: Procedure, *, as_json: bool) -> None:
    """Print the plan to standard output, as text or as a single JSON ``plan`` event."""
    if as_json:
        print(json.dumps(as_event(procedure)))
        return
    print(clean(procedure.title))
    if procedure.warning:
        print(fitted(f"  ▲ {clean(procedure.warning, 2000)}"))
    for label, value in procedure.summary:
        print(fitted(f"  {clean(label)}: {clean(value, 2000)}"))
    for reason in procedure.reasons:
        print(fitted(f"  {clean(reason, 2000)}"))
    number, phase = 0, ""
    for step in procedure.steps:
        if not step.phase or step.phase != phase:
            number, phase = number + 1, step.phase
            print(f"{number:>3} {clean(phase or step.title)}")
        if phase and step.title != phase:
            print(f"    {clean(step.title)}")
        if step.argv:
            print(f"    {clean(step.host or 'here')}: {clean(shlex.join(step.argv), 4000)}")


def as_event(procedure: Procedure) -> dict[str, object]:
    steps = [
        {"step": step.key, "title": step.title, "host": step.host, "command": list(step.argv)}
        for step in procedure.steps
    ]
    return {
        "event": "plan",
        "title": procedure.title,
        "warning": procedure.warning,
        "summary": dict(procedure.summary),
        "reasons": list(procedure.reasons),
        "steps": steps,
    }
