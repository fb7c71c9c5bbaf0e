"""The replace command, which shows the plan of a replacement or an exchange, but runs nothing."""

from __future__ import annotations

import argparse
import json
from typing import TYPE_CHECKING, Any

from etcdtui.advice_text import Advice, attach_command
from etcdtui.cli.cluster import load_cluster_config
from etcdtui.cli.name_fields import names_to_json, print_cluster_name
from etcdtui.cli.options import Commands, SharedOptions, parse_local_path
from etcdtui.cli.runs.dry_run import (
    EXIT_PLAN_READY,
    EXIT_REFUSED,
    EXIT_RISK_TO_ACCEPT,
    add_dry_run_options,
    dry_run_to_json,
    refusal_to_json,
    steps_to_json,
)
from etcdtui.cli.runs.plan_text import outage_to_json, print_plan
from etcdtui.cli.session import find_node, list_members, open_cluster, print_refusal
from etcdtui.cli.terminal_output import wrap_for_terminal
from etcdtui.errors import ConfigError, NotAllowed
from etcdtui.guidance.current_hints import format_cli_command
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.text import join_with_and, sanitize

if TYPE_CHECKING:
    from etcdtui.model.cluster.nodes import ClusterNode
    from etcdtui.model.cluster.view import ClusterView
    from etcdtui.procedures.engine.procedure import Procedure
    from etcdtui.procedures.replace.decision import Replacement


def register(commands: Commands, shared: SharedOptions) -> None:
    """Add the ``replace`` command."""
    command = commands.add_parser(
        "replace",
        parents=[shared.cluster, shared.json],
        description="Show the plan to replace a failed member, or to finish a replacement that is half done. "
        "To run it, use :replace, :exchange or :retire in the dashboard.",
        examples=(
            "etcdtui replace masternode3 --dry-run --steps",
            "etcdtui replace masternode3 --dry-run --exchange --manifest host.yaml",
        ),
        codes={0: "the plan is ready", 1: "the plan has a warning or a risk", 2: "there is no plan"},
    )
    command.add_argument(
        "node", metavar="NODE", nargs="?", default="", help="the node; omit it if nothing is left of the node"
    )
    add_dry_run_options(command)
    goal = command.add_mutually_exclusive_group()
    goal.add_argument(
        "--exchange", action="store_true", help="move a healthy member to a new host, which is added first"
    )
    goal.add_argument("--retire", action="store_true", help="remove the node without a successor")
    server = command.add_mutually_exclusive_group()
    server.add_argument(
        "--manifest",
        metavar="FILE",
        type=parse_local_path,
        help="on bare metal, install the BareMetalHost in this file (default: the same server)",
    )
    server.add_argument(
        "--spare", metavar="HOST", default="", help="on bare metal, install this registered BareMetalHost"
    )
    command.set_defaults(run=_run_replace_command)


def _run_replace_command(options: argparse.Namespace) -> int:
    from etcdtui.procedures.replace.bare_metal.server import ServerChoice, read_manifest
    from etcdtui.procedures.replace.replace_plan import ReplaceRequest

    if not options.dry_run:
        raise ConfigError(
            "A replacement needs your decisions, so it only runs in the dashboard.",
            Advice(_advise_running(options.node, options), "To see the plan here, add --dry-run."),
        )
    server = read_manifest(options.manifest) if options.manifest else ServerChoice(spare=options.spare)
    with open_cluster(load_cluster_config(options)) as (cluster, operations):
        view = cluster.view()
        print_cluster_name(view, options.json)
        try:
            node = find_node(view, options.node) if options.node else _find_unnamed_node(view)
            request = ReplaceRequest(
                node.member_id,
                node=node.name,
                exchange=options.exchange,
                server=server,
                retire=options.retire,
            )
            procedure = operations.plan(request)
        except NotAllowed as refusal:
            _print_replace_refusal(refusal, cluster.view(), options.json)
            return EXIT_REFUSED
    if options.json:
        plan = dry_run_to_json(procedure, _plan_to_json(procedure, node))
        print(json.dumps({**names_to_json(view), **plan}, indent=2))
    else:
        print_plan(procedure, steps=options.steps)
        print(f"\n{wrap_for_terminal(_advise_running(node.name, options))}")
    return EXIT_RISK_TO_ACCEPT if procedure.warning or _get_replacement(procedure).accept else EXIT_PLAN_READY


def _find_unnamed_node(view: ClusterView) -> ClusterNode:
    """Return the node of which nothing is left. Raises ConfigError or NotAllowed."""
    from etcdtui.model.assessment.assessment import assess_cluster

    list_members(view)
    nodes = {node.name: node for node in assess_cluster(view).nodes}
    if "" not in nodes:
        raise ConfigError("Name the node to replace.", f"Known names: {join_with_and(sorted(nodes))}.")
    return nodes[""]


def _advise_running(node: str, options: argparse.Namespace) -> str:
    key = WriteKey.EXCHANGE if options.exchange else WriteKey.REPLACE
    if options.retire:
        key = WriteKey.RETIRE
    typed = f"{key.command} {sanitize(node)}".strip()
    return attach_command(f"To run it, start etcdtui and type {typed} there", format_cli_command())


def _print_replace_refusal(refusal: NotAllowed, view: ClusterView, as_json: bool) -> None:
    from etcdtui.procedures.replace.bare_metal.server import ServerRequired

    if isinstance(refusal, ServerRequired):
        choices = ["--manifest FILE", *(f"--spare {name}" for name in refusal.options.spares)]
        hint = f"Choose a server with {' or '.join(choices)}, or enter one in the dashboard."
        refusal = NotAllowed(refusal.message, hint, code=refusal.code)
    if as_json:
        print(json.dumps(refusal_to_json(refusal, view), indent=2))
    else:
        print_refusal(refusal, view, as_json=False)


def _plan_to_json(procedure: Procedure, node: ClusterNode) -> dict[str, Any]:
    return {
        "title": procedure.title,
        "node": node.name or None,
        "member_id": node.row.member.hex_id if node.row else None,
        "warning": procedure.warning or None,
        "done": list(_get_replacement(procedure).members[0].platform.done),
        "summary": [f"{label}: {fact}" for label, fact in procedure.summary_with_outage],
        "outage": outage_to_json(procedure),
        "api_identity": procedure.api_identity,
        "reasons": list(procedure.reasons),
        "steps": steps_to_json(procedure),
    }


def _get_replacement(procedure: Procedure) -> Replacement:
    from etcdtui.procedures.replace.decision import Replacement

    return procedure.get_decision(Replacement)
