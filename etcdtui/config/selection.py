"""The configuration with which a cluster is opened: its name and read_only are the same by every route.

Each function takes all clusters of clusters.toml as ``configured``.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from etcdtui.config import clusters
from etcdtui.config.cluster_names import SHARED_NAME, ApiServer, name_cluster, qualify_name
from etcdtui.config.clusters import SSH_PORT, ClusterConfig, Host
from etcdtui.config.kube_contexts import find_server, list_former_names, read_contexts
from etcdtui.model.backups.file_names import safe
from etcdtui.stores.factory import BackupsConfig

INSTALLER_CONTEXT = "admin"  # in the kubeconfig of every OpenShift


def select_configured(config: ClusterConfig, configured: Sequence[ClusterConfig]) -> ClusterConfig:
    """A cluster of clusters.toml, with the context that is current now if it names none."""
    if config.kubeconfig is None:
        return _add_former_names(config, configured)
    context, server = find_server(config.kubeconfig, config.context)
    if not server.host:
        return _add_former_names(config, configured, context)
    names = list_former_names(server, context)
    if _is_pinned(config):
        names = (name_cluster(server), *names)
    config = replace(config, context=context, api_cluster=name_cluster(server))
    return _add_former_names(config, configured, *names)


def select_context(
    kubeconfig: str | None, context: str | None, configured: Sequence[ClusterConfig]
) -> ClusterConfig:
    """The cluster of these flags, under the name of the cluster of clusters.toml that has its server."""
    config, known = _match_context(kubeconfig, context, configured)
    return _name_after(known, config, configured) if known else _keep_apart(config, configured)


def select_listed_context(
    kubeconfig: str | None, context: str, configured: Sequence[ClusterConfig]
) -> ClusterConfig:
    """For `:ctx`: the whole cluster of clusters.toml that has this context's server, with this login."""
    config, known = _match_context(kubeconfig, context, configured)
    if known is None:
        return _keep_apart(config, configured)
    known = replace(
        known,
        kubeconfig=config.kubeconfig,
        context=config.context,
        read_only=config.read_only,
        api_cluster=config.api_cluster,
    )
    return _add_former_names(known, configured, config.name, *config.former_names)


def _match_context(
    kubeconfig: str | None, context: str | None, configured: Sequence[ClusterConfig]
) -> tuple[ClusterConfig, ClusterConfig | None]:
    """The context's own configuration, and the cluster of clusters.toml that is known to be the same."""
    config = clusters.from_kubeconfig(kubeconfig, context).cluster(None)
    _, server = find_server(kubeconfig, config.context)
    same_endpoint = _find_by_endpoint(server, configured)
    config = replace(config, read_only=any(one.read_only for one in same_endpoint))
    matches = [one for one in same_endpoint if _is_same_cluster(one, server)]
    same_context = [one for one in matches if one.context == config.context]
    return config, next(iter(same_context or matches), None)


def select_host(
    target: str, kubeconfig: str | None, context: str | None, configured: Sequence[ClusterConfig]
) -> ClusterConfig:
    """One host, with the records of the cluster of clusters.toml that lists it. ``kubeconfig`` None: without
    an API. Raises ConfigError."""
    config = clusters.from_ssh(target, kubeconfig=kubeconfig, context=context).cluster(None)
    owners = [one for one in configured if _lists_host(one, config.hosts[0])]
    related = list(owners)
    names = config.former_names
    if kubeconfig is not None:
        context, server = find_server(kubeconfig, context)
        related += _find_by_endpoint(server, configured)
        names += list_former_names(server, context)
        if server.host:
            # The flags may name two clusters, so the server's own records count only by their contents.
            config = replace(config, context=context, api_cluster=name_cluster(server))
            names += (config.api_cluster,)
    config = replace(config, read_only=any(one.read_only for one in related), former_names=names)
    if len(owners) != 1 or _contradicts(owners[0], config):
        return _keep_apart(config, configured)
    return _name_after(owners[0], config, configured)


def _name_after(
    entry: ClusterConfig, config: ClusterConfig, configured: Sequence[ClusterConfig]
) -> ClusterConfig:
    """``config`` with the name and colour of its entry, and nothing else of it.

    Flags are the way past the entry's hosts and SSH options. And a timer that runs with flags must neither
    prune the entry's backups nor displace them with its own.
    """
    config = _keep_apart(config, [one for one in configured if one.name != entry.name])
    named = replace(
        config,
        name=entry.name,
        colour=entry.colour,
        flags_name=config.name,
        other_directories=(entry.backups.directory,),
    )
    entry_names = select_configured(entry, configured).former_names
    return _add_former_names(named, configured, config.name, *entry_names)


def _keep_apart(config: ClusterConfig, configured: Sequence[ClusterConfig]) -> ClusterConfig:
    """Under another name if a cluster of clusters.toml has its own: nothing shows that they are the same."""
    namesakes = [one for one in configured if safe(one.name).lower() == safe(config.name).lower()]
    if namesakes:
        config = replace(
            config,
            name=qualify_name(config.name, config.name),
            read_only=config.read_only or any(one.read_only for one in namesakes),
            backups=BackupsConfig(),
        )
    return _add_former_names(config, configured)


def _add_former_names(
    config: ClusterConfig, configured: Sequence[ClusterConfig], *names: str
) -> ClusterConfig:
    """The records of another cluster of clusters.toml are its own, unless these flags once had its name."""
    taken = {"", config.name, *(one.name for one in configured if one.name != config.released_name)}
    candidates = dict.fromkeys((*config.former_names, *names, config.released_name, SHARED_NAME))
    return replace(config, former_names=tuple(name for name in candidates if name not in taken))


def _find_by_endpoint(server: ApiServer, configured: Sequence[ClusterConfig]) -> list[ClusterConfig]:
    if not server.host:
        return []
    with_api = (one for one in configured if one.kubeconfig is not None)
    return [one for one in with_api if _find_own_server(one).endpoint == server.endpoint]


def _find_own_server(config: ClusterConfig) -> ApiServer:
    return find_server(config.kubeconfig, config.context)[1]


def _is_same_cluster(config: ClusterConfig, server: ApiServer) -> bool:
    same_name = name_cluster(_find_own_server(config)) == name_cluster(server)
    return same_name and server.identifies_cluster and _is_pinned(config)


def _is_pinned(config: ClusterConfig) -> bool:
    """Whether its server stays the same when `oc` changes the current context, or KUBECONFIG changes."""
    if not config.kubeconfig and config.context in (None, INSTALLER_CONTEXT):
        return False
    if config.context:
        return True
    return len({name_cluster(server) for server in read_contexts(config.kubeconfig).servers.values()}) == 1


def _lists_host(config: ClusterConfig, host: Host) -> bool:
    if config.ssh.config not in (None, "none"):  # there the same address may lead to another machine
        return False
    wanted = (host.address, host.port or SSH_PORT)
    return any((one.address, one.port or config.ssh.port or SSH_PORT) == wanted for one in config.hosts)


def _contradicts(owner: ClusterConfig, config: ClusterConfig) -> bool:
    """Whether ``config`` has an API that is not known to be that of ``owner``."""
    if config.kubeconfig is None:
        return False
    return owner.kubeconfig is None or name_cluster(_find_own_server(owner)) != config.api_cluster
