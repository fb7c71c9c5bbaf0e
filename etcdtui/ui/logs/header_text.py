"""Renders what is above the rows of the log view: the title, the histogram and the notices."""

import math
from collections.abc import Sequence

from etcdtui.model.logs.entries import LogEvent, LogLevel
from etcdtui.model.logs.formatting import format_log_time, format_time_zone
from etcdtui.model.logs.histogram import LogHistogram, build_histogram
from etcdtui.model.logs.request import LogNotice, LogRequest, LogSource, NoticeKind
from etcdtui.monitoring.logs.session import LogSnapshot
from etcdtui.text import format_short_duration, sanitize
from etcdtui.ui.logs.row_text import EVENT_SYMBOLS, RowLayout
from etcdtui.ui.rendering.styled_text import (
    Line,
    Role,
    Span,
    align_left_and_right,
    measure_width,
    truncate_lines,
    wrap_line,
)

LEVEL_LABELS = {
    LogLevel.DEBUG: "",
    LogLevel.WARN: "warnings and errors",
    LogLevel.ERROR: "errors",
    LogLevel.NOISE: "with monitoring noise",
}
"""The levels in the order in which a key cycles through them."""

_BARS = " ▁▂▃▄▅▆▇█"
_LABEL_WIDTH = 16  # left of the histogram
_MAX_COLUMN_WIDTH = 4  # cells
_NOTICE_SYMBOLS = {NoticeKind.UNREADABLE: ("✗ ", Role.BAD), NoticeKind.NOTE: ("○ ", Role.MUTED)}
_SEPARATOR: Span = (" · ", Role.MUTED)


def render_title(
    snapshot: LogSnapshot, request: LogRequest, layout: RowLayout, is_following: bool, width: int
) -> list[Line]:
    log_filter = snapshot.filter
    parts: list[Line] = [(("Logs", Role.STRONG),)]
    if request.source is not LogSource.ETCD:
        parts.append(((request.source.label, Role.KEY),))
    if log_filter.host:
        parts.append((layout.get_host_label(log_filter.host),))
    elif layout.is_wide and 1 < len(snapshot.hosts) <= 5:
        numbered = [
            span
            for number, host in enumerate(snapshot.hosts, 1)
            for span in ((" ", Role.PLAIN), (f"{number} ", Role.KEY), layout.get_host_label(host))
        ]
        parts.append(tuple(numbered[1:]))
    else:
        parts.append((("all members", Role.PLAIN),))
    if request.span_seconds is not None:
        parts.append(((f"last {format_short_duration(request.span_seconds)}", Role.PLAIN),))
    if snapshot.is_loading:
        parts.append((("loading…", Role.WARN),))
    elif request.follow:
        parts.append((("● following", Role.GOOD),) if is_following else (("○ paused", Role.WARN),))
    search = f"/{sanitize(log_filter.search, 30)}" if log_filter.search else ""
    folding = "" if log_filter.folds else "unfolded"
    filters = (LEVEL_LABELS.get(log_filter.min_level, ""), log_filter.category_title, search, folding)
    right_parts: list[Line] = [((text, Role.KEY),) for text in filters if text]
    line_count = snapshot.rows.entry_count
    count_part: Line = ((f"{line_count:,} {'line' if line_count == 1 else 'lines'}", Role.MUTED),)
    left, right = _join_parts(parts), _join_parts([*right_parts, count_part])
    if measure_width(left) + measure_width(right) + 2 > width:
        right = _join_parts(right_parts)
    return align_left_and_right(left, right, width) if right else [left]


def _join_parts(parts: Sequence[Line]) -> Line:
    return tuple(span for part in parts for span in (_SEPARATOR, *part))[1:]


def make_histogram(snapshot: LogSnapshot, width: int) -> LogHistogram:
    return build_histogram(
        snapshot.rows, snapshot.start_time, snapshot.end_time, max(3, width - _LABEL_WIDTH)
    )


def get_column_width(histogram: LogHistogram, width: int) -> int:
    """Return the cells for each period. A short range has few periods, which are drawn wider."""
    return max(1, min((width - _LABEL_WIDTH) // len(histogram.problem_counts), _MAX_COLUMN_WIDTH))


def find_time_at(histogram: LogHistogram, x: int, width: int) -> float:
    """Return the start of the period that is drawn at this position."""
    column = max(0, x - _LABEL_WIDTH) // get_column_width(histogram, width)
    return histogram.start_time + column * histogram.period_seconds


def render_histogram(snapshot: LogSnapshot, cursor_time: float | None, width: int, height: int) -> list[Line]:
    """Render bars of ``height`` lines, an axis with the marks and the cursor, and a line with the times."""
    if not snapshot.total_count:
        return []
    histogram = make_histogram(snapshot, width)
    column_width = get_column_width(histogram, width)
    peak = max(histogram.problem_counts)
    bottom_label, role = "warnings", Role.PLAIN
    if not peak:
        bottom_label, role = (
            ("no warnings", Role.GOOD) if snapshot.is_complete else ("partly read", Role.WARN)
        )
    labels = [*[""] * (height - 1), bottom_label]
    lines: list[Line] = []
    for row, label in enumerate(labels):
        eighths_below = 8 * (height - 1 - row)
        spans: list[Span] = [(f"{label:<{_LABEL_WIDTH}}", role)]
        for count, error_count in zip(histogram.problem_counts, histogram.error_counts, strict=True):
            eighths = math.ceil(8 * height * count / peak) if count else 0
            bar = _BARS[max(0, min(8, eighths - eighths_below))]
            spans.append((bar * column_width, Role.BAD if error_count else Role.WARN))
        lines.append(_merge_spans(spans))
    scale = f"max {peak:,}/{_format_period(histogram.period_seconds)}" if peak else ""
    axis = _render_axis(snapshot, histogram, cursor_time, column_width)
    lines.append(((f"{scale[: _LABEL_WIDTH - 1]:<{_LABEL_WIDTH}}", Role.MUTED), *axis))
    date = f"{format_log_time(snapshot.start_time, date=True)[:10]} {format_time_zone(snapshot.start_time)}"
    times = _format_axis_times(histogram, column_width)
    lines.append(((f"{date[: _LABEL_WIDTH - 1]:<{_LABEL_WIDTH}}{times}", Role.MUTED),))
    return lines


def _format_period(seconds: int) -> str:
    """Format a period exactly, as it follows a slash: min, 90 s, 5 min."""
    for unit_seconds, unit in ((3600, "h"), (60, "min")):
        if seconds % unit_seconds == 0:
            return f"{seconds // unit_seconds} {unit}".removeprefix("1 ")
    return f"{seconds} s".removeprefix("1 ")


def _render_axis(
    snapshot: LogSnapshot, histogram: LogHistogram, cursor_time: float | None, column_width: int
) -> Line:
    events_by_column: dict[int, set[LogEvent]] = {}
    for mark in snapshot.rows.marks[-2000:]:
        events_by_column.setdefault(histogram.find_column(mark.at), set()).add(mark.kind.event)
    cursor_column = None if cursor_time is None else histogram.find_column(cursor_time)
    spans: list[Span] = []
    for column in range(len(histogram.problem_counts)):
        events = events_by_column.get(column, ())
        symbols = [symbol for event, symbol in EVENT_SYMBOLS.items() if event in events]
        cells = [*symbols, *[("─", Role.MUTED)] * column_width][:column_width]
        if column == cursor_column:
            cells[0] = (cells[0][0], Role.NOTICE) if symbols else ("▲", Role.STRONG)
        spans += cells
    return _merge_spans(spans)


def _format_axis_times(histogram: LogHistogram, column_width: int) -> str:
    """Label columns with their start times, at round times where possible."""
    period, column_count = histogram.period_seconds, len(histogram.problem_counts)
    spans_days = histogram.end_time - histogram.start_time > 24 * 3600
    min_step = period * math.ceil((14 if spans_days else 11) / column_width)
    round_steps = (5, 10, 15, 30, 60, 120, 180, 300, 600, 900, 1800, 3600, 7200, 10800, 21600, 43200, 86400)
    step = next((step for step in round_steps if step >= min_step and step % period == 0), min_step)
    text = ""
    for column in range(column_count):
        at = histogram.start_time + column * period
        if at % step and column_count * period > step:
            continue
        label = format_log_time(at, date=True)[5 if spans_days else 11 :]
        label = label.removesuffix(":00") if step % 60 == 0 else label
        x = column * column_width
        if (not text or x > len(text)) and (not column or x + len(label) <= column_count * column_width):
            text = f"{text:<{x}}{label}"
    return text


def _merge_spans(spans: Sequence[Span]) -> Line:
    merged: list[Span] = []
    for text, role in spans:
        if merged and merged[-1][1] is role:
            merged[-1] = (merged[-1][0] + text, role)
        else:
            merged.append((text, role))
    return tuple(merged)


def render_notice(notice: LogNotice) -> Line:
    symbol = _NOTICE_SYMBOLS.get(notice.kind, ("▲ ", Role.WARN))
    return (symbol, (sanitize(notice.message, 1000), Role.PLAIN))


def render_notices(notices: Sequence[LogNotice], width: int, max_lines: int) -> list[Line]:
    """Render the notices in ``max_lines``. If they do not fit, refer to the summary, which has them all."""
    wrapped = [wrap_line(render_notice(notice), width, 2) for notice in notices]
    if sum(map(len, wrapped)) <= max_lines:
        return [line for lines in wrapped for line in lines]
    shown = wrapped[: max_lines - 1]
    lines_each = (max_lines - 1) // len(shown)
    hint: Line = (("  Press ", Role.MUTED), ("s", Role.KEY), (" to read all notices.", Role.MUTED))
    return [*(line for lines in shown for line in truncate_lines(lines, lines_each, width)), hint]
