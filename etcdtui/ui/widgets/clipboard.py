"""The terminal's clipboard."""

from typing import Any

from textual.screen import Screen

from etcdtui.text import sanitize


def copy_text(screen: Screen[Any], text: str, description: str = "") -> None:
    """Copy ``text`` and show a notification with ``description``, or else with the text's first line.

    If the text is empty, the notification says so.
    """
    if not text.strip():
        screen.notify("There is nothing to copy here.", timeout=1.5, markup=False)
        return
    screen.app.copy_to_clipboard(text)
    message = description or text.strip().splitlines()[0]
    screen.notify(f"Copied: {sanitize(message, 60)}", timeout=1.5, markup=False)
