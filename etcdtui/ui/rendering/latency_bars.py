"""Latencies over time as one-line bar charts."""

from __future__ import annotations

from bisect import bisect_left

from etcdtui.model.cluster.measurements.latency import LatencySeries
from etcdtui.model.cluster.member_state import SLOW_READ
from etcdtui.ui.rendering.styled_text import Line, Role, Span

# One fixed scale for all members and times: the chart never jumps, and equal bars mean equal latencies
# everywhere. The last step is etcd's own limit for "took too long".
STEPS = (0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, SLOW_READ)
BARS = "▁▂▃▄▅▆▇█"
GAP = "×"
SCALE = "▁ ≤1 ms  ▄ ≤10  █ >100  × failed"
NO_LATENCY = "etcdctl reconnects for every query, so latency is not measured."


def spark(series: LatencySeries, width: int) -> Line:
    """Render the last ``width`` samples as bars. A failed read has its own symbol."""
    spans: list[Span] = [(" " * max(0, width - len(series.samples)), Role.PLAIN)]
    for sample in series.samples[-width:] if width > 0 else ():
        if sample is None:
            sign, role = GAP, Role.BAD
        else:
            sign, role = BARS[bisect_left(STEPS, sample)], _bar_role(sample)
        if spans[-1][1] is role:
            spans[-1] = (spans[-1][0] + sign, role)
        else:
            spans.append((sign, role))
    return tuple(span for span in spans if span[0])


def _bar_role(sample: float) -> Role:
    return Role.WARN if sample > SLOW_READ else Role.ADVICE
