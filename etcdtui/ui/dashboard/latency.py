"""Pane with the latencies of all members, on one scale."""

from dataclasses import dataclass
from math import inf
from typing import ClassVar

from rich.cells import cell_len
from textual import events
from textual.binding import Binding, BindingType
from textual.message import Message

from etcdtui.model.cluster.health import ClusterHealth, MemberHealth, is_latency_slow
from etcdtui.model.cluster.measurements.latency import (
    COMMIT_ALERT_SECONDS,
    COMMIT_RECOMMENDED_SECONDS,
    FSYNC_ALERT_SECONDS,
    FSYNC_RECOMMENDED_SECONDS,
)
from etcdtui.model.cluster.member_state import SLOW_READ_SECONDS
from etcdtui.model.cluster.view import METRICS_MAX_AGE_SECONDS, EndpointTransport, EndpointView
from etcdtui.text import format_milliseconds, sanitize
from etcdtui.ui.messages import LatencyChosen
from etcdtui.ui.rendering.latency_bars import ETCDCTL_LATENCY_NOTE, SCALE_LEGEND, render_sparkline
from etcdtui.ui.rendering.long_names import shorten_names
from etcdtui.ui.rendering.styled_text import (
    LINE_ROLES,
    Line,
    Paragraph,
    Role,
    Span,
    fit_to_width,
    muted_line,
    wrap_line,
)
from etcdtui.ui.rendering.symbols import format_age_if_stale, shorten_host_names
from etcdtui.ui.widgets.text_view import TextView

NUMBER_WIDTH = 5
MIN_NAME_WIDTH, MIN_BARS_WIDTH = 11, 10
# Each column with the narrowest pane that shows it.
COLUMN_MIN_PANE_WIDTHS = {"READ": 0, "P50": 60, "P99": 0, "LOCAL": 54, "FSYNC": 0, "COMMIT": 48}
ETCDCTL_LABEL = "via etcdctl"


class LatencyPane(TextView):
    """Latency of reads and of the disk, by member."""

    BINDINGS: ClassVar[list[BindingType]] = [Binding("enter", "explain", "Details", show=False)]

    @dataclass
    class MemberClicked(Message):
        member_id: int

    def __init__(self) -> None:
        super().__init__(id="latency", classes="pane")
        self.border_subtitle = SCALE_LEGEND
        self._health: ClusterHealth | None = None
        self._now = 0.0
        self._is_measured = True

    def show_latencies(self, health: ClusterHealth, now: float, *, is_measured: bool = True) -> None:
        self._health, self._now, self._is_measured = health, now, is_measured
        if not is_measured and self.border_subtitle:
            self.border_subtitle = None
        if self.display:
            self._rewrap()

    def on_show(self) -> None:
        """Catch up on the updates that were skipped while the pane was hidden."""
        self._rewrap()

    def count_lines(self, width: int) -> int:
        """Return the number of lines that the pane needs below its column titles at this width."""
        rows = _list_queried_members(self._health) if self._health and self._is_measured else []
        return len(rows) + sum(len(wrap_line(note, width)) for note in _render_notes(rows, self._now))

    def _wrap_paragraphs(self, width: int) -> list[tuple[int, Line]]:
        """Render the lines for this width instead of wrapping them, so that the bars fill the free space."""
        lines = render_latency_table(self._health, self._now, width) if self._health else []
        if not self._is_measured:
            lines = [muted_line("Not measured. Press 5 to see the delays that etcd logged.")]
        self._paragraphs = tuple(Paragraph(line) for line in lines)
        return super()._wrap_paragraphs(width)

    def action_explain(self) -> None:
        self.post_message(LatencyChosen())

    def on_click(self, event: events.Click) -> None:
        rows = _list_queried_members(self._health) if self._health else []
        offset = event.get_content_offset(self)
        index = offset.y + self.scroll_offset.y - 1 if offset is not None else -1  # below the titles
        if 0 <= index < len(rows):
            self.post_message(self.MemberClicked(rows[index].member.id))


def render_latency_table(health: ClusterHealth, now: float, width: int) -> list[Line]:
    """Render the column titles, and one row for each member."""
    rows = _list_queried_members(health)
    if not rows:
        return [muted_line("No member has responded yet.")]
    short_labels = shorten_host_names([sanitize(row.member.label, 200) for row in health.members])
    titles = [title for title, min_width in COLUMN_MIN_PANE_WIDTHS.items() if width >= min_width]
    number_titles = "".join(_align_number(title, title) for title in titles)
    free_width = width - len(number_titles) - 2
    longest_label = max(cell_len(short_label) for short_label in short_labels.values())
    name_width = min(longest_label, max(MIN_NAME_WIDTH, (free_width - MIN_BARS_WIDTH) * 4 // 5))
    bars_width = max(0, free_width - name_width)
    lines = [muted_line(" " * (name_width + 1 + bars_width + 1) + number_titles)]
    labels = dict(zip(short_labels, shorten_names(tuple(short_labels.values()), name_width), strict=True))
    member_ids = [row.member.id for row in health.members]
    for row in rows:
        colour = LINE_ROLES[member_ids.index(row.member.id) % len(LINE_ROLES)]  # as in the graphs
        assert row.endpoint is not None
        quorum_reads = row.endpoint.linearizable
        label = fit_to_width(labels[sanitize(row.member.label, 200)], name_width)
        label_role = Role.WARN if is_latency_slow(row.endpoint.serializable) else Role.PLAIN
        if row.endpoint.transport is EndpointTransport.ETCDCTL and not quorum_reads.samples:
            bars = muted_line(fit_to_width(ETCDCTL_LABEL, bars_width))  # the reason why there are none
        else:
            bars = render_sparkline(quorum_reads, bars_width, colour)
        cells = _format_cells(row.endpoint, now, is_current=row.is_current)
        numbers = ((_align_number(cells[title][0], title), cells[title][1]) for title in titles)
        lines.append(((f"{label} ", label_role), *bars, (" ", Role.PLAIN), *numbers))
    return [*lines, *_render_notes(rows, now)]


def _list_queried_members(health: ClusterHealth) -> list[MemberHealth]:
    return [row for row in health.members if row.endpoint is not None]


def _render_notes(rows: list[MemberHealth], now: float) -> list[Line]:
    uses_etcdctl = any(row.endpoint and row.endpoint.transport is EndpointTransport.ETCDCTL for row in rows)
    notes = [muted_line(ETCDCTL_LATENCY_NOTE)] if uses_etcdctl else []
    ages = [
        format_age_if_stale(row.endpoint.metrics, now, METRICS_MAX_AGE_SECONDS)
        for row in rows
        if row.endpoint and row.is_current  # for the others, the failed reads are the reason
    ]
    if outdated_ages := dict.fromkeys(filter(None, ages)):
        notes.append(muted_line(f"– disk latency last read {', '.join(outdated_ages)}"))
    return notes


def _align_number(text: str, title: str) -> str:
    return " " + fit_to_width(text, max(NUMBER_WIDTH, len(title)), align_right=True)


def _format_cells(endpoint: EndpointView, now: float, *, is_current: bool) -> dict[str, Span]:
    """Return a member's latencies by column title."""
    reads = endpoint.linearizable
    disk = endpoint.metrics.get_if_fresh(now, METRICS_MAX_AGE_SECONDS) if is_current else None
    fsync, commit = (disk.fsync_p99, disk.commit_p99) if disk else (None, None)
    return {
        "READ": _format_latency(reads.last, SLOW_READ_SECONDS, normal_role=Role.STRONG),
        "P50": _format_latency(reads.percentile(0.5), SLOW_READ_SECONDS),
        "P99": _format_latency(reads.percentile(0.99), SLOW_READ_SECONDS),
        "LOCAL": _format_latency(endpoint.serializable.last, SLOW_READ_SECONDS),
        "FSYNC": _format_latency(fsync, FSYNC_RECOMMENDED_SECONDS, FSYNC_ALERT_SECONDS),
        "COMMIT": _format_latency(commit, COMMIT_RECOMMENDED_SECONDS, COMMIT_ALERT_SECONDS),
    }


def _format_latency(
    seconds: float | None, warning_limit: float, alert_limit: float = inf, *, normal_role: Role = Role.PLAIN
) -> Span:
    text = format_milliseconds(seconds)
    if seconds is None:
        return text, Role.MUTED
    if seconds > alert_limit:
        return text, Role.BAD
    return text, Role.WARN if seconds > warning_limit else normal_role
