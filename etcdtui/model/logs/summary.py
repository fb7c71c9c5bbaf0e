"""Counts the warnings of each member by category."""

from collections.abc import Iterable
from dataclasses import dataclass, replace

from etcdtui.model.logs.entries import LogEntry, LogLevel, WarningCategory

MAX_SUMMARY_ROWS = 300  # After this many, further unknown messages share one row for each member.
UNKNOWN_CATEGORY_CODE = "other"
_OVERFLOW_CATEGORY = WarningCategory(
    UNKNOWN_CATEGORY_CODE, "further messages", "There are too many different messages to list them all."
)


@dataclass(slots=True)
class SummaryRow:
    """One category of warning on one member. ``worst`` took longest, or else has the highest level."""

    host: str
    category: WarningCategory
    level: LogLevel
    count: int
    first_at: float
    last_at: float
    worst: LogEntry

    @property
    def key(self) -> tuple[str, str]:
        return self.host, self.category.title

    def reaches_level(self, min_level: LogLevel) -> bool:
        """Return whether to list the row. A lost leader is a warning, although raft logs it as info."""
        if self.level is LogLevel.NOISE:
            return min_level < LogLevel.WARN
        return max(self.level, LogLevel.WARN) >= min_level


class WarningCounter:
    """Counts entries as they are read, so that the summary also covers lines that are no longer kept."""

    def __init__(self) -> None:
        self._rows: dict[tuple[str, str], SummaryRow] = {}

    def add(self, entries: Iterable[LogEntry]) -> None:
        for entry in entries:
            category = entry.kind.category
            if category is None:
                continue
            row = self._rows.get((entry.host, category.title)) or self._find_or_add_row(entry, category)
            row.count += 1
            if entry.at > row.last_at:
                row.last_at = entry.at
            elif entry.at < row.first_at:
                row.first_at = entry.at
            if entry.kind.level > row.level:
                row.level = entry.kind.level
                if row.worst.took is None:
                    row.worst = entry
            if entry.took is not None and entry.took > (row.worst.took or 0.0):
                row.worst = entry

    def _find_or_add_row(self, entry: LogEntry, category: WarningCategory) -> SummaryRow:
        if len(self._rows) >= MAX_SUMMARY_ROWS and category.code == UNKNOWN_CATEGORY_CODE:
            category = _OVERFLOW_CATEGORY
        new_row = SummaryRow(entry.host, category, entry.kind.level, 0, entry.at, entry.at, entry)
        return self._rows.setdefault((entry.host, category.title), new_row)

    def list_rows(self) -> tuple[SummaryRow, ...]:
        """Return sorted copies of the rows."""
        return sort_summary_rows(replace(row) for row in self._rows.values())


def sort_summary_rows(rows: Iterable[SummaryRow]) -> tuple[SummaryRow, ...]:
    """Return the rows in the order of their first appearance, the harmless ones last."""
    return tuple(sorted(rows, key=lambda row: (row.category.is_harmless, row.first_at, row.host)))
