"""Run one command over an SSH connection. Both outputs are drained, and every wait has a timeout."""

import contextlib
import threading
import time
from collections.abc import Callable

import paramiko

from etcdtui.errors import EtcdTuiError, TimedOut, Unreachable
from etcdtui.remote.command_wrapping import CommandOutputFilter
from etcdtui.remote.ssh import paramiko_internals
from etcdtui.remote.ssh.connection import SshConnection

READ_BYTES = 1024 * 1024
"""About how much to read at once. Each block of a download is handed between threads, which takes time."""

MAX_SEND_PACKET_BYTES = 32768
MAX_RECEIVE_PACKET_BYTES = 65536
"""OpenSSH sends packets above its default size if the client accepts them. Halving the number of packets
saves a fifth of the time on both sides, and even larger packets gain nothing.
"""

MIN_SESSION_TIMEOUT = 1.0  # seconds, however little of the caller's time is left
_NO_EXIT_CODE = -1  # paramiko's exit status until the host has sent one


class SessionRefused(Exception):
    """The host refuses another session on this connection (MaxSessions). Nothing was run."""


class StaleConnection(Exception):
    """The connection had already been lost before the command was sent. Nothing was run."""


class SshCommand:
    """A command running over an SSH connection. One reader and one writer may use it at the same time."""

    def __init__(self, link: SshConnection, name: str, channel: paramiko.Channel) -> None:
        self.link, self.name, self.channel = link, name, channel
        self._wakeup = paramiko_internals.prepare_channel(channel)

    @classmethod
    def start(
        cls, link: SshConnection, name: str, command: str, *, deadline: float, window: int
    ) -> SshCommand:
        """Open a channel and start ``command``.

        Raises SessionRefused, StaleConnection, TimedOut or Unreachable.
        """
        # The login may have used up the time, which is no reason to give up the new connection.
        remaining = max(MIN_SESSION_TIMEOUT, deadline - time.monotonic())
        session_timeout = min(remaining, link.transport.channel_timeout)
        requested_at = time.monotonic()
        with link.close_on_timeout(remaining + 0.5):  # a margin, so that paramiko's timeout comes first
            try:
                channel = link.transport.open_session(window, MAX_RECEIVE_PACKET_BYTES, session_timeout)
            except paramiko.ChannelException as exc:
                raise SessionRefused(f"{exc.text} (code {exc.code})") from exc
            except (paramiko.SSHException, EOFError, OSError) as exc:
                if time.monotonic() - requested_at >= session_timeout:
                    link.retired = True
                    raise TimedOut(
                        f"{name} does not answer: no session within {session_timeout:.2g} s.",
                        "The machine may be off, cut off or overloaded. Check its console.",
                    ) from exc
                if link.transport.is_active():
                    # paramiko stores one reason for all threads, so one of two refusals may come without any.
                    raise SessionRefused("no reason given") from exc
                raise StaleConnection(str(exc)) from exc
            ssh_command = cls(link, name, channel)
            try:
                channel.exec_command(command)
            except (paramiko.SSHException, EOFError, OSError) as exc:
                if channel.exit_status != _NO_EXIT_CODE:
                    return ssh_command  # some servers reply only after a short command has exited
                is_connected = link.transport.is_active()
                ssh_command.close()
                if is_connected:
                    raise Unreachable(
                        f"{name} accepts the login but refuses to run commands.",
                        "Check ForceCommand and the login shell of this account.",
                    ) from exc
                if time.monotonic() - requested_at >= remaining:
                    raise TimedOut(f"{name} did not start a command within {remaining:.2g} s.") from exc
                raise ssh_command.make_disconnect_error() from exc
        return ssh_command

    @property
    def is_output_closed(self) -> bool:
        """Whether nothing more will arrive than is already buffered."""
        return bool(self.channel.eof_received or self.channel.closed)

    def wait_for_output(self, deadline: float) -> bool:
        """Wait for output or end of file. Return False if the deadline comes first."""
        while True:
            if self.channel.recv_ready():
                return True
            # Reset before checking, so that output that arrives after the check still ends the wait.
            self._wakeup.reset()
            if self.channel.recv_ready() or self.channel.recv_stderr_ready() or self.is_output_closed:
                return True
            remaining = deadline - time.monotonic()
            if remaining <= 0:
                return False
            self._wakeup.wait(remaining)

    def read_output(self) -> tuple[bytes, bytes]:
        """Return new bytes of standard output and standard error, without blocking. Raises Unreachable."""
        try:
            out = self.channel.recv(READ_BYTES) if self.channel.recv_ready() else b""
            err = self.channel.recv_stderr(READ_BYTES) if self.channel.recv_stderr_ready() else b""
        except (OSError, EOFError, paramiko.SSHException) as exc:
            # After a read, paramiko sends a window update to the host, which fails on a broken connection.
            raise self.make_disconnect_error() from exc
        return out, err

    def write_input(self, data: memoryview) -> memoryview:
        """Send as much as the window allows and return the rest.

        Raises OSError if the channel or the connection is closed.
        """
        while len(data) and self.channel.send_ready():
            try:
                sent = paramiko_internals.send_data(self.channel, bytes(data[:MAX_SEND_PACKET_BYTES]))
            except (EOFError, paramiko.SSHException) as exc:
                raise OSError("the connection broke") from exc
            if sent == 0:
                raise OSError("the command no longer reads its input")
            data = data[sent:]
        if self.channel.closed:
            raise OSError("the command ended")
        return data

    def close_input(self) -> None:
        """Close the command's standard input."""
        with contextlib.suppress(OSError, EOFError, paramiko.SSHException):
            paramiko_internals.send_eof(self.channel)

    def wait_for_exit(self, deadline: float) -> int | None:
        """Return the exit code once the output has ended, or None while it is unknown. Raises Unreachable.

        The code may arrive before the last output. If the connection closes in between, the output is
        truncated.
        """
        if not self.channel.status_event.wait(max(0.0, deadline - time.monotonic())):
            return None
        is_complete = self.channel.eof_received and self.channel.exit_status != _NO_EXIT_CODE
        if not is_complete and not self.link.transport.is_active():
            raise self.make_disconnect_error()
        return int(self.channel.exit_status)

    def make_disconnect_error(self) -> Unreachable:
        """Return the error for a connection that closed during a command."""
        if self.link.close_reason:
            return Unreachable(
                f"A command on {self.name} was interrupted: {self.link.close_reason}.",
                "Check the connection. It is unknown whether the command finished.",
            )
        cause = self.link.transport.get_exception()
        detail = f" ({cause})" if cause and str(cause) else ""
        return Unreachable(
            f"The SSH connection to {self.name} broke while a command was running{detail}.",
            "Check the connection. It is unknown whether the command finished.",
        )

    def close(self) -> None:
        """Close the channel. It is safe to call this twice, and from any thread."""
        with self.link.close_on_timeout(1.0), contextlib.suppress(OSError, EOFError, paramiko.SSHException):
            self.channel.close()


class SshStream:
    """A streaming command (``runner.Stream``). One reader and one writer may use it at the same time."""

    def __init__(self, command: SshCommand, release: Callable[[], None]) -> None:
        self._command, self._release = command, release
        self._output_filter = CommandOutputFilter()
        self._lock = threading.Lock()
        self._closed = False

    def send(self, data: bytes, timeout: float) -> None:
        deadline = time.monotonic() + timeout
        unsent = memoryview(data)
        # The margin lets the timeout below come first, which leaves the connection open.
        with self._command.link.close_on_timeout(timeout + 0.5):
            while True:
                try:
                    unsent = self._command.write_input(unsent)
                except OSError as exc:
                    raise self._make_closed_error() from exc
                if not len(unsent):
                    return
                if time.monotonic() >= deadline:
                    raise TimedOut(f"{self._command.name} accepted no more input within {timeout:g} s.")
                time.sleep(0.005)  # paramiko cannot wait for window space without its own time limit

    def receive(self, timeout: float) -> bytes:
        deadline = time.monotonic() + timeout
        while True:
            if not self._command.wait_for_output(deadline):
                raise TimedOut(f"{self._command.name} sent no output for {timeout:g} s.")
            chunks = self._command.read_output()
            if out := self._output_filter.feed(*chunks):
                return out
            if not any(chunks) and self._command.is_output_closed:
                if self._command.channel.recv_ready() or self._command.channel.recv_stderr_ready():
                    continue  # more arrived since ``read_output``
                final_output = self._output_filter.flush()
                if self._closed or not self._command.channel.eof_received:
                    raise self._make_closed_error()
                return final_output

    def stderr(self) -> bytes:
        return self._output_filter.stderr()

    def status(self) -> int | None:
        channel = self._command.channel
        if channel.status_event.is_set() and channel.exit_status != _NO_EXIT_CODE:
            return int(channel.exit_status)
        return None

    def close(self) -> None:
        with self._lock:
            if self._closed:
                return
            self._closed = True
        self._command.close()
        self._release()

    def _make_closed_error(self) -> EtcdTuiError:
        if self._closed:
            return Unreachable(f"A command on {self._command.name} was stopped by etcdtui.")
        if self._command.link.transport.is_active():
            return Unreachable(f"The command on {self._command.name} has exited.", self._format_last_error())
        return self._command.make_disconnect_error()

    def _format_last_error(self) -> str:
        lines = self.stderr().decode("utf-8", "replace").strip().splitlines()
        return f"Its last error was: {lines[-1]}" if lines else ""
