"""Summarizes the recent logs of a cluster within a time limit, for a report and for the recent events."""

from collections.abc import Iterable, Mapping

from etcdtui.etcd.logs.review import review_log
from etcdtui.model.cluster.measurements.log_review import RECENT_SECONDS, LogReview
from etcdtui.model.logs.request import LogNotice, LogRequest, NoticeKind
from etcdtui.monitoring.logs.collector import LogCollector, LogReader

REVIEW_TIMEOUT = 20.0  # seconds
MAX_REVIEWED_LINES = 10_000  # of each container; nobody has asked for this read, so it must be cheap


def read_log_review(
    reader: LogReader, timeout: float = REVIEW_TIMEOUT, former_names: Mapping[str, str] | None = None
) -> LogReview:
    """Judge the last hours of live logs, or the whole of saved ones. Failures become gaps.

    ``former_names`` has the names of members that may no longer be listed, by hexadecimal ID.
    """
    span_seconds = RECENT_SECONDS if reader.is_live else None
    collector = LogCollector(LogRequest(span_seconds=span_seconds, max_lines=MAX_REVIEWED_LINES))
    collector.start(reader)
    collector.loaded.wait(timeout if reader.is_live else None)
    notices = _report_late_hosts(sorted(collector.pending_hosts), timeout)
    notices += [notice for notice in collector.list_notices() if notice.kind is not NoticeKind.CLOCK_SKEW]
    with collector.lock:
        entries = collector.store.take_entries()
    collector.stop()
    names_by_id = {**(former_names or {}), **collector.names_by_id}
    return review_log(entries, names_by_id, (notice.message for notice in notices))


def _report_late_hosts(hosts: Iterable[str], timeout: float) -> list[LogNotice]:
    return [
        LogNotice(NoticeKind.UNREADABLE, host, f"The etcd log of {host} was not read within {timeout:g} s.")
        for host in hosts
    ]
