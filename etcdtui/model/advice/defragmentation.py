"""Defragmentation: space that each member would gain, order of members,
and whether one may start now. Pure."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from etcdtui.model.cluster.etcd_versions import defragmentation_defect
from etcdtui.model.cluster.health import ClusterHealth, MemberHealth, MemberState, in_words, judge
from etcdtui.model.cluster.member_state import LAGGING
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.cluster.view import FRESH_ETCDCTL, ClusterView
from etcdtui.model.hints import name_diagnosis, name_page
from etcdtui.refusals import Refusal
from etcdtui.text import clean, grouped, size

# bytes; with less gain, or below this share, a defragmentation is not worth the pause of the member
LEAST_GAIN = 8 << 20
LEAST_SHARE = 0.1
ROOM = 64 << 20  # bytes of disk that must stay free beside the new file
NOSPACE = "NOSPACE"


@dataclass(frozen=True, slots=True)
class DatabaseSize:
    """Database size of one member in bytes: the file, and the part in use."""

    file: int
    used: int

    @property
    def gain(self) -> int:
        """Bytes that a defragmentation returns to the disk."""
        return max(0, self.file - self.used)

    @property
    def worthwhile(self) -> bool:
        return self.gain >= LEAST_GAIN and self.gain >= LEAST_SHARE * self.file

    @property
    def sentence(self) -> str:
        return f"{size(self.file)}, {size(self.gain)} of it free"


def database_of(row: MemberHealth) -> DatabaseSize | None:
    """Current database size as the member reports it; None if unknown."""
    if not row.current or row.status is None:
        return None
    return DatabaseSize(row.status.db_size, row.status.db_in_use)


def in_turn(health: ClusterHealth) -> tuple[MemberHealth, ...]:
    """Voters in the order of defragmentation: largest gain first, the leader last."""

    def rank(row: MemberHealth) -> tuple[bool, int, str]:
        database = database_of(row)
        return row.role == "leader", -database.gain if database else 0, row.member.label

    return tuple(sorted((row for row in health.members if not row.member.learner), key=rank))


def may_defragment(
    view: ClusterView, member_id: int, *, out_of_space: bool = False, leads: bool = False
) -> CheckResult:
    """Whether this member may pause for a defragmentation now.

    ``out_of_space``: the NOSPACE alarm is the purpose, so it does not forbid it.
    ``leads``: the leadership is moved before.
    """
    health = judge(view)
    row = health.member(member_id)
    if row is None:
        return CheckResult(False, f"The member list has no member {member_id:x}.")
    for code, reason in _list_obstacles(view, health, row, out_of_space, leads):
        return CheckResult(False, f"{row.member.label} is not defragmented now: {reason}", code=code)
    return CheckResult(True, "All members are healthy and close behind the leader.")


def _list_obstacles(
    view: ClusterView, health: ClusterHealth, row: MemberHealth, out_of_space: bool, leads: bool
) -> Iterator[tuple[Refusal, str]]:
    """Each with its way on."""
    if view.members.current(view.now, FRESH_ETCDCTL) is None:
        yield Refusal.STALE_DATA, "the member list is not known now. Try again when it is shown."
    # A replacement writes to the API, and so would wait for the end of the alarm.
    last = f" If it is lost, free space by hand: {name_page('maintenance')}" if out_of_space else ""
    for one in health.members:
        name = one.member.label
        if one.member.learner:
            yield Refusal.QUORUM_AT_RISK, f"{name} is a learner. Wait until it votes, or diagnose it.{last}"
        elif not one.current or not (one.well or (out_of_space and is_only_full(one))):
            yield Refusal.QUORUM_AT_RISK, f"{name} {in_words(one.state)}. Repair that first.{last}"
        elif one.lag is None:
            yield Refusal.STALE_DATA, f"how far {name} is behind the leader is not known. Try again."
        elif one.lag > LAGGING:
            behind = f"{name} is {grouped(one.lag)} entries behind the leader."
            yield (
                Refusal.QUORUM_AT_RISK,
                f"{behind} Wait for it, or diagnose it: {name_diagnosis('its row')}.",
            )
    if not leads and row.role == "leader" and len(health.members) > 1:
        yield (
            Refusal.MEMBER_LEADS,
            "it leads, and every write would wait for it. End this run, and plan again.",
        )
    facts = row.host.facts.value if row.host else None
    disk, database = facts.data_disk if facts else None, database_of(row)
    if disk is not None and database is not None and disk.free < database.used + ROOM:
        lack = f"its new file takes {size(database.used)}, and only {size(disk.free)} are free."
        yield Refusal.DISK_FULL, f"{lack} Free space on its host: sudo du -xh /var"


def is_only_full(row: MemberHealth) -> bool:
    """Whether the alarm NOSPACE is this member's only trouble."""
    return row.state is MemberState.ALARM and row.status is not None and row.status.alarms == (NOSPACE,)


def defects(health: ClusterHealth) -> tuple[str, ...]:
    """Known defects of the running etcd versions that a defragmentation can trigger, a sentence for each."""
    versions = sorted({row.status.version for row in health.members if row.status})
    found = ((version, defragmentation_defect(version)) for version in versions)
    return tuple(
        f"etcd {clean(version, 40)}: {defect.summary} ({defect.issue}). {defect.advice}"
        for version, defect in found
        if defect is not None
    )
