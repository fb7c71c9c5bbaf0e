"""Selects the backup for a restore, and says what it would lose."""

from __future__ import annotations

import time
from dataclasses import replace
from pathlib import Path

from etcdtui.config.user import get_state_directory
from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.guidance.current_hints import (
    choose_wording,
    format_cli_command,
    format_key_hint,
)
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.backups.locations import LOCAL_MACHINE, Backup, BackupCopy, LocationKind
from etcdtui.model.backups.manifest import Manifest
from etcdtui.model.backups.revision_bump import format_revision_count
from etcdtui.model.cluster.storage.backup_inventory import find_latest_verified_backup, is_from_other_cluster
from etcdtui.model.cluster.storage.surviving_data import (
    format_backup_label,
    has_comparable_revisions,
)
from etcdtui.model.cluster.storage.unlisted_locations import qualify_missing_backup
from etcdtui.model.cluster.view import ClusterView
from etcdtui.monitoring.state_directory.saved_inventory import get_inventory_path
from etcdtui.procedures.backup.local_backups import read_cluster_version
from etcdtui.procedures.restore.decision import ChosenBackup
from etcdtui.procedures.restore.surveying.survey import Survey
from etcdtui.text import format_number, join_with_and


def find_backup(view: ClusterView, stamp: str | None) -> Backup:
    """Return the backup with that time stamp.

    Without a stamp, return the newest verified backup that is, or may be, from this cluster. Raises
    NotAllowed.
    """
    if stamp is None:
        newest = find_latest_verified_backup(view)
        if newest is None:
            unknown_origin_backups = (
                backup for backup in view.known_backups if _is_verified_with_unknown_origin(view, backup)
            )
            newest = next(unknown_origin_backups, None)
        if newest is None:
            raise NotAllowed(
                qualify_missing_backup(view, f"No verified backup of {view.name} was found"),
                f"List all backups with {format_cli_command('backups')}. "
                "Downloading one from its host verifies "
                "it. For a backup kept elsewhere: "
                f"{format_cli_command('restore --dry-run --backup FOLDER')}.",
                code=Refusal.NO_BACKUP,
            )
        return newest
    matches = [backup for backup in view.known_backups if backup.stamp == stamp]
    if not matches:
        raise NotAllowed(
            qualify_missing_backup(view, f"No backup called {stamp} was found"),
            f"Give a time stamp as shown by {format_cli_command('backups')}, or a directory, "
            "archive or file on "
            "this machine.",
            code=Refusal.NO_BACKUP,
        )
    verified = [backup for backup in matches if backup.is_verified]
    if len(verified) > 1:
        locations = join_with_and([", ".join(backup.location_labels) for backup in verified])
        raise NotAllowed(
            f"Several different backups are called {stamp}: {locations}.",
            "Two hosts took a backup in the same second. Delete the wrong one.",
            code=Refusal.SEVERAL_BACKUPS,
        )
    return verified[0] if verified else matches[0]


def _is_verified_with_unknown_origin(view: ClusterView, backup: Backup) -> bool:
    """Return whether the backup is verified but its cluster is unknown.

    While the cluster is down, such a backup may be the only one available.
    """
    is_usable = backup.is_verified and not backup.dirty and backup.age(view.now) is not None
    return is_usable and is_from_other_cluster(view, backup) is None


def choose_backup_files(view: ClusterView, backup: Backup, recovery_host: str) -> ChosenBackup:
    """Return the files to restore, from the nearest location.

    Raises NotAllowed if the backup must not be restored.
    """
    backup_label = format_backup_label(backup, view.now)
    if not backup.is_complete:
        raise NotAllowed(
            f"The {backup_label} is incomplete: one of its two files is missing.",
            "Choose another backup.",
            code=Refusal.BAD_BACKUP,
        )
    manifest = backup.manifest
    if manifest is not None and is_from_other_cluster(view, backup):
        raise NotAllowed(
            f"The {backup_label} is from another cluster ({_describe_other_cluster(manifest, view)}). "
            "Restoring it would destroy "
            "this one.",
            f"Choose a backup of this cluster.{_advise_if_reinstalled(view)}",
            code=Refusal.OTHER_CLUSTER,
        )
    if not backup.is_verified or manifest is None or manifest.resources is None or not manifest.is_good:
        raise NotAllowed(
            f"The {backup_label} was never verified.", _advise_verification(backup), code=Refusal.BAD_BACKUP
        )
    copies = [
        candidate
        for candidate in backup.copies
        if candidate.is_verified
        and not candidate.encrypted
        and candidate.location.kind is not LocationKind.STORE
    ]
    if not copies:
        raise NotAllowed(
            f"The {backup_label} is only in {join_with_and(backup.location_labels)}. "
            "A restore needs it on this machine or "
            "on a host.",
            "Download it: "
            f"{choose_wording('press d, then b, or run ', '')}{format_cli_command('fetch', backup.stamp)}.",
            code=Refusal.NO_BACKUP,
        )
    copy = min(copies, key=lambda candidate: _rank_copy_by_distance(candidate, recovery_host))
    taken_at = manifest.taken_at.timestamp()
    _, _, origin_host = manifest.host.rpartition("@")  # without the SSH user
    return ChosenBackup(
        stamp=backup.stamp,
        taken=taken_at,
        when=_format_unique_time(view, backup, taken_at),
        revision=manifest.revision,
        live_keys=manifest.live_keys,
        version=manifest.z_stream,
        snapshot=manifest.snapshot,
        resources=manifest.resources,
        host=copy.location.name if copy.location.kind is LocationKind.HOST else "",
        directory=copy.file_set.directory,
        origin=origin_host or manifest.member or copy.location.name,
    )


def _advise_verification(backup: Backup) -> str:
    """Return advice on how to verify the backup, depending on where its files are."""
    if backup.find_copy(LOCAL_MACHINE) is not None:
        return f"Verify it: {choose_wording('press d, then v', format_cli_command('verify', backup.stamp))}."
    if any(copy.location.is_host for copy in backup.copies):
        return f"Download it, which verifies it: {format_key_hint('press d, then b', ':backups')}."
    return "Choose another backup."


def add_snapshot_version(view: ClusterView, backup: Backup, chosen_backup: ChosenBackup) -> ChosenBackup:
    """Return ``chosen_backup`` with the release that is stored in its local snapshot.

    The snapshot is read only if the manifest's release did not come from it: older versions of etcdtui
    recorded the release of the cluster they were watching. Raises NotAllowed.
    """
    if chosen_backup.host or backup.manifest is None or backup.manifest.has_identity_from_snapshot:
        return chosen_backup
    try:
        snapshot_identity = read_cluster_version(Path(chosen_backup.directory) / chosen_backup.snapshot.name)
    except EtcdTuiError:
        return chosen_backup  # the restore verifies it before it stops anything
    if snapshot_identity.is_different_cluster(view.openshift):
        raise NotAllowed(
            f"The {format_backup_label(backup, view.now)} is from another cluster ({snapshot_identity}; "
            f"{view.name} has the ID "
            f"{view.openshift.cluster_id}). Restoring it would destroy this one.",
            "Choose a backup of this cluster. This backup's manifest is wrong: "
            f"{format_cli_command('verify', backup.stamp)} corrects it.",
            code=Refusal.OTHER_CLUSTER,
        )
    return replace(chosen_backup, version=snapshot_identity.version or chosen_backup.version)


def _describe_other_cluster(manifest: Manifest, view: ClusterView) -> str:
    """Describe what distinguishes the backup's cluster from this one."""
    backup_cluster, current_cluster = manifest.openshift, view.openshift
    if backup_cluster.is_different_cluster(current_cluster):
        return f"{backup_cluster}; {view.name} has the ID {current_cluster.cluster_id}"
    member_names = join_with_and([member.stored_label for member in manifest.members])
    if not manifest.cluster:
        return f"with the members {member_names}"
    return f"{manifest.cluster}, with the members {member_names}"


def _format_unique_time(view: ClusterView, backup: Backup, taken_at: float) -> str:
    """Format the backup's time, with seconds if another backup is from the same minute."""
    other_times = (other.taken_at for other in view.known_backups if other.stamp != backup.stamp)
    shares_minute = any(other is not None and other // 60 == taken_at // 60 for other in other_times)
    return time.strftime("%Y-%m-%d %H:%M:%S" if shares_minute else "%Y-%m-%d %H:%M", time.localtime(taken_at))


def _advise_if_reinstalled(view: ClusterView) -> str:
    """Return advice for when the cluster ID is only remembered from an earlier session.

    The cluster may have been reinstalled under the same name since then.
    """
    if not view.is_cluster_id_cached:
        return ""
    path = get_inventory_path(get_state_directory(), view.name)
    return f" If {view.name} was reinstalled since etcdtui last saw it, remove {path} and plan again."


def _rank_copy_by_distance(copy: BackupCopy, recovery_host: str) -> int:
    """Rank a copy: on this machine first, then on the recovery host, then anywhere else."""
    if copy.location.kind is LocationKind.LOCAL:
        return 0
    return 1 if copy.location.name == recovery_host else 2


def get_backup_file_sizes(backup: Backup) -> tuple[int, int]:
    """Return the verified sizes of the snapshot and the resources archive, in bytes."""
    manifest = backup.manifest
    if manifest is None:
        return 0, 0
    resources_size = manifest.resources.size if manifest.resources else 0
    return manifest.snapshot.size, resources_size


def find_hosts_with_copy(backup: Backup) -> frozenset[str]:
    """Return the names of the hosts that have a verified copy of the backup."""
    return frozenset(
        copy.location.name
        for copy in backup.copies
        if copy.is_verified and copy.location.kind is LocationKind.HOST
    )


def describe_data_loss(backup: Backup, survey: Survey) -> str:
    """Return a description of what the restore would lose.

    Revisions that only an unavailable member had are counted separately from those in the newest data.
    """
    backup_time = time.strftime("%Y-%m-%d %H:%M", time.localtime(backup.taken_at or 0.0))
    period_text = f"everything written since {backup_time}" if backup.taken_at else "everything written later"
    data = survey.data
    newest_survivor, survivor_revision = data.newest_database, data.highest_stored_revision
    highest_revision = survey.highest_revision
    if (
        backup.revision is None
        or highest_revision <= backup.revision
        or not has_comparable_revisions(backup, newest_survivor)
    ):
        return period_text
    bound = "at least " if data.unread else ""
    survivor_has_only_part = backup.revision < survivor_revision < highest_revision
    if newest_survivor is None or not survivor_has_only_part:
        lost_text = format_revision_count(highest_revision - backup.revision)
        return f"{bound}{lost_text}: {period_text}"
    stored_text = format_revision_count(survivor_revision - backup.revision)
    survivor_text = f"{bound}{stored_text} that {newest_survivor.label} has"
    return (
        f"{survivor_text}, and {format_number(highest_revision - survivor_revision)} more seen earlier: "
        f"{period_text}"
    )
