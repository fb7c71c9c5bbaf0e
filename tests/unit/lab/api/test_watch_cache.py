"""The watch cache of the lab's API: what it keeps from etcd, and what it serves to lists and watches."""

import base64
import contextlib
import hashlib
import json
import threading
import time
from collections.abc import Iterator
from http import HTTPStatus
from types import SimpleNamespace
from typing import Any, cast

import pytest

from etcdtui.lab.api import configmaps, etcd_watch, watches
from etcdtui.lab.api.configmaps import ConfigMapQuery
from etcdtui.lab.api.etcd_watch import KeyChange
from etcdtui.lab.api.watch_cache import WatchCache, WatchCacheUpdater
from etcdtui.lab.members import LabMemberMonitor
from etcdtui.lab.object_store import LabApiError
from tests.support.waiting import poll_until

FIRST_KEY, SECOND_KEY, OTHER_NAMESPACE_KEY = (
    f"/kubernetes.io/configmaps/{name}".encode() for name in ("shop/one", "shop/two", "x/y")
)


def make_cache(revision: int = 10, max_events: int = 100) -> WatchCache:
    return WatchCache({FIRST_KEY: configmaps.build_configmap(FIRST_KEY, b"1", 5)}, revision, max_events)


def list_events_since(watch_cache: WatchCache, revision: int) -> list[tuple[str, str, int]]:
    return [
        (event.type, event.object["metadata"]["name"], event.revision)
        for event in watch_cache.wait_for_events(revision, 0)
    ]


@pytest.mark.parametrize(
    ("path", "expected"),
    [
        ("/api/v1/configmaps", ConfigMapQuery("", "")),
        ("/api/v1/namespaces/shop/configmaps", ConfigMapQuery("shop", "")),
        ("/api/v1/namespaces/shop/configmaps/one", ConfigMapQuery("shop", "one")),
        ("/api/v1/configmaps/one", None),
        ("/api/v1/namespaces/shop/configmaps/one/status", None),
        ("/api/v1/namespaces/openshift-etcd/pods", None),
    ],
)
def test_request_path_is_parsed_into_a_configmap_query(path, expected):
    assert configmaps.parse_configmap_path(path) == expected


@pytest.mark.parametrize(
    ("key", "expected"),
    [
        (FIRST_KEY, True),
        (b"/kubernetes.io/configmaps/shop", False),
        (b"/kubernetes.io/configmaps/shop/", False),
        (b"/kubernetes.io/configmaps/shop/one/odd", False),
        (b"/kubernetes.io/secrets/shop/one", False),
        (b"shop/one", False),
    ],
)
def test_only_well_formed_configmap_keys_are_recognized(key, expected):
    assert configmaps.is_configmap_key(key) is expected


def test_configmap_is_built_with_the_revision_and_a_hash_of_the_value():
    assert configmaps.build_configmap(FIRST_KEY, b"value", 7) == {
        "metadata": {"name": "one", "namespace": "shop", "resourceVersion": "7"},
        "data": {"sha256": hashlib.sha256(b"value").hexdigest()},
    }


def encode_watch_line(**result: Any) -> bytes:
    return json.dumps({"result": {"header": {"revision": "9"}, **result}}).encode()


def test_etcd_watch_responses_are_parsed_into_changes_or_errors():
    key, value = base64.b64encode(FIRST_KEY).decode(), base64.b64encode(b"v").decode()
    put = {"kv": {"key": key, "value": value, "mod_revision": "8", "create_revision": "3"}}
    deletion = {"type": "DELETE", "kv": {"key": key, "mod_revision": "9"}}
    assert etcd_watch.parse_events(encode_watch_line(created=True)) == etcd_watch.WatchEvents(())
    assert etcd_watch.parse_events(encode_watch_line(events=[put, deletion])).changes == (
        KeyChange(FIRST_KEY, b"v", 8),
        KeyChange(FIRST_KEY, None, 9),
    )
    compacted = etcd_watch.parse_events(encode_watch_line(canceled=True, compact_revision="77"))
    assert compacted.cancel_reason == "compacted at revision 77"
    for malformed in (
        b"",
        b"{}",
        b'{"error": {"message": "context canceled"}}',
        encode_watch_line(events=[{}]),
    ):
        with pytest.raises(OSError):
            etcd_watch.parse_events(malformed)


def test_cache_delivers_events_in_order_and_lists_the_resulting_objects():
    watch_cache = make_cache()
    watch_cache.apply_changes(
        [
            KeyChange(SECOND_KEY, b"2", 11),
            KeyChange(FIRST_KEY, b"x", 12),
            KeyChange(FIRST_KEY + b"/odd", b"", 13),
        ]
    )
    watch_cache.apply_changes([KeyChange(SECOND_KEY, None, 14)])
    assert list_events_since(watch_cache, 10) == [
        ("ADDED", "two", 11),
        ("MODIFIED", "one", 12),
        ("DELETED", "two", 14),
    ]
    assert list_events_since(watch_cache, 12) == [("DELETED", "two", 14)]
    gone = watch_cache.wait_for_events(12, 0)[0].object
    assert gone["metadata"]["resourceVersion"] == "14"
    # its last state before the deletion
    assert gone["data"] == configmaps.build_configmap(SECOND_KEY, b"2", 11)["data"]
    objects, revision = watch_cache.list_objects()
    assert ([item["metadata"]["resourceVersion"] for item in objects], revision) == (["12"], 14)


def test_resource_version_older_than_the_cache_is_expired():
    with pytest.raises(LabApiError) as caught:
        make_cache(revision=10).wait_for_events(9, 0)
    assert (caught.value.code, caught.value.reason) == (HTTPStatus.GONE, "Expired")
    assert caught.value.message == "too old resource version: 9 (10)"


def test_resource_version_expires_only_when_its_events_are_evicted():
    watch_cache = make_cache(max_events=2)
    watch_cache.apply_changes([KeyChange(SECOND_KEY, b"", revision) for revision in (11, 12, 13)])
    assert [revision for _, _, revision in list_events_since(watch_cache, 11)] == [12, 13]
    with pytest.raises(LabApiError, match=r"too old resource version: 10 \(11\)"):
        watch_cache.wait_for_events(10, 0)


def test_watch_from_a_future_revision_gets_only_later_events():
    watch_cache = make_cache()
    watch_cache.apply_changes([KeyChange(SECOND_KEY, b"", 11)])
    assert list_events_since(watch_cache, 12) == []
    watch_cache.apply_changes([KeyChange(SECOND_KEY, b"", 12), KeyChange(OTHER_NAMESPACE_KEY, b"", 13)])
    assert list_events_since(watch_cache, 12) == [("ADDED", "y", 13)]


def test_waiting_watcher_wakes_up_on_a_new_event_or_when_the_cache_closes():
    watch_cache = make_cache()
    threading.Timer(0.05, watch_cache.apply_changes, ([KeyChange(SECOND_KEY, b"", 11)],)).start()
    assert len(watch_cache.wait_for_events(10, 30)) == 1
    threading.Timer(0.05, watch_cache.close).start()
    assert watch_cache.wait_for_events(11, 30) == []


class FakeMemberMonitor:
    """Two members, one of which can be frozen. Each new watch gets the next of the given responses."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, *responses: etcd_watch.WatchEvents | None) -> None:
        self.responses, self.frozen, self.list_count = list(responses), "", 0
        self.watch_requests: list[tuple[str, int]] = []
        monkeypatch.setattr(configmaps, "fetch_configmaps", self.fetch_configmaps)
        monkeypatch.setattr(etcd_watch, "watch_range", self.watch)
        nodes: Any = [SimpleNamespace(name=name) for name in "ab"]
        self.updater = WatchCacheUpdater(cast(LabMemberMonitor, self), lambda: nodes)

    def is_healthy(self, name: str) -> bool:
        return name != self.frozen

    def fetch_configmaps(self, monitor: Any, node: Any, query: Any) -> Any:
        self.list_count += 1
        return {}, 10 * self.list_count

    def watch(self, node: Any, key: bytes, end: bytes, start: int, silence: float) -> Iterator[Any]:
        self.watch_requests.append((node.name, start))
        yield self.responses.pop(0) if self.responses else None
        while True:
            time.sleep(0.01)
            yield None


def test_cache_resumes_on_another_member_when_the_watched_member_freezes(monkeypatch):
    members = FakeMemberMonitor(monkeypatch, etcd_watch.WatchEvents((KeyChange(SECOND_KEY, b"", 12),)))
    watch_cache = members.updater.wait_for_cache(5)
    assert len(watch_cache.wait_for_events(10, 5)) == 1
    members.frozen = first = members.watch_requests[0][0]
    poll_until(lambda: len(members.watch_requests) == 2)
    assert members.watch_requests == [(first, 11), ("b" if first == "a" else "a", 13)]
    # No watcher was disconnected
    assert members.updater.wait_for_cache(0) is watch_cache and members.list_count == 1
    members.updater.close()
    assert watch_cache.is_closed


def test_compaction_in_etcd_makes_the_cache_relist_and_expire_old_watches(monkeypatch):
    members = FakeMemberMonitor(monkeypatch, etcd_watch.WatchEvents((), "compacted at revision 15"))
    poll_until(lambda: members.list_count == 2)
    watch_cache = members.updater.wait_for_cache(5)
    with pytest.raises(LabApiError, match=r"too old resource version: 10 \(20\)"):
        watch_cache.wait_for_events(10, 0)
    poll_until(lambda: [start for _, start in members.watch_requests] == [11, 21])
    members.updater.close()
    with pytest.raises(LabApiError, match="initializing"):
        members.updater.wait_for_cache(0)


def test_get_of_one_configmap_reads_only_its_key():
    """A read of all of them times out with a database of 2 GB."""
    ranges = []

    def post(name, path, body):
        ranges.append([base64.b64decode(body[field]) for field in ("key", "range_end")])
        return {"header": {"revision": "10"}, "kvs": [{"key": body["key"], "mod_revision": "5"}]}

    monitor = SimpleNamespace(post=post, is_healthy=lambda name: True, wait_for_quorum=lambda timeout: True)
    objects: Any = SimpleNamespace(monitor=monitor, layout=SimpleNamespace(nodes=[SimpleNamespace(name="a")]))
    found = watches.WatchManager(objects).get_configmap(ConfigMapQuery("shop", "one"))
    assert found["metadata"]["name"] == "one" and ranges == [[FIRST_KEY, b""]]


def collect_watch_events(watch_cache: WatchCache, **query: str) -> list[Any]:
    return list(watches.start_watch(watch_cache, query, lambda item: True))


def test_watch_ends_when_its_cache_closes():
    watch_cache = make_cache()
    threading.Timer(0.05, watch_cache.close).start()
    assert [event for event in collect_watch_events(watch_cache, resourceVersion="10") if event] == []


def test_watch_from_an_expired_version_gets_an_error_event():
    (error,) = collect_watch_events(make_cache(), resourceVersion="3")
    assert error["type"] == "ERROR"
    assert error["object"] == {
        "kind": "Status",
        "apiVersion": "v1",
        "metadata": {},
        "status": "Failure",
        "message": "too old resource version: 3 (10)",
        "reason": "Expired",
        "code": 410,
    }


@pytest.mark.parametrize("since", ["", "0"])
def test_watch_without_a_resource_version_starts_with_the_existing_objects(since):
    first = next(watches.start_watch(make_cache(), {"resourceVersion": since}, lambda item: True))
    assert first is not None and (first["type"], first["object"]["kind"]) == ("ADDED", "ConfigMap")


@pytest.mark.parametrize(
    ("query", "reason"),
    [
        ({"resourceVersion": "abc"}, "BadRequest"),
        ({"timeoutSeconds": "-1"}, "BadRequest"),
        ({"sendInitialEvents": "true"}, "Invalid"),
    ],
)
def test_invalid_watch_parameters_are_rejected_before_the_watch_starts(query, reason):
    with pytest.raises(LabApiError) as caught:
        watches.start_watch(make_cache(), query, lambda item: True)
    assert caught.value.reason == reason


@pytest.mark.parametrize(
    ("query", "expected"),
    [({}, False), ({"watch": "0"}, False), ({"watch": "False"}, False), ({"watch": "1"}, True),
     ({"watch": "true"}, True), ({"watch": ""}, True)],
)  # fmt: skip
def test_watch_query_parameter_decides_whether_a_request_is_a_watch(query, expected):
    assert watches.is_watch_request(query) is expected


def test_watch_over_the_limit_is_rejected_until_a_slot_is_free():
    server: Any = watches.WatchManager(SimpleNamespace())
    with contextlib.ExitStack() as held:
        for _ in range(watches.MAX_WATCHES):
            held.enter_context(server.reserve_slot())
        with pytest.raises(LabApiError) as caught, server.reserve_slot():
            pass
        assert caught.value.code == HTTPStatus.TOO_MANY_REQUESTS
        assert caught.value.to_document()["details"] == {"retryAfterSeconds": 1}
    with server.reserve_slot():
        pass


def test_request_before_the_cache_is_ready_fails_with_a_too_many_requests_error():
    server: Any = watches.WatchManager(SimpleNamespace())
    with pytest.raises(LabApiError) as caught:
        server.get_cache()
    assert caught.value.reason == "TooManyRequests"
