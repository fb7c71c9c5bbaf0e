"""Check the last verified backup and the last rehearsed backup. This module does no I/O.

A rehearsal is recorded in the manifest of its backup, so that record is pruned with the backup.
"""

from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.backups.locations import LOCAL_MACHINE, Backup
from etcdtui.model.cluster.storage.backup_inventory import find_latest_verified_backup
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.backup_copies import check_latest_verified_backup, find_backup_to_verify
from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.model.planning.rehearsals import RehearsalState, assess_rehearsals, find_last_rehearsed_backup
from etcdtui.procedures.doctor.results import DoctorCode, DoctorResult, Topic
from etcdtui.text import format_duration

_BACKUP_COMMANDS = (("etcdtui", "backup"),)
_REHEARSAL_EXPLANATION = "That restores it into a temporary etcd on this machine"


def find_backup_finding(view: ClusterView) -> Finding | None:
    """Return the finding about the last verified backup, or None while locations are still being listed."""
    return next(check_latest_verified_backup(view, assess_cluster(view).health), None)


def check_backups(view: ClusterView) -> list[DoctorResult]:
    """Check that there is a recent verified backup. If any verified backup exists, check rehearsals too."""
    finding = find_backup_finding(view)
    last_verified = find_latest_verified_backup(view)
    blocked = () if last_verified else (Topic.REHEARSAL,)
    # Until a host has been read, it is also unknown which cluster a backup belongs to.
    no_host_read = not any(host.facts.value for host in view.hosts)
    listing_incomplete = no_host_read or any(
        not location_view.is_listed for location_view in view.locations if not location_view.location.is_host
    )
    if finding is not None and finding.severity is Severity.GOOD:
        result = DoctorResult(Topic.BACKUP, DoctorCode.OK, finding.summary)
    elif finding is None or listing_incomplete:
        message = "No recent backup found, but some locations were not listed."
        result = DoctorResult(Topic.BACKUP, DoctorCode.NO_ANSWER, message, blocked=blocked)
    elif last_verified is None and (unverified := find_backup_to_verify(view)):
        code, commands = DoctorCode(finding.code.value), (("etcdtui", "verify", unverified.stamp),)
        result = DoctorResult(
            Topic.BACKUP, code, finding.summary, "Verify the latest:", commands, blocked=blocked
        )
    else:
        code = DoctorCode(finding.code.value)
        result = DoctorResult(
            Topic.BACKUP, code, finding.summary, "Take one:", _BACKUP_COMMANDS, blocked=blocked
        )
    return [result, _check_rehearsal(view, last_verified)] if last_verified else [result]


def _check_rehearsal(view: ClusterView, last_verified: Backup) -> DoctorResult:
    """Check that the most recently taken backup with a rehearsal passed it and is not too old."""
    rehearsed = find_last_rehearsed_backup(view)
    local_copy = last_verified.find_copy(LOCAL_MACHINE)
    download_commands = (("etcdtui", "fetch", last_verified.stamp),)
    preparation = () if local_copy is not None and local_copy.is_verified else download_commands
    rehearse_command = ("etcdtui", "rehearse", "last")
    commands = (*preparation, rehearse_command)
    if rehearsed is None:
        message = "None of the existing backups was rehearsed, so none is known to restore."
        remedy = f"Rehearse one. {_REHEARSAL_EXPLANATION}:"
        return DoctorResult(Topic.REHEARSAL, DoctorCode.REHEARSAL_MISSING, message, remedy, commands)
    if failed_check := rehearsed.failed_rehearsal:
        message = f"Backup {rehearsed.stamp} failed its rehearsal."
        retry_commands = (*_BACKUP_COMMANDS, rehearse_command)
        remedy = "Take another, and rehearse it:"
        return DoctorResult(
            Topic.REHEARSAL,
            DoctorCode.REHEARSAL_FAILED,
            message,
            remedy,
            retry_commands,
            details=(failed_check.message,),
        )
    backup_age = rehearsed.age(view.now)
    age_text = "of unknown age" if backup_age is None else f"{format_duration(backup_age)} old"
    message = f"Last rehearsed backup: {age_text}."
    if assess_rehearsals(view) is RehearsalState.OLD:
        return DoctorResult(
            Topic.REHEARSAL,
            DoctorCode.REHEARSAL_OLD,
            message,
            f"Rehearse a newer one. {_REHEARSAL_EXPLANATION}:",
            commands,
        )
    return DoctorResult(Topic.REHEARSAL, DoctorCode.OK, message)
