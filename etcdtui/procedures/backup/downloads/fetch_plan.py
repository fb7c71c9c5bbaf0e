"""Plan for getting a verified copy of a backup onto this machine. It only reads the host or the store."""

from dataclasses import dataclass, replace
from pathlib import Path
from typing import ClassVar

from etcdtui.advice_text import Advice
from etcdtui.errors import DamagedBackup, NeedsFetch, NotAllowed
from etcdtui.guidance.current_hints import (
    choose_wording,
    format_cli_command,
    format_download_hint,
    format_key,
)
from etcdtui.guidance.hints import explain_hint
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.backups.copy_readings import format_download_label
from etcdtui.model.backups.file_names import format_backup_directory_name, format_manifest_name
from etcdtui.model.backups.locations import LOCAL_MACHINE, Backup, BackupCopy, Location, LocationKind
from etcdtui.model.cluster.storage.backup_inventory import find_unavailable_locations, is_from_other_cluster
from etcdtui.model.cluster.storage.unlisted_locations import qualify_missing_backup
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.planning.backup_proposal import find_best_backup
from etcdtui.procedures.backup.downloads import fetch_steps
from etcdtui.procedures.backup.downloads.fetch_steps import FetchDecision
from etcdtui.procedures.engine.debug_pods import add_debug_pod_steps
from etcdtui.procedures.engine.procedure import LocalWork, Procedure, Step
from etcdtui.procedures.kinds import make_read_only_error
from etcdtui.procedures.planning import PlanContext
from etcdtui.stores.backup_locations import BackupLocations
from etcdtui.text import format_size, join_with_and

KIND = "fetch"


@dataclass(frozen=True, slots=True)
class FetchRequest:
    """A request to download the backup with this stamp from ``store`` (default: the best location).

    An encrypted backup is decrypted with ``identity``, or with the configured identity file.
    ``packed_copy`` is the one that the user has selected, since each is listed as a backup of its own.
    """

    stamp: str
    store: str | None = None
    identity: Path | None = None
    packed_copy: BackupCopy | None = None
    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        locations = context.cluster.backup_locations
        procedure_id = context.make_run_id(KIND)
        backup = self._find_backup(context.view)
        return plan_fetch(
            context.view, locations, backup, self.store, procedure_id=procedure_id, identity=self.identity
        )

    def _find_backup(self, view: ClusterView) -> Backup:
        if self.packed_copy:
            return Backup(self.stamp, self.packed_copy.file_set.dirty, (self.packed_copy,))
        backup = find_backup_by_stamp(view, self.stamp, self.store)
        if backup.is_verified or _list_sources(backup, self.store):
            return backup
        # Unpacked files are not listed together with the copy that they came from.
        packed = (other for other in view.known_backups if other.stamp == self.stamp and other.is_packed)
        return min(packed, key=lambda other: _rank_unusable_backup(view, other), default=backup)


def find_backup_by_stamp(view: ClusterView, stamp: str, store: str | None = None) -> Backup:
    """Return the backup with that stamp. Raises NotAllowed.

    A job on every host gives several backups the same stamp. The one with the newest data is meant then.
    """
    matches = [backup for backup in view.known_backups if backup.stamp == stamp]
    if not matches:
        raise NotAllowed(
            qualify_missing_backup(view, f"No backup called {stamp} was found"),
            Advice(
                "Use a time stamp such as 2026-11-23_020004. To list them:", format_cli_command("backups")
            ),
            code=Refusal.NO_BACKUP,
        )
    matches = [backup for backup in matches if store and _list_sources(backup, store)] or matches
    return find_best_backup(view, matches) or min(
        matches, key=lambda backup: _rank_unusable_backup(view, backup)
    )


def _rank_unusable_backup(view: ClusterView, backup: Backup) -> tuple[bool, ...]:
    """Lowest for the one that a fetch is most likely to make usable."""
    unavailable = find_unavailable_locations(view)
    return min(
        (
            not copy.has_both_files,
            copy.location in unavailable,
            bool(copy.damage or copy.read_error),
            not copy.is_packed,
            copy.encrypted,
            copy.location != LOCAL_MACHINE,
        )
        for copy in backup.copies
    )


def make_fetch_refusal(backup: Backup) -> NeedsFetch:
    """Return the refusal of a plan that needs the plain files of this backup on this machine."""
    state = "packed" if backup.is_packed else "not on this machine"
    hint = choose_wording(format_download_hint(), format_cli_command("fetch", backup.stamp))
    return NeedsFetch(backup.stamp, f"The backup {backup.stamp} is {state}.", Advice("Fetch it:", hint))


def plan_fetch(
    view: ClusterView,
    locations: BackupLocations,
    backup: Backup,
    store: str | None = None,
    *,
    procedure_id: str,
    identity: Path | None = None,
) -> Procedure:
    """Plan to download ``backup`` from ``store`` (default: the best location). Raises NotAllowed."""
    local_copy = backup.find_copy(LOCAL_MACHINE)
    if local_copy is not None and local_copy.is_verified and not local_copy.encrypted:
        raise NotAllowed(
            f"The backup {backup.stamp} is already on this machine and verified.", code=Refusal.NOTHING_TO_DO
        )
    copy = _choose_copy(view, locations, backup, store, identity)
    store_name = copy.location.name
    decision = decide_fetch(copy, identity)
    reasons = [f"{format_size(copy.file_set.size)} will be downloaded from {_format_source(decision)}."]
    if copy.encrypted:
        identity_file = fetch_steps.resolve_identity_file(locations.get_store(store_name), decision.identity)
        reasons.append(f"The backup is encrypted and will be decrypted with the identity in {identity_file}.")
    warning = ""
    if is_from_other_cluster(view, backup):
        warning = "It is a backup of ANOTHER cluster, or of this one before it was reinstalled."
    procedure = build(procedure_id, locations.cluster, decision, tuple(reasons))
    procedure = add_debug_pod_steps(replace(procedure, warning=warning), view)
    if procedure.debug_pods and view.read_only:
        raise make_read_only_error(view.name)
    return procedure


def decide_fetch(copy: BackupCopy, identity: Path | None = None) -> FetchDecision:
    """Return the decision to fetch this copy."""
    file_set = copy.file_set
    is_in_store = copy.location.kind is LocationKind.STORE
    packed = file_set.compressed_snapshot if copy.is_packed else None
    manifest = copy.manifest
    has_manifest = is_in_store and not packed and manifest is not None and not manifest.is_external
    own_folder = format_backup_directory_name(file_set.stamp, format_download_label(file_set.files))
    return FetchDecision(
        stamp=file_set.stamp,
        store=copy.location.name if is_in_store else "",
        directory=file_set.directory,
        manifest=format_manifest_name(file_set) if has_manifest else "",
        folder=Path(file_set.directory).name if has_manifest else own_folder,
        encrypted=copy.encrypted,
        identity=str(identity) if identity else "",
        files=file_set.files,
        host=copy.location.name if copy.location.is_host else "",
        digests={file.name: file.sha256 for file in manifest.files} if manifest and not has_manifest else {},
        packed_snapshot=packed.name if packed else "",
    )


def _format_source(decision: FetchDecision) -> str:
    return f"“{decision.store}”" if decision.store else decision.host or decision.directory


def _list_sources(backup: Backup, store: str | None) -> list[BackupCopy]:
    """List the backup's copies in ``store``, or all that can be fetched if it is None."""
    if store is None:
        return [copy for copy in backup.copies if copy.location != LOCAL_MACHINE or copy.is_packed]
    return [copy for copy in backup.copies if copy.location == Location(LocationKind.STORE, store)]


def _choose_copy(
    view: ClusterView, locations: BackupLocations, backup: Backup, store: str | None, identity: Path | None
) -> BackupCopy:
    """Return the copy to download. Prefer one that can be read now, then a store, which spares etcd."""
    if store is not None:
        locations.get_store(store)  # raises NotAllowed if the store is not configured
    copies = _list_sources(backup, store)
    store_label = store or "a store or on a host"
    if not copies:
        raise NotAllowed(
            f"The backup {backup.stamp} is not in {store_label}. "
            f"Known locations: {join_with_and(backup.location_labels)}.",
            "Omit --store."
            if store
            else Advice("Check the local copy:", format_cli_command("verify", backup.stamp)),
            code=Refusal.NO_BACKUP,
        )
    # Damage that an earlier download found may have happened on the way, and an archived copy may be back.
    candidates = [
        copy
        for copy in copies
        if (copy.is_packed or replace(copy, damage="", read_error="").is_usable) and not copy.manifest_unread
    ]
    if not candidates:
        first = copies[0]
        message = (
            f"The copy of {backup.stamp} {first.location.phrase} cannot be relied on: "
            f"{_describe_copy_problem(first)}"
        )
        if first.manifest_unread or first.manifest_error or first.file_set.writing:
            raise NotAllowed(message, "Use another location or another backup.", code=Refusal.BAD_BACKUP)
        raise DamagedBackup(decide_fetch(first).source, message)
    unavailable = find_unavailable_locations(view)
    store_order = {configured.name: index for index, configured in enumerate(locations.stores)}
    decryptable = {configured.name for configured in locations.stores if identity or configured.identity}
    return min(
        candidates,
        key=lambda copy: (
            copy.location in unavailable,
            copy.encrypted and copy.location.name not in decryptable,
            copy.trust_rank,
            copy.location.is_host,
            copy.encrypted,
            store_order.get(copy.location.name, 0),
        ),
    )


def _describe_copy_problem(copy: BackupCopy) -> str:
    if not copy.has_both_files:
        return "one of its two files is missing or cut short."
    if copy.manifest_error:
        return copy.manifest_error
    if copy.manifest_unread:
        return "its manifest has not been read yet."
    return "its files do not match its manifest, or were not verified."


def build(
    procedure_id: str, cluster: str, decision: FetchDecision, reasons: tuple[str, ...] = ()
) -> Procedure:
    """Build the plan that downloads a backup and verifies it."""
    cancel_note = Advice(
        "Downloaded data is kept.", explain_hint(format_key(WriteKey.RESUME), "continues from there")
    )
    steps = (
        Step(
            key="fetch",
            title=f"Download from {_format_source(decision)}"
            if decision.store or decision.host
            else "Unpack the snapshot",
            host=decision.host,
            stores=(decision.store,) if decision.store else (),
            explanation="Both files are compared with their manifest."
            if decision.manifest or decision.digests
            else "It has no manifest.",
            action=LocalWork(fetch_steps.fetch_backup_files(decision)),
            cancel_note=cancel_note,
            skippable=False,
            changes=(),
        ),
        Step(
            key="prove",
            title="Verify the backup",
            explanation="Every page of the database is read, in case it was damaged in storage.",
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
        summary=(("Backup", decision.stamp), ("From", _format_source(decision)), ("To", "this machine")),
        action="Download",
        noun="download",
    )
