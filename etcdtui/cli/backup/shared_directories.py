"""Decides, without connecting, which backups in a cluster's former directories belong to that cluster."""

from contextlib import suppress
from pathlib import Path

from etcdtui.cli.terminal_output import print_warning
from etcdtui.config.clusters import ClusterConfig
from etcdtui.config.user import get_backups_directory
from etcdtui.errors import EtcdTuiError
from etcdtui.model.backups.manifest import MANIFEST_SUFFIX, Manifest
from etcdtui.model.backups.origin import RunningCluster, identify_origin
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.monitoring.state_directory.saved_inventory import Inventory
from etcdtui.procedures.backup import manifests
from etcdtui.stores.search import SharedDirectory
from etcdtui.text import sanitize


def list_shared_directories(config: ClusterConfig, inventory: Inventory) -> list[SharedDirectory]:
    """Return the directories that hold backups under the cluster's other names.

    A backup in them is accepted by comparing it with the last known members.
    """
    members = inventory.members.members if inventory.members else ()
    cluster = RunningCluster(config.name, members, ClusterVersion(inventory.openshift_id))
    unqualified_directory = (
        get_backups_directory(config.unqualified_name) if config.unqualified_name else None
    )

    def belongs_to_cluster(backup: Path) -> bool:
        """Decide by the backup's origin. If that is unknown, decide by its directory and cluster name."""
        manifest = _read_manifest(backup)
        foreign = identify_origin(manifest, cluster).is_foreign
        if foreign is not None:
            return not foreign
        own_directories = (config.backups.directory, config.backups.entry_directory)
        if backup.parent in own_directories or (manifest and manifest.cluster == config.name):
            return True
        if backup.parent != unqualified_directory:
            return False
        # These flags name this directory, so the backup is probably the one that the user means.
        warning = f"{backup} is stored under a former name and may not be a backup of {config.name}."
        print_warning(sanitize(warning, 4000))
        return True

    directories = list(config.former_directories)
    if config.flags_name:  # manifests in the cluster's own directory may carry that name
        directories.append(config.backups.directory)
    return [SharedDirectory(directory, belongs_to_cluster) for directory in directories]


def _read_manifest(backup: Path) -> Manifest | None:
    """Return the first readable manifest in the backup's directory, if any."""
    for path in sorted(backup.glob(f"*{MANIFEST_SUFFIX}")):
        with suppress(EtcdTuiError):
            return manifests.read_manifest(path)
    return None
