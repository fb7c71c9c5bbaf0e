"""Runs the app with a fake cluster and a fake clock."""

import asyncio
import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass, field

import pytest
from textual import events
from textual._compositor import Compositor
from textual.keys import _character_to_key
from textual.pilot import Pilot
from textual.widgets import Input

from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.engine.events import Event, UserAnswer
from etcdtui.ui.app import EtcdTui
from tests.support.ui.fakes import FakeCluster, FakeProcedures, make_healthy_view
from tests.support.ui.frames import render_frame
from tests.support.ui.timers import CLOCK, handle_messages, wait_until_idle
from tests.support.waiting import WAIT_TIMEOUT

MAX_TIMER_WAIT_SECONDS = 2.0  # of virtual time; a condition that takes longer depends on a thread
_PAINT = Compositor.render_update

Size = tuple[int, int]  # columns and rows


@dataclass
class AppDriver:
    """An app under test. ``time`` is the app's own clock, which only the test moves."""

    app: EtcdTui
    pilot: Pilot[None]
    time: list[float] = field(default_factory=lambda: [1000.0])
    _last_screen: object = None  # the last screen the user has read

    @property
    def cluster(self) -> FakeCluster:
        return self.app.cluster

    @property
    def procedures(self) -> FakeProcedures:
        return self.app.procedures

    @property
    def answers(self) -> list[UserAnswer]:
        """What the running procedure has been told."""
        return self.procedures.handle.answers

    @property
    def text(self) -> str:
        return render_frame(self.app)

    @property
    def words(self) -> str:
        """The screen without line breaks and vertical borders, for text that is wrapped."""
        return " ".join(self.text.replace("│", " ").split())

    @property
    def footer(self) -> str:
        return self.text.splitlines()[-1]

    @property
    def screen_name(self) -> str:
        return type(self.app.screen).__name__

    async def settle(self) -> None:
        """Wait until everything is drawn."""
        await wait_until_idle()
        if not self.app._exit:
            _PAINT(self.app.screen._compositor, screen_stack=self.app._background_screens)

    async def wait_until(self, condition: Callable[[], object]) -> None:
        """Wait for the effect of a timer or a thread."""
        latest_timer, deadline = CLOCK.now + MAX_TIMER_WAIT_SECONDS, time.monotonic() + WAIT_TIMEOUT
        await self.settle()
        while not condition():
            assert time.monotonic() < deadline, f"timed out on this screen:\n{self.text}"
            if not CLOCK.fire_next_timer(latest_timer):
                await asyncio.sleep(0.02)
            await self.settle()

    async def wait_for_text(self, text: str) -> None:
        await self.wait_until(lambda: text in self.text)

    async def wait_for_screen(self, name: str) -> None:
        await self.wait_until(lambda: self.screen_name == name)

    async def press(self, *keys: str) -> None:
        """Press keys like a user, who reads a new screen first and types faster than the screen is drawn."""
        await self._send_keys(*keys)
        await self.settle()

    async def _send_keys(self, *keys: str) -> None:
        for key in keys:
            if self.app.screen is not self._last_screen:
                self._last_screen = self.app.screen
                self.time[0] += 1
            if len(key) == 1 and isinstance(self.app.focused, Input):
                send_key_burst(self.app, key)
                await handle_messages()
            else:
                await wait_until_idle()
                await self.app._press_keys([key])

    async def run_command(self, line: str) -> None:
        await self._send_keys("colon")
        self.app.post_message(events.Paste(line))
        await self.press("enter")

    async def open_plan(self) -> None:
        await self.press("b")
        await self.wait_for_screen("ProcedureScreen")

    async def start_plan(self) -> None:
        await self.open_plan()
        await self.press("enter")

    async def click_text(self, text: str, *, from_column: int = 0) -> None:
        """Click on the first letter of a text that is on the screen."""
        y, line = next(
            (y, line) for y, line in enumerate(self.text.splitlines()) if text in line[from_column:]
        )
        await self.pilot.click(offset=(line.index(text, from_column), y))
        await self.settle()

    async def resize(self, width: int, height: int) -> None:
        await self.pilot.resize_terminal(width, height)
        await self.settle()

    async def emit(self, events: list[Event]) -> None:
        await self.wait_until(lambda: self.procedures.handle)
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


def in_tier(tier: str, *values: object) -> object:
    """Put one case of a parametrized test into another tier."""
    return pytest.param(*values, marks=pytest.mark.tier(tier))


def send_key_burst(app: EtcdTui, keys: str) -> None:
    """Send the keys all at once, as a slow connection delivers them."""
    for key in keys:
        name = "enter" if key == "\r" else _character_to_key(key)
        app.post_message(events.Key(name, None if key == "\r" else key))


@asynccontextmanager
async def drive(app: EtcdTui, size: Size = (80, 24)) -> AsyncIterator[AppDriver]:
    async with app.run_test(size=size, notifications=True, tooltips=True) as pilot:
        driver = AppDriver(app, pilot)
        await driver.settle()
        yield driver


@asynccontextmanager
async def drive_app(
    view: ClusterView | None = None,
    size: Size = (80, 24),
    *,
    cluster: FakeCluster | None = None,
    procedures: FakeProcedures | None = None,
    read_only: bool = False,
) -> AsyncIterator[AppDriver]:
    cluster = cluster or FakeCluster(view or make_healthy_view(), read_only=read_only)
    if view is not None:
        cluster.current_view = view
    now = [1000.0]
    app = EtcdTui(cluster, procedures or FakeProcedures(), clock=lambda: now[0], tick=3600.0)
    with pytest.MonkeyPatch.context() as patch:
        # Painting is a third of the work, so only ``settle`` paints, and not every frame that leads there.
        patch.setattr(Compositor, "render_update", lambda *_, **__: None)
        async with drive(app, size) as driver:
            driver.time = now
            yield driver
