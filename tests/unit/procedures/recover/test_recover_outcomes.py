"""Every object in scope ends in exactly one group, and the group agrees with the cluster."""

import io
import json
import random
from dataclasses import replace

import pytest

from etcdtui.cli.runs.run_lines import RunPrinter
from etcdtui.errors import InvalidObject, NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.procedures import registry
from etcdtui.procedures.engine.item_groups import NoItemToChange
from etcdtui.procedures.recover import plan
from etcdtui.procedures.recover.decision import Disposition, DispositionReason
from etcdtui.procedures.recover.reason_text import REMARK_BY_REASON
from etcdtui.procedures.reports.run_text import format_run_details
from etcdtui.procedures.states import Ending
from etcdtui.remote.kubernetes.api_errors import ApiRequest, make_status_error
from tests.support.recovery_cluster import list_names
from tests.support.shop_namespace import (
    DEPLOYMENT,
    NAMESPACE,
    SECRET,
    find_path,
    make_object,
    make_owned_metadata,
)
from tests.support.tiers import parametrize_by_tier

REPLICAS = make_object("ReplicaSet", "web-old", make_owned_metadata(DEPLOYMENT))
PODS = [make_object("Pod", f"web-old-{number}", make_owned_metadata(REPLICAS)) for number in range(2)]
RANDOM_KINDS = (
    "Secret", "ConfigMap", "Service", "Endpoints", "Event", "Deployment", "ReplicaSet", "StatefulSet", "Pod",
    "Job", "Widget", "PersistentVolumeClaim", "ClusterServiceVersion",
)  # fmt: skip
SHORTFALLS = ("data-missing", "owner-held-back", "owner-paused", "volume-gone", "other-volume")
FINISHED_JOB = make_object("Job", "once", status={"completionTime": "2026-09-20T03:00:00Z"})


def make_new_children(pod_count):
    replicas = make_object("ReplicaSet", "web-new", make_owned_metadata(DEPLOYMENT))
    pods = (make_object("Pod", f"web-new-{n}", make_owned_metadata(replicas)) for n in range(pod_count))
    return [replicas, *pods]


@pytest.mark.parametrize(("pod_count", "failed"), [(2, []), (1, ["Pod web-old-1"])])
def test_pod_counts_as_recreated_only_if_its_controller_made_a_replacement(cluster, pod_count, failed):
    cluster.back_up([NAMESPACE, DEPLOYMENT, REPLICAS, *PODS])
    cluster.api.on_created = lambda body: cluster.api.add(*make_new_children(pod_count))
    finished = cluster.run(cluster.plan())
    assert len(list_names(finished, "recreated")) == 1 + pod_count
    assert list_names(finished, "failed") == failed and bool(finished.incomplete) == bool(failed)


def test_pod_of_a_deployment_that_was_scaled_down_is_named_but_is_no_failure(cluster):
    cluster.back_up([NAMESPACE, DEPLOYMENT, REPLICAS, *PODS])
    cluster.api.add(NAMESPACE, DEPLOYMENT, *make_new_children(1))
    with pytest.raises(NoItemToChange, match="Skipped: Pod web-old-1") as nothing_to_do:
        cluster.plan()
    assert list_names(nothing_to_do.value, "recreated") == ["ReplicaSet web-old", "Pod web-old-0"]


def test_object_that_a_controller_deletes_again_has_failed(cluster):
    cluster.api.on_created = lambda body: cluster.api.objects.pop(find_path(SECRET), None)
    assert list_names(cluster.run(cluster.plan()), "failed", "absent") == ["Secret db"]


def test_named_object_that_has_finished_is_refused_and_not_reported_as_present(cluster):
    cluster.back_up([NAMESPACE, FINISHED_JOB])
    cluster.api.add(NAMESPACE)
    with pytest.raises(NotAllowed, match="Job once is missing and was left out") as refusal:
        cluster.plan(object_filter="job/once")
    assert refusal.value.code is Refusal.ALL_REFUSED


def test_recovery_that_creates_only_the_namespace_of_a_named_object_is_incomplete(cluster):
    cluster.back_up([NAMESPACE, FINISHED_JOB])
    assert cluster.run(cluster.plan(object_filter="job/once")).incomplete == "1 requested but skipped"


def test_subjects_that_a_role_binding_lacks_are_named_if_the_cluster_created_it_first(cluster):
    generated, added = {"kind": "Group", "name": "shop"}, {"kind": "Group", "name": "staging"}
    cluster.back_up([NAMESPACE, make_object("RoleBinding", "pullers", subjects=[generated, added])])
    cluster.api.on_created = lambda body: cluster.api.add(
        make_object("RoleBinding", "pullers", subjects=[generated])
    )
    assert "RoleBinding pullers (staging)" in cluster.run(cluster.plan()).next_steps[0]


def test_journal_names_the_objects_that_were_left_out(cluster):
    cluster.back_up([NAMESPACE, FINISHED_JOB])
    procedure = cluster.plan()
    cluster.run(procedure)
    assert "Skipped: Job once" in "\n".join(format_run_details(cluster.journal.read_run(procedure.id)))


def test_named_object_is_created_although_a_controller_owns_it(cluster):
    cluster.back_up([NAMESPACE, DEPLOYMENT, REPLICAS])
    cluster.api.add(NAMESPACE, DEPLOYMENT)
    cluster.run(cluster.plan(object_filter="rs/web-old"))
    assert cluster.list_created() == ["web-old"]


def test_object_with_an_unknown_field_makes_the_recovery_incomplete(cluster):
    procedure = cluster.plan()
    items = tuple(
        replace(item, unknown=("#41",)) if item.name == "db" else item for item in procedure.decision.items
    )
    procedure = plan.build(procedure.id, procedure.cluster, replace(procedure.decision, items=items))
    assert cluster.run(procedure).incomplete == "1 with missing fields"


def test_webhook_that_is_down_is_named_with_its_configuration(cluster):
    version, kind = "admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration"
    cluster.api.kinds[version] = kind
    webhooks = [{"name": "check.example.com"}]
    cluster.api.add({"apiVersion": version, "kind": kind, "metadata": {"name": "gate"}, "webhooks": webhooks})
    status = json.dumps({"message": 'failed calling webhook "check.example.com": no endpoints'}).encode()
    request = ApiRequest("create", "/apis/apps/v1/namespaces/shop/deployments", (1, 1), DEPLOYMENT)
    cluster.reject("web", make_status_error("api", "kubeconfig", request, 500, status))
    advice = cluster.run(cluster.plan()).next_steps[0]
    assert "failurePolicy to Ignore in validatingwebhookconfiguration/gate" in advice


def test_objects_created_before_an_interruption_count_as_created(cluster):
    procedure = cluster.plan()

    def interrupt(body):
        if body["kind"] == "Deployment":
            raise NotAllowed("The run ends here.")

    cluster.api.on_created = interrupt
    assert cluster.run(procedure).ending is not Ending.DONE
    finished = cluster.run(registry.rebuild_for_resume(cluster.journal.read_run(procedure.id)))
    assert finished.message == "6 objects: 6 created."


def test_every_reason_that_can_leave_an_object_out_has_a_remark():
    always_in_the_cluster = (Disposition.CREATE, Disposition.EXISTS)
    reasons = {reason for reason in DispositionReason if reason.disposition not in always_in_the_cluster}
    assert reasons <= REMARK_BY_REASON.keys()


def make_random_namespace(generator):
    """Return objects of all sorts, with random owners, claims and states."""
    bodies = [
        make_object(generator.choice(RANDOM_KINDS), f"o{number}")
        for number in range(generator.randint(1, 25))
    ]
    for body in bodies:
        if generator.random() < 0.5:  # this includes cycles
            body["metadata"] |= make_owned_metadata(
                generator.choice(bodies), controller=generator.random() < 0.8
            )
        if generator.random() < 0.05:
            body["metadata"]["deletionTimestamp"] = "2026-09-21T01:00:00Z"
        if generator.random() < 0.05:
            body["status"] = FINISHED_JOB["status"]
        body["spec"] = {"paused": generator.random() < 0.1, "claimName": f"o{generator.randrange(25)}"}
        if body["kind"] == "PersistentVolumeClaim":
            body["spec"] = {"volumeName": f"disk-{body['metadata']['name']}"}
    return bodies


@parametrize_by_tier("seed", range(60), quick=[0, 1, 2])
def test_outcome_groups_add_up_to_the_objects_in_scope(cluster, seed):
    generator = random.Random(seed)
    bodies = make_random_namespace(generator)
    by_label = {f"{body['kind']} {body['metadata']['name']}": body for body in (NAMESPACE, *bodies)}
    cluster.back_up(by_label.values())
    cluster.api.add(*(body for body in bodies if generator.random() < 0.2))
    for claim in (body for body in bodies if "volumeName" in body["spec"] and generator.random() < 0.5):
        cluster.api.add(make_object("PersistentVolume", claim["spec"]["volumeName"]))
    existed = set(cluster.api.objects)
    procedure = cluster.plan(allow_new_volumes=generator.random() < 0.3)
    cluster.reject(f"o{generator.randrange(10)}", InvalidObject("denied"))

    def run_controllers(created):
        owned = [body for body in bodies if body["metadata"].get("ownerReferences")]
        missing = [body for body in owned if find_path(body) not in cluster.api.objects]
        cluster.api.add(*(body for body in missing if generator.random() < 0.1))

    cluster.api.on_created = run_controllers
    finished = cluster.run(procedure)

    assert sorted(name for group in finished.item_groups for name in group.names) == sorted(by_label)
    created = {find_path(body) for body in cluster.api.created}
    assert {find_path(by_label[name]) for name in list_names(finished, "created")} == created
    assert not created & existed
    assert all(find_path(by_label[name]) in cluster.api.objects for name in list_names(finished, "present"))
    assert all(group.note for group in finished.item_groups if group.outcome in ("skipped", "failed"))
    is_short = any(group.outcome == "failed" or group.reason in SHORTFALLS for group in finished.item_groups)
    assert bool(finished.incomplete) == is_short


@pytest.mark.parametrize("verbose", [False, True])
def test_command_line_names_every_skipped_object_and_all_events_only_if_verbose(cluster, verbose):
    jobs = [FINISHED_JOB | {"metadata": {"name": f"job-{n:03}", "namespace": "shop"}} for n in range(400)]
    cluster.back_up([NAMESPACE, *jobs, *(make_object("Event", f"event-{n}") for n in range(9))])
    procedure, output = cluster.plan(), io.StringIO()
    RunPrinter(procedure, output, verbose=verbose).show_event(cluster.run(procedure))
    assert output.getvalue().count("job-") == 400
    assert output.getvalue().count("event-") == (9 if verbose else 3)
