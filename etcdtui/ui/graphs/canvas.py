"""A grid of cells to draw on, and the tracing of lines as braille dots."""

from collections.abc import Iterable, Mapping, Sequence
from functools import lru_cache
from itertools import groupby, pairwise
from operator import itemgetter

from etcdtui.ui.rendering.styled_text import Line, Role, Span

DOTS_ACROSS, DOTS_DOWN = 2, 4  # in one cell
DASH_CELLS = 3  # where lines overlap, each one is on top for this many columns
_BLANK_BRAILLE = 0x2800
_DOT_BITS = ((0x01, 0x02, 0x04, 0x40), (0x08, 0x10, 0x20, 0x80))  # by column, then by row
_BLANK: Span = (" ", Role.PLAIN)

Position = tuple[int, int]  # column and row from the top left, of a cell or of a dot
Trace = Mapping[Position, str]  # the characters of one line


class Canvas:
    """Cells in two layers. Guide lines are in the background, and nothing in the foreground is replaced."""

    def __init__(self, width: int, height: int) -> None:
        self.width = width
        self._rows = [[_BLANK] * width for _ in range(height)]
        self._occupied: set[Position] = set()

    def draw_guide(self, cells: Iterable[Position], symbol: Span) -> None:
        for column, row in cells:
            if (column, row) not in self._occupied:
                self._rows[row][column] = symbol

    def write(self, column: int, row: int, text: str, role: Role, margin: int = 0) -> bool:
        """Write a text if it fits, with ``margin`` free cells on both sides. Return whether it did."""
        end = column + len(text)
        if column < 0 or end > self.width:
            return False
        if any((other, row) in self._occupied for other in range(column - margin, end + margin)):
            return False
        self._rows[row][column:end] = [(character, role) for character in text]
        self._occupied.update((other, row) for other in range(column, end))
        return True

    def draw_traces(self, traces: Sequence[tuple[Trace, Role]]) -> None:
        """Draw lines so that each stays visible.

        A cell shows the dots of all its lines, but has only one colour. Lines that share cells take turns:
        the one that has been hidden the longest gives the colour.
        """
        dashes: dict[int, dict[int, list[Position]]] = {}
        for index, (trace, _) in enumerate(traces):
            for column, row in trace:
                dashes.setdefault(column // DASH_CELLS, {}).setdefault(index, []).append((column, row))
        last_on_top = [-1] * len(traces)
        for dash, cells_by_trace in sorted(dashes.items()):
            for index in sorted(cells_by_trace, key=last_on_top.__getitem__):
                trace, role = traces[index]
                free_cells = [cell for cell in cells_by_trace[index] if cell not in self._occupied]
                for column, row in free_cells:
                    self._rows[row][column] = (trace[column, row], role)
                for column, row in self._occupied.intersection(cells_by_trace[index]):
                    character, top_role = self._rows[row][column]
                    self._rows[row][column] = (_merge_dots(character, trace[column, row]), top_role)
                self._occupied.update(free_cells)
                if len(free_cells) == len(cells_by_trace[index]):
                    last_on_top[index] = dash

    def to_lines(self) -> tuple[Line, ...]:
        return tuple(
            tuple(("".join(map(itemgetter(0), cells)), role) for role, cells in groupby(row, itemgetter(1)))
            for row in self._rows
        )


def trace_segments(segments: Iterable[Sequence[Position]]) -> dict[Position, str]:
    """Connect the dots of each segment from left to right, and return the braille character of each cell."""
    bits: dict[Position, int] = {}
    for segment in segments:
        for start, end in pairwise((*segment[:1], *segment)):  # a single dot is connected to itself
            for cell, dots in _connect_dots(start, end):
                bits[cell] = bits.get(cell, 0) | dots
    return {cell: chr(_BLANK_BRAILLE + dots) for cell, dots in bits.items()}


def _merge_dots(top: str, below: str) -> str:
    if min(ord(top), ord(below)) < _BLANK_BRAILLE:  # symbols cannot be merged
        return top
    return chr(ord(top) | ord(below))


@lru_cache(maxsize=2048)  # until an axis moves, a line changes only at its end
def _connect_dots(start: Position, end: Position) -> tuple[tuple[Position, int], ...]:
    """Return the cells of the straight line that follows ``start``, each with the bits of its dots."""
    (start_x, start_y), (end_x, end_y) = start, end
    steps = max(1, end_x - start_x, abs(end_y - start_y))
    bits: dict[Position, int] = {}
    for step in range(1, steps + 1):
        x = start_x + round((end_x - start_x) * step / steps)
        y = start_y + round((end_y - start_y) * step / steps)
        cell = (x // DOTS_ACROSS, y // DOTS_DOWN)
        bits[cell] = bits.get(cell, 0) | _DOT_BITS[x % DOTS_ACROSS][y % DOTS_DOWN]
    return tuple(bits.items())
