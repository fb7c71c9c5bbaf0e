"""Read-only page with details on one subject, updated while open."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import ClassVar

from textual.binding import Binding, BindingType

from etcdtui.ui import keys
from etcdtui.ui.page import TextPage
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role
from etcdtui.ui.screen_state import ScreenState


@dataclass(frozen=True, slots=True)
class Document:
    """A title and paragraphs."""

    title: Line
    paragraphs: tuple[Paragraph, ...]


class DocumentScreen(TextPage):
    """Shows a document that is rebuilt on every update.

    If its subject disappears, the last version stays on the screen with a note in the title.
    """

    BINDINGS: ClassVar[list[BindingType]] = [
        keys.BACK,
        keys.COPY,
        keys.HELP,
        keys.COMMAND,
        *keys.NEXT_STEP_KEYS,
    ]

    def __init__(self, build_document: Callable[[ScreenState], Document | None]) -> None:
        super().__init__()
        self._build_document = build_document
        self._last_title: Line | None = None

    def on_mount(self) -> None:
        self.show_state(self.app.state or self.app.read_current_state())

    def show_state(self, state: ScreenState) -> None:
        document = self._build_document(state)
        if document is not None:
            self._last_title = document.title
            self.title_bar.set_line((*document.title, *state.paused_badge))
            self.body.set_paragraphs(document.paragraphs)
        elif self._last_title is not None:
            self.title_bar.set_line((*self._last_title, ("  no longer applies", Role.WARN)))

    def list_explained_bindings(self) -> list[Binding]:
        return keys.NEXT_STEP_KEYS
