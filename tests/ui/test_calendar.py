"""The backup calendar shows the best backup of each day, and fits the screen."""

from __future__ import annotations

from dataclasses import replace

from etcdtui.model.backups.locations import Backup
from etcdtui.ui.backups.calendar import (
    CALENDAR_DAYS,
    NO_BACKUP_SYMBOL,
    OFF_CLUSTER_SYMBOL,
    OTHER_BACKUP_SYMBOL,
    rate_backups_by_day,
    render_calendar_line,
)
from etcdtui.ui.rendering.styled_text import to_plain_text
from tests.support.ui import fakes


def test_calendar_marks_days_with_and_without_a_backup() -> None:
    view = fakes.make_healthy_view()
    days = rate_backups_by_day(view.known_backups, view.now)
    assert (
        len(days) == CALENDAR_DAYS
        and days[-3:] == (OTHER_BACKUP_SYMBOL, OTHER_BACKUP_SYMBOL, OTHER_BACKUP_SYMBOL)
        and days[-4] == NO_BACKUP_SYMBOL
    )


def test_calendar_shows_the_best_backup_of_each_day() -> None:
    view = fakes.make_healthy_view()
    newest = view.known_backups[0]

    class Safe(Backup):
        is_off_cluster = True  # type: ignore[assignment]

    safe = Safe(newest.stamp, newest.dirty, newest.copies, newest.manifest)
    assert rate_backups_by_day((newest, safe, newest), view.now)[-1] == OFF_CLUSTER_SYMBOL
    assert rate_backups_by_day((replace(newest, dirty=True),), view.now)[-1] == OTHER_BACKUP_SYMBOL


def test_calendar_line_fits_the_given_width() -> None:
    view = fakes.make_healthy_view()
    for width in (76, 90, 120):
        assert (
            len(to_plain_text(render_calendar_line(rate_backups_by_day(view.known_backups, view.now), width)))
            <= width
        )


def test_calendar_ignores_a_backup_of_another_cluster() -> None:
    view = fakes.make_healthy_view()
    other = view.known_backups[0]
    days = rate_backups_by_day(view.known_backups, view.now, lambda backup: backup is not other)
    assert days[-1] == NO_BACKUP_SYMBOL and days[-2] == OTHER_BACKUP_SYMBOL
