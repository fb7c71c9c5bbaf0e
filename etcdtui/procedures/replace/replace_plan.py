"""Plans a replacement as the difference between the cluster's state and a complete control plane.

``inventory`` finds what is there, ``survey`` decides what is left to do, and ``step_order`` makes the steps.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import ClassVar

from etcdtui.advice_text import Advice
from etcdtui.errors import NotAllowed
from etcdtui.guidance.current_hints import format_diagnosis_hint, format_key_hint
from etcdtui.guidance.hints import cite_hint
from etcdtui.guidance.next_step import NextStep
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.control_plane_size import apply_recent_runs
from etcdtui.model.cluster.nodes import ClusterNode
from etcdtui.model.cluster.operators.open_items import find_restore_pods
from etcdtui.model.cluster.unread_sources import select_late
from etcdtui.model.cluster.view import READING_MAX_AGE_SECONDS, ClusterView
from etcdtui.model.planning.risks import list_risks, make_outage_risk
from etcdtui.model.sources.unknown import is_absent
from etcdtui.openshift.bare_metal.fields import is_same_bmc
from etcdtui.openshift.json_values import text_at
from etcdtui.openshift.operators import list_node_secret_names
from etcdtui.procedures.backup import backup_plan
from etcdtui.procedures.backup.decision import BackupDecision
from etcdtui.procedures.engine.debug_pods import add_debug_pod_steps, list_reachable_hosts
from etcdtui.procedures.engine.procedure import (
    Procedure,
)
from etcdtui.procedures.obstacle_checks import (
    add_probes,
    name_missing_probes,
    probe_members,
)
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.replace.bare_metal.secret_steps import supply_secrets
from etcdtui.procedures.replace.bare_metal.server import ServerChoice, ServerRequired
from etcdtui.procedures.replace.checks import make_risk_intent
from etcdtui.procedures.replace.conditions import make_conditions
from etcdtui.procedures.replace.decision import (
    MachineReplacement,
    PlatformDecision,
    ReplaceDecision,
    Replacement,
)
from etcdtui.procedures.replace.judgement import RemovalJudgement, RemovalStatus
from etcdtui.procedures.replace.member_decision import build_decision
from etcdtui.procedures.replace.outage import (
    find_unread_fact,
    forecast_outage,
    should_delete_machine_first,
    should_keep_node,
)
from etcdtui.procedures.replace.quorum_watch import make_quorum_watch
from etcdtui.procedures.replace.reasons import (
    build_summary,
    describe_possible_successor,
    explain_joint_replacement,
    list_reasons,
)
from etcdtui.procedures.replace.recent_runs import list_recent_runs, reopen_abandoned_place
from etcdtui.procedures.replace.sole_backup import list_discarded_hosts
from etcdtui.procedures.replace.step_order import list_steps
from etcdtui.procedures.replace.steps import node_steps, pool_steps
from etcdtui.procedures.replace.steps.backup_steps import (
    describe_endangered_backup,
    may_continue_without_backup,
)
from etcdtui.procedures.replace.verdict import judge_exchange, judge_node, judge_removal, refuse_retirement
from etcdtui.text import join_with_and, sanitize

KIND = "replace"
LATE_API_TIMEOUT = 15.0


@dataclass(frozen=True, slots=True)
class ReplaceRequest:
    """Replace a member, or else the node with this name. ``marked`` are all members to replace, in order.

    A node of which nothing is left has no name. A healthy member requires ``exchange``, or ``retire``,
    with which the node gets no successor.
    """

    member_id: int | None = None
    marked: Sequence[int] = ()
    node: str = ""
    exchange: bool = False
    server: ServerChoice | None = None  # for bare metal
    further_servers: Mapping[str, ServerChoice] = field(default_factory=dict, hash=False)  # by marked node
    retire: bool = False
    kind: ClassVar[str] = KIND

    def with_server(self, question: ServerRequired, server: ServerChoice) -> ReplaceRequest:
        if not question.is_for_further_node:
            return replace(self, server=server)
        return replace(self, further_servers={**self.further_servers, question.options.node: server})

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
        request, context = self, add_probes(_wait_for_late_api(context))
        # The view's size may be a poll behind the journal, and a retirement gives that size up.
        context = replace(context, view=replace(context.view, planned_voters=0, planned_successor=""))
        if not self.retire:
            runs = [run for run in context.list_runs() if run.kind == KIND]
            if self.member_id is None and self.node:
                reopened_view, node = reopen_abandoned_place(context.view, runs, self.node)
                request, context = replace(self, node=node), replace(context, view=reopened_view)
            context = replace(context, view=apply_recent_runs(context.view, list_recent_runs(runs)))
        view = context.view
        procedure = _plan_replacement(request, context, context.make_run_id(KIND))
        return add_debug_pod_steps(procedure, view, list_reachable_hosts(view))


def _wait_for_late_api(context: PlanContext) -> PlanContext:
    facts = context.view.platform
    if not select_late((facts.nodes, facts.pods, facts.etcd_operator, facts.machines)):
        return context
    view = context.cluster.refresh_view(LATE_API_TIMEOUT)
    return replace(context, view=view, now=view.now)


def _plan_replacement(request: ReplaceRequest, context: PlanContext, procedure_id: str) -> Procedure:
    """Queries the API, which may take a few seconds. Raises NotAllowed."""
    view, cluster, now = context.view, context.cluster, context.now
    if request.retire:
        row = _find_node(request, view).row
        request = replace(request, exchange=row is not None and row.is_healthy)
    node, judgement = _require_replaceable_node(request, context)
    first = build_decision(request, context, node, judgement)
    decisions, other_judgements = _include_other_failed_members(request, context, first)
    decisions = _include_other_lost_machines(context, decisions)
    if should_keep_node(view, decisions):
        decisions = (_keep_node_for_successor(decisions[0]),)
    elif should_delete_machine_first(decisions):
        decisions = (replace(decisions[0], deletes_machine_before_node=True),)
    leaving_hosts = [view.resolve_host_name(host) for host in list_discarded_hosts(decisions)]
    backup_decision, backup_refusal = _plan_backup(context, procedure_id, leaving_hosts)
    obstacles = [] if first.is_removal_only else make_risk_intent(first).list_obstacles(view)
    risks = list_risks(obstacles)
    reasons = (
        *(
            reason
            for decision in decisions
            for reason in list_reasons(view, decision, now, has_risks=bool(risks))
        ),
        *explain_joint_replacement(decisions),
        *([f"No backup can be taken now: {backup_refusal}"] if backup_refusal else ()),
    )
    no_backup_reason = ""
    if backup_refusal and may_continue_without_backup(view, backup_refusal):
        no_backup_reason = backup_refusal.message
    forecast = forecast_outage(view, decisions)
    replacement = Replacement(
        decisions,
        backup_decision,
        (*risks, make_outage_risk(forecast.cause)) if forecast else risks,
        no_backup_reason,
        forecast.outage if forecast else None,
        pool_steps.list_pools_to_pause(view, decisions),
        pause_mark=first.stamp,
    )
    procedure = build(procedure_id, view.name, replacement, reasons)
    for decision in decisions:
        server = request.further_servers.get(decision.target.name, request.server)
        procedure = supply_secrets(procedure, decision, server, cluster)
    warnings = (
        _combine_warnings([decision.name for decision in decisions], [judgement, *other_judgements]),
        *dict.fromkeys(decision.platform.warning for decision in decisions),
        _describe_other_unready_nodes(view, decisions),
        describe_possible_successor(view, node, decisions[0]),
        describe_endangered_backup(view, [decision.host for decision in decisions]),
    )
    return replace(
        name_missing_probes(procedure, obstacles),
        warning=" ".join(filter(None, warnings)),
        alternative_command=judgement.better_command,
        summary=build_summary(view, replacement),
        outage=find_unread_fact(view, decisions) if is_absent(procedure.outage) else procedure.outage,
    )


def _keep_node_for_successor(decision: ReplaceDecision) -> ReplaceDecision:
    """The secrets go by name, because the operator issues missing ones again while the Node exists."""
    platform = replace(
        decision.platform, secrets=dict.fromkeys(list_node_secret_names(decision.target.name), "")
    )
    return replace(decision, platform=platform, keeps_node_for_successor=True)


def _combine_warnings(names: Sequence[str], judgements: Sequence[RemovalJudgement]) -> str:
    """Return the first member's warning in full, and only the names of further members that have one."""
    warnings = [
        (name, judgement.warning)
        for name, judgement in zip(names, judgements, strict=False)  # a node without a member has none
        if judgement.warning
    ]
    if not warnings:
        return ""
    (_, first_warning), *others = warnings
    if not others:
        return first_warning
    other_names = join_with_and([name for name, _ in others])
    return Advice(
        first_warning, cite_hint(f"Also diagnose {other_names} first", format_diagnosis_hint("its row"))
    )


def _describe_other_unready_nodes(view: ClusterView, decisions: Sequence[ReplaceDecision]) -> str:
    """Describe the NotReady nodes that this plan leaves in place and the operator would wait for."""
    first = decisions[0]
    if first.is_removal_only:
        return ""
    joining = (
        node.name
        for node in assess_cluster(view).nodes
        if first.platform.existing_host in (node.name, node.machine and node.machine.name)
    )
    return node_steps.describe_unready_nodes(
        view, [*(decision.target.name for decision in decisions), *first.platform.blocking_nodes, *joining]
    )


def _require_replaceable_node(
    request: ReplaceRequest, context: PlanContext
) -> tuple[ClusterNode, RemovalJudgement]:
    """Return the requested node with its judgement. Raises NotAllowed."""
    view, now = context.view, context.now
    node = _find_node(request, view)
    if request.retire and (refusal := refuse_retirement(view, node)):
        judgement = refusal
    elif node.row is None:
        judgement = judge_node(view, node.name)
    elif request.exchange:
        judgement = judge_exchange(view, node, retire=request.retire)
    else:
        member = node.row.member
        judgement = judge_removal(view, member.id, request.marked, now=now)
        if judgement.status is RemovalStatus.DIAGNOSING or not member.started:
            probe = context.cluster.probe_member(member.id, lambda progress: None)
            judgement = judge_removal(view, member.id, request.marked, now=now, probe=probe)
    if not judgement.allowed:
        hint = judgement.hint or judgement.quorum_after
        step = _find_earlier_step(context, node, judgement.code)
        raise NotAllowed(judgement.message, hint, code=judgement.code, next_step=step)
    return node, judgement


def _find_earlier_step(context: PlanContext, node: ClusterNode, code: Refusal) -> NextStep | None:
    """Return the cluster's first step, if the state of the other members is what stands in the way."""
    assessment = assess_cluster(context.view)
    if (
        code not in (Refusal.NO_QUORUM, Refusal.QUORUM_AT_RISK, Refusal.MEMBER_UNHEALTHY)
        or not assessment.problems
    ):
        return None
    unprobed_rows = [problem.node.row for problem in assessment.problems if problem.diagnosis is None]
    if member_ids := [row.member.id for row in unprobed_rows if row]:
        assessment = assess_cluster(probe_members(context.cluster, member_ids, context.view))
    step = next(iter(assessment.next_steps), None)
    return step if step and step.node != node.name else None


def _find_node(request: ReplaceRequest, view: ClusterView) -> ClusterNode:
    assessment = assess_cluster(view)
    for node in assessment.nodes:
        if node.name == request.node if request.member_id is None else node.member_id == request.member_id:
            return node
    subject = f"node {sanitize(request.node)}" if request.node else "missing node"
    if request.member_id is not None:
        subject = f"member {request.member_id:x}"
    names = ", ".join(sanitize(node.name) for node in assessment.nodes if node.name)
    hint = f"Known names: {names}." if names else "Wait until its members are shown, then choose one of them."
    # The user may still know a node by a name that went with its Node and its Machine.
    if step := next((problem.step for problem in assessment.problems if not problem.node.name), None):
        hint = Advice(hint, step.instruction)
    raise NotAllowed(f"{view.name} has no known {subject}.", hint, code=Refusal.BAD_REQUEST, next_step=step)


def _include_other_failed_members(
    request: ReplaceRequest, context: PlanContext, first: ReplaceDecision
) -> tuple[tuple[ReplaceDecision, ...], list[RemovalJudgement]]:
    """Return the decisions for all members that must be replaced together, and the judgements of the others.

    No member is added while another failed one is in the list, so that one is also removed before the
    first returns. It must be marked for that. Raises NotAllowed.
    """
    view, marked = context.view, request.marked
    if not first.ailing or first.is_removal_only:
        return (first,), []
    rows = {member_id: assess_cluster(view).health.find_member(member_id) for member_id in first.ailing}
    names = join_with_and([row.member.label for row in rows.values() if row])
    if not set(first.ailing) <= set(marked):
        mark_hint = format_key_hint("press x on its row", ":mark")
        raise NotAllowed(
            f"{names} is unhealthy too, and the etcd operator adds no member while another is "
            f"unhealthy. {first.name} would be removed but could not be replaced.",
            cite_hint(f"Either repair {names} first, or mark it for replacement too", mark_hint),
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
        server = request.further_servers.get(members[member_id].name)
        next_request = ReplaceRequest(member_id, (member_id,), server=server)
        node, judgement = _require_replaceable_node(next_request, context)
        judgements.append(judgement)
        decision = _build_further_decision(next_request, context, node, judgement, decisions)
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
    decisions = [
        replace(planned, ailing=ids[index + 1 :], platform=replace(planned.platform, unrelated_nodes=()))
        for index, planned in enumerate(decisions)
    ]
    return tuple(decisions), judgements


def _include_other_lost_machines(
    context: PlanContext, decisions: tuple[ReplaceDecision, ...]
) -> tuple[ReplaceDecision, ...]:
    """Add the other lost nodes if a machine set is to create the successors.

    The set creates nothing while any Machine has lost its Node, and then fills all places at once.
    """
    first = decisions[0]
    if first.is_exchange or all(d.platform.rebuild is not MachineReplacement.MACHINE_SET for d in decisions):
        return decisions
    removed_ids = {decision.target.id for decision in decisions}
    judgement, planned = RemovalJudgement(RemovalStatus.ALLOWED, ""), list(decisions)
    other_nodes = [node for node in assess_cluster(context.view).nodes if _blocks_machine_set(first, node)]
    for node in other_nodes[: decisions[-1].missing_voter_count]:
        if any(node.machine and node.machine.name == other.platform.machine for other in planned):
            continue
        if not (node.machine and node.machine.failed):  # no kubelet revives such a Machine
            _require_silent_host(context, node)
        decision = _build_further_decision(ReplaceRequest(node=node.name), context, node, judgement, planned)
        members = tuple(member for member in decision.members if member.id not in removed_ids)
        planned.append(replace(decision, members=members))
    if len(planned) == 1:
        return decisions
    together = tuple(decision.target for decision in planned)
    return tuple(
        replace(
            decision,
            together=together,
            platform=_forget_nodes(decision.platform, {target.name for target in together}),
            has_parallel_successors=True,
        )
        for decision in planned
    )


def _require_silent_host(context: PlanContext, node: ClusterNode) -> None:
    """Raise NotAllowed if the host of a node that the user did not choose is running, or may be."""
    host = node.host
    if host is None or host.access_method is not AccessMethod.SSH or host.link.problem:
        return
    reason = f"The machine set creates nothing while {node.name} has no Ready Node"
    if host.link.get_if_fresh(context.view.now, READING_MAX_AGE_SECONDS) is None:
        raise NotAllowed(
            f"{reason}, but its host has neither answered nor failed, so it may be running.",
            "Try again in a few seconds.",
            code=Refusal.STALE_DATA,
        )
    raise NotAllowed(
        f"{reason}, but its host is running.",
        f"Restart the kubelet on {node.name}, or power it off, then plan again.",
        code=Refusal.NODE_NOT_READY,
    )


def _blocks_machine_set(first: ReplaceDecision, node: ClusterNode) -> bool:
    """Return whether the node has a Machine, but no Node once the plan has deleted those that are down."""
    machine, platform = node.machine, first.platform
    if node.row or machine is None or machine.provisioning or machine.node != node.name:
        return False
    is_node_gone = node.api_node is None or node.name in platform.blocking_nodes
    is_left = machine.name != platform.machine and machine.name not in platform.failed_machines
    return is_node_gone and is_left


def _forget_nodes(platform: PlatformDecision, names: Collection[str]) -> PlatformDecision:
    return replace(
        platform,
        unrelated_nodes=tuple(name for name in platform.unrelated_nodes if name not in names),
        blocking_nodes={name: uid for name, uid in platform.blocking_nodes.items() if name not in names},
    )


def _build_further_decision(
    request: ReplaceRequest,
    context: PlanContext,
    node: ClusterNode,
    judgement: RemovalJudgement,
    earlier: Sequence[ReplaceDecision],
) -> ReplaceDecision:
    """Decide like ``build_decision``, but without the Machines and servers of the ``earlier`` members."""
    platforms = [decision.platform for decision in earlier]
    hosts = [p.bare_metal.new_host for p in platforms if p.bare_metal and p.bare_metal.new_host]
    claimed = [p.existing_host or text_at(p.successor, "metadata", "name") for p in platforms]
    claimed += [name for p in platforms for name in p.failed_machines]
    try:
        decision = build_decision(
            request, context, node, judgement, [*claimed, *(host.name for host in hosts)]
        )
    except ServerRequired as question:
        question.is_for_further_node = True
        raise
    new = decision.platform.bare_metal.new_host if decision.platform.bare_metal else None
    if new and any(
        new.name == host.name or (new.bmc_address and is_same_bmc(new.bmc_address, host.bmc_address))
        for host in hosts
    ):
        raise NotAllowed(
            "That server already takes the place of another member.",
            f"Choose another one for {decision.name}.",
            code=Refusal.BAD_REQUEST,
        )
    return decision


def _plan_backup(
    context: PlanContext, procedure_id: str, leaving_hosts: Collection[str], *, force: bool = False
) -> tuple[BackupDecision | None, NotAllowed | None]:
    """Return the decision for a backup within this procedure, or None and the reason why none is possible.

    During a rollout it is forced, because that may not end while a node has failed.
    """
    view, cluster = context.view, context.cluster
    try:
        decision = backup_plan.plan_backup(
            view,
            cluster.get_layout,
            cluster.backup_locations,
            procedure_id=procedure_id,
            now=context.now,
            force=force,
            leaving_hosts=leaving_hosts,
        ).get_decision(BackupDecision)
        if not force:
            _require_no_restore_pod(view, decision.host)
    except NotAllowed as exc:
        if force or exc.code is not Refusal.ROLLOUT_RUNNING or may_continue_without_backup(view, exc):
            return None, exc
        return _plan_backup(context, procedure_id, leaving_hosts, force=True)
    return decision, None


def _require_no_restore_pod(view: ClusterView, host_name: str) -> None:
    name = next((host.node or host.name for host in view.hosts if host.name == host_name), "")
    if name in find_restore_pods(view):  # which may stay until this replacement has added a member
        raise NotAllowed(
            f"The backup script fails while {name} runs the restore pod.",
            "Take a backup when its usual pod runs again.",
            code=Refusal.ROLLOUT_RUNNING,
        )


def build(procedure_id: str, cluster: str, decision: Replacement, reasons: tuple[str, ...] = ()) -> Procedure:
    decisions = decision.members
    steps = list_steps(procedure_id, cluster, decision)
    verb, noun = "Replace", "replacement"
    if not decisions[0].needs_successor:
        verb, noun = "Remove", "removal"
    elif decisions[0].is_exchange:
        verb, noun = "Exchange", "exchange"
    title = f"{verb} {join_with_and([decision.name for decision in decisions])} in {cluster}"
    return Procedure(
        KIND,
        procedure_id,
        cluster,
        title,
        decision,
        tuple(steps),
        reasons,
        outage=decision.outage,
        conditions=make_conditions(decision, steps),
        watch=make_quorum_watch(decision, steps),
        release_pauses=partial(pool_steps.release_pools, decision, steps),
        retired_hosts=tuple(
            member.host for member in decisions if member.platform.rebuild is not MachineReplacement.NONE
        ),
        planned_voters=decisions[0].platform.lasting_size,
        replaced_nodes=tuple(member.target.name or member.host or member.name for member in decisions),
        action=verb,
        noun=noun,
    )
