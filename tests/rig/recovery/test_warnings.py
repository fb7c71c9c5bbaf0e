"""The plan says where the recovered application will differ from the one in the backup."""

import json

import pytest
import yaml

from tests.rig.openshift import make_object
from tests.rig.recovery.manifests import make_claim, make_custom_resource, make_volume, make_workload
from tests.rig.recovery.project import wait_for_result

pytestmark = pytest.mark.rig

# Kind, settings, and the number of pods on the new image when the rollout has stopped. No pod becomes ready.
STOPPED_ROLLOUTS = {
    "stuck": ("Deployment", {"replicas": 1}, 1),
    "partitioned": (
        "StatefulSet",
        {
            "replicas": 3,
            "podManagementPolicy": "Parallel",
            "updateStrategy": {"rollingUpdate": {"partition": 2}},
        },
        1,
    ),
    "on-delete": (
        "StatefulSet",
        {"replicas": 3, "podManagementPolicy": "Parallel", "updateStrategy": {"type": "OnDelete"}},
        0,
    ),
}


def wait_for_pods(project, target, *, updated):
    """Wait until the controller has acted on the newest version, and has this many pods of it."""

    def has_pods(found):
        status = found["status"]
        is_current = status.get("observedGeneration") == found["metadata"]["generation"]
        has_all = status.get("replicas", 0) >= found["spec"]["replicas"]
        return is_current and has_all and status.get("updatedReplicas", 0) == updated

    project.wait_for(target, has_pods)


def test_paused_deployment_gets_a_warning_and_its_pods_do_not_count_as_recreated(project):
    project.apply(make_workload("Deployment", "frozen"), make_workload("Deployment", "steady"))
    wait_for_pods(project, "deployment/frozen", updated=1)
    project.patch("deployment/frozen", {"spec": {"paused": True}})
    wait_for_pods(project, "deployment/steady", updated=1)
    project.back_up()
    project.delete("deployment/frozen", "deployment/steady")

    plan = project.plan()

    assert plan.list_remarks("paused", "Deployment frozen")
    assert not plan.list_remarks("paused", "Deployment steady")

    outcomes = project.recover().outcomes

    assert project.find("deployment/frozen")["spec"]["paused"]
    pods = {name.partition("-")[0]: outcome for name, outcome in outcomes.items() if name.startswith("Pod ")}
    assert pods["Pod steady"] == "recreated"
    assert pods["Pod frozen"] in ("skipped", "failed")


@pytest.mark.parametrize("name", STOPPED_ROLLOUTS)
def test_plan_warns_about_a_rollout_that_had_not_finished(project, name):
    kind, settings, updated = STOPPED_ROLLOUTS[name]
    project.apply(make_workload(kind, name, **settings), make_workload(kind, "steady"))
    wait_for_pods(project, f"{kind}/{name}", updated=settings["replicas"])
    project.apply(make_workload(kind, name, tag="2", **settings))
    wait_for_pods(project, f"{kind}/{name}", updated=updated)
    wait_for_pods(project, f"{kind}/steady", updated=1)
    project.back_up()
    project.delete(f"{kind}/{name}", f"{kind}/steady")

    plan = project.plan()

    assert plan.list_remarks("rollout", f"{kind} {name}")
    assert not plan.list_remarks("rollout", f"{kind} steady")


def test_plan_warns_that_a_custom_resource_loses_its_status_and_extract_shows_it(project):
    status = {"clusterId": "first-cluster"}
    project.apply(
        make_custom_resource("Kafka", "events", spec={"replicas": 1}, status=status),
        make_volume(project.name, project.name, "Retain"),
        make_claim("logs", project.name),
    )
    project.wait_until_bound("logs")
    project.back_up()
    project.delete("kafka/events", "pvc/logs")

    assert project.plan().list_remarks("Kafka events", "extract", "--with-status")
    assert yaml.safe_load(project.extract("kafkas/events", "--with-status").output)["status"] == status
    assert "status" not in yaml.safe_load(project.extract("kafkas/events").output)


def test_argo_application_is_created_without_its_pending_operation(project):
    spec, operation = {"project": "default"}, {"sync": {"revision": "old", "prune": True}}
    project.apply(make_custom_resource("Application", "shop", spec=spec, operation=operation))
    project.back_up()
    project.delete("application/shop")

    plan, result = project.plan(), project.recover()

    application = project.find("application/shop")
    assert (application["spec"], application.get("operation")) == (spec, None)
    assert plan.list_remarks("Application shop", "operation")
    assert result.code == 0


@pytest.mark.tier("all")
def test_load_balancer_with_a_new_address_is_reported_with_its_old_one(project):
    def assign(address):
        patch = json.dumps({"status": {"loadBalancer": {"ingress": [{"ip": address}]}}})
        project.kubectl("patch", "service/web", "--subresource=status", "--type=merge", "-p", patch)

    project.apply(make_object("v1", "Service", "web", spec={"type": "LoadBalancer", "ports": [{"port": 80}]}))
    assign("192.0.2.1")
    project.back_up()
    project.delete("service/web")
    assert project.plan().list_remarks("192.0.2.1", "loadBalancerIP")

    with project.start_recovery() as process:
        project.wait_for("service/web")
        assign("192.0.2.2")
        result = wait_for_result(process)

    assert result.code == 0 and "was 192.0.2.1, and is now 192.0.2.2" in result.output
