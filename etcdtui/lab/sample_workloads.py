"""Builds the ReplicaSet and the pods that belong to a Deployment, and their status. No I/O."""

import json
import random
import zlib
from typing import Final

from etcdtui.lab.metadata import Document

REVISION_ANNOTATION: Final = "deployment.kubernetes.io/revision"
_HASH_LABEL: Final = "pod-template-hash"
_NAME_ALPHABET: Final = "bcdfghjklmnpqrstvwxz2456789"  # of the names that Kubernetes generates
_SUFFIX_LENGTH: Final = 5


def build_replica_set(deployment: Document) -> Document:
    """Build the ReplicaSet of a Deployment. The same pod template always gives the same name."""
    metadata, spec = deployment["metadata"], deployment["spec"]
    template = spec["template"]
    checksum = zlib.crc32(json.dumps(template, sort_keys=True).encode())
    template_hash = "".join(_NAME_ALPHABET[ord(digit) % len(_NAME_ALPHABET)] for digit in str(checksum))
    labels = {**template["metadata"]["labels"], _HASH_LABEL: template_hash}
    return {
        "apiVersion": "apps/v1",
        "kind": "ReplicaSet",
        "metadata": {
            "name": f"{metadata['name']}-{template_hash}",
            "namespace": metadata["namespace"],
            "generation": 1,
            "labels": labels,
            "annotations": {REVISION_ANNOTATION: "1"},
            "ownerReferences": [build_owner_reference(deployment)],
        },
        "spec": {
            "replicas": spec["replicas"],
            "selector": {"matchLabels": {**spec["selector"]["matchLabels"], _HASH_LABEL: template_hash}},
            "template": {**template, "metadata": {**template["metadata"], "labels": labels}},
        },
        "status": {"replicas": 0},
    }


def build_pod(replica_set: Document, rng: random.Random, started_at: str) -> Document:
    """Build a running pod of a ReplicaSet, with a random name."""
    metadata, template = replica_set["metadata"], replica_set["spec"]["template"]
    name_prefix = f"{metadata['name']}-"
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {
            "name": name_prefix + "".join(rng.choices(_NAME_ALPHABET, k=_SUFFIX_LENGTH)),
            "generateName": name_prefix,
            "namespace": metadata["namespace"],
            "labels": template["metadata"]["labels"],
            "ownerReferences": [build_owner_reference(replica_set)],
        },
        "spec": {**template["spec"], "nodeName": "worker-1"},
        "status": {"phase": "Running", "startTime": started_at},
    }


def build_owner_reference(owner: Document) -> Document:
    return {
        "apiVersion": owner["apiVersion"],
        "kind": owner["kind"],
        "name": owner["metadata"]["name"],
        "uid": owner["metadata"]["uid"],
        "controller": True,
        "blockOwnerDeletion": True,
    }


def get_controller_reference(body: Document) -> Document:
    """Return the owner reference of the object's controller, which is empty if it has none."""
    return next(
        (owner for owner in body["metadata"].get("ownerReferences", ()) if owner.get("controller")), {}
    )


def mark_ready(workload: Document) -> Document:
    """Return a Deployment or ReplicaSet as its controller leaves it once all of its pods are running."""
    metadata, replicas = workload["metadata"], workload["spec"]["replicas"]
    status = {
        "observedGeneration": metadata["generation"],
        "replicas": replicas,
        "readyReplicas": replicas,
        "availableReplicas": replicas,
    }
    if workload["kind"] == "Deployment":
        status["updatedReplicas"] = replicas
        metadata = {**metadata, "annotations": {**metadata.get("annotations", {}), REVISION_ANNOTATION: "1"}}
    return {**workload, "metadata": metadata, "status": status}
