"""Finds the member with the newest data, and what choosing another member or a backup would lose. Pure.

Raft applies the same entries in the same order on every member, and only entries that a quorum has. So among
the members of one cluster, the one that has applied the most has everything that the others have. Members are
ordered by the term of the last applied entry (if all report it), its index, and the key revision. The current
term of a running member is ignored, because it grows with each election even without a quorum, and in etcd
3.4 even on a member that is merely cut off.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, replace
from datetime import datetime

from etcdtui.model.backups.locations import Backup
from etcdtui.model.revision_bump import in_revisions, skipped
from etcdtui.text import age, grouped


@dataclass(frozen=True, slots=True)
class Position:
    """How far a member's data has advanced.

    ``index`` and ``term`` belong to the last applied raft entry (the consistent index). The term is None
    before etcd 3.5, and both are None before the first write. ``members`` holds member IDs.
    """

    index: int | None
    revision: int
    term: int | None = None
    members: tuple[int, ...] = ()
    version: str = ""  # of the cluster, for example 3.5.0


@dataclass(frozen=True, slots=True)
class Survivor:
    """The etcd data on one host.

    If ``running`` is set, the member responds and reported ``position`` itself. Otherwise the position was
    read from disk. ``last_write_time`` is in epoch seconds.
    """

    name: str
    host: str
    running: bool = False
    position: Position | None = None
    written: float | None = None
    size: int = 0  # database size in bytes
    counting: int | None = None  # raft term of a running member
    foreign: bool = False  # data of another cluster
    trouble: str = ""  # why the data is unknown
    absent: bool = False
    unread: bool = False  # it may have intact data, which could not be read
    cannot_start: bool = False  # the diagnosis shows that etcd crashes on this data

    @property
    def usable(self) -> bool:
        return self.position is not None and not self.foreign

    @property
    def state(self) -> str:
        """The state as a phrase that follows the member's name."""
        if self.running:
            return "is responding"
        if self.cannot_start:
            return "cannot start with its data"
        return "is not responding" if self.position is not None else "is in an unknown state"


def rank(survivors: Iterable[Survivor]) -> tuple[Survivor, ...]:
    """Sort the survivors by how new their data is. Data that cannot be compared comes last."""
    candidates = list(survivors)
    usable = [s for s in candidates if s.usable]
    terms = all(s.position is not None and s.position.term is not None for s in usable)

    def key(survivor: Survivor) -> tuple[int, int, int]:
        position = survivor.position
        if position is None:
            return (0, 0, 0)
        return (position.term or 0) if terms else 0, position.index or 0, position.revision

    ordered = sorted(usable, key=lambda s: s.name)
    ordered.sort(key=key, reverse=True)
    return (*ordered, *(s for s in candidates if not s.usable))


def best(survivors: Iterable[Survivor]) -> Survivor | None:
    """Return the host with the newest data, preferring a running member in a tie."""
    ranked = [s for s in rank(survivors) if s.usable]
    if not ranked:
        return None
    equal = [s for s in ranked if _same(s, ranked[0])]
    return next((s for s in equal if s.running), ranked[0])


def _same(one: Survivor, other: Survivor) -> bool:
    first, second = one.position, other.position
    return first is not None and second is not None and first.revision == second.revision


def in_words(survivor: Survivor, newest: Survivor | None, now: float) -> str:
    """Describe a host's data, and what would be lost if the cluster continued with it."""
    position = survivor.position
    if position is None:
        trouble = survivor.trouble or "its data is not known."
        return trouble if trouble.startswith(f"{survivor.name} ") else f"{survivor.name}: {trouble}"
    if survivor.foreign:
        return f"{survivor.name} holds the data of another cluster."
    when = f", written {age(now - survivor.written)} ago" if survivor.written is not None else ""
    text = f"{survivor.name} {survivor.state}: revision {grouped(position.revision)}{when}."
    if newest is None or newest.position is None:
        return text
    lost = newest.position.revision - position.revision
    if survivor.host == newest.host:
        return f"{text} Newest data."
    return f"{text} {in_revisions(lost)} behind {newest.name}." if lost > 0 else f"{text} Equally new."


@dataclass(frozen=True, slots=True)
class Gap:
    """A backup compared with the newest data.

    ``seconds`` and ``revisions`` say how far the backup is behind. They are negative if it is ahead, and None
    if unknown. ``comparable`` is False for an incomplete backup or one from another cluster. ``backup_age``
    in seconds is the only duration that is shown for a loss, both here and at the last gate.
    """

    stamp: str
    sentence: str
    seconds: float | None = None
    revisions: int | None = None
    comparable: bool = True
    backup_age: float | None = None

    @property
    def loss(self) -> str:
        """Data that restoring this backup would lose, in a few words."""
        if not self.behind:
            return "nothing"
        ago = self.describe_age()
        if self.revisions is None or skipped(self.revisions):
            return f"all writes of the last {ago}" if ago else "an unknown number of writes"
        return f"{in_revisions(self.revisions)} ({ago})" if ago else in_revisions(self.revisions)

    def describe_age(self) -> str:
        """Return the backup's age if data is known to have been written after it, otherwise ""."""
        is_older = self.seconds is not None and self.seconds > 0
        return age(self.backup_age) if is_older and self.backup_age is not None else ""

    @property
    def behind(self) -> bool:
        """Whether the backup lacks data that the host has; True if unknown."""
        if self.revisions is not None:
            return self.revisions > 0
        return self.seconds is None or self.seconds > 0


def gap(backup: Backup, newest: Survivor | None, *, foreign: bool | None, now: float) -> Gap:
    """Compare ``backup`` with the data of ``newest``, if any was found.

    ``foreign`` says whether the backup is from another cluster, and is None if that is unknown.
    """
    name = label(backup, now)
    first = f"{name[0].upper()}{name[1:]}"
    if foreign:
        return Gap(backup.stamp, f"{first} is from another cluster.", comparable=False)
    if not backup.complete:
        return Gap(backup.stamp, f"{first} is incomplete.", comparable=False)
    if newest is None:
        return Gap(backup.stamp, f"{first}: loss unknown, no etcd data found.")
    position = newest.position
    seconds = revisions = None
    if backup.taken is not None and newest.written is not None:
        seconds = newest.written - backup.taken
    if not counts_on(backup, newest):
        if seconds is not None and seconds <= 0:
            # The histories differ, so a later time does not show that the backup has every write.
            seconds = None
    elif backup.revision is not None and position is not None:
        revisions = position.revision - backup.revision
    result = Gap(backup.stamp, "", seconds, revisions, backup_age=backup.age(now))
    if revisions is not None and revisions < 0:
        text = f"{first} is {in_revisions(-revisions)} ahead of {newest.name}."
    elif not result.behind:
        text = f"{first} has everything that {newest.name} has."
    else:
        text = f"{first} lacks {result.loss} that {newest.name} has."
    return replace(result, sentence=text)


def counts_on(backup: Backup, newest: Survivor | None) -> bool:
    """Return whether the revisions of the backup and the surviving data can be compared.

    A restore changes every member ID, and the new cluster continues from an older or a bumped revision.
    """
    then = {member.id for member in backup.manifest.members} if backup.manifest else set()
    now = set(newest.position.members) if newest and newest.position else set()
    return not (then and now) or bool(then & now)


def label(backup: Backup, now: float) -> str:
    """Return a label such as ``backup 02:00``, which includes the date unless the backup is from today."""
    if backup.taken is None:
        return f"backup {backup.stamp}"
    when, today = datetime.fromtimestamp(backup.taken), datetime.fromtimestamp(now)
    day = "" if when.date() == today.date() else f"{when:%Y-%m-%d} "
    return f"backup {day}{when:%H:%M}"
