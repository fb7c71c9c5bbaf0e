"""Delivers keys and pasted text in order, even if they arrive in one burst, as over a slow connection.

Textual sends a key to the widget that has the focus on arrival, although the keys before it may still open
a screen or move the focus. So each key waits here until the previous one has taken effect.

A key that has waited too long was meant for a screen that is long gone. It is dropped, and so is all input
until the user pauses, because the rest of a word would act as commands.
"""

import asyncio
import logging
from collections import deque
from collections.abc import Awaitable, Callable
from contextlib import suppress

from textual import events
from textual.app import App
from textual.message import Message
from textual.message_pump import MessagePump
from textual.widgets import Input

log = logging.getLogger(__name__)

UserInput = events.Key | events.Paste
LEAVING_KEYS = ("escape", "ctrl+c", "ctrl+q")
SETTLED_ROUNDS = 2  # one for the key, and one for the message that its action posts
REPAINT_SECONDS = 0.04  # following a key takes time, so its repaint comes first unless another key waits
HANDLER_TIMEOUT = 5.0  # seconds; a widget that hangs must not take the keyboard with it
MAX_WAIT_SECONDS = 5.0
MAX_WAIT_BEFORE_ESC_SECONDS = 1.0  # not zero, or Esc would undo the keys of someone who merely types fast
TYPING_PAUSE_SECONDS = 1.0
NOTICE_SECONDS = 8.0
DROPPED_KEYS_NOTICE = "The screen fell behind, so your last keys were ignored. Pause, then type them again."


def is_leaving_key(event: UserInput) -> bool:
    return isinstance(event, events.Key) and event.key in LEAVING_KEYS


class InputQueue:
    """Calls ``deliver`` for one event at a time, in the app's own task."""

    def __init__(self, app: App[None], deliver: Callable[[UserInput], Awaitable[None]]) -> None:
        self._app, self._deliver = app, deliver
        self._waiting: deque[UserInput] = deque()
        self._arrived = asyncio.Event()
        self._settling: asyncio.Task[None] | None = None
        self._discarded_before = float("-inf")
        self._dropping_until = float("-inf")
        self._notice_shown_until = float("-inf")
        self._idle_callbacks: list[Callable[[], None]] = []

    async def add(self, event: UserInput) -> None:
        if event.time < self._discarded_before:
            return
        if event.time < self._dropping_until and not is_leaving_key(event):
            self._drop_until_pause()
            return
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
        if self._waiting and self._app.screen_stack and self._is_overdue(self._waiting[0]):
            self._waiting = deque(filter(is_leaving_key, self._waiting))
            self._drop_until_pause()
        if not self._waiting:
            self._run_idle_callbacks()
            return
        is_text = self.is_text_for_field(self._waiting[0])
        await self._deliver(self._waiting.popleft())
        # Characters for a field do not move the focus, so they need not wait for each other.
        while is_text and self._waiting and self.is_text_for_field(self._waiting[0]):
            await self._deliver(self._waiting.popleft())
        self._settling = asyncio.create_task(self._wait_for_effect())

    def _is_overdue(self, event: UserInput) -> bool:
        waited = Message().time - event.time
        if waited < MAX_WAIT_BEFORE_ESC_SECONDS or is_leaving_key(event):
            return False
        if any(map(is_leaving_key, self._waiting)):
            return True
        # Late text does no harm in a field, and a phrase needs all of its letters.
        is_pasted_text = isinstance(event, events.Paste) and isinstance(self._app.focused, Input)
        return waited >= MAX_WAIT_SECONDS and not (is_pasted_text or self.is_text_for_field(event))

    def _drop_until_pause(self) -> None:
        now = Message().time
        self._dropping_until = now + TYPING_PAUSE_SECONDS
        if now >= self._notice_shown_until:
            self._notice_shown_until = now + NOTICE_SECONDS
            log.info("dropping keys, because the screen fell behind")
            self._app.notify(DROPPED_KEYS_NOTICE, severity="warning", timeout=NOTICE_SECONDS)

    def is_text_for_field(self, event: UserInput) -> bool:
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
