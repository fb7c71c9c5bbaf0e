"""Every use of Textual's private names, with its reason. They are why Textual's version is pinned."""

from __future__ import annotations

from textual import events
from textual.app import App
from textual.scroll_view import ScrollView


class QuietApp(App[None]):
    """Ends without Textual's traceback, whose local variables may be secrets; the caller reports it."""

    @property
    def failure(self) -> Exception | None:
        """The error that ended the app."""
        return self._exception

    def _fatal_error(self) -> None:
        self.panic()


def copy_as_forwarded(key: events.Key) -> events.Key:
    """A key to post to a widget. Unmarked, the app would take it for new input when it bubbles up."""
    again = events.Key(key.key, key.character)
    again._set_forwarded()
    return again


def refresh_scrollbars(view: ScrollView) -> None:
    """After a change of the virtual size: Textual does it only when the widget itself is resized."""
    view._refresh_scrollbars()
