"""Builds queries about etcd for OpenShift's Prometheus, and parses its responses.

The queries run with curl inside the Prometheus pod, because its route does not accept a client certificate
and the API server's proxy does not forward the login. All parsers raise UnexpectedOutput.
"""

from collections.abc import Iterable, Mapping
from itertools import pairwise
from math import ceil

import msgspec

from etcdtui.errors import UnexpectedOutput
from etcdtui.etcd.metrics import (
    COMMIT_METRIC,
    FSYNC_METRIC,
    GRPC_CALLS_METRIC,
    LEADER_CHANGES_METRIC,
    PEER_RTT_METRIC,
)
from etcdtui.model.cluster.measurements.history import GraphMetric, Point, Series, TimelineEvent
from etcdtui.model.cluster.measurements.prometheus_data import STEP_SECONDS_BY_SPAN, FiringAlert
from etcdtui.text import sanitize

NAMESPACE, CONTAINER = "openshift-monitoring", "prometheus"
PODS = ("prometheus-k8s-0", "prometheus-k8s-1")
SCRAPE_INTERVAL = 30  # seconds between two samples
QUERY_TIMEOUT = 20  # seconds
MAX_RESPONSE_BYTES = 2**20  # a day of three members needs a tenth of this
MAX_SERIES = 100  # in one response

_JOB_SELECTOR = '{job="etcd"}'
_IS_LEADER_QUERY = f"max by (pod) (etcd_server_is_leader{_JOB_SELECTOR}) == 1"
# The leader's own count of changes also shows that it was elected again. The profile "minimal" lacks it.
_LEADERS_QUERY = (
    f"(max by (pod) ({LEADER_CHANGES_METRIC}{_JOB_SELECTOR}) and {_IS_LEADER_QUERY}) or {_IS_LEADER_QUERY}"
)
# The value of ALERTS_FOR_STATE is the time at which the condition began.
_FIRING_ALERTS_QUERY = (
    'min by (alertname, severity, pod) (ALERTS_FOR_STATE{alertname=~"(?i)etcd.*"}'
    ' and ignoring (alertstate) ALERTS{alertstate="firing"})'
)


def _build_p99_query(metric: str, group_labels: str, window: int) -> str:
    return (
        f"histogram_quantile(0.99, sum by ({group_labels}, "
        f"le) (rate({metric}_bucket{_JOB_SELECTOR}[{window}s])))"
    )


_LATENCY_QUERIES = {
    GraphMetric.FSYNC: _build_p99_query(FSYNC_METRIC, "pod", 3 * SCRAPE_INTERVAL),
    GraphMetric.COMMIT: _build_p99_query(COMMIT_METRIC, "pod", 3 * SCRAPE_INTERVAL),
    GraphMetric.PEER: f"max by (To) ({_build_p99_query(PEER_RTT_METRIC, 'pod, To', 10 * SCRAPE_INTERVAL)})",
}
# read latency is measured only by etcdtui
AVAILABLE_METRICS = (*_LATENCY_QUERIES, GraphMetric.REQUESTS, GraphMetric.DATABASE)


class _Result(msgspec.Struct):
    metric: dict[str, str]
    value: tuple[float, str] | None = None
    values: tuple[tuple[float, str], ...] = ()

    def list_points(self) -> list[Point]:
        """Return the points, oldest first. A quantile of no samples is NaN and is left out."""
        samples = (self.value,) if self.value else self.values  # an instant query returns a single value
        points = ((timestamp, float(text)) for timestamp, text in samples)
        # The limits drop NaN, infinity and implausible numbers.
        return sorted(
            (timestamp, value) for timestamp, value in points if 0 <= timestamp < 1e10 and 0 <= value < 1e15
        )


class _Data(msgspec.Struct):
    result: list[_Result]


class _QueryResponse(msgspec.Struct):
    data: _Data | None = None
    error: str = "no reason given"


def build_alerts_command() -> tuple[str, ...]:
    return _build_curl_command("query", query=_FIRING_ALERTS_QUERY)


def build_elections_command(span: float, end: float) -> tuple[str, ...]:
    """Return the command that queries the leader over time.

    The range is aligned to the scrape interval, so that an election keeps its time from one response to the
    next.
    """
    end = ceil(end / SCRAPE_INTERVAL) * SCRAPE_INTERVAL
    return _build_curl_command(
        "query_range", query=_LEADERS_QUERY, start=end - span, end=end, step=SCRAPE_INTERVAL
    )


def build_metric_command(metric: GraphMetric, span: float, end: float) -> tuple[str, ...]:
    """Return the command that queries one metric over time.

    For a latency it takes the worst value within each step, because a p99 of the whole step would hide a
    short stall.
    """
    step = STEP_SECONDS_BY_SPAN[span]
    if metric is GraphMetric.DATABASE:
        query = f"max by (pod) (etcd_mvcc_db_total_size_in_bytes{_JOB_SELECTOR})"
    elif metric is GraphMetric.REQUESTS:
        query = f"sum by (pod) (rate({GRPC_CALLS_METRIC}{_JOB_SELECTOR}[{max(step, 3 * SCRAPE_INTERVAL)}s]))"
    else:
        query = f"max_over_time(({_LATENCY_QUERIES[metric]})[{step}s:{SCRAPE_INTERVAL}s])"
    return _build_curl_command("query_range", query=query, start=end - span, end=end, step=step)


def _build_curl_command(path: str, **fields: str | float) -> tuple[str, ...]:
    parameters = {**fields, "timeout": f"{QUERY_TIMEOUT - 5}s"}  # so that Prometheus gives up before we do
    args = (arg for name, value in parameters.items() for arg in ("--data-urlencode", f"{name}={value}"))
    return ("curl", "-sSG", "--noproxy", "*", f"http://localhost:9090/api/v1/{path}", *args)


def parse_alerts(response: bytes) -> tuple[FiringAlert, ...]:
    # A point's value is the time at which the alert's condition began.
    return merge_alerts((points[0][1], labels) for labels, points in _parse_series(response))


def merge_alerts(firing: Iterable[tuple[float, Mapping[str, str]]]) -> tuple[FiringAlert, ...]:
    """Return one alert for each name, oldest first, with its worst severity. Rows are start and labels."""
    rows_by_name: dict[str, list[tuple[float, Mapping[str, str]]]] = {}
    for since, labels in firing:
        rows_by_name.setdefault(labels.get("alertname", ""), []).append((since, labels))
    alerts = []
    for name, rows in rows_by_name.items():
        severities = {labels.get("severity", "") for _, labels in rows}
        if "critical" in severities:
            worst = "critical"
        elif "warning" in severities:
            worst = "warning"
        else:
            worst = min(severities)
        members = sorted({_get_member_name(labels) for _, labels in rows} - {""})
        alerts.append(FiringAlert(min(since for since, _ in rows), name, worst, tuple(members)))
    return tuple(sorted(alerts))


def parse_metric(response: bytes, span: float, names_by_id: Mapping[str, str]) -> dict[str, Series]:
    """Return a series for each member.

    ``names_by_id`` has the current members by hexadecimal ID, which is how the peer round-trip metric refers
    to them.
    """
    by_member = (
        (names_by_id.get(labels.get("To", "")) or _get_member_name(labels), values)
        for labels, values in _parse_series(response)
    )
    return {name: Series(STEP_SECONDS_BY_SPAN[span], points) for name, points in by_member if name}


def parse_elections(response: bytes) -> list[TimelineEvent]:
    """Return an event for the first sample of each new leader. The leader at the start gets no event."""
    leaders: dict[float, set[tuple[str, float]]] = {}  # timestamp -> (member, its count of leader changes)
    for labels, points in _parse_series(response):
        for timestamp, changes in points:
            leaders.setdefault(timestamp, set()).add((_get_member_name(labels), changes))
    pairs = pairwise(sorted(leaders))
    return [
        TimelineEvent(timestamp, is_election=True, subject=name)
        for previous, timestamp in pairs
        for name, _ in sorted(leaders[timestamp] - leaders[previous])
    ]


def _get_member_name(labels: Mapping[str, str]) -> str:
    """Return the member that a series belongs to, or "" for other pods, such as the operator's."""
    pod = labels.get("pod", "")
    is_member = pod.startswith("etcd-") and not pod.startswith("etcd-operator-")
    return pod.removeprefix("etcd-") if is_member else ""


def _parse_series(response: bytes) -> list[tuple[Mapping[str, str], tuple[Point, ...]]]:
    """Return the labels and points of each series that has any points."""
    try:
        decoded = msgspec.json.decode(response, type=_QueryResponse)
        series = None
        if decoded.data:
            series = [(result.metric, result.list_points()) for result in decoded.data.result]
    except (ValueError, RecursionError) as exc:
        excerpt = sanitize(response[:200].decode("utf-8", "replace").strip(), 60)
        raise UnexpectedOutput(f"Prometheus did not return metrics: “{excerpt}”.") from exc
    if series is None:
        raise UnexpectedOutput(f"Prometheus rejected the query: {sanitize(decoded.error, 120)}.")
    if len(series) > MAX_SERIES:
        raise UnexpectedOutput(f"Prometheus returned more than {MAX_SERIES} series, so none were read.")
    return [(labels, tuple(points)) for labels, points in series if points]
