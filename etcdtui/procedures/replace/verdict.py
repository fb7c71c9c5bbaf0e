"""Judges a member that is marked for removal. Both the mark and the plan use this judgement. No I/O."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace

from etcdtui.errors import NotAllowed
from etcdtui.guidance.hints import ReadKey
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.advice.member_removal import RemovalVerdict, assess_member_removal
from etcdtui.model.advice.risks import list_risks
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.control_plane_size import decide_size
from etcdtui.model.cluster.health import (
    MemberHealth,
    MemberState,
)
from etcdtui.model.cluster.invariants.checks import Invariant
from etcdtui.model.cluster.nodes import ClusterNode, find_member_node
from etcdtui.model.cluster.operators.operator_presence import advise_on_missing_api
from etcdtui.model.cluster.platform_facts import EtcdOperatorFacts
from etcdtui.model.cluster.probes.probe import MemberProbeResult
from etcdtui.model.cluster.surplus_member import is_surplus_member
from etcdtui.model.cluster.topology import find_external_manager
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import (
    STOP_BEFORE_REPLACING_ADVICE,
    RecommendedAction,
    Trait,
    has_trait,
)
from etcdtui.model.diagnosis.report import DiagnosisReport
from etcdtui.model.obstacles.obstacle import Action, ObstacleKind, find_blocker
from etcdtui.model.obstacles.table import list_obstacles
from etcdtui.model.sources.unknown import UnknownReason, describe_unknown, list_unknown
from etcdtui.procedures.engine.procedure import ManualCommand
from etcdtui.procedures.replace.failure_evidence import (
    OPERATOR_LAG_MESSAGE,
    FailureEvidence,
    collect_view_evidence,
    describe_evidence,
    is_only_lagging,
)
from etcdtui.procedures.replace.inventory import count_node_members
from etcdtui.procedures.replace.judgement import RemovalJudgement, RemovalStatus
from etcdtui.procedures.replace.survey import determine_case
from etcdtui.text import sanitize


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
    verdict = assess_member_removal(view, member_id, marked, now=now)
    node = find_member_node(view, member_id)
    if node is None or (row := node.row) is None:
        return RemovalJudgement(
            RemovalStatus.REFUSED,
            verdict.summary,
            hint="Choose a member that is shown.",
            code=Refusal.BAD_REQUEST,
        )
    if refusal := _refuse_if_managed_elsewhere(view, row.member.label):
        return refusal
    if not verdict.allowed:
        status = RemovalStatus.WAITING if verdict.must_wait else RemovalStatus.REFUSED
        return RemovalJudgement(
            status, verdict.summary, verdict.member_counts, verdict.hint, code=verdict.code
        )
    if row.is_healthy:
        return RemovalJudgement(
            RemovalStatus.UNNECESSARY,
            f"{row.member.label} is healthy: nothing to replace.",
            hint=f"To move it to a new host, use {_format_exchange_command(view, row.member.label)}",
            code=Refusal.NOTHING_TO_DO,
        )
    observations = collect_view_evidence(view, row.member)
    sign_of_life = next(
        (observation.description for observation in observations if not observation.is_down), ""
    )
    if is_only_lagging(observations):
        return RemovalJudgement(
            RemovalStatus.REFUSED,
            f"Cannot remove {row.member.label} yet: {OPERATOR_LAG_MESSAGE}",
            hint=f"So far {sign_of_life}.",
            code=Refusal.OPERATOR_LAGGING,
        )
    if sign_of_life:
        message = f"Cannot remove {row.member.label}: {sign_of_life}."
        return RemovalJudgement(
            RemovalStatus.REFUSED,
            message,
            hint=_advise_on_live_member(view, row, observations),
            code=Refusal.MEMBER_ALIVE,
        )
    unstarted = assess_cluster(view).diagnose(member_id, probe) if probe and not row.member.started else None
    if is_surplus_member(view, row.member) or (unstarted and unstarted.advice is RecommendedAction.REMOVE):
        return _allow(view, verdict, Action.REMOVE, node)
    if not row.member.started:
        step = unstarted.step if unstarted else "Diagnose it first"
        message = f"a control plane node may need {row.member.label}. {step}."
        return RemovalJudgement(
            RemovalStatus.DISCOURAGED,
            _format_not_recommended(message),
            verdict.member_counts,
            is_removal_only=True,
            warning=message,
        )
    has_host = view.is_name_owner(row.member)  # otherwise its host now belongs to another member
    try:
        if has_host:
            determine_case(view, row.member)
    except NotAllowed as error:
        return RemovalJudgement(
            RemovalStatus.REFUSED, error.message, verdict.member_counts, error.hint, code=error.code
        )
    if probe is None:
        message = f"Diagnosing {row.member.label}: a restart may be enough."
        return RemovalJudgement(RemovalStatus.DIAGNOSING, message, verdict.member_counts)
    diagnosis = assess_cluster(view).diagnose(member_id, probe)
    if not has_host and diagnosis.advice is not RecommendedAction.REMOVE:
        finding = diagnosis.summary.removeprefix(f"{diagnosis.name} ")
        message = f"Cannot remove {row.member.label}: {finding}."
        hint = view.hints.advise_diagnosis(row.member.label)
        return RemovalJudgement(
            RemovalStatus.REFUSED, message, verdict.member_counts, hint, code=Refusal.MEMBER_ALIVE
        )
    first = assess_cluster(view.add_probe(member_id, probe)).find_problem(member_id)
    if first and first.diagnosis and has_trait(first.cause, Trait.BREAKS_NEW_MEMBER):
        return _recommend_smaller_repair(view, first.diagnosis, verdict.member_counts)
    if diagnosis.advice in {RecommendedAction.REPLACE, RecommendedAction.REMOVE}:
        action = Action.REMOVE if diagnosis.advice is RecommendedAction.REMOVE else Action.REPLACE
        return _allow(view, verdict, action, node)
    if diagnosis.is_host_presumed_lost:
        judgement = _allow(view, verdict, Action.REPLACE, node)
        if judgement.status is RemovalStatus.ALLOWED:
            return replace(judgement, message=f"{diagnosis.conditional_replacement}. {judgement.message}")
        return judgement
    return _recommend_smaller_repair(view, diagnosis, verdict.member_counts)


def judge_node(view: ClusterView, name: str) -> RemovalJudgement:
    """Judge the replacement of a node that has no member."""
    label = sanitize(name) or "the missing node"
    node = ClusterNode(label)
    if refusal := _refuse_unless_operator_can_add(view, Action.ADD_NODE, node):
        return refusal
    summary = f"Safe to replace {label}: it has no member, so quorum does not depend on it."
    return _allow(view, RemovalVerdict(True, summary, summary=summary), Action.ADD_NODE, node)


def refuse_retirement(view: ClusterView, node: ClusterNode) -> RemovalJudgement | None:
    """Return why the control plane cannot do without this node. Its removal is judged separately."""
    rows, minimum = assess_cluster(view).health.members, decide_size(view).minimum
    remaining_count = count_node_members(row.member for row in rows if row is not node.row)
    # The minimum is only known from the operator's resource.
    if not isinstance(view.last_platform.etcd_operator, EtcdOperatorFacts):
        reason, code = "that requires the API and OpenShift's etcd operator", Refusal.NO_API
        hint = "Wait until the API answers." if view.api_configured else advise_on_missing_api(view)
        hint += " Without an operator, run etcdctl member remove yourself."
    elif remaining_count < minimum:
        reason = f"the control plane needs {minimum} voters, and has {remaining_count} without it"
        hint, code = "Replace or exchange it instead.", Refusal.QUORUM_AT_RISK
    else:
        return None
    message = f"Cannot retire {sanitize(node.name) or 'the missing node'}: {reason}."
    return RemovalJudgement(RemovalStatus.REFUSED, message, hint=hint, code=code)


def judge_exchange(view: ClusterView, node: ClusterNode, *, retire: bool = False) -> RemovalJudgement:
    """Judge the exchange of a healthy member for one on a new host, or its retirement."""
    verb = "retire" if retire else "exchange"
    if refusal := _refuse_unless_operator_can_add(view, Action.EXCHANGE, node, verb):
        return refusal
    assessment, facts = assess_cluster(view), view.last_platform
    leaving = [other.name for other in assessment.nodes if other.row and other.is_being_deleted]
    voters, size = assessment.health.quorum.voters, decide_size(view).intended
    if leaving and node.name not in leaving:
        reason = f"the machine of {leaving[0]} is being deleted"
        hint = f"Finish that first: {_format_exchange_command(view, leaving[0])}"
    elif facts.topology == "SingleReplica" or size == 1:
        reason, hint = "a single-node cluster cannot get a second member", "Take a backup, and reinstall it."
    elif voters < size:
        reason, hint = "another node has no member", "Replace that node first."
    elif not (node.api_node.ready if node.api_node else voters > decide_size(view).minimum):
        reason = "it has no Ready node, and every rollout would wait for that"
        hint = f"Diagnose it ({view.hints.format_diagnosis_hint('its row')})."
    else:
        summary = f"Safe to exchange {node.name}: its successor votes before it is removed."
        return _allow(view, RemovalVerdict(True, summary, summary=summary), Action.EXCHANGE, node)
    message = f"Cannot {verb} {node.name}: {reason}."
    return RemovalJudgement(RemovalStatus.REFUSED, message, hint=hint, code=Refusal.QUORUM_AT_RISK)


def _format_exchange_command(view: ClusterView, name: str) -> str:
    return view.hints.choose_wording(
        f":exchange {name}", view.hints.format_cli_command("replace", name, "--dry-run", "--exchange")
    )


def _refuse_unless_operator_can_add(
    view: ClusterView, action: Action, node: ClusterNode, verb: str = "replace"
) -> RemovalJudgement | None:
    name = node.name

    def refuse(reason: str, hint: str, code: Refusal) -> RemovalJudgement:
        return RemovalJudgement(
            RemovalStatus.REFUSED, f"Cannot {verb} {name}: {reason}.", hint=hint, code=code
        )

    if refusal := _refuse_if_managed_elsewhere(view, name):
        return refusal
    if view.read_only:
        return refuse(
            f"{view.name} is open in read-only mode", "Open it without --read-only.", Refusal.READ_ONLY
        )
    if blocker := find_blocker(list_obstacles(view, action, node)):
        return refuse(blocker.reason, blocker.hint, blocker.code)
    if not view.api_configured:
        return refuse("that requires the API", advise_on_missing_api(view), Refusal.NO_API)
    has_operator = view.platform.has_etcd_operator
    if unread := list_unknown(has_operator, view.platform.nodes):
        is_forbidden = any(part.reason is UnknownReason.FORBIDDEN for part in unread)
        hint = "Log in as a user with that permission." if is_forbidden else "Wait until it answers."
        reason = f"that requires the API, which has not shown {describe_unknown(unread)}"
        return refuse(reason, hint, Refusal.NO_ACCESS if is_forbidden else Refusal.NO_API)
    if has_operator is False:
        hint = "Add the new member by hand, with etcdctl member add --learner."
        return refuse("that requires OpenShift's etcd operator", hint, Refusal.NO_REPAIR)
    return None


def _refuse_if_managed_elsewhere(view: ClusterView, name: str) -> RemovalJudgement | None:
    external_manager = find_external_manager(view)
    if external_manager is not None:
        reason, hint = external_manager.reason, external_manager.hint
        return RemovalJudgement(
            RemovalStatus.REFUSED,
            f"Cannot replace {name}: {reason}.",
            hint=hint,
            code=Refusal.MANAGED_ELSEWHERE,
        )
    return None


def _allow(view: ClusterView, verdict: RemovalVerdict, action: Action, node: ClusterNode) -> RemovalJudgement:
    """Allow the action, but name its risks, and advise against it if its steps would fail."""
    obstacles, is_removal_only = list_obstacles(view, action, node), action is Action.REMOVE
    warning = next((obstacle for obstacle in obstacles if obstacle.kind is ObstacleKind.WARNING), None)
    if warning is None:
        risks = " ".join(risk.sentence for risk in list_risks(obstacles))
        message = f"Possible, but with a risk: {risks}" if risks else verdict.summary
        return RemovalJudgement(
            RemovalStatus.ALLOWED, message, verdict.member_counts, is_removal_only=is_removal_only
        )
    message = f"{warning.reason}. {warning.hint}"
    return RemovalJudgement(
        RemovalStatus.DISCOURAGED,
        _format_not_recommended(message),
        verdict.member_counts,
        is_removal_only=is_removal_only,
        warning=message,
    )


def _advise_on_live_member(
    view: ClusterView, row: MemberHealth, observations: Sequence[FailureEvidence]
) -> str:
    """Return the next step for a member that may still be alive."""
    if row.state is MemberState.FOREIGN and row.problem is not None:
        return row.problem.hint
    has_corrupt_alarm = row.status is not None and row.is_current and "CORRUPT" in row.status.own_alarms
    if has_corrupt_alarm or row.state is MemberState.DIVERGED:
        hashes = view.hints.format_key(ReadKey.HASHES)
        return f"Check whether its data differs from the others ({hashes}). {STOP_BEFORE_REPLACING_ADVICE}"
    evidence = describe_evidence(observations)
    doubt = f"The sources disagree: {evidence}. " if evidence else ""
    if evidence and (stale := assess_cluster(view).health.find_violation(Invariant.API_CURRENT)):
        return f"{doubt}{stale.summary}. Restart the API servers first, one at a time."
    return f"{doubt}{view.hints.advise_diagnosis(row.member.label)}"


def _recommend_smaller_repair(
    view: ClusterView, diagnosis: DiagnosisReport, quorum_after: str
) -> RemovalJudgement:
    """Advise against the removal because a smaller repair is enough."""
    command = ManualCommand(diagnosis.command, diagnosis.host) if diagnosis.command else None
    if diagnosis.is_repairable:
        hints, repair = view.hints, diagnosis.cause.info.repair
        advice = hints.advise_repair(repair.goal if repair else "repair it", view.read_only, diagnosis.name)
        message = f"{diagnosis.summary}. {advice}"
        warning = f"{diagnosis.summary}. {hints.choose_wording('Leave this plan. ', '')}{advice}"
    else:
        sentences = filter(None, (diagnosis.summary, diagnosis.step, diagnosis.conditional_replacement))
        message = warning = f"{'. '.join(sentences)}."
    return RemovalJudgement(
        RemovalStatus.DISCOURAGED,
        _format_not_recommended(message),
        quorum_after,
        warning=warning,
        better_command=command,
    )


def _format_not_recommended(reason: str) -> str:
    return f"Not recommended: {reason}"
