"""Race conditions between monitoring threads. Each test forces the worst ordering."""

import threading
from typing import Any, cast

import pytest

from etcdtui.config.clusters import ClusterConfig, ConfiguredHost
from etcdtui.errors import EtcdTuiError, TimedOut, Unreachable
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from etcdtui.monitoring.command_log import CommandLog
from etcdtui.monitoring.hosts.connections import SharedApiClient
from etcdtui.monitoring.hosts.query_host import QueryHostSelector
from etcdtui.monitoring.watchers.host_watchers import LinkWatcher
from etcdtui.monitoring.watchers.watcher import Watcher
from etcdtui.remote.kubernetes import api_client
from tests.support.waiting import WAIT_TIMEOUT, poll_until


class RecordingWatcher(Watcher):
    """Records for each poll whether it was requested."""

    period = 3600.0

    def __init__(self, state: ClusterState) -> None:
        super().__init__("noting", state)
        self.polls: list[bool] = []

    def poll(self) -> None:
        self.polls.append(self.poll_was_requested)

    def record_error(self, error: EtcdTuiError) -> None:
        raise error


def test_poll_requested_as_a_scheduled_poll_starts_triggers_another_poll():
    """The check before a dangerous step must not be served by a cheaper, scheduled poll."""
    state = ClusterState(ClusterSettings("prod", False, False))
    watcher = RecordingWatcher(state)
    request_times: list[float] = []
    request_thread = threading.Thread(target=lambda: request_times.append(watcher.request_poll()))

    class RacingEvent(threading.Event):
        def clear(self) -> None:
            if not request_thread.ident:
                request_thread.start()
                request_thread.join(0.2)
            super().clear()

    watcher._poll_requested = RacingEvent()
    watcher.start()
    poll_until(lambda: request_times)
    assert state.wait_for_polls({watcher: request_times[0]}, WAIT_TIMEOUT)
    assert watcher.polls == [False, True]
    watcher.close()


def test_api_client_created_during_close_is_not_used(monkeypatch):
    shared_client = SharedApiClient(ClusterConfig("prod", kubeconfig=""), CommandLog())

    class ClosingApiClient:
        def __init__(self, *_: object, **__: object) -> None:
            shared_client.close()

    monkeypatch.setattr(api_client, "ApiClient", ClosingApiClient)
    with pytest.raises(Unreachable, match="has been closed"):
        shared_client.get()


class BusyHost:
    """A host that always needs 2 s for an echo."""

    access_method, awaits_ssh, etcd_query_layout, unknown_host_key = AccessMethod.SSH, False, None, None

    def ping(self, timeout: float) -> float:
        if timeout < 2.0:
            raise TimedOut("no echo")
        return 2.0


def test_consistently_slow_host_is_not_reported_as_unreachable():
    state = ClusterState(ClusterSettings("prod", False, False))
    state.add_host("m1", "10.0.0.1")
    selector = QueryHostSelector(state, lambda: None)
    link = LinkWatcher(
        ConfiguredHost("m1", "10.0.0.1"),
        cast(Any, BusyHost()),
        state,
        selector,
        lambda: None,
        lambda *_: None,
    )
    for _ in range(4):
        link.poll()
    assert state.view().hosts[0].link.problem is None
