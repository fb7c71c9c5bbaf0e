"""After a recovery, Helm, server-side apply and owners manage the objects as they did before."""

import pytest

from tests.rig.control_plane import run_command
from tests.rig.layout import FILES, HELM
from tests.rig.openshift import make_object
from tests.rig.recovery.manifests import (
    make_claim,
    make_config_map,
    make_custom_resource,
    make_owned_metadata,
    make_secret,
    make_workload,
)
from tests.rig.recovery.project import list_managers, list_owner_uids
from tests.rig.recovery.webhook import hold_requests
from tests.support.waiting import poll_until

pytestmark = pytest.mark.rig

CSV = "ClusterServiceVersion"


def run_helm(project, command, *options):
    own = (f"--kubeconfig={project.kubeconfig}", f"--namespace={project.name}")
    return run_command(HELM, command, "shop", FILES / "chart", *own, *options)


def test_helm_upgrade_after_a_recovery_changes_the_image_and_removes_a_field(project):
    run_helm(project, "install")
    project.wait_for("deployment/web", lambda found: found["status"].get("replicas"))
    project.back_up()
    project.delete_namespace()

    result = project.recover()
    (recovered,) = project.find("deployment/web")["spec"]["template"]["spec"]["containers"]
    run_helm(project, "upgrade", "--set=tag=2", "--set=fixedUser=false")

    (upgraded,) = project.find("deployment/web")["spec"]["template"]["spec"]["containers"]
    assert (recovered["image"], recovered["securityContext"]) == ("localhost/web:1", {"runAsUser": 1000})
    assert (upgraded["image"], upgraded.get("securityContext")) == ("localhost/web:2", None)
    assert result.code == 0
    assert result.outcomes["Deployment web"] == result.outcomes["Service web"] == "created"
    assert "failed" not in result.outcomes.values()


def test_each_field_gets_its_old_manager_and_unmanaged_objects_get_etcdtui(project):
    project.apply(make_config_map("shared"), make_config_map("unmanaged"))
    project.apply(make_object("v1", "ConfigMap", "shared", data={"size": "3"}), manager="tuner")
    project.patch("configmap/unmanaged", {"metadata": {"managedFields": [{}]}})  # this clears the list
    before = project.find("configmap/shared")["metadata"]["managedFields"]
    project.back_up()
    project.delete("configmap/shared", "configmap/unmanaged")

    result = project.recover()

    assert project.find("configmap/shared")["metadata"]["managedFields"] == before
    assert list_managers(project.find("configmap/unmanaged")) == [("etcdtui", "Update")]
    assert result.code == 0


def install_kafka(project):
    """Install a custom resource with the Secret and the claim that its operator would make."""
    project.apply(make_custom_resource("Kafka", "events", spec={"replicas": 1}))
    owned = make_owned_metadata(project.find("kafka/events"))
    project.apply(make_secret("ca", owned), make_claim("logs", project.name, owned), manager="operator")


def check_kafka_owns_its_objects(project):
    kafka = project.find("kafka/events")
    for target in ("secret/ca", "pvc/logs"):
        assert list_owner_uids(project.find(target)) == [kafka["metadata"]["uid"]], target
    assert list_managers(kafka) == [("installer", "Apply")]
    assert ("operator", "Apply") in list_managers(project.find("secret/ca"))


def test_owner_that_returns_in_the_same_run_owns_its_secret_and_claim_again(project):
    install_kafka(project)
    project.back_up()
    project.delete("secret/ca", "pvc/logs", "kafka/events")

    result = project.recover()

    check_kafka_owns_its_objects(project)
    assert result.code == 0
    project.delete("kafka/events")
    poll_until(lambda: not project.find("secret/ca"), "the garbage collector left the Secret")


@pytest.mark.parametrize(
    ("operation", "resource"),
    [("UPDATE", "secrets"), ("CREATE", "kafkas")],
    ids=["before the managers are set", "before the owner is created"],
)
def test_killed_recovery_restores_managers_and_owners_when_it_is_resumed(
    project, tmp_path, operation, resource
):
    install_kafka(project)
    project.back_up()
    project.delete("secret/ca", "pvc/logs", "kafka/events")

    with hold_requests(project, operation, resource, tmp_path) as held, project.start_recovery() as process:
        poll_until(lambda: held.is_set() or process.poll() is not None)
    assert held.is_set(), f"the recovery sent no {operation} for {resource}"
    secret = project.find("secret/ca")
    assert not list_owner_uids(secret)

    result = project.resume()

    check_kafka_owns_its_objects(project)
    assert project.find("secret/ca")["metadata"]["uid"] == secret["metadata"]["uid"]
    assert result.code == 0
    assert {"Secret ca", "PersistentVolumeClaim logs", "Kafka events"} <= result.outcomes.keys()


def make_subscription(name, installed):
    spec = {"name": name, "source": "catalog", "installPlanApproval": "Manual"}
    return make_custom_resource("Subscription", name, spec=spec, status={"installedCSV": installed})


def test_deployment_and_account_of_a_subscribed_operator_are_left_to_olm(project):
    project.apply(make_subscription("queue", "queue.v1"), make_custom_resource(CSV, "queue.v1"))
    # OLM does not mark the owner as the controller.
    owned = make_owned_metadata(project.find("clusterserviceversion/queue.v1"), controller=False)
    account = make_object("v1", "ServiceAccount", "queue", owned)
    project.apply(account, make_workload("Deployment", "queue", owned), manager="olm")
    project.back_up()
    installed = ("deployment/queue", "serviceaccount/queue", "clusterserviceversion/queue.v1")
    project.delete(*installed, "subscription/queue")

    result = project.recover()

    assert [target for target in installed if project.find(target)] == []
    assert project.find("subscription/queue")
    assert result.code == 0
    for name in ("Deployment queue", "ServiceAccount queue", f"{CSV} queue.v1"):
        assert result.outcomes[name] == "skipped", name  # no OLM is running, so it is not "recreated"


@pytest.mark.parametrize("has_subscription", [True, False], ids=["beside another operator", "alone"])
def test_operator_that_no_subscription_installed_is_created(project, has_subscription):
    if has_subscription:
        project.apply(make_subscription("queue", "queue.v1"), make_custom_resource(CSV, "queue.v1"))
    project.apply(make_custom_resource(CSV, "manual.v1", spec={"version": "1.0.0"}))
    project.back_up()
    project.delete("clusterserviceversion/manual.v1")

    result = project.recover()

    assert project.find("clusterserviceversion/manual.v1")
    assert result.code == 0
    assert result.outcomes[f"{CSV} manual.v1"] == "created"
