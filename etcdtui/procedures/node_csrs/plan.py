"""Plan for approving certificate requests of known nodes, as a step of a restore or by itself."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import ClassVar

from etcdtui.errors import EtcdTuiError, NotAllowed, NotFound, NothingToDo
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.cluster.view import ClusterView
from etcdtui.openshift import csrs
from etcdtui.openshift.api_objects import NODES, parse_nodes
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import ClusterAccess, KubernetesApi, Procedure, StepContext
from etcdtui.procedures.node_csrs.approve import Approving, Until
from etcdtui.procedures.planning import PlanContext
from etcdtui.refusals import Refusal
from etcdtui.text import clean

KIND = "requests"
READY_WITHIN = 600.0  # seconds from an approval to a node that is Ready
SHOWN = 4  # in the plan's summary

_WHY = (
    "An approved request lets a node into the cluster. Only requests of known nodes are offered. A node "
    "asks for a client certificate first, then for a serving one."
)


@dataclass(frozen=True, slots=True)
class CsrRequest:
    """Approve certificate requests of known nodes; with ``node``, also its later ones until it is Ready."""

    node: str = ""
    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        return plan(context.view, context.cluster, procedure_id=context.new_id(KIND), node=self.node)


def plan(view: ClusterView, world: ClusterAccess, *, procedure_id: str, node: str = "") -> Procedure:
    """Plan the approval of the requests that are pending now.

    With ``node``, its later requests are approved too, until it is Ready. Queries the API, which may take a
    few seconds. Raises NotAllowed if there is nothing to approve.
    """
    requests = approving()
    try:
        api = world.objects()
        waiting, left = requests.approvable(api), requests.unapproved(api)
    except EtcdTuiError as exc:
        raise NotAllowed(
            f"The certificate requests cannot be read: {exc.message}", exc.hint, code=Refusal.NO_API
        ) from exc
    if not waiting:
        more = f" {' '.join(left[:3])}" if left else ""
        raise NothingToDo(
            f"No certificate request from a known node is pending.{more}", "To list them all: oc get csr"
        )
    reasons = (*(request.sentence(world.now()) for request in waiting), *left)
    summary = tuple((clean(request.name, 40), request.wanted) for request in waiting[:SHOWN])
    rest = len(waiting) - len(summary)
    made = build(procedure_id, view.name, CsrRequest(node), reasons)
    if rest:
        summary += (("More", str(rest)),)
    return replace(made, summary=summary)


def build(procedure_id: str, cluster: str, decided: CsrRequest, reasons: tuple[str, ...] = ()) -> Procedure:
    node = decided.node
    until = Until(_ready(node), READY_WITHIN, f"Try again. If {node} stays NotReady: oc describe node {node}")
    step = approving().step("approve", "Approve certificate requests", _WHY, until if node else None)
    title = f"Approve certificate requests of {cluster}"
    return Procedure(
        *(KIND, procedure_id, cluster, title, decided, (step,), reasons),
        action="Review requests",
        noun="approval",
    )


@deferred
def _ready(world: StepContext, node: str) -> CheckResult:
    nodes = parse_nodes(world.objects().get_list(NODES))
    ready = any(one.name == node and one.ready for one in nodes)
    return CheckResult(ready, f"{node} is {'Ready' if ready else 'not Ready yet'}.")


def approving() -> Approving:
    """Return an approver for the requests of all known nodes, including workers."""
    return Approving(
        awaited=known_nodes,
        path=_path,
        whom="a known node",
        question=lambda shown: "Are these your nodes?",
    )


def known_nodes(api: KubernetesApi) -> dict[str, set[str]]:
    """Return each node with its names and addresses in the API."""
    found: dict[str, set[str]] = {}
    for document in api.get_list(NODES):
        meta, status = document.get("metadata"), document.get("status")
        name = str(meta.get("name") or "") if isinstance(meta, dict) else ""
        told = status.get("addresses") if isinstance(status, dict) else None
        addresses = told if isinstance(told, list) else []
        if name:
            found[name] = {str(a.get("address")) for a in addresses if isinstance(a, dict)}
    return found


def _path(api: KubernetesApi) -> str:
    try:
        api.get_list(csrs.V1)
    except NotFound:
        return csrs.V1BETA1
    return csrs.V1
