"""The heading of a graph: its title, and each member's name and latest value in the colour of its line."""

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import chain, takewhile
from string import digits

from rich.cells import cell_len

from etcdtui.ui.graphs.plot import get_member_style
from etcdtui.ui.rendering.styled_text import (
    Line,
    Role,
    Span,
    align_left_and_right,
    measure_width,
    pack_lines,
    truncate_lines,
    wrap_line,
)

LINE_SAMPLE = "━"
MAX_VALUE_CELLS = len("failed")
ENTRY_GAP = "  "
_SEPARATOR: Span = (ENTRY_GAP, Role.PLAIN)
NAME_LENGTHS = (24, 20, 16, 12, 10, 8, 6, 5, 4, 2)  # tried in turn, until the legend fits


@dataclass(frozen=True, slots=True)
class LegendEntry:
    member_index: int
    name: str
    value: Span
    is_dimmed: bool = False


def render_heading(
    title: Line, entries: Sequence[LegendEntry], width: int, max_lines: int, *, use_braille: bool
) -> list[Line]:
    """Render the title with the legend beside or below it. Names are shortened as far as necessary."""
    title_lines = truncate_lines(wrap_line(title, width), 1, width)
    if not entries:
        return title_lines
    names = [entry.name for entry in entries]
    full_entries = _render_entries(entries, names, use_braille, has_samples=True)
    (full_legend, *_) = pack_lines(full_entries, width, _SEPARATOR)
    # Room is kept for the longest values, so that the graph does not jump when a value changes.
    longest_legend = sum(cell_len(f"{ENTRY_GAP}{LINE_SAMPLE} {name} ") + MAX_VALUE_CELLS for name in names)
    if measure_width(title) + longest_legend <= width:
        return align_left_and_right(title, full_legend, width)
    # Each form has its labels, whether it has line samples, and the lines that it may take.
    forms = [(names, True, 1), (names, False, 1), (names, True, max_lines - 1), (names, False, max_lines - 1)]
    shortened_forms = ((abbreviate_names(names, length), False, max_lines - 1) for length in NAME_LENGTHS)
    for labels, has_samples, legend_lines in chain(forms, shortened_forms):
        lines = pack_lines(_render_entries(entries, labels, use_braille, has_samples), width, _SEPARATOR)
        if len(lines) <= legend_lines and all(measure_width(line) <= width for line in lines):
            return [*title_lines, *lines]
    wrapped_lines = [part for line in lines for part in wrap_line(line, width)]
    return [*title_lines, *truncate_lines(wrapped_lines, max_lines - 1, width)]


def abbreviate_names(names: Sequence[str], max_length: int) -> list[str]:
    """Shorten the names to the part in which they differ. They stay longer if they would become equal.

    An ellipsis marks each cut, so that "10-0-12" is never shown as "10-0-1".
    """
    longest = max(map(len, names))
    if longest <= max_length:
        return list(names)
    shared_columns = takewhile(lambda letters: len(set(letters)) == 1, zip(*names, strict=False))
    shared_start = "".join(letters[0] for letters in shared_columns) if len(set(names)) > 1 else ""
    shared_start = shared_start.rstrip(digits)  # numbers stay whole
    start = max(0, min(len(shared_start), longest - max_length + 1))
    start = max(start, shared_start.find("-", start) + 1)  # start with a whole word, if one follows
    tails = [f"…{name[start:]}" if start else name for name in names]
    for length in range(max_length, longest):
        labels = [tail if len(tail) <= length else f"{tail[: length - 1]}…" for tail in tails]
        if len(set(labels)) == len(set(names)):
            return labels
    return tails


def _render_entries(
    entries: Sequence[LegendEntry], labels: Sequence[str], use_braille: bool, has_samples: bool
) -> list[Line]:
    lines: list[Line] = []
    for entry, label in zip(entries, labels, strict=True):
        symbol, role = get_member_style(entry.member_index)
        if not use_braille:
            label = f"({symbol}) {label}" if has_samples else f"({symbol}){label}"
        elif has_samples:
            label = f"{LINE_SAMPLE} {label}"
        lines.append(((f"{label} ", Role.MUTED if entry.is_dimmed else role), entry.value))
    return lines
