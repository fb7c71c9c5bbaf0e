"""Pane that explains the row under the cursor."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from textual import events
from textual.content import Content

from etcdtui.model.findings.finding import Finding
from etcdtui.ui.dashboard.selection import Selection
from etcdtui.ui.rendering.long_names import fit_name_to_width
from etcdtui.ui.rendering.styled_text import Line, muted_line
from etcdtui.ui.screen_state import ScreenState
from etcdtui.ui.widgets.wrapped import WrappedView

if TYPE_CHECKING:
    from etcdtui.ui.dashboard.detail_text import Detail

TITLE_MARGIN_COLUMNS = 2


class DetailPane(WrappedView, can_focus=False):
    """Shows only what the view already holds, so that moving the cursor never causes a query."""

    def __init__(self) -> None:
        super().__init__(id="detail", classes="pane")
        self.border_title = "Details"
        self._latest: tuple[ScreenState, Selection, Sequence[Finding]] | None = None
        self._detail: Detail | None = None  # built when it is first drawn
        self._title = ""

    def show_selection(self, state: ScreenState, selection: Selection, visible: Sequence[Finding]) -> None:
        self._latest = (state, selection, visible)
        self._detail = None
        if self.display:
            self._rewrap()

    def on_resize(self, event: events.Resize) -> None:
        self._rewrap()  # the text is fitted to the height too

    def _wrap_paragraphs(self, width: int) -> list[tuple[int, Line]]:
        if self._latest is None:
            return [(0, muted_line("Waiting for the first responses."))]
        # The diagnosis rules are not needed for the first frame.
        from etcdtui.ui.dashboard.detail_text import describe_selection, render_detail, shorten_detail_names

        state, selection, visible = self._latest
        if self._detail is None:
            self._detail = shorten_detail_names(
                describe_selection(state, selection, visible), state.short_names
            )
        title = fit_name_to_width(self._detail.title, width - TITLE_MARGIN_COLUMNS).rstrip()
        if title != self._title:
            self._title = title
            self.border_title = Content(self._title)  # a string would be read as markup
            self.scroll_home(animate=False)
        return [(0, line) for line in render_detail(self._detail, width, self.size.height)]
