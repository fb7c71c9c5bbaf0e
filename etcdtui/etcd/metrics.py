"""Compute latencies and rates from two scrapes of etcd's metrics page.

The page has thousands of lines, and only the series below are parsed.
"""

from __future__ import annotations

import math
import re
from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from types import MappingProxyType

from etcdtui.model.members import DiskMetrics, MethodCalls, PeerRoundTrip, Timing, Traffic

FSYNC = "etcd_disk_wal_fsync_duration_seconds"
COMMIT = "etcd_disk_backend_commit_duration_seconds"
PEER = "etcd_network_peer_round_trip_time_seconds"
HANDLING = "grpc_server_handling_seconds"
HANDLED = "grpc_server_handled_total"
FAILED_PROPOSALS = "etcd_server_proposals_failed_total"
LEADER_CHANGES = "etcd_server_leader_changes_seen_total"
QUOTA = "etcd_server_quota_backend_bytes"
STARTED = "process_start_time_seconds"
SENT = "etcd_network_client_grpc_sent_bytes_total"
RECEIVED = "etcd_network_client_grpc_received_bytes_total"
PUTS = "etcd_mvcc_put_total"
COMPACTING = "etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds_sum"
DEFRAGMENTING = "etcd_disk_defrag_inflight"
MESSAGES = "grpc_server_msg_sent_total"  # kept only for the Snapshot method

_LIMIT = 16 * 1024 * 1024
_SERIES_LIMIT = 2000
_BUCKETS = {f"{name}_bucket": name for name in (FSYNC, COMMIT, PEER, HANDLING)}
_TRAFFIC = (SENT, RECEIVED, PUTS, COMPACTING, DEFRAGMENTING, MESSAGES)
_GAUGES = frozenset({LEADER_CHANGES, FAILED_PROPOSALS, QUOTA, STARTED, f"{FSYNC}_sum", *_TRAFFIC})
_PREFIXES = tuple(name.encode() for name in (*_BUCKETS, *_GAUGES, HANDLED))
_TIMED = ("Range", "Txn")  # the methods whose latency OpenShift's alerts watch
# the codes that OpenShift's alert counts as failures
_FAILED = re.compile(
    "Unknown|FailedPrecondition|ResourceExhausted|Internal|Unavailable|DataLoss|DeadlineExceeded"
)
_MEMBER_ID = re.compile("[0-9a-f]{1,16}")

Buckets = tuple[tuple[float, float], ...]  # (upper bound, cumulative count), ascending


@dataclass(frozen=True, slots=True)
class Scrape:
    """The series that etcdtui needs from one scrape.

    Histograms are keyed by (metric, peer or method), and calls by (method, code).
    """

    taken: float  # monotonic seconds
    histograms: Mapping[tuple[str, str], Buckets] = field(default_factory=lambda: MappingProxyType({}))
    gauges: Mapping[str, float] = field(default_factory=lambda: MappingProxyType({}))
    calls: Mapping[tuple[str, str], int] = field(default_factory=lambda: MappingProxyType({}))


def scrape(page: bytes | str, taken: float) -> Scrape:
    """Parse a metrics page. Invalid lines are skipped, and a missing series is not an error."""
    data = page.encode("utf-8", "replace") if isinstance(page, str) else page
    buckets: dict[tuple[str, str], dict[float, float]] = {}
    gauges: dict[str, float] = {}
    calls: Counter[tuple[str, str]] = Counter()
    for name, labels, value in _samples(data[:_LIMIT]):
        metric, method = _BUCKETS.get(name), labels.get("grpc_method", "")
        if metric is None:
            if name in _GAUGES and method in ("", "Snapshot"):
                gauges[name] = value
            elif name == HANDLED and len(calls) < _SERIES_LIMIT:
                calls[method, labels.get("grpc_code", "")] += _count(value) or 0
            continue
        bound = _float(labels.get("le", ""))
        if bound is not None and len(buckets) < _SERIES_LIMIT and (metric != HANDLING or method in _TIMED):
            buckets.setdefault((metric, labels.get("To", method)), {})[bound] = value
    histograms = {key: tuple(sorted(bounds.items())) for key, bounds in buckets.items()}
    return Scrape(taken, MappingProxyType(histograms), MappingProxyType(gauges), MappingProxyType(calls))


def between(before: Scrape | None, after: Scrape, oldest: Scrape | None = None) -> DiskMetrics:
    """Compute the metrics between two scrapes, or since the process started if ``before`` is None.

    etcd measures peer round trips only every 30 s, so those are counted from ``oldest``, or from the start of
    the process without it. After a restart, all values are counted from the start.
    """
    if before is not None and has_restarted(before, after):
        before = oldest = None
    window = None if before is None else max(0.0, after.taken - before.taken)
    fsync, commit = _subtract(before, after, FSYNC), _subtract(before, after, COMMIT)
    peers, calls = tuple(_time_peers(oldest, after)), _count_calls(before, after)
    return DiskMetrics(
        fsync_p99=quantile(fsync, 0.99),
        commit_p99=quantile(commit, 0.99),
        peer_rtt_p99=max((peer.p99 for peer in peers), default=None),
        leader_changes=_count(after.gauges.get(LEADER_CHANGES)),
        quota=_count(after.gauges.get(QUOTA)) or None,
        window=window,
        started=_count(after.gauges.get(STARTED)) or None,
        requests_per_second=sum(one.count for one in calls) / window if window and after.calls else None,
        peers=peers,
        fsync=_summarize(fsync, _count_growth(before, after, f"{FSYNC}_sum")),
        commit=_summarize(commit),
        reads=_summarize(_subtract(before, after, HANDLING, "Range")),
        writes=_summarize(_subtract(before, after, HANDLING, "Txn")),
        calls=calls,
        failed_proposals=int(_count_growth(before, after, FAILED_PROPOSALS)),
        traffic=_measure_traffic(before, after, window) if window else Traffic(),
    )


def quantile(buckets: Buckets, share: float) -> float | None:
    """Estimate a quantile by linear interpolation within its bucket, as Prometheus does.

    Returns None for a histogram without samples.
    """
    total = buckets[-1][1] if buckets else 0.0
    if not total > 0 or not math.isfinite(total):
        return None
    rank = share * total
    lower, below = 0.0, 0.0
    for bound, count in buckets:
        if count >= rank:
            if math.isinf(bound):
                return lower or None
            inside = count - below
            return lower + (bound - lower) * ((rank - below) / inside if inside > 0 else 1.0)
        lower, below = bound, count
    return None


def _count_growth(before: Scrape | None, after: Scrape, counter: str) -> float:
    grown = after.gauges.get(counter, 0.0) - (before.gauges.get(counter, 0.0) if before else 0.0)
    return grown if math.isfinite(grown) and grown > 0 else 0.0


def _measure_traffic(before: Scrape | None, after: Scrape, window: float) -> Traffic:
    sent, received, puts, paused, _, pieces = (
        _count_growth(before, after, name) / window for name in _TRAFFIC
    )
    return Traffic(sent, received, puts, paused / 1000, pieces > 0, after.gauges.get(DEFRAGMENTING) == 1)


def _summarize(buckets: Buckets, seconds: float = 0.0) -> Timing:
    count = _count(buckets[-1][1]) if buckets else None
    if not count:
        return Timing()
    tail = quantile(buckets, min(0.99, (count - 2.5) / count)) if count >= 3 else None
    return Timing(count, quantile(buckets, 0.5) or 0.0, tail or 0.0, seconds / count)


def _subtract(before: Scrape | None, after: Scrape, metric: str, label: str = "") -> Buckets:
    then = before.histograms.get((metric, label), ()) if before else ()
    return _delta(then, after.histograms.get((metric, label), ()))


def _time_peers(before: Scrape | None, after: Scrape) -> Iterator[PeerRoundTrip]:
    for metric, to in sorted(after.histograms):
        if metric == PEER and _MEMBER_ID.fullmatch(to):
            buckets = _subtract(before, after, PEER, to)
            if (p99 := quantile(buckets, 0.99)) is not None:
                yield PeerRoundTrip(int(to, 16), p99, _summarize(buckets))


def _count_calls(before: Scrape | None, after: Scrape) -> tuple[MethodCalls, ...]:
    counts: Counter[str] = Counter()
    failed: Counter[str] = Counter()
    for (method, code), total in after.calls.items():
        new = max(0, total - (before.calls.get((method, code), 0) if before else 0))
        counts[method] += new
        failed[method] += new if _FAILED.fullmatch(code) else 0
    return tuple(MethodCalls(method, n, failed[method]) for method, n in sorted(counts.items()) if n)


def _delta(before: Buckets, after: Buckets) -> Buckets:
    """Return the difference of two histograms, kept ascending even if a page was truncated or changed."""
    earlier = dict(before)
    rising, top = [], 0.0
    for bound, count in after:
        top = max(top, count - earlier.get(bound, 0.0))
        rising.append((bound, top))
    return tuple(rising)


def has_restarted(before: Scrape, after: Scrape) -> bool:
    """Return whether the two scrapes come from different processes."""
    was, now = before.gauges.get(STARTED), after.gauges.get(STARTED)
    if was is not None and now is not None:
        return abs(was - now) > 0.5
    return any(
        after.histograms[key][-1][1] < buckets[-1][1]
        for key, buckets in before.histograms.items()
        if key in after.histograms
    )


def _samples(page: bytes) -> Iterator[tuple[str, Mapping[str, str], float]]:
    for line in page.split(b"\n"):
        # Nearly all of the 700 pairs of method and code never occur.
        if not line.startswith(_PREFIXES) or (line.endswith(b"} 0") and line.startswith(HANDLED.encode())):
            continue
        text = line[:2000].decode("utf-8", "replace").strip()
        if "{" in text:
            name, _, rest = text.partition("{")
            inside, closed, tail = rest.rpartition("}")
            labels = _labels(inside) if closed else None
        else:
            name, _, tail = text.partition(" ")
            labels = {}
        value = _float(tail.split()[0]) if tail.split() else None
        if labels is not None and value is not None and not math.isnan(value):
            yield name, labels, value


def _labels(text: str) -> dict[str, str]:
    """Parse ``To="ab",le="0.1"``. The values that we need contain no quotes or commas."""
    pairs = (part.partition("=") for part in text.split(","))
    return {key.strip(): value.strip().strip('"') for key, _, value in pairs}


def _float(text: str) -> float | None:
    try:
        value = float(text)
    except ValueError:
        return None
    return None if math.isnan(value) else value


def _count(value: float | None) -> int | None:
    return int(value) if value is not None and math.isfinite(value) and value >= 0 else None
