"""Warns when the hosts' clocks differ, because the merged order of their logs is then wrong."""

from collections.abc import Iterable

from etcdtui.model.cluster.view import HostView
from etcdtui.model.logs.request import LogNotice, NoticeKind
from etcdtui.model.logs.summary import SummaryRow
from etcdtui.text import format_duration, join_with_and

CLOCK_DRIFT_CODE = "clock-drift"
MAX_UNREPORTED_SKEW_SECONDS = 1.5  # Smaller differences are within the error of the measurement.
_CONSEQUENCE = "Lines of different members may be out of order."


def find_measured_skew(hosts: Iterable[HostView]) -> LogNotice | None:
    """Return a notice about the two hosts whose clocks differ most, if the difference is certain."""
    clocks = sorted(
        (facts.clock_offset, facts.clock_error, host.name)
        for host in hosts
        if (facts := host.facts.value) is not None and facts.clock_offset is not None
    )
    if not clocks:
        return None
    (earliest, earliest_error, behind), (latest, latest_error, ahead) = clocks[0], clocks[-1]
    if latest - earliest <= MAX_UNREPORTED_SKEW_SECONDS + earliest_error + latest_error:
        return None
    seconds = round(latest - earliest)
    difference = f"{seconds} seconds" if seconds < 600 else format_duration(seconds)
    message = f"The clock of {ahead} is {difference} ahead of that of {behind}. {_CONSEQUENCE}"
    return LogNotice(NoticeKind.CLOCK_SKEW, "", message)


def find_logged_skew(summary: Iterable[SummaryRow]) -> LogNotice | None:
    """Return a notice if etcd itself logged that a peer's clock differs."""
    hosts = sorted(row.host for row in summary if row.category.code == CLOCK_DRIFT_CODE)
    if not hosts:
        return None
    message = f"{join_with_and(hosts)} logged that a peer's clock differs. {_CONSEQUENCE}"
    return LogNotice(NoticeKind.CLOCK_SKEW, "", message)
