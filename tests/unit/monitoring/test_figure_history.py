"""What endpoints answer becomes a bounded history of figures and elections."""

from __future__ import annotations

from dataclasses import replace

import pytest

from etcdtui.model.cluster.measurements.history import FAILED, KEPT, MOST_EVENTS, Event, Figure, History
from etcdtui.model.cluster.measurements.latency import ReadTimes
from etcdtui.model.cluster.view import Transport
from etcdtui.model.members import DiskMetrics, EndpointStatus, Member, MemberList, PeerRoundTrip
from etcdtui.model.problems import Fault, Problem
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState


class Watched:
    """Members a and b; each answer comes two seconds after the last."""

    def __init__(self) -> None:
        self.now = 1000.0
        self.state = ClusterState(ClusterSettings("prod", False, False), lambda: self.now)
        self.state.members(MemberList(7, (Member(1, "a"), Member(2, "b"))))
        self.state.set_endpoints(["1", "2"])

    def answer(self, member: int, way: Transport = Transport.PIPE, **readings: object) -> None:
        self.now += 2

        def change(endpoint):
            for name, value in readings.items():
                old = getattr(endpoint, name)
                new = (old.failed if isinstance(value, Problem) else old.good)(value, self.now)
                endpoint = replace(endpoint, **{name: new})
            return replace(endpoint, member_id=member, way=way)

        self.state.endpoint(str(min(member, 2)), change)

    def values(self, figure: Figure) -> dict[str, list[float]]:
        found = self.state.view().history.select(figure, 0)
        return {name: [value for _, value in series.points] for name, series in found.items()}


def make_status(term: int = 5, leader: int = 1) -> EndpointStatus:
    return EndpointStatus(7, 1, "3.5.14", 4096, 1024, leader, term, 9, 9, 9)


def test_each_answer_is_recorded_once_under_its_figure() -> None:
    it = Watched()
    it.answer(1, reads=ReadTimes(0.002, 0.001))
    it.answer(1, status=make_status())
    peers = (PeerRoundTrip(2, 0.003), PeerRoundTrip(99, 5.0))
    it.answer(1, metrics=DiskMetrics(0.004, 0.007, window=10.0, requests_per_second=40.0, peers=peers))
    it.now += 60
    it.answer(1)
    assert [it.values(figure) for figure in Figure] == [
        {name: [value]}
        for name, value in zip("aaabaa", (0.002, 0.004, 0.007, 0.003, 40.0, 4096), strict=True)
    ]


@pytest.mark.parametrize(("fault", "values"), [(Fault.NO_LEADER, {"a": [FAILED]}), (Fault.NOT_ASKED, {})])
def test_read_counts_as_failed_only_if_the_member_was_asked(fault: Fault, values: dict) -> None:
    it = Watched()
    it.answer(1, reads=Problem(fault, "No."))
    assert it.values(Figure.READ) == values


def test_history_leaves_out_etcdctl_strangers_and_lifetime_metrics() -> None:
    it = Watched()
    it.answer(1, Transport.ETCDCTL, reads=ReadTimes(0.08, None))
    it.answer(1, metrics=DiskMetrics(0.004, 0.007))
    it.answer(99, reads=ReadTimes(0.002, 0.001), status=make_status())
    assert it.state.view().history == History()


def test_election_is_marked_once_also_when_a_restore_resets_the_term() -> None:
    it = Watched()
    for member, term, leader in [(1, 5, 1), (2, 5, 1), (2, 6, 0), (2, 6, 2), (1, 5, 1), (1, 6, 2), (1, 2, 1)]:
        it.answer(member, status=make_status(term, leader))
    assert it.state.view().history.events == (Event(1008, True, "b"), Event(1014, True, "a"))


def test_step_keeps_the_worst_latency_and_the_last_size() -> None:
    history = History()
    for figure in (Figure.FSYNC, Figure.DATABASE):
        history = history.add(figure, "a", 100, 9).add(figure, "a", 105, 1)
    assert [series.points for series in history.series.values()] == [((100, 9),), ((100, 1),)]


def test_history_stays_bounded_and_forgets_former_members() -> None:
    history = History().add(Figure.READ, "former", 0, 1)
    for at in range(int(2 * KEPT)):
        history = history.add(Figure.READ, "a", at, 1).add_events([Event(at, True, "a")])
    (series,) = history.series.values()
    assert len(series.points) == KEPT / series.step and len(history.events) == MOST_EVENTS


def test_points_stay_in_order_when_the_clock_is_set_back() -> None:
    history = History()
    for at in (100, 500, 200, 202):
        history = history.add(Figure.READ, "a", at, 1)
    assert [at for at, _ in history.series[Figure.READ, "a"].points] == [100, 200, 202]
