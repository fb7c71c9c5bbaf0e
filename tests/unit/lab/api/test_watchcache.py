"""The watch cache of the lab's API: what it keeps from etcd, and what it serves to lists and watches."""

from __future__ import annotations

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
from tests.waiting import until

ONE, TWO, OTHER = (f"/kubernetes.io/configmaps/{name}".encode() for name in ("shop/one", "shop/two", "x/y"))


def cache(revision: int = 10, kept: int = 100) -> WatchCache:
    return WatchCache({ONE: configmaps.build_configmap(ONE, b"1", 5)}, revision, kept)


def told(known: WatchCache, seen: int) -> list[tuple[str, str, int]]:
    return [
        (one.type, one.object["metadata"]["name"], one.revision) for one in known.wait_for_events(seen, 0)
    ]


@pytest.mark.parametrize(
    ("path", "wanted"),
    [
        ("/api/v1/configmaps", ConfigMapQuery("", "")),
        ("/api/v1/namespaces/shop/configmaps", ConfigMapQuery("shop", "")),
        ("/api/v1/namespaces/shop/configmaps/one", ConfigMapQuery("shop", "one")),
        ("/api/v1/configmaps/one", None),
        ("/api/v1/namespaces/shop/configmaps/one/status", None),
        ("/api/v1/namespaces/openshift-etcd/pods", None),
    ],
)
def test_paths(path: str, wanted: ConfigMapQuery | None) -> None:
    assert configmaps.parse_configmap_path(path) == wanted


@pytest.mark.parametrize(
    ("key", "known"),
    [
        (ONE, True),
        (b"/kubernetes.io/configmaps/shop", False),
        (b"/kubernetes.io/configmaps/shop/", False),
        (b"/kubernetes.io/configmaps/shop/one/odd", False),
        (b"/kubernetes.io/secrets/shop/one", False),
        (b"shop/one", False),
    ],
)
def test_keys_of_objects(key: bytes, known: bool) -> None:
    assert configmaps.is_configmap_key(key) is known


def test_an_object_shows_that_its_value_changed() -> None:
    assert configmaps.build_configmap(ONE, b"value", 7) == {
        "metadata": {"name": "one", "namespace": "shop", "resourceVersion": "7"},
        "data": {"sha256": hashlib.sha256(b"value").hexdigest()},
    }


def line(**result: Any) -> bytes:
    return json.dumps({"result": {"header": {"revision": "9"}, **result}}).encode()


def test_answers_of_etcds_watch() -> None:
    key, value = base64.b64encode(ONE).decode(), base64.b64encode(b"v").decode()
    put = {"kv": {"key": key, "value": value, "mod_revision": "8", "create_revision": "3"}}
    gone = {"type": "DELETE", "kv": {"key": key, "mod_revision": "9"}}
    assert etcd_watch.parse_events(line(created=True)) == etcd_watch.WatchEvents(())
    assert etcd_watch.parse_events(line(events=[put, gone])).changes == (
        KeyChange(ONE, b"v", 8),
        KeyChange(ONE, None, 9),
    )
    compacted = etcd_watch.parse_events(line(canceled=True, compact_revision="77"))
    assert compacted.cancel_reason == "compacted at revision 77"
    for odd in (b"", b"{}", b'{"error": {"message": "context canceled"}}', line(events=[{}])):
        with pytest.raises(OSError):
            etcd_watch.parse_events(odd)


def test_events_in_their_order_and_the_objects_after_them() -> None:
    known = cache()
    known.apply_changes(
        [KeyChange(TWO, b"2", 11), KeyChange(ONE, b"x", 12), KeyChange(ONE + b"/odd", b"", 13)]
    )
    known.apply_changes([KeyChange(TWO, None, 14)])
    assert told(known, 10) == [("ADDED", "two", 11), ("MODIFIED", "one", 12), ("DELETED", "two", 14)]
    assert told(known, 12) == [("DELETED", "two", 14)]
    gone = known.wait_for_events(12, 0)[0].object
    assert gone["metadata"]["resourceVersion"] == "14"
    # its last state before the deletion
    assert gone["data"] == configmaps.build_configmap(TWO, b"2", 11)["data"]
    found, revision = known.list_objects()
    assert ([item["metadata"]["resourceVersion"] for item in found], revision) == (["12"], 14)


def test_what_came_before_the_list_is_expired() -> None:
    with pytest.raises(LabApiError) as refused:
        cache(revision=10).wait_for_events(9, 0)
    assert (refused.value.code, refused.value.reason) == (HTTPStatus.GONE, "Expired")
    assert refused.value.message == "too old resource version: 9 (10)"


def test_what_was_forgotten_is_expired_too_and_nothing_that_is_left() -> None:
    known = cache(kept=2)
    known.apply_changes([KeyChange(TWO, b"", revision) for revision in (11, 12, 13)])
    assert [revision for _, _, revision in told(known, 11)] == [12, 13]
    with pytest.raises(LabApiError, match=r"too old resource version: 10 \(11\)"):
        known.wait_for_events(10, 0)


def test_a_revision_that_is_yet_to_come_is_waited_for() -> None:
    known = cache()
    known.apply_changes([KeyChange(TWO, b"", 11)])
    assert told(known, 12) == []
    known.apply_changes([KeyChange(TWO, b"", 12), KeyChange(OTHER, b"", 13)])
    assert told(known, 12) == [("ADDED", "y", 13)]


def test_who_waits_is_told_at_once_of_events_and_of_the_end() -> None:
    known = cache()
    threading.Timer(0.05, known.apply_changes, ([KeyChange(TWO, b"", 11)],)).start()
    assert len(known.wait_for_events(10, 30)) == 1
    threading.Timer(0.05, known.close).start()
    assert known.wait_for_events(11, 30) == []


class Members:
    """Two members, one of which can be frozen. Each new watch gets the next of the given responses."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, *told: etcd_watch.WatchEvents | None) -> None:
        self.told, self.frozen, self.lists = list(told), "", 0
        self.asked: list[tuple[str, int]] = []
        monkeypatch.setattr(configmaps, "fetch_configmaps", self.listed)
        monkeypatch.setattr(etcd_watch, "watch_range", self.watch)
        nodes: Any = [SimpleNamespace(name=name) for name in "ab"]
        self.follower = WatchCacheUpdater(cast(LabMemberMonitor, self), lambda: nodes)

    def is_healthy(self, name: str) -> bool:
        return name != self.frozen

    def listed(self, monitor: Any, node: Any) -> Any:
        self.lists += 1
        return {"header": {"revision": str(10 * self.lists)}}

    def watch(self, node: Any, key: bytes, end: bytes, start: int, silence: float) -> Iterator[Any]:
        self.asked.append((node.name, start))
        yield self.told.pop(0) if self.told else None
        while True:
            time.sleep(0.01)
            yield None


def test_another_member_is_followed_from_there_when_one_is_frozen(monkeypatch: pytest.MonkeyPatch) -> None:
    members = Members(monkeypatch, etcd_watch.WatchEvents((KeyChange(TWO, b"", 12),)))
    known = members.follower.wait_for_cache(5)
    assert len(known.wait_for_events(10, 5)) == 1
    members.frozen = first = members.asked[0][0]
    until(lambda: len(members.asked) == 2)
    assert members.asked == [(first, 11), ("b" if first == "a" else "a", 13)]
    # No watcher was disconnected
    assert members.follower.wait_for_cache(0) is known and members.lists == 1
    members.follower.close()
    assert known.is_closed


def test_what_etcd_has_compacted_is_listed_anew_and_who_watches_hung_up(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    members = Members(monkeypatch, etcd_watch.WatchEvents((), "compacted at revision 15"))
    until(lambda: members.lists == 2)
    known = members.follower.wait_for_cache(5)
    with pytest.raises(LabApiError, match=r"too old resource version: 10 \(20\)"):
        known.wait_for_events(10, 0)
    until(lambda: [start for _, start in members.asked] == [11, 21])
    members.follower.close()
    with pytest.raises(LabApiError, match="initializing"):
        members.follower.wait_for_cache(0)


def events(known: WatchCache, **query: str) -> list[Any]:
    return list(watches.start_watch(known, query, lambda item: True))


def test_a_watch_ends_with_its_cache() -> None:
    known = cache()
    threading.Timer(0.05, known.close).start()
    assert [event for event in events(known, resourceVersion="10") if event] == []


def test_a_watch_of_the_past_is_told_by_an_event() -> None:
    (error,) = events(cache(), resourceVersion="3")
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
def test_a_watch_from_nowhere_begins_with_what_is_there(since: str) -> None:
    first = next(watches.start_watch(cache(), {"resourceVersion": since}, lambda item: True))
    assert first is not None and (first["type"], first["object"]["kind"]) == ("ADDED", "ConfigMap")


@pytest.mark.parametrize(
    ("query", "reason"),
    [
        ({"resourceVersion": "abc"}, "BadRequest"),
        ({"timeoutSeconds": "-1"}, "BadRequest"),
        ({"sendInitialEvents": "true"}, "Invalid"),
    ],
)
def test_what_is_not_understood_is_refused_before_the_watch(query: dict[str, str], reason: str) -> None:
    with pytest.raises(LabApiError) as refused:
        watches.start_watch(cache(), query, lambda item: True)
    assert refused.value.reason == reason


@pytest.mark.parametrize(
    ("query", "wanted"),
    [({}, False), ({"watch": "0"}, False), ({"watch": "False"}, False), ({"watch": "1"}, True),
     ({"watch": "true"}, True), ({"watch": ""}, True)],
)  # fmt: skip
def test_what_is_a_watch(query: dict[str, str], wanted: bool) -> None:
    assert watches.is_watch_request(query) is wanted


def test_there_is_room_for_some_watches_and_for_more_when_one_ends() -> None:
    server: Any = watches.WatchManager(SimpleNamespace())  # type: ignore[arg-type]
    with contextlib.ExitStack() as held:
        for _ in range(watches.MAX_WATCHES):
            held.enter_context(server.reserve_slot())
        with pytest.raises(LabApiError) as refused, server.reserve_slot():
            pass
        assert refused.value.code == HTTPStatus.TOO_MANY_REQUESTS
        assert refused.value.to_document()["details"] == {"retryAfterSeconds": 1}
    with server.reserve_slot():
        pass


def test_who_comes_while_etcd_is_not_listed_is_to_come_again() -> None:
    server: Any = watches.WatchManager(SimpleNamespace())  # type: ignore[arg-type]
    with pytest.raises(LabApiError) as refused:
        server.get_cache()
    assert refused.value.reason == "TooManyRequests"
