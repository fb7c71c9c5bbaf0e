"""Watchdog timers: callbacks that run unless cancelled in time, all from one thread."""

import heapq
import itertools
import threading
import time
from collections.abc import Callable

SUSPEND_THRESHOLD_SECONDS = 0.5
"""A timer that is overdue by this much means that the process was suspended, by Ctrl-Z or with its machine.
"""
RESUME_GRACE_SECONDS = 1.0
"""How long other threads then have to read their responses and cancel their timers."""


class Watchdog:
    """Runs timers on one thread, which starts with the first timer.

    Each callback that is due runs on its own thread, because it may block.
    """

    def __init__(self) -> None:
        self._changed = threading.Condition()
        # A heap of (deadline, timer ID), including cancelled timers.
        self._deadlines: list[tuple[float, int]] = []
        self._callbacks: dict[int, Callable[[], object]] = {}
        self._timer_ids = itertools.count()
        self._thread_started = False

    def start_timer(self, seconds: float, callback: Callable[[], object]) -> int:
        """Run ``callback`` after ``seconds``, and return the ID with which to cancel it."""
        deadline = time.monotonic() + max(0.0, seconds)
        with self._changed:
            if not self._thread_started:
                threading.Thread(target=self._run_timer_loop, name="watchdog", daemon=True).start()
                self._thread_started = True
            timer_id = next(self._timer_ids)
            self._callbacks[timer_id] = callback
            # Most timers are cancelled long before they are due, so wake the thread only for the earliest.
            is_earliest = not self._deadlines or deadline < self._next_deadline
            heapq.heappush(self._deadlines, (deadline, timer_id))
            if is_earliest:
                self._changed.notify()
        return timer_id

    def cancel_timer(self, timer_id: int) -> None:
        """Cancel the callback, if it has not run yet."""
        with self._changed:
            self._callbacks.pop(timer_id, None)

    def _run_timer_loop(self) -> None:
        """Start the callbacks that are due, then sleep until the next deadline. This never returns."""
        with self._changed:
            while True:
                if self._deadlines and time.monotonic() - self._next_deadline > SUSPEND_THRESHOLD_SECONDS:
                    # The process was suspended. Sleep without the lock, so that timers can be cancelled.
                    self._changed.wait_for(lambda: False, RESUME_GRACE_SECONDS)
                now = time.monotonic()
                self._start_due_callbacks(now)
                seconds_until_next = self._next_deadline - now if self._deadlines else None
                self._changed.wait(seconds_until_next)

    def _start_due_callbacks(self, now: float) -> None:
        """Start the callbacks that are due, and drop cancelled timers from the top of the heap."""
        while self._deadlines:
            deadline, timer_id = self._deadlines[0]
            is_cancelled = timer_id not in self._callbacks
            if deadline > now and not is_cancelled:
                return
            heapq.heappop(self._deadlines)
            if not is_cancelled:
                callback = self._callbacks.pop(timer_id)
                threading.Thread(target=callback, name="watchdog callback", daemon=True).start()

    @property
    def _next_deadline(self) -> float:
        """The earliest deadline. The heap must not be empty."""
        deadline, _ = self._deadlines[0]
        return deadline
