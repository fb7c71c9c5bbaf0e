"""Judges a member that is marked for removal. Both the mark and the plan use this judgement. No I/O."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.advice.member_removal import RemovalVerdict, assess_member_removal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import MemberHealth, MemberState, list_blocking_nospace_members
from etcdtui.model.cluster.probe import MachineInfo, MemberProbeResult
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
from etcdtui.model.membership.members import Member
from etcdtui.procedures.engine.procedure import ManualCommand
from etcdtui.procedures.replace.decision import ReplacementCase
from etcdtui.procedures.replace.failure_evidence import (
    OPERATOR_LAG_MESSAGE,
    FailureEvidence,
    collect_view_evidence,
    describe_evidence,
    is_only_lagging,
)
from etcdtui.procedures.replace.judgement import RemovalJudgement, RemovalStatus
from etcdtui.procedures.replace.survey import determine_case, make_bare_metal_refusal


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
    external_manager = find_external_manager(view)
    if external_manager is not None:
        reason, hint = external_manager.reason, external_manager.hint
        return RemovalJudgement(
            RemovalStatus.REFUSED,
            f"Cannot replace {row.member.label}: {reason}.",
            hint=hint,
            code=Refusal.MANAGED_ELSEWHERE,
        )
    if not verdict.allowed:
        status = RemovalStatus.WAITING if verdict.must_wait else RemovalStatus.REFUSED
        return RemovalJudgement(
            status, verdict.summary, verdict.member_counts, verdict.hint, code=verdict.code
        )
    if row.is_healthy:
        return RemovalJudgement(
            RemovalStatus.UNNECESSARY,
            f"{row.member.label} is healthy: nothing to replace.",
            hint="For a new host, see “Replacing a healthy etcd member” in OpenShift's documentation.",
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
        case = determine_case(view, row.member) if has_host else ReplacementCase.SUPERSEDED
        if probe is not None and probe.machine is not None and case is not ReplacementCase.CRASHING:
            _refuse_bare_metal(row.member, probe.machine)
    except NotAllowed as refusal:
        return RemovalJudgement(
            RemovalStatus.REFUSED, refusal.message, verdict.member_counts, refusal.hint, code=refusal.code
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


def _refuse_bare_metal(member: Member, machine: MachineInfo) -> None:
    if machine.name and machine.bare_metal:
        raise make_bare_metal_refusal(member, machine.name)
