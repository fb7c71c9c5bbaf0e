"""Kinds are told apart by their group and their definition, not by their spelling."""

import pytest
import yaml

from tests.rig.openshift import make_object
from tests.rig.recovery.manifests import (
    make_config_map,
    make_crd,
    make_crd_version,
    make_custom_resource,
)
from tests.rig.recovery.project import POLL_INTERVAL
from tests.support.waiting import poll_until

pytestmark = pytest.mark.rig

FINISHED = {"completionTime": "2026-01-01T00:00:00Z"}
QUEUES = "namespaces.servicebus.azure.com"


def test_schedules_and_build_definitions_are_created_but_their_runs_are_not(project):
    project.apply(
        make_custom_resource("CronWorkflow", "nightly", spec={"schedule": "0 2 * * *"}),
        make_custom_resource("Build", "image", spec={"output": {"image": "localhost/web"}}),
        make_custom_resource("BuildRun", "image-1", spec={"build": {"name": "image"}}),
        make_custom_resource("Workflow", "nightly-1", spec={"entrypoint": "main"}),
    )
    project.back_up()
    targets = ("cronworkflow/nightly", "build/image", "buildrun/image-1", "workflow/nightly-1")
    project.delete(*targets)

    result = project.recover()

    assert [target for target in targets if project.find(target)] == ["cronworkflow/nightly", "build/image"]
    assert result.code == 0
    assert result.outcomes["BuildRun image-1"] == result.outcomes["Workflow nightly-1"] == "skipped"


@pytest.mark.parametrize("kind", ["CronWorkflow", "Workflow"])
def test_object_that_the_user_names_is_created_whatever_its_kind(project, kind):
    project.apply(make_custom_resource(kind, "nightly"))
    project.back_up()
    project.delete(f"{kind}/nightly")

    result = project.recover(f"{kind.lower()}/nightly")

    assert project.find(f"{kind}/nightly")
    assert (result.code, result.outcomes[f"{kind} nightly"]) == (0, "created")


def test_named_object_that_had_finished_is_refused_by_name(project):
    project.apply(make_custom_resource("BuildRun", "image-1", status=FINISHED))
    project.back_up()
    project.delete("buildrun/image-1")

    result = project.recover("buildrun/image-1")

    assert not project.find("buildrun/image-1")
    assert result.code == 2 and "image-1" in result.output


def test_finished_rebalance_does_not_move_partitions_again(project):
    rebalance = make_custom_resource(
        "KafkaRebalance",
        "shrink",
        {"annotations": {"strimzi.io/rebalance-auto-approval": "true"}},
        spec={"mode": "remove-brokers", "brokers": [3]},
        status={"conditions": [{"type": "Ready", "status": "True"}]},
    )
    project.apply(rebalance, make_config_map("settings"))
    project.back_up()
    project.delete("kafkarebalance/shrink", "configmap/settings")

    result = project.recover()

    assert not project.find("kafkarebalance/shrink")
    assert (result.code, result.outcomes["KafkaRebalance shrink"]) == (0, "skipped")


def test_custom_resource_called_namespace_is_recovered_with_the_namespace_it_is_in(project):
    project.apply(make_custom_resource("Namespace", "orders"))
    project.back_up()
    project.delete(f"{QUEUES}/orders")

    result = project.recover()

    assert project.find(f"{QUEUES}/orders")
    assert not project.find("namespace/orders")
    assert (result.code, result.outcomes["Namespace orders"]) == (0, "created")


def test_custom_resource_called_namespace_is_not_recovered_with_the_namespace_of_its_name(make_project):
    team, shop = make_project(), make_project()
    team.apply(make_custom_resource("Namespace", shop.name))
    shop.apply(make_config_map("settings"))
    shop.back_up()
    team.delete(f"{QUEUES}/{shop.name}")
    shop.delete("configmap/settings")

    result = shop.recover()

    assert not team.find(f"{QUEUES}/{shop.name}")
    assert shop.find("configmap/settings")
    assert (result.code, result.outcomes[f"Namespace {shop.name}"]) == (0, "present")


def test_objects_stored_in_a_version_that_is_no_longer_served_are_found_and_created(project):
    def define_widgets(*versions):
        project.apply(make_crd("Widget", "example.com", "widgets", *versions))

    def is_served(version):
        path = f"/apis/example.com/{version}/widgets"
        return project.kubectl("get", f"--raw={path}", check=False) is not None

    define_widgets(make_crd_version("v1beta1"))
    poll_until(lambda: is_served("v1beta1"), interval=POLL_INTERVAL)
    project.apply(*(make_object("example.com/v1beta1", "Widget", name, spec={"size": 3}) for name in "ab"))
    define_widgets(make_crd_version("v1beta1", served=False, storage=False), make_crd_version("v1"))
    poll_until(lambda: is_served("v1") and not is_served("v1beta1"), interval=POLL_INTERVAL)
    project.back_up()
    widgets = f"/apis/example.com/v1/namespaces/{project.name}/widgets"
    project.kubectl("delete", f"--raw={widgets}/b")  # kubectl's cache still has the old version

    result = project.recover()

    served = yaml.safe_load(project.kubectl("get", f"--raw={widgets}"))["items"]
    assert {item["metadata"]["name"]: item["spec"] for item in served} == {"a": {"size": 3}, "b": {"size": 3}}
    assert result.code == 0
    assert (result.outcomes["Widget a"], result.outcomes["Widget b"]) == ("present", "created")


@pytest.mark.parametrize(
    ("word", "kind"),
    [("prometheus", "Prometheus"), ("prom", "Prometheus"), ("hpa", "HorizontalPodAutoscaler")],
)
def test_singular_and_short_names_select_objects_to_extract_and_recover(project, word, kind):
    scaling = {
        "maxReplicas": 2,
        "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"},
    }
    project.apply(
        make_custom_resource("Prometheus", "main"),
        make_object("autoscaling/v2", "HorizontalPodAutoscaler", "main", spec=scaling),
    )
    project.back_up()
    targets = ("Prometheus/main", "HorizontalPodAutoscaler/main")
    project.delete(*targets)

    extracted, result = project.extract(word), project.recover(f"{word}/main")

    assert [target for target in targets if project.find(target)] == [f"{kind}/main"]
    assert [item["kind"] for item in yaml.safe_load_all(extracted.output)] == [kind]
    assert (extracted.code, result.code) == (0, 0)
