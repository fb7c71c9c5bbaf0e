"""The clusters that `:ctx` offers: the initial one, those in clusters.toml, and the kubeconfig's contexts."""

import argparse
import os
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial
from urllib.parse import urlsplit

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.cli.cluster import add_saved_hosts, make_cluster, read_configured_clusters
from etcdtui.cli.options import list_cluster_options
from etcdtui.config.cluster_names import KubeconfigServer, derive_cluster_name
from etcdtui.config.clusters import ClusterConfig
from etcdtui.config.kube_contexts import find_server, read_contexts
from etcdtui.config.selection import select_configured_cluster, select_host_of_cluster, select_listed_context
from etcdtui.config.user import get_config_path
from etcdtui.errors import ConfigError
from etcdtui.monitoring import Cluster
from etcdtui.text import sanitize
from etcdtui.ui.ports import MenuEntry


@dataclass(frozen=True, slots=True)
class _Target:
    origin: str
    configure: Callable[[], ClusterConfig]
    options: tuple[str, ...]  # that select it on the command line


class Contexts:
    """The clusters that the dashboard can switch to.

    Of the command line options, only ``--read-only`` applies to the other clusters. ``--config`` and
    ``--kubeconfig`` select the files to list. The files are read on every call, because the user may log in
    to another cluster while the dashboard is open. Without ``initial_config``, none is open yet.
    """

    def __init__(self, options: argparse.Namespace, initial_config: ClusterConfig | None) -> None:
        flags = vars(options)
        self._initial_config = initial_config
        self._initial_options = self.current_options = list_cluster_options(options)
        self._config_options = ("--config", str(flags["config"])) if "config" in flags else ()
        self._read_only = bool(flags.get("read_only"))
        self._config_path = flags.get("config") or get_config_path()
        self._kubeconfig: str | None = flags.get("kubeconfig")
        from_file = os.path.exists(self._config_path) and not flags.keys() & {"ssh", "kubeconfig", "context"}
        self._initial_is_from_file = from_file
        self._initial_api_cluster = (
            _find_api_cluster_name(initial_config) if initial_config and not from_file else ""
        )
        self.current = initial_config.name if initial_config else ""
        self._current_config = initial_config
        self._prepared: dict[str, tuple[Cluster, tuple[str, ...]]] = {}
        self._node_configs: dict[str, ClusterConfig] = {}  # of the nodes that were named in the dashboard

    def list_entries(self) -> tuple[list[MenuEntry], list[str]]:
        """Return the clusters, and an error message for each file that could not be read."""
        targets, problems = self._find_targets()
        entries = [MenuEntry(name, target.origin, name == self.current) for name, target in targets.items()]
        return entries, problems

    def prepare(self, name: str) -> None:
        """Prepare the cluster for ``switch_to`` without connecting to it. Raises EtcdTuiError."""
        targets, problems = self._find_targets()
        if name not in targets:
            hint = " ".join([*problems, "Run :ctx to list them."])
            raise ConfigError(f"There is no cluster or context {sanitize(name, 80)!r}.", hint)
        target = targets[name]
        self._prepared[name] = make_cluster(self._apply_read_only(target.configure())), target.options

    def prepare_node(self, target: str) -> str:
        """Like ``prepare``, for the cluster of a node that is written as for --ssh. Return its name."""
        configured, problem = read_configured_clusters(self._config_path)
        assert self._current_config is not None
        config = select_host_of_cluster(target, self._current_config, add_saved_hosts(configured))
        name = f"ssh/{target}"
        self._node_configs[name] = replace(config, read_only=True) if problem else config
        self.prepare(name)
        return name

    def switch_to(self, name: str) -> Cluster:
        """Make the prepared cluster the current one and return it."""
        cluster, self.current_options = self._prepared[name]
        self._prepared = {}
        self.current, self._current_config = name, cluster.config
        return cluster

    def _apply_read_only(self, config: ClusterConfig) -> ClusterConfig:
        return replace(config, read_only=True) if self._read_only else config

    def _find_targets(self) -> tuple[dict[str, _Target], list[str]]:
        """Return the available clusters by name, and an error message for each unreadable file."""
        configured, problem = read_configured_clusters(self._config_path)
        problems = [problem] if problem else []
        servers: dict[str, KubeconfigServer] = {}
        try:
            servers = read_contexts(self._kubeconfig).servers
        except ConfigError as error:
            problems.append(str(error))
        targets: dict[str, _Target] = {}

        def add_target(kind: str, name: str, target: _Target) -> None:
            while name in targets:  # prefix the name until it is unique
                name = f"{kind}/{name}"
            targets[name] = target

        def configure_context(name: str) -> ClusterConfig:
            if not servers[name].host:
                message = f"The context {sanitize(name, 80)} has no server."
                raise ConfigError(message, Advice("Log in again:", ShellCommand("oc login")))
            config = select_listed_context(self._kubeconfig, name, configured)
            return replace(config, read_only=True) if problem else config

        configured_names = {cluster_config.name for cluster_config in configured}
        initial = self._initial_config
        if initial and not (self._initial_is_from_file and initial.name in configured_names):
            add_target(
                "",
                initial.name,
                _Target(
                    "as started", partial(self._configure_initial_cluster, initial), self._initial_options
                ),
            )
        for name in self._node_configs:
            configure = partial(self._node_configs.__getitem__, name)
            add_target("", name, _Target("over SSH", configure, ("--ssh", name.removeprefix("ssh/"))))
        for cluster_config in configured:
            configure = partial(select_configured_cluster, cluster_config, configured)
            options = (*self._config_options, "--cluster", cluster_config.name)
            add_target("config", cluster_config.name, _Target(self._config_path.name, configure, options))
        kubeconfig_options = ("--kubeconfig", self._kubeconfig) if self._kubeconfig else ()
        for name, server in servers.items():
            _, _, origin = urlsplit(server.url).netloc.rpartition("@")  # without any credentials
            add_target(
                "context",
                name,
                _Target(origin, partial(configure_context, name), (*kubeconfig_options, "--context", name)),
            )
        return targets, problems

    def _configure_initial_cluster(self, initial_config: ClusterConfig) -> ClusterConfig:
        """Return the initial configuration, unless its context now points to another cluster.

        That cluster must not be opened under the initial cluster's name.
        """
        if self._initial_api_cluster and _find_api_cluster_name(initial_config) != self._initial_api_cluster:
            raise ConfigError(
                f"The kubeconfig's context no longer points to {initial_config.name}.",
                "Run :ctx to list the contexts, and choose one by name.",
            )
        return initial_config


def _find_api_cluster_name(config: ClusterConfig) -> str:
    """Return the name of the cluster that the API login reaches, or "" if it is not known."""
    if config.kubeconfig is None:
        return ""
    _, server = find_server(config.kubeconfig, config.context)
    return derive_cluster_name(server) if server.host else ""
