"""The maintenance command, which checks whether a node can be taken down now."""

from __future__ import annotations

import argparse
import json
from typing import TYPE_CHECKING, Any

from etcdtui.cli.cluster import load_cluster_config, print_probe_error, require_usable_kubeconfig
from etcdtui.cli.options import EXIT_UNKNOWN, Commands, SharedOptions
from etcdtui.cli.session import (
    EXIT_OK,
    EXIT_PARTIAL,
    LIST_LOCATIONS_TIMEOUT,
    find_member,
    open_cluster,
)
from etcdtui.errors import NotAllowed
from etcdtui.model.sources.wait_limits import (
    DIAGNOSIS_TIMEOUT,
)
from etcdtui.terminal_output import ColouredText, Tone, wrap_for_terminal
from etcdtui.text import sanitize

if TYPE_CHECKING:
    from etcdtui.config.clusters import ClusterConfig

_WEIGHT_SYMBOLS = {"ok": ("●", Tone.GOOD), "warning": ("▲", Tone.WARN)}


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
    from etcdtui.model.advice.node_maintenance import check_take_down
    from etcdtui.monitoring.diagnoses import diagnose_members

    with open_cluster(config) as (cluster, _):
        cluster.refresh_backup_listings(LIST_LOCATIONS_TIMEOUT)
        # Only a probe shows a member that is between two crashes.
        member_list = cluster.view().members.value
        member_ids = [member.id for member in member_list.members] if member_list else []
        view = diagnose_members(cluster, DIAGNOSIS_TIMEOUT, member_ids, on_error=print_probe_error)
        not_read = unread_to_json(view)
        try:
            member = find_member(view, node)
        except NotAllowed as refusal:
            _print_verdict(str(refusal), as_json, allowed=False, reasons=[], not_read=not_read)
            return EXIT_UNKNOWN
        verdict = check_take_down(view, member.id)
        reasons = [
            {"weight": reason.weight.value, "sentence": reason.message, "code": reason.code}
            for reason in verdict.reasons
        ]
        _print_verdict(verdict.message, as_json, allowed=verdict.allowed, reasons=reasons, not_read=not_read)
        return EXIT_OK if verdict.allowed else EXIT_PARTIAL


def _print_verdict(
    message: str,
    as_json: bool,
    *,
    allowed: bool,
    reasons: list[dict[str, Any]],
    not_read: list[dict[str, Any]],
) -> None:
    if as_json:
        verdict = {"allowed": allowed, "sentence": message, "reasons": reasons, "not_read": not_read}
        print(json.dumps(verdict, indent=2))
        return
    print(wrap_for_terminal(ColouredText((sanitize(message, 2000), Tone.GOOD if allowed else Tone.BAD))))
    for reason in reasons:
        symbol = _WEIGHT_SYMBOLS.get(reason["weight"], ("✗", Tone.BAD))
        print(wrap_for_terminal(ColouredText("  ", symbol, f" {sanitize(reason['sentence'], 2000)}")))
