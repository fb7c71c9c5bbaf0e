"""Backups in several locations for the user interface tests: local ones
are real files, others only listings."""

from __future__ import annotations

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
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from tests.recorded import VERSIONS
from tests.shelved import placed
from tests.ui.fakes import NOW, FakeCluster, healthy

NEXUS, MINIO = Location(LocationKind.STORE, "nexus"), Location(LocationKind.STORE, "minio")
FOLDER = "/home/core/assets/backup"
OLD, NEW = "2026-11-22_020000", "2026-11-23_020000"


def members(view: ClusterView) -> tuple[Member, ...]:
    assert view.members.value is not None
    return view.members.value.members


def copied(copy: BackupCopy, place: Location, directory: str, **changes: object) -> BackupCopy:
    """The same files in another location."""
    files = tuple(
        replace(f, host=place.name, directory=directory, modified=NOW - 3600) for f in copy.file_set.files
    )
    made = replace(copy.file_set, host=place.name, directory=directory, files=files)
    return replace(copy, location=place, file_set=made, **changes)  # type: ignore[arg-type]


def bare(
    place: Location, stamp: str, *, kinds: tuple[str, ...] = ("db", "tar.gz"), dirty: bool = False
) -> BackupCopy:
    """Files without a manifest."""
    mark = "__POSSIBLY_DIRTY__" if dirty else ""
    names = {"db": f"snapshot_{stamp}{mark}.db", "tar.gz": f"static_kuberesources_{stamp}{mark}.tar.gz"}
    sizes = {"db": 96_468_992 - 480, "tar.gz": 71_680}
    written = datetime.strptime(stamp, "%Y-%m-%d_%H%M%S").replace(tzinfo=UTC).timestamp()
    files = tuple(ListedFile(place.name, FOLDER, names[k], sizes[k], written) for k in kinds)
    return BackupCopy(place, BackupSet(place.name, FOLDER, stamp, files, dirty))


def shelves(root: Path) -> ClusterView:
    """Backups in every possible state; local files are in ``root``."""
    view = healthy()
    ours = members(view)
    first = placed(root, NEW, VERSIONS[0], members=ours)
    second = placed(root, OLD, VERSIONS[1], members=ours)
    foreign = placed(root, "2026-11-20_020000", VERSIONS[0], cluster="stage", members=(Member(7, "x"),))
    away = copied(placed(root, "2026-11-19_020000", VERSIONS[1], members=ours), NEXUS, "prod/2026-11-19")
    masters = [Location(LocationKind.HOST, host.name) for host in view.hosts]
    here = (first, second, foreign)
    store = (copied(first, NEXUS, f"prod/{NEW}-masternode1"), away)
    on_hosts = (
        [copied(first, masters[0], FOLDER, manifest=None), bare(masters[0], "2026-11-23_060000")],
        [
            bare(masters[1], "2026-11-23_050000", kinds=("db",)),
            bare(masters[1], "2026-11-22_120000", dirty=True),
        ],
        [bare(masters[2], "2026-11-21_020000")],
    )
    hosts = []
    for host, sets in zip(view.hosts, on_hosts, strict=True):
        assert host.facts.value is not None
        facts = replace(
            host.facts.value, backups=tuple(f for placed_ in sets for f in placed_.file_set.files)
        )
        hosts.append(replace(host, facts=Reading(facts, view.now - 6)))
    refused = Problem(Fault.LOGIN, "minio.example.com refuses the key AKIA…: 403 Forbidden.", "Renew it.")
    places = (
        LocationView(LOCAL_MACHINE, Reading(here, view.now - 1)),
        LocationView(NEXUS, Reading(store, view.now - 20)),
        LocationView(MINIO, Reading(None, None, refused, view.now - 7200)),
    )
    return replace(view, hosts=tuple(hosts), locations=places)


def truthful(view: ClusterView, stamp: str) -> ClusterView:
    """Put the snapshot's members into its manifests, in a cluster restored since: only one address is the
    same.
    """
    here = next(place for place in view.locations if place.location == LOCAL_MACHINE)
    (copy,) = (each for each in here.copies.value or () if each.file_set.stamp == stamp)
    assert copy.file_set.snapshot is not None and view.members.value is not None
    facts = verify_snapshot(Path(copy.file_set.directory) / copy.file_set.snapshot.name).facts
    assert facts is not None

    def told(each: BackupCopy) -> BackupCopy:
        if each.file_set.stamp != stamp or each.manifest is None:
            return each
        return replace(each, manifest=replace(each.manifest, members=facts.members))

    places = tuple(
        replace(place, copies=replace(place.copies, value=tuple(map(told, place.copies.value))))
        if place.copies.value
        else place
        for place in view.locations
    )
    first, *others = view.members.value.members
    first = replace(first, peer_urls=(*first.peer_urls, *facts.members[0].peer_urls))
    known = replace(view.members.value, members=(first, *others))
    return replace(view, locations=places, members=replace(view.members, value=known))


@dataclass
class Keys:
    """Keys of the running cluster."""

    keys: list[LiveKey]
    error: EtcdTuiError | None = None

    def iter_live_keys(self) -> Iterator[LiveKey]:
        return iter(sorted(self.keys, key=lambda entry: entry.revision))

    def find_last_revision(self) -> int:
        return 18_442_107


@dataclass
class ShelfCluster(FakeCluster):
    """A cluster with keys."""

    keys_now: Keys = field(default_factory=lambda: Keys([]))

    def open_contents(self, progress: object, cancelled: object) -> nullcontext[Keys]:
        self.calls.append("live keys")
        if self.keys_now.error is not None:
            raise self.keys_now.error
        return nullcontext(self.keys_now)


def keys_in(path: Path) -> list[LiveKey]:
    """Keys of a cluster that has not changed since the snapshot."""
    with SnapshotReader(path) as contents:
        return list(contents.iter_live_keys())
