"""Write the manifest to every verified copy of a backup, and report where the copies are."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from hashlib import sha256
from typing import Final

from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.model.backups.host_files import stamp_of
from etcdtui.model.backups.locations import HERE, Location, LocationKind
from etcdtui.model.backups.manifest import SUFFIX, BadManifest, Copy, File, Manifest
from etcdtui.model.cluster.backup_inventory import silent
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.backup import manifests
from etcdtui.procedures.backup.decision import BackupDecision
from etcdtui.procedures.backup.download import FoldersOf, folders_of
from etcdtui.procedures.engine.changes import Change
from etcdtui.procedures.engine.deferred import deferred_work
from etcdtui.procedures.engine.procedure import Reporter, StepContext
from etcdtui.refusals import Refusal
from etcdtui.stores.backup_locations import BackupLocations
from etcdtui.stores.base import Item, Store, upload
from etcdtui.text import counted, listed

WRITTEN: Final = Change("the backup's manifest is stored with every copy")
"""The change that ``distribute_manifest`` declares."""


def manifest_of(world: StepContext, decided: BackupDecision) -> Manifest:
    """Load the local manifest of this run's backup. Raises like ``manifests.load_manifest``."""
    return manifests.kept(folders_of(decided)(world).folder)[1]


@deferred_work
def put_manifest(
    world: StepContext, report: Reporter, homes_of: FoldersOf, decided: BackupDecision | None = None
) -> CheckResult:
    """Write the final manifest next to every copy. A copy counts only if it has a manifest.

    Copies on hosts get it only if the ``decision`` of the run that made them is passed.
    """
    homes = homes_of(world)
    path, manifest, raw = manifests.kept_as_written(homes.folder)
    digest = sha256(raw).hexdigest()
    done = [HERE]
    failed: list[str] = []
    for host, folder in _on_hosts(decided, manifest):
        there, sudo = f"{folder}/{path.name}", world.layout_of(host).sudo
        try:
            manifests.place_on_host(world.runner(host), sudo, there, raw, digest)
            done.append(Location(LocationKind.HOST, host))
        except EtcdTuiError as exc:
            failed.append(str(exc))
    item = Item(path, f"{homes.prefix}/{path.name}", digest)
    for copy in manifest.copies:
        configured = next((s for s in world.backup_locations.stores if s.name == copy.place), None)
        if configured is None:
            continue
        try:
            store, names = configured.open(), [file.name for file in _files(manifest, copy)]
            if gone := [name for name in names if store.stat(f"{homes.prefix}/{name}") is None]:
                report.say(f"{configured.name} no longer has {listed(gone)}, so it gets no manifest.")
                continue
            _renew(store, item, manifest, report)
            done.append(Location(LocationKind.STORE, configured.name))
        except EtcdTuiError as exc:
            failed.append(str(exc))
    where = listed([_at(place) for place in done])
    if failed:
        return CheckResult(False, f"The manifest is only stored {where}. {' '.join(failed)}")
    return CheckResult(True, f"The manifest is stored {where}.")


def _on_hosts(decided: BackupDecision | None, manifest: Manifest) -> Iterator[tuple[str, str]]:
    """Yield each host on which this run made a copy, with the copy's directory."""
    if decided is None:
        return
    yield decided.host, decided.folder
    if decided.second:
        yield from ((copy.place, copy.location) for copy in manifest.copies if copy.place == decided.second)


def whereabouts(
    view: ClusterView,
    locations: BackupLocations,
    manifest: Manifest,
    stores: Sequence[str],
    second: str = "",
) -> str:
    """Describe where the verified copies are, and which of ``stores`` and ``second_node`` have none.

    The text continues a sentence such as "The backup is …".

    A copy that is listed in the manifest may have been removed since, or may lack its own manifest. If a
    store's listing does not show the copy, each file is queried, because some stores update their listings
    late or never.
    """
    backups = [b for b in view.known_backups if b.manifest and b.manifest.snapshot == manifest.snapshot]
    unlisted = silent(view)
    proven = [c.place for b in backups for c in b.copies if c.proven and c.place not in unlisted]
    unknown: list[str] = []
    short: list[Location] = []
    wanted = [Location(LocationKind.STORE, name) for name in stores]
    if second:
        wanted.append(Location(LocationKind.HOST, second))
    for place in wanted:
        if place in proven:
            continue
        try:
            if place.is_host and place in unlisted:
                unknown.append(place.name)
            elif not place.is_host and _asked(locations, manifest, place.name):
                proven.append(place)
            else:
                short.append(place)
        except EtcdTuiError:
            unknown.append(place.name)
    stamp = stamp_of(manifest.snapshot.name)
    whole = {c.place for b in view.known_backups if b.stamp == stamp for c in b.copies if c.complete}
    bare = [place.name for place in short if place in whole]
    lacking = [place for place in short if place not in whole]
    stored = list(dict.fromkeys(_at(place) for place in proven))
    sentences = ["not in any location that is reachable now."]
    if stored:
        sentences = [f"stored {listed(stored)}: {counted(len(stored), 'copy', 'copies')}."]
    if missing := [f"“{place.name}”" for place in lacking if not place.is_host]:
        sentences.append(f"It is NOT in {listed(missing)}. The upload is offered again at the next start.")
    sentences += [f"It is NOT on {place.name}." for place in lacking if place.is_host]
    if bare:
        sentences.append(f"{listed(bare)} has the files but no manifest, so that copy is not verified.")
    if unknown:
        sentences.append(f"{listed(unknown)} is not responding, so it may or may not have the backup.")
    return " ".join(sentences)


def _asked(locations: BackupLocations, manifest: Manifest, name: str) -> bool:
    """Return whether the store has all files of its copy, and the manifest. Raises the store's errors."""
    copy = next((copy for copy in manifest.copies if copy.place == name), None)
    if copy is None:
        return False
    store = locations.store(name).open()
    sizes = {file.name: file.size for file in _files(manifest, copy)}
    there = {file: store.stat(f"{copy.location}/{file}") for file in sizes}
    whole = all(found is not None and found.size == sizes[file] for file, found in there.items())
    beside = manifest.snapshot.name.removesuffix(".db") + SUFFIX
    return whole and store.stat(f"{copy.location}/{beside}") is not None


def _files(manifest: Manifest, copy: Copy) -> tuple[File, ...]:
    """Return the files of a copy as they are stored: encrypted, if the copy is."""
    return copy.encrypted or manifest.files


def _at(place: Location) -> str:
    """Format a location for use inside a sentence: here, on masternode2, in “nexus”."""
    if place == HERE:
        return place.label
    return f"on {place.name}" if place.is_host else f"in “{place.name}”"


def _renew(store: Store, item: Item, manifest: Manifest, report: Reporter) -> None:
    """Upload the manifest, replacing an invalid one.

    An existing manifest of the same backup is kept, because the copy would not count while it is being
    replaced.
    """
    if store.stat(item.name) is not None:
        raw = manifests.raw_in(store, item.name)
        try:
            there = manifests.parsed(raw, item.name)
        except BadManifest:
            store.delete(item.name)
        else:
            if there.files != manifest.files:
                raise NotAllowed(
                    f"{item.name} in {store.name} is another backup's manifest, so it was not overwritten.",
                    "Check it in the store, and move it away if it is not needed.",
                    code=Refusal.FILE_EXISTS,
                )
            if sha256(raw).hexdigest() != item.sha256:
                report.say(f"{store.name} keeps its existing manifest, which describes the same files.")
            return
    upload(store, [item], None, report.cancelled)
