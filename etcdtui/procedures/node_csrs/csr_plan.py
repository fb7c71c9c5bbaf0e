"""Plan for approving certificate requests of known nodes, as a step of a restore or by itself."""

from collections.abc import Collection
from dataclasses import dataclass, replace
from typing import ClassVar

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import EtcdTuiError, NotAllowed, NotFound, NothingToDo
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.nodes import join_nodes
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.obstacles.obstacle import Action
from etcdtui.model.planning.risks import AcceptableRisk, list_risks
from etcdtui.openshift import csrs
from etcdtui.openshift.api_objects import NODES_PATH
from etcdtui.openshift.node_lists import (
    MAX_NAME_LOOKUPS,
    fetch_by_name,
    fetch_control_plane_nodes,
)
from etcdtui.procedures.accept_steps import make_accept_risk_step, summarise_risks
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import (
    ClusterAccess,
    Condition,
    KubernetesApi,
    Procedure,
    StepContext,
)
from etcdtui.procedures.node_csrs.approval import MAX_LISTED_OBJECTIONS, CsrApprover, WaitCondition
from etcdtui.procedures.obstacle_checks import Intent, check_no_new_risk
from etcdtui.procedures.planning import PlanContext
from etcdtui.text import sanitize

KIND = "requests"
NODE_READY_TIMEOUT = 600.0  # seconds from an approval to a node that is Ready
MAX_LISTED_REQUESTS = 4  # in the plan's summary

_INTENT = Intent(Action.APPROVE_REQUESTS)
_STEP_EXPLANATION = (
    "An approved request lets a node into the cluster. Only requests of known nodes are offered. A node "
    "asks for a client certificate first, then for a serving one."
)


@dataclass(frozen=True, slots=True)
class CsrRequest:
    """Approve certificate requests of known nodes; with ``node``, also its later ones until it is Ready."""

    node: str = ""
    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        return plan_csr_approval(
            context.view, context.cluster, procedure_id=context.make_run_id(KIND), node=self.node
        )


@dataclass(frozen=True, slots=True)
class CsrDecision:
    node: str = ""
    accept: tuple[AcceptableRisk, ...] = ()


def plan_csr_approval(
    view: ClusterView, cluster: ClusterAccess, *, procedure_id: str, node: str = ""
) -> Procedure:
    """Plan the approval of the requests that are pending now.

    With ``node``, its later requests are approved too, until it is Ready. Queries the API, which may take a
    few seconds. Raises NotAllowed if there is nothing to approve.
    """
    approver = make_known_node_approver()
    try:
        api = cluster.get_api_client()
        waiting = approver.list_approvable(api)
        unapprovable = approver.describe_unapprovable(api)
    except EtcdTuiError as exc:
        raise NotAllowed(
            f"The certificate requests cannot be read: {exc.message}", exc.hint, code=Refusal.NO_API
        ) from exc
    if not waiting:
        details = f" {' '.join(unapprovable[:MAX_LISTED_OBJECTIONS])}" if unapprovable else ""
        denial = ("To deny a wrong one:", ShellCommand("oc adm certificate deny NAME", is_held=True))
        raise NothingToDo(
            f"No certificate request from a known node is pending.{details}",
            Advice("To list them all:", ShellCommand("oc get csr"), *(denial if unapprovable else ())),
        )
    reasons = (*(request.describe(cluster.now()) for request in waiting), *unapprovable)
    summary = tuple(
        (sanitize(request.name, 40), request.summary) for request in waiting[:MAX_LISTED_REQUESTS]
    )
    unlisted = len(waiting) - len(summary)
    # Between its two requests, nothing tells a node without a member from one whose kubelet has failed.
    joining = {
        each.name for each in join_nodes(view) if not each.row and each.api_node and not each.api_node.ready
    }
    node = node or next((request.node for request in waiting if request.node in joining), "")
    decision = CsrDecision(node, list_risks(_INTENT.list_obstacles(view)))
    procedure = build(procedure_id, view.name, decision, reasons)
    if unlisted:
        summary += (("More", str(unlisted)),)
    return replace(procedure, summary=(*summary, *summarise_risks(decision.accept)))


def build(procedure_id: str, cluster: str, decision: CsrDecision, reasons: tuple[str, ...] = ()) -> Procedure:
    """Build the approval procedure. If the decision names a node, its step also waits until that is Ready."""
    node = decision.node
    until = WaitCondition(
        _check_node_ready(node),
        NODE_READY_TIMEOUT,
        Advice(f"Try again. If {node} stays NotReady:", ShellCommand(f"oc describe node {node}")),
    )
    step = make_known_node_approver().make_step(
        "approve", "Approve certificate requests", _STEP_EXPLANATION, until if node else None
    )
    title = f"Approve certificate requests of {cluster}"
    return Procedure(
        KIND,
        procedure_id,
        cluster,
        title,
        decision,
        (*map(make_accept_risk_step, decision.accept), step),
        reasons,
        conditions=(
            Condition("nodes are known", _check_nodes_known, frozenset({step.key})),
            Condition("no new risk", check_no_new_risk(_INTENT, decision.accept), frozenset({step.key})),
        ),
        action="Review requests",
        noun="approval",
    )


def _check_nodes_known(context: StepContext) -> CheckResult:
    """Check that the nodes can be read. Each request is compared with them again before its approval."""
    if context.get_api_client().get_list(NODES_PATH, (("limit", "1"),)):
        return CheckResult(True, "The API lists the nodes that the requests must match.")
    message = Advice(
        "The API lists no nodes, so no request can be verified. Review them by hand:",
        ShellCommand("oc get csr"),
    )
    return CheckResult(False, message, code=Refusal.STATE_CHANGED)


@deferred
def _check_node_ready(context: StepContext, node: str) -> CheckResult:
    nodes = fetch_control_plane_nodes(context.get_api_client().get_list)
    ready = any(facts.name == node and facts.ready for facts in nodes)
    return CheckResult(ready, f"{node} is {'Ready' if ready else 'not Ready yet'}.")


def make_known_node_approver() -> CsrApprover:
    """Return an approver for the requests of all known nodes, including workers."""
    return CsrApprover(
        get_expected_nodes=list_known_nodes,
        get_api_path=_detect_csr_path,
        nodes_description="a known node",
        make_question=lambda requests: "Are these your nodes?",
    )


def list_known_nodes(api: KubernetesApi, names: Collection[str] = ()) -> dict[str, set[str]]:
    """Return each node with its names and addresses in the API. With ``names``, others may be left out."""
    if 0 < len(names) <= MAX_NAME_LOOKUPS:
        documents = fetch_by_name(api.get_list, NODES_PATH, filter(None, names))
    else:
        documents = api.get_list(NODES_PATH)
    nodes: dict[str, set[str]] = {}
    for document in documents:
        meta, status = document.get("metadata"), document.get("status")
        name = str(meta.get("name") or "") if isinstance(meta, dict) else ""
        reported = status.get("addresses") if isinstance(status, dict) else None
        addresses = reported if isinstance(reported, list) else []
        if name:
            nodes[name] = {str(address.get("address")) for address in addresses if isinstance(address, dict)}
    return nodes


def _detect_csr_path(api: KubernetesApi) -> str:
    try:
        api.get_list(csrs.V1_PATH, (("limit", "1"),))
    except NotFound:
        return csrs.V1BETA1_PATH
    return csrs.V1_PATH
