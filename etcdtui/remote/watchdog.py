"""Watchdog timers: callbacks that run unless cancelled in time, all from one thread."""

from __future__ import annotations

import heapq
import itertools
import threading
import time
from collections.abc import Callable

LATE = 0.5
"""A timer that is overdue by this much means that the process was suspended, by Ctrl-Z or with its machine.
"""
GRACE = 1.0
"""How long other threads then have to read their responses and cancel their timers."""


class Watchdog:
    """Runs timers on one thread, which starts with the first timer.

    Each callback that is due runs on its own thread, because it may block.
    """

    def __init__(self) -> None:
        self._changed = threading.Condition()
        # A heap of (deadline, timer ID), including cancelled timers.
        self._due: list[tuple[float, int]] = []
        self._calls: dict[int, Callable[[], object]] = {}
        self._numbers = itertools.count()
        self._awake = False

    def start(self, seconds: float, call: Callable[[], object]) -> int:
        """Run ``callback`` after ``seconds``, and return the ID with which to cancel it."""
        due = time.monotonic() + max(0.0, seconds)
        with self._changed:
            if not self._awake:
                threading.Thread(target=self._watch, name="watchdog", daemon=True).start()
                self._awake = True
            number = next(self._numbers)
            self._calls[number] = call
            # Most timers are cancelled long before they are due, so wake the thread only for the earliest.
            earliest = not self._due or due < self._due[0][0]
            heapq.heappush(self._due, (due, number))
            if earliest:
                self._changed.notify()
        return number

    def cancel(self, number: int) -> None:
        """Cancel the callback, if it has not run yet."""
        with self._changed:
            self._calls.pop(number, None)

    def _watch(self) -> None:
        with self._changed:
            while True:
                if self._due and time.monotonic() - self._due[0][0] > LATE:
                    self._changed.wait_for(lambda: False, GRACE)
                now = time.monotonic()
                while self._due and (self._due[0][0] <= now or self._due[0][1] not in self._calls):
                    call = self._calls.pop(heapq.heappop(self._due)[1], None)
                    if call is not None:
                        threading.Thread(target=call, name="watchdog callback", daemon=True).start()
                self._changed.wait(self._due[0][0] - now if self._due else None)
