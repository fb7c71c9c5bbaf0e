"""Selects the cluster by the options, and opens it."""

from __future__ import annotations

import argparse
import os
from pathlib import Path
from typing import TYPE_CHECKING

from etcdtui.errors import ConfigError
from etcdtui.text import clean

if TYPE_CHECKING:
    from etcdtui.config.clusters import ClusterConfig, Config
    from etcdtui.model.cluster.lock import Lock
    from etcdtui.monitoring import Cluster


def _configuration(options: argparse.Namespace) -> Config:
    from etcdtui.config import clusters as config
    from etcdtui.config.user import configuration_file

    given = vars(options)
    ways = [way for way in ("config", "ssh", "kubeconfig") if way in given]
    if "config" in ways and len(ways) > 1:
        raise ConfigError(f"--config and --{ways[1]} both say which cluster: give one of them.")
    if "config" in given and "context" in given:
        raise ConfigError(
            "--context is of a kubeconfig, and --config names no kubeconfig.",
            "Write context beside kubeconfig in that file, or name the cluster with --cluster.",
        )
    named = given.get("kubeconfig")
    if named and not os.path.exists(os.path.expanduser(named)):
        raise ConfigError(f"There is no kubeconfig {clean(named)}.", "Name another one with --kubeconfig.")
    changes = {"read_only": True} if given.get("read_only") else {}
    if "ssh" in given:
        api = {key: given[key] for key in ("kubeconfig", "context") if key in given}
        if api:  # a context alone belongs to the default kubeconfig of oc
            api.setdefault("kubeconfig", "")
        return config.from_ssh(given["ssh"], **api, **changes)
    if "config" in given:
        return config.load(given["config"])
    if "kubeconfig" in given or "context" in given:
        return config.from_kubeconfig(given.get("kubeconfig"), given.get("context"), **changes)
    path = configuration_file()
    if os.path.exists(path):  # as Path.exists, but without an error for a home of another user
        return config.load(path)
    if os.environ.get("KUBECONFIG") or os.path.exists(Path.home() / ".kube" / "config"):
        return config.from_kubeconfig(None, None, **changes)
    raise ConfigError(
        f"There is no cluster to look at: no {path}, no kubeconfig, and no --ssh.",
        "Try: etcdtui --ssh core@masternode1, or etcdtui demo.",
    )


def cluster_config(options: argparse.Namespace) -> ClusterConfig:
    """Configuration of the selected cluster. Raises ConfigError."""
    from dataclasses import replace

    chosen = _configuration(options).cluster(vars(options).get("cluster"))
    return replace(chosen, read_only=True) if vars(options).get("read_only") else chosen


def backup_folders(options: argparse.Namespace) -> tuple[Path, ...]:
    """Local backup folders: of the selected cluster, or else of all."""
    from etcdtui.config.user import backups_directory

    given = vars(options)
    named = [way for way in ("cluster", "config", "ssh", "kubeconfig", "context") if way in given]
    try:
        config = _configuration(options)
        clusters = (config.cluster(given["cluster"]),) if "cluster" in given else config.clusters
    except ConfigError:
        if named:
            raise
        clusters = ()  # local backups need no cluster
    folders = [cluster.backups.directory for cluster in clusters]
    if not named:
        folders += sorted(path for path in backups_directory("").parent.glob("*") if path.is_dir())
    return tuple(dict.fromkeys(folders))


def cluster_of(config: ClusterConfig) -> Cluster:
    """The cluster, not yet monitored. It uses the local journal to recognise locks of ended runs."""
    from etcdtui.config.user import state_directory
    from etcdtui.monitoring import Cluster

    state = state_directory()

    def explain_lock(lock: Lock) -> Lock:
        from etcdtui.procedures.engine import leftover_locks as left
        from etcdtui.procedures.journal.writer import Journal

        return left.explain_lock(Journal(state / "journal"), lock)

    return Cluster(config, state, explain_lock=explain_lock)
