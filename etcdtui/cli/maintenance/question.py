"""Answers whether a node can be taken down now, and changes nothing."""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

from etcdtui.advice_text import Advice
from etcdtui.cli.name_fields import names_to_json, print_cluster_name
from etcdtui.cli.options import EXIT_UNKNOWN
from etcdtui.cli.runs.dry_run import obstacles_to_json
from etcdtui.cli.session import EXIT_OK, EXIT_PARTIAL, find_member, open_cluster, print_access_faults
from etcdtui.cli.terminal_output import ColouredText, Tone, wrap_for_terminal
from etcdtui.errors import NotAllowed
from etcdtui.guidance.step_text import commands_to_json
from etcdtui.text import format_count, sanitize

if TYPE_CHECKING:
    from etcdtui.config.clusters import ClusterConfig
    from etcdtui.model.planning.node_maintenance import MaintenanceVerdict


def check_maintenance(config: ClusterConfig, *, node: str, as_json: bool) -> int:
    """Print whether the node can be taken down now. Return 0 if it can, 1 if not, 3 without a member."""
    from etcdtui.cli.health.status_text import unread_to_json
    from etcdtui.model.obstacles.obstacle import Obstacle, format_as_clause
    from etcdtui.model.planning.node_maintenance import MaintenanceVerdict, check_take_down
    from etcdtui.procedures.take_down import observe_for_take_down

    with open_cluster(config) as (cluster, _):
        view = observe_for_take_down(cluster)
        print_cluster_name(view, as_json)
        try:
            member = find_member(view, node)
        except NotAllowed as refusal:
            obstacles = (Obstacle(refusal.code, format_as_clause(refusal.message), refusal.hint),)
            verdict = MaintenanceVerdict(False, str(refusal), obstacles if as_json else ())
            exit_code = EXIT_UNKNOWN
        else:
            verdict = check_take_down(view, member.id)
            exit_code = EXIT_OK if verdict.allowed else EXIT_PARTIAL
        if as_json:
            answer = {**names_to_json(view), **_verdict_to_json(verdict), "not_read": unread_to_json(view)}
            print(json.dumps(answer, indent=2))
        else:
            for row in _format_rows(verdict):
                print(wrap_for_terminal(row))
            print_access_faults(view, " ".join((verdict.message, *(x.hint for x in verdict.obstacles))))
        return exit_code


def _verdict_to_json(verdict: MaintenanceVerdict) -> dict[str, Any]:
    passed = (
        {"weight": "ok", "sentence": sentence, "code": "passed", **commands_to_json()}
        for sentence in verdict.passed_checks
    )
    return {
        "allowed": verdict.allowed,
        "sentence": verdict.message,
        **commands_to_json(verdict.message),
        "reasons": [*obstacles_to_json((*verdict.blockers, *verdict.warnings)), *passed],
    }


def _format_rows(verdict: MaintenanceVerdict) -> Iterator[ColouredText]:
    """Yield the answer, each obstacle with what to do about it, and after a yes the main checks."""
    headline = sanitize(verdict.headline or verdict.message, 2000)
    yield ColouredText((headline, Tone.GOOD if verdict.allowed else Tone.BAD))
    for obstacle in (*verdict.blockers, *verdict.warnings):
        symbol = ("✗", Tone.BAD) if obstacle.is_blocking else ("▲", Tone.WARN)
        yield ColouredText("  ", symbol, f" {sanitize(obstacle.sentence, 2000)}")
        if obstacle.hint:
            yield ColouredText(Advice("    →", sanitize(obstacle.hint, 2000)))
    if verdict.allowed:
        sentences = list(verdict.main_checks)
        if other_count := len(verdict.passed_checks) - len(sentences):
            sentences.append(f"{format_count(other_count, 'other check')} passed. Add --json to list them.")
        for sentence in sentences:
            yield ColouredText("  ", ("✓", Tone.GOOD), f" {sanitize(sentence, 2000)}")
