"""An app that shows only the log view, so that saved logs can be read without a cluster."""

import gc
import sys
from collections.abc import Callable
from typing import Any, ClassVar

from etcdtui.ui.documents.help import list_active_keys, render_key_section
from etcdtui.ui.logs.pages import LogTextScreen
from etcdtui.ui.logs.screen import LogScreen
from etcdtui.ui.rendering.styled_text import Role
from etcdtui.ui.terminal_app import GIL_SWITCH_INTERVAL, TerminalApp

# With Python's default, the garbage collector scans the entries again and again while a large log loads.
GC_THRESHOLD_OBJECTS = 50_000


class LogViewerApp(TerminalApp):
    """Opens the screen that ``make_screen`` returns, and exits when it is closed."""

    CSS_PATH: ClassVar[Any] = ["../styles/app.tcss"]
    TITLE = "etcdtui"
    ENABLE_COMMAND_PALETTE = False

    def __init__(self, make_screen: Callable[[], LogScreen]) -> None:
        super().__init__()
        self.palette = self.make_palette()
        self._make_screen = make_screen

    def on_mount(self) -> None:
        sys.setswitchinterval(GIL_SWITCH_INTERVAL)
        gc.set_threshold(GC_THRESHOLD_OBJECTS)
        self.push_screen(self._make_screen())

    def is_action_disabled(self, action: str) -> bool:
        return action in ("command_line", "view_run")  # they need a cluster

    async def action_back(self) -> None:
        if isinstance(self.screen, LogScreen):
            self.exit_on_request()
        else:
            self.pop_screen()

    def action_help(self) -> None:
        paragraphs = render_key_section("On this page", list_active_keys(self.screen))
        self.push_screen(LogTextScreen((("Help", Role.STRONG), (" · etcdtui", Role.PLAIN)), paragraphs))
