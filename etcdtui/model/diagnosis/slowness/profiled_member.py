"""One member with its profile and the harm to its clients, as the rules about slowness need it."""

from dataclasses import dataclass

from etcdtui.model.cluster.identity_key import cache_per_view
from etcdtui.model.cluster.invariants.checks import list_blocked_peers
from etcdtui.model.cluster.measurements.harm import (
    ONGOING_SECONDS,
    SLOW_RESPONSE_SECONDS,
    STALL_SECONDS,
    Harm,
    assess_harm,
    get_current_profile,
    is_fsync_elevated,
)
from etcdtui.model.cluster.measurements.profile import HostLoad, MemberProfile, PeerLink, Profile
from etcdtui.model.cluster.measurements.slowness import (
    ELEVATED_FSYNC_SECONDS,
    get_recent_metrics,
    is_cpu_starved,
)
from etcdtui.model.cluster.member_state import MemberHealth, MemberState, build_member_rows
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.members import Timing

DEAD_LINK_SECONDS = 3.0  # A link on which nothing is faster carries no heartbeats.
MAX_STALL_SECONDS = 15.0  # A member that has served nothing for longer has failed.


@dataclass(frozen=True, slots=True)
class ProfiledMember:
    """``profile`` is empty, and ``is_profiled`` is false, if no current profile covers the member."""

    view: ClusterView
    row: MemberHealth
    harm: Harm
    profile: MemberProfile
    is_profiled: bool
    links: tuple[PeerLink, ...]  # to and from the member

    @property
    def id(self) -> int:
        return self.row.member.id

    @property
    def name(self) -> str:
        return self.row.member.label

    @property
    def host(self) -> HostLoad:
        return self.profile.host or HostLoad()

    @property
    def has_failed(self) -> bool:
        """Whether the member should be serving quorum reads, and is not."""
        return not self.row.is_voting and self.row.state not in (MemberState.LEARNER, MemberState.UNKNOWN)

    @property
    def responds_slowly(self) -> bool:
        """Whether the member is slow even without the disk, or did not return its metrics at all."""
        return (
            (self.profile.response_delay or 0.0) >= SLOW_RESPONSE_SECONDS
            or is_cpu_starved(self.row)
            or (self.is_profiled and self.profile.metrics is None)
        )

    @property
    def fsync_timing(self) -> Timing:
        """The fsync timing from the profile or, if the profile saw no fsyncs, from the last 30 seconds.

        If clients are harmed, a part of the profile in which most fsyncs were slow takes precedence.
        """
        metrics = self.profile.metrics
        if metrics is None or not metrics.fsync.count:
            recent_metrics = get_recent_metrics(self.view, self.row)
            return recent_metrics.fsync if recent_metrics else Timing()
        if is_fsync_elevated(metrics.fsync) or not self.harm.is_clear:
            return metrics.fsync
        slow_parts = [
            part.fsync
            for part in self.profile.slices
            if is_fsync_elevated(part.fsync) and part.fsync.median >= ELEVATED_FSYNC_SECONDS
        ]
        return max(slow_parts, key=lambda timing: timing.mean, default=metrics.fsync)

    @property
    def has_slow_fsyncs(self) -> bool:
        return is_fsync_elevated(self.fsync_timing)

    @property
    def has_dead_link(self) -> bool:
        """Whether its process responds, but nothing gets through to a peer whose process responds too."""
        return bool(self.unreachable_peer_ids)

    @property
    def unreachable_peer_ids(self) -> set[int]:
        """The peers with which its link is dead, in the profile or in the check of the peer ports."""
        profile = get_current_profile(self.view)
        responding = {member.member_id for member in profile.members if member.metrics} if profile else set()
        peer_ids = {
            link.target if link.source == self.id else link.source
            for link in self.links
            if min(link.round_trips, default=DEAD_LINK_SECONDS) >= DEAD_LINK_SECONDS
            and {link.source, link.target} <= responding
        }
        return peer_ids | {peer.id for peer in list_blocked_peers(self.view, self.row)}

    @property
    def longest_completed_wait(self) -> float:
        """The longest wait of the requests that have just succeeded, in seconds."""
        return max(
            (
                delay.worst
                for episode in self.harm.episodes
                for delay in episode.delays
                if delay.is_completed and self.view.now - delay.end <= ONGOING_SECONDS
            ),
            default=0.0,
        )

    @property
    def is_stalling(self) -> bool:
        """Whether the member still serves requests, late or between stalls, although it looks failed."""
        if self.longest_completed_wait >= STALL_SECONDS / 2:
            return True
        served_at = [
            delay.end for episode in self.harm.episodes for delay in episode.delays if delay.is_completed
        ]
        if self.row.endpoint is not None and self.row.endpoint.reads.read_at is not None:
            served_at.append(self.row.endpoint.reads.read_at)
        return self.harm.is_recurring and self.view.now - max(served_at, default=0.0) <= MAX_STALL_SECONDS

    @property
    def measured_delay(self) -> float:
        """The longest delay that its own disk, process and links were seen to cause, in seconds."""
        link_delays = (2 * max(link.round_trips, default=0.0) for link in self.links)
        return max(
            self.fsync_timing.mean,
            self.fsync_timing.tail,
            self.fsync_timing.slowest,
            self.profile.response_delay or 0.0,
            *self.profile.response_delays,
            *link_delays,
        )


@cache_per_view
def list_profiled_members(view: ClusterView) -> tuple[ProfiledMember, ...]:
    profile, harms = get_current_profile(view) or Profile(view.now), assess_harm(view)
    members = []
    for row in build_member_rows(view):
        member_id = row.member.id
        measured = profile.find_member(member_id)
        links = tuple(link for link in profile.links if member_id in (link.source, link.target))
        own_profile = measured or MemberProfile(member_id)
        members.append(ProfiledMember(view, row, harms[member_id], own_profile, measured is not None, links))
    return tuple(members)


def get_profiled_member(view: ClusterView, row: MemberHealth) -> ProfiledMember:
    return next(member for member in list_profiled_members(view) if member.id == row.member.id)
