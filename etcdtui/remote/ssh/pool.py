"""A pool of connections to one host.

Connections are opened on demand, shared, and replaced when they break. The pool backs off after failures.
"""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable

from etcdtui.errors import AuthFailed, EtcdTuiError, HostKeyChanged, TimedOut, Unreachable
from etcdtui.remote.ssh.connection import Link, as_error, is_connection_error
from etcdtui.text import counted

ENDED = "etcdtui has disconnected from that host"
"""The reason given for calls that fail because the program or the cluster's screen is closing."""

PAUSES = (1.0, 2.0, 4.0, 8.0, 15.0)
"""Seconds to wait after the first failed attempt, the second, and so on."""
TURNED_AWAY = 120.0
"""Seconds to wait after a refused login, because repeated failures can get an address banned."""

log = logging.getLogger(__name__)


class Pool:
    """Holds up to ``max_connections`` connections.

    ``connect(on_phase)`` opens them in a thread with its own timeouts, so that one caller's short timeout
    does not abort an attempt that others are waiting for.
    """

    def __init__(self, name: str, connect: Callable[[Callable[[str], None]], Link], most: int = 3) -> None:
        self.name, self._connect, self._most = name, connect, most
        self._changed = threading.Condition()
        self._links: list[Link] = []
        self._connecting = False
        self._phase = "no connection was made"
        self._failure: EtcdTuiError | None = None
        self._failures = 0
        self._retry_at = 0.0
        self._closed = False

    def reconnect_now(self) -> None:
        """Forget earlier failures, so that the next call tries at once."""
        with self._changed:
            self._failures, self._retry_at, self._failure = 0, 0.0, None

    def acquire(self, deadline: float, *, alone: bool = False) -> Link:
        """Return a connection that has capacity for one more channel. Give it back with ``release``.

        With ``exclusive``, no other channel shares the connection, now or later, unless no further connection
        can be opened.
        """
        started = time.monotonic()
        with self._changed:
            while True:
                if self._closed:
                    raise Unreachable(f"Nothing was run on {self.name}: {ENDED}.")
                self._sweep()
                now = time.monotonic()
                more = self._connecting or (len(self._links) < self._most and now >= self._retry_at)
                for link in self._links:
                    if link.alive and link.users < (1 if alone and more else link.capacity):
                        link.users += 1
                        if alone and link.users == 1:
                            link.capacity = 1
                        return link
                alive = any(link.alive for link in self._links)
                if not self._connecting and len(self._links) < self._most:
                    if now >= self._retry_at:
                        threading.Thread(target=self._attempt, name=f"ssh {self.name}", daemon=True).start()
                        self._connecting = True  # after the start, which may fail
                    elif self._failure and not alive:
                        raise self._failure.with_traceback(None)
                if now >= deadline:
                    raise self._too_late(now - started, alive)
                # Wake up for the next attempt, in case the other connections stay full.
                until = min(deadline, self._retry_at) if now < self._retry_at else deadline
                self._changed.wait(until - now)

    def release(self, link: Link) -> None:
        """Give back a channel slot. A retired connection is closed once it is unused."""
        with self._changed:
            link.users -= 1
            if link.users <= 0:
                link.capacity = Link.capacity
            self._sweep()
            self._changed.notify_all()

    def refused(self, link: Link) -> None:
        """Release a connection on which the host refused a channel, and lower its capacity."""
        with self._changed:
            link.users -= 1
            if link.users > 0:
                link.capacity = link.users
            else:
                link.retired = True  # abandoned commands still occupy its sessions
            self._sweep()
            self._changed.notify_all()

    def close(self) -> None:
        """Close all connections. Calls in progress fail with an error."""
        with self._changed:
            self._closed = True
            links, self._links = self._links, []
            self._changed.notify_all()
        for link in links:
            link.given_up = link.given_up or ENDED
            link.close()

    def _sweep(self) -> None:
        for link in list(self._links):
            if not link.transport.is_active() or (link.retired and link.users <= 0):
                self._links.remove(link)
                link.close()

    def _attempt(self) -> None:
        link: Link | None = None
        failure: EtcdTuiError | None = None
        try:
            link = self._connect(self._tell)
        except Exception as exc:
            if not is_connection_error(exc):
                log.exception("connecting to %s", self.name)
            failure = as_error(exc, self.name)
            if failure is not exc:
                failure.__cause__ = exc
        log.info("SSH to %s: %s", self.name, failure or "connected", extra={"about": self.name})
        with self._changed:
            self._connecting = False
            if link is not None and not self._closed:
                self._links.append(link)
                self._failures, self._retry_at, self._failure, link = 0, 0.0, None, None
            elif failure is not None:
                self._failure = failure
                pause = PAUSES[min(self._failures, len(PAUSES) - 1)]
                if isinstance(failure, AuthFailed | HostKeyChanged):
                    pause = TURNED_AWAY
                self._failures, self._retry_at = self._failures + 1, time.monotonic() + pause
            self._changed.notify_all()
        if link is not None:
            link.close()

    def _tell(self, phase: str) -> None:
        self._phase = phase

    def _too_late(self, seconds: float, alive: bool) -> TimedOut:
        if alive:
            count = sum(link.users for link in self._links)
            return TimedOut(
                f"{self.name} is still busy with {counted(count, 'other command')} from etcdtui: none "
                f"finished within {seconds:.2g} s.",
                "Commands that hang on that host block the others. Check what they are waiting for.",
            )
        return TimedOut(
            f"{self.name} does not answer: {self._phase} within {seconds:.2g} s.",
            "Check that the machine is up, how loaded it is, and the network path to it.",
        )
