"""Read-only page with details on one subject, updated while open."""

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
    """A title and paragraphs. With ``shows_members``, their live state is added if there is room."""

    title: Line
    paragraphs: tuple[Paragraph, ...]
    shows_members: bool = False


class DocumentScreen(TextPage):
    """Shows a document that is rebuilt on every update.

    If its subject disappears, the last version stays on the screen with a note in the title.
    """

    BINDINGS: ClassVar[list[BindingType]] = [keys.COPY, *keys.NEXT_STEP_KEYS]

    def __init__(self, build_document: Callable[[ScreenState], Document | None]) -> None:
        super().__init__()
        self._build_document = build_document
        self._last_title: Line | None = None
        self._shows_members = False

    def on_mount(self) -> None:
        self.show_state(self.app.state or self.app.read_current_state())

    def show_state(self, state: ScreenState) -> None:
        document = self._build_document(state)
        if document is not None:
            self._last_title, self._shows_members = document.title, document.shows_members
            self.title_bar.set_line((*document.title, *state.paused_badge))
            self.body.set_paragraphs(document.paragraphs)
        elif self._last_title is not None:
            self.title_bar.set_line((*self._last_title, ("  no longer applies", Role.WARN)))
        self._update_members()

    def on_resize(self) -> None:
        self._update_members()

    def _update_members(self) -> None:
        if self._shows_members:
            # The table is not needed for the first frame.
            from etcdtui.ui.documents.spare_rows import show_members_in_spare_rows

            show_members_in_spare_rows(self)

    def list_explained_bindings(self) -> list[Binding]:
        return keys.NEXT_STEP_KEYS
