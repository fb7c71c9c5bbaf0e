"""Delivers keys and pasted text in order, even if they arrive in one burst, as over a slow connection.

Textual sends a key to the widget that has the focus on arrival, although the keys before it may still open
a screen or move the focus. So each key waits here until the previous one has taken effect.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Awaitable, Callable
from contextlib import suppress

from textual import events
from textual.app import App
from textual.message import Message
from textual.message_pump import MessagePump

UserInput = events.Key | events.Paste
SETTLED_ROUNDS = 2  # one for the key, and one for the message that its action posts
REPAINT_SECONDS = 0.04  # following a key takes time, so its repaint comes first unless another key waits
HANDLER_TIMEOUT = 5.0  # seconds; a widget that hangs must not take the keyboard with it


class InputQueue:
    """Calls ``deliver`` for one event at a time, in the app's own task."""

    def __init__(self, app: App[None], deliver: Callable[[UserInput], Awaitable[None]]) -> None:
        self._app, self._deliver = app, deliver
        self._waiting: deque[UserInput] = deque()
        self._arrived = asyncio.Event()
        self._settling: asyncio.Task[None] | None = None
        self._discarded_before = float("-inf")
        self._idle_callbacks: list[Callable[[], None]] = []

    async def add(self, event: UserInput) -> None:
        if event.time >= self._discarded_before:
            self._waiting.append(event)
            self._arrived.set()
            if self._settling is None:
                await self._deliver_next()

    def put_first(self, event: UserInput) -> None:
        self._waiting.appendleft(event)

    def discard_earlier(self) -> None:
        """Drop all input up to now, including what is still among the app's messages."""
        self._waiting.clear()
        self._discarded_before = Message().time

    def call_when_idle(self, callback: Callable[[], None], timeout: float) -> None:
        """Call back once all input has taken effect, or after ``timeout`` seconds."""
        if self._settling is None:
            callback()
            return
        self._idle_callbacks.append(callback)
        asyncio.get_running_loop().call_later(timeout, self._app.call_later, self._run_idle_callbacks)

    def _run_idle_callbacks(self) -> None:
        while self._idle_callbacks:
            self._idle_callbacks.pop(0)()

    async def _deliver_next(self) -> None:
        self._settling = None
        if not self._waiting:
            self._run_idle_callbacks()
            return
        is_text = self._is_text_for_field(self._waiting[0])
        await self._deliver(self._waiting.popleft())
        # Characters for a field do not move the focus, so they need not wait for each other.
        while is_text and self._waiting and self._is_text_for_field(self._waiting[0]):
            await self._deliver(self._waiting.popleft())
        self._settling = asyncio.create_task(self._wait_for_effect())

    def _is_text_for_field(self, event: UserInput) -> bool:
        focused = self._app.focused if self._app.screen_stack else None
        if focused is None or not isinstance(event, events.Key):
            return False
        return event.is_printable and focused.check_consume_key(event.key, event.character)

    async def _wait_for_effect(self) -> None:
        """Follow the event from the focused widget up to the app, until the focus stays where it is."""
        if not self._waiting:
            self._arrived.clear()
            with suppress(TimeoutError):
                await asyncio.wait_for(self._arrived.wait(), REPAINT_SECONDS)
        app, rounds = self._app, 0
        while rounds < SETTLED_ROUNDS and (path := self._list_path()):
            for node in path:
                await _wait_for_messages(node)
            rounds = rounds + 1 if path == self._list_path() else 0
        app.call_later(self._deliver_next)

    def _list_path(self) -> list[MessagePump]:
        app = self._app
        return [*(app.focused or app.screen).ancestors_with_self] if app.screen_stack else []


async def _wait_for_messages(node: MessagePump) -> None:
    """Wait until the node has handled the messages that it has now, or has been removed."""
    handled: asyncio.Future[None] = asyncio.get_running_loop().create_future()
    if node.call_later(handled.set_result, None):
        endings = [handled] if isinstance(node, App) else [handled, node.task]
        await asyncio.wait(endings, timeout=HANDLER_TIMEOUT, return_when=asyncio.FIRST_COMPLETED)
