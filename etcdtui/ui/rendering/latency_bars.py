"""Latencies over time as one-line bar charts."""

from bisect import bisect_left

from etcdtui.model.cluster.measurements.latency import LatencySeries
from etcdtui.model.cluster.member_state import SLOW_READ_SECONDS
from etcdtui.ui.rendering.styled_text import Line, Role, Span

# One fixed scale for all members and times: the chart never jumps, and equal bars mean equal latencies
# everywhere. The last step is etcd's own limit for "took too long".
BAR_THRESHOLD_SECONDS = (0.002, 0.005, 0.01, 0.025, SLOW_READ_SECONDS)
BARS = "▁▂▃▄▅▆"  # none fills its cell, so that the charts of neighbouring rows do not touch
FAILED_SYMBOL = "×"
SCALE_LEGEND = "▁ ≤2 ms  ▃ ≤10  ▆ >100  × failed"
ETCDCTL_LATENCY_NOTE = "etcdctl reconnects for every query, so latency is not measured."


def render_sparkline(series: LatencySeries, width: int, colour: Role = Role.ADVICE) -> Line:
    """Render the last ``width`` samples as bars. Slow reads have their own colour, failed ones a symbol."""
    spans: list[Span] = [(" " * max(0, width - len(series.samples)), Role.PLAIN)]
    visible_samples = series.samples[-width:] if width > 0 else ()
    for sample in visible_samples:
        if sample is None:
            symbol, role = FAILED_SYMBOL, Role.BAD
        else:
            symbol = BARS[bisect_left(BAR_THRESHOLD_SECONDS, sample)]
            role = Role.WARN if sample > SLOW_READ_SECONDS else colour
        previous_text, previous_role = spans[-1]
        if previous_role is role:  # neighbours of the same role share a span
            spans[-1] = (previous_text + symbol, role)
        else:
            spans.append((symbol, role))
    return tuple((text, role) for text, role in spans if text)
