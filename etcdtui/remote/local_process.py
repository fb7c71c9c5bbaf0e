"""A child process in its own session, with non-blocking pipes. Any thread can kill it."""

import contextlib
import fcntl
import os
import selectors
import signal
import subprocess
import termios
import threading
import time
from collections.abc import Callable, Iterable, Sequence

from etcdtui.child_processes.processes import signal_group

PIPE_CHUNK_BYTES = 65536
KILL_GRACE_SECONDS = 0.3
"""Seconds between SIGTERM and SIGKILL."""


class LocalProcess:
    """A process that starts as soon as it is created.

    One reader and one writer may use it at the same time, and any thread may call ``close``.
    """

    def __init__(self, argv: Sequence[str], on_close: Callable[[LocalProcess], None]) -> None:
        self._popen = subprocess.Popen(
            list(argv),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            start_new_session=True,
            bufsize=0,
        )
        self._on_close = on_close
        assert self._popen.stdin and self._popen.stdout and self._popen.stderr
        self._stdin_fd = self._popen.stdin.fileno()
        self._stdout_fd, self._stderr_fd = self._popen.stdout.fileno(), self._popen.stderr.fileno()
        for fd in (self._stdin_fd, self._stdout_fd, self._stderr_fd):
            os.set_blocking(fd, False)
        # A byte in this pipe wakes the reader and the writer for good. The descriptors are closed only
        # while neither of them is using one.
        self._wakeup_read_fd, self._wakeup_write_fd = os.pipe()
        self._read_lock = threading.Lock()
        self._write_lock = threading.Lock()
        self._stop_lock = threading.Lock()
        self._open_output_fds = {self._stdout_fd, self._stderr_fd}
        self._stdin_open = True
        self._closed = False
        self.stopped = False
        """Whether ``stop`` or ``close`` was called."""
        self.input_closed = False
        """Whether the process no longer reads its input."""

    def __enter__(self) -> LocalProcess:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @property
    def is_output_closed(self) -> bool:
        """Whether both outputs have reached end of file."""
        return not self._open_output_fds

    def wait_for_io(self, deadline: float, writing: bool = False) -> bool:
        """Wait for output, end of file or, if ``writing``, a writable input. Return False at the deadline."""
        with self._read_lock:
            if self.is_output_closed or self.stopped:
                return True
            write_fds = (self._stdin_fd,) if writing and self._stdin_open and not self.input_closed else ()
            return self._select(self._open_output_fds, write_fds, deadline)

    def wait_until_writable(self, deadline: float) -> bool:
        """Wait until the process accepts input again. Return False at the deadline."""
        with self._write_lock:
            return self.stopped or self.input_closed or self._select((), (self._stdin_fd,), deadline)

    def has_unread_output(self) -> bool:
        """Return whether ``read_output`` has bytes to return, which it does not at the end of file."""
        with self._read_lock:
            return any(any(fcntl.ioctl(fd, termios.FIONREAD, bytes(4))) for fd in self._open_output_fds)

    def read_output(self) -> tuple[bytes, bytes]:
        """Return new bytes of standard output and standard error, without blocking."""
        with self._read_lock:
            return self._read_nonblocking(self._stdout_fd), self._read_nonblocking(self._stderr_fd)

    def write_input(self, data: memoryview) -> memoryview:
        """Write as much as fits and return the rest, which is empty if the process closed its input."""
        with self._write_lock:
            try:
                while len(data) and not self.input_closed and not self.stopped:
                    written_bytes = os.write(self._stdin_fd, data[:PIPE_CHUNK_BYTES])
                    data = data[written_bytes:]
            except BlockingIOError:
                return data
            except OSError:  # a command may exit without reading its input
                self.input_closed = True
            return memoryview(b"") if self.input_closed else data

    def close_input(self) -> None:
        """Close the standard input of the process."""
        with self._write_lock:
            self._close_input_unlocked()

    def wait_for_exit(self, deadline: float) -> int | None:
        """Return the exit code as a shell would (128 + signal), or None if still running at the deadline."""
        try:
            code = self._popen.wait(max(0.0, deadline - time.monotonic()))
        except subprocess.TimeoutExpired:
            return None
        return code if code >= 0 else 128 - code  # Popen reports a signal as a negative code

    def stop(self) -> None:
        """Kill the process with its children and wake waiting threads. Safe from any thread."""
        with self._stop_lock:
            if not self.stopped:
                self.stopped = True
                os.write(self._wakeup_write_fd, b"!")
                self._kill_group()

    def close(self) -> None:
        """Kill the process and free its resources. It is safe to call twice, and from any thread."""
        self.stop()
        with self._stop_lock, self._read_lock, self._write_lock:
            if self._closed:
                return
            self._closed = True
            self._open_output_fds.clear()
            self._close_input_unlocked()
            assert self._popen.stdout and self._popen.stderr
            self._popen.stdout.close()
            self._popen.stderr.close()
            os.close(self._wakeup_read_fd)
            os.close(self._wakeup_write_fd)
        self._on_close(self)

    def _close_input_unlocked(self) -> None:
        if self._stdin_open:
            self._stdin_open = False
            self.input_closed = True
            assert self._popen.stdin
            with contextlib.suppress(OSError):
                self._popen.stdin.close()

    def _select(self, read_fds: Iterable[int], write_fds: Iterable[int], deadline: float) -> bool:
        with selectors.DefaultSelector() as selector:
            for fd in read_fds:
                selector.register(fd, selectors.EVENT_READ)
            for fd in write_fds:
                selector.register(fd, selectors.EVENT_WRITE)
            selector.register(self._wakeup_read_fd, selectors.EVENT_READ)
            return bool(selector.select(max(0.0, deadline - time.monotonic())))

    def _read_nonblocking(self, fd: int) -> bytes:
        if fd not in self._open_output_fds:
            return b""
        try:
            data = os.read(fd, PIPE_CHUNK_BYTES)
        except BlockingIOError:
            return b""
        if not data:
            self._open_output_fds.discard(fd)
        return data

    def _kill_group(self) -> None:
        # After the leader is reaped, its PID may be reused; until then the group is ours.
        """Send SIGTERM and then SIGKILL to the process group, unless its leader has already been reaped."""
        if self._popen.returncode is not None:
            return
        # SIGKILL is sent even if the leader has exited, for the rest of the group. A group's ID is not reused
        # while it has a member.
        for signal_number in (signal.SIGTERM, signal.SIGKILL):
            signal_group(self._popen.pid, signal_number)
            with contextlib.suppress(subprocess.TimeoutExpired):
                self._popen.wait(KILL_GRACE_SECONDS)
