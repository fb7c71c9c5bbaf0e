"""The demo's background backups stop when the demo does."""

from __future__ import annotations

import threading
from contextlib import nullcontext
from pathlib import Path

import pytest

from etcdtui.config.clusters import ClusterConfig
from etcdtui.drill.demo import Demo
from etcdtui.lab.demo import Lab
from tests.waiting import GIVE_UP


def test_interrupted_start_waits_for_its_backup_and_begins_no_other(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    demo, began, ended = Demo(Lab(), ClusterConfig("lab"), tmp_path), threading.Event(), []

    def back_up() -> None:
        began.set()
        ended.append(demo._stop_requested.wait(GIVE_UP))

    def interrupt() -> None:
        assert began.wait(GIVE_UP)
        raise KeyboardInterrupt

    monkeypatch.setattr("etcdtui.drill.demo.open_backup_session", lambda *_: nullcontext(back_up))
    monkeypatch.setattr(demo._first_backup_done, "wait", interrupt)
    with pytest.raises(KeyboardInterrupt):
        demo.__enter__()
    assert ended == [True]
