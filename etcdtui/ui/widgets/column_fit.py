"""Chooses the columns of a table and their widths. A wider table never has fewer columns."""

from collections.abc import Sequence
from dataclasses import dataclass

COLUMN_GAP = 2
OPTIONAL_DROP_RANK = 5  # columns from this ``drop_rank`` on are shown only if there is spare width


@dataclass(frozen=True, slots=True)
class ColumnLimits:
    """The widths of a column: with its whole text, before other columns are dropped, and at the least."""

    full: int
    preferred: int
    minimum: int
    drop_rank: int


def fit_columns(columns: Sequence[ColumnLimits], width: int, choice_width: int) -> list[tuple[int, int]]:
    """Return the index and width of each visible column.

    The columns are those that fit in ``choice_width``, and they may then use all of ``width``.
    """
    widths = {index: column.full for index, column in enumerate(columns)}
    preferred_widths = {index: min(column.full, column.preferred) for index, column in enumerate(columns)}
    widths = _drop_columns(columns, widths, choice_width, min_rank=OPTIONAL_DROP_RANK)
    narrowed = {index: preferred_widths[index] for index in widths}
    remaining = _drop_columns(columns, narrowed, choice_width, min_rank=1)
    if len(remaining) < len(widths):
        widths = remaining
    widths = _shrink_columns(widths, width, [column.preferred for column in columns])
    return list(_shrink_columns(widths, width, [column.minimum for column in columns]).items())


def _drop_columns(
    columns: Sequence[ColumnLimits], widths: dict[int, int], width: int, min_rank: int
) -> dict[int, int]:
    """Drop columns of at least ``min_rank`` until the rest fit, the least important first."""
    remaining = dict(widths)
    for index in sorted(widths, key=lambda index: -columns[index].drop_rank):
        if _measure_total_width(remaining) <= width or columns[index].drop_rank < min_rank:
            break
        del remaining[index]
    return remaining


def _shrink_columns(widths: dict[int, int], width: int, min_widths: Sequence[int]) -> dict[int, int]:
    """Narrow the columns, widest first, until they fit or have reached ``min_widths``."""
    shrunk = dict(widths)
    for index in sorted(widths, key=lambda index: -widths[index]):
        excess = _measure_total_width(shrunk) - width
        shrunk[index] -= max(0, min(excess, shrunk[index] - min_widths[index]))
    return shrunk


def _measure_total_width(widths: dict[int, int]) -> int:
    return sum(widths.values()) + COLUMN_GAP * (len(widths) - 1)
