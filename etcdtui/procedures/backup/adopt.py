"""Copy a backup that is managed elsewhere into the local backup directory, and verify it there.

A copy of a database file is dated by its file's time, and gets a digest, which reveals only later changes.
"""

import hashlib
import os
import shutil
import time
from dataclasses import replace
from pathlib import Path

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import NotAllowed
from etcdtui.etcd.snapshot.verify import verify_snapshot
from etcdtui.guidance.current_hints import get_hint_style
from etcdtui.guidance.refusals import Refusal
from etcdtui.local_files import (
    BLOCK_BYTES,
    PartialFile,
    compute_sha256,
    ensure_private_directory,
    lock_directory,
    make_file_exists_error,
    require_free_space,
    translate_os_errors,
)
from etcdtui.model.backups.file_names import format_backup_directory_name
from etcdtui.model.backups.grouping import group_copies_into_backups
from etcdtui.model.backups.host_files import DIRTY_MARKER, parse_stamp
from etcdtui.model.backups.locations import LOCAL_MACHINE
from etcdtui.model.backups.manifest import RecordedCopy
from etcdtui.model.backups.origin import identify_origin
from etcdtui.model.backups.verification import FileKind
from etcdtui.model.cluster.storage.backup_inventory import get_cluster_identity
from etcdtui.model.cluster.view import ClusterView
from etcdtui.monitoring.watchers.backup_watchers import list_backup_directory
from etcdtui.procedures.backup.local_backups import ReadProgress, reverify_backup
from etcdtui.procedures.backup.manifests import build_manifest, save_manifest, to_utc_datetime
from etcdtui.stores.search import LocalBackupMatch, find_local_backups, open_archive
from etcdtui.text import sanitize


def adopt_backup(path: str, view: ClusterView, backups_directory: Path) -> tuple[str, Path]:
    """Copy the single backup at ``path`` into ``backups_directory`` and return its stamp and new directory.

    ``path`` is only read. Raises NotAllowed if the backup must not be restored to this cluster. Errors from
    searching ``path``, opening an archive and verifying the snapshot are passed on.
    """
    matches = find_local_backups(path, get_directories=lambda: ())  # search no directory but ``path``
    with (
        open_archive(_require_single_backup(path, matches)) as archive_contents,
        translate_os_errors(f"{sanitize(path)} cannot be copied"),
    ):
        source = _require_single_backup(path, archive_contents)
        snapshot, resources = _find_backup_files(source)
        verification = verify_snapshot(snapshot)
        if not (verification.is_good or verification.lacks_only_digest):
            raise NotAllowed(
                verification.format_verdict(get_hint_style()), "Use another backup.", code=Refusal.BAD_BACKUP
            )
        mtime_stamp = time.strftime("%Y-%m-%d_%H%M%S", time.localtime(snapshot.stat().st_mtime))
        stamp = parse_stamp(snapshot.name) or mtime_stamp
        # Files that were not written together may not match. The suffix makes a restore ask for confirmation.
        is_clean_pair = verification.is_good and source.backup is not None and not source.backup.dirty
        file_stamp = stamp if is_clean_pair else stamp + DIRTY_MARKER
        directory = backups_directory / format_backup_directory_name(stamp, f"copy-{verification.sha256[:8]}")
        is_new_directory = not directory.exists()
        if not (is_new_directory or directory.is_dir()):
            raise make_file_exists_error(directory)
        ensure_private_directory(directory)
        with lock_directory(directory):
            try:
                # Pad a raw database file with an empty page, so that it is not mistaken for a snapshot once
                # it has a digest.
                padding = 0
                if verification.facts and verification.kind is FileKind.COPY_OR_TRUNCATED:
                    padding = verification.facts.page_size
                copy_backup_file(
                    snapshot,
                    directory / f"snapshot_{file_stamp}.db",
                    append_digest=verification.lacks_only_digest,
                    padding=padding,
                )
                copy_backup_file(resources, directory / f"static_kuberesources_{file_stamp}.tar.gz")
                if (
                    is_new_directory
                    and verification.is_good
                    and source.manifest_path
                    and source.manifest_path.exists()
                ):
                    copy_backup_file(source.manifest_path, directory / source.manifest_path.name)
                _verify_copy(sanitize(path), view, directory)
            except BaseException:
                if is_new_directory:
                    shutil.rmtree(directory, ignore_errors=True)
                raise
    return stamp, directory


def _require_single_backup(path: str, candidates: list[LocalBackupMatch]) -> LocalBackupMatch:
    """Return the only candidate that has a snapshot. Raises NotAllowed if there is none or more than one."""
    usable = [candidate for candidate in candidates if candidate.snapshot_path]
    if not usable:
        raise NotAllowed(
            f"{sanitize(path)} contains no snapshot.", "Give another path.", code=Refusal.NO_BACKUP
        )
    if (refusal := usable[0].refusal) and all(candidate.refusal for candidate in usable):
        raise refusal
    if len(usable) > 1:
        # An archive next to a backup may be unrelated, so avoid using one as the example.
        preferred = [
            candidate for candidate in usable if not (candidate.is_archive or candidate.refusal)
        ] or usable
        example_path = max(
            str(candidate.display_path / candidate.snapshot_path.name)
            for candidate in preferred
            if candidate.snapshot_path
        )
        is_inside_archive = usable[0].display_path != usable[0].directory
        instruction = "Unpack it and specify" if is_inside_archive else "Specify"
        raise NotAllowed(
            f"{sanitize(path)} contains {len(usable)} backups or possible backups.",
            f"{instruction} one of them, for example {sanitize(example_path)}.",
            code=Refusal.SEVERAL_BACKUPS,
        )
    return usable[0]


def _find_backup_files(source: LocalBackupMatch) -> tuple[Path, Path]:
    """Return the snapshot or database file, and the resources archive that belongs to it or is next to it."""
    snapshot = source.snapshot_path
    stamp = source.backup.stamp if source.backup else ""
    assert snapshot is not None
    if source.backup and source.file.endswith(".tar.gz"):
        dirty_suffix = DIRTY_MARKER if source.backup.dirty else ""
        snapshot = source.directory / f"snapshot_{stamp}{dirty_suffix}.db"
    resources = list(source.directory.glob(f"static_kuberesources_{stamp}*.tar.gz"))
    if len(resources) != 1:
        raise NotAllowed(
            f"A restore needs exactly one static_kuberesources_{stamp or '…'}.tar.gz beside {snapshot.name}.",
            Advice(
                "Put both files in a directory of their own and specify that directory. If the archive "
                "is lost, see:",
                ShellCommand("etcdtui help backup"),
            ),
            code=Refusal.NO_BACKUP,
        )
    return snapshot, resources[0]


def copy_backup_file(source: Path, target: Path, *, append_digest: bool = False, padding: int = 0) -> None:
    """Copy a file and preserve its modification time. An identical file at ``target`` is left as it is.

    With ``append_digest``, append ``padding`` zero bytes and the SHA-256 digest of the contents.
    """
    source_stat = source.stat()
    digest = hashlib.sha256()
    require_free_space(
        target.parent, source_stat.st_size, "Free some space there, or change backups.directory."
    )
    with PartialFile(target) as partial_file, source.open("rb") as source_file:
        partial_file.resume_at(0)
        while block := source_file.read(BLOCK_BYTES):
            partial_file.write(block)
            digest.update(block)
        if append_digest:
            digest.update(bytes(padding))
            partial_file.write(bytes(padding) + digest.digest())
        if target.exists() and compute_sha256(target) == compute_sha256(partial_file.part_path):
            partial_file.discard()
            return
        os.utime(partial_file.part_path, (source_stat.st_mtime, source_stat.st_mtime))
        partial_file.sync()
        partial_file.commit()


def _verify_copy(path: str, view: ClusterView, directory: Path) -> None:
    """Verify the backup that was copied into ``directory`` and write its manifest. Raises NotAllowed.

    ``path`` is where it was copied from, and appears only in messages.
    """
    (copy, *_) = list_backup_directory(LOCAL_MACHINE, directory, view.now)  # a directory of its own
    if copy.manifest_error:
        hint = f"Move that manifest away from {path}."
        raise NotAllowed(copy.manifest_error, hint, code=Refusal.BAD_BACKUP)
    result = reverify_backup(group_copies_into_backups([copy])[0], ReadProgress())
    if result.damage:
        message = f"{path} cannot be restored. {result.damage}"
        raise NotAllowed(message, "Use another backup.", code=Refusal.BAD_BACKUP)
    if copy.manifest is not None:
        return
    origin = identify_origin(result.snapshot.facts, get_cluster_identity(view))
    copy_record = RecordedCopy(
        LOCAL_MACHINE.name, str(directory), to_utc_datetime(view.now), "sha256 made here"
    )
    manifest = build_manifest(
        view,
        replace(copy.file_set, host=""),
        result.snapshot,
        result.resources,
        [*result.file_checks, origin.check],
        taken_at=copy.file_set.taken_at or copy.file_set.last_modified,
        verified_at=view.now,
        copies=[copy_record],
        current_version=view.openshift,
        just_taken=False,
    )
    save_manifest(directory, copy.file_set, manifest)
    if origin.is_foreign:
        message = f"{path} cannot be restored. {origin.evidence}"
        raise NotAllowed(message, "Use another backup.", code=Refusal.OTHER_CLUSTER)
