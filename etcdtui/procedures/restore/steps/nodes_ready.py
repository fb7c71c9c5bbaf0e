"""The steps after the kubelets restart: approve certificate requests and wait until the nodes are Ready."""

from collections.abc import Sequence
from dataclasses import replace

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.guidance.check_result import CheckResult
from etcdtui.openshift.csrs import CertificateRequest
from etcdtui.openshift.node_lists import fetch_control_plane_nodes
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.history import StepHistory
from etcdtui.procedures.engine.procedure import Check, Goal, Step, StepContext
from etcdtui.procedures.node_csrs.approval import CsrApprover, WaitCondition
from etcdtui.procedures.node_csrs.csr_plan import make_known_node_approver
from etcdtui.procedures.restore.decision import RestoreTargets
from etcdtui.procedures.restore.steps.former_nodes import make_former_nodes_step
from etcdtui.text import format_duration, join_with_and, sanitize

MAX_LISTED_REQUESTS = 3
NODE_READY_TIMEOUT = 600.0  # seconds
USUAL_READY_SECONDS = 300.0

_APPROVAL_NOTE = "Only requests from known nodes are offered, and each is shown before it is approved."
_LATER_REQUESTS_NOTE = "A node may request another certificate later."
_NOT_READY_ADVICE = Advice(
    "Check any other pending CSRs yourself:",
    ShellCommand("oc get csr"),
    ShellCommand("oc describe csr NAME"),
    "If a node stays NotReady with all requests approved, move the PEM files out of "
    "/var/lib/kubelet/pki on that node and restart its kubelet.",
)
_USUAL_DURATION_NOTE = f"It usually takes up to {format_duration(USUAL_READY_SECONDS)}."


def make_node_ready_steps(decision: RestoreTargets) -> tuple[Step, ...]:
    """Return the steps that get the nodes Ready.

    A node requests its client certificate first, and then its serving certificate.
    """
    approver = make_known_node_approver()
    steps = (
        Step(
            key="asking",
            title="Wait for the control plane nodes",
            explanation="A kubelet may need a new certificate after the restore.",
            goal=Goal(
                _make_ready_or_requesting_check(decision, approver),
                NODE_READY_TIMEOUT,
                usual_seconds=USUAL_READY_SECONDS,
                alternatives=Advice("Keep waiting, or skip this and check with oc.", _NOT_READY_ADVICE),
                needs_pod=False,
            ),
            estimate=60.0,
        ),
        _add_approval_changes(
            approver.make_step("approve client", "Approve client certificates of nodes", _APPROVAL_NOTE)
        ),
        _add_approval_changes(
            approver.make_step(
                "nodes",
                "Wait until these nodes are Ready",
                _LATER_REQUESTS_NOTE,
                WaitCondition(
                    _check_nodes_ready(decision, approver),
                    NODE_READY_TIMEOUT,
                    Advice(_USUAL_DURATION_NOTE, "Try again.", _NOT_READY_ADVICE),
                ),
            ),
            estimate=300.0,
        ),
        _add_approval_changes(
            approver.make_step(
                "approve serving", "Approve serving certificates of nodes", _LATER_REQUESTS_NOTE
            )
        ),
    )
    return (make_former_nodes_step(decision), *steps)


def _add_approval_changes(step: Step, estimate: float = 10.0) -> Step:
    """Return the approval step with a time estimate, and with the changes that it declares and reports."""

    def list_changes(history: StepHistory) -> tuple[StepChange, ...]:
        detail = sanitize(history.message).rstrip(".") or "see its step"
        return (StepChange(f"certificate requests may have been approved: {detail}"),)

    declared = (StepChange("certificate requests of known nodes are approved"),)
    return replace(step, estimate=estimate, changes=declared, derive_changes=list_changes)


def make_late_approval_step() -> Step:
    """Return one more approval step.

    A Ready kubelet may still request its serving certificate, and a worker may do so much later.
    """
    step = make_known_node_approver().make_step(
        "approve late", "Approve late certificate requests", _LATER_REQUESTS_NOTE
    )
    return _add_approval_changes(step)


def _list_unready_nodes(decision: RestoreTargets, context: StepContext) -> list[str]:
    names = {node.node for node in (decision.recovery, *decision.reachable_others)}
    nodes_by_name = {node.name: node for node in fetch_control_plane_nodes(context.get_api_client().get_list)}
    return sorted(name for name in names if name not in nodes_by_name or not nodes_by_name[name].ready)


def _describe_pending_requests(context: StepContext, pending: Sequence[CertificateRequest]) -> str:
    return "".join(f" {request.describe(context.now())}" for request in pending[:MAX_LISTED_REQUESTS])


def _make_ready_or_requesting_check(decision: RestoreTargets, approver: CsrApprover) -> Check:
    """Return a check that passes once the nodes are Ready, or there is a request that can be approved."""
    check_ready = _check_nodes_ready(decision, approver)

    def check(context: StepContext) -> CheckResult:
        approvable = approver.poll_approvable(context)
        if approvable:
            return CheckResult(
                True,
                " ".join(request.describe(context.now()) for request in approvable[:MAX_LISTED_REQUESTS]),
            )
        return check_ready(context)

    return check


@deferred
def _check_nodes_ready(context: StepContext, decision: RestoreTargets, approver: CsrApprover) -> CheckResult:
    unready = _list_unready_nodes(decision, context)
    pending = approver.poll_pending(context) if unready else approver.list_pending(context.get_api_client())
    pending_text = _describe_pending_requests(context, pending)
    if unready:
        return CheckResult(False, f"Not Ready: {join_with_and(unready)}.{pending_text}")
    names = sorted(node.node for node in (decision.recovery, *decision.reachable_others))
    verb = "are" if len(names) > 1 else "is"
    requests_text = pending_text or " No requests are pending."
    return CheckResult(True, f"{join_with_and(names)} {verb} Ready.{requests_text}")
