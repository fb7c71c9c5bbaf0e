"""Fills a real API server with as many Nodes and certificate requests as a large cluster has."""

import base64
import json
import random
from concurrent.futures import ThreadPoolExecutor

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from etcdtui.openshift import csrs
from etcdtui.openshift.api_objects import NODES_PATH
from etcdtui.remote.kubernetes.api_client import ApiClient

NODE_BYTES = 17_000  # as in OpenShift 4.18
_IMAGE = "quay.io/openshift-release-dev/ocp-v4.0-art-dev@sha256:"


def make_padded_copy(document: dict, size: int) -> dict:
    """Pad with text that compresses about nine times."""
    name, labels = document["metadata"]["name"], document["metadata"].get("labels", {})
    generator, padding = random.Random(name), ""
    missing_bytes = size - len(json.dumps(document))
    while len(padding) < missing_bytes:
        padding += f"{_IMAGE}{generator.randbytes(5).hex()} "
    return document | {"metadata": {"name": name, "labels": labels, "annotations": {"padding": padding}}}


def add_workers(api: ApiClient, worker_count: int, request_count: int) -> None:
    """Add Ready workers, and certificate requests of theirs that were approved."""

    def add_node(number: int) -> None:
        metadata = {"name": f"worker-{number}", "labels": {"node-role.kubernetes.io/worker": ""}}
        status = {"conditions": [{"type": "Ready", "status": "True"}]}
        api.create(NODES_PATH, make_padded_copy({"metadata": metadata, "status": status}, NODE_BYTES))

    def add_request(number: int) -> None:
        subject = x509.Name.from_rfc4514_string(
            f"CN=system:node:worker-{number % worker_count},O=system:nodes"
        )
        key = ec.generate_private_key(ec.SECP256R1())
        request = x509.CertificateSigningRequestBuilder().subject_name(subject).sign(key, hashes.SHA256())
        spec = {
            "request": base64.b64encode(request.public_bytes(serialization.Encoding.PEM)).decode(),
            "signerName": csrs.CLIENT_SIGNER,
            "usages": ["digital signature", "client auth"],
        }
        name = f"csr-{number}"
        created = api.create(csrs.V1_PATH, {"metadata": {"name": name}, "spec": spec})
        api.put(
            csrs.build_approval_path(csrs.V1_PATH, name), csrs.build_approval(created, 0, "the benchmark")
        )

    with ThreadPoolExecutor(8) as pool:
        list(pool.map(add_node, range(worker_count)))
        list(pool.map(add_request, range(request_count)))
