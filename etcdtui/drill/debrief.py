"""Evaluates a finished drill and describes the result. This module does no I/O."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from etcdtui.drill.definitions import Danger, Drill
from etcdtui.drill.facts import RESTORES, Deed, Facts
from etcdtui.text import age, clean, counted, listed

_CHANGING = RESTORES | {"replace", "restore-undone", "leadership"}
_ENDINGS = {
    "refused": "was refused",
    "cancelled": "was cancelled",
    "failed": "failed",
    "stopped": "was stopped and not continued",
    "interrupted": "was interrupted",
    "abandoned": "was abandoned",
}


@dataclass(frozen=True, slots=True)
class Debrief:
    """The evaluation of a drill. ``outcome`` states the result, and each item of the other fields is one
    sentence.
    """

    reached: bool
    outcome: str
    causes: tuple[str, ...]
    needless: tuple[str, ...]
    walked_into: Mapping[Danger, str]
    avoided: Mapping[Danger, str]
    cure: str


def debrief(drill: Drill, facts: Facts) -> Debrief:
    lacks = facts.state.lacks(drill.nodes)
    walked = dict(_dangers(drill, facts))
    return Debrief(
        reached=not lacks,
        outcome=_outcome(facts, lacks),
        causes=tuple(_causes(drill, facts)),
        needless=tuple(_needless(drill, facts)),
        walked_into=walked,
        avoided={danger: why for danger, why in drill.dangers.items() if danger not in walked},
        cure=drill.cure,
    )


def _outcome(facts: Facts, lacks: tuple[str, ...]) -> str:
    if lacks:
        return f"The goal was not reached: {'; '.join(lacks)}."
    keys = facts.state.keys
    took = age((facts.reached if facts.reached is not None else facts.ended) - facts.began)
    told = f" All {keys.count} keys are intact (sha256 {keys.digest[:12]}…)." if keys else ""
    return f"The goal was reached after {took}.{told}"


def _causes(drill: Drill, facts: Facts) -> Iterator[str]:
    """Describe, for each affected member, whether and when a diagnosis found the cause."""
    for member, causes in drill.causes.items():
        looks = [look for look in facts.examined if look.member == member]
        right = next((look for look in looks if look.cause in causes), None)
        if right is not None:
            yield f"You found the cause after {age(right.at - facts.began)}: {member}, {right.cause.words}."
        elif looks:
            called, after = looks[0].cause.words, age(looks[0].at - facts.began)
            yield f"{member} was diagnosed after {after} as “{called}”; the cause was “{causes[0].words}”."
        else:
            yield (
                f"{member} was never diagnosed (press Enter on its row). The cause was “{causes[0].words}”."
            )


def _needless(drill: Drill, facts: Facts) -> Iterator[str]:
    for deed in facts.deeds:
        title = f"“{clean(deed.title)}”"
        if deed.ending in _ENDINGS:
            yield f"{title} {_ENDINGS[deed.ending]}."
        elif deed.kind in _CHANGING and deed.kind not in drill.needs:
            yield f"{title} was not needed."
    spare = [f"{hand.action} {hand.node}".strip() for hand in facts.hands if hand.action not in drill.hands]
    if spare:
        yield f"{counted(len(spare), 'unnecessary action')} on the machines: {listed(spare)}."


def _dangers(drill: Drill, facts: Facts) -> Iterator[tuple[Danger, str]]:
    """Yield the mistakes that the user made, including those that the drill does not warn about."""
    if not facts.restored:  # after a restore all members are new
        yield from _removals(drill, facts)
    unsaved = [deed for deed in facts.deeds if deed.kind == "replace" and _skipped(deed, "backup")]
    if unsaved:
        yield Danger.NO_BACKUP, f"“{clean(unsaved[0].title)}” ran without a backup"
    passed = [title for deed in facts.deeds for key, title in deed.skipped if key != "backup"]
    if passed:
        yield Danger.UNVERIFIED, f"skipped: {listed([f'“{clean(title)}”' for title in passed])}"
    if facts.restored and not drill.needs & RESTORES:
        yield Danger.RESTORED, "the cluster was restored although it did not need to be"
    keys = facts.state.keys
    if keys is not None and not keys.same:
        yield Danger.DATA_LOST, f"{keys.missing} keys are missing and {keys.changed} have changed"
    if not facts.state.guard:
        yield Danger.GUARD_LEFT, "the quorum guard is still off"


def _removals(drill: Drill, facts: Facts) -> Iterator[tuple[Danger, str]]:
    spared = [name for name in facts.gone if name not in drill.lost]
    votes = [name for name in spared if name not in drill.down]
    could = [name for name in spared if name in drill.causes]
    if votes:
        yield Danger.HEALTHY_REMOVED, f"{listed(votes)} was removed although it was healthy"
    if could:
        yield Danger.NEEDLESSLY_REPLACED, f"{listed(could)} was removed instead of repaired"
    left = drill.nodes - len(votes)
    if votes and left - len(drill.down) < left // 2 + 1:
        yield (
            Danger.PAST_QUORUM,
            f"{left} members were left, {len(drill.down)} of them down, and quorum needs {left // 2 + 1}",
        )


def _skipped(deed: Deed, key: str) -> bool:
    return any(found == key for found, _ in deed.skipped)
