"""A runner that starts ``ssh`` for each command, over a connection that another ``ssh`` holds.

ssh's proxy mode would let paramiko use that connection, but ssh ends it if a client leaves while a session is
being opened, or after one was refused.
"""

import os
import socket
import time
from collections.abc import Sequence

from etcdtui.errors import TimedOut, Unreachable
from etcdtui.remote import command_wrapping
from etcdtui.remote.local import LocalRunner, LocalStream
from etcdtui.remote.local_process import LocalProcess
from etcdtui.remote.output_capture import EXIT_GRACE_SECONDS, MAX_OUTPUT_BYTES
from etcdtui.remote.runner import CommandResult
from etcdtui.remote.ssh.login_shell import format_command

# It prints nothing of its own, and cannot make another connection if it gets no session.
_CLIENT_COMMAND = ("ssh", "-F", os.devnull, "-E", os.devnull, "-T", "-oProxyCommand=false")
_SSH_FAILED = 255
_SESSION_RETRY_INTERVAL = 0.2  # seconds


class SharedRunner(LocalRunner):
    """Runs commands through the control socket at ``path``. All methods are thread-safe."""

    def __init__(self, host: str, path: str) -> None:
        super().__init__(host)
        self._path = path
        self._has_gnu_timeout: bool | None = None

    def is_open(self) -> bool:
        """Return whether an ssh of this user listens on the socket."""
        try:
            if os.stat(self._path).st_uid != os.getuid():
                return False
            with socket.socket(socket.AF_UNIX) as sock:
                sock.settimeout(1.0)
                sock.connect(self._path)
        except OSError:
            return False
        return True

    def run(
        self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"", limit: int = MAX_OUTPUT_BYTES
    ) -> CommandResult:
        if self._has_gnu_timeout is None:
            probe = super().run(command_wrapping.TIMEOUT_PROBE_COMMAND, timeout=timeout)
            self._has_gnu_timeout = probe.ok
        result = super().run(argv, timeout=timeout, stdin=stdin, limit=limit)
        self.check_exit(result.status)
        return result

    def stream(self, argv: Sequence[str], *, timeout: float, bulk: bool = False) -> LocalStream:
        command = command_wrapping.wrap_with_markers(argv)
        return _SharedStream(self._start_session(command, timeout), self)

    def check_exit(self, status: int | None) -> None:
        """Raise Unreachable if a command has ended only because the connection did."""
        if status in (None, _SSH_FAILED) and not self.is_open():
            raise Unreachable(
                f"The SSH connection to {self.host} broke while a command was running.",
                "Check the connection. It is unknown whether the command finished.",
            )

    def _start_limited(self, argv: Sequence[str], timeout: float) -> LocalProcess:
        limited_argv = command_wrapping.wrap_with_timeout(argv, timeout, bool(self._has_gnu_timeout))
        return self._start_session(command_wrapping.wrap_with_markers(limited_argv), timeout)

    def _start_session(self, command: Sequence[str], timeout: float) -> LocalProcess:
        """Return ssh once the host has answered. ``command`` must print something before it does anything."""
        deadline = time.monotonic() + timeout
        argv = (*_CLIENT_COMMAND, "-S", self._path.replace("%", "%%"), "shared", format_command(command))
        while True:
            process = self._start_process(argv)
            is_ready = process.wait_for_io(deadline)
            if process.has_unread_output():
                return process
            was_stopped = process.stopped
            process.close()
            if was_stopped:
                raise self._make_closed_error()
            if not is_ready:
                raise TimedOut(
                    f"{self.host} does not answer: no session within {timeout:.2g} s.",
                    "The machine may be off, cut off or overloaded. Check its console.",
                )
            self.check_exit(_SSH_FAILED)
            if time.monotonic() + 2 * _SESSION_RETRY_INTERVAL >= deadline:
                raise Unreachable(
                    f"{self.host} refuses further sessions on the connection that ssh holds.",
                    "Close other programs that use it, or raise MaxSessions in its sshd.",
                )
            time.sleep(_SESSION_RETRY_INTERVAL)


class _SharedStream(LocalStream):
    def __init__(self, process: LocalProcess, runner: SharedRunner) -> None:
        super().__init__(process, runner.host, marked=True)
        self._runner = runner

    def receive(self, timeout: float) -> bytes:
        output = super().receive(timeout)
        if not output:
            self._runner.check_exit(self._process.wait_for_exit(time.monotonic() + EXIT_GRACE_SECONDS))
        return output
