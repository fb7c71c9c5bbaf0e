"""Builds queries about etcd for OpenShift's Prometheus, and parses its responses.

The queries run with curl inside the Prometheus pod, because its route does not accept a client certificate
and the API server's proxy does not forward the login. All parsers raise UnexpectedOutput.
"""

from __future__ import annotations

from collections.abc import Mapping
from itertools import pairwise
from math import ceil

import msgspec

from etcdtui.errors import UnexpectedOutput
from etcdtui.etcd.metrics import COMMIT, FSYNC, HANDLED, LEADER_CHANGES, PEER
from etcdtui.model.cluster.measurements.history import Event, Figure, Point, Series
from etcdtui.model.cluster.measurements.recorded import STEPS, FiringAlert
from etcdtui.text import clean

NAMESPACE, CONTAINER = "openshift-monitoring", "prometheus"
PODS = ("prometheus-k8s-0", "prometheus-k8s-1")
SCRAPE = 30  # seconds between two samples
TIMEOUT = 20  # seconds
LIMIT = 2**20  # a day of three members needs a tenth of this
MOST_SERIES = 100  # in one response

_JOB = '{job="etcd"}'
_LEADS = f"max by (pod) (etcd_server_is_leader{_JOB}) == 1"
# The leader's own count of changes also shows that it was elected again. The profile "minimal" lacks it.
_LEADERS = f"(max by (pod) ({LEADER_CHANGES}{_JOB}) and {_LEADS}) or {_LEADS}"
# The value of ALERTS_FOR_STATE is the time at which the condition began.
_FIRING = (
    'min by (alertname, severity, pod) (ALERTS_FOR_STATE{alertname=~"(?i)etcd.*"}'
    ' and ignoring (alertstate) ALERTS{alertstate="firing"})'
)


def _write_p99(metric: str, by: str, window: int) -> str:
    return f"histogram_quantile(0.99, sum by ({by}, le) (rate({metric}_bucket{_JOB}[{window}s])))"


_LATENCIES = {
    Figure.FSYNC: _write_p99(FSYNC, "pod", 3 * SCRAPE),
    Figure.COMMIT: _write_p99(COMMIT, "pod", 3 * SCRAPE),
    Figure.PEER: f"max by (To) ({_write_p99(PEER, 'pod, To', 10 * SCRAPE)})",
}
# read latency is measured only by etcdtui
FIGURES = (*_LATENCIES, Figure.REQUESTS, Figure.DATABASE)


class _Result(msgspec.Struct):
    metric: dict[str, str]
    value: tuple[float, str] | None = None
    values: tuple[tuple[float, str], ...] = ()

    def list_points(self) -> list[Point]:
        """Return the points, oldest first. A quantile of no samples is NaN and is left out."""
        points = ((at, float(text)) for at, text in ((self.value,) if self.value else self.values))
        return sorted((at, value) for at, value in points if 0 <= at < 1e10 and 0 <= value < 1e15)


class _Data(msgspec.Struct):
    result: list[_Result]


class _Answer(msgspec.Struct):
    data: _Data | None = None
    error: str = "no reason given"


def ask_alerts() -> tuple[str, ...]:
    return _ask("query", query=_FIRING)


def ask_elections(span: float, end: float) -> tuple[str, ...]:
    """Return the command that queries the leader over time.

    The range is aligned to the scrape interval, so that an election keeps its time from one response to the
    next.
    """
    end = ceil(end / SCRAPE) * SCRAPE
    return _ask("query_range", query=_LEADERS, start=end - span, end=end, step=SCRAPE)


def ask_figure(figure: Figure, span: float, end: float) -> tuple[str, ...]:
    """Return the command that queries one metric over time.

    For a latency it takes the worst value within each step, because a p99 of the whole step would hide a
    short stall.
    """
    step = STEPS[span]
    if figure is Figure.DATABASE:
        query = f"max by (pod) (etcd_mvcc_db_total_size_in_bytes{_JOB})"
    elif figure is Figure.REQUESTS:
        query = f"sum by (pod) (rate({HANDLED}{_JOB}[{max(step, 3 * SCRAPE)}s]))"
    else:
        query = f"max_over_time(({_LATENCIES[figure]})[{step}s:{SCRAPE}s])"
    return _ask("query_range", query=query, start=end - span, end=end, step=step)


def _ask(path: str, **fields: str | float) -> tuple[str, ...]:
    named = {**fields, "timeout": f"{TIMEOUT - 5}s"}
    words = (word for name, value in named.items() for word in ("--data-urlencode", f"{name}={value}"))
    return ("curl", "-sSG", "--noproxy", "*", f"http://localhost:9090/api/v1/{path}", *words)


def parse_alerts(answer: bytes) -> tuple[FiringAlert, ...]:
    """Return one alert for each name, oldest first, with its worst severity."""
    found: dict[str, list[tuple[float, Mapping[str, str]]]] = {}
    for labels, points in _parse(answer):
        found.setdefault(labels.get("alertname", ""), []).append((points[0][1], labels))
    alerts = []
    for name, rows in found.items():
        severities = {labels.get("severity", "") for _, labels in rows}
        worst = next((one for one in ("critical", "warning") if one in severities), min(severities))
        members = sorted({_name_member(labels) for _, labels in rows} - {""})
        alerts.append(FiringAlert(min(since for since, _ in rows), name, worst, tuple(members)))
    return tuple(sorted(alerts))


def parse_figure(answer: bytes, span: float, by_id: Mapping[str, str]) -> dict[str, Series]:
    """Return a series for each member.

    ``names_by_id`` has the current members by hexadecimal ID, which is how the peer round-trip metric refers
    to them.
    """
    named = ((by_id.get(labels.get("To", "")) or _name_member(labels), one) for labels, one in _parse(answer))
    return {name: Series(STEPS[span], points) for name, points in named if name}


def parse_elections(answer: bytes) -> list[Event]:
    """Return an event for the first sample of each new leader. The leader at the start gets no event."""
    leaders: dict[float, set[tuple[str, float]]] = {}
    for labels, points in _parse(answer):
        for at, changes in points:
            leaders.setdefault(at, set()).add((_name_member(labels), changes))
    pairs = pairwise(sorted(leaders))
    return [Event(at, True, name) for then, at in pairs for name, _ in sorted(leaders[at] - leaders[then])]


def _name_member(labels: Mapping[str, str]) -> str:
    """Return the member that a series belongs to, or "" for other pods, such as the operator's."""
    pod = labels.get("pod", "")
    is_member = pod.startswith("etcd-") and not pod.startswith("etcd-operator-")
    return pod.removeprefix("etcd-") if is_member else ""


def _parse(answer: bytes) -> list[tuple[Mapping[str, str], tuple[Point, ...]]]:
    """Return the labels and points of each series that has any points."""
    try:
        found = msgspec.json.decode(answer, type=_Answer)
        series = [(one.metric, one.list_points()) for one in found.data.result] if found.data else None
    except (ValueError, RecursionError) as exc:
        said = clean(answer[:200].decode("utf-8", "replace").strip(), 60)
        raise UnexpectedOutput(f"Prometheus did not return metrics: “{said}”.") from exc
    if series is None:
        raise UnexpectedOutput(f"Prometheus rejected the query: {clean(found.error, 120)}.")
    if len(series) > MOST_SERIES:
        raise UnexpectedOutput(f"Prometheus returned more than {MOST_SERIES} series, so none were read.")
    return [(labels, tuple(points)) for labels, points in series if points]
