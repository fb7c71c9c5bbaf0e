"""Selects a cluster according to the command line options, and opens it."""

from __future__ import annotations

import argparse
import os
import time
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.cli.options import list_cluster_options
from etcdtui.cli.terminal_output import print_warning
from etcdtui.errors import ConfigError, EtcdTuiError
from etcdtui.text import sanitize

if TYPE_CHECKING:
    from etcdtui.config.clusters import ClusterConfig, Config
    from etcdtui.model.cluster.lock import Lock
    from etcdtui.monitoring import Cluster
    from etcdtui.monitoring.state_directory.saved_inventory import Inventory
    from etcdtui.stores.search import SearchDirectories

CONNECTION_FLAGS = frozenset({"ssh", "kubeconfig", "context"})  # they reach a cluster without an entry


def _load_config(options: argparse.Namespace) -> Config:
    """Load the clusters from the first source that applies.

    The sources are --config, the other flags that select a cluster, the default clusters.toml, and the
    default kubeconfig.
    """
    from etcdtui.config import clusters
    from etcdtui.config.user import get_config_path

    flags = vars(options)
    conflicting_flags = [flag for flag in ("ssh", "kubeconfig") if flag in flags]
    if "config" in flags and conflicting_flags:
        raise ConfigError(
            f"--config and --{conflicting_flags[0]} both select a cluster. Use only one of them."
        )
    if "config" in flags and "context" in flags:
        raise ConfigError(
            "--context selects a kubeconfig context and cannot be used with --config.",
            "Set context next to kubeconfig in that file, or select the cluster with --cluster.",
        )
    if "config" in flags:
        return clusters.load_config(flags["config"])
    path = get_config_path()
    has_flags = bool(flags.keys() & CONNECTION_FLAGS)
    # Unlike Path.exists, os.path.exists does not raise for another user's home.
    if not has_flags and os.path.exists(path):
        return clusters.load_config(path)
    if has_flags or has_default_kubeconfig():
        configured, problem = read_configured_clusters(path)
        selected = select_by_flags(flags, configured)
        if problem is not None:
            print_warning(sanitize(problem, 1000))
            selected = replace(selected, read_only=True)
        return clusters.Config((selected,))
    raise ConfigError(
        f"No cluster is configured: there is no {path}, no kubeconfig and no --ssh option.",
        Advice(
            "To try it without a cluster, run:",
            ShellCommand("etcdtui demo"),
            "To connect to a node, run:",
            ShellCommand("etcdtui --ssh core@masternode1"),
        ),
    )


def has_default_kubeconfig() -> bool:
    return bool(os.environ.get("KUBECONFIG")) or os.path.exists(Path.home() / ".kube" / "config")


def select_by_flags(flags: dict[str, Any], configured: Sequence[ClusterConfig]) -> ClusterConfig:
    """Return the cluster that --ssh, --kubeconfig and --context select, or else that of oc."""
    from etcdtui.config.selection import list_server_owners, select_context

    kubeconfig, context = flags.get("kubeconfig"), flags.get("context")
    if kubeconfig and not os.path.exists(os.path.expanduser(kubeconfig)):
        raise ConfigError(
            f"There is no kubeconfig {sanitize(kubeconfig)}.", "Check the path given to --kubeconfig."
        )
    if "ssh" not in flags:
        selected = select_context(kubeconfig, context, configured)
        _warn_of_unused_stores(selected, list_server_owners(kubeconfig, selected.context, configured))
        return selected
    if kubeconfig is None and context is not None:
        kubeconfig = ""  # look for the context in oc's default kubeconfig
    return _select_by_ssh(flags["ssh"], kubeconfig, context, configured, flags.get("cluster"))


def _select_by_ssh(
    target: str,
    kubeconfig: str | None,
    context: str | None,
    configured: Sequence[ClusterConfig],
    name: str | None,
) -> ClusterConfig:
    """An entry's name and stores are only for its own hosts, or another cluster's secrets could go there."""
    from etcdtui.config.selection import list_owners, select_host

    selected = select_host(target, kubeconfig, context, add_saved_hosts(configured, {name}), name)
    if name not in (selected.name, *selected.former_names) and any(
        entry.name == name for entry in configured
    ):
        raise ConfigError(
            f"{sanitize(target)} is not known to be a host of {name}.",
            f"If it is one, add it to the hosts of {name} in clusters.toml, and leave out --ssh. "
            "Otherwise, leave out --cluster.",
        )
    namesakes = add_saved_hosts(configured, {entry.name for entry in configured})
    _warn_of_unused_stores(selected, list_owners(selected.hosts[0], namesakes))
    return selected


def _warn_of_unused_stores(selected: ClusterConfig, possible_owners: Sequence[ClusterConfig]) -> None:
    for owner in () if selected.flags_name else possible_owners:
        if owner.stores:
            print_warning(
                f"The stores of {owner.name} are not used, because it is not certain that this is that "
                f"cluster. If it is, open it with --cluster {owner.name}."
            )


def read_configured_clusters(path: Path) -> tuple[tuple[ClusterConfig, ...], str | None]:
    """Return the clusters of an optional clusters.toml, and the error if it could not be read.

    An unreadable file might mark any cluster as read-only, so the caller must then open none for writing.
    """
    from etcdtui.config.clusters import load_config

    try:
        clusters = load_config(path).clusters if os.path.exists(path) else ()
        return clusters, None
    except ConfigError as error:
        return (), f"{error} Until the file is fixed or removed, all clusters are opened read-only."


def add_saved_hosts(
    configured: Sequence[ClusterConfig], named: Collection[str | None] = ()
) -> list[ClusterConfig]:
    """Add the hosts that each entry has discovered, so that --ssh recognises them.

    A short name counts only for the ``named`` entries, because many clusters have a master-0.
    """
    from etcdtui.config.clusters import ConfiguredHost
    from etcdtui.config.selection import select_configured_cluster

    def list_saved_hosts(entry: ClusterConfig) -> Iterator[ConfiguredHost]:
        port = entry.hosts[0].port if entry.hosts else None  # as for any discovered host
        for name, address in load_saved_inventory(select_configured_cluster(entry, configured)).hosts:
            yield ConfiguredHost(name, address, port, layout=entry.layout)
            if "." in name or entry.name in named:
                yield ConfiguredHost(name, name, port, layout=entry.layout)

    return [
        replace(entry, hosts=(*entry.hosts, *list_saved_hosts(entry))) if entry.discover else entry
        for entry in configured
    ]


def _select_cluster(config: Config, name: str | None) -> ClusterConfig:
    from etcdtui.config.selection import select_configured_cluster

    if config.path is not None:
        return select_configured_cluster(config.get_cluster(name), config.clusters)
    # Without a file, the flags selected exactly one cluster, which also answers to its former names.
    only_cluster = config.get_cluster(None)
    return only_cluster if name in only_cluster.former_names else config.get_cluster(name)


def load_cluster_config(options: argparse.Namespace) -> ClusterConfig:
    """Return the configuration of the selected cluster. Raises ConfigError."""
    selected = _select_cluster(_load_config(options), vars(options).get("cluster"))
    return replace(selected, read_only=True) if vars(options).get("read_only") else selected


def require_usable_kubeconfig(config: ClusterConfig) -> None:
    """Raise ConfigError if the kubeconfig or its context is wrong, and nothing else leads to the cluster.

    With a configured or saved host, SSH works without the API, and a finding reports the kubeconfig.
    """
    if config.kubeconfig is None or config.hosts:
        return
    if config.reach == "api" or not load_saved_inventory(config).hosts:
        from etcdtui.remote.kubernetes.kubeconfig_loader import check_kubeconfig  # slow to import

        check_kubeconfig(config.kubeconfig or None, config.context)


def require_valid_kubeconfig_flags(options: argparse.Namespace, config: ClusterConfig) -> None:
    """Like ``require_usable_kubeconfig``, but only if --kubeconfig or --context leads to no server.

    This is for the dashboard and the doctor, which have a use even without a way to the cluster.
    """
    from etcdtui.config.kube_contexts import find_server

    if vars(options).keys() & {"kubeconfig", "context"}:
        _, server = find_server(config.kubeconfig, config.context)
        if not server.host:
            require_usable_kubeconfig(config)


def load_saved_inventory(config: ClusterConfig) -> Inventory:
    """Return the last known inventory of the cluster, for commands that do not connect to it."""
    from etcdtui.config.user import get_state_directory
    from etcdtui.monitoring.state_directory.saved_inventory import get_inventory_path, load_inventory

    return load_inventory(
        get_inventory_path(get_state_directory(), config.inventory_name), config.api_cluster
    )


def find_cluster_config(options: argparse.Namespace) -> ClusterConfig | None:
    """Like ``load_cluster_config``, but return None if there is no cluster, and no option asks for one."""
    from etcdtui.config.clusters import ClusterNotChosen

    try:
        return load_cluster_config(options)
    except ConfigError as error:
        if list_cluster_options(options) or isinstance(error, ClusterNotChosen):
            raise
        return None


def find_unselected_backup(stamp: str, options: argparse.Namespace) -> Path | None:
    """Return the directory of the only local backup with this stamp, if no option selects a cluster.

    It is None for a backup in the directory of the cluster that is the default.
    """
    from etcdtui.stores.search import STAMP_PATTERN, find_local_backups

    if list_cluster_options(options) or not STAMP_PATTERN.fullmatch(stamp) or os.path.exists(stamp):
        return None
    directories: list[Path] = []
    with suppress(ConfigError):
        directories = [cluster.backups.directory for cluster in _load_config(options).clusters]
    try:
        matches = find_local_backups(stamp, lambda: (*directories, *_list_default_directories()))
    except ConfigError:
        return None
    found, *others = {match.directory for match in matches}
    return None if others or directories == [found.parent] else found


def _list_default_directories() -> tuple[Path, ...]:
    from etcdtui.config.user import get_backups_directory

    backups_root = get_backups_directory("").parent  # it has one directory for each cluster
    return tuple(sorted(path for path in backups_root.glob("*") if path.is_dir()))


def list_backup_directories(options: argparse.Namespace, reference: str) -> SearchDirectories:
    """Return the local backup directories of the selected cluster, or all of them if there is no cluster.

    The backups of two clusters may have the same time stamp. Raises ConfigError.
    """
    from etcdtui.cli.backup.shared_directories import list_shared_directories

    if backup := find_unselected_backup(reference, options):
        return (backup.parent,)
    if config := find_cluster_config(options):
        return (config.backups.directory, *list_shared_directories(config, load_saved_inventory(config)))
    return _list_default_directories()


def make_cluster(config: ClusterConfig) -> Cluster:
    """Create the cluster without starting to monitor it.

    It uses the local journal to recognise the locks and nodes that earlier runs have left behind.
    """
    from etcdtui.config.user import get_state_directory
    from etcdtui.monitoring import Cluster
    from etcdtui.procedures.replace.recent_run_reader import RecentRunReader

    state = get_state_directory()

    def explain_lock(lock: Lock) -> Lock:
        from etcdtui.procedures.engine.locking import leftover_locks
        from etcdtui.procedures.journal.ownership import ClusterJournal
        from etcdtui.procedures.journal.reader import JournalError

        journal = ClusterJournal(state / "journal", config, lambda: None)
        with suppress(JournalError):
            run = journal.read_run(lock.run)
            if journal.has_former_name(run):  # its lock is on a host of this cluster
                journal.claim(run)
        return leftover_locks.explain_lock(journal, lock)

    recent_runs = RecentRunReader(state / "journal", config, time.time)
    return Cluster(config, state, explain_lock=explain_lock, read_recent_runs=recent_runs.read)


def print_probe_error(error: EtcdTuiError) -> None:
    """Tell the user that a member's diagnosis is missing because its probe failed."""
    print_warning(sanitize(str(error), 4000))
