"""Creates and holds the transport to each host of a cluster, and cleans up debug pods."""

from __future__ import annotations

import threading
from collections.abc import Callable
from contextlib import suppress
from typing import TYPE_CHECKING

from etcdtui.config.clusters import ClusterConfig, ConfiguredHost, SshOptions
from etcdtui.errors import ConfigError, EtcdTuiError
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import get_seen
from etcdtui.monitoring.command_log import CommandLog, LoggedRunner
from etcdtui.monitoring.hosts.connections import RunnerFactory, is_local
from etcdtui.monitoring.hosts.discovery import is_loopback, list_member_hosts
from etcdtui.monitoring.hosts.host_transport import ApiHostRunner, HostTransport
from etcdtui.openshift import etcd_pod
from etcdtui.remote.link import LinkLoad
from etcdtui.remote.runner import LoginStatus

if TYPE_CHECKING:
    from etcdtui.remote.kubernetes.api_client import ApiClient


class TransportPool:
    """The transports to all hosts, by host name. Thread-safe.

    ``get_view`` is used to find each host's node.
    """

    def __init__(
        self,
        config: ClusterConfig,
        connect: RunnerFactory,
        log: CommandLog,
        get_api: Callable[[], ApiClient],
        get_view: Callable[[], ClusterView],
        check_api: Callable[[], None] = lambda: None,
    ) -> None:
        self._config = config
        self._connect = connect
        self._log = log
        self._get_api, self._check_api = get_api, check_api
        self._get_view = get_view
        self._lock = threading.Lock()
        self._transports: dict[str, HostTransport] = {}
        self._displaced: list[HostTransport] = []  # of merged hosts; they still have to be closed
        self._cleanup_started = False
        self._load = LinkLoad()

    def add(self, host: ConfiguredHost) -> HostTransport:
        """Create the transport to a host with the access methods that the configuration allows.

        It does not connect yet. If SSH is the only method, this raises the errors of ``connect``.
        """
        from etcdtui.remote.kubernetes.node_runner import NodeRunner

        can_use_api = (
            self._config.kubeconfig is not None and self._config.reach != "ssh" and not is_local(host)
        )
        is_port_forwarded = host not in self._config.hosts and _would_ssh_reach_localhost(
            host, self._config.ssh
        )
        uses_api_only = can_use_api and (self._config.reach == "api" or is_port_forwarded)
        runner = None if uses_api_only else self._connect(host, self._config.ssh)
        ssh = None if runner is None else LoggedRunner(runner, self._log)
        logins = runner if isinstance(runner, LoginStatus) else None

        def find_node_name() -> str:
            return get_node_name(host, self._get_view())

        jobs_directory = host.layout.resolve(host.layout.jobs)
        api: LoggedApiHostRunner | None = None
        if can_use_api:
            node_runner = NodeRunner(host.name, find_node_name, jobs_directory, self._get_api)
            api = LoggedApiHostRunner(node_runner, self._log)
        transport = HostTransport(
            host.layout,
            lambda: etcd_pod.format_pod_name(find_node_name()),
            ssh,
            api,
            logins=logins,
            check_api=self._check_api,
            load=self._load,
        )
        with self._lock:
            self._transports[host.name] = transport
        return transport

    def rename(self, name: str, new_name: str) -> None:
        """Rename a host without a new login. SSH's own errors still name what it connects to."""
        with self._lock:
            if duplicate := self._transports.get(new_name):
                self._displaced.append(duplicate)
            transport = self._transports[new_name] = self._transports.pop(name)
        transport.host = new_name
        for runner in transport.runners:
            if isinstance(runner, LoggedRunner):
                runner.host = new_name

    def remove(self, name: str) -> None:
        with self._lock:
            transport = self._transports.pop(name, None)
        if transport is not None:
            transport.close()

    def find(self, name: str) -> HostTransport | None:
        with self._lock:
            return self._transports.get(name)

    def list_transports(self) -> tuple[HostTransport, ...]:
        with self._lock:
            return (*self._transports.values(), *self._displaced)

    def list_login_statuses(self) -> list[LoginStatus]:
        return [transport.logins for transport in self.list_transports() if transport.logins]

    def clean_up_old_debug_pods(self) -> None:
        """Delete debug pods left behind by earlier runs on this machine, once and in the background."""

        def clean_up() -> None:
            from etcdtui.remote.kubernetes.own_pods import delete_stale_pods

            # They exit by themselves, and the next run tries again.
            with suppress(EtcdTuiError):
                delete_stale_pods(self._get_api())

        is_allowed = self._config.reach != "ssh" and not self._config.read_only
        if is_allowed and not self._cleanup_started:
            self._cleanup_started = True
            threading.Thread(target=clean_up, name="sweep", daemon=True).start()

    def delete_debug_pods(self) -> None:
        """Delete every debug pod. If any deletion fails, raise the first error after trying them all."""
        errors: list[EtcdTuiError] = []
        for transport in self.list_transports():
            try:
                transport.delete_debug_pod()
            except EtcdTuiError as exc:
                errors.append(exc)
        if errors:
            raise errors[0]


def _would_ssh_reach_localhost(host: ConfiguredHost, options: SshOptions) -> bool:
    """Return whether SSH to a host that was discovered through the API would end up on this machine.

    With forwarded ports the API reports a loopback address, although ssh_config may redirect it elsewhere.
    """
    if not is_loopback(host.address):
        return False
    from etcdtui.remote.ssh.config import resolve_target

    try:
        target = resolve_target(host, options)
    except ConfigError:
        return True
    return not (target.jumps or target.proxy_command)


def get_node_name(host: ConfiguredHost, view: ClusterView) -> str:
    """Return the name of the host's node: the one it reported, or else the node with its name or address.

    If none is found, return the host's own name.
    """
    host_view = next((known for known in view.hosts if host.name in (known.name, known.former_name)), None)
    if host_view is not None and host_view.node:
        return host_view.node
    nodes = get_seen(view.last_platform.nodes, ())
    for node in nodes:
        if node.name == host.name:
            return node.name
    # Behind forwarded ports, hosts share an address, and the only node that is left may be another's.
    taken_names = {other.node or other.name for other in view.hosts if other.name != host.name}
    at_address = [node.name for node in nodes if node.address == host.address]
    if not nodes and host.name == host.address and view.members.value:  # a member has its node's name
        at_address = [
            name for name, address in list_member_hosts(view.members.value) if address == host.address
        ]
    return at_address[0] if len(at_address) == 1 and at_address[0] not in taken_names else host.name


class LoggedApiHostRunner(LoggedRunner):
    """A runner for a host behind the API, which records its commands in the command log."""

    def __init__(self, runner: ApiHostRunner, log: CommandLog) -> None:
        super().__init__(runner, log)
        self.allow_debug_pod, self.remove_debug_pod = runner.allow_debug_pod, runner.remove_debug_pod
