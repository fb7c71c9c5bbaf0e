"""Verification of a downloaded backup, whether it came from a host or from a store."""

from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

from etcdtui.advice_text import Advice
from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.local_files import TransferProgress, translate_os_errors
from etcdtui.model.backups.file_names import format_manifest_name
from etcdtui.model.backups.host_files import BackupSet, ListedFile, group_files_into_sets
from etcdtui.model.backups.manifest import Manifest
from etcdtui.model.backups.verification import (
    REHEARSAL_CHECK,
    Check,
    CheckOutcome,
    ResourcesVerification,
    SnapshotVerification,
)
from etcdtui.procedures.backup import manifests
from etcdtui.procedures.backup.verification import list_local_files, record_damage, verify_files
from etcdtui.procedures.engine.procedure import Reporter

OUTCOME_SYMBOLS = {CheckOutcome.OK: "✓", CheckOutcome.FAILED: "✗", CheckOutcome.NOT_APPLICABLE: "·"}


@dataclass(frozen=True, slots=True)
class DownloadedBackup:
    """The two files of a backup in a local directory, and the results of verifying them."""

    backup: BackupSet
    snapshot_verification: SnapshotVerification
    resources_verification: ResourcesVerification
    checks: tuple[Check, ...]

    @property
    def manifest_path(self) -> Path:
        return Path(self.backup.directory, format_manifest_name(self.backup))

    @property
    def has_arrived_unchanged(self) -> bool:
        return all(check.ok for check in self.checks if check.name == "arrival")

    def reject_if_bad(self) -> CheckResult | None:
        """Return a failed result if any check failed, or None otherwise.

        On failure, a manifest from an earlier verification is moved aside.
        """
        failed_check = next((check for check in self.checks if not check.ok), None)
        if failed_check is None:
            return None
        if self.snapshot_verification.is_good and not self.resources_verification.is_good:
            file_name = self.resources_verification.name
        else:
            file_name = self.snapshot_verification.name
        advice = f"Do not rely on it. Move {self.backup.directory} away and copy it again, or take a new one."
        paths = (Path(self.backup.directory, file.name) for file in self.backup.files)
        record_damage(list_local_files(*paths), f"{file_name} is NOT good: {failed_check.message}")
        manifest_note = manifests.invalidate_manifest(self.manifest_path)
        message = Advice(f"{file_name} is NOT good: {failed_check.message}", advice, manifest_note)
        return CheckResult(False, message.rstrip(), code=Refusal.BAD_BACKUP)

    def save_manifest(self, manifest: Manifest, known_manifests: Iterable[Manifest] = ()) -> Manifest:
        """Merge earlier manifests of the same files into ``manifest``, write it and return it.

        Earlier manifests contribute the local rehearsal, the versions, the time and host of the backup, and
        other copies.
        """
        with manifests.lock_manifest(self.manifest_path):
            local_manifest = None
            with suppress(EtcdTuiError):  # an invalid manifest is ignored
                local_manifest = manifests.read_manifest(self.manifest_path)
            for earlier in (local_manifest, *known_manifests):
                if earlier is not None and earlier.snapshot.sha256 == manifest.snapshot.sha256:
                    manifest = _merge_manifests(manifest, earlier, keep_rehearsal=earlier is local_manifest)
            manifests.write_manifest(self.manifest_path, manifest)
        return manifest


def verify_downloaded_files(
    directory: Path, origin: str, digests: Mapping[str, str], report: Reporter
) -> DownloadedBackup:
    """Verify every byte of the files that were downloaded from ``origin``.

    ``digests`` maps each file name to its expected SHA-256. Raises NotAllowed, LocalFileError,
    UnreadableDatabase, Cancelled.
    """
    with translate_os_errors(f"{directory} cannot be read"):
        backups = group_files_into_sets(
            ListedFile(origin, str(directory), name, (directory / name).stat().st_size, modified=0.0)
            for name in digests
        )
    backup = backups[0] if len(backups) == 1 else None
    if backup is None or backup.snapshot is None or backup.resources is None:
        raise NotAllowed(
            f"The backup in {directory} is incomplete.", "Copy it again.", code=Refusal.BAD_BACKUP
        )
    snapshot, archive = directory / backup.snapshot.name, directory / backup.resources.name
    result = verify_files(
        snapshot, archive, make_progress_callback(report, snapshot), report.cancelled.is_set
    )
    verification, resources = result.snapshot, result.resources
    assert resources is not None
    actual_digests = {verification.name: verification.sha256, resources.name: resources.sha256}
    if actual_digests == digests:
        arrival_check = Check(
            "arrival", CheckOutcome.OK, f"Both SHA-256 digests match the files from {origin}."
        )
    else:
        message = f"A file has changed since it was fetched from {origin}: its SHA-256 does not match."
        arrival_check = Check("arrival", CheckOutcome.FAILED, message)
    checks = (*result.file_checks, arrival_check)
    for check in checks:
        report.log(f"{OUTCOME_SYMBOLS[check.outcome]} {check.name}: {check.message}")
    return DownloadedBackup(backup, verification, resources, checks)


def make_progress_callback(report: Reporter, snapshot: Path) -> Callable[[int, int], None]:
    label = f"verification of {snapshot.name}"
    return lambda done, total: report.report_progress(TransferProgress(label, done, total))


def _merge_manifests(manifest: Manifest, earlier: Manifest, *, keep_rehearsal: bool) -> Manifest:
    """Return ``manifest`` completed with the details from an earlier one.

    With ``keep_rehearsal``, the earlier rehearsal result is kept too. A new verification does not invalidate
    it.
    """
    checks = list(manifest.checks)
    earlier_rehearsals = [check for check in earlier.checks if check.name == REHEARSAL_CHECK]
    if keep_rehearsal and earlier_rehearsals:
        checks = [check for check in checks if check.name != REHEARSAL_CHECK] + earlier_rehearsals
    known_locations = {copy.location_name for copy in manifest.copies}
    other_copies = [copy for copy in earlier.copies if copy.location_name not in known_locations]
    return replace(
        manifest,
        checks=tuple(checks),
        taken_at=min(manifest.taken_at, earlier.taken_at),
        member=earlier.member or manifest.member,
        host=earlier.host or manifest.host,
        openshift_version=manifest.openshift_version or earlier.openshift_version,
        etcd_version=manifest.etcd_version or earlier.etcd_version,
        copies=(*manifest.copies, *other_copies),
    )
