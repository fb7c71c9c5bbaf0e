"""Write the first manifest for a backup that was copied to this machine by other means."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

from etcdtui.model.backups.file_names import format_backup_directory_name, format_manifest_name
from etcdtui.model.backups.locations import LOCAL_MACHINE, BackupCopy
from etcdtui.model.backups.manifest import RecordedCopy
from etcdtui.model.backups.origin import identify_origin
from etcdtui.model.backups.verification import (
    Check,
    CheckOutcome,
    ResourcesVerification,
    SnapshotVerification,
)
from etcdtui.model.cluster.storage.backup_inventory import get_cluster_identity
from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.backup import manifests
from etcdtui.procedures.backup.downloads.verify_download import combine_file_checks


def write_first_manifest(
    view: ClusterView, copy: BackupCopy, verification: SnapshotVerification, resources: ResourcesVerification
) -> Check:
    """Write the manifest after a successful verification.

    From then on, the backup counts as verified, or as belonging to another cluster. Return the identity check
    if it failed, and otherwise a check that reports the new manifest. Raises NotAllowed, LocalFileError.
    """
    backup = copy.file_set
    directory = Path(backup.directory)
    identity_check = identify_origin(verification.facts, get_cluster_identity(view)).check
    # Only the name of the directory can tell which host the backup came from.
    host = ""
    for host_view in view.hosts:
        if directory.name == format_backup_directory_name(backup.stamp, host_view.name):
            host = host_view.name
            break
    verified_at = manifests.to_utc_datetime(view.now)
    manifest = manifests.build_manifest(
        view,
        replace(backup, host=host),
        verification,
        resources,
        [*combine_file_checks(verification, resources), identity_check],
        taken_at=backup.taken_at or backup.last_modified,
        verified_at=view.now,
        copies=[RecordedCopy(LOCAL_MACHINE.label, str(directory), verified_at, "sha256 made here")],
        current_version=view.openshift,
        just_taken=False,
    )
    path = directory / format_manifest_name(backup)
    with manifests.lock_manifest(path):
        manifests.write_manifest(path, manifest)
    if identity_check.outcome is CheckOutcome.FAILED:
        return identity_check
    return Check("manifest", CheckOutcome.OK, "A manifest was written, so the backup now counts as verified.")
