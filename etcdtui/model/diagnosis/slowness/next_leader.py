"""Chooses the member that should take over when the leader goes away or is slow."""

from __future__ import annotations

from etcdtui.model.cluster.health import MemberHealth, MemberState
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.measurements.delays import DelaySource
from etcdtui.model.cluster.measurements.harm import NOTABLE_WAIT_SECONDS, SLOW_RESPONSE_SECONDS
from etcdtui.model.cluster.measurements.slowness import get_recent_metrics, has_slow_fsyncs, is_cpu_starved
from etcdtui.model.cluster.member_state import MAX_LAG_ENTRIES
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.diagnosis.slowness.bottlenecks import find_bottlenecks
from etcdtui.model.diagnosis.slowness.profiled_member import (
    ProfiledMember,
    get_profiled_member,
    list_profiled_members,
)
from etcdtui.model.diagnosis.slowness.unexplained_slowness import list_local_signs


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
    candidate = choose_next_leader(view, row.member.id) if row.role == "leader" else None
    if candidate is None or is_slow_or_overloaded(view, candidate):
        return None
    members = list_profiled_members(view)
    diagnoses = find_bottlenecks(view)
    # With a member missing, one late vote during the transfer would leave the cluster without a leader.
    other_voters = [
        member.row for member in members if member.id != row.member.id and not member.row.member.learner
    ]
    if not all(voter.is_voting for voter in other_voters):
        return None
    leader = get_profiled_member(view, row)
    diagnosis = diagnoses.get(row.member.id)
    is_cause_unknown = diagnosis is not None and diagnosis.cause is Cause.SLOW
    has_ended = not leader.harm.is_ongoing and not leader.harm.is_recurring
    if is_cause_unknown and (has_ended or not any(list_local_signs(leader))):
        return None
    # etcdtui's own requests also cross the network from this machine, which a transfer does not change.
    if (diagnosis is None or is_cause_unknown) and _is_fast_on_its_own_host(leader):
        return None
    # If the follower's disk is not at least twice as fast, the same advice would immediately apply to it.
    # A disk that stalls only at times may have been fast during the profile.
    follower = get_profiled_member(view, candidate)
    disks_are_similar = leader.has_slow_fsyncs and 2 * follower.fsync_timing.mean > leader.fsync_timing.mean
    if diagnosis is not None and diagnosis.cause is Cause.SLOW_DISK and disks_are_similar:
        return None
    return candidate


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
