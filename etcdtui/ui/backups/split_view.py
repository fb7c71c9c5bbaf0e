"""A table with a second widget that follows its cursor, if the terminal has room for both."""

from textual import events
from textual.containers import Container
from textual.message import Message
from textual.widget import Widget

from etcdtui.ui.widgets.table import HEADER_LINES

MIN_SIDE_BY_SIDE_COLUMNS = 160  # each half is as wide as the smallest terminal
MIN_STACKED_LINES = 30
MIN_DETAIL_LINES = 10  # the rest is at least what the table has in the smallest terminal


class SplitView(Container):
    """Puts ``detail`` beside the table in a wide terminal, and below it in a tall one.

    The screen decides which of the two are displayed, and calls ``fit_table`` whenever the rows change.
    """

    class Resized(Message):
        """``has_room`` may have changed."""

    def __init__(self, table: Widget, detail: Widget) -> None:
        super().__init__(table, detail)
        self._table = table
        detail.add_class("detail")

    @property
    def has_room(self) -> bool:
        size = self.app.size
        return size.width >= MIN_SIDE_BY_SIDE_COLUMNS or size.height >= MIN_STACKED_LINES

    def fit_table(self, row_count: int) -> None:
        """Give the table the lines that its rows need, and the detail the rest."""
        is_side_by_side = self.app.size.width >= MIN_SIDE_BY_SIDE_COLUMNS
        is_stacked = self.has_room and not is_side_by_side and row_count > 0
        self.set_class(is_side_by_side, "-side-by-side")
        self.set_class(is_stacked, "-stacked")
        max_lines = max(HEADER_LINES + 1, self.size.height - MIN_DETAIL_LINES)
        self._table.styles.height = min(HEADER_LINES + row_count, max_lines) if is_stacked else "1fr"

    def on_resize(self, event: events.Resize) -> None:
        self.post_message(self.Resized())
