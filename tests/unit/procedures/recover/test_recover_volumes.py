"""No workload starts without its data, unless the user allows that."""

import pytest

from etcdtui.errors import InvalidObject, NotAllowed
from etcdtui.guidance.refusals import Refusal
from tests.support.recovery_cluster import list_names
from tests.support.shop_namespace import (
    CLAIM,
    NAMESPACE,
    SECRET,
    find_path,
    make_object,
    make_owned_metadata,
    make_volume,
)

POD_SPEC = {"volumes": [{"persistentVolumeClaim": {"claimName": "data"}}]}
WEB = make_object("Deployment", "web", spec={"template": {"spec": POD_SPEC}})
DATABASE = make_object(
    "StatefulSet", "pg", spec={"replicas": 1, "volumeClaimTemplates": [{"metadata": {"name": "data"}}]}
)
WIDGET = make_object("Widget", "kafka")
PROVISIONED_AGAIN = {
    "uid": "new",
    "annotations": {"pv.kubernetes.io/provisioned-by": "local-volume-provisioner"},
}
WIPED_DISK = make_object("PersistentVolume", "disk", PROVISIONED_AGAIN, spec={"local": {"path": "/dev/sdb"}})


def make_claim(name, volume="disk", metadata=None):
    return make_object("PersistentVolumeClaim", name, metadata, spec={"volumeName": volume})


def recover(cluster, bodies, live=(), **arguments):
    cluster.back_up([NAMESPACE, SECRET, *bodies])
    cluster.api.objects.clear()
    cluster.api.add(*live)
    return cluster.run(cluster.plan(**arguments))


@pytest.mark.parametrize(
    ("workload", "bodies"),
    [
        ("Deployment web", [WEB, CLAIM]),
        ("StatefulSet pg", [DATABASE, make_claim("data-pg-0")]),
        (
            "Widget kafka",
            [WIDGET, make_claim("data", metadata=make_owned_metadata(WIDGET, controller=False))],
        ),
        (
            "Widget kafka",
            [WIDGET, CLAIM, make_object("Pod", "p", make_owned_metadata(WIDGET), spec=POD_SPEC)],
        ),
    ],
    ids=["mounts it", "has its template", "owns it", "owns a pod that mounts it"],
)
def test_workload_is_held_back_if_the_volume_of_its_claim_is_gone(cluster, workload, bodies):
    finished = recover(cluster, bodies)
    assert cluster.list_created() == ["shop", "db"]
    assert list_names(finished, "skipped", "data-missing") == [workload]
    assert "held back" in finished.incomplete and "--allow-new-volumes" in " ".join(finished.next_steps)


def test_workload_starts_on_an_empty_claim_if_the_user_allows_it(cluster):
    finished = recover(cluster, [WEB, CLAIM], [make_volume("Delete")], allow_new_volumes=True)
    assert cluster.list_created() == ["shop", "db", "data", "web"]
    assert "volumeName" not in cluster.api.objects[find_path(CLAIM)]["spec"]
    assert finished.incomplete == "1 without data" and not cluster.api.patches


def test_claim_left_over_from_scaling_down_does_not_hold_back_the_stateful_set(cluster):
    bodies = [DATABASE, make_claim("data-pg-0"), make_claim("data-pg-1", "gone")]
    finished = recover(cluster, bodies, [make_volume(claim="data-pg-0")])
    assert "pg" in cluster.list_created() and finished.incomplete == "1 failed"


def test_retained_volume_is_created_from_the_backup(cluster):
    finished = recover(cluster, [WEB, CLAIM, make_volume()])
    assert cluster.list_created() == ["shop", "db", "disk", "data", "web"] and not finished.incomplete


def test_volume_is_not_created_if_its_disk_is_in_use_under_another_name(cluster):
    volume = make_volume()
    volume["spec"]["csi"] = {"driver": "ebs", "volumeHandle": "vol-1"}
    imported = make_object("PersistentVolume", "imported", spec={"csi": volume["spec"]["csi"]})
    finished = recover(cluster, [WEB, CLAIM, volume], [imported])
    assert cluster.list_created() == ["shop", "db"]
    assert list_names(finished, "failed", "volume-taken") == ["PersistentVolumeClaim data"]


def test_local_disk_that_was_wiped_and_offered_again_is_not_the_old_volume(cluster):
    finished = recover(cluster, [WEB, CLAIM, make_volume("Delete")], [WIPED_DISK])
    assert list_names(finished, "failed", "volume-missing") == ["PersistentVolumeClaim data"]


def test_named_workload_brings_its_claim_and_volume_and_nothing_else(cluster):
    bodies = [DATABASE, make_claim("data-pg-0"), make_volume(claim="data-pg-0")]
    recover(cluster, bodies, object_filter="sts/pg")
    assert cluster.list_created() == ["shop", "disk", "data-pg-0", "pg"]


def test_claim_on_another_volume_is_reported_even_if_nothing_is_missing(cluster):
    with pytest.raises(NotAllowed, match="was disk, now fresh") as refusal:
        recover(cluster, [WEB, CLAIM], [NAMESPACE, SECRET, WEB, make_claim("data", "fresh")])
    assert refusal.value.code is Refusal.ALL_REFUSED


def test_workload_is_held_back_if_its_claim_is_refused_during_the_run(cluster):
    cluster.reject("data", InvalidObject("exceeded quota"))
    finished = recover(cluster, [WEB, CLAIM], [make_volume()])
    assert "web" not in cluster.list_created() and finished.incomplete == "1 failed, 1 held back"


def test_workload_is_held_back_if_its_claim_appears_on_another_volume_after_planning(cluster):
    cluster.back_up([NAMESPACE, WEB, CLAIM])
    procedure = cluster.plan()
    cluster.api.add(make_claim("data", "fresh"))
    finished = cluster.run(procedure)
    assert "web" not in cluster.list_created() and finished.incomplete == "1 held back, 1 without data"


def test_allowing_new_volumes_does_not_waive_a_volume_that_the_plan_promised(cluster):
    cluster.reject("data", InvalidObject("exceeded quota"))
    recover(cluster, [WEB, CLAIM], [make_volume()], allow_new_volumes=True)
    assert "web" not in cluster.list_created()


def test_recovery_is_complete_on_a_claim_that_the_user_restored_and_allowed(cluster):
    finished = recover(cluster, [WEB, CLAIM], [NAMESPACE, make_claim("data", "copy")], allow_new_volumes=True)
    assert "web" in cluster.list_created() and not finished.incomplete


@pytest.mark.parametrize(("workloads", "is_recovered"), [([WEB], True), ([], False)])
def test_claim_whose_deletion_was_pending_is_recovered_only_if_it_was_in_use(
    cluster, workloads, is_recovered
):
    claim = make_claim("data", metadata={"deletionTimestamp": "2026-09-01T00:00:00Z"})
    recover(cluster, [*workloads, claim], [make_volume()])
    assert ("data" in cluster.list_created()) == is_recovered


def test_new_claim_on_a_local_disk_that_was_wiped_holds_the_workload_back(cluster):
    finished = recover(
        cluster, [WEB, CLAIM, make_volume()], [WIPED_DISK, make_claim("data", metadata={"uid": "new"})]
    )
    assert finished.incomplete == "1 held back, 1 without data"


def test_ephemeral_claim_on_a_new_volume_is_no_loss(cluster):
    pod = make_object("Pod", "pg-0")
    stored, live = (make_claim("tmp", volume, make_owned_metadata(pod)) for volume in ("old", "new"))
    assert not recover(cluster, [pod, stored], [pod, live]).incomplete


def test_argo_cd_application_is_held_back_with_the_workloads_of_its_namespace(cluster):
    cluster.api.kinds["argoproj.io/v1alpha1"] = "Application"
    application = WIDGET | {"apiVersion": "argoproj.io/v1alpha1", "kind": "Application"}
    finished = recover(cluster, [WEB, CLAIM, application])
    assert list_names(finished, "skipped", "data-missing") == ["Deployment web", "Application kafka"]


def test_held_back_workload_that_someone_else_starts_has_failed(cluster):
    cluster.api.on_created = lambda body: cluster.api.add(WEB)
    assert list_names(recover(cluster, [WEB, CLAIM]), "failed", "started-without-data") == ["Deployment web"]


def test_config_map_that_owns_a_claim_is_created_before_it(cluster):
    owner = make_object("ConfigMap", "release")
    claim = make_claim("data", metadata=make_owned_metadata(owner))
    assert not recover(cluster, [owner, claim], [make_volume()]).incomplete


@pytest.mark.parametrize(
    ("capacity", "fits"), [("1Gi", False), ("2G", False), ("2048Mi", True), ("3e9", True)]
)
def test_claim_is_created_only_if_its_unreserved_volume_is_large_enough(cluster, capacity, fits):
    claim = make_claim("data")
    claim["spec"]["resources"] = {"requests": {"storage": "2Gi"}}
    volume = make_object("PersistentVolume", "disk", spec={"capacity": {"storage": capacity}})
    finished = recover(cluster, [WEB, claim], [volume])
    assert finished.incomplete == ("" if fits else "1 failed, 1 held back")


def test_claim_that_stays_pending_has_failed_in_this_recovery_and_the_next(cluster):
    cluster.api.on_created = lambda body: body.update(status={"phase": "Pending"})
    finished = recover(cluster, [CLAIM], [make_volume()])
    assert list_names(finished, "failed", "not-bound") == ["PersistentVolumeClaim data"]
    assert cluster.get_refusal_code() is Refusal.ALL_REFUSED
