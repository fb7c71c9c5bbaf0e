"""The clusters that `:ctx` offers: the first one, those of clusters.toml, and the kubeconfig's contexts."""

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
    """Of the options only ``--read-only`` holds for another cluster; ``--config`` and ``--kubeconfig`` say
    which files are listed. The files are read at each call, for people log in meanwhile."""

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
        """The clusters, and what kept a file from being read."""
        targets, problems = self._find_targets()
        return [MenuEntry(name, one.origin, name == self.current) for name, one in targets.items()], problems

    def prepare(self, name: str) -> None:
        """Make the cluster ready for ``take``, without a connection. Raises EtcdTuiError."""
        targets, problems = self._find_targets()
        if name not in targets:
            hint = " ".join([*problems, ":ctx lists them."])
            raise ConfigError(f"There is no cluster or context {clean(name, 80)!r}.", hint)
        self._prepared[name] = cluster_of(self._restrict(targets[name].configure()))

    def take(self, name: str) -> Cluster:
        """The prepared cluster, which becomes the current one."""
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
                message = f"The context {clean(name, 80)} names no server."
                raise ConfigError(message, "Log in again: oc login.")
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
        """Its context may be another cluster by now, which must not open under the former name."""
        first = self._first
        if self._first_api and _name_api_cluster(first) != self._first_api:
            raise ConfigError(
                f"The kubeconfig's context is no longer that of {first.name}.",
                "Choose its context by name: :ctx lists them.",
            )
        return first


def _name_api_cluster(config: ClusterConfig) -> str:
    """The cluster that its API login reaches; empty if that is not known."""
    if config.kubeconfig is None:
        return ""
    _, server = find_server(config.kubeconfig, config.context)
    return name_cluster(server) if server.host else ""
