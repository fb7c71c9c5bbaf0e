"""Parsing of certificate signing requests, and which of them may be approved."""

import base64
import ipaddress
import warnings
from dataclasses import replace
from typing import Any

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import NameOID

from etcdtui.openshift import csrs
from etcdtui.openshift.csrs import BOOTSTRAPPER, CLIENT_SIGNER, SERVING_SIGNER, CsrState

KEY = ec.generate_private_key(ec.SECP256R1())
NODE = "masternode4"
EXPECTED_NODES = {NODE: ("10.0.0.4",), "masternode5": ()}


def make_pkcs10(subject: str = f"system:node:{NODE}", group: str = "system:nodes", *names: str) -> str:
    attributes = [x509.NameAttribute(NameOID.ORGANIZATION_NAME, group)]
    attributes.append(x509.NameAttribute(NameOID.COMMON_NAME, subject))
    builder = x509.CertificateSigningRequestBuilder().subject_name(x509.Name(attributes))
    if names:
        alt_names: list[x509.GeneralName] = []
        for name in names:
            try:
                alt_names.append(x509.IPAddress(ipaddress.ip_address(name)))
            except ValueError:
                alt_names.append(x509.DNSName(name))
        builder = builder.add_extension(x509.SubjectAlternativeName(alt_names), critical=False)
    csr = builder.sign(KEY, hashes.SHA256())
    return base64.b64encode(csr.public_bytes(serialization.Encoding.PEM)).decode()


def make_client_csr(**spec: Any) -> dict[str, Any]:
    default_spec = {
        "signerName": CLIENT_SIGNER,
        "username": BOOTSTRAPPER,
        "groups": ["system:serviceaccounts", "system:authenticated"],
        "usages": ["digital signature", "client auth"],
        "request": make_pkcs10(),
    }
    meta = {"name": "csr-a", "creationTimestamp": "2026-11-24T10:00:00Z", "resourceVersion": "5"}
    return {"metadata": meta, "spec": default_spec | spec, "status": {}}


def make_serving_csr(*names: str, **spec: Any) -> dict[str, Any]:
    default_spec = {
        "signerName": SERVING_SIGNER,
        "username": f"system:node:{NODE}",
        "groups": ["system:nodes", "system:authenticated"],
        "usages": ["digital signature", "server auth"],
        "request": make_pkcs10(f"system:node:{NODE}", "system:nodes", *(names or (NODE, "10.0.0.4"))),
    }
    return {"metadata": {"name": "csr-b"}, "spec": default_spec | spec, "status": {}}


def parse_request(document: dict[str, Any]) -> csrs.CertificateRequest:
    request = csrs.parse_csr(document)
    assert request is not None
    return request


def test_long_node_name_is_read_without_a_warning(recwarn):
    node = "master-0." + "long-domain." * 5 + "example.com"
    with warnings.catch_warnings(action="ignore"):
        common_name = x509.NameAttribute(NameOID.COMMON_NAME, f"system:node:{node}", _validate=False)
    builder = x509.CertificateSigningRequestBuilder().subject_name(x509.Name([common_name]))
    pem = builder.sign(KEY, hashes.SHA256()).public_bytes(serialization.Encoding.PEM)
    assert parse_request(make_client_csr(request=base64.b64encode(pem).decode())).node == node
    assert not recwarn.list


def test_bootstrapper_request_for_an_expected_node_is_approvable():
    request = parse_request(make_client_csr(expirationSeconds=86400))
    assert (request.node, request.names, request.lifetime) == (NODE, (), 86400)
    verdict = csrs.check_approvable(request, EXPECTED_NODES)
    assert verdict.allowed
    assert "initial or renewed client certificate of masternode4" in verdict.reason
    assert "its bootstrapper" in verdict.reason
    description = request.describe(request.created + 300 if request.created else 0)
    assert "node-bootstrapper requests a kubelet client certificate" in description
    assert "for masternode4, valid" in description and description.endswith("ago. It is pending.")


def test_node_renewing_its_own_client_certificate_is_approvable():
    renewal = make_client_csr(username=f"system:node:{NODE}", groups=["system:nodes"])
    assert csrs.check_approvable(parse_request(renewal), EXPECTED_NODES).allowed


def test_serving_request_for_the_nodes_own_names_is_approvable():
    request = parse_request(make_serving_csr())
    assert request.names == (NODE, "10.0.0.4")
    assert csrs.check_approvable(request, EXPECTED_NODES).allowed
    assert "with the names masternode4 and 10.0.0.4" in request.describe(0)


@pytest.mark.parametrize(
    ("document", "expected_reason"),
    [
        (make_client_csr(signerName="kubernetes.io/kube-apiserver-client"), "not a kubelet signer"),
        (make_client_csr(signerName=""), "its signer is none"),
        (make_client_csr(username="jane"), "jane requested it, not masternode4 or its bootstrapper"),
        (make_client_csr(username="system:node:masternode1"), "requested it, not masternode4"),
        (make_client_csr(username=f"system:node:{NODE}"), "not in the group system:nodes"),
        (
            make_client_csr(request=make_pkcs10("system:node:stranger")),
            "stranger is not expected; expected: masternode4",
        ),
        (make_client_csr(request=make_pkcs10("system:admin")), "“system:admin” is not a node"),
        (
            make_client_csr(request=make_pkcs10(group="system:masters")),
            "groups other than system:nodes: system:masters",
        ),
        (
            make_client_csr(request=make_pkcs10(f"system:node:{NODE}", "system:nodes", "api.prod")),
            "must not name hosts",
        ),
        (make_client_csr(usages=["client auth", "server auth"]), "not only client auth"),
        (make_client_csr(usages=[]), "usages are none"),
        (make_client_csr(request="!"), "cannot be parsed"),
        (make_client_csr(request=base64.b64encode(b"nothing").decode()), "cannot be parsed"),
        (make_client_csr(request=None), "cannot be parsed"),
        (make_serving_csr(username=BOOTSTRAPPER), "requested it, not masternode4"),
        (make_serving_csr(NODE, "10.0.0.9"), "names 10.0.0.9, which may not belong to masternode4"),
        (make_serving_csr(NODE, "api.prod"), "names api.prod"),
        (make_serving_csr(request=make_pkcs10()), "names neither masternode4 nor one of its addresses"),
        (make_serving_csr(usages=["server auth", "client auth"]), "not only server auth"),
    ],
)
def test_invalid_or_unexpected_request_is_refused_with_a_reason(document, expected_reason):
    verdict = csrs.check_approvable(parse_request(document), EXPECTED_NODES)
    assert not verdict.allowed
    assert expected_reason in verdict.reason
    assert verdict.reason.startswith("etcdtui will not approve csr-")


def test_request_with_an_invalid_signature_is_refused():
    lines = base64.b64decode(make_pkcs10()).split(b"\n")
    der = bytearray(base64.b64decode(b"".join(line for line in lines if not line.startswith(b"-----"))))
    der[-1] ^= 1
    pem = b"-----BEGIN CERTIFICATE REQUEST-----\n" + base64.b64encode(der)
    pem += b"\n-----END CERTIFICATE REQUEST-----\n"
    request = parse_request(make_client_csr(request=base64.b64encode(pem).decode()))
    assert "cannot be parsed" in csrs.check_approvable(request, EXPECTED_NODES).reason


def test_node_without_known_addresses_may_request_only_its_own_name():
    request = replace(
        parse_request(make_serving_csr()),
        subject="system:node:masternode5",
        requestor="system:node:masternode5",
    )
    assert not csrs.check_approvable(request, EXPECTED_NODES).allowed
    assert csrs.check_approvable(replace(request, names=("masternode5",)), EXPECTED_NODES).allowed


def test_request_is_refused_when_no_node_is_expected():
    assert "expected: none" in csrs.check_approvable(parse_request(make_client_csr()), {}).reason


@pytest.mark.parametrize(
    ("status", "state"),
    [
        ({}, CsrState.PENDING),
        ({"conditions": [{"type": "Approved"}]}, CsrState.APPROVED),
        ({"conditions": [{"type": "Approved"}], "certificate": "x"}, CsrState.ISSUED),
        ({"conditions": [{"type": "Approved"}, {"type": "Failed"}]}, CsrState.FAILED),
        ({"conditions": [{"type": "Denied"}]}, CsrState.DENIED),
        ({"conditions": None}, CsrState.PENDING),
    ],
)
def test_csr_state_is_derived_from_its_conditions_and_only_pending_csrs_are_approvable(status, state):
    request = parse_request(make_client_csr() | {"status": status})
    assert request.state is state
    assert csrs.check_approvable(request, EXPECTED_NODES).allowed is (state is CsrState.PENDING)


def test_build_approval_returns_a_full_copy_without_modifying_the_request():
    document = make_client_csr()
    body = csrs.build_approval(document, 1764000000.0, "jane@laptop")
    assert document["status"] == {}
    assert body["metadata"] == document["metadata"] and body["spec"] == document["spec"]
    assert body["status"]["conditions"] == [
        {
            "type": "Approved",
            "status": "True",
            "reason": "EtcdtuiApprove",
            "message": "Reviewed and approved by jane@laptop with etcdtui.",
            "lastUpdateTime": "2025-11-24T16:00:00Z",
        }
    ]
    assert csrs.build_approval_path(csrs.V1_PATH, "csr-a").endswith(
        "/v1/certificatesigningrequests/csr-a/approval"
    )


def test_requests_are_sorted_by_time_with_client_before_serving_requests():
    requests = csrs.parse_csrs(
        [make_serving_csr(), make_client_csr(), {}, None, {"metadata": {"name": "odd"}, "spec": 7}]
    )
    assert [r.name for r in requests][-1] == "csr-a"  # the only one with a time
    assert requests[-1].signer == CLIENT_SIGNER
    undated = make_client_csr()
    del undated["metadata"]["creationTimestamp"]
    assert [r.name for r in csrs.parse_csrs([make_serving_csr(), undated])] == ["csr-a", "csr-b"]
