"""The backup, backups and prune commands, which are suitable for cron, systemd timers and pipelines."""

from __future__ import annotations

import argparse
import json
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING

from etcdtui.cli.cluster import cluster_config
from etcdtui.cli.options import UNKNOWN, Commands, Shared
from etcdtui.cli.session import (
    GOOD,
    NONE,
    PLACES,
    SHORT,
    STORES,
    check_names,
    opened,
    print_refusal,
    run_to_end,
)
from etcdtui.errors import ConfigError, NotAllowed
from etcdtui.model.hints import name_command
from etcdtui.terminal_output import fitted, tell

if TYPE_CHECKING:
    from etcdtui.cli.backup import prometheus
    from etcdtui.config.clusters import ClusterConfig
    from etcdtui.model.backups.retention import Rule
    from etcdtui.procedures.service import Operations


def register(commands: Commands, shared: Shared) -> None:
    """Add the ``backup``, ``backups`` and ``prune`` commands."""
    take = commands.add_parser(
        "backup",
        parents=[shared.where, shared.events, shared.metrics, shared.keep],
        description="Take an etcd backup, verify it, and copy it to this machine and the configured stores.",
        examples=("etcdtui backup", "etcdtui backup --keep last=7,weekly=4 --yes"),
        codes={
            0: "the backup is verified and stored in every location",
            1: "the backup is verified, but copying or pruning failed",
            2: "no verified backup was made",
        },
    )
    take.add_argument(
        "--store", action="append", metavar="NAME", help="upload only to this store (can be repeated)"
    )
    take.add_argument("--host", metavar="NAME", help="take the backup on this host (default: the best one)")
    take.add_argument(
        "--second-node", action="store_true", help="also copy the backup to a second control plane node"
    )
    take.set_defaults(run=_backup)

    listed = commands.add_parser(
        "backups",
        parents=[shared.where, shared.json, shared.metrics],
        description="List the backups on the nodes, on this machine and in the configured stores.",
        examples=("etcdtui backups",),
        codes={
            0: "the last verified backup is recent and stored off the cluster",
            1: "there is no such backup",
            3: "unknown, because a location is not responding",
        },
    )
    listed.set_defaults(run=_backups, error_exit_code=UNKNOWN)

    removal = commands.add_parser(
        "prune",
        parents=[shared.where, shared.events, shared.keep],
        description="Remove old backups according to your retention rules. Without --yes, only list the "
        "backups that would be removed.",
        examples=("etcdtui prune --keep last=7,weekly=4", "etcdtui prune --yes"),
        codes={
            0: "nothing is left to remove",
            1: "nothing was removed, because --yes was not given",
            2: "a backup could not be removed, or a location could not be listed",
        },
    )
    removal.set_defaults(run=_prune)


def _backup(options: argparse.Namespace) -> int:
    import time

    from etcdtui.cli.backup import prometheus

    failed = prometheus.failed(vars(options).get("cluster", ""), time.time())
    with prometheus.MetricsFile(options.metrics_file, failed) as metrics:
        return backup(
            _kept_by(cluster_config(options), options.keep),
            host=options.host,
            stores=options.store,
            second_node=options.second_node,
            yes=options.yes,
            as_json=options.json,
            verbose=options.verbose,
            metrics=metrics,
        )


def _backups(options: argparse.Namespace) -> int:
    return backups(cluster_config(options), as_json=options.json, metrics=options.metrics_file)


def _prune(options: argparse.Namespace) -> int:
    chosen = _kept_by(cluster_config(options), options.keep)
    return prune(chosen, yes=options.yes, as_json=options.json, verbose=options.verbose)


def _kept_by(config: ClusterConfig, rule: Rule | None) -> ClusterConfig:
    """Return the configuration with ``rule``, if given, applied to this machine and to every location that
    already has a retention rule.
    """
    from dataclasses import replace

    if rule is None:
        return config
    stores = tuple(store if store.keep.empty else replace(store, keep=rule) for store in config.stores)
    on_hosts = config.backups.keep_on_hosts if config.backups.keep_on_hosts.empty else rule
    return replace(config, backups=replace(config.backups, keep=rule, keep_on_hosts=on_hosts), stores=stores)


def backup(
    config: ClusterConfig,
    *,
    host: str | None,
    stores: list[str] | None,
    second_node: bool = False,
    yes: bool,
    as_json: bool,
    verbose: bool = False,
    metrics: prometheus.MetricsFile,
) -> int:
    """Take a backup and return the exit code.

    0: it is verified and stored in every location. 1: it is verified, but a later step failed. 2: there is no
    verified backup.
    """
    from etcdtui.cli.backup import prometheus
    from etcdtui.monitoring.readiness import places_listed
    from etcdtui.procedures.backup.plan import BackupRequest, find_store_problems

    configured = [store.name for store in config.stores]
    check_names("store", stores or (), configured)
    with opened(config) as (cluster, operations):
        code = NONE
        try:
            _mention(operations)
            hosts = [host_state.name for host_state in cluster.view().hosts]
            check_names("host", [host] if host and hosts else (), hosts)
            for problem in find_store_problems(cluster.wait(places_listed, STORES), stores or configured):
                tell(f"etcdtui: a store is failing: {problem}", sys.stderr)
            procedure = operations.plan(BackupRequest(host, stores, second_node))
            code = run_to_end(procedure, operations, yes=yes, as_json=as_json, verbose=verbose)
            if second_node and not procedure.decided.second:
                code = max(code, SHORT)  # no other node could take the copy
        except NotAllowed as refusal:
            print_refusal(refusal, as_json)
        finally:  # always, so that the file never keeps the result of an earlier run
            if metrics.path is not None:
                metrics.write(prometheus.text(cluster.look_at_places(PLACES), success=code == GOOD))
        return code


def backups(config: ClusterConfig, *, as_json: bool, metrics: Path | None) -> int:
    """Print the backups and return the exit code.

    0: the last verified backup is recent and off the cluster. 1: it is not. 3: an unreachable location may
    have such a backup.
    """
    from etcdtui.cli.backup import backups_text as listing
    from etcdtui.cli.backup import prometheus
    from etcdtui.model.backups.locations import LocationKind
    from etcdtui.model.cluster.backup_inventory import last_proven

    with opened(config) as (cluster, _):
        view = cluster.look_at_places(PLACES)
        if metrics is not None:
            prometheus.MetricsFile(metrics, "").write(prometheus.text(view))
        if as_json:
            print(json.dumps(listing.as_json(view), indent=2))
        else:
            header, *lines = listing.table(view)
            print(fitted(header))
            for number, line in enumerate(lines):
                print(fitted(line, column=header.index("WHERE") if number < len(view.known_backups) else 0))
        last = last_proven(view)
        good = (
            last is not None
            and last.off_cluster
            and last.taken is not None
            and view.now - last.taken <= cluster.backup_locations.max_age
        )
        could_have = any(place.kind is not LocationKind.HOST for place, _ in listing.silent(view))
        if good:
            return GOOD
        return UNKNOWN if could_have else SHORT


def prune(config: ClusterConfig, *, yes: bool, as_json: bool, verbose: bool = False) -> int:
    """Remove old backups and return the exit code.

    0: nothing is left to remove. 1: there are backups to remove, but --yes is missing. 2: a removal failed,
    or a location with a retention rule could not be listed.
    """
    from etcdtui.cli.backup import backups_text as listing
    from etcdtui.cli.runs.headless import Console, run
    from etcdtui.procedures.backup.prune_plan import PruneRequest
    from etcdtui.procedures.backup.prune_steps import rules_of
    from etcdtui.procedures.states import Ending

    if all(rule.empty for rule in _rules(config)):
        sentence = f"{config.name} has no retention rule, so no backups were removed."
        raise ConfigError(sentence, "Set keep in clusters.toml, or pass --keep.")
    with opened(config) as (cluster, operations):
        cluster.look_at_places(PLACES)
        try:
            procedure = operations.plan(PruneRequest())
        except NotAllowed as refusal:
            print_refusal(refusal, as_json)
            return NONE
        console = Console(procedure, yes=yes, as_json=as_json, verbose=verbose)
        finished = run(console, operations.run)
        rule_of = rules_of(cluster.backup_locations)
        silent = [sentence for place, sentence in listing.silent(cluster.view()) if not rule_of(place).empty]
        for sentence in silent:
            tell(f"etcdtui: {sentence} Nothing was removed there.", sys.stderr)
        if finished.ending is Ending.DONE:
            return NONE if silent else GOOD
        return SHORT if finished.ending is Ending.CANCELLED and not yes else NONE


def _rules(config: ClusterConfig) -> Iterator[Rule]:
    yield from (config.backups.keep, config.backups.keep_on_hosts)
    yield from (store.keep for store in config.stores)


def _mention(operations: Operations) -> None:
    """Remind the user of interrupted runs before a new one starts."""
    left = operations.interrupted(look=False)
    if left:
        command = name_command("resume", left[0].id)
        tell(f"etcdtui: {left[0].sentence} To continue it, run: {command}", sys.stderr)
    if len(left) > 1:
        tell(f"etcdtui: To see {len(left) - 1} more, run: {name_command('resume')}", sys.stderr)
