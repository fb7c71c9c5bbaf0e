"""Race conditions between monitoring threads. Each test forces the worst ordering."""

from __future__ import annotations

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
from tests.waiting import GIVE_UP, until


class Noting(Watcher):
    """Records for each poll whether it was requested."""

    period = 3600.0

    def __init__(self, state: ClusterState) -> None:
        super().__init__("noting", state)
        self.rounds: list[bool] = []

    def poll(self) -> None:
        self.rounds.append(self.poll_was_requested)

    def record_error(self, error: EtcdTuiError) -> None:
        raise error


def test_a_request_at_the_start_of_a_round_is_not_taken_for_answered() -> None:
    """The check before a dangerous step must not be served by a cheaper, scheduled poll."""
    state = ClusterState(ClusterSettings("prod", False, False))
    watcher = Noting(state)
    asked: list[float] = []
    asking = threading.Thread(target=lambda: asked.append(watcher.request_poll()))

    class Poked(threading.Event):
        def clear(self) -> None:
            if not asking.ident:
                asking.start()
                asking.join(0.2)
            super().clear()

    watcher._poll_requested = Poked()
    watcher.start()
    until(lambda: asked)
    assert state.wait_for_polls({watcher: asked[0]}, GIVE_UP)
    assert watcher.rounds == [False, True]
    watcher.close()


def test_an_api_that_is_opened_while_all_is_closed_is_not_asked(monkeypatch: pytest.MonkeyPatch) -> None:
    way = SharedApiClient(ClusterConfig("prod", kubeconfig=""), CommandLog())

    class Opening:
        def __init__(self, *_: object, **__: object) -> None:
            way.close()

    monkeypatch.setattr(api_client, "ApiClient", Opening)
    with pytest.raises(Unreachable, match="has been closed"):
        way.get()


class BusyHost:
    """A host that always needs 2 s for an echo."""

    access_method, awaits_ssh, etcd_query_layout, unknown_host_key = AccessMethod.SSH, False, None, None

    def ping(self, timeout: float) -> float:
        if timeout < 2.0:
            raise TimedOut("no echo")
        return 2.0


def test_a_busy_host_is_not_called_unreachable_again_and_again() -> None:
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
