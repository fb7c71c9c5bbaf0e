"""The frame of every screen above the dashboard."""

from __future__ import annotations

from textual.app import ComposeResult

from etcdtui.ui.base import BaseScreen
from etcdtui.ui.widgets.bar import Bar
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.footer import KeyLine
from etcdtui.ui.widgets.text_view import Lines


class Page(BaseScreen):
    """A screen with a title bar, the subclass's content, and the key footer."""

    def __init__(self) -> None:
        super().__init__()
        self.title_bar = Bar(classes="title", most=2)

    def parts(self) -> ComposeResult:
        raise NotImplementedError

    def compose(self) -> ComposeResult:
        yield self.title_bar
        yield from self.parts()
        yield KeyLine()


class TextPage(Page):
    """A page whose content is one scrolling text."""

    AUTO_FOCUS = "#text"

    def __init__(self) -> None:
        super().__init__()
        self.body = Lines(id="text", classes="text")

    def parts(self) -> ComposeResult:
        yield self.body

    def action_copy(self) -> None:
        copy_text(self, self.body.text, "The whole text.")
