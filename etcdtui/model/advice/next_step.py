"""The next step for an unhealthy member, from its diagnosis. Every command names this one. Pure."""

from __future__ import annotations

from dataclasses import replace

from etcdtui.model.advice.quorum_return import Prospect, advise_recovery, assess_return
from etcdtui.model.cluster.health import ClusterHealth, Level, MemberHealth, in_words
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.report import Advice, Cause, get_diagnosis
from etcdtui.model.write_keys import WriteKey
from etcdtui.way_on import WayKind, WayOn

_PASSING = frozenset({Cause.ASKING, Cause.STARTING, Cause.UNLISTED, Cause.CATCHING_UP, Cause.DEFRAGMENTING})


def advise_member(view: ClusterView, health: ClusterHealth, row: MemberHealth) -> WayOn:
    """A step that can be taken in the present state of the whole cluster."""
    name, member = row.member.label, row.member.id
    seen = get_diagnosis(view, member)
    if seen is None:
        return advise_diagnosis(row)
    step = f"{seen.step}: {seen.command}" if seen.command else f"{seen.step}."
    goal = f"{seen.step[:1].lower()}{seen.step[1:]}"
    if seen.repairable:
        return WayOn(WayKind.REPAIR, WriteKey.REPAIR.to(goal, view.read_only, on=name), member)
    leaves = seen.advice in (Advice.REPLACE, Advice.REMOVE)
    if health.level is Level.NO_QUORUM and (leaves or seen.cause is Cause.NO_QUORUM):
        recovery = advise_recovery(view, health)
        if recovery.kind is not WayKind.DIAGNOSE:
            return recovery
        found = assess_return(view, health)
        if found.prospect <= Prospect.WAITS:
            return _find_obstacle(view, found.select(Prospect.ANSWERS, Prospect.WAITS))
        if row not in found.select(Prospect.DOUBTFUL):
            return recovery
        return replace(recovery, kind=WayKind.BY_HAND, sentence=step, member_id=member)
    if leaves and not row.current:
        key = WriteKey.REPLACE.by_hand if view.read_only else "x on its row, then :replace"
        return WayOn(WayKind.REPLACE, f"{seen.step}: {key}", member)
    return WayOn(WayKind.WAIT if seen.cause in _PASSING else WayKind.BY_HAND, step, member)


def advise_diagnosis(row: MemberHealth) -> WayOn:
    return WayOn(WayKind.DIAGNOSE, f"enter: diagnose {row.member.label}.", row.member.id)


def describe_trouble(view: ClusterView, row: MemberHealth) -> str:
    """Its cause, or its state until that is known; without a full stop."""
    seen = get_diagnosis(view, row.member.id)
    return seen.trouble if seen else f"{row.member.label} {in_words(row.state)}"


def _find_obstacle(view: ClusterView, running: list[MemberHealth]) -> WayOn:
    """Enough members run for a quorum: one has a trouble of its own, or they cannot reach each other."""
    for row in running:
        seen = get_diagnosis(view, row.member.id)
        if seen is None or not (seen.cause is Cause.NO_QUORUM or seen.advice is Advice.REPLACE):
            return advise_diagnosis(row)
    return WayOn(WayKind.BY_HAND, "Enough members run: check port 2380 between their hosts, both ways.")
