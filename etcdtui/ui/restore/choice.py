"""A list of choices, with the details of the selected one in the space that the list leaves."""

from __future__ import annotations

from collections.abc import Callable

from textual.containers import Container
from textual.widget import Widget

MIN_DETAILS_ROWS = 6  # including their border
MIN_BESIDE_WIDTH = 160  # cells; on a narrower screen the details are below the list
MIN_LIST_ROWS = 14  # a longer list scrolls, to leave room for the details


class ChoiceWithDetails(Container):
    """``count_rows`` returns the rows that the whole list needs at a given width."""

    DEFAULT_CSS = """
    ChoiceWithDetails {
        height: 1fr;
        &.-beside { layout: horizontal; }
        & > * { width: 1fr; }
    }
    """

    def __init__(self, choices: Widget, details: Widget, count_rows: Callable[[int], int]) -> None:
        super().__init__(choices, details)
        self._choices, self._details, self._count_rows = choices, details, count_rows

    def on_resize(self) -> None:
        self.arrange_panes()

    def arrange_panes(self) -> None:
        width, height = self.size
        is_beside = width >= MIN_BESIDE_WIDTH
        list_rows = min(self._count_rows(width), max(MIN_LIST_ROWS, height // 2))
        is_below = not is_beside and height - list_rows >= MIN_DETAILS_ROWS
        self.set_class(is_beside, "-beside")
        self._details.display = is_beside or is_below
        self._choices.styles.height = list_rows if is_below else "1fr"
