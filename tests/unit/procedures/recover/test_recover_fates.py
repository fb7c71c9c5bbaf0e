"""Which objects of a backup are recovered, in which order, and with which body."""

from dataclasses import replace

import pytest

from etcdtui.errors import Forbidden, Unreachable
from etcdtui.model.backups.contents import parse_object_name
from etcdtui.procedures.recover.decision import Disposition, DispositionReason
from etcdtui.procedures.recover.dispositions import UID_RANGE_ANNOTATION, decide_dispositions
from etcdtui.procedures.recover.live_objects import CachedLiveObjects
from etcdtui.procedures.recover.object_bodies import (
    TOKEN_SECRET_TYPE,
    iter_create_attempts,
    make_volume_release_patch,
    prepare_create_body,
)
from tests.support.recovering import (
    CLAIM,
    DEPLOYMENT,
    SECRET,
    SHOP,
    StoringApi,
    make,
    make_volume,
    own,
    store,
)

DELETED = {"deletionTimestamp": "2026-09-21T03:00:00Z"}
RANGE = {"annotations": {UID_RANGE_ANNOTATION: "1000680000/10000"}}
WIDGET = make("Widget", "one")
REPLICAS = make("ReplicaSet", "web-1", own(DEPLOYMENT))
UIDS = {"controller-uid": "old", "batch.kubernetes.io/controller-uid": "old", "app": "x"}
JOB_SPEC = {"selector": {"matchLabels": UIDS}, "template": {"metadata": {"labels": UIDS}}}


def judge(chosen, api):
    return {item.key: item for item in decide_dispositions(list(map(store, chosen)), CachedLiveObjects(api))}


def prepare(body, reason=DispositionReason.MISSING, live=()):
    return prepare_create_body(body, reason, CachedLiveObjects(StoringApi(*live)).find)


def end_job(condition):
    return make("Job", "once", status={"conditions": [{"type": condition, "status": "True"}]})


@pytest.mark.parametrize(
    ("body", "beside", "live", "reason"),
    [
        (SECRET, [], [], DispositionReason.MISSING),
        (SECRET, [], [make("Secret", "db")], DispositionReason.EXISTS),
        (SECRET, [], [make("Secret", "db", DELETED)], DispositionReason.DELETING),
        (make("Secret", "db", DELETED), [], [], DispositionReason.WAS_DELETED),
        (REPLICAS, [DEPLOYMENT], [], DispositionReason.OWNED),
        (REPLICAS, [], [DEPLOYMENT], DispositionReason.OWNED),
        (REPLICAS, [], [], DispositionReason.OWNER_GONE),
        (make("Service", "web", own(DEPLOYMENT, controller=False)), [], [], DispositionReason.MISSING),
        (make("Secret", "password", own(WIDGET)), [WIDGET], [], DispositionReason.MISSING),
        (
            make("PersistentVolumeClaim", "scratch", own(make("Pod", "p"))),
            [make("Pod", "p")],
            [],
            DispositionReason.OWNED,
        ),
        (make("Event", "e"), [], [], DispositionReason.GENERATED),
        (make("ConfigMap", "kube-root-ca.crt"), [], [], DispositionReason.GENERATED),
        (
            make("Endpoints", "db"),
            [make("Service", "db", spec={"selector": {"a": "b"}})],
            [],
            DispositionReason.GENERATED,
        ),
        (make("Endpoints", "db"), [make("Service", "db")], [], DispositionReason.MISSING),
        (
            make("ServiceAccount", "default", imagePullSecrets=[{"name": "default-dockercfg-x7k2p"}]),
            [],
            [],
            DispositionReason.GENERATED,
        ),
        (
            make("ServiceAccount", "default", imagePullSecrets=[{"name": "quay"}]),
            [],
            [],
            DispositionReason.UNLINKED,
        ),
        (make("Secret", "ci-token-x7k2p", type=TOKEN_SECRET_TYPE), [], [], DispositionReason.GENERATED),
        (make("Secret", "ci-token-admin", type=TOKEN_SECRET_TYPE), [], [], DispositionReason.NEW_TOKEN),
        (make("Secret", "ci-token-x7k2p", type="Opaque"), [], [], DispositionReason.MISSING),
        (end_job("Complete"), [], [], DispositionReason.FINISHED),
        (end_job("Failed"), [], [], DispositionReason.FINISHED),
        (make("Job", "running"), [], [], DispositionReason.SUSPENDED),
        (make("Pod", "once", spec={"restartPolicy": "Never"}), [], [], DispositionReason.FINISHED),
        (make("Pod", "always", spec={"restartPolicy": "Always"}), [], [], DispositionReason.MISSING),
        (
            make("Widget", "run", status={"completionTime": "2026-09-20T03:00:00Z"}),
            [],
            [],
            DispositionReason.FINISHED,
        ),
        (
            make("ImageStream", "app", status={"tags": [{"tag": "latest"}]}),
            [],
            [],
            DispositionReason.NO_IMAGES,
        ),
        (CLAIM, [], [make_volume()], DispositionReason.VOLUME_KEPT),
        (CLAIM, [make_volume()], [], DispositionReason.VOLUME_KEPT),
        (CLAIM, [], [make("PersistentVolume", "disk")], DispositionReason.VOLUME_KEPT),
        (CLAIM, [], [], DispositionReason.VOLUME_GONE),
        (CLAIM, [make_volume("Delete")], [], DispositionReason.VOLUME_GONE),
        (make_volume("Delete"), [], [], DispositionReason.VOLUME_DELETED),
        (make("ServiceAccount", "builder", secrets=[{"name": "git"}]), [], [], DispositionReason.UNLINKED),
        (
            make("ServiceAccount", "default", automountServiceAccountToken=False),
            [],
            [],
            DispositionReason.UNLINKED,
        ),
        (make("Pod", "p", own(REPLICAS)), [REPLICAS], [], DispositionReason.OWNER_GONE),
        (make("Pod", "p", own(REPLICAS)), [REPLICAS, DEPLOYMENT], [], DispositionReason.OWNED),
        (CLAIM, [], [make_volume(claim="other")], DispositionReason.VOLUME_TAKEN),
        (CLAIM, [], [make_volume("Delete")], DispositionReason.VOLUME_DELETING),
        (CLAIM, [], [make_volume(metadata=DELETED)], DispositionReason.VOLUME_DELETING),
        (make("Namespace", "shop", RANGE), [], [make("Namespace", "shop", RANGE)], DispositionReason.EXISTS),
        (make("Namespace", "shop", RANGE), [], [make("Namespace", "shop")], DispositionReason.OTHER_RANGE),
        (
            make("Namespace", "shop", RANGE),
            [],
            [make("Namespace", "other", RANGE)],
            DispositionReason.RANGE_SHARED,
        ),
    ],
)
def test_object_gets_its_reason(body, beside, live, reason):
    assert judge([body, *beside], StoringApi(*live))[store(body).key].reason is reason


def test_objects_are_ordered_by_what_they_need():
    kinds = [item.kind for item in judge([make("ResourceQuota", "q"), *SHOP], StoringApi()).values()]
    assert kinds == [
        "Namespace",
        "Role",
        "Secret",
        "PersistentVolumeClaim",
        "Deployment",
        "Widget",
        "ResourceQuota",
    ]


def test_custom_resource_without_definition_returns_only_with_it():
    api = StoringApi()
    del api.kinds["example.com/v1"]
    spec = {"group": "example.com", "names": {"kind": "Widget"}}
    definition = make("CustomResourceDefinition", "widgets.example.com", spec=spec)
    assert [item.reason for item in judge([WIDGET], api).values()] == [DispositionReason.NOT_SERVED]
    assert [item.reason for item in judge([WIDGET, definition], api).values()] == [
        DispositionReason.MISSING
    ] * 2


def test_object_that_cannot_be_read_or_listed_is_lost():
    def forbid(path):
        raise Forbidden("No.", permission="list secrets")

    api = StoringApi()
    api.get_list = forbid
    items = decide_dispositions([store(SECRET), replace(store(WIDGET), body=None)], CachedLiveObjects(api))
    assert [(item.reason, item.reason.disposition) for item in items] == [
        (DispositionReason.FORBIDDEN, Disposition.UNRECOVERABLE),
        (DispositionReason.UNREADABLE, Disposition.UNRECOVERABLE),
    ]


def test_owner_reference_gets_the_live_uid_or_is_dropped():
    body = make("Secret", "password", own(WIDGET))
    assert "ownerReferences" not in prepare(body)["metadata"]
    (entry,) = prepare(body, live=[make("Widget", "one", {"uid": "new"})])["metadata"]["ownerReferences"]
    assert entry["uid"] == "new"


def test_namespace_keeps_its_uid_range():
    assert prepare(make("Namespace", "shop", RANGE))["metadata"] == {"name": "shop", **RANGE}


@pytest.mark.parametrize(
    ("reason", "volume"), [(DispositionReason.VOLUME_KEPT, "disk"), (DispositionReason.VOLUME_GONE, None)]
)
def test_claim_is_unbound_and_names_only_a_kept_volume(reason, volume):
    body = prepare(CLAIM, reason)
    assert (body["metadata"]["annotations"], body["spec"].get("volumeName")) == ({}, volume)


def test_volume_stays_reserved_for_the_name_of_its_claim():
    patch = make_volume_release_patch(make_volume(metadata={"resourceVersion": "7"}))
    assert patch == {
        "metadata": {"resourceVersion": "7"},
        "spec": {"claimRef": {"uid": None, "resourceVersion": None}},
    }
    assert prepare(make_volume())["spec"]["claimRef"] == {"namespace": "shop", "name": "data"}


def test_job_is_suspended_and_loses_only_a_generated_selector():
    spec = prepare(make("Job", "j", spec=JOB_SPEC))["spec"]
    assert spec == {"suspend": True, "template": {"metadata": {"labels": {"app": "x"}}}}
    manual = JOB_SPEC | {"manualSelector": True}
    assert prepare(make("Job", "j", spec=manual))["spec"] == manual | {"suspend": True}


def test_account_and_token_lose_what_the_old_account_was_given():
    account = make("ServiceAccount", "ci", secrets=[{"name": "ci-token-x7k2p"}, {"name": "git"}])
    assert prepare(account)["secrets"] == [{"name": "git"}]
    assert "data" not in prepare(
        make("Secret", "t", type=TOKEN_SECRET_TYPE, data={"token": "eA=="}), DispositionReason.NEW_TOKEN
    )


@pytest.mark.parametrize(
    ("address", "expected"),
    [
        ("10.0.0.7", [("10.0.0.7", 30080), (None, 30080), ("10.0.0.7", None), (None, None)]),
        ("None", [("None", 30080), ("None", None)]),
    ],
)
def test_service_gives_up_as_few_addresses_as_it_must(address, expected):
    service = make("Service", "web", spec={"clusterIP": address, "ports": [{"nodePort": 30080}]})
    specs = [body["spec"] for body, _ in iter_create_attempts(service)]
    assert [(spec.get("clusterIP"), spec["ports"][0].get("nodePort")) for spec in specs] == expected


@pytest.mark.parametrize(
    ("kind", "reason"),
    [
        ("VirtualMachineRestore", DispositionReason.ONE_SHOT),
        ("VolumeSnapshot", DispositionReason.ONE_SHOT),
        ("ScheduledBackup", DispositionReason.MISSING),
    ],
)
def test_object_that_orders_one_action_is_not_created(kind, reason):
    spec = {"group": "example.com", "names": {"kind": kind}}
    definition = make("CustomResourceDefinition", "orders.example.com", spec=spec)
    order = replace(store(WIDGET), body=WIDGET | {"kind": kind})
    assert (
        decide_dispositions([store(definition), order], CachedLiveObjects(StoringApi()))[-1].reason is reason
    )


def test_group_that_does_not_answer_loses_only_its_own_objects():
    api = StoringApi()
    get = api.get

    def fail(path):
        if "example.com" in path:
            raise Unreachable("503")
        return get(path)

    api.get = fail
    assert [item.reason for item in judge([SECRET, WIDGET], api).values()] == [
        DispositionReason.MISSING,
        DispositionReason.UNAVAILABLE,
    ]


def test_custom_resource_called_service_is_in_its_namespace():
    name = parse_object_name("/kubernetes.io/serving.knative.dev/services/shop/web")
    assert (name.kind, name.namespace) == ("services", "shop") and name.matches("service.serving/web")
