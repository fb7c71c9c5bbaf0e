"""What the commands share that only show a plan, because it runs in the dashboard."""

from __future__ import annotations

import argparse
from collections.abc import Iterable
from typing import TYPE_CHECKING, Any

from etcdtui.cli.name_fields import names_to_json
from etcdtui.cli.terminal_output import ColouredText, Tone, apply_colours, wrap_for_terminal
from etcdtui.errors import NotAllowed
from etcdtui.guidance.step_text import commands_to_json
from etcdtui.text import sanitize

if TYPE_CHECKING:
    from etcdtui.model.cluster.view import ClusterView
    from etcdtui.model.obstacles.obstacle import Obstacle
    from etcdtui.procedures.engine.procedure import Procedure
    from etcdtui.procedures.plan_lines import TextLine

EXIT_PLAN_READY, EXIT_RISK_TO_ACCEPT, EXIT_REFUSED = 0, 1, 2


def add_dry_run_options(command: argparse.ArgumentParser) -> None:
    command.add_argument(
        "--dry-run", action="store_true", help="show the plan without changing the cluster (required)"
    )
    command.add_argument("--steps", action="store_true", help="also show every step and its command")


def print_lines(lines: Iterable[TextLine]) -> None:
    from etcdtui.procedures.plan_lines import LineKind

    tones = {
        LineKind.WARNING: Tone.WARN,
        LineKind.HEADING: Tone.STRONG,
        LineKind.COMMAND: Tone.ACTION,
        LineKind.GATE: Tone.WARN,
        LineKind.REFUSED: Tone.BAD,
    }
    for line in lines:
        text = ColouredText(" " * line.indent, (sanitize(line.text, 4000), tones.get(line.kind, Tone.PLAIN)))
        # A command is not wrapped, so that it can be copied.
        print(apply_colours(text) if line.kind is LineKind.COMMAND else wrap_for_terminal(text))


def refusal_to_json(refusal: NotAllowed, view: ClusterView) -> dict[str, Any]:
    return {"plan": None, "refused": refusal.message, **refusal_details_to_json(refusal, view)}


def refusal_details_to_json(refusal: NotAllowed, view: ClusterView) -> dict[str, Any]:
    from etcdtui.cli.health.status_text import unread_to_json
    from etcdtui.model.planning.node_maintenance import TakeDownRefused
    from etcdtui.procedures.reports.findings_json import step_to_json

    return {
        **({"reasons": obstacles_to_json(refusal.obstacles)} if isinstance(refusal, TakeDownRefused) else {}),
        **names_to_json(view),
        "hint": refusal.hint,
        **commands_to_json(refusal.message, refusal.hint),
        "code": refusal.code,
        "next_step": step_to_json(refusal.next_step) if refusal.next_step else None,
        "not_read": unread_to_json(view),
    }


def obstacles_to_json(obstacles: Iterable[Obstacle]) -> list[dict[str, Any]]:
    return [
        {
            "weight": "no" if obstacle.is_blocking else "warning",
            "sentence": obstacle.message,
            "code": obstacle.code,
            **commands_to_json(obstacle.hint),
        }
        for obstacle in sorted(obstacles, key=lambda obstacle: not obstacle.is_blocking)
    ]


def dry_run_to_json(procedure: Procedure, plan: dict[str, Any]) -> dict[str, Any]:
    from etcdtui.cli.health.status_text import unread_sources_to_json

    return {"plan": plan, "refused": None, "not_read": unread_sources_to_json(procedure.unread)}


def steps_to_json(procedure: Procedure) -> list[dict[str, Any]]:
    from etcdtui.procedures.plan_lines import has_time_estimates

    return [
        {
            "key": step.key,
            "title": step.title,
            "why": step.explanation,
            "action": step.action.kind if step.action else "check",
            "host": step.host,
            "argv": list(step.argv),
            "gate": step.gate.kind.value,
            "phrase": step.gate.phrase,
            "seconds": step.duration if has_time_estimates(procedure) else None,
        }
        for step in procedure.steps
    ]
