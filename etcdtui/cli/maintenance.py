"""The maintenance command, which checks whether a node can be taken down now."""

from __future__ import annotations

import argparse
import json
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

from etcdtui.advice_text import Advice
from etcdtui.cli.cluster import load_cluster_config, require_usable_kubeconfig
from etcdtui.cli.name_fields import names_to_json, print_cluster_name
from etcdtui.cli.options import EXIT_UNKNOWN, Commands, SharedOptions
from etcdtui.cli.session import EXIT_OK, EXIT_PARTIAL, find_member, open_cluster, print_access_faults
from etcdtui.cli.terminal_output import ColouredText, Tone, wrap_for_terminal
from etcdtui.errors import NotAllowed
from etcdtui.guidance.step_text import commands_to_json
from etcdtui.text import format_count, sanitize

if TYPE_CHECKING:
    from etcdtui.config.clusters import ClusterConfig
    from etcdtui.model.planning.node_maintenance import MaintenanceVerdict


def register(commands: Commands, shared: SharedOptions) -> None:
    """Add the ``maintenance`` command."""
    command = commands.add_parser(
        "maintenance",
        parents=[shared.cluster, shared.json],
        description="Check whether a control plane node can safely be taken down now, for example for a "
        "reboot. Changes nothing.",
        examples=("etcdtui maintenance masternode2",),
        codes={
            0: "the node can be taken down",
            1: "it must stay up, or a check is missing",
            3: "its member is unknown",
        },
    )
    command.add_argument("node", metavar="NODE", help="the node that you want to take down")
    command.set_defaults(run=_run_maintenance_command, error_exit_code=EXIT_UNKNOWN)


def _run_maintenance_command(options: argparse.Namespace) -> int:
    config = load_cluster_config(options)
    require_usable_kubeconfig(config)
    return check_maintenance(config, node=options.node, as_json=options.json)


def check_maintenance(config: ClusterConfig, *, node: str, as_json: bool) -> int:
    """Print whether the node can be taken down now. Return 0 if it can, 1 if not, 3 without a member."""
    from etcdtui.cli.health.status_text import unread_to_json
    from etcdtui.model.planning.node_maintenance import MaintenanceVerdict, check_take_down
    from etcdtui.procedures.take_down import observe_for_take_down

    with open_cluster(config) as (cluster, _):
        view = observe_for_take_down(cluster)
        print_cluster_name(view, as_json)
        try:
            member = find_member(view, node)
        except NotAllowed as refusal:
            verdict, exit_code = MaintenanceVerdict(False, str(refusal)), EXIT_UNKNOWN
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
    reasons: list[dict[str, Any]] = [
        *(
            {
                "weight": "no",
                "sentence": blocker.message,
                "code": blocker.code,
                **commands_to_json(blocker.hint),
            }
            for blocker in verdict.blockers
        ),
        *(
            {"weight": "warning", "sentence": warning.message, "code": None, **commands_to_json(warning.hint)}
            for warning in verdict.warnings
        ),
        *(
            {"weight": "ok", "sentence": sentence, "code": None, **commands_to_json()}
            for sentence in verdict.passed_checks
        ),
    ]
    return {
        "allowed": verdict.allowed,
        "sentence": verdict.message,
        **commands_to_json(verdict.message),
        "reasons": reasons,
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
