"""The backups that the demo and the drills take for themselves."""

import json
import threading
from contextlib import nullcontext
from unittest import mock

import pytest

from etcdtui.config.clusters import ClusterConfig
from etcdtui.drill.catalogue import find_drill
from etcdtui.drill.demo import Demo
from etcdtui.drill.run import DrillSession
from etcdtui.errors import TimedOut
from etcdtui.lab.demo import Lab
from tests.support.waiting import WAIT_TIMEOUT

CONFIG, OVERLOADED = ClusterConfig("lab"), TimedOut("The machine is overloaded.")


@pytest.fixture
def take_backup(monkeypatch):
    function = mock.Mock()
    for module in ("demo", "run"):
        monkeypatch.setattr(f"etcdtui.drill.{module}.open_backup_session", lambda *_: nullcontext(function))
    return function


def test_demo_opens_before_its_first_backup_and_on_exit_waits_for_only_that_one(tmp_path, take_backup):
    started, exiting, results = threading.Event(), threading.Event(), []
    take_backup.side_effect = lambda: (started.set(), results.append(exiting.wait(WAIT_TIMEOUT)))
    with Demo(Lab(), CONFIG, tmp_path, lambda message: exiting.set()) as demo:
        demo.create_operations(mock.Mock())
        assert started.wait(WAIT_TIMEOUT) and not results
    assert results == [True]


def test_user_who_acts_at_once_still_gets_a_backup_even_if_the_first_attempt_fails(tmp_path, take_backup):
    take_backup.side_effect = [OVERLOADED, None]
    with Demo(Lab(), CONFIG, tmp_path) as demo:
        demo.wait_for_backup()
        demo.create_operations(mock.Mock())
        demo.wait_for_backup()
        assert take_backup.call_count == 2


def test_drill_is_set_up_although_each_request_times_out_once(tmp_path, take_backup, monkeypatch):
    monkeypatch.setattr("etcdtui.drill.run.RETRY_INTERVAL", 0)
    lab, status = mock.Mock(), json.dumps({"members": [{"id": "a1", "name": "masternode1"}]})
    lab.run_action.side_effect = [OVERLOADED, status] * 3
    take_backup.side_effect = [OVERLOADED, None]
    DrillSession(find_drill("namespace-deleted"), lab, CONFIG, tmp_path).prepare(lambda line: None)
    succeeded = [call.args[0] for call in lab.run_action.call_args_list[1::2]]
    assert succeeded == ["status", "remember-keys", "delete-namespace"] and take_backup.call_count == 2
