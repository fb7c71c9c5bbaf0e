"""Calendar line: which of the last days have a reliable backup (✓✓▲·✓)."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from datetime import date, datetime, timedelta

from etcdtui.model.backups.locations import Backup
from etcdtui.ui.rendering.styled_text import Line, Role, Span

DAYS = 30
OFF_CLUSTER, WEAK, NONE = ("✓", Role.GOOD), ("▲", Role.WARN), ("·", Role.MUTED)
LEGEND: Line = (
    ("   ✓", Role.GOOD), (" off the cluster  ", Role.MUTED),
    ("▲", Role.WARN), (" other  ", Role.MUTED),
    ("·", Role.MUTED), (" none", Role.MUTED),
)  # fmt: skip


def by_day(
    backups: Sequence[Backup], now: float, ours: Callable[[Backup], bool] = lambda backup: True
) -> tuple[Span, ...]:
    """Return a symbol for the best backup of each day, oldest day first.

    ``backups`` must be sorted newest first. Backups for which ``is_own`` is false are ignored.
    """
    today = datetime.fromtimestamp(now).date()
    best: dict[date, Span] = {}
    for backup in backups:
        if backup.taken is None or not backup.complete:
            continue
        day = datetime.fromtimestamp(backup.taken).date()
        if today - day >= timedelta(days=DAYS):
            break
        if not ours(backup):
            continue
        sign = OFF_CLUSTER if backup.off_cluster and not backup.dirty else WEAK
        if best.get(day) != OFF_CLUSTER:
            best[day] = sign
    return tuple(best.get(today - timedelta(days=ago), NONE) for ago in range(DAYS - 1, -1, -1))


def row(days: Sequence[Span], width: int) -> Line:
    """Render as many days as fit beside the legend."""
    legend = sum(len(words) for words, _ in LEGEND)
    shown = days[-max(7, min(DAYS, width - legend - len("  30 days ") - 1)) :]
    return (f"  {len(shown)} days ", Role.MUTED), *shown, *LEGEND
