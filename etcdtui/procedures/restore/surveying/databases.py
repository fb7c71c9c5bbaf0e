"""Reads the etcd databases on a host for the list of all data: the member's own, and those moved aside.

A database is as old as the last Lease in it, whatever the time of its file. While no member answers, the
OpenShift cluster ID in it decides where it belongs, not a saved member list.
"""

from collections.abc import Collection, Iterable
from dataclasses import replace

from etcdtui.errors import CommandFailed, NotFound, Unreachable
from etcdtui.etcd.snapshot.bbolt import DamagedDatabase, UnreadableDatabase
from etcdtui.model.cluster.storage.surviving_data import (
    DataPosition,
    Survivor,
    find_current_database,
    is_same_cluster,
)
from etcdtui.model.cluster.view import ETCDCTL_MAX_AGE_SECONDS, ClusterView
from etcdtui.model.planning.data_inventory import DataInventory
from etcdtui.procedures.engine.procedure import ClusterAccess
from etcdtui.procedures.host_query import describe_unreadable_host, query_host_state
from etcdtui.procedures.restore.decision import ControlPlaneNode, RestoreTargets
from etcdtui.remote.etcd_data import (
    READ_TIMEOUT,
    ReadFailed,
    read_cluster_version_on_host,
    read_database_file,
)
from etcdtui.shell import load_script

MAX_MOVED_DATABASES_PER_HOST = 12  # the most recently written ones; each takes about ten requests

_LIST_DATABASES_SCRIPT = load_script("restore/databases")


def get_database_path(member_directory: str) -> str:
    return f"{member_directory}/snap/db"


def get_own_database_path(cluster: ClusterAccess, host: str) -> str:
    layout = cluster.get_layout(host)
    return get_database_path(f"{layout.resolve(layout.data)}/member")


def read_database(cluster: ClusterAccess, host: str, path: str) -> Survivor:
    """Return the file's entry: read, absent, damaged or unreadable. Raises the Runner's errors."""
    entry = Survivor(host, host, path=path, is_moved=path != get_own_database_path(cluster, host))
    try:
        database = read_database_file(cluster.runner(host), cluster.get_layout(host).sudo, path)
    except NotFound as error:
        return replace(entry, error=error.message, has_no_data=True)
    except DamagedDatabase as error:
        return replace(entry, error=error.message)
    except (UnreadableDatabase, CommandFailed) as error:
        return replace(
            entry, error=error.message, unreadable=True, has_read_errors=isinstance(error, ReadFailed)
        )
    position = database.position
    return replace(entry, position=position, last_write_time=position.last_write_time, size=database.size)


def add_openshift_identity(cluster: ClusterAccess, database: Survivor) -> Survivor:
    """Return the entry with the OpenShift cluster and release that it holds, even if it is damaged."""
    if database.has_no_data or database.unreadable:
        return database
    runner, sudo = cluster.runner(database.host), cluster.get_layout(database.host).sudo
    try:
        return replace(database, openshift=read_cluster_version_on_host(runner, sudo, database.path))
    except Unreachable:
        return database  # a large file on a slow disk must not cost the rest of the entry


def read_moved_databases(cluster: ClusterAccess, host: str) -> tuple[Survivor, ...]:
    """Return the databases that were moved aside on the host. Raises the Runner's errors."""
    layout = cluster.get_layout(host)
    args = ("sh", "-c", _LIST_DATABASES_SCRIPT, "etcdtui-databases", layout.resolve(layout.data), layout.root)
    paths = query_host_state(cluster, host, (*layout.sudo, *args), timeout=READ_TIMEOUT)
    if paths is None:
        return (make_unlisted_entry(host, describe_unreadable_host(host)),)
    moved_paths = [path for path in paths if path != get_own_database_path(cluster, host)]
    databases = [read_database(cluster, host, path) for path in moved_paths[:MAX_MOVED_DATABASES_PER_HOST]]
    if len(moved_paths) > len(databases):
        databases.append(make_unlisted_entry(host, f"{host} has too many old databases to read them all."))
    return tuple(databases)


def make_unlisted_entry(host: str, error: str) -> Survivor:
    """Return the entry that stands for whatever old data a host has, if that could not be listed."""
    return Survivor(host, host, error=error, unreadable=True, is_moved=True)


def mark_foreign(databases: Iterable[Survivor], member_ids: Collection[int]) -> tuple[Survivor, ...]:
    """Mark the databases that are certainly not from the cluster with these members."""
    return tuple(
        replace(database, foreign=True)
        if is_same_cluster(database.member_ids, member_ids) is False
        else database
        for database in databases
    )


def is_member_list_current(view: ClusterView) -> bool:
    """Return whether a member has just reported it. An older list may have outlived all its members."""
    return view.members.get_if_fresh(view.now, ETCDCTL_MAX_AGE_SECONDS) is not None


def find_own_member_ids(view: ClusterView, databases: Iterable[Survivor]) -> Collection[int]:
    """Return the members of this cluster. If none of them answers, the data on the hosts tells."""
    current = None if is_member_list_current(view) else find_current_database(databases, view.openshift)
    return current.member_ids if current else list_member_ids(view)


def list_member_ids(view: ClusterView) -> set[int]:
    member_list = view.members.value
    return {member.id for member in member_list.members if member.listed} if member_list else set()


def read_stopped_data(cluster: ClusterAccess, decision: RestoreTargets) -> DataInventory:
    """Return the data on the hosts that a running restore has stopped. Raises Unreachable."""
    databases: list[Survivor] = []
    for node in decision.stopped_nodes:
        try:
            databases.append(read_database(cluster, node.host, get_database_path(node.member_directory)))
            databases += read_moved_databases(cluster, node.host)
        except Unreachable as error:
            advice = f"Try again. If {node.host} does not come back, abandon this run and plan again."
            raise Unreachable(error.message, advice) from error
    view = cluster.view()
    recovery = next(database for database in databases if database.host == decision.recovery.host)
    # The list alone is not enough: the last etcd to answer may have been that of another cluster.
    listed_ids = list_member_ids(view)
    own_ids = {*listed_ids, *recovery.member_ids} if listed_ids and recovery.member_ids else set()
    return DataInventory(view, mark_foreign(databases, own_ids))


def read_current_database(cluster: ClusterAccess, node: ControlPlaneNode) -> Survivor:
    """Return the entry of the data in etcd's own directory.

    A busy member writes faster than its file can be read, so it is asked instead.
    """
    view, path = cluster.view(), get_database_path(node.member_directory)
    member_ids = tuple(list_member_ids(view))
    for endpoint in view.endpoints:
        status = endpoint.status.get_if_fresh(view.now, endpoint.max_age)
        if endpoint.url == node.client_url and status and status.leader_id and status.member_id in member_ids:
            position = DataPosition(status.raft_applied, status.revision, members=member_ids)
            return Survivor(node.host, node.host, running=True, position=position, path=path)
    return read_database(cluster, node.host, path)
