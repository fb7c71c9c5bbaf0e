"""A thread-safe mailbox for the user's answers. Putting something in never blocks."""

from __future__ import annotations

import threading
import time
from collections import deque

from etcdtui.procedures.engine.events import UserAnswer


class Mailbox:
    """Holds the user's answers, and the requests to cancel or to leave, which may come at any time."""

    def __init__(self) -> None:
        self._changed = threading.Condition()
        self._answers: deque[UserAnswer] = deque()
        self._cancel = False
        self._leave = False

    def put(self, answer: UserAnswer) -> None:
        with self._changed:
            self._answers.append(answer)
            self._changed.notify_all()

    def cancel(self) -> None:
        with self._changed:
            self._cancel = True
            self._changed.notify_all()

    def leave(self) -> None:
        with self._changed:
            self._leave = True
            self._changed.notify_all()

    def nudge(self) -> None:
        """Wake a waiting thread, so that it checks its condition."""
        with self._changed:
            self._changed.notify_all()

    @property
    def leaving(self) -> bool:
        return self._leave

    @property
    def cancelling(self) -> bool:
        return self._cancel

    def take_cancel(self) -> bool:
        """Return whether a cancel was requested since the last call, and clear the request."""
        with self._changed:
            asked, self._cancel = self._cancel, False
            return asked

    def forget(self) -> None:
        """Drop the answers to earlier questions. Call this before asking a new one."""
        with self._changed:
            self._answers.clear()

    def take(self, timeout: float | None) -> UserAnswer | None:
        """Wait for the next answer. Return None after a request, a ``wake`` or ``timeout`` seconds."""
        with self._changed:
            if not self._answers and not self._cancel and not self._leave:
                self._changed.wait(timeout)
            return self._answers.popleft() if self._answers else None

    def wait_for(self, done: threading.Event, timeout: float) -> None:
        """Wait for ``done``, a request to leave, or ``timeout``. Whoever sets ``done`` must call ``wake``."""
        end = time.monotonic() + timeout
        with self._changed:
            while not done.is_set() and not self._leave:
                left = end - time.monotonic()
                if left <= 0:
                    return
                self._changed.wait(left)
