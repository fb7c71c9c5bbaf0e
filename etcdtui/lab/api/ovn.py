"""Simulated OVN-Kubernetes pods: one on every node, and two control plane pods. Deleted pods are replaced."""

import secrets
import threading

from etcdtui.lab.api.objects import LabObjects
from etcdtui.lab.metadata import Document, build_condition
from etcdtui.lab.object_store import PODS

NAMESPACE = "openshift-ovn-kubernetes"
_LOCK = threading.Lock()  # concurrent requests must not both create a missing pod


def list_ovn_pods(lab: LabObjects) -> list[Document]:
    """Return the pods, after creating any that are missing. A pod is Ready if its host is."""
    hosts = {host.node.name: host for host in lab.list_cluster_hosts()}
    desired = [("ovnkube-node", name) for name in hosts]
    desired += [("ovnkube-control-plane", name) for name in list(hosts)[:2]]
    with _LOCK:
        stored_pods = lab.store.list(PODS)
        existing = {(pod["metadata"]["labels"]["app"], pod["spec"]["nodeName"]) for pod in stored_pods}
        for app, node in desired:
            if (app, node) not in existing:
                meta = {"name": f"{app}-{secrets.token_hex(3)[:5]}", "namespace": NAMESPACE}
                # The initial pods are as old as the lab.
                creation_time = {} if stored_pods else {"creationTimestamp": lab.metadata_factory.created_at}
                document = {
                    "metadata": {**meta, **creation_time, "labels": {"app": app}},
                    "spec": {"nodeName": node},
                }
                lab.store.create(PODS, document)
        stored_pods = lab.store.list(PODS)
    running = []
    for pod in stored_pods:
        host = hosts.get(pod["spec"]["nodeName"])
        ready = build_condition(
            "Ready", bool(host and host.is_ready), "", "", pod["metadata"]["creationTimestamp"]
        )
        running.append({**pod, "status": {"phase": "Running", "conditions": [ready]}})
    return running
