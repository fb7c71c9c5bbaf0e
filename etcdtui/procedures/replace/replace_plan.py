"""Plans a replacement: one member after another, without ever putting quorum at risk.

The steps depend on the case (machine gone, node not ready, etcd keeps crashing) and on what the platform does
by itself (operator, Machine API, machine set).
"""

from __future__ import annotations

import time
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, replace
from typing import ClassVar

from etcdtui.errors import ConfigError, EtcdTuiError, NotAllowed
from etcdtui.etcd.commands import ClientAccess, make_member_add_command, make_member_remove_command
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.advice.member_removal import find_addition_blocker
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.etcd_versions import parse_version
from etcdtui.model.cluster.health import MemberHealth
from etcdtui.model.cluster.surplus_member import is_surplus_member
from etcdtui.model.cluster.view import API_MAX_AGE_SECONDS, ClusterView
from etcdtui.model.membership.members import Member
from etcdtui.procedures.backup import backup_plan
from etcdtui.procedures.backup.decision import BackupDecision
from etcdtui.procedures.cluster_checks import distinguish_unknown_members
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.debug_pods import add_debug_pod_steps, list_reachable_hosts
from etcdtui.procedures.engine.procedure import (
    ClusterAccess,
    Gate,
    Goal,
    HostCommand,
    KubernetesApi,
    Procedure,
    Step,
)
from etcdtui.procedures.move_aside import can_move_data_out, is_data_mount_unknown
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.replace import (
    backup_steps,
    checks,
    machine_steps,
    node_steps,
    operator_steps,
    rejoin_steps,
)
from etcdtui.procedures.replace.conditions import make_conditions
from etcdtui.procedures.replace.decision import (
    MachineReplacement,
    PlannedCommand,
    PlatformDecision,
    ReplaceDecision,
    Replacement,
    ReplacementCase,
)
from etcdtui.procedures.replace.judgement import RemovalJudgement, RemovalStatus
from etcdtui.procedures.replace.reasons import build_summary, explain_joint_replacement, list_reasons
from etcdtui.procedures.replace.report import make_report_step
from etcdtui.procedures.replace.stop_etcd import find_alias, make_stop_steps
from etcdtui.procedures.replace.survey import determine_case, survey_platform
from etcdtui.procedures.replace.verdict import judge_removal
from etcdtui.procedures.states import GateKind
from etcdtui.text import join_with_and, sanitize

KIND = "replace"
LEARNERS_SINCE = (3, 4, 0)  # the first etcd version with learners
REMOVAL_VISIBLE_TIMEOUT = 30.0  # seconds until no remaining member lists the removed one


@dataclass(frozen=True, slots=True)
class ReplaceRequest:
    """Replace a failed member; ``marked`` are all members to be replaced, in order."""

    member_id: int
    marked: Sequence[int] = ()
    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        """Plan the replacement. Raises NotAllowed while another one is running or unfinished."""
        for run in context.list_runs():
            if run.kind == KIND and (run.is_alive or run.is_resumable or run.is_retriable):
                state = "is still running" if run.is_alive else "was started but not finished"
                raise NotAllowed(
                    f"“{sanitize(run.title)}” {state}. Two replacements at once can break quorum.",
                    "Use :resume to continue that run, or to abandon it with a reason.",
                    code=Refusal.BUSY,
                )
        view, now, procedure_id = context.view, context.now, context.make_run_id(KIND)
        procedure = plan_replacement(
            view, self.member_id, context.cluster, procedure_id=procedure_id, now=now, marked=self.marked
        )
        return add_debug_pod_steps(procedure, view, list_reachable_hosts(view))


def plan_replacement(
    view: ClusterView,
    member_id: int,
    cluster: ClusterAccess,
    *,
    procedure_id: str,
    now: float,
    marked: Collection[int] = (),
) -> Procedure:
    """Plan the replacement of one member, together with the other ``marked`` ones in order.

    Queries the API, which may take a few seconds. Raises NotAllowed if the member may not be removed, or is
    alive.
    """
    row, judgement = _require_removable_member(view, member_id, marked, cluster, now)
    first = _build_decision(view, row, judgement, (), cluster, now)
    decisions, other_judgements = _include_other_failed_members(view, first, marked, cluster, now)
    backup_decision, backup_obstacles = _plan_backup(view, cluster, procedure_id, now)
    reasons = (
        *(reason for decision in decisions for reason in list_reasons(view, decision, now)),
        *explain_joint_replacement(decisions),
        *backup_obstacles,
    )
    procedure = build(procedure_id, view.name, Replacement(decisions, backup_decision), reasons)
    warnings = (
        _combine_warnings([decision.name for decision in decisions], [judgement, *other_judgements]),
        _describe_other_unready_nodes(view, decisions),
    )
    return replace(
        procedure,
        warning=" ".join(filter(None, warnings)),
        alternative_command=judgement.better_command,
        summary=build_summary(view, decisions, bool(backup_decision)),
    )


def _combine_warnings(names: Sequence[str], judgements: Sequence[RemovalJudgement]) -> str:
    """Return the first member's warning in full, and only the names of further members that have one."""
    warnings = [
        (name, judgement.warning)
        for name, judgement in zip(names, judgements, strict=True)
        if judgement.warning
    ]
    if not warnings:
        return ""
    (_, first_warning), *others = warnings
    if not others:
        return first_warning
    other_names = join_with_and([name for name, _ in others])
    return f"{first_warning} Also diagnose {other_names} first (Enter on its row)."


def _describe_other_unready_nodes(view: ClusterView, decisions: Sequence[ReplaceDecision]) -> str:
    """Describe the NotReady nodes that this plan leaves in place and the operator would wait for."""
    facts, first = view.api.get_if_fresh(view.now, API_MAX_AGE_SECONDS), decisions[0]
    if facts is None or first.is_removal_only or not first.platform.operator:
        return ""
    return node_steps.describe_unready_nodes(view, [decision.target.name for decision in decisions])


def _require_removable_member(
    view: ClusterView, member_id: int, marked: Collection[int], cluster: ClusterAccess, now: float
) -> tuple[MemberHealth, RemovalJudgement]:
    """Return the health and the judgement of a member that is down and may be removed. Raises NotAllowed."""
    row = assess_cluster(view).health.find_member(member_id)
    if row is None:
        raise NotAllowed(
            f"{view.name} has no known member {member_id:x}.",
            "Wait until its members are shown, then choose one of them.",
            code=Refusal.BAD_REQUEST,
        )
    judgement = judge_removal(view, member_id, marked, now=now)
    if judgement.status is RemovalStatus.DIAGNOSING or not row.member.started:
        probe = cluster.probe_member(member_id, lambda progress: None)
        judgement = judge_removal(view, member_id, marked, now=now, probe=probe)
    if not judgement.allowed:
        raise NotAllowed(judgement.message, judgement.hint or judgement.quorum_after, code=judgement.code)
    return row, judgement


def _include_other_failed_members(
    view: ClusterView, first: ReplaceDecision, marked: Collection[int], cluster: ClusterAccess, now: float
) -> tuple[tuple[ReplaceDecision, ...], list[RemovalJudgement]]:
    """Return the decisions for all members that must be replaced together, and the judgements of the others.

    If no member can be added while another failed one is in the list, that one is also removed before the
    first returns. It must be marked for that. Raises NotAllowed.
    """
    if not first.ailing or first.is_removal_only:
        return (first,), []
    refuser = find_addition_blocker(view, operator=first.platform.operator)
    if not refuser:
        return (first,), []
    rows = {member_id: assess_cluster(view).health.find_member(member_id) for member_id in first.ailing}
    names = join_with_and([row.member.label for row in rows.values() if row])
    if not set(first.ailing) <= set(marked):
        raise NotAllowed(
            f"{names} is unhealthy too, and {refuser} adds no member while another is unhealthy. "
            f"{first.name} would be removed but could not be replaced.",
            f"Either repair {names} first, or mark it for replacement too (press x on its row).",
            code=Refusal.QUORUM_AT_RISK,
        )
    order = [member_id for member_id in marked if member_id in rows]
    ids = (first.target.id, *order)
    members = {member.id: member for member in first.members}
    together = tuple(members[member_id] for member_id in ids)
    decisions = [replace(first, together=together, ailing=())]
    judgements: list[RemovalJudgement] = []
    for number, member_id in enumerate(order, 1):
        removed_ids = ids[:number]
        row, judgement = _require_removable_member(view, member_id, (member_id,), cluster, now)
        judgements.append(judgement)
        reserved_machine_names = [
            str(planned.platform.successor["metadata"]["name"])
            for planned in decisions
            if planned.platform.successor
        ]
        decision = _build_decision(view, row, judgement, reserved_machine_names, cluster, now)
        decisions.append(
            replace(
                decision,
                members=tuple(member for member in decision.members if member.id not in removed_ids),
                stamp=f"{decision.stamp}-{number + 1}",
                ailing=(),
                together=together,
            )
        )
    # The other failed members are not expected to answer until the last of them is removed.
    decisions = [replace(planned, ailing=ids[index + 1 :]) for index, planned in enumerate(decisions)]
    return tuple(decisions), judgements


def _build_decision(
    view: ClusterView,
    row: MemberHealth,
    judgement: RemovalJudgement,
    reserved_machine_names: Sequence[str],
    cluster: ClusterAccess,
    now: float,
) -> ReplaceDecision:
    """Decide how to remove or replace one member: the case, the platform's part, and the etcdctl commands."""
    target, member_list = row.member, view.members.value
    assert member_list is not None
    other_members = [other for other in assess_cluster(view).health.members if other.member.id != target.id]
    urls = [
        other.member.client_urls[0] for other in other_members if other.is_voting and other.member.client_urls
    ]
    etcdctl_host, access = _choose_etcdctl_host(view, cluster, target)
    if judgement.is_removal_only:
        if is_surplus_member(view, target):
            case = ReplacementCase.SURPLUS
        elif target.started:
            case = ReplacementCase.SUPERSEDED
        else:
            case = ReplacementCase.UNSTARTED
        facts = view.api.value
        platform = PlatformDecision(operator=facts is not None and facts.has_etcd_operator)
    else:
        case = determine_case(view, target)
        platform = survey_platform(_connect_to_api(cluster), view, target, case, reserved_machine_names)
    if row.host:
        member_host = row.host.name
    elif judgement.is_removal_only:
        member_host = ""
    else:
        member_host = target.name
    add = PlannedCommand("", ())
    # Use a learner unless some member is too old for that. An unknown version counts as new enough.
    learner = all(
        (parse_version(other.status.version) or LEARNERS_SINCE) >= LEARNERS_SINCE
        for other in other_members
        if other.status
    )
    if not platform.operator and not judgement.is_removal_only:
        argv = make_member_add_command(access, target.name, target.peer_urls, learner=learner, endpoints=urls)
        add = PlannedCommand(etcdctl_host, argv)
    return ReplaceDecision(
        cluster_id=member_list.cluster_id,
        target=target,
        members=member_list.members,
        case=case,
        stamp=time.strftime("%Y-%m-%d_%H%M%S", time.localtime(now)),
        host=member_host,
        layout=cluster.get_layout(member_host),
        remove=PlannedCommand(etcdctl_host, make_member_remove_command(access, target.id, urls)),
        platform=platform,
        add=add,
        learner=learner,
        ailing=tuple(
            other.member.id for other in other_members if not other.is_voting and not other.member.learner
        ),
        beside=can_move_data_out(view, member_host),
        is_mount_unknown=is_data_mount_unknown(view, member_host),
        hostname=find_alias(view, member_host, row.member.name),
    )


def _choose_etcdctl_host(
    view: ClusterView, cluster: ClusterAccess, target: Member
) -> tuple[str, ClientAccess]:
    """Choose a host for etcdctl other than the member's own. Raises NotAllowed."""
    member_host = view.find_member_host(target)
    try:
        return cluster.find_etcdctl(member_host.name if member_host else "")
    except EtcdTuiError as exc:
        raise NotAllowed(
            f"No host can run the removal of {target.label}: {exc.message}", exc.hint, code=Refusal.NO_HOST
        ) from exc


def _connect_to_api(cluster: ClusterAccess) -> KubernetesApi | None:
    """Return the Kubernetes API, or None if none is configured. Raises NotAllowed if it cannot be reached."""
    try:
        return cluster.get_api_client()
    except ConfigError:
        return None
    except EtcdTuiError as exc:
        raise NotAllowed(f"Planning requires the API: {exc.message}", exc.hint, code=Refusal.NO_API) from exc


def _plan_backup(
    view: ClusterView, cluster: ClusterAccess, procedure_id: str, now: float
) -> tuple[BackupDecision | None, tuple[str, ...]]:
    """Return the decision for a backup within this procedure, or None and the reason why none is possible."""
    try:
        procedure = backup_plan.plan_backup(
            view, cluster.get_layout, cluster.backup_locations, procedure_id=procedure_id, now=now
        )
    except NotAllowed as exc:
        return None, (f"No backup can be taken now: {exc.message}",)
    return procedure.decision, ()


def build(procedure_id: str, cluster: str, decision: Replacement, reasons: tuple[str, ...] = ()) -> Procedure:
    """Build the procedure: back up, remove all members, delete their nodes, add the new ones, and verify."""
    decisions = decision.members
    first, last = decisions[0], decisions[-1]
    toggles_guard = first.platform.operator and first.platform.guard
    steps = [
        _make_quorum_check_step(first),
        *backup_steps.make_backup_steps(procedure_id, cluster, decision.backup),
    ]
    guard_steps: tuple[Step, ...] = ()
    if toggles_guard:
        guard_steps = (operator_steps.make_disable_guard_step(),)
    steps += _label_steps_for_member(first, _make_removal_steps(first, guard_steps), REMOVAL_PHASE)
    for member_decision in decisions[1:]:
        steps += _label_steps_for_member(member_decision, _make_removal_steps(member_decision), REMOVAL_PHASE)
    # Delete all old nodes before adding any member, whose rollout would otherwise wait for the next old node.
    for member_decision in decisions:
        steps += _label_steps_for_member(
            member_decision,
            node_steps.make_early_node_deletion_steps(member_decision),
            NODE_DELETION_PHASE,
        )
    for member_decision in decisions:
        steps += _label_steps_for_member(member_decision, _make_rejoin_steps(member_decision), ADDITION_PHASE)
    if toggles_guard:
        steps.append(operator_steps.make_enable_guard_step(first.platform.overrides))
    deleted_secrets = {name for decision in decisions for name in decision.platform.secrets}
    steps += rejoin_steps.make_health_steps(last, deleted_secrets)
    steps += node_steps.make_static_pods_steps(decisions)
    steps.append(make_report_step(decisions))
    verb = "Remove" if first.is_removal_only else "Replace"
    title = f"{verb} {join_with_and([decision.name for decision in decisions])} in {cluster}"
    return Procedure(
        KIND,
        procedure_id,
        cluster,
        title,
        decision,
        tuple(steps),
        reasons,
        conditions=make_conditions(decisions, steps),
        action=verb,
        noun="removal" if first.is_removal_only else "replacement",
    )


# The phases when several members are replaced. {} stands for the member's name.
REMOVAL_PHASE = "Remove {}"
ADDITION_PHASE = "Add a new member for {}"
NODE_DELETION_PHASE = "Delete the old nodes"


def _label_steps_for_member(decision: ReplaceDecision, steps: Iterable[Step], phase: str) -> tuple[Step, ...]:
    """Give a member's steps unique keys and, if several members are replaced, its name in titles and phases.

    ``phase`` may contain ``{}`` for its name.
    """

    def format_title(step: Step) -> str:
        unambiguous = (
            not decision.together or decision.name in step.title or step.key == operator_steps.GUARD_OFF_KEY
        )
        return step.title if unambiguous else f"{step.title} ({decision.name})"

    def format_phase(step: Step) -> str:
        return phase.format(decision.name) if decision.together else step.phase

    return tuple(
        replace(
            step, key=decision.format_step_key(step.key), title=format_title(step), phase=format_phase(step)
        )
        for step in steps
    )


def _make_removal_steps(decision: ReplaceDecision, guard_steps: tuple[Step, ...] = ()) -> tuple[Step, ...]:
    """Build the steps that remove the member."""
    if decision.is_removal_only:
        return _make_verify_down_step(decision), _make_remove_member_step(decision)
    return (
        _make_verify_down_step(decision),
        *(make_stop_steps(decision) if decision.case is ReplacementCase.CRASHING else ()),
        *guard_steps,
        _make_remove_member_step(decision),
    )


def _make_rejoin_steps(decision: ReplaceDecision) -> tuple[Step, ...]:
    """Build the steps that add a new member in its place and wait until it votes."""
    if decision.is_removal_only:
        return ()
    platform = decision.platform
    steps: list[Step] = []
    if platform.secrets:
        steps.append(operator_steps.make_delete_secrets_step(decision))
    steps += machine_steps.make_machine_steps(decision)
    if _needs_redeployment(platform):
        steps.append(operator_steps.make_redeploy_step(decision))
    if platform.operator:
        steps.append(rejoin_steps.make_scale_up_step(decision))
    else:
        steps += rejoin_steps.make_manual_join_steps(decision)
    steps += machine_steps.make_late_approval_steps(decision)
    return tuple(steps)


def _needs_redeployment(platform: PlatformDecision) -> bool:
    return platform.operator and platform.rebuild is MachineReplacement.NONE


def _make_quorum_check_step(decision: ReplaceDecision) -> Step:
    return Step(
        key="state",
        title="Verify that quorum is kept",
        explanation="Members, quorum and alarms are read again.",
        prechecks=(distinguish_unknown_members(checks.check_removal_allowed(decision)),),
        already_done=checks.check_member_removed(decision),
        skippable=False,
    )


def _make_verify_down_step(decision: ReplaceDecision) -> Step:
    """Build the step that verifies that this is still the planned member, is down, and may be removed."""
    target = decision.target
    surplus_checks = (
        (checks.check_still_surplus(decision),) if decision.case is ReplacementCase.SURPLUS else ()
    )
    return Step(
        key="right one",
        title=f"Verify that {decision.name} is down",
        explanation=f"{decision.name}, ID {target.hex_id}: two independent sources must say that it is down.",
        prechecks=(
            checks.check_same_member(decision),
            checks.check_member_down(decision),
            distinguish_unknown_members(checks.check_removal_allowed(decision)),
            *surplus_checks,
        ),
        already_done=checks.check_member_removed(decision),
        skippable=False,
    )


def _make_remove_member_step(decision: ReplaceDecision) -> Step:
    """Build the step that removes the member, after the user has typed its name."""
    return Step(
        key="remove",
        title=f"Remove {decision.name} from the member list",
        explanation="While it is listed, it counts toward quorum, and no member can be added safely.",
        action=HostCommand(decision.remove.argv, explain=checks.make_removal_error_explainer(decision)),
        host=decision.remove.host,
        gate=Gate(GateKind.PHRASE, decision.confirmation_phrase, f"Remove {decision.name} from the cluster?"),
        make_gate=checks.build_name_gate(decision),
        prechecks=(checks.check_host_reachable(decision.remove.host),),
        already_done=checks.check_member_removed(decision),
        goal=Goal(checks.check_removed_everywhere(decision), REMOVAL_VISIBLE_TIMEOUT),
        cancel_note="Once removed, it can only return as a new member.",
        changes=(StepChange(f"{decision.name} is removed from the member list", "cannot be undone"),),
        skippable=False,
    )
