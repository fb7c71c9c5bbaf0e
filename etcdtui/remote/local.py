"""A runner for commands on this machine, for when it is itself a control plane host."""

import functools
import subprocess
import threading
import time
from collections.abc import Sequence

from etcdtui.errors import TimedOut, Unreachable
from etcdtui.remote import command_wrapping
from etcdtui.remote.local_process import LocalProcess
from etcdtui.remote.output_capture import (
    EXIT_GRACE_SECONDS,
    MAX_OUTPUT_BYTES,
    OutputCapture,
    format_short_command,
    make_timeout_error,
)
from etcdtui.remote.runner import CommandResult


class LocalRunner:
    """Runs commands on this machine. All methods are thread-safe."""

    def __init__(self, host: str = "localhost") -> None:
        self.host = host
        self._lock = threading.Lock()
        self._closed = False
        self._running: set[LocalProcess] = set()

    def run(
        self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"", limit: int = MAX_OUTPUT_BYTES
    ) -> CommandResult:
        """Run a command to completion. After ``timeout``, it is killed along with its children.

        As in a shell, the status is 127 for a command that is not found, and 128 plus the signal number for
        one that is killed. Also raises UnexpectedOutput if the output exceeds ``limit`` bytes.
        """
        deadline = time.monotonic() + timeout
        capture = OutputCapture(self.host, tuple(argv), limit)
        unsent = memoryview(stdin)
        with self._start_limited(argv, timeout) as process:
            timeout_error = make_timeout_error(self.host, argv, timeout)
            unsent = process.write_input(unsent)
            if not unsent:
                process.close_input()
            while not process.is_output_closed:
                ready = process.wait_for_io(deadline, writing=bool(unsent))
                if process.stopped:
                    raise self._make_closed_error()
                if not ready:
                    raise timeout_error
                if unsent:
                    unsent = process.write_input(unsent)
                    if not unsent:
                        process.close_input()
                capture.add(*process.read_output())
            status = process.wait_for_exit(max(deadline, time.monotonic() + EXIT_GRACE_SECONDS))
            if process.stopped:
                raise self._make_closed_error()
            if status is None or (
                status in command_wrapping.TIMEOUT_EXIT_CODES and time.monotonic() >= deadline
            ):
                raise timeout_error
            return capture.make_result(status)

    def stream(self, argv: Sequence[str], *, timeout: float, bulk: bool = False) -> LocalStream:
        sudo, _ = command_wrapping.split_sudo_prefix(argv)
        # The markers separate sudo's own messages from the command's output.
        command = command_wrapping.wrap_with_markers(argv) if sudo else argv
        return LocalStream(self._start_process(command), self.host, marked=bool(sudo))

    def reconnect(self) -> None:
        """Do nothing, because there is no connection."""

    def close(self) -> None:
        with self._lock:
            self._closed = True
            running = list(self._running)
        for process in running:
            process.close()

    def _start_limited(self, argv: Sequence[str], timeout: float) -> LocalProcess:
        sudo, _ = command_wrapping.split_sudo_prefix(argv)
        if not sudo:
            return self._start_process(argv)
        # Only a process inside sudo can kill what sudo started. sudo also prints messages of its own.
        limited_argv = command_wrapping.wrap_with_timeout(argv, timeout, _has_gnu_timeout())
        return self._start_process(command_wrapping.wrap_with_markers(limited_argv))

    def _start_process(self, argv: Sequence[str]) -> LocalProcess:
        """Start a process and track it for ``close``. Raises Unreachable if it cannot be started."""
        with self._lock:
            if self._closed:
                raise self._make_closed_error()
            try:
                process = LocalProcess(argv, self._unregister_process)
            except (FileNotFoundError, PermissionError, NotADirectoryError) as exc:
                # Return an exit code instead of raising, to match what the shell does over SSH.
                code = "127" if isinstance(exc, FileNotFoundError) else "126"
                command = ("sh", "-c", 'echo "$1" >&2; exit "$2"', "sh", f"{argv[0]}: {exc.strerror}", code)
                process = LocalProcess(command, self._unregister_process)
            except OSError as exc:
                raise Unreachable(
                    f"{self.host} cannot start {format_short_command(argv)}: {exc.strerror or exc}."
                ) from exc
            self._running.add(process)
            return process

    def _unregister_process(self, process: LocalProcess) -> None:
        with self._lock:
            self._running.discard(process)

    def _make_closed_error(self) -> Unreachable:
        return Unreachable(f"A command on {self.host} was stopped: etcdtui has disconnected from that host.")


@functools.cache
def _has_gnu_timeout() -> bool:
    """Return whether ``TIMEOUT_PROBE_COMMAND`` succeeds on this machine."""
    try:
        result = subprocess.run(command_wrapping.TIMEOUT_PROBE_COMMAND, capture_output=True, timeout=5)
    except OSError, subprocess.TimeoutExpired:
        return False
    return result.returncode == 0


class LocalStream:
    """A streaming command (``runner.Stream``). One reader and one writer may use it at the same time."""

    def __init__(self, process: LocalProcess, host: str, *, marked: bool) -> None:
        self._process, self._host = process, host
        self._output_filter = command_wrapping.CommandOutputFilter(marked=marked)

    def send(self, data: bytes, timeout: float) -> None:
        deadline = time.monotonic() + timeout
        unsent = memoryview(data)
        while True:
            unsent = self._process.write_input(unsent)
            if self._process.input_closed or self._process.stopped:
                raise Unreachable(f"The command on {self._host} has exited.")
            if not unsent:
                return
            if not self._process.wait_until_writable(deadline):
                raise TimedOut(f"{self._host} accepted no more input within {timeout:g} s.")

    def receive(self, timeout: float) -> bytes:
        deadline = time.monotonic() + timeout
        while True:
            ready = self._process.wait_for_io(deadline)
            if self._process.stopped:
                raise Unreachable(f"A command on {self._host} was stopped by etcdtui.")
            if not ready:
                raise TimedOut(f"{self._host} sent no output for {timeout:g} s.")
            if out := self._output_filter.feed(*self._process.read_output()):
                return out
            if self._process.is_output_closed:
                return self._output_filter.flush()

    def stderr(self) -> bytes:
        return self._output_filter.stderr()

    def status(self) -> int | None:
        return self._process.wait_for_exit(time.monotonic())

    def close(self) -> None:
        self._process.close()
