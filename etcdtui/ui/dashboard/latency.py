"""Pane with the latencies of all members, on one scale."""

from __future__ import annotations

from typing import ClassVar

from textual.binding import Binding, BindingType

from etcdtui.model.cluster.health import ClusterHealth, MemberHealth, is_slow
from etcdtui.model.cluster.measurements.latency import COMMIT_ADVICE, COMMIT_ALERT, FSYNC_ADVICE, FSYNC_ALERT
from etcdtui.model.cluster.member_state import SLOW_READ
from etcdtui.model.cluster.view import ClusterView, Transport
from etcdtui.text import clean, milliseconds
from etcdtui.ui.messages import LatencyChosen
from etcdtui.ui.rendering.latency_bars import NO_LATENCY, SCALE, spark
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role, Span, fit, muted, width_of, wrap
from etcdtui.ui.rendering.symbols import short_names
from etcdtui.ui.widgets.text_view import Lines

NUMBER = 6
BY_ETCDCTL = "via etcdctl"


class LatencyPane(Lines):
    """Latency of linearizable reads, by member."""

    BINDINGS: ClassVar[list[BindingType]] = [Binding("enter", "explain", "Details", show=True)]

    def __init__(self) -> None:
        super().__init__(id="latency", classes="pane")
        self.border_title = "2 Latency (linearizable read, ms)"
        self.border_subtitle = SCALE
        self._last: tuple[ClusterView, ClusterHealth] | None = None
        # Cached, because each update needs the lines twice.
        self._rendered: dict[int, list[Line]] = {}

    def show(self, view: ClusterView, health: ClusterHealth) -> None:
        self._last, self._rendered = (view, health), {}
        if self.display:
            self._rewrap()

    def on_show(self) -> None:
        """Catch up on the updates that were skipped while the pane was hidden."""
        self._rewrap()

    def wanted(self, width: int) -> int:
        """Return the number of lines that the pane needs at this width."""
        if self._last is None:
            return 1
        return sum(len(wrap(line, width)) for line in self._made_for(self._last[1], width))

    def _made_for(self, health: ClusterHealth, width: int) -> list[Line]:
        if width not in self._rendered:
            self._rendered[width] = render(health, width)
        return self._rendered[width]

    def _lines_at(self, width: int) -> list[tuple[int, Line]]:
        """Render the lines for this width instead of wrapping them, so that the bars fill the free space."""
        lines = self._made_for(self._last[1], width) if self._last else []
        self._paragraphs = tuple(Paragraph(line) for line in lines)
        return super()._lines_at(width)

    def action_explain(self) -> None:
        self.post_message(LatencyChosen())


def render(health: ClusterHealth, width: int) -> list[Line]:
    """Render a header, one row for each member, and the disk latencies below."""
    rows = [row for row in health.members if row.endpoint is not None]
    if not rows:
        return [muted("No member has responded yet.")]
    short = short_names([clean(row.member.label, 200) for row in rows])
    titles = ["last", "p50", "p99"] + (["local"] if width >= 48 else [])
    numbers = len(titles) * (NUMBER + 1)
    name = min(max(len(short_label) for short_label in short.values()), max(8, width - numbers - 10))
    bars = max(0, width - name - numbers - 2)
    head = " " * (name + 1 + bars + 1) + "".join(" " + fit(t, NUMBER, right=True) for t in titles)
    lines = [muted(head)]
    for row in rows:
        assert row.endpoint is not None
        series, alone = row.endpoint.linearizable, row.endpoint.serializable
        values = [series.last, series.percentile(0.5), series.percentile(0.99), alone.last]
        label = short[clean(row.member.label, 200)]
        # If there are no samples, show the reason in place of the bars.
        plot = (
            muted(fit(BY_ETCDCTL, bars))
            if row.endpoint.way is Transport.ETCDCTL and not series.samples
            else ()
        )
        lines.append(
            (
                (fit(label, name) + " ", Role.WARN if is_slow(alone) else Role.PLAIN),
                *(plot or spark(series, bars)),
                (" ", Role.PLAIN),
                *(_number(value, first=n == 0) for n, value in enumerate(values[: len(titles)])),
            )
        )
    if any(row.endpoint and row.endpoint.way is Transport.ETCDCTL for row in rows):
        lines.append(muted(NO_LATENCY))
    return [*lines, *_disks(rows, width)]


def _number(value: float | None, *, first: bool) -> Span:
    role = Role.STRONG if first else Role.PLAIN
    if value is not None and value > SLOW_READ:
        role = Role.WARN
    return " " + fit(milliseconds(value), NUMBER, right=True), role if value is not None else Role.MUTED


def _disks(rows: list[MemberHealth], width: int) -> list[Line]:
    """Render the disk latencies in row order, as in "fsync p99  4.1 · 3.9 ms   commit p99  7.0 · 6.1 ms"."""
    metrics = [row.endpoint.metrics.value if row.endpoint and row.current else None for row in rows]
    if not any(metrics):
        return []
    fsync = _series([m.fsync_p99 if m else None for m in metrics], "fsync p99  ", FSYNC_ADVICE, FSYNC_ALERT)
    commit = _series(
        [m.commit_p99 if m else None for m in metrics], "commit p99  ", COMMIT_ADVICE, COMMIT_ALERT
    )
    if width_of(fsync) + width_of(commit) + 3 <= width:
        return [(*fsync, ("   ", Role.PLAIN), *commit)]
    return [fsync, commit]


def _series(values: list[float | None], title: str, advice: float, alert: float) -> Line:
    spans: list[Span] = [(title, Role.MUTED)]
    for n, value in enumerate(values):
        role = Role.PLAIN if value is not None else Role.MUTED
        if value is not None and value > advice:
            role = Role.BAD if value > alert else Role.WARN
        spans += [(" · " if n else "", Role.MUTED), (milliseconds(value), role)]
    return (*spans, (" ms", Role.MUTED))
