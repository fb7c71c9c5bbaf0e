"""Renders the rows of the log view, and the preview and the full text of an entry."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from rich.cells import cell_len

from etcdtui.etcd.logs.entry_text import describe_entry, format_field_value
from etcdtui.etcd.logs.parser import MAX_LINE_CHARS
from etcdtui.model.logs.entries import LogEntry, LogEvent, LogLevel
from etcdtui.model.logs.formatting import (
    format_log_time,
    format_repetitions,
    format_time_zone,
    format_took,
    is_same_day,
)
from etcdtui.model.logs.rows import LogRow
from etcdtui.monitoring.logs.session import LogSnapshot
from etcdtui.text import sanitize, sanitize_lines
from etcdtui.ui.rendering.host_roots import strip_host_roots
from etcdtui.ui.rendering.long_names import shorten_names
from etcdtui.ui.rendering.styled_text import (
    LINE_ROLES,
    Line,
    Paragraph,
    Role,
    Span,
    fit_to_width,
    to_plain_text,
    wrap_line,
)
from etcdtui.ui.rendering.symbols import shorten_host_names

WIDE_COLUMNS = 110  # From this width on, times have milliseconds and names may be longer.
MAX_LISTED_REPETITIONS = 300
SLOW_SECONDS = 1.0  # A duration from this on is red.
CITED_SYMBOL = "▸"
EVENT_SYMBOLS = {
    LogEvent.GAP: ("×", Role.BAD),
    LogEvent.PROCEDURE: ("●", Role.KEY),
    LogEvent.STOP: ("↓", Role.ADVICE),
    LogEvent.START: ("↑", Role.ADVICE),
    LogEvent.ELECTION: ("◆", Role.ADVICE),
    LogEvent.DEFRAGMENTATION: ("○", Role.ADVICE),
}
"""The symbol of each mark. If marks share a column of the histogram, the first one here is shown."""

_OWN_LABEL = "etcdtui"  # in place of a host, for the marks of procedures


@dataclass(frozen=True, slots=True)
class RowLayout:
    """How all rows of one view are rendered."""

    host_labels: Mapping[str, Span]
    host_width: int  # 0 if only one host is shown
    shows_date: bool
    is_wide: bool
    names_by_id: Mapping[str, str]
    cited: frozenset[LogEntry]
    search_words: Sequence[str]

    def format_time(self, at: float, *, milliseconds: bool = False) -> str:
        text = format_log_time(at, date=self.shows_date, milliseconds=milliseconds)
        return text[len("2026-") :] if self.shows_date else text

    def get_host_label(self, host: str) -> Span:
        return self.host_labels.get(host) or (sanitize(host, 100) or _OWN_LABEL, Role.KEY)


def make_row_layout(snapshot: LogSnapshot, width: int) -> RowLayout:
    is_wide = width >= WIDE_COLUMNS
    labels = _shorten_labels(snapshot.hosts, 28 if is_wide else 12)
    shows_hosts = not snapshot.filter.host and len(labels) > 1
    return RowLayout(
        host_labels={
            host: (labels[host], LINE_ROLES[index % len(LINE_ROLES)]) for index, host in enumerate(labels)
        },
        host_width=max(len(_OWN_LABEL), *map(cell_len, labels.values())) if shows_hosts else 0,
        shows_date=not is_same_day(snapshot.start_time, snapshot.end_time),
        is_wide=is_wide,
        names_by_id={member_id: labels.get(name, name) for member_id, name in snapshot.names_by_id.items()},
        cited=snapshot.filter.cited,
        search_words=snapshot.filter.required_words,
    )


def _shorten_labels(hosts: Sequence[str], max_chars: int) -> dict[str, str]:
    labels = {host: sanitize(label, 100) for host, label in shorten_host_names(hosts).items()}
    return dict(zip(labels, shorten_names(tuple(labels.values()), max_chars), strict=True))


def get_level_role(entry: LogEntry) -> Role:
    if entry.kind.level >= LogLevel.ERROR:
        return Role.BAD
    return Role.WARN if entry.kind.is_problem else Role.MUTED


def render_row(row: LogRow, layout: RowLayout) -> Line:
    """Render a row on one line of any length."""
    entry = row.shown
    time_text = layout.format_time(row.at, milliseconds=layout.is_wide)
    spans: list[Span] = [
        (CITED_SYMBOL if entry in layout.cited else " ", Role.KEY),
        (time_text if entry.has_own_time else " " * len(time_text), Role.MUTED),
        (" ", Role.PLAIN),
    ]
    if layout.host_width:
        label, role = layout.get_host_label(entry.host)
        spans.append((f"{fit_to_width(label, layout.host_width)} ", role))
    return (*spans, *_render_content(row, layout))


def _render_content(row: LogRow, layout: RowLayout) -> list[Span]:
    entry, kind = row.shown, row.shown.kind
    text = describe_entry(entry, layout.names_by_id)
    if kind.event:
        symbol, message_role = EVENT_SYMBOLS[kind.event]
        spans: list[Span] = [(f"──{symbol}── ", message_role)]
    else:
        spans = [(f"{kind.level.name:<6}", get_level_role(entry))]
        message_role = Role.BAD if kind.level >= LogLevel.ERROR and not kind.is_block else Role.PLAIN
    if entry in layout.cited:
        message_role = Role.KEY
    count = len(row.entries)
    if count > 1:  # before the message, which may be longer than the screen
        short_text = f"{count:,} lines" if kind.is_block else f"×{count:,}"
        spans.append((f"{short_text} ", Role.KEY))
    is_folded_block = kind.is_block and count > 1
    if is_folded_block:
        spans.append((f"of {kind.template}: ", Role.MUTED))
    spans += _highlight(text.message, Role.MUTED if is_folded_block else message_role, layout.search_words)
    if entry.took is not None:
        spans.append((f" {format_took(entry.took)}", _choose_duration_role(entry)))
    if text.details:
        spans += _highlight(f" {strip_host_roots(text.details)}", Role.MUTED, layout.search_words)
    return spans


def _choose_duration_role(entry: LogEntry) -> Role:
    if not entry.kind.is_problem:
        return Role.STRONG
    return Role.BAD if (entry.took or 0.0) >= SLOW_SECONDS else Role.WARN


def _highlight(text: str, role: Role, words: Sequence[str]) -> list[Span]:
    lowered = text.lower()
    if len(lowered) != len(text):  # The positions would not match.
        return [(text, role)]
    spans: list[Span] = []
    position = 0
    while matches := [(index, word) for word in words if (index := lowered.find(word, position)) >= 0]:
        start, word = min(matches)
        spans += [(text[position:start], role), (text[start : start + len(word)], Role.NOTICE)]
        position = start + len(word)
    return [*spans, (text[position:], role)]


def render_preview(row: LogRow, layout: RowLayout, width: int, height: int) -> list[Line]:
    """Render what a row has no space for: its whole text, and what it means."""
    entry = row.shown
    if entry.kind.is_block and len(row.entries) > 1:
        hint: Line = ((f"Press Enter to read all {format_repetitions(row)}.", Role.MUTED),)
        return [*(((sanitize(line.text), Role.PLAIN),) for line in row.entries[: height - 1]), hint]
    text = describe_entry(entry, layout.names_by_id)
    spans: list[Span] = []
    if entry in layout.cited:
        spans.append((f"{CITED_SYMBOL} The diagnosis relies on this line. ", Role.KEY))
    if repetitions := format_repetitions(row):
        worst_note = "" if entry.took is None else f", worst {format_took(entry.took)}"
        spans.append((f"{repetitions}{worst_note} ", Role.KEY))
    if not text.key or not text.details:
        spans.append((f"{text.message} ", Role.PLAIN))
    spans.append((text.details, Role.PLAIN if text.key else Role.MUTED))
    category = entry.kind.category
    meaning_lines = wrap_line(((category.meaning, Role.ADVICE),), width)[: height - 1] if category else []
    return [*_split_at_width(spans, width)[: height - len(meaning_lines)], *meaning_lines]


def _split_at_width(spans: Sequence[Span], width: int) -> list[Line]:
    """Fill every line. Wrapping at spaces would push a long key out of the few lines that there are."""
    lines: list[list[Span]] = [[]]
    for text, role in spans:
        while text:
            if len(text_so_far := to_plain_text(tuple(lines[-1]))) >= width:
                lines.append([])
                continue
            free_chars = width - len(text_so_far)
            lines[-1].append((text[:free_chars], role))
            text = text[free_chars:]
    return [tuple(line) for line in lines]


def render_full_entry(row: LogRow, layout: RowLayout) -> list[Paragraph]:
    """Render every field of the row's entry, the line as it was logged, and the repetitions."""
    entry = row.shown
    entries = row.entries[:MAX_LISTED_REPETITIONS]
    omitted = [_make_heading(f"Press z in the log to see all {len(row.entries):,} lines.", Role.MUTED)]
    omitted_note = omitted if len(row.entries) > len(entries) else []
    if entry.kind.is_block:
        lines = (line.text.expandtabs(4) for line in entries)
        return [*(Paragraph(((sanitize(line, 2000), Role.PLAIN),), 4) for line in lines), *omitted_note]
    text = describe_entry(entry, layout.names_by_id)
    time_text = f"{format_log_time(entry.at, date=True, milliseconds=True)} {format_time_zone(entry.at)}"
    fields = [
        ("time", time_text if entry.has_own_time else "not logged"),
        ("member", entry.host or _OWN_LABEL),
        ("level", entry.kind.level.name.lower()),
        ("message", text.logged_message),
    ]
    for name, value in text.fields.items():
        for item in value if isinstance(value, list) else (value,):
            item_text = format_field_value(item)
            member_name = layout.names_by_id.get(item_text)
            fields.append((name, f"{item_text} ({member_name})" if member_name else item_text))
    name_width = min(24, max(len(name) for name, _ in fields)) + 2
    paragraphs = []
    if entry.kind.category is not None:
        paragraphs += [_make_heading(entry.kind.category.meaning, Role.ADVICE), Paragraph(())]
    for name, value in fields:
        label = fit_to_width(sanitize(name, name_width - 2), name_width)
        for line in sanitize_lines(value, MAX_LINE_CHARS):
            paragraphs.append(Paragraph(((label, Role.MUTED), (line, Role.PLAIN)), name_width))
            label = " " * name_width
    paragraphs += [Paragraph(()), _make_heading("As logged")]
    paragraphs.append(Paragraph(((sanitize(entry.text, MAX_LINE_CHARS), Role.MUTED),)))
    if len(entries) > 1:
        paragraphs += [Paragraph(()), _make_heading(f"All repetitions ({format_repetitions(row)})")]
        for repetition in entries:
            time_span = (f"{layout.format_time(repetition.at, milliseconds=True)} ", Role.MUTED)
            took_span = (f"{format_took(repetition.took):>6} ", _choose_duration_role(repetition))
            repeated = describe_entry(repetition, layout.names_by_id)
            description = (repeated.details or repeated.message, Role.PLAIN)
            paragraphs.append(Paragraph((time_span, took_span, description), len(time_span[0]) + 7))
    return [*paragraphs, *omitted_note]


def _make_heading(text: str, role: Role = Role.STRONG) -> Paragraph:
    return Paragraph(((text, role),))
