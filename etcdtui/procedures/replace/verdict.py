"""Judges a member that is marked for removal. Both the mark and the plan use this judgement. No I/O."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.advice.member_removal import NO_QUORUM_REASON, RemovalVerdict, assess_member_removal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import (
    MemberHealth,
    MemberState,
    describe_member_state,
    list_blocking_nospace_members,
)
from etcdtui.model.cluster.nodes import USUAL_NODE_COUNT, ClusterNode
from etcdtui.model.cluster.platform import ApiFacts
from etcdtui.model.cluster.probe import MemberProbeResult
from etcdtui.model.cluster.surplus_member import is_surplus_member
from etcdtui.model.cluster.topology import find_external_manager
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import (
    REPAIR_GOALS,
    STOP_BEFORE_REPLACING_ADVICE,
    Cause,
    RecommendedAction,
)
from etcdtui.model.diagnosis.report import DiagnosisReport
from etcdtui.procedures.cluster_checks import CONNECTION_ADVICE
from etcdtui.procedures.engine.procedure import ManualCommand
from etcdtui.procedures.replace.failure_evidence import (
    OPERATOR_LAG_MESSAGE,
    FailureEvidence,
    collect_view_evidence,
    describe_evidence,
    is_only_lagging,
)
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
    row = assess_cluster(view).health.find_member(member_id)
    if row is None:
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
            hint=_advise_on_live_member(row, observations),
            code=Refusal.MEMBER_ALIVE,
        )
    unstarted = assess_cluster(view).diagnose(member_id, probe) if probe and not row.member.started else None
    if is_surplus_member(view, row.member) or (unstarted and unstarted.advice is RecommendedAction.REMOVE):
        return _allow_unless_alarm(view, verdict, only_removed=True)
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
        hint = "Press Enter on its row to diagnose it."
        return RemovalJudgement(
            RemovalStatus.REFUSED, message, verdict.member_counts, hint, code=Refusal.MEMBER_ALIVE
        )
    first = assess_cluster(view.add_probe(member_id, probe)).find_problem(member_id)
    if first and first.diagnosis and first.cause in (Cause.DISK_FULL, Cause.CLOCK_SKEW):
        # A new member would fail on this host too.
        return _recommend_smaller_repair(first.diagnosis, verdict.member_counts)
    if diagnosis.advice in {RecommendedAction.REPLACE, RecommendedAction.REMOVE}:
        return _allow_unless_alarm(view, verdict, only_removed=diagnosis.advice is RecommendedAction.REMOVE)
    if diagnosis.is_host_presumed_lost:
        judgement = _allow_unless_alarm(view, verdict, only_removed=False)
        if judgement.status is RemovalStatus.ALLOWED:
            return replace(judgement, message=f"{diagnosis.conditional_replacement}. {judgement.message}")
        return judgement
    return _recommend_smaller_repair(diagnosis, verdict.member_counts)


def judge_node(view: ClusterView, name: str) -> RemovalJudgement:
    """Judge the replacement of a node that has no member."""
    label = sanitize(name) or "the missing node"
    if refusal := _refuse_unless_operator_can_add(view, label):
        return refusal
    summary = f"Safe to replace {label}: it has no member, so quorum does not depend on it."
    return _allow_unless_alarm(view, RemovalVerdict(True, summary, summary=summary), only_removed=False)


def judge_exchange(view: ClusterView, node: ClusterNode) -> RemovalJudgement:
    """Judge the exchange of a healthy member for one on a new host."""
    if refusal := _refuse_unless_operator_can_add(view, node.name):
        return refusal
    assessment, facts = assess_cluster(view), view.last_api_facts or ApiFacts()
    leaving = [other.name for other in assessment.nodes if other.row and other.is_being_deleted]
    voters, size = assessment.health.quorum.voters, facts.replicas or USUAL_NODE_COUNT
    if leaving and node.name not in leaving:
        reason = f"the machine of {leaving[0]} is being deleted"
        hint = f"Finish that first: {_format_exchange_command(view, leaving[0])}"
    elif facts.topology == "SingleReplica":
        reason, hint = "a single-node cluster cannot get a second member", "Take a backup, and reinstall it."
    elif voters < size:
        reason, hint = "another node has no member", "Replace that node first."
    elif not (node.api_node.ready if node.api_node else voters > size):
        reason = "it has no Ready node, and every rollout would wait for that"
        hint = f"Diagnose it ({view.hints.format_diagnosis_hint('its row')})."
    else:
        summary = f"Safe to exchange {node.name}: its successor votes before it is removed."
        return _allow_unless_alarm(view, RemovalVerdict(True, summary, summary=summary), only_removed=False)
    message = f"Cannot exchange {node.name}: {reason}."
    return RemovalJudgement(RemovalStatus.REFUSED, message, hint=hint, code=Refusal.QUORUM_AT_RISK)


def _format_exchange_command(view: ClusterView, name: str) -> str:
    return view.hints.choose_wording(
        f":exchange {name}", view.hints.format_cli_command("replace", name, "--dry-run", "--exchange")
    )


def _refuse_unless_operator_can_add(view: ClusterView, name: str) -> RemovalJudgement | None:
    def refuse(reason: str, hint: str, code: Refusal) -> RemovalJudgement:
        return RemovalJudgement(
            RemovalStatus.REFUSED, f"Cannot replace {name}: {reason}.", hint=hint, code=code
        )

    if refusal := _refuse_if_managed_elsewhere(view, name):
        return refusal
    health, facts = assess_cluster(view).health, view.current_api_facts
    diagnose = view.hints.format_diagnosis_hint("its row")
    if view.read_only:
        return refuse(
            f"{view.name} is open in read-only mode", "Open it without --read-only.", Refusal.READ_ONLY
        )
    if not health.members or any(
        not row.member.listed or row.state is MemberState.UNKNOWN for row in health.members
    ):
        return refuse("the state of the members is unknown", CONNECTION_ADVICE, Refusal.STALE_DATA)
    if not health.quorum.has_majority:
        return refuse(NO_QUORUM_REASON, f"Diagnose a failed member first ({diagnose}).", Refusal.NO_QUORUM)
    for row in health.members:
        if row.member.learner:
            hint = f"Wait until it votes. If it does not, diagnose it ({diagnose})."
            return refuse(f"{row.member.label} is still joining", hint, Refusal.BUSY)
        if not row.is_voting:
            reason = f"no member can be added while {row.member.label} {describe_member_state(row.state)}"
            if facts and facts.installing_node == row.member.name:
                hint = f"A rollout is restarting it. Wait a few minutes, or diagnose it ({diagnose})."
                return refuse(reason, hint, Refusal.ROLLOUT_RUNNING)
            return refuse(reason, f"Repair or replace it first ({diagnose}).", Refusal.MEMBER_UNHEALTHY)
    if facts is None:
        hint = "Wait until it answers." if view.api_configured else "Open the cluster with a kubeconfig."
        return refuse("that requires the API", hint, Refusal.NO_API)
    if not facts.has_etcd_operator:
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


def _allow_unless_alarm(
    view: ClusterView, verdict: RemovalVerdict, *, only_removed: bool
) -> RemovalJudgement:
    """Allow the removal, but advise against it if an alarm would make its steps fail."""
    health = assess_cluster(view).health
    if not only_removed and any(
        row.status.corrupt_members for row in health.members if row.is_current and row.status
    ):
        alarm, remedy = "CORRUPT", "Clear it first: :help replace"
    elif list_blocking_nospace_members(view, health, needs_operator=not only_removed):
        alarm, remedy = "NOSPACE", "Free space first: :help maintenance"
    else:
        return RemovalJudgement(
            RemovalStatus.ALLOWED, verdict.summary, verdict.member_counts, is_removal_only=only_removed
        )
    message = f"its steps write to the API, which fails during a {alarm} alarm. {remedy}"
    return RemovalJudgement(
        RemovalStatus.DISCOURAGED,
        _format_not_recommended(message),
        verdict.member_counts,
        is_removal_only=only_removed,
        warning=message,
    )


def _advise_on_live_member(row: MemberHealth, observations: Sequence[FailureEvidence]) -> str:
    """Return the next step for a member that may still be alive."""
    if row.state is MemberState.FOREIGN and row.problem is not None:
        return row.problem.hint
    has_corrupt_alarm = row.status is not None and row.is_current and "CORRUPT" in row.status.own_alarms
    if has_corrupt_alarm or row.state is MemberState.DIVERGED:
        return f"Check whether its data differs from the others (:hashes). {STOP_BEFORE_REPLACING_ADVICE}"
    evidence = describe_evidence(observations)
    doubt = f"The sources disagree: {evidence}. " if evidence else ""
    return f"{doubt}Press Enter on its row to diagnose it."


def _recommend_smaller_repair(diagnosis: DiagnosisReport, quorum_after: str) -> RemovalJudgement:
    """Advise against the removal because a smaller repair is enough. Name its key if etcdtui can run it."""
    command = ManualCommand(diagnosis.command, diagnosis.host) if diagnosis.command else None
    if diagnosis.is_repairable:
        key = f"F on {diagnosis.name}"
        message = f"{diagnosis.summary}. Press {key} to {REPAIR_GOALS.get(diagnosis.cause, 'repair it')}."
        warning = f"{diagnosis.summary}. {diagnosis.step}: press Esc, then {key}."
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
