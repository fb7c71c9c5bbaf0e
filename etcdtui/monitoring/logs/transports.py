"""The two ways to read the logs of a host: with commands over SSH, and through the Kubernetes API."""

from __future__ import annotations

import time
from collections.abc import Callable, Generator, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from etcdtui.errors import EtcdTuiError, NotFound, TimedOut, UnexpectedOutput
from etcdtui.etcd.stderr_causes import find_last_error_line
from etcdtui.model.logs.request import LogSource
from etcdtui.monitoring.logs.line_splitter import LineSplitter
from etcdtui.openshift.logs import api_requests, host_commands
from etcdtui.openshift.logs.host_commands import LogStream, LogWindow
from etcdtui.openshift.paths import Layout
from etcdtui.remote.command_wrapping import wrap_to_exit_on_eof
from etcdtui.remote.compression import compress_streams
from etcdtui.remote.runner import Runner
from etcdtui.text import sanitize

if TYPE_CHECKING:
    from etcdtui.monitoring.api_router import ApiRouter

START_TIMEOUT = 10.0  # seconds
TRANSFER_TIMEOUT = 90.0  # seconds for the existing lines of one log
API_TIMEOUTS = (3.0, 30.0)  # seconds to connect, and for the response
_RECEIVE_TIMEOUT = 0.25  # seconds, after which the reader checks whether it should stop
_TIMEOUT_EXIT_CODE = 124
_JOURNAL_HINT = "Use SSH to read the journals of this node."


@dataclass(frozen=True, slots=True)
class LogExcerpt:
    """The end of a log. ``is_cut`` is set if a limit was reached, so that earlier lines may be missing."""

    lines: list[str]
    is_cut: bool


class HostLogTransport:
    """Reads logs with crictl and journalctl. ``should_stop`` interrupts a read, and may raise an error."""

    def __init__(self, runner: Runner, layout: Layout, should_stop: Callable[[], bool]) -> None:
        self._runner, self._layout, self._should_stop = runner, layout, should_stop

    def list_streams(self, source: LogSource) -> Sequence[LogStream]:
        if source.is_journal:
            return (LogStream(source.value, is_growing=True, is_journal=True),)
        result = self._runner.run(host_commands.build_list_command(self._layout), timeout=START_TIMEOUT + 5)
        if not result.ok:
            raise EtcdTuiError(f"Its containers cannot be listed: {sanitize(result.reason)}.")
        return host_commands.parse_container_list(result.stdout_text())

    def read(self, stream: LogStream, window: LogWindow) -> LogExcerpt:
        command = host_commands.build_read_command(self._layout, stream, window)
        deadline = time.monotonic() + TRANSFER_TIMEOUT
        lines: list[str] = []
        for batch in self._stream_lines(command, bulk=True):
            lines += batch
            if time.monotonic() > deadline:
                raise TimedOut(f"It did not arrive within {TRANSFER_TIMEOUT:g} s.", "Choose a shorter range.")
        # The size is compared loosely, because the limit is in bytes and not in characters.
        if sum(map(len, lines)) > 0.95 * host_commands.MAX_READ_BYTES:
            return LogExcerpt(lines[1:], is_cut=True)  # the first line is incomplete
        return LogExcerpt(lines, is_cut=len(lines) >= window.max_lines)

    def follow(self, stream: LogStream, window: LogWindow) -> Generator[list[str]]:
        """Yield lines as they arrive until the container exits, and an empty list whenever there are none."""
        return self._stream_lines(
            host_commands.build_follow_command(self._layout, stream, window), bulk=False
        )

    def _stream_lines(self, command: Sequence[str], *, bulk: bool) -> Generator[list[str]]:
        runner = compress_streams(self._runner) if bulk else self._runner
        stream = runner.stream(wrap_to_exit_on_eof(command), timeout=START_TIMEOUT, bulk=bulk)
        splitter = LineSplitter()
        last_line = ""
        try:
            while not self._should_stop():
                try:
                    block = stream.receive(_RECEIVE_TIMEOUT)
                except TimedOut:
                    yield []
                    continue
                lines = splitter.feed(block)
                exit_code = host_commands.parse_exit_line(lines[-1]) if lines else None
                if exit_code is not None:
                    lines.pop()
                last_line = lines[-1] if lines else last_line
                if exit_code == _TIMEOUT_EXIT_CODE:
                    raise TimedOut("The host took too long to read it.", "Choose a shorter range.")
                if exit_code:
                    raise UnexpectedOutput(
                        f"The command failed with exit code {exit_code}: {sanitize(last_line)}"
                    )
                yield lines
                if exit_code is not None:
                    # Wait for the end of the command, so that the command log has its result.
                    _drain(stream.receive)
                    return
                if not block:
                    reason = find_last_error_line(stream.stderr().decode("utf-8", "replace"))
                    raise EtcdTuiError(sanitize(reason) or "The command ended early.")
        finally:
            stream.close()


def _drain(receive: Callable[[float], bytes]) -> None:
    try:
        receive(_RECEIVE_TIMEOUT)
    except EtcdTuiError:
        return


class ApiLogTransport:
    """Reads the log of the etcd pod, and the journals through the node's proxy.

    It does not keep a request open, because load balancers end idle ones and a flood could not be limited.
    """

    def __init__(self, api: ApiRouter, node: str) -> None:
        self._api, self._node = api, node

    def list_streams(self, source: LogSource) -> Sequence[LogStream]:
        if source.is_journal:
            return (LogStream(source.value, is_growing=True, is_journal=True),)
        return api_requests.list_pod_streams(self._api.get(api_requests.format_pod_path(self._node)))

    def read(self, stream: LogStream, window: LogWindow) -> LogExcerpt:
        path, query = api_requests.build_log_request(self._node, stream, window)
        try:
            text = self._api.get_text(path, query, API_TIMEOUTS)
        except (NotFound, UnexpectedOutput) as error:
            if stream.is_journal:
                raise EtcdTuiError(error.message, _JOURNAL_HINT) from error
            raise
        if stream.is_journal and text.startswith("<"):  # a list of the files in /var/log/journal
            raise EtcdTuiError("This kubelet does not serve its journal.", _JOURNAL_HINT)
        if text.startswith(api_requests.LOST_LOG_PREFIX):
            raise NotFound("The kubelet no longer has the log of this container.")
        lines = [line for line in text.split("\n") if line]
        return LogExcerpt(lines, is_cut=len(lines) >= window.max_lines)
