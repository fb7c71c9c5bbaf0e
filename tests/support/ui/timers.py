"""Runs the timers of Textual in virtual time, so that neither they nor a slow machine delay a test."""

import asyncio
import sys
import threading
import time
from pathlib import Path
from types import FrameType

from textual import active_app

from tests.support.waiting import WAIT_TIMEOUT

# The tests of the screen, and their fakes.
UI_TEST_DIRECTORIES = (Path(__file__).parents[2] / "ui", Path(__file__).parent)
# A timer that is due sooner than this is part of a redraw, which waits for two frames.
REDRAW_SECONDS = 0.05
START_SECONDS = 1024.0  # from a power of two up to the next one, whole seconds add without rounding


class VirtualClock:
    """Stands still until ``fire_next_timer`` moves it."""

    def __init__(self) -> None:
        self.now = START_SECONDS
        self._sleepers: dict[asyncio.Future[None], float] = {}

    async def sleep(self, seconds: float) -> None:
        wakeup = asyncio.get_running_loop().create_future()
        self._sleepers[wakeup] = self.now + seconds
        try:
            await wakeup
        finally:
            del self._sleepers[wakeup]

    def fire_next_timer(self, latest: float) -> bool:
        """Move to the next timer and fire it, unless it is due after ``latest``."""
        pending = (wakeup for wakeup in self._sleepers if not wakeup.done())
        wakeup = min(pending, key=self._sleepers.__getitem__, default=None)
        if wakeup is None or self._sleepers[wakeup] > latest:
            return False
        self.now = max(self.now, self._sleepers[wakeup])
        wakeup.set_result(None)
        return True


CLOCK = VirtualClock()


async def handle_messages() -> None:
    """Wait until the app has handled every message, including the results of its background calls."""
    loop, deadline = asyncio.get_running_loop(), time.monotonic() + WAIT_TIMEOUT
    while True:
        assert time.monotonic() < deadline, "the app never became idle"
        await asyncio.sleep(0)
        if loop._ready:
            continue
        # The palette searches in a worker.
        if _has_running_calls() or any(worker.is_running for worker in active_app.get().workers):
            await asyncio.sleep(0.002)
        elif not loop._ready:  # a call may have ended just now
            return


async def wait_until_idle(*_: float) -> None:
    """Wait until the app has handled every message and redrawn the screen."""
    await handle_messages()
    # An exiting app keeps its timers running.
    while not active_app.get()._exit and CLOCK.fire_next_timer(CLOCK.now + REDRAW_SECONDS):
        await handle_messages()


def _has_running_calls() -> bool:
    """Whether a background call will end by itself, however long it has to wait for the processor."""
    calls = [thread for thread in threading.enumerate() if thread.name.startswith("etcdtui-ui-")]
    return any(not _is_blocked_by_test(sys._current_frames().get(thread.ident)) for thread in calls)


def _is_blocked_by_test(call: FrameType | None) -> bool:
    """Whether this stack waits in a test's own code for an event that is not set."""
    while call is not None and call.f_code is not threading.Event.wait.__code__:
        call = call.f_back
    if call is None or call.f_back is None:
        return False
    return (
        Path(call.f_back.f_code.co_filename).parent in UI_TEST_DIRECTORIES
        and not call.f_locals["self"].is_set()
    )
