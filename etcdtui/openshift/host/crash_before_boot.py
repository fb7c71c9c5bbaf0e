"""Parses what the log files that a boot has left say about etcd's last crash before it."""

import re

from etcdtui.model.cluster.probes.probe import CrashBeforeBoot
from etcdtui.openshift.json_values import parse_timestamp

_LINE_PATTERN = re.compile(r"(\d{1,9})\.log (\d{1,12}) (\S+) (\S+) (\d{1,12}) (\d{1,12})\.\d+\Z", re.ASCII)


def parse_crash_before_boot(line: str) -> CrashBeforeBoot | None:
    """Return None unless etcd is seen to have been started again without a boot in between."""
    if (match := _LINE_PATTERN.match(line)) is None:
        return None
    started, restarted = parse_timestamp(match[3]), parse_timestamp(match[4])
    written, next_written, booted = int(match[2]), int(match[5]), int(match[6])
    if started is None or restarted is None or written < booted:
        return None
    # etcd can be silent for minutes before it is killed, so only the next start shows how long it ran.
    return CrashBeforeBoot(
        restarts=int(match[1]) + 1,
        run=restarted - started,
        host_uptime=restarted - booted,
        next_run=next_written - restarted,
    )
