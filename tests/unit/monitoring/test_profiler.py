"""A bug in one part of a profile affects only that part."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from etcdtui import parallel
from etcdtui.model.membership.members import DiskMetrics
from etcdtui.monitoring import profiler
from tests.support.clusters.views import make_healthy_view

CLUSTER = SimpleNamespace(view=make_healthy_view, get_read_layout=Mock(side_effect=KeyError("defect")))


@pytest.fixture
def log(monkeypatch):
    monkeypatch.setattr(parallel, "log", Mock())
    monkeypatch.setattr(profiler, "_sample_writes_if_busy", lambda *_: None)
    monkeypatch.setattr(profiler, "_measure_member", lambda *_: (DiskMetrics(), ()))
    return parallel.log


def test_bug_while_reading_a_host_keeps_the_member_metrics(log):
    profile = profiler.take_profile(CLUSTER, (), lambda: 1.0)
    assert [(member.metrics, member.host) for member in profile.members] == [(DiskMetrics(), None)] * 3
    assert all("KeyError" in member.problem.message for member in profile.members)
    assert log.exception.call_count == 3


def test_bug_while_sampling_writes_keeps_the_member_results(log, monkeypatch):
    monkeypatch.setattr(profiler, "_read_host_load", lambda *_: (None, ()))
    monkeypatch.setattr(profiler, "has_heavy_writes", lambda _: True)
    monkeypatch.setattr(profiler, "_watch_and_sample_writes", Mock(side_effect=ValueError))
    profile = profiler.take_profile(CLUSTER, (), lambda: 1.0)
    assert (len(profile.members), profile.writes, log.exception.call_count) == (3, None, 1)


def test_bug_while_reading_an_audit_log_is_reported_as_a_read_error(log):
    assert len(profiler.read_audit(CLUSTER, lambda: 1.0).read_errors) == 3
