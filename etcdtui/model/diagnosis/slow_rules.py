"""Rules for a member that is running but slow. They use the profile, or else the monitored metrics."""

from __future__ import annotations

from etcdtui.model.cluster.measurements.profile import PROFILE_SHARED
from etcdtui.model.cluster.measurements.slowness import (
    get_metrics,
    has_slow_disk,
    has_slow_flushes,
    is_starved,
    time_without_disk,
)
from etcdtui.model.cluster.member_state import DENYING, LAGGING, MemberState
from etcdtui.model.diagnosis.bottlenecks import find_bottlenecks
from etcdtui.model.diagnosis.causes import DIAGNOSE_AGAIN, Cause, Diagnosis, Sure
from etcdtui.model.diagnosis.evidence import Evidence
from etcdtui.text import milliseconds

STALLS = 3  # Logged fsyncs of over a second. A process that was paused once logs only one.
_STARVED = (Cause.SHORT_OF_CPU, Cause.SHORT_OF_MEMORY)


def get_bottleneck(e: Evidence) -> Diagnosis | None:
    """Return the member's bottleneck according to the profile.

    An old profile is ignored for a member that has failed since, because the cause may have changed.
    """
    profile = e.view.profile
    if profile is None or (not e.row.well and profile.at < e.probe.began - PROFILE_SHARED):
        return None
    return find_bottlenecks(e.view).get(e.row.member.id)


def diagnose_stalls(e: Evidence) -> Diagnosis | None:
    """Detect fsyncs or pauses so long that they make a member look cut off, hung or suspended."""
    if e.row.state is MemberState.UNKNOWN:
        return get_bottleneck(e)
    if e.row.state not in (*DENYING, MemberState.SILENT):
        return None
    if _is_stopped(e):
        answered = e.row.endpoint is not None and (e.row.endpoint.status.at or 0.0) > e.probe.began
        return diagnose_slowness(e) if answered and is_starved(e.row) else None
    if e.row.state in DENYING and not e.health.quorum.present and any(not r.runs for r in e.health.members):
        return None  # the missing members explain more
    return get_bottleneck(e) or _blame_disk(e)


def diagnose_slowness(e: Evidence) -> Diagnosis | None:
    metrics, bottleneck = get_metrics(e.view, e.row), get_bottleneck(e)
    flushes = metrics is not None and has_slow_flushes(metrics)
    because = _list_measures(e)
    if (
        bottleneck
        and bottleneck.sure is not Sure.UNSURE
        and (e.answering_late or flushes or (e.row.lag or 0) > LAGGING)
    ):
        return bottleneck
    if found := _blame_disk(e):
        return found
    if _is_stopped(e):
        because = ("its process was seen stopped (state T), although it responds", *because)
        return Diagnosis(Cause.SLOW, f"etcd on {e.name} keeps pausing", because)
    if not e.answering_late and not flushes:
        return None
    if is_starved(e.row):
        what = f"etcd on {e.name} is slow even without disk I/O: CPU or memory"
        return Diagnosis(Cause.SLOW, what, because, rivals=_STARVED)
    rivals = (Cause.SLOW_DISK, Cause.SHORT_OF_CPU, Cause.LARGE_READS)
    what = f"{e.name} is slow: its disk, too little CPU, or large requests"
    return Diagnosis(Cause.SLOW, what, because, Sure.UNSURE, DIAGNOSE_AGAIN, rivals=rivals)


def _blame_disk(e: Evidence) -> Diagnosis | None:
    metrics, words = get_metrics(e.view, e.row), e.said("slow-flush")
    measured = metrics is not None and has_slow_disk(e.row, metrics)
    # The log covers the last 30 seconds, so it must not overrule fsyncs that are fast again.
    quick = metrics is not None and metrics.fsync.count > STALLS and not has_slow_flushes(metrics)
    logged = words is not None and words.count >= STALLS and e.running
    logged = logged and not quick and not is_starved(e.row) and not _is_stopped(e)
    if not measured and not logged:
        return None
    because, fact = _list_measures(e), "fsyncs take over a second"
    if metrics is not None and measured:
        fact = f"fsync p99 {milliseconds(metrics.fsync_p99)} ms"
    if words is not None and logged:
        because = (f"its log, {words.count} times: {words.line}", *because)
    sure = Sure.CERTAIN if measured and logged else Sure.LIKELY
    return Diagnosis(Cause.SLOW_DISK, f"slow disk on {e.name}: {fact}", because, sure)


def _list_measures(e: Evidence) -> tuple[str, ...]:
    metrics, bare = get_metrics(e.view, e.row), time_without_disk(e.row)
    found = []
    if e.answering_late and e.row.endpoint is not None:
        local_read = e.row.endpoint.serializable.percentile(0.5)
        found.append(f"a local read takes {milliseconds(local_read)} ms")
    if metrics is not None and metrics.fsync.count:
        median, p99 = milliseconds(metrics.fsync.median), milliseconds(metrics.fsync_p99)
        found.append(f"{metrics.fsync.count} fsyncs: median {median} ms, p99 {p99} ms")
    if bare is not None:
        found.append(f"a request that needs no disk takes {milliseconds(bare)} ms")
    return tuple(found)


def _is_stopped(e: Evidence) -> bool:
    return e.running and e.container is not None and e.container.process == "T"
