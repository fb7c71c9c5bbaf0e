"""Works out which discovered hosts are the same machine, from their names and addresses."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Sequence
from dataclasses import dataclass
from urllib.parse import urlsplit

from etcdtui.config.clusters import ClusterConfig, Host
from etcdtui.errors import UnexpectedOutput
from etcdtui.model.members import Member, MemberList
from etcdtui.openshift.host.host_output import HostAccess
from etcdtui.text import clean

_NAME = re.compile(r"[A-Za-z0-9._:%][A-Za-z0-9._:%-]*\Z")


@dataclass(frozen=True, slots=True)
class Identity:
    """The lower-case names and the addresses that a machine reports for itself."""

    names: frozenset[str] = frozenset()
    addresses: frozenset[str] = frozenset()


@dataclass(frozen=True, slots=True)
class KnownHost:
    """A configured or discovered host. ``identity`` is None until the host has responded."""

    name: str
    address: str
    found: bool
    identity: Identity | None = None

    def is_node(self, name: str, address: str) -> bool:
        """Return whether the node with this name and address is known to be this host."""
        own = self.identity
        if own is not None and name.lower() in own.names:
            return True
        there = self.has(address) or (own is not None and _canonical(address) in own.addresses)
        return there and not loopback(address)

    def has(self, address: str) -> bool:
        """Return whether the host is reached at ``address``.

        With forwarded ports, several hosts share one loopback address.
        """
        return _canonical(address) == _canonical(self.address)

    def contradicts(self, other: KnownHost) -> bool:
        """Return whether both hosts have reported their names, and they have none in common."""
        if self.identity is None or other.identity is None:
            return False
        one, two = self.identity.names, other.identity.names
        return bool(one and two) and one.isdisjoint(two)


def found_host(name: str, address: str, config: ClusterConfig) -> Host:
    """Return a Host for a name and address from etcd, the API or a saved file.

    It gets the login settings of the first configured host. Its name and address end up in ssh_config
    patterns and in the user's ProxyCommand, which a shell runs, so anything that cannot be a host name raises
    UnexpectedOutput.
    """
    bare = address[1:-1] if address.startswith("[") and address.endswith("]") else address
    for word in (name, bare):
        if not _NAME.match(word):
            raise UnexpectedOutput(
                f"The cluster lists a host {clean(name, 60)!r} with the address {clean(address, 60)!r}. "
                "That is not a valid host name, so etcdtui will not connect to it.",
                "Check the member list and the nodes to see where it came from. If the host exists, add "
                "it to the configuration.",
            )
    first = config.hosts[0] if config.hosts else None
    return Host(name, bare, first.port if first else None, first.user if first else None, config.layout)


def identity_of(access: HostAccess) -> Identity:
    """Return the identity that a host reports. "localhost" does not count as a name."""
    names = {access.hostname.lower(), access.node.lower()}
    addresses = {*access.addresses, *(address for name, address in access.peers if name == access.node)}
    return Identity(
        frozenset(name for name in names if name and not name.startswith("localhost")),
        frozenset(_canonical(address) for address in addresses if address),
    )


def twins(hosts: Sequence[KnownHost]) -> dict[str, str]:
    """Map the name of each discovered host that is a duplicate to the name of the host that it duplicates.

    A configured host is preferred as the original, and otherwise the earlier one. Two hosts match if their
    addresses are equal, or if the original reported the other's name or address as its own. Similar names are
    not evidence, and hosts that report different names never match.
    """
    same: dict[str, str] = {}
    for place, host in enumerate(hosts):
        if not host.found:
            continue
        before = (*(h for h in hosts if not h.found), *(h for h in hosts[:place] if h.found))
        for other in before:
            if other.is_node(host.name, host.address) and not other.contradicts(host):
                same[host.name] = same.get(other.name, other.name)
                break
    return same


def supposed(access: HostAccess) -> MemberList:
    """Return a provisional member list from a host's etcd.env.

    A member gets a name only if its address belongs to exactly one node.
    """
    peers = [(name, _canonical(address)) for name, address in access.peers]
    addresses = [address for _, address in peers]
    names = {address: name for name, address in peers if addresses.count(address) == 1}
    return MemberList(
        0,
        tuple(
            Member(number, names.get(_canonical(host_part(url)), ""), client_urls=(url,), listed=False)
            for number, url in enumerate(access.endpoints, 1)
        ),
    )


def urls_of(listed: MemberList) -> list[str]:
    """Return the first client URL of each member."""
    return [url for member in listed.members for url in member.client_urls[:1]]


def host_part(url: str) -> str:
    """Return the host of a URL without brackets, or "" if it has none."""
    try:
        return urlsplit(url).hostname or ""
    except ValueError:
        return ""


def loopback(address: str) -> bool:
    try:
        return ipaddress.ip_address(address).is_loopback
    except ValueError:
        return address.lower() == "localhost"


def _canonical(address: str) -> str:
    try:
        return str(ipaddress.ip_address(address.strip("[]")))
    except ValueError:
        return address.lower()
