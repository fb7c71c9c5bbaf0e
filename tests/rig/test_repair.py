"""Real faults on one node, repaired through the API and over SSH in turn."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest

from etcdtui.lab.paths import MANIFESTS_DIR
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.diagnosis.unreachable_rules import STARTUP_PROBE_SECONDS
from etcdtui.openshift.api_objects import CLUSTER_VERSION_PATH, ETCD_PATH, OPERATORS_PATH, PODS_PATH
from tests.rig import openshift
from tests.rig.driving import (
    FIND_ETCD,
    kubectl,
    list_debug_pods,
    run_as_root,
    run_etcdtui,
    wait_until,
)
from tests.rig.hosted_etcd import run_hosted_etcd
from tests.rig.layout import NODES, PLAN

pytestmark = [pytest.mark.rig, pytest.mark.usefixtures("rig")]

NODE = NODES[1]
FIX = ("fix", NODE.name, "--yes")


def is_api_steady():
    """An API server has a connection to etcd for each kind of object."""
    paths = (
        "/api/v1/nodes/master-0",
        "/api/v1/namespaces/default/limitranges",  # read when a pod is admitted
        f"{PODS_PATH}/etcd-master-0",
        ETCD_PATH,
        OPERATORS_PATH,
        CLUSTER_VERSION_PATH,
    )
    urls = [f"https://{node.address}:6443{path}" for node in NODES for path in paths]
    with ThreadPoolExecutor(len(urls)) as pool:
        return all(list(pool.map(openshift.try_request, 3 * urls)))


def list_diagnosed_causes(transport):
    output = run_etcdtui(transport, "diagnose", NODE.name, "--json", code=None)
    return [diagnosis["cause"] for diagnosis in json.loads(output)["diagnoses"]]


def assert_repaired():
    assert openshift.is_serving(NODE)
    assert list_debug_pods() == []


@pytest.mark.parametrize("transport", ["api", "ssh"])
def test_fix_command_restarts_a_frozen_member_and_spares_an_unrelated_etcd_on_the_node(transport):
    frozen = run_as_root(NODE, FIND_ETCD)
    if transport == "api":  # the API cannot tell a silent new etcd from a starting one
        wait_until(lambda: int(run_as_root(NODE, f"ps -o etimes= -p {frozen}")) > STARTUP_PROBE_SECONDS)
    with run_hosted_etcd(NODE):
        run_as_root(NODE, f"kill -STOP {frozen}")
        # until the API servers give up on that member, a repair may need a second attempt
        if transport == "api":
            wait_until(is_api_steady)
        else:  # only the state of the member's own process shows this cause
            wait_until(lambda: list_diagnosed_causes(transport) == [Cause.FROZEN.value])
        run_etcdtui(transport, *FIX)
    assert run_as_root(NODE, FIND_ETCD) != frozen
    assert_repaired()


def test_fix_command_puts_back_a_moved_etcd_pod_manifest_with_only_a_kubeconfig():
    run_as_root(NODE, f"mv {MANIFESTS_DIR}/etcd-pod.yaml /root")
    wait_until(
        lambda: (
            kubectl(
                "get", "pod", "-n", "openshift-etcd", f"etcd-{NODE.name}", "--ignore-not-found", check=False
            )
            == ""
        )
    )
    run_etcdtui(None, *FIX, "--kubeconfig", PLAN.kubeconfig)
    assert_repaired()


def test_stopped_kubelet_is_reported_through_the_api_and_started_over_ssh():
    run_as_root(NODE, "systemctl stop kubelet")
    assert "10250" in run_etcdtui("api", "status", "--json", code=None)
    assert "sudo systemctl start kubelet" in run_etcdtui("api", *FIX, code=2)
    run_etcdtui("ssh", *FIX)
    run_as_root(NODE, "systemctl is-active kubelet")
    assert_repaired()
