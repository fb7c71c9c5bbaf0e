"""Approves the certificate requests of the new host. Other requests are left alone.

The serving certificate of a host whose client certificate the user approved needs no question.
"""

from collections.abc import Collection, Sequence
from dataclasses import replace
from functools import partial

from etcdtui.model.membership.members import parse_url_host
from etcdtui.openshift import csrs
from etcdtui.openshift.api_objects import NODES_PATH, parse_nodes
from etcdtui.openshift.csrs import CertificateRequest
from etcdtui.openshift.machine_api import MACHINES_PATH, parse_machine
from etcdtui.procedures.engine.procedure import Check, KubernetesApi, Step
from etcdtui.procedures.node_csrs.approval import CsrApprover
from etcdtui.procedures.replace.decision import MachineReplacement, ReplaceDecision
from etcdtui.procedures.replace.steps.operator_steps import list_if_supported

_EXPLANATION = "An approved request lets a node into the cluster. Only requests of the new host are offered."


def make_approval_step(decision: ReplaceDecision, key: str, title: str) -> Step:
    """Build a step that offers the new host's requests for approval. It is skipped if none is pending."""
    return _make_approver(decision).make_step(key, title, _EXPLANATION)


def make_late_approval_step(decision: ReplaceDecision) -> Step:
    """A host without a Node is now another one, such as a machine set's next, and would stall the rollout."""

    def list_registered_nodes(api: KubernetesApi, _: Collection[str]) -> dict[str, set[str]]:
        registered = set(map(_get_name, list_if_supported(api, NODES_PATH)))
        return {
            node: names for node, names in list_expected_nodes(decision, api).items() if node in registered
        }

    approver = replace(_make_approver(decision), get_expected_nodes=list_registered_nodes)
    return approver.make_step("csr late", "Approve late certificate requests", _EXPLANATION)


def make_pending_request_check(decision: ReplaceDecision) -> Check:
    """Return a check that passes while a request from the new host is pending."""
    return _make_approver(decision).pending_request_check


def _make_approver(decision: ReplaceDecision) -> CsrApprover:
    return CsrApprover(
        get_expected_nodes=lambda api, _: list_expected_nodes(decision, api),
        get_api_path=lambda api: _get_csr_path(decision),
        nodes_description="the new host",
        make_question=partial(_format_question, decision),
        admitting_steps=[decision.format_step_key(key) for key in ("csr client", "csr serving")],
    )


def _get_csr_path(decision: ReplaceDecision) -> str:
    return decision.platform.csrs or csrs.V1_PATH


def _format_question(decision: ReplaceDecision, requests: Sequence[CertificateRequest]) -> str:
    other_names = [request.node for request in requests if request.node != decision.target.name]
    if other_names and decision.reusable_name and decision.platform.rebuild is MachineReplacement.BY_HAND:
        return f"Its name is not {decision.name}. Is it the new host for {decision.name}?"
    return "Is that the new host?"


def list_expected_nodes(decision: ReplaceDecision, api: KubernetesApi) -> dict[str, set[str]]:
    """Return the nodes that may be the new host, each with the known names and addresses.

    They come from the new control plane Machines. If none names its host, the old name is expected, as are
    the other names that a rebuilt host may have. A host that a Machine has yet to create has no name.
    """
    remaining_names = decision.other_node_names
    names_by_node: dict[str, set[str]] = {}
    successor_metadata = decision.platform.successor.get("metadata")
    successor_names = {str(successor_metadata.get("name"))} if isinstance(successor_metadata, dict) else set()
    machine_documents = list_if_supported(api, MACHINES_PATH)
    # If the planned Machine was not needed, the host belongs to the one that took its place.
    successor_names &= {_get_name(document) for document in machine_documents}
    is_name_open = decision.may_reuse_name
    for document in machine_documents:
        machine = parse_machine(document)
        if machine is None or not machine.control_plane or machine.uid == decision.platform.machine_uid:
            continue
        if not machine.is_usable or (successor_names and machine.name not in successor_names):
            continue
        nodes = {machine.node} if machine.node else set(machine.names)
        is_name_open |= bool(machine.addresses) and not nodes
        for node in nodes - remaining_names:
            names_by_node.setdefault(node, set()).update(machine.names, machine.addresses)
    node_documents = list_if_supported(api, NODES_PATH)
    if not names_by_node and is_name_open:
        hosts = set(map(parse_url_host, decision.target.peer_urls))
        names_by_node = {name: set() for name in _list_possible_new_names(decision, api, node_documents)}
        if decision.reusable_name:
            names_by_node[decision.reusable_name] = hosts
    for document in node_documents:
        node, status = _get_name(document), document.get("status")
        if node in names_by_node and isinstance(status, dict):
            addresses = status.get("addresses") or ()
            names_by_node[node].update(
                str(address.get("address")) for address in addresses if isinstance(address, dict)
            )
    return names_by_node


def _list_possible_new_names(
    decision: ReplaceDecision, api: KubernetesApi, nodes: Sequence[dict[str, object]]
) -> set[str]:
    """Return the other names that a rebuilt host may have.

    These are the control plane nodes without a member, and unknown nodes that request a certificate with the
    bootstrapper's token. There are none once a node with the old name is Ready or has requested a
    certificate.
    """
    old_name = decision.reusable_name
    control_plane_nodes = parse_nodes(nodes)
    bootstrap_requests = [
        request
        for request in csrs.parse_csrs(list_if_supported(api, _get_csr_path(decision)))
        if request.requestor == csrs.BOOTSTRAPPER
    ]
    old_node_is_ready = any(node.name == old_name and node.ready for node in control_plane_nodes)
    old_name_requested = any(request.node == old_name for request in bootstrap_requests if old_name)
    if old_node_is_ready or old_name_requested or decision.platform.rebuild is not MachineReplacement.BY_HAND:
        return set()
    requesting_names = {
        request.node
        for request in bootstrap_requests
        if request.node and request.state is csrs.CsrState.PENDING
    }
    existing_names = {_get_name(document) for document in nodes}
    member_names = decision.other_node_names
    nodes_without_member = {node.name for node in control_plane_nodes} - member_names
    return nodes_without_member | (requesting_names - existing_names)


def _get_name(document: dict[str, object]) -> str:
    meta = document.get("metadata")
    return str(meta.get("name") or "") if isinstance(meta, dict) else ""
