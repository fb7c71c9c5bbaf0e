"""Chooses the member that should take over when the leader goes away or is slow."""

from etcdtui.model.cluster.health import MemberHealth, MemberState
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.measurements.delays import DelaySource
from etcdtui.model.cluster.measurements.harm import NOTABLE_WAIT_SECONDS, SLOW_RESPONSE_SECONDS
from etcdtui.model.cluster.measurements.slowness import get_recent_metrics, has_slow_fsyncs, is_cpu_starved
from etcdtui.model.cluster.member_state import MAX_LAG_ENTRIES
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause, Trait, has_trait
from etcdtui.model.diagnosis.slowness.bottlenecks import find_bottlenecks
from etcdtui.model.diagnosis.slowness.profiled_member import (
    ProfiledMember,
    get_profiled_member,
    list_profiled_members,
)
from etcdtui.model.diagnosis.slowness.unexplained_slowness import list_local_signs
from etcdtui.model.sources.evidence_rows import EvidenceRows, make_rows


def choose_next_leader(view: ClusterView, leader_id: int) -> MemberHealth | None:
    """Return the best follower to take over: one that is not slow, reads fastest and lags least."""

    def rank(row: MemberHealth) -> tuple[bool, float, int, str]:
        median = row.endpoint.linearizable.percentile(0.5) if row.endpoint else None
        read_seconds = 1.0 if median is None else round(median, 3)  # an unknown latency counts as slow
        return is_slow_or_overloaded(view, row), read_seconds, row.lag or 0, row.member.label

    followers = [
        row
        for row in assess_cluster_health(view).members
        if row.member.id != leader_id and row.role == "follower"
    ]
    candidates = [
        row
        for row in followers
        if row.is_healthy
        and row.lag is not None
        and row.lag <= MAX_LAG_ENTRIES
        and not list_unreachable_followers(view, row.member.id)
    ]
    return min(candidates, key=rank, default=None)


def list_unreachable_followers(view: ClusterView, candidate_id: int) -> list[str]:
    """Return the names of the voting followers that would be cut off from this member as their leader."""
    members = list_profiled_members(view)
    peer_ids = next((member.unreachable_peer_ids for member in members if member.id == candidate_id), set())
    return [
        member.name
        for member in members
        if member.id in peer_ids and member.row.is_voting and member.row.role == "follower"
    ]


def find_faster_leader(view: ClusterView, row: MemberHealth) -> MemberHealth | None:
    """Return the follower that should take over from this slow member.

    Return None if the member is not the leader, or if no follower is faster.
    """
    if row.role != "leader" or explain_keeping_leader(view, row):
        return None
    return choose_next_leader(view, row.member.id)


def explain_keeping_leader(view: ClusterView, row: MemberHealth) -> str:
    """Return why this slow leader should not hand over, as a clause, or "" if it should."""
    candidate = choose_next_leader(view, row.member.id)
    if candidate is None:
        return "no follower can take over"
    if is_slow_or_overloaded(view, candidate) and not _is_far_less_slow(view, candidate, row):
        return f"the best follower, {candidate.member.label}, is slow too"
    members = list_profiled_members(view)
    diagnoses = find_bottlenecks(view)
    # With a member missing, one late vote during the transfer would leave the cluster without a leader.
    other_voters = [
        member.row for member in members if member.id != row.member.id and not member.row.member.learner
    ]
    if not all(voter.is_voting for voter in other_voters):
        return "another member is not voting"
    leader = get_profiled_member(view, row)
    diagnosis = diagnoses.get(row.member.id)
    is_cause_unknown = diagnosis is not None and diagnosis.cause is Cause.SLOW
    has_ended = not leader.harm.is_ongoing and not leader.harm.is_recurring
    if is_cause_unknown and (has_ended or not any(list_local_signs(leader))):
        return "nothing shows that its own host causes the delays"
    # etcdtui's own requests also cross the network from this machine, which a transfer does not change.
    if (diagnosis is None or is_cause_unknown) and _is_fast_on_its_own_host(leader):
        return "it is fast on its own host"
    # If the follower's disk is not at least twice as fast, the same advice would immediately apply to it.
    # A disk that stalls only at times may have been fast during the profile.
    follower = get_profiled_member(view, candidate)
    disks_are_similar = leader.has_slow_fsyncs and 2 * follower.fsync_timing.mean > leader.fsync_timing.mean
    if diagnosis is not None and diagnosis.cause is Cause.SLOW_DISK and disks_are_similar:
        return f"the disk of {candidate.member.label} is not much faster"
    return ""


def make_leadership_rows(view: ClusterView, row: MemberHealth, cause: Cause | None) -> EvidenceRows:
    """Say why a slow leader is not offered the usual cure, unless the cause is not its own."""
    is_own_cause = cause is not Cause.WAITING_FOR_MEMBER and not has_trait(cause, Trait.SLOWS_ALL_MEMBERS)
    reason = explain_keeping_leader(view, row) if row.role == "leader" and is_own_cause else ""
    return make_rows("Leadership", reason and f"A transfer is not advised, because {reason}.")


def _is_far_less_slow(view: ClusterView, follower: MemberHealth, leader: MemberHealth) -> bool:
    """A follower whose disk is just over a limit is still better than a leader with a far slower one."""
    if follower.state is MemberState.SLOW or is_cpu_starved(follower):
        return False
    diagnosis = find_bottlenecks(view).get(follower.member.id)
    if diagnosis and diagnosis.cause not in (Cause.SLOW_DISK, Cause.SLOW, Cause.WAITING_FOR_MEMBER):
        return False
    metrics, slow_leader = get_recent_metrics(view, follower), get_profiled_member(view, leader)
    tail = max(get_profiled_member(view, follower).fsync_timing.tail, metrics.fsync.tail if metrics else 0.0)
    return slow_leader.has_slow_fsyncs and 0 < 2 * tail < slow_leader.fsync_timing.mean


def _is_fast_on_its_own_host(member: ProfiledMember) -> bool:
    """Return whether the profile measured the member as fast, and etcd itself recorded no delay."""
    response_delay = member.profile.response_delay
    return (
        response_delay is not None
        and response_delay < SLOW_RESPONSE_SECONDS
        and max(member.profile.response_delays, default=0.0) < NOTABLE_WAIT_SECONDS
        and not member.has_slow_fsyncs
        and set(member.harm.sources) <= {DelaySource.READS}
    )


def is_slow_or_overloaded(view: ClusterView, row: MemberHealth) -> bool:
    """Return whether the member is a poor choice for more work, even if it responds quickly right now."""
    metrics = get_recent_metrics(view, row)
    fsyncs_are_slow = metrics is not None and has_slow_fsyncs(metrics)
    diagnosis = find_bottlenecks(view).get(row.member.id)
    is_bottleneck = diagnosis is not None and diagnosis.cause is not Cause.WAITING_FOR_MEMBER
    return row.state is MemberState.SLOW or fsyncs_are_slow or is_bottleneck or is_cpu_starved(row)
