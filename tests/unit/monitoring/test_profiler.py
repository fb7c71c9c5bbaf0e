"""A bug in one part of a profile affects only that part."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from etcdtui.errors import Unreachable
from etcdtui.model.membership.members import DiskMetrics
from etcdtui.monitoring import profiler
from tests.views import healthy
from tests.waiting import GIVE_UP

CLUSTER = SimpleNamespace(view=healthy, get_read_layout=Mock(side_effect=KeyError("defect")))


@pytest.fixture
def log(monkeypatch):
    monkeypatch.setattr(profiler, "log", Mock(), raising=False)
    monkeypatch.setattr(profiler, "_sample_writes_if_busy", lambda *_: None)
    monkeypatch.setattr(profiler, "_measure_member", lambda *_: (DiskMetrics(), ()))
    return profiler.log


def test_defect_in_reading_a_host_keeps_the_metrics(log):
    profile = profiler.take_profile(CLUSTER, (), lambda: 1.0)
    assert [(member.metrics, member.host) for member in profile.members] == [(DiskMetrics(), None)] * 3
    assert all("KeyError" in member.problem.message for member in profile.members)
    assert log.exception.call_count == 3


def test_defect_in_sampling_writes_keeps_the_members(log, monkeypatch):
    monkeypatch.setattr(profiler, "_read_host_load", lambda *_: (None, ()))
    monkeypatch.setattr(profiler, "has_heavy_writes", lambda _: True)
    monkeypatch.setattr(profiler, "_watch_and_sample_writes", Mock(side_effect=ValueError))
    profile = profiler.take_profile(CLUSTER, (), lambda: 1.0)
    assert (len(profile.members), profile.writes, log.exception.call_count) == (3, None, 1)


def test_defect_in_reading_an_audit_log_is_reported_as_unread(log):
    assert len(profiler.read_audit(CLUSTER, lambda: 1.0).read_errors) == 3


@pytest.mark.parametrize(
    "error",
    [
        Unreachable("m1 is gone."),
        pytest.param(KeyError("a bug"), marks=pytest.mark.logs_exception("KeyError")),
    ],
    ids=["unreachable", "defect"],
)
def test_failed_part_logs_a_traceback_only_for_a_defect(error):
    def fail():
        raise error

    assert profiler._run_in_background(fail).exception(GIVE_UP) is error
