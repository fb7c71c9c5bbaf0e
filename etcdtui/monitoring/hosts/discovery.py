"""Works out which discovered hosts are the same machine, from their names and addresses."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from etcdtui.config.clusters import ClusterConfig, ConfiguredHost
from etcdtui.errors import UnexpectedOutput
from etcdtui.model.membership.members import Member, MemberList
from etcdtui.text import sanitize

if TYPE_CHECKING:
    from etcdtui.openshift.host.host_output import HostAccess

_HOST_NAME_PATTERN = re.compile(r"[A-Za-z0-9._:%][A-Za-z0-9._:%-]*\Z")


@dataclass(frozen=True, slots=True)
class HostIdentity:
    """The lower-case names and the addresses that a machine reports for itself."""

    names: frozenset[str] = frozenset()
    addresses: frozenset[str] = frozenset()


@dataclass(frozen=True, slots=True)
class KnownHost:
    """A configured or discovered host. ``identity`` is None until the host has responded."""

    name: str
    address: str
    is_discovered: bool
    identity: HostIdentity | None = None

    def is_node(self, name: str, address: str) -> bool:
        """Return whether the node with this name and address is known to be this host."""
        identity = self.identity
        if identity is not None and name.lower() in identity.names:
            return True
        is_at_address = self.has_address(address) or (
            identity is not None and _normalize_address(address) in identity.addresses
        )
        return is_at_address and not is_loopback(address)

    def has_address(self, address: str) -> bool:
        """Return whether the host is reached at ``address``.

        With forwarded ports, several hosts share one loopback address.
        """
        return _normalize_address(address) == _normalize_address(self.address)

    def has_different_names(self, other: KnownHost) -> bool:
        """Return whether both hosts have reported their names, and they have none in common."""
        if self.identity is None or other.identity is None:
            return False
        own_names, other_names = self.identity.names, other.identity.names
        return bool(own_names and other_names) and own_names.isdisjoint(other_names)


def make_discovered_host(name: str, address: str, config: ClusterConfig) -> ConfiguredHost:
    """Return a Host for a name and address from etcd, the API or a saved file.

    It gets the login settings of the first configured host. Its name and address end up in ssh_config
    patterns and in the user's ProxyCommand, which a shell runs, so anything that cannot be a host name raises
    UnexpectedOutput.
    """
    bare_address = address[1:-1] if address.startswith("[") and address.endswith("]") else address
    for value in (name, bare_address):
        if not _HOST_NAME_PATTERN.match(value):
            raise UnexpectedOutput(
                f"The cluster lists a host {sanitize(name, 60)!r} with the address "
                f"{sanitize(address, 60)!r}. "
                "That is not a valid host name, so etcdtui will not connect to it.",
                "Check the member list and the nodes to see where it came from. If the host exists, add "
                "it to the configuration.",
            )
    template = config.hosts[0] if config.hosts else None
    return ConfiguredHost(
        name,
        bare_address,
        template.port if template else None,
        template.user if template else None,
        config.layout,
    )


def get_host_identity(access: HostAccess) -> HostIdentity:
    """Return the identity that a host reports. "localhost" does not count as a name."""
    names = {access.hostname.lower(), access.node.lower()}
    addresses = {*access.addresses, *(address for name, address in access.peers if name == access.node)}
    return HostIdentity(
        frozenset(name for name in names if name and not name.startswith("localhost")),
        frozenset(_normalize_address(address) for address in addresses if address),
    )


def find_duplicate_hosts(hosts: Sequence[KnownHost]) -> dict[str, str]:
    """Map the name of each discovered host that is a duplicate to the name of the host that it duplicates.

    A configured host is preferred as the original, and otherwise the earlier one. Two hosts match if their
    addresses are equal, or if the original reported the other's name or address as its own. Similar names are
    not evidence, and hosts that report different names never match.
    """
    duplicates: dict[str, str] = {}
    for index, host in enumerate(hosts):
        if not host.is_discovered:
            continue
        configured_hosts = [other for other in hosts if not other.is_discovered]
        discovered_earlier = [other for other in hosts[:index] if other.is_discovered]
        for other in configured_hosts + discovered_earlier:
            if other.is_node(host.name, host.address) and not other.has_different_names(host):
                # If ``other`` is itself a duplicate, use its original.
                duplicates[host.name] = duplicates.get(other.name, other.name)
                break
    return duplicates


def make_provisional_member_list(access: HostAccess) -> MemberList:
    """Return a provisional member list from a host's etcd.env.

    A member gets a name only if its address belongs to exactly one node.
    """
    peers = [(name, _normalize_address(address)) for name, address in access.peers]
    addresses = [address for _, address in peers]
    name_by_address = {address: name for name, address in peers if addresses.count(address) == 1}
    members = []
    # The real IDs of the members and the cluster are unknown, so the members are simply numbered.
    for number, url in enumerate(access.endpoints, 1):
        member_name = name_by_address.get(_normalize_address(get_url_host(url)), "")
        members.append(Member(number, member_name, client_urls=(url,), listed=False))
    return MemberList(0, tuple(members))


def list_client_urls(member_list: MemberList) -> list[str]:
    """Return the first client URL of each member."""
    return [member.client_urls[0] for member in member_list.members if member.client_urls]


def list_member_hosts(member_list: MemberList) -> list[tuple[str, str]]:
    """Return the name and address of each member's host.

    If members share a name, only the API knows which of them runs on the host.
    """
    return [
        (member.name, address)
        for member in member_list.members
        if member.name and member.client_urls and not member.apart
        if (address := get_url_host(member.client_urls[0]))
    ]


def get_url_host(url: str) -> str:
    """Return the host of a URL without brackets, or "" if it has none."""
    try:
        return urlsplit(url).hostname or ""
    except ValueError:
        return ""


def is_loopback(address: str) -> bool:
    try:
        return ipaddress.ip_address(address).is_loopback
    except ValueError:
        return address.lower() == "localhost"


def _normalize_address(address: str) -> str:
    try:
        return str(ipaddress.ip_address(address.strip("[]")))
    except ValueError:
        return address.lower()
