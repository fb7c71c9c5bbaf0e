"""All that screens know of the app. The app and its actions know the screens, never the reverse.

A screen reads from here, and asks for more with a message of ``messages.py`` or an action of the app.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Protocol

from textual import events, getters
from textual.binding import Binding
from textual.command import CommandPalette
from textual.screen import ModalScreen, Screen
from textual.widgets import Input

from etcdtui.errors import EtcdTuiError
from etcdtui.ui.read_only import explain, refuses
from etcdtui.ui.textual_private import QuietApp

if TYPE_CHECKING:
    from etcdtui.procedures.engine.events import UserAnswer
    from etcdtui.procedures.engine.procedure import Procedure
    from etcdtui.procedures.planning import PlanRequest
    from etcdtui.ui.ports import ClusterPort, ProcedurePort
    from etcdtui.ui.procedure.run_state import ShownRun
    from etcdtui.ui.screen_state import ScreenState


class RunControl(Protocol):
    """The one active procedure. Calls, not messages: an answer must count before the next key does."""

    run: ShownRun | None

    def plan(
        self, request: Callable[[], PlanRequest], then: Callable[[Procedure], Procedure] = ...
    ) -> None: ...
    def start(self, run: ShownRun) -> None: ...
    def answer(self, answer: UserAnswer) -> None: ...
    def cancel(self, run: ShownRun, step: str) -> None: ...


class BaseApp(QuietApp):
    """``clock`` is monotonic; ``state`` is None until the first frame is drawn."""

    cluster: ClusterPort
    procedures: ProcedurePort[Any]
    control: RunControl
    clock: Callable[[], float]
    state: ScreenState | None = None

    def look(self) -> ScreenState:
        """The present state, even while the screen is paused."""
        raise NotImplementedError

    def update_state(self) -> None:
        """Show the present state, and ask the questions that are due."""
        raise NotImplementedError

    @property
    def busy(self) -> bool:
        """Whether the user is typing or answering, so that no dialog may open by itself."""
        return isinstance(self.screen, ModalScreen | CommandPalette) or isinstance(self.focused, Input)

    def refuses(self, action: str) -> bool:
        """Whether read-only mode is on, and disables this action of the app or of a screen."""
        return self.cluster.read_only and refuses(action)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        return not self.refuses(action)

    def tell(self, error: EtcdTuiError) -> None:
        """Show an error or a refusal in full, until it is closed."""
        from etcdtui.ui.dialogs.error import Notice

        self.push_screen(Notice(error))

    def open_once(self, screen: type[Screen[None]]) -> None:
        """Open a screen, unless one of its kind is on top."""
        if not isinstance(self.screen, screen):
            self.push_screen(screen())

    def back_to(self, screen: Screen[Any]) -> None:
        """Close all screens above this open one."""
        while self.screen is not screen:
            self.pop_screen()

    def action_home(self) -> None:
        """Close all screens above the dashboard."""
        self.back_to(self.screen_stack[0])


class BaseScreen(Screen[None]):
    """A screen that fills the terminal."""

    app = getters.app(BaseApp)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        return not self.app.refuses(action)

    def list_explained(self) -> list[Binding]:
        """The keys that say so when read-only mode disables them."""
        return []

    def explain_key(self, event: events.Key) -> None:
        """Called by the app, which alone knows whether the key was typed ahead for a field."""
        for binding in self.list_explained():
            if self.app.refuses(binding.action) and event.key in binding.key.split(","):
                event.prevent_default()
                error = explain(self.app.cluster.name, binding.action)
                self.notify(str(error), severity="warning", markup=False)
