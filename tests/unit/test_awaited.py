"""A slow plan or check names the hosts and sources that it is waiting for."""

import threading

import pytest

from etcdtui import awaited
from etcdtui.awaited import WaitTracker, waiting_for
from etcdtui.parallel import call_for_each


@pytest.fixture
def tracker(monkeypatch):
    monkeypatch.setattr(awaited, "SLOW_SECONDS", 0.0)
    return WaitTracker()


def test_request_of_a_parallel_call_is_named_until_it_ends(tracker):
    def query(host):
        with waiting_for(host):
            return tracker.describe()

    outcomes = tracker.run(lambda: call_for_each("querying", query, ["masternode2"]))
    assert outcomes["masternode2"].value == "waiting for masternode2" and tracker.describe() == ""


def test_request_of_a_watcher_is_not_named(tracker):
    texts = []

    def poll():
        with waiting_for("masternode3"):
            texts.append(tracker.describe())

    watcher = threading.Thread(target=poll)
    tracker.run(lambda: (watcher.start(), watcher.join()))
    assert texts == [""]


def test_quick_request_is_not_named():
    tracker = WaitTracker()

    def query():
        with waiting_for("the API"):
            return tracker.describe()

    assert tracker.run(query) == ""
