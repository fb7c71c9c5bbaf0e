"""The one verification of a backup on this machine, whoever took it and whichever command asks.

The result is recorded in the state directory, where every listing finds it. The files are only read,
except a manifest that etcdtui wrote beside them.
"""

import os
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

from etcdtui import __version__
from etcdtui.errors import EtcdTuiError
from etcdtui.etcd.snapshot.bbolt import PagedFile
from etcdtui.etcd.snapshot.in_place import read_snapshot_contents
from etcdtui.etcd.snapshot.resources_archive import verify_resources
from etcdtui.etcd.snapshot.verify import verify_snapshot
from etcdtui.model.backups.copy_readings import CopyReading, SnapshotContents
from etcdtui.model.backups.host_files import ListedFile, group_files_into_sets
from etcdtui.model.backups.locations import LOCAL_MACHINE
from etcdtui.model.backups.manifest import BadManifest, Manifest, ManifestFile
from etcdtui.model.backups.manifest_check import (
    MANIFEST_CHECK,
    check_resources_against_manifest,
    check_snapshot_against_manifest,
)
from etcdtui.model.backups.verification import (
    EXTERNAL_CHECK,
    REHEARSAL_CHECK,
    Check,
    CheckOutcome,
    ResourcesVerification,
    SnapshotVerification,
)
from etcdtui.monitoring.state_directory import verification_records
from etcdtui.procedures.backup import manifests


@dataclass(frozen=True, slots=True)
class BackupVerification:
    """The result for both files. ``manifest_checks`` compares them with the manifest beside them."""

    snapshot: SnapshotVerification
    resources: ResourcesVerification | None
    manifest_checks: tuple[Check, ...] = ()

    @property
    def checks(self) -> tuple[Check, ...]:
        resources_checks = self.resources.checks if self.resources else ()
        return (*self.snapshot.checks, *resources_checks, *self.manifest_checks)

    @property
    def file_checks(self) -> tuple[Check, ...]:
        """The checks of both files, as a manifest stores them."""
        resources_checks = self.resources.checks if self.resources else ()
        renamed = (replace(check, name=f"resources {check.name}") for check in resources_checks)
        return (*self.snapshot.checks, *renamed)

    @property
    def is_good(self) -> bool:
        return not self.damage

    @property
    def has_damaged_file(self) -> bool:
        """Whether a file would fail even without a manifest to compare it with."""
        return not all(check.ok for check in self.file_checks)

    @property
    def damage(self) -> str:
        """The first failed check, with the name of its file, or "" if both exist and are intact."""
        if self.resources is None:
            return "The resources archive is missing."
        for result in (self.snapshot, self.resources):
            if failed := next((check for check in result.checks if not check.ok), None):
                return f"{result.name} is NOT good: {failed.message}"
        return next((check.message for check in self.manifest_checks if not check.ok), "")


def verify_files(
    snapshot: Path,
    resources: Path | None,
    progress: Callable[[int, int], None],
    cancelled: Callable[[], bool],
) -> BackupVerification:
    """Read every byte of both files, and record nothing. Raises UnreadableDatabase, Cancelled."""
    snapshot_result = verify_snapshot(snapshot, progress=progress, cancelled=cancelled)
    resources_result = verify_resources(resources, cancelled=cancelled) if resources else None
    return BackupVerification(snapshot_result, resources_result)


def verify_backup(
    snapshot: Path,
    resources: Path | None,
    progress: Callable[[int, int], None],
    cancelled: Callable[[], bool],
) -> BackupVerification:
    """Verify both files, compare them with any manifest, and record the result.

    Raises UnreadableDatabase, Cancelled, LocalFileError.
    """
    files = list_local_files(snapshot, resources)  # first, so that a later write voids the record
    result = verify_files(snapshot, resources, progress, cancelled)
    if manifest := find_manifest_beside(snapshot):
        result = replace(result, manifest_checks=_compare_with_manifest(manifest, result))
    notes = [record_verification(files, result)]
    if result.is_good:
        notes.append(manifests.correct_stored_manifest(snapshot, result.snapshot))
    elif result.has_damaged_file:
        notes.append(invalidate_own_manifest(snapshot))
    note_checks = (Check(MANIFEST_CHECK, CheckOutcome.OK, note) for note in notes if note)
    return replace(result, manifest_checks=(*result.manifest_checks, *note_checks))


def list_local_files(*paths: Path | None) -> tuple[ListedFile, ...]:
    return tuple(verification_records.list_local_file(path) for path in paths if path)


def find_resources_beside(snapshot: Path) -> Path | None:
    stamp = snapshot.name.removeprefix("snapshot_").removesuffix(".db")
    path = snapshot.with_name(f"static_kuberesources_{stamp}.tar.gz")
    return path if os.path.isfile(path) else None


def find_manifest_beside(snapshot: Path) -> Manifest | None:
    """Return the valid manifest next to the snapshot, if there is one. Raises LocalFileError."""
    with suppress(BadManifest):
        return manifests.read_manifest(manifests.get_manifest_path(snapshot))
    return None


def invalidate_own_manifest(snapshot: Path) -> str:
    """Rename the manifest of a damaged backup if etcdtui wrote it in this directory. Return what happened.

    A scheduled job may have another state directory, and would keep this backup in place of a good one.
    """
    try:
        manifest = find_manifest_beside(snapshot)
        copies = manifest.copies if manifest else ()
        directories = (copy.location for copy in copies if copy.location_name == LOCAL_MACHINE.name)
        if os.path.realpath(snapshot.parent) not in map(os.path.realpath, directories):
            return ""
        return manifests.invalidate_manifest(manifests.get_manifest_path(snapshot))
    except EtcdTuiError as error:
        return f"Its manifest still calls it verified: {error.message}"


def record_verification(
    files: tuple[ListedFile, ...],
    result: BackupVerification,
    rehearsal: Check | None = None,
    *,
    download: Path | None = None,
) -> str:
    """Record the result for the copy with these files. Return a message if that failed, and otherwise "".

    ``download`` is the snapshot that was verified, if the files are not on this machine.
    """
    if result.resources is None or len(group_files_into_sets(files)) != 1:
        return ""  # no listing shows these files as a backup
    if result.damage:
        return record_damage(files, result.damage)
    try:
        if result.manifest_checks:  # the manifest beside the files says it all
            verification_records.remove_record(files)
        else:
            rehearsals = (rehearsal,) if rehearsal else _list_recorded_rehearsals(files, result)
            manifest = _build_external_manifest(files, result, rehearsals)
            contents = _read_contents(download or Path(files[0].directory, result.snapshot.name))
            verification_records.save_record(CopyReading(files, contents, manifest))
    except EtcdTuiError as error:
        return f"The result could not be saved: {error.message}"
    return ""


def record_damage(files: tuple[ListedFile, ...], damage: str) -> str:
    """Record that no plan should rely on this copy. Return a message if that failed, and otherwise ""."""
    try:
        if files:
            verification_records.save_record(CopyReading(files, damage=damage))
    except EtcdTuiError as error:
        return f"The result could not be saved: {error.message}"
    return ""


def _read_contents(snapshot: Path) -> SnapshotContents | None:
    """They date the backup, which its file times may not."""
    with suppress(EtcdTuiError), PagedFile(snapshot) as file:
        return read_snapshot_contents(file)
    return None


def _list_recorded_rehearsals(files: tuple[ListedFile, ...], result: BackupVerification) -> list[Check]:
    record = verification_records.find_record(files)
    manifest = record.manifest if record else None
    if manifest is None or manifest.snapshot.sha256 != result.snapshot.sha256:
        return []
    return [check for check in manifest.checks if check.name == REHEARSAL_CHECK]


def _build_external_manifest(
    files: tuple[ListedFile, ...], result: BackupVerification, rehearsals: Sequence[Check]
) -> Manifest:
    """It holds only what the files say. Without etcd's cluster ID, no retention rule removes the backup."""
    snapshot, resources, facts = result.snapshot, result.resources, result.snapshot.facts
    assert facts is not None and resources is not None
    (file_set,) = group_files_into_sets(files)
    source_check = Check(EXTERNAL_CHECK, CheckOutcome.OK, "These files have no manifest beside them.")
    return Manifest(
        etcdtui_version=__version__,
        taken_at=manifests.to_utc_datetime(file_set.taken_at or file_set.last_modified),
        verified_at=manifests.to_utc_datetime(time.time()),
        snapshot=ManifestFile(snapshot.name, snapshot.size, snapshot.sha256),
        resources=ManifestFile(resources.name, resources.size, resources.sha256),
        cluster="",
        members=facts.members,
        revision=facts.revision,
        live_keys=facts.live_keys,
        entries=facts.entries,
        revisions=facts.revisions,
        checks=(*result.file_checks, source_check, *rehearsals),
        openshift_id=facts.openshift.cluster_id,
        openshift_version=facts.openshift.version,
        storage_version=facts.storage_version,
        resource_revisions=resources.revisions,
    )


def _compare_with_manifest(manifest: Manifest, result: BackupVerification) -> tuple[Check, ...]:
    """Check that the files are the ones in the manifest and have the recorded contents."""
    snapshot_check = check_snapshot_against_manifest(manifest, result.snapshot)
    if manifest.resources is None:
        return (snapshot_check,)
    if result.resources is None:
        message = f"{manifest.resources.name} is listed in the manifest, but is missing."
        return snapshot_check, Check(MANIFEST_CHECK, CheckOutcome.FAILED, message)
    return snapshot_check, check_resources_against_manifest(manifest, result.resources)
