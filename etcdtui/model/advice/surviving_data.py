"""Which member has the newest data, and what a different choice or a backup would lose. Pure.

Raft applies the same entries in the same order on every member, and only entries that a quorum has. So
among members of one cluster, the one that has applied more has everything that the others have. They are
ordered by the term of the last applied entry (if all report it), its index, and the key revision. The
present term of a running member is ignored: it grows with each election even without a quorum, and in etcd
3.4 on a member that is merely cut off.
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
    """Progress of a member's data.

    ``index`` and ``term`` belong to the last applied raft entry (consistent index); None if the data lacks
    them: the term before etcd 3.5, both before the first write. ``members``: IDs.
    """

    index: int | None
    revision: int
    term: int | None = None
    members: tuple[int, ...] = ()
    version: str = ""  # of the cluster, for example 3.5.0


@dataclass(frozen=True, slots=True)
class Survivor:
    """etcd data of one host.

    ``running``: its member responds and reports ``position``; otherwise this was read from disk.
    ``written``: epoch seconds of the last write.
    """

    name: str
    host: str
    running: bool = False
    position: Position | None = None
    written: float | None = None
    size: int = 0  # database size in bytes
    counting: int | None = None  # present raft term of a running member
    foreign: bool = False  # data of another cluster
    trouble: str = ""  # sentence that says why the data is unknown
    absent: bool = False  # the host has no data
    unread: bool = False  # it may have intact data, which could not be read
    cannot_start: bool = False  # by its diagnosis, etcd ends over this data at every start

    @property
    def usable(self) -> bool:
        return self.position is not None and not self.foreign

    @property
    def state(self) -> str:
        """State in words."""
        if self.running:
            return "answers"
        if self.cannot_start:
            return "cannot start with its data"
        return "does not answer" if self.position is not None else "is not known"


def rank(survivors: Iterable[Survivor]) -> tuple[Survivor, ...]:
    """Order by newest data; incomparable data comes last."""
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
    """The host with the newest data; among equals a running member."""
    ranked = [s for s in rank(survivors) if s.usable]
    if not ranked:
        return None
    equal = [s for s in ranked if _same(s, ranked[0])]
    return next((s for s in equal if s.running), ranked[0])


def _same(one: Survivor, other: Survivor) -> bool:
    first, second = one.position, other.position
    return first is not None and second is not None and first.revision == second.revision


def in_words(survivor: Survivor, newest: Survivor | None, now: float) -> str:
    """Description of one host's data, and the loss if the cluster continued with it."""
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
    return f"{text} {in_revisions(lost)} behind {newest.name}." if lost > 0 else f"{text} As new."


@dataclass(frozen=True, slots=True)
class Gap:
    """A backup compared with the newest data.

    ``seconds`` and ``revisions``: how far the backup is behind; negative if ahead, None if unknown.
    ``comparable`` is False for a backup of another cluster, and for an incomplete one. ``backup_age``
    in seconds is the one duration that is shown of a loss, here as at the last gate.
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
        return f"{in_revisions(self.revisions)}{f' ({ago})' if ago else ''}"

    def describe_age(self) -> str:
        """The backup's age, if the data is known to have been written after it; else empty."""
        is_older = self.seconds is not None and self.seconds > 0
        return age(self.backup_age) if is_older and self.backup_age is not None else ""

    @property
    def behind(self) -> bool:
        """Whether the backup lacks data that the host has; True if unknown."""
        if self.revisions is not None:
            return self.revisions > 0
        return self.seconds is None or self.seconds > 0


def gap(backup: Backup, newest: Survivor | None, *, foreign: bool | None, now: float) -> Gap:
    """Compare ``backup`` with the data of ``newest``, if any was found. ``foreign``: the result of
    ``foreign_to``."""
    name = label(backup, now)
    first = f"{name[0].upper()}{name[1:]}"
    if foreign:
        return Gap(backup.stamp, f"{first} is of another cluster.", comparable=False)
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
            seconds = None  # of two histories: a later time does not show that the backup has every write
    elif backup.revision is not None and position is not None:
        revisions = position.revision - backup.revision
    result = Gap(backup.stamp, "", seconds, revisions, backup_age=backup.age(now))
    if revisions is not None and revisions < 0:
        text = f"{first} is {in_revisions(-revisions)} ahead of {newest.name}."
    elif not result.behind:
        text = f"{first} loses nothing that {newest.name} has."
    else:
        text = f"{first} loses {result.loss} that {newest.name} has."
    return replace(result, sentence=text)


def counts_on(backup: Backup, newest: Survivor | None) -> bool:
    """Whether the revisions of both are comparable. A restore changes every member ID, and the new cluster
    counts from an older revision or from a raised one."""
    then = {member.id for member in backup.manifest.members} if backup.manifest else set()
    now = set(newest.position.members) if newest and newest.position else set()
    return not (then and now) or bool(then & now)


def label(backup: Backup, now: float) -> str:
    """For example ``backup 02:00``, with the date unless it is from today."""
    if backup.taken is None:
        return f"backup {backup.stamp}"
    when, today = datetime.fromtimestamp(backup.taken), datetime.fromtimestamp(now)
    day = "" if when.date() == today.date() else f"{when:%Y-%m-%d} "
    return f"backup {day}{when:%H:%M}"
