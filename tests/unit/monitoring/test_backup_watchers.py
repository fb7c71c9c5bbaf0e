"""Watchers for backups on this machine, in stores and on hosts. Each location fails independently."""

import contextlib
import json
import os
import shlex
import subprocess
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, cast

import pytest

from etcdtui.config.clusters import ClusterConfig, ConfiguredHost
from etcdtui.config.user import get_backups_directory
from etcdtui.errors import ConnectionRefused, EtcdTuiError, NotFound
from etcdtui.model.backups.host_files import Completeness, ListedFile
from etcdtui.model.backups.listing import (
    MAX_MANIFEST_BYTES,
    ManifestReading,
    build_backup_copies,
    parse_manifest,
)
from etcdtui.model.backups.locations import LOCAL_MACHINE, BackupCopy, Location, LocationKind, LocationView
from etcdtui.model.backups.manifest import ManifestFile, manifest_to_json
from etcdtui.model.cluster.platform import HostFacts
from etcdtui.model.membership.members import Member, MemberList
from etcdtui.model.sources.readings import Reading
from etcdtui.monitoring import Cluster
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from etcdtui.monitoring.hosts import own_machine
from etcdtui.monitoring.watchers.backup_watchers import (
    BackupWatchers,
    HostManifestsWatcher,
    LocalBackupsWatcher,
    StoreWatcher,
)
from etcdtui.monitoring.watchers.watcher import Watcher
from etcdtui.openshift.host.backup_manifests import build_manifests_script, parse_manifests
from etcdtui.openshift.paths import Layout
from etcdtui.remote.runner import CommandResult, Runner
from etcdtui.stores.backup_locations import BackupLocations, ConfiguredStore
from etcdtui.stores.base import BackupStore, StoreFault, StoreObjectInfo
from etcdtui.stores.directory import DirectoryStore
from tests.support.backups.listed_copies import make_manifest
from tests.support.waiting import HANG_SECONDS, WAIT_TIMEOUT, assert_does_not_hang

STAMP = "2026-09-21_020000"
FILE_NAMES = (f"snapshot_{STAMP}.db", f"static_kuberesources_{STAMP}.tar.gz")
MANIFEST_NAME = f"snapshot_{STAMP}.manifest.json"
SMALL_MANIFEST = make_manifest(
    snapshot=ManifestFile(FILE_NAMES[0], 544, "a" * 64), resources=ManifestFile(FILE_NAMES[1], 100, "b" * 64)
)
MANIFEST_CONTENT = json.dumps(manifest_to_json(SMALL_MANIFEST)).encode()
SETTLE_SECONDS = "etcdtui.monitoring.watchers.backup_watchers.SETTLE_SECONDS"
LONG_AGO = time.time() - 86400
NEXUS = Location(LocationKind.STORE, "nexus")


def make_state() -> ClusterState:
    return ClusterState(ClusterSettings("prod", False, False))


def poll_once(watcher: Watcher) -> None:
    """Poll once, the way the watcher's thread does."""
    try:
        watcher.poll()
    except EtcdTuiError as error:
        watcher.record_error(error)


def get_location_view(state: ClusterState, location: Location = LOCAL_MACHINE) -> LocationView:
    return next(
        location_view for location_view in state.view().locations if location_view.location == location
    )


def list_copies(state: ClusterState, location: Location = LOCAL_MACHINE) -> tuple[BackupCopy, ...]:
    return get_location_view(state, location).copies.value or ()


def write_backup_files(
    directory: Path, *, manifest_content: bytes | None = MANIFEST_CONTENT, mtime: float = LONG_AGO
) -> Path:
    directory.mkdir(parents=True)
    for name, size in zip(FILE_NAMES, (544, 100), strict=True):
        (directory / name).write_bytes(b"x" * size)
    if manifest_content is not None:
        (directory / MANIFEST_NAME).write_bytes(manifest_content)
    for file in directory.iterdir():
        os.utime(file, (mtime, mtime))
    os.utime(directory, (mtime, mtime))
    return directory


class TestLocalBackups:
    def test_missing_directory_is_listed_as_empty(self, tmp_path):
        state = make_state()
        watcher = LocalBackupsWatcher(tmp_path / "none", state)
        assert not get_location_view(state).is_listed, "not polled yet"
        poll_once(watcher)
        assert get_location_view(state).is_listed and list_copies(state) == ()

    def test_backup_with_a_manifest_is_verified(self, tmp_path):
        state = make_state()
        directory = write_backup_files(tmp_path / f"{STAMP}-m1")
        poll_once(LocalBackupsWatcher(tmp_path, state))
        (copy,) = list_copies(state)
        assert copy.is_verified and copy.file_set.directory == str(directory) and copy.file_set.host == "here"
        assert state.view().known_backups[0].is_off_cluster

    @pytest.mark.parametrize(
        ("name", "booted_earlier_by", "is_on_cluster"),
        [("m1.example.com", 0, True), ("m1", None, True), ("m1", 3600, False), ("m2", 0, False)],
        ids=["this machine", "not read yet", "namesake", "container on this machine"],
    )
    def test_copies_on_a_host_of_the_cluster_are_not_off_it(
        self, tmp_path, monkeypatch, name, booted_earlier_by, is_on_cluster
    ):
        monkeypatch.setattr(own_machine.socket, "gethostname", lambda: "m1")
        monkeypatch.setattr(own_machine, "UPTIME_FILE", tmp_path / "uptime")
        monkeypatch.setattr(DirectoryStore, "is_on_own_disk", lambda _: True)
        (tmp_path / "uptime").write_text("500.25 900.00\n")
        write_backup_files(tmp_path / "prod" / f"{STAMP}-m1")
        state = make_state()
        poll_once(LocalBackupsWatcher(tmp_path / "prod", state))
        poll_once(StoreWatcher("disk", "prod", lambda: DirectoryStore("disk", tmp_path), state))
        state.add_host(name, "192.0.2.1")  # hosts may be discovered after the listing
        if booted_earlier_by is not None:
            facts = HostFacts(name, booted_at=time.time() - 500 - booted_earlier_by)
            state.update_host(
                name, lambda host: replace(host, facts=host.facts.with_value(facts, time.time()))
            )
        (backup,) = state.view().known_backups
        assert [copy.location.is_on_cluster for copy in backup.copies] == [is_on_cluster] * 2

    def test_only_this_clusters_backups_are_listed_from_an_old_backup_directory(self, tmp_path):
        def write_backup(host: str, **changes: Any) -> Path:
            content = json.dumps(
                manifest_to_json(replace(SMALL_MANIFEST, cluster="cluster", **changes))
            ).encode()
            return write_backup_files(tmp_path / "cluster" / f"{STAMP}-{host}", manifest_content=content)

        ours = write_backup("ours")
        write_backup("theirs", members=(Member(77, "masternode1", ("https://192.0.2.1:2380",), ()),))
        write_backup_files(tmp_path / "cluster" / f"{STAMP}-unverified", manifest_content=None)
        state = make_state()
        locations = BackupLocations("prod", tmp_path / "prod", former_directories=(tmp_path / "cluster",))
        watcher = LocalBackupsWatcher(
            locations.directory, state, former_directories=locations.former_directories
        )
        poll_once(watcher)
        assert list_copies(state) == ()
        state.set_members(MemberList(1, SMALL_MANIFEST.members))
        poll_once(watcher)
        assert [copy.file_set.directory for copy in list_copies(state)] == [str(ours)]
        assert locations.get_backup_directory(ours.name) == ours
        assert locations.get_backup_directory("new") == tmp_path / "prod" / "new"

    def test_listener_is_notified_only_when_the_backups_change(self, tmp_path):
        state = make_state()
        directory = write_backup_files(tmp_path / f"{STAMP}-m1", manifest_content=None)
        watcher = LocalBackupsWatcher(tmp_path, state)
        poll_once(watcher)
        before = get_location_view(state).copies.value
        notifications: list[int] = []
        state.set_listener(lambda: notifications.append(1))
        poll_once(watcher)
        assert not notifications and get_location_view(state).copies.value is before
        (directory / MANIFEST_NAME).write_bytes(MANIFEST_CONTENT)
        poll_once(watcher)
        assert notifications and list_copies(state)[0].is_verified
        for file in directory.iterdir():
            file.unlink()
        directory.rmdir()
        poll_once(watcher)
        assert list_copies(state) == ()

    def test_truncated_file_is_noticed_by_a_scheduled_poll(self, tmp_path, monkeypatch):
        monkeypatch.setattr(SETTLE_SECONDS, -1.0)
        state = make_state()
        directory = write_backup_files(tmp_path / f"{STAMP}-m1")
        watcher = LocalBackupsWatcher(tmp_path, state)
        poll_once(watcher)
        os.truncate(directory / FILE_NAMES[1], 40)
        poll_once(watcher)
        assert not list_copies(state)[0].is_verified

    @pytest.mark.parametrize("is_cached", [True, False])
    def test_manifest_damaged_in_place_is_noticed_although_its_size_and_time_are_the_same(
        self, tmp_path, monkeypatch, is_cached
    ):
        if is_cached:
            monkeypatch.setattr(SETTLE_SECONDS, -1.0)
        state = make_state()
        manifest = write_backup_files(tmp_path / f"{STAMP}-m1") / MANIFEST_NAME
        watcher, before = LocalBackupsWatcher(tmp_path, state), manifest.stat()
        poll_once(watcher)
        while True:
            manifest.write_bytes(b"x" + MANIFEST_CONTENT[1:])
            os.utime(manifest, ns=(before.st_atime_ns, before.st_mtime_ns))
            if not is_cached or manifest.stat().st_ctime_ns != before.st_ctime_ns:  # the clock has ticked
                break
        poll_once(watcher)
        assert list_copies(state)[0].manifest_error

    def test_unchanged_manifest_is_not_parsed_again_even_by_a_requested_poll(self, tmp_path, monkeypatch):
        monkeypatch.setattr(SETTLE_SECONDS, -1.0)
        state = make_state()
        write_backup_files(tmp_path / f"{STAMP}-m1")
        watcher = LocalBackupsWatcher(tmp_path, state)
        poll_once(watcher)
        (before,) = list_copies(state)
        write_backup_files(tmp_path / f"{STAMP}-m2")  # so that the listing is a new one
        watcher.poll_was_requested = True
        poll_once(watcher)
        assert any(copy is before for copy in list_copies(state))

    def test_snapshot_without_resources_counts_as_in_progress_only_while_recent(self, tmp_path):
        state = make_state()
        directory = write_backup_files(tmp_path / f"{STAMP}-m1", manifest_content=None, mtime=time.time())
        (directory / FILE_NAMES[1]).unlink()
        watcher = LocalBackupsWatcher(tmp_path, state)
        poll_once(watcher)
        assert list_copies(state)[0].file_set.completeness is Completeness.WRITING
        os.utime(directory / FILE_NAMES[0], (LONG_AGO, LONG_AGO))
        poll_once(watcher)
        assert list_copies(state)[0].file_set.completeness is Completeness.ONLY_SNAPSHOT

    def test_symlinks_and_unrelated_files_are_ignored(self, tmp_path):
        state = make_state()
        target = write_backup_files(tmp_path / "elsewhere" / f"{STAMP}-m1")
        local_directory = tmp_path / "here"
        local_directory.mkdir()
        (local_directory / f"{STAMP}-m1").symlink_to(target)
        (local_directory / "notes.txt").write_text("mine")
        (local_directory / "also").mkdir()
        (local_directory / "also" / FILE_NAMES[0]).symlink_to(target / FILE_NAMES[0])
        poll_once(LocalBackupsWatcher(local_directory, state))
        assert get_location_view(state).is_listed and list_copies(state) == ()

    def test_listing_error_is_reported_and_known_backups_are_kept(self, tmp_path):
        state = make_state()
        directory = tmp_path / "backups"
        write_backup_files(directory / f"{STAMP}-m1")
        watcher = LocalBackupsWatcher(directory, state)
        poll_once(watcher)
        directory.rename(tmp_path / "away")
        directory.write_text("a file is in the way")
        poll_once(watcher)
        problem = get_location_view(state).copies.problem
        assert (
            problem is not None
            and f"Cannot list the local backups in {directory}: Not a directory" in problem.message
        )
        assert len(list_copies(state)) == 1


class FakeStore:
    """An in-memory store that records its reads."""

    name = "nexus"

    def __init__(self, objects: dict[str, bytes]) -> None:
        self.objects = objects
        self.reads: list[str] = []
        self.error: EtcdTuiError | None = None
        self.sizes: dict[str, int] = {}
        self.unreadable: dict[str, EtcdTuiError] = {}

    def list(self, under: str = "", **_: object) -> Sequence[StoreObjectInfo]:
        if self.error is not None:
            raise self.error
        ours = [name for name in self.objects if name.startswith(f"{under}/")]
        return [
            StoreObjectInfo(name, self.sizes.get(name, len(self.objects[name])), LONG_AGO) for name in ours
        ]

    @contextlib.contextmanager
    def open_object(self, name: str) -> Iterator[Iterator[bytes]]:
        self.reads.append(name)
        if name in self.unreadable:
            raise self.unreadable[name]
        if name not in self.objects or self.objects[name] == b"gone":
            raise NotFound(f"{name} is not there.")
        yield iter([self.objects[name]])


def make_store_objects(cluster: str = "prod", suffix: str = "") -> dict[str, bytes]:
    directory = f"{cluster}/{STAMP}-m1"
    return {
        f"{directory}/{FILE_NAMES[0]}{suffix}": b"x" * 544,
        f"{directory}/{FILE_NAMES[1]}{suffix}": b"x" * 100,
        f"{directory}/{MANIFEST_NAME}": MANIFEST_CONTENT,
    }


def make_store_watcher(store: FakeStore, state: ClusterState, cluster: str = "prod") -> StoreWatcher:
    return StoreWatcher("nexus", cluster, lambda: cast(BackupStore, store), state)


class TestStoreBackups:
    def test_only_backups_of_this_cluster_are_listed(self):
        state, store = make_state(), FakeStore({**make_store_objects(), **make_store_objects("test")})
        poll_once(make_store_watcher(store, state))
        (copy,) = list_copies(state, NEXUS)
        assert copy.is_verified and copy.file_set.directory == f"prod/{STAMP}-m1"

    def test_manifest_is_read_again_only_when_its_listing_changes(self):
        state, store = make_state(), FakeStore(make_store_objects())
        watcher = make_store_watcher(store, state)
        poll_once(watcher)
        poll_once(watcher)
        assert len(store.reads) == 1
        store.objects[f"prod/{STAMP}-m1/{MANIFEST_NAME}"] = b"nothing of ours"
        poll_once(watcher)
        assert len(store.reads) == 2
        assert (
            "not valid JSON" in list_copies(state, NEXUS)[0].manifest_error
            and not list_copies(state, NEXUS)[0].is_verified
        )

    def test_encrypted_files_are_listed_as_a_verified_encrypted_backup(self):
        state, store = make_state(), FakeStore(make_store_objects(suffix=".age"))
        for name, plain_size in zip(FILE_NAMES, (544, 100), strict=True):
            store.sizes[f"prod/{STAMP}-m1/{name}.age"] = 200 + 32 + plain_size
        poll_once(make_store_watcher(store, state))
        (copy,) = list_copies(state, NEXUS)
        assert copy.encrypted and copy.is_verified

    def test_manifest_deleted_after_the_listing_counts_as_missing(self):
        state, store = (
            make_state(),
            FakeStore({**make_store_objects(), f"prod/{STAMP}-m1/{MANIFEST_NAME}": b"gone"}),
        )
        poll_once(make_store_watcher(store, state))
        (copy,) = list_copies(state, NEXUS)
        assert copy.manifest is None and not copy.manifest_unread

    def test_unreadable_manifest_affects_only_its_own_backup(self):
        other = {name.replace("-m1", "-m2"): raw for name, raw in make_store_objects().items()}
        state, store = make_state(), FakeStore({**make_store_objects(), **other})
        unreadable_name = f"prod/{STAMP}-m1/{MANIFEST_NAME}"
        store.unreadable = {unreadable_name: StoreFault("nexus: it cannot be read: Input/output error.")}
        watcher = make_store_watcher(store, state)
        poll_once(watcher)
        errors = {copy.file_set.directory[-2:]: copy.manifest_error for copy in list_copies(state, NEXUS)}
        assert errors == {"m1": "nexus: it cannot be read: Input/output error.", "m2": ""}
        assert [copy.is_verified for copy in list_copies(state, NEXUS) if not copy.manifest_error] == [True]
        assert get_location_view(state, NEXUS).is_listed and watcher.period < StoreWatcher.period
        store.unreadable = {}
        poll_once(watcher)
        assert (
            all(copy.is_verified for copy in list_copies(state, NEXUS))
            and store.reads.count(unreadable_name) == 2
        )
        assert watcher.period == StoreWatcher.period

    def test_connection_error_while_reading_manifests_marks_the_store_as_failed(self):
        state, store = make_state(), FakeStore(make_store_objects())
        store.unreadable = {
            f"prod/{STAMP}-m1/{MANIFEST_NAME}": ConnectionRefused("nexus: connection refused.")
        }
        poll_once(make_store_watcher(store, state))
        assert "refused" in str(get_location_view(state, NEXUS).copies.problem)

    def test_failed_store_keeps_its_known_backups_and_is_retried_at_a_shorter_interval(self):
        state, store, opened = make_state(), FakeStore(make_store_objects()), []

        def open_store() -> BackupStore:
            opened.append(1)
            return cast(BackupStore, store)

        watcher = StoreWatcher("nexus", "prod", open_store, state)
        poll_once(watcher)
        store.error = ConnectionRefused("nexus: connection refused.", "Is it running?")
        poll_once(watcher)
        view = get_location_view(state, NEXUS)
        assert view.copies.problem is not None and "refused" in view.copies.problem.message
        assert len(list_copies(state, NEXUS)) == 1 and not view.is_listed
        assert watcher.period < StoreWatcher.period
        store.error = None
        poll_once(watcher)
        assert (
            get_location_view(state, NEXUS).is_listed
            and watcher.period == StoreWatcher.period
            and len(opened) == 2
        )

    def test_error_opening_a_store_is_reported_as_its_problem(self):
        def fail_to_open() -> BackupStore:
            raise StoreFault("The environment variable NEXUS is not set.")

        state = make_state()
        poll_once(StoreWatcher("nexus", "prod", fail_to_open, state))
        assert "NEXUS is not set" in str(get_location_view(state, NEXUS).copies.problem)

    def test_directory_that_a_person_copied_is_listed_without_its_manifest(self, tmp_path):
        state = make_state()
        write_backup_files(tmp_path / "prod" / f"{STAMP}-m1")
        write_backup_files(tmp_path / "prod" / f"{STAMP}-m1 (copy)")
        poll_once(StoreWatcher("nexus", "prod", lambda: DirectoryStore("nexus", tmp_path), state))
        has_manifest = {copy.file_set.directory: bool(copy.manifest) for copy in list_copies(state, NEXUS)}
        assert has_manifest == {f"prod/{STAMP}-m1": True, f"prod/{STAMP}-m1 (copy)": False}

    def test_backup_is_listed_before_its_manifest_has_been_read(self, monkeypatch):
        monkeypatch.setattr("etcdtui.monitoring.watchers.backup_watchers.PUBLISH_INTERVAL", -1.0)
        state, store = make_state(), FakeStore(make_store_objects())
        unread_flags: list[bool] = []
        state.set_listener(
            lambda: unread_flags.extend(
                location_view.manifest_unread for location_view in list_copies(state, NEXUS)
            )
        )
        poll_once(make_store_watcher(store, state))
        assert unread_flags == [True, False]


class FakeHost:
    """Runs commands on this machine, where a temporary directory stands in for the host's."""

    def __init__(self) -> None:
        self.commands: list[Sequence[str]] = []
        self.error: EtcdTuiError | None = None

    def run(self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"") -> CommandResult:
        self.commands.append(argv)
        if self.error is not None:
            raise self.error
        result = subprocess.run(argv, capture_output=True, timeout=timeout, check=False)
        return CommandResult(tuple(argv), result.returncode, result.stdout, result.stderr)


def make_host_facts(directory: Path) -> HostFacts:
    files = []
    for file in sorted(directory.iterdir()):
        stat = file.stat()
        files.append(ListedFile("m1", str(directory), file.name, stat.st_size, stat.st_mtime))
    return HostFacts("m1", backups=tuple(files))


def make_host_watcher(
    directory: Path,
) -> tuple[ClusterState, FakeHost, HostManifestsWatcher, Callable[[], None]]:
    state, host = make_state(), FakeHost()
    state.add_host("m1", "10.0.0.1")
    state.record_round_trip("m1", 0.001)
    clock = iter(range(1, 100))

    def refresh_listing() -> None:
        timestamp = float(next(clock))
        state.update_host("m1", lambda h: replace(h, facts=Reading(make_host_facts(directory), timestamp)))

    refresh_listing()
    layout = Layout(sudo=())
    return (
        state,
        host,
        HostManifestsWatcher(state, lambda _: cast(Runner, host), lambda _: layout),
        refresh_listing,
    )


class TestHostBackups:
    LOCATION = Location(LocationKind.HOST, "m1")

    def test_manifest_on_a_host_verifies_the_backup_and_is_read_only_once(self, tmp_path):
        state, host, watcher, refresh_listing = make_host_watcher(write_backup_files(tmp_path / "backup"))
        poll_once(watcher)
        refresh_listing()
        poll_once(watcher)
        assert len(host.commands) == 1
        (backup,) = state.view().known_backups
        assert backup.is_verified and backup.location_labels == ("m1",) and not backup.is_off_cluster

    def test_changed_manifest_is_read_again(self, tmp_path):
        directory = write_backup_files(tmp_path / "backup")
        state, host, watcher, refresh_listing = make_host_watcher(directory)
        poll_once(watcher)
        (directory / MANIFEST_NAME).write_text("{}")
        refresh_listing()
        poll_once(watcher)
        assert len(host.commands) == 2
        assert "`schema`" in list_copies(state, self.LOCATION)[0].manifest_error

    def test_failed_manifest_read_is_retried_only_after_the_hosts_files_are_listed_again(self, tmp_path):
        state, host, watcher, refresh_listing = make_host_watcher(write_backup_files(tmp_path / "backup"))
        host.error = ConnectionRefused("m1: connection refused.")
        poll_once(watcher)
        poll_once(watcher)
        assert len(host.commands) == 1 and get_location_view(state, self.LOCATION).copies.problem is not None
        host.error = None
        refresh_listing()
        poll_once(watcher)
        assert get_location_view(state, self.LOCATION).is_listed and state.view().known_backups[0].is_verified

    def test_host_without_backups_is_not_queried(self, tmp_path):
        (tmp_path / "empty").mkdir()
        _, host, watcher, _ = make_host_watcher(tmp_path / "empty")
        poll_once(watcher)
        assert host.commands == []


class TestManifestsScript:
    def test_file_content_is_not_mistaken_for_script_markers(self, tmp_path):
        contents = [b"end\nfile\n|x", b"", b"no end of line", MANIFEST_CONTENT]
        paths = []
        for number, content in enumerate(contents):
            path = tmp_path / f"it's {number}; echo file"
            path.write_bytes(content)
            paths.append(str(path))
        (tmp_path / "link").symlink_to(paths[3])
        argv = build_manifests_script(
            Layout(sudo=()), [*paths, str(tmp_path / "none"), str(tmp_path / "link")]
        )
        result = subprocess.run(argv, capture_output=True, check=True, timeout=WAIT_TIMEOUT)
        parsed = parse_manifests(result.stdout)
        assert [raw.rstrip(b"\n") if raw is not None else None for raw in parsed] == [*contents, None, None]
        assert shlex.join(argv)

    def test_truncated_output_yields_only_complete_files(self):
        assert parse_manifests(b"file\n|{}\n|\nfile\n|{") == [b"{}\n"]


class TestManifestParsing:
    @pytest.mark.parametrize(
        ("raw", "expected_error"),
        [
            (b"", "is not valid JSON"),
            (b"\xff\xfe{", "is not valid JSON"),
            (b"[" * 100_000, "is not valid JSON"),
            (b"[]", "Expected `object`, got `array`"),
            (b'{"schema": 9}', "has schema 9"),
            (b" " * (MAX_MANIFEST_BYTES + 1), "far too large"),
        ],
    )
    def test_malformed_manifest_gives_an_error_without_escape_codes(self, raw, expected_error):
        reading = parse_manifest(raw, "a\x1b.json")
        assert reading.manifest is None and expected_error in reading.error and "\x1b" not in reading.error

    def test_manifest_marked_possibly_dirty_is_matched_to_its_backup(self):
        names = [n.replace(".", "__POSSIBLY_DIRTY__.", 1) for n in (*FILE_NAMES, MANIFEST_NAME)]
        files = [ListedFile("here", "/b", name, 544, 1.0) for name in names]
        (copy,) = build_backup_copies(LOCAL_MACHINE, files, {files[2]: ManifestReading(error="No.")}, 2000.0)
        assert copy.file_set.dirty and copy.manifest_error == "No."


class TestClusterLocations:
    def test_refresh_lists_new_backups_in_every_location(self, tmp_path):
        store = FakeStore({})
        locations = BackupLocations(
            "prod",
            tmp_path / "here",
            (ConfiguredStore("nexus", lambda: cast(BackupStore, store)),),
            max_age=60,
        )
        cluster = Cluster(ClusterConfig("prod"), tmp_path, locations=locations)
        labels = [location_view.location.label for location_view in cluster.view().locations]
        assert labels == ["local", "nexus"] and cluster.view().max_backup_age == 60
        cluster.start()
        try:
            cluster.wait(
                lambda view: all(location_view.is_listed for location_view in view.locations), WAIT_TIMEOUT
            )
            write_backup_files(locations.directory / f"{STAMP}-m1")
            store.objects.update(make_store_objects())
            (backup,) = cluster.refresh_backup_listings(5).known_backups
            assert backup.location_labels == ("local", "nexus") and backup.is_verified
        finally:
            cluster.close()

    def test_slow_store_does_not_delay_refreshing_the_cluster_view(self, tmp_path):
        class SlowStore(FakeStore):
            def list(self, under: str = "", **_: object) -> Sequence[StoreObjectInfo]:
                if slow.is_set():
                    release.wait(HANG_SECONDS)
                return []

        slow, release = threading.Event(), threading.Event()
        locations = BackupLocations(
            "prod", tmp_path, (ConfiguredStore("nexus", lambda: cast(BackupStore, SlowStore({}))),)
        )
        cluster = Cluster(ClusterConfig("prod"), tmp_path, locations=locations)
        cluster.start()
        try:
            cluster.wait(
                lambda view: all(location_view.is_listed for location_view in view.locations), WAIT_TIMEOUT
            )
            slow.set()
            with assert_does_not_hang():
                cluster.refresh_view(HANG_SECONDS)
        finally:
            release.set()
            cluster.close()

    def test_default_backup_directory_is_under_xdg_data_home(self, monkeypatch, tmp_path):
        monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path))
        assert get_backups_directory("pr/od") == tmp_path / "etcdtui" / "backups" / "pr_od"
        monkeypatch.setenv("XDG_DATA_HOME", "relative")
        monkeypatch.setenv("HOME", str(tmp_path))
        assert get_backups_directory("prod") == tmp_path / ".local/share/etcdtui/backups/prod"


def test_refresh_right_after_the_start_waits_for_backup_listings(tmp_path):
    """The backup watchers may start only after the hosts were tried, and a host can be slow to refuse."""

    def refuse_slowly(*_: object) -> Runner:
        time.sleep(0.4)
        raise EtcdTuiError("m1: connection refused.")

    write_backup_files(tmp_path / "here" / f"{STAMP}-m1")
    config = ClusterConfig("prod", (ConfiguredHost("m1", "m1"),))
    locations = BackupLocations("prod", tmp_path / "here")
    cluster = Cluster(config, tmp_path / "state", locations=locations, connect=refuse_slowly)
    cluster.start()
    try:
        (backup,) = cluster.refresh_backup_listings(20.0).known_backups
        assert backup.is_verified
    finally:
        cluster.close()


def test_local_backup_is_not_off_cluster_when_running_on_a_cluster_host(tmp_path):
    write_backup_files(tmp_path / "here" / f"{STAMP}-m1")
    locations = BackupLocations("prod", tmp_path / "here")
    hosts = (ConfiguredHost("m1", "local"), ConfiguredHost("m2", "m2"))
    for known_hosts, is_off_cluster in ((hosts, False), (hosts[1:], True)):
        state = make_state()
        local_watcher, _ = BackupWatchers(
            state, locations, cast(Any, None), cast(Any, None), known_hosts
        ).fast_watchers
        poll_once(local_watcher)
        (backup,) = state.view().known_backups
        assert backup.is_verified and backup.is_off_cluster is is_off_cluster
