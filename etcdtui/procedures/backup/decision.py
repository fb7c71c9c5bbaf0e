"""The decision that a backup plan stores in its record, and values derived from it."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from pathlib import Path

from etcdtui.errors import NotAllowed
from etcdtui.model.backups.file_names import folder_name, safe
from etcdtui.model.backups.host_files import BackupSet
from etcdtui.model.backups.retention import Rule
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.backup import verify_on_host as proof
from etcdtui.procedures.engine.procedure import StepContext
from etcdtui.refusals import Refusal
from etcdtui.stores.backup_locations import BackupLocations


@dataclass(frozen=True, slots=True)
class Retention:
    """The retention rule of each location, as it was when the plan was made."""

    here: Rule
    hosts: Rule
    stores: Mapping[str, Rule]
    # The local directory that ``here`` applies to; empty means the configured one
    directory: str = ""

    @classmethod
    def of(cls, locations: BackupLocations) -> Retention:
        stores = {store.name: store.rule for store in locations.stores}
        return cls(locations.rule, locations.rule_on_hosts, stores, str(locations.folder))

    def apply(self, locations: BackupLocations) -> BackupLocations:
        """Return ``locations`` with these rules in place of the configured ones.

        Nothing is pruned from a store that has no rule here. The same goes for the local directory if the run
        is resumed by another route, which has a different directory.
        """
        stores = tuple(replace(store, rule=self.stores.get(store.name, Rule())) for store in locations.stores)
        here = self.here if self.directory in ("", str(locations.folder)) else Rule()
        return replace(locations, stores=stores, rule=here, rule_on_hosts=self.hosts)


@dataclass(frozen=True, slots=True)
class BackupDecision:
    """Everything that was decided when a backup was planned."""

    host: str
    layout: Layout
    need: int  # bytes that must be free
    expected: int  # expected size of the snapshot in bytes; 0 if unknown
    in_use: int  # bytes in use in the database
    newest: str  # stamp of the newest backup that was already in the directory
    stores: tuple[str, ...] = ()
    thin: bool = False  # whether old backups are pruned at the end
    stamp: str = ""  # stamp of an existing backup; empty if this run takes a new one
    rules: Retention | None = None  # None means the rules configured when the step runs
    second: str = ""  # second node that gets a copy, if any
    # name of the second node, if it can only be reached through a debug pod
    second_pod: str = ""
    no_second: str = ""  # why no second node gets the requested copy, without a full stop

    @property
    def folder(self) -> str:
        return self.layout.at(self.layout.backups)

    @property
    def script(self) -> str:
        return self.layout.at(self.layout.backup_script)

    def found_in(self, listing: proof.Listing, world: StepContext) -> BackupSet | None:
        """Return this plan's backup from a directory listing, or None if it is not there."""
        if self.stamp:
            return next((s for s in listing.sets if s.stamp == self.stamp), None)
        return proof.made_by(listing, world.output_of("take"), self.newest)

    def made(self, world: StepContext) -> BackupSet:
        """Return this plan's backup on the host. Raises NotAllowed if it is gone."""
        listing = proof.list_folder(world.runner(self.host), self.layout.sudo, self.folder)
        found = self.found_in(listing, world)
        if found is None:
            raise NotAllowed(
                f"The backup {self.stamp or 'of this run'} is no longer in {self.folder} on {self.host}.",
                "It has been removed. Take another one.",
                code=Refusal.NO_BACKUP,
            )
        return found


@dataclass(frozen=True, slots=True)
class BackupFolders:
    """Where one backup is kept: its local directory, and the prefix of its object names in stores."""

    folder: Path
    prefix: str

    @classmethod
    def of(cls, locations: BackupLocations, stamp: str, host: str) -> BackupFolders:
        name = folder_name(stamp, host)
        return cls(locations.locate(name), f"{safe(locations.cluster)}/{name}")
