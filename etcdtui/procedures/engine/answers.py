"""A thread-safe mailbox for the user's answers. Putting something in never blocks."""

from collections import deque

from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.runtime import Flag, Runtime


class Mailbox:
    """Holds the user's answers, and the requests to cancel or to leave, which may come at any time."""

    def __init__(self, runtime: Runtime) -> None:
        self._runtime = runtime
        self._changed = runtime.make_condition()
        self._answers: deque[UserAnswer] = deque()
        self._cancel_requested = False
        self._leave_requested = False

    def put(self, answer: UserAnswer) -> None:
        with self._changed:
            self._answers.append(answer)
            self._changed.notify_all()

    def request_cancel(self) -> None:
        with self._changed:
            self._cancel_requested = True
            self._changed.notify_all()

    def request_leave(self) -> None:
        with self._changed:
            self._leave_requested = True
            self._changed.notify_all()

    def wake(self) -> None:
        """Wake a waiting thread, so that it checks its condition."""
        with self._changed:
            self._changed.notify_all()

    @property
    def is_leave_requested(self) -> bool:
        return self._leave_requested

    @property
    def is_cancel_requested(self) -> bool:
        return self._cancel_requested

    def take_cancel_request(self) -> bool:
        """Return whether a cancel was requested since the last call, and clear the request."""
        with self._changed:
            was_requested, self._cancel_requested = self._cancel_requested, False
            return was_requested

    def clear_answers(self) -> None:
        """Drop the answers to earlier questions. Call this before asking a new one."""
        with self._changed:
            self._answers.clear()

    def take_answer(self, timeout: float | None) -> UserAnswer | None:
        """Wait for the next answer. Return None after a request, a ``wake`` or ``timeout`` seconds."""
        with self._changed:
            if not self._answers and not self._cancel_requested and not self._leave_requested:
                self._changed.wait(timeout)
            return self._answers.popleft() if self._answers else None

    def wait_for(self, done: Flag, timeout: float) -> None:
        """Wait for ``done``, a request to leave, or ``timeout``. Whoever sets ``done`` must call ``wake``."""
        deadline = self._runtime.monotonic() + timeout
        with self._changed:
            while not done.is_set() and not self._leave_requested:
                remaining = deadline - self._runtime.monotonic()
                if remaining <= 0:
                    return
                self._changed.wait(remaining)
