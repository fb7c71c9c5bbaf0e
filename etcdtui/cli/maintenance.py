"""The maintenance command, which checks whether a node can be taken down now."""

from __future__ import annotations

import argparse
import json
from typing import TYPE_CHECKING, Any

from etcdtui.cli.cluster import cluster_config
from etcdtui.cli.options import UNKNOWN, Commands, Shared
from etcdtui.cli.session import DIAGNOSIS, GOOD, PLACES, SHORT, member_called, opened
from etcdtui.errors import NotAllowed
from etcdtui.terminal_output import fitted
from etcdtui.text import clean

if TYPE_CHECKING:
    from etcdtui.config.clusters import ClusterConfig


def register(commands: Commands, shared: Shared) -> None:
    """Add the ``maintenance`` command."""
    command = commands.add_parser(
        "maintenance",
        parents=[shared.where, shared.json],
        description="Check whether a control plane node can safely be taken down now, for example for a "
        "reboot. Changes nothing.",
        examples=("etcdtui maintenance masternode2",),
        codes={0: "the node can be taken down", 1: "it must stay up", 3: "the state is unknown"},
    )
    command.add_argument("node", metavar="NODE", help="the node that you want to take down")
    command.set_defaults(run=_run, error_exit_code=UNKNOWN)


def _run(options: argparse.Namespace) -> int:
    return maintenance(cluster_config(options), node=options.node, as_json=options.json)


def maintenance(config: ClusterConfig, *, node: str, as_json: bool) -> int:
    """Print whether the node can be taken down now. Return 0 if it can, 1 if not, and 3 if unknown."""
    from etcdtui.model.advice.maintenance import may_take_down
    from etcdtui.monitoring.diagnoses import diagnose_members

    with opened(config) as (cluster, _):
        cluster.look_at_places(PLACES)
        view = diagnose_members(cluster, DIAGNOSIS)
        try:
            member = member_called(view, node)
        except NotAllowed as unknown:
            _say(str(unknown), as_json, allowed=False, reasons=[])
            return UNKNOWN
        answer = may_take_down(view, member.id)
        reasons = [{"weight": r.weight.value, "sentence": r.sentence, "code": r.code} for r in answer.reasons]
        _say(answer.sentence, as_json, allowed=answer.allowed, reasons=reasons)
        return GOOD if answer.allowed else SHORT


def _say(sentence: str, as_json: bool, *, allowed: bool, reasons: list[dict[str, Any]]) -> None:
    if as_json:
        print(json.dumps({"allowed": allowed, "sentence": sentence, "reasons": reasons}, indent=2))
        return
    print(fitted(clean(sentence, 2000)))
    for reason in reasons:
        sign = {"ok": "●", "warning": "▲"}.get(reason["weight"], "✗")
        print(fitted(f"  {sign} {clean(reason['sentence'], 2000)}"))
