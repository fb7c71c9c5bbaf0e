"""The backup, backups and prune commands, which are suitable for cron, systemd timers and pipelines."""

from __future__ import annotations

import argparse
import json
import sys
from pathlib import Path
from typing import TYPE_CHECKING

from etcdtui.advice_text import Advice
from etcdtui.cli.cluster import load_cluster_config
from etcdtui.cli.name_fields import names_to_json, print_cluster_name
from etcdtui.cli.options import EXIT_UNKNOWN, Commands, SharedOptions
from etcdtui.cli.session import (
    EXIT_FAILED,
    EXIT_OK,
    EXIT_PARTIAL,
    LIST_LOCATIONS_TIMEOUT,
    check_names,
    open_cluster,
    print_access_faults,
    print_refusal,
    run_to_completion,
)
from etcdtui.cli.terminal_output import print_warning, print_wrapped, wrap_for_terminal
from etcdtui.errors import NotAllowed
from etcdtui.guidance.current_hints import format_cli_command
from etcdtui.guidance.next_step import NextStepKind

if TYPE_CHECKING:
    from etcdtui.cli.backup import prometheus_metrics
    from etcdtui.config.clusters import ClusterConfig
    from etcdtui.model.backups.retention import RetentionRule
    from etcdtui.procedures.service import Operations


def register(commands: Commands, shared: SharedOptions) -> None:
    """Add the ``backup``, ``backups`` and ``prune`` commands."""
    backup_parser = commands.add_parser(
        "backup",
        parents=[shared.cluster, shared.events, shared.metrics, shared.keep],
        description="Take an etcd backup, verify it, and copy it to this machine and the configured stores.",
        examples=("etcdtui backup", "etcdtui backup --keep last=7,weekly=4 --yes"),
        codes={
            0: "the backup is verified and stored in every location",
            1: "the backup is verified, but copying or pruning failed",
            2: "no verified backup was made",
        },
    )
    backup_parser.add_argument(
        "--store", action="append", metavar="NAME", help="upload only to this store (can be repeated)"
    )
    backup_parser.add_argument(
        "--host", metavar="NAME", help="take the backup on this host (default: the best one)"
    )
    backup_parser.add_argument(
        "--second-node", action="store_true", help="also copy the backup to a second control plane node"
    )
    backup_parser.add_argument(
        "--force", action="store_true", help="back up even without the API or during a rollout"
    )
    backup_parser.set_defaults(run=_run_backup_command)

    list_parser = commands.add_parser(
        "backups",
        parents=[shared.cluster, shared.json, shared.metrics],
        description="List the backups on the nodes, on this machine and in the configured stores.",
        examples=("etcdtui backups",),
        codes={
            0: "the last verified backup is recent and stored off the cluster",
            1: "there is no such backup",
            3: "unknown, because a location is not responding",
        },
    )
    list_parser.set_defaults(run=_run_backups_command, error_exit_code=EXIT_UNKNOWN)

    prune_parser = commands.add_parser(
        "prune",
        parents=[shared.cluster, shared.events, shared.keep],
        description="Remove old backups according to your retention rules. Without --yes, only list the "
        "backups that would be removed.",
        examples=("etcdtui prune --keep last=7,weekly=4", "etcdtui prune --yes"),
        codes={
            0: "nothing is left to remove",
            1: "nothing was removed, because --yes was not given",
            2: "a backup could not be removed, or a location could not be listed",
        },
    )
    prune_parser.set_defaults(run=_run_prune_command)


def _run_backup_command(options: argparse.Namespace) -> int:
    import time

    from etcdtui.cli.backup import prometheus_metrics

    cluster_name = vars(options).get("cluster", "")
    failure_metrics = prometheus_metrics.format_failed_backup_metrics(cluster_name, time.time())
    with prometheus_metrics.MetricsFile(options.metrics_file, failure_metrics) as metrics:
        config = load_cluster_config(options)
        metrics.record_start(prometheus_metrics.BACKUP_START_METRIC, config.name)
        return take_backup(
            _override_retention(config, options.keep),
            host=options.host,
            stores=options.store,
            second_node=options.second_node,
            force=options.force,
            yes=options.yes,
            as_json=options.json,
            verbose=options.verbose,
            metrics=metrics,
        )


def _run_backups_command(options: argparse.Namespace) -> int:
    return list_backups(load_cluster_config(options), as_json=options.json, metrics_path=options.metrics_file)


def _run_prune_command(options: argparse.Namespace) -> int:
    config = _override_retention(load_cluster_config(options), options.keep)
    return prune_backups(config, yes=options.yes, as_json=options.json, verbose=options.verbose)


def _override_retention(config: ClusterConfig, rule: RetentionRule | None) -> ClusterConfig:
    """Return the configuration with ``rule``, if given, applied to this machine and to every location that
    already has a retention rule. If flags have selected the cluster, it also protects backups on the hosts.
    """
    from dataclasses import replace

    if rule is None:
        return config
    stores = tuple(store if store.keep.is_empty else replace(store, keep=rule) for store in config.stores)
    backups = replace(config.backups, keep=rule)
    if not backups.keep_on_hosts.is_empty:
        backups = replace(backups, keep_on_hosts=rule)
    elif config.unqualified_name or config.flags_name:
        backups = replace(backups, host_minimum=backups.host_minimum.widen(rule))
    return replace(config, backups=backups, stores=stores)


def take_backup(
    config: ClusterConfig,
    *,
    host: str | None,
    stores: list[str] | None,
    second_node: bool = False,
    force: bool = False,
    yes: bool,
    as_json: bool,
    verbose: bool = False,
    metrics: prometheus_metrics.MetricsFile,
) -> int:
    """Take a backup and return the exit code.

    0: it is verified and stored in every location. 1: it is verified, but a later step failed. 2: there is no
    verified backup.
    """
    from etcdtui.cli.backup import prometheus_metrics
    from etcdtui.procedures.backup.backup_plan import BackupRequest, find_store_problems
    from etcdtui.procedures.backup.decision import BackupDecision

    configured_stores = [store.name for store in config.stores]
    check_names("store", stores or (), configured_stores)
    with open_cluster(config) as (cluster, operations):
        print_cluster_name(cluster.view(), as_json)
        exit_code = EXIT_FAILED
        try:
            _warn_about_interrupted_runs(operations)
            hosts = [host_state.name for host_state in cluster.view().hosts]
            if host and hosts:
                host = cluster.view().resolve_host_name(host)
                check_names("host", [host], hosts)
            for problem in find_store_problems(cluster.view(), stores or configured_stores):
                print_warning(f"a store is failing: {problem}")
            procedure = operations.plan(BackupRequest(host, stores, second_node, force))
            exit_code = run_to_completion(
                procedure, operations, cluster.view(), yes=yes, as_json=as_json, verbose=verbose
            )
            if second_node and not procedure.get_decision(BackupDecision).second:
                exit_code = max(exit_code, EXIT_PARTIAL)  # no other node could take the copy
        except NotAllowed as refusal:
            print_refusal(refusal, cluster.view(), as_json)
        finally:  # always, so that the file never keeps the result of an earlier run
            is_left_to_other_run = metrics.has_other_writer and exit_code == EXIT_FAILED
            if metrics.path is not None and not is_left_to_other_run:
                view = cluster.refresh_backup_listings(LIST_LOCATIONS_TIMEOUT)
                metrics.write(prometheus_metrics.format_backup_metrics(view, success=exit_code == EXIT_OK))
        return exit_code


def list_backups(config: ClusterConfig, *, as_json: bool, metrics_path: Path | None) -> int:
    """Print the backups and return the exit code.

    0: the last verified backup is recent and off the cluster. 1: it is not. 3: an unreachable location may
    have such a backup.
    """
    from etcdtui.cli.backup import backups_text, prometheus_metrics
    from etcdtui.model.backups.locations import LocationKind
    from etcdtui.model.cluster.storage.backup_inventory import find_latest_current_backup

    with open_cluster(config) as (cluster, _):
        view = cluster.refresh_backup_listings(LIST_LOCATIONS_TIMEOUT)
        if metrics_path is not None:
            prometheus_metrics.MetricsFile(metrics_path, "").write(
                prometheus_metrics.format_backup_metrics(view)
            )
        if as_json:
            print(json.dumps(backups_text.backups_to_json(view), indent=2))
        else:
            print_cluster_name(view, as_json)
            header, *lines = backups_text.format_backup_table(view)
            print(wrap_for_terminal(header))
            for index, line in enumerate(lines):
                is_backup_row = index < len(view.known_backups)  # listing errors follow the table
                wrap_column = header.index("WHERE") if is_backup_row else 0
                print(wrap_for_terminal(line, column=wrap_column))
            print_access_faults(view, " ".join(lines))
        last_verified = find_latest_current_backup(view)
        is_protected = (
            last_verified is not None
            and last_verified.is_off_cluster
            and last_verified.taken_at is not None
            and view.now - last_verified.taken_at <= cluster.backup_locations.max_age
        )
        has_unlisted_off_cluster_location = any(
            location.kind is not LocationKind.HOST for location, _ in backups_text.iter_listing_errors(view)
        )
        if is_protected:
            return EXIT_OK
        return EXIT_UNKNOWN if has_unlisted_off_cluster_location else EXIT_PARTIAL


def prune_backups(config: ClusterConfig, *, yes: bool, as_json: bool, verbose: bool = False) -> int:
    """Remove old backups and return the exit code.

    0: nothing is left to remove. 1: there are backups to remove, but --yes is missing. 2: a removal failed,
    or a location with a retention rule could not be listed.
    """
    from etcdtui.cli.backup import backups_text
    from etcdtui.cli.runs.headless import Console, run_headless
    from etcdtui.procedures.backup.prune_plan import PruneRequest
    from etcdtui.procedures.backup.prune_steps import make_rule_lookup
    from etcdtui.procedures.states import Ending

    with open_cluster(config) as (cluster, operations):
        print_cluster_name(cluster.view(), as_json)
        cluster.refresh_backup_listings(LIST_LOCATIONS_TIMEOUT)
        try:
            procedure = operations.plan(PruneRequest())
        except NotAllowed as refusal:
            print_refusal(refusal, cluster.view(), as_json)
            return EXIT_FAILED
        console = Console(
            procedure,
            yes=yes,
            as_json=as_json,
            verbose=verbose,
            advise=operations.advise_after_run,
            names=names_to_json(cluster.view()),
        )
        finished = run_headless(console, operations.run)
        get_rule = make_rule_lookup(cluster.backup_locations)
        # With no rule at all, only the hosts are pruned, and that depends on every location.
        has_rule = any(not rule.is_empty for rule in cluster.backup_locations.rules)
        listing_errors = [
            message
            for location, message in backups_text.iter_listing_errors(cluster.view())
            if not (has_rule and get_rule(location).is_empty)
        ]
        for message in listing_errors:
            print_warning(f"{message} Nothing was removed there.")
        if listing_errors and not as_json:
            print_access_faults(cluster.view(), " ".join(listing_errors))
        if finished.ending is Ending.DONE:
            return EXIT_FAILED if listing_errors else EXIT_OK
        needs_confirmation = finished.ending is Ending.CANCELLED and not yes
        return EXIT_PARTIAL if needs_confirmation else EXIT_FAILED


def _warn_about_interrupted_runs(operations: Operations) -> None:
    """Remind the user of interrupted runs before a new one starts."""
    interrupted = operations.list_interrupted_runs(query_hosts=False)
    if interrupted and (step := operations.advise_after_run(interrupted[0].id)):
        advice = step.message
        if step.kind is NextStepKind.BACKUP:
            advice = "This backup takes its place. To close it, abandon it (:resume in the dashboard)."
        print_warning(Advice(interrupted[0].message, advice))
    if len(interrupted) > 1:
        print_wrapped(
            Advice(f"etcdtui: To see {len(interrupted) - 1} more, run:", format_cli_command("resume")),
            sys.stderr,
        )
