"""Runner for commands in a container, through the Kubernetes API."""

from __future__ import annotations

import threading
import time
import weakref
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

from etcdtui.errors import ConnectionDropped, EtcdTuiError, TimedOut, Unreachable
from etcdtui.remote import command_wrapping
from etcdtui.remote.kubernetes.pod_exec import ExecTarget, PodExecStream, start_exec
from etcdtui.remote.kubernetes.shell import SHELL_COMMAND, PersistentShell
from etcdtui.remote.output_capture import MAX_OUTPUT_BYTES, OutputCapture, make_timeout_error
from etcdtui.remote.runner import CommandResult

if TYPE_CHECKING:
    from etcdtui.remote.kubernetes.api_client import ApiClient

# Arguments: BYTES COMMAND... Ends standard input after that many bytes, because a WebSocket cannot close it.
_LIMIT_STDIN_SCRIPT = 'n=$1; shift; head -c "$n" | "$@"'
# Waits for _START_SIGNAL, prints a newline to confirm, then runs the command. A shell does the same by
# itself.
_WAIT_FOR_SIGNAL_PREFIX = ("sh", "-c", 'read -r go && echo && exec "$@"', "sh")
_START_SIGNAL = b"echo\n"

MAX_IDLE_SHELLS = 3  # kept open for reuse
SHELL_PROBE_TIMEOUT = 2.0  # seconds for an idle shell to answer
# Seconds for a command to start, whatever its own timeout, because the checks made before it go stale.
START_TIMEOUT = 8.0
MIN_LAST_ATTEMPT_SECONDS = 3.0


class PodRunner:
    """Runs commands in one container. All methods are thread-safe.

    ``api`` returns the API client, and ``prefix`` is put before every command.
    """

    def __init__(
        self, container: ExecTarget, api: Callable[[], ApiClient], prefix: Sequence[str] = ()
    ) -> None:
        self.container, self._api, self._prefix = container, api, tuple(prefix)
        self._lock = threading.Lock()
        self._running: weakref.WeakSet[PodExecStream] = weakref.WeakSet()
        self._idle_shells: list[PersistentShell] = []
        self._closed = False

    @property
    def host(self) -> str:
        return self.container.host

    def run(
        self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"", limit: int = MAX_OUTPUT_BYTES
    ) -> CommandResult:
        """Run a command to completion. The container itself kills it after ``timeout``.

        Also raises UnexpectedOutput if the output exceeds ``limit`` bytes.
        """
        deadline = time.monotonic() + timeout
        # All images with etcd and all hosts have GNU timeout(1).
        command = command_wrapping.wrap_with_timeout(argv, timeout, has_timeout=True)
        capture = OutputCapture(self.host, tuple(argv), limit)
        if stdin:
            status = self._run_with_stdin(command, stdin, capture, deadline)
        else:
            status = self._run_in_shell(command, capture, deadline)
        if status is None or (status in command_wrapping.TIMEOUT_EXIT_CODES and time.monotonic() >= deadline):
            raise make_timeout_error(self.host, argv, timeout)
        return capture.make_result(status)

    def stream(self, argv: Sequence[str], *, timeout: float) -> PodExecStream:
        return self._start_command(argv, time.monotonic() + timeout)

    def reconnect(self) -> None:
        """Do nothing, because this runner does not back off after failed connections."""

    def close(self) -> None:
        with self._lock:
            self._closed = True
            running = list(self._running)
        for stream in running:
            stream.close()

    def _run_in_shell(self, command: Sequence[str], capture: OutputCapture, deadline: float) -> int | None:
        """Run the command in an idle or new shell, and keep that shell for the next command."""
        shell = self._acquire_shell(deadline)
        try:
            status = shell.run_command(command, capture, deadline)
        except BaseException:
            shell.close()
            raise
        with self._lock:
            keep = status is not None and not self._closed and len(self._idle_shells) < MAX_IDLE_SHELLS
            if keep:
                self._idle_shells.append(shell)
        if not keep:
            shell.close()
        return status

    def _acquire_shell(self, deadline: float) -> PersistentShell:
        """Return an idle shell that still responds, or start a new one."""
        while True:
            with self._lock:
                shell = self._idle_shells.pop() if self._idle_shells else None
            if shell is None:
                return PersistentShell(self._start_command(SHELL_COMMAND, deadline))
            if shell.is_alive(min(deadline, time.monotonic() + SHELL_PROBE_TIMEOUT)):
                return shell
            shell.close()

    def _run_with_stdin(
        self, command: Sequence[str], stdin: bytes, capture: OutputCapture, deadline: float
    ) -> int | None:
        """Run a command that reads ``stdin`` in its own exec session."""
        stream = self._start_command(
            ("sh", "-c", _LIMIT_STDIN_SCRIPT, "sh", str(len(stdin)), *command), deadline
        )
        try:
            # Write in a thread: the command may block until its output is read.
            remaining = deadline - time.monotonic()
            threading.Thread(target=_write_stdin, args=(stream, stdin, remaining), daemon=True).start()
            while (output := stream.read_output(deadline)) is not None:
                if output == (b"", b""):  # the command has exited
                    break
                capture.add(*output)
            return stream.status()
        finally:
            stream.close()

    def _start_command(self, argv: Sequence[str], deadline: float) -> PodExecStream:
        """Start a command and wait until it runs, so that a slow start is not mistaken for silence."""
        deadline = min(deadline, time.monotonic() + START_TIMEOUT)
        command = argv if argv is SHELL_COMMAND else (*_WAIT_FOR_SIGNAL_PREFIX, *argv)
        stream = self._connect_with_retries((*self._prefix, *command), deadline)
        with self._lock:
            self._running.add(stream)
            closed = self._closed
        try:
            if closed:
                raise self._make_closed_error()
            with suppress(ConnectionDropped):  # the next read reports the cause
                stream.send(_START_SIGNAL, SHELL_PROBE_TIMEOUT)
            stream.wait_until_started(deadline)
        except BaseException:
            stream.close()
            raise
        return stream

    def _connect_with_retries(self, command: Sequence[str], deadline: float) -> PodExecStream:
        """Open an exec session, with several short attempts first and then a long one in case the API is
        slow.

        While an etcd member is frozen, some API requests hang and the next one works. An abandoned attempt
        runs nothing.
        """
        api = self._api()
        estimate = api.handshake_times

        def attempt(attempt_deadline: float) -> PodExecStream:
            started_at = time.monotonic()
            stream = start_exec(api, self.container, command, attempt_deadline)
            estimate.record(time.monotonic() - started_at)
            return stream

        short_timeout = estimate.short_timeout
        short_attempts = 0
        if not estimate.short_attempts_failed:
            last_attempt_seconds = max(MIN_LAST_ATTEMPT_SECONDS, short_timeout)
            available_seconds = deadline - time.monotonic() - last_attempt_seconds
            short_attempts = int(available_seconds / short_timeout)
        for _ in range(short_attempts):
            with suppress(TimedOut):
                return attempt(time.monotonic() + short_timeout)
        try:
            return attempt(deadline)
        except TimedOut:
            # The API may be slow or hanging. The next command tries the other strategy: one long attempt, or
            # several short ones.
            estimate.short_attempts_failed = short_attempts > 0
            raise

    def _make_closed_error(self) -> Unreachable:
        return Unreachable(f"Nothing was run on {self.host}: etcdtui has disconnected from that host.")


def _write_stdin(stream: PodExecStream, data: bytes, timeout: float) -> None:
    # A command may exit without reading its input. Any other error also reaches the reader.
    with suppress(EtcdTuiError):
        stream.send(data, timeout)
