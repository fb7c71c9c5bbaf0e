"""Copy a backup that is managed elsewhere into the local backup directory, and verify it there."""

from __future__ import annotations

import hashlib
import os
import shutil
import time
from pathlib import Path

from etcdtui.errors import NotAllowed
from etcdtui.etcd.snapshot.verify import prove
from etcdtui.local_files import BLOCK, Landing, alone_in, faults, own_folder, room_for, sha256_of, taken
from etcdtui.model.backups.file_names import folder_name
from etcdtui.model.backups.grouping import join_places
from etcdtui.model.backups.host_files import DIRTY, stamp_of
from etcdtui.model.backups.locations import HERE
from etcdtui.model.backups.verification import IDENTITY, FileKind
from etcdtui.model.cluster.view import ClusterView
from etcdtui.monitoring.watchers.backup_watchers import list_folder
from etcdtui.procedures.backup.inspect import ReadProgress, prove_again
from etcdtui.refusals import Refusal
from etcdtui.stores.search import Found, find, open_archive
from etcdtui.text import clean


def adopt(path: str, view: ClusterView, home: Path) -> tuple[str, Path]:
    """Copy the single backup at ``path`` into ``backups_directory`` and return its stamp and new directory.

    ``path`` is only read. Raises NotAllowed if the backup must not be restored to this cluster. Errors from
    searching ``path``, opening an archive and verifying the snapshot are passed on.
    """
    with open_archive(_choose(path, find(path, tuple))) as inside, faults(f"{clean(path)} cannot be copied"):
        found = _choose(path, inside)
        snapshot, resources = _pair(found)
        proof = prove(snapshot)
        if not (proof.good or proof.unsealed):
            raise NotAllowed(proof.verdict, "Use another backup.", code=Refusal.BAD_BACKUP)
        written = time.strftime("%Y-%m-%d_%H%M%S", time.localtime(snapshot.stat().st_mtime))
        stamp = stamp_of(snapshot.name) or written
        # Files that were not written together may not match. The suffix makes a restore ask for confirmation.
        clean_pair = proof.good and found.backup is not None and not found.backup.dirty
        name = stamp if clean_pair else stamp + DIRTY
        folder = home / folder_name(stamp, f"copy-{proof.sha256[:8]}")
        new = not folder.exists()
        if not (new or folder.is_dir()):
            raise taken(folder)
        own_folder(folder)
        with alone_in(folder):
            try:
                # Pad a raw database file with an empty page, so that it is not mistaken for a snapshot once
                # it has a digest.
                padding = proof.facts.page_size if proof.facts and proof.kind is FileKind.COPY_OR_CUT else 0
                _copy(snapshot, folder / f"snapshot_{name}.db", seal=proof.unsealed, padding=padding)
                _copy(resources, folder / f"static_kuberesources_{name}.tar.gz")
                if new and proof.good and found.manifest and found.manifest.exists():
                    _copy(found.manifest, folder / found.manifest.name)
                _verify(clean(path), view, folder)
            except BaseException:
                if new:
                    shutil.rmtree(folder, ignore_errors=True)
                raise
    return stamp, folder


def _choose(path: str, found: list[Found]) -> Found:
    usable = [each for each in found if each.snapshot]
    if not usable:
        raise NotAllowed(f"{clean(path)} contains no snapshot.", "Give another path.", code=Refusal.NO_BACKUP)
    if (refusal := usable[0].refusal) and all(each.refusal for each in usable):
        raise refusal
    if len(usable) > 1:
        # An archive next to a backup may be unrelated, so avoid using one as the example.
        plain = [each for each in usable if not (each.archive or each.refusal)] or usable
        last = max(str(each.shown / each.snapshot.name) for each in plain if each.snapshot)
        unpack = "Unpack it and specify" if usable[0].shown != usable[0].folder else "Specify"
        raise NotAllowed(
            f"{clean(path)} contains {len(usable)} backups or possible backups.",
            f"{unpack} one of them, for example {clean(last)}.",
            code=Refusal.SEVERAL_BACKUPS,
        )
    return usable[0]


def _pair(found: Found) -> tuple[Path, Path]:
    """Return the snapshot or database file, and the resources archive that belongs to it or is next to it."""
    snapshot = found.snapshot
    stamp = found.backup.stamp if found.backup else ""
    assert snapshot is not None
    if found.backup and found.file.endswith(".tar.gz"):
        snapshot = found.folder / f"snapshot_{stamp}{DIRTY * found.backup.dirty}.db"
    resources = list(found.folder.glob(f"static_kuberesources_{stamp}*.tar.gz"))
    if len(resources) != 1:
        raise NotAllowed(
            f"A restore needs exactly one static_kuberesources_{stamp or '…'}.tar.gz beside {snapshot.name}.",
            "Put both files in a directory of their own and specify that directory. "
            "If the archive is lost, see: etcdtui help verify",
            code=Refusal.NO_BACKUP,
        )
    return snapshot, resources[0]


def _copy(source: Path, target: Path, *, seal: bool = False, padding: int = 0) -> None:
    """Copy a file and preserve its modification time. An identical file at ``target`` is left as it is.

    With ``append_digest``, append ``padding`` zero bytes and the SHA-256 digest of the contents.
    """
    seen, digest = source.stat(), hashlib.sha256()
    room_for(target.parent, seen.st_size, "Free some space there, or change backups.directory.")
    with Landing(target) as landing, source.open("rb") as file:
        landing.take_up(0)
        while block := file.read(BLOCK):
            landing.write(block)
            digest.update(block)
        if seal:
            digest.update(bytes(padding))
            landing.write(bytes(padding) + digest.digest())
        if target.exists() and sha256_of(target) == sha256_of(landing.part):
            return landing.discard()
        os.utime(landing.part, (seen.st_mtime, seen.st_mtime))
        landing.sync()
        landing.settle()


def _verify(path: str, view: ClusterView, folder: Path) -> None:
    """Verify the copy as the ``v`` key does, which also writes its manifest."""
    backup = join_places(list_folder(HERE, folder, view.now))[0]
    if trouble := backup.copies[0].trouble:
        raise NotAllowed(trouble, f"Move that manifest away from {path}.", code=Refusal.BAD_BACKUP)
    result = prove_again(backup, ReadProgress(), view)
    if not result.good:
        other = any(check.name == IDENTITY for check in result.against)
        code = Refusal.OTHER_CLUSTER if other else Refusal.BAD_BACKUP
        why = next(check.sentence for check in result.checks if not check.ok)
        raise NotAllowed(f"{path} cannot be restored. {why}", "Use another backup.", code=code)
