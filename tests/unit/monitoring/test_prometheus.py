"""Parsing of Prometheus responses, and the Prometheus watcher. The queries are tested on the rig."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import replace

import pytest

from etcdtui.config.clusters import ClusterConfig
from etcdtui.errors import EtcdTuiError, Forbidden, KubeletUnreachable, PodMissing, UnexpectedOutput
from etcdtui.model.cluster.measurements.history import GraphMetric, MetricHistory, Series, TimelineEvent
from etcdtui.model.cluster.measurements.prometheus_data import (
    ALERTS_MAX_AGE_SECONDS,
    HOUR,
    FiringAlert,
    PrometheusData,
)
from etcdtui.model.cluster.platform import ApiFacts
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from etcdtui.monitoring.watchers.prometheus_watcher import (
    ALERT_POLL_INTERVAL,
    UNAVAILABLE_POLL_INTERVAL,
    PrometheusWatcher,
)
from etcdtui.openshift.prometheus import MAX_SERIES, PODS, parse_alerts, parse_elections, parse_metric
from etcdtui.remote.kubernetes.pod_runner import PodRunner
from etcdtui.remote.runner import CommandResult

NOW = 1_800_000_000.0
CONFIG = ClusterConfig("prod", kubeconfig="kubeconfig")


def write_answer(*results: dict[str, object]) -> bytes:
    return json.dumps({"status": "success", "data": {"result": results}}).encode()


def write_alert(name: str, since: int, **labels: str) -> dict[str, object]:
    return {"metric": {"alertname": name, **labels}, "value": [NOW, str(since)]}


def write_series(values: dict[int, object], **labels: str) -> dict[str, object]:
    return {"metric": labels, "values": [[at, str(value)] for at, value in values.items()]}


def test_alerts_of_one_name_are_one_with_the_first_time_and_worst_severity() -> None:
    answer = write_answer(
        write_alert("etcdA", 300, severity="warning", pod="etcd-b"),
        write_alert("etcdA", 400, severity="critical", pod="etcd-a"),
        write_alert("etcdB", 200, severity="info", pod="etcd-operator-5d8f"),
    )
    first, second = parse_alerts(answer)
    assert first == FiringAlert(200, "etcdB", "info")
    assert second == FiringAlert(300, "etcdA", "critical", ("a", "b"))


def test_figure_has_only_numbers_and_only_known_peers() -> None:
    answer = write_answer(
        write_series({30: 0.5, 60: "NaN", 90: "+Inf", 120: -1, 0: 0.25}, pod="etcd-a"),
        write_series({30: "NaN"}, pod="etcd-c"),
        write_series({30: 0.1}, To="b0"),
        write_series({30: 0.1}, To="dead"),
    )
    found = parse_metric(answer, HOUR, {"b0": "b"})
    assert found == {"a": Series(30, ((0, 0.25), (30, 0.5))), "b": Series(30, ((30, 0.1),))}


def test_new_and_reelected_leaders_are_elections_but_the_first_is_not() -> None:
    a = write_series({0: 1, 30: 1, 60: 1, 210: 4}, pod="etcd-a")
    b = write_series({60: 2, 90: 2, 150: 2, 180: 3}, pod="etcd-b")
    found = parse_elections(write_answer(a, b))
    assert found == [
        TimelineEvent(60, True, "b"),
        TimelineEvent(180, True, "b"),
        TimelineEvent(210, True, "a"),
    ]


def test_election_that_was_seen_here_is_marked_once() -> None:
    own = MetricHistory(events=(TimelineEvent(1000, True, "a"),))
    recorded = MetricHistory(
        events=(TimelineEvent(500, True, "a"), TimelineEvent(1040, True, "a"), TimelineEvent(1070, True, "b"))
    )
    assert [event.at for event in own.merge_events(recorded)] == [500, 1000, 1070]


def test_recorded_points_fill_only_the_times_without_own_ones() -> None:
    recorded = Series(30, tuple((at, 1) for at in range(0, 300, 30)))
    own = Series(10, tuple((at, 2) for at in (95, 105, 115, 125, 265)))
    assert [at for at, _ in recorded.drop_covered(own).points] == [0, 30, 60, 90, 180, 210, 240]


@pytest.mark.parametrize(
    "answer",
    [
        b"",
        b"Service Unavailable\x1b[31m",
        b'{"status": "error", "error": "query timed out\\u001b[31m"}',
        b'{"data": {"result": [{"metric": {"pod": 1}}]}}',
        b'{"data": {"result": [{"metric": {"pod": "\xff"}}]}}',
        b'{"deep": ' + b"[" * 100_000,
        write_answer(*[write_alert("etcdA", 1)] * (MAX_SERIES + 1)),
    ],
    ids=range(7),
)
def test_odd_answer_is_refused_as_text(answer: bytes) -> None:
    with pytest.raises(UnexpectedOutput) as raised:
        parse_alerts(answer)
    assert "\x1b" not in raised.value.message


class Watched:
    """A watcher that the test polls itself, with pods that respond or raise."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, config: ClusterConfig = CONFIG) -> None:
        self.now = NOW
        self.errors: dict[str, EtcdTuiError] = {}
        self.figures = write_answer(write_series({30: 1}, pod="etcd-a"))
        self.asked: list[str] = []
        self.state = ClusterState(ClusterSettings("prod", False, True), lambda: self.now)
        self.state.set_api_facts(ApiFacts())
        self.watcher = PrometheusWatcher(config, self.state, lambda: pytest.fail("no API is needed"))
        monkeypatch.setattr(PodRunner, "run", lambda runner, argv, **_: self.answer(runner.host, argv))

    def answer(self, pod: str, argv: Sequence[str]) -> CommandResult:
        self.asked.append(pod)
        if pod in self.errors:
            raise self.errors[pod]
        is_range = any(word.endswith("query_range") for word in argv)
        return CommandResult((), 0, self.figures if is_range else write_answer(write_alert("etcdA", 1)), b"")

    def ask(self) -> PrometheusData:
        self.asked.clear()
        try:
            self.watcher.poll()
        except EtcdTuiError as error:
            self.watcher.record_error(error)
        return self.state.view().prometheus


def test_second_replica_answers_for_the_first_and_stays(monkeypatch: pytest.MonkeyPatch) -> None:
    it = Watched(monkeypatch)
    it.errors[PODS[0]] = KubeletUnreachable("down")
    recorded = it.ask()
    assert (
        recorded.list_firing_alerts(NOW)
        and (GraphMetric.FSYNC, "a") in recorded.get_history(120).value.series
    )
    assert not recorded.list_firing_alerts(NOW + ALERTS_MAX_AGE_SECONDS + 1)
    it.now += ALERT_POLL_INTERVAL
    it.ask()
    assert it.asked == [PODS[1]]  # only the alerts are due, not the metrics


def test_long_span_is_read_only_when_chosen(monkeypatch: pytest.MonkeyPatch) -> None:
    it = Watched(monkeypatch)
    assert set(it.ask().history_by_span) == {HOUR}
    it.watcher.set_history_span(24 * HOUR)
    assert set(it.ask().history_by_span) == {HOUR, 24 * HOUR}


def test_only_alerts_are_read_while_nothing_is_looked_at(monkeypatch: pytest.MonkeyPatch) -> None:
    it = Watched(monkeypatch)
    it.watcher.set_history_span(0)
    assert it.ask().list_firing_alerts(NOW) and len(it.asked) == 1
    it.watcher.set_history_span(120)
    assert set(it.ask().history_by_span) == {HOUR}


def test_failed_figures_keep_the_alerts_and_the_last_figures(monkeypatch: pytest.MonkeyPatch) -> None:
    it = Watched(monkeypatch)
    it.ask()
    it.now, it.figures = NOW + 2 * ALERT_POLL_INTERVAL, write_answer()
    recorded = it.ask()
    assert (
        recorded.list_firing_alerts(it.now)
        and recorded.history_by_span[HOUR].problem
        and recorded.history_by_span[HOUR].value
    )


@pytest.mark.parametrize(
    ("errors", "fault", "period"),
    [
        ((Forbidden("no"), Forbidden("no")), Fault.PERMISSION, UNAVAILABLE_POLL_INTERVAL),
        ((PodMissing("no"), PodMissing("no")), Fault.NO_POD, UNAVAILABLE_POLL_INTERVAL),
        ((PodMissing("no"), KubeletUnreachable("no")), Fault.KUBELET, ALERT_POLL_INTERVAL),
    ],
)
def test_failure_is_told_and_ends_the_alerts(
    errors: tuple[EtcdTuiError, ...], fault: Fault, period: float, monkeypatch: pytest.MonkeyPatch
) -> None:
    it = Watched(monkeypatch)
    it.ask()
    it.errors = dict(zip(PODS, errors, strict=True))
    recorded = it.ask()
    assert (recorded.alerts.problem.fault, it.watcher.period) == (fault, period)
    assert not recorded.list_firing_alerts(NOW)


@pytest.mark.parametrize("config", [replace(CONFIG, kubeconfig=None), replace(CONFIG, reach="ssh"), CONFIG])
def test_nothing_is_asked_without_the_api(config: ClusterConfig, monkeypatch: pytest.MonkeyPatch) -> None:
    it = Watched(monkeypatch, config)
    if config == CONFIG:
        it.state.record_api_failure(Problem(Fault.SILENT, "down"))
    assert it.ask().alerts.problem and not it.asked
