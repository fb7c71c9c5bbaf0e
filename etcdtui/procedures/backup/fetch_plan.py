"""Plan for downloading a backup that exists only in a store, plain or encrypted, and verifying it again."""

from __future__ import annotations

from dataclasses import dataclass, replace
from pathlib import Path
from typing import ClassVar

from etcdtui.errors import NotAllowed
from etcdtui.model.backups.file_names import manifest_name
from etcdtui.model.backups.locations import HERE, Backup, BackupCopy, LocationKind
from etcdtui.model.cluster.backup_inventory import foreign_to
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.hints import name_command
from etcdtui.model.write_keys import WriteKey
from etcdtui.procedures.backup import fetch_steps
from etcdtui.procedures.backup.fetch_steps import Wanted
from etcdtui.procedures.engine.procedure import LocalWork, Procedure, Step
from etcdtui.procedures.planning import PlanContext
from etcdtui.refusals import Refusal
from etcdtui.stores.backup_locations import BackupLocations
from etcdtui.text import listed, size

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
        locations, name = context.cluster.backup_locations, context.new_id(KIND)
        found = named(context.view, self.stamp, self.store)
        return plan(context.view, locations, found, self.store, procedure_id=name, identity=self.identity)


def named(view: ClusterView, stamp: str, store: str | None = None) -> Backup:
    """Return the backup with that stamp. Raises NotAllowed.

    One that is in ``store`` (default: any store) is preferred.
    """
    found = [b for b in view.known_backups if b.stamp == stamp]
    if not found:
        silent = [seen.place.label for seen in view.places if not seen.listed]
        more = f" Currently unavailable: {listed(silent)}." if silent else ""
        raise NotAllowed(
            f"No backup is called {stamp}.{more}",
            f"Use a time stamp as {name_command('backups')} shows it, such as 2026-11-23_020004.",
            code=Refusal.NO_BACKUP,
        )
    there = [b for b in found if _store_copies(b, store)]
    if len(there) > 1:
        places = listed([", ".join(b.places) for b in there])
        raise NotAllowed(
            f"Several different backups are called {stamp}: {places}.",
            "Specify the store with --store.",
            code=Refusal.SEVERAL_BACKUPS,
        )
    return there[0] if there else found[0]


def plan(
    view: ClusterView,
    locations: BackupLocations,
    backup: Backup,
    store: str | None = None,
    *,
    procedure_id: str,
    identity: Path | None = None,
) -> Procedure:
    """Plan to download ``backup`` from ``store`` (default: the best one that has it). Raises NotAllowed."""
    here = backup.copy_in(HERE)
    if here is not None and here.proven and not here.encrypted:
        raise NotAllowed(
            f"The backup {backup.stamp} is already on this machine and verified.", code=Refusal.NOTHING_TO_DO
        )
    copy = _chosen(view, locations, backup, store)
    name = copy.place.name
    wanted = Wanted(
        backup.stamp,
        name,
        copy.set.directory,
        manifest_name(copy.set),
        Path(copy.set.directory).name,
        copy.encrypted,
        str(identity) if identity else "",
    )
    reasons = [f"{size(copy.set.size)} will be downloaded from “{name}”."]
    if copy.encrypted:
        key = fetch_steps.identity_of(locations.store(name), wanted.identity)
        reasons.append(f"The backup is encrypted and will be decrypted with the identity in {key}.")
    foreign = ""
    if foreign_to(view, backup):
        foreign = "It is a backup of ANOTHER cluster, or of this one before it was reinstalled."
    made = build(procedure_id, locations.cluster, wanted, tuple(reasons))
    return replace(made, warning=foreign)


def _store_copies(backup: Backup, store: str | None) -> list[BackupCopy]:
    return [
        copy
        for copy in backup.copies
        if copy.place.kind is LocationKind.STORE and store in (None, copy.place.name)
    ]


def _chosen(view: ClusterView, locations: BackupLocations, backup: Backup, store: str | None) -> BackupCopy:
    """Return the copy to download. Prefer a store that is available now, then an unencrypted copy."""
    if store is not None:
        locations.store(store)
    found = _store_copies(backup, store)
    where = store or "a store"
    if not found:
        raise NotAllowed(
            f"The backup {backup.stamp} is not in {where}. It is in {listed(backup.places)}.",
            "To copy it from a host, open its details in the dashboard and press b.",
            code=Refusal.NO_BACKUP,
        )
    whole = [copy for copy in found if copy.proven]
    if not whole:
        first = found[0]
        raise NotAllowed(
            f"The copy of {backup.stamp} in {first.place.label} cannot be relied on: {_lacking(first)}",
            "Use another location or another backup.",
            code=Refusal.BAD_BACKUP,
        )
    listed_now = {seen.place for seen in view.places if seen.listed}
    order = [configured.name for configured in locations.stores]
    return min(whole, key=lambda c: (c.place not in listed_now, c.encrypted, order.index(c.place.name)))


def _lacking(copy: BackupCopy) -> str:
    if not copy.complete:
        return "one of its two files is missing."
    if copy.trouble:
        return copy.trouble
    if copy.manifest is None:
        return "its manifest has not been read yet." if copy.unread else "it has no manifest."
    return "its files do not match its manifest, or were not verified."


def build(procedure_id: str, cluster: str, decided: Wanted, reasons: tuple[str, ...] = ()) -> Procedure:
    stays = f"Downloaded data is kept, and {WriteKey.RESUME} continues from there."
    steps = (
        Step(
            key="fetch",
            title=f"Download from “{decided.store}”",
            why="Both files are compared with their manifest.",
            action=LocalWork(fetch_steps.fetch_files(decided)),
            cancel=stays,
            skippable=False,
            changes=(),
        ),
        Step(
            key="prove",
            title="Verify the backup",
            why="Every page of the database is read, in case the store has corrupted it.",
            action=LocalWork(fetch_steps.prove_here(decided)),
            cancel=stays,
            skippable=False,
            changes=(),
        ),
    )
    return Procedure(
        *(KIND, procedure_id, cluster, f"Download a backup of {cluster}", decided, steps, reasons),
        summary=(("Backup", decided.stamp), ("From", f"“{decided.store}”"), ("To", "this machine")),
        action="Download",
        noun="download",
    )
