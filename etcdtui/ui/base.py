"""The part of the app that screens may use. The app and its actions import screens, never the reverse.

A screen reads state from here. For anything else it posts a message from ``messages.py`` or runs an action
of the app.
"""

from __future__ import annotations

import os
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Protocol

from textual import events, getters
from textual.binding import Binding
from textual.command import CommandPalette
from textual.driver import Driver
from textual.screen import ModalScreen, Screen
from textual.widgets import Input

from etcdtui.errors import EtcdTuiError
from etcdtui.text import sanitize_lines
from etcdtui.ui.read_only import is_write_action, make_read_only_error
from etcdtui.ui.rendering import styled_text
from etcdtui.ui.rendering.ascii import choose_terminal_driver
from etcdtui.ui.textual_private import QuietApp
from etcdtui.ui.theme import DEFAULT_THEME
from etcdtui.ui.widgets.key_debounce import DebouncedDialog
from etcdtui.ui.widgets.type_ahead import TypeAhead

if TYPE_CHECKING:
    from etcdtui.procedures.engine.events import UserAnswer
    from etcdtui.procedures.engine.procedure import Procedure
    from etcdtui.procedures.planning import PlanRequest
    from etcdtui.ui.ports import ClusterPort, ProcedurePort
    from etcdtui.ui.procedure.run_state import DisplayedRun
    from etcdtui.ui.screen_state import ScreenState

GIL_SWITCH_INTERVAL = 0.0005  # the longest that a busy thread may delay a key press, in seconds


class RunController(Protocol):
    """Controls the one active procedure.

    Screens call it directly instead of posting messages, so that an answer takes effect before the next key
    is handled.
    """

    run: DisplayedRun | None

    def plan(
        self, make_request: Callable[[], PlanRequest], adjust_plan: Callable[[Procedure], Procedure] = ...
    ) -> None: ...
    def start(self, run: DisplayedRun) -> None: ...
    def answer(self, answer: UserAnswer) -> None: ...
    def cancel(self, run: DisplayedRun, step_key: str) -> None: ...


class BaseApp(QuietApp):
    """The app as screens see it. ``clock`` is monotonic, and ``state`` is None until the first frame is
    drawn.
    """

    cluster: ClusterPort
    procedures: ProcedurePort[Any]
    controller: RunController
    clock: Callable[[], float]
    state: ScreenState | None = None

    def __init__(self, driver_class: type[Driver] | None = None) -> None:
        colour = "NO_COLOR" not in os.environ
        # Textual renders NO_COLOR as shades of grey unless it uses the terminal's own colours.
        super().__init__(
            driver_class=driver_class or choose_terminal_driver(), ansi_color=None if colour else True
        )
        self.register_theme(DEFAULT_THEME)
        if not os.environ.get("TEXTUAL_THEME"):
            self.theme = DEFAULT_THEME.name
        self.stylesheet.set_variables(self.get_css_variables())
        self._type_ahead = TypeAhead()

    def make_palette(self, badge_colour: str = "") -> styled_text.Palette:
        return styled_text.make_palette(self.theme_variables, badge=badge_colour, colour=not self.no_color)

    async def on_event(self, event: events.Event) -> None:
        """Drop keys that reach a newly opened dialog, record the target of others, and clean pasted text.

        The dropped keys were meant for the previous screen.
        """
        if isinstance(event, events.Key | events.Paste) and not event.is_forwarded:
            if (
                self.screen_stack
                and isinstance(self.screen, DebouncedDialog)
                and self.screen.should_drop_key()
            ):
                return
            if isinstance(event, events.Key):
                self._type_ahead.record_target(event, self.focused)
            else:  # fields have one line, and control characters would reach the terminal
                event.text = next((line for line in sanitize_lines(event.text) if line.strip()), "")
        await super().on_event(event)

    def on_key(self, event: events.Key) -> None:
        """Forward a key that was typed ahead to its input field, or explain why the key is disabled."""
        field = self.focused if isinstance(self.focused, Input) else getattr(self.screen, "field", None)
        if self._type_ahead.forward_to_field(event, field):
            event.prevent_default()  # Textual's own handler would search for a binding
        elif isinstance(self.screen, BaseScreen):
            self.screen.explain_disabled_key(event)

    def read_current_state(self) -> ScreenState:
        """Return the current state of the cluster, even while the screen is paused."""
        raise NotImplementedError

    def update_state(self) -> None:
        """Show the current state, and open any prompts that are due."""
        raise NotImplementedError

    @property
    def is_user_busy(self) -> bool:
        """Whether the user is typing or answering a dialog, in which case no other dialog may pop up."""
        return isinstance(self.screen, ModalScreen | CommandPalette) or isinstance(self.focused, Input)

    def is_action_disabled(self, action: str) -> bool:
        """Return whether read-only mode is on and disables this action of the app or of a screen."""
        return self.cluster.read_only and is_write_action(action)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        return not self.is_action_disabled(action)

    def show_error(self, error: EtcdTuiError) -> None:
        """Show an error or a refusal in a dialog that stays until the user closes it."""
        from etcdtui.ui.dialogs.error import ErrorScreen

        self.push_screen(ErrorScreen(error))

    def open_screen_once(self, screen: type[Screen[None]]) -> None:
        """Open a screen, unless one of its kind is on top."""
        if not isinstance(self.screen, screen):
            self.push_screen(screen())

    def return_to_screen(self, screen: Screen[Any]) -> None:
        """Close all screens above this one, which must be open."""
        while self.screen is not screen:
            self.pop_screen()

    def action_home(self) -> None:
        """Close all screens above the dashboard."""
        self.return_to_screen(self.screen_stack[0])


class BaseScreen(Screen[None]):
    """A screen that fills the terminal."""

    app = getters.app(BaseApp)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        return not self.app.is_action_disabled(action)

    def list_explained_bindings(self) -> list[Binding]:
        """Return the bindings that show an explanation when they are pressed in read-only mode."""
        return []

    def explain_disabled_key(self, event: events.Key) -> None:
        """Show a notification if read-only mode disables this key.

        The app calls this method, because only the app knows whether the key was typed ahead for an input
        field.
        """
        for binding in self.list_explained_bindings():
            if self.app.is_action_disabled(binding.action) and event.key in binding.key.split(","):
                event.prevent_default()
                error = make_read_only_error(self.app.cluster.name, binding.action)
                self.notify(str(error), severity="warning", markup=False)
