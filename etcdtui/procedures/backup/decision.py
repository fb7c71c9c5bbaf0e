"""The decision that a backup plan stores in its record, and values derived from it."""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.backups.file_names import format_backup_directory_name, make_safe_name
from etcdtui.model.backups.host_files import BackupSet
from etcdtui.model.backups.retention import RetentionRule
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.backup import verify_on_host
from etcdtui.procedures.engine.procedure import StepContext
from etcdtui.stores.backup_locations import BackupLocations


@dataclass(frozen=True, slots=True)
class Retention:
    """The retention rule of each location, as it was when the plan was made."""

    here: RetentionRule
    hosts: RetentionRule
    stores: Mapping[str, RetentionRule]
    # The local directory that ``here`` applies to; empty means the configured one
    directory: str = ""
    host_minimum: RetentionRule = field(default_factory=RetentionRule)

    @classmethod
    def from_locations(cls, locations: BackupLocations) -> Retention:
        stores = {store.name: store.rule for store in locations.stores}
        return cls(
            locations.rule, locations.rule_on_hosts, stores, str(locations.directory), locations.host_minimum
        )

    def apply_to(self, locations: BackupLocations) -> BackupLocations:
        """Return ``locations`` with these rules in place of the configured ones.

        Nothing is pruned from a store that has no rule here. The same goes for the local directory if the run
        is resumed by another route, which has a different directory.
        """
        stores = tuple(
            replace(store, rule=self.stores.get(store.name, RetentionRule())) for store in locations.stores
        )
        local_rule = self.here if self.directory in ("", str(locations.directory)) else RetentionRule()
        return replace(
            locations,
            stores=stores,
            rule=local_rule,
            rule_on_hosts=self.hosts,
            host_minimum=self.host_minimum,
        )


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
    forced: bool = False  # it is taken without the check for rollouts
    client_url: str = ""  # of the host's member, if it is forced
    answers_early: bool = False  # the local copy is off the cluster, so the steps after it are optional
    download_seconds: float = 0.0  # by the measured link; 0 if it was not measured
    second_node_seconds: float = 0.0

    @property
    def directory(self) -> str:
        return self.layout.resolve(self.layout.backups)

    @property
    def script(self) -> str:
        return self.layout.resolve(self.layout.backup_script)

    def find_backup_in(
        self, listing: verify_on_host.HostBackupListing, context: StepContext
    ) -> BackupSet | None:
        """Return this plan's backup from a directory listing, or None if it is not there."""
        if self.stamp:
            return next((backup for backup in listing.backups if backup.stamp == self.stamp), None)
        return verify_on_host.find_new_backup(listing, context.get_step_output("take"), self.newest)

    def require_backup(self, context: StepContext) -> BackupSet:
        """Return this plan's backup on the host. Raises NotAllowed if it is gone."""
        listing = verify_on_host.list_backup_directory(
            context.runner(self.host), self.layout.sudo, self.directory
        )
        backup = self.find_backup_in(listing, context)
        if backup is None:
            raise NotAllowed(
                f"The backup {self.stamp or 'of this run'} is no longer in {self.directory} on {self.host}.",
                "It has been removed. Take another one.",
                code=Refusal.NO_BACKUP,
            )
        return backup


@dataclass(frozen=True, slots=True)
class BackupPaths:
    """Where one backup is kept: its local directory, and the prefix of its object names in stores."""

    directory: Path
    prefix: str

    @classmethod
    def for_backup(cls, locations: BackupLocations, stamp: str, host: str) -> BackupPaths:
        name = format_backup_directory_name(stamp, host)
        return cls(locations.get_backup_directory(name), f"{make_safe_name(locations.cluster)}/{name}")
