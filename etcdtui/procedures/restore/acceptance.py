"""The risks that the user must accept, by typing a phrase, before a backup is restored. No I/O."""

from __future__ import annotations

from etcdtui.model.advice.risks import AcceptableRisk
from etcdtui.model.advice.surviving_data import (
    Survivor,
    find_newest_survivor,
    format_backup_label,
    measure_backup_gap,
)
from etcdtui.model.backups.locations import Backup
from etcdtui.model.backups.origin import identify_origin
from etcdtui.model.backups.revision_bump import format_revision_count
from etcdtui.model.backups.verification import DATABASE_COPY_CAVEAT
from etcdtui.model.cluster.backup_inventory import get_cluster_identity, is_from_other_cluster
from etcdtui.model.cluster.health import HealthLevel, assess_cluster_health
from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.restore.decision import HAS_QUORUM_RISK, QUORUM_UNKNOWN_RISK, ChosenBackup


def list_restore_risks(
    view: ClusterView, backup: Backup, chosen_backup: ChosenBackup, survivors: tuple[Survivor, ...]
) -> tuple[AcceptableRisk, ...]:
    """Return all risks of restoring this backup now."""
    backup_label = format_backup_label(backup, view.now)
    risks: list[AcceptableRisk] = []
    health = assess_cluster_health(view)
    if health.level is not HealthLevel.NO_QUORUM:
        quorum_unknown = health.level is HealthLevel.UNKNOWN
        quorum_text = "It is unknown whether etcd has quorum" if quorum_unknown else "etcd has quorum"
        risks.append(
            AcceptableRisk(
                QUORUM_UNKNOWN_RISK if quorum_unknown else HAS_QUORUM_RISK,
                "Accept that quorum is unknown" if quorum_unknown else "Accept restoring a working cluster",
                f"{quorum_text}. {health.summary} A restore reverts everything written since the backup.",
                f"take {view.name} back",
            )
        )
    origin = identify_origin(backup.manifest, get_cluster_identity(view))
    if backup.manifest is not None and origin.is_foreign is None:
        risks.append(
            AcceptableRisk(
                "identity",
                "Confirm the backup's cluster",
                f"The {backup_label} may be from another cluster, and would then destroy {view.name}. "
                f"{origin.evidence}",
                f"{backup.stamp} is of {view.name}",
            )
        )
    cluster_version = view.openshift.version
    if (
        chosen_backup.version
        and cluster_version
        and _parse_minor_release(chosen_backup.version) != _parse_minor_release(cluster_version)
    ):
        risks.append(
            AcceptableRisk(
                "release",
                "Accept another minor release",
                f"The {backup_label} was taken on {chosen_backup.version}, "
                f"but {view.name} runs {cluster_version}. OpenShift does not "
                "support this, and the cluster may not start.",
                f"accept {chosen_backup.version} on {cluster_version}",
            )
        )
    elif not chosen_backup.version or not cluster_version or chosen_backup.version != cluster_version:
        backup_release_text = (
            f"was taken on {chosen_backup.version}"
            if chosen_backup.version
            else "does not record its release"
        )
        if cluster_version:
            cluster_release_text = f"{view.name} runs {cluster_version}"
            phrase = f"accept {chosen_backup.version or 'unknown'} on {cluster_version}"
        else:
            cluster_release_text = f"the release of {view.name} is unknown"
            phrase = f"{view.name} runs {chosen_backup.version or 'the same release'}"
        risks.append(
            AcceptableRisk(
                "release",
                "Accept another release",
                f"The {backup_label} {backup_release_text}, and {cluster_release_text}. "
                "OpenShift only supports restoring to the same release, so "
                "the cluster may not start.",
                phrase,
            )
        )
    if backup.is_database_copy:
        risks.append(
            AcceptableRisk(
                "database-copy",
                "Accept unverified data",
                f"The {backup_label} is a copy of etcd's database file: {DATABASE_COPY_CAVEAT}. "
                "Its static pods may not match.",
                f"accept unproven {backup.stamp}",
            )
        )
    elif backup.dirty:
        cause = "during a rollout, or assembled from separate files"
        if backup.is_pre_restore:
            cause = "by force before a restore"
        risks.append(
            AcceptableRisk(
                "dirty",
                "Accept a forced backup",
                f"The {backup_label} was taken {cause}, so its static pods and its data may not match.",
                f"accept {backup.stamp}",
            )
        )
    rehearsal = backup.failed_rehearsal
    if rehearsal is not None:
        risks.append(
            AcceptableRisk(
                "rehearsal",
                "Accept a failed rehearsal",
                f"The {backup_label} failed its rehearsal: {rehearsal.message}",
                f"restore {backup.stamp} anyway",
            )
        )
    newest_survivor = find_newest_survivor(survivor for survivor in survivors if survivor.running)
    if newest_survivor is not None:
        data_gap = measure_backup_gap(
            backup, newest_survivor, foreign=is_from_other_cluster(view, backup), now=view.now
        )
        if data_gap.is_behind:
            lost_revisions = data_gap.revisions
            lost_text = format_revision_count(lost_revisions) if lost_revisions else "later writes"
            loss_message = (
                f"You will lose {lost_text} that {newest_survivor.name} has and the {backup_label} does not."
            )
            if lost_revisions is None and data_gap.seconds is None:
                loss_message = (
                    f"Writes on {newest_survivor.name} may be lost: "
                    f"the {backup_label} cannot be compared with its data."
                )
            risks.append(
                AcceptableRisk(
                    "newer",
                    "Accept the loss of newer data",
                    f"{loss_message} Kubernetes itself writes new revisions every second.",
                    f"lose {lost_revisions} revisions" if lost_revisions else "lose newer data",
                )
            )
    return tuple(risks)


def _parse_minor_release(version: str) -> list[str]:
    return version.split(".")[:2]
