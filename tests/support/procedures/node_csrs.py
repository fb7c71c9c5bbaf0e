"""Certificate signing requests of new nodes, for the fake API."""

from __future__ import annotations

import base64

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import NameOID

from etcdtui.openshift.csrs import BOOTSTRAPPER, CLIENT_SIGNER, V1_PATH
from tests.support.procedures.fake_replacement import FakeApi


def add_client_csr(api: FakeApi, name: str, node: str, requestor: str = BOOTSTRAPPER) -> None:
    """Add the request for a first certificate from a kubelet that claims to be ``node``."""
    subject = x509.Name(
        [
            x509.NameAttribute(NameOID.ORGANIZATION_NAME, "system:nodes"),
            x509.NameAttribute(NameOID.COMMON_NAME, f"system:node:{node}"),
        ]
    )
    key = ec.generate_private_key(ec.SECP256R1())
    request = x509.CertificateSigningRequestBuilder().subject_name(subject).sign(key, hashes.SHA256())
    api.objects[f"{V1_PATH}/{name}"] = {
        "metadata": {"name": name, "uid": f"uid-{name}", "resourceVersion": "7"},
        "spec": {
            "request": base64.b64encode(request.public_bytes(serialization.Encoding.PEM)).decode(),
            "signerName": CLIENT_SIGNER,
            "usages": ["digital signature", "client auth"],
            "username": requestor,
            "groups": ["system:serviceaccounts", "system:authenticated"],
        },
        "status": {},
    }
