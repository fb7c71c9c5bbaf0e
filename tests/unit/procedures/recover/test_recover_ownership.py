"""Recovered objects get their field managers and owners back."""

import json

from etcdtui.errors import Forbidden
from etcdtui.procedures.recover.ownership import make_manager_patch, make_owner_patch
from etcdtui.remote.kubernetes.api_errors import ApiRequest, make_status_error
from tests.support.shop_namespace import NAMESPACE, PASSWORD, find_path, make_object, make_owned_metadata

HELM = {"manager": "helm", "operation": "Apply", "time": "2026-09-01T00:00:00Z"}
STATUS = {"manager": "operator", "operation": "Update", "subresource": "status", "time": HELM["time"]}
OWN = {"manager": "etcdtui", "operation": "Update"}
WIDGET = make_object("Widget", "one", {"managedFields": [HELM, STATUS]})
OWNED_SECRET = make_object("Secret", "password", make_owned_metadata(WIDGET) | {"managedFields": [HELM]})


def get_metadata(cluster, body):
    return cluster.api.objects[find_path(body)]["metadata"]


def test_object_gets_its_managers_and_an_owner_that_is_created_after_it(cluster):
    cluster.back_up([NAMESPACE, WIDGET, OWNED_SECRET])
    assert not cluster.run(cluster.plan()).incomplete
    assert get_metadata(cluster, WIDGET)["managedFields"] == [HELM]
    (reference,) = get_metadata(cluster, OWNED_SECRET)["ownerReferences"]
    assert reference["uid"] == get_metadata(cluster, WIDGET)["uid"] and reference["controller"]


def test_orphan_is_named_and_gets_its_owner_from_a_later_recovery(cluster):
    cluster.back_up([NAMESPACE, WIDGET, OWNED_SECRET])
    finished = cluster.run(cluster.plan(object_filter="secret/password"))
    assert "Secret password (Widget one)" in finished.next_steps[0]
    cluster.run(cluster.plan())
    assert get_metadata(cluster, OWNED_SECRET)["ownerReferences"]


def test_object_that_someone_else_created_gets_neither_managers_nor_owners(cluster):
    cluster.back_up([NAMESPACE, WIDGET, OWNED_SECRET])
    theirs = {"uid": "theirs", "managedFields": [HELM | {"time": "2026-09-22T00:00:00Z"}]}
    cluster.api.add(make_object("Secret", "password", theirs))
    cluster.run(cluster.plan())
    assert find_path(OWNED_SECRET) not in [path for path, _ in cluster.api.patches]


def test_recovery_is_incomplete_if_the_managers_cannot_be_restored(cluster):
    def forbid(path, body):
        raise Forbidden("You may not patch widgets.")

    cluster.back_up([NAMESPACE, WIDGET])
    cluster.api.patch = forbid
    finished = cluster.run(cluster.plan())
    assert finished.incomplete == "1 without managers or owners" and "may not patch" in finished.next_steps[0]


def test_manager_that_wrote_since_the_creation_keeps_its_entry():
    newer = HELM | {"time": "2026-09-22T00:00:00Z"}
    stored = make_object("Widget", "one", {"managedFields": [HELM, HELM | {"manager": "kubectl"}]})
    patch = make_manager_patch(stored, make_object("Widget", "one", {"managedFields": [OWN, newer]}))
    assert patch["metadata"]["managedFields"] == [HELM | {"manager": "kubectl"}, newer]


def test_object_that_was_adopted_gets_no_second_controller():
    adopted = make_object("Secret", "password", make_owned_metadata(make_object("Widget", "two")))
    assert make_owner_patch(OWNED_SECRET, adopted, lambda ref: WIDGET) is None


def test_refused_patch_of_a_secret_does_not_quote_the_policy_message():
    status = json.dumps({"reason": "Invalid", "message": f"policy denies {PASSWORD}"}).encode()
    request = ApiRequest("patch", "/api/v1/namespaces/shop/secrets/db", (1, 1), {"metadata": {}})
    assert PASSWORD not in str(make_status_error("api", "kubeconfig", request, 422, status))
