"""Downloads a backup from a store without the user interface."""

from __future__ import annotations

import argparse
import json
from pathlib import Path
from typing import TYPE_CHECKING

from etcdtui.cli.cluster import cluster_config
from etcdtui.cli.options import Commands, Shared, local_path
from etcdtui.cli.session import GOOD, NONE, PLACES, check_names, opened, print_refusal, run_to_end
from etcdtui.errors import NotAllowed
from etcdtui.text import clean

if TYPE_CHECKING:
    from etcdtui.config.clusters import ClusterConfig


def register(commands: Commands, shared: Shared) -> None:
    """Add the ``fetch`` command."""
    command = commands.add_parser(
        "fetch",
        parents=[shared.where, shared.events],
        description="Download a backup from a store to this machine, decrypt it, compare it with its "
        "manifest and verify it again.",
        examples=("etcdtui fetch 2025-03-14_020000",),
        codes={0: "the backup is on this machine and verified", 2: "it could not be fetched or verified"},
    )
    command.add_argument("stamp", metavar="STAMP", help="the backup's time stamp, from etcdtui backups")
    command.add_argument("--store", metavar="NAME", help="download from this store (default: the best one)")
    command.add_argument(
        "--identity",
        type=local_path,
        metavar="FILE",
        help="decrypt with this file instead of the configured age_identity",
    )
    command.set_defaults(run=_run)


def _run(options: argparse.Namespace) -> int:
    identity = options.identity.absolute() if options.identity else None
    return fetch(
        cluster_config(options),
        options.stamp,
        options.store,
        identity,
        as_json=options.json,
        verbose=options.verbose,
    )


def fetch(
    config: ClusterConfig,
    stamp: str,
    store: str | None,
    identity: Path | None,
    *,
    as_json: bool,
    verbose: bool = False,
) -> int:
    """Download a backup. Return 0 if it is on this machine and verified, otherwise 2."""
    from etcdtui.model.backups.locations import HERE
    from etcdtui.procedures.backup.fetch_plan import FetchRequest

    check_names("store", () if store is None else (store,), [each.name for each in config.stores])
    with opened(config) as (cluster, operations):
        view = cluster.look_at_places(PLACES)
        copies = [backup.copy_in(HERE) for backup in view.known_backups if backup.stamp == stamp]
        if any(copy is not None and copy.proven and not copy.encrypted for copy in copies):
            text = f"Backup {clean(stamp, 40)} is already on this machine and verified."
            print(json.dumps({"event": "finished", "ending": "done", "sentence": text}) if as_json else text)
            return GOOD
        try:
            procedure = operations.plan(FetchRequest(stamp, store, identity))
        except NotAllowed as refusal:
            print_refusal(refusal, as_json)
            return NONE
        return run_to_end(procedure, operations, yes=False, as_json=as_json, verbose=verbose)
