"""Type-ahead: delivers keys that arrive in one burst, as over a slow connection, to the right field.

Textual sends a key to the widget that has the focus on arrival, but the keys
before it may move the focus later.
"""

from __future__ import annotations

from weakref import WeakKeyDictionary

from textual import events
from textual.message_pump import MessagePump

from etcdtui.ui.textual_private import copy_as_forwarded


class TypeAhead:
    """Remembers the target of each key, and forwards those meant for a text field."""

    def __init__(self) -> None:
        self._targets: WeakKeyDictionary[events.Key, MessagePump | None] = WeakKeyDictionary()

    def record_target(self, event: events.Key, focused: MessagePump | None) -> None:
        """Record the target of an incoming key."""
        self._targets[event] = focused

    def forward_to_field(self, event: events.Key, field: MessagePump | None) -> bool:
        """Forward an unhandled key to ``field``, which now has the focus. Return True if it was sent."""
        if field is None or self._targets.get(event) is field:
            return False
        forwarded = copy_as_forwarded(event)
        self._targets[forwarded] = field
        return field.post_message(forwarded)
