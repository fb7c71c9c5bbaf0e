"""Recovering samples through the lab's API: what it accepts and refuses, and what its controller adds."""

from collections.abc import Callable
from typing import Any

import pytest

from etcdtui.lab.api import configmaps, samples
from etcdtui.lab.api.sample_writes import create_sample, patch_sample
from etcdtui.lab.api.writes import MERGE_PATCH_TYPE
from etcdtui.lab.metadata import Document
from etcdtui.lab.object_changes import apply_merge_patch
from etcdtui.lab.object_store import LabApiError
from etcdtui.lab.operators.workloads import WorkloadController
from etcdtui.lab.protobuf import decode_object
from etcdtui.lab.sample_keys import NAMESPACE_TO_DELETE, delete_namespace, generate_entries
from etcdtui.lab.sample_objects import KINDS_BY_NAME, SAMPLE_KINDS
from etcdtui.lab.sample_recovery import decode_deletable_samples, find_recovered_keys
from etcdtui.lab.sample_store import SampleStore
from tests.support.labs.memory_etcd import MemoryEtcd

NO_SPACE = "etcdserver: mvcc: database space exceeded"
OWNER = {"apiVersion": "v1", "kind": "Service", "name": "shop", "uid": "1"}


class DeletedShop:
    """A lab's etcd after the namespace was deleted. ``backup`` holds the namespace's objects by key."""

    def __init__(self) -> None:
        self.etcd = MemoryEtcd(generate_entries(99))
        self.store = SampleStore(self.etcd.post)
        self.controller = WorkloadController(self.store)
        self.backup = decode_deletable_samples(self.etcd.values)
        delete_namespace(self.etcd.post)

    def get_original(self, kind: str) -> Document:
        return next(body for body in self.backup.values() if body["kind"] == kind)

    def create(self, kind: str, changes: Document | None = None, *, dry_run: bool = False) -> Document:
        body = apply_merge_patch(self.get_original(kind), changes or {})
        return create_sample(self.store, make_target(kind), body, "etcdtui", dry_run=dry_run)

    def patch(self, kind: str, patch: Any, *, dry_run: bool = False) -> Document:
        target = make_target(kind, self.get_original(kind)["metadata"]["name"])
        return patch_sample(self.store, target, patch, MERGE_PATCH_TYPE, dry_run=dry_run)

    def list_objects(self, kind: str) -> list[Document]:
        return self.store.list_objects(KINDS_BY_NAME[kind], NAMESPACE_TO_DELETE)[0]

    def run_controller(self) -> None:
        self.controller.notify(NAMESPACE_TO_DELETE)
        self.controller.sync_pending()

    def list_lost_kinds(self) -> set[str]:
        recovered_keys = find_recovered_keys(self.backup, decode_deletable_samples(self.etcd.values))
        return {body["kind"] for key, body in self.backup.items() if key not in recovered_keys}

    def assert_refused(self, write: Callable[[], object], code: int, reason: str) -> LabApiError:
        values = dict(self.etcd.values)
        with pytest.raises(LabApiError) as raised:
            write()
        assert (raised.value.code, raised.value.reason) == (code, reason)
        assert self.etcd.values == values
        return raised.value


def make_target(kind: str, name: str = "") -> samples.SampleTarget:
    return samples.SampleTarget(KINDS_BY_NAME[kind], "" if kind == "Namespace" else NAMESPACE_TO_DELETE, name)


@pytest.fixture
def shop() -> DeletedShop:
    """The namespace exists again, but is empty."""
    deleted_shop = DeletedShop()
    deleted_shop.create("Namespace")
    return deleted_shop


@pytest.mark.parametrize("kind", [kind.kind for kind in SAMPLE_KINDS if kind.kind != "Namespace"])
def test_created_object_is_stored_under_its_old_key_with_a_new_uid(shop, kind):
    original, created = shop.get_original(kind), shop.create(kind)
    assert shop.list_objects(kind) == [created]
    (key,) = (key for key, body in shop.backup.items() if body is original)
    stored = decode_object(shop.etcd.values[key])
    assert stored["metadata"]["uid"] == created["metadata"]["uid"] != original["metadata"]["uid"]
    assert [stored.get(field) for field in ("spec", "data")] == [
        original.get(field) for field in ("spec", "data")
    ]
    assert [entry["manager"] for entry in stored["metadata"]["managedFields"]] == ["etcdtui"]


def test_status_of_a_created_object_is_dropped(shop):
    assert shop.create("Deployment")["status"] == {}
    assert shop.create("Pod")["status"] == {"phase": "Pending"}


def test_dry_runs_store_nothing(shop):
    shop.create("Secret")
    values = dict(shop.etcd.values)
    assert "resourceVersion" not in shop.create("Service", dry_run=True)["metadata"]
    patched = shop.patch("Secret", {"metadata": {"ownerReferences": [OWNER]}}, dry_run=True)
    assert patched["metadata"]["ownerReferences"] == [OWNER]
    assert shop.etcd.values == values


@pytest.mark.parametrize("dry_run", [False, True])
def test_creation_in_a_missing_namespace_or_of_a_taken_name_is_refused(dry_run):
    shop = DeletedShop()
    shop.assert_refused(lambda: shop.create("Secret", dry_run=dry_run), 404, "NotFound")
    for kind in ("Namespace", "Secret"):
        shop.create(kind)
    shop.assert_refused(lambda: shop.create("Secret", dry_run=dry_run), 409, "AlreadyExists")
    shop.assert_refused(lambda: shop.create("Namespace", dry_run=dry_run), 409, "AlreadyExists")


def test_creation_that_loses_a_race_does_not_overwrite_the_winner(shop):
    shop.etcd.before_write = lambda: shop.create("ConfigMap", {"data": {"winner": "yes"}})
    with pytest.raises(LabApiError, match="already exists"):
        shop.create("ConfigMap")
    assert shop.list_objects("ConfigMap")[0]["data"]["winner"] == "yes"


@pytest.mark.parametrize(
    ("kind", "changes", "code", "reason"),
    [
        ("Secret", {"metadata": {"resourceVersion": "5"}}, 400, "BadRequest"),
        ("Secret", {"metadata": {"namespace": "shop-staging"}}, 400, "BadRequest"),
        ("Secret", {"metadata": None}, 400, "BadRequest"),
        ("Secret", {"kind": "ConfigMap"}, 400, "BadRequest"),
        ("Secret", {"data": {"password": "<masked>"}}, 400, "BadRequest"),
        ("Secret", {"metadata": {"name": "../other"}}, 422, "Invalid"),
        ("Secret", {"metadata": {"name": None}}, 422, "Invalid"),
        ("Secret", {"metadata": {"labels": {"app": "two words"}}}, 422, "Invalid"),
        ("Secret", {"metadata": {"ownerReferences": [{**OWNER, "uid": ""}]}}, 422, "Invalid"),
        ("ConfigMap", {"data": {"a/b": ""}}, 422, "Invalid"),
        ("ConfigMap", {"data": ["a"]}, 400, "BadRequest"),
        ("Deployment", {"spec": {"replicas": "3"}}, 400, "BadRequest"),
        ("Deployment", {"spec": {"replicas": -1}}, 400, "BadRequest"),
        ("Deployment", {"spec": {"replicas": 1000}}, 422, "Invalid"),
        ("Deployment", {"spec": {"paused": True}}, 422, "Invalid"),
        ("Deployment", {"spec": {"selector": {"matchLabels": {"app": "other"}}}}, 422, "Invalid"),
        ("Deployment", {"spec": None}, 422, "Invalid"),
        ("Pod", {"spec": {"containers": [{"name": "shop"}]}}, 422, "Invalid"),
        ("Service", {"spec": {"ports": [{"port": 70000}]}}, 422, "Invalid"),
        ("Service", {"spec": {"ports": [{"port": 80}, {"name": "b", "port": 81}]}}, 422, "Invalid"),
        ("Service", {"spec": {"ports": [{"name": "NOT valid", "port": 80}]}}, 422, "Invalid"),
        ("Service", {"spec": {"ports": [{"name": name, "port": 80} for name in "ab"]}}, 422, "Invalid"),
        *(
            ("Pod", {"spec": {"containers": [{"name": "shop", "image": "shop", **fields}]}}, 422, "Invalid")
            for fields in (
                {"image": " shop "},
                {"env": [{"name": "a=b"}]},
                {"ports": [{"name": "longer-than-fifteen", "containerPort": 80}]},
            )
        ),
        ("ConfigMap", {"metadata": {"annotations": {"a": "x" * (256 << 10)}}}, 422, "Invalid"),
        ("Namespace", {"metadata": {"name": "other"}}, 405, "MethodNotAllowed"),
    ],
)
def test_invalid_or_unsupported_object_is_refused(shop, kind, changes, code, reason):
    shop.assert_refused(lambda: shop.create(kind, changes), code, reason)


def test_error_of_a_full_database_reaches_the_client(shop):
    shop.etcd.write_error = NO_SPACE
    assert shop.assert_refused(lambda: shop.create("Secret"), 500, "InternalError").message == NO_SPACE


def test_patch_restores_field_managers_and_owners(shop):
    created = shop.create("Secret")["metadata"]
    restored = {
        "managedFields": shop.get_original("Secret")["metadata"]["managedFields"],
        "ownerReferences": [OWNER],
    }
    preconditions = {"uid": created["uid"], "resourceVersion": created["resourceVersion"]}
    patched = shop.patch("Secret", {"metadata": {**restored, **preconditions}})
    assert patched["metadata"] == {**created, **restored, "resourceVersion": str(shop.etcd.revision)}
    assert shop.list_objects("Secret") == [patched]


def test_patch_with_invalid_field_managers_changes_nothing(shop):
    created = shop.create("Secret")
    assert shop.patch("Secret", {"metadata": {"managedFields": [{"manager": "helm"}]}}) == created


@pytest.mark.parametrize(
    ("patch", "code", "reason"),
    [
        ({"metadata": {"resourceVersion": "1", "ownerReferences": [OWNER]}}, 409, "Conflict"),
        ({"metadata": {"uid": "old", "ownerReferences": [OWNER]}}, 409, "Conflict"),
        ({"metadata": {"name": "other"}}, 400, "BadRequest"),
        ({"metadata": {"ownerReferences": [{**OWNER, "controller": True}] * 2}}, 422, "Invalid"),
        ({"spec": {"replicas": 1}}, 422, "Invalid"),
        ([], 400, "BadRequest"),
    ],
)
def test_stale_or_unsupported_patch_is_refused(shop, patch, code, reason):
    shop.assert_refused(lambda: shop.patch("Deployment", patch), 404, "NotFound")
    shop.create("Deployment")
    shop.assert_refused(lambda: shop.patch("Deployment", patch), code, reason)


def test_patch_keeps_a_concurrent_write_of_the_controller(shop):
    shop.create("Deployment")
    shop.etcd.before_write = shop.run_controller
    patched = shop.patch("Deployment", {"metadata": {"ownerReferences": [OWNER]}})
    assert (patched["status"]["readyReplicas"], patched["metadata"]["ownerReferences"]) == (3, [OWNER])


@pytest.mark.parametrize(
    "path",
    [
        "/api/v1/namespaces/openshift-etcd/pods",
        "/api/v1/namespaces/default/secrets/login",
        "/api/v1/namespaces/shop-production/persistentvolumeclaims",
        "/api/v1/namespaces/shop-production/pods/web/exec",
        "/apis/apps/v1/deployments",
    ],
)
def test_other_namespaces_and_kinds_are_not_samples(path):
    assert samples.parse_sample_path(path) is None


def test_config_map_of_the_shop_is_served_with_its_stored_data():
    key, value = next(
        entry for entry in generate_entries(99) if f"configmaps/{NAMESPACE_TO_DELETE}" in entry[0]
    )
    assert configmaps.build_configmap(key.encode(), value, 7)["data"] == decode_object(value)["data"]


def test_controller_creates_the_old_replica_set_and_new_pods_once(shop):
    deployment = shop.create("Deployment")
    shop.run_controller()
    (replica_set,) = (body["metadata"] for body in shop.list_objects("ReplicaSet"))
    assert replica_set["name"] == shop.get_original("ReplicaSet")["metadata"]["name"]
    assert replica_set["ownerReferences"][0]["uid"] == deployment["metadata"]["uid"]
    pods = [body["metadata"] for body in shop.list_objects("Pod")]
    assert [pod["ownerReferences"][0]["uid"] for pod in pods] == [replica_set["uid"]] * 3
    assert not {pod["name"] for pod in pods} & {body["metadata"]["name"] for body in shop.backup.values()}
    revision = shop.etcd.revision
    shop.run_controller()
    assert shop.etcd.revision == revision


def test_controller_adopts_a_replica_set_that_was_recovered_first(shop):
    shop.create("ReplicaSet", {"metadata": {"ownerReferences": None}})
    deployment = shop.create("Deployment")
    shop.run_controller()
    (replica_set,) = shop.list_objects("ReplicaSet")
    assert replica_set["metadata"]["ownerReferences"][0]["uid"] == deployment["metadata"]["uid"]
    assert len(shop.list_objects("Pod")) == 3


def test_controller_does_not_adopt_a_replica_set_that_has_another_owner(shop):
    owners = shop.create("ReplicaSet")["metadata"]["ownerReferences"]
    shop.create("Deployment")
    shop.run_controller()
    assert [body["metadata"]["ownerReferences"] for body in shop.list_objects("ReplicaSet")] == [owners]


def test_controller_continues_once_etcd_accepts_writes_again(shop):
    shop.create("Deployment")
    shop.etcd.write_error = NO_SPACE
    shop.run_controller()
    assert not shop.list_objects("ReplicaSet")
    shop.etcd.write_error = ""
    shop.controller.sync_pending()
    assert len(shop.list_objects("Pod")) == 3


def test_namespace_counts_as_recovered_only_when_all_lasting_objects_are_back_unchanged():
    shop = DeletedShop()
    assert shop.list_lost_kinds() == {kind.kind for kind in SAMPLE_KINDS}
    for kind in ("Namespace", "Secret", "ConfigMap", "Service", "Deployment"):
        for body in (body for body in shop.backup.values() if body["kind"] == kind):
            create_sample(shop.store, make_target(kind), body, "etcdtui", dry_run=False)
    assert shop.list_lost_kinds() == {"ReplicaSet", "Pod", "Event", "Lease"}
    shop.run_controller()
    assert not shop.list_lost_kinds()
    shop.store.replace({**shop.list_objects("Secret")[0], "data": {}})
    assert shop.list_lost_kinds() == {"Secret", "Event", "Lease"}
