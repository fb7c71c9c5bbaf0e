"""The registry of a cluster's configured and discovered hosts. It merges hosts that are the same machine."""

from __future__ import annotations

import threading
from typing import TYPE_CHECKING

from etcdtui.config.clusters import ClusterConfig, ConfiguredHost
from etcdtui.monitoring.hosts.discovery import (
    HostIdentity,
    KnownHost,
    find_duplicate_hosts,
    get_host_identity,
    is_loopback,
    make_discovered_host,
)

if TYPE_CHECKING:
    from etcdtui.openshift.host.host_output import HostAccess


class HostRegistry:
    """The hosts of a cluster, by name. Thread-safe. Merged hosts stay merged until the program exits."""

    def __init__(self, config: ClusterConfig) -> None:
        self._config = config
        self._can_use_api = config.kubeconfig is not None and config.reach != "ssh"
        self._configured_names = {host.name for host in config.hosts}
        self._lock = threading.Lock()
        self._hosts: dict[str, ConfiguredHost] = {}
        self._identities: dict[str, HostIdentity] = {}
        self._aliases: dict[str, str] = {}  # discovered name -> canonical name

    def add(self, host: ConfiguredHost) -> None:
        with self._lock:
            self._hosts[host.name] = host

    def rename(self, name: str, new_name: str) -> None:
        """Rename a configured host. Its ``ConfiguredHost`` keeps the name by which ssh_config knows it."""
        with self._lock:
            aliases = {alias: target for alias, target in self._aliases.items() if target != name}
            self._aliases = aliases | {self._hosts[name].name: new_name}
            self._aliases.pop(new_name, None)
            self._hosts = {new_name if key == name else key: host for key, host in self._hosts.items()}
            self._configured_names = self._configured_names - {name} | {new_name}
            if name in self._identities:
                self._identities[new_name] = self._identities.pop(name)

    def remove(self, name: str) -> None:
        with self._lock:
            self._hosts.pop(name, None)
            self._identities.pop(name, None)
            self._aliases = {alias: host for alias, host in self._aliases.items() if host != name}

    def list_configured_names(self) -> set[str]:
        return set(self._configured_names)

    def get_canonical_name(self, name: str) -> str:
        """Return the name under which the host called ``name`` is registered."""
        with self._lock:
            return self._aliases.get(name, name)

    def get_host(self, name: str) -> ConfiguredHost | None:
        with self._lock:
            return self._hosts.get(self._aliases.get(name, name))

    def list_hosts(self) -> tuple[ConfiguredHost, ...]:
        with self._lock:
            return tuple(self._hosts.values())

    def resolve_discovered_host(self, name: str, address: str) -> ConfiguredHost | str | None:
        """Resolve a discovered name to a new Host, or to the name of the known host that it refers to.

        Return None if the name was resolved before, or if another host has its address. Raises
        UnexpectedOutput for anything that cannot be a host name.
        """
        host = make_discovered_host(name, address, self._config)
        with self._lock:
            if name in self._hosts or name in self._aliases:
                return None
            known_hosts = self._list_known_hosts()
            discovered = KnownHost(name, host.address, is_discovered=True)
            canonical_name = find_duplicate_hosts([*known_hosts, discovered]).get(name)
            if canonical_name is None:
                # With forwarded ports several nodes share an address, and only the API can tell them apart.
                address_is_taken = any(other.has_address(host.address) for other in known_hosts)
                if address_is_taken and not (self._can_use_api and is_loopback(host.address)):
                    return None
                return host
            self._aliases[name] = canonical_name
            return canonical_name

    def record_identity(self, name: str, access: HostAccess) -> dict[str, str]:
        """Record a host's identity, and remove the discovered hosts that turn out to be duplicates.

        Return a mapping from each duplicate's name to its canonical name.
        """
        with self._lock:
            if name not in self._hosts:
                return {}
            self._identities[name] = get_host_identity(access)
            duplicates = find_duplicate_hosts(self._list_known_hosts())
            self._aliases.update(duplicates)
            for duplicate in duplicates:
                del self._hosts[duplicate]
            return duplicates

    def _list_known_hosts(self) -> list[KnownHost]:
        return [
            KnownHost(
                name,
                host.address,
                is_discovered=name not in self._configured_names,
                identity=self._identities.get(name),
            )
            for name, host in self._hosts.items()
        ]
