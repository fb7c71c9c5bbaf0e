"""Run one command over an SSH connection. Both outputs are drained, and every wait has a timeout."""

from __future__ import annotations

import contextlib
import threading
import time
from collections.abc import Callable

import paramiko

from etcdtui.errors import EtcdTuiError, TimedOut, Unreachable
from etcdtui.remote.command_wrapping import Frames
from etcdtui.remote.ssh import paramiko_internals
from etcdtui.remote.ssh.connection import Link

BLOCK = 1024 * 1024
"""How much to read at once. paramiko moves the rest of its buffer on every read, so small reads are slow."""

PACKET = 32768
TAKEN = 65536
"""OpenSSH sends packets above its default size if the client accepts them. Halving the number of packets
saves a fifth of the time on both sides, and even larger packets gain nothing.
"""

LEAST = 1.0  # seconds, however little of the caller's time is left


class NoSession(Exception):
    """The host refuses another session on this connection (MaxSessions). Nothing was run."""


class Broken(Exception):
    """The connection had already been lost before the command was sent. Nothing was run."""


class Exec:
    """A command running over an SSH connection. One reader and one writer may use it at the same time."""

    def __init__(self, link: Link, name: str, channel: paramiko.Channel) -> None:
        self.link, self.name, self.channel = link, name, channel
        self._bell = paramiko_internals.prepare_channel(channel)

    @classmethod
    def start(cls, link: Link, name: str, command: str, *, deadline: float, window: int) -> Exec:
        """Open a channel and start ``command``.

        Raises SessionRefused, StaleConnection, TimedOut or Unreachable.
        """
        # The login may have used up the time, which is no reason to give up the new connection.
        left = max(LEAST, deadline - time.monotonic())
        limit = min(left, link.transport.channel_timeout)
        asked = time.monotonic()
        with link.guard(left + 0.5):
            try:
                channel = link.transport.open_session(window, TAKEN, limit)
            except paramiko.ChannelException as exc:
                raise NoSession(f"{exc.text} (code {exc.code})") from exc
            except (paramiko.SSHException, EOFError, OSError) as exc:
                if time.monotonic() - asked >= limit:
                    link.retired = True
                    raise TimedOut(
                        f"{name} accepts connections but does not answer: no session within {limit:.2g} s.",
                        "Its sshd is frozen or the machine is overloaded. Check its console.",
                    ) from exc
                if link.transport.is_active():
                    # paramiko stores one reason for all threads, so one of two refusals may come without any.
                    raise NoSession("no reason given") from exc
                raise Broken(str(exc)) from exc
            run = cls(link, name, channel)
            try:
                channel.exec_command(command)
            except (paramiko.SSHException, EOFError, OSError) as exc:
                if channel.exit_status != -1:
                    return run  # some servers reply only after a short command has exited
                active = link.transport.is_active()
                run.close()
                if active:
                    raise Unreachable(
                        f"{name} accepts the login but refuses to run commands.",
                        "Check ForceCommand and the login shell of this account.",
                    ) from exc
                if time.monotonic() - asked >= left:
                    raise TimedOut(f"{name} did not start a command within {left:.2g} s.") from exc
                raise run.broke() from exc
        return run

    @property
    def ended(self) -> bool:
        """Whether nothing more will arrive than is already buffered."""
        return bool(self.channel.eof_received or self.channel.closed)

    def wait(self, deadline: float) -> bool:
        """Wait for output or end of file. Return False if the deadline comes first."""
        while True:
            if self.channel.recv_ready():
                return True
            self._bell.reset()
            if self.channel.recv_ready() or self.channel.recv_stderr_ready() or self.ended:
                return True
            left = deadline - time.monotonic()
            if left <= 0:
                return False
            self._bell.wait(left)

    def take(self) -> tuple[bytes, bytes]:
        """Return new bytes of standard output and standard error, without blocking. Raises Unreachable."""
        try:
            out = self.channel.recv(BLOCK) if self.channel.recv_ready() else b""
            err = self.channel.recv_stderr(BLOCK) if self.channel.recv_stderr_ready() else b""
        except (OSError, EOFError, paramiko.SSHException) as exc:
            # After a read, paramiko sends a window update to the host, which fails on a broken connection.
            raise self.broke() from exc
        return out, err

    def feed(self, data: memoryview) -> memoryview:
        """Send as much as the window allows and return the rest.

        Raises OSError if the channel or the connection is closed.
        """
        while len(data) and self.channel.send_ready():
            try:
                sent = paramiko_internals.send(self.channel, bytes(data[:PACKET]))
            except (EOFError, paramiko.SSHException) as exc:
                raise OSError("the connection broke") from exc
            if sent == 0:
                raise OSError("the command no longer reads its input")
            data = data[sent:]
        if self.channel.closed:
            raise OSError("the command ended")
        return data

    def hang_up(self) -> None:
        """Close the command's standard input."""
        with contextlib.suppress(OSError, EOFError, paramiko.SSHException):
            paramiko_internals.send_end(self.channel)

    def status(self, deadline: float) -> int | None:
        """Return the exit code once the output has ended, or None while it is unknown. Raises Unreachable.

        The code may arrive before the last output. If the connection closes in between, the output is
        truncated.
        """
        if not self.channel.status_event.wait(max(0.0, deadline - time.monotonic())):
            return None
        whole = self.channel.eof_received and self.channel.exit_status != -1
        if not whole and not self.link.transport.is_active():
            raise self.broke()
        return int(self.channel.exit_status)

    def broke(self) -> Unreachable:
        """Return the error for a connection that closed during a command."""
        if self.link.given_up:
            return Unreachable(
                f"A command on {self.name} was interrupted: {self.link.given_up}.",
                "It is unknown whether the command finished.",
            )
        cause = self.link.transport.get_exception()
        detail = f" ({cause})" if cause and str(cause) else ""
        return Unreachable(
            f"The SSH connection to {self.name} broke while a command was running{detail}.",
            "It is unknown whether the command finished.",
        )

    def close(self) -> None:
        """Close the channel. It is safe to call this twice, and from any thread."""
        with self.link.guard(1.0), contextlib.suppress(OSError, EOFError, paramiko.SSHException):
            self.channel.close()


class SshStream:
    """A streaming command (``runner.Stream``). One reader and one writer may use it at the same time."""

    def __init__(self, run: Exec, release: Callable[[], None]) -> None:
        self._run, self._release = run, release
        self._frames = Frames()
        self._lock = threading.Lock()
        self._closed = False

    def send(self, data: bytes, timeout: float) -> None:
        deadline = time.monotonic() + timeout
        rest = memoryview(data)
        with self._run.link.guard(timeout + 0.5):
            while True:
                try:
                    rest = self._run.feed(rest)
                except OSError as exc:
                    raise self._gone() from exc
                if not len(rest):
                    return
                if time.monotonic() >= deadline:
                    raise TimedOut(f"{self._run.name} accepted no more input within {timeout:g} s.")
                time.sleep(0.005)  # paramiko cannot wait for window space without its own time limit

    def receive(self, timeout: float) -> bytes:
        deadline = time.monotonic() + timeout
        while True:
            if not self._run.wait(deadline):
                raise TimedOut(f"{self._run.name} sent no output for {timeout:g} s.")
            came = self._run.take()
            if out := self._frames.feed(*came):
                return out
            if not any(came) and self._run.ended:
                if self._run.channel.recv_ready() or self._run.channel.recv_stderr_ready():
                    continue  # more arrived since ``read_output``
                last = self._frames.end()
                if self._closed or not self._run.channel.eof_received:
                    raise self._gone()
                return last

    def stderr(self) -> bytes:
        return self._frames.stderr()

    def status(self) -> int | None:
        channel = self._run.channel
        if channel.status_event.is_set() and channel.exit_status != -1:
            return int(channel.exit_status)
        return None

    def close(self) -> None:
        with self._lock:
            if self._closed:
                return
            self._closed = True
        self._run.close()
        self._release()

    def _gone(self) -> EtcdTuiError:
        if self._closed:
            return Unreachable(f"A command on {self._run.name} was stopped by etcdtui.")
        if self._run.link.transport.is_active():
            return Unreachable(f"The command on {self._run.name} has exited.", self._last_words())
        return self._run.broke()

    def _last_words(self) -> str:
        words = self.stderr().decode("utf-8", "replace").strip().splitlines()
        return f"Its last error was: {words[-1]}" if words else ""
