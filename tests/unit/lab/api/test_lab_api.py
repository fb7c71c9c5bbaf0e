"""Writes to the lab's API: patches, resource versions, and the requests that a real server rejects."""

import time
from dataclasses import replace
from functools import partial
from http import HTTPStatus
from types import SimpleNamespace
from typing import Any

import pytest

from etcdtui.lab.api import resources, writes
from etcdtui.lab.metadata import Document
from etcdtui.lab.object_changes import apply_merge_patch
from etcdtui.lab.object_store import LabApiError, LabObjectStore
from etcdtui.lab.operators.machine_api import SimulatedMachineApi
from etcdtui.lab.operators.provisioning.machines import FINALIZER
from etcdtui.lab.releases import DEFAULT_RELEASE
from etcdtui.lab.timing import LabDelays


def make_stored_resource(path: str) -> resources.ServedResource:
    """Return the resource served from the object store alone, so that it needs no running lab."""
    resource = resources.RESOURCES_BY_PATH[path]
    return replace(resource, list_objects=partial(resources.list_stored_objects, resource.name))


ETCDS = make_stored_resource("/apis/operator.openshift.io/v1/etcds")
NODES = make_stored_resource("/api/v1/nodes")
SECRETS = make_stored_resource("/api/v1/namespaces/openshift-etcd/secrets")
PODS = resources.RESOURCES_BY_PATH["/api/v1/namespaces/openshift-etcd/pods"]
MACHINES = make_stored_resource(
    "/apis/machine.openshift.io/v1beta1/namespaces/openshift-machine-api/machines"
)
CSRS = make_stored_resource("/apis/certificates.k8s.io/v1/certificatesigningrequests")


@pytest.fixture
def api_context() -> Any:
    store = LabObjectStore()
    store.create(ETCDS.name, {"metadata": {"name": "cluster"}, "spec": {"forceRedeploymentReason": ""}})
    store.create(NODES.name, {"metadata": {"name": "masternode1"}, "spec": {"taints": []}})
    store.create(SECRETS.name, {"metadata": {"name": "etcd-peer-masternode1"}, "data": {}})
    store.create(CSRS.name, {"metadata": {"name": "csr-1"}, "spec": {"signerName": "x"}, "status": {}})
    hardware = SimpleNamespace(is_node_ready=bool)
    machines = SimulatedMachineApi("lab", store, hardware, DEFAULT_RELEASE, LabDelays(), time.time, str)
    return SimpleNamespace(store=store, machines=machines)


def make_machine(name: str = "lab-master-3", **metadata: Any) -> Document:
    role = {"machine.openshift.io/cluster-api-machine-role": "master"}
    return {
        "kind": "Machine",
        "apiVersion": "machine.openshift.io/v1beta1",
        "metadata": {"name": name, "labels": role, **metadata},
        "spec": {"providerSpec": {"value": {"kind": "AWSMachineProviderConfig"}}},
    }


def patch_object(
    context: Any, resource: resources.ServedResource, name: str, body: Any, **overrides: Any
) -> Document:
    options = {"part": "", "media": writes.MERGE_PATCH_TYPE, "dry": False, **overrides}
    return writes.update_object(
        context, resource, name, options["part"], body, options["media"], dry_run=options["dry"]
    )


@pytest.mark.parametrize(
    ("before", "patch", "after"),
    [
        ({"a": 1, "b": {"c": 2}}, {"b": {"d": 3}}, {"a": 1, "b": {"c": 2, "d": 3}}),
        ({"a": {"b": 1}}, {"a": None}, {}),
        ({"a": [1, 2]}, {"a": [3]}, {"a": [3]}),
        ({"a": 1}, {"a": {"b": {"c": None}}}, {"a": {"b": {}}}),
    ],
)
def test_merge_patch_merges_objects_replaces_lists_and_removes_nulls(before, patch, after):
    assert apply_merge_patch(before, patch) == after


def test_patches_turn_the_quorum_guard_off_and_on_and_raise_the_resource_version(api_context):
    off = {
        "spec": {"unsupportedConfigOverrides": {"useUnsupportedUnsafeNonHANonProductionUnstableEtcd": True}}
    }
    first = patch_object(api_context, ETCDS, "cluster", off)
    assert first["spec"]["unsupportedConfigOverrides"] and first["spec"]["forceRedeploymentReason"] == ""
    second = patch_object(api_context, ETCDS, "cluster", {"spec": {"unsupportedConfigOverrides": None}})
    assert "unsupportedConfigOverrides" not in second["spec"]
    versions = [int(document["metadata"]["resourceVersion"]) for document in (first, second)]
    assert versions[0] < versions[1]
    assert second["metadata"]["generation"] == 3


def test_patch_that_changes_nothing_keeps_the_resource_version(api_context):
    before = writes.get_object(api_context, ETCDS, "cluster")["metadata"]
    after = patch_object(api_context, ETCDS, "cluster", {"spec": {"forceRedeploymentReason": ""}})["metadata"]
    assert before == after


def test_dry_run_changes_nothing(api_context):
    response = patch_object(
        api_context, ETCDS, "cluster", {"spec": {"forceRedeploymentReason": "x"}}, dry=True
    )
    assert response["spec"]["forceRedeploymentReason"] == "x"
    assert writes.get_object(api_context, ETCDS, "cluster")["spec"]["forceRedeploymentReason"] == ""
    writes.create_object(api_context, MACHINES, make_machine(), dry_run=True)
    writes.delete_object(api_context, SECRETS, "etcd-peer-masternode1", None, dry_run=True)
    assert (
        api_context.store.list_names(MACHINES.name) == ()
        and len(api_context.store.list_names(SECRETS.name)) == 1
    )


@pytest.mark.parametrize(
    ("resource", "name", "body", "media", "code", "message"),
    [
        (ETCDS, "other", {}, writes.MERGE_PATCH_TYPE, 404, 'etcds.operator.openshift.io "other" not found'),
        (
            ETCDS,
            "cluster",
            {"spec": {}},
            "application/strategic-merge-patch+json",
            415,
            "accepted media types include",
        ),
        (ETCDS, "cluster", {"spec": {}}, "application/json", 415, "accepted media types include"),
        (
            ETCDS,
            "cluster",
            {"metadata": {"resourceVersion": "7"}},
            writes.MERGE_PATCH_TYPE,
            409,
            "has been modified",
        ),
        (
            ETCDS,
            "cluster",
            {"spec": {"forceRedeploymentReason": 5}},
            writes.MERGE_PATCH_TYPE,
            422,
            "of type string",
        ),
        (
            ETCDS,
            "cluster",
            {"spec": {"unsupportedConfigOverrides": "x"}},
            writes.MERGE_PATCH_TYPE,
            422,
            "object",
        ),
        (
            ETCDS,
            "cluster",
            {"metadata": {"name": "x"}},
            writes.MERGE_PATCH_TYPE,
            400,
            "does not match the name",
        ),
        (ETCDS, "cluster", [], writes.MERGE_PATCH_TYPE, 400, "must be an object"),
        (PODS, "etcd-masternode1", {}, writes.MERGE_PATCH_TYPE, 405, "does not allow this method"),
    ],
)
def test_invalid_update_is_rejected_with_the_matching_http_status(
    api_context, resource, name, body, media, code, message
):
    with pytest.raises(LabApiError, match=message) as caught:
        patch_object(api_context, resource, name, body, media=media)
    assert caught.value.code == code


@pytest.mark.parametrize(
    ("body", "code", "message"),
    [
        (make_machine() | {"spec": {}}, 422, "spec.providerSpec.value: Required value"),
        (make_machine(""), 422, "metadata.name: Required value"),
        (make_machine(resourceVersion="5"), 400, "resourceVersion should not be set"),
        (make_machine() | {"kind": "Node"}, 400, "cannot be handled as a Machine"),
        ("text", 400, "unrecognized"),
    ],
)
def test_invalid_machine_is_rejected_with_the_matching_http_status(api_context, body, code, message):
    with pytest.raises(LabApiError, match=message) as caught:
        writes.create_object(api_context, MACHINES, body, dry_run=False)
    assert caught.value.code == code


def test_machine_cannot_be_created_twice_and_its_finalizer_delays_deletion(api_context):
    created = writes.create_object(
        api_context, MACHINES, make_machine() | {"status": {"phase": "Running"}}, dry_run=False
    )
    assert created["metadata"]["finalizers"] == [FINALIZER] and "status" not in created
    with pytest.raises(LabApiError, match="already exists") as caught:
        writes.create_object(api_context, MACHINES, make_machine(), dry_run=False)
    assert caught.value.code == HTTPStatus.CONFLICT
    response = writes.delete_object(api_context, MACHINES, "lab-master-3", None, dry_run=False)
    assert response["kind"] == "Machine" and response["metadata"]["deletionTimestamp"]
    assert api_context.store.list_names(MACHINES.name) == ("lab-master-3",)


def test_secret_is_deleted_immediately_unless_the_uid_precondition_fails(api_context):
    with pytest.raises(LabApiError, match="Precondition failed") as caught:
        writes.delete_object(
            api_context, SECRETS, "etcd-peer-masternode1", {"preconditions": {"uid": "x"}}, dry_run=False
        )
    assert caught.value.code == HTTPStatus.CONFLICT
    response = writes.delete_object(
        api_context, SECRETS, "etcd-peer-masternode1", {"kind": "DeleteOptions"}, dry_run=False
    )
    assert (response["kind"], response["status"]) == ("Status", "Success")
    with pytest.raises(LabApiError, match="not found"):
        writes.delete_object(api_context, SECRETS, "etcd-peer-masternode1", None, dry_run=False)


def test_node_update_stores_user_taints_but_drops_the_unreachable_taint(api_context):
    user_taints = [{"key": "mine", "effect": "NoSchedule"}]
    all_taints = [*user_taints, {"key": "node.kubernetes.io/unreachable", "effect": "NoExecute"}]
    patch_object(api_context, NODES, "masternode1", {"spec": {"unschedulable": True, "taints": all_taints}})
    assert writes.get_object(api_context, NODES, "masternode1")["spec"] == {
        "unschedulable": True,
        "taints": user_taints,
    }


def test_csr_can_be_approved_only_through_the_approval_subresource(api_context):
    approved = {"type": "Approved", "status": "True", "reason": "seen", "message": ""}
    csr = writes.get_object(api_context, CSRS, "csr-1")
    csr["status"] = {"conditions": [approved], "certificate": "forged"}
    with pytest.raises(LabApiError, match="does not allow this method"):
        patch_object(api_context, CSRS, "csr-1", csr, media=None)
    response = patch_object(api_context, CSRS, "csr-1", csr, media=None, part="approval")
    assert "certificate" not in response["status"]
    assert response["status"]["conditions"][0]["type"] == "Approved"
    with pytest.raises(LabApiError, match="mutually exclusive"):
        both = {"status": {"conditions": [approved, {**approved, "type": "Denied"}]}}
        patch_object(api_context, CSRS, "csr-1", both, part="approval")
    with pytest.raises(LabApiError, match="could not find"):
        patch_object(api_context, CSRS, "csr-1", csr, media=None, part="status")
