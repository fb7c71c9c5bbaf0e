"""Type-ahead: delivers keys that arrive in one burst, as over a slow connection, to the right field.

Textual sends a key to the widget that has the focus on arrival, but the keys
before it may move the focus later.
"""

from __future__ import annotations

from weakref import WeakKeyDictionary

from textual import events
from textual.message_pump import MessagePump

from etcdtui.ui.textual_private import copy_as_forwarded


class TypedAhead:
    """Remembers the target of each key, and forwards those meant for a text field."""

    def __init__(self) -> None:
        self._sent_to: WeakKeyDictionary[events.Key, MessagePump | None] = WeakKeyDictionary()

    def came(self, event: events.Key, focused: MessagePump | None) -> None:
        """Record the target of an incoming key."""
        self._sent_to[event] = focused

    def sent_on(self, event: events.Key, field: MessagePump | None) -> bool:
        """Forward an unhandled key to ``field``, which now has the focus. Return True if it was sent."""
        if field is None or self._sent_to.get(event) is field:
            return False
        again = copy_as_forwarded(event)
        self._sent_to[again] = field
        return field.post_message(again)
