"""The terminal's clipboard."""

from __future__ import annotations

from typing import Any

from textual.screen import Screen

from etcdtui.text import clean


def copy_text(screen: Screen[Any], text: str, what: str = "") -> None:
    """Copy ``text`` and show a notification with ``description``, or else with the text's first line.

    If the text is empty, the notification says so.
    """
    if not text.strip():
        screen.notify("There is nothing to copy here.", timeout=1.5, markup=False)
        return
    screen.app.copy_to_clipboard(text)
    shown = what or text.strip().splitlines()[0]
    screen.notify(clean(shown, 120), title="Copied", timeout=1.5, markup=False)
