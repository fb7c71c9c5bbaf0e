"""Detects a slow network between members from the distribution of the round trips in a profile."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from statistics import median

from etcdtui.model.cluster.measurements.latency import RTT_RECOMMENDED_SECONDS
from etcdtui.model.cluster.measurements.profile import PeerLink
from etcdtui.model.cluster.measurements.slowness import is_cpu_starved
from etcdtui.model.cluster.member_state import MemberState
from etcdtui.model.diagnosis.causes import Cause, Confidence, Culprit, CulpritKind, Diagnosis
from etcdtui.model.diagnosis.slowness.profiled_member import DEAD_LINK_SECONDS, ProfiledMember
from etcdtui.model.sources.evidence_rows import EvidenceRow, make_latency_row, make_rows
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
    is_confirmed: bool  # the kernel measures it too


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
    reasons = [make_latency_row("Round trip", max(link.seconds for link in links), RTT_RECOMMENDED_SECONDS)]
    reasons += (
        EvidenceRow("Slow trips", f"{link.slow_count} of {link.count} to {peer_name}")
        for peer_name, link in zip(peer_names, links, strict=True)
    )
    if not common_ends:
        scope, step = "between several members", "Check the network that the hosts share"
    elif len(peer_names) > 1:
        scope, step = f"from {member.name} to {join_with_and(peer_names)}", f"Check {member.name}'s network"
    else:
        scope, step = f"between {member.name} and {peer_names[0]}", "Check the network between the two hosts"
    if is_confirmed := any(link.is_confirmed for link in links):
        reasons += make_rows("TCP", "acknowledgements are slow too, and they need only the peer's kernel")
    else:
        reasons += make_rows("TCP", "the kernel did not confirm the delay")
        reasons += make_rows("Both ends", "respond quickly on their own hosts")
    at_times = "" if any(link.is_steady for link in links) else " at times"
    return Diagnosis(
        Cause.SLOW_NETWORK,
        f"slow network {scope}: {format_milliseconds(max(link.seconds for link in links))} ms{at_times}",
        tuple(reasons),
        Confidence.CERTAIN if is_confirmed else Confidence.LIKELY,
        step,
        culprits=tuple(Culprit(CulpritKind.MEMBER, peer_name) for peer_name in peer_names),
    )


def _assess_link(pair: frozenset[int], members: Mapping[int, ProfiledMember]) -> _SlowLink | None:
    ends = [members[end] for end in pair]
    directions = [link for link in ends[0].links if {link.source, link.target} == pair and link.round_trips]
    slow_directions = [link for link in directions if _is_slow(link)]
    if not slow_directions:
        return None
    times = [seconds for link in slow_directions for seconds in link.round_trips]
    slow_times = [seconds for seconds in times if seconds > RTT_RECOMMENDED_SECONDS]
    typical, slow_fraction = median(slow_times), len(slow_times) / len(times)
    is_steady = slow_fraction > 0.5
    kernel_seconds = max(link.kernel_round_trip or 0.0 for link in slow_directions)
    is_confirmed = kernel_seconds > max(RTT_RECOMMENDED_SECONDS, typical / 2)
    # A fast kernel does not clear the network, because a proxy acknowledges early and the kernel averages.
    # But a slow network delays the round trips from both ends, and a slow process only those that it answers.
    excludes_processes = slow_directions == directions and all(
        _is_responsive(end, typical, slow_fraction) for end in ends
    )
    is_noticed = is_steady or any(end.harm.is_clear for end in ends)
    if is_noticed and (is_confirmed or excludes_processes):
        return _SlowLink(typical, len(slow_times), len(times), is_steady, is_confirmed)
    return None


def _is_slow(link: PeerLink) -> bool:
    if min(link.round_trips) >= DEAD_LINK_SECONDS:
        return False  # that is a partition
    slow_count = sum(seconds > RTT_RECOMMENDED_SECONDS for seconds in link.round_trips)
    count = len(link.round_trips)
    return slow_count == count or slow_count >= max(
        MIN_SLOW_ROUND_TRIPS, MIN_SLOW_ROUND_TRIP_FRACTION * count
    )


def _is_responsive(end: ProfiledMember, link_seconds: float, slow_fraction: float) -> bool:
    """Return whether the member's own responses are too fast to account for the delays of the link."""
    delay = end.profile.response_delay
    local_read = end.row.endpoint.serializable.percentile(0.5) if end.row.endpoint else None
    if end.row.state is MemberState.SLOW or is_cpu_starved(end.row) or (local_read or 0.0) > link_seconds / 2:
        return False
    # Its own pings are twice as frequent, so a pause delays a smaller share of them.
    return delay is not None and delay < link_seconds * slow_fraction / 4
