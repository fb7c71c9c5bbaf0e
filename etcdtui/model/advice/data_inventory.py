"""The one list of a cluster's data: each member's database, old data that was moved aside, and backups. Pure.

Every choice of data, every stated loss and the revision to raise come from this list. An entry that was not
read is unknown, and may be the newest.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.backups.locations import Backup
from etcdtui.model.cluster.backup_inventory import is_from_other_cluster
from etcdtui.model.cluster.surviving_data import (
    BackupGap,
    Survivor,
    find_newest_survivor,
    format_backup_label,
    has_comparable_revisions,
    measure_backup_gap,
)
from etcdtui.model.cluster.unlisted_locations import find_unlisted_locations
from etcdtui.model.cluster.view import ClusterView


@dataclass(frozen=True, slots=True)
class DataLoss:
    """What is given up by continuing with one database.

    ``revisions`` are known to be missing, and ``holder`` has them; it is empty if a member only reported
    them. ``unread`` may have more. ``foreign`` is data of another etcd cluster with a higher revision.
    """

    revisions: int = 0
    holder: str = ""
    unread: tuple[Survivor, ...] = ()
    foreign: tuple[Survivor, ...] = ()


@dataclass(frozen=True, slots=True)
class DataInventory:
    """``databases`` has an entry for each host's own database, and one for each that was moved aside."""

    view: ClusterView
    databases: tuple[Survivor, ...]

    @property
    def members(self) -> tuple[Survivor, ...]:
        return tuple(database for database in self.databases if not database.is_moved)

    @property
    def backups(self) -> tuple[Backup, ...]:
        """The backups in all locations that are not known to be from another cluster, newest first."""
        view = self.view
        return tuple(backup for backup in view.known_backups if not is_from_other_cluster(view, backup))

    @property
    def unlisted_locations(self) -> tuple[str, ...]:
        """The locations that may hold further backups."""
        return tuple(gap.subject for gap in find_unlisted_locations(self.view).values())

    @property
    def newest_database(self) -> Survivor | None:
        """The newest database of this cluster. One that was moved aside counts only if it is ahead."""
        newest = find_newest_survivor(self.members)
        moved = [database for database in self.databases if database.is_moved and database.is_usable]
        return max(filter(None, (newest, *moved)), key=lambda database: database.revision, default=None)

    @property
    def best_survivor(self) -> Survivor | None:
        """The member with the newest data that the cluster can continue from."""
        return find_newest_survivor(member for member in self.members if member.can_continue)

    @property
    def unread(self) -> tuple[Survivor, ...]:
        """For each host that may have newer data, the database that could not be read."""
        members = self.members
        has_quorum = assess_cluster(self.view).health.quorum.has_majority
        if has_quorum and any(member.running for member in members):
            return ()  # a quorum has every write
        # What a host moved aside is older than the data that it has had since.
        read_hosts = {member.host for member in members if member.is_usable and not member.is_empty}
        by_name: dict[str, Survivor] = {}
        for database in self.databases:
            if database.is_unread and database.host not in read_hosts:
                by_name.setdefault(database.name, database)
        return tuple(by_name.values())

    @property
    def unread_names(self) -> tuple[str, ...]:
        return tuple(database.name for database in self.unread)

    @property
    def highest_revision(self) -> int:
        """The highest revision that a member has reported, or that a database of this cluster has."""
        statuses = (endpoint.status.value for endpoint in self.view.endpoints)
        reported = (status.revision for status in statuses if status)
        return max((*reported, self.highest_stored_revision))

    @property
    def highest_stored_revision(self) -> int:
        return max((database.revision for database in self.databases if database.is_usable), default=0)

    @property
    def highest_revision_of_any_cluster(self) -> int:
        """Clients may have seen another cluster's revisions too, as before a restore."""
        revisions = [database.revision for database in self.databases]
        return max((*revisions, *(backup.revision or 0 for backup in self.backups)), default=0)

    def find_newer_backup(self, database: Survivor) -> Backup | None:
        """Return the verified backup that is furthest ahead of the database, if any is."""
        newer = (
            backup
            for backup in self.backups
            if backup.is_verified
            and (backup.revision or 0) > database.revision
            and has_comparable_revisions(backup, database)
        )
        return max(newer, key=lambda backup: backup.revision or 0, default=None)

    def compare_backup(self, backup: Backup) -> BackupGap:
        """Return what restoring the backup would lose."""
        foreign = is_from_other_cluster(self.view, backup)
        return measure_backup_gap(
            backup, self.newest_database, foreign=foreign, now=self.view.now, unread=self.unread_names
        )

    def measure_loss(self, kept: Survivor) -> DataLoss:
        """Return what continuing with this database would lose."""
        holders = [(self.highest_revision, "")]
        if newest := self.newest_database:
            holders.append((newest.revision, newest.label))
        if backup := self.find_newer_backup(kept):
            holders.append((backup.revision or 0, f"the {format_backup_label(backup, self.view.now)}"))
        revision, holder = max(holders, key=lambda entry: (entry[0], bool(entry[1])))
        foreign = (member for member in self.members if member.foreign and member.revision > kept.revision)
        lost_revisions = max(0, revision - kept.revision)
        return DataLoss(lost_revisions, holder if lost_revisions else "", self.unread, tuple(foreign))


def list_hosts(databases: Iterable[Survivor]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(database.host or database.name for database in databases))
