"""Text whose sections stand side by side when the screen is wide enough."""

from collections.abc import Sequence
from itertools import combinations, pairwise, zip_longest

from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role, measure_width, wrap_line
from etcdtui.ui.widgets.text_view import TextView

MIN_COLUMN_CELLS, COLUMN_GAP = 54, 3
MAX_COLUMNS = 3


class SectionColumns(TextView):
    """Shows paragraphs in columns. An empty paragraph ends a section, and no section is split."""

    def _wrap_paragraphs(self, width: int) -> list[tuple[int, Line]]:
        return [(0, line) for line in arrange_sections(self.paragraphs, width)]


def arrange_sections(paragraphs: Sequence[Paragraph], width: int) -> list[Line]:
    """Distribute the sections, in their order, so that the columns are about equally long."""
    column_count = max(1, min(MAX_COLUMNS, (width + COLUMN_GAP) // (MIN_COLUMN_CELLS + COLUMN_GAP)))
    column_width = (width + COLUMN_GAP) // column_count - COLUMN_GAP
    lines = [
        part for paragraph in paragraphs for part in wrap_line(paragraph.line, column_width, paragraph.indent)
    ]
    section_starts = [number for number, line in enumerate(lines[:-1], 1) if not line]
    choices = combinations(section_starts, min(column_count - 1, len(section_starts)))
    ranges = min(
        (list(pairwise((0, *starts, len(lines)))) for starts in choices),
        key=lambda columns: sum((end - start) ** 2 for start, end in columns),
    )
    rows: list[Line] = []
    for *left_parts, last_part in zip_longest(*(lines[start:end] for start, end in ranges), fillvalue=()):
        row: Line = ()
        for part in left_parts:
            row += (*part, (" " * (column_width + COLUMN_GAP - measure_width(part)), Role.PLAIN))
        rows.append((*row, *last_part))
    return rows
