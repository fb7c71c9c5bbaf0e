"""Commands that plan a procedure and run it with ``--yes``."""

from __future__ import annotations

import argparse
import json
import sys
from collections.abc import Callable
from typing import TYPE_CHECKING

from etcdtui.cli.cluster import cluster_config
from etcdtui.cli.options import Commands, Shared
from etcdtui.cli.runs.plan_text import show
from etcdtui.cli.session import GOOD, NONE, SHORT, member_called, opened, print_refusal, run_to_end
from etcdtui.errors import NotAllowed, NothingToDo
from etcdtui.terminal_output import fitted, tell
from etcdtui.text import clean

if TYPE_CHECKING:
    from etcdtui.config.clusters import ClusterConfig
    from etcdtui.monitoring import Cluster
    from etcdtui.procedures.planning import PlanRequest


def register(commands: Commands, shared: Shared) -> None:
    """Add the ``defrag`` and ``fix`` commands."""

    def add_command(
        name: str, description: str, example: str, run: Callable[[argparse.Namespace], int]
    ) -> argparse.ArgumentParser:
        command = commands.add_parser(
            name,
            parents=[shared.where, shared.events],
            description=f"{description} Without --yes, only show the plan.",
            examples=(f"{example} --dry-run", f"{example} --yes"),
            codes={
                0: "done, nothing to do, or the plan was shown with --dry-run",
                1: "a step was skipped, or --yes was not given",
                2: "the procedure was refused or did not finish",
            },
        )
        command.add_argument(
            "--dry-run", action="store_true", help="show the plan and its commands without running them"
        )
        command.add_argument(
            "--yes", action="store_true", help="run the plan, and confirm every step that loses no data"
        )
        command.set_defaults(run=run)
        return command

    add_command(
        "defrag", "Defragment the members one at a time to reclaim disk space.", "etcdtui defrag", _defragment
    )
    fix_parser = add_command(
        "fix", "Diagnose an unhealthy member and repair it in place.", "etcdtui fix masternode3", _fix
    )
    fix_parser.add_argument("node", metavar="NODE", help="the node whose member needs repair")


def _defragment(options: argparse.Namespace) -> int:
    from etcdtui.procedures.repair.defragment_plan import DefragmentRequest

    return _run(options, lambda cluster: DefragmentRequest())


def _fix(options: argparse.Namespace) -> int:
    from etcdtui.procedures.repair.member_plan import RepairRequest

    def request(cluster: Cluster) -> PlanRequest:
        return RepairRequest(member_called(cluster.view(), options.node).id)

    config = cluster_config(options)
    return run(
        config,
        request,
        dry_run=options.dry_run,
        yes=options.yes,
        as_json=options.json,
        verbose=options.verbose,
        measure=True,
    )


def _run(options: argparse.Namespace, request: Callable[[Cluster], PlanRequest]) -> int:
    config = cluster_config(options)
    return run(
        config,
        request,
        dry_run=options.dry_run,
        yes=options.yes,
        as_json=options.json,
        verbose=options.verbose,
    )


def run(
    config: ClusterConfig,
    request: Callable[[Cluster], PlanRequest],
    *,
    dry_run: bool,
    yes: bool,
    as_json: bool,
    verbose: bool = False,
    measure: bool = False,
) -> int:
    """Plan a procedure, run it if ``yes`` is set, and return the exit code.

    0: it is done, or the plan was shown as requested. 1: a step was skipped, or --yes is missing. 2: it is
    not done. ``needs_metrics`` means that the plan depends on the members' metrics.
    """
    from etcdtui.monitoring.readiness import MEASURE, is_measured

    with opened(config) as (cluster, operations):
        if measure:
            cluster.wait(is_measured, MEASURE)
        try:
            procedure = operations.plan(request(cluster))
        except NotAllowed as refusal:
            if isinstance(refusal, NothingToDo):
                _nothing_to_do(refusal, as_json)
                return GOOD
            print_refusal(refusal, as_json)
            return NONE
        if dry_run or not yes:
            show(procedure, as_json=as_json)
            if not dry_run:
                tell("etcdtui: nothing was run. Add --yes to run this plan.", sys.stderr)
            return GOOD if dry_run else SHORT
        return run_to_end(procedure, operations, yes=yes, as_json=as_json, verbose=verbose)


def _nothing_to_do(told: NothingToDo, as_json: bool) -> None:
    """Report that the goal is already reached. In JSON, this is the event that ends a successful run."""
    if as_json:
        print(json.dumps({"event": "finished", "procedure": "", "ending": "done", "sentence": told.message}))
    else:
        print(fitted(clean(str(told), 4000)))
