"""A sandbox that runs the backup procedure on real files, with directories as hosts and stores."""

from __future__ import annotations

import hashlib
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path

import pytest

from etcdtui.model.backups.host_files import ListedFile
from etcdtui.model.backups.listing import build_backup_copies, is_manifest, parse_manifest
from etcdtui.model.backups.locations import LOCAL_MACHINE, Location, LocationKind, LocationView
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.backup import backup_plan
from etcdtui.procedures.engine.events import Finished, UserAnswer
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.registry import rebuild_for_resume
from etcdtui.remote.local import LocalRunner
from etcdtui.stores.backup_locations import BackupLocations, ConfiguredStore
from etcdtui.stores.base import BackupStore
from etcdtui.stores.directory import DirectoryStore
from tests.procedures import FakeJobs, FakeWorld, Human, limit_patience, run
from tests.snapshotfiles import REAL
from tests.support.backups.plan import ID, quiet
from tests.support.backups.resources import GOOD
from tests.views import NOW, endpoint, host, status, with_endpoints

STAMP = "2026-11-24_020000"
HOST = "masternode2"
SNAPSHOT = REAL["3.5.1"]
NAMES = (f"snapshot_{STAMP}.db", f"static_kuberesources_{STAMP}.tar.gz")


@dataclass
class Ground:
    """The backup directories of a host, of this machine and of a store, below one temporary directory."""

    root: Path
    snapshot: bytes = SNAPSHOT
    second: bool = False  # also copy the backup to masternode3

    def __post_init__(self) -> None:
        self.host, self.here, self.store = (self.root / name for name in ("host", "here", "store"))
        for folder in (self.host, self.store):
            folder.mkdir()
        self.layout = Layout(
            backups=str(self.host), jobs=str(self.root / "jobs"), backup_script="/bin/sh", sudo=()
        )
        self.stores: dict[str, Callable[[], BackupStore]] = {
            "share": lambda: DirectoryStore("share", self.store)
        }
        self.jobs = FakeJobs(
            out=f"Snapshot saved at {self.host}/{NAMES[0]}\n".encode(), err=b"", on_end=self.write
        )
        self.hosts = {HOST: self.host, "masternode3": self.root / "second"}
        self.context = Listing(self)
        self.context.layout = self.layout
        self.context.backup_locations = self.backup_locations

    @property
    def backup_locations(self) -> BackupLocations:
        return BackupLocations(
            "prod", self.here, tuple(ConfiguredStore(name, opened) for name, opened in self.stores.items())
        )

    def layout_of(self, host: str) -> Layout:
        return replace(self.layout, backups=str(self.hosts[host])) if host in self.hosts else self.layout

    def write(self) -> None:
        """Write the files that cluster-backup.sh would write."""
        for name, content in zip(NAMES, (self.snapshot, GOOD), strict=True):
            path = self.host / name
            path.write_bytes(content)
            path.chmod(0o600)

    def plan(self) -> Procedure:
        self.context.backup_locations = self.backup_locations
        made = backup_plan.plan_backup(
            self.context.shown,
            self.layout_of,
            self.backup_locations,
            procedure_id=ID,
            now=NOW,
            host=HOST,
            second_node=self.second,
        )
        return replace(made, steps=tuple(limit_patience(s, 0.02) for s in made.steps))

    def take(self, *answers: UserAnswer, human: Human | None = None) -> tuple[Finished, Human]:
        journal = Journal(self.root / "journal")
        return run(self.plan(), journal, *answers, context=self.context, jobs=self.jobs, human=human)

    def resume(self, *answers: UserAnswer) -> tuple[Finished, Human]:
        journal = Journal(self.root / "journal")
        found = journal.list_runs("prod")[0]
        return run(rebuild_for_resume(found), journal, *answers, context=self.context, jobs=self.jobs)

    @property
    def kept(self) -> Path:
        return self.here / f"{STAMP}-{HOST}"

    @property
    def stored(self) -> Path:
        return self.store / "prod" / f"{STAMP}-{HOST}"


class Listing(FakeWorld):
    """A step context that lists the real contents of the sandbox's directories on every refresh."""

    def __init__(self, ground: Ground) -> None:
        super().__init__(view(), *map(LocalRunner, ground.hosts))  # type: ignore[arg-type]
        self.ground = ground
        self.silent: tuple[str, ...] = ()  # locations that cannot be listed

    def get_layout(self, host: str) -> Layout:
        return self.ground.layout_of(host)

    def refresh_view(self, timeout: float) -> ClusterView:
        super().refresh_view(timeout)
        return self.refresh_backup_listings(timeout)

    def refresh_backup_listings(self, timeout: float) -> ClusterView:
        ground = self.ground
        found = {Location(LocationKind.HOST, name): folder for name, folder in ground.hosts.items()}
        found[LOCAL_MACHINE] = ground.here
        for name in ground.stores:
            found[Location(LocationKind.STORE, name)] = (
                ground.store if name == "share" else ground.root / name
            )
        places = tuple(self._seen(place, root) for place, root in found.items())
        hosts = tuple(self._answers(seen) for seen in places if seen.location.is_host)
        return replace(self.shown, hosts=hosts, locations=places)

    def _answers(self, seen: LocationView) -> HostView:
        there = tuple(file for placed in seen.copies.value or () for file in placed.file_set.files)
        number = int(seen.location.name[-1])
        facts = host(number).facts.value
        assert facts is not None
        return host(number, facts=Reading(replace(facts, backups=there), NOW - 3, self._down(seen.location)))

    def _down(self, place: Location) -> Problem | None:
        return Problem(Fault.REFUSED, "It is down.") if place.name in self.silent else None

    def _seen(self, place: Location, root: Path) -> LocationView:
        files = {
            ListedFile(place.name, path.parent.name, path.name, path.stat().st_size, 1.0): path
            for path in root.rglob("*")
            if path.is_file()
        }
        read = {
            file: parse_manifest(path.read_bytes(), file.name)
            for file, path in files.items()
            if is_manifest(file)
        }
        return LocationView(
            place, Reading(build_backup_copies(place, files, read, NOW), NOW, self._down(place))
        )


def view() -> ClusterView:
    """Return a healthy cluster whose database is as small as the recorded snapshot."""
    small = [endpoint(n, status=Reading(status(n, db_in_use=40960), NOW - 0.5)) for n in (1, 2, 3)]
    return replace(with_endpoints(*small), api=quiet())  # type: ignore[arg-type]


@pytest.fixture
def ground(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Ground:
    # The recorded snapshot does not come from the fake cluster. The origin check has its own tests.
    from etcdtui.model.backups.origin import Origin, OriginVerdict
    from etcdtui.procedures.backup import download

    monkeypatch.setattr(download, "identify_origin", lambda *_: OriginVerdict(Origin.THIS, "not asked"))
    return Ground(tmp_path)


def digests(folder: Path) -> dict[str, str]:
    """Return the SHA-256 of each backup file, ignoring etcdtui's own hidden files."""
    found = sorted(path for path in folder.iterdir() if not path.name.startswith("."))
    return {path.name: hashlib.sha256(path.read_bytes()).hexdigest() for path in found}


def bring_again(ground: Ground, *answers: UserAnswer, stamp: str = STAMP) -> Finished:
    from etcdtui.model.backups.host_files import ListedFile, group_files_into_sets
    from etcdtui.procedures.backup import download_plan

    found = [ListedFile(HOST, str(ground.host), p.name, p.stat().st_size, 1.0) for p in ground.host.iterdir()]
    pair = next(s for s in group_files_into_sets(found) if s.stamp == stamp)
    ground.context.backup_locations = ground.backup_locations
    plan = download_plan.plan_download(
        view(), lambda _: ground.layout, ground.backup_locations, pair, procedure_id=f"bring-{stamp}"
    )
    return run(plan, Journal(ground.root / "journal"), *answers, context=ground.context)[0]


def rehearsed(ground: Ground) -> None:
    from etcdtui.model.backups.verification import CheckOutcome
    from etcdtui.procedures.backup.rehearsal import RehearsalResult, _save_result

    done = _save_result(
        RehearsalResult(ground.kept / NAMES[0], CheckOutcome.FAILED, "It does NOT match the backup.")
    )
    assert done.manifest_note.startswith("The result is saved in")
