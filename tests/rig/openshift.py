"""Stands in for OpenShift: its objects, and an etcd operator that reports, and adds members when asked."""

import http.client
import json
import ssl
import time
import urllib.request
import uuid

from etcdtui.lab import paths
from etcdtui.lab.hosts.manifests import COMPANIONS
from etcdtui.lab.metadata import condition, written
from tests.rig.layout import API, NODES, PLAN, UP
from tests.rig.nodes import REVISION, write_etcd_pod

GROUPS = {
    "Etcd": "operator.openshift.io",
    "ClusterOperator": "config.openshift.io",
    "ClusterVersion": "config.openshift.io",
    "Infrastructure": "config.openshift.io",
}
RESOURCE = f"{API}/apis/operator.openshift.io/v1/etcds/cluster"
BORN = written(time.time() - 30 * 86400)  # a backup of a new cluster asks a question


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


def install(kubectl):
    def make(kind, name, spec=None, **status):
        return make_object(f"{GROUPS[kind]}/v1", kind, name, spec=spec or {}, status=status)

    namespaces = ("default", "openshift-etcd", *(namespace for namespace, _ in COMPANIONS.values()))
    kubectl.apply(*map(make_namespace, namespaces), *map(define_kind, GROUPS))
    kubectl("wait", "--for=jsonpath={.status.conditions[1].status}=True", "--timeout=120s", "crd", "--all")
    release = {"version": PLAN.era.openshift}
    history = [{**release, "state": "Completed", "completionTime": BORN}]
    stable = [
        condition(kind, kind == "Available", "AsExpected", "", BORN)
        for kind in ("Available", "Progressing", "Degraded")
    ]
    kubectl.apply(
        make("Etcd", "cluster"),
        make("ClusterVersion", "version", {"clusterID": str(uuid.uuid4())}, desired=release, history=history),
        make("Infrastructure", "cluster", controlPlaneTopology="HighlyAvailable", platform="None"),
        *(
            make("ClusterOperator", pod.removesuffix("-pod"), conditions=stable)
            for pod in ("etcd", *COMPANIONS)
        ),
    )


def ask(url, body=None, method=None):
    """JSON from etcd or the API; empty if there is no good answer."""
    context = ssl.create_default_context(cafile=UP / "pki/ca.crt")
    context.load_cert_chain(UP / "pki/api.crt", UP / "pki/api.key")
    data = None if body is None else json.dumps(body).encode()
    kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
    opener = urllib.request.build_opener(
        urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context)
    )
    try:
        with opener.open(
            urllib.request.Request(url, data, {"Content-Type": kind}, method=method), timeout=5
        ) as answer:
            return json.load(answer)
    except urllib.error.HTTPError as error:
        error.close()
    except (OSError, http.client.HTTPException):
        pass
    return {}


def is_serving(node):
    return bool(ask(f"{node.client_url}/v3/kv/range", {"key": "AA=="}))


def operate():
    while True:
        reconcile()
        time.sleep(2)


def reconcile():
    resource, healthy = ask(RESOURCE), list(filter(is_serving, NODES))
    if not resource or not healthy:
        return
    url = f"{healthy[0].client_url}/v3/cluster/member"
    members = {member["peerURLs"][0]: member for member in ask(f"{url}/list", {}).get("members", ())}
    if not members:
        return
    reason = resource["spec"].get("forceRedeploymentReason", "")
    done = reason == resource["status"].get("redeployed", "") or roll_out(url, members, healthy)
    failed = [f"{n.name} is unhealthy" for n in NODES if n.peer_url in members and n not in healthy]
    count = f"{len(healthy)} of {len(members)}" if failed else len(members)
    message = ", ".join([f"{count} members are available", *failed])
    status = {
        "redeployed": reason if done else "",
        "latestAvailableRevision": REVISION,
        "nodeStatuses": [
            {"nodeName": node.name, "currentRevision": REVISION if done else REVISION - 1} for node in NODES
        ],
        "conditions": [
            condition("EtcdMembersAvailable", True, "EtcdQuorate", message, BORN),
            condition(
                "NodeInstallerProgressing", not done, "AllNodesAtLatestRevision" if done else "", "", BORN
            ),
        ],
    }
    if status != resource["status"]:
        ask(RESOURCE, {"status": status}, "PATCH")


def roll_out(url, members, healthy):
    """Take one step towards three voting members in their usual pods. True if none was left."""
    for node in NODES:
        member = members.get(node.peer_url)
        if member is None:
            ask(f"{url}/add", {"peerURLs": [node.peer_url], "isLearner": True})
            return False
        if not node.at(f"{paths.MANIFESTS}/etcd-pod.yaml").exists():
            write_etcd_pod(node, founding=False)
        if member.get("isLearner"):
            ask(f"{url}/promote", {"ID": member["ID"]})
            return False
    for node in NODES:
        if "etcd-readyz" not in node.at(f"{paths.MANIFESTS}/etcd-pod.yaml").read_text():  # a restore's pod
            write_etcd_pod(node, founding=False)
    return len(healthy) == len(NODES) and are_pods_ready()


def are_pods_ready():
    pods = ask(f"{API}/api/v1/namespaces/openshift-etcd/pods?labelSelector=app=etcd").get("items", ())
    ready = [c for pod in pods for c in pod["status"].get("containerStatuses", ()) if c["ready"]]
    return len(ready) == len(NODES) * len(PLAN.era.containers)
