"""Compute latencies and rates from two scrapes of etcd's metrics page.

The page has thousands of lines, and only the series below are parsed. prometheus_client would parse all.
"""

import math
import re
from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from functools import lru_cache
from types import MappingProxyType

from etcdtui.model.cluster.member_state import SLOW_READ_SECONDS
from etcdtui.model.membership.members import (
    DiskMetrics,
    MethodCalls,
    PeerRoundTrip,
    ProposalCounters,
    Timing,
    Traffic,
)

FSYNC_METRIC = "etcd_disk_wal_fsync_duration_seconds"
COMMIT_METRIC = "etcd_disk_backend_commit_duration_seconds"
PEER_RTT_METRIC = "etcd_network_peer_round_trip_time_seconds"
GRPC_LATENCY_METRIC = "grpc_server_handling_seconds"
GRPC_CALLS_METRIC = "grpc_server_handled_total"
FAILED_PROPOSALS_METRIC = "etcd_server_proposals_failed_total"
PENDING_PROPOSALS_METRIC = "etcd_server_proposals_pending"
COMMITTED_PROPOSALS_METRIC = "etcd_server_proposals_committed_total"
LEADER_CHANGES_METRIC = "etcd_server_leader_changes_seen_total"
QUOTA_METRIC = "etcd_server_quota_backend_bytes"
START_TIME_METRIC = "process_start_time_seconds"
SENT_BYTES_METRIC = "etcd_network_client_grpc_sent_bytes_total"
RECEIVED_BYTES_METRIC = "etcd_network_client_grpc_received_bytes_total"
PUTS_METRIC = "etcd_mvcc_put_total"
COMPACTION_PAUSE_METRIC = "etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds_sum"
DEFRAG_INFLIGHT_METRIC = "etcd_disk_defrag_inflight"
DEFRAG_COUNT_METRIC = "etcd_disk_backend_defrag_duration_seconds_count"
DELETES_METRIC = "etcd_mvcc_delete_total"
RANGES_METRIC = "etcd_mvcc_range_total"
LEASES_GRANTED_METRIC = "etcd_debugging_lease_granted_total"
LEASES_REVOKED_METRIC = "etcd_debugging_lease_revoked_total"
WATCH_EVENTS_METRIC = "etcd_debugging_mvcc_events_total"
CPU_METRIC = "process_cpu_seconds_total"
REQUEST_SECONDS_METRIC = f"{GRPC_LATENCY_METRIC}_sum"  # added up over _TIMED_METHODS
SENT_MESSAGES_METRIC = "grpc_server_msg_sent_total"  # kept only for the Snapshot method

_MAX_PAGE_BYTES = 16 * 1024 * 1024
_MAX_SERIES = 2000
_HISTOGRAM_BY_BUCKET_NAME = {
    f"{name}_bucket": name for name in (FSYNC_METRIC, COMMIT_METRIC, PEER_RTT_METRIC, GRPC_LATENCY_METRIC)
}
_TRAFFIC_METRICS = (
    SENT_BYTES_METRIC,
    RECEIVED_BYTES_METRIC,
    PUTS_METRIC,
    COMPACTION_PAUSE_METRIC,
    DEFRAG_INFLIGHT_METRIC,
    DEFRAG_COUNT_METRIC,
    DELETES_METRIC,
    RANGES_METRIC,
    LEASES_GRANTED_METRIC,
    LEASES_REVOKED_METRIC,
    WATCH_EVENTS_METRIC,
    CPU_METRIC,
    SENT_MESSAGES_METRIC,
)
_SCALAR_METRICS = frozenset(
    {
        LEADER_CHANGES_METRIC,
        FAILED_PROPOSALS_METRIC,
        PENDING_PROPOSALS_METRIC,
        COMMITTED_PROPOSALS_METRIC,
        QUOTA_METRIC,
        START_TIME_METRIC,
        f"{FSYNC_METRIC}_sum",
        *_TRAFFIC_METRICS,
    }
)
_PARSED_NAMES = (*_HISTOGRAM_BY_BUCKET_NAME, *_SCALAR_METRICS, GRPC_CALLS_METRIC, REQUEST_SECONDS_METRIC)
# The calls that a client waits for. Streams and maintenance take long by design.
_TIMED_METHODS = ("Range", "Txn", "Put", "DeleteRange", "LeaseGrant", "LeaseRevoke")
# the codes that OpenShift's alert counts as failures
_FAILURE_CODE_PATTERN = re.compile(
    "Unknown|FailedPrecondition|ResourceExhausted|Internal|Unavailable|DataLoss|DeadlineExceeded"
)
# Captures a line's series, which is a name with optional labels, and its value. A timestamp may follow.
_SAMPLE_PATTERN = re.compile(
    rf"\n(?!{GRPC_CALLS_METRIC}.*\}} 0\n)"  # nearly all of the 700 pairs of method and code never occur
    rf"((?:{'|'.join(_PARSED_NAMES)})(?:\{{.{{0,2000}}\}}|(?= )))"
    r"[ \t]*(\S+)"
)
_MEMBER_ID_PATTERN = re.compile("[0-9a-f]{1,16}")

Buckets = tuple[tuple[float, float], ...]  # (upper bound, cumulative count), ascending


@dataclass(frozen=True, slots=True)
class Scrape:
    """The series that etcdtui needs from one scrape.

    Histograms are keyed by (metric, peer or method), and calls by (method, code).
    """

    taken_at: float  # monotonic seconds
    histograms: Mapping[tuple[str, str], Buckets] = field(default_factory=lambda: MappingProxyType({}))
    gauges: Mapping[str, float] = field(default_factory=lambda: MappingProxyType({}))
    calls: Mapping[tuple[str, str], int] = field(default_factory=lambda: MappingProxyType({}))


@dataclass(frozen=True, slots=True)
class _Series:
    """A metric's name with the labels that etcdtui uses. Only a histogram's bucket has a ``bound``."""

    name: str
    method: str
    code: str
    peer_or_method: str
    bound: float | None


def parse_scrape(page: bytes | str, taken_at: float) -> Scrape:
    """Parse a metrics page. Invalid lines are skipped, and a missing series is not an error."""
    text = page.decode("utf-8", "replace") if isinstance(page, bytes) else page
    buckets: dict[tuple[str, str], dict[float, float]] = {}
    gauges: dict[str, float] = {}
    calls: Counter[tuple[str, str]] = Counter()
    for series, value in _parse_samples(text[:_MAX_PAGE_BYTES]):
        name, method = series.name, series.method
        if histogram := _HISTOGRAM_BY_BUCKET_NAME.get(name):
            if series.bound is not None and len(buckets) < _MAX_SERIES:
                buckets.setdefault((histogram, series.peer_or_method), {})[series.bound] = value
        elif name in _SCALAR_METRICS and method in ("", "Snapshot"):  # see SENT_MESSAGES_METRIC
            gauges[name] = value
        elif name == REQUEST_SECONDS_METRIC:
            gauges[name] = gauges.get(name, 0.0) + value
        elif name == GRPC_CALLS_METRIC and len(calls) < _MAX_SERIES:
            calls[method, series.code] += _to_count(value) or 0
    histograms = {key: tuple(sorted(bounds.items())) for key, bounds in buckets.items()}
    return Scrape(taken_at, MappingProxyType(histograms), MappingProxyType(gauges), MappingProxyType(calls))


def compute_disk_metrics(before: Scrape | None, after: Scrape, oldest: Scrape | None = None) -> DiskMetrics:
    """Compute the metrics between two scrapes, or since the process started if ``before`` is None.

    etcd measures peer round trips only every 30 s, so those are counted from ``oldest``, or from the start of
    the process without it. After a restart, all values are counted from the start.
    """
    if before is not None and has_restarted(before, after):
        before = oldest = None
    window = None if before is None else max(0.0, after.taken_at - before.taken_at)
    fsync = _get_histogram_increase(before, after, FSYNC_METRIC)
    commit = _get_histogram_increase(before, after, COMMIT_METRIC)
    peers = tuple(_measure_peer_round_trips(oldest, after))
    calls = _count_calls(before, after)
    requests_per_second = None
    if window and after.calls:
        requests_per_second = sum(method_calls.count for method_calls in calls) / window
    return DiskMetrics(
        fsync_p99=estimate_quantile(fsync, 0.99),
        commit_p99=estimate_quantile(commit, 0.99),
        peer_rtt_p99=max((peer.p99 for peer in peers), default=None),
        leader_changes=_to_count(after.gauges.get(LEADER_CHANGES_METRIC)),
        quota=_to_count(after.gauges.get(QUOTA_METRIC)) or None,
        window=window,
        started=_to_count(after.gauges.get(START_TIME_METRIC)) or None,
        requests_per_second=requests_per_second,
        peers=peers,
        fsync=_summarize_histogram(fsync, _get_counter_increase(before, after, f"{FSYNC_METRIC}_sum")),
        commit=_summarize_histogram(commit),
        reads=_summarize_histogram(_get_histogram_increase(before, after, GRPC_LATENCY_METRIC, "Range")),
        writes=_summarize_histogram(_get_histogram_increase(before, after, GRPC_LATENCY_METRIC, "Txn")),
        requests=_summarize_requests(before, after),
        calls=calls,
        failed_proposals=int(_get_counter_increase(before, after, FAILED_PROPOSALS_METRIC)),
        traffic=_measure_traffic(before, after, window, requests_per_second) if window else Traffic(),
        proposals=_read_proposal_counters(after),
    )


def compute_lifetime_metrics(scrape: Scrape, now: float) -> DiskMetrics | None:
    """Compute the metrics and average rates since the process started, or None if its start is unknown."""
    age = now - scrape.gauges.get(START_TIME_METRIC, math.inf)
    if not 0 < age < math.inf:
        return None
    return compute_disk_metrics(Scrape(scrape.taken_at - age), scrape)


def _summarize_requests(before: Scrape | None, after: Scrape) -> Timing:
    counts: dict[float, float] = {}
    for method in _TIMED_METHODS:
        for bound, count in _get_histogram_increase(before, after, GRPC_LATENCY_METRIC, method):
            counts[bound] = counts.get(bound, 0.0) + count
    total_seconds = _get_counter_increase(before, after, REQUEST_SECONDS_METRIC)
    return _summarize_histogram(tuple(sorted(counts.items())), total_seconds)


def _read_proposal_counters(scrape: Scrape) -> ProposalCounters | None:
    pending = _to_count(scrape.gauges.get(PENDING_PROPOSALS_METRIC))
    failed = _to_count(scrape.gauges.get(FAILED_PROPOSALS_METRIC))
    committed = _to_count(scrape.gauges.get(COMMITTED_PROPOSALS_METRIC))
    if pending is None or failed is None or committed is None:
        return None
    return ProposalCounters(pending, failed, committed)


def estimate_quantile(buckets: Buckets, fraction: float) -> float | None:
    """Estimate a quantile by linear interpolation within its bucket, as Prometheus does.

    Returns None for a histogram without samples.
    """
    total = _count_samples(buckets)
    if not total > 0 or not math.isfinite(total):
        return None
    rank = fraction * total
    lower_bound, count_below = 0.0, 0.0
    for bound, count in buckets:
        if count >= rank:
            if math.isinf(bound):  # the last bucket has no upper bound to interpolate to
                return lower_bound or None
            count_in_bucket = count - count_below
            position_in_bucket = (rank - count_below) / count_in_bucket if count_in_bucket > 0 else 1.0
            return lower_bound + (bound - lower_bound) * position_in_bucket
        lower_bound, count_below = bound, count
    return None


def _count_samples(buckets: Buckets) -> float:
    """Return the number of samples in a histogram, which is the cumulative count of its last bucket."""
    if not buckets:
        return 0.0
    _, count = buckets[-1]
    return count


def _get_counter_increase(before: Scrape | None, after: Scrape, counter: str) -> float:
    earlier = before.gauges.get(counter, 0.0) if before else 0.0
    increase = after.gauges.get(counter, 0.0) - earlier
    return increase if math.isfinite(increase) and increase > 0 else 0.0


def _measure_traffic(before: Scrape | None, after: Scrape, window: float, calls: float | None) -> Traffic:
    def compute_rate(counter: str) -> float:
        return _get_counter_increase(before, after, counter) / window

    return Traffic(
        sent=compute_rate(SENT_BYTES_METRIC),
        received=compute_rate(RECEIVED_BYTES_METRIC),
        writes=compute_rate(PUTS_METRIC),
        compacting=compute_rate(COMPACTION_PAUSE_METRIC) / 1000,  # the metric is in milliseconds
        snapshot=compute_rate(SENT_MESSAGES_METRIC) > 0,
        defragmenting=after.gauges.get(DEFRAG_INFLIGHT_METRIC) == 1,
        defragmented=compute_rate(DEFRAG_COUNT_METRIC) > 0,
        deletes=compute_rate(DELETES_METRIC),
        leases=compute_rate(LEASES_GRANTED_METRIC) + compute_rate(LEASES_REVOKED_METRIC),
        ranges=compute_rate(RANGES_METRIC),
        calls=calls or 0.0,
        watch_events=compute_rate(WATCH_EVENTS_METRIC),
        cpu=compute_rate(CPU_METRIC),
    )


def _summarize_histogram(buckets: Buckets, total_seconds: float = 0.0) -> Timing:
    count = _to_count(_count_samples(buckets))
    if not count:
        return Timing()
    tail = None
    if count >= 3:
        # The p99 is capped at the third slowest sample, so that a single stall does not determine it.
        third_slowest_fraction = (count - 2.5) / count
        tail = estimate_quantile(buckets, min(0.99, third_slowest_fraction))
    median = estimate_quantile(buckets, 0.5)
    # For each bound that some slow samples exceeded, how many did.
    exceeded = [
        (bound, _to_count(count - within) or 0)
        for bound, within in buckets
        if SLOW_READ_SECONDS <= bound < math.inf and within < count
    ]
    return Timing(
        count=count,
        median=median or 0.0,
        tail=tail or 0.0,
        mean=total_seconds / count,
        slow_count=max((slow_count for _, slow_count in exceeded), default=0),
        slowest=max((bound for bound, _ in exceeded), default=0.0),
    )


def _get_histogram_increase(before: Scrape | None, after: Scrape, metric: str, label: str = "") -> Buckets:
    earlier = before.histograms.get((metric, label), ()) if before else ()
    return _subtract_buckets(earlier, after.histograms.get((metric, label), ()))


def _measure_peer_round_trips(before: Scrape | None, after: Scrape) -> Iterator[PeerRoundTrip]:
    for metric, peer_id in sorted(after.histograms):
        if metric == PEER_RTT_METRIC and _MEMBER_ID_PATTERN.fullmatch(peer_id):
            buckets = _get_histogram_increase(before, after, PEER_RTT_METRIC, peer_id)
            if (p99 := estimate_quantile(buckets, 0.99)) is not None:
                yield PeerRoundTrip(int(peer_id, 16), p99, _summarize_histogram(buckets))


def _count_calls(before: Scrape | None, after: Scrape) -> tuple[MethodCalls, ...]:
    """Count the calls and the failed calls of each gRPC method between two scrapes."""
    counts: Counter[str] = Counter()
    failed: Counter[str] = Counter()
    for (method, code), total in after.calls.items():
        earlier = before.calls.get((method, code), 0) if before else 0
        increase = max(0, total - earlier)
        counts[method] += increase
        if _FAILURE_CODE_PATTERN.fullmatch(code):
            failed[method] += increase
    return tuple(
        MethodCalls(method, count, failed[method]) for method, count in sorted(counts.items()) if count
    )


def _subtract_buckets(before: Buckets, after: Buckets) -> Buckets:
    """Return the difference of two histograms, kept ascending even if a page was truncated or changed."""
    if before == after:  # most methods are rarely called, and peers are probed only every 30 s
        return ()
    earlier = dict(before)
    difference, highest = [], 0.0
    for bound, count in after:
        highest = max(highest, count - earlier.get(bound, 0.0))
        difference.append((bound, highest))
    return tuple(difference)


def has_restarted(before: Scrape, after: Scrape) -> bool:
    """Return whether the two scrapes come from different processes."""
    old_start = before.gauges.get(START_TIME_METRIC)
    new_start = after.gauges.get(START_TIME_METRIC)
    if old_start is not None and new_start is not None:
        return abs(old_start - new_start) > 0.5
    # Without start times, a histogram that has lost samples reveals the restart.
    return any(
        _count_samples(after.histograms[key]) < _count_samples(buckets)
        for key, buckets in before.histograms.items()
        if key in after.histograms
    )


def _parse_samples(page: str) -> Iterator[tuple[_Series, float]]:
    """Yield the series and value of each valid line of the metrics that etcdtui uses."""
    for series_text, value_text in _SAMPLE_PATTERN.findall(f"\n{page}\n"):
        if (series := _parse_series(series_text)) and (value := _parse_float(value_text)) is not None:
            yield series, value


@lru_cache(maxsize=2 * _MAX_SERIES)  # every page of every member repeats them
def _parse_series(text: str) -> _Series | None:
    """Parse ``name{labels}``. Return None for the latency of a method that is not timed."""
    name, _, label_text = text.removesuffix("}").partition("{")
    labels = _parse_labels(label_text)
    method = labels.get("grpc_method", "")
    if name.startswith(GRPC_LATENCY_METRIC) and method not in _TIMED_METHODS:
        return None
    bound = _parse_float(labels.get("le", ""))
    return _Series(name, method, labels.get("grpc_code", ""), labels.get("To", method), bound)


def _parse_labels(text: str) -> dict[str, str]:
    """Parse ``To="ab",le="0.1"``. The values that we need contain no quotes or commas."""
    pairs = (part.partition("=") for part in text.split(","))
    return {key.strip(): value.strip().strip('"') for key, _, value in pairs}


def _parse_float(text: str) -> float | None:
    try:
        value = float(text)
    except ValueError:
        return None
    return None if math.isnan(value) else value


def _to_count(value: float | None) -> int | None:
    return int(value) if value is not None and math.isfinite(value) and value >= 0 else None
