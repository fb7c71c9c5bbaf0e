"""A bug or a hang in one part of a profile affects only that part."""

import threading
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from etcdtui import parallel
from etcdtui.errors import Forbidden
from etcdtui.etcd.metrics import Scrape
from etcdtui.model.cluster.measurements.profile import HostLoad
from etcdtui.monitoring import profiler
from tests.support.clusters.views import make_healthy_view

CLUSTER = SimpleNamespace(view=make_healthy_view, get_read_layout=Mock(side_effect=KeyError("defect")))


def record_two_scrapes(recording, *_):
    recording.scrapes += [(0.0, Scrape(0.0)), (1.0, Scrape(1.0))]
    recording.pings += [0.001, 0.003]


@pytest.fixture
def log(monkeypatch):
    monkeypatch.setattr(parallel, "log", Mock())
    monkeypatch.setattr(profiler, "_sample_writes_if_busy", lambda *_: None)
    monkeypatch.setattr(profiler, "_measure_member", record_two_scrapes)
    return parallel.log


def test_bug_while_reading_a_host_keeps_the_member_metrics(log):
    profile = profiler.take_profile(CLUSTER, (), lambda: 1.0)
    assert [(member.metrics.window, member.host) for member in profile.members] == [(1.0, None)] * 3
    assert all("KeyError" in member.problem.message for member in profile.members)
    assert log.exception.call_count == 6  # the load and the log of each host


def test_bug_while_sampling_writes_keeps_the_member_results(log, monkeypatch):
    monkeypatch.setattr(profiler, "_measure_host", lambda *_: None)
    monkeypatch.setattr(profiler, "_read_log", lambda *_: None)
    monkeypatch.setattr(profiler, "_sample_writes_if_busy", Mock(side_effect=ValueError))
    profile = profiler.take_profile(CLUSTER, (), lambda: 1.0)
    assert (len(profile.members), profile.writes, log.exception.call_count) == (3, None, 1)


def test_unreadable_log_is_the_members_problem_so_that_health_is_not_certain(log, monkeypatch):
    monkeypatch.setattr(
        profiler, "_measure_host", lambda _, recording, __: recording.host_loads.append(HostLoad())
    )
    monkeypatch.setattr(profiler, "_read_log", Mock(side_effect=Forbidden("pods/log is forbidden.")))
    members = profiler.take_profile(CLUSTER, (), lambda: 1.0).members
    assert ["log could not be read" in member.problem.message for member in members] == [True] * 3


def test_profile_has_what_a_part_measured_before_it_hung(log, monkeypatch):
    released = threading.Event()

    def start_recording(row, _query_hosts):
        recording = profiler._Recording(row, None, is_own_host=False)
        record_two_scrapes(recording)
        return recording

    monkeypatch.setattr(profiler, "PROFILE_TIMEOUT", 0.05)
    monkeypatch.setattr(profiler, "_start_recording", start_recording)
    for part in ("_measure_member", "_measure_host", "_read_log", "_sample_writes_if_busy"):
        monkeypatch.setattr(profiler, part, lambda *_: released.wait())
    try:
        profile = profiler.take_profile(CLUSTER, (), lambda: 1.0)
    finally:
        released.set()
    assert [(member.metrics.window, member.host) for member in profile.members] == [(1.0, None)] * 3


def test_links_are_measured_only_to_members_with_a_known_peer_url(log, monkeypatch):
    first, second, _ = profiler.build_member_rows(make_healthy_view())
    provisional = replace(second, member=replace(second.member, peer_urls=()))
    monkeypatch.setattr(profiler, "build_member_rows", lambda _: (first, provisional))
    monkeypatch.setattr(profiler, "_start_recording", lambda row, _: profiler._Recording(row, None, True))
    monkeypatch.setattr(profiler, "_measure_link", measure_link := Mock())
    profiler.take_profile(CLUSTER, (), lambda: 1.0)
    assert [call.args[1] for call in measure_link.call_args_list] == [first]
