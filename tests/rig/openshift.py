"""Stands in for OpenShift: its objects. Its etcd operator is in `etcd_operator.py`."""

import functools
import ssl
import time
import uuid

import urllib3

from etcdtui.lab.hosts.manifests import COMPANION_PODS
from etcdtui.lab.metadata import build_condition, format_timestamp
from tests.rig.layout import API, NODES, PLAN, UP

GROUPS = {
    "Etcd": "operator.openshift.io",
    "ClusterOperator": "config.openshift.io",
    "ClusterVersion": "config.openshift.io",
    "Infrastructure": "config.openshift.io",
}
RESOURCE = f"{API}/apis/operator.openshift.io/v1/etcds/cluster"
CONTROL_PLANE_LABEL = "node-role.kubernetes.io/master="
INSTALL_TIME = format_timestamp(time.time() - 30 * 86400)  # a backup of a new cluster asks a question


def make_object(version, kind, name, metadata=None, **fields):
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name, **(metadata or {})}, **fields}


def make_namespace(name):
    labels = {"pod-security.kubernetes.io/enforce": "privileged"}
    return make_object("v1", "Namespace", name, {"labels": labels})


def define_kind(kind):
    plural, group = f"{kind.lower()}s", GROUPS[kind]
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    spec = {
        "group": group,
        "scope": "Cluster",
        "names": {"kind": kind, "plural": plural, "shortNames": ["co"] if kind == "ClusterOperator" else []},
        "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
    }
    return make_object("apiextensions.k8s.io/v1", "CustomResourceDefinition", f"{plural}.{group}", spec=spec)


def install_objects(kubectl):
    def make(kind, name, spec=None, **status):
        return make_object(f"{GROUPS[kind]}/v1", kind, name, spec=spec or {}, status=status)

    namespaces = (
        "default",
        "openshift-etcd",
        "openshift-etcd-operator",
        *(namespace for namespace, _ in COMPANION_PODS.values()),
    )
    kubectl.apply(*map(make_namespace, namespaces), *map(define_kind, GROUPS))
    kubectl("wait", "--for=jsonpath={.status.conditions[1].status}=True", "--timeout=120s", "crd", "--all")
    release = {"version": PLAN.release.openshift_version}
    history = [{**release, "state": "Completed", "completionTime": INSTALL_TIME}]
    stable = [
        build_condition(kind, kind == "Available", "AsExpected", "", INSTALL_TIME)
        for kind in ("Available", "Progressing", "Degraded")
    ]
    kubectl.apply(
        make("Etcd", "cluster", {"observedConfig": {"controlPlane": {"replicas": len(NODES)}}}),
        make("ClusterVersion", "version", {"clusterID": str(uuid.uuid4())}, desired=release, history=history),
        make("Infrastructure", "cluster", controlPlaneTopology="HighlyAvailable", platform="None"),
        *(
            make("ClusterOperator", pod.removesuffix("-pod"), conditions=stable)
            for pod in ("etcd", *COMPANION_PODS)
        ),
    )


def make_ssl_context():
    context = ssl.create_default_context(cafile=UP / "pki/ca.crt")
    context.load_cert_chain(UP / "pki/api.crt", UP / "pki/api.key")
    return context


@functools.cache
def get_pool(*, keeps_connection):
    headers = {} if keeps_connection else {"Connection": "close"}
    return urllib3.PoolManager(
        headers=headers, ssl_context=make_ssl_context(), maxsize=16, retries=False, timeout=5
    )


class RefusedByLearner(OSError):
    """The rig's API servers have the address of every member, and not only those of the voters."""


def request_json(url, body=None, method=None, *, keeps_connection=False):
    """JSON from etcd or the API; None if there is no such object. Raises OSError.

    A kept connection saves a TLS handshake, but may have died with its node, so it is for callers that retry.
    """
    method = method or ("GET" if body is None else "POST")
    try:
        answer = get_pool(keeps_connection=keeps_connection).request(method, url, json=body)
    except urllib3.exceptions.HTTPError as error:
        raise OSError(error) from error
    if answer.status == 404:
        return None
    if answer.status >= 300:
        error_type = RefusedByLearner if b"not supported for learner" in answer.data else OSError
        raise error_type(f"{url}: HTTP {answer.status}")
    return answer.json()


def try_request(url, body=None):
    """Like ``request_json``, but return an empty dictionary on any failure."""
    try:
        return request_json(url, body) or {}
    except OSError:
        return {}


def is_serving(node):
    return bool(try_request(f"{node.client_url}/v3/kv/range", {"key": "AA=="}))


def are_pods_ready():
    pods = try_request(f"{API}/api/v1/namespaces/openshift-etcd/pods?labelSelector=app=etcd").get("items", ())
    ready = [c for pod in pods for c in pod["status"].get("containerStatuses", ()) if c["ready"]]
    return len(ready) == len(NODES) * len(PLAN.release.containers)
