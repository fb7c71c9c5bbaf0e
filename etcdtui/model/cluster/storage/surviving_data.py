"""Finds the member with the newest data, and what choosing another member or a backup would lose. Pure.

Raft applies the same entries in the same order on every member, and only entries that a quorum has. So among
the members of one cluster, the one that has applied the most has everything that the others have. Members are
ordered by the key revision, then by the term of the last applied entry (if all report it) and its index. The
revision comes first because a member that has diverged can have the highest index. The current term of a
running member is ignored, because it grows with each election even without a quorum.
"""

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, replace
from datetime import datetime

from etcdtui.model.backups.locations import Backup
from etcdtui.model.backups.revision_bump import format_revision_count, includes_revision_bump
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.text import format_number, format_short_duration, join_with_and

FIRST_REVISION = 1  # of an etcd without any write
CLOCK_MARGIN_SECONDS = 300.0  # between the time of a backup and that of a write, which different clocks gave


@dataclass(frozen=True, slots=True)
class DataPosition:
    """How far a member's data has advanced.

    ``index`` and ``term`` belong to the last applied raft entry (the consistent index). The term is None
    before etcd 3.5, and both are None before the first write. ``members`` holds member IDs, and
    ``learners`` the names of those that do not vote.
    """

    index: int | None
    revision: int
    term: int | None = None
    members: tuple[int, ...] = ()
    version: str = ""  # of the cluster, for example 3.5.0
    learners: tuple[str, ...] = ()
    last_write_time: float | None = None  # of its last Lease, in epoch seconds by the writer's clock

    def shows_voter(self, member_id: int) -> bool:
        """A voter never becomes a learner again. A learner may be stored without its name."""
        return member_id in self.members and not self.learners


@dataclass(frozen=True, slots=True)
class Survivor:
    """A database on one host: read, certainly absent, damaged, or unknown.

    If ``running`` is set, the member responds and reported ``position`` itself. Otherwise the position was
    read from disk. ``last_write_time`` is in epoch seconds, and comes from the data, never from its file.
    """

    name: str
    host: str
    running: bool = False
    position: DataPosition | None = None
    last_write_time: float | None = None
    size: int = 0  # database size in bytes
    current_term: int | None = None  # raft term of a running member
    foreign: bool = False  # data of another cluster
    error: str = ""  # why the data is unknown
    has_no_data: bool = False
    unreadable: bool = False  # it may have intact data, which could not be read
    has_read_errors: bool = False  # its disk fails, even if a running member still answers
    cannot_start: bool = False  # the diagnosis shows that etcd crashes on this data
    needs_new_log: bool = False  # etcd crashes, but maybe only on its log, which a copy of the database drops
    is_learner: bool = False
    path: str = ""  # of the database file
    is_moved: bool = False  # old data that is not in etcd's own directory
    openshift: ClusterVersion | None = None  # as stored in it: empty if it has none, None if not read

    @property
    def revision(self) -> int:
        """The revision of its data, or 0 if none was read."""
        return self.position.revision if self.position else 0

    @property
    def member_ids(self) -> tuple[int, ...]:
        return self.position.members if self.position else ()

    @property
    def label(self) -> str:
        return f"the old data on {self.host}" if self.is_moved else self.name

    @property
    def is_empty(self) -> bool:
        """Whether there is no database, or only the new one that etcd makes where its data has gone."""
        return self.has_no_data or (self.position is not None and self.revision <= FIRST_REVISION)

    @property
    def is_unread(self) -> bool:
        """Whether it may have, or have had, writes that no other database has."""
        return self.position is None and not (self.foreign or self.has_no_data)

    @property
    def can_continue(self) -> bool:
        """Whether its member can become the only one. A learner cannot: etcd would have no voter."""
        has_sound_data = (
            self.is_usable and not self.is_empty and (self.needs_new_log or not self.cannot_start)
        )
        return has_sound_data and not (self.is_learner or self.has_read_errors)

    @property
    def is_usable(self) -> bool:
        return self.position is not None and not self.foreign

    def is_from_other_cluster(self, known: ClusterVersion) -> bool:
        """Return whether it holds the ID of an OpenShift cluster other than ``known``."""
        return self.openshift is not None and self.openshift.is_different_cluster(known)

    @property
    def state(self) -> str:
        """The state as a phrase that follows the member's name."""
        if self.running:
            return "is responding"
        if self.cannot_start:
            return "cannot start with its data"
        return "is not responding" if self.position is not None else "is in an unknown state"


def is_same_cluster(member_ids: Collection[int], other_member_ids: Collection[int]) -> bool | None:
    """Return whether data with these two member lists is from one etcd cluster, or None if that is unknown.

    A restore from a snapshot changes every ID, and a replacement changes one. A single common member settles
    nothing: a quorum restore keeps the ID of its survivor, but so do two replacements.
    """
    ids, other_ids = set(member_ids), set(other_member_ids)
    if not ids or not other_ids:
        return None
    if ids == other_ids or len(ids & other_ids) > 1:
        return True
    return None if ids & other_ids else False


def find_current_database(databases: Iterable[Survivor], known: ClusterVersion) -> Survivor | None:
    """Return the database that shows which etcd cluster the hosts ran last, or None if none does.

    ``known`` is the OpenShift cluster, which stays the same when every member gets a new ID.
    """
    candidates = [
        database
        for database in databases
        if database.member_ids and not database.is_empty and not database.is_from_other_cluster(known)
    ]
    # etcd may have been started on an empty directory, and then have received a few writes.
    candidates = [database for database in candidates if database.openshift != ClusterVersion()] or candidates
    # A restore may have lowered the revision.
    are_all_dated = all(database.last_write_time is not None for database in candidates)
    return max(
        candidates,
        key=lambda database: (database.last_write_time if are_all_dated else 0, database.revision),
        default=None,
    )


def rank_survivors(survivors: Iterable[Survivor]) -> tuple[Survivor, ...]:
    """Sort the survivors by how new their data is. Data that cannot be compared comes last."""
    candidates = list(survivors)
    usable = [candidate for candidate in candidates if candidate.is_usable]
    positions = [candidate.position for candidate in usable if candidate.position]
    all_have_terms = all(position.term is not None for position in positions)

    def sort_key(survivor: Survivor) -> tuple[int, int, int]:
        position = survivor.position or DataPosition(None, 0)
        return position.revision, (position.term or 0) if all_have_terms else 0, position.index or 0

    ordered = sorted(usable, key=lambda candidate: candidate.name)
    # The sort is stable, so members with equally new data stay in the order of their names.
    ordered.sort(key=sort_key, reverse=True)
    return (*ordered, *(candidate for candidate in candidates if not candidate.is_usable))


def find_newest_survivor(survivors: Iterable[Survivor]) -> Survivor | None:
    """Return the host with the newest data, preferring a running member in a tie."""
    ranked = [candidate for candidate in rank_survivors(survivors) if candidate.is_usable]
    if not ranked:
        return None
    tied = [candidate for candidate in ranked if _has_same_revision(candidate, ranked[0])]
    return min(tied, key=lambda candidate: (not candidate.running, candidate.needs_new_log))


def _has_same_revision(survivor: Survivor, other: Survivor) -> bool:
    first, second = survivor.position, other.position
    return first is not None and second is not None and first.revision == second.revision


def describe_survivor(
    survivor: Survivor, newest: Survivor | None, now: float, *, is_any_unread: bool = False
) -> str:
    """Describe a host's data, and what would be lost if the cluster continued with it."""
    position = survivor.position
    if position is None:
        error = survivor.error or "its data is unknown."
        return error if error.startswith(f"{survivor.name} ") else f"{survivor.name}: {error}"
    if survivor.foreign:
        return f"{survivor.name} holds the data of another cluster."
    write_time = ""
    if survivor.last_write_time is not None:
        write_time = f", written {format_short_duration(now - survivor.last_write_time)} ago"
    description = (
        f"{survivor.name} {survivor.state}: revision {format_number(position.revision)}{write_time}."
    )
    if survivor.is_learner:
        description += " It is a learner."
    if newest is None or newest.position is None:
        return description
    lost = newest.position.revision - position.revision
    if (survivor.host, survivor.path) == (newest.host, newest.path):
        return (
            f"{description} Newest known data." if is_any_unread else f"{description} Newest of the members."
        )
    if lost > 0:
        return f"{description} {format_revision_count(lost)} behind {newest.label}."
    return f"{description} Equally new."


@dataclass(frozen=True, slots=True)
class BackupGap:
    """A backup compared with the newest data.

    ``seconds`` and ``revisions`` say how far the backup is behind. They are negative if it is ahead, and None
    if unknown. ``comparable`` is False for an incomplete backup or one from another cluster. ``backup_age``
    in seconds is the only duration that is shown for a loss, both here and at the last gate.
    ``is_lower_bound`` means that a member whose data was not read may be further ahead.
    """

    stamp: str
    description: str
    seconds: float | None = None
    revisions: int | None = None
    comparable: bool = True
    backup_age: float | None = None
    is_lower_bound: bool = False

    @property
    def loss(self) -> str:
        """Data that restoring this backup would lose, in a few words."""
        age = self.describe_age()
        return (
            f"{self.short_loss} ({age})" if age and self.is_behind and self._is_counted else self.short_loss
        )

    @property
    def short_loss(self) -> str:
        """The same, without the backup's age if the revisions can be counted."""
        if not self.is_behind:
            return "nothing"
        if self._is_counted:
            return f"{'at least ' if self.is_lower_bound else ''}{format_revision_count(self.revisions or 0)}"
        age = self.describe_age()
        return f"all writes of the last {age}" if age else "an unknown number of writes"

    @property
    def _is_counted(self) -> bool:
        return self.revisions is not None and not includes_revision_bump(self.revisions)

    def describe_age(self) -> str:
        """Return the backup's age if data is known to have been written after it, otherwise ""."""
        is_older = self.seconds is not None and self.seconds > 0
        return format_short_duration(self.backup_age) if is_older and self.backup_age is not None else ""

    @property
    def is_behind(self) -> bool:
        """Whether the backup lacks data that the host has; True if unknown."""
        if self.revisions is not None:
            return self.revisions > 0
        return self.seconds is None or self.seconds > 0


def measure_backup_gap(
    backup: Backup, newest: Survivor | None, *, foreign: bool | None, now: float, unread: Sequence[str] = ()
) -> BackupGap:
    """Compare ``backup`` with the data of ``newest``, if any was found.

    ``foreign`` says whether the backup is from another cluster, and is None if that is unknown. ``unread``
    names the members that may have newer data.
    """
    name = format_backup_label(backup, now)
    subject = f"{name[0].upper()}{name[1:]}"
    if foreign:
        return BackupGap(backup.stamp, f"{subject} is from another cluster.", comparable=False)
    if not backup.has_both_files:
        return BackupGap(backup.stamp, f"{subject} is incomplete.", comparable=False)
    if backup.is_damaged:
        return BackupGap(backup.stamp, f"{subject} is damaged.", comparable=False)
    if newest is None:
        reason = "no etcd data could be read" if unread else "no etcd data found"
        return BackupGap(backup.stamp, f"{subject}: loss unknown, {reason}.")
    position = newest.position
    seconds = revisions = None
    if backup.taken_at is not None and newest.last_write_time is not None:
        seconds = newest.last_write_time - backup.taken_at
    if not has_comparable_revisions(backup, newest):
        if seconds is not None and seconds <= 0:
            # The histories differ, so a later time does not show that the backup has every write.
            seconds = None
    elif backup.revision is not None and position is not None:
        revisions = position.revision - backup.revision
    result = BackupGap(backup.stamp, "", seconds, revisions, backup_age=backup.age(now))
    if unread and not result.is_behind:
        description = (
            f"{subject} has everything that {newest.label} has, but {join_with_and(unread)} may have more."
        )
        return BackupGap(backup.stamp, description)
    result = replace(result, is_lower_bound=bool(unread))
    if revisions is not None and revisions < 0:
        description = f"{subject} is {format_revision_count(-revisions)} ahead of {newest.label}."
    elif not result.is_behind:
        description = f"{subject} has everything that {newest.label} has."
    else:
        description = f"{subject} lacks {result.loss} that {newest.label} has."
    return replace(result, description=description)


def has_comparable_revisions(backup: Backup, newest: Survivor | None) -> bool:
    """Return whether the revisions of the backup and the surviving data can be compared.

    A restore changes every member ID, and the new cluster continues from an older or a bumped revision.
    """
    return is_same_cluster(backup.member_ids, newest.member_ids if newest else ()) is not False


def is_backup_ahead(backup: Backup, database: Survivor) -> bool:
    """Return whether the backup has at least what the database has, verified or not.

    Times decide only where revisions cannot.
    """
    if backup.revision is not None and has_comparable_revisions(backup, database):
        return backup.revision >= database.revision
    if backup.taken_at is None or database.last_write_time is None:
        return False
    return backup.taken_at > database.last_write_time + CLOCK_MARGIN_SECONDS


def format_backup_label(backup: Backup, now: float) -> str:
    """Return a label such as ``backup 02:00:05``, with the date unless the backup is from today."""
    if backup.taken_at is None:
        return f"backup {backup.stamp}"
    taken_at, today = datetime.fromtimestamp(backup.taken_at), datetime.fromtimestamp(now)
    day = "" if taken_at.date() == today.date() else f"{taken_at:%Y-%m-%d} "
    return f"backup {day}{taken_at:%H:%M:%S}"
