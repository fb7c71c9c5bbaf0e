"""Interface of all transports to a host: run a command, stream one, close.

Any thread may close a Runner; calls under way then end with an error.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Protocol

from etcdtui.etcd.stderr_causes import last_words


@dataclass(frozen=True, slots=True)
class Completed:
    """A command that ended. ``status`` is its exit code, never 0 after a signal."""

    argv: tuple[str, ...]
    status: int
    stdout: bytes
    stderr: bytes

    @property
    def ok(self) -> bool:
        return self.status == 0

    def out(self) -> str:
        return self.stdout.decode("utf-8", "replace")

    def err(self) -> str:
        return self.stderr.decode("utf-8", "replace")

    @property
    def reason(self) -> str:
        """Why it failed, as a clause: its last words, or else its exit code."""
        return last_words(self.err()).rstrip(".") or f"exit code {self.status}"


class Stream(Protocol):
    """A running command: bytes in, bytes out, until closed."""

    def send(self, data: bytes, timeout: float) -> None:
        """Write all of ``data``. Raises TimedOut or Unreachable."""

    def receive(self, timeout: float) -> bytes:
        """Next bytes of standard output; ``b""`` at its end. Raises TimedOut after ``timeout`` seconds."""

    def stderr(self) -> bytes:
        """Standard error so far (bounded)."""

    def status(self) -> int | None:
        """Exit code, or None while it runs or if none was received."""

    def close(self) -> None:
        """End the command. Safe from any thread, and twice."""


class Runner(Protocol):
    """One host over one transport."""

    @property
    def host(self) -> str:
        """The host's name for the user."""

    def run(self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"") -> Completed:
        """Run a command to its end, within ``timeout`` seconds in total. A non-zero exit is a result, not an
        error.

        Raises Unreachable (and its subclasses), AuthFailed, HostKeyUnknown, HostKeyChanged.
        """

    def stream(self, argv: Sequence[str], *, timeout: float, bulk: bool = False) -> Stream:
        """Start a command and return at once; ``timeout`` bounds the start only. Raises as ``run``.

        ``bulk``: it moves much data, which would hold up other commands on the same connection.
        """

    def reconnect(self) -> None:
        """Skip the pause after a failed connection, because the user asked: the next call tries at once."""

    def close(self) -> None:
        """Close all connections. Calls under way end with an error."""
