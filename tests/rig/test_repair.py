"""Real faults on one node, repaired through the API and over SSH in turn."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest

from etcdtui.lab.paths import MANIFESTS_DIR
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.diagnosis.unreachable_rules import STARTUP_PROBE_SECONDS
from etcdtui.openshift.api_objects import CLUSTER_VERSION_PATH, ETCD_PATH, OPERATORS_PATH, PODS_PATH
from tests.rig import openshift
from tests.rig.driving import FIND_ETCD, WAYS, etcdtui, kubectl, list_debug_pods, sudo, wait
from tests.rig.hosted_etcd import run_hosted_etcd
from tests.rig.layout import NODES, PLAN

pytestmark = [pytest.mark.rig, pytest.mark.usefixtures("rig")]
by_either_way = pytest.mark.parametrize("transport", WAYS)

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
        return all(list(pool.map(openshift.ask, 3 * urls)))


def list_diagnosed_causes(transport):
    output = etcdtui(transport, "diagnose", NODE.name, "--json", code=None)
    return [diagnosis["cause"] for diagnosis in json.loads(output)["diagnoses"]]


def assert_repaired():
    assert openshift.is_serving(NODE)
    assert list_debug_pods() == []


@by_either_way
def test_fix_restarts_a_frozen_etcd_and_not_that_of_another_pod(transport):
    frozen = sudo(NODE, FIND_ETCD)
    if transport == "api":  # the API cannot tell a silent new etcd from a starting one
        wait(lambda: int(sudo(NODE, f"ps -o etimes= -p {frozen}")) > STARTUP_PROBE_SECONDS)
    with run_hosted_etcd(NODE):
        sudo(NODE, f"kill -STOP {frozen}")
        # until the API servers give up on that member, a repair may need a second attempt
        if transport == "api":
            wait(is_api_steady)
        else:  # only the state of the member's own process shows this cause
            wait(lambda: list_diagnosed_causes(transport) == [Cause.FROZEN.value])
        etcdtui(transport, *FIX)
    assert sudo(NODE, FIND_ETCD) != frozen
    assert_repaired()


@pytest.mark.parametrize("transport", [*WAYS, None], ids=[*WAYS, "kubeconfig alone"])
def test_fix_puts_back_a_moved_manifest(transport):
    sudo(NODE, f"mv {MANIFESTS_DIR}/etcd-pod.yaml /root")
    wait(
        lambda: (
            kubectl(
                "get", "pod", "-n", "openshift-etcd", f"etcd-{NODE.name}", "--ignore-not-found", check=False
            )
            == ""
        )
    )
    etcdtui(transport, *FIX, *(() if transport else ("--kubeconfig", PLAN.kubeconfig)))
    assert_repaired()


@pytest.mark.parametrize("etcd", ["running", "ended"])
def test_stopped_kubelet_is_named_by_the_api_and_started_over_ssh(etcd):
    sudo(NODE, "systemctl stop kubelet")
    if etcd == "ended":
        sudo(NODE, f"kill $({FIND_ETCD})")
        wait(lambda: sudo(NODE, FIND_ETCD, check=False) is None)
    assert "10250" in etcdtui("api", "status", "--json", code=None)
    assert "sudo systemctl start kubelet" in etcdtui("api", *FIX, code=2)
    etcdtui("ssh", *FIX)
    sudo(NODE, "systemctl is-active kubelet")
    assert_repaired()
