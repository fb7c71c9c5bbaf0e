"""Adds an endpoint's latest responses to the metric history."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from etcdtui.model.cluster.measurements.history import FAILED, Figure, History
from etcdtui.model.cluster.view import EndpointView, Transport
from etcdtui.model.members import MemberList
from etcdtui.model.problems import Fault


def record(
    history: History, listed: MemberList | None, before: EndpointView, after: EndpointView, now: float
) -> History:
    """Return the history with the samples that are new in ``after``.

    Only listed members are recorded, because another etcd at a member's address is not that member.
    """
    labels = {member.id: member.label for member in listed.members} if listed else {}
    if after.member_id not in labels:
        return history
    member = labels[after.member_id]
    for figure, name, value in _read_news(before, after, member, labels):
        if value is not None:
            history = history.add(figure, name, now, value)
    status = after.status.value
    if status is not None and status.leader_id in labels:
        history = history.add_term(member, now, status.raft_term, labels[status.leader_id])
    return history


def _read_news(
    before: EndpointView, after: EndpointView, member: str, labels: Mapping[int, str]
) -> Iterator[tuple[Figure, str, float | None]]:
    reads, status, metrics = after.reads, after.status.value, after.metrics.value
    if reads is not before.reads:
        if reads.problem is not None:
            yield Figure.READ, member, None if reads.problem.fault is Fault.NOT_ASKED else FAILED
        # etcdctl's time is not a latency
        elif reads.value is not None and after.way is Transport.PIPE:
            yield Figure.READ, member, reads.value.linearizable
    if status is not None and after.status.at != before.status.at:
        yield Figure.DATABASE, member, status.db_size
    # Without a window, the metrics cover the whole lifetime of the process instead of the present.
    if metrics is not None and after.metrics.at != before.metrics.at and metrics.window is not None:
        yield Figure.FSYNC, member, metrics.fsync_p99
        yield Figure.COMMIT, member, metrics.commit_p99
        yield Figure.REQUESTS, member, metrics.requests_per_second
        # A round trip is attributed to the peer. Otherwise a frozen member would raise every line but its
        # own.
        yield from (
            (Figure.PEER, labels[to.member_id], to.p99) for to in metrics.peers if to.member_id in labels
        )
