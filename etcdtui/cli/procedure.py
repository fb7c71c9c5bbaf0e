"""Commands that plan a procedure and run it with ``--yes``."""

from __future__ import annotations

import argparse
import json
import sys
from collections.abc import Callable
from contextlib import suppress
from typing import TYPE_CHECKING

from etcdtui.cli.backup.automatic_fetch import plan_after_fetch
from etcdtui.cli.cluster import load_cluster_config
from etcdtui.cli.name_fields import names_to_json, print_cluster_name
from etcdtui.cli.options import Commands, SharedOptions
from etcdtui.cli.runs.plan_text import make_plan_event, print_plan
from etcdtui.cli.session import (
    EXIT_FAILED,
    EXIT_OK,
    EXIT_PARTIAL,
    find_member,
    find_node,
    open_cluster,
    print_access_faults,
    print_refusal,
    print_unread_sources,
    run_to_completion,
)
from etcdtui.cli.terminal_output import print_wrapped, wrap_for_terminal
from etcdtui.errors import NotAllowed, NothingToDo
from etcdtui.text import sanitize

if TYPE_CHECKING:
    from etcdtui.config.clusters import ClusterConfig
    from etcdtui.model.cluster.view import ClusterView
    from etcdtui.monitoring import Cluster
    from etcdtui.procedures.engine.procedure import Procedure
    from etcdtui.procedures.planning import PlanRequest


def register(commands: Commands, shared: SharedOptions) -> None:
    """Add the ``defrag`` and ``fix`` commands."""

    def add_command(
        name: str, description: str, example: str, run: Callable[[argparse.Namespace], int]
    ) -> argparse.ArgumentParser:
        command = commands.add_parser(
            name,
            parents=[shared.cluster, shared.events],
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
        "defrag",
        "Defragment the members one at a time to reclaim disk space.",
        "etcdtui defrag",
        _run_defrag_command,
    )
    fix_parser = add_command(
        "fix",
        "Diagnose an unhealthy member and repair it in place.",
        "etcdtui fix masternode3",
        _run_fix_command,
    )
    fix_parser.add_argument("node", metavar="NODE", help="the node whose member needs repair")
    fix_parser.add_argument(
        "--no-backup", action="store_true", help="clear a NOSPACE alarm without a backup first"
    )


def _run_defrag_command(options: argparse.Namespace) -> int:
    from etcdtui.procedures.repair.defragment_plan import DefragmentRequest

    return _run_with_options(options, lambda cluster: DefragmentRequest())


def _run_fix_command(options: argparse.Namespace) -> int:
    from etcdtui.monitoring.diagnoses import diagnose_members
    from etcdtui.procedures.repair.member_plan import RepairRequest

    def make_request(cluster: Cluster) -> PlanRequest:
        view = cluster.view()
        if find_node(view, options.node).row is None:  # the refusal names a step, which needs the causes
            view = diagnose_members(cluster)
        return RepairRequest(find_member(view, options.node).id, takes_backup=not options.no_backup)

    return _run_with_options(options, make_request, needs_metrics=True)


def _run_with_options(
    options: argparse.Namespace,
    make_request: Callable[[Cluster], PlanRequest],
    *,
    needs_metrics: bool = False,
) -> int:
    config = load_cluster_config(options)
    return plan_and_run(
        config,
        make_request,
        dry_run=options.dry_run,
        yes=options.yes,
        as_json=options.json,
        verbose=options.verbose,
        needs_metrics=needs_metrics,
    )


def plan_and_run(
    config: ClusterConfig,
    make_request: Callable[[Cluster], PlanRequest],
    *,
    dry_run: bool,
    yes: bool,
    as_json: bool,
    verbose: bool = False,
    needs_metrics: bool = False,
) -> int:
    """Plan a procedure, run it if ``yes`` is set, and return the exit code.

    0: it is done, or the plan was shown as requested. 1: a step was skipped, or --yes is missing. 2: it is
    not done. ``needs_metrics`` means that the plan depends on the members' metrics.
    """
    from etcdtui.monitoring.readiness import METRICS_WAIT_TIMEOUT, has_enough_metrics

    with open_cluster(config) as (cluster, operations):
        print_cluster_name(cluster.view(), as_json)
        if needs_metrics:
            cluster.wait(has_enough_metrics, METRICS_WAIT_TIMEOUT)
        try:
            request = make_request(cluster)
            procedure = plan_after_fetch(operations, lambda: operations.plan(request))
        except NothingToDo as outcome:
            _print_nothing_to_do(outcome, cluster.view(), as_json)
            return EXIT_OK
        except NotAllowed as refusal:
            print_refusal(refusal, cluster.view(), as_json)
            return EXIT_FAILED
        if not as_json:
            with suppress(OSError):  # a run goes on without its output
                print_access_faults(cluster.view())
        if dry_run or not yes:
            return show_plan(procedure, cluster.view(), dry_run=dry_run, as_json=as_json)
        return run_to_completion(
            procedure, operations, cluster.view(), yes=yes, as_json=as_json, verbose=verbose
        )


def show_plan(procedure: Procedure, view: ClusterView, *, dry_run: bool, as_json: bool) -> int:
    if as_json:
        print(json.dumps({**make_plan_event(procedure), **names_to_json(view)}))
    else:
        print_plan(procedure)
    if dry_run:
        return EXIT_OK
    print_wrapped("etcdtui: nothing was run. Add --yes to run this plan.", sys.stderr)
    return EXIT_PARTIAL


def _print_nothing_to_do(outcome: NothingToDo, view: ClusterView, as_json: bool) -> None:
    """Report that the goal is already reached. In JSON, this is the event that ends a successful run."""
    from etcdtui.cli.health.status_text import unread_to_json
    from etcdtui.cli.runs.headless import item_groups_to_json
    from etcdtui.procedures.engine.item_groups import NoItemToChange

    if as_json:
        event: dict[str, object] = {"event": "finished", "procedure": "", "ending": "done"}
        event["sentence"] = outcome.message
        event["not_read"] = unread_to_json(view)
        if isinstance(outcome, NoItemToChange):
            event["objects"] = item_groups_to_json(outcome.item_groups)
        print(json.dumps({**event, **names_to_json(view)}))
    else:
        print(wrap_for_terminal(sanitize(str(outcome), 4000)))
        print_unread_sources(view)
