"""The plan that uploads a verified local backup to the stores that do not have it."""

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import ClassVar

from etcdtui.errors import NotAllowed, NothingToDo
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import format_key
from etcdtui.guidance.hints import cite_hint
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.backups.file_names import make_safe_name
from etcdtui.model.backups.locations import LOCAL_MACHINE, Backup
from etcdtui.model.cluster.storage.backup_inventory import find_pending_uploads
from etcdtui.procedures.backup import manifests
from etcdtui.procedures.backup.decision import BackupPaths
from etcdtui.procedures.backup.downloads.local_copy import make_local_copy_condition
from etcdtui.procedures.backup.prune_steps import LISTING_TIMEOUT
from etcdtui.procedures.backup.store_copies import make_upload_change, upload_to_store
from etcdtui.procedures.backup.verified_copies import (
    MANIFEST_WRITTEN,
    describe_copy_locations,
    distribute_manifest,
)
from etcdtui.procedures.engine.procedure import LocalWork, Procedure, Reporter, Step, StepContext
from etcdtui.procedures.planning import PlanContext
from etcdtui.stores.backup_locations import BackupLocations
from etcdtui.text import join_with_and

KIND = "upload"


@dataclass(frozen=True, slots=True)
class UploadDecision:
    folder: str  # name of the backup's directory on this machine
    stamp: str
    stores: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class UploadRequest:
    """A request to upload the newest backup that a store is missing. Possibly dirty backups come last."""

    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        locations = context.cluster.backup_locations
        pending_uploads = find_pending_uploads(context.view, [store.name for store in locations.stores])
        if not pending_uploads:
            raise NothingToDo("Every reachable store already has the last verified backup.")
        pending_backups = [backup for backup, _ in pending_uploads]  # newest first for each store
        clean_backups = [backup for backup in pending_backups if not backup.dirty]
        chosen_backup = clean_backups[0] if clean_backups else pending_backups[0]
        stores = [name for backup, name in pending_uploads if backup == chosen_backup]
        return plan_upload(locations, chosen_backup, stores, procedure_id=context.make_run_id(KIND))


def plan_upload(
    locations: BackupLocations, backup: Backup, stores: Sequence[str], *, procedure_id: str
) -> Procedure:
    """Plan to upload the local copy of ``backup`` to ``stores``. Raises NotAllowed."""
    copy = backup.find_copy(LOCAL_MACHINE)
    if copy is None or not copy.is_verified:
        raise NotAllowed(
            f"The backup {backup.stamp} is not verified on this machine, so it cannot be uploaded.",
            cite_hint(
                "Resume the run that copied it",
                format_key(WriteKey.RESUME),
                ", or copy it from the cluster again.",
            ),
            code=Refusal.BAD_BACKUP,
        )
    if not stores:
        raise NotAllowed(f"No store is missing the backup {backup.stamp}.", code=Refusal.NOTHING_TO_DO)
    for name in stores:
        locations.get_store(name)  # raises NotAllowed if the store is not configured
    decision = UploadDecision(Path(copy.file_set.directory).name, backup.stamp, tuple(stores))
    return build(procedure_id, locations.cluster, decision)


def build(procedure_id: str, cluster: str, decision: UploadDecision) -> Procedure:
    """Build the plan that uploads the backup to each store, adds its manifest, and lists the copies."""
    directory_name, stamp, stores = decision.folder, decision.stamp, decision.stores

    def resolve_paths(context: StepContext) -> BackupPaths:
        return BackupPaths(
            context.backup_locations.get_backup_directory(directory_name),
            f"{make_safe_name(context.backup_locations.cluster)}/{directory_name}",
        )

    cancel_note = "The copy on this machine is kept, and the upload can be started again."
    upload_steps = (
        Step(
            key=f"store {name}",
            title=f"Upload to “{name}”",
            explanation=f"“{name}” does not have this backup. "
            "The uploaded copy is compared with the local files.",
            action=LocalWork(upload_to_store(name, resolve_paths)),
            stores=(name,),
            cancel_note=cancel_note,
            changes=(make_upload_change(name),),
        )
        for name in stores
    )
    manifest_step = Step(
        key="manifest",
        title="Write the manifest to every copy",
        explanation="A copy counts as verified only if it has a manifest.",
        action=LocalWork(distribute_manifest(resolve_paths)),
        stores=tuple(stores),
        cancel_note=cancel_note,
        skippable=False,
        changes=(MANIFEST_WRITTEN,),
    )

    def report_copies(context: StepContext, report: Reporter) -> CheckResult:
        _, local_manifest = manifests.load_manifest(resolve_paths(context).directory)
        view = context.refresh_backup_listings(LISTING_TIMEOUT)
        locations_text = describe_copy_locations(view, context.backup_locations, local_manifest, stores)
        return CheckResult(True, f"The backup {stamp} is {locations_text}")

    summary_step = Step(
        key="end",
        title="List the verified copies",
        explanation="Every location is listed again.",
        action=LocalWork(report_copies),
        skippable=False,
        changes=(),
    )
    steps = (*upload_steps, manifest_step, summary_step)
    destinations = join_with_and([f"“{name}”" for name in stores])
    return Procedure(
        kind=KIND,
        id=procedure_id,
        cluster=cluster,
        title=f"Upload a backup of {cluster}",
        decision=decision,
        steps=steps,
        conditions=(make_local_copy_condition(resolve_paths, steps),),
        summary=(("Backup", f"{stamp}, verified"), ("From", "this machine"), ("To", destinations)),
        action="Upload",
        noun="upload",
    )
