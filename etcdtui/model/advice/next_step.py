"""Chooses the next step for an unhealthy member from its diagnosis. All commands suggest this step. Pure.

A repair may have to wait for that of another member. If two wait for each other, one must be done manually.
"""

from __future__ import annotations

from dataclasses import replace

from etcdtui.guidance.hints import HintStyle
from etcdtui.guidance.next_step import NextStep, NextStepKind
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.advice.defragmentation import NOSPACE, has_only_nospace_alarm
from etcdtui.model.advice.quorum_recovery import Prospect, advise_quorum_recovery, assess_quorum_outlook
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.health import ClusterHealth, HealthLevel, MemberHealth, describe_member_state
from etcdtui.model.cluster.quorum import check_member_removal
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import FIND_OVERLOAD_STEP
from etcdtui.model.diagnosis.report import Cause, DiagnosisReport, RecommendedAction, get_diagnosis

NEW_CERTIFICATE_ADVICE = (
    "Issue a certificate from the cluster's own CA, and put it at the path that the manifest specifies."
)
STOP_BEFORE_REPLACING_ADVICE = (
    "Before you replace it, stop its etcd by moving etcd-pod.yaml out of /etc/kubernetes/manifests."
)

_TRANSIENT_CAUSES = frozenset(
    {Cause.STILL_PROBING, Cause.STARTING, Cause.NOT_ADDED_YET, Cause.CATCHING_UP, Cause.DEFRAGMENTING}
)
# The etcd operator renews these certificates.
_CERTIFICATE_CAUSES = frozenset(
    {
        Cause.CERTIFICATE_EXPIRED,
        Cause.CERTIFICATE_UNTRUSTED,
        Cause.CERTIFICATE_NAME_MISMATCH,
        Cause.CERTIFICATE_EXPIRING,
    }
)
_REMOVAL_ADVICE = (RecommendedAction.REPLACE, RecommendedAction.REMOVE)


def choose_next_step(view: ClusterView, health: ClusterHealth, row: MemberHealth) -> NextStep:
    """Return a step for this member that can be taken in the current state of the whole cluster."""
    next_step = _choose_step_in_order(view, health, row, waiting=())
    if next_step is None:  # the members wait for each other
        message = "Repair it on its host, using the log in its diagnosis."
        next_step = NextStep(NextStepKind.MANUAL, message, row.member.id)
    first_to_fix = health.find_member(next_step.member_id or row.member.id)
    if first_to_fix is None or first_to_fix.member == row.member or health.level is HealthLevel.NO_QUORUM:
        return next_step
    subject = f"the {NOSPACE} alarm" if has_only_nospace_alarm(first_to_fix) else first_to_fix.member.label
    return replace(next_step, message=f"Deal with {subject} first. {next_step.message}")


def describe_member_problem(view: ClusterView, row: MemberHealth) -> str:
    """Describe the cause of the member's problem, or its state until that is known, without a full stop."""
    diagnosis = get_diagnosis(view, row.member.id)
    return diagnosis.headline if diagnosis else f"{row.member.label} {describe_member_state(row.state)}"


def list_blocking_nospace_members(
    view: ClusterView, health: ClusterHealth, *, needs_operator: bool
) -> list[MemberHealth]:
    """Return the members whose NOSPACE alarm blocks a procedure.

    During the alarm the API rejects writes. A procedure needs them if it relies on the etcd operator
    (``needs_operator``), or if it reaches a host through a debug pod.
    """
    uses_operator = needs_operator and view.api.value is not None and view.api.value.has_etcd_operator
    needs_api_writes = uses_operator or any(host.access_method is not AccessMethod.SSH for host in view.hosts)
    return [row for row in health.members if needs_api_writes and has_only_nospace_alarm(row)]


def _choose_step_in_order(
    view: ClusterView, health: ClusterHealth, row: MemberHealth, waiting: tuple[int, ...]
) -> NextStep | None:
    """Return the step for this member, or for a member that must be fixed before it.

    ``waiting`` holds the members that wait for this one. Return None if it in turn waits for them.
    """
    diagnosis = get_diagnosis(view, row.member.id)
    if diagnosis is None:
        return _make_diagnose_step(row, view.hints)
    is_alarm_doubted = diagnosis.cause is Cause.DIVERGED and diagnosis.advice is RecommendedAction.LEAVE
    if (
        health.level is not HealthLevel.NO_QUORUM
        and _is_reported_corrupt(health, row)
        and not is_alarm_doubted
    ):
        message = (
            "Stop its etcd, disarm the CORRUPT alarm, then replace it. "
            f"See {view.hints.format_help_command('replace')}"
        )
        return NextStep(NextStepKind.MANUAL, message, row.member.id)
    prerequisites = _list_members_to_fix_first(view, health, row, diagnosis)
    if not prerequisites:
        return _choose_own_step(view, health, row, diagnosis)
    for other in prerequisites:
        if other.member.id in waiting:
            continue
        next_step = _choose_step_in_order(view, health, other, (*waiting, row.member.id))
        if next_step:
            return next_step
    # No prerequisite can be fixed first, so only a manual step can break the cycle.
    if diagnosis.cause is Cause.QUOTA:
        message = (
            f"Free space manually on the running members. See {view.hints.format_help_command('maintenance')}"
        )
        return NextStep(NextStepKind.MANUAL, message, row.member.id)
    if diagnosis.cause in _CERTIFICATE_CAUSES:
        return NextStep(NextStepKind.MANUAL, NEW_CERTIFICATE_ADVICE, row.member.id)
    return None


def _is_reported_corrupt(health: ClusterHealth, row: MemberHealth) -> bool:
    """Return whether a CORRUPT alarm names this member.

    Such a member must not be started, and the alarm rejects the writes that its replacement needs.
    """
    statuses = (other.status for other in health.members if other.is_current and other.status)
    return any(row.member.id in status.corrupt_members for status in statuses)


def _list_members_to_fix_first(
    view: ClusterView, health: ClusterHealth, row: MemberHealth, diagnosis: DiagnosisReport
) -> list[MemberHealth]:
    """Return the members whose problems must be fixed before this member's can be."""
    others = [other for other in health.members if other.member != row.member and not other.is_healthy]
    failed = [other for other in others if not other.is_voting and not other.member.learner]
    if diagnosis.cause in _CERTIFICATE_CAUSES:  # a renewal restarts every member
        return others
    if diagnosis.cause is Cause.QUOTA:  # a defragmentation pauses every member
        return [other for other in others if not has_only_nospace_alarm(other)]
    if health.level is HealthLevel.NO_QUORUM:
        return []
    if diagnosis.is_repairable:
        # A hung member may still be voting.
        is_needed_for_quorum = diagnosis.cause is Cause.HUNG and not health.quorum.has_majority
        if is_needed_for_quorum and failed:
            return failed
        return list_blocking_nospace_members(view, health, needs_operator=False)
    if not (diagnosis.advice in _REMOVAL_ADVICE or diagnosis.is_host_presumed_lost) or row.is_current:
        return []
    members = [other.member for other in health.members]
    voting_ids = [other.member.id for other in health.members if other.is_voting]
    if not check_member_removal(members, voting_ids, row.member.id).allowed:
        return failed
    learners = [other for other in others if other.member.learner]
    if learners and not row.member.learner:
        return learners
    needs_operator = diagnosis.advice is not RecommendedAction.REMOVE
    return list_blocking_nospace_members(view, health, needs_operator=needs_operator)


def _choose_own_step(
    view: ClusterView, health: ClusterHealth, row: MemberHealth, diagnosis: DiagnosisReport
) -> NextStep:
    """Return the step for a member that does not have to wait for any other member."""
    member_id = row.member.id
    if diagnosis.is_repairable:
        goal = f"{diagnosis.step[:1].lower()}{diagnosis.step[1:]}"
        return NextStep(
            NextStepKind.REPAIR, view.hints.advise_repair(goal, view.read_only, diagnosis.name), member_id
        )
    message = f"{diagnosis.step}: {diagnosis.command}" if diagnosis.command else f"{diagnosis.step}."
    kind = NextStepKind.WAIT if diagnosis.cause in _TRANSIENT_CAUSES else NextStepKind.MANUAL
    fallback_step = NextStep(kind, message, member_id)
    if health.level is HealthLevel.NO_QUORUM and (
        diagnosis.advice in _REMOVAL_ADVICE
        or diagnosis.may_need_replacement
        or diagnosis.cause is Cause.NO_QUORUM
    ):
        return _choose_step_without_quorum(view, health, row) or fallback_step
    if diagnosis.conditional_replacement:
        kind = NextStepKind.REPLACE if diagnosis.is_host_presumed_lost else kind
        return NextStep(kind, _describe_step_before_replacement(view, diagnosis), member_id)
    if diagnosis.advice not in _REMOVAL_ADVICE:
        return fallback_step
    if row.is_current:
        return replace(fallback_step, message=f"{message} {STOP_BEFORE_REPLACING_ADVICE}")
    if view.read_only:
        instruction = f"See {view.hints.format_help_command('replace')}"
    else:
        instruction = view.hints.choose_wording(
            f"Press {WriteKey.REPLACE.key} on {diagnosis.name}.",
            f"Run {WriteKey.MARK.command} and {view.hints.format_key(WriteKey.REPLACE)}.",
        )
    return NextStep(NextStepKind.REPLACE, f"{diagnosis.step}. {instruction}", member_id)


def _describe_step_before_replacement(view: ClusterView, diagnosis: DiagnosisReport) -> str:
    """Describe what to try first, and then when and how to replace the member."""
    step = f"{diagnosis.step} ({diagnosis.command})" if diagnosis.command else diagnosis.step
    if view.read_only:
        instruction = f"see {view.hints.format_help_command('replace')}"
    else:
        instruction = view.hints.choose_wording(
            f"press {WriteKey.REPLACE.key} on {diagnosis.name}.",
            f"run {WriteKey.MARK.command} and {view.hints.format_key(WriteKey.REPLACE)}.",
        )
    return f"{step}. {diagnosis.conditional_replacement}: {instruction}"


def _choose_step_without_quorum(
    view: ClusterView, health: ClusterHealth, row: MemberHealth
) -> NextStep | None:
    """Return the step to regain quorum, or None if that depends on whether this member can be repaired."""
    recovery = advise_quorum_recovery(view, health)
    outlook = assess_quorum_outlook(view, health)
    if recovery.kind is not NextStepKind.DIAGNOSE:
        return recovery
    if outlook.prospect > Prospect.WAITING_FOR_PEERS:  # too few members are running for a quorum
        uncertain_rows = outlook.select_members(Prospect.DATA_UNCERTAIN)
        depends_on_member = outlook.prospect is Prospect.DATA_UNCERTAIN and row in uncertain_rows
        return None if depends_on_member else recovery
    # Enough members are running, so either one has a problem of its own or they cannot reach each other.
    for other in outlook.select_members(Prospect.RESPONDING, Prospect.WAITING_FOR_PEERS):
        diagnosis = get_diagnosis(view, other.member.id)
        if diagnosis is None or not (
            diagnosis.cause is Cause.NO_QUORUM or diagnosis.advice in _REMOVAL_ADVICE
        ):
            return _make_diagnose_step(other, view.hints)
    if health.is_stalled_with_leader:
        return NextStep(NextStepKind.MANUAL, f"{FIND_OVERLOAD_STEP}.")
    return NextStep(
        NextStepKind.MANUAL, "Enough members are running. Check port 2380 between them, both ways."
    )


def _make_diagnose_step(row: MemberHealth, hints: HintStyle) -> NextStep:
    return NextStep(NextStepKind.DIAGNOSE, hints.advise_diagnosis(row.member.label), row.member.id)
