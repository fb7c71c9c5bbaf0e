"""The clusters that `:ctx` offers: the initial one, those in clusters.toml, and the kubeconfig's contexts."""

from __future__ import annotations

import argparse
import os
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial
from urllib.parse import urlsplit

from etcdtui.cli.cluster import cluster_of, read_configured
from etcdtui.config.cluster_names import ApiServer, name_cluster
from etcdtui.config.clusters import ClusterConfig
from etcdtui.config.kube_contexts import find_server, read_contexts
from etcdtui.config.selection import select_configured, select_listed_context
from etcdtui.config.user import configuration_file
from etcdtui.errors import ConfigError
from etcdtui.monitoring import Cluster
from etcdtui.text import clean
from etcdtui.ui.ports import MenuEntry


@dataclass(frozen=True, slots=True)
class _Target:
    origin: str
    configure: Callable[[], ClusterConfig]


class Contexts:
    """The clusters that the dashboard can switch to.

    Of the command line options, only ``--read-only`` applies to the other clusters. ``--config`` and
    ``--kubeconfig`` select the files to list. The files are read on every call, because the user may log in
    to another cluster while the dashboard is open.
    """

    def __init__(self, options: argparse.Namespace, first: ClusterConfig) -> None:
        given = vars(options)
        self._first = first
        self._read_only = bool(given.get("read_only"))
        self._file = given.get("config") or configuration_file()
        self._kubeconfig: str | None = given.get("kubeconfig")
        from_file = os.path.exists(self._file) and not given.keys() & {"ssh", "kubeconfig", "context"}
        self._first_from_file = from_file
        self._first_api = "" if from_file else _name_api_cluster(first)
        self.current = first.name
        self._prepared: dict[str, Cluster] = {}

    def list_entries(self) -> tuple[list[MenuEntry], list[str]]:
        """Return the clusters, and an error message for each file that could not be read."""
        targets, problems = self._find_targets()
        return [MenuEntry(name, one.origin, name == self.current) for name, one in targets.items()], problems

    def prepare(self, name: str) -> None:
        """Prepare the cluster for ``switch_to`` without connecting to it. Raises EtcdTuiError."""
        targets, problems = self._find_targets()
        if name not in targets:
            hint = " ".join([*problems, "Run :ctx to list them."])
            raise ConfigError(f"There is no cluster or context {clean(name, 80)!r}.", hint)
        self._prepared[name] = cluster_of(self._restrict(targets[name].configure()))

    def take(self, name: str) -> Cluster:
        """Make the prepared cluster the current one and return it."""
        cluster, self._prepared, self.current = self._prepared[name], {}, name
        return cluster

    def _restrict(self, config: ClusterConfig) -> ClusterConfig:
        return replace(config, read_only=True) if self._read_only else config

    def _find_targets(self) -> tuple[dict[str, _Target], list[str]]:
        configured, problem = read_configured(self._file)
        problems = [problem] if problem else []
        servers: dict[str, ApiServer] = {}
        try:
            servers = read_contexts(self._kubeconfig).servers
        except ConfigError as error:
            problems.append(str(error))
        targets: dict[str, _Target] = {}

        def add(kind: str, name: str, target: _Target) -> None:
            while name in targets:
                name = f"{kind}/{name}"
            targets[name] = target

        def configure_context(name: str) -> ClusterConfig:
            if not servers[name].host:
                message = f"The context {clean(name, 80)} has no server."
                raise ConfigError(message, "Log in again with oc login.")
            config = select_listed_context(self._kubeconfig, name, configured)
            return replace(config, read_only=True) if problem else config

        if not (self._first_from_file and any(one.name == self._first.name for one in configured)):
            add("", self._first.name, _Target("as started", self._configure_first))
        for one in configured:
            add("config", one.name, _Target(self._file.name, partial(select_configured, one, configured)))
        for name, server in servers.items():
            origin = urlsplit(server.url).netloc.rpartition("@")[2]
            add("context", name, _Target(origin, partial(configure_context, name)))
        return targets, problems

    def _configure_first(self) -> ClusterConfig:
        """Return the initial configuration, unless its context now points to another cluster.

        That cluster must not be opened under the initial cluster's name.
        """
        first = self._first
        if self._first_api and _name_api_cluster(first) != self._first_api:
            raise ConfigError(
                f"The kubeconfig's context no longer points to {first.name}.",
                "Run :ctx to list the contexts, and choose one by name.",
            )
        return first


def _name_api_cluster(config: ClusterConfig) -> str:
    """Return the name of the cluster that the API login reaches, or "" if it is not known."""
    if config.kubeconfig is None:
        return ""
    _, server = find_server(config.kubeconfig, config.context)
    return name_cluster(server) if server.host else ""
