"""Finds the entry of the selected cluster. Without one, opens the cluster and adds its entry."""

import argparse
import os
import sys
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.cli.cluster import (
    CONNECTION_FLAGS,
    has_default_kubeconfig,
    load_saved_inventory,
    make_cluster,
    require_usable_kubeconfig,
    select_by_flags,
)
from etcdtui.cli.terminal_output import StatusLine, print_error, print_wrapped
from etcdtui.config.clusters import ClusterConfig, Config, load_config, parse_clusters, read_cluster_tables
from etcdtui.config.entry_text import format_entry
from etcdtui.config.new_entry import STORE_NAME, append_entry, make_entry
from etcdtui.config.selection import select_configured_cluster
from etcdtui.config.user import get_backups_directory
from etcdtui.errors import ConfigError, EtcdTuiError
from etcdtui.guidance.current_hints import format_cli_command
from etcdtui.model.assessment.assessment import Assessment, assess_cluster
from etcdtui.model.backups.file_names import make_safe_name
from etcdtui.model.cluster.access_advice import advise_on_connection
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.view import ClusterView
from etcdtui.monitoring.first_view import wait_for_sources
from etcdtui.stores.base import DirectoryPath
from etcdtui.stores.directory import DirectorySettings
from etcdtui.text import sanitize


def find_or_add_entry(path: Path, options: argparse.Namespace) -> ClusterConfig | None:
    """Return the cluster as --cluster opens it, or None after saying why it could not be reached."""
    flags = vars(options)
    if os.path.exists(path) and not os.path.isfile(path):
        raise ConfigError(f"{path} is not a regular file.", "Pass a file to --config.")
    configured = parse_clusters(read_cluster_tables(path), path) if os.path.exists(path) else ()
    if not flags.keys() & CONNECTION_FLAGS:
        if configured:
            return _use_entry(Config(configured, path).get_cluster(flags.get("cluster")).name, path, options)
        if not has_default_kubeconfig():
            raise ConfigError(
                "There is no cluster to add: there is no kubeconfig and no --ssh option.",
                Advice("Name a control plane node:", ShellCommand("etcdtui init --ssh core@masternode1")),
            )
    opened = select_by_flags(flags, configured)
    if "cluster" in flags and flags["cluster"] != opened.name:
        raise ConfigError("--cluster selects an entry that exists.", "To name a new one, use --name.")
    if opened.flags_name:
        return _use_entry(opened.name, path, options)
    view = _read_first_view(opened)
    assessment = assess_cluster(view)
    if assessment.health.level is HealthLevel.UNKNOWN:
        # An entry is never changed later, so a mistyped host must not get one.
        print_error(sanitize(_explain_unreachable_cluster(assessment), 4000))
        return None
    if twin := _find_twin(view, configured):
        return _use_entry(twin.name, path, options)
    name = options.name or view.name
    local_reason = _explain_local_backups(name)
    store_reason = _explain_stored_backups(options.store, name) if options.store else ""
    entry = make_entry(opened, options.store, prunes_local=not local_reason, prunes_store=not store_reason)
    append_entry(path, name, entry)
    print_wrapped(sanitize(f"Added {name} to {path}:", 4000))
    print(f"\n{format_entry(name, entry)}")
    for reason in filter(None, (local_reason, store_reason)):
        message = f"Nothing will be pruned in {reason}. To prune there, add a keep rule to the entry."
        print_wrapped(sanitize(message, 4000) + "\n")
    if len(configured) == 1:
        print_wrapped(
            "The file now has two clusters, so commands need --cluster. Add "
            f"--cluster {sanitize(configured[0].name)} to any scheduled job that lacks it.\n"
        )
    return _load_entry(name, path)


def _explain_unreachable_cluster(assessment: Assessment) -> str:
    view = assessment.view
    result = "No entry was written, because etcd could not be reached."
    if unknown_keys := [p.message for host in view.hosts if (p := host.link.problem) and p.host_key]:
        cure = "Open the dashboard, compare the fingerprint with the host's own, and trust it:"
        return Advice(result, *unknown_keys, cure, format_cli_command(), "Then run init again.")
    api_hint = view.api.problem.hint if view.api.problem else ""
    cure = advise_on_connection(view, api_hint or "Check the connection, and run init again.")
    return Advice(result, assessment.health.summary, cure)


def _explain_local_backups(name: str) -> str:
    """Name the directory and the reason if a new rule could delete backups that were meant to stay."""
    directory = get_backups_directory(name)
    try:
        return f"{directory}, because it already holds backups" if os.listdir(directory) else ""
    except FileNotFoundError:
        return ""
    except OSError:
        return f"{directory}, because it cannot be listed"


def _explain_stored_backups(store: Path, name: str) -> str:
    """Like ``_explain_local_backups``. The store knows a share that is not mounted from an empty one."""
    directory = make_safe_name(name)
    try:
        files = DirectorySettings(DirectoryPath(store)).open(STORE_NAME, os.environ).list(directory)
    except EtcdTuiError:
        return f"{store / directory}, because it cannot be listed"
    return f"{store / directory}, because it already holds backups" if files else ""


def _read_first_view(config: ClusterConfig) -> ClusterView:
    require_usable_kubeconfig(config)
    cluster = make_cluster(replace(config, read_only=True))
    status_line = StatusLine(sys.stderr)
    status_line.update(f"Waiting for {sanitize(config.name, 40)} to answer…")
    cluster.start()
    try:
        wait_for_sources(cluster)
        return cluster.view()
    finally:
        cluster.close()
        status_line.clear()


def _find_twin(view: ClusterView, configured: Sequence[ClusterConfig]) -> ClusterConfig | None:
    """Return an entry that reaches the same cluster in another way, such as by its API."""
    cluster_id = view.openshift.cluster_id
    for entry in configured if cluster_id else ():
        if load_saved_inventory(select_configured_cluster(entry, configured)).openshift_id == cluster_id:
            return entry
    return None


def _use_entry(name: str, path: Path, options: argparse.Namespace) -> ClusterConfig:
    config = _load_entry(name, path)
    has_store = any(getattr(store.settings, "path", None) == options.store for store in config.stores)
    if options.name not in (None, name) or (options.store and not has_store):
        raise ConfigError(
            f"This is {name} in {path}, and init never changes an entry.",
            "Edit the file to rename it or to add a store. To add another cluster, use --ssh or --context.",
        )
    print_wrapped(sanitize(f"{name} already has an entry in {path}.", 4000))
    return config


def _load_entry(name: str, path: Path) -> ClusterConfig:
    config = load_config(path)
    return select_configured_cluster(config.get_cluster(name), config.clusters)
