"""The one list of a cluster's data: each member's database, old data that was moved aside, and backups. Pure.

Every choice of data, every stated loss and the revision to raise come from this list. An entry that was not
read is unknown, and may be the newest.
"""

from collections.abc import Iterable
from dataclasses import dataclass

from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.backups.locations import Backup
from etcdtui.model.cluster.storage.backup_inventory import (
    is_from_other_cluster,
    list_doubted_backups,
    list_own_backups,
)
from etcdtui.model.cluster.storage.surviving_data import (
    BackupGap,
    Survivor,
    find_newest_survivor,
    format_backup_label,
    has_comparable_revisions,
    is_backup_ahead,
    measure_backup_gap,
)
from etcdtui.model.cluster.storage.unlisted_locations import find_unlisted_locations
from etcdtui.model.cluster.view import ClusterView
from etcdtui.text import sanitize


@dataclass(frozen=True, slots=True)
class DataLoss:
    """What is given up by continuing with one database.

    ``revisions`` are known to be missing, and ``holder`` has them; it is empty if a member only reported
    them. ``unread`` may have more. The members in ``gone`` may have had more, but have no data left.
    ``unknown_backups`` names the backups that may hold such writes. ``foreign`` is data of another etcd
    cluster with a higher revision. ``later_backup`` names a newer backup whose lead cannot be counted.
    """

    revisions: int = 0
    holder: str = ""
    unread: tuple[Survivor, ...] = ()
    gone: tuple[Survivor, ...] = ()
    unknown_backups: tuple[str, ...] = ()
    foreign: tuple[Survivor, ...] = ()
    later_backup: str = ""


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
        return list_own_backups(self.view)

    @property
    def unknown_backups(self) -> tuple[str, ...]:
        """Name the newest backup if its revision is unknown, and the unlisted locations off the cluster."""
        unlisted = find_unlisted_locations(self.view).items()
        names = [
            f"a backup in {sanitize(gap.subject, 100)}" for location, gap in unlisted if not location.is_host
        ]
        candidates = (*self.backups[:1], *list_doubted_backups(self.view)[:1])
        newest = max(candidates, key=lambda backup: backup.taken_at or 0.0, default=None)
        if newest is not None and newest.revision is None and not newest.is_damaged:
            names.insert(0, f"the unread {format_backup_label(newest, self.view.now)}")
        return tuple(names)

    @property
    def newest_database(self) -> Survivor | None:
        """The newest database of this cluster. One that was moved aside counts only if it is ahead."""
        newest = find_newest_survivor(self.members)
        moved = [database for database in self.databases if database.is_moved and database.is_usable]
        return max(filter(None, (newest, *moved)), key=lambda database: database.revision, default=None)

    @property
    def gone(self) -> tuple[Survivor, ...]:
        """The members that have started, but whose hosts certainly have no data of this cluster."""
        member_list = self.view.members.value
        names = {member.label for member in member_list.members if member.started} if member_list else None
        hosts_with_data = {entry.host for entry in self.databases if not (entry.is_empty or entry.foreign)}
        return tuple(
            member
            for member in self.members
            if member.host not in hosts_with_data and (names is None or member.name in names)
        )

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
        later_backup = ""
        for backup in self.backups:
            label = f"the {format_backup_label(backup, self.view.now)}"
            if backup.is_damaged or not is_backup_ahead(backup, kept):
                continue
            if backup.revision is not None and has_comparable_revisions(backup, kept):
                holders.append((backup.revision, label))
            else:
                later_backup = later_backup or label
        revision, holder = max(holders, key=lambda entry: (entry[0], bool(entry[1])))
        foreign = (member for member in self.members if member.foreign and member.revision > kept.revision)
        lost_revisions = max(0, revision - kept.revision)
        unread, gone = self.unread, self.gone
        # A backup has only what some member had.
        unknown_backups = self.unknown_backups if unread or gone else ()
        return DataLoss(
            lost_revisions,
            holder if lost_revisions else "",
            unread,
            gone,
            unknown_backups,
            tuple(foreign),
            later_backup,
        )


def list_hosts(databases: Iterable[Survivor]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(database.host or database.name for database in databases))
