"""Backups in several locations for the user interface tests: local ones
are real files, others only listings."""

from collections.abc import Iterator
from contextlib import nullcontext
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from pathlib import Path

from etcdtui.errors import EtcdTuiError
from etcdtui.etcd.snapshot.contents import LiveKey, SnapshotReader
from etcdtui.etcd.snapshot.verify import verify_snapshot
from etcdtui.model.backups.host_files import BackupSet, ListedFile
from etcdtui.model.backups.locations import LOCAL_MACHINE, BackupCopy, Location, LocationKind, LocationView
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.members import Member
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.backup.manifests import save_manifest
from tests.support.backups.local_backups import write_local_copy
from tests.support.recorded_output import RECORDED_VERSIONS
from tests.support.ui.fakes import NOW, FakeCluster, make_healthy_view

NEXUS, MINIO = Location(LocationKind.STORE, "nexus"), Location(LocationKind.STORE, "minio")
BACKUP_DIRECTORY = "/home/core/assets/backup"
OLD_STAMP, NEW_STAMP = "2026-11-22_020000", "2026-11-23_020000"


def get_members(view: ClusterView) -> tuple[Member, ...]:
    assert view.members.value is not None
    return view.members.value.members


def copy_to_location(copy: BackupCopy, location: Location, directory: str, **changes: object) -> BackupCopy:
    """The same files in another location."""
    files = tuple(
        replace(f, host=location.name, directory=directory, modified=NOW - 3600) for f in copy.file_set.files
    )
    file_set = replace(copy.file_set, host=location.name, directory=directory, files=files)
    return replace(copy, location=location, file_set=file_set, **changes)  # type: ignore[arg-type]


def make_copy_without_manifest(
    location: Location, stamp: str, *, kinds: tuple[str, ...] = ("db", "tar.gz"), dirty: bool = False
) -> BackupCopy:
    """Files without a manifest."""
    mark = "__POSSIBLY_DIRTY__" if dirty else ""
    names = {"db": f"snapshot_{stamp}{mark}.db", "tar.gz": f"static_kuberesources_{stamp}{mark}.tar.gz"}
    sizes = {"db": 96_468_992 - 480, "tar.gz": 71_680}
    written = datetime.strptime(stamp, "%Y-%m-%d_%H%M%S").replace(tzinfo=UTC).timestamp()
    files = tuple(ListedFile(location.name, BACKUP_DIRECTORY, names[k], sizes[k], written) for k in kinds)
    return BackupCopy(location, BackupSet(location.name, BACKUP_DIRECTORY, stamp, files, dirty))


def make_view_with_backups(root: Path) -> ClusterView:
    """Backups in every possible state; local files are in ``root``."""
    view = make_healthy_view()
    cluster_members = get_members(view)
    first = write_local_copy(root, NEW_STAMP, RECORDED_VERSIONS[0], members=cluster_members)
    second = write_local_copy(root, OLD_STAMP, RECORDED_VERSIONS[1], members=cluster_members)
    foreign = write_local_copy(
        root, "2026-11-20_020000", RECORDED_VERSIONS[0], cluster="stage", members=(Member(7, "x"),)
    )
    remote_only = copy_to_location(
        write_local_copy(root, "2026-11-19_020000", RECORDED_VERSIONS[1], members=cluster_members),
        NEXUS,
        "prod/2026-11-19",
    )
    host_locations = [Location(LocationKind.HOST, host.name) for host in view.hosts]
    local = (first, second, foreign)
    store = (copy_to_location(first, NEXUS, f"prod/{NEW_STAMP}-masternode1"), remote_only)
    on_hosts = (
        [
            copy_to_location(first, host_locations[0], BACKUP_DIRECTORY, manifest=None),
            make_copy_without_manifest(host_locations[0], "2026-11-23_060000"),
        ],
        [
            make_copy_without_manifest(host_locations[1], "2026-11-23_050000", kinds=("db",)),
            make_copy_without_manifest(host_locations[1], "2026-11-22_120000", dirty=True),
        ],
        [make_copy_without_manifest(host_locations[2], "2026-11-21_020000")],
    )
    hosts = []
    for host, copies in zip(view.hosts, on_hosts, strict=True):
        assert host.facts.value is not None
        facts = replace(host.facts.value, backups=tuple(f for copy in copies for f in copy.file_set.files))
        hosts.append(replace(host, facts=Reading(facts, view.now - 6)))
    refused = SourceFailure(
        Fault.LOGIN, "minio.example.com refuses the key AKIA…: 403 Forbidden.", "Renew it."
    )
    locations = (
        LocationView(LOCAL_MACHINE, Reading(local, view.now - 1)),
        LocationView(NEXUS, Reading(store, view.now - 20)),
        LocationView(MINIO, Reading(None, None, refused, view.now - 7200)),
    )
    return replace(view, hosts=tuple(hosts), locations=locations)


def with_snapshot_members(view: ClusterView, stamp: str) -> ClusterView:
    """Put the snapshot's members into its manifests, in a cluster restored since: only one address is the
    same.
    """
    local = next(location for location in view.locations if location.location == LOCAL_MACHINE)
    (copy,) = (candidate for candidate in local.copies.value or () if candidate.file_set.stamp == stamp)
    assert copy.file_set.snapshot is not None and view.members.value is not None
    facts = verify_snapshot(Path(copy.file_set.directory) / copy.file_set.snapshot.name).facts
    assert facts is not None

    def update_manifest(candidate: BackupCopy) -> BackupCopy:
        if candidate.file_set.stamp != stamp or candidate.manifest is None:
            return candidate
        return replace(candidate, manifest=replace(candidate.manifest, members=facts.members))

    save_manifest(Path(copy.file_set.directory), copy.file_set, update_manifest(copy).manifest)
    locations = tuple(
        replace(
            location,
            copies=replace(location.copies, value=tuple(map(update_manifest, location.copies.value))),
        )
        if location.copies.value
        else location
        for location in view.locations
    )
    first, *others = view.members.value.members
    first = replace(first, peer_urls=(*first.peer_urls, *facts.members[0].peer_urls))
    known = replace(view.members.value, members=(first, *others))
    return replace(view, locations=locations, members=replace(view.members, value=known))


@dataclass
class FakeLiveKeys:
    """Keys of the running cluster."""

    keys: list[LiveKey]
    error: EtcdTuiError | None = None

    def iter_live_keys(self) -> Iterator[LiveKey]:
        return iter(sorted(self.keys, key=lambda entry: entry.revision))

    def find_last_revision(self) -> int:
        return 18_442_107


@dataclass
class FakeClusterWithKeys(FakeCluster):
    """A cluster with keys."""

    live_keys: FakeLiveKeys = field(default_factory=lambda: FakeLiveKeys([]))

    def open_contents(self, progress: object, cancelled: object) -> nullcontext[FakeLiveKeys]:
        self.calls.append("live keys")
        if self.live_keys.error is not None:
            raise self.live_keys.error
        return nullcontext(self.live_keys)


def read_snapshot_keys(path: Path) -> list[LiveKey]:
    """Keys of a cluster that has not changed since the snapshot."""
    with SnapshotReader(path) as contents:
        return list(contents.iter_live_keys())
