"""The theme and the handling of keys, which the dashboard and the stand-alone log view share."""

import os
import sys
from typing import ClassVar

from textual import events
from textual.binding import BindingType
from textual.driver import Driver

from etcdtui.config.theme_choice import load_theme_choice
from etcdtui.text import sanitize_lines
from etcdtui.ui import keys
from etcdtui.ui.base import BaseApp, BaseScreen
from etcdtui.ui.rendering import styled_text
from etcdtui.ui.theme import DARK_THEME, LIGHT_THEME, THEMES
from etcdtui.ui.widgets.input_queue import InputQueue, UserInput, is_leaving_key
from etcdtui.ui.widgets.key_debounce import DebouncedDialog

GIL_SWITCH_INTERVAL = 0.0005  # the longest that a busy thread may delay a key press, in seconds


class TerminalApp(BaseApp):
    """An app with etcdtui's themes, which adapts to terminals without colours or UTF-8."""

    BINDINGS: ClassVar[list[BindingType]] = [keys.QUIT]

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
        self._input_queue = InputQueue(self, self._deliver_input)

    def make_palette(self, badge_colour: str = "") -> styled_text.Palette:
        return styled_text.make_palette(self.theme_variables, badge=badge_colour, colour=not self.no_color)

    async def action_copy_or_quit(self) -> None:
        """Quit, unless text was selected with the mouse."""
        if selected_text := self.screen.get_selected_text():
            self.copy_to_clipboard(selected_text)
            self.screen.clear_selection()
        else:
            await self.action_quit()

    def discard_earlier_input(self) -> None:
        self._input_queue.discard_earlier()

    async def on_event(self, event: events.Event) -> None:
        if isinstance(event, UserInput) and not event.is_forwarded and self.screen_stack:
            await self._input_queue.add(event)
            return
        if isinstance(event, events.MouseDown):
            self._last_input = "the mouse"
        await super().on_event(event)

    async def _deliver_input(self, event: UserInput) -> None:
        """Drop input that was not meant for this screen, and clean pasted text. A paste never has Enter."""
        if isinstance(self.screen, DebouncedDialog) and self.screen.should_drop_key():
            return
        if self._is_answer_blocked(event):
            return
        if isinstance(event, events.Paste):
            # Fields have one line, and control characters would reach the terminal.
            event.text = next((line for line in sanitize_lines(event.text) if line.strip()), "")
            if event.text.lstrip().startswith(":") and not self.is_user_busy:
                self._input_queue.put_first(events.Paste(event.text.strip(" :")))
                event = events.Key(keys.COMMAND.key, ":")
        elif event.key == "ctrl+j":
            event = events.Key("enter", "\r")  # Before the app starts, the terminal turns Enter into this.
        if isinstance(event, events.Key) and not self._input_queue.is_text_for_field(event):  # may be secret
            self._last_input = f"the key {event.key} on {type(self.screen).__name__}"
        await super().on_event(event)

    def _is_answer_blocked(self, event: UserInput) -> bool:
        """Return whether this input could answer a question that the terminal is too small to show."""
        if not self.screen_stack or is_leaving_key(event):
            return False
        return isinstance(self.screen, BaseScreen | DebouncedDialog) and self.screen.is_question_cut_off

    def on_key(self, event: events.Key) -> None:
        if isinstance(self.screen, BaseScreen):
            self.screen.explain_disabled_key(event)


def _choose_terminal_driver() -> type[Driver] | None:
    if sys.platform == "win32":
        return None  # Textual's default
    from etcdtui.ui.terminal_driver import TerminalDriver

    return TerminalDriver
