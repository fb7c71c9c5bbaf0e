"""Filters entries, folds repeated ones, and merges the members' logs by time."""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from operator import attrgetter

from etcdtui.model.logs.entries import LogEntry, LogLevel
from etcdtui.model.logs.request import is_same_node

MAX_FOLD_PAUSE_SECONDS = 60.0  # After a longer pause, a message gets a new row.
MAX_FOLD_SPAN_SECONDS = 300.0  # A message that never stops gets a new row this often.


@dataclass(frozen=True, slots=True)
class LogFilter:
    """Which entries to show. Marks pass every level, and ``cited`` entries are never folded.

    An entry must contain every word of ``search``, in any case, and no word that is preceded by ``!``.
    """

    host: str = ""
    min_level: LogLevel = LogLevel.DEBUG
    search: str = ""
    category_title: str = ""
    folds: bool = True
    cited: frozenset[LogEntry] = frozenset()

    @property
    def required_words(self) -> list[str]:
        return [word for word in self.search.lower().split() if not word.startswith("!")]

    @property
    def excluded_words(self) -> list[str]:
        return [word[1:] for word in self.search.lower().split() if word.startswith("!") and word != "!"]

    def includes_host(self, host: str) -> bool:
        return not self.host or not host or is_same_node(host, self.host)

    def select(self, entries: Iterable[LogEntry], names_by_id: Mapping[str, str]) -> list[LogEntry]:
        """Return the entries that pass everything but the host. A member's name also matches its ID."""
        level, cited = self.min_level, self.cited
        selected = [
            entry for entry in entries if entry.kind.level >= level or entry.kind.event or entry in cited
        ]
        if title := self.category_title:
            selected = [
                entry for entry in selected if entry.kind.category and entry.kind.category.title == title
            ]
        for word in self.required_words:
            selected = _select_by_word(selected, word, names_by_id, is_wanted=True)
        for word in self.excluded_words:
            selected = _select_by_word(selected, word, names_by_id, is_wanted=False)
        return selected


def _select_by_word(
    entries: list[LogEntry], word: str, names_by_id: Mapping[str, str], *, is_wanted: bool
) -> list[LogEntry]:
    ids = [member_id for member_id, name in names_by_id.items() if is_same_node(name.lower(), word)]
    if not ids:
        return [entry for entry in entries if (word in entry.text.lower()) is is_wanted]
    spellings = (word, *ids)
    return [entry for entry in entries if any(map(entry.text.lower().__contains__, spellings)) is is_wanted]


@dataclass(slots=True, eq=False)
class LogRow:
    """An entry with its repetitions on the same member. ``shown`` took longest, or else is the first.

    A row only grows, so another thread may read it meanwhile.
    """

    at: float
    entries: list[LogEntry]
    shown: LogEntry


@dataclass(frozen=True, slots=True)
class LogRows:
    """The rows for a filter, oldest first, and the sorted times that the histogram counts."""

    rows: Sequence[LogRow] = ()
    marks: Sequence[LogEntry] = ()
    problem_times: Sequence[float] = ()
    error_times: Sequence[float] = ()
    entry_count: int = 0
    end_time: float = 0.0

    def find_row(self, entry: LogEntry) -> int:
        """Return the index of the row with this entry, or else of the next row in time, or 0."""
        next_index = bisect_right(self.rows, entry.at, key=attrgetter("at"))
        for index in range(next_index - 1, -1, -1):
            row = self.rows[index]
            if row.at < entry.at - MAX_FOLD_SPAN_SECONDS:
                break
            if row.shown.kind.template == entry.kind.template and entry in row.entries:
                return index
        return self.find_time(entry.at)

    def find_time(self, at: float) -> int:
        """Return the index of the first row at or after this time, or else of the last row."""
        return max(0, min(bisect_left(self.rows, at, key=attrgetter("at")), len(self.rows) - 1))


class RowBuilder:
    """Builds the rows for one filter. Adding entries costs time in proportion to their number."""

    def __init__(self, log_filter: LogFilter) -> None:
        self.filter = log_filter
        self._rows: list[LogRow] = []
        self._marks: list[LogEntry] = []
        self._problem_times: list[float] = []
        self._error_times: list[float] = []
        self._open_rows_by_host: dict[str, dict[str, LogRow]] = {}  # rows that may still grow, by template
        self._entry_count = 0
        self._end_time = 0.0

    def add(self, host: str, entries: Sequence[LogEntry], names_by_id: Mapping[str, str]) -> None:
        """Add the next entries of one host."""
        if not self.filter.includes_host(host):
            return
        selected = self.filter.select(entries, names_by_id)
        if not selected:
            return
        self._entry_count += len(selected)
        self._end_time = max(self._end_time, max(map(attrgetter("at"), selected)))
        if self.filter.folds:
            new_rows = self._fold(selected, self._open_rows_by_host.setdefault(host, {}))
        else:
            new_rows = [LogRow(entry.at, [entry], entry) for entry in selected]
        problems = [entry for entry in selected if entry.kind.is_problem]
        error_level = LogLevel.ERROR
        _merge_sorted(self._rows, new_rows, attrgetter("at"))
        _merge_sorted(self._marks, [entry for entry in selected if entry.kind.event], attrgetter("at"))
        _merge_sorted(self._problem_times, [entry.at for entry in problems], float)
        _merge_sorted(
            self._error_times, [entry.at for entry in problems if entry.kind.level >= error_level], float
        )

    def _fold(self, entries: Sequence[LogEntry], open_rows: dict[str, LogRow]) -> list[LogRow]:
        """Add repetitions to their open rows, and return the new rows."""
        new_rows = []
        cited = self.filter.cited
        for entry in entries:
            kind, at = entry.kind, entry.at
            if kind.event or entry in cited:
                open_rows.clear()  # What follows a mark must be shown after it.
                new_rows.append(LogRow(at, [entry], entry))
                continue
            row = open_rows.get(kind.template)
            if (
                row is None
                or not 0 <= at - row.at <= MAX_FOLD_SPAN_SECONDS
                or at - row.entries[-1].at > MAX_FOLD_PAUSE_SECONDS
                or row.shown.kind.level is not kind.level
            ):
                row = open_rows[kind.template] = LogRow(at, [entry], entry)
                new_rows.append(row)
                continue
            row.entries.append(entry)
            if entry.took is not None and entry.took > (row.shown.took or 0.0):
                row.shown = entry
        return new_rows

    def build(self) -> LogRows:
        return LogRows(
            self._rows.copy(),
            self._marks.copy(),
            self._problem_times.copy(),
            self._error_times.copy(),
            self._entry_count,
            self._end_time,
        )


def _merge_sorted[T](items: list[T], new_items: list[T], get_time: Callable[[T], float]) -> None:
    """Merge new items into a sorted list. Only the end that they overlap is sorted again."""
    if new_items:
        start = bisect_right(items, min(map(get_time, new_items)), key=get_time)
        items[start:] = sorted(items[start:] + new_items, key=get_time)
