"""Reads the etcd databases that a restore finds or leaves on the hosts."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from etcdtui.errors import NotFound, Unreachable
from etcdtui.etcd.snapshot.bbolt import DamagedDatabase, UnreadableDatabase
from etcdtui.model.cluster.surviving_data import DataPosition
from etcdtui.procedures.engine.procedure import ClusterAccess
from etcdtui.procedures.host_query import describe_unreadable_host, query_host_state
from etcdtui.procedures.restore.decision import ControlPlaneNode
from etcdtui.remote.etcd_data import READ_TIMEOUT, DatabaseOnDisk, read_database_file
from etcdtui.shell import load_script

MAX_DATABASES_PER_HOST = 6  # the most recently written ones

_LIST_DATABASES_SCRIPT = load_script("restore/databases")


def get_database_path(member_directory: str) -> str:
    return f"{member_directory}/snap/db"


def read_database(cluster: ClusterAccess, node: ControlPlaneNode, path: str) -> DatabaseOnDisk | None:
    """Return None if the file is missing, damaged, or changing too fast. Raises the Runner's errors."""
    try:
        return read_database_file(cluster.runner(node.host), node.layout.sudo, path)
    except (NotFound, DamagedDatabase, UnreadableDatabase):
        return None


def read_current_position(cluster: ClusterAccess, node: ControlPlaneNode) -> DataPosition | None:
    """Return the position of the data in etcd's own directory, or None if it is missing or damaged.

    A busy member writes faster than its file can be read, so it is asked instead. Raises UnreadableDatabase
    if neither works.
    """
    view = cluster.view()
    member_list = view.members.value
    for endpoint in view.endpoints:
        status = endpoint.status.get_if_fresh(view.now, endpoint.max_age)
        if endpoint.url == node.client_url and status and status.leader_id and member_list:
            member_ids = tuple(member.id for member in member_list.members)
            if status.member_id in member_ids:
                return DataPosition(status.raft_applied, status.revision, members=member_ids)
    path = get_database_path(node.member_directory)
    try:
        return read_database_file(cluster.runner(node.host), node.layout.sudo, path).position
    except (NotFound, DamagedDatabase):
        return None


def iter_databases(cluster: ClusterAccess, node: ControlPlaneNode) -> Iterator[DatabaseOnDisk]:
    """Yield the readable ones among a host's current and old databases. Raises Unreachable."""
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
    yield from filter(None, (read_database(cluster, node, path) for path in paths[:MAX_DATABASES_PER_HOST]))


def is_same_cluster(member_ids: Collection[int], other_member_ids: Collection[int]) -> bool:
    """Return whether two member lists can be those of one cluster, perhaps before and after a replacement.

    One common member is not enough, because a quorum restore keeps the ID of its survivor.
    """
    return set(member_ids) == set(other_member_ids) or len(set(member_ids) & set(other_member_ids)) > 1
