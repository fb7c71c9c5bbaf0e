"""Detects a slow network between members from the distribution of the round trips in a profile."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from statistics import median

from etcdtui.model.cluster.measurements.latency import RTT_RECOMMENDED_SECONDS
from etcdtui.model.cluster.measurements.profile import PeerLink
from etcdtui.model.cluster.measurements.slowness import is_cpu_starved
from etcdtui.model.cluster.member_state import MemberState
from etcdtui.model.diagnosis.causes import Cause, Confidence, Culprit, CulpritKind, Diagnosis
from etcdtui.model.diagnosis.profiled_member import DEAD_LINK_SECONDS, ProfiledMember
from etcdtui.text import format_milliseconds, join_with_and

# A link is slow at times if this many of its round trips are slow, and take this share of them.
MIN_SLOW_ROUND_TRIPS, MIN_SLOW_ROUND_TRIP_FRACTION = 2, 0.1


@dataclass(frozen=True, slots=True)
class _SlowLink:
    """A slow link between two members. ``seconds`` is the median of its slow round trips."""

    seconds: float
    slow_count: int
    count: int
    is_steady: bool  # most round trips are slow
    is_confirmed: bool  # both directions are slow
    has_responsive_ends: bool


def diagnose_slow_link(member: ProfiledMember, members: Sequence[ProfiledMember]) -> Diagnosis | None:
    """Return a diagnosis if the member has a slow link to another member.

    If one member is at an end of every slow link, the others are not to blame.
    """
    members_by_id = {other.id: other for other in members}
    pairs = {frozenset((link.source, link.target)) for other in members for link in other.links}
    slow_links = {
        pair: slow_link
        for pair in pairs
        if pair <= members_by_id.keys() and (slow_link := _assess_link(pair, members_by_id))
    }
    common_ends = frozenset.intersection(*slow_links) if slow_links else frozenset()
    # This member's slow links, by the name of the other end.
    own_links = {
        members_by_id[end].name: slow_link
        for pair, slow_link in slow_links.items()
        if member.id in pair
        for end in pair - {member.id}
    }
    if not own_links or (common_ends and member.id not in common_ends):
        return None
    peer_names = sorted(own_links)
    links = [own_links[peer_name] for peer_name in peer_names]
    reasons = [
        f"{link.slow_count} of {link.count} round trips to {peer_name} were slow, "
        f"with a median of {format_milliseconds(link.seconds)} ms"
        for peer_name, link in zip(peer_names, links, strict=True)
    ]
    if not common_ends:
        scope, step = "between several members", "Check the network that the hosts share"
    elif len(peer_names) > 1:
        scope, step = f"from {member.name} to {join_with_and(peer_names)}", f"Check {member.name}'s network"
    else:
        scope, step = f"between {member.name} and {peer_names[0]}", "Check the network between the two hosts"
    has_responsive_ends = all(link.has_responsive_ends for link in links)
    confidence = Confidence.UNSURE
    if has_responsive_ends:
        reasons.append("both ends respond quickly on their own hosts")
        is_certain = any(link.is_steady and link.is_confirmed for link in links)
        confidence = Confidence.CERTAIN if is_certain else Confidence.LIKELY
    at_times = "" if any(link.is_steady for link in links) else " at times"
    return Diagnosis(
        Cause.SLOW_NETWORK,
        f"slow network {scope}: {format_milliseconds(max(link.seconds for link in links))} ms{at_times}",
        tuple(reasons),
        confidence,
        step,
        culprits=tuple(Culprit(CulpritKind.MEMBER, peer_name) for peer_name in peer_names),
        alternative_causes=() if has_responsive_ends else (Cause.SHORT_OF_CPU,),
    )


def _assess_link(pair: frozenset[int], members: Mapping[int, ProfiledMember]) -> _SlowLink | None:
    ends = [members[end] for end in pair]
    directions = [link for link in ends[0].links if {link.source, link.target} == pair and link.round_trips]
    slow_directions = [link for link in directions if _is_slow(link)]
    if not slow_directions:
        return None
    # A delay in only one direction may be on the path from this machine to the host that measured it, unless
    # another link of that host is fast.
    if len(slow_directions) < len(directions) and not _has_fast_link(members[slow_directions[0].source]):
        return None
    times = [seconds for link in slow_directions for seconds in link.round_trips]
    slow_times = [seconds for seconds in times if seconds > RTT_RECOMMENDED_SECONDS]
    typical, slow_fraction = median(slow_times), len(slow_times) / len(times)
    is_steady = slow_fraction > 0.5
    has_responsive_ends = all(_is_responsive(end, typical, slow_fraction) for end in ends)
    # A process that pauses looks the same, and single slow round trips matter only if clients notice them.
    if not is_steady and not (has_responsive_ends and any(end.harm.is_clear for end in ends)):
        return None
    return _SlowLink(
        typical, len(slow_times), len(times), is_steady, len(slow_directions) > 1, has_responsive_ends
    )


def _is_slow(link: PeerLink) -> bool:
    if min(link.round_trips) >= DEAD_LINK_SECONDS:
        return False  # that is a partition
    slow_count = sum(seconds > RTT_RECOMMENDED_SECONDS for seconds in link.round_trips)
    count = len(link.round_trips)
    return slow_count == count or slow_count >= max(
        MIN_SLOW_ROUND_TRIPS, MIN_SLOW_ROUND_TRIP_FRACTION * count
    )


def _has_fast_link(member: ProfiledMember) -> bool:
    return any(link.source == member.id and link.round_trips and not _is_slow(link) for link in member.links)


def _is_responsive(end: ProfiledMember, link_seconds: float, slow_fraction: float) -> bool:
    """Return whether the member's own responses are too fast to account for the delays of the link."""
    delay = end.profile.response_delay
    if end.row.state is MemberState.SLOW or is_cpu_starved(end.row):
        return False
    # Its own pings are twice as frequent, so a pause delays a smaller share of them.
    return delay is not None and delay < link_seconds * slow_fraction / 4
