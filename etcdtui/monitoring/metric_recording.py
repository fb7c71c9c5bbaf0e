"""Adds an endpoint's latest responses to the metric history."""

from collections.abc import Iterator, Mapping

from etcdtui.model.cluster.measurements.history import FAILED_READ, GraphMetric, MetricHistory
from etcdtui.model.cluster.view import EndpointTransport, EndpointView
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.failures import Fault


def record_endpoint_metrics(
    history: MetricHistory,
    member_list: MemberList | None,
    before: EndpointView,
    after: EndpointView,
    now: float,
) -> MetricHistory:
    """Return the history with the samples that are new in ``after``.

    Only listed members are recorded, because another etcd at a member's address is not that member.
    """
    labels = {member.id: member.label for member in member_list.members} if member_list else {}
    if after.member_id not in labels:
        return history
    member = labels[after.member_id]
    for metric, name, value in _extract_new_samples(before, after, member, labels):
        if value is not None:
            history = history.add_sample(metric, name, now, value)
    status = after.status.value
    if status is not None and status.leader_id in labels:
        history = history.add_term(member, now, status.raft_term, labels[status.leader_id])
    return history


def _extract_new_samples(
    before: EndpointView, after: EndpointView, member: str, labels: Mapping[int, str]
) -> Iterator[tuple[GraphMetric, str, float | None]]:
    """Yield (metric, member label, value) for each reading that has changed. None means no sample."""
    reads = after.reads
    status = after.status.value
    metrics = after.metrics.value
    if reads is not before.reads:
        if reads.problem is not None:
            was_queried = reads.problem.fault is not Fault.NOT_QUERIED
            yield GraphMetric.READ, member, FAILED_READ if was_queried else None
        # etcdctl's time is not a latency
        elif reads.value is not None and after.transport is EndpointTransport.PIPE:
            yield GraphMetric.READ, member, reads.value.linearizable
    if status is not None and after.status.read_at != before.status.read_at:
        yield GraphMetric.DATABASE, member, status.db_size
    # Without a window, the metrics cover the whole lifetime of the process instead of the present.
    if metrics is not None and after.metrics.read_at != before.metrics.read_at and metrics.window is not None:
        yield GraphMetric.FSYNC, member, metrics.fsync_p99
        yield GraphMetric.COMMIT, member, metrics.commit_p99
        yield GraphMetric.REQUESTS, member, metrics.requests_per_second
        # A round trip is attributed to the peer. Otherwise a frozen member would raise every line but its
        # own.
        yield from (
            (GraphMetric.PEER, labels[peer.member_id], peer.p99)
            for peer in metrics.peers
            if peer.member_id in labels
        )
