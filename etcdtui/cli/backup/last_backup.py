"""Finds the backup that the argument ``last`` stands for."""

from __future__ import annotations

import argparse
import os
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from etcdtui.advice_text import Advice
from etcdtui.cli.cluster import list_backup_directories, load_cluster_config, load_saved_inventory
from etcdtui.errors import ConfigError, EtcdTuiError
from etcdtui.guidance.current_hints import format_cli_command
from etcdtui.text import join_with_and

if TYPE_CHECKING:
    from etcdtui.model.backups.manifest import Manifest
    from etcdtui.stores.search import SearchDirectories, SharedDirectory

LAST_BACKUP = "last"
LAST_BACKUP_HELP = "last for the newest verified backup on this machine"


def resolve_last_to_path(argument: str, options: argparse.Namespace) -> str:
    """Return the snapshot that ``last`` stands for, and any other argument unchanged. Raises ConfigError.

    A file or directory that is really called ``last`` takes precedence.
    """
    if argument != LAST_BACKUP or os.path.exists(argument):
        return argument
    return str(find_last_reliable_backup(*find_search_scope(options)))


def resolve_last_to_stamp(argument: str, options: argparse.Namespace) -> str:
    """Like ``resolve_last_to_path``, but return the time stamp, for a lookup among one cluster's backups."""
    from etcdtui.stores.search import STAMP_PATTERN

    resolved = resolve_last_to_path(argument, options)
    stamp = STAMP_PATTERN.search(Path(resolved).name)
    return stamp[0] if stamp and resolved != argument else resolved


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
        return resolved, lambda: list_backup_directories(options)
    own_directory = SharedDirectory(snapshot.parent.parent, lambda directory: directory == snapshot.parent)
    return stamp[0], lambda: [own_directory]


def find_search_scope(options: argparse.Namespace) -> tuple[SearchDirectories, str, str]:
    """Return the local backup directories and the selected cluster's name and OpenShift ID. Both are empty
    if there is none.
    """
    from etcdtui.cli.backup.shared_directories import list_shared_directories

    directories = list_backup_directories(options)
    try:
        config = load_cluster_config(options)
    except ConfigError:
        return directories, "", ""
    own_directories = [directory for directory in directories if isinstance(directory, Path)]
    inventory = load_saved_inventory(config)
    return (
        (*own_directories, *list_shared_directories(config, inventory)),
        config.name,
        inventory.openshift_id,
    )


class _LocalSnapshot(NamedTuple):
    manifest: Manifest
    path: Path
    directory: Path | SharedDirectory


def find_last_reliable_backup(directories: SearchDirectories, cluster: str, openshift_id: str = "") -> Path:
    """Return the newest snapshot that is verified and was not taken with --force.

    If ``cluster`` is empty, a backup of any cluster will do.
    """
    backups = [
        _LocalSnapshot(manifest, snapshot, directory)
        for directory in directories
        for manifest, snapshot in _list_reliable_backups(directory)
    ]
    backups.sort(key=lambda backup: (backup.manifest.taken_at, backup.path.name), reverse=True)
    for manifest, snapshot, directory in backups:
        if isinstance(directory, Path):
            is_own_external = manifest.is_external and openshift_id in ("", manifest.openshift_id)
            if cluster in ("", manifest.cluster) or is_own_external:
                return snapshot
        elif directory.accept(snapshot.parent):
            return snapshot
    searched = [str(directory) for directory in directories if isinstance(directory, Path)]
    of_cluster = f" of {cluster}" if cluster else ""
    in_directories = f", in {join_with_and(searched)}" if searched else ""
    raise ConfigError(
        f"There is no verified backup{of_cluster} on this machine{in_directories}.",
        Advice("Specify a file, or take a backup:", format_cli_command("backup")),
    )


def _list_reliable_backups(directory: Path | SharedDirectory) -> Iterator[tuple[Manifest, Path]]:
    """Yield the manifest and snapshot path of each verified backup that was not taken with --force."""
    from etcdtui.model.backups.copy_readings import make_files_key
    from etcdtui.model.backups.host_files import DIRTY_MARKER
    from etcdtui.monitoring.state_directory.verification_records import find_record
    from etcdtui.procedures.backup.verification import (
        find_manifest_beside,
        find_resources_beside,
        list_local_files,
    )

    parent = directory if isinstance(directory, Path) else directory.path
    for snapshot in parent.glob("[!.]*/snapshot_*.db"):  # a search skips hidden directories too
        with suppress(EtcdTuiError):
            files = list_local_files(snapshot, find_resources_beside(snapshot))
            record, manifest = find_record(files), find_manifest_beside(snapshot)
            if record is not None and make_files_key(record.files) == make_files_key(files):
                manifest = None if record.damage else manifest or record.manifest
            if manifest is not None and manifest.is_good and DIRTY_MARKER not in snapshot.name:
                yield manifest, snapshot
