"""The logs show a fault that is absent while a one-off command runs."""

from types import SimpleNamespace

import pytest

from etcdtui.errors import Forbidden
from etcdtui.monitoring import logged_delays
from etcdtui.openshift.host.slow_log_script import SlowLog
from tests.support.clusters.profiles import THIRD_ID, make_log
from tests.support.clusters.views import NOW, make_healthy_view


@pytest.mark.parametrize(
    ("events", "expected"),
    [
        (make_log([20], 0.7), True),
        (make_log([20], 0.12), False),  # a stray delay
        (make_log([280], 0.7), False),  # too long ago
    ],
)
def test_notable_recent_delay_of_one_member_counts_although_other_logs_are_unreadable(
    monkeypatch, events, expected
):
    def read_slow_log(_cluster, row, _clock):
        if row.member.id != THIRD_ID:
            raise Forbidden("pods/log is forbidden.")
        return SlowLog(events=tuple(events))

    monkeypatch.setattr(logged_delays, "read_slow_log", read_slow_log)
    cluster = SimpleNamespace(view=make_healthy_view)
    assert logged_delays.has_any_member_logged_delays(cluster, lambda: NOW) is expected
