"""Creates and holds the transport to each host of a cluster, and cleans up debug pods."""

from __future__ import annotations

import threading
from collections.abc import Callable
from contextlib import suppress

from etcdtui.config.clusters import ClusterConfig, Host, SshOptions
from etcdtui.errors import ConfigError, EtcdTuiError
from etcdtui.model.cluster.view import ClusterView
from etcdtui.monitoring.command_log import CommandLog, LoggedRunner
from etcdtui.monitoring.hosts.connections import ApiWay, Connect, is_local
from etcdtui.monitoring.hosts.discovery import loopback
from etcdtui.monitoring.hosts.host_way import HostWay, Node
from etcdtui.openshift import etcd_pod
from etcdtui.remote.kubernetes.node_runner import NodeRunner
from etcdtui.remote.runner import Runner


class HostWays:
    """The transports to all hosts, by host name. Thread-safe.

    ``get_view`` is used to find each host's node.
    """

    def __init__(
        self,
        config: ClusterConfig,
        connect: Connect,
        log: CommandLog,
        api: ApiWay,
        view: Callable[[], ClusterView],
    ) -> None:
        self._config, self._connect, self._log, self._api, self._view = config, connect, log, api, view
        self._lock = threading.Lock()
        self._ways: dict[str, HostWay] = {}
        self._swept = False

    def add(self, host: Host) -> HostWay:
        """Create the transport to a host with the access methods that the configuration allows.

        It does not connect yet. If SSH is the only method, this raises the errors of ``connect``.
        """
        by_api = self._config.kubeconfig is not None and self._config.reach != "ssh" and not is_local(host)
        forwarded = host not in self._config.hosts and _is_this_machine(host, self._config.ssh)
        ssh: Runner | None = None
        if not (by_api and (self._config.reach == "api" or forwarded)):
            ssh = LoggedRunner(self._connect(host, self._config.ssh), self._log)

        def node() -> str:
            return node_of(host, self._view())

        jobs = host.layout.at(host.layout.jobs)
        api = LoggedNode(NodeRunner(host.name, node, jobs, self._api.get), self._log) if by_api else None
        way = HostWay(host.layout, lambda: etcd_pod.pod_on(node()), ssh, api)
        with self._lock:
            self._ways[host.name] = way
        return way

    def find(self, name: str) -> HostWay | None:
        with self._lock:
            return self._ways.get(name)

    def all(self) -> tuple[HostWay, ...]:
        with self._lock:
            return tuple(self._ways.values())

    def sweep(self) -> None:
        """Delete debug pods left behind by earlier runs on this machine, once and in the background."""

        def work() -> None:
            from etcdtui.remote.kubernetes.own_pods import sweep

            # They exit by themselves, and the next run tries again.
            with suppress(EtcdTuiError):
                sweep(self._api.get())

        wanted = self._config.reach != "ssh" and not self._config.read_only
        if wanted and not self._swept:
            self._swept = True
            threading.Thread(target=work, name="sweep", daemon=True).start()

    def shut(self) -> None:
        """Delete every debug pod. If any deletion fails, raise the first error after trying them all."""
        failed: list[EtcdTuiError] = []
        for way in self.all():
            try:
                way.shut()
            except EtcdTuiError as exc:
                failed.append(exc)
        if failed:
            raise failed[0]


def _is_this_machine(host: Host, options: SshOptions) -> bool:
    """Return whether SSH to a host that was discovered through the API would end up on this machine.

    With forwarded ports the API reports a loopback address, although ssh_config may redirect it elsewhere.
    """
    if not loopback(host.address):
        return False
    from etcdtui.remote.ssh.config import resolve

    try:
        target = resolve(host, options)
    except ConfigError:
        return True
    return not (target.jumps or target.proxy_command)


def node_of(host: Host, view: ClusterView) -> str:
    seen = next((one for one in view.hosts if one.name == host.name), None)
    if seen is not None and seen.node:
        return seen.node
    nodes = view.api.value.nodes if view.api.value else ()
    for node in nodes:
        if node.name == host.name:
            return node.name
    there = [node.name for node in nodes if node.address == host.address]
    return there[0] if len(there) == 1 else host.name


class LoggedNode(LoggedRunner):
    """A runner for a host behind the API, which records its commands in the command log."""

    def __init__(self, node: Node, log: CommandLog) -> None:
        super().__init__(node, log)
        self.allow, self.withdraw = node.allow, node.withdraw
