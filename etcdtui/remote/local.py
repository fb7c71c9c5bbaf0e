"""A runner for commands on this machine, for when it is itself a control plane host."""

from __future__ import annotations

import functools
import subprocess
import threading
import time
from collections.abc import Sequence

from etcdtui.errors import TimedOut, Unreachable
from etcdtui.remote import command_wrapping as wrap
from etcdtui.remote.local_process import Process
from etcdtui.remote.output_capture import MOMENT, OUTPUT_LIMIT, Capture, short, slow
from etcdtui.remote.runner import Completed


class LocalRunner:
    """Runs commands on this machine. All methods are thread-safe."""

    def __init__(self, host: str = "localhost") -> None:
        self.host = host
        self._lock = threading.Lock()
        self._closed = False
        self._running: set[Process] = set()

    def run(
        self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"", limit: int = OUTPUT_LIMIT
    ) -> Completed:
        """Run a command to completion. After ``timeout``, it is killed along with its children.

        As in a shell, the status is 127 for a command that is not found, and 128 plus the signal number for
        one that is killed. Also raises UnexpectedOutput if the output exceeds ``limit`` bytes.
        """
        deadline = time.monotonic() + timeout
        command: Sequence[str] = argv
        if wrap.split_sudo(argv)[0]:
            # Only a process inside sudo can kill what sudo started. sudo also prints messages of its own.
            command = wrap.framed(wrap.bounded(argv, timeout, _has_timeout()))
        capture = Capture(self.host, tuple(argv), limit)
        rest = memoryview(stdin)
        with self._start(command) as process:
            late = slow(self.host, argv, timeout)
            rest = process.feed(rest)
            if not len(rest):
                process.end_input()
            while not process.ended:
                ready = process.wait(deadline, writing=bool(len(rest)))
                if process.stopped:
                    raise self._gone()
                if not ready:
                    raise late
                if len(rest):
                    rest = process.feed(rest)
                    if not len(rest):
                        process.end_input()
                capture.add(*process.take())
            status = process.status(max(deadline, time.monotonic() + MOMENT))
            if process.stopped:
                raise self._gone()
            if status is None or (status in wrap.LIMITED and time.monotonic() >= deadline):
                raise late
            return capture.completed(status)

    def stream(self, argv: Sequence[str], *, timeout: float, bulk: bool = False) -> LocalStream:
        by_sudo = bool(wrap.split_sudo(argv)[0])
        return LocalStream(self._start(wrap.framed(argv) if by_sudo else argv), self.host, marked=by_sudo)

    def reconnect(self) -> None:
        """Do nothing, because there is no connection."""

    def close(self) -> None:
        with self._lock:
            self._closed = True
            running = list(self._running)
        for process in running:
            process.close()

    def _start(self, argv: Sequence[str]) -> Process:
        with self._lock:
            if self._closed:
                raise self._gone()
            try:
                process = Process(argv, self._forget)
            except (FileNotFoundError, PermissionError, NotADirectoryError) as exc:
                # Return an exit code instead of raising, to match what the shell does over SSH.
                code = "127" if isinstance(exc, FileNotFoundError) else "126"
                words = ("sh", "-c", 'echo "$1" >&2; exit "$2"', "sh", f"{argv[0]}: {exc.strerror}", code)
                process = Process(words, self._forget)
            except OSError as exc:
                raise Unreachable(f"{self.host} cannot start {short(argv)}: {exc.strerror or exc}.") from exc
            self._running.add(process)
            return process

    def _forget(self, process: Process) -> None:
        with self._lock:
            self._running.discard(process)

    def _gone(self) -> Unreachable:
        return Unreachable(f"A command on {self.host} was stopped: etcdtui has disconnected from that host.")


@functools.cache
def _has_timeout() -> bool:
    """Return whether ``TIMEOUT_PROBE_COMMAND`` succeeds on this machine."""
    try:
        return subprocess.run(wrap.PROBE, capture_output=True, timeout=5).returncode == 0
    except (OSError, subprocess.TimeoutExpired):
        return False


class LocalStream:
    """A streaming command (``runner.Stream``). One reader and one writer may use it at the same time."""

    def __init__(self, process: Process, host: str, *, marked: bool) -> None:
        self._process, self._host = process, host
        self._frames = wrap.Frames(marked=marked)

    def send(self, data: bytes, timeout: float) -> None:
        deadline = time.monotonic() + timeout
        rest = memoryview(data)
        while True:
            rest = self._process.feed(rest)
            if self._process.deaf or self._process.stopped:
                raise Unreachable(f"The command on {self._host} has exited.")
            if not len(rest):
                return
            if not self._process.wait_for_room(deadline):
                raise TimedOut(f"{self._host} accepted no more input within {timeout:g} s.")

    def receive(self, timeout: float) -> bytes:
        deadline = time.monotonic() + timeout
        while True:
            ready = self._process.wait(deadline)
            if self._process.stopped:
                raise Unreachable(f"A command on {self._host} was stopped by etcdtui.")
            if not ready:
                raise TimedOut(f"{self._host} sent no output for {timeout:g} s.")
            if out := self._frames.feed(*self._process.take()):
                return out
            if self._process.ended:
                return self._frames.end()

    def stderr(self) -> bytes:
        return self._frames.stderr()

    def status(self) -> int | None:
        return self._process.status(time.monotonic())

    def close(self) -> None:
        self._process.close()
