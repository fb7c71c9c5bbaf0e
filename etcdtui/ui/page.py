"""The frame of every screen above the dashboard."""

from __future__ import annotations

from textual.app import ComposeResult

from etcdtui.ui.base import BaseScreen
from etcdtui.ui.widgets.bar import Bar
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.footer import KeyFooter
from etcdtui.ui.widgets.text_view import TextView


class BasePage(BaseScreen):
    """A screen with a title bar, the subclass's content, and the key footer."""

    def __init__(self) -> None:
        super().__init__()
        self.title_bar = Bar(classes="title", max_lines=2)

    def compose_content(self) -> ComposeResult:
        raise NotImplementedError

    def compose(self) -> ComposeResult:
        yield self.title_bar
        yield from self.compose_content()
        yield KeyFooter()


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
