"""Detects a slow network between members from the round trips in a profile."""

from __future__ import annotations

from collections.abc import Mapping

from etcdtui.model.cluster.measurements.latency import RTT_RECOMMENDED_SECONDS
from etcdtui.model.cluster.measurements.profile import Profile
from etcdtui.model.cluster.member_state import MemberHealth
from etcdtui.model.diagnosis.causes import Cause, Confidence, Culprit, CulpritKind, Diagnosis
from etcdtui.text import format_milliseconds, join_with_and


def diagnose_slow_link(
    row: MemberHealth, profile: Profile, rows: Mapping[int, MemberHealth]
) -> Diagnosis | None:
    """Return a diagnosis if the member has a slow link to another member.

    If one member is at an end of every slow link, the others are not to blame.
    """
    round_trips: dict[frozenset[int], list[float]] = {}
    for link in profile.links:
        round_trips.setdefault(frozenset((link.source, link.target)), []).append(link.seconds)
    # Both directions measure the same round trip. A delay that only one of them shows is on the path from
    # this machine to that host.
    slow_links = {
        pair: times
        for pair, times in round_trips.items()
        if min(times) > RTT_RECOMMENDED_SECONDS and pair <= rows.keys()
    }
    # The members that are at one end of every slow link.
    common_ends = frozenset.intersection(*slow_links) if slow_links else frozenset()
    member_id = row.member.id
    # The round trips of this member's slow links, by the member ID of the other end.
    own_slow_links = {
        end: times for pair, times in slow_links.items() if member_id in pair for end in pair - {member_id}
    }
    if not own_slow_links or (common_ends and member_id not in common_ends):
        return None
    name = row.member.label
    peer_names = sorted(rows[end].member.label for end in own_slow_links)
    worst_round_trip = max(min(times) for times in own_slow_links.values())
    reasons = [
        f"the fastest round trip to {rows[end].member.label} takes {format_milliseconds(min(times))} ms"
        for end, times in own_slow_links.items()
    ]
    if not common_ends:
        scope, step = "between several members", "Check the network that the hosts share"
    elif len(peer_names) > 1:
        scope, step = f"from {name} to {join_with_and(peer_names)}", f"Check {name}'s network"
    else:
        scope, step = f"between {name} and {peer_names[0]}", "Check the network between the two hosts"
    # A member that is itself slow to respond may account for the whole delay.
    end_profiles = [profile.find_member(end) for end in (member_id, *own_slow_links)]
    ends_are_responsive = all(
        end is not None and end.response_delay is not None and end.response_delay < worst_round_trip / 2
        for end in end_profiles
    )
    measured_both_directions = any(len(times) > 1 for times in own_slow_links.values())
    if ends_are_responsive:
        reasons.append("both ends respond quickly on their own hosts")
        confidence = Confidence.CERTAIN if measured_both_directions else Confidence.LIKELY
    else:
        confidence = Confidence.UNSURE
    return Diagnosis(
        Cause.SLOW_NETWORK,
        f"slow network {scope}: {format_milliseconds(worst_round_trip)} ms",
        tuple(reasons),
        confidence,
        step,
        culprits=tuple(Culprit(CulpritKind.MEMBER, peer_name) for peer_name in peer_names),
        alternative_causes=() if ends_are_responsive else (Cause.SHORT_OF_CPU,),
    )
