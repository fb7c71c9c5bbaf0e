"""Summarizes the recent logs of a cluster within a time limit, for an incident report."""

from __future__ import annotations

from dataclasses import replace

from etcdtui.model.logs.request import LogNotice, LogRequest, NoticeKind
from etcdtui.model.logs.rows import LogFilter
from etcdtui.monitoring.logs.collector import LogCollector, LogReader
from etcdtui.monitoring.logs.session import LogSnapshot, SnapshotBuilder

OVERVIEW_TIMEOUT = 10.0  # seconds


def read_log_overview(
    reader: LogReader, span_seconds: float, timeout: float = OVERVIEW_TIMEOUT
) -> LogSnapshot:
    """Read etcd's logs. Each host that fails or is too slow gets a notice, so this raises no error."""
    collector = LogCollector(LogRequest(span_seconds=span_seconds))
    collector.start(reader)
    collector.loaded.wait(timeout)
    snapshot = SnapshotBuilder(collector).build(LogFilter(), with_digest=True)
    collector.stop()
    late_notices = [
        LogNotice(NoticeKind.UNREADABLE, host, f"The etcd log of {host} was not read within {timeout:g} s.")
        for host in snapshot.pending_hosts
    ]
    return replace(snapshot, notices=[*late_notices, *snapshot.notices])
