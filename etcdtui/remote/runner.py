"""The interface of every transport to a host: run a command, stream a command, close.

Any thread may close a Runner. Calls in progress then fail with an error.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Protocol, runtime_checkable

from etcdtui.model.sources.logins import PendingLogin


@dataclass(frozen=True, slots=True)
class CommandResult:
    """The result of a finished command. ``status`` is its exit code, which is never 0 after a signal."""

    argv: tuple[str, ...]
    status: int
    stdout: bytes
    stderr: bytes

    @property
    def ok(self) -> bool:
        return self.status == 0

    def stdout_text(self) -> str:
        return self.stdout.decode("utf-8", "replace")

    def stderr_text(self) -> str:
        return self.stderr.decode("utf-8", "replace")

    @property
    def reason(self) -> str:
        """Why the command failed, as a clause: its last error line, or otherwise its exit code."""
        from etcdtui.etcd.stderr_causes import find_last_error_line  # slow to import

        return find_last_error_line(self.stderr_text()).rstrip(".") or f"exit code {self.status}"


class Stream(Protocol):
    """A running command that exchanges bytes until it is closed."""

    def send(self, data: bytes, timeout: float) -> None:
        """Write all of ``data``. Raises TimedOut or Unreachable."""

    def receive(self, timeout: float) -> bytes:
        """Return the next bytes of standard output, or ``b""`` at its end. Raises TimedOut."""

    def stderr(self) -> bytes:
        """Return the standard error so far, up to a size limit."""

    def status(self) -> int | None:
        """Return the exit code, or None if the command is running or no code was received."""

    def close(self) -> None:
        """Stop the command. It is safe to call this twice, and from any thread."""


class Runner(Protocol):
    """Runs commands on one host over one transport."""

    @property
    def host(self) -> str:
        """The host's name as shown to the user."""

    def run(self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"") -> CommandResult:
        """Run a command to completion within ``timeout`` seconds in total.

        A non-zero exit code is a result, not an error. Raises Unreachable and its subclasses, AuthFailed,
        HostKeyUnknown or HostKeyChanged.
        """

    def stream(self, argv: Sequence[str], *, timeout: float, bulk: bool = False) -> Stream:
        """Start a command and return at once. ``timeout`` limits only the start. Raises like ``run``.

        Set ``bulk`` if the command moves a lot of data, which would hold up other commands on the same
        connection.
        """

    def reconnect(self) -> None:
        """Skip the backoff after a failed connection, so that the next call tries at once."""

    def close(self) -> None:
        """Close all connections. Calls in progress fail with an error."""


@runtime_checkable
class HostKeyPinning(Protocol):
    def pin_host_key(self, fingerprint: str) -> Runner:
        """Return a runner with connections of its own, which accepts this key if the host has no known one.

        Nobody has compared that key, so send no secret through it. It is closed with this runner.
        """


def pin_host_key(runner: Runner, fingerprint: str) -> Runner:
    """A runner that does not use SSH has no key to accept."""
    return runner.pin_host_key(fingerprint) if isinstance(runner, HostKeyPinning) else runner


@runtime_checkable
class LoginStatus(Protocol):
    """What a runner that logs in over SSH reports about its logins. Nothing here blocks."""

    @property
    def pending_login(self) -> PendingLogin | None: ...
    @property
    def login_allowance(self) -> float: ...
    @property
    def ignored_keywords(self) -> tuple[str, ...]: ...
