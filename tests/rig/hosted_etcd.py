"""A second pod with a container named etcd on a control plane node, as a hosted cluster has it."""

from contextlib import contextmanager

from tests.rig import openshift
from tests.rig.driving import kubectl, run_as_root, wait_until
from tests.rig.layout import IMAGE

NAMESPACE, POD = "hosted", "etcd-0"
CLIENT_URL, PEER_URL = "http://127.0.0.1:12379", "http://127.0.0.1:12380"
COMMAND = [
    *("/usr/bin/etcd", "--name=hosted", "--data-dir=/tmp/data", f"--initial-cluster=hosted={PEER_URL}"),
    *(f"--listen-client-urls={CLIENT_URL}", f"--advertise-client-urls={CLIENT_URL}"),
    *(f"--listen-peer-urls={PEER_URL}", f"--initial-advertise-peer-urls={PEER_URL}"),
]


def list_containers(node):
    label = f"io.kubernetes.pod.namespace={NAMESPACE}"
    return run_as_root(node, f"crictl ps -q --label {label}").split()


def create_pod(node):
    spec = {
        "nodeName": node.name,
        "hostNetwork": True,
        "automountServiceAccountToken": False,
        "terminationGracePeriodSeconds": 1,
        "tolerations": [{"operator": "Exists"}],
        "containers": [{"name": "etcd", "image": IMAGE, "command": COMMAND}],
    }
    kubectl.apply(
        openshift.make_namespace(NAMESPACE),
        openshift.make_object("v1", "ServiceAccount", "default", {"namespace": NAMESPACE}),
        openshift.make_object("v1", "Pod", POD, {"namespace": NAMESPACE}, spec=spec),
    )


def delete_pod():
    """Returns once its container has ended: OpenShift's restore scripts would wait for it."""
    pod = ("pod", "-n", NAMESPACE, POD, "--ignore-not-found")
    wait_until(lambda: kubectl("delete", *pod, "--wait=false", check=False) is not None)
    wait_until(lambda: kubectl("get", *pod, check=False) == "")


@contextmanager
def run_hosted_etcd(node):
    """Its container is newer than the member's, so crictl lists it first. Fails if it ends meanwhile."""
    create_pod(node)
    try:
        started = wait_until(lambda: list_containers(node))
        yield
        assert list_containers(node) == started
    finally:
        delete_pod()
