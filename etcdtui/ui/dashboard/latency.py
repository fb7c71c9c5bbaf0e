"""Pane with the latencies of all members, on one scale."""

from __future__ import annotations

from typing import ClassVar

from textual.binding import Binding, BindingType

from etcdtui.model.cluster.health import ClusterHealth, MemberHealth, is_latency_slow
from etcdtui.model.cluster.measurements.latency import (
    COMMIT_ALERT_SECONDS,
    COMMIT_RECOMMENDED_SECONDS,
    FSYNC_ALERT_SECONDS,
    FSYNC_RECOMMENDED_SECONDS,
)
from etcdtui.model.cluster.member_state import SLOW_READ_SECONDS
from etcdtui.model.cluster.view import ClusterView, EndpointTransport
from etcdtui.text import format_milliseconds, sanitize
from etcdtui.ui.messages import LatencyChosen
from etcdtui.ui.rendering.latency_bars import ETCDCTL_LATENCY_NOTE, SCALE_LEGEND, render_sparkline
from etcdtui.ui.rendering.styled_text import (
    Line,
    Paragraph,
    Role,
    Span,
    fit_to_width,
    measure_width,
    muted_line,
    wrap_line,
)
from etcdtui.ui.rendering.symbols import shorten_host_names
from etcdtui.ui.widgets.text_view import TextView

NUMBER_WIDTH = 6
MIN_WIDTH_FOR_LOCAL_COLUMN = 48
ETCDCTL_LABEL = "via etcdctl"


class LatencyPane(TextView):
    """Latency of linearizable reads, by member."""

    BINDINGS: ClassVar[list[BindingType]] = [Binding("enter", "explain", "Details", show=True)]

    def __init__(self) -> None:
        super().__init__(id="latency", classes="pane")
        self.border_title = "2 Latency (linearizable read, ms)"
        self.border_subtitle = SCALE_LEGEND
        self._latest: tuple[ClusterView, ClusterHealth] | None = None
        # Cached, because each update needs the lines twice.
        self._lines_by_width: dict[int, list[Line]] = {}

    def show_latencies(self, view: ClusterView, health: ClusterHealth) -> None:
        self._latest = (view, health)
        self._lines_by_width = {}
        if self.display:
            self._rewrap()

    def on_show(self) -> None:
        """Catch up on the updates that were skipped while the pane was hidden."""
        self._rewrap()

    def count_lines(self, width: int) -> int:
        """Return the number of lines that the pane needs at this width."""
        if self._latest is None:
            return 1
        _, health = self._latest
        return sum(len(wrap_line(line, width)) for line in self._get_cached_lines(health, width))

    def _get_cached_lines(self, health: ClusterHealth, width: int) -> list[Line]:
        if width not in self._lines_by_width:
            self._lines_by_width[width] = render_latency_table(health, width)
        return self._lines_by_width[width]

    def _wrap_paragraphs(self, width: int) -> list[tuple[int, Line]]:
        """Render the lines for this width instead of wrapping them, so that the bars fill the free space."""
        lines: list[Line] = []
        if self._latest:
            _, health = self._latest
            lines = self._get_cached_lines(health, width)
        self._paragraphs = tuple(Paragraph(line) for line in lines)
        return super()._wrap_paragraphs(width)

    def action_explain(self) -> None:
        self.post_message(LatencyChosen())


def render_latency_table(health: ClusterHealth, width: int) -> list[Line]:
    """Render a header, one row for each member, and the disk latencies below."""
    rows = [row for row in health.members if row.endpoint is not None]
    if not rows:
        return [muted_line("No member has responded yet.")]
    short_labels = shorten_host_names([sanitize(row.member.label, 200) for row in rows])
    titles = ["last", "p50", "p99"]
    if width >= MIN_WIDTH_FOR_LOCAL_COLUMN:
        titles.append("local")
    numbers_width = len(titles) * (NUMBER_WIDTH + 1)
    longest_label = max(len(short_label) for short_label in short_labels.values())
    name_width = min(longest_label, max(8, width - numbers_width - 10))  # leave some space for the bars
    bars_width = max(0, width - name_width - numbers_width - 2)
    number_titles = "".join(" " + fit_to_width(title, NUMBER_WIDTH, align_right=True) for title in titles)
    lines = [muted_line(" " * (name_width + 1 + bars_width + 1) + number_titles)]
    for row in rows:
        assert row.endpoint is not None
        quorum_reads = row.endpoint.linearizable
        local_reads = row.endpoint.serializable
        latencies = {
            "last": quorum_reads.last,
            "p50": quorum_reads.percentile(0.5),
            "p99": quorum_reads.percentile(0.99),
            "local": local_reads.last,
        }
        label = fit_to_width(short_labels[sanitize(row.member.label, 200)], name_width)
        label_role = Role.WARN if is_latency_slow(local_reads) else Role.PLAIN
        if row.endpoint.transport is EndpointTransport.ETCDCTL and not quorum_reads.samples:
            bars = muted_line(fit_to_width(ETCDCTL_LABEL, bars_width))  # the reason why there are none
        else:
            bars = render_sparkline(quorum_reads, bars_width)
        cells = [_format_latency_cell(latencies[title], is_latest=title == "last") for title in titles]
        lines.append(((f"{label} ", label_role), *bars, (" ", Role.PLAIN), *cells))
    if any(row.endpoint and row.endpoint.transport is EndpointTransport.ETCDCTL for row in rows):
        lines.append(muted_line(ETCDCTL_LATENCY_NOTE))
    return [*lines, *_render_disk_latencies(rows, width)]


def _format_latency_cell(value: float | None, *, is_latest: bool) -> Span:
    text = " " + fit_to_width(format_milliseconds(value), NUMBER_WIDTH, align_right=True)
    if value is None:
        return text, Role.MUTED
    if value > SLOW_READ_SECONDS:
        return text, Role.WARN
    return text, Role.STRONG if is_latest else Role.PLAIN


def _render_disk_latencies(rows: list[MemberHealth], width: int) -> list[Line]:
    """Render the disk latencies in row order, as in "fsync p99  4.1 · 3.9 ms   commit p99  7.0 · 6.1 ms"."""
    metrics = [row.endpoint.metrics.value if row.endpoint and row.is_current else None for row in rows]
    if not any(metrics):
        return []
    fsync = _render_latency_values(
        [disk.fsync_p99 if disk else None for disk in metrics],
        "fsync p99  ",
        FSYNC_RECOMMENDED_SECONDS,
        FSYNC_ALERT_SECONDS,
    )
    commit = _render_latency_values(
        [disk.commit_p99 if disk else None for disk in metrics],
        "commit p99  ",
        COMMIT_RECOMMENDED_SECONDS,
        COMMIT_ALERT_SECONDS,
    )
    if measure_width(fsync) + measure_width(commit) + 3 <= width:
        return [(*fsync, ("   ", Role.PLAIN), *commit)]
    return [fsync, commit]


def _render_latency_values(
    values: list[float | None], title: str, warning_limit: float, alert_limit: float
) -> Line:
    spans: list[Span] = [(title, Role.MUTED)]
    for i, value in enumerate(values):
        role = Role.PLAIN if value is not None else Role.MUTED
        if value is not None and value > warning_limit:
            role = Role.BAD if value > alert_limit else Role.WARN
        spans += [(" · " if i else "", Role.MUTED), (format_milliseconds(value), role)]
    return (*spans, (" ms", Role.MUTED))
