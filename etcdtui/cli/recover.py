"""``etcdtui recover``: puts deleted objects back from a backup."""

from __future__ import annotations

import argparse
import sys
from typing import TYPE_CHECKING

from etcdtui.cli import procedure
from etcdtui.cli.cluster import cluster_config
from etcdtui.cli.options import Commands, Shared
from etcdtui.cli.session import PLACES
from etcdtui.errors import ConfigError
from etcdtui.terminal_output import tell

if TYPE_CHECKING:
    from etcdtui.monitoring import Cluster
    from etcdtui.procedures.planning import PlanRequest


def register(commands: Commands, shared: Shared) -> None:
    """``etcdtui recover``."""
    command = commands.add_parser(
        "recover",
        parents=[shared.where, shared.events],
        description="Creates what a backup has and the cluster lacks, through the API. Shows the plan; "
        "begins with --yes only.",
        codes="0 done, nothing to do, or shown with --dry-run, 1 a part did not come back, or --yes was not "
        "given, 2 not done",
    )
    command.add_argument(
        "backup", metavar="BACKUP", help="a stamp; or a folder, archive or file, which is copied here first"
    )
    command.add_argument(
        "wanted", nargs="?", default="", metavar="KIND[/NAME]", help="else the whole namespace"
    )
    command.add_argument("-n", "--namespace", default="", help="not needed for a KIND outside of namespaces")
    command.add_argument("--dry-run", action="store_true", help="show the plan; create nothing")
    command.add_argument("--yes", action="store_true", help="create the objects")
    command.set_defaults(run=_run)


def _run(options: argparse.Namespace) -> int:
    if not options.namespace and not options.wanted.partition("/")[2]:
        raise ConfigError("Nothing is chosen to recover.", "Name a namespace with -n, or one KIND/NAME.")

    def request(cluster: Cluster) -> PlanRequest:
        from etcdtui.procedures.recover.plan import RecoverRequest

        stamp = _find_stamp(cluster, options.backup)
        return RecoverRequest(stamp, options.namespace, wanted=options.wanted, typed=True)

    config = cluster_config(options)
    return procedure.run(
        config,
        request,
        dry_run=options.dry_run,
        yes=options.yes,
        as_json=options.json,
        verbose=options.verbose,
    )


def _find_stamp(cluster: Cluster, backup: str) -> str:
    """Returns once the view has that backup, or all places are listed without it."""
    from etcdtui.model.backups.locations import HERE
    from etcdtui.monitoring.readiness import places_listed
    from etcdtui.procedures.backup.adopt import adopt
    from etcdtui.stores.search import STAMP

    if not STAMP.fullmatch(backup):
        backup, folder = adopt(backup, cluster.view(), cluster.backup_locations.folder)
        tell(f"Copied to {folder} and verified.", sys.stderr)
        cluster.look_at_places(PLACES)
    cluster.wait(
        lambda view: (
            places_listed(view) or any(b.stamp == backup and b.copy_in(HERE) for b in view.known_backups)
        ),
        PLACES,
    )
    return backup
