"""Polls the backup locations: this machine every 5 s, each store every 5 min, and the manifests on hosts.

A failure is recorded in the location's reading. Each manifest is read only once, and cached by its name, size
and modification time.
"""

from __future__ import annotations

import os
import stat
import time
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from etcdtui.config.clusters import Host
from etcdtui.errors import CommandFailed, EtcdTuiError, Forbidden, NotFound, UnexpectedOutput
from etcdtui.model.backups.file_names import safe
from etcdtui.model.backups.host_files import FoundFile
from etcdtui.model.backups.listing import (
    ARRIVING,
    LARGEST,
    ManifestReading,
    is_manifest,
    parse_manifest,
    sets_in,
)
from etcdtui.model.backups.locations import HERE, BackupCopy, Location, LocationKind
from etcdtui.model.backups.origin import identify
from etcdtui.model.cluster.backup_inventory import identity_of
from etcdtui.model.cluster.platform import HostFacts
from etcdtui.monitoring.cluster_state import ClusterState
from etcdtui.monitoring.hosts.connections import is_local
from etcdtui.monitoring.problems import problem_of
from etcdtui.monitoring.watchers.watcher import Watcher
from etcdtui.openshift.host.backup_manifests import AT_ONCE, manifests_script, parse_manifests
from etcdtui.openshift.paths import Layout
from etcdtui.remote.runner import Runner
from etcdtui.stores.backup_locations import BackupLocations
from etcdtui.stores.base import Store, StoreFault

SHOW_EVERY = 2.0  # seconds between updates of the view while manifests are being read
READ_TIMEOUT = 12.0  # seconds for one batch of manifests from a host
AGAIN = 30.0  # Seconds until a store is polled again if it failed or has unreadable manifests.
OpenStore = Callable[[], "Store"]


class LocationWatcher(Watcher):
    """The base class for watchers of one backup location."""

    def __init__(self, place: Location, state: ClusterState) -> None:
        super().__init__(f"backups in {place.label}", state)
        self.place = place
        state.add_place(place)

    def failed(self, error: EtcdTuiError) -> None:
        self.state.place_failed(self.place, problem_of(error))


class LocalBackupsWatcher(LocationWatcher):
    """Watches the cluster's directory on this machine, which has one subdirectory per backup.

    A missing directory means that there are no backups. Other clusters may have used the
    ``former_directories`` too, so backups in them are included only if they are known to belong to this
    cluster.
    """

    period = 5.0

    def __init__(
        self, folder: Path, state: ClusterState, *, on_host: bool = False, former: Sequence[Path] = ()
    ) -> None:
        super().__init__(replace(HERE, on_host=on_host), state)
        self._folder = folder
        self._former = former
        # directory -> (mtime in ns, backups)
        self._known: dict[Path, tuple[int, tuple[BackupCopy, ...]]] = {}

    def round(self) -> None:
        now = self.state.clock()
        known = {} if self.poked else self._known
        try:
            found = self._list_backups(self._folder, known, now)
        except OSError as exc:
            raise EtcdTuiError(
                f"Cannot list the local backups in {exc.filename or self._folder}: {exc.strerror or exc}.",
                "Fix the directory, or set another one in clusters.toml.",
            ) from exc
        for former in self._former:
            with suppress(OSError):  # an error here must not hide the cluster's own directory
                found |= self._list_backups(former, known, now)
        self._known = found
        cluster = identity_of(self.state.view())
        copies = [
            copy
            for folder in sorted(found, key=lambda path: path.name, reverse=True)
            for copy in found[folder][1]
            if folder.parent == self._folder or identify(copy.manifest, cluster).foreign is False
        ]
        self.state.place_found(self.place, tuple(copies))

    def _list_backups(
        self, parent: Path, known: Mapping[Path, tuple[int, tuple[BackupCopy, ...]]], now: float
    ) -> dict[Path, tuple[int, tuple[BackupCopy, ...]]]:
        folders = self._folders(parent)
        return {folder: self._looked(folder, at, known.get(folder), now) for folder, at in folders.items()}

    def _folders(self, parent: Path) -> dict[Path, int]:
        """Return the backup directories in ``parent``, each with its mtime in nanoseconds."""
        try:
            with os.scandir(parent) as entries:
                return {
                    parent / entry.name: entry.stat(follow_symlinks=False).st_mtime_ns
                    for entry in entries
                    if entry.is_dir(follow_symlinks=False) and not entry.name.startswith(".")
                }
        except FileNotFoundError:
            return {}

    def _looked(
        self, folder: Path, changed: int, known: tuple[int, tuple[BackupCopy, ...]] | None, now: float
    ) -> tuple[int, tuple[BackupCopy, ...]]:
        quiet = now - changed / 1e9 > ARRIVING
        if known is not None and known[0] == changed and quiet and all(_unchanged(p) for p in known[1]):
            return known
        return changed, list_folder(self.place, folder, now)


def list_folder(place: Location, folder: Path, now: float) -> tuple[BackupCopy, ...]:
    """Return the backups in one local directory. Raises OSError."""
    files = []
    try:
        with os.scandir(folder) as entries:
            for entry in entries:
                seen = entry.stat(follow_symlinks=False)
                if stat.S_ISREG(seen.st_mode):
                    mode = stat.S_IMODE(seen.st_mode)
                    files.append(
                        FoundFile("here", str(folder), entry.name, seen.st_size, seen.st_mtime, mode)
                    )
    except FileNotFoundError:
        return ()
    read = {file: _read_manifest(folder / file.name) for file in files if is_manifest(file)}
    return sets_in(place, files, read, now)


class StoreWatcher(LocationWatcher):
    """Watches one cluster's objects in one store. ``open_store`` opens a dedicated connection."""

    period = 300.0

    def __init__(self, name: str, cluster: str, open_store: OpenStore, state: ClusterState) -> None:
        super().__init__(Location(LocationKind.STORE, name), state)
        self._folder = safe(cluster)
        self._open = open_store
        self._store: Store | None = None
        self._read: dict[FoundFile, ManifestReading] = {}
        self._again: set[FoundFile] = set()  # manifests that could not be read in the last poll

    def round(self) -> None:
        if self._store is None:
            self._store = self._open()
        files = self._files(self._store)
        manifests = sorted(filter(is_manifest, files), key=lambda f: f.directory, reverse=True)
        known = self._read.keys() - self._again
        self._read = {file: self._read[file] for file in manifests if file in known}
        self._again.clear()
        shown = time.monotonic()
        for file in manifests:
            if self.closed.is_set():
                return
            if file in self._read:
                continue
            if time.monotonic() - shown > SHOW_EVERY:
                self._show(files)
                shown = time.monotonic()
            try:
                self._read[file] = parse_manifest(
                    _object(self._store, f"{file.directory}/{file.name}"), file.name
                )
            except NotFound:
                files.remove(file)
            # affects only this manifest
            except (StoreFault, Forbidden, UnexpectedOutput) as error:
                self._read[file] = ManifestReading(trouble=error.message)
                self._again.add(file)
        self._show(files)
        self.period = AGAIN if self._again else type(self).period

    def failed(self, error: EtcdTuiError) -> None:
        self._store, self.period = None, AGAIN
        super().failed(error)

    def _files(self, store: Store) -> list[FoundFile]:
        found = []
        for stored in store.list(self._folder):
            directory, _, name = stored.name.rpartition("/")
            found.append(FoundFile(self.place.name, directory, name, stored.size, stored.modified or 0.0))
        return found

    def _show(self, files: Sequence[FoundFile]) -> None:
        self.state.place_found(self.place, sets_in(self.place, files, self._read, self.state.clock()))


class HostManifestsWatcher(Watcher):
    """Reads the manifests that appear in the file listings of the hosts' facts."""

    period = 2.0

    def __init__(
        self, state: ClusterState, runner: Callable[[str], Runner], layout_of: Callable[[str], Layout]
    ) -> None:
        super().__init__("manifests on hosts", state)
        self._runner = runner
        self._layout_of = layout_of
        self._read: dict[str, dict[FoundFile, ManifestReading]] = defaultdict(dict)
        self._tried: dict[str, float | None] = {}  # by host
        self._shown: dict[str, tuple[FoundFile, ...]] = {}  # by host

    def round(self) -> None:
        for host in self.state.view().hosts:
            facts, read = host.facts.value, self._read[host.name]
            if facts is None:
                continue
            manifests = [file for file in facts.backups if is_manifest(file)]
            missing = [file for file in manifests if file not in read]
            shown = self._shown.get(host.name) is facts.backups
            self._shown[host.name] = facts.backups
            if missing and host.link.problem is None and self._tried.get(host.name) != host.facts.at:
                self._tried[host.name] = host.facts.at
                if not self._ask(host.name, sorted(missing, key=lambda f: f.name, reverse=True)):
                    continue
            elif shown:
                continue
            self._read[host.name] = {file: read[file] for file in manifests if file in read}
            self._show(host.name, facts)

    def failed(self, error: EtcdTuiError) -> None:
        """Do nothing. The next listing triggers a retry, and an unreachable host is reported elsewhere."""

    def _ask(self, host: str, files: Sequence[FoundFile]) -> bool:
        """Read manifests from a host. If that fails, record the problem and return False."""
        place, layout = Location(LocationKind.HOST, host), self._layout_of(host)
        for start in range(0, len(files), AT_ONCE):
            some = files[start : start + AT_ONCE]
            argv = manifests_script(layout, [f"{file.directory}/{file.name}" for file in some])
            try:
                done = self._runner(host).run(argv, timeout=READ_TIMEOUT)
                if not done.ok:
                    raise CommandFailed(
                        f"Cannot read the backup manifests on {host}: {done.reason}.",
                        argv=argv,
                        status=done.status,
                    )
            except EtcdTuiError as error:
                if not self.closed.is_set():
                    self.state.place_failed(place, problem_of(error))
                return False
            for file, raw in zip(some, parse_manifests(done.stdout), strict=False):
                if raw is not None:
                    self._read[host][file] = parse_manifest(raw, file.name)
        return True

    def _show(self, host: str, facts: HostFacts) -> None:
        """Record the host's backups that have a manifest. The others are known from the file listing."""
        place, read = Location(LocationKind.HOST, host), self._read[host]
        now = self.state.clock() + facts.clock.ahead  # the host's clock, which dates its files
        sets = sets_in(place, facts.backups, read, now) if read else ()
        with_manifest = tuple(p for p in sets if p.manifest is not None or p.trouble)
        self.state.place_found(place, with_manifest)


class Places:
    """The watchers of all backup locations.

    ``fast_watchers`` start immediately, whereas ``store_watchers`` may be slow to start.
    """

    def __init__(
        self,
        state: ClusterState,
        locations: BackupLocations,
        runner: Callable[[str], Runner],
        layout_of: Callable[[str], Layout],
        hosts: Sequence[Host] = (),
    ) -> None:
        on_host = any(is_local(host) for host in hosts)
        self._manifests = HostManifestsWatcher(state, runner, layout_of)
        self._former = locations.former_folders
        self._local = LocalBackupsWatcher(locations.folder, state, on_host=on_host, former=self._former)
        self.near: tuple[Watcher, ...] = (self._local, self._manifests)
        self.stores: tuple[Watcher, ...] = tuple(
            StoreWatcher(store.name, locations.cluster, store.open, state) for store in locations.stores
        )

    def identify_again(self) -> None:
        """Poll the former directories again after the members changed, as they determine whose the backups
        there are.
        """
        if self._former:
            self._local.poke()

    def lists(self, watcher: Watcher) -> bool:
        return isinstance(watcher, LocationWatcher)

    def reads(self, watcher: Watcher) -> bool:
        return watcher is self._manifests

    def own(self, watcher: Watcher) -> bool:
        return self.lists(watcher) or self.reads(watcher)


def _unchanged(placed: BackupCopy) -> bool:
    """Return whether the copy is complete and its files have the same size and mtime as before.

    The files themselves are checked because truncating one does not change the directory's mtime.
    """
    if not placed.complete:
        return False
    for file in placed.set.files:
        try:
            seen = os.stat(Path(placed.set.directory, placed.stored_name(file)), follow_symlinks=False)
        except OSError:
            return False
        if (seen.st_size, seen.st_mtime) != (file.size, file.modified):
            return False
    return True


def _read_manifest(path: Path) -> ManifestReading:
    try:
        fd = os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC)
        with open(fd, "rb") as file:
            return parse_manifest(file.read(LARGEST + 1), path.name)
    except OSError as exc:
        return ManifestReading(trouble=f"{path} cannot be read: {exc.strerror or exc}.")


def _object(store: Store, name: str) -> bytes:
    """Read an object, stopping just past the size limit for manifests. Raises the store's errors."""
    found = bytearray()
    with store.read_back(name) as blocks:
        for block in blocks:
            found += block
            if len(found) > LARGEST:
                break
    return bytes(found)
