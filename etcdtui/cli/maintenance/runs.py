"""The forms of the maintenance command that do more than ask."""

from __future__ import annotations

import argparse
import json
import sys
from typing import TYPE_CHECKING

from etcdtui.advice_text import Advice
from etcdtui.cli.name_fields import names_to_json, print_cluster_name
from etcdtui.cli.options import EXIT_UNKNOWN
from etcdtui.cli.procedure import plan_and_run, show_plan
from etcdtui.cli.session import (
    EXIT_FAILED,
    EXIT_OK,
    EXIT_PARTIAL,
    find_member,
    find_node,
    open_cluster,
    print_refusal,
    run_to_completion,
)
from etcdtui.cli.terminal_output import print_wrapped
from etcdtui.errors import NotAllowed
from etcdtui.text import format_duration, sanitize

if TYPE_CHECKING:
    from etcdtui.config.clusters import ClusterConfig


def reboot_all_nodes(config: ClusterConfig, options: argparse.Namespace) -> int:
    from etcdtui.procedures.maintenance.rolling import RollingRequest

    request = RollingRequest(options.reboot_command, _get_wait_seconds(options))
    return plan_and_run(
        config,
        lambda _: request,
        dry_run=False,
        yes=options.yes,
        as_json=options.json,
        verbose=options.verbose,
    )


def prepare_node(config: ClusterConfig, options: argparse.Namespace) -> int:
    """Return 0 only with a yes."""
    from etcdtui.procedures.maintenance.prepare import plan_when_possible

    with open_cluster(config) as (cluster, operations):
        print_cluster_name(cluster.view(), options.json)
        refusal_code = EXIT_UNKNOWN
        try:
            member = find_member(cluster.view(), options.node)
            refusal_code, seconds = EXIT_PARTIAL, _get_wait_seconds(options) if options.yes else 0.0
            procedure = plan_when_possible(operations.plan, cluster, member.id, seconds, _announce_wait)
        except NotAllowed as refusal:
            print_refusal(refusal, cluster.view(), options.json)
            return refusal_code
        if not options.yes:
            return show_plan(procedure, cluster.view(), dry_run=False, as_json=options.json)
        exit_code = run_to_completion(
            procedure, operations, cluster.view(), yes=True, as_json=options.json, verbose=options.verbose
        )
        # A store that has failed does not take the yes back.
        return EXIT_PARTIAL if exit_code == EXIT_FAILED else EXIT_OK


def end_turn(config: ClusterConfig, options: argparse.Namespace) -> int:
    """Wait for the prepared node, or give its reservation back."""
    from etcdtui.procedures.maintenance.await_return import await_return
    from etcdtui.procedures.maintenance.reservations import release_node

    with open_cluster(config) as (cluster, _):
        print_cluster_name(cluster.view(), options.json)
        try:
            node = find_node(cluster.view(), options.node)
            if options.awaits:
                member = find_member(cluster.view(), options.node)
                message = await_return(cluster, node, member.id, _get_wait_seconds(options))
            else:
                message = release_node(cluster, node.name, may_be_foreign=options.yes)
        except NotAllowed as refusal:
            print_refusal(refusal, cluster.view(), options.json)
            return EXIT_FAILED
        event = {"event": "finished", "procedure": "", "ending": "done", "sentence": message}
        if options.json:
            print(json.dumps({**event, **names_to_json(cluster.view())}))
        else:
            print_wrapped(sanitize(message, 2000))
        return EXIT_OK


def _get_wait_seconds(options: argparse.Namespace) -> float:
    from etcdtui.procedures.maintenance.decision import DEFAULT_WAIT_SECONDS

    return DEFAULT_WAIT_SECONDS if options.wait is None else float(options.wait)


def _announce_wait(refusal: NotAllowed, seconds: float) -> None:
    lead_in = f"etcdtui: waiting for up to {format_duration(seconds)}."
    print_wrapped(Advice(lead_in, sanitize(str(refusal), 2000)), sys.stderr)
