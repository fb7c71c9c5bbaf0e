"""The saved inventory of a cluster, which lets etcdtui find its hosts while the API is down.

It contains only names, addresses and paths, and no secrets. The file has mode 0600, in a directory with mode
0700.
"""

from __future__ import annotations

import json
from collections.abc import Iterable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from etcdtui.config.cluster_names import UNIDENTIFIED
from etcdtui.config.clusters import Host
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.members import Member, MemberList
from etcdtui.monitoring.disk_history import DiskHistory
from etcdtui.monitoring.state_files import file_name, write_whole


@dataclass(frozen=True, slots=True)
class Inventory:
    """What is saved about a cluster.

    ``hosts`` holds (name, address) pairs. ``members`` is the last list that a member reported, and ``at`` is
    when it did so, in epoch seconds.
    """

    hosts: tuple[tuple[str, str], ...] = ()
    members: MemberList | None = None
    at: float = 0.0
    speaking: str = ""
    openshift_id: str = ""
    api_cluster: str = ""  # as in ClusterConfig


class Memory:
    """What is kept about one cluster between runs: its inventory, and the history of a few metrics."""

    def __init__(self, path: Path, api_cluster: str = "") -> None:
        self._path = path
        self._api_cluster = api_cluster
        self.disks = DiskHistory(path.parent.parent / "disks" / path.name)
        self.changes = DiskHistory(path.parent.parent / "elections" / path.name, every=30.0, kept=600.0)
        self.sizes = DiskHistory(path.parent.parent / "sizes" / path.name, every=300.0, kept=4 * 3600.0)
        self._known = Inventory()

    def recall(self) -> Inventory:
        self._known = recall(self._path, self._api_cluster)
        return self._known

    def keep(self, view: ClusterView, hosts: Iterable[Host]) -> None:
        old = self._known
        listed, at = view.members.value, view.members.at or 0.0
        if listed is None or listed.provisional:
            listed, at = old.members, old.at
        new = Inventory(
            tuple((host.name, host.address) for host in hosts),
            listed,
            at,
            view.speaking or old.speaking,
            view.openshift.cluster_id,
            self._api_cluster or old.api_cluster,
        )
        if replace(new, at=0.0) != replace(old, at=0.0) and (new.members or new.hosts):
            self._known = new
            remember(self._path, new)


def path_of(state: Path, cluster: str) -> Path:
    """Return the path of the inventory file of ``cluster``."""
    return state / "clusters" / file_name(cluster)


def recall(path: Path, api_cluster: str = "") -> Inventory:
    """Load the inventory. It is empty if the file is missing, unreadable or possibly another cluster's."""
    saved = _load(path)
    other_api = api_cluster and saved.api_cluster and api_cluster != saved.api_cluster
    return Inventory() if other_api or api_cluster == UNIDENTIFIED else saved


def _load(path: Path) -> Inventory:
    try:
        raw = json.loads(path.read_text(encoding="utf-8"))
        hosts = tuple((str(name), str(address)) for name, address in raw["hosts"])
        listed = raw.get("members")
        return Inventory(
            hosts,
            _members(listed) if listed else None,
            float(raw["at"]),
            str(raw["speaking"]),
            str(raw.get("openshift_id", "")),
            str(raw.get("api_cluster", "")),
        )
    except (OSError, ValueError, KeyError, TypeError, AttributeError):
        return Inventory()


def remember(path: Path, inventory: Inventory) -> None:
    """Save the inventory atomically. A full or read-only disk is ignored."""
    members = inventory.members
    raw = {
        "hosts": inventory.hosts,
        "at": inventory.at,
        "speaking": inventory.speaking,
        "openshift_id": inventory.openshift_id,
        "api_cluster": inventory.api_cluster,
        "members": members
        and {
            "cluster_id": members.cluster_id,
            "members": [
                [m.id, m.name, list(m.peer_urls), list(m.client_urls), m.learner] for m in members.members
            ],
        },
    }
    write_whole(path, raw)


def _members(raw: Any) -> MemberList | None:
    """Parse a saved member list.

    Return None for a provisional list, which earlier versions saved, because its IDs would be mistaken for
    real ones.
    """
    listed = MemberList(
        int(raw["cluster_id"]),
        tuple(
            Member(int(i), str(name), tuple(map(str, peers)), tuple(map(str, clients)), bool(learner))
            for i, name, peers, clients, learner in raw["members"]
        ),
    )
    return None if listed.provisional else listed
