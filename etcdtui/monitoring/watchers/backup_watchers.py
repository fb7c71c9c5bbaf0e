"""Polls the backup locations: this machine every 5 s, each store every 5 min, and the manifests on hosts.

A failure is recorded in the location's reading. Each manifest is read only once. A remote one is cached by
its name, size and modification time, and a local one also by its inode and change time, which no tool resets.
"""

import os
import stat
import time
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from etcdtui.config.clusters import ConfiguredHost
from etcdtui.errors import CommandFailed, EtcdTuiError, Forbidden, NotFound, UnexpectedOutput
from etcdtui.model.backups.copy_readings import CopyReading
from etcdtui.model.backups.file_names import format_manifest_name
from etcdtui.model.backups.host_files import ListedFile
from etcdtui.model.backups.listing import (
    MAX_MANIFEST_BYTES,
    ManifestReading,
    build_backup_copies,
    is_manifest,
    parse_manifest,
)
from etcdtui.model.backups.locations import LOCAL_MACHINE, BackupCopy, Location, LocationKind
from etcdtui.model.backups.origin import identify_origin
from etcdtui.model.cluster.platform import HostFacts
from etcdtui.model.cluster.storage.backup_inventory import get_cluster_identity
from etcdtui.model.cluster.view import ClusterView
from etcdtui.monitoring.cluster_state import ClusterState
from etcdtui.monitoring.hosts.connections import is_local
from etcdtui.monitoring.problems import make_problem
from etcdtui.monitoring.state_directory.verification_records import load_records
from etcdtui.monitoring.watchers.watcher import Watcher
from etcdtui.openshift.paths import Layout
from etcdtui.remote.runner import Runner
from etcdtui.stores.backup_locations import BackupLocations
from etcdtui.stores.base import BackupStore, StoreFault
from etcdtui.stores.cluster_listing import ClusterLister, StoreListing
from etcdtui.stores.directory import DirectoryStore

PUBLISH_INTERVAL = 2.0  # seconds between updates of the view while manifests are being read
MANIFEST_READ_TIMEOUT = 12.0  # seconds for one batch of manifests from a host
STORE_RETRY_INTERVAL = 30.0  # Seconds until a store is polled again if it failed or has unreadable manifests.
SETTLE_SECONDS = 2.0  # a second change within one tick of a file system's clock leaves the same change time
OpenStore = Callable[[], BackupStore]


class _DirectoryScan(NamedTuple):
    """The backups in one local directory, and a hash of the status of the directory and their files."""

    fingerprint: int | None  # None if the scan must not be reused
    copies: tuple[BackupCopy, ...]


class LocationWatcher(Watcher):
    """The base class for watchers of one backup location."""

    def __init__(self, location: Location, state: ClusterState) -> None:
        super().__init__(f"backups in {location.name}", state)
        self.location = location
        state.add_location(location)

    def record_error(self, error: EtcdTuiError) -> None:
        self.state.record_listing_failure(self.location, make_problem(error))


class LocalBackupsWatcher(LocationWatcher):
    """Watches the cluster's directory on this machine, which has one subdirectory per backup.

    A missing directory means that there are no backups. Other clusters may have used the
    ``former_directories`` too, so backups in them are included only if they are known to belong to this
    cluster.
    """

    period = 5.0

    def __init__(
        self,
        directory: Path,
        state: ClusterState,
        *,
        on_host: bool = False,
        former_directories: Sequence[Path] = (),
        entry_directory: Path | None = None,
    ) -> None:
        super().__init__(replace(LOCAL_MACHINE, on_host=on_host), state)
        self._directory = directory
        self._former_directories, self._entry_directory = former_directories, entry_directory
        self._cache: dict[str, _DirectoryScan] = {}  # by path, as text because Path is slow

    def poll(self) -> None:
        """List the local backups, newest first."""
        now = self.state.clock()
        try:
            listings = self._list_backups(self._directory, now)
        except OSError as exc:
            # The records of hosts and stores still hold.
            self.state.record_copy_readings(tuple(_select_records(self.read_view(), self._cache)))
            raise EtcdTuiError(
                f"Cannot list the local backups in {exc.filename or self._directory}: {exc.strerror or exc}.",
                "Fix the directory, or set another one in clusters.toml.",
            ) from exc
        for former_directory in self._former_directories:
            with suppress(OSError):  # an error here must not hide the cluster's own directory
                listings |= self._list_backups(former_directory, now)
        self._cache = listings
        view = self.read_view()
        cluster = get_cluster_identity(view)
        own_parents = {str(parent) for parent in (self._directory, self._entry_directory) if parent}
        copies = [
            copy
            for directory in sorted(listings, key=os.path.basename, reverse=True)
            for copy in listings[directory].copies
            if os.path.dirname(directory) in own_parents
            or identify_origin(copy.manifest, cluster).is_foreign is False
        ]
        self.state.record_copy_readings(tuple(_select_records(view, listings)))
        self.state.record_listing(self.location, tuple(copies))

    def _list_backups(self, parent: Path, now: float) -> dict[str, _DirectoryScan]:
        try:
            with os.scandir(parent) as entries:
                directories = [
                    entry.path
                    for entry in entries
                    if entry.is_dir(follow_symlinks=False) and not entry.name.startswith(".")
                ]
        except FileNotFoundError:
            return {}
        return {
            path: _scan_directory(self.location, path, now, self._cache.get(path)) for path in directories
        }


def _select_records(view: ClusterView, directories: Iterable[str]) -> Iterator[CopyReading]:
    """Yield the records of verifications in this cluster's locations, with paths as the listing has them."""
    records = load_records()
    if not records:
        return
    listed_paths = {os.path.realpath(directory): directory for directory in directories}
    names = {host.name for host in view.hosts} | {listing.location.name for listing in view.locations}
    new_names = {host.former_name: host.name for host in view.hosts if host.former_name}
    # These come first, so that a record under the host's own name replaces them.
    for record in records:
        if new_name := new_names.get(record.files[0].host):
            yield replace(record, files=tuple(replace(file, host=new_name) for file in record.files))
    for record in records:
        location_name, directory = record.files[0].host, record.files[0].directory
        if location_name != LOCAL_MACHINE.name:
            if location_name in names:
                yield record
        elif directory in listed_paths:
            files = tuple(replace(file, directory=listed_paths[directory]) for file in record.files)
            yield replace(record, files=files)


def list_backup_directory(location: Location, directory: Path, now: float) -> tuple[BackupCopy, ...]:
    """Return the backups in one local directory. Raises OSError."""
    return _scan_directory(location, str(directory), now, None).copies


def _scan_directory(
    location: Location, directory: str, now: float, previous: _DirectoryScan | None
) -> _DirectoryScan:
    """Return ``previous`` if nothing has changed. Raises OSError."""
    if previous is not None and previous.fingerprint is not None:
        with suppress(OSError):
            if previous.fingerprint == _take_fingerprint(directory, previous.copies, os.lstat):
                return previous
    settled_at = time.time() - SETTLE_SECONDS
    try:
        stats = {directory: os.lstat(directory)}
        with os.scandir(directory) as entries:
            stats |= {entry.path: entry.stat(follow_symlinks=False) for entry in entries}
    except FileNotFoundError:
        return _DirectoryScan(None, ())
    files = [
        ListedFile(
            "here",
            directory,
            os.path.basename(path),
            status.st_size,
            status.st_mtime,
            stat.S_IMODE(status.st_mode),
        )
        for path, status in stats.items()
        if stat.S_ISREG(status.st_mode)
    ]
    readings = {file: _read_local_manifest(file) for file in files if is_manifest(file)}
    copies = build_backup_copies(location, files, readings, now)
    timed_paths = (directory, *(f"{directory}/{file.name}" for file in readings))
    is_settled = all(stats[path].st_ctime < settled_at for path in timed_paths)
    if is_settled and all(copy.is_complete and not copy.manifest_error for copy in copies):
        return _DirectoryScan(_take_fingerprint(directory, copies, stats.__getitem__), copies)
    return _DirectoryScan(None, copies)


def _take_fingerprint(
    directory: str, copies: Iterable[BackupCopy], get_status: Callable[[str], os.stat_result]
) -> int:
    """Only the manifests' contents are listed, so a new hard link to a snapshot is no change."""
    facts: list[object] = []
    timed_paths = [directory]
    for copy in copies:
        for file in copy.file_set.files:
            status = get_status(f"{directory}/{copy.get_stored_name(file)}")
            facts += (status.st_size, status.st_mtime_ns, status.st_mode)
        if copy.manifest:
            timed_paths.append(f"{directory}/{format_manifest_name(copy.file_set)}")
    for status in map(get_status, timed_paths):
        facts += (status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns)
    return hash(tuple(facts))


class StoreWatcher(LocationWatcher):
    """Watches one cluster's objects in one store. ``open_store`` opens a dedicated connection."""

    period = 300.0

    def __init__(self, name: str, cluster: str, open_store: OpenStore, state: ClusterState) -> None:
        super().__init__(Location(LocationKind.STORE, name), state)
        self._lister = ClusterLister(cluster)
        self._open_store = open_store
        self._store: BackupStore | None = None
        self._manifests: dict[ListedFile, ManifestReading] = {}
        self._failed_manifests: set[ListedFile] = set()  # manifests that could not be read in the last poll

    def poll(self) -> None:
        """List the store, and read the manifests that are not cached, newest first."""
        if self._store is None:
            self._store = self._open_store()
        listing = self._lister.list_files(self._store, self.location.name)
        files = list(listing.files)
        if isinstance(self._store, DirectoryStore) and self._store.is_on_own_disk():
            self.state.add_own_location(self.location)
        manifests = sorted(filter(is_manifest, files), key=lambda file: file.directory, reverse=True)
        cached = self._manifests.keys() - self._failed_manifests
        self._manifests = {file: self._manifests[file] for file in manifests if file in cached}
        self._failed_manifests.clear()
        published_at = time.monotonic()
        for file in manifests:
            if self.closed.is_set():
                return
            if file in self._manifests:
                continue
            if time.monotonic() - published_at > PUBLISH_INTERVAL:
                self._publish_listing(listing, files)
                published_at = time.monotonic()
            try:
                raw = _read_stored_manifest(self._store, f"{file.directory}/{file.name}")
                self._manifests[file] = parse_manifest(raw, file.name)
            except NotFound:  # it was deleted after the listing
                files.remove(file)
            # affects only this manifest
            except (StoreFault, Forbidden, UnexpectedOutput) as error:
                self._manifests[file] = ManifestReading(error=error.message)
                self._failed_manifests.add(file)
        self._publish_listing(listing, files)
        self.period = STORE_RETRY_INTERVAL if self._failed_manifests else type(self).period

    def record_error(self, error: EtcdTuiError) -> None:
        self._store = None  # the next poll opens a new connection
        self.period = STORE_RETRY_INTERVAL
        super().record_error(error)

    def _publish_listing(self, listing: StoreListing, files: Sequence[ListedFile]) -> None:
        copies = build_backup_copies(self.location, files, self._manifests, self.state.clock())
        self.state.record_listing(self.location, listing.mark_archived(copies), listing.search_gap)


class HostManifestsWatcher(Watcher):
    """Reads the manifests that appear in the file listings of the hosts' facts."""

    period = 2.0
    is_aligned = True

    def __init__(
        self, state: ClusterState, get_runner: Callable[[str], Runner], get_layout: Callable[[str], Layout]
    ) -> None:
        super().__init__("manifests on hosts", state)
        self._get_runner = get_runner
        self._get_layout = get_layout
        self._manifests: dict[str, dict[ListedFile, ManifestReading]] = defaultdict(dict)
        self._last_tried_listing_at: dict[str, float | None] = {}  # by host
        self._published_files: dict[str, tuple[ListedFile, ...]] = {}  # by host

    def poll(self) -> None:
        """Read each host's new manifests, and publish its backups if its listing or its manifests changed."""
        for host in self.state.list_hosts():
            facts = host.facts.value
            readings = self._manifests[host.name]
            if facts is None:
                continue
            manifests = [file for file in facts.backups if is_manifest(file)]
            missing = [file for file in manifests if file not in readings]
            is_published = self._published_files.get(host.name) is facts.backups
            self._published_files[host.name] = facts.backups
            # Try once per listing, so that a failure is not repeated at every poll.
            was_tried = self._last_tried_listing_at.get(host.name) == host.facts.read_at
            if missing and host.link.problem is None and not was_tried:
                self._last_tried_listing_at[host.name] = host.facts.read_at
                missing.sort(key=lambda file: file.name, reverse=True)
                if not self._fetch_manifests(host.name, missing):
                    continue
            elif is_published:
                continue
            self._manifests[host.name] = {file: readings[file] for file in manifests if file in readings}
            self._publish_listing(host.name, facts)

    def record_error(self, error: EtcdTuiError) -> None:
        """Do nothing. The next listing triggers a retry, and an unreachable host is reported elsewhere."""

    def _fetch_manifests(self, host: str, files: Sequence[ListedFile]) -> bool:
        """Read manifests from a host. If that fails, record the problem and return False."""
        from etcdtui.openshift.host.backup_manifests import (
            MANIFESTS_PER_COMMAND,
            build_manifests_script,
            parse_manifests,
        )

        location = Location(LocationKind.HOST, host)
        layout = self._get_layout(host)
        for start in range(0, len(files), MANIFESTS_PER_COMMAND):
            batch = files[start : start + MANIFESTS_PER_COMMAND]
            argv = build_manifests_script(layout, [f"{file.directory}/{file.name}" for file in batch])
            try:
                completed = self._get_runner(host).run(argv, timeout=MANIFEST_READ_TIMEOUT)
                if not completed.ok:
                    raise CommandFailed(
                        f"Cannot read the backup manifests on {host}: {completed.reason}.",
                        argv=argv,
                        status=completed.status,
                    )
            except EtcdTuiError as error:
                if not self.closed.is_set():
                    self.state.record_listing_failure(location, make_problem(error))
                return False
            for file, raw in zip(batch, parse_manifests(completed.stdout), strict=False):
                if raw is not None:
                    self._manifests[host][file] = parse_manifest(raw, file.name)
        return True

    def _publish_listing(self, host: str, facts: HostFacts) -> None:
        """Record the host's backups that have a manifest. The others are known from the file listing."""
        location = Location(LocationKind.HOST, host)
        readings = self._manifests[host]
        now = self.state.clock() + facts.clock.seconds_ahead  # the host's clock, which dates its files
        copies = build_backup_copies(location, facts.backups, readings, now) if readings else ()
        with_manifest = tuple(copy for copy in copies if copy.manifest is not None or copy.manifest_error)
        self.state.record_listing(location, with_manifest)


class BackupWatchers:
    """The watchers of all backup locations.

    ``fast_watchers`` start immediately, whereas ``store_watchers`` may be slow to start.
    """

    def __init__(
        self,
        state: ClusterState,
        locations: BackupLocations,
        get_runner: Callable[[str], Runner],
        get_layout: Callable[[str], Layout],
        hosts: Sequence[ConfiguredHost] = (),
    ) -> None:
        on_host = any(is_local(host) for host in hosts)
        self._manifest_watcher = HostManifestsWatcher(state, get_runner, get_layout)
        self._former_directories = locations.former_directories
        self._local_watcher = LocalBackupsWatcher(
            locations.directory,
            state,
            on_host=on_host,
            former_directories=self._former_directories,
            entry_directory=locations.entry_directory,
        )
        self.fast_watchers: tuple[Watcher, ...] = (self._local_watcher, self._manifest_watcher)
        self.store_watchers: tuple[Watcher, ...] = tuple(
            StoreWatcher(store.name, locations.cluster, store.open, state) for store in locations.stores
        )

    def recheck_backup_origins(self) -> None:
        """List the former backup directories again after the members have changed.

        The member list decides which of the backups there belong to this cluster.
        """
        if self._former_directories:
            self._local_watcher.request_poll()

    def is_location_watcher(self, watcher: Watcher) -> bool:
        return isinstance(watcher, LocationWatcher)

    def is_manifest_watcher(self, watcher: Watcher) -> bool:
        return watcher is self._manifest_watcher

    def includes(self, watcher: Watcher) -> bool:
        return self.is_location_watcher(watcher) or self.is_manifest_watcher(watcher)


def _read_local_manifest(file: ListedFile) -> ManifestReading:
    path = f"{file.directory}/{file.name}"
    try:
        fd = os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC)
        with open(fd, "rb", buffering=0) as stream:
            return parse_manifest(stream.read(min(file.size, MAX_MANIFEST_BYTES) + 1), file.name)
    except OSError as exc:
        return ManifestReading(error=f"{path} cannot be read: {exc.strerror or exc}.")


def _read_stored_manifest(store: BackupStore, name: str) -> bytes:
    """Read an object, stopping just past the size limit for manifests. Raises the store's errors."""
    data = bytearray()
    with store.open_object(name) as blocks:
        for block in blocks:
            data += block
            if len(data) > MAX_MANIFEST_BYTES:
                break
    return bytes(data)
