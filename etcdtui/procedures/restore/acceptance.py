"""The risks that the user must accept, by typing a phrase, before a backup is restored. No I/O."""

from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.backups.locations import Backup
from etcdtui.model.backups.origin import OriginVerdict, identify_origin
from etcdtui.model.backups.revision_bump import format_revision_count
from etcdtui.model.backups.verification import DATABASE_COPY_CAVEAT
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.storage.backup_inventory import get_cluster_identity
from etcdtui.model.cluster.storage.surviving_data import (
    format_backup_label,
)
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.planning.data_inventory import DataInventory
from etcdtui.model.planning.risks import AcceptableRisk
from etcdtui.procedures.restore.decision import (
    HAS_QUORUM_RISK,
    IDENTITY_RISK,
    NEWER_DATA_RISK,
    QUORUM_UNKNOWN_RISK,
    RELEASE_RISK,
    ChosenBackup,
)


def list_restore_risks(
    data: DataInventory, backup: Backup, chosen_backup: ChosenBackup
) -> tuple[AcceptableRisk, ...]:
    """Return the known risks of restoring this backup. Its first verification may show more."""
    view = data.view
    backup_label = format_backup_label(backup, view.now)
    origin = identify_origin(backup.description, get_cluster_identity(view))
    identity_risk = find_identity_risk(view.name, origin, backup.stamp, backup_label)
    release_risk = find_release_risk(view.name, view.openshift.version, chosen_backup.version, backup_label)
    risks = (
        _find_quorum_risk(view),
        identity_risk if backup.description else None,
        release_risk if chosen_backup.is_verified or chosen_backup.version else None,
        _find_consistency_risk(backup, backup_label),
        _find_rehearsal_risk(backup, backup_label),
        _find_data_loss_risk(data, backup, backup_label),
    )
    return tuple(risk for risk in risks if risk is not None)


def _find_quorum_risk(view: ClusterView) -> AcceptableRisk | None:
    """Return the risk of restoring a cluster that may still be working."""
    health = assess_cluster(view).health
    if health.level is HealthLevel.NO_QUORUM:
        return None
    if health.level is HealthLevel.UNKNOWN or health.is_electing:
        key = QUORUM_UNKNOWN_RISK
        title = "Accept that quorum is unknown"
        quorum_text = "It is unknown whether etcd has quorum"
    else:
        key = HAS_QUORUM_RISK
        title = "Accept restoring a working cluster"
        quorum_text = "etcd has quorum"
    return AcceptableRisk(
        key,
        title,
        f"{quorum_text}. {health.summary} A restore reverts everything written since the backup.",
        f"take {view.name} back",
    )


def find_identity_risk(
    cluster: str, origin: OriginVerdict, stamp: str, backup_label: str
) -> AcceptableRisk | None:
    """Return a risk if nothing settles which cluster the backup is from."""
    if origin.is_foreign is not None:
        return None
    return AcceptableRisk(
        IDENTITY_RISK,
        "Confirm the backup's cluster",
        f"The {backup_label} may be from another cluster, and would then destroy {cluster}. "
        f"{origin.evidence}",
        f"{stamp} is of {cluster}",
    )


def find_release_risk(
    cluster: str, cluster_version: str, backup_version: str, backup_label: str
) -> AcceptableRisk | None:
    """Return a risk unless the backup is known to be from the OpenShift release that the cluster runs."""
    if backup_version and cluster_version:
        if backup_version == cluster_version:
            return None
        if _parse_minor_release(backup_version) != _parse_minor_release(cluster_version):
            return AcceptableRisk(
                RELEASE_RISK,
                "Accept another minor release",
                f"The {backup_label} was taken on {backup_version}, but {cluster} runs {cluster_version}. "
                "OpenShift does not support this, and the cluster may not start.",
                f"accept {backup_version} on {cluster_version}",
            )
    # The patch releases differ, or one of the releases is unknown.
    backup_release_text = (
        f"was taken on {backup_version}" if backup_version else "does not record its release"
    )
    if cluster_version:
        cluster_release_text = f"{cluster} runs {cluster_version}"
        phrase = f"accept {backup_version or 'unknown'} on {cluster_version}"
    else:
        cluster_release_text = f"the release of {cluster} is unknown"
        phrase = f"{cluster} runs {backup_version or 'the same release'}"
    return AcceptableRisk(
        RELEASE_RISK,
        "Accept another release",
        f"The {backup_label} {backup_release_text}, and {cluster_release_text}. "
        "OpenShift only supports restoring to the same release, so the cluster may not start.",
        phrase,
    )


def _find_consistency_risk(backup: Backup, backup_label: str) -> AcceptableRisk | None:
    """Return a risk if the backup's static pods and its data may not match."""
    if backup.is_database_copy:
        return AcceptableRisk(
            "database-copy",
            "Accept unverified data",
            f"The {backup_label} is a copy of etcd's database file: {DATABASE_COPY_CAVEAT}. "
            "Its static pods may not match.",
            f"accept unproven {backup.stamp}",
        )
    if not backup.dirty:
        return None
    if backup.is_pre_restore:
        cause = "by force before a restore"
    elif backup.is_pre_update:
        cause = "by OpenShift as an update began"
    else:
        cause = "by force, perhaps during a rollout, or assembled from separate files"
    return AcceptableRisk(
        "dirty",
        "Accept a forced backup",
        f"The {backup_label} was taken {cause}, so its static pods and its data may not match.",
        f"accept {backup.stamp}",
    )


def _find_rehearsal_risk(backup: Backup, backup_label: str) -> AcceptableRisk | None:
    rehearsal = backup.failed_rehearsal
    if rehearsal is None:
        return None
    return AcceptableRisk(
        "rehearsal",
        "Accept a failed rehearsal",
        f"The {backup_label} failed its rehearsal: {rehearsal.message}",
        f"restore {backup.stamp} anyway",
    )


def _find_data_loss_risk(data: DataInventory, backup: Backup, backup_label: str) -> AcceptableRisk | None:
    """Return a risk if a member that is still running may have newer data than the backup."""
    newest_survivor = data.newest_database
    if newest_survivor is None or not any(member.running and member.is_usable for member in data.members):
        return None
    data_gap = data.compare_backup(backup)
    if not data_gap.is_behind:
        return None
    lost_revisions = data_gap.revisions
    if lost_revisions is None and data_gap.seconds is None:
        loss_message = (
            f"Writes on {newest_survivor.label} may be lost: "
            f"the {backup_label} cannot be compared with its data."
        )
    else:
        lost_text = format_revision_count(lost_revisions) if lost_revisions else "later writes"
        loss_message = (
            f"You will lose {lost_text} that {newest_survivor.label} has and the {backup_label} does not."
        )
    return AcceptableRisk(
        NEWER_DATA_RISK,
        "Accept the loss of newer data",
        f"{loss_message} Kubernetes itself writes new revisions every second.",
        f"lose {lost_revisions} revisions" if lost_revisions else "lose newer data",
    )


def _parse_minor_release(version: str) -> list[str]:
    return version.split(".")[:2]
