"""A pool of connections to one host.

Connections are opened on demand, shared, and replaced when they break. The pool backs off after failures.
"""

import logging
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass

from etcdtui.errors import AuthFailed, EtcdTuiError, HostKeyChanged, HostNotReady, TimedOut, Unreachable
from etcdtui.model.sources.logins import PendingLogin
from etcdtui.remote.ssh.connection import (
    SLOW_LOGIN_HINT,
    SshConnection,
    convert_connection_error,
    is_connection_error,
)
from etcdtui.text import format_count

CLOSED_REASON = "etcdtui has disconnected from that host"
"""The reason given for calls that fail because the program or the cluster's screen is closing."""

RETRY_DELAYS = (1.0, 2.0, 4.0, 8.0, 15.0)
"""Seconds to wait after the first failed attempt, the second, and so on."""
AUTH_FAILURE_DELAY = 120.0
"""Seconds to wait after a refused login, because repeated failures can get an address banned."""
NOT_READY_DELAY = 6.0
"""Seconds to wait for a host that is booting.

From 9.8, sshd adds 5 s of penalty for such a login and 1 s for a rejected host key, and shuts the address out
once 15 s are left to serve. At this pace they never add up.
"""
MAX_NOT_READY_ATTEMPTS = 50  # after five minutes, the account is more likely to be locked
MAX_PARALLEL_LOGINS = 3  # three hosts together stay below the default MaxStartups of a jump host
MAX_TRANSFER_CONNECTIONS = 2
SLOW_LOGIN_SECONDS = 1.0  # a shorter login is not reported, and extends no timeout

log = logging.getLogger(__name__)


def choose_retry_delay(failure: EtcdTuiError, earlier_failure_count: int) -> float:
    if isinstance(failure, HostNotReady) and earlier_failure_count < MAX_NOT_READY_ATTEMPTS:
        return NOT_READY_DELAY
    if isinstance(failure, AuthFailed | HostKeyChanged):
        return AUTH_FAILURE_DELAY
    return RETRY_DELAYS[min(earlier_failure_count, len(RETRY_DELAYS) - 1)]


@dataclass(slots=True)
class LoginPause:
    """The wait for a host that is not ready. It holds for all pools of that host, and nobody can skip it."""

    until: float = 0.0  # monotonic


class ConnectionPool:
    """Holds up to ``max_connections`` connections, or more if the host allows few sessions on each.

    ``connect(on_phase)`` opens them in a thread with its own timeouts, so that one caller's short timeout
    does not abort an attempt that others are waiting for.
    """

    def __init__(
        self,
        name: str,
        connect: Callable[[Callable[[str], None]], SshConnection],
        max_connections: int = 3,
        connect_timeout: float = 0.0,
        pause: LoginPause | None = None,
    ) -> None:
        self.pause = pause or LoginPause()
        self.name, self._connect, self._max_connections = name, connect, max_connections
        self._changed = threading.Condition()
        self._connections: list[SshConnection] = []
        self.login_allowance = connect_timeout
        """Seconds that a caller waits for a login, on top of its own timeout.

        After the first attempt it follows the last login, so that a host that dies holds nobody up for long.
        """
        self._session_limit = SshConnection.capacity  # for each connection, learned from refusals
        self._attempt_count = 0  # logins in progress
        self._attempt_started_at = 0.0
        self._waiter_count = 0
        self._phase = "a connection"
        self._last_failure: EtcdTuiError | None = None
        self._failure_count = 0
        self._retry_at = 0.0
        self._closed = False

    @property
    def pending_login(self) -> PendingLogin | None:
        """The login in progress, if it is slow or expected to be. Never blocks."""
        is_slow = self.login_allowance or time.monotonic() - self._attempt_started_at > SLOW_LOGIN_SECONDS
        return (
            PendingLogin(self.name, self._phase, self.login_allowance)
            if self._attempt_count and is_slow
            else None
        )

    def reset_backoff(self) -> None:
        """Forget earlier failures, so that the next call tries at once, unless the host is not ready."""
        with self._changed:
            if time.monotonic() >= self.pause.until:
                self._clear_failures()

    def acquire(self, deadline: float, *, exclusive: bool = False) -> SshConnection:
        """Return a connection that has capacity for one more channel. Give it back with ``release``.

        With ``exclusive``, no other channel shares the connection, now or later, unless no further connection
        can be opened.
        """
        started = time.monotonic()
        login_deadline = deadline + self.login_allowance
        with self._changed:
            while True:
                if self._closed:
                    raise Unreachable(f"Nothing was run on {self.name}: {CLOSED_REASON}.")
                self._close_unusable_connections()
                now = time.monotonic()
                self._retry_at = max(self._retry_at, self.pause.until)
                connection_limit = self._max_connections * SshConnection.capacity // self._session_limit
                # Transfers come on top, so that none has to share a connection with the polls.
                transfer_count = exclusive + sum(other.capacity == 1 for other in self._connections)
                connection_limit += min(transfer_count, MAX_TRANSFER_CONNECTIONS)
                is_pool_full = len(self._connections) + self._attempt_count >= connection_limit
                can_add_connection = self._attempt_count > 0 or (not is_pool_full and now >= self._retry_at)
                plain = [other for other in self._connections if not other.is_for_polls]
                has_unused = any(other.is_alive and not other.open_channels for other in plain)
                needs_unused_connection = exclusive and (can_add_connection or has_unused)
                for connection in plain if needs_unused_connection else self._connections:
                    channel_limit = (
                        1 if needs_unused_connection else min(connection.capacity, self._session_limit)
                    )
                    if connection.is_alive and connection.open_channels < channel_limit:
                        connection.open_channels += 1
                        if exclusive and connection.open_channels == 1:
                            connection.capacity = 1  # keeps other channels off it until ``release``
                        return connection
                has_live_connection = any(connection.is_alive for connection in self._connections)
                # Until a login has worked, one attempt is enough to find out why it does not.
                wanted_count = self._waiter_count // self._session_limit + 1 if has_live_connection else 1
                if self._attempt_count < min(wanted_count, MAX_PARALLEL_LOGINS) and not is_pool_full:
                    if now >= self._retry_at:
                        threading.Thread(
                            target=self._try_to_connect, name=f"ssh {self.name}", daemon=True
                        ).start()
                        self._attempt_count += 1  # after the start, which may fail
                        self._attempt_started_at = now
                    elif self._last_failure and not has_live_connection:
                        raise self._last_failure.with_traceback(None)
                if self._attempt_count:
                    deadline = login_deadline
                if now >= deadline:
                    raise self._make_timeout_error(now - started, has_live_connection)
                # Wake up for the next attempt, in case the other connections stay full.
                wake_at = min(deadline, self._retry_at) if now < self._retry_at else deadline
                self._waiter_count += 1
                self._changed.wait(wake_at - now)
                self._waiter_count -= 1

    def release(self, connection: SshConnection) -> None:
        """Give back a channel slot, and close the connections that can no longer be used."""
        with self._changed:
            connection.open_channels -= 1
            if connection.open_channels <= 0:
                # Exclusive use may have lowered the capacity. Restore the default.
                connection.capacity = SshConnection.capacity
            self._close_unusable_connections()
            self._changed.notify_all()

    def release_after_refusal(self, connection: SshConnection) -> None:
        """Give back a channel slot after the host refused the channel, and avoid further refusals.

        Each connection is limited to as many channels as are still open on this one. If there are none, it is
        retired.
        """
        with self._changed:
            connection.open_channels -= 1
            if connection.open_channels > 0:
                self._session_limit = min(self._session_limit, connection.open_channels)
            else:
                connection.retired = True  # abandoned commands still occupy its sessions
            self._close_unusable_connections()
            self._changed.notify_all()

    def close(self) -> None:
        """Close all connections. Calls in progress fail with an error."""
        with self._changed:
            self._closed = True
            connections, self._connections = self._connections, []
            self._changed.notify_all()
        for connection in connections:
            connection.close_reason = connection.close_reason or CLOSED_REASON
            connection.close()

    def _close_unusable_connections(self) -> None:
        """Close the connections that are broken, or that are retired and have no open channels left."""
        for connection in list(self._connections):
            is_broken = not connection.transport.is_active()
            is_retired_and_idle = connection.retired and connection.open_channels <= 0
            if is_broken or is_retired_and_idle:
                self._connections.remove(connection)
                connection.close()
        if not self._connections:  # the refusals may have been due to commands that hung
            self._session_limit = SshConnection.capacity

    def _clear_failures(self) -> None:
        self._failure_count = 0
        self._retry_at = 0.0
        self._last_failure = None

    def _try_to_connect(self) -> None:
        """Open one connection and add it to the pool, or record the failure and start the backoff."""
        connection: SshConnection | None = None
        failure: EtcdTuiError | None = None
        started = time.monotonic()
        try:
            connection = self._connect(self._set_phase)
        except Exception as exc:
            if not is_connection_error(exc):
                log.exception("connecting to %s", self.name)
            failure = convert_connection_error(exc, self.name)
            if failure is not exc:
                failure.__cause__ = exc
        log.info("SSH to %s: %s", self.name, failure or "connected", extra={"about": self.name})
        with self._changed:
            self._attempt_count -= 1
            seconds = time.monotonic() - started
            self.login_allowance = 2 * seconds if connection and seconds > SLOW_LOGIN_SECONDS else 0.0
            if connection is not None and not self._closed:
                self._connections.insert(0 if connection.is_for_polls else len(self._connections), connection)
                self._clear_failures()
                connection = None  # the pool owns it now
            elif failure is not None:
                self._last_failure = failure
                self._retry_at = time.monotonic() + choose_retry_delay(failure, self._failure_count)
                self._failure_count += 1
                if isinstance(failure, HostNotReady):
                    self.pause.until = time.monotonic() + NOT_READY_DELAY
            self._changed.notify_all()
        if connection is not None:  # the pool was closed while connecting
            connection.close()

    def _set_phase(self, phase: str) -> None:
        self._phase = phase

    def _make_timeout_error(self, seconds: float, has_live_connection: bool) -> TimedOut:
        if has_live_connection and self._session_limit < SshConnection.capacity:
            reason = f" {self._last_failure.message}" if self._last_failure else ""
            return TimedOut(
                f"{self.name} allows only {format_count(self._session_limit, 'session')} per connection "
                f"(MaxSessions), and etcdtui got no further one within {seconds:.2g} s.{reason}",
                "Raise MaxSessions in its sshd, or allow this user more connections.",
            )
        if has_live_connection and not self._attempt_count:
            count = sum(connection.open_channels for connection in self._connections)
            return TimedOut(
                f"{self.name} is still busy with {format_count(count, 'other command')} from etcdtui: none "
                f"finished within {seconds:.2g} s.",
                "Commands that hang on that host block the others. Check what they are waiting for.",
            )
        return TimedOut(
            f"{self.name} does not answer: still waiting for {self._phase} after {round(seconds, 1):g} s.",
            f"Check the machine and the network path to it. {SLOW_LOGIN_HINT}",
        )
