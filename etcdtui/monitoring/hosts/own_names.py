"""Learns what the host that was given to --ssh, and its cluster, call themselves. No I/O."""

from __future__ import annotations

import re
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from etcdtui.config.cluster_names import KubeconfigServer, derive_cluster_name
from etcdtui.model.membership.members import MemberList
from etcdtui.monitoring.hosts.discovery import KnownHost, list_member_hosts

if TYPE_CHECKING:
    from etcdtui.openshift.host.host_output import HostAccess

_NAME_PATTERN = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,252}")


@dataclass(frozen=True, slots=True)
class OwnNames:
    """Each is empty while it is unknown. ``node_address`` is the host's address within the cluster."""

    cluster: str = ""
    node: str = ""
    node_address: str = ""


def keep_valid_name(name: object) -> str:
    """Return the name if it is safe to show, to type and to put in a file's name, and otherwise ""."""
    return name if isinstance(name, str) and _NAME_PATTERN.fullmatch(name) else ""


def learn_from_host(names: OwnNames, access: HostAccess, *, is_given_host: bool) -> OwnNames:
    """Any host can name the cluster, but the given one decides, because a saved one may have left it."""
    if is_given_host or not names.cluster:
        names = replace(names, cluster=_name_cluster(access.api_url) or names.cluster)
    if is_given_host and keep_valid_name(access.node):
        names = replace(names, node=access.node, node_address=dict(access.peers).get(access.node, ""))
    return names


def learn_from_members(names: OwnNames, given_address: str, members: MemberList) -> OwnNames:
    """Name a given host that has not answered after the member at its address."""
    host = KnownHost(given_address, names.node_address or given_address, is_discovered=False)
    addresses = dict(list_member_hosts(members))
    matches = [name for name, address in addresses.items() if host.is_node(name, address)]
    if len(matches) == 1:
        return replace(names, node=keep_valid_name(matches[0]))
    if names.node in addresses and not host.has_address(addresses[names.node]):
        return replace(names, node="")  # its replacement has taken the name
    return names


def _name_cluster(api_url: str) -> str:
    server = KubeconfigServer(api_url)
    try:
        return keep_valid_name(derive_cluster_name(server)) if server.host else ""
    except ValueError:
        return ""
