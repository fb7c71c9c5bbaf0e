"""Builders for in-memory backup copies, their manifests, and cluster views that list them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from datetime import UTC, datetime, timedelta

from etcdtui.model.backups.host_files import ListedFile, group_files_into_sets
from etcdtui.model.backups.locations import LOCAL_MACHINE, BackupCopy, Location, LocationKind, LocationView
from etcdtui.model.backups.manifest import Manifest, ManifestFile
from etcdtui.model.backups.verification import Check, CheckOutcome
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.membership.members import Member
from etcdtui.model.sources.problems import Problem
from etcdtui.model.sources.readings import Reading
from tests.views import NOW, healthy, member

STAMP = "2026-09-21_020000"
WHEN = datetime(2026, 9, 21, 2, 0, tzinfo=UTC)
SIZE, TAR = 512 * 100 + 32, 70_000
M1, M2 = Location(LocationKind.HOST, "masternode1"), Location(LocationKind.HOST, "masternode2")
NEXUS = Location(LocationKind.STORE, "nexus")
GOOD = (Check("digest", CheckOutcome.OK, "It holds."),)


def manifest(stamp: str = STAMP, digest: str = "a", **changes: object) -> Manifest:
    base = Manifest(
        etcdtui_version="1",
        taken_at=datetime.strptime(stamp, "%Y-%m-%d_%H%M%S").replace(tzinfo=UTC),
        verified_at=WHEN,
        snapshot=ManifestFile(f"snapshot_{stamp}.db", SIZE, digest * 64),
        resources=ManifestFile(f"static_kuberesources_{stamp}.tar.gz", TAR, "b" * 64),
        cluster="prod",
        members=(member(1), member(2), member(3)),
        revision=900,
        live_keys=1,
        entries=1,
        revisions=1,
        checks=GOOD,
        member="masternode1",
        host="core@masternode1",
    )
    return replace(base, **changes)  # type: ignore[arg-type]


def placed(
    place: Location,
    told: Manifest | None = None,
    *,
    stamp: str = STAMP,
    sizes: Sequence[int] = (SIZE, TAR),
    mark: str = "",
    trouble: str = "",
    encrypted: bool = False,
) -> BackupCopy:
    names = (f"snapshot_{stamp}{mark}.db", f"static_kuberesources_{stamp}{mark}.tar.gz")
    files = [ListedFile(place.label, "/b", name, size, 1.0) for name, size in zip(names, sizes, strict=False)]
    (found,) = group_files_into_sets(files)
    return BackupCopy(place, found, told, trouble, encrypted)


def view_of(
    *sets: BackupCopy, problem: Problem | None = None, hosts: tuple[HostView, ...] = ()
) -> ClusterView:
    by_place: dict[Location, list[BackupCopy]] = {LOCAL_MACHINE: [], NEXUS: []}
    for one in sets:
        by_place.setdefault(one.location, []).append(one)
    return healthy(
        hosts=hosts,
        locations=tuple(
            LocationView(place, Reading(tuple(found), NOW - 10, problem if place == NEXUS else None))
            for place, found in by_place.items()
        ),
    )


ELSEWHERE = tuple(
    Member(0xB0 + n, f"node{n}", (f"https://10.0.0.{n}:2380",), (f"https://10.0.0.{n}:2379",)) for n in (1, 2)
)


def days(number: int) -> str:
    return (WHEN + timedelta(days=number)).strftime("%Y-%m-%d_%H%M%S")


def here(number: int) -> BackupCopy:
    return placed(LOCAL_MACHINE, manifest(days(number)), stamp=days(number))


def forced(place: Location, number: int) -> BackupCopy:
    """Return a copy of a backup that was taken with --force and still passed verification."""
    mark = "__POSSIBLY_DIRTY__"
    told = manifest(days(number))
    snapshot = replace(told.snapshot, name=f"snapshot_{days(number)}{mark}.db")
    resources = ManifestFile(f"static_kuberesources_{days(number)}{mark}.tar.gz", TAR, "b" * 64)
    return placed(place, replace(told, snapshot=snapshot, resources=resources), stamp=days(number), mark=mark)
