"""Approves the certificate requests of the new host. Other requests are left alone."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial

from etcdtui.errors import NotFound
from etcdtui.openshift import csrs
from etcdtui.openshift.api_objects import NODES, parse_nodes
from etcdtui.openshift.csrs import CertificateRequest
from etcdtui.openshift.machines import MACHINES, parse_machine
from etcdtui.procedures.engine.procedure import Check, KubernetesApi, Step
from etcdtui.procedures.node_csrs.approve import Approving
from etcdtui.procedures.replace.decision import MachineReplacement, ReplaceDecision


def step(decided: ReplaceDecision, key: str, title: str) -> Step:
    """Build a step that offers the new host's requests for approval. It is skipped if none is pending."""
    return _approving(decided).step(
        key,
        title,
        "An approved request lets a node into the cluster. Only requests of the new host are offered.",
    )


def waits(decided: ReplaceDecision) -> Check:
    """Return a check that passes while a request from the new host is pending."""
    return _approving(decided).waits


def _approving(decided: ReplaceDecision) -> Approving:
    return Approving(
        awaited=lambda api: awaited_nodes(decided, api),
        path=lambda api: _path(decided),
        whom="the new host",
        question=partial(_question, decided),
    )


def _path(decided: ReplaceDecision) -> str:
    return decided.platform.csrs or csrs.V1


def _question(decided: ReplaceDecision, shown: Sequence[CertificateRequest]) -> str:
    other = [r.node for r in shown if r.node != decided.target.name]
    if other and decided.platform.rebuild is MachineReplacement.BY_HAND:
        return f"Its name is not {decided.name}. Is it the new host for {decided.name}?"
    return "Is that the new host?"


def awaited_nodes(decided: ReplaceDecision, api: KubernetesApi) -> dict[str, set[str]]:
    """Return the expected nodes, each with the known names and addresses of its machine and of the node."""
    known = {m.name for m in decided.remaining}
    names_by_node: dict[str, set[str]] = {}
    new = decided.platform.successor.get("metadata")
    names = {str(new.get("name"))} if isinstance(new, dict) else set()
    for document in _list(api, MACHINES):
        machine = parse_machine(document)
        if machine is None or not machine.control_plane or machine.name == decided.platform.machine:
            continue
        if names and machine.name not in names:
            continue
        nodes = {machine.node} if machine.node else set(machine.names)
        for node in nodes - known:
            names_by_node.setdefault(node, set()).update(machine.names, machine.addresses)
    there = _list(api, NODES)
    if not names_by_node and decided.target.name:
        hosts = {url.partition("://")[2].rpartition(":")[0] for url in decided.target.peer_urls}
        names_by_node = {name: set() for name in _named_otherwise(decided, api, there)}
        names_by_node[decided.target.name] = hosts
    for document in there:
        node, status = _name(document), document.get("status")
        if node in names_by_node and isinstance(status, dict):
            addresses = status.get("addresses") or ()
            names_by_node[node].update(str(a.get("address")) for a in addresses if isinstance(a, dict))
    return names_by_node


def _named_otherwise(
    decided: ReplaceDecision, api: KubernetesApi, nodes: Sequence[dict[str, object]]
) -> set[str]:
    """Return the other names that a rebuilt host may have.

    These are the control plane nodes without a member, and unknown nodes that request a certificate with the
    bootstrapper's token. There are none once a node with the old name is Ready or has requested a
    certificate.
    """
    own = decided.target.name
    control = parse_nodes(nodes)
    strapped = [r for r in csrs.parse_all(_list(api, _path(decided))) if r.requestor == csrs.BOOTSTRAPPER]
    back = any(node.name == own and node.ready for node in control) or any(r.node == own for r in strapped)
    if back or decided.platform.rebuild is not MachineReplacement.BY_HAND:
        return set()
    asking = {r.node for r in strapped if r.node and r.state is csrs.CsrState.PENDING}
    known = {_name(document) for document in nodes}
    return ({node.name for node in control} - {m.name for m in decided.remaining}) | (asking - known)


def _name(document: dict[str, object]) -> str:
    meta = document.get("metadata")
    return str(meta.get("name") or "") if isinstance(meta, dict) else ""


def _list(api: KubernetesApi, path: str) -> Sequence[dict[str, object]]:
    try:
        return api.get_list(path)
    except NotFound:
        return ()
