"""Decides which backups may be removed, by count, age and generation. If in doubt, it keeps them. Pure."""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Hashable, Iterable, Sequence
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, timedelta, tzinfo
from typing import Any, Final

from etcdtui.model.backups.origin import Origin


@dataclass(frozen=True, slots=True)
class Rule:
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
    def empty(self) -> bool:
        return not (self.count or self.days or self.daily or self.weekly or self.monthly)


WORDS = {"last": "count", "days": "days", "daily": "daily", "weekly": "weekly", "monthly": "monthly"}
"""Maps the keys of a rule on the command line and in the configuration to its field names."""


def rule_of_words(text: str) -> Rule:
    """Parse ``last=7,days=1.5,weekly=4``, or a plain number of newest backups. Raises ValueError."""
    if _NUMBER.fullmatch(text.strip()):
        text = f"last={text.strip()}"
    parts: dict[str, Any] = {}
    for part in text.split(","):
        word, equals, number = part.strip().partition("=")
        if not equals or not _NUMBER.fullmatch(number) or not math.isfinite(float(number)):
            raise ValueError(f"{part.strip()!r} is not a valid rule; write it as last=7,daily=7")
        if word not in WORDS:
            raise ValueError(f"{word!r} is not a retention setting; choose from {', '.join(WORDS)}")
        if word != "days" and "." in number:
            raise ValueError(f"{word} must be a whole number, 0 or more")
        if WORDS[word] in parts:
            raise ValueError(f"{word} is given more than once")
        parts[WORDS[word]] = float(number) if word == "days" else int(number)
    return Rule(**parts)


# Stricter than float() and int(): ASCII digits only, and a limited number of them.
_NUMBER = re.compile(r"[0-9]{1,400}(?:\.[0-9]{1,400})?")


_NOT_OURS: Final = {
    Origin.BEFORE_RESTORE: "is from before a restore",
    Origin.OTHER: "is from another cluster",
    Origin.UNKNOWN: "is from an unknown cluster",
}


@dataclass(frozen=True, slots=True)
class Kept:
    """A backup in one location, with the facts that a retention rule needs. ``key`` identifies it to the
    caller.

    ``taken_at`` is in epoch seconds, or None if neither the name nor the manifest has a date. ``recognised``
    means that it contains only backup files, and ``busy`` that it is being written or copied. ``dirty`` means
    that it was taken with --force while the cluster was changing. ``failed_rehearsal`` is set if a rehearsal
    of any copy failed. ``backup_id`` is the same for all copies of one backup, or None if there is only one.
    """

    key: Hashable
    taken: float | None
    origin: Origin
    proven: bool = False
    recognised: bool = True
    complete: bool = True
    busy: bool = False
    dirty: bool = False
    doubted: bool = False
    backup: Hashable = None


@dataclass(frozen=True, slots=True)
class Ruling:
    """The decision about one backup. Each reason completes a sentence that starts with the backup's name."""

    backup: Kept
    reasons: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Doomed:
    """The backups to keep and to remove, newest first, with those of unknown age last."""

    keep: tuple[Ruling, ...] = field(default=())
    delete: tuple[Ruling, ...] = field(default=())


def doomed(sets: Iterable[Kept], rule: Rule, now: float, zone: tzinfo | None = UTC) -> Doomed:
    """Apply the rule to all backups of one location.

    ``now`` is in epoch seconds. Days and weeks start in ``zone``, where None is the local time zone with
    daylight saving time. The rule only counts complete, verified and clean backups of this cluster, so other
    backups never use up a slot.

    These are always kept: the last verified backup, backups of any other origin, unrecognised files, backups
    without a date or with one in the future, those that failed a rehearsal, and those being written.
    Incomplete, unverified and dirty backups are only removed if a newer verified one is kept and ``days``
    does not protect them.
    """
    everything = sorted(sets, key=lambda b: (b.taken is not None, b.taken or 0.0), reverse=True)
    reasons: dict[int, list[str]] = {i: _always(b, now) for i, b in enumerate(everything)}
    ours = [i for i, b in enumerate(everything) if not reasons[i]]
    proven = [i for i in ours if _counts(everything[i])]
    if proven:
        reasons[proven[0]].append("is the last verified backup")
    for index in ours:
        if rule.empty:
            reasons[index].append("is kept because the rule is empty")
        elif not proven:
            reasons[index].append("is kept because no clean backup here is verified")
        elif rule.days and now - _taken(everything[index]) < rule.days * 86400:
            reasons[index].append(f"is younger than {rule.days:g} days")
    # Only verified backups use up slots, and several copies of one backup use up only one.
    first = _first_copies(everything, proven)
    distinct = [i for i in proven if first[i] == i]
    candidates = [(i, datetime.fromtimestamp(_taken(everything[i]), zone)) for i in distinct]
    for index in distinct[: rule.count or 0]:
        reasons[index].append(f"is one of the {rule.count} newest verified")
    for name, many, period in _PERIODS:
        _generations(candidates, getattr(rule, many), name, period, reasons)
    for index in proven:
        if first[index] != index and reasons[first[index]]:
            reasons[index].append("is another copy of one that is kept")
    # Backups newer than the last verified one may still be verified.
    for index in ours:
        if proven and index < proven[0]:
            reasons[index].append("is newer than the last verified backup")
    keep = tuple(Ruling(b, tuple(reasons[i])) for i, b in enumerate(everything) if reasons[i])
    gone = tuple(Ruling(b, (_why(b, rule),)) for i, b in enumerate(everything) if not reasons[i])
    return Doomed(keep, gone)


def _counts(backup: Kept) -> bool:
    """Return whether the backup is verified, complete and clean. A rule only counts such backups."""
    return backup.proven and backup.complete and not backup.dirty


def _first_copies(backups: Sequence[Kept], proven: Sequence[int]) -> dict[int, int]:
    """Map the index of each verified backup to the index of the first copy of the same backup."""
    seen: dict[Hashable, int] = {}
    return {i: i if backups[i].backup is None else seen.setdefault(backups[i].backup, i) for i in proven}


def _always(backup: Kept, now: float) -> list[str]:
    """Return the reasons to keep a backup regardless of the rule."""
    reasons = []
    if not backup.recognised:
        reasons.append("contains other files")
    if backup.busy:
        reasons.append("is being written")
    if backup.doubted:
        reasons.append("failed a rehearsal")
    if backup.origin is not Origin.THIS:
        reasons.append(_NOT_OURS[backup.origin])
    if backup.taken is None:
        reasons.append("has no date")
    elif backup.taken > now:
        reasons.append("is dated in the future")
    return reasons


def _generations(
    candidates: list[tuple[int, datetime]],
    many: int,
    name: str,
    period: Callable[[datetime], Hashable],
    reasons: dict[int, list[str]],
) -> None:
    """Keep the newest backup of each of the last ``period_count`` periods that have one."""
    seen: set[Hashable] = set()
    for index, when in candidates:
        if len(seen) >= many:
            return
        if period(when) not in seen:
            seen.add(period(when))
            reasons[index].append(f"is the newest of its {name}")


def _monday(when: datetime) -> date:
    return when.date() - timedelta(days=when.weekday())


_PERIODS: tuple[tuple[str, str, Callable[[datetime], Hashable]], ...] = (
    ("day", "daily", datetime.date),
    ("week", "weekly", _monday),
    ("month", "monthly", lambda when: (when.year, when.month)),
)


def _taken(backup: Kept) -> float:
    assert backup.taken is not None
    return backup.taken


def _why(backup: Kept, rule: Rule) -> str:
    if not backup.complete:
        return "is incomplete, and newer verified ones are kept"
    if not backup.proven:
        return "is not verified, and newer verified ones are kept"
    if backup.dirty:
        return "is possibly dirty, and newer clean ones are kept"
    wanted = [
        f"the {rule.count} newest" if rule.count else "",
        f"those of the last {rule.days:g} days" if rule.days else "",
        *(f"the {n} {name}" for name in ("daily", "weekly", "monthly") if (n := getattr(rule, name))),
    ]
    return f"is not among {' or '.join(w for w in wanted if w)}"
