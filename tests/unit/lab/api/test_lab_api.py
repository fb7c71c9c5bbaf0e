"""Writes to the lab's API: patches, resource versions, and the requests that a real server rejects."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from http import HTTPStatus
from types import SimpleNamespace
from typing import Any

import pytest

from etcdtui.lab.api import resources, writes
from etcdtui.lab.metadata import Document
from etcdtui.lab.object_store import LabApiError, LabObjectStore
from etcdtui.lab.operators.machines import FINALIZER


def served(path: str) -> resources.ServedResource:
    """Return the resource served from the object store alone, so that it needs no running lab."""
    resource = resources.RESOURCES_BY_PATH[path]
    return replace(resource, list_objects=partial(resources.list_stored_objects, resource.name))


ETCDS = served("/apis/operator.openshift.io/v1/etcds")
NODES = served("/api/v1/nodes")
SECRETS = served("/api/v1/namespaces/openshift-etcd/secrets")
PODS = resources.RESOURCES_BY_PATH["/api/v1/namespaces/openshift-etcd/pods"]
MACHINES = served("/apis/machine.openshift.io/v1beta1/namespaces/openshift-machine-api/machines")
CSRS = served("/apis/certificates.k8s.io/v1/certificatesigningrequests")


@pytest.fixture
def world() -> Any:
    store = LabObjectStore()
    store.create(ETCDS.name, {"metadata": {"name": "cluster"}, "spec": {"forceRedeploymentReason": ""}})
    store.create(NODES.name, {"metadata": {"name": "masternode1"}, "spec": {"taints": []}})
    store.create(SECRETS.name, {"metadata": {"name": "etcd-peer-masternode1"}, "data": {}})
    store.create(CSRS.name, {"metadata": {"name": "csr-1"}, "spec": {"signerName": "x"}, "status": {}})
    return SimpleNamespace(store=store)


def machine(name: str = "lab-master-3", **metadata: Any) -> Document:
    role = {"machine.openshift.io/cluster-api-machine-role": "master"}
    return {
        "kind": "Machine",
        "apiVersion": "machine.openshift.io/v1beta1",
        "metadata": {"name": name, "labels": role, **metadata},
        "spec": {"providerSpec": {"value": {"kind": "AWSMachineProviderConfig"}}},
    }


def change(context: Any, resource: resources.ServedResource, name: str, body: Any, **more: Any) -> Document:
    options = {"part": "", "media": writes.MERGE_PATCH_TYPE, "dry": False, **more}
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
def test_merge_patches(before: Any, patch: Any, after: Any) -> None:
    assert writes.apply_merge_patch(before, patch) == after


def test_the_guard_goes_off_and_on_again(world: Any) -> None:
    off = {
        "spec": {"unsupportedConfigOverrides": {"useUnsupportedUnsafeNonHANonProductionUnstableEtcd": True}}
    }
    first = change(world, ETCDS, "cluster", off)
    assert first["spec"]["unsupportedConfigOverrides"] and first["spec"]["forceRedeploymentReason"] == ""
    second = change(world, ETCDS, "cluster", {"spec": {"unsupportedConfigOverrides": None}})
    assert "unsupportedConfigOverrides" not in second["spec"]
    versions = [int(d["metadata"]["resourceVersion"]) for d in (first, second)]
    assert versions[0] < versions[1]
    assert second["metadata"]["generation"] == 3


def test_what_changes_nothing_makes_no_version(world: Any) -> None:
    before = writes.get_object(world, ETCDS, "cluster")["metadata"]
    after = change(world, ETCDS, "cluster", {"spec": {"forceRedeploymentReason": ""}})["metadata"]
    assert before == after


def test_a_dry_run_changes_nothing(world: Any) -> None:
    told = change(world, ETCDS, "cluster", {"spec": {"forceRedeploymentReason": "x"}}, dry=True)
    assert told["spec"]["forceRedeploymentReason"] == "x"
    assert writes.get_object(world, ETCDS, "cluster")["spec"]["forceRedeploymentReason"] == ""
    writes.create_object(world, MACHINES, machine(), dry_run=True)
    writes.delete_object(world, SECRETS, "etcd-peer-masternode1", None, dry_run=True)
    assert world.store.list_names(MACHINES.name) == () and len(world.store.list_names(SECRETS.name)) == 1


@pytest.mark.parametrize(
    ("resource", "name", "body", "media", "code", "words"),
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
def test_changes_that_are_refused(
    world: Any, resource: Any, name: str, body: Any, media: str, code: int, words: str
) -> None:
    with pytest.raises(LabApiError, match=words) as refused:
        change(world, resource, name, body, media=media)
    assert refused.value.code == code


@pytest.mark.parametrize(
    ("body", "code", "words"),
    [
        (machine() | {"spec": {}}, 422, "spec.providerSpec.value: Required value"),
        (machine(""), 422, "metadata.name: Required value"),
        (machine(resourceVersion="5"), 400, "resourceVersion should not be set"),
        (machine() | {"kind": "Node"}, 400, "cannot be handled as a Machine"),
        ("text", 400, "unrecognized"),
    ],
)
def test_machines_that_are_refused(world: Any, body: Any, code: int, words: str) -> None:
    with pytest.raises(LabApiError, match=words) as refused:
        writes.create_object(world, MACHINES, body, dry_run=False)
    assert refused.value.code == code


def test_a_machine_is_made_once_and_stays_until_its_finalizer_goes(world: Any) -> None:
    made = writes.create_object(world, MACHINES, machine() | {"status": {"phase": "Running"}}, dry_run=False)
    assert made["metadata"]["finalizers"] == [FINALIZER] and "status" not in made
    with pytest.raises(LabApiError, match="already exists") as refused:
        writes.create_object(world, MACHINES, machine(), dry_run=False)
    assert refused.value.code == HTTPStatus.CONFLICT
    told = writes.delete_object(world, MACHINES, "lab-master-3", None, dry_run=False)
    assert told["kind"] == "Machine" and told["metadata"]["deletionTimestamp"]
    assert world.store.list_names(MACHINES.name) == ("lab-master-3",)


def test_a_secret_goes_at_once_unless_it_is_another(world: Any) -> None:
    with pytest.raises(LabApiError, match="Precondition failed") as refused:
        writes.delete_object(
            world, SECRETS, "etcd-peer-masternode1", {"preconditions": {"uid": "x"}}, dry_run=False
        )
    assert refused.value.code == HTTPStatus.CONFLICT
    told = writes.delete_object(
        world, SECRETS, "etcd-peer-masternode1", {"kind": "DeleteOptions"}, dry_run=False
    )
    assert (told["kind"], told["status"]) == ("Status", "Success")
    with pytest.raises(LabApiError, match="not found"):
        writes.delete_object(world, SECRETS, "etcd-peer-masternode1", None, dry_run=False)


def test_a_node_keeps_only_the_taints_that_were_given_to_it(world: Any) -> None:
    given = [{"key": "mine", "effect": "NoSchedule"}]
    told = [*given, {"key": "node.kubernetes.io/unreachable", "effect": "NoExecute"}]
    change(world, NODES, "masternode1", {"spec": {"unschedulable": True, "taints": told}})
    assert writes.get_object(world, NODES, "masternode1")["spec"] == {"unschedulable": True, "taints": given}


def test_a_csr_is_approved_under_its_own_path_only(world: Any) -> None:
    approved = {"type": "Approved", "status": "True", "reason": "seen", "message": ""}
    csr = writes.get_object(world, CSRS, "csr-1")
    csr["status"] = {"conditions": [approved], "certificate": "forged"}
    with pytest.raises(LabApiError, match="does not allow this method"):
        change(world, CSRS, "csr-1", csr, media=None)
    told = change(world, CSRS, "csr-1", csr, media=None, part="approval")
    assert "certificate" not in told["status"]
    assert told["status"]["conditions"][0]["type"] == "Approved"
    with pytest.raises(LabApiError, match="mutually exclusive"):
        both = {"status": {"conditions": [approved, {**approved, "type": "Denied"}]}}
        change(world, CSRS, "csr-1", both, part="approval")
    with pytest.raises(LabApiError, match="could not find"):
        change(world, CSRS, "csr-1", csr, media=None, part="status")
