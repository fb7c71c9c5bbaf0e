"""Connections that are opened on first use: to hosts by SSH, and to the Kubernetes API."""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import TYPE_CHECKING

from etcdtui.config.clusters import ClusterConfig, ConfiguredHost, SshOptions
from etcdtui.errors import ConfigError, Unreachable
from etcdtui.monitoring.command_log import CommandLog
from etcdtui.remote.runner import Runner

if TYPE_CHECKING:
    from etcdtui.remote.kubernetes.api_client import ApiClient

RunnerFactory = Callable[[ConfiguredHost, SshOptions], Runner]


def is_local(host: ConfiguredHost) -> bool:
    """Return whether ``host`` is the machine on which this program runs."""
    return host.address == "local"


def create_host_runner(host: ConfiguredHost, options: SshOptions) -> Runner:
    """Return an SSH runner for the host, or a local one for the address "local", without connecting."""
    if is_local(host):
        from etcdtui.remote.local import LocalRunner

        return LocalRunner(host.name)
    from etcdtui.remote.ssh.config import resolve_target
    from etcdtui.remote.ssh.ssh_runner import SshRunner

    return SshRunner(resolve_target(host, options), compresses_polls=True)


class SharedApiClient:
    """A shared API client that logs in on first use, and again if it expires or its kubeconfig changes."""

    def __init__(self, config: ClusterConfig, log: CommandLog) -> None:
        self._config, self._log = config, log
        self._lock = threading.Lock()
        self._api: ApiClient | None = None
        self._closed = False

    def get(self) -> ApiClient:
        """Return the logged-in client. Raises ConfigError without a kubeconfig, and the errors of
        ``ApiClient.load``.
        """
        if self._config.kubeconfig is None:
            raise ConfigError(
                f"No kubeconfig is configured for {self._config.name}.",
                "Set one in clusters.toml, or use --kubeconfig.",
            )
        # kubernetes is slow to import, and may not be needed.
        from etcdtui.remote.kubernetes.api_client import ApiClient

        with self._lock:
            if self._api is None:
                self._api = ApiClient(
                    self._config.kubeconfig or None,
                    self._config.context,
                    self._log,
                    read_only=self._config.read_only,
                )
            # Check only after creating the client. ``close`` does not take the lock, so that it never waits
            # for a login: either it sees the client, or its flag is seen here.
            if self._closed:
                raise Unreachable(f"The connection to the API of {self._config.name} has been closed.")
            if self._api.is_kubeconfig_changed or not self._api.server or self._api.is_login_expired:
                self._api.load()
            return self._api

    def read_kubeconfig_times(self) -> object:
        from etcdtui.remote.kubernetes.kubeconfig_loader import read_mtimes

        return read_mtimes(self._config.kubeconfig or None)

    def close(self) -> None:
        """Close the client and refuse later requests for it. Safe to call before the first use, and more than
        once.
        """
        self._closed = True
        api = self._api
        if api is not None:
            api.close()
