"""Reads the revision and the cluster of the newest unverified backups, a few pages each and in place.

This only serves the choice. What the user confirms comes from the run's verification, which also counts the
loss for older and encrypted backups.
"""

from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path

from etcdtui.etcd.snapshot.bbolt import DamagedDatabase, PagedFile, UnreadableDatabase
from etcdtui.etcd.snapshot.in_place import read_snapshot_contents
from etcdtui.model.backups.copy_readings import CopyReading, SnapshotContents
from etcdtui.model.backups.locations import BackupCopy, Location, LocationKind
from etcdtui.model.cluster.storage.backup_inventory import find_unavailable_locations
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.parallel import BackgroundCall
from etcdtui.procedures.backup.local_backups import read_cluster_version
from etcdtui.procedures.engine.procedure import ClusterAccess
from etcdtui.remote.etcd_data import RemotePages, read_cluster_version_on_host
from etcdtui.stores.object_pages import NoRangeRequests, ObjectPages

MAX_READ_BACKUPS_PER_LOCATION = 4  # each takes about ten requests
READ_TIMEOUT = 30.0  # seconds for one location


def start_backup_reading(cluster: ClusterAccess, view: ClusterView) -> Callable[[], tuple[CopyReading, ...]]:
    """Start reading all locations, and return the function that waits for them.

    A backup that was not read in time has no reading, so its contents stay unknown.
    """
    readings: list[CopyReading] = []

    def read_copies(copies: Sequence[BackupCopy]) -> None:
        is_identified = False
        for copy in copies[:MAX_READ_BACKUPS_PER_LOCATION]:
            reading = _read_copy(cluster, copy)
            readings.append(reading)
            # That takes a pass over the file, so it stops at the first one that may be of this cluster.
            if reading.contents is not None and not is_identified:
                openshift = _read_openshift(cluster, copy)
                readings.append(replace(reading, contents=replace(reading.contents, openshift=openshift)))
                is_identified = not openshift.is_different_cluster(view.openshift)

    calls = [
        BackgroundCall(
            f"reading the backups {location.phrase}",
            partial(read_copies, copies),
            READ_TIMEOUT + view.login_allowance,
            runtime=cluster.runtime,
        )
        for location, copies in _list_unread_copies(view).items()
    ]

    def collect() -> tuple[CopyReading, ...]:
        for call in calls:
            call.wait()
        return (*readings, *_list_undecryptable_copies(cluster, view))

    return collect


def _list_unread_copies(view: ClusterView) -> dict[Location, list[BackupCopy]]:
    """Return the copies to read in each location, newest first."""
    unavailable = find_unavailable_locations(view)
    by_location: dict[Location, list[BackupCopy]] = {}
    for backup in view.known_backups:
        if backup.revision is not None:
            continue
        for copy in backup.copies:
            if copy.is_usable and not (copy.encrypted or copy.is_packed) and copy.location not in unavailable:
                by_location.setdefault(copy.location, []).append(copy)
    return by_location


def _list_undecryptable_copies(cluster: ClusterAccess, view: ClusterView) -> list[CopyReading]:
    error = "It is encrypted, and clusters.toml has no age_identity for it."
    copies = (copy for backup in view.known_backups for copy in backup.copies if copy.encrypted)
    return [
        CopyReading(copy.file_set.files, error=error)
        for copy in copies
        if not any(
            store.identity for store in cluster.backup_locations.stores if store.name == copy.location.name
        )
    ]


def _read_copy(cluster: ClusterAccess, copy: BackupCopy) -> CopyReading:
    """Raises the errors of a host or a store that does not answer."""
    files = copy.file_set.files
    try:
        return CopyReading(files, _read_contents(cluster, copy))
    except NoRangeRequests:
        return CopyReading(files)
    except DamagedDatabase as error:
        return CopyReading(files, damage=f"Its snapshot is damaged: {error.message}")
    except UnreadableDatabase as error:
        return CopyReading(files, error=error.message)


def _read_openshift(cluster: ClusterAccess, copy: BackupCopy) -> ClusterVersion:
    """Return the OpenShift cluster and release, unless the file would have to cross the network."""
    path, name = _get_snapshot_path(copy), copy.location.name
    with suppress(DamagedDatabase, UnreadableDatabase):  # the verification will say what is wrong
        if copy.location.is_host:
            runner, sudo = cluster.runner(name), cluster.get_layout(name).sudo
            return read_cluster_version_on_host(runner, sudo, path) or ClusterVersion()
        if copy.location.kind is LocationKind.LOCAL:
            return read_cluster_version(Path(path))
    return ClusterVersion()


def _get_snapshot_path(copy: BackupCopy) -> str:
    assert copy.file_set.snapshot is not None
    return f"{copy.file_set.directory}/{copy.file_set.snapshot.name}"


def _read_contents(cluster: ClusterAccess, copy: BackupCopy) -> SnapshotContents:
    snapshot, name = copy.file_set.snapshot, copy.location.name
    assert snapshot is not None
    path = _get_snapshot_path(copy)
    if copy.location.kind is LocationKind.STORE:
        store = cluster.backup_locations.get_store(name).open()
        return read_snapshot_contents(ObjectPages(store, path, snapshot.size))
    if copy.location.is_host:
        runner, sudo = cluster.runner(name), cluster.get_layout(name).sudo
        return read_snapshot_contents(RemotePages(runner, sudo, path, snapshot.size))
    with PagedFile(Path(path)) as file:
        return read_snapshot_contents(file)
