"""`etcdtui maintenance`: whether a node may go down now."""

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
    """``etcdtui maintenance``."""
    command = commands.add_parser(
        "maintenance",
        parents=[shared.where, shared.json],
        codes="0 it may, 1 it may not, 3 not known",
    )
    command.add_argument("node", metavar="NODE")
    command.set_defaults(run=_run, could_not=UNKNOWN)


def _run(options: argparse.Namespace) -> int:
    return maintenance(cluster_config(options), node=options.node, as_json=options.json)


def maintenance(config: ClusterConfig, *, node: str, as_json: bool) -> int:
    """Exit codes 0: it may go down now; 1: it may not; 3: unknown."""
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
