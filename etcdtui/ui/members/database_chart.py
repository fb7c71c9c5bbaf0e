"""One-line charts of a database: its share of the quota, and its size over the last days."""

from bisect import bisect_right

from etcdtui.model.cluster.storage.database_growth import SECONDS_PER_DAY, DatabaseGrowth
from etcdtui.text import format_size
from etcdtui.ui.members.quota_meter import choose_quota_role
from etcdtui.ui.rendering.styled_text import Line, Role

CHART_WIDTH = 30
PARTIAL_BLOCKS = " ▏▎▍▌▋▊▉█"
BARS = "▁▂▃▄▅▆▇█"


def render_quota_bar(used: int, quota: int) -> Line:
    """Render the share of the quota in use, as in "██▍░░░░░░░ 24% of 8.0G"."""
    share = min(1.0, used / quota)
    eighths = max(1, round(share * CHART_WIDTH * 8))
    full_cells, remainder = divmod(eighths, 8)
    filled = "█" * full_cells + (PARTIAL_BLOCKS[remainder] if remainder else "")
    unfilled = "░" * (CHART_WIDTH - len(filled))
    return (
        (filled, choose_quota_role(share)),
        (unfilled, Role.MUTED),
        (f" {used / quota:.0%} of {format_size(quota)}", Role.PLAIN),
    )


def render_size_history(growth: DatabaseGrowth) -> Line:
    """Render the database size from the first backup until now, as bars scaled to the largest size.

    The line is empty if there is no backup.
    """
    times = [timestamp for timestamp, _ in growth.points]
    sizes = [size for _, size in growth.points]
    first, last = times[0], times[-1]
    if last <= first:
        return ()
    largest = max(sizes) or 1
    bars = ""
    for cell in range(CHART_WIDTH):
        timestamp = first + (last - first) * (cell + 1) / CHART_WIDTH
        size_then = sizes[max(0, bisect_right(times, timestamp) - 1)]  # the last size known at that time
        bars += BARS[min(len(BARS) - 1, size_then * len(BARS) // (largest + 1))]
    days = max(1, round((last - first) / SECONDS_PER_DAY))
    first_size, last_size = format_size(sizes[0]), format_size(sizes[-1])
    rate = f", {format_size(growth.bytes_per_day)} a day" if growth.bytes_per_day else ""
    return (bars, Role.ADVICE), (f" {days} d: {first_size} → {last_size}{rate}", Role.PLAIN)
