"""The theme and the handling of keys, which the dashboard and the stand-alone log view share."""

from __future__ import annotations

import os
import sys

from textual import events
from textual.driver import Driver
from textual.widgets import Input

from etcdtui.config.theme_choice import load_theme_choice
from etcdtui.text import sanitize_lines
from etcdtui.ui.base import BaseApp, BaseScreen
from etcdtui.ui.rendering import styled_text
from etcdtui.ui.theme import DARK_THEME, LIGHT_THEME, THEMES
from etcdtui.ui.widgets.key_debounce import DebouncedDialog
from etcdtui.ui.widgets.type_ahead import TypeAhead

GIL_SWITCH_INTERVAL = 0.0005  # the longest that a busy thread may delay a key press, in seconds
LEAVING_KEYS = ("escape", "ctrl+c", "ctrl+q")


class TerminalApp(BaseApp):
    """An app with etcdtui's themes, which adapts to terminals without colours or UTF-8."""

    def __init__(self, driver_class: type[Driver] | None = None) -> None:
        colour = "NO_COLOR" not in os.environ
        # Textual renders NO_COLOR as shades of grey unless it uses the terminal's own colours.
        super().__init__(
            driver_class=driver_class or _choose_terminal_driver(), ansi_color=None if colour else True
        )
        self.register_theme(DARK_THEME)
        self.register_theme(LIGHT_THEME)
        requested_theme = self.get_theme(os.environ.get("TEXTUAL_THEME", ""))
        self.theme = (requested_theme or THEMES.get(load_theme_choice(), DARK_THEME)).name
        self.stylesheet.set_variables(self.get_css_variables())
        self._type_ahead = TypeAhead()

    def make_palette(self, badge_colour: str = "") -> styled_text.Palette:
        return styled_text.make_palette(self.theme_variables, badge=badge_colour, colour=not self.no_color)

    async def on_event(self, event: events.Event) -> None:
        """Drop keys that reach a newly opened dialog, record the target of others, and clean pasted text.

        The dropped keys were meant for the previous screen.
        """
        if isinstance(event, events.Key) and event.key == "ctrl+j":
            event = events.Key("enter", "\r")  # Before the app starts, the terminal turns Enter into this.
        if isinstance(event, events.Key | events.Paste) and not event.is_forwarded:
            if (
                self.screen_stack
                and isinstance(self.screen, DebouncedDialog)
                and self.screen.should_drop_key()
            ):
                return
            if self._is_answer_blocked(event):
                return
            if isinstance(event, events.Key):
                self._type_ahead.record_target(event, self.focused)
            else:  # fields have one line, and control characters would reach the terminal
                event.text = next((line for line in sanitize_lines(event.text) if line.strip()), "")
        await super().on_event(event)

    def _is_answer_blocked(self, event: events.Key | events.Paste) -> bool:
        """Return whether this input could answer a question that the terminal is too small to show."""
        if not self.screen_stack or (isinstance(event, events.Key) and event.key in LEAVING_KEYS):
            return False
        return isinstance(self.screen, BaseScreen | DebouncedDialog) and self.screen.is_question_cut_off

    def on_key(self, event: events.Key) -> None:
        """Forward a key that was typed ahead to its input field, or explain why the key is disabled."""
        field = self.focused if isinstance(self.focused, Input) else getattr(self.screen, "field", None)
        if self._type_ahead.forward_to_field(event, field):
            event.prevent_default()  # Textual's own handler would search for a binding
        elif isinstance(self.screen, BaseScreen):
            self.screen.explain_disabled_key(event)


def _choose_terminal_driver() -> type[Driver] | None:
    if sys.platform == "win32":
        return None  # Textual's default
    from etcdtui.ui.terminal_driver import TerminalDriver

    return TerminalDriver
