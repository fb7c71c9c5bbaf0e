"""Certificate signing requests of kubelets, and whether they may be approved. No I/O.

An approval admits a machine to the cluster, so everything must match: signer, requestor, name, usages and
addresses. Requests that do not match are reported and left to the user and ``oc``.
"""

from __future__ import annotations

import base64
import binascii
import copy
import warnings
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from enum import StrEnum
from typing import Any

from etcdtui.errors import EtcdTuiError, NotFound
from etcdtui.model.cluster.platform import ApiFacts
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.openshift.json_values import dict_at, dicts_at, moment, text_at
from etcdtui.text import age, clean, listed

V1 = "/apis/certificates.k8s.io/v1/certificatesigningrequests"
V1BETA1 = "/apis/certificates.k8s.io/v1beta1/certificatesigningrequests"
"""The only version in Kubernetes before 1.19 (OpenShift before 4.6)."""

CLIENT = "kubernetes.io/kube-apiserver-client-kubelet"
SERVING = "kubernetes.io/kubelet-serving"
BOOTSTRAPPER = "system:serviceaccount:openshift-machine-config-operator:node-bootstrapper"
YOUNG = 600.0  # new workers' requests are approved within this time

_NODE, _NODES = "system:node:", "system:nodes"
_USAGES = {CLIENT: "client auth", SERVING: "server auth"}
_HARMLESS = frozenset({"digital signature", "key encipherment"})
_WANTS = {
    CLIENT: "a kubelet client certificate",
    SERVING: "a kubelet serving certificate",
}


class CsrState(StrEnum):
    PENDING = "pending"
    APPROVED = "approved"
    ISSUED = "approved and issued"
    DENIED = "denied"
    FAILED = "failed"


@dataclass(frozen=True, slots=True)
class CertificateRequest:
    """A certificate signing request. ``subject`` and ``names`` belong to the requested certificate.

    ``lifetime`` is in seconds, or None for the signer's default. ``parse_error`` says why the request could
    not be parsed.
    """

    name: str
    signer: str
    requestor: str
    groups: tuple[str, ...] = ()
    usages: tuple[str, ...] = ()
    subject: str = ""  # the common name
    organizations: tuple[str, ...] = ()
    names: tuple[str, ...] = ()  # DNS names and addresses
    state: CsrState = CsrState.PENDING
    created: float | None = None  # epoch seconds
    lifetime: int | None = None
    unreadable: str = ""
    uid: str = ""  # distinguishes objects with the same name

    @property
    def node(self) -> str:
        """Node name in the subject; empty if there is none."""
        return self.subject.removeprefix(_NODE) if self.subject.startswith(_NODE) else ""

    @property
    def wanted(self) -> str:
        """Requestor and purpose of a request that may be approved."""
        which = "client" if self.signer == CLIENT else "serving"
        who = "its bootstrapper" if self.requestor == BOOTSTRAPPER else "itself"
        return f"{which} certificate of {clean(self.node)}, requested by {who}"

    def sentence(self, now: float) -> str:
        """Return a full description of the request."""
        wants = _WANTS.get(self.signer, f"a certificate from {clean(self.signer) or 'no signer'}")
        if self.node:
            whom = f" for {clean(self.node)}"
        elif self.subject:
            whom = f" for “{clean(self.subject)}”"
        else:
            whom = ""
        valid = f", valid for {age(self.lifetime)}" if self.lifetime else ""
        old = f", {age(now - self.created)} ago" if self.created is not None else ""
        shown = f", with the names {listed([clean(n) for n in self.names])}" if self.names else ""
        asks = f"{clean(self.name)}: {clean(self.requestor)} requests {wants}{whom}"
        return f"{asks}{shown}{valid}{old}. It is {self.state}."


def parse(document: Mapping[str, Any]) -> CertificateRequest | None:
    """Parse a certificate signing request. Return None for an object without a name."""
    meta, spec, status = (dict_at(document, key) for key in ("metadata", "spec", "status"))
    name = text_at(meta, "name")
    if not name:
        return None
    asked = _Asked()
    unreadable = ""
    try:
        asked = _read(text_at(spec, "request"))
    except ValueError as exc:
        unreadable = clean(str(exc), 120)
    lifetime = spec.get("expirationSeconds")
    return CertificateRequest(
        name=name,
        signer=text_at(spec, "signerName"),
        requestor=text_at(spec, "username"),
        groups=_texts(spec.get("groups")),
        usages=_texts(spec.get("usages")),
        subject=asked.subject,
        organizations=asked.organizations,
        names=asked.names,
        state=_state(status),
        created=moment(meta.get("creationTimestamp")),
        lifetime=lifetime if isinstance(lifetime, int) and not isinstance(lifetime, bool) else None,
        unreadable=unreadable,
        uid=text_at(meta, "uid"),
    )


def parse_all(items: Iterable[Any]) -> tuple[CertificateRequest, ...]:
    """Parse requests and sort them oldest first. A node's client request comes before its serving request."""
    found = [r for item in items if isinstance(item, dict) and (r := parse(item))]
    return tuple(sorted(found, key=lambda r: (r.created or 0.0, r.signer != CLIENT, r.name)))


def pending_count(get_list: Callable[[str], Iterable[Any]], facts: ApiFacts, now: float) -> int:
    """Count the pending kubelet requests. Return 0 if the API or the permissions do not show them.

    A recent request counts only if it may come from a control plane node, because those of new workers are
    approved within minutes.
    """
    own = {f"{_NODE}{node.name}" for node in facts.nodes}
    complete = sum(node.ready for node in facts.nodes) >= max(facts.replicas, len(facts.nodes))

    def waits(item: Mapping[str, Any]) -> bool:
        spec, created = dict_at(item, "spec"), moment(text_at(item, "metadata", "creationTimestamp"))
        if text_at(spec, "signerName") not in _USAGES or _state(dict_at(item, "status")) != CsrState.PENDING:
            return False
        return not complete or text_at(spec, "username") in own or now - (created or 0) > YOUNG

    for path in (V1, V1BETA1):
        try:
            return sum(waits(dict_at(item)) for item in get_list(path))
        except NotFound:
            continue
        except EtcdTuiError:
            break
    return 0


def may_approve(request: CertificateRequest, awaited: Mapping[str, Collection[str]]) -> CheckResult:
    """Check whether a request may be approved.

    ``expected_nodes`` maps the nodes that are expected to join to the known names and addresses of their
    Machine or Node. If none are known, a serving certificate may contain only the node name.
    """
    wrong = _wrong(request, awaited)
    if wrong:
        return CheckResult(False, f"etcdtui will not approve {clean(request.name)}: {wrong}")
    which = "initial or renewed client" if request.signer == CLIENT else "serving"
    who = "its bootstrapper" if request.requestor == BOOTSTRAPPER else "itself"
    return CheckResult(
        True,
        f"{clean(request.name)} may be approved: the {which} certificate of {clean(request.node)}, an "
        f"expected node, requested by {who}.",
    )


def approval_path(path: str, name: str) -> str:
    """Return the path of a request's approval subresource. ``path`` is ``V1_PATH`` or ``V1BETA1_PATH``."""
    return f"{path}/{name}/approval"


def approval(document: Mapping[str, Any], now: float, who: str) -> dict[str, Any]:
    """Return the object with an added approval, for its ``approval`` subresource. ``now`` is in epoch
    seconds.

    The object keeps its resourceVersion, so a request that has changed in the meantime is not approved.
    """
    body = copy.deepcopy(dict(document))
    status = dict(dict_at(body, "status"))
    decided = {
        "type": "Approved",
        "status": "True",
        "reason": "EtcdtuiApprove",
        "message": f"Looked at and approved by {who} with etcdtui.",
        "lastUpdateTime": f"{datetime.fromtimestamp(now, UTC):%Y-%m-%dT%H:%M:%SZ}",
    }
    body["status"] = status | {"conditions": [*dicts_at(status, "conditions"), decided]}
    return body


def _wrong(request: CertificateRequest, awaited: Mapping[str, Collection[str]]) -> str:
    """Return the most serious reason against an approval, or "" if there is none."""
    node, signer = clean(request.node), request.signer
    if request.state is not CsrState.PENDING:
        return f"it is already {request.state}."
    if signer not in _USAGES:
        return f"its signer is {clean(signer) or 'none'}, not a kubelet signer."
    if request.unreadable:
        return f"it cannot be parsed ({request.unreadable})."
    if not node:
        return f"its subject “{clean(request.subject)}” is not a node."
    own = request.requestor == f"{_NODE}{request.node}"
    if not own and not (signer == CLIENT and request.requestor == BOOTSTRAPPER):
        return (
            f"{clean(request.requestor) or 'an unknown user'} requested it, not {node} or its bootstrapper."
        )
    if own and _NODES not in request.groups:
        return f"{clean(request.requestor)} is not in the group {_NODES}, so it is not a node."
    if request.node not in awaited:
        there = listed([clean(n) for n in sorted(awaited)]) if awaited else "none"
        return f"the node {node} is not expected; expected: {there}."
    if request.organizations != (_NODES,):
        groups = listed([clean(o) for o in request.organizations]) or "none"
        return f"it requests groups other than {_NODES}: {groups}."
    if _USAGES[signer] not in request.usages or set(request.usages) - _HARMLESS - {_USAGES[signer]}:
        usages = listed([clean(u) for u in request.usages]) or "none"
        return f"its usages are {usages}, not only {_USAGES[signer]}."
    return _wrong_names(request, awaited[request.node])


def _wrong_names(request: CertificateRequest, known: Collection[str]) -> str:
    node = clean(request.node)
    if request.signer == CLIENT:
        if request.names:
            return f"a client certificate must not name hosts, but it names {_shown(request.names)}."
        return ""
    if not request.names:
        return f"it names neither {node} nor one of its addresses."
    foreign = [name for name in request.names if name not in {request.node, *known}]
    if foreign:
        return f"it names {_shown(foreign)}, not known to belong to {node}."
    return ""


def _shown(names: Collection[str]) -> str:
    return listed([clean(name) for name in names])


@dataclass(frozen=True, slots=True)
class _Asked:
    subject: str = ""
    organizations: tuple[str, ...] = ()
    names: tuple[str, ...] = ()


def _read(request: str) -> _Asked:
    """Parse the PKCS #10 request, which is PEM in base64. Raises ValueError."""
    from cryptography import x509  # slow to import and rarely needed
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.x509.oid import NameOID

    # Kubernetes allows common names above X.509's 64 characters. catch_warnings is not safe among threads.
    warnings.filterwarnings("ignore", "Attribute's length must be", UserWarning)
    try:
        asked = x509.load_pem_x509_csr(base64.b64decode(request, validate=True))
        # The signature proves that the requestor has the private key.
        if not asked.is_signature_valid:
            raise ValueError("its signature does not match its key")
        try:
            alternative = asked.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
            names = [
                str(n.value) if not isinstance(n, x509.OtherName) else "another kind of name"
                for n in alternative
            ]
        except x509.ExtensionNotFound:
            names = []
        subjects = [str(a.value) for a in asked.subject.get_attributes_for_oid(NameOID.COMMON_NAME)]
        groups = [str(a.value) for a in asked.subject.get_attributes_for_oid(NameOID.ORGANIZATION_NAME)]
    except (binascii.Error, UnsupportedAlgorithm, x509.DuplicateExtension, TypeError) as exc:
        raise ValueError(str(exc)) from exc
    if len(subjects) != 1:
        raise ValueError(f"it has {len(subjects)} common names")
    return _Asked(subjects[0], tuple(groups), tuple(names))


def _state(status: Mapping[str, Any]) -> CsrState:
    kinds = {c.get("type") for c in dicts_at(status, "conditions")}
    if "Denied" in kinds:
        return CsrState.DENIED
    if "Failed" in kinds:
        return CsrState.FAILED
    if "Approved" in kinds:
        return CsrState.ISSUED if status.get("certificate") else CsrState.APPROVED
    return CsrState.PENDING


def _texts(value: Any) -> tuple[str, ...]:
    return tuple(item for item in value if isinstance(item, str)) if isinstance(value, list) else ()
