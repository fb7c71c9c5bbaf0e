"""Names and identities of discovered hosts: which of them are the same machine. Pure."""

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
    """Names, in lower case, and addresses that a machine reports for itself."""

    names: frozenset[str] = frozenset()
    addresses: frozenset[str] = frozenset()


@dataclass(frozen=True, slots=True)
class KnownHost:
    """A known host. ``found``: discovered, not configured. ``identity`` is None until it has answered."""

    name: str
    address: str
    found: bool
    identity: Identity | None = None

    def is_node(self, name: str, address: str) -> bool:
        """Whether the node called ``name`` at ``address`` is known to be this host."""
        own = self.identity
        if own is not None and name.lower() in own.names:
            return True
        there = self.has(address) or (own is not None and _canonical(address) in own.addresses)
        return there and not loopback(address)

    def has(self, address: str) -> bool:
        """Whether it is reached at ``address``; forwarded ports put several hosts on one loopback address."""
        return _canonical(address) == _canonical(self.address)

    def contradicts(self, other: KnownHost) -> bool:
        """Whether both have reported their names, and none is the same."""
        if self.identity is None or other.identity is None:
            return False
        one, two = self.identity.names, other.identity.names
        return bool(one and two) and one.isdisjoint(two)


def found_host(name: str, address: str, config: ClusterConfig) -> Host:
    """A host named by etcd, the API or a saved file; login settings are those of the first configured host.

    Its name and address reach ssh_config's patterns and the user's ProxyCommand, which a shell runs. Raises
    UnexpectedOutput for anything that cannot be a host name.
    """
    bare = address[1:-1] if address.startswith("[") and address.endswith("]") else address
    for word in (name, bare):
        if not _NAME.match(word):
            raise UnexpectedOutput(
                f"The cluster names a host {clean(name, 60)!r} with the address {clean(address, 60)!r}: no "
                "host is called so, and etcdtui does not connect to it.",
                "Look in the member list and at the nodes how it came there. If there is such a host, name "
                "it in the configuration.",
            )
    first = config.hosts[0] if config.hosts else None
    return Host(name, bare, first.port if first else None, first.user if first else None, config.layout)


def identity_of(access: HostAccess) -> Identity:
    """The identity that a host reports. "localhost" does not count as a name."""
    names = {access.hostname.lower(), access.node.lower()}
    addresses = {*access.addresses, *(address for name, address in access.peers if name == access.node)}
    return Identity(
        frozenset(name for name in names if name and not name.startswith("localhost")),
        frozenset(_canonical(address) for address in addresses if address),
    )


def twins(hosts: Sequence[KnownHost]) -> dict[str, str]:
    """Duplicates among discovered hosts: name to the host it is, a configured one if possible, else the
    earlier.

    Proof is an equal address, or what the other host reported of itself. Names that merely look alike prove
    nothing, and hosts that report different names are never the same.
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
    """A provisional member list from etcd.env; a name only where its address belongs to one node alone."""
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
    """The first client URL of each member."""
    return [url for member in listed.members for url in member.client_urls[:1]]


def host_part(url: str) -> str:
    """The host of a URL without brackets; empty if it has none."""
    try:
        return urlsplit(url).hostname or ""
    except ValueError:
        return ""


def loopback(address: str) -> bool:
    """Whether the address is loopback."""
    try:
        return ipaddress.ip_address(address).is_loopback
    except ValueError:
        return address.lower() == "localhost"


def _canonical(address: str) -> str:
    try:
        return str(ipaddress.ip_address(address.strip("[]")))
    except ValueError:
        return address.lower()
