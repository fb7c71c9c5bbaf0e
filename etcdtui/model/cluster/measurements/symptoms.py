"""Compares a member's current latencies with their limits. Each symptom quotes the value that was judged."""

from collections.abc import Iterator
from dataclasses import dataclass
from enum import Enum, auto

from etcdtui.model.cluster.measurements.latency import (
    COMMIT_ALERT_SECONDS,
    COMMIT_RECOMMENDED_SECONDS,
    FSYNC_ALERT_SECONDS,
    FSYNC_RECOMMENDED_SECONDS,
    RTT_RECOMMENDED_SECONDS,
)
from etcdtui.model.cluster.measurements.slowness import (
    READ_ALERT_SECONDS,
    WRITE_ALERT_SECONDS,
    get_quorum_read_latency,
    has_slow_fsyncs,
)
from etcdtui.model.cluster.member_state import RECOVERY_SAMPLES, SLOW_READ_SECONDS, MemberHealth, MemberState
from etcdtui.model.membership.members import DiskMetrics
from etcdtui.model.sources.evidence_rows import EvidenceRow, make_latency_row
from etcdtui.text import format_milliseconds

# With few requests, those that waited for a single election would dominate the p99.
MIN_REQUESTS_FOR_P99, MIN_REQUESTS_FOR_MEDIAN = 500, 20
# OpenShift supports round trips of 100 ms between sites, and a follower's quorum read takes two.
MAX_SUPPORTED_QUORUM_READ_SECONDS = 0.2


class SymptomKind(Enum):
    LOCAL_READS = auto()
    FSYNCS = auto()
    COMMITS = auto()
    CLIENT_READS = auto()
    CLIENT_WRITES = auto()
    QUORUM_READS = auto()
    REQUESTS = auto()


@dataclass(frozen=True, slots=True)
class Symptom:
    kind: SymptomKind
    measurement: EvidenceRow
    description: str = ""  # of a severe symptom, which a summary may quote
    is_severe: bool = False  # at the level of an alert
    is_unsupported: bool = False  # beyond what OpenShift's documentation asks for

    @property
    def is_local(self) -> bool:
        """Whether waiting for other members cannot cause it."""
        return self.kind in (SymptomKind.LOCAL_READS, SymptomKind.FSYNCS, SymptomKind.COMMITS)


def list_read_symptoms(row: MemberHealth) -> Iterator[Symptom]:
    """Yield the symptoms that etcdtui's own reads show."""
    if row.state is MemberState.SLOW and row.endpoint is not None:
        slowest = max(filter(None, row.endpoint.serializable.samples[-RECOVERY_SAMPLES:]))
        description = f"local reads take up to {format_milliseconds(slowest)} ms"
        measurement = make_latency_row("Local read", slowest, SLOW_READ_SECONDS)
        yield Symptom(SymptomKind.LOCAL_READS, measurement, description, is_severe=True)
    if row.is_healthy and (latency := get_quorum_read_latency(row)) > RTT_RECOMMENDED_SECONDS:
        measurement = make_latency_row("Quorum read", latency, RTT_RECOMMENDED_SECONDS)
        is_unsupported = latency > MAX_SUPPORTED_QUORUM_READ_SECONDS
        yield Symptom(SymptomKind.QUORUM_READS, measurement, is_unsupported=is_unsupported)


def list_alert_symptoms(row: MemberHealth, metrics: DiskMetrics) -> Iterator[Symptom]:
    """Yield the latencies in the metrics for which OpenShift has an alert."""
    if metrics.commit.tail > COMMIT_ALERT_SECONDS and metrics.fsync.tail <= FSYNC_ALERT_SECONDS:
        description = f"backend commit p99 {format_milliseconds(metrics.commit_p99)} ms"
        measurement = make_latency_row(
            "Commit p99", metrics.commit_p99 or metrics.commit.tail, COMMIT_RECOMMENDED_SECONDS
        )
        yield Symptom(SymptomKind.COMMITS, measurement, description, is_severe=True)
    elif has_slow_fsyncs(metrics):
        description = f"WAL fsync p99 {format_milliseconds(metrics.fsync_p99)} ms"
        measurement = make_latency_row(
            "WAL fsync p99", metrics.fsync_p99 or metrics.fsync.tail, FSYNC_RECOMMENDED_SECONDS
        )
        yield Symptom(SymptomKind.FSYNCS, measurement, description, is_severe=True)
    for kind, noun, timing, limit in (
        (SymptomKind.CLIENT_READS, "read", metrics.reads, READ_ALERT_SECONDS),
        (SymptomKind.CLIENT_WRITES, "write", metrics.writes, WRITE_ALERT_SECONDS),
    ):
        seconds = timing.tail if timing.count >= MIN_REQUESTS_FOR_P99 else timing.median
        if row.is_voting and timing.count >= MIN_REQUESTS_FOR_MEDIAN and seconds > limit:
            measurement = make_latency_row(f"{noun.capitalize()} p99", timing.tail, limit)
            yield Symptom(kind, measurement, f"client {noun} p99 {timing.tail:.1f} s", is_severe=True)
