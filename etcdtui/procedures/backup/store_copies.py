"""Upload a verified backup to stores, encrypting it if configured, and verify it there."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from etcdtui.local_files import alone_in
from etcdtui.model.backups.file_names import AGE
from etcdtui.model.backups.manifest import BadManifest, Copy, File, Manifest
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.procedures.backup import manifests
from etcdtui.procedures.backup.decision import BackupFolders
from etcdtui.procedures.backup.download import FoldersOf
from etcdtui.procedures.engine.changes import Change
from etcdtui.procedures.engine.deferred import deferred_work
from etcdtui.procedures.engine.procedure import Reporter, StepContext
from etcdtui.stores.backup_locations import ConfiguredStore
from etcdtui.stores.base import Item, Store, Uploaded, already_in, upload
from etcdtui.text import listed, size


def stored(name: str) -> Change:
    """Return the change that an upload to the store ``name`` declares."""
    return Change(f"a copy of the backup is in “{name}”")


@deferred_work
def put_into(world: StepContext, report: Reporter, name: str, homes_of: FoldersOf) -> CheckResult:
    """Upload both files to one store, verify them there, and record the copy in the local manifest."""
    homes = homes_of(world)
    with alone_in(homes.folder):
        return _put(world, report, homes, name)


def _put(world: StepContext, report: Reporter, homes: BackupFolders, name: str) -> CheckResult:
    path, manifest = manifests.kept(homes.folder)
    configured = world.backup_locations.store(name)
    store = configured.open()
    items = [Item(homes.folder / f.name, f"{homes.prefix}/{f.name}", f.sha256) for f in manifest.files]
    done = _sent(configured, store, items, homes.folder, f"{homes.prefix}/{path.name}", report)
    how = listed(list(dict.fromkeys(uploaded.how for uploaded in done)))
    sealed: tuple[File, ...] = ()
    if configured.seal:
        sealed = tuple(File(s.name.rpartition("/")[2], s.size, s.sha256) for s in done)
    copy = Copy(name, homes.prefix, manifests.moment(world.now()), f"sha256, {how}", sealed)
    manifests.note_copy(path, manifest, copy)
    total = size(sum(uploaded.size for uploaded in done))
    words = ", encrypted" if sealed else ""
    return CheckResult(True, f"“{name}” has both files{words} ({total}); compared by {how}.")


def _sent(
    configured: ConfiguredStore,
    store: Store,
    items: list[Item],
    folder: Path,
    manifest: str,
    report: Reporter,
) -> tuple[Uploaded, ...]:
    """Encrypt the files if configured, and upload them. Leftovers of an interrupted upload are deleted first.

    Objects without a manifest are such leftovers, because the manifest is uploaded last.
    """
    broke_off = store.stat(manifest) is None
    if configured.seal is None:
        return _upload(configured, store, items, report, renew=broke_off)
    _, ours = manifests.kept(folder)
    theirs = None if broke_off else _same_backup(store, manifest, ours)
    there, missing = _encrypted_there(configured, store, items, [m for m in (ours, theirs) if m], report)
    if missing:
        with configured.seal(missing, folder, report.moved, report.cancelled) as sealed:
            # If the store has a manifest of this backup, objects that it does not list are leftovers too.
            renew = broke_off or theirs is not None
            there += _upload(configured, store, sealed, report, renew=renew)
    recorded = {(file.size, file.sha256) for file in _encrypted_in(theirs)} if theirs else set()
    if recorded and not {(s.size, s.sha256) for s in there} <= recorded:
        # It lists objects that were replaced; a new one is written later
        store.delete(manifest)
    return there


def _encrypted_there(
    configured: ConfiguredStore,
    store: Store,
    items: Sequence[Item],
    known: Sequence[Manifest],
    report: Reporter,
) -> tuple[tuple[Uploaded, ...], list[Item]]:
    """Return the items that are already in the store, and those that are missing.

    Encrypting a file twice gives different objects, so only a manifest can identify them.
    """
    there: list[Uploaded] = []
    missing: list[Item] = []
    for item in items:
        name = item.name + AGE
        recorded = [f for m in known for f in _encrypted_in(m) if f.name == name.rpartition("/")[2]]
        uploaded = already_in(store, name, recorded, report.moved, report.cancelled)
        if uploaded is None:
            missing.append(item)
        else:
            report.say(f"{name} is already in {configured.name} and intact, so it is not uploaded again.")
            there.append(uploaded)
    return tuple(there), missing


def _encrypted_in(manifest: Manifest) -> list[File]:
    return [file for copy in manifest.copies for file in copy.encrypted]


def _same_backup(store: Store, name: str, ours: Manifest) -> Manifest | None:
    """Return the store's manifest if it describes the same two files as the local one."""
    try:
        theirs = manifests.parsed(manifests.raw_in(store, name), name)
    except BadManifest:
        return None
    return theirs if theirs.files == ours.files else None


def _upload(
    configured: ConfiguredStore, store: Store, items: Sequence[Item], report: Reporter, *, renew: bool
) -> tuple[Uploaded, ...]:
    for item in items if renew else ():
        if _differs(store, item, report):
            report.say(f"Replacing {item.name} in {configured.name}, left by an interrupted upload.")
            store.delete(item.name)
    return upload(store, items, report.moved, report.cancelled)


def _differs(store: Store, item: Item, report: Reporter) -> bool:
    """Return whether the store has a different object under the item's name."""
    here = File(item.path.name, item.path.stat().st_size, item.sha256)
    there = already_in(store, item.name, [here], report.moved, report.cancelled)
    return there is None and store.stat(item.name) is not None
