"""Builders for in-memory backup copies, their manifests, and cluster views that list them."""

from collections.abc import Sequence
from dataclasses import replace
from datetime import UTC, datetime, timedelta

from etcdtui.model.backups.host_files import ListedFile, group_files_into_sets
from etcdtui.model.backups.locations import LOCAL_MACHINE, BackupCopy, Location, LocationKind, LocationView
from etcdtui.model.backups.manifest import Manifest, ManifestFile
from etcdtui.model.backups.verification import Check, CheckOutcome
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.membership.members import Member
from etcdtui.model.sources.failures import SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.backup.prune_steps import select_removable
from tests.support.clusters.views import NOW, make_healthy_view, make_member

STAMP = "2026-09-21_020000"
TAKEN_AT = datetime(2026, 9, 21, 2, 0, tzinfo=UTC)
SNAPSHOT_BYTES, ARCHIVE_BYTES = 512 * 100 + 32, 70_000
NODE1_LOCATION, NODE2_LOCATION = (
    Location(LocationKind.HOST, "masternode1"),
    Location(LocationKind.HOST, "masternode2"),
)
NEXUS = Location(LocationKind.STORE, "nexus")
PASSED_CHECKS = (Check("digest", CheckOutcome.OK, "It holds."),)


def make_manifest(stamp: str = STAMP, digest: str = "a", **changes: object) -> Manifest:
    base = Manifest(
        etcdtui_version="1",
        taken_at=datetime.strptime(stamp, "%Y-%m-%d_%H%M%S").replace(tzinfo=UTC),
        verified_at=TAKEN_AT,
        snapshot=ManifestFile(f"snapshot_{stamp}.db", SNAPSHOT_BYTES, digest * 64),
        resources=ManifestFile(f"static_kuberesources_{stamp}.tar.gz", ARCHIVE_BYTES, "b" * 64),
        cluster="prod",
        members=(make_member(1), make_member(2), make_member(3)),
        revision=900,
        live_keys=1,
        entries=1,
        revisions=1,
        checks=PASSED_CHECKS,
        member="masternode1",
        host="core@masternode1",
    )
    return replace(base, **changes)


def make_copy(
    location: Location,
    manifest: Manifest | None = None,
    *,
    stamp: str = STAMP,
    sizes: Sequence[int] = (SNAPSHOT_BYTES, ARCHIVE_BYTES),
    suffix: str = "",
    manifest_error: str = "",
    encrypted: bool = False,
) -> BackupCopy:
    names = (f"snapshot_{stamp}{suffix}.db", f"static_kuberesources_{stamp}{suffix}.tar.gz")
    files = [
        ListedFile(location.name, "/b", name, size, 1.0) for name, size in zip(names, sizes, strict=False)
    ]
    (file_set,) = group_files_into_sets(files)
    return BackupCopy(location, file_set, manifest, manifest_error, encrypted)


def make_view_with_copies(
    *copies: BackupCopy, problem: SourceFailure | None = None, hosts: tuple[HostView, ...] = ()
) -> ClusterView:
    copies_by_location: dict[Location, list[BackupCopy]] = {LOCAL_MACHINE: [], NEXUS: []}
    for copy in copies:
        copies_by_location.setdefault(copy.location, []).append(copy)
    return make_healthy_view(
        hosts=hosts,
        locations=tuple(
            LocationView(location, Reading(tuple(listed), NOW - 10, problem if location == NEXUS else None))
            for location, listed in copies_by_location.items()
        ),
    )


FOREIGN_MEMBERS = tuple(
    Member(0xB0 + n, f"node{n}", (f"https://10.0.0.{n}:2380",), (f"https://10.0.0.{n}:2379",)) for n in (1, 2)
)


def stamp_after_days(day_count: int) -> str:
    return (TAKEN_AT + timedelta(days=day_count)).strftime("%Y-%m-%d_%H%M%S")


def make_local_copy(day: int) -> BackupCopy:
    return make_copy(LOCAL_MACHINE, make_manifest(stamp_after_days(day)), stamp=stamp_after_days(day))


def make_forced_copy(location: Location, day: int) -> BackupCopy:
    """Return a copy of a backup that was taken with --force and still passed verification."""
    suffix = "__POSSIBLY_DIRTY__"
    base = make_manifest(stamp_after_days(day))
    snapshot = replace(base.snapshot, name=f"snapshot_{stamp_after_days(day)}{suffix}.db")
    resources = ManifestFile(
        f"static_kuberesources_{stamp_after_days(day)}{suffix}.tar.gz", ARCHIVE_BYTES, "b" * 64
    )
    return make_copy(
        location,
        replace(base, snapshot=snapshot, resources=resources),
        stamp=stamp_after_days(day),
        suffix=suffix,
    )


def list_removable_backups(view, locations, now, runs=()):
    removable, *_ = select_removable(view, locations, now, runs)
    return removable
