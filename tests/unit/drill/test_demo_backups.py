"""The demo's background backups stop when the demo does."""

from __future__ import annotations

import threading
from contextlib import nullcontext

import pytest

from etcdtui.config.clusters import ClusterConfig
from etcdtui.drill.demo import Demo
from etcdtui.lab.demo import Lab
from tests.support.waiting import WAIT_TIMEOUT


def test_demo_interrupted_at_startup_waits_for_the_running_backup_and_starts_no_other(tmp_path, monkeypatch):
    demo, started, stop_results = Demo(Lab(), ClusterConfig("lab"), tmp_path), threading.Event(), []

    def back_up() -> None:
        started.set()
        stop_results.append(demo._stop_requested.wait(WAIT_TIMEOUT))

    def interrupt() -> None:
        assert started.wait(WAIT_TIMEOUT)
        raise KeyboardInterrupt

    monkeypatch.setattr("etcdtui.drill.demo.open_backup_session", lambda *_: nullcontext(back_up))
    monkeypatch.setattr(demo._first_backup_done, "wait", interrupt)
    with pytest.raises(KeyboardInterrupt):
        demo.__enter__()
    assert stop_results == [True]
