"""The backup that a running restore uses. One that was never verified is fully known only later."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final

import msgspec

from etcdtui.model.backups.manifest import ManifestFile
from etcdtui.procedures.backup.downloads.host_files import fetch_from_host
from etcdtui.procedures.engine.history import RunHistory
from etcdtui.procedures.engine.procedure import Reporter, StepContext
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.decision import ChosenBackup, RestoreDecision, RestoreTargets
from etcdtui.procedures.restore.step_facts import get_safety_copy
from etcdtui.remote.host_download import HostFileSpec
from etcdtui.text import format_number

COLLECTED_BACKUP_FACT: Final = "backup"
COUNTED_FACT: Final = "counted"
HOST_PATHS_FACT: Final = "host_paths"  # of an undo's database and archive; "" unless on the recovery host


def get_backup(decision: RestoreDecision, context: StepContext | RunHistory) -> ChosenBackup:
    if not (decision.makes_backup or decision.awaits_verification):
        return decision.backup
    return _get_collected_backup(context) or decision.backup


def get_restored_revision(decision: RestoreTargets, context: StepContext) -> int:
    """Return the revision of the data to restore, as the run last read it."""
    if not decision.source.uses_snapshot:
        return get_safety_copy(context).revision or decision.planned_revision
    collected = _get_collected_backup(context)
    return collected.revision if collected else decision.planned_revision


def _get_collected_backup(context: StepContext | RunHistory) -> ChosenBackup | None:
    facts = (
        context.get_fact(key, COLLECTED_BACKUP_FACT) for key in (step_keys.VERIFY_STOPPED, step_keys.VERIFY)
    )
    collected = next(filter(None, facts), None)
    return msgspec.convert(collected, ChosenBackup) if collected else None


def add_verified_facts(decision: RestoreDecision, context: StepContext | RunHistory) -> RestoreDecision:
    """Return the decision as it would be if its backup had been verified before the plan was made."""
    counted = context.get_fact(step_keys.VERIFY, COUNTED_FACT) if decision.awaits_verification else None
    if counted is None:
        return decision
    return replace(decision, backup=get_backup(decision, context), counted=counted)


def describe_checked_data(decision: RestoreDecision, context: StepContext) -> str:
    """Say how far the run has checked its data. Only the full verification makes it "verified"."""
    if decision.awaits_verification and add_verified_facts(decision, context) is decision:
        return decision.backup_state
    revision = f"revision {format_number(get_backup(decision, context).revision)}"
    # The host proves that a backup has the digests of its earlier verification.
    if decision.verifies_on_host and not decision.backup.is_verified:
        return f"{revision}; its entries were not checked"
    return f"verified, {revision}"


def locate_local_backup(decision: RestoreDecision, context: StepContext) -> Path:
    """Return the local directory of the backup's files, where they are now or will be after the download."""
    backup = decision.backup
    if backup.store_copy:
        return context.backup_locations.get_backup_directory(backup.store_copy.folder)
    if backup.host or not backup.directory:
        return context.backup_locations.get_backup_directory(backup.local_directory_name)
    return Path(backup.directory)


def fetch_delivered_files(
    decision: RestoreDecision, context: StepContext, report: Reporter, files: Sequence[ManifestFile]
) -> None:
    """Download from the recovery host those files that this machine lacks, as it does after a takeover."""
    directory, recovery = locate_local_backup(decision, context), decision.recovery
    missing = [
        HostFileSpec(f"{decision.restore_directory}/{file.name}", file.size, file.sha256)
        for file in files
        if not (directory / file.name).exists()
    ]
    if missing:
        fetch_from_host(context, report, recovery.host, missing, directory, recovery.layout)
