"""Creates the certificate signing requests of kubelets, and issues certificates once they are approved."""

import base64
import ipaddress
import secrets

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import NameOID

from etcdtui.lab import paths
from etcdtui.lab.metadata import Document
from etcdtui.lab.object_store import CSRS, LabObjectStore

CLIENT_SIGNER = "kubernetes.io/kube-apiserver-client-kubelet"
SERVING_SIGNER = "kubernetes.io/kubelet-serving"
_BOOTSTRAP_USER = "system:serviceaccount:openshift-machine-config-operator:node-bootstrapper"


def create_csr(store: LabObjectStore, node: str, signer: str) -> str:
    """Create a kubelet's request for a client or serving certificate, and return the request's name."""
    is_serving_csr = signer == SERVING_SIGNER
    name = "csr-" + "".join(secrets.choice("bcdfghjklmnpqrstvwxz2456789") for _ in range(5))
    group = "system:nodes" if is_serving_csr else "system:serviceaccounts"
    document: Document = {
        "metadata": {"name": name},
        "spec": {
            "request": base64.b64encode(_build_request_pem(node, is_serving_csr)).decode(),
            "signerName": signer,
            "usages": ["digital signature", "server auth" if is_serving_csr else "client auth"],
            "username": f"system:node:{node}" if is_serving_csr else _BOOTSTRAP_USER,
            "groups": [group, "system:authenticated"],
        },
        "status": {},
    }
    if not is_serving_csr:
        document["metadata"]["generateName"] = "csr-"
    store.create(CSRS, document)
    return name


def get_csr_state(store: LabObjectStore, name: str) -> str:
    """Return the state of a request: Approved, Denied, Pending or Gone."""
    csr = store.find(CSRS, name)
    if csr is None:
        return "Gone"
    condition_types = {item["type"] for item in csr.get("status", {}).get("conditions", [])}
    if "Denied" in condition_types:
        return "Denied"
    return "Approved" if "Approved" in condition_types else "Pending"


def attach_certificate(store: LabObjectStore, name: str, certificate: bytes) -> None:
    """Add the certificate to an approved request."""

    def add_certificate(document: Document) -> Document:
        status = {**document.get("status", {}), "certificate": base64.b64encode(certificate).decode()}
        return {**document, "status": status}

    store.update(CSRS, name, add_certificate)


def _build_request_pem(node: str, serving: bool) -> bytes:
    """Build a kubelet's certificate request. A serving request also names the node's addresses."""
    subject = [
        x509.NameAttribute(NameOID.ORGANIZATION_NAME, "system:nodes"),
        x509.NameAttribute(NameOID.COMMON_NAME, f"system:node:{node}"),
    ]
    request = x509.CertificateSigningRequestBuilder().subject_name(x509.Name(subject))
    if serving:
        address = x509.IPAddress(ipaddress.ip_address(paths.LOOPBACK))
        names = x509.SubjectAlternativeName([x509.DNSName(node), address])
        request = request.add_extension(names, critical=False)
    key = ec.generate_private_key(ec.SECP256R1())
    return request.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM)
