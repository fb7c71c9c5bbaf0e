"""Which objects of a backup are recovered, in which order, and with which body."""

from dataclasses import replace

import pytest

from etcdtui.errors import Forbidden, Unreachable
from etcdtui.model.backups.contents import parse_object_name
from etcdtui.procedures.recover.decision import Caution, Disposition, DispositionReason
from etcdtui.procedures.recover.dispositions import decide_dispositions
from etcdtui.procedures.recover.live_objects import CachedLiveObjects
from etcdtui.procedures.recover.object_bodies import TOKEN_SECRET_TYPE, prepare_create_body
from etcdtui.procedures.recover.object_traits import UID_RANGE_ANNOTATION
from etcdtui.procedures.recover.scope import RecoveryScope
from etcdtui.procedures.recover.service_addresses import iter_create_attempts
from etcdtui.procedures.recover.volumes import make_volume_release_patch
from tests.support.shop_namespace import (
    CLAIM,
    DEPLOYMENT,
    SECRET,
    SHOP,
    FakeObjectApi,
    make_object,
    make_owned_metadata,
    make_stored_object,
    make_volume,
)

DELETED = {"deletionTimestamp": "2026-09-21T03:00:00Z"}
RANGE = {"annotations": {UID_RANGE_ANNOTATION: "1000680000/10000"}}
WIDGET = make_object("Widget", "one")
REPLICAS = make_object("ReplicaSet", "web-1", make_owned_metadata(DEPLOYMENT))
TOKEN = make_object(
    "Secret",
    "ci-token-x7k2p",
    {"annotations": {"kubernetes.io/service-account.name": "ci"}},
    type=TOKEN_SECRET_TYPE,
)
OPERATOR = make_object("ClusterServiceVersion", "shop.v1")
OWNED_BY_OPERATOR = make_owned_metadata(OPERATOR, controller=False)
RUNNING_JOB = make_object("Job", "running")
UIDS = {"controller-uid": "old", "batch.kubernetes.io/controller-uid": "old", "app": "x"}
JOB_SPEC = {"selector": {"matchLabels": UIDS}, "template": {"metadata": {"labels": UIDS}}}


def decide_by_key(chosen, api):
    return {
        item.key: item
        for item in decide_dispositions(
            RecoveryScope(list(map(make_stored_object, chosen))), CachedLiveObjects(api)
        )
    }


def prepare_body(body, reason=DispositionReason.MISSING, live=()):
    return prepare_create_body(body, reason, CachedLiveObjects(FakeObjectApi(*live)).find)


def make_subscription(version):
    return make_object("Subscription", "any", status={"installedCSV": version})


def make_revision(number):
    annotations = {"annotations": {"deployment.kubernetes.io/revision": str(number)}}
    return make_object("ReplicaSet", f"web-{number}", make_owned_metadata(DEPLOYMENT) | annotations)


def make_widget_crd(kind="Widget", version="v1", **spec):
    spec |= {"group": "example.com", "names": {"kind": kind}, "versions": [{"name": version, "served": True}]}
    return make_object("CustomResourceDefinition", "widgets.example.com", spec=spec)


def make_finished_job(condition):
    return make_object("Job", "once", status={"conditions": [{"type": condition, "status": "True"}]})


@pytest.mark.parametrize(
    ("body", "also_in_backup", "live", "reason"),
    [
        (SECRET, [], [], DispositionReason.MISSING),
        (SECRET, [], [make_object("Secret", "db")], DispositionReason.EXISTS),
        (SECRET, [], [make_object("Secret", "db", DELETED)], DispositionReason.DELETING),
        (make_object("Secret", "db", DELETED), [], [], DispositionReason.WAS_DELETED),
        (REPLICAS, [DEPLOYMENT], [], DispositionReason.OWNED),
        (REPLICAS, [], [DEPLOYMENT], DispositionReason.OWNED),
        (REPLICAS, [], [], DispositionReason.OWNER_GONE),
        (
            make_object("Service", "web", make_owned_metadata(DEPLOYMENT, controller=False)),
            [],
            [],
            DispositionReason.MISSING,
        ),
        (
            make_object("Secret", "password", make_owned_metadata(WIDGET)),
            [WIDGET],
            [],
            DispositionReason.MISSING,
        ),
        (
            make_object("PersistentVolumeClaim", "scratch", make_owned_metadata(make_object("Pod", "p"))),
            [make_object("Pod", "p")],
            [],
            DispositionReason.OWNED,
        ),
        (make_object("Event", "e"), [], [], DispositionReason.RECORD),
        (make_object("ConfigMap", "kube-root-ca.crt"), [], [], DispositionReason.GENERATED),
        (
            make_object("Endpoints", "db"),
            [make_object("Service", "db", spec={"selector": {"a": "b"}})],
            [],
            DispositionReason.OWNED,
        ),
        (make_object("Endpoints", "db"), [make_object("Service", "db")], [], DispositionReason.MISSING),
        (
            make_object("ServiceAccount", "default", imagePullSecrets=[{"name": "default-dockercfg-x7k2p"}]),
            [],
            [],
            DispositionReason.GENERATED,
        ),
        (
            make_object("ServiceAccount", "default", imagePullSecrets=[{"name": "quay"}]),
            [],
            [],
            DispositionReason.UNLINKED,
        ),
        (
            TOKEN,
            [make_object("ServiceAccount", "ci", secrets=[{"name": "ci-token-x7k2p"}])],
            [],
            DispositionReason.CREDENTIAL,
        ),
        (TOKEN, [make_object("ServiceAccount", "ci")], [], DispositionReason.NEW_TOKEN),
        (make_object("ServiceAccount", "deployer"), [], [], DispositionReason.MISSING),
        (OPERATOR, [], [], DispositionReason.MISSING),
        (OPERATOR, [make_subscription("other.v2")], [], DispositionReason.MISSING),
        (OPERATOR, [make_subscription("shop.v1")], [], DispositionReason.LEFT_TO_OLM),
        (
            make_object("Deployment", "operator", OWNED_BY_OPERATOR),
            [OPERATOR],
            [],
            DispositionReason.LEFT_TO_OLM,
        ),
        (make_object("Secret", "operator", OWNED_BY_OPERATOR), [OPERATOR], [], DispositionReason.MISSING),
        (make_revision(1), [make_revision(2), DEPLOYMENT], [], DispositionReason.OLD_REVISION),
        (REPLICAS | {"spec": {"replicas": 0}}, [DEPLOYMENT], [], DispositionReason.OLD_REVISION),
        (
            make_object("ControllerRevision", "size", make_owned_metadata(WIDGET)),
            [WIDGET],
            [],
            DispositionReason.MISSING,
        ),
        (make_revision(10), [make_revision(2), DEPLOYMENT], [], DispositionReason.OWNED),
        (REPLICAS, [DEPLOYMENT | {"spec": {"paused": True}}], [], DispositionReason.OWNER_PAUSED),
        (
            make_object("Pod", "p", make_owned_metadata(RUNNING_JOB)),
            [RUNNING_JOB],
            [],
            DispositionReason.OWNER_SKIPPED,
        ),
        (
            make_object("Secret", "ci-token-admin", type=TOKEN_SECRET_TYPE),
            [],
            [],
            DispositionReason.NEW_TOKEN,
        ),
        (make_object("Secret", "ci-token-x7k2p", type="Opaque"), [], [], DispositionReason.MISSING),
        (make_finished_job("Complete"), [], [], DispositionReason.FINISHED),
        (make_finished_job("Failed"), [], [], DispositionReason.FINISHED),
        (make_object("Job", "running"), [], [], DispositionReason.SUSPENDED),
        (make_object("Pod", "once", spec={"restartPolicy": "Never"}), [], [], DispositionReason.FINISHED),
        (make_object("Pod", "always", spec={"restartPolicy": "Always"}), [], [], DispositionReason.MISSING),
        (
            make_object("Widget", "run", status={"completionTime": "2026-09-20T03:00:00Z"}),
            [],
            [],
            DispositionReason.FINISHED,
        ),
        (
            make_object("ImageStream", "app", status={"tags": [{"tag": "latest"}]}),
            [],
            [],
            DispositionReason.NO_IMAGES,
        ),
        (CLAIM, [], [make_volume()], DispositionReason.VOLUME_KEPT),
        (CLAIM, [make_volume()], [], DispositionReason.VOLUME_KEPT),
        (CLAIM, [], [make_object("PersistentVolume", "disk")], DispositionReason.VOLUME_KEPT),
        (CLAIM, [], [], DispositionReason.VOLUME_MISSING),
        (CLAIM, [make_volume("Delete")], [], DispositionReason.VOLUME_MISSING),
        (make_volume("Delete"), [], [], DispositionReason.VOLUME_DELETED),
        (
            make_object("ServiceAccount", "default", automountServiceAccountToken=False),
            [],
            [],
            DispositionReason.UNLINKED,
        ),
        (
            make_object("Pod", "p", make_owned_metadata(REPLICAS)),
            [REPLICAS],
            [],
            DispositionReason.OWNER_GONE,
        ),
        (
            make_object("Pod", "p", make_owned_metadata(REPLICAS)),
            [REPLICAS, DEPLOYMENT],
            [],
            DispositionReason.OWNED,
        ),
        (CLAIM, [], [make_volume(claim="other")], DispositionReason.VOLUME_TAKEN),
        (CLAIM, [], [make_volume("Delete")], DispositionReason.VOLUME_DELETING),
        (CLAIM, [], [make_volume(metadata=DELETED)], DispositionReason.VOLUME_DELETING),
        (
            make_object("Namespace", "shop", RANGE),
            [],
            [make_object("Namespace", "shop", RANGE)],
            DispositionReason.EXISTS,
        ),
        (
            make_object("Namespace", "shop", RANGE),
            [],
            [make_object("Namespace", "shop")],
            DispositionReason.OTHER_RANGE,
        ),
        (
            make_object("Namespace", "shop", RANGE),
            [],
            [make_object("Namespace", "other", RANGE)],
            DispositionReason.RANGE_SHARED,
        ),
    ],
)
def test_reason_to_recover_or_skip_an_object_depends_on_the_backup_and_the_live_cluster(
    body, also_in_backup, live, reason
):
    assert (
        decide_by_key([body, *also_in_backup], FakeObjectApi(*live))[make_stored_object(body).key].reason
        is reason
    )


def test_objects_are_ordered_by_their_dependencies():
    kinds = [
        item.kind
        for item in decide_by_key([make_object("ResourceQuota", "q"), *SHOP], FakeObjectApi()).values()
    ]
    assert kinds == [
        "Namespace",
        "Role",
        "Secret",
        "PersistentVolumeClaim",
        "Deployment",
        "Widget",
        "ResourceQuota",
    ]


def test_custom_resource_of_a_deleted_crd_is_recovered_only_with_the_crd():
    api = FakeObjectApi()
    del api.kinds["example.com/v1"]
    definition = make_widget_crd()
    assert [item.reason for item in decide_by_key([WIDGET], api).values()] == [DispositionReason.NOT_SERVED]
    assert [item.reason for item in decide_by_key([WIDGET, definition], api).values()] == [
        DispositionReason.MISSING
    ] * 2


def test_object_that_cannot_be_read_or_listed_is_unrecoverable():
    def forbid(path):
        raise Forbidden("No.", permission="list secrets")

    api = FakeObjectApi()
    api.get_list = forbid
    items = decide_dispositions(
        RecoveryScope([make_stored_object(SECRET), replace(make_stored_object(WIDGET), body=None)]),
        CachedLiveObjects(api),
    )
    assert [(item.reason, item.reason.disposition) for item in items] == [
        (DispositionReason.FORBIDDEN, Disposition.UNRECOVERABLE),
        (DispositionReason.UNREADABLE, Disposition.UNRECOVERABLE),
    ]


def test_owner_reference_gets_the_uid_of_the_live_owner_or_is_dropped_if_there_is_none():
    body = make_object("Secret", "password", make_owned_metadata(WIDGET))
    assert "ownerReferences" not in prepare_body(body)["metadata"]
    (entry,) = prepare_body(body, live=[make_object("Widget", "one", {"uid": "new"})])["metadata"][
        "ownerReferences"
    ]
    assert entry["uid"] == "new"


def test_namespace_keeps_its_uid_range():
    assert prepare_body(make_object("Namespace", "shop", RANGE))["metadata"] == {"name": "shop", **RANGE}


@pytest.mark.parametrize(
    ("reason", "volume"), [(DispositionReason.VOLUME_KEPT, "disk"), (DispositionReason.VOLUME_GONE, None)]
)
def test_pvc_is_recreated_unbound_and_names_its_volume_only_if_the_volume_was_kept(reason, volume):
    body = prepare_body(CLAIM, reason)
    assert (body["metadata"]["annotations"], body["spec"].get("volumeName")) == ({}, volume)


def test_released_volume_stays_reserved_for_its_pvc_by_name():
    patch = make_volume_release_patch(make_volume(metadata={"resourceVersion": "7"}))
    assert patch == {
        "metadata": {"resourceVersion": "7"},
        "spec": {"claimRef": {"uid": None, "resourceVersion": None}},
    }
    assert prepare_body(make_volume())["spec"]["claimRef"] == {"namespace": "shop", "name": "data"}


def test_job_is_recreated_suspended_and_without_its_generated_selector():
    spec = prepare_body(make_object("Job", "j", spec=JOB_SPEC))["spec"]
    assert spec == {"suspend": True, "template": {"metadata": {"labels": {"app": "x"}}}}
    manual = JOB_SPEC | {"manualSelector": True}
    assert prepare_body(make_object("Job", "j", spec=manual))["spec"] == manual | {"suspend": True}


def test_generated_tokens_are_removed_from_service_accounts_and_secrets():
    account = make_object("ServiceAccount", "ci", secrets=[{"name": "ci-token-x7k2p"}, {"name": "git"}])
    assert prepare_body(account)["secrets"] == [{"name": "git"}]
    assert "data" not in prepare_body(
        make_object("Secret", "t", type=TOKEN_SECRET_TYPE, data={"token": "eA=="}),
        DispositionReason.NEW_TOKEN,
    )


@pytest.mark.parametrize(
    ("address", "expected"),
    [
        (
            "10.0.0.7",
            [
                ("10.0.0.7", 1, 2),
                ("10.0.0.7", 1, None),
                (None, 1, None),
                ("10.0.0.7", None, None),
                (None, None, None),
            ],
        ),
        ("None", [("None", 1, 2), ("None", 1, None), ("None", None, None)]),
    ],
)
def test_service_gives_up_the_node_port_that_is_taken_before_anything_else(address, expected):
    service = make_object(
        "Service", "web", spec={"clusterIP": address, "ports": [{"nodePort": 1}, {"nodePort": 2}]}
    )
    newer = make_object("Service", "newer", spec={"ports": [{"nodePort": 2}]})
    specs = [body["spec"] for body in iter_create_attempts(service, lambda: [newer])]
    assert [
        (spec.get("clusterIP"), *(port.get("nodePort") for port in spec["ports"])) for spec in specs
    ] == expected


@pytest.mark.parametrize(
    ("version", "kind", "spec", "reason"),
    [
        ("example.com/v1", "VirtualMachineRestore", {}, DispositionReason.ONE_SHOT),
        ("example.com/v1", "VolumeSnapshot", {}, DispositionReason.ONE_SHOT),
        ("kafka.strimzi.io/v1", "KafkaRebalance", {}, DispositionReason.ONE_SHOT),
        ("shipwright.io/v1", "BuildRun", {}, DispositionReason.ONE_SHOT),
        ("shipwright.io/v1", "Build", {}, DispositionReason.MISSING),
        ("example.com/v1", "ScheduledBackup", {}, DispositionReason.MISSING),
        ("argoproj.io/v1", "CronWorkflow", {}, DispositionReason.MISSING),
        ("example.com/v1", "NightlyBackup", {"schedule": "0 2 * * *"}, DispositionReason.MISSING),
    ],
)
def test_requests_for_one_time_actions_are_skipped_and_their_definitions_are_not(version, kind, spec, reason):
    api = FakeObjectApi()
    api.kinds[version] = kind
    (item,) = decide_by_key([WIDGET | {"apiVersion": version, "kind": kind, "spec": spec}], api).values()
    assert item.reason is reason


def test_builder_account_is_left_to_a_cluster_that_has_builds():
    api = FakeObjectApi()
    api.kinds["build.openshift.io/v1"] = "BuildConfig"
    (item,) = decide_by_key(
        [make_object("ServiceAccount", "builder", secrets=[{"name": "git"}])], api
    ).values()
    assert (item.reason, item.detail) == (DispositionReason.UNLINKED, "git")


@pytest.mark.parametrize(
    ("strategy", "live", "reason", "version"),
    [
        ("None", [WIDGET], DispositionReason.EXISTS, ""),
        ("None", [], DispositionReason.MISSING, "example.com/v1"),
        ("Webhook", [], DispositionReason.VERSION_NOT_SERVED, ""),
    ],
)
def test_object_in_a_version_that_is_no_longer_served_is_handled_in_a_served_one(
    strategy, live, reason, version
):
    api = FakeObjectApi(make_widget_crd(conversion={"strategy": strategy}), *live)
    (item,) = decide_by_key([WIDGET | {"apiVersion": "example.com/v1beta1"}], api).values()
    assert (item.reason, item.api_version) == (reason, version)


@pytest.mark.parametrize(
    ("body", "cautions"),
    [
        (DEPLOYMENT | {"spec": {"paused": True}}, (Caution.PAUSED,)),
        (DEPLOYMENT | {"status": {"observedGeneration": 2, "replicas": 3, "updatedReplicas": 3}}, ()),
        (
            DEPLOYMENT | {"status": {"observedGeneration": 2, "replicas": 4, "updatedReplicas": 1}},
            (Caution.UNFINISHED_ROLLOUT,),
        ),
        (
            make_object("StatefulSet", "db", status={"observedGeneration": 2, "replicas": 3}),
            (Caution.UNFINISHED_ROLLOUT,),
        ),
        (WIDGET | {"status": {"conditions": [], "observedGeneration": 1}}, ()),
        (WIDGET | {"status": {"clusterId": "abc"}}, (Caution.STATUS_LOST,)),
    ],
)
def test_object_that_comes_back_in_another_state_has_a_caution(body, cautions):
    (item,) = decide_by_key([body], FakeObjectApi()).values()
    assert item.cautions == cautions


def test_argo_cd_application_is_created_without_its_pending_operation():
    application = WIDGET | {
        "apiVersion": "argoproj.io/v1alpha1",
        "kind": "Application",
        "operation": {"sync": {}},
    }
    assert "operation" not in prepare_body(application)
    assert "operation" in prepare_body(WIDGET | {"operation": "kept"})


def test_unavailable_api_group_affects_only_its_own_objects():
    api = FakeObjectApi()
    get = api.get

    def fail(path):
        if "example.com" in path:
            raise Unreachable("503")
        return get(path)

    api.get = fail
    assert [item.reason for item in decide_by_key([SECRET, WIDGET], api).values()] == [
        DispositionReason.MISSING,
        DispositionReason.UNAVAILABLE,
    ]


def test_key_of_a_custom_resource_named_service_is_parsed_with_its_namespace():
    name = parse_object_name("/kubernetes.io/serving.knative.dev/services/shop/web")
    assert (name.kind, name.namespace) == ("services", "shop")
