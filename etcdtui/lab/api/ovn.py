"""Simulated OVN-Kubernetes pods: one on every node, and two control plane pods. Deleted pods are replaced."""

from __future__ import annotations

import secrets
import threading

from etcdtui.lab.api.objects import LabObjects
from etcdtui.lab.metadata import Document, condition
from etcdtui.lab.object_store import PODS

NAMESPACE = "openshift-ovn-kubernetes"
_LOCK = threading.Lock()  # concurrent requests must not both create a missing pod


def pods(world: LabObjects) -> list[Document]:
    """Return the pods, after creating any that are missing. A pod is Ready if its host is."""
    hosts = {host.node.name: host for host in world.cluster_hosts()}
    wanted = [("ovnkube-node", name) for name in hosts]
    wanted += [("ovnkube-control-plane", name) for name in list(hosts)[:2]]
    with _LOCK:
        kept = world.store.list(PODS)
        there = {(pod["metadata"]["labels"]["app"], pod["spec"]["nodeName"]) for pod in kept}
        for app, node in wanted:
            if (app, node) not in there:
                meta = {"name": f"{app}-{secrets.token_hex(3)[:5]}", "namespace": NAMESPACE}
                # The first ones are as old as the lab.
                born = {} if kept else {"creationTimestamp": world.maker.born}
                document = {"metadata": {**meta, **born, "labels": {"app": app}}, "spec": {"nodeName": node}}
                world.store.create(PODS, document)
        kept = world.store.list(PODS)
    running = []
    for pod in kept:
        host = hosts.get(pod["spec"]["nodeName"])
        ready = condition("Ready", bool(host and host.ready), "", "", pod["metadata"]["creationTimestamp"])
        running.append({**pod, "status": {"phase": "Running", "conditions": [ready]}})
    return running
