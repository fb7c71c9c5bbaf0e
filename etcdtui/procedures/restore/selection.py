"""Selects the backup for a restore, and says what it would lose."""

import posixpath
import time
from dataclasses import replace
from itertools import count
from pathlib import Path

from etcdtui.advice_text import Advice
from etcdtui.config.user import get_state_directory
from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.guidance.current_hints import (
    format_cli_command,
)
from etcdtui.guidance.hints import explain_hint
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.backups.copy_readings import format_download_label
from etcdtui.model.backups.locations import LOCAL_MACHINE, Backup, BackupCopy, Location, LocationKind
from etcdtui.model.backups.manifest import ManifestFile
from etcdtui.model.backups.origin import identify_origin
from etcdtui.model.backups.revision_bump import format_revision_count
from etcdtui.model.cluster.storage.backup_inventory import (
    get_cluster_identity,
)
from etcdtui.model.cluster.storage.surviving_data import (
    format_backup_label,
    has_comparable_revisions,
)
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.planning.backup_proposal import (
    describe_doubted_newer_backups,
    describe_missing_proposal,
    find_passed_over_backup,
    find_proposed_backup,
    find_unreachable_newer_backup,
    list_undamaged_copies,
    list_usable_copies,
)
from etcdtui.monitoring.state_directory.saved_inventory import get_inventory_path
from etcdtui.procedures.backup.downloads.fetch_plan import (
    decide_fetch,
    find_backup_by_stamp,
    make_fetch_refusal,
)
from etcdtui.procedures.backup.local_backups import read_cluster_version
from etcdtui.procedures.restore.decision import ChosenBackup, OldFile
from etcdtui.procedures.restore.surveying.survey import Survey
from etcdtui.text import format_number, join_with_and


def find_backup(view: ClusterView, stamp: str | None) -> Backup:
    """Return the backup with that time stamp, by default the proposed one. Raises NotAllowed."""
    if stamp is None:
        proposed = find_proposed_backup(view)
        if proposed is None:
            hint = Advice(
                "List all backups with",
                format_cli_command("backups"),
                "For a backup kept elsewhere:",
                format_cli_command("restore --dry-run --backup FOLDER"),
            )
            if passed_over := find_passed_over_backup(view):
                command = format_cli_command("restore --dry-run --backup", passed_over.stamp)
                hint = Advice("To see its plan, run:", command)
            raise NotAllowed(describe_missing_proposal(view), hint, code=Refusal.NO_BACKUP)
        return proposed
    return find_backup_by_stamp(view, stamp)


def choose_backup_files(
    view: ClusterView, backup: Backup, recovery_host: str, *, prefers_host: bool = False
) -> ChosenBackup:
    """Return the files to restore, from the nearest location or, with ``prefers_host``, the recovery host.

    Raises NotAllowed if the backup must not be restored, and NeedsFetch if it only has to be unpacked.
    """
    recovery_location = Location(LocationKind.HOST, recovery_host)
    copy, *other_copies = sorted(
        _require_usable_copies(view, backup),
        key=lambda copy: (
            prefers_host and copy.location != recovery_location,
            _rank_copy(copy, recovery_host),
        ),
    )
    taken_at = backup.taken_at or 0.0
    on_recovery_host = (other for other in other_copies if other.location == recovery_location)
    snapshot, resources = _describe_files(copy)
    description = backup.description
    manifest = copy.manifest if copy.is_verified else None
    origin = format_download_label(copy.file_set.files)
    if manifest is not None and not manifest.is_external:
        _, _, origin_host = manifest.host.rpartition("@")  # without the SSH user
        origin = origin_host or manifest.member or copy.location.name
    return ChosenBackup(
        stamp=backup.stamp,
        taken=taken_at,
        when=_format_unique_time(view, backup, taken_at),
        revision=backup.revision or 0,
        live_keys=manifest.live_keys if manifest else 0,
        version=description.openshift.version if description else "",
        openshift_id=description.openshift.cluster_id if description else "",
        snapshot=snapshot,
        resources=resources,
        host=copy.location.name if copy.location.is_host else "",
        directory=copy.file_set.directory,
        origin=origin,
        store_copy=decide_fetch(copy) if copy.location.kind is LocationKind.STORE else None,
        listed_files=copy.file_set.files,
        recovery_directory=next((other.file_set.directory for other in on_recovery_host), ""),
        next_choice=f"its copy {other_copies[0].location.phrase}" if other_copies else "",
    )


def describe_planned_backup(
    view: ClusterView, database: OldFile, last_write_time: float | None, *, taken: float, origin: str
) -> ChosenBackup:
    """Describe the backup that a run makes from a database. Its digests and keys are not known yet.

    It is named like any backup, after the time of its data, so that a later restore finds it if the run is
    abandoned or the database is lost.
    """
    stamp = _choose_unused_stamp(view, min(last_write_time or taken, view.now))
    return ChosenBackup(
        stamp=stamp,
        taken=taken,
        when=time.strftime("%Y-%m-%d %H:%M", time.localtime(taken)),
        revision=database.revision,
        live_keys=0,
        version="",
        snapshot=ManifestFile(f"snapshot_{stamp}.db", database.size, ""),
        resources=ManifestFile(f"static_kuberesources_{stamp}.tar.gz", 0, ""),
        host=database.host,
        directory=posixpath.dirname(database.path),
        origin=origin,
    )


def _choose_unused_stamp(view: ClusterView, earliest: float) -> str:
    used_stamps = {backup.stamp for backup in view.known_backups}
    stamps = (time.strftime("%Y-%m-%d_%H%M%S", time.gmtime(second)) for second in count(int(earliest)))
    return next(stamp for stamp in stamps if stamp not in used_stamps)


def name_other_backups(view: ClusterView, backup: Backup, chosen_backup: ChosenBackup) -> ChosenBackup:
    """Return ``chosen_backup`` with the backup to use if it fails, and any newer one that was passed over."""
    fallback = find_proposed_backup(view, without=backup)
    unreachable = find_unreachable_newer_backup(view, backup)
    skipped = (
        _describe_skipped_backup(unreachable) if unreachable else "",
        describe_doubted_newer_backups(view, backup),
    )
    return replace(
        chosen_backup,
        next_backup=fallback.stamp if fallback else "",
        skipped="; ".join(filter(None, skipped)),
    )


def _describe_skipped_backup(backup: Backup) -> str:
    copies = list_undamaged_copies(backup)
    locations = join_with_and(list(dict.fromkeys(copy.location.phrase for copy in copies)))
    error = next((copy.read_error for copy in copies if copy.read_error), "")
    return f"the newer backup {backup.stamp} {locations}, which cannot be read now. {error}".rstrip(". ")


def _require_usable_copies(view: ClusterView, backup: Backup) -> list[BackupCopy]:
    """Return the copies that can be restored. Raises NotAllowed if there is none."""
    label = format_backup_label(backup, view.now)
    if not backup.has_both_files:
        message = f"The {label} is incomplete: one of its two files is missing or cut short."
        raise NotAllowed(message, "Choose another backup.", code=Refusal.BAD_BACKUP)
    origin = identify_origin(backup.description, get_cluster_identity(view))
    if origin.is_foreign:
        raise NotAllowed(
            f"Restoring the {label} would destroy {view.name}. {origin.evidence}",
            f"Choose a backup of this cluster.{_advise_if_reinstalled(view)}",
            code=Refusal.OTHER_CLUSTER,
        )
    if copies := list_usable_copies(view, backup):
        if backup.is_packed:
            raise make_fetch_refusal(backup)
        return copies
    if unavailable := [copy.location.phrase for copy in backup.copies if copy.is_usable]:
        raise NotAllowed(
            f"The {label} is only {join_with_and(unavailable)}, which cannot be read now.",
            "Try again when that is back, or choose another backup.",
            code=Refusal.NO_BACKUP,
        )
    copy = next(copy for copy in backup.copies if copy.has_both_files)
    raise NotAllowed(
        f"The {label} {copy.location.phrase} cannot be restored. {copy.known_fault}",
        "Correct that and plan again, or choose another backup."
        if copy.read_error
        else "Choose another backup.",
        code=Refusal.BAD_BACKUP,
    )


def _describe_files(copy: BackupCopy) -> tuple[ManifestFile, ManifestFile]:
    """Return the snapshot and the resources archive. They have no digests before their first verification."""
    if copy.is_verified and copy.manifest and copy.manifest.resources:
        return copy.manifest.snapshot, copy.manifest.resources
    snapshot, resources = copy.file_set.snapshot, copy.file_set.resources
    assert snapshot is not None and resources is not None
    return ManifestFile(snapshot.name, snapshot.size, ""), ManifestFile(resources.name, resources.size, "")


def add_snapshot_version(view: ClusterView, backup: Backup, chosen_backup: ChosenBackup) -> ChosenBackup:
    """Return ``chosen_backup`` with the release that is stored in its local snapshot.

    The snapshot is read only if the manifest's release did not come from it, and may thus be that of
    the cluster that was open at the time. Raises NotAllowed.
    """
    if chosen_backup.source or backup.manifest is None or backup.manifest.has_identity_from_snapshot:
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
            Advice(
                "Choose a backup of this cluster. This backup's manifest is wrong.",
                explain_hint(format_cli_command("verify", backup.stamp), "corrects it"),
            ),
            code=Refusal.OTHER_CLUSTER,
        )
    return replace(chosen_backup, version=snapshot_identity.version or chosen_backup.version)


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
    path = get_inventory_path(get_state_directory(), view.storage_name)
    return f" If {view.name} was reinstalled since etcdtui last saw it, remove {path} and plan again."


def _rank_copy(copy: BackupCopy, recovery_host: str) -> tuple[bool, ...]:
    """Rank a copy: verified first, then on this machine, on the recovery host, on any host, in a store."""
    return (
        not copy.is_verified,
        copy.location != LOCAL_MACHINE,
        copy.revision is None,
        copy.location.name != recovery_host,
        not copy.location.is_host,
        copy.encrypted,
    )


def get_backup_file_sizes(backup: Backup) -> tuple[int, int]:
    """Return the sizes of the snapshot and the resources archive, in bytes."""
    copy = min(backup.copies, key=lambda copy: copy.trust_rank)
    if not copy.is_complete:
        return 0, 0
    snapshot, resources = _describe_files(copy)
    return snapshot.size, resources.size


def find_hosts_with_copy(backup: Backup) -> frozenset[str]:
    """Return the names of the hosts that have a usable copy of the backup."""
    return frozenset(copy.location.name for copy in backup.copies if copy.is_usable and copy.location.is_host)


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
