"""Decides what defragmentation would gain, in which order to do it, and whether it can start now. Pure."""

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

# Below either limit, a defragmentation is not worth pausing the member.
LEAST_GAIN = 8 << 20
LEAST_SHARE = 0.1
ROOM = 64 << 20  # must stay free in addition to the new file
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
    """Return the database size that the member currently reports, or None if it is unknown."""
    if not row.current or row.status is None:
        return None
    return DatabaseSize(row.status.db_size, row.status.db_in_use)


def in_turn(health: ClusterHealth) -> tuple[MemberHealth, ...]:
    """Return the voters in the order of defragmentation: largest gain first, and the leader last."""

    def rank(row: MemberHealth) -> tuple[bool, int, str]:
        database = database_of(row)
        return row.role == "leader", -database.gain if database else 0, row.member.label

    return tuple(sorted((row for row in health.members if not row.member.learner), key=rank))


def may_defragment(
    view: ClusterView, member_id: int, *, out_of_space: bool = False, leads: bool = False
) -> CheckResult:
    """Check whether this member can be paused for a defragmentation now.

    ``out_of_space`` means that the goal is to clear the NOSPACE alarm, so the alarm is no obstacle.
    ``leadership_moves`` means that leadership is moved away first.
    """
    health = judge(view)
    row = health.member(member_id)
    if row is None:
        return CheckResult(False, f"The member list has no member {member_id:x}.")
    for code, reason in _list_obstacles(view, health, row, out_of_space, leads):
        return CheckResult(False, f"Cannot defragment {row.member.label} now: {reason}", code=code)
    return CheckResult(True, "All members are healthy and caught up with the leader.")


def _list_obstacles(
    view: ClusterView, health: ClusterHealth, row: MemberHealth, out_of_space: bool, leads: bool
) -> Iterator[tuple[Refusal, str]]:
    """Yield each reason not to defragment the member, with what to do about it."""
    if view.members.current(view.now, FRESH_ETCDCTL) is None:
        yield Refusal.STALE_DATA, "the member list is not available. Try again when it is shown."
    # Replacing the member is no alternative, because that writes to the API, which the alarm blocks.
    last = f" If it is gone for good, free space manually: {name_page('maintenance')}" if out_of_space else ""
    for one in health.members:
        name = one.member.label
        if one.member.learner:
            yield (
                Refusal.QUORUM_AT_RISK,
                f"{name} is a learner. Wait until it is promoted, or diagnose it.{last}",
            )
        elif not one.current or not (one.well or (out_of_space and is_only_full(one))):
            yield Refusal.QUORUM_AT_RISK, f"{name} {in_words(one.state)}. Repair it first.{last}"
        elif one.lag is None:
            yield Refusal.STALE_DATA, f"the raft lag of {name} is unknown. Try again."
        elif one.lag > LAGGING:
            behind = f"{name} is {grouped(one.lag)} entries behind the leader."
            yield (
                Refusal.QUORUM_AT_RISK,
                f"{behind} Wait for it to catch up, or diagnose it ({name_diagnosis('its row')}).",
            )
    if not leads and row.role == "leader" and len(health.members) > 1:
        yield (
            Refusal.MEMBER_LEADS,
            "it is the leader, so every write would wait for it. End this run and start again.",
        )
    facts = row.host.facts.value if row.host else None
    disk, database = facts.data_disk if facts else None, database_of(row)
    if disk is not None and database is not None and disk.free < database.used + ROOM:
        lack = f"its new database file needs {size(database.used)}, but only {size(disk.free)} is free."
        yield Refusal.DISK_FULL, f"{lack} Free up space on its host. To see what uses it: sudo du -xh /var"


def is_only_full(row: MemberHealth) -> bool:
    """Return whether the NOSPACE alarm is this member's only problem."""
    return row.state is MemberState.ALARM and row.status is not None and row.status.alarms == (NOSPACE,)


def defects(health: ClusterHealth) -> tuple[str, ...]:
    """Describe each known defect of the running etcd versions that a defragmentation can trigger."""
    versions = sorted({row.status.version for row in health.members if row.status})
    found = ((version, defragmentation_defect(version)) for version in versions)
    return tuple(
        f"etcd {clean(version, 40)}: {defect.summary} ({defect.issue}). {defect.advice}"
        for version, defect in found
        if defect is not None
    )
