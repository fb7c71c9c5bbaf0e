"""Read-only page with details on one subject, updated while open."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import ClassVar

from textual import events
from textual.app import ComposeResult
from textual.binding import BindingType
from textual.screen import Screen

from etcdtui.ui import bindings as keys
from etcdtui.ui.read_only import explain_key
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role
from etcdtui.ui.screen_state import ScreenState
from etcdtui.ui.widgets.bar import Bar
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.footer import KeyLine
from etcdtui.ui.widgets.text_view import Lines


@dataclass(frozen=True, slots=True)
class Document:
    """A title and paragraphs."""

    title: Line
    paragraphs: tuple[Paragraph, ...]


class DocumentScreen(Screen[None]):
    """A document rebuilt at every update. If its subject disappears, the last one stays, and says so."""

    AUTO_FOCUS = "#text"
    BINDINGS: ClassVar[list[BindingType]] = [keys.BACK, keys.COPY, keys.HELP, keys.COMMAND, *keys.ADVISED]

    def __init__(self, build: Callable[[ScreenState], Document | None], state: ScreenState) -> None:
        super().__init__()
        self._build, self._first = build, state
        self._title: Line | None = None  # the last one
        self.title_bar = Bar(classes="title", most=2)
        self.body = Lines(id="text", classes="text")

    def compose(self) -> ComposeResult:
        yield self.title_bar
        yield self.body
        yield KeyLine()

    def on_mount(self) -> None:
        self.show_state(self._first)

    def show_state(self, state: ScreenState) -> None:
        document = self._build(state)
        if document is not None:
            self._title = document.title
            self.title_bar.set_line((*document.title, *state.badge))
            self.body.set_paragraphs(document.paragraphs)
        elif self._title is not None:
            self.title_bar.set_line((*self._title, ("  no longer true", Role.WARN)))

    def on_key(self, event: events.Key) -> None:
        explain_key(self, event, keys.ADVISED)

    def action_copy(self) -> None:
        copy_text(self, self.body.text, "The whole text.")
