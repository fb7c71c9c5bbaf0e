"""Downloads a backup from a host or a store without the user interface."""

from __future__ import annotations

import argparse
import json
from pathlib import Path
from typing import TYPE_CHECKING

from etcdtui.cli.cluster import load_cluster_config
from etcdtui.cli.name_fields import names_to_json, print_cluster_name
from etcdtui.cli.options import Commands, SharedOptions, parse_local_path
from etcdtui.cli.session import (
    EXIT_FAILED,
    EXIT_OK,
    LIST_LOCATIONS_TIMEOUT,
    check_names,
    open_cluster,
    print_refusal,
    run_to_completion,
)
from etcdtui.errors import NotAllowed
from etcdtui.text import sanitize

if TYPE_CHECKING:
    from etcdtui.config.clusters import ClusterConfig


def register(commands: Commands, shared: SharedOptions) -> None:
    """Add the ``fetch`` command."""
    command = commands.add_parser(
        "fetch",
        parents=[shared.cluster, shared.events],
        description="Download a backup from a host or a store to this machine, decrypt or unpack it, "
        "and verify it.",
        examples=("etcdtui fetch 2025-03-14_020000",),
        codes={0: "the backup is on this machine and verified", 2: "it could not be fetched or verified"},
    )
    command.add_argument("stamp", metavar="STAMP", help="the backup's time stamp, from etcdtui backups")
    command.add_argument(
        "--store", metavar="NAME", help="download from this store (default: the best location)"
    )
    command.add_argument(
        "--identity",
        type=parse_local_path,
        metavar="FILE",
        help="decrypt with this file instead of the configured age_identity",
    )
    command.set_defaults(run=_run_fetch_command)


def _run_fetch_command(options: argparse.Namespace) -> int:
    identity = options.identity.absolute() if options.identity else None
    return fetch_backup(
        load_cluster_config(options),
        options.stamp,
        options.store,
        identity,
        as_json=options.json,
        verbose=options.verbose,
    )


def fetch_backup(
    config: ClusterConfig,
    stamp: str,
    store: str | None,
    identity: Path | None,
    *,
    as_json: bool,
    verbose: bool = False,
) -> int:
    """Download a backup. Return 0 if it is on this machine and verified, otherwise 2."""
    from etcdtui.model.backups.locations import LOCAL_MACHINE
    from etcdtui.procedures.backup.downloads.fetch_plan import FetchRequest

    if store is not None:
        check_names("store", [store], [configured_store.name for configured_store in config.stores])
    with open_cluster(config) as (cluster, operations):
        print_cluster_name(cluster.view(), as_json)
        view = cluster.refresh_backup_listings(LIST_LOCATIONS_TIMEOUT)
        copies = [backup.find_copy(LOCAL_MACHINE) for backup in view.known_backups if backup.stamp == stamp]
        if any(copy is not None and copy.is_verified and not copy.encrypted for copy in copies):
            message = f"Backup {sanitize(stamp, 40)} is already on this machine and verified."
            if as_json:
                print(
                    json.dumps(
                        {"event": "finished", "ending": "done", "sentence": message, **names_to_json(view)}
                    )
                )
            else:
                print(message)
            return EXIT_OK
        try:
            procedure = operations.plan(FetchRequest(stamp, store, identity))
        except NotAllowed as refusal:
            print_refusal(refusal, cluster.view(), as_json)
            return EXIT_FAILED
        return run_to_completion(
            procedure, operations, cluster.view(), yes=False, as_json=as_json, verbose=verbose
        )
