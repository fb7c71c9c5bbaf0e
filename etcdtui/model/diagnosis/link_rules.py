"""Detects a slow network between members from the round trips in a profile."""

from __future__ import annotations

from collections.abc import Mapping

from etcdtui.model.cluster.measurements.latency import RTT_ADVICE
from etcdtui.model.cluster.measurements.profile import Profile
from etcdtui.model.cluster.member_state import MemberHealth
from etcdtui.model.diagnosis.causes import Cause, Culprit, CulpritKind, Diagnosis, Sure
from etcdtui.text import listed, milliseconds


def blame_link(row: MemberHealth, profile: Profile, rows: Mapping[int, MemberHealth]) -> Diagnosis | None:
    """Return a diagnosis if the member has a slow link to another member.

    If one member is at an end of every slow link, the others are not to blame.
    """
    trips: dict[frozenset[int], list[float]] = {}
    for link in profile.links:
        trips.setdefault(frozenset((link.source, link.target)), []).append(link.seconds)
    # Both directions measure the same round trip. A delay that only one of them shows is on the path from
    # this machine to that host.
    slow = {pair: times for pair, times in trips.items() if min(times) > RTT_ADVICE and pair <= rows.keys()}
    common = frozenset.intersection(*slow) if slow else frozenset()
    me = row.member.id
    mine = {end: times for pair, times in slow.items() if me in pair for end in pair - {me}}
    if not mine or (common and me not in common):
        return None
    name, others = row.member.label, sorted(rows[end].member.label for end in mine)
    worst = max(map(min, mine.values()))
    because = [
        f"the fastest round trip to {rows[end].member.label} takes {milliseconds(min(times))} ms"
        for end, times in mine.items()
    ]
    if not common:
        where, step = "between several members", "Check the network that the hosts share"
    elif len(others) > 1:
        where, step = f"from {name} to {listed(others)}", f"Check {name}'s network"
    else:
        where, step = f"between {name} and {others[0]}", "Check the network between the two hosts"
    # A member that is itself slow to respond may account for the whole delay.
    ends = [profile.member(end) for end in (me, *mine)]
    prompt = all(end is not None and end.lateness is not None and end.lateness < worst / 2 for end in ends)
    both_ways = any(len(times) > 1 for times in mine.values())
    if prompt:
        because.append("both ends respond quickly on their own hosts")
        confidence = Sure.CERTAIN if both_ways else Sure.LIKELY
    else:
        confidence = Sure.UNSURE
    return Diagnosis(
        Cause.SLOW_NETWORK,
        f"slow network {where}: {milliseconds(worst)} ms",
        tuple(because),
        confidence,
        step,
        culprits=tuple(Culprit(CulpritKind.MEMBER, other) for other in others),
        rivals=() if prompt else (Cause.SHORT_OF_CPU,),
    )
