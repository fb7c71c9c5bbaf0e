"""The frame of every screen above the dashboard.

Every page is a ``BasePage``, so that the headline, the running procedure and the global keys are never out of
reach. ``tests/ui/test_page_frame.py`` must open each page.

Keys are delivered one at a time. A plan, or a dialog that asks a question, discards the keys that were typed
before it appeared, so that they cannot confirm something that the user has not seen.
"""

from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import BindingType

from etcdtui.ui import keys
from etcdtui.ui.base import BaseScreen
from etcdtui.ui.rendering.styled_text import Line
from etcdtui.ui.status_line import render_status_line
from etcdtui.ui.widgets.bar import Bar
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.footer import KeyFooter
from etcdtui.ui.widgets.text_view import TextView

BOTTOM_ROWS = 2  # the status line and the footer


class BasePage(BaseScreen):
    """A screen with a title bar, the subclass's content, the status line and the key footer."""

    BINDINGS: ClassVar[list[BindingType]] = [keys.BACK]
    LISTS_MEMBERS: ClassVar[bool] = False  # if so, the status line only counts them

    def __init__(self) -> None:
        super().__init__()
        self.title_bar = Bar(classes="title", max_lines=2)
        self.status_bar = Bar(id="status-line", max_lines=1)

    def compose_content(self) -> ComposeResult:
        raise NotImplementedError

    def compose(self) -> ComposeResult:
        yield self.title_bar
        yield from self.compose_content()
        yield self.status_bar
        yield KeyFooter()

    def on_mount(self) -> None:  # Textual also calls the subclass's own on_mount
        self.show_status()

    def show_status(self) -> None:
        state = self.app.live_state  # None in the stand-alone log view, which has no cluster
        self.status_bar.set_builder(
            lambda width: (
                [render_status_line(state, self.render_run_status, width, only_counts=self.LISTS_MEMBERS)]
                if state
                else []
            )
        )

    def render_run_status(self, width: int) -> list[Line]:
        return self.app.controller.render_status_lines(width)


class TextPage(BasePage):
    """A page whose content is one scrolling text."""

    AUTO_FOCUS = "#text"

    def __init__(self) -> None:
        super().__init__()
        self.body = TextView(id="text", classes="text")

    def compose_content(self) -> ComposeResult:
        yield self.body

    def action_copy(self) -> None:
        copy_text(self, self.body.text, "The whole text.")
