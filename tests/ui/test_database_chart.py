"""The database charts keep their width, and are accurate at both extremes."""

import pytest

from etcdtui.model.cluster.storage.database_growth import SECONDS_PER_DAY, DatabaseGrowth
from etcdtui.ui.members.database_chart import CHART_WIDTH, render_quota_bar, render_size_history
from etcdtui.ui.rendering.styled_text import Role, to_plain_text

GIB = 1024**3


@pytest.mark.parametrize(
    ("used", "role", "label"),
    [
        (0, Role.ADVICE, "0% of 8.0G"),
        (92 << 20, Role.ADVICE, "1% of 8.0G"),
        (7 * GIB, Role.BAD, "88% of 8.0G"),
        (9 * GIB, Role.BAD, "112% of 8.0G"),
    ],
)
def test_quota_bar_shows_the_used_percentage_at_a_fixed_width(used: int, role: Role, label: str) -> None:
    line = render_quota_bar(used, 8 * GIB)
    assert line[0][1] is role and to_plain_text(line).endswith(label)
    assert len(line[0][0]) + len(line[1][0]) == CHART_WIDTH


def test_size_history_runs_from_left_to_right_and_shows_the_growth_rate() -> None:
    points = tuple((day * SECONDS_PER_DAY, (day + 1) * 100 << 20) for day in range(8))
    line = render_size_history(DatabaseGrowth(points, 8 * GIB))
    bars = line[0][0]
    assert len(bars) == CHART_WIDTH and list(bars) == sorted(bars) and bars[-1] == "█"
    assert to_plain_text(line).endswith("7 d: 100M → 800M, 100M a day")
    assert render_size_history(DatabaseGrowth(((0.0, 5),), 8 * GIB)) == (), (
        "without a backup there is no history"
    )
