"""Finds the backup that the argument ``last`` stands for: the one that a restore would propose."""

from __future__ import annotations

import argparse
import os
import sys
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING

from etcdtui.advice_text import Advice
from etcdtui.cli.backup.automatic_fetch import plan_after_fetch
from etcdtui.cli.cluster import (
    find_cluster_config,
    find_unselected_backup,
    list_backup_directories,
    load_cluster_config,
)
from etcdtui.cli.session import LIST_LOCATIONS_TIMEOUT, open_cluster
from etcdtui.cli.terminal_output import print_wrapped
from etcdtui.errors import ConfigError, NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.text import sanitize

if TYPE_CHECKING:
    from etcdtui.model.backups.locations import Backup
    from etcdtui.model.cluster.view import ClusterView
    from etcdtui.monitoring import Cluster
    from etcdtui.stores.search import SearchDirectories

LAST_BACKUP = "last"
LAST_BACKUP_HELP = "last for the cluster's newest backup, wherever it is"


def resolve_last_to_path(argument: str, options: argparse.Namespace) -> str:
    """Return the snapshot that ``last`` stands for, fetched if necessary, and any other argument unchanged.

    Raises ConfigError, DamagedBackup and NotAllowed.
    """
    if not _means_last_backup(argument):
        return argument
    from etcdtui.procedures.backup.downloads.fetch_plan import make_fetch_refusal
    from etcdtui.procedures.backup.local_backups import require_local_snapshot
    from etcdtui.procedures.recover.backup_choice import find_local_backup

    def find_snapshot() -> Path:
        view = cluster.refresh_backup_listings(LIST_LOCATIONS_TIMEOUT)
        proposed = _choose_backup(view)
        if (backup := find_local_backup(view, proposed.stamp)) is None:
            raise make_fetch_refusal(proposed)
        _print_choice(view, backup)
        return require_local_snapshot(backup)

    try:
        config = load_cluster_config(options)
    except ConfigError as error:
        error.hint = Advice("Without a cluster, specify a file or a time stamp instead of last.", error.hint)
        raise
    with open_cluster(config) as (cluster, operations):
        return str(plan_after_fetch(operations, find_snapshot))


def resolve_last_to_stamp(argument: str, cluster: Cluster) -> str:
    """Return the stamp that ``last`` stands for, and any other argument unchanged.

    Raises ConfigError and NotAllowed.
    """
    if not _means_last_backup(argument):
        return argument
    return _choose_backup(cluster.refresh_backup_listings(LIST_LOCATIONS_TIMEOUT)).stamp


def name_cluster_of(argument: str, options: argparse.Namespace) -> dict[str, str]:
    """Return the JSON field of the cluster that a time stamp or ``last`` refers to. A file has none."""
    from etcdtui.stores.search import STAMP_PATTERN

    is_file = os.path.exists(argument) or not (argument == LAST_BACKUP or STAMP_PATTERN.fullmatch(argument))
    config = None if is_file or find_unselected_backup(argument, options) else find_cluster_config(options)
    return {"cluster": config.name} if config else {}


def _means_last_backup(argument: str) -> bool:
    """A file or directory that is really called ``last`` takes precedence."""
    return argument == LAST_BACKUP and not os.path.exists(argument)


def _choose_backup(view: ClusterView) -> Backup:
    from etcdtui.procedures.recover.backup_choice import require_proposed_backup

    try:
        return require_proposed_backup(view)
    except NotAllowed as refusal:
        if refusal.code is Refusal.NO_BACKUP:
            raise ConfigError(refusal.message, refusal.hint) from refusal
        raise


def _print_choice(view: ClusterView, backup: Backup) -> None:
    """It goes to standard error, because standard output belongs to the command."""
    from etcdtui.model.cluster.storage.unlisted_locations import find_unlisted_locations
    from etcdtui.model.planning.backup_proposal import describe_doubted_newer_backups
    from etcdtui.model.sources.unknown import describe_unknown

    message = f"etcdtui: Using {backup.stamp}, the newest backup of {view.name} that was found."
    if unlisted := describe_unknown(find_unlisted_locations(view).values(), brief=True):
        message += f" Not read: {unlisted}."
    if skipped := describe_doubted_newer_backups(view, backup):
        message += f" Skipped: {skipped}."
    print_wrapped(sanitize(message, 2000), sys.stderr)


def resolve_last_to_search(
    argument: str, options: argparse.Namespace
) -> tuple[str, Callable[[], SearchDirectories]]:
    """Return the arguments of a backup search. For ``last``, it finds both files of that backup and no other.

    Backups of other clusters may have the same time stamp.
    """
    from etcdtui.stores.search import STAMP_PATTERN, SharedDirectory

    resolved = resolve_last_to_path(argument, options)
    snapshot = Path(resolved)
    stamp = STAMP_PATTERN.search(snapshot.name)
    if resolved == argument or not stamp:
        return resolved, lambda: list_backup_directories(options, argument)
    own_directory = SharedDirectory(snapshot.parent.parent, lambda directory: directory == snapshot.parent)
    return stamp[0], lambda: [own_directory]
