"""The API watcher reloads an expired login, and backs off when a login keeps failing."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from etcdtui.errors import AuthFailed, EtcdTuiError, Unreachable
from etcdtui.model.cluster.platform import ApiFacts
from etcdtui.model.sources.problems import Fault
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from etcdtui.monitoring.watchers import api_watcher
from etcdtui.monitoring.watchers.api_watcher import (
    INITIAL_LOGIN_BACKOFF_SECONDS,
    MAX_LOGIN_BACKOFF_SECONDS,
    ApiWatcher,
)
from etcdtui.remote.kubernetes import api_client
from tests.waiting import GIVE_UP


class FakeApi:
    """Accepts the logins in ``accepted``. Each load takes the next of ``logins``; the last repeats."""

    made: FakeApi

    def __init__(self, *_: object) -> None:
        FakeApi.made = self
        self.logins: list[str | EtcdTuiError] = ["first"]
        self.accepted = {"first"}
        self.token, self.server, self.is_server_verified, self.is_kubeconfig_changed = "", "", True, False
        self.loads = self.asked = 0
        self.down = False

    def load(self) -> None:
        self.loads += 1
        login = self.logins.pop(0) if len(self.logins) > 1 else self.logins[0]
        if isinstance(login, EtcdTuiError):
            raise login
        self.token, self.server = login, "api:6443"

    def get(self, *_: Any, **__: Any) -> dict[str, Any]:
        self.asked += 1
        if self.down:
            raise Unreachable("The API is down.")
        if self.token not in self.accepted:
            raise AuthFailed("The API does not accept the login.")
        return {}

    get_list = get

    def close(self) -> None:
        pass


class Clock:
    def __init__(self) -> None:
        self.now = 1000.0

    def monotonic(self) -> float:
        return self.now


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> Clock:
    clock = Clock()
    monkeypatch.setattr(api_watcher, "time", clock)
    return clock


@pytest.fixture
def watch(monkeypatch: pytest.MonkeyPatch, clock: Clock) -> Iterator[ApiWatcher]:
    monkeypatch.setattr(api_client, "ApiClient", FakeApi)

    def collect(_: object, get: Callable[[str], object]) -> ApiFacts:
        get("/version")
        return ApiFacts()

    monkeypatch.setattr(api_watcher, "collect_api_facts", collect)
    board = ClusterState(ClusterSettings("prod", False, True), time.time)
    watcher = ApiWatcher(None, None, board, lambda nodes: None, lambda: None)
    yield watcher
    watcher.close()


def tries(watcher: ApiWatcher, clock: Clock, seconds: float) -> int:
    """Poll for that many seconds and return the number of login attempts."""
    before = FakeApi.made.loads
    until = clock.now + seconds
    while clock.now < until:
        clock.now += watcher.period
        one(watcher)
    return FakeApi.made.loads - before


def one(watcher: ApiWatcher) -> EtcdTuiError | None:
    try:
        watcher.poll()
    except EtcdTuiError as error:
        watcher.record_error(error)
        return error
    return None


def test_a_login_that_ended_is_read_anew_in_the_same_round(watch: ApiWatcher, clock: Clock) -> None:
    assert one(watch) is None
    FakeApi.made.accepted, FakeApi.made.logins = {"second"}, ["second"]
    clock.now += 60
    assert one(watch) is None and FakeApi.made.token == "second"
    assert watch.state.view().api.problem is None


def test_a_login_that_stays_refused_is_read_ever_more_seldom(watch: ApiWatcher, clock: Clock) -> None:
    assert one(watch) is None
    FakeApi.made.accepted = set()
    assert tries(watch, clock, 60) <= 5
    assert tries(watch, clock, 1200) <= 1200 / MAX_LOGIN_BACKOFF_SECONDS + 2
    problem = watch.state.view().api.problem
    assert problem is not None and problem.fault is Fault.LOGIN


def test_a_login_program_that_fails_is_left_alone_for_a_while(watch: ApiWatcher, clock: Clock) -> None:
    assert one(watch) is None
    FakeApi.made.accepted, FakeApi.made.logins = set(), [AuthFailed("The login program failed.")]
    clock.now += 60
    assert "login program failed" in str(one(watch))
    asked = FakeApi.made.asked
    assert tries(watch, clock, 60) <= 4
    assert FakeApi.made.asked == asked
    assert "login program failed" in str(watch.state.view().api.problem)


def test_a_human_who_asks_or_logs_in_is_not_kept_waiting(watch: ApiWatcher, clock: Clock) -> None:
    assert one(watch) is None
    FakeApi.made.accepted, FakeApi.made.logins = set(), [AuthFailed("no")]
    tries(watch, clock, 300)
    loads = FakeApi.made.loads
    watch.poll_was_requested = True
    one(watch)
    assert FakeApi.made.loads == loads + 1
    watch.poll_was_requested = False
    one(watch)
    assert FakeApi.made.loads == loads + 1
    FakeApi.made.accepted, FakeApi.made.logins, FakeApi.made.is_kubeconfig_changed = (
        {"third"},
        ["third"],
        True,
    )
    assert one(watch) is None


def test_a_login_that_works_again_begins_with_the_short_pause(watch: ApiWatcher, clock: Clock) -> None:
    assert one(watch) is None
    FakeApi.made.accepted = set()
    tries(watch, clock, 600)
    FakeApi.made.accepted = {"first"}
    assert one(watch) is None
    FakeApi.made.accepted = set()
    clock.now += MAX_LOGIN_BACKOFF_SECONDS
    one(watch)
    assert tries(watch, clock, INITIAL_LOGIN_BACKOFF_SECONDS * 2 + watch.period) >= 1


def test_an_api_that_is_down_costs_no_login(watch: ApiWatcher, clock: Clock) -> None:
    assert one(watch) is None
    FakeApi.made.down = True
    assert tries(watch, clock, 120) == 0


def test_whether_the_server_proves_itself_is_part_of_the_facts(watch: ApiWatcher, clock: Clock) -> None:
    assert one(watch) is None
    FakeApi.made.is_server_verified = False
    clock.now += 60
    one(watch)
    facts = watch.state.view().api.value
    assert facts is not None and not facts.authenticated


def test_a_login_that_hangs_holds_up_neither_the_start_nor_the_end(
    watch: ApiWatcher, monkeypatch: pytest.MonkeyPatch
) -> None:
    begun, ended, left = threading.Event(), threading.Event(), threading.Event()

    class Hanging(FakeApi):
        def load(self) -> None:
            begun.set()
            ended.wait(GIVE_UP)
            left.set()
            raise AuthFailed("The login program was ended.")

        def close(self) -> None:
            ended.set()

    monkeypatch.setattr(api_client, "ApiClient", Hanging)
    watch.start()
    assert begun.wait(GIVE_UP) and not left.is_set()
    watch.close()
    assert left.wait(GIVE_UP)
    assert watch.state.view().api.problem is None, "a login that we cancelled is not a problem"
