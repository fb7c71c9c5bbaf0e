"""Parsing of Prometheus responses, and the Prometheus watcher. The queries are tested on the rig."""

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
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from etcdtui.monitoring.watchers.prometheus_watcher import (
    ALERT_POLL_INTERVAL,
    UNAVAILABLE_POLL_INTERVAL,
    PrometheusWatcher,
)
from etcdtui.openshift.prometheus import MAX_SERIES, PODS, parse_alerts, parse_elections, parse_metric
from etcdtui.remote.kubernetes.pod_runner import PodRunner
from etcdtui.remote.runner import CommandResult
from tests.support.clusters.api_facts import (
    make_platform_facts,
)

NOW = 1_800_000_000.0
CONFIG = ClusterConfig("prod", kubeconfig="kubeconfig")


def make_response(*results: dict[str, object]) -> bytes:
    return json.dumps({"status": "success", "data": {"result": results}}).encode()


def make_alert(name: str, since: int, **labels: str) -> dict[str, object]:
    return {"metric": {"alertname": name, **labels}, "value": [NOW, str(since)]}


def make_series(values: dict[int, object], **labels: str) -> dict[str, object]:
    return {"metric": labels, "values": [[timestamp, str(value)] for timestamp, value in values.items()]}


def test_alerts_with_the_same_name_merge_with_earliest_time_and_worst_severity():
    response = make_response(
        make_alert("etcdA", 300, severity="warning", pod="etcd-b"),
        make_alert("etcdA", 400, severity="critical", pod="etcd-a"),
        make_alert("etcdB", 200, severity="info", pod="etcd-operator-5d8f"),
    )
    first, second = parse_alerts(response)
    assert first == FiringAlert(200, "etcdB", "info")
    assert second == FiringAlert(300, "etcdA", "critical", ("a", "b"))


def test_parse_metric_drops_invalid_values_and_unknown_peers():
    response = make_response(
        make_series({30: 0.5, 60: "NaN", 90: "+Inf", 120: -1, 0: 0.25}, pod="etcd-a"),
        make_series({30: "NaN"}, pod="etcd-c"),
        make_series({30: 0.1}, To="b0"),
        make_series({30: 0.1}, To="dead"),
    )
    series = parse_metric(response, HOUR, {"b0": "b"})
    assert series == {"a": Series(30, ((0, 0.25), (30, 0.5))), "b": Series(30, ((30, 0.1),))}


def test_every_new_or_reelected_leader_after_the_first_counts_as_an_election():
    a = make_series({0: 1, 30: 1, 60: 1, 210: 4}, pod="etcd-a")
    b = make_series({60: 2, 90: 2, 150: 2, 180: 3}, pod="etcd-b")
    elections = parse_elections(make_response(a, b))
    assert elections == [
        TimelineEvent(60, True, "b"),
        TimelineEvent(180, True, "b"),
        TimelineEvent(210, True, "a"),
    ]


def test_election_seen_by_both_etcdtui_and_prometheus_is_listed_once():
    own = MetricHistory(events=(TimelineEvent(1000, True, "a"),))
    recorded = MetricHistory(
        events=(TimelineEvent(500, True, "a"), TimelineEvent(1040, True, "a"), TimelineEvent(1070, True, "b"))
    )
    assert [event.at for event in own.merge_events(recorded)] == [500, 1000, 1070]


def test_prometheus_points_only_fill_gaps_in_the_local_series():
    recorded = Series(30, tuple((timestamp, 1) for timestamp in range(0, 300, 30)))
    own = Series(10, tuple((timestamp, 2) for timestamp in (95, 105, 115, 125, 265)))
    assert [timestamp for timestamp, _ in recorded.drop_covered(own).points] == [0, 30, 60, 90, 180, 210, 240]


@pytest.mark.parametrize(
    "response",
    [
        b"",
        b"Service Unavailable\x1b[31m",
        b'{"status": "error", "error": "query timed out\\u001b[31m"}',
        b'{"data": {"result": [{"metric": {"pod": 1}}]}}',
        b'{"data": {"result": [{"metric": {"pod": "\xff"}}]}}',
        b'{"deep": ' + b"[" * 100_000,
        make_response(*[make_alert("etcdA", 1)] * (MAX_SERIES + 1)),
    ],
    ids=range(7),
)
def test_malformed_response_raises_an_error_without_escape_codes(response):
    with pytest.raises(UnexpectedOutput) as raised:
        parse_alerts(response)
    assert "\x1b" not in raised.value.message


class WatcherHarness:
    """A watcher that the test polls itself, with pods that respond or raise."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, config: ClusterConfig = CONFIG) -> None:
        self.now = NOW
        self.errors: dict[str, EtcdTuiError] = {}
        self.metrics_response = make_response(make_series({30: 1}, pod="etcd-a"))
        self.queried_pods: list[str] = []
        self.state = ClusterState(ClusterSettings("prod", False, True), lambda: self.now)
        self.state.set_api_facts(make_platform_facts())
        self.watcher = PrometheusWatcher(config, self.state, lambda: pytest.fail("no API is needed"))
        monkeypatch.setattr(PodRunner, "run", lambda runner, argv, **_: self.answer(runner.host, argv))

    def answer(self, pod: str, argv: Sequence[str]) -> CommandResult:
        self.queried_pods.append(pod)
        if pod in self.errors:
            raise self.errors[pod]
        is_range = any(word.endswith("query_range") for word in argv)
        return CommandResult(
            (), 0, self.metrics_response if is_range else make_response(make_alert("etcdA", 1)), b""
        )

    def poll(self) -> PrometheusData:
        self.queried_pods.clear()
        try:
            self.watcher.poll()
        except EtcdTuiError as error:
            self.watcher.record_error(error)
        return self.state.view().prometheus


def test_watcher_fails_over_to_the_second_replica_and_keeps_using_it(monkeypatch):
    harness = WatcherHarness(monkeypatch)
    harness.errors[PODS[0]] = KubeletUnreachable("down")
    recorded = harness.poll()
    assert (
        recorded.list_firing_alerts(NOW)
        and (GraphMetric.FSYNC, "a") in recorded.get_history(120).value.series
    )
    assert not recorded.list_firing_alerts(NOW + ALERTS_MAX_AGE_SECONDS + 1)
    harness.now += ALERT_POLL_INTERVAL
    harness.poll()
    assert harness.queried_pods == [PODS[1]]  # only the alerts are due, not the metrics


def test_long_history_span_is_queried_only_when_selected(monkeypatch):
    harness = WatcherHarness(monkeypatch)
    assert set(harness.poll().history_by_span) == {HOUR}
    harness.watcher.set_history_span(24 * HOUR)
    assert set(harness.poll().history_by_span) == {HOUR, 24 * HOUR}


def test_only_alerts_are_queried_while_no_graph_is_shown(monkeypatch):
    harness = WatcherHarness(monkeypatch)
    harness.watcher.set_history_span(0)
    assert harness.poll().list_firing_alerts(NOW) and len(harness.queried_pods) == 1
    harness.watcher.set_history_span(120)
    assert set(harness.poll().history_by_span) == {HOUR}


def test_failed_metrics_query_keeps_the_alerts_and_previous_metrics(monkeypatch):
    harness = WatcherHarness(monkeypatch)
    harness.poll()
    harness.now, harness.metrics_response = NOW + 2 * ALERT_POLL_INTERVAL, make_response()
    recorded = harness.poll()
    assert (
        recorded.list_firing_alerts(harness.now)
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
def test_failure_of_both_replicas_is_reported_and_clears_the_alerts(errors, fault, period, monkeypatch):
    harness = WatcherHarness(monkeypatch)
    harness.poll()
    harness.errors = dict(zip(PODS, errors, strict=True))
    recorded = harness.poll()
    assert (recorded.alerts.problem.fault, harness.watcher.period) == (fault, period)
    assert not recorded.list_firing_alerts(NOW)


def test_missing_prometheus_is_explained_in_one_line_that_clears_etcd(monkeypatch):
    harness = WatcherHarness(monkeypatch)
    harness.errors = dict.fromkeys(PODS, PodMissing("no"))
    message = harness.poll().alerts.problem.message
    assert "optional" in message and "since the start" in message
    assert len(message) <= 76  # the line below the graphs on a terminal of 80 columns


@pytest.mark.parametrize("config", [replace(CONFIG, kubeconfig=None), replace(CONFIG, reach="ssh"), CONFIG])
def test_prometheus_is_not_queried_without_a_working_api(config, monkeypatch):
    harness = WatcherHarness(monkeypatch, config)
    if config == CONFIG:
        harness.state.record_api_failure(SourceFailure(Fault.SILENT, "down"))
    assert harness.poll().alerts.problem and not harness.queried_pods
