"""Selects the configuration that a cluster is opened with.

A cluster has the same name, stores, read_only and host_api no matter how it is selected. Each function takes
all clusters of clusters.toml as ``configured``.
"""

from collections.abc import Sequence
from dataclasses import replace
from functools import reduce
from pathlib import Path

from etcdtui.config import clusters
from etcdtui.config.cluster_names import (
    FALLBACK_NAME,
    KubeconfigServer,
    derive_cluster_name,
    qualify_name,
)
from etcdtui.config.clusters import SSH_PORT, ClusterConfig, ConfiguredHost
from etcdtui.config.kube_contexts import find_server, list_former_names, read_contexts
from etcdtui.config.user import get_backups_directory
from etcdtui.model.backups.file_names import make_safe_name
from etcdtui.model.backups.retention import RetentionRule
from etcdtui.openshift.paths import Layout
from etcdtui.stores.factory import BackupsConfig

INSTALLER_CONTEXT = "admin"  # in the kubeconfig of every OpenShift


def select_configured_cluster(config: ClusterConfig, configured: Sequence[ClusterConfig]) -> ClusterConfig:
    """Return a cluster of clusters.toml, pinned to the current context if it does not name one."""
    config = replace(config, other_directories=_list_ssh_directories(config))
    if config.kubeconfig is None:
        return _add_former_names(config, configured)
    context, server = find_server(config.kubeconfig, config.context)
    if not server.host:
        return _add_former_names(config, configured, context)
    names = list_former_names(server, context)
    if _is_pinned(config):
        names = (derive_cluster_name(server), *names)
    config = replace(config, context=context, api_cluster=derive_cluster_name(server))
    return _add_former_names(config, configured, *names)


def select_context(
    kubeconfig: str | None, context: str | None, configured: Sequence[ClusterConfig]
) -> ClusterConfig:
    """Return the cluster that these flags select, named after the configured one with the same server."""
    config, entry = _match_context(kubeconfig, context, configured)
    if entry is None:
        return _avoid_name_clash(config, configured)
    return _adopt_entry_name(entry, config, configured)


def select_listed_context(
    kubeconfig: str | None, context: str, configured: Sequence[ClusterConfig]
) -> ClusterConfig:
    """Return the cluster for a context that was chosen with `:ctx`.

    If an entry in clusters.toml has the same server, all of its settings apply, with this context's login.
    """
    config, entry = _match_context(kubeconfig, context, configured)
    if entry is None:
        return _avoid_name_clash(config, configured)
    entry = replace(
        entry,
        kubeconfig=config.kubeconfig,
        context=config.context,
        read_only=config.read_only,
        host_api=config.host_api,
        api_cluster=config.api_cluster,
        other_directories=_list_ssh_directories(entry),
    )
    return _add_former_names(entry, configured, config.name, *config.former_names)


def find_current_entry(configured: Sequence[ClusterConfig]) -> ClusterConfig | None:
    """Return the one entry that is certain to be the cluster of oc's current context."""
    _, server = find_server(None, None)
    matches = [entry for entry in _find_by_endpoint(server, configured) if _is_same_cluster(entry, server)]
    return matches[0] if len(matches) == 1 else None


def _match_context(
    kubeconfig: str | None, context: str | None, configured: Sequence[ClusterConfig]
) -> tuple[ClusterConfig, ClusterConfig | None]:
    """Return the context's own configuration, and the clusters.toml entry that is known to be the same
    cluster.
    """
    config = clusters.make_config_from_kubeconfig(kubeconfig, context).get_cluster(None)
    _, server = find_server(kubeconfig, config.context)
    same_endpoint = _find_by_endpoint(server, configured)
    config = _apply_restrictions(config, same_endpoint)
    matches = [entry for entry in same_endpoint if _is_same_cluster(entry, server)]
    same_context = [entry for entry in matches if entry.context == config.context]
    candidates = same_context or matches
    return config, candidates[0] if candidates else None


def select_host(
    target: str,
    kubeconfig: str | None,
    context: str | None,
    configured: Sequence[ClusterConfig],
    name: str | None = None,
) -> ClusterConfig:
    """Return the configuration for --ssh, sharing the records of the clusters.toml entry that lists the host.

    ``name`` chooses among the entries that list it. If ``kubeconfig`` is None, no API is used. Raises
    ConfigError.
    """
    config = clusters.make_config_from_ssh(target, kubeconfig=kubeconfig, context=context).get_cluster(None)
    owners = list_owners(config.hosts[0], configured)
    related = list(owners)
    names = config.former_names
    if kubeconfig is not None:
        context, server = find_server(kubeconfig, context)
        related += _find_by_endpoint(server, configured)
        names += list_former_names(server, context)
        if server.host:
            # The flags may point to two different clusters. So the server's name is only a former name, whose
            # records are judged by their contents.
            config = replace(config, context=context, api_cluster=derive_cluster_name(server))
            names += (config.api_cluster,)
    config = replace(_apply_restrictions(config, related), former_names=names)
    if named := [entry for entry in owners if entry.name == name]:
        return _adopt_entry_name(named[0], config, configured)
    if len(owners) != 1 or _has_conflicting_api(owners[0], config):
        return _avoid_name_clash(config, configured)
    return _adopt_entry_name(owners[0], config, configured)


def list_owners(host: ConfiguredHost, configured: Sequence[ClusterConfig]) -> list[ClusterConfig]:
    return [entry for entry in configured if _has_host(entry, host)]


def list_server_owners(
    kubeconfig: str | None, context: str | None, configured: Sequence[ClusterConfig]
) -> list[ClusterConfig]:
    return _find_by_endpoint(find_server(kubeconfig, context)[1], configured)


def _apply_restrictions(config: ClusterConfig, others: Sequence[ClusterConfig]) -> ClusterConfig:
    """Return ``config`` with the restrictions of all ``others``, which may be the same cluster."""
    related = (config, *others)
    host_rules = (entry.backups.keep_on_hosts for entry in others)
    host_minimum = reduce(RetentionRule.widen, host_rules, config.backups.host_minimum)
    return replace(
        config,
        backups=replace(config.backups, host_minimum=host_minimum),
        read_only=any(entry.read_only for entry in related),
        host_api=all(entry.host_api for entry in related),
    )


def _adopt_entry_name(
    entry: ClusterConfig, config: ClusterConfig, configured: Sequence[ClusterConfig]
) -> ClusterConfig:
    """Return ``config`` with the name, colour, paths and backup locations of its clusters.toml entry.

    Flags are how a user bypasses the entry's hosts and SSH options. A timer that runs with flags must not
    prune the entry's directory or stores, so their retention rules are left out. That of the hosts only
    protects backups.
    """
    config = _avoid_name_clash(config, [other for other in configured if other.name != entry.name])
    named = replace(
        config,
        name=entry.name,
        colour=entry.colour,
        layout=entry.layout,
        hosts=tuple(replace(host, layout=_find_layout(entry, host)) for host in config.hosts),
        backups=replace(
            entry.backups,
            directory=config.backups.directory,
            keep=RetentionRule(),
            keep_on_hosts=RetentionRule(),
            host_minimum=config.backups.host_minimum,
            entry_directory=entry.backups.directory,
        ),
        stores=tuple(replace(store, keep=RetentionRule()) for store in entry.stores),
        flags_name=config.name,
        other_directories=(entry.backups.directory, *_list_ssh_directories(entry)),
    )
    entry_names = select_configured_cluster(entry, configured).former_names
    return _add_former_names(named, configured, config.name, *entry_names)


def _find_layout(entry: ClusterConfig, host: ConfiguredHost) -> Layout:
    """With other paths, a host's backups and its lock would not be seen."""
    name = clusters.name_after_host(host)
    layouts = (listed.layout for listed in entry.hosts if clusters.name_after_host(listed) == name)
    return next(layouts, entry.layout)


def _list_ssh_directories(entry: ClusterConfig) -> tuple[Path, ...]:
    """Return the directories of the backups that were taken with --ssh and one of the entry's hosts."""
    return tuple(get_backups_directory(clusters.name_after_host(host)) for host in entry.hosts)


def _avoid_name_clash(config: ClusterConfig, configured: Sequence[ClusterConfig]) -> ClusterConfig:
    """Rename the cluster if clusters.toml has one of the same name, which may be a different cluster."""
    namesakes = [
        other
        for other in configured
        if make_safe_name(other.name).lower() == make_safe_name(config.name).lower()
    ]
    if namesakes:
        config = _apply_restrictions(config, namesakes)
        config = replace(
            config,
            name=qualify_name(config.name, config.name),
            backups=BackupsConfig(host_minimum=config.backups.host_minimum),
        )
    return _add_former_names(config, configured)


def _add_former_names(
    config: ClusterConfig, configured: Sequence[ClusterConfig], *names: str
) -> ClusterConfig:
    """Add former names, except those of other clusters in clusters.toml, whose records belong to them.

    Such a name is still added if it is the unqualified name of these flags.
    """
    reserved_names = {
        "",
        config.name,
        *(other.name for other in configured if other.name != config.unqualified_name),
    }
    candidates = dict.fromkeys((*config.former_names, *names, config.unqualified_name, FALLBACK_NAME))
    return replace(config, former_names=tuple(name for name in candidates if name not in reserved_names))


def _find_by_endpoint(server: KubeconfigServer, configured: Sequence[ClusterConfig]) -> list[ClusterConfig]:
    if not server.host:
        return []
    with_api = (entry for entry in configured if entry.kubeconfig is not None)
    return [entry for entry in with_api if _find_server_of(entry).endpoint == server.endpoint]


def _find_server_of(config: ClusterConfig) -> KubeconfigServer:
    _, server = find_server(config.kubeconfig, config.context)
    return server


def _is_same_cluster(config: ClusterConfig, server: KubeconfigServer) -> bool:
    """Return whether the clusters.toml entry ``config`` is certain to be the cluster behind ``server``."""
    same_name = derive_cluster_name(_find_server_of(config)) == derive_cluster_name(server)
    return same_name and server.identifies_cluster and _is_pinned(config)


def _is_pinned(config: ClusterConfig) -> bool:
    """Return whether the server stays the same when `oc` switches the context or KUBECONFIG changes."""
    if not config.kubeconfig and config.context in (None, INSTALLER_CONTEXT):
        return False
    if config.context:
        return True
    servers = read_contexts(config.kubeconfig).servers.values()
    cluster_names = {derive_cluster_name(server) for server in servers}
    return len(cluster_names) == 1


def _has_host(config: ClusterConfig, host: ConfiguredHost) -> bool:
    # With another ssh_config, the same address may lead to a different machine.
    if config.ssh.config not in (None, "none"):
        return False
    endpoint = (host.address, host.port or SSH_PORT)
    return any(
        (listed_host.address, listed_host.port or config.ssh.port or SSH_PORT) == endpoint
        for listed_host in config.hosts
    )


def _has_conflicting_api(owner: ClusterConfig, config: ClusterConfig) -> bool:
    """Return whether both have an API, and its server differs. Two clusters may use the same addresses."""
    if config.kubeconfig is None or owner.kubeconfig is None:
        return False
    return derive_cluster_name(_find_server_of(owner)) != config.api_cluster


def select_host_of_cluster(
    target: str, current: ClusterConfig, configured: Sequence[ClusterConfig]
) -> ClusterConfig:
    """Return the configuration for a node that the user names while ``current`` is open. Raises ConfigError.

    As with --ssh, the host may belong to any cluster, so it gets records of its own. It keeps what is needed
    to log in, and the local backups stay listed.
    """
    config = select_host(target, current.kubeconfig, current.context, configured)
    if not config.flags_name:  # otherwise it has the paths of its entry
        hosts = tuple(replace(host, layout=current.layout) for host in config.hosts)
        config = replace(config, hosts=hosts, layout=current.layout)
    return replace(
        _apply_restrictions(config, [current]),
        ssh=current.ssh,
        colour=config.colour or current.colour,
        other_directories=(*config.other_directories, *current.other_directories, current.backups.directory),
    )
