"""The plan that uploads a verified local backup to the stores that do not have it."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import ClassVar

from etcdtui.errors import NotAllowed, NothingToDo
from etcdtui.model.backups.file_names import safe
from etcdtui.model.backups.locations import HERE, Backup
from etcdtui.model.cluster.backup_inventory import owed
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.write_keys import WriteKey
from etcdtui.procedures.backup import manifests
from etcdtui.procedures.backup.decision import BackupFolders
from etcdtui.procedures.backup.prune_steps import LOOK
from etcdtui.procedures.backup.store_copies import put_into, stored
from etcdtui.procedures.backup.verified_copies import WRITTEN, put_manifest, whereabouts
from etcdtui.procedures.engine.procedure import LocalWork, Procedure, Reporter, Step, StepContext
from etcdtui.procedures.planning import PlanContext
from etcdtui.refusals import Refusal
from etcdtui.stores.backup_locations import BackupLocations
from etcdtui.text import listed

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
        lacking = owed(context.view, [store.name for store in locations.stores])
        if not lacking:
            raise NothingToDo("Every reachable store already has the last verified backup.")
        newest = next((found for found, _ in lacking if not found.dirty), lacking[0][0])
        stores = [name for found, name in lacking if found == newest]
        return plan(locations, newest, stores, procedure_id=context.new_id(KIND))


def plan(
    locations: BackupLocations, backup: Backup, stores: Sequence[str], *, procedure_id: str
) -> Procedure:
    """Plan to upload the local copy of ``backup`` to ``stores``. Raises NotAllowed."""
    copy = backup.copy_in(HERE)
    if copy is None or not copy.proven:
        raise NotAllowed(
            f"The backup {backup.stamp} is not verified on this machine, so it cannot be uploaded.",
            f"Resume the run that copied it ({WriteKey.RESUME}), or copy it from the cluster again.",
            code=Refusal.BAD_BACKUP,
        )
    if not stores:
        raise NotAllowed(f"No store is missing the backup {backup.stamp}.", code=Refusal.NOTHING_TO_DO)
    for name in stores:
        locations.store(name)
    decided = UploadDecision(Path(copy.set.directory).name, backup.stamp, tuple(stores))
    return build(procedure_id, locations.cluster, decided)


def build(procedure_id: str, cluster: str, decided: UploadDecision) -> Procedure:
    folder, stamp, stores = decided.folder, decided.stamp, decided.stores

    def homes(context: StepContext) -> BackupFolders:
        return BackupFolders(
            context.backup_locations.locate(folder), f"{safe(context.backup_locations.cluster)}/{folder}"
        )

    stays = "The copy on this machine is kept, and the upload can be started again."
    uploads = (
        Step(
            key=f"store {name}",
            title=f"Upload to “{name}”",
            why=f"“{name}” does not have this backup. The uploaded copy is compared with the local files.",
            action=LocalWork(put_into(name, homes)),
            cancel=stays,
            changes=(stored(name),),
        )
        for name in stores
    )
    manifest = Step(
        key="manifest",
        title="Write the manifest to every copy",
        why="A copy counts as verified only if it has a manifest.",
        action=LocalWork(put_manifest(homes)),
        cancel=stays,
        skippable=False,
        changes=(WRITTEN,),
    )

    def said(context: StepContext, report: Reporter) -> CheckResult:
        _, found = manifests.kept(homes(context).folder)
        there = whereabouts(context.look_at_places(LOOK), context.backup_locations, found, stores)
        return CheckResult(True, f"The backup {stamp} is {there}")

    end = Step(
        key="end",
        title="List the verified copies",
        why="Every location is listed again.",
        action=LocalWork(said),
        skippable=False,
        changes=(),
    )
    to = listed([f"“{name}”" for name in stores])
    return Procedure(
        *(KIND, procedure_id, cluster, f"Upload a backup of {cluster}", decided),
        steps=(*uploads, manifest, end),
        summary=(("Backup", f"{stamp}, verified"), ("From", "this machine"), ("To", to)),
        action="Upload",
        noun="upload",
    )
