"""Endpoint readings are recorded in a bounded history of metrics and elections."""

from dataclasses import replace

import pytest

from etcdtui.model.cluster.measurements.history import (
    FAILED_READ,
    HISTORY_RETENTION_SECONDS,
    MAX_EVENTS,
    GraphMetric,
    MetricHistory,
    TimelineEvent,
)
from etcdtui.model.cluster.measurements.latency import ReadTimes
from etcdtui.model.cluster.view import EndpointTransport
from etcdtui.model.membership.members import DiskMetrics, EndpointStatus, Member, MemberList, PeerRoundTrip
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState


class HistoryRecorder:
    """A cluster state with members a and b, in which readings arrive two seconds apart."""

    def __init__(self) -> None:
        self.now = 1000.0
        self.state = ClusterState(ClusterSettings("prod", False, False), lambda: self.now)
        self.state.set_members(MemberList(7, (Member(1, "a"), Member(2, "b"))))
        self.state.set_endpoints(["1", "2"])

    def record(
        self, member: int, transport: EndpointTransport = EndpointTransport.PIPE, **readings: object
    ) -> None:
        self.now += 2

        def change(endpoint):
            for name, value in readings.items():
                old = getattr(endpoint, name)
                new = (old.with_problem if isinstance(value, SourceFailure) else old.with_value)(
                    value, self.now
                )
                endpoint = replace(endpoint, **{name: new})
            return replace(endpoint, member_id=member, transport=transport)

        self.state.update_endpoint(str(min(member, 2)), change)

    def values(self, metric: GraphMetric) -> dict[str, list[float]]:
        series_by_name = self.state.view().history.select_series(metric, 0)
        return {name: [value for _, value in series.points] for name, series in series_by_name.items()}


def make_status(term: int = 5, leader: int = 1) -> EndpointStatus:
    return EndpointStatus(7, 1, "3.5.14", 4096, 1024, leader, term, 9, 9, 9)


def test_each_reading_is_recorded_once_under_its_metric():
    recorder = HistoryRecorder()
    recorder.record(1, reads=ReadTimes(0.002, 0.001))
    recorder.record(1, status=make_status())
    peers = (PeerRoundTrip(2, 0.003), PeerRoundTrip(99, 5.0))
    recorder.record(1, metrics=DiskMetrics(0.004, 0.007, window=10.0, requests_per_second=40.0, peers=peers))
    recorder.now += 60
    recorder.record(1)
    assert [recorder.values(metric) for metric in GraphMetric] == [
        {name: [value]}
        for name, value in zip("aaabaa", (0.002, 0.004, 0.007, 0.003, 40.0, 4096), strict=True)
    ]


@pytest.mark.parametrize(
    ("fault", "values"), [(Fault.NO_LEADER, {"a": [FAILED_READ]}), (Fault.NOT_QUERIED, {})]
)
def test_read_counts_as_failed_only_if_the_member_was_queried(fault, values):
    recorder = HistoryRecorder()
    recorder.record(1, reads=SourceFailure(fault, "No."))
    assert recorder.values(GraphMetric.READ) == values


def test_history_omits_etcdctl_timings_non_members_and_lifetime_metrics():
    recorder = HistoryRecorder()
    recorder.record(1, EndpointTransport.ETCDCTL, reads=ReadTimes(0.08, None))
    recorder.record(1, metrics=DiskMetrics(0.004, 0.007))
    recorder.record(99, reads=ReadTimes(0.002, 0.001), status=make_status())
    assert recorder.state.view().history == MetricHistory()


def test_each_election_is_recorded_once_even_after_a_restore_resets_the_term():
    recorder = HistoryRecorder()
    for member, term, leader in [(1, 5, 1), (2, 5, 1), (2, 6, 0), (2, 6, 2), (1, 5, 1), (1, 6, 2), (1, 2, 1)]:
        recorder.record(member, status=make_status(term, leader))
    assert recorder.state.view().history.events == (
        TimelineEvent(1008, True, "b"),
        TimelineEvent(1014, True, "a"),
    )


def test_samples_in_the_same_interval_keep_the_worst_latency_and_latest_size():
    history = MetricHistory()
    for metric in (GraphMetric.FSYNC, GraphMetric.DATABASE):
        history = history.add_sample(metric, "a", 100, 9).add_sample(metric, "a", 105, 1)
    assert [series.points for series in history.series.values()] == [((100, 9),), ((100, 1),)]


@pytest.mark.tier("ci")
def test_history_stays_bounded_and_forgets_former_members():
    history = MetricHistory().add_sample(GraphMetric.READ, "former", 0, 1)
    for timestamp in range(int(2 * HISTORY_RETENTION_SECONDS)):
        history = history.add_sample(GraphMetric.READ, "a", timestamp, 1).add_events(
            [TimelineEvent(timestamp, True, "a")]
        )
    (series,) = history.series.values()
    assert len(series.points) == HISTORY_RETENTION_SECONDS / series.step and len(history.events) == MAX_EVENTS


def test_points_stay_in_order_when_the_clock_is_set_back():
    history = MetricHistory()
    for timestamp in (100, 500, 200, 202):
        history = history.add_sample(GraphMetric.READ, "a", timestamp, 1)
    assert [timestamp for timestamp, _ in history.series[GraphMetric.READ, "a"].points] == [100, 200, 202]
