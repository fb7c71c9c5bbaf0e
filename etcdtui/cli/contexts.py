"""The clusters that `:ctx` offers: the first one, those of clusters.toml, and the kubeconfig's contexts."""

from __future__ import annotations

import argparse
import os
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial
from urllib.parse import urlsplit

from etcdtui.cli.cluster import cluster_of
from etcdtui.config import clusters
from etcdtui.config.clusters import ClusterConfig
from etcdtui.config.user import configuration_file
from etcdtui.errors import ConfigError
from etcdtui.monitoring import Cluster
from etcdtui.text import clean
from etcdtui.ui.ports import MenuEntry

TUNNELS = ("localhost", "127.0.0.1", "::1")  # such a server may be any cluster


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
        self._first_server = None if from_file else _find_server(first)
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
        from etcdtui.config.kube_contexts import read_contexts  # YAML is not needed at the start

        problems: list[str] = []
        configured: tuple[ClusterConfig, ...] = ()
        servers: dict[str, str] = {}
        try:
            configured = clusters.load(self._file).clusters if os.path.exists(self._file) else ()
        except ConfigError as error:
            problems.append(str(error))
        try:
            servers = read_contexts(self._kubeconfig).servers
        except ConfigError as error:
            problems.append(str(error))
        targets: dict[str, _Target] = {}

        def add(kind: str, name: str, target: _Target) -> None:
            while name in targets:
                name = f"{kind}/{name}"
            targets[name] = target

        if self._first not in map(self._restrict, configured):
            add("", self._first.name, _Target("as started", self._configure_first))
        for one in configured:
            add("config", one.name, _Target(self._file.name, partial(replace, one)))
        for name, server in servers.items():
            configure = partial(self._configure_context, name, servers, configured)
            add("context", name, _Target(urlsplit(server).netloc.rpartition("@")[2], configure))
        return targets, problems

    def _configure_first(self) -> ClusterConfig:
        """Its context may be another cluster by now, which must not open under the former name."""
        first = self._first
        if self._first_server and _find_server(first) != self._first_server:
            raise ConfigError(
                f"The kubeconfig's context is no longer that of {first.name}.",
                "Choose its context by name: :ctx lists them.",
            )
        return first

    def _configure_context(
        self, name: str, servers: dict[str, str], configured: tuple[ClusterConfig, ...]
    ) -> ClusterConfig:
        host = urlsplit(servers[name]).hostname
        if not host:
            raise ConfigError(f"The context {clean(name, 80)} names no server.", "Log in again: oc login.")
        config = clusters.from_kubeconfig(self._kubeconfig, name).cluster(None)
        same = [one for one in configured if _find_server(one) == servers[name]]
        guarded = any(one.read_only for one in same)
        known = next(filter(_is_pinned, same), None)
        if known and host not in TUNNELS:  # its records, stores and colour, with this login
            return replace(known, kubeconfig=config.kubeconfig, context=name, read_only=guarded)
        # Records go by the name, which is the host's: it would get the other's hosts and backups.
        rivals = [one.name for one in configured if one.name == config.name and one not in same]
        rivals += [
            other for other, url in servers.items() if url != servers[name] and urlsplit(url).hostname == host
        ]
        if rivals:
            raise ConfigError(
                f"Cannot open {clean(name, 80)}: it would share its records with {clean(rivals[0], 80)}.",
                "Give it a name in clusters.toml, with kubeconfig and context (:help configuration).",
            )
        return replace(config, read_only=guarded)


def _is_pinned(config: ClusterConfig) -> bool:
    """Whether its server stays the same when `oc` changes the current context."""
    from etcdtui.config.kube_contexts import read_contexts

    return bool(config.context) or len(set(read_contexts(config.kubeconfig).servers.values())) == 1


def _find_server(config: ClusterConfig) -> str | None:
    """The API server of a configured cluster, if that is known."""
    from etcdtui.config.kube_contexts import read_contexts

    if config.kubeconfig is None:
        return None
    try:
        found = read_contexts(config.kubeconfig)
    except ConfigError:
        return None
    return found.servers.get(config.context or found.current)
