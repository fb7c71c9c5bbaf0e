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
        self._latest, self._lines_by_width = (view, health), {}
        if self.display:
            self._rewrap()

    def on_show(self) -> None:
        """Catch up on the updates that were skipped while the pane was hidden."""
        self._rewrap()

    def count_lines(self, width: int) -> int:
        """Return the number of lines that the pane needs at this width."""
        if self._latest is None:
            return 1
        return sum(len(wrap_line(line, width)) for line in self._get_cached_lines(self._latest[1], width))

    def _get_cached_lines(self, health: ClusterHealth, width: int) -> list[Line]:
        if width not in self._lines_by_width:
            self._lines_by_width[width] = render_latency_table(health, width)
        return self._lines_by_width[width]

    def _wrap_paragraphs(self, width: int) -> list[tuple[int, Line]]:
        """Render the lines for this width instead of wrapping them, so that the bars fill the free space."""
        lines = self._get_cached_lines(self._latest[1], width) if self._latest else []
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
    titles = ["last", "p50", "p99"] + (["local"] if width >= 48 else [])
    numbers_width = len(titles) * (NUMBER_WIDTH + 1)
    name_width = min(
        max(len(short_label) for short_label in short_labels.values()), max(8, width - numbers_width - 10)
    )
    bars_width = max(0, width - name_width - numbers_width - 2)
    header = " " * (name_width + 1 + bars_width + 1) + "".join(
        " " + fit_to_width(title, NUMBER_WIDTH, align_right=True) for title in titles
    )
    lines = [muted_line(header)]
    for row in rows:
        assert row.endpoint is not None
        series, local_series = row.endpoint.linearizable, row.endpoint.serializable
        values = [series.last, series.percentile(0.5), series.percentile(0.99), local_series.last]
        label = short_labels[sanitize(row.member.label, 200)]
        # If there are no samples, show the reason in place of the bars.
        placeholder = (
            muted_line(fit_to_width(ETCDCTL_LABEL, bars_width))
            if row.endpoint.transport is EndpointTransport.ETCDCTL and not series.samples
            else ()
        )
        lines.append(
            (
                (
                    fit_to_width(label, name_width) + " ",
                    Role.WARN if is_latency_slow(local_series) else Role.PLAIN,
                ),
                *(placeholder or render_sparkline(series, bars_width)),
                (" ", Role.PLAIN),
                *(
                    _format_latency_cell(value, is_latest=i == 0)
                    for i, value in enumerate(values[: len(titles)])
                ),
            )
        )
    if any(row.endpoint and row.endpoint.transport is EndpointTransport.ETCDCTL for row in rows):
        lines.append(muted_line(ETCDCTL_LATENCY_NOTE))
    return [*lines, *_render_disk_latencies(rows, width)]


def _format_latency_cell(value: float | None, *, is_latest: bool) -> Span:
    role = Role.STRONG if is_latest else Role.PLAIN
    if value is not None and value > SLOW_READ_SECONDS:
        role = Role.WARN
    return " " + fit_to_width(
        format_milliseconds(value), NUMBER_WIDTH, align_right=True
    ), role if value is not None else Role.MUTED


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
