"""Finds out which host or source a slow plan or check is waiting for, so that the screen can name it.

Threads of the runtime inherit the tracker. The watchers have none, so their polls of a dead host are not
blamed for another wait.
"""

import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from etcdtui.text import join_with_and, sanitize

SLOW_SECONDS = 1.5  # quicker requests would only make the text flicker
MAX_NAMES = 3

type ListNames = Callable[[], Iterable[str]]

_tracker: ContextVar[WaitTracker | None] = ContextVar("wait tracker", default=None)


class WaitTracker:
    """The open requests of one piece of work. Thread-safe."""

    def __init__(self) -> None:
        self.requests: dict[object, tuple[float, ListNames]] = {}  # each with its monotonic start

    def run[T](self, work: Callable[[], T]) -> T:
        with _tracker.set(self):
            return work()

    def describe(self) -> str:
        """Return a clause such as "waiting for masternode2", or "" if no request is slow."""
        limit = time.monotonic() - SLOW_SECONDS
        slow = (list_names for started, list_names in self.requests.copy().values() if started <= limit)
        names = sorted({sanitize(name, 100) for list_names in slow for name in list_names()})
        if len(names) > MAX_NAMES:
            names[MAX_NAMES:] = [f"{len(names) - MAX_NAMES} more"]
        return f"waiting for {join_with_and(names)}" if names else ""


@contextmanager
def waiting_for(subject: str | ListNames) -> Iterator[None]:
    """Mark a request as open. A function lists those who have yet to answer, and must not block."""
    tracker, key = _tracker.get() or WaitTracker(), object()
    tracker.requests[key] = (time.monotonic(), subject if callable(subject) else lambda: (subject,))
    try:
        yield
    finally:
        del tracker.requests[key]
