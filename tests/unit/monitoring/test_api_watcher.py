"""The API watcher reloads an expired login, and backs off when a login keeps failing."""

import threading
import time
from collections.abc import Iterator
from typing import Any
from unittest.mock import Mock

import pytest

from etcdtui.errors import AuthFailed, EtcdTuiError, Forbidden, NotFound, Unreachable
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.model.sources.failures import Fault
from etcdtui.model.sources.unknown import UnknownReason
from etcdtui.monitoring.api_reader import ApiReadings
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from etcdtui.monitoring.watchers import api_watcher
from etcdtui.monitoring.watchers.api_watcher import (
    INITIAL_LOGIN_BACKOFF_SECONDS,
    MAX_LOGIN_BACKOFF_SECONDS,
    ApiWatcher,
)
from etcdtui.openshift.api_objects import PODS_PATH, POOLS_PATH
from etcdtui.openshift.machine_api import MACHINES_PATH
from etcdtui.remote.kubernetes import api_client
from tests.support.api_routes import make_login_router
from tests.support.waiting import WAIT_TIMEOUT


class FakeApi:
    """Accepts the logins in ``accepted``. Each load takes the next of ``logins``; the last repeats."""

    instance: FakeApi

    def __init__(self, *_: object) -> None:
        FakeApi.instance = self
        self.logins: list[str | EtcdTuiError] = ["first"]
        self.accepted = {"first"}
        self.token, self.server, self.is_server_verified, self.is_kubeconfig_changed = "", "", True, False
        self.loads = self.request_count = 0
        self.down = False

    def load(self) -> None:
        self.loads += 1
        login = self.logins.pop(0) if len(self.logins) > 1 else self.logins[0]
        if isinstance(login, EtcdTuiError):
            raise login
        self.token, self.server = login, "api:6443"

    def get(self, *_: Any, **__: Any) -> dict[str, Any]:
        self.request_count += 1
        if self.down:
            raise Unreachable("The API is down.")
        if self.token not in self.accepted:
            raise AuthFailed("The API does not accept the login.")
        return {}

    def get_list(self, *_: Any) -> list[Any]:
        return list(self.get())

    def close(self) -> None:
        pass


class FakeClock:
    def __init__(self) -> None:
        self.now = 1000.0

    def monotonic(self) -> float:
        return self.now


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> FakeClock:
    clock = FakeClock()
    monkeypatch.setattr(api_watcher, "time", clock)
    return clock


@pytest.fixture
def watcher(monkeypatch: pytest.MonkeyPatch, clock: FakeClock) -> Iterator[ApiWatcher]:
    monkeypatch.setattr(api_client, "ApiClient", FakeApi)
    state = ClusterState(ClusterSettings("prod", False, True), time.time)
    watcher = ApiWatcher(None, None, state, make_login_router(state), lambda nodes: None, lambda: None)
    yield watcher
    watcher.close()


def count_login_attempts(watcher: ApiWatcher, clock: FakeClock, seconds: float) -> int:
    """Poll for that many seconds and return the number of login attempts."""
    before = FakeApi.instance.loads
    until = clock.now + seconds
    while clock.now < until:
        clock.now += watcher.period
        poll_once(watcher)
    return FakeApi.instance.loads - before


def poll_once(watcher: ApiWatcher) -> EtcdTuiError | None:
    try:
        watcher.poll()
    except EtcdTuiError as error:
        watcher.record_error(error)
        return error
    return None


def test_expired_login_is_reloaded_within_the_same_poll(watcher, clock):
    assert poll_once(watcher) is None
    FakeApi.instance.accepted, FakeApi.instance.logins = {"second"}, ["second"]
    clock.now += 60
    assert poll_once(watcher) is None and FakeApi.instance.token == "second"
    assert watcher.state.view().api.problem is None


def test_rejected_login_is_retried_with_growing_backoff(watcher, clock):
    assert poll_once(watcher) is None
    FakeApi.instance.accepted = set()
    assert count_login_attempts(watcher, clock, 60) <= 5
    assert count_login_attempts(watcher, clock, 1200) <= 1200 / MAX_LOGIN_BACKOFF_SECONDS + 2
    problem = watcher.state.view().api.problem
    assert problem is not None and problem.fault is Fault.LOGIN


def test_failing_login_program_is_retried_with_backoff(watcher, clock):
    assert poll_once(watcher) is None
    FakeApi.instance.accepted, FakeApi.instance.logins = set(), [AuthFailed("The login program failed.")]
    clock.now += 60
    assert "login program failed" in str(poll_once(watcher))
    request_count = FakeApi.instance.request_count
    assert count_login_attempts(watcher, clock, 60) <= 4
    assert FakeApi.instance.request_count == request_count
    assert "login program failed" in str(watcher.state.view().api.problem)


def test_manual_refresh_or_changed_kubeconfig_skips_the_login_backoff(watcher, clock):
    assert poll_once(watcher) is None
    FakeApi.instance.accepted, FakeApi.instance.logins = set(), [AuthFailed("no")]
    count_login_attempts(watcher, clock, 300)
    loads = FakeApi.instance.loads
    watcher.poll_was_requested = True
    poll_once(watcher)
    assert FakeApi.instance.loads == loads + 1
    watcher.poll_was_requested = False
    poll_once(watcher)
    assert FakeApi.instance.loads == loads + 1
    FakeApi.instance.accepted, FakeApi.instance.logins, FakeApi.instance.is_kubeconfig_changed = (
        {"third"},
        ["third"],
        True,
    )
    assert poll_once(watcher) is None


def test_successful_login_resets_the_backoff(watcher, clock):
    assert poll_once(watcher) is None
    FakeApi.instance.accepted = set()
    count_login_attempts(watcher, clock, 600)
    FakeApi.instance.accepted = {"first"}
    assert poll_once(watcher) is None
    FakeApi.instance.accepted = set()
    clock.now += MAX_LOGIN_BACKOFF_SECONDS
    poll_once(watcher)
    assert count_login_attempts(watcher, clock, INITIAL_LOGIN_BACKOFF_SECONDS * 2 + watcher.period) >= 1


def test_unreachable_api_does_not_trigger_a_new_login(watcher, clock):
    assert poll_once(watcher) is None
    FakeApi.instance.down = True
    assert count_login_attempts(watcher, clock, 120) == 0


def test_unverified_server_is_reported_as_not_authenticated(watcher, clock):
    assert poll_once(watcher) is None
    FakeApi.instance.is_server_verified = False
    clock.now += 60
    poll_once(watcher)
    facts = watcher.state.view().api.value
    assert facts is not None and not facts.authenticated


def test_hanging_login_does_not_block_starting_or_closing_the_watcher(watcher, monkeypatch):
    started, closed, load_returned = threading.Event(), threading.Event(), threading.Event()

    class HangingApi(FakeApi):
        def load(self) -> None:
            started.set()
            closed.wait(WAIT_TIMEOUT)
            load_returned.set()
            raise AuthFailed("The login program was ended.")

        def close(self) -> None:
            closed.set()

    monkeypatch.setattr(api_client, "ApiClient", HangingApi)
    watcher.start()
    assert started.wait(WAIT_TIMEOUT) and not load_returned.is_set()
    watcher.close()
    assert load_returned.wait(WAIT_TIMEOUT)
    assert watcher.state.view().api.problem is None, "a login that we cancelled is not a problem"


def test_hanging_and_forbidden_lists_hide_no_other_part(watcher, monkeypatch):
    may_answer = threading.Event()

    def get_list(self, path, *_):
        if path == POOLS_PATH:
            raise Forbidden("Forbidden.")
        if path == PODS_PATH:
            may_answer.wait(WAIT_TIMEOUT)
        return []

    def list_gaps(view):
        return {part: unknown.reason for part, unknown in view.platform.iter_unknown_parts()}

    monkeypatch.setattr(api_watcher, "time", time)
    monkeypatch.setattr(FakeApi, "get_list", get_list)
    watcher.start()
    expected = {ApiPart.PODS: UnknownReason.PENDING, ApiPart.POOLS: UnknownReason.FORBIDDEN}
    assert list_gaps(watcher.state.wait(lambda view: list_gaps(view) == expected, WAIT_TIMEOUT)) == expected
    may_answer.set()
    assert watcher.state.wait(lambda view: view.platform.pods == (), WAIT_TIMEOUT).platform.pods == ()


def test_api_that_forbids_every_part_fails_as_a_whole(watcher, monkeypatch):
    def forbid(*_):
        raise Forbidden("Forbidden.")

    monkeypatch.setattr(FakeApi, "get", forbid)
    assert isinstance(poll_once(watcher), Forbidden)
    assert watcher.state.view().api_gap.reason is UnknownReason.FORBIDDEN


@pytest.mark.parametrize(
    "error", [pytest.param(KeyError("items"), marks=pytest.mark.logs_exception("KeyError")), TimeoutError()]
)
def test_part_that_raises_an_unexpected_exception_has_failed_and_is_not_late(watcher, monkeypatch, error):
    def get_list(self, path, *_):
        if path == PODS_PATH:
            raise error
        return []

    monkeypatch.setattr(api_watcher, "time", time)
    monkeypatch.setattr(FakeApi, "get_list", get_list)
    assert poll_once(watcher) is None
    assert watcher.state.view().platform.pods.reason is UnknownReason.FAILED


def test_request_for_one_part_reads_no_other_and_its_refusal_is_not_an_outage(watcher, monkeypatch):
    paths = []

    def get_list(self, path, *_):
        paths.append(path)
        if path == POOLS_PATH:
            raise Forbidden("Forbidden.")
        return []

    def poll_part(part):
        watcher.request_parts([part])
        watcher.poll_was_requested = True
        watcher.prepare_poll()
        return poll_once(watcher)

    assert poll_once(watcher) is None
    monkeypatch.setattr(FakeApi, "get_list", get_list)
    assert (poll_part(ApiPart.PODS), paths) == (None, [PODS_PATH])
    assert poll_part(ApiPart.POOLS) is None
    assert watcher.state.view().platform.pools.reason is UnknownReason.FORBIDDEN


def test_absent_kind_is_trusted_for_as_long_as_it_was_denied_and_not_after_an_outage(clock):
    readings, times = ApiReadings(clock.monotonic), []

    def deny(path, *_):
        times.append(clock.now)
        raise NotFound(path)

    for now in range(0, 420, 10):
        clock.now = now
        readings.read(ApiPart.MACHINES, deny, deny)
    assert times == [0, 10, 20, 40, 80, 160, 280, 400] and readings.combine().machines == ()
    assert not readings.list_first_requests([ApiPart.MACHINES])
    readings.forget_problems()
    assert readings.list_first_requests([ApiPart.MACHINES])


@pytest.mark.parametrize("was_listed", [False, True])
def test_denied_kind_is_requested_by_a_full_poll_and_always_if_it_was_listed(watcher, clock, was_listed):
    readings = watcher._readings = ApiReadings(clock.monotonic)
    get_list = Mock(side_effect=[[]] * was_listed + [NotFound("No.")] * 3)
    for _ in range(3):
        clock.now += 10
        readings.read(ApiPart.MACHINES, get_list, get_list)
    assert bool(readings.list_first_requests([ApiPart.MACHINES])) == was_listed
    watcher.request_poll()
    watcher.prepare_poll()
    assert readings.list_first_requests([ApiPart.MACHINES])


def test_404_for_a_missing_kind_does_not_show_that_an_api_without_etcd_works(watcher, clock, monkeypatch):
    def answer_without_etcd(api, path, *_, **__):
        if path == MACHINES_PATH:
            raise NotFound(path)
        raise Unreachable("The API has not responded.")

    assert poll_once(watcher) is None
    monkeypatch.setattr(FakeApi, "get", answer_without_etcd)
    monkeypatch.setattr(FakeApi, "get_list", answer_without_etcd)
    for _ in range(2):
        clock.now += 60
        assert isinstance(poll_once(watcher), Unreachable)
        assert watcher.state.view().api.problem is not None
