"""Commands that read the logs on a host, and parsers for their output."""

import math
import time
from dataclasses import dataclass

from etcdtui.etcd.commands import CRICTL_TIMEOUT_OPTION
from etcdtui.etcd.logs.line_formats import parse_log_time
from etcdtui.openshift.paths import Layout
from etcdtui.shell import load_script

LIST_TIMEOUT, READ_TIMEOUT = 4, 30  # seconds, enforced by the host

MAX_READ_BYTES = 24 * 1024 * 1024
MAX_SEARCHED_LINES = 250_000  # Most lines may be those that etcdtui's own queries cause.
_EXIT_PREFIX = "etcdtui-exit "
POD_LOGS_DIRECTORY = "/var/log/pods"


@dataclass(frozen=True, slots=True)
class LogStream:
    """One log on a host. ``name`` is the ID of a container, the path of its log file, or a systemd unit."""

    name: str
    is_growing: bool
    is_journal: bool = False
    is_previous: bool = False  # whether the API has it as the log of the previous container
    started_at: float | None = None  # of the container
    ended_at: float | None = None  # the last write to a file whose container was removed
    has_unserved_past: bool = (
        False  # whether there were earlier containers, whose logs the API does not serve
    )

    @property
    def is_file(self) -> bool:
        return self.name.startswith("/")


@dataclass(frozen=True, slots=True)
class LogWindow:
    """The last ``max_lines`` lines after a start, which is given in one of two ways or not at all.

    Both are judged by the host's clock. ``since`` is in epoch seconds. ``resume_at`` is the time of a line
    that must not be left out as noise. A host looks at no more than its last ``searched_lines``.
    """

    max_lines: int
    span_seconds: float | None = None
    since: float | None = None
    resume_at: float | None = None
    searched_lines: int = MAX_SEARCHED_LINES


def format_whole_second(at: float) -> str:
    """Format a time as crictl and the API accept it, rounded down."""
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(at))


def build_list_command(layout: Layout) -> tuple[str, ...]:
    script, directory = load_script("logs/containers"), layout.resolve(POD_LOGS_DIRECTORY)
    return (*layout.sudo, "sh", "-c", script, "etcdtui-log-list", str(LIST_TIMEOUT), directory)


def parse_container_list(output: str) -> tuple[LogStream, ...]:
    """Parse the output of ``build_list_command`` into the containers' logs, oldest first."""
    streams: list[LogStream] = []
    for line in output.splitlines():
        state, _, details = line.partition(" ")
        if state == "file":
            streams.append(LogStream(details, is_growing=not streams))  # Only the newest file grows.
        elif state == "removed":
            written, _, path = details.partition(" ")
            if written.isdecimal():  # It is rounded down.
                streams.append(LogStream(path, is_growing=False, ended_at=float(written) + 1))
        elif state in ("running", "exited"):
            name, _, start = details.partition(" ")
            streams.append(LogStream(name, is_growing=state == "running", started_at=parse_log_time(start)))
    return tuple(reversed(streams))


def build_read_command(layout: Layout, stream: LogStream, window: LogWindow) -> tuple[str, ...]:
    """Return the command that prints a log once. For a file, it ignores the start of the window."""
    if stream.is_file:
        command = ["tail", "-n", str(window.searched_lines), stream.name]
    elif stream.is_journal:
        command = [*_build_journal_command(stream), _choose_journal_range(window)]
    else:
        command = [
            "crictl",
            CRICTL_TIMEOUT_OPTION,
            "logs",
            "--timestamps",
            "--tail",
            str(window.searched_lines),
        ]
        command += [*_list_since_options(window), stream.name]
    kept_second = "" if window.resume_at is None else f"{int(window.resume_at) % 60:02d}"
    limits = (str(READ_TIMEOUT), str(window.max_lines), str(MAX_READ_BYTES), kept_second)
    return (*layout.sudo, "sh", "-c", load_script("logs/read"), "etcdtui-log-read", *limits, *command)


def build_follow_command(layout: Layout, stream: LogStream, window: LogWindow) -> tuple[str, ...]:
    """Return the command that prints the end of a container's log or a journal, and then each new line."""
    if stream.is_journal:
        command = [*_build_journal_command(stream), "--follow", f"--lines={window.max_lines}"]
    else:
        command = [
            "crictl",
            CRICTL_TIMEOUT_OPTION,
            "logs",
            "--timestamps",
            "--follow",
            "--tail",
            str(window.max_lines),
        ]
        command += [*_list_since_options(window), stream.name]
    return (*layout.sudo, "sh", "-c", load_script("logs/follow"), "etcdtui-log-follow", *command)


def parse_exit_line(line: str) -> int | None:
    """Return the exit code if this is the line with which both commands end, and otherwise None."""
    code = line.removeprefix(_EXIT_PREFIX)
    return int(code) if line.startswith(_EXIT_PREFIX) and code.isdecimal() and len(code) <= 3 else None


def _build_journal_command(stream: LogStream) -> list[str]:
    return ["journalctl", "--no-pager", "--quiet", "--output=short-iso-precise", f"--unit={stream.name}"]


def _choose_journal_range(window: LogWindow) -> str:
    """Return only one option, because with both, some versions print the first lines instead of the last."""
    if window.since is not None:
        return f"--since=@{int(window.since)}"
    if window.span_seconds is not None:
        return f"--since=-{math.ceil(window.span_seconds)}s"
    return f"--lines={window.max_lines}"


def _list_since_options(window: LogWindow) -> list[str]:
    if window.since is not None:
        return ["--since", format_whole_second(window.since)]
    if window.span_seconds is not None:
        return ["--since", f"{math.ceil(window.span_seconds)}s"]
    return []
