"""Words the obstacles of a replacement for the mark and the plan. The rules are in ``model/obstacles``."""

from collections.abc import Collection, Sequence
from dataclasses import replace

from etcdtui.advice_text import Advice
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import (
    MemberHealth,
)
from etcdtui.model.cluster.nodes import ClusterNode, find_member_node
from etcdtui.model.cluster.probes.probe import MemberProbeResult
from etcdtui.model.cluster.surplus_member import is_surplus_member
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import (
    RecommendedAction,
)
from etcdtui.model.diagnosis.report import DiagnosisReport
from etcdtui.model.obstacles.obstacle import Action, Obstacle, ObstacleKind, RemovalFacts, find_blocker
from etcdtui.model.obstacles.table import list_obstacles
from etcdtui.model.planning.member_removal import (
    assess_member_removal,
    describe_member_counts,
    describe_refused_removal,
    describe_safe_removal,
)
from etcdtui.model.planning.risks import list_risks
from etcdtui.procedures.engine.procedure import ManualCommand
from etcdtui.procedures.replace.judgement import RemovalJudgement, RemovalStatus
from etcdtui.text import sanitize

_STATUS_BY_CODE = {Refusal.BUSY: RemovalStatus.WAITING, Refusal.NOTHING_TO_DO: RemovalStatus.UNNECESSARY}
# Beside these, the counts would suggest that the removal is safe.
_CODES_WITHOUT_COUNTS = (
    Refusal.MANAGED_ELSEWHERE,
    Refusal.NOTHING_TO_DO,
    Refusal.OPERATOR_LAGGING,
    Refusal.MEMBER_ALIVE,
)


def judge_removal(
    view: ClusterView,
    member_id: int,
    marked: Collection[int] = (),
    *,
    now: float | None = None,
    probe: MemberProbeResult | None = None,
) -> RemovalJudgement:
    """Judge the removal of the member ``member_id`` among those ``marked``, in their order.

    ``probe`` is the member's last probe. Without one it is unknown whether a smaller repair is enough.
    """
    node = find_member_node(view, member_id)
    if node is None or (row := node.row) is None:
        message, hint = assess_member_removal(view, member_id).reason, "Choose a member that is shown."
        return RemovalJudgement(RemovalStatus.REFUSED, message, hint=hint, code=Refusal.BAD_REQUEST)
    facts = _collect_facts(view, member_id, marked, probe)
    action = _choose_action(view, row, facts.diagnosis)
    obstacles = list_obstacles(view, action, node, now=now, removal=facts)
    counts = describe_member_counts(view, member_id)
    if blocker := find_blocker(obstacles):
        return _describe_blocked_removal(row.member.label, blocker, counts)
    judgement = _describe_permission(view, action, obstacles, describe_safe_removal(view, row, marked))
    is_replaceable = action is Action.REPLACE and judgement.status is RemovalStatus.ALLOWED
    if is_replaceable and facts.diagnosis and facts.diagnosis.advice is not RecommendedAction.REPLACE:
        judgement = replace(
            judgement, message=f"{facts.diagnosis.conditional_replacement}. {judgement.message}"
        )
    return replace(judgement, quorum_after=counts)


def judge_node(view: ClusterView, name: str) -> RemovalJudgement:
    """Judge the replacement of a node that has no member."""
    node = ClusterNode(sanitize(name) or "the missing node")
    obstacles = list_obstacles(view, Action.ADD_NODE, node)
    summary = f"Safe to replace {node.name}: it has no member, so quorum does not depend on it."
    refusal = _describe_refusal("replace", node, obstacles)
    return refusal or _describe_permission(view, Action.ADD_NODE, obstacles, summary)


def refuse_retirement(view: ClusterView, node: ClusterNode) -> RemovalJudgement | None:
    """Return why the control plane cannot do without this node. Its removal is judged separately."""
    return _describe_refusal("retire", node, list_obstacles(view, Action.RETIRE, node))


def judge_exchange(view: ClusterView, node: ClusterNode, *, retire: bool = False) -> RemovalJudgement:
    """Judge the exchange of a healthy member for one on a new host, or its retirement."""
    obstacles = list_obstacles(view, Action.EXCHANGE, node)
    summary = f"Safe to exchange {node.name}: its successor votes before it is removed."
    refusal = _describe_refusal("retire" if retire else "exchange", node, obstacles)
    return refusal or _describe_permission(view, Action.EXCHANGE, obstacles, summary)


def _collect_facts(
    view: ClusterView, member_id: int, marked: Collection[int], probe: MemberProbeResult | None
) -> RemovalFacts:
    if probe is None:
        return RemovalFacts(marked)
    first = assess_cluster(view.add_probe(member_id, probe)).find_problem(member_id)
    return RemovalFacts(
        marked, assess_cluster(view).diagnose(member_id, probe), first.diagnosis if first else None
    )


def _choose_action(view: ClusterView, row: MemberHealth, diagnosis: DiagnosisReport | None) -> Action:
    is_left_over = diagnosis is not None and diagnosis.advice is RecommendedAction.REMOVE
    if is_left_over or not row.member.started or is_surplus_member(view, row.member):
        return Action.REMOVE
    return Action.REPLACE


def _describe_blocked_removal(name: str, blocker: Obstacle, counts: str) -> RemovalJudgement:
    message, code = describe_refused_removal(name, blocker), blocker.code
    if blocker.unprobed_name:
        return RemovalJudgement(RemovalStatus.DIAGNOSING, message, counts, code=code)
    status = _STATUS_BY_CODE.get(code, RemovalStatus.REFUSED)
    return RemovalJudgement(
        status, message, "" if code in _CODES_WITHOUT_COUNTS else counts, blocker.hint, code=code
    )


def _describe_refusal(verb: str, node: ClusterNode, obstacles: Sequence[Obstacle]) -> RemovalJudgement | None:
    blocker = find_blocker(obstacles)
    if blocker is None:
        return None
    message = f"Cannot {verb} {sanitize(node.name) or 'the missing node'}: {blocker.reason}."
    return RemovalJudgement(RemovalStatus.REFUSED, message, hint=blocker.hint, code=blocker.code)


def _describe_permission(
    view: ClusterView, action: Action, obstacles: Sequence[Obstacle], summary: str
) -> RemovalJudgement:
    """Name the first warning against an action that nothing refuses, or else its risks."""
    warning = next((obstacle for obstacle in obstacles if obstacle.kind is ObstacleKind.WARNING), None)
    if warning is None:
        risks = " ".join(risk.sentence for risk in list_risks(obstacles))
        message = f"Possible, but with a risk: {risks}" if risks else summary
        return RemovalJudgement(RemovalStatus.ALLOWED, message, is_removal_only=action is Action.REMOVE)
    fault = warning.diagnosis
    lead_in = view.hints.choose_wording("Leave this plan.", "") if fault and fault.is_repairable else ""
    return RemovalJudgement(
        RemovalStatus.DISCOURAGED,
        Advice(f"Not recommended: {warning.reason}.", warning.hint),
        is_removal_only=action is Action.REMOVE and fault is None,
        warning=Advice(f"{warning.reason}.", lead_in, warning.hint),
        better_command=ManualCommand(fault.command, fault.host) if fault and fault.command else None,
    )
