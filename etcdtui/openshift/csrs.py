"""Certificate signing requests of kubelets, and whether they may be approved. No I/O.

An approval admits a machine to the cluster, so everything must match: signer, requestor, name, usages and
addresses. Requests that do not match are reported and left to the user and ``oc``.

The server's table shows which requests are pending. The oc of a host cannot ask for a table. Then, or if over
10 requests are pending, only the first 100 are read, unless the rules need all of them.
"""

import base64
import binascii
import copy
import warnings
from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from enum import StrEnum
from typing import Any

from etcdtui.errors import NotFound
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.cluster.api_needs import ApiNeeds
from etcdtui.model.cluster.platform_facts import PlatformFacts
from etcdtui.model.sources.unknown import get_seen
from etcdtui.openshift.json_values import dict_at, dicts_at, parse_timestamp, text_at
from etcdtui.openshift.node_lists import MAX_NAME_LOOKUPS, GetList, fetch_by_name
from etcdtui.openshift.tables import CELLS, TABLE_OPTION
from etcdtui.text import format_short_duration, join_with_and, sanitize

V1_PATH = "/apis/certificates.k8s.io/v1/certificatesigningrequests"
V1BETA1_PATH = "/apis/certificates.k8s.io/v1beta1/certificatesigningrequests"
"""The only version in Kubernetes before 1.19 (OpenShift before 4.6)."""

CLIENT_SIGNER = "kubernetes.io/kube-apiserver-client-kubelet"
SERVING_SIGNER = "kubernetes.io/kubelet-serving"
BOOTSTRAPPER = "system:serviceaccount:openshift-machine-config-operator:node-bootstrapper"
AUTO_APPROVAL_SECONDS = 600.0  # new workers' requests are approved within this time
SAMPLE_SIZE = 100  # requests
MAX_TABLE_ROWS = 20_000  # in one response, of about 200 bytes each

_NODE_USER_PREFIX, _NODES_GROUP = "system:node:", "system:nodes"
_USAGE_BY_SIGNER = {CLIENT_SIGNER: "client auth", SERVING_SIGNER: "server auth"}
_HARMLESS_USAGES = frozenset({"digital signature", "key encipherment"})
_PURPOSE_BY_SIGNER = {
    CLIENT_SIGNER: "a kubelet client certificate",
    SERVING_SIGNER: "a kubelet serving certificate",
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
    parse_error: str = ""
    uid: str = ""  # distinguishes objects with the same name

    @property
    def node(self) -> str:
        """Node name in the subject; empty if there is none."""
        if not self.subject.startswith(_NODE_USER_PREFIX):
            return ""
        return self.subject.removeprefix(_NODE_USER_PREFIX)

    @property
    def summary(self) -> str:
        """Requestor and purpose of a request that may be approved."""
        kind = "client" if self.signer == CLIENT_SIGNER else "serving"
        requestor = "its bootstrapper" if self.requestor == BOOTSTRAPPER else "itself"
        return f"{kind} certificate of {sanitize(self.node)}, requested by {requestor}"

    def describe(self, now: float) -> str:
        """Return a full description of the request."""
        purpose = _PURPOSE_BY_SIGNER.get(
            self.signer, f"a certificate from {sanitize(self.signer) or 'no signer'}"
        )
        if self.node:
            subject = f" for {sanitize(self.node)}"
        elif self.subject:
            subject = f" for “{sanitize(self.subject)}”"
        else:
            subject = ""
        validity = f", valid for {format_short_duration(self.lifetime)}" if self.lifetime else ""
        created = f", {format_short_duration(now - self.created)} ago" if self.created is not None else ""
        names = f", with the names {_format_names(self.names)}" if self.names else ""
        headline = f"{sanitize(self.name)}: {sanitize(self.requestor)} requests {purpose}{subject}"
        return f"{headline}{names}{validity}{created}. It is {self.state}."


@dataclass(frozen=True, slots=True)
class PendingRequests:
    items: tuple[Mapping[str, Any], ...] = ()
    is_sample: bool = False  # there may be others
    is_list_long: bool = False  # counting approved and denied requests too


def parse_csr(document: Mapping[str, Any]) -> CertificateRequest | None:
    """Parse a certificate signing request. Return None for an object without a name."""
    meta, spec, status = (dict_at(document, key) for key in ("metadata", "spec", "status"))
    name = text_at(meta, "name")
    if not name:
        return None
    identity = _RequestedIdentity()
    parse_error = ""
    try:
        identity = _parse_pkcs10(text_at(spec, "request"))
    except ValueError as exc:
        parse_error = sanitize(str(exc), 120)
    lifetime = spec.get("expirationSeconds")
    return CertificateRequest(
        name=name,
        signer=text_at(spec, "signerName"),
        requestor=text_at(spec, "username"),
        groups=_filter_strings(spec.get("groups")),
        usages=_filter_strings(spec.get("usages")),
        subject=identity.subject,
        organizations=identity.organizations,
        names=identity.names,
        state=_parse_state(status),
        created=parse_timestamp(meta.get("creationTimestamp")),
        lifetime=lifetime if isinstance(lifetime, int) and not isinstance(lifetime, bool) else None,
        parse_error=parse_error,
        uid=text_at(meta, "uid"),
    )


def parse_csrs(items: Iterable[Any]) -> tuple[CertificateRequest, ...]:
    """Parse requests and sort them oldest first. A node's client request comes before its serving request."""
    requests = [request for item in items if isinstance(item, dict) and (request := parse_csr(item))]
    return tuple(
        sorted(
            requests,
            key=lambda request: (request.created or 0.0, request.signer != CLIENT_SIGNER, request.name),
        )
    )


def fetch_pending_requests(get_list: GetList, path: str, *, may_sample: bool = False) -> PendingRequests:
    """Return the undecided requests. The server cannot select them, but its table shows which they are.

    Without a table, or if many are pending, the objects are listed. Their names are random, so the first page
    is a sample.
    """
    first_page = ("limit", str(SAMPLE_SIZE))
    items = list(get_list(path, (TABLE_OPTION, first_page)))
    is_long = len(items) >= SAMPLE_SIZE
    if items and CELLS in dict_at(items[0]):
        rows = list(get_list(path, (TABLE_OPTION, ("limit", str(MAX_TABLE_ROWS))))) if is_long else items
        names = {
            text_at(row, CELLS, "Name")
            for row in rows
            if not text_at(row, CELLS, "Condition").startswith(("Approved", "Denied"))
        }
        if all(names) and len(names) <= (MAX_NAME_LOOKUPS if is_long else 1) and len(rows) < MAX_TABLE_ROWS:
            return PendingRequests(_select_pending(fetch_by_name(get_list, path, names)), False, is_long)
        items = list(get_list(path, (first_page,) if is_long and may_sample else ()))
    elif is_long and not may_sample:
        items = list(get_list(path, ()))
    return PendingRequests(_select_pending(items), is_long and may_sample, is_long)


def _select_pending(items: Iterable[Any]) -> tuple[Mapping[str, Any], ...]:
    return tuple(item for item in items if _parse_state(dict_at(item, "status")) is CsrState.PENDING)


def list_pending_kubelet_requests(get_list: GetList, needs: ApiNeeds | None = None) -> PendingRequests:
    """Return the requests of kubelets that await approval. Raises the API's errors, except for NotFound.

    Without ``needs``, every object is read.
    """
    for path in (V1_PATH, V1BETA1_PATH):
        with suppress(NotFound):
            if needs is None:
                pending = PendingRequests(_select_pending(get_list(path, ())))
            else:
                pending = fetch_pending_requests(get_list, path, may_sample=not needs.all_csrs)
            items = (
                item for item in pending.items if text_at(item, "spec", "signerName") in _USAGE_BY_SIGNER
            )
            return replace(pending, items=tuple(items))
    return PendingRequests()


def select_csr_nodes(
    pending: Iterable[Mapping[str, Any]], facts: PlatformFacts, now: float
) -> tuple[str, ...]:
    """Return the node of each pending request that needs attention.

    A recent request counts only if it may come from a control plane node, because those of new workers are
    approved within minutes.
    """
    nodes = get_seen(facts.nodes, ())
    control_plane_users = {f"{_NODE_USER_PREFIX}{node.name}" for node in nodes}
    lacks_node = sum(node.ready for node in nodes) < max(facts.seen_etcd_operator.replicas, len(nodes))

    def needs_attention(item: Mapping[str, Any]) -> bool:
        created = parse_timestamp(text_at(item, "metadata", "creationTimestamp"))
        return (
            lacks_node
            or text_at(item, "spec", "username") in control_plane_users
            or now - (created or 0) > AUTO_APPROVAL_SECONDS
        )

    requests = map(parse_csr, filter(needs_attention, pending))
    return tuple(request.node if request else "" for request in requests)


def check_approvable(
    request: CertificateRequest, expected_nodes: Mapping[str, Collection[str]]
) -> CheckResult:
    """Check whether a request may be approved.

    ``expected_nodes`` maps the nodes that are expected to join to the known names and addresses of their
    Machine or Node. If none are known, a serving certificate may contain only the node name.
    """
    objection = _find_objection(request, expected_nodes)
    if objection:
        return CheckResult(False, f"etcdtui will not approve {sanitize(request.name)}: {objection}")
    kind = "initial or renewed client" if request.signer == CLIENT_SIGNER else "serving"
    requestor = "its bootstrapper" if request.requestor == BOOTSTRAPPER else "itself"
    return CheckResult(
        True,
        f"{sanitize(request.name)} may be approved: the {kind} certificate of {sanitize(request.node)}, an "
        f"expected node, requested by {requestor}.",
    )


def build_approval_path(path: str, name: str) -> str:
    """Return the path of a request's approval subresource. ``path`` is ``V1_PATH`` or ``V1BETA1_PATH``."""
    return f"{path}/{name}/approval"


def build_approval(document: Mapping[str, Any], now: float, approver: str) -> dict[str, Any]:
    """Return the request with an Approved condition added, to be sent to its ``approval`` subresource.

    ``now`` is in epoch seconds. The object keeps its resourceVersion, so a request that has changed in the
    meantime is not approved.
    """
    body = copy.deepcopy(dict(document))
    status = dict(dict_at(body, "status"))
    condition = {
        "type": "Approved",
        "status": "True",
        "reason": "EtcdtuiApprove",
        "message": f"Reviewed and approved by {approver} with etcdtui.",
        "lastUpdateTime": f"{datetime.fromtimestamp(now, UTC):%Y-%m-%dT%H:%M:%SZ}",
    }
    body["status"] = status | {"conditions": [*dicts_at(status, "conditions"), condition]}
    return body


def _find_objection(request: CertificateRequest, expected_nodes: Mapping[str, Collection[str]]) -> str:
    """Return the most serious reason against an approval, or "" if there is none."""
    node, signer = sanitize(request.node), request.signer
    if request.state is not CsrState.PENDING:
        return f"it is already {request.state}."
    if signer not in _USAGE_BY_SIGNER:
        return f"its signer is {sanitize(signer) or 'none'}, not a kubelet signer."
    if request.parse_error:
        return f"it cannot be parsed ({request.parse_error})."
    if not node:
        return f"its subject “{sanitize(request.subject)}” is not a node."
    from_node_itself = request.requestor == f"{_NODE_USER_PREFIX}{request.node}"
    from_bootstrapper = signer == CLIENT_SIGNER and request.requestor == BOOTSTRAPPER
    if not from_node_itself and not from_bootstrapper:
        return (
            f"{sanitize(request.requestor) or 'an unknown user'} requested it, "
            f"not {node} or its bootstrapper."
        )
    if from_node_itself and _NODES_GROUP not in request.groups:
        return f"{sanitize(request.requestor)} is not in the group {_NODES_GROUP}, so it is not a node."
    if request.node not in expected_nodes:
        expected = _format_names(sorted(expected_nodes)) if expected_nodes else "none"
        return f"the node {node} is not expected; expected: {expected}."
    if request.organizations != (_NODES_GROUP,):
        groups = _format_names(request.organizations) or "none"
        return f"it requests groups other than {_NODES_GROUP}: {groups}."
    required_usage = _USAGE_BY_SIGNER[signer]
    extra_usages = set(request.usages) - _HARMLESS_USAGES - {required_usage}
    if required_usage not in request.usages or extra_usages:
        usages = _format_names(request.usages) or "none"
        return f"its usages are {usages}, not only {required_usage}."
    return _find_name_objection(request, expected_nodes[request.node])


def _find_name_objection(request: CertificateRequest, known_names: Collection[str]) -> str:
    """Return why the requested DNS names and addresses are not acceptable, or "" if they are."""
    node = sanitize(request.node)
    if request.signer == CLIENT_SIGNER:
        if request.names:
            return f"a client certificate must not name hosts, but it names {_format_names(request.names)}."
        return ""
    if not request.names:
        return f"it names neither {node} nor one of its addresses."
    foreign = [name for name in request.names if name not in {request.node, *known_names}]
    if foreign:
        return f"it names {_format_names(foreign)}, which may not belong to {node}."
    return ""


def _format_names(names: Collection[str]) -> str:
    return join_with_and([sanitize(name) for name in names])


@dataclass(frozen=True, slots=True)
class _RequestedIdentity:
    subject: str = ""
    organizations: tuple[str, ...] = ()
    names: tuple[str, ...] = ()


def _parse_pkcs10(request: str) -> _RequestedIdentity:
    """Parse the PKCS #10 request, which is PEM in base64. Raises ValueError."""
    from cryptography import x509  # slow to import and rarely needed
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.x509.oid import NameOID

    # Kubernetes allows common names above X.509's 64 characters. catch_warnings is not safe among threads.
    warnings.filterwarnings("ignore", "Attribute's length must be", UserWarning)
    try:
        csr = x509.load_pem_x509_csr(base64.b64decode(request, validate=True))
        # The signature proves that the requestor has the private key.
        if not csr.is_signature_valid:
            raise ValueError("its signature does not match its key")
        try:
            alt_names = csr.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
            names = [
                str(entry.value) if not isinstance(entry, x509.OtherName) else "another kind of name"
                for entry in alt_names
            ]
        except x509.ExtensionNotFound:
            names = []
        subjects = [
            str(attribute.value) for attribute in csr.subject.get_attributes_for_oid(NameOID.COMMON_NAME)
        ]
        groups = [
            str(attribute.value)
            for attribute in csr.subject.get_attributes_for_oid(NameOID.ORGANIZATION_NAME)
        ]
    except (binascii.Error, UnsupportedAlgorithm, x509.DuplicateExtension, TypeError) as exc:
        raise ValueError(str(exc)) from exc
    if len(subjects) != 1:
        raise ValueError(f"it has {len(subjects)} common names")
    return _RequestedIdentity(subjects[0], tuple(groups), tuple(names))


def _parse_state(status: Mapping[str, Any]) -> CsrState:
    kinds = {condition.get("type") for condition in dicts_at(status, "conditions")}
    if "Denied" in kinds:
        return CsrState.DENIED
    if "Failed" in kinds:
        return CsrState.FAILED
    if "Approved" in kinds:
        return CsrState.ISSUED if status.get("certificate") else CsrState.APPROVED
    return CsrState.PENDING


def _filter_strings(value: Any) -> tuple[str, ...]:
    return tuple(item for item in value if isinstance(item, str)) if isinstance(value, list) else ()
