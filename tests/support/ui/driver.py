"""Runs the app with a fake cluster and a fake clock."""

from __future__ import annotations

import asyncio
import sys
import threading
import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from pathlib import Path
from types import FrameType

import textual.app
import textual.pilot
from textual import active_app, events
from textual.pilot import Pilot

from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.ui.app import EtcdTui
from tests.support.ui.fakes import FakeCluster, FakeProcedures, make_healthy_view
from tests.support.ui.frames import render_frame
from tests.support.waiting import WAIT_TIMEOUT

# The tests of the screen, and their fakes.
UI_TEST_DIRECTORIES = (Path(__file__).parents[2] / "ui", Path(__file__).parent)
# A timer that is due sooner than this is part of a redraw, which waits for two frames.
REDRAW_SECONDS = 0.05
IDLE_TIMEOUT = 10.0  # seconds after which to stop waiting for an app that never becomes idle


@dataclass
class AppDriver:
    """An app under test."""

    app: EtcdTui
    pilot: Pilot[None]
    cluster: FakeCluster
    procedures: FakeProcedures
    time: list[float] = field(default_factory=lambda: [1000.0])
    _last_screen: object = None  # the last screen the user has read

    async def settle(self) -> None:
        """Wait until everything is drawn."""
        await self.pilot.pause()
        await wait_until_idle()  # the pause itself may have started a redraw

    async def wait_until(self, condition: Callable[[], object]) -> None:
        """Wait for the result of a thread."""
        await poll_until(self.pilot, condition)
        await self.settle()

    async def press(self, *keys: str) -> None:
        """Press keys like a user, who reads a new screen first."""
        for key in keys:
            if self.app.screen is not self._last_screen:
                self._last_screen = self.app.screen
                self.time[0] += 1
            await self.pilot.press(key)
        await self.settle()

    async def emit(self, events: list) -> None:  # type: ignore[type-arg]
        await self.wait_until(lambda: self.procedures.handle)
        assert self.procedures.handle is not None
        for event in events:
            self.procedures.handle.emit(event)
        await self.settle()

    async def show_view(self, view: ClusterView) -> None:
        """Show a new view of the cluster."""
        self.cluster.current_view = view
        self.time[0] += 1
        before = self.app._last_update_at
        self.cluster.on_change()
        await self.wait_until(lambda: self.app._last_update_at != before)

    @property
    def text(self) -> str:
        return render_frame(self.app)  # type: ignore[arg-type]

    @property
    def screen_name(self) -> str:
        return type(self.app.screen).__name__


async def wait_until_idle(*_: float) -> None:
    """Wait until the app and its background calls have nothing left to do right now.

    Textual's own function waits for a period without CPU use, which costs about 50 ms for each key.
    """
    loop = asyncio.get_running_loop()
    deadline = loop.time() + IDLE_TIMEOUT
    # An exiting app keeps its timers running
    while loop.time() < deadline and not active_app.get()._exit:
        await asyncio.sleep(0)
        if loop._ready:
            continue
        timers = (timer.when() for timer in loop._scheduled if not timer.cancelled())
        remaining = min(timers, default=deadline) - loop.time()
        if remaining < REDRAW_SECONDS:
            await asyncio.sleep(max(remaining, 0))
        elif _has_running_calls():
            await asyncio.sleep(0.002)
        elif not loop._ready:
            return


textual.app.wait_for_idle = textual.pilot.wait_for_idle = wait_until_idle


def _has_running_calls() -> bool:
    """Whether a background call will end by itself, however long it has to wait for the processor."""
    frames = sys._current_frames()
    calls = (thread for thread in threading.enumerate() if thread.name.startswith("etcdtui-ui-"))
    return any(not _is_blocked_by_test(frames.get(thread.ident)) for thread in calls)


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


def send_key_burst(app: EtcdTui, keys: str) -> None:
    """Send the keys all at once, as a slow connection delivers them."""
    for key in keys:
        name = {"/": "slash", ":": "colon", "\r": "enter"}.get(key, key)
        app.post_message(events.Key(name, None if key == "\r" else key))


async def poll_until(pilot: Pilot[None], condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + WAIT_TIMEOUT
    while not condition():
        assert time.monotonic() < deadline, f"timed out on this screen:\n{render_frame(pilot.app)}"  # type: ignore[arg-type]
        await pilot.pause(0.01)


@asynccontextmanager
async def drive_app(
    view: ClusterView | None = None,
    size: tuple[int, int] = (80, 24),
    *,
    cluster: FakeCluster | None = None,
    procedures: FakeProcedures | None = None,
) -> AsyncIterator[AppDriver]:
    cluster = cluster or FakeCluster(view or make_healthy_view())
    if view is not None:
        cluster.current_view = view
    procedures = procedures or FakeProcedures()
    now = [1000.0]
    app = EtcdTui(cluster, procedures, collect_findings, clock=lambda: now[0], tick=3600.0)
    async with app.run_test(size=size, notifications=True, tooltips=True) as pilot:
        driver = AppDriver(app, pilot, cluster, procedures, now)
        await driver.wait_until(lambda: app.state is not None)
        yield driver
