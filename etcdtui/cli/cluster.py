"""Selects a cluster according to the command line options, and opens it."""

from __future__ import annotations

import argparse
import os
import sys
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from etcdtui.errors import ConfigError
from etcdtui.terminal_output import tell
from etcdtui.text import clean

if TYPE_CHECKING:
    from etcdtui.config.clusters import ClusterConfig, Config
    from etcdtui.model.cluster.lock import Lock
    from etcdtui.monitoring import Cluster
    from etcdtui.monitoring.saved_inventory import Inventory
    from etcdtui.stores.search import Folders


def _configuration(options: argparse.Namespace) -> Config:
    from etcdtui.config import clusters as config
    from etcdtui.config.user import configuration_file

    given = vars(options)
    ways = [way for way in ("config", "ssh", "kubeconfig") if way in given]
    if "config" in ways and len(ways) > 1:
        raise ConfigError(f"--config and --{ways[1]} both select a cluster. Use only one of them.")
    if "config" in given and "context" in given:
        raise ConfigError(
            "--context selects a kubeconfig context and cannot be used with --config.",
            "Set context next to kubeconfig in that file, or select the cluster with --cluster.",
        )
    named = given.get("kubeconfig")
    if named and not os.path.exists(os.path.expanduser(named)):
        raise ConfigError(f"There is no kubeconfig {clean(named)}.", "Check the path given to --kubeconfig.")
    if "config" in given:
        return config.load(given["config"])
    if given.keys() & {"ssh", "kubeconfig", "context"}:
        return config.Config((_select_by_flags(given),))
    path = configuration_file()
    if os.path.exists(path):  # unlike Path.exists, this does not raise for another user's home
        return config.load(path)
    if os.environ.get("KUBECONFIG") or os.path.exists(Path.home() / ".kube" / "config"):
        return config.Config((_select_by_flags(given),))
    raise ConfigError(
        f"No cluster is configured: there is no {path}, no kubeconfig and no --ssh option.",
        "To try it without a cluster, run etcdtui demo. To connect to a node, run: "
        "etcdtui --ssh core@masternode1",
    )


def _select_by_flags(given: dict[str, Any]) -> ClusterConfig:
    from etcdtui.config.selection import select_context, select_host
    from etcdtui.config.user import configuration_file

    configured, problem = read_configured(configuration_file())
    kubeconfig, context = given.get("kubeconfig"), given.get("context")
    if "ssh" not in given:
        chosen = select_context(kubeconfig, context, configured)
    else:
        # The context is in oc's default kubeconfig
        if kubeconfig is None and context is not None:
            kubeconfig = ""
        chosen = select_host(given["ssh"], kubeconfig, context, configured)
    if problem is None:
        return chosen
    tell(f"etcdtui: {clean(problem, 1000)}", sys.stderr)
    return replace(chosen, read_only=True)


def read_configured(path: Path) -> tuple[tuple[ClusterConfig, ...], str | None]:
    """Return the clusters of an optional clusters.toml, and the error if it could not be read.

    An unreadable file might mark any cluster as read-only, so the caller must then open none for writing.
    """
    from etcdtui.config.clusters import load

    try:
        return (load(path).clusters if os.path.exists(path) else ()), None
    except ConfigError as error:
        return (), f"{error} Until the file is fixed or removed, all clusters are opened read-only."


def _select(config: Config, name: str | None) -> ClusterConfig:
    from etcdtui.config.selection import select_configured

    if config.path is not None:
        return select_configured(config.cluster(name), config.clusters)
    only = config.cluster(None)
    return only if name in only.former_names else config.cluster(name)


def cluster_config(options: argparse.Namespace) -> ClusterConfig:
    """Return the configuration of the selected cluster. Raises ConfigError."""
    chosen = _select(_configuration(options), vars(options).get("cluster"))
    return replace(chosen, read_only=True) if vars(options).get("read_only") else chosen


def recall_inventory(config: ClusterConfig) -> Inventory:
    """Return the last known inventory of the cluster, for commands that do not connect to it."""
    from etcdtui.config.user import state_directory
    from etcdtui.monitoring.saved_inventory import path_of, recall

    return recall(path_of(state_directory(), config.inventory_name), config.api_cluster)


def backup_folders(options: argparse.Namespace) -> Folders:
    """Return the local backup directories of the selected cluster, or of all clusters if none is selected."""
    from etcdtui.cli.backup.shared_folders import list_shared_folders
    from etcdtui.config.user import backups_directory

    given = vars(options)
    named = [way for way in ("cluster", "config", "ssh", "kubeconfig", "context") if way in given]
    try:
        config = _configuration(options)
        names = [given["cluster"]] if "cluster" in given else [one.name for one in config.clusters]
        clusters = [_select(config, name) for name in names]
    except ConfigError:
        if named:
            raise
        clusters = []  # local backups need no cluster
    folders = [cluster.backups.directory for cluster in clusters]
    if named:
        shared = (each for one in clusters for each in list_shared_folders(one, recall_inventory(one)))
        return (*dict.fromkeys(folders), *shared)
    folders += sorted(path for path in backups_directory("").parent.glob("*") if path.is_dir())
    return tuple(dict.fromkeys(folders))


def cluster_of(config: ClusterConfig) -> Cluster:
    """Create the cluster without starting to monitor it.

    It uses the local journal to recognise locks that were left behind by finished runs.
    """
    from etcdtui.config.user import state_directory
    from etcdtui.monitoring import Cluster

    state = state_directory()

    def explain_lock(lock: Lock) -> Lock:
        from etcdtui.procedures.engine import leftover_locks as left
        from etcdtui.procedures.journal.ownership import ClusterJournal
        from etcdtui.procedures.journal.reader import JournalError

        journal = ClusterJournal(state / "journal", config, lambda: None)
        with suppress(JournalError):
            run = journal.read(lock.run)
            if journal.has_former_name(run):  # its lock is on a host of this cluster
                journal.claim(run)
        return left.explain_lock(journal, lock)

    return Cluster(config, state, explain_lock=explain_lock)
