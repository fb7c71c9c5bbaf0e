"""Rules about disk space, and about alarms that make the API reject writes."""

from collections.abc import Iterator

from etcdtui.advice_text import Advice, ShellCommand, punctuate
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.health import HealthLevel, list_blocking_nospace_members
from etcdtui.model.obstacles.obstacle import DISK_RESERVE_BYTES, Obstacle, ObstacleKind
from etcdtui.model.obstacles.situation import Situation, list_ids
from etcdtui.model.obstacles.votes import is_reported_corrupt
from etcdtui.text import format_size


def require_room_for_copy(situation: Situation) -> Iterator[Obstacle]:
    """Check the target's disk or, without a target, that of every voter. An old reading still counts."""
    for row in [situation.target] if situation.target else situation.voters:
        facts = row.host.facts.value if row.host else None
        disk = facts.data_disk if facts else None
        if disk and row.is_current and row.status and disk.free < row.status.db_in_use + DISK_RESERVE_BYTES:
            yield Obstacle(
                Refusal.DISK_FULL,
                f"the new database file of {row.member.label} needs {format_size(row.status.db_in_use)}, "
                f"but only {format_size(disk.free)} is free",
                Advice("Free up space on its host. To see what uses it:", ShellCommand("sudo du -xh /var")),
                (row.member.id,),
            )


def warn_of_nospace_for_debug_pods(situation: Situation) -> Iterator[Obstacle]:
    return _warn_of_nospace(situation, needs_operator=False)


def warn_of_alarms_for_operator(situation: Situation) -> Iterator[Obstacle]:
    health = situation.health
    if any(row.status.corrupt_members for row in health.members if row.is_current and row.status):
        rows = [row for row in health.members if row is not situation.target]
        corrupt_ids = list_ids(row for row in rows if is_reported_corrupt(health, row))
        yield _make_alarm_warning(situation, "CORRUPT", "Clear it first", "replace", corrupt_ids)
    yield from _warn_of_nospace(situation, needs_operator=True)


def _warn_of_nospace(situation: Situation, *, needs_operator: bool) -> Iterator[Obstacle]:
    view, health = situation.view, situation.health
    rows = list_blocking_nospace_members(view, health, needs_operator=needs_operator)
    # The count of healthy members does not decide: one whose certificate is rejected may still vote.
    if rows and health.level is not HealthLevel.NO_QUORUM:
        yield _make_alarm_warning(situation, "NOSPACE", "Free space first", "maintenance", list_ids(rows))


def _make_alarm_warning(
    situation: Situation, alarm: str, remedy: str, page: str, member_ids: tuple[int, ...]
) -> Obstacle:
    reason = f"its steps write to the API, which fails during a {alarm} alarm"
    hint = Advice(punctuate(remedy, ":"), situation.view.hints.format_help_command(page))
    return Obstacle(Refusal.ALARM, reason, hint, member_ids, ObstacleKind.WARNING)
