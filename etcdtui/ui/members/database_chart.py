"""One-line charts of a database: its share of the quota, and its size over the last days."""

from __future__ import annotations

from bisect import bisect_right

from etcdtui.model.advice.database_growth import DAY, Growth
from etcdtui.text import size
from etcdtui.ui.rendering.styled_text import Line, Role

CELLS = 30
EIGHTHS = " ▏▎▍▌▋▊▉█"
BARS = "▁▂▃▄▅▆▇█"
WARNING, CRITICAL = 0.75, 0.85  # the same limits as in the findings


def quota_bar(used: int, quota: int) -> Line:
    """Render the share of the quota in use, as in "██▍░░░░░░░ 24% of 8.0G"."""
    share = min(1.0, used / quota)
    eighths = max(1, round(share * CELLS * 8))
    full, part = divmod(eighths, 8)
    filled = "█" * full + (EIGHTHS[part] if part else "")
    if share > CRITICAL:
        role = Role.BAD
    elif share > WARNING:
        role = Role.WARN
    else:
        role = Role.ADVICE
    rest = "░" * (CELLS - len(filled))
    return (filled, role), (rest, Role.MUTED), (f" {used / quota:.0%} of {size(quota)}", Role.PLAIN)


def history(known: Growth) -> Line:
    """Render the database size from the first backup until now, as bars scaled to the largest size.

    The line is empty if there is no backup.
    """
    times = [at for at, _ in known.points]
    first, last = times[0], times[-1]
    if last <= first:
        return ()
    largest = max(bytes_ for _, bytes_ in known.points) or 1
    bars = ""
    for cell in range(CELLS):
        at = first + (last - first) * (cell + 1) / CELLS
        size_then = known.points[max(0, bisect_right(times, at) - 1)][1]
        bars += BARS[min(7, size_then * 8 // (largest + 1))]
    days = max(1, round((last - first) / DAY))
    began, now = size(known.points[0][1]), size(known.points[-1][1])
    rate = f", {size(known.per_day)} a day" if known.per_day else ""
    return (bars, Role.ADVICE), (f" {days} d: {began} → {now}{rate}", Role.PLAIN)
