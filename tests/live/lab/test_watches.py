"""Watches on the lab's API: events for changes in its etcd, and responses to outdated revisions."""

import base64
import itertools
import json
import time
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace
from typing import Any

import pytest

from etcdtui.lab import paths
from etcdtui.lab.api import configmaps
from etcdtui.lab.members import MemberGateway
from tests.live.lab_client import LabClient
from tests.live.labs import Lab
from tests.live.reflector import CONFIGMAPS, ApiConnection, Reflector, get_object_key, list_current_objects
from tests.support.waiting import HANG_SECONDS, assert_does_not_hang, poll_until

pytestmark = pytest.mark.live

NODE = "masternode1"
KEY_PREFIX = "/kubernetes.io/configmaps"
API_SERVERS = "/apis/operator.openshift.io/v1/kubeapiservers/cluster"


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    """A lab with a single member and no keys, so that only the tests write to it."""
    with Lab(nodes=1, keys=0, pace=0.2) as running, Reflector(running):
        yield running
        # An open watch must not delay the shutdown.
        with assert_does_not_hang():
            running.close()


@pytest.fixture
def api(lab: Lab) -> Iterator[ApiConnection]:
    connection = ApiConnection(lab)
    yield connection
    connection.close()


class EtcdWriter:
    """Writes to the member through its gateway, because ssh and etcdctl would dominate the test time."""

    def __init__(self, lab: Lab) -> None:
        ports = json.loads(lab.run_action("status"))["nodes"][NODE]
        node = paths.make_numbered_node(lab.directory, 1, (ports["client_port"], 0, 0, ports["ssh_port"]))
        self._gateway = MemberGateway(node, 5.0)

    def put(self, key: str, value: str = "1") -> int:
        return self._revision("put", {"key": _b64(key), "value": _b64(value)})

    def delete(self, key: str) -> int:
        return self._revision("deleterange", {"key": _b64(key)})

    def compact(self, revision: int) -> None:
        self._gateway.post("/v3/kv/compaction", {"revision": str(revision)})

    def post(self, path: str, body: dict[str, Any]) -> dict[str, Any]:
        return self._gateway.post(path, body)

    def _revision(self, operation: str, body: dict[str, Any]) -> int:
        return int(self._gateway.post(f"/v3/kv/{operation}", body)["header"]["revision"])

    def close(self) -> None:
        self._gateway.close()


def _b64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


@pytest.fixture
def etcd(lab: Lab) -> Iterator[EtcdWriter]:
    writer = EtcdWriter(lab)
    yield writer
    writer.close()


def read_revision(api: ApiConnection) -> int:
    status, answer = api.get_json(CONFIGMAPS)
    assert status == 200, answer
    return int(answer["metadata"]["resourceVersion"])


def read_first_events(count: int, lab: Lab, path: str, **query: int) -> list[Any]:
    """Return the first events of a watch, and close it."""
    api = ApiConnection(lab)
    events = list(itertools.islice(api.watch(path, **query), count))
    api.close()
    return events


def list_types_and_names(events: Iterable[Any]) -> list[tuple[str, str]]:
    return [(event["type"], event["object"]["metadata"]["name"]) for event in events]


def test_writes_to_etcd_appear_as_watch_events(lab: Lab, api: ApiConnection, etcd: EtcdWriter) -> None:
    start_revision = read_revision(api)
    etcd.put(f"{KEY_PREFIX}/shop/one", "1")
    etcd.put(f"{KEY_PREFIX}/shop/one", "2")
    etcd.put(f"{KEY_PREFIX}/store/two", "1")
    etcd.delete(f"{KEY_PREFIX}/shop/one")
    etcd.put(f"{KEY_PREFIX}/shop/one/odd")
    etcd.put(KEY_PREFIX)
    etcd.put(f"{KEY_PREFIX}/shop/last")
    events = read_first_events(5, lab, CONFIGMAPS, resourceVersion=start_revision)
    assert [(e["type"], get_object_key(e["object"])) for e in events] == [
        ("ADDED", "shop/one"), ("MODIFIED", "shop/one"), ("ADDED", "store/two"), ("DELETED", "shop/one"),
        ("ADDED", "shop/last"),
    ]  # fmt: skip
    versions = [int(event["object"]["metadata"]["resourceVersion"]) for event in events]
    assert versions == [
        start_revision + 1,
        start_revision + 2,
        start_revision + 3,
        start_revision + 4,
        start_revision + 7,
    ]
    digests = [event["object"]["data"]["sha256"] for event in events]
    assert digests[0] == digests[2] != digests[1] == digests[3]
    # Without a revision, a watch starts with the existing objects.
    assert list_types_and_names(read_first_events(1, lab, "/api/v1/namespaces/store/configmaps")) == [
        ("ADDED", "two")
    ]
    etcd.put("/elsewhere")
    status, listed = api.get_json("/api/v1/namespaces/store/configmaps")
    assert status == 200 and [get_object_key(item) for item in listed["items"]] == ["store/two"]
    assert listed["metadata"]["resourceVersion"] == str(
        start_revision + 8
    )  # etcd's own, not that of the last change
    status, config_map = api.get_json("/api/v1/namespaces/store/configmaps/two")
    assert (status, config_map["kind"], config_map["data"]) == (200, "ConfigMap", {"sha256": digests[2]})
    assert api.get_json("/api/v1/namespaces/store/configmaps/one")[0] == 404
    assert LabClient(lab).request("DELETE", "/api/v1/namespaces/store/configmaps/two")[0] == 405


def test_list_in_pages_has_its_namespace_at_the_first_revision(etcd: EtcdWriter, monkeypatch) -> None:
    monkeypatch.setattr(configmaps, "PAGE_KEYS", 2)
    keys = [f"{KEY_PREFIX}/paged/{name}" for name in ("a", "aa", "ab", "b", "c")]
    neighbors = [f"{KEY_PREFIX}/{namespace}/a" for namespace in ("page", "paged-too", "paged0")]
    written_at = max(map(etcd.put, keys + neighbors))

    def post(name, path, body):
        response = etcd.post(path, body)
        assert len(response["kvs"]) <= 2
        etcd.put(f"{KEY_PREFIX}/paged/late")
        return response

    monitor, node = SimpleNamespace(post=post), SimpleNamespace(name=NODE)
    found, revision = configmaps.fetch_configmaps(monitor, node, configmaps.ConfigMapQuery("paged", ""))
    assert [key.decode() for key in found] == keys and revision == written_at


def test_watch_delivers_matching_events_and_ends_at_its_timeout(
    lab: Lab, api: ApiConnection, etcd: EtcdWriter
) -> None:
    start_revision = read_revision(api)
    path, wanted = "/api/v1/namespaces/shop/configmaps", "metadata.name=wanted"
    assert list(api.watch(path, resourceVersion=start_revision, timeoutSeconds=1, fieldSelector=wanted)) == []
    events = api.watch(
        path, resourceVersion=start_revision, timeoutSeconds=HANG_SECONDS, fieldSelector=wanted
    )
    etcd.put(f"{KEY_PREFIX}/shop/unwanted")
    etcd.put(f"{KEY_PREFIX}/shop/wanted")
    assert list_types_and_names(itertools.islice(events, 1)) == [("ADDED", "wanted")]


def test_watch_from_a_future_revision_waits_and_silently_skips_earlier_events(
    lab: Lab, api: ApiConnection, etcd: EtcdWriter
) -> None:
    above = read_revision(api) + 20
    late, between = ApiConnection(lab), ApiConnection(lab)
    with ThreadPoolExecutor(1) as pool:
        events = late.watch(resourceVersion=above, timeoutSeconds=HANG_SECONDS)
        future = pool.submit(lambda: list_types_and_names(itertools.islice(events, 20)))
        time.sleep(0.5)
        assert not future.done()  # it is not refused
        lab.run_action("more-keys")
        received = future.result()
    refused, answer = between.get_json(CONFIGMAPS, resourceVersion=above + 1000)
    assert len(list_current_objects(lab, "/api/v1/namespaces/shop-production/configmaps")) == 40
    assert [name for _, name in received] == [f"late-order-{number:03d}" for number in range(20, 40)]
    # Unlike a watch, a list request reports the error.
    assert (refused, answer["reason"]) == (504, "Timeout")
    assert answer["message"] == f"Timeout: Too large resource version: {above + 1000}, current: {above + 20}"
    assert answer["details"]["causes"][0]["reason"] == "ResourceVersionTooLarge"
    assert answer["details"]["retryAfterSeconds"] == 1
    late.close()
    between.close()


def test_watcher_resumes_without_relisting_after_an_api_restart(lab: Lab, etcd: EtcdWriter) -> None:
    with Reflector(lab) as reflector:
        lab.run_action("api-down")
        lab.run_action("api-up")
        poll_until(lambda: reflector.watches == 2)
        etcd.put(f"{KEY_PREFIX}/shop/after-it")
        poll_until(lambda: "shop/after-it" in reflector.items)
        assert reflector.relists == 0 and reflector.items == list_current_objects(lab)


def test_watcher_relists_after_writes_during_an_api_outage(lab: Lab, etcd: EtcdWriter) -> None:
    with Reflector(lab) as reflector:
        before = reflector.last_revision
        lab.run_action("api-down")
        etcd.put(f"{KEY_PREFIX}/shop/meanwhile")
        lab.run_action("api-up")
        poll_until(lambda: reflector.relists == 1)
        assert "shop/meanwhile" in reflector.items and reflector.items == list_current_objects(lab)
        api = ApiConnection(lab)
        (refused,) = api.watch(resourceVersion=before)
        api.close()
        message = f"too old resource version: {before} ({reflector.last_revision})"
        assert refused["type"] == "ERROR" and refused["object"]["message"] == message
        assert (refused["object"]["code"], refused["object"]["reason"]) == (410, "Expired")


def test_watcher_relists_after_a_compaction_and_an_etcd_restart(lab: Lab, etcd: EtcdWriter) -> None:
    with Reflector(lab) as reflector:
        for _ in range(3):
            now = etcd.put("/elsewhere")
        etcd.compact(now)
        assert reflector.relists == 0  # the API server's own watch has missed nothing yet
        lab.run_action("stop", NODE)
        lab.run_action("start", NODE)
        poll_until(lambda: reflector.relists == 1)
        assert reflector.items == list_current_objects(lab) and reflector.last_revision == str(now)


def test_api_server_rollout_disconnects_watchers(lab: Lab, api: ApiConnection, etcd: EtcdWriter) -> None:
    with Reflector(lab) as reflector:
        assert reflector.watches == 1
        LabClient(lab).patch(API_SERVERS, {"forceRedeploymentReason": f"test-{time.time()}"})
        poll_until(lambda: reflector.watches == 2)
        etcd.put(f"{KEY_PREFIX}/shop/rolled-out")
        poll_until(lambda: "shop/rolled-out" in reflector.items)
