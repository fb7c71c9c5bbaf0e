"""The saved inventory of a cluster, which lets etcdtui find its hosts while the API is down.

It contains only names, addresses and paths, and no secrets. The file has mode 0600, in a directory with mode
0700.
"""

import json
from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from etcdtui.config.cluster_names import UNIDENTIFIED
from etcdtui.config.clusters import ConfiguredHost
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.members import Member, MemberList
from etcdtui.monitoring.hosts.discovery import list_member_hosts
from etcdtui.monitoring.hosts.own_names import OwnNames, keep_valid_name
from etcdtui.monitoring.readiness import is_reached_over_ssh
from etcdtui.monitoring.state_directory.state_files import make_state_file_name, write_json_atomically
from etcdtui.monitoring.state_directory.trend_history import TrendHistory


@dataclass(frozen=True, slots=True)
class Inventory:
    """What is saved about a cluster.

    ``hosts`` holds (name, address) pairs. ``members`` is the last list that a member reported, and ``at`` is
    when it did so, in epoch seconds.
    """

    hosts: tuple[tuple[str, str], ...] = ()
    members: MemberList | None = None
    at: float = 0.0
    query_host: str = ""
    openshift_id: str = ""
    api_cluster: str = ""  # as in ClusterConfig
    own_names: OwnNames = field(default_factory=OwnNames)


class SavedClusterState:
    """What is kept about one cluster between runs: its inventory, and the history of a few metrics."""

    def __init__(self, path: Path, api_cluster: str = "") -> None:
        self._path = path
        self._api_cluster = api_cluster
        self.disk_usage = TrendHistory(path.parent.parent / "disks" / path.name)
        self.leader_changes = TrendHistory(
            path.parent.parent / "elections" / path.name, interval=30.0, retention=600.0
        )
        self.database_sizes = TrendHistory(
            path.parent.parent / "sizes" / path.name, interval=300.0, retention=4 * 3600.0
        )
        self._inventory = Inventory()

    def load(self) -> Inventory:
        self._inventory = load_inventory(self._path, self._api_cluster)
        return self._inventory

    def clear_inventory(self) -> None:
        self._inventory = Inventory()
        save_inventory(self._path, self._inventory)

    def save_if_changed(
        self, view: ClusterView, hosts: Iterable[ConfiguredHost], own_names: OwnNames | None = None
    ) -> None:
        """Save the inventory if anything but its time has changed. A provisional member list is ignored."""
        old = self._inventory
        member_list, listed_at = view.members.value, view.members.read_at or 0.0
        if member_list is None or member_list.is_provisional:
            member_list, listed_at = old.members, old.at
        new = Inventory(
            tuple((host.name, host.address) for host in hosts),
            member_list,
            listed_at,
            view.query_host or old.query_host,
            _choose_cluster_id(view),
            self._api_cluster or old.api_cluster,
            own_names or old.own_names,
        )
        has_changed = replace(new, at=0.0) != replace(old, at=0.0)
        if has_changed and (new.members or new.hosts):
            self._inventory = new
            save_inventory(self._path, new)


def _choose_cluster_id(view: ClusterView) -> str:
    """An API that answers beside a dead etcd may be another cluster's. Its ID would disown our backups."""
    has_served_read = any(endpoint.reads.read_at for endpoint in view.endpoints)
    is_in_doubt = not has_served_read and any(map(is_reached_over_ssh, view.hosts))
    return (view.stored_openshift if is_in_doubt else view.openshift).cluster_id


def get_inventory_path(state: Path, cluster: str) -> Path:
    """Return the path of the inventory file of ``cluster``."""
    return state / "clusters" / make_state_file_name(cluster)


def load_inventory(path: Path, api_cluster: str = "") -> Inventory:
    """Load the inventory. It is empty if the file is missing, unreadable or possibly another cluster's."""
    saved = _read_inventory_file(path)
    is_other_cluster = api_cluster and saved.api_cluster and api_cluster != saved.api_cluster
    return Inventory() if is_other_cluster or api_cluster == UNIDENTIFIED else saved


def _read_inventory_file(path: Path) -> Inventory:
    # msgspec is not used, because its import would delay the first connection.
    try:
        raw = json.loads(path.read_text(encoding="utf-8"))
        members = _parse_member_list(raw["members"]) if raw.get("members") else None
        return Inventory(
            _name_hosts([(str(name), str(address)) for name, address in raw["hosts"]], members),
            members,
            float(raw["at"]),
            str(raw["speaking"]),
            str(raw.get("openshift_id", "")),
            str(raw.get("api_cluster", "")),
            OwnNames(
                keep_valid_name(raw.get("own_name")),
                keep_valid_name(raw.get("given_node")),
                str(raw.get("given_node_address", "")),
            ),
        )
    except OSError, ValueError, KeyError, TypeError, AttributeError:
        return Inventory()


def _name_hosts(hosts: list[tuple[str, str]], members: MemberList | None) -> tuple[tuple[str, str], ...]:
    """Name a host that was saved under its address after the only member there."""
    member_hosts = list_member_hosts(members) if members else []

    def find_name(address: str) -> str:
        names = [name for name, member_address in member_hosts if member_address == address]
        return names[0] if len(names) == 1 else address

    return tuple((find_name(address) if name == address else name, address) for name, address in hosts)


def save_inventory(path: Path, inventory: Inventory) -> None:
    """Save the inventory atomically. A full or read-only disk is ignored."""
    members = inventory.members
    raw_members = None
    if members is not None:
        raw_members = {
            "cluster_id": members.cluster_id,
            "members": [
                [member.id, member.name, list(member.peer_urls), list(member.client_urls), member.learner]
                for member in members.members
            ],
        }
    raw = {
        "hosts": inventory.hosts,
        "at": inventory.at,
        "speaking": inventory.query_host,  # the key's name is kept so that existing files stay readable
        "openshift_id": inventory.openshift_id,
        "api_cluster": inventory.api_cluster,
        "members": raw_members,
        "own_name": inventory.own_names.cluster,
        "given_node": inventory.own_names.node,
        "given_node_address": inventory.own_names.node_address,
    }
    write_json_atomically(path, raw)


def _parse_member_list(raw: Any) -> MemberList | None:
    """Parse a saved member list.

    Return None for a provisional list, which earlier versions saved, because its IDs would be mistaken for
    real ones.
    """
    member_list = MemberList(
        int(raw["cluster_id"]),
        tuple(
            Member(int(member_id), str(name), tuple(map(str, peers)), tuple(map(str, clients)), bool(learner))
            for member_id, name, peers, clients, learner in raw["members"]
        ),
    )
    return None if member_list.is_provisional else member_list
