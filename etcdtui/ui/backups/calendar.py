"""Calendar line: which of the last days have a reliable backup (✓✓▲·✓)."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from datetime import date, datetime, timedelta

from etcdtui.model.backups.locations import Backup
from etcdtui.ui.rendering.styled_text import Line, Role, Span

CALENDAR_DAYS = 30
MIN_VISIBLE_DAYS = 7
OFF_CLUSTER_SYMBOL = ("✓", Role.GOOD)
OTHER_BACKUP_SYMBOL = ("▲", Role.WARN)
NO_BACKUP_SYMBOL = ("·", Role.MUTED)
LEGEND: Line = (
    ("   ✓", Role.GOOD), (" off the cluster  ", Role.MUTED),
    ("▲", Role.WARN), (" other  ", Role.MUTED),
    ("·", Role.MUTED), (" none", Role.MUTED),
)  # fmt: skip


def rate_backups_by_day(
    backups: Sequence[Backup], now: float, is_own: Callable[[Backup], bool] = lambda backup: True
) -> tuple[Span, ...]:
    """Return a symbol for the best backup of each day, oldest day first.

    ``backups`` must be sorted newest first. Backups for which ``is_own`` is false are ignored.
    """
    today = datetime.fromtimestamp(now).date()
    best_by_day: dict[date, Span] = {}
    for backup in backups:
        if backup.taken_at is None or not backup.is_complete:
            continue
        day = datetime.fromtimestamp(backup.taken_at).date()
        if today - day >= timedelta(days=CALENDAR_DAYS):
            break
        if not is_own(backup):
            continue
        symbol = OFF_CLUSTER_SYMBOL if backup.is_off_cluster and not backup.dirty else OTHER_BACKUP_SYMBOL
        if best_by_day.get(day) != OFF_CLUSTER_SYMBOL:
            best_by_day[day] = symbol
    return tuple(
        best_by_day.get(today - timedelta(days=days_ago), NO_BACKUP_SYMBOL)
        for days_ago in range(CALENDAR_DAYS - 1, -1, -1)
    )


def render_calendar_line(days: Sequence[Span], width: int) -> Line:
    """Render as many days as fit beside the legend."""
    legend_width = sum(len(text) for text, _ in LEGEND)
    available_width = width - legend_width - len("  30 days ") - 1
    day_count = max(MIN_VISIBLE_DAYS, min(CALENDAR_DAYS, available_width))
    visible_days = days[-day_count:]
    return (f"  {len(visible_days)} days ", Role.MUTED), *visible_days, *LEGEND
