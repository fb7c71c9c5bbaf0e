"""A sandbox that runs the backup procedure on real files, with directories as hosts and stores."""

import hashlib
import shutil
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Self

import pytest

from etcdtui.model.backups.host_files import ListedFile, group_files_into_sets
from etcdtui.model.backups.listing import build_backup_copies, is_manifest, parse_manifest
from etcdtui.model.backups.locations import LOCAL_MACHINE, Location, LocationKind, LocationView
from etcdtui.model.backups.origin import Origin, OriginVerdict
from etcdtui.model.backups.verification import CheckOutcome
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.backup import backup_plan
from etcdtui.procedures.backup.downloads import download, download_plan
from etcdtui.procedures.backup.rehearsal import RehearsalResult, _save_result
from etcdtui.procedures.engine.engine import Engine
from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.registry import rebuild_for_resume
from etcdtui.procedures.states import Ending
from etcdtui.remote.local import LocalRunner
from etcdtui.stores.backup_locations import BackupLocations, ConfiguredStore
from etcdtui.stores.base import BackupStore
from etcdtui.stores.directory import DirectoryStore
from tests.support.backups.backup_scenarios import BACKUP_RUN_ID, make_stable_api
from tests.support.backups.sample_archive import VALID_ARCHIVE
from tests.support.backups.snapshot_files import REAL_SNAPSHOTS
from tests.support.clusters.views import (
    NOW,
    make_endpoint,
    make_host_view,
    make_member_status,
    make_view_with_endpoints,
)
from tests.support.procedures.fakes import FakeContext, FakeJobs, FakeUser, run_procedure, with_goal_timeout

STAMP = "2026-11-24_020000"
HOST = "masternode2"
SNAPSHOT = REAL_SNAPSHOTS["3.5.1"]
BACKUP_FILE_NAMES = (f"snapshot_{STAMP}.db", f"static_kuberesources_{STAMP}.tar.gz")


@dataclass
class BackupSandbox:
    """The backup directories of a host, of this machine and of a store, below one temporary directory."""

    root: Path
    snapshot: bytes = SNAPSHOT
    copy_to_second_node: bool = False  # also copy the backup to masternode3

    def __post_init__(self) -> None:
        self.host_directory, self.local_directory, self.store_directory = (
            self.root / name for name in ("host", "here", "store")
        )
        for directory in (self.host_directory, self.store_directory):
            directory.mkdir()
        self.layout = Layout(
            backups=str(self.host_directory), jobs=str(self.root / "jobs"), backup_script="/bin/sh", sudo=()
        )
        self.stores: dict[str, Callable[[], BackupStore]] = {
            "share": lambda: DirectoryStore("share", self.store_directory)
        }
        self.jobs = FakeJobs(
            out=f"Snapshot saved at {self.host_directory}/{BACKUP_FILE_NAMES[0]}\n".encode(),
            err=b"",
            on_finish=self.write_backup_files,
        )
        self.host_directories = {HOST: self.host_directory, "masternode3": self.root / "second"}
        self.context = FakeListingContext(self)
        self.context.layout = self.layout
        self.context.backup_locations = self.backup_locations

    @property
    def backup_locations(self) -> BackupLocations:
        return BackupLocations(
            "prod",
            self.local_directory,
            tuple(ConfiguredStore(name, open_store) for name, open_store in self.stores.items()),
        )

    def get_layout(self, host: str) -> Layout:
        return (
            replace(self.layout, backups=str(self.host_directories[host]))
            if host in self.host_directories
            else self.layout
        )

    def write_backup_files(self) -> None:
        """Write the files that cluster-backup.sh would write."""
        for name, content in zip(BACKUP_FILE_NAMES, (self.snapshot, VALID_ARCHIVE), strict=True):
            path = self.host_directory / name
            path.write_bytes(content)
            path.chmod(0o600)

    def plan_backup(self) -> Procedure:
        self.context.backup_locations = self.backup_locations
        procedure = backup_plan.plan_backup(
            self.context.current_view,
            self.get_layout,
            self.backup_locations,
            procedure_id=BACKUP_RUN_ID,
            now=NOW,
            host=HOST,
            second_node=self.copy_to_second_node,
        )
        return replace(procedure, steps=tuple(with_goal_timeout(step, 0.02) for step in procedure.steps))

    def take_backup(self, *answers: UserAnswer, user: FakeUser | None = None) -> tuple[Finished, FakeUser]:
        journal = Journal(self.root / "journal")
        return run_procedure(
            self.plan_backup(), journal, *answers, context=self.context, jobs=self.jobs, user=user
        )

    @classmethod
    def with_backup(cls, tmp_path: Path) -> Self:
        """Return a sandbox with a finished backup, which is taken once and then copied for each test."""
        root = tmp_path.with_name(cls.__name__)  # always the same, because the manifest records paths
        saved = root.with_suffix(".saved")
        shutil.rmtree(root, ignore_errors=True)
        root.mkdir()
        sandbox = cls(root)
        if saved.exists():
            shutil.copytree(saved, root, dirs_exist_ok=True)
        else:
            assert sandbox.take_backup()[0].ending is Ending.DONE
            shutil.copytree(root, saved)
        return sandbox

    def has_identical_copies(self, *directories: Path) -> bool:
        """Return whether the directories, by default the host's and the store's, equal the local copy."""
        others = directories or (self.host_directory, self.store_copy)
        return all(hash_backup_files(other) == hash_backup_files(self.local_copy) for other in others)

    def resume(self, *answers: UserAnswer) -> tuple[Finished, FakeUser]:
        journal = Journal(self.root / "journal")
        interrupted_run = journal.list_runs("prod")[0]
        return run_procedure(
            rebuild_for_resume(interrupted_run), journal, *answers, context=self.context, jobs=self.jobs
        )

    @property
    def local_copy(self) -> Path:
        return self.local_directory / f"{STAMP}-{HOST}"

    @property
    def store_copy(self) -> Path:
        return self.store_directory / "prod" / f"{STAMP}-{HOST}"


class FakeListingContext(FakeContext):
    """A step context that lists the real contents of the sandbox's directories on every refresh."""

    def __init__(self, sandbox: BackupSandbox) -> None:
        super().__init__(make_small_cluster_view(), *map(LocalRunner, sandbox.host_directories))
        self.sandbox = sandbox
        self.unreachable_locations: tuple[str, ...] = ()  # locations that cannot be listed

    def get_layout(self, host: str) -> Layout:
        return self.sandbox.get_layout(host)

    def refresh_view(self, timeout: float, scope=None) -> ClusterView:
        super().refresh_view(timeout)
        return self.refresh_backup_listings(timeout)

    def refresh_backup_listings(self, timeout: float) -> ClusterView:
        sandbox = self.sandbox
        directories = {
            Location(LocationKind.HOST, name): directory
            for name, directory in sandbox.host_directories.items()
        }
        directories[LOCAL_MACHINE] = sandbox.local_directory
        for name in sandbox.stores:
            directories[Location(LocationKind.STORE, name)] = (
                sandbox.store_directory if name == "share" else sandbox.root / name
            )
        location_views = tuple(self._list_location(location, root) for location, root in directories.items())
        hosts = tuple(
            self._make_host_view(location_view)
            for location_view in location_views
            if location_view.location.is_host
        )
        self.current_view = replace(self.current_view, hosts=hosts, locations=location_views)
        return self.current_view

    def _make_host_view(self, location_view: LocationView) -> HostView:
        files = tuple(file for copy in location_view.copies.value or () for file in copy.file_set.files)
        number = int(location_view.location.name[-1])
        facts = make_host_view(number).facts.value
        assert facts is not None
        return make_host_view(
            number,
            facts=Reading(replace(facts, backups=files), NOW - 3, self._get_problem(location_view.location)),
        )

    def _get_problem(self, location: Location) -> SourceFailure | None:
        return (
            SourceFailure(Fault.REFUSED, "It is down.")
            if location.name in self.unreachable_locations
            else None
        )

    def _list_location(self, location: Location, root: Path) -> LocationView:
        files = {
            ListedFile(location.name, path.parent.name, path.name, path.stat().st_size, 1.0): path
            for path in root.rglob("*")
            if path.is_file()
        }
        manifests = {
            file: parse_manifest(path.read_bytes(), file.name)
            for file, path in files.items()
            if is_manifest(file)
        }
        return LocationView(
            location,
            Reading(build_backup_copies(location, files, manifests, NOW), NOW, self._get_problem(location)),
        )


def make_small_cluster_view() -> ClusterView:
    """Return a healthy cluster whose database is as small as the recorded snapshot."""
    small = [
        make_endpoint(n, status=Reading(make_member_status(n, db_in_use=40960), NOW - 0.5)) for n in (1, 2, 3)
    ]
    return replace(make_view_with_endpoints(*small), api=make_stable_api())


@pytest.fixture
def sandbox(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> BackupSandbox:
    # The recorded snapshot does not come from the fake cluster. The origin check has its own tests.
    monkeypatch.setattr(download, "identify_origin", lambda *_: OriginVerdict(Origin.THIS, "not asked"))
    return BackupSandbox(tmp_path)


@pytest.fixture
def backed_up(sandbox: BackupSandbox) -> BackupSandbox:
    return BackupSandbox.with_backup(sandbox.root)


def react_to_step(
    step: str, state: str, action: Callable[[Engine], object], *answers: UserAnswer
) -> FakeUser:
    """Return a user who calls ``action`` when the step reaches that state."""
    user = FakeUser(*answers)
    user.reactions.append(
        (
            lambda event: (getattr(event, "step", ""), str(getattr(event, "state", ""))) == (step, state),
            action,
        )
    )
    return user


def hash_backup_files(directory: Path) -> dict[str, str]:
    """Return the SHA-256 of each backup file, ignoring etcdtui's own hidden files."""
    paths = sorted(path for path in directory.iterdir() if not path.name.startswith("."))
    return {path.name: hashlib.sha256(path.read_bytes()).hexdigest() for path in paths}


def plan_download(sandbox: BackupSandbox, stamp: str = STAMP) -> Procedure:
    files = [
        ListedFile(HOST, str(sandbox.host_directory), path.name, path.stat().st_size, 1.0)
        for path in sandbox.host_directory.iterdir()
    ]
    file_set = next(candidate for candidate in group_files_into_sets(files) if candidate.stamp == stamp)
    locations = sandbox.context.backup_locations = sandbox.backup_locations
    return download_plan.plan_download(
        make_small_cluster_view(),
        lambda _: sandbox.layout,
        locations,
        file_set,
        procedure_id=f"bring-{stamp}",
    )


def download_again(sandbox: BackupSandbox, *answers: UserAnswer, stamp: str = STAMP) -> Finished:
    plan = plan_download(sandbox, stamp)
    return run_procedure(plan, Journal(sandbox.root / "journal"), *answers, context=sandbox.context)[0]


def record_failed_rehearsal(sandbox: BackupSandbox) -> None:
    result = _save_result(
        RehearsalResult(
            sandbox.local_copy / BACKUP_FILE_NAMES[0], CheckOutcome.FAILED, "It does NOT match the backup."
        )
    )
    assert result.manifest_note.startswith("The result is saved in")
