"""A list of choices, with the details of the selected one and other evidence in the space it leaves."""

from collections.abc import Callable, Sequence

from textual.containers import Container
from textual.content import Content
from textual.geometry import Region, Size
from textual.widget import Widget

from etcdtui.ui.rendering.styled_text import Paragraph
from etcdtui.ui.widgets.text_view import TextView

MIN_PANE_ROWS = 6  # including the border; a pane that does not get them and would scroll is left out
MIN_BESIDE_WIDTH = 160  # cells; on a narrower screen the details are below the list
MIN_DETAILS_WIDTH = 70  # cells, beside the list
MIN_LIST_ROWS = 14  # a longer list scrolls, to leave room for the details
BORDER_ROWS = 2
PANE_GUTTER_WIDTH = 4  # cells: border and padding

RowCounter = Callable[[int], int]
"""Returns the rows that something needs at a given width."""


class EvidencePane(TextView):
    """A text with a title. It is hidden while it is empty.

    Only the details of a choice take the focus, because the other panes repeat what another page shows.
    """

    def __init__(self, pane_id: str, *, can_focus: bool = False) -> None:
        super().__init__(id=pane_id, classes="evidence")
        self.can_focus = can_focus
        self._title = ""

    def show_text(self, title: str, paragraphs: Sequence[Paragraph]) -> None:
        if title != self._title:
            self._title = title
            self.border_title = Content(title)  # a string would be read as markup
            self.scroll_home(animate=False)
        self.set_paragraphs(paragraphs)

    def count_rows(self, width: int) -> int:
        if not self.paragraphs:
            return 0
        return self.measure_height(max(1, width - PANE_GUTTER_WIDTH)) + BORDER_ROWS


class ChoiceWithDetails(Container):
    """Shows ``choices``, and as many of ``panes`` as fit. The first pane is the most important one."""

    DEFAULT_CSS = """
    ChoiceWithDetails {
        height: 1fr;
        & > * { position: absolute; }
    }
    """

    def __init__(
        self,
        choices: Widget,
        count_rows: RowCounter,
        panes: Sequence[EvidencePane],
        *,
        measure_width: Callable[[], int] = lambda: 0,
        may_scroll: bool = True,
    ) -> None:
        """``measure_width`` returns the width that the choices need. With ``may_scroll``, long ones do."""
        super().__init__(choices, *panes)
        self._choices, self._count_rows, self._panes = choices, count_rows, panes
        self._measure_width, self._may_scroll = measure_width, may_scroll
        self._areas: dict[int, Region] = {}
        for pane in panes:
            pane.display = False

    def on_resize(self) -> None:
        self.arrange_panes()

    def arrange_panes(self) -> None:
        if not self.size:
            return
        counters = [self._count_rows, *(pane.count_rows for pane in self._panes)]
        areas = arrange_areas(self.size, counters, self._measure_width(), may_scroll=self._may_scroll)
        if areas == self._areas:
            return
        self._areas = areas
        for index, widget in enumerate((self._choices, *self._panes)):
            widget.display = index in areas
            if index in areas:
                x, y, widget.styles.width, widget.styles.height = areas[index]
                widget.styles.offset = (x, y)


def arrange_areas(
    size: Size, counters: Sequence[RowCounter], list_width: int, *, may_scroll: bool
) -> dict[int, Region]:
    """Return the areas of the list, whose index is 0, and of the panes that fit. They cover all of ``size``.

    On a wide screen, the panes go to the right and to the left in turn.
    """
    width, height = size
    indexes = list(range(len(counters)))
    if width < MIN_BESIDE_WIDTH:
        max_list_rows = max(MIN_LIST_ROWS, height // 2) if may_scroll else height
        return _fill_column(Region(0, 0, width, height), indexes, counters, max_list_rows)
    left_width = max(width // 2, min(list_width, width - MIN_DETAILS_WIDTH))
    right = _fill_column(Region(left_width, 0, width - left_width, height), indexes[1::2], counters, height)
    left = _fill_column(Region(0, 0, left_width if right else width, height), indexes[::2], counters, height)
    return left | right


def _fill_column(
    column: Region, indexes: Sequence[int], counters: Sequence[RowCounter], max_list_rows: int
) -> dict[int, Region]:
    """Give each in turn the rows that it needs. The last one that is shown gets the rest."""
    areas: dict[int, Region] = {}
    y = 0
    for index in indexes:
        rows, free_rows = counters[index](column.width), column.height - y
        if index == 0:
            rows = min(rows, max_list_rows)
        elif not rows or free_rows < min(rows, MIN_PANE_ROWS):
            continue
        areas[index] = Region(column.x, y, column.width, min(rows, free_rows))
        y = areas[index].bottom
    if areas:
        last = max(areas)
        areas[last] = areas[last]._replace(height=column.height - areas[last].y)
    return areas
