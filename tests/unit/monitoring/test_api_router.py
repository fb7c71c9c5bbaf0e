"""When the watcher and the router turn to the hosts. tests/scenarios/access has the procedures."""

import json
from dataclasses import replace
from types import SimpleNamespace

import pytest

from etcdtui.config.clusters import ClusterConfig, ConfiguredHost
from etcdtui.config.kubeconfig import is_impersonating, uses_token
from etcdtui.config.selection import select_host
from etcdtui.errors import (
    AuthFailed,
    ConfigError,
    Forbidden,
    NotFound,
    RequestTimedOut,
    TimedOut,
    Unreachable,
    WriteUnconfirmed,
)
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.model.membership.members import Member, MemberList
from etcdtui.monitoring.api_router import ApiRouter, Login
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from etcdtui.monitoring.problems import make_problem
from etcdtui.monitoring.watchers import api_watcher
from etcdtui.openshift.api_objects import INFRASTRUCTURE_PATH
from etcdtui.remote.kubernetes.api_errors import (
    AnonymousForbidden,
    ApiBusy,
    ApiRequest,
    ServerError,
    make_status_error,
)


class FakeHostApi:
    batch_count = 0

    def require_ready(self):
        pass

    def prefetch(self, requests):
        self.batch_count += 1

    def get(self, path, *_):
        if path != INFRASTRUCTURE_PATH:
            raise NotFound(path)
        return {"status": {"apiServerURL": "https://api.prod.example.com:6443"}}

    def get_list(self, *_):
        return []

    def patch(self, *_, **__):
        return {"via": "host"}


def make_state(*, has_login, **host_facts):
    state = ClusterState(ClusterSettings("prod", False, has_login, host_api=True))
    state.add_host("m0", "192.0.2.1")
    state.update_host("m0", lambda host: replace(host, **host_facts))
    return state


def make_router(login_error, **login):
    def log_in():
        raise login_error

    state = make_state(has_login=True, offers_api=True)
    return ApiRouter(state, Login(log_in, **login), lambda _: FakeHostApi(), state.view, lambda: 0.0)


@pytest.mark.parametrize(
    "error",
    [AuthFailed("401"), AnonymousForbidden("403"), TimedOut("silent"), ConfigError("no file")],
    ids=repr,
)
def test_host_stands_in_for_a_login_that_the_api_has_not_seen_unless_it_impersonates(error):
    assert make_router(error).get_list("/api/v1/nodes") == []
    with pytest.raises(type(error)):
        make_router(error, is_impersonating=lambda: True).get_list("/api/v1/nodes")


@pytest.mark.parametrize("error", [Forbidden("403"), ApiBusy("429")], ids=repr)
def test_host_does_not_stand_in_for_a_login_that_the_api_limits(error):
    with pytest.raises(type(error)):
        make_router(error).get_list("/api/v1/nodes")


def raising(error):
    def fail(*_, **__):
        raise error

    return fail


@pytest.mark.parametrize("poll_error", [None, Unreachable("A read has failed.")], ids=repr)
def test_failed_write_says_that_nothing_was_written_although_a_poll_ends_meanwhile(monkeypatch, poll_error):
    def end_poll(error):
        router.record_login_result(poll_error)
        return True

    router = make_router(Unreachable("The API is down."))
    monkeypatch.setattr(FakeHostApi, "require_ready", raising(Unreachable("The host's API is down.")))
    monkeypatch.setattr(router, "can_stand_in", end_poll)
    with pytest.raises(Unreachable, match="Nothing was written"):
        router.patch("/x", {})


@pytest.mark.parametrize("login_error", [TimedOut("Silent.", "A hint."), AuthFailed("401.")], ids=repr)
@pytest.mark.parametrize("failing_call", ["require_ready", "patch"])
def test_write_that_no_host_takes_says_once_that_nothing_was_written(monkeypatch, login_error, failing_call):
    router = make_router(login_error)
    host_error = TimedOut("Silent.", "A hint.")
    monkeypatch.setattr(FakeHostApi, failing_call, raising(host_error))
    monkeypatch.setattr(FakeHostApi, "get_list", raising(host_error))
    for _ in range(2):
        with pytest.raises(TimedOut) as caught:
            router.patch("/x", {})
        assert (caught.value.message, caught.value.hint) == ("Silent. Nothing was written.", "A hint.")
    with pytest.raises(TimedOut) as caught:
        router.get_list("/api/v1/nodes")
    assert caught.value.message == "Silent."


@pytest.mark.parametrize(
    ("error", "is_sure"), [(ApiBusy("429."), True), (WriteUnconfirmed("Lost."), False)], ids=repr
)
def test_write_that_was_sent_is_said_to_have_no_effect_only_if_that_is_sure(monkeypatch, error, is_sure):
    monkeypatch.setattr(FakeHostApi, "patch", raising(error))
    with pytest.raises(type(error)) as caught:
        make_router(TimedOut("Silent.")).patch("/x", {})
    assert ("Nothing was written" in caught.value.message) is is_sure


def test_host_does_not_stand_in_for_a_kubeconfig_that_began_to_impersonate_after_the_start():
    user = {}
    router = make_router(AuthFailed("401"), is_impersonating=lambda: "as" in user)
    user["as"] = "viewer"
    with pytest.raises(AuthFailed):
        router.get_list("/api/v1/nodes")


def test_login_that_never_answered_is_matched_with_the_hosts_by_the_name_of_its_server():
    for name in ("api.prod.example.com", "localhost"):
        assert make_router(AuthFailed("401"), server_name=name).get_list("/api/v1/nodes") == []
    with pytest.raises(ConfigError, match=r"api\.prod\.example\.com and not api\.test\.example\.com"):
        make_router(AuthFailed("401"), server_name="api.test.example.com").get_list("/api/v1/nodes")


@pytest.mark.parametrize(
    ("user", "expected"), [({"token": "t"}, False), ({"token": "t", "as": "jane"}, True)]
)
def test_impersonation_is_read_from_the_user_of_the_context(tmp_path, user, expected):
    document = {
        "current-context": "c",
        "contexts": [{"name": "c", "context": {"user": "u"}}],
        "users": [{"name": "u", "user": user}],
    }
    (tmp_path / "config").write_text(json.dumps(document))
    assert is_impersonating(str(tmp_path / "config"), None) is expected
    assert uses_token(str(tmp_path / "config"), None)


def fail_with(error):
    def fail(*_, **__):
        raise error

    return fail


@pytest.mark.parametrize(
    "stored", [ClusterVersion("ours", "4.16.1"), ClusterVersion("outdated"), ClusterVersion()]
)
def test_host_of_another_cluster_is_not_used_before_the_first_answer(stored):
    state = make_state(has_login=False, offers_api=True)
    state.add_host("m1", "192.0.2.2")
    state.update_host("m1", lambda host: replace(host, offers_api=True))
    state.set_stored_openshift(stored)
    if not stored.version:
        state.set_provisional_members(MemberList(0, (Member(1, "m1", (), ()),)), 0.0)

    def open_host(name):
        api = FakeHostApi()
        api.get = lambda *_: {"spec": {"clusterID": "ours" if name == "m1" else "theirs"}}
        return api

    ApiRouter(state, None, open_host, state.view, lambda: 0.0).get_list("/api/v1/nodes")
    assert state.view().api_route.host == "m1"


def make_router_after_failed_read(read_error, write_error):
    state = make_state(has_login=True, offers_api=True)
    client = SimpleNamespace(
        server="api", get=FakeHostApi().get, get_list=fail_with(read_error), patch=fail_with(write_error)
    )
    router = ApiRouter(state, Login(lambda: client), lambda _: FakeHostApi(), state.view, lambda: 0.0)
    router.get_list("/api/v1/nodes")
    return router


@pytest.mark.parametrize("error", [ServerError("500"), RequestTimedOut("slow")], ids=repr)
def test_write_tries_a_login_that_has_only_failed_a_read(error):
    with pytest.raises(Forbidden):
        make_router_after_failed_read(error, Forbidden("403")).patch("/x", {})


def test_write_skips_a_login_that_cannot_connect_or_has_lost_a_write():
    assert make_router_after_failed_read(TimedOut("off"), AssertionError()).patch("/x", {}) == {"via": "host"}
    router = make_router_after_failed_read(RequestTimedOut("silent"), WriteUnconfirmed("silent"))
    with pytest.raises(WriteUnconfirmed):
        router.patch("/x", {})
    assert router.patch("/x", {}) == {"via": "host"}


@pytest.mark.parametrize(
    ("status", "is_restricted"),
    [
        ({"message": 'pods "p" is forbidden: exceeded quota: q, requested: pods=1'}, False),
        ({"details": {"causes": [{"reason": "NamespaceTerminating"}]}}, False),
        ({"message": 'admission webhook "w" denied the request: p is forbidden: exceeded quota'}, True),
    ],
)
def test_403_that_holds_for_every_user_does_not_keep_the_hosts_out(status, is_restricted):
    request = ApiRequest("create", "/api/v1/namespaces/n/pods", (1.0, 1.0))
    router = make_router(make_status_error("api", "kubeconfig", request, 403, json.dumps(status).encode()))
    with pytest.raises(Forbidden):
        router.create(request.path, {})
    assert router.can_stand_in(AuthFailed("401")) is not is_restricted


@pytest.mark.parametrize(("error", "host"), [(ServerError("500"), "m0"), (TimedOut("silent"), "")], ids=repr)
def test_host_stays_in_use_if_its_server_answers_with_an_error(error, host):
    state = make_state(has_login=False, offers_api=True)
    with pytest.raises(Unreachable):
        ApiRouter(state, None, lambda _: FakeHostApi(), state.view, lambda: 0.0).call_hosts(fail_with(error))
    assert state.view().api_route.host == host


def test_setting_holds_for_a_listed_host_that_is_named_with_a_flag():
    entry = ClusterConfig("prod", (ConfiguredHost("m0", "m0"),), host_api=False)
    assert not select_host("core@m0", None, None, [entry]).host_api
    assert select_host("core@other", None, None, [entry]).host_api


def test_api_is_late_until_the_hosts_have_answered_or_failed():
    state = make_state(has_login=False)
    assert state.view().api_configured and state.view().api_gap.is_late
    state.record_host_failure("m0", make_problem(Unreachable("off")))
    assert not state.view().api_configured
    assert not make_state(has_login=False, offers_api=False).view().api_configured


def test_watcher_reads_through_a_host_twice_a_minute_and_on_request(monkeypatch):
    clock, api = SimpleNamespace(now=0.0), FakeHostApi()
    monkeypatch.setattr(api_watcher, "time", SimpleNamespace(monotonic=lambda: clock.now))
    state = make_state(has_login=False, offers_api=True)
    router = ApiRouter(state, None, lambda _: api, state.view, lambda: clock.now)
    watcher = api_watcher.ApiWatcher(None, None, state, router, lambda nodes: None, lambda: None)
    while clock.now < 60:
        watcher.poll()
        clock.now += watcher.period
    assert (api.batch_count, state.view().api_gap, state.view().api_route.host) == (2, None, "m0")
    watcher.poll_was_requested = True
    watcher.poll()
    watcher.poll()
    assert api.batch_count == 4
