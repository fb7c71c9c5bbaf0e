"""Reads the etcd databases that a restore finds or leaves on the hosts."""

from __future__ import annotations

from collections.abc import Collection

from etcdtui.errors import NotFound, Unreachable
from etcdtui.etcd.snapshot.bbolt import DamagedDatabase, UnreadableDatabase
from etcdtui.procedures.engine.procedure import ClusterAccess
from etcdtui.procedures.host_query import describe_unreadable_host, query_host_state
from etcdtui.procedures.restore.decision import ControlPlaneNode
from etcdtui.remote.etcd_data import READ_TIMEOUT, DatabaseOnDisk, read_database_file
from etcdtui.shell import load_script

_LIST_DATABASES_SCRIPT = load_script("restore/databases")


def get_database_path(member_directory: str) -> str:
    return f"{member_directory}/snap/db"


def read_database(cluster: ClusterAccess, node: ControlPlaneNode, path: str) -> DatabaseOnDisk | None:
    """Return None if the file is missing, damaged, or changing too fast. Raises the Runner's errors."""
    try:
        return read_database_file(cluster.runner(node.host), node.layout.sudo, path)
    except (NotFound, DamagedDatabase, UnreadableDatabase):
        return None


def list_database_paths(cluster: ClusterAccess, node: ControlPlaneNode) -> tuple[str, ...]:
    """List the current and old databases of a host, the most recently written first. Raises Unreachable."""
    layout = node.layout
    argv = (
        *layout.sudo,
        "sh",
        "-c",
        _LIST_DATABASES_SCRIPT,
        "etcdtui-databases",
        layout.resolve(layout.data),
    )
    paths = query_host_state(cluster, node.host, argv, timeout=READ_TIMEOUT)
    if paths is None:
        raise Unreachable(describe_unreadable_host(node.host))
    return paths


def is_same_cluster(member_ids: Collection[int], other_member_ids: Collection[int]) -> bool:
    """Return whether two member lists can be those of one cluster, perhaps before and after a replacement.

    One common member is not enough, because a quorum restore keeps the ID of its survivor.
    """
    return set(member_ids) == set(other_member_ids) or len(set(member_ids) & set(other_member_ids)) > 1
