"""Decides which backups may be removed, by count, age and generation. If in doubt, it keeps them. Pure."""

import math
import re
from collections.abc import Callable, Hashable, Iterable, Sequence
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, timedelta, tzinfo
from typing import Any, Final

from etcdtui.model.backups.origin import Origin

SECONDS_PER_DAY: Final = 86400
MANUAL_REMOVAL_CAUTION: Final = "Keep the newest backup, and any that an open restore uses."
"""It follows all advice to delete backups by hand."""


@dataclass(frozen=True, slots=True)
class RetentionRule:
    """A retention rule. A backup is kept if any part matches it. None and 0 match nothing.

    ``count`` keeps that many of the newest backups, and ``days`` keeps all that are younger. ``daily``,
    ``weekly`` and ``monthly`` keep the newest backup of each of the last N days, weeks or months that have
    one. An empty rule keeps everything.
    """

    count: int | None = None
    days: float | None = None
    daily: int = 0
    weekly: int = 0
    monthly: int = 0

    def __post_init__(self) -> None:
        for name in ("count", "days", "daily", "weekly", "monthly"):
            if (getattr(self, name) or 0) < 0:
                raise ValueError(f"{name} of a retention rule cannot be less than 0")

    @property
    def is_empty(self) -> bool:
        return not (self.count or self.days or self.daily or self.weekly or self.monthly)

    def widen(self, other: RetentionRule) -> RetentionRule:
        """Return the rule with the larger value of each part."""
        return RetentionRule(
            max(self.count or 0, other.count or 0) or None,
            max(self.days or 0, other.days or 0) or None,
            max(self.daily, other.daily),
            max(self.weekly, other.weekly),
            max(self.monthly, other.monthly),
        )


RULE_FIELD_BY_KEY = {
    "last": "count",
    "days": "days",
    "daily": "daily",
    "weekly": "weekly",
    "monthly": "monthly",
}
"""Maps the keys of a rule on the command line and in the configuration to its field names."""


def parse_retention_rule(text: str) -> RetentionRule:
    """Parse ``last=7,days=1.5,weekly=4``, or a plain number of newest backups. Raises ValueError."""
    if _NUMBER_PATTERN.fullmatch(text.strip()):
        text = f"last={text.strip()}"
    values: dict[str, Any] = {}
    for part in text.split(","):
        key, equals, number = part.strip().partition("=")
        if not equals or not _NUMBER_PATTERN.fullmatch(number) or not math.isfinite(float(number)):
            raise ValueError(f"{part.strip()!r} is not a valid rule; write it as last=7,daily=7")
        if key not in RULE_FIELD_BY_KEY:
            raise ValueError(
                f"{key!r} is not a retention setting; choose from {', '.join(RULE_FIELD_BY_KEY)}"
            )
        if key != "days" and "." in number:
            raise ValueError(f"{key} must be a whole number, 0 or more")
        if RULE_FIELD_BY_KEY[key] in values:
            raise ValueError(f"{key} is given more than once")
        values[RULE_FIELD_BY_KEY[key]] = float(number) if key == "days" else int(number)
    return RetentionRule(**values)


# Stricter than float() and int(): ASCII digits only, and a limited number of them.
_NUMBER_PATTERN = re.compile(r"[0-9]{1,400}(?:\.[0-9]{1,400})?")


_KEEP_REASON_BY_ORIGIN: Final = {
    Origin.BEFORE_RESTORE: "is from before a restore",
    Origin.OTHER: "is from another cluster",
    Origin.UNKNOWN: "is from an unknown cluster",
}


@dataclass(frozen=True, slots=True)
class RetentionCandidate:
    """A backup in one location, with the facts that a retention rule needs. ``key`` identifies it to the
    caller.

    ``taken_at`` is in epoch seconds, or None if neither the name nor the manifest has a date. ``recognised``
    means that it contains only backup files, and ``busy`` that it is being written or copied. ``dirty`` means
    that it was taken with --force while the cluster was changing. ``failed_rehearsal`` is set if a rehearsal
    of any copy failed. ``backup_id`` is the same for all copies of one backup, or None if there is only one.
    """

    key: Hashable
    taken_at: float | None
    origin: Origin
    verified: bool = False
    recognised: bool = True
    complete: bool = True
    busy: bool = False
    dirty: bool = False
    failed_rehearsal: bool = False
    backup_id: Hashable = None


@dataclass(frozen=True, slots=True)
class RetentionDecision:
    """The decision about one backup. Each reason completes a sentence that starts with the backup's name."""

    backup: RetentionCandidate
    reasons: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class RetentionResult:
    """The backups to keep and to remove, newest first, with those of unknown age last."""

    keep: tuple[RetentionDecision, ...] = field(default=())
    delete: tuple[RetentionDecision, ...] = field(default=())


def apply_retention_rule(
    backups: Iterable[RetentionCandidate], rule: RetentionRule, now: float, zone: tzinfo | None = UTC
) -> RetentionResult:
    """Apply the rule to all backups of one location.

    ``now`` is in epoch seconds. Days and weeks start in ``zone``, where None is the local time zone with
    daylight saving time. The rule only counts complete, verified and clean backups of this cluster, so other
    backups never use up a slot.

    These are always kept: the last verified backup, backups of any other origin, unrecognised files, backups
    without a date or with one in the future, those that failed a rehearsal, and those being written.
    Incomplete, unverified and dirty backups are only removed if a newer verified one is kept and ``days``
    does not protect them.
    """
    ordered = sorted(
        backups, key=lambda backup: (backup.taken_at is not None, backup.taken_at or 0.0), reverse=True
    )
    # Below, a backup is known by its index in ``ordered``, so a lower index is newer. A backup that ends up
    # without any reason to keep it is removed.
    reasons: dict[int, list[str]] = {
        i: _list_unconditional_keep_reasons(backup, now) for i, backup in enumerate(ordered)
    }
    eligible = [i for i, backup in enumerate(ordered) if not reasons[i]]
    verified = [i for i in eligible if _is_reliable(ordered[i])]
    if verified:
        reasons[verified[0]].append("is the last verified backup")
    for index in eligible:
        if rule.is_empty:
            reasons[index].append("is kept because the rule is empty")
        elif not verified:
            reasons[index].append("is kept because no clean backup here is verified")
        elif rule.days and now - _get_time_taken(ordered[index]) < rule.days * SECONDS_PER_DAY:
            reasons[index].append(f"is younger than {rule.days:g} days")
    # Only verified backups use up slots, and several copies of one backup use up only one.
    first_copy = _map_to_first_copies(ordered, verified)
    distinct = [i for i in verified if first_copy[i] == i]
    candidates = [(i, datetime.fromtimestamp(_get_time_taken(ordered[i]), zone)) for i in distinct]
    for index in distinct[: rule.count or 0]:
        reasons[index].append(f"is one of the {rule.count} newest verified")
    for period_name, rule_field, get_period in _PERIODS:
        _keep_newest_per_period(candidates, getattr(rule, rule_field), period_name, get_period, reasons)
    for index in verified:
        if first_copy[index] != index and reasons[first_copy[index]]:
            reasons[index].append("is another copy of one that is kept")
    # Backups newer than the last verified one may still be verified.
    for index in eligible:
        if verified and index < verified[0]:
            reasons[index].append("is newer than the last verified backup")
    keep = tuple(
        RetentionDecision(backup, tuple(reasons[i])) for i, backup in enumerate(ordered) if reasons[i]
    )
    delete = tuple(
        RetentionDecision(backup, (_describe_removal_reason(backup, rule),))
        for i, backup in enumerate(ordered)
        if not reasons[i]
    )
    return RetentionResult(keep, delete)


def _is_reliable(backup: RetentionCandidate) -> bool:
    """Return whether the backup is verified, complete and clean. A rule only counts such backups."""
    return backup.verified and backup.complete and not backup.dirty


def _map_to_first_copies(backups: Sequence[RetentionCandidate], verified: Sequence[int]) -> dict[int, int]:
    """Map the index of each verified backup to the index of the first copy of the same backup."""
    first_index_by_backup: dict[Hashable, int] = {}
    first_copies: dict[int, int] = {}
    for index in verified:
        backup_id = backups[index].backup_id
        if backup_id is None:  # it has only one copy
            first_copies[index] = index
        else:
            first_copies[index] = first_index_by_backup.setdefault(backup_id, index)
    return first_copies


def _list_unconditional_keep_reasons(backup: RetentionCandidate, now: float) -> list[str]:
    """Return the reasons to keep a backup regardless of the rule."""
    reasons = []
    if not backup.recognised:
        reasons.append("contains other files")
    if backup.busy:
        reasons.append("is being written")
    if backup.failed_rehearsal:
        reasons.append("failed a rehearsal")
    if backup.origin is not Origin.THIS:
        reasons.append(_KEEP_REASON_BY_ORIGIN[backup.origin])
    if backup.taken_at is None:
        reasons.append("has no date")
    elif backup.taken_at > now:
        reasons.append("is dated in the future")
    return reasons


def _keep_newest_per_period(
    candidates: list[tuple[int, datetime]],
    period_count: int,
    period_name: str,
    get_period: Callable[[datetime], Hashable],
    reasons: dict[int, list[str]],
) -> None:
    """Keep the newest backup of each of the last ``period_count`` periods that have one.

    ``candidates`` are sorted newest first. A backup is kept by adding a reason to ``reasons``.
    """
    covered_periods: set[Hashable] = set()
    for index, taken_at in candidates:
        if len(covered_periods) >= period_count:
            return
        if get_period(taken_at) not in covered_periods:
            covered_periods.add(get_period(taken_at))
            reasons[index].append(f"is the newest of its {period_name}")


def _get_week_start(taken_at: datetime) -> date:
    return taken_at.date() - timedelta(days=taken_at.weekday())


_PERIODS: tuple[tuple[str, str, Callable[[datetime], Hashable]], ...] = (
    ("day", "daily", datetime.date),
    ("week", "weekly", _get_week_start),
    ("month", "monthly", lambda taken_at: (taken_at.year, taken_at.month)),
)


def _get_time_taken(backup: RetentionCandidate) -> float:
    assert backup.taken_at is not None
    return backup.taken_at


def _describe_removal_reason(backup: RetentionCandidate, rule: RetentionRule) -> str:
    """Return why the backup is removed, as a phrase that follows its name."""
    if not backup.complete:
        return "is incomplete, and newer verified ones are kept"
    if not backup.verified:
        return "is not verified, and newer verified ones are kept"
    if backup.dirty:
        return "is possibly dirty, and newer clean ones are kept"
    kept_groups: list[str] = []
    if rule.count:
        kept_groups.append(f"the {rule.count} newest")
    if rule.days:
        kept_groups.append(f"those of the last {rule.days:g} days")
    for period, count in (("daily", rule.daily), ("weekly", rule.weekly), ("monthly", rule.monthly)):
        if count:
            kept_groups.append(f"the {count} {period}")
    return f"is not among {' or '.join(kept_groups)}"
