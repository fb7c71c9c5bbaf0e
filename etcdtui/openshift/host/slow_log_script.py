"""The script that reads the signs of slowness from etcd's log on a host, and the parser of its output."""

from collections.abc import Sequence
from typing import NamedTuple

from etcdtui.errors import UnexpectedOutput
from etcdtui.etcd.client_load import parse_slow_ranges
from etcdtui.etcd.slow_log import MESSAGE_FILTER, parse_log_events
from etcdtui.model.cluster.measurements.latency import HISTORY_WINDOW_SECONDS
from etcdtui.model.cluster.measurements.profile import LogEvent, SlowRange
from etcdtui.openshift.host.host_clock import parse_first_time
from etcdtui.openshift.host.printed_values import get_first_line, group_by_keyword
from etcdtui.openshift.paths import Layout
from etcdtui.openshift.pod_containers import CONTAINER_NAME
from etcdtui.shell import load_script

MAX_LOG_LINES = 5000  # A log that has more in five minutes shows its trouble in the last of them too.
POD_LOG_QUERY = (
    ("container", CONTAINER_NAME),
    ("sinceSeconds", f"{HISTORY_WINDOW_SECONDS:.0f}"),
    ("tailLines", str(MAX_LOG_LINES)),
)


class SlowLog(NamedTuple):
    events: tuple[LogEvent, ...] = ()
    ranges: tuple[SlowRange, ...] = ()
    is_truncated: bool = False


def build_slow_log_script(layout: Layout, runtime_timeout: int) -> tuple[str, ...]:
    """Return the command. ``runtime_timeout`` limits each call to the container runtime."""
    args = (str(runtime_timeout), f"{HISTORY_WINDOW_SECONDS:.0f}", str(MAX_LOG_LINES), MESSAGE_FILTER)
    return (*layout.sudo, "sh", "-c", load_script("probe/slow_log"), "etcdtui-slow-log", *args)


def parse_slow_log(stdout: bytes, host: str, now: float) -> SlowLog:
    """Parse the output of the script, which ended at ``now``. Raises UnexpectedOutput if it read no log."""
    sections = group_by_keyword(stdout.decode("utf-8", "replace").split("\n"))
    host_time = parse_first_time(sections.get("date", ()))
    if get_first_line(sections, "status") != "0" or host_time is None:
        raise UnexpectedOutput(f"The container runtime on {host} did not return etcd's log.")
    counted_lines = []
    for entry in sections.get("log", ()):
        count, _, line = entry.partition(" ")
        if count.isdecimal() and len(count) < 10:
            counted_lines.append((min(int(count), MAX_LOG_LINES), line))
    return _summarize(counted_lines, now, host_time - now)._replace(is_truncated="truncated" in sections)


def parse_pod_log(text: str, now: float, clock_offset: float) -> SlowLog:
    """Parse the response to ``POD_LOG_QUERY``. ``clock_offset`` is the host's clock minus this machine's."""
    log = _summarize([(1, line) for line in text.split("\n")[-MAX_LOG_LINES - 1 :]], now, clock_offset)
    return log._replace(is_truncated=text.count("\n") >= MAX_LOG_LINES)


def _summarize(counted_lines: Sequence[tuple[int, str]], now: float, clock_offset: float) -> SlowLog:
    range_lines = (line for count, line in counted_lines if "range_end" in line for _ in range(count))
    return SlowLog(
        parse_log_events(counted_lines, now, clock_offset), parse_slow_ranges(range_lines, now + clock_offset)
    )
