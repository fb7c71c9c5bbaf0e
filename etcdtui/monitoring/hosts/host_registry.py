"""The registry of a cluster's configured and discovered hosts. It merges hosts that are the same machine."""

from __future__ import annotations

import threading

from etcdtui.config.clusters import ClusterConfig, Host
from etcdtui.monitoring.hosts.discovery import Identity, KnownHost, found_host, identity_of, loopback, twins
from etcdtui.openshift.host.host_output import HostAccess


class HostRegistry:
    """The hosts of a cluster, by name. Thread-safe. Merged hosts stay merged until the program exits."""

    def __init__(self, config: ClusterConfig) -> None:
        self._config = config
        self._by_api = config.kubeconfig is not None and config.reach != "ssh"
        self._configured = frozenset(host.name for host in config.hosts)
        self._lock = threading.Lock()
        self._hosts: dict[str, Host] = {}
        self._identities: dict[str, Identity] = {}
        self._twins: dict[str, str] = {}  # discovered name -> canonical name

    def add(self, host: Host) -> None:
        with self._lock:
            self._hosts[host.name] = host

    def kept(self, name: str) -> str:
        """Return the name under which the host called ``name`` is registered."""
        with self._lock:
            return self._twins.get(name, name)

    def host(self, name: str) -> Host | None:
        with self._lock:
            return self._hosts.get(self._twins.get(name, name))

    def hosts(self) -> tuple[Host, ...]:
        with self._lock:
            return tuple(self._hosts.values())

    def find(self, name: str, address: str) -> Host | str | None:
        """Resolve a discovered name to a new Host, or to the name of the known host that it refers to.

        Return None if the name was resolved before, or if another host has its address. Raises
        UnexpectedOutput for anything that cannot be a host name.
        """
        host = found_host(name, address, self._config)
        with self._lock:
            if name in self._hosts or name in self._twins:
                return None
            known = self._known()
            same = twins([*known, KnownHost(name, host.address, True)]).get(name)
            if same is None:
                # With forwarded ports several nodes share an address, and only the API can tell them apart.
                taken = any(other.has(host.address) for other in known)
                if taken and not (self._by_api and loopback(host.address)):
                    return None
                return host
            self._twins[name] = same
            return same

    def identified(self, name: str, access: HostAccess) -> dict[str, str]:
        """Record a host's identity, and remove the discovered hosts that turn out to be duplicates.

        Return a mapping from each duplicate's name to its canonical name.
        """
        with self._lock:
            if name not in self._hosts:
                return {}
            self._identities[name] = identity_of(access)
            same = twins(self._known())
            self._twins.update(same)
            for gone in same:
                del self._hosts[gone]
            return same

    def _known(self) -> list[KnownHost]:
        return [
            KnownHost(
                host.name, host.address, host.name not in self._configured, self._identities.get(host.name)
            )
            for host in self._hosts.values()
        ]
