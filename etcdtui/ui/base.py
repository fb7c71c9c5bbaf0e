"""The part of the app that screens may use. The app and its actions import screens, never the reverse.

A screen reads state from here. For anything else it posts a message from ``messages.py`` or runs an action
of the app.
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, ClassVar, Protocol

from textual import events, getters
from textual.binding import Binding, BindingType
from textual.command import CommandPalette
from textual.screen import ModalScreen, Screen
from textual.widgets import Input

from etcdtui.errors import EtcdTuiError
from etcdtui.ui import keys
from etcdtui.ui.read_only import Restriction
from etcdtui.ui.textual_private import QuietApp, SteadyScreen, count_toast_rows

if TYPE_CHECKING:
    from etcdtui.procedures.engine.events import UserAnswer
    from etcdtui.procedures.engine.procedure import Procedure, Step
    from etcdtui.procedures.planning import PlanRequest
    from etcdtui.ui.commands import AppCommand
    from etcdtui.ui.ports import ClusterPort, InterruptedRun, ProcedurePort
    from etcdtui.ui.procedure.run_state import DisplayedRun
    from etcdtui.ui.rendering.styled_text import Line
    from etcdtui.ui.screen_state import ScreenState


class RunController(Protocol):
    """Controls the one active procedure.

    Screens call it directly instead of posting messages, so that an answer takes effect before the next key
    is handled.
    """

    run: DisplayedRun | None

    @property
    def has_run_to_view(self) -> bool: ...

    def plan(
        self, make_request: Callable[[], PlanRequest], adjust_plan: Callable[[Procedure], Procedure] = ...
    ) -> None: ...
    def fetch_backup(self, stamp: str, then: Callable[[], None]) -> None: ...
    def plan_repair(self, make_request: Callable[[], PlanRequest]) -> None: ...
    def render_status_lines(self, width: int) -> list[Line]: ...
    def was_started(self, procedure: Procedure) -> bool: ...
    def close_screen(self) -> None: ...
    def abandon(self, run: InterruptedRun) -> None: ...
    def undo(self, run_id: str) -> None: ...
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
    live_state: ScreenState | None = None  # the same, but never paused
    _last_input = "no key"  # for the log

    def exit_because(self, reason: str) -> None:
        logging.getLogger(__name__).info("the screen closes, because %s", reason)
        self.exit()

    def exit_on_request(self) -> None:
        self.exit_because(f"the user quit with {self._last_input}")

    async def action_quit(self) -> None:
        self.exit_on_request()

    def discard_earlier_input(self) -> None:
        """Drop the keys that were typed or pasted before now, because a plan or a question is appearing."""
        raise NotImplementedError

    def read_current_state(self) -> ScreenState:
        """Return the current state of the cluster, even while the screen is paused."""
        raise NotImplementedError

    def run_command(self, command: AppCommand, argument: str = "") -> None:
        """Run a command as if it had been typed."""
        raise NotImplementedError

    def update_state(self) -> None:
        """Show the current state, and open any prompts that are due."""
        raise NotImplementedError

    def find_lab_action(self, procedure: Procedure, step: Step) -> Callable[[], None] | None:
        """Return a function that has the lab do this manual step. A real cluster has none."""
        return None

    def describe_planning_wait(self) -> str:
        if self.live_state is not None and self.live_state.health.is_electing:
            return "waiting for the election"
        return "reading the cluster"

    @property
    def is_user_busy(self) -> bool:
        """Whether the user is typing or answering a dialog, in which case no other dialog may pop up."""
        return isinstance(self.screen, ModalScreen | CommandPalette) or isinstance(self.focused, Input)

    @property
    def restriction(self) -> Restriction:
        if not self.cluster.read_only:
            return Restriction.NONE
        return Restriction.SAVED_FILES if self.cluster.view().origin else Restriction.READ_ONLY

    def is_action_disabled(self, action: str) -> bool:
        return self.restriction.disables(action)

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


class BaseScreen(SteadyScreen[None]):
    """A screen that fills the terminal. Notices take ``notice_rows`` of it, above the footer."""

    BINDINGS: ClassVar[list[BindingType]] = [*keys.GLOBAL]
    app = getters.app(BaseApp)
    notice_rows = 0

    def on_mount(self) -> None:  # Textual also calls the subclass's own on_mount
        self.screen_layout_refresh_signal.subscribe(self, lambda _: self._measure_notices())

    def show_status(self) -> None:
        """Update what every screen shows: the verdict and the running procedure."""
        raise NotImplementedError

    def _measure_notices(self) -> None:
        rows = count_toast_rows(self)
        if rows != self.notice_rows:
            self.notice_rows = rows
            self.make_room_for_notices()

    def make_room_for_notices(self) -> None:
        """React to a change of ``notice_rows``. Screens that calculate their own heights override this."""

    @property
    def is_question_cut_off(self) -> bool:
        """Whether the terminal is too small for what the screen asks. Only Esc works then."""
        return False

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        return not self.app.is_action_disabled(action)

    def list_explained_bindings(self) -> list[Binding]:
        """Return the bindings that show an explanation when they are pressed in read-only mode."""
        return []

    def explain_disabled_key(self, event: events.Key) -> None:
        """Show a notification if read-only mode disables this key."""
        for binding in self.list_explained_bindings():
            if self.app.is_action_disabled(binding.action) and event.key in binding.key.split(","):
                event.prevent_default()
                error = self.app.restriction.make_error(self.app.cluster.view().name, binding.action)
                self.notify(str(error), severity="warning", markup=False)
