"""Decides what defragmentation would gain, in which order to do it, and whether it can start now. Pure."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.hints import HintStyle
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.etcd_versions import find_defrag_defect
from etcdtui.model.cluster.health import ClusterHealth, MemberHealth, describe_member_state
from etcdtui.model.cluster.member_state import MAX_LAG_ENTRIES
from etcdtui.model.cluster.view import ETCDCTL_MAX_AGE_SECONDS, ClusterView
from etcdtui.text import format_number, format_size, sanitize

# Below either limit, a defragmentation is not worth pausing the member.
MIN_GAIN_BYTES = 8 << 20
MIN_GAIN_RATIO = 0.1
DISK_RESERVE_BYTES = 64 << 20  # must stay free in addition to the new file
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
    def is_worth_defragmenting(self) -> bool:
        return self.gain >= MIN_GAIN_BYTES and self.gain >= MIN_GAIN_RATIO * self.file

    @property
    def description(self) -> str:
        return f"{format_size(self.file)}, {format_size(self.gain)} of it free"


def get_database_size(row: MemberHealth) -> DatabaseSize | None:
    """Return the database size that the member currently reports, or None if it is unknown."""
    if not row.is_current or row.status is None:
        return None
    return DatabaseSize(row.status.db_size, row.status.db_in_use)


def order_for_defragmentation(health: ClusterHealth) -> tuple[MemberHealth, ...]:
    """Return the voters in the order of defragmentation: largest gain first, and the leader last."""

    def sort_key(row: MemberHealth) -> tuple[bool, int, str]:
        database = get_database_size(row)
        gain = database.gain if database else 0
        return row.role == "leader", -gain, row.member.label

    return tuple(sorted((row for row in health.members if not row.member.learner), key=sort_key))


def check_defragmentation(view: ClusterView, member_id: int, *, out_of_space: bool = False) -> CheckResult:
    """Check whether this member can be paused for a defragmentation now.

    ``out_of_space`` means that the goal is to clear the NOSPACE alarm, so the alarm is no obstacle.
    The member may be the leader, because leadership is moved away first.
    """
    health = assess_cluster(view).health
    row = health.find_member(member_id)
    if row is None:
        return CheckResult(False, f"The member list has no member {member_id:x}.")
    # Only the first obstacle is reported.
    for code, reason in _list_obstacles(view, health, row, out_of_space):
        return CheckResult(False, f"Cannot defragment {row.member.label} now: {reason}", code=code)
    return CheckResult(True, "All members are healthy and caught up with the leader.")


def _list_obstacles(
    view: ClusterView, health: ClusterHealth, row: MemberHealth, out_of_space: bool
) -> Iterator[tuple[Refusal, str]]:
    """Yield each reason not to defragment the member, with what to do about it."""
    if view.members.get_if_fresh(view.now, ETCDCTL_MAX_AGE_SECONDS) is None:
        yield Refusal.STALE_DATA, "the member list is not available. Try again when it is shown."
    # Replacing the member is no alternative, because that writes to the API, which the alarm blocks.
    manual_hint = (
        f" If it is gone for good, free space manually: {view.hints.format_help_command('maintenance')}"
        if out_of_space
        else ""
    )
    for other in health.members:
        name = other.member.label
        is_healthy_enough = other.is_healthy or (out_of_space and other.has_only_nospace_alarm)
        if other.member.learner:
            yield (
                Refusal.QUORUM_AT_RISK,
                f"{name} is a learner. Wait until it is promoted, or diagnose it.{manual_hint}",
            )
        elif not other.is_current or not is_healthy_enough:
            yield (
                Refusal.QUORUM_AT_RISK,
                f"{name} {describe_member_state(other.state)}. Repair it first.{manual_hint}",
            )
        elif other.lag is None:
            yield Refusal.STALE_DATA, f"the raft lag of {name} is unknown. Try again."
        elif other.lag > MAX_LAG_ENTRIES:
            lag_message = f"{name} is {format_number(other.lag)} entries behind the leader."
            yield (
                Refusal.QUORUM_AT_RISK,
                f"{lag_message} Wait for it to catch up, "
                f"or diagnose it ({view.hints.format_diagnosis_hint('its row')}).",
            )
    facts = row.host.facts.value if row.host else None
    disk = facts.data_disk if facts else None
    database = get_database_size(row)
    if disk is not None and database is not None and disk.free < database.used + DISK_RESERVE_BYTES:
        shortage = (
            f"its new database file needs {format_size(database.used)}, "
            f"but only {format_size(disk.free)} is free."
        )
        yield (
            Refusal.DISK_FULL,
            f"{shortage} Free up space on its host. To see what uses it: sudo du -xh /var",
        )


def describe_known_defects(health: ClusterHealth, hints: HintStyle) -> tuple[str, ...]:
    """Describe each known defect of the running etcd versions that a defragmentation can trigger."""
    versions = sorted({row.status.version for row in health.members if row.status})
    defect_by_version = ((version, find_defrag_defect(version)) for version in versions)
    return tuple(
        f"etcd {sanitize(version, 40)}: {defect.summary} ({defect.issue}). {defect.format_advice(hints)}"
        for version, defect in defect_by_version
        if defect is not None
    )
