"""Plan for downloading a backup that exists only in a store, plain or encrypted, and verifying it again."""

from __future__ import annotations

from dataclasses import dataclass, replace
from pathlib import Path
from typing import ClassVar

from etcdtui.errors import NotAllowed
from etcdtui.guidance.current_hints import format_cli_command, format_key
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.backups.copy_readings import format_download_label
from etcdtui.model.backups.file_names import format_backup_directory_name, format_manifest_name
from etcdtui.model.backups.locations import LOCAL_MACHINE, Backup, BackupCopy, LocationKind
from etcdtui.model.cluster.storage.backup_inventory import is_from_other_cluster
from etcdtui.model.cluster.storage.unlisted_locations import qualify_missing_backup
from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.backup.downloads import fetch_steps
from etcdtui.procedures.backup.downloads.fetch_steps import FetchDecision
from etcdtui.procedures.engine.procedure import LocalWork, Procedure, Step
from etcdtui.procedures.planning import PlanContext
from etcdtui.stores.backup_locations import BackupLocations
from etcdtui.text import format_size, join_with_and

KIND = "fetch"


@dataclass(frozen=True, slots=True)
class FetchRequest:
    """A request to download the backup with this stamp from ``store`` (default: the best one).

    An encrypted backup is decrypted with ``identity``, or with the configured identity file.
    """

    stamp: str
    store: str | None = None
    identity: Path | None = None
    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        locations = context.cluster.backup_locations
        procedure_id = context.make_run_id(KIND)
        backup = find_backup_by_stamp(context.view, self.stamp, self.store)
        return plan_fetch(
            context.view, locations, backup, self.store, procedure_id=procedure_id, identity=self.identity
        )


def find_backup_by_stamp(view: ClusterView, stamp: str, store: str | None = None) -> Backup:
    """Return the backup with that stamp. Raises NotAllowed.

    One that is in ``store`` (default: any store) is preferred.
    """
    matches = [backup for backup in view.known_backups if backup.stamp == stamp]
    if not matches:
        raise NotAllowed(
            qualify_missing_backup(view, f"No backup called {stamp} was found"),
            f"Use a time stamp as {format_cli_command('backups')} shows it, such as 2026-11-23_020004.",
            code=Refusal.NO_BACKUP,
        )
    in_store = [backup for backup in matches if _list_store_copies(backup, store)]
    if len(in_store) > 1:
        locations = join_with_and([", ".join(backup.location_labels) for backup in in_store])
        raise NotAllowed(
            f"Several different backups are called {stamp}: {locations}.",
            "Specify the store with --store.",
            code=Refusal.SEVERAL_BACKUPS,
        )
    return in_store[0] if in_store else matches[0]


def plan_fetch(
    view: ClusterView,
    locations: BackupLocations,
    backup: Backup,
    store: str | None = None,
    *,
    procedure_id: str,
    identity: Path | None = None,
) -> Procedure:
    """Plan to download ``backup`` from ``store`` (default: the best one that has it). Raises NotAllowed."""
    local_copy = backup.find_copy(LOCAL_MACHINE)
    if local_copy is not None and local_copy.is_verified and not local_copy.encrypted:
        raise NotAllowed(
            f"The backup {backup.stamp} is already on this machine and verified.", code=Refusal.NOTHING_TO_DO
        )
    copy = _choose_copy(view, locations, backup, store)
    store_name = copy.location.name
    decision = decide_fetch(copy, identity)
    reasons = [f"{format_size(copy.file_set.size)} will be downloaded from “{store_name}”."]
    if copy.encrypted:
        identity_file = fetch_steps.resolve_identity_file(locations.get_store(store_name), decision.identity)
        reasons.append(f"The backup is encrypted and will be decrypted with the identity in {identity_file}.")
    warning = ""
    if is_from_other_cluster(view, backup):
        warning = "It is a backup of ANOTHER cluster, or of this one before it was reinstalled."
    procedure = build(procedure_id, locations.cluster, decision, tuple(reasons))
    return replace(procedure, warning=warning)


def decide_fetch(copy: BackupCopy, identity: Path | None = None) -> FetchDecision:
    """Return the decision to fetch this copy from its store."""
    file_set = copy.file_set
    has_manifest = copy.manifest is not None and not copy.manifest.is_external
    own_folder = format_backup_directory_name(file_set.stamp, format_download_label(file_set.files))
    return FetchDecision(
        stamp=file_set.stamp,
        store=copy.location.name,
        directory=file_set.directory,
        manifest=format_manifest_name(file_set) if has_manifest else "",
        folder=Path(file_set.directory).name if has_manifest else own_folder,
        encrypted=copy.encrypted,
        identity=str(identity) if identity else "",
        files=file_set.files,
    )


def _list_store_copies(backup: Backup, store: str | None) -> list[BackupCopy]:
    """List the backup's copies in ``store``, or in all stores if it is None."""
    return [
        copy
        for copy in backup.copies
        if copy.location.kind is LocationKind.STORE and store in (None, copy.location.name)
    ]


def _choose_copy(
    view: ClusterView, locations: BackupLocations, backup: Backup, store: str | None
) -> BackupCopy:
    """Return the copy to download. Prefer a store that is available now, then an unencrypted copy."""
    if store is not None:
        locations.get_store(store)  # raises NotAllowed if the store is not configured
    copies = _list_store_copies(backup, store)
    store_label = store or "a store"
    if not copies:
        raise NotAllowed(
            f"The backup {backup.stamp} is not in {store_label}. "
            f"Known locations: {join_with_and(backup.location_labels)}.",
            "To copy it from a host, open its details in the dashboard and press b.",
            code=Refusal.NO_BACKUP,
        )
    # Damage that an earlier download found may have happened on the way.
    candidates = [copy for copy in copies if replace(copy, damage="").is_usable and not copy.manifest_unread]
    if not candidates:
        first = copies[0]
        raise NotAllowed(
            f"The copy of {backup.stamp} in {first.location.label} cannot be relied on: "
            f"{_describe_copy_problem(first)}",
            "Use another location or another backup.",
            code=Refusal.BAD_BACKUP,
        )
    available = {location_view.location for location_view in view.locations if location_view.is_listed}
    store_order = [configured.name for configured in locations.stores]
    return min(
        candidates,
        key=lambda copy: (
            copy.location not in available,
            copy.trust_rank,
            copy.encrypted,
            store_order.index(copy.location.name),
        ),
    )


def _describe_copy_problem(copy: BackupCopy) -> str:
    if not copy.is_complete:
        return "one of its two files is missing."
    if copy.manifest_error:
        return copy.manifest_error
    if copy.manifest_unread:
        return "its manifest has not been read yet."
    return "its files do not match its manifest, or were not verified."


def build(
    procedure_id: str, cluster: str, decision: FetchDecision, reasons: tuple[str, ...] = ()
) -> Procedure:
    """Build the plan that downloads a backup from a store and verifies it."""
    cancel_note = f"Downloaded data is kept, and {format_key(WriteKey.RESUME)} continues from there."
    steps = (
        Step(
            key="fetch",
            title=f"Download from “{decision.store}”",
            explanation="Both files are compared with their manifest."
            if decision.manifest
            else "It has no manifest.",
            action=LocalWork(fetch_steps.fetch_backup_files(decision)),
            cancel_note=cancel_note,
            skippable=False,
            changes=(),
        ),
        Step(
            key="prove",
            title="Verify the backup",
            explanation="Every page of the database is read, in case the store has corrupted it.",
            action=LocalWork(fetch_steps.verify_fetched_backup(decision)),
            cancel_note=cancel_note,
            skippable=False,
            changes=(),
        ),
    )
    return Procedure(
        kind=KIND,
        id=procedure_id,
        cluster=cluster,
        title=f"Download a backup of {cluster}",
        decision=decision,
        steps=steps,
        reasons=reasons,
        summary=(("Backup", decision.stamp), ("From", f"“{decision.store}”"), ("To", "this machine")),
        action="Download",
        noun="download",
    )
