"""Plans a member's repair: probes the member from every host, then chooses the repair for the cause."""

from dataclasses import dataclass, replace
from typing import ClassVar

from etcdtui.advice_text import Advice
from etcdtui.errors import EtcdTuiError, NotAllowed, NothingToDo
from etcdtui.guidance.next_step import NextStep, NextStepKind
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.member_state import MemberHealth
from etcdtui.model.cluster.operators.open_items import (
    can_rollout_meet_restart,
    find_restore_pods,
    list_hosts_without_pod,
)
from etcdtui.model.cluster.operators.operator_presence import advise_on_missing_api, shows_etcd_operator
from etcdtui.model.cluster.platform import NodeFacts
from etcdtui.model.cluster.quorum import USUAL_NODE_COUNT
from etcdtui.model.cluster.storage.disk_contents import CONTENTS_LABEL
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause, RecommendedAction, RepairKind, Trait, has_trait
from etcdtui.model.diagnosis.report import DiagnosisReport
from etcdtui.model.diagnosis.slowness.next_leader import choose_next_leader, explain_keeping_leader
from etcdtui.model.obstacles.obstacle import Action, ObstacleKind, find_blocker
from etcdtui.model.obstacles.postponement_rules import POSTPONEMENT_CODES
from etcdtui.model.obstacles.table import get_repair_action, needs_probes
from etcdtui.model.planning.outage import RESTART_OUTAGE_SECONDS, Outage, describe_outage
from etcdtui.model.planning.risks import list_risks, make_outage_risk
from etcdtui.model.problems.problem import NodeProblem
from etcdtui.model.sources.evidence_rows import format_evidence_inline
from etcdtui.model.sources.unknown import Unknown
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.procedures.accept_steps import make_accept_risk_step, summarise_risks
from etcdtui.procedures.engine.debug_pods import add_debug_pod_steps
from etcdtui.procedures.engine.procedure import LabelledLines, Procedure, Step
from etcdtui.procedures.member.leadership import LeadershipRequest
from etcdtui.procedures.node_csrs.csr_plan import CsrRequest
from etcdtui.procedures.obstacle_checks import (
    Intent,
    name_missing_probes,
    probe_voters,
)
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.repair import member_checks
from etcdtui.procedures.repair.disk_steps import summarise_disk_repair, summarise_kept_backups
from etcdtui.procedures.repair.member_decision import RepairDecision
from etcdtui.procedures.repair.member_steps import get_repair_strategy, make_repair_steps
from etcdtui.procedures.repair.nospace_plan import NospaceRequest
from etcdtui.procedures.repair.refusals import refuse_if_externally_managed
from etcdtui.procedures.repair.start_steps import announces_stop
from etcdtui.procedures.replace.steps.operator_steps import GUARD_OFF_KEY
from etcdtui.text import join_with_and, sanitize

KIND = "repair"


@dataclass(frozen=True, slots=True)
class RepairRequest:
    """A request to repair whatever makes this member unhealthy."""

    member_id: int
    takes_backup: bool = True  # before a repair that rewrites data
    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        """Diagnose the member and plan its repair.

        Queries every host, which may take a few seconds. Raises NotAllowed, with an alternative, if there is
        no suitable repair.
        """
        view, cluster, member_id = context.view, context.cluster, self.member_id
        refuse_if_externally_managed(view, "repairs are not allowed")
        if assess_cluster(view).health.find_member(member_id) is None:
            raise NotAllowed(
                f"{view.name} has no known member {member_id:x}.",
                "Wait until its members are shown, then choose one of them.",
                code=Refusal.BAD_REQUEST,
            )
        probe = cluster.probe_member(member_id, lambda progress: None)
        view = cluster.view().add_probe(member_id, probe)
        # Until the members responded, this member may only have been inferred from a host's files.
        member_health = assess_cluster(view).health.find_member(member_id)
        if member_health is None:
            raise NotAllowed(
                f"The member list of {view.name} has changed in the meantime.",
                "Choose the member again.",
                code=Refusal.STATE_CHANGED,
            )
        context = replace(context, view=view)
        diagnosis = assess_cluster(view).diagnose(member_id, probe)
        # To the API, a kubelet that waits for its certificate looks like a stopped one.
        may_await_certificate = diagnosis.cause is Cause.KUBELET_STOPPED and diagnosis.needs_ssh
        if diagnosis.cause is Cause.HEALTHY or may_await_certificate:
            csr_procedure = _plan_csr_approval(context, member_health.member.name)
            if csr_procedure:
                return csr_procedure
        problem = _choose_problem(view, member_id)
        action = get_repair_action(problem.cause) if problem and problem.cause else Action.REPAIR
        if action is not Action.CLEAR_NOSPACE and any(needs_probes(action, kind) for kind in ObstacleKind):
            view = probe_voters(cluster, view).add_probe(member_id, probe)
            problem = _choose_problem(view, member_id)
        if problem is not None and not problem.can_be_repaired_now:
            # What comes first depends on the other members.
            view = replace(view, probes={**view.probes, **diagnose_members(cluster).probes, member_id: probe})
            problem = _choose_problem(view, member_id)
        if problem is None:
            raise NothingToDo(f"{diagnosis.headline}: no repair is needed.")
        diagnosis = problem.diagnosis or diagnosis
        should_repair = problem.can_be_repaired_now
        if should_repair and diagnosis.cause is Cause.QUOTA:
            return NospaceRequest(self.takes_backup).plan(context)
        if should_repair and diagnosis.next_leader_id is not None:
            procedure = LeadershipRequest(diagnosis.next_leader_id).plan(context)
            return replace(procedure, summary=(("Cause", diagnosis.headline), *procedure.summary))
        if not should_repair or member_health.host is None:
            raise _make_refusal(view, member_id, diagnosis, _choose_other_step(view, problem))
        repair = get_repair_strategy(diagnosis.cause)
        host = member_health.host.name
        decision = RepairDecision(
            member_id,
            member_health.member.name,
            host,
            diagnosis.cause,
            diagnosis.headline,
            cluster.get_layout(host),
        )
        obstacles = member_checks.make_intent(decision).list_obstacles(view)
        decision = replace(
            decision, accept=list_risks(obstacles), outage=_estimate_outage(view, member_id, diagnosis.cause)
        )
        try:
            decision = repair.decide(cluster, probe, decision)
        except EtcdTuiError as exc:
            if isinstance(exc, NotAllowed):
                raise
            raise NotAllowed(
                f"{diagnosis.name} cannot be repaired now: {exc.message}", exc.hint, code=Refusal.NO_REPAIR
            ) from exc
        decision = _add_outage_risk(view, _add_restore_pod_risk(view, decision))
        # The summary has the plan's own, longer measurement of the disk.
        reasons = tuple(str(row) for row in diagnosis.reasons if row.label != CONTENTS_LABEL)
        procedure = build(context.make_run_id(KIND), view.name, decision, reasons)
        summary = (
            *procedure.summary,
            *(summarise_kept_backups(view, host) if action is Action.FREE_DISK else ()),
            *_summarise_other_problems(view, decision),
            ("Quorum", member_checks.describe_remaining_votes(view, member_id)),
        )
        return add_debug_pod_steps(name_missing_probes(replace(procedure, summary=summary), obstacles), view)


def _restarts_etcd(cause: Cause) -> bool:
    repair = cause.info.repair
    return repair is not None and repair.kind in (RepairKind.RESTART_HUNG, RepairKind.RESTART_FROZEN)


def _estimate_outage(view: ClusterView, member_id: int, cause: Cause) -> Outage | None:
    """Return what restarting etcd costs if quorum needs every member."""
    quorum = assess_cluster(view).health.quorum
    if has_trait(cause, Trait.CERTIFICATE) and quorum.voters == quorum.needed:
        when = "while members restart, because quorum needs all"
        return Outage(quorum.voters * RESTART_OUTAGE_SECONDS, when)
    if _restarts_etcd(cause) and quorum.voters == 1:
        return Outage(RESTART_OUTAGE_SECONDS, "while their only member restarts")
    if get_repair_action(cause) is Action.RESTART_HUNG and can_rollout_meet_restart(view, member_id) is True:
        return Outage(RESTART_OUTAGE_SECONDS, "if the rollout restarts another member meanwhile")
    # A stopped kubelet has not noticed that the manifest of its API server is gone.
    if view.api_gap is None and (
        len(list_hosts_without_pod(view, "kube-apiserver")) == quorum.voters > 0
        or (cause is Cause.KUBELET_STOPPED and _do_read_hosts_lack_api_server(view))
    ):
        return Outage(None, "until the manifest of an API server is back", stops_etcd=False)
    return None


def _add_outage_risk(view: ClusterView, decision: RepairDecision) -> RepairDecision:
    """Ask for the phrase once, unless the cluster is too small to restart a member without an outage."""
    outage = decision.outage
    if outage is None or announces_stop(decision) or any(r.key == Refusal.OUTAGE for r in decision.accept):
        return decision
    if outage.stops_etcd and assess_cluster(view).health.quorum.voters < USUAL_NODE_COUNT:
        return decision
    risk = make_outage_risk(f"The repair interrupts {describe_outage(outage)}.")
    return replace(decision, accept=(*decision.accept, risk))


def _do_read_hosts_lack_api_server(view: ClusterView) -> bool:
    """A host that was not read may be off, so its API server is not counted on."""
    observed = (view.observe_host_files(host) for host in view.hosts)
    manifests = [
        facts.manifests for facts in observed if not (isinstance(facts, Unknown) or facts.is_arbiter)
    ]
    return any(manifests) and not any("kube-apiserver-pod.yaml" in names for names in manifests)


def _add_restore_pod_risk(view: ClusterView, decision: RepairDecision) -> RepairDecision:
    pod = find_restore_pods(view).get(decision.name) if _restarts_etcd(decision.cause) else None
    if pod is None:
        return decision
    sentences = [risk.sentence for risk in decision.accept if risk.key == Refusal.OUTAGE]
    sentences.append(f"{decision.name} runs the restore pod, and {pod.restart_effect}.")
    others = (risk for risk in decision.accept if risk.key != Refusal.OUTAGE)
    return replace(decision, accept=(*others, make_outage_risk(" ".join(sentences))))


def _choose_problem(view: ClusterView, member_id: int) -> NodeProblem | None:
    """Return the member's problem that can be repaired now, or else its first one."""
    problems = assess_cluster(view).list_member_problems(member_id)
    return min(problems, key=lambda problem: not problem.can_be_repaired_now, default=None)


def _choose_other_step(view: ClusterView, problem: NodeProblem) -> NextStep:
    """Return the problem's step, unless that relies on an API that has to be repaired first."""
    if problem.step.kind not in (NextStepKind.REPLACE, NextStepKind.WAIT):
        return problem.step
    first = next(iter(assess_cluster(view).next_steps), problem.step)
    if first == problem.step or not has_trait(first.problem, Trait.AFFECTS_API):
        return problem.step
    return replace(first, message=f"Deal with the API first. {first.message}")


def _summarise_other_problems(view: ClusterView, decision: RepairDecision) -> LabelledLines:
    problems = assess_cluster(view).list_member_problems(decision.member)
    others = (
        problem for problem in problems if problem.cause is not decision.cause and not problem.must_wait
    )
    return tuple(("Remains", problem.summary) for problem in others)


def build(
    procedure_id: str, cluster: str, decision: RepairDecision, reasons: tuple[str, ...] = ()
) -> Procedure:
    steps: tuple[Step, ...] = make_repair_steps(decision)
    changing_keys = frozenset(step.key for step in steps if step.changes)
    repair = decision.cause.info.repair
    frees_disk = repair is not None and repair.kind is RepairKind.FREE_DISK
    return Procedure(
        KIND,
        procedure_id,
        cluster,
        f"Repair {decision.name} in {cluster}",
        decision,
        (*map(make_accept_risk_step, decision.accept), *steps),
        reasons,
        summary=(
            ("Cause", decision.what),
            *(summarise_disk_repair(decision) if frees_disk else [("Repair", _find_repair_title(steps))]),
            *summarise_risks(decision.accept),
        ),
        outage=decision.outage,
        conditions=get_repair_strategy(decision.cause).make_conditions(decision, changing_keys),
        works_on_full_disks=frees_disk,
        noun="repair",
        cured_cause=decision.cause,
    )


def _find_repair_title(steps: tuple[Step, ...]) -> str:
    """Return the title of the step that performs the repair."""
    return next(step.title for step in steps if step.key != GUARD_OFF_KEY)


def _plan_csr_approval(context: PlanContext, node_name: str) -> Procedure | None:
    """Plan the approval of certificate requests, if the member is healthy but its node is not Ready."""
    node = context.view.platform.find_node(node_name)
    if not isinstance(node, NodeFacts) or node.ready:
        return None
    try:
        return CsrRequest(node.name).plan(context)
    except NotAllowed:
        return None


def _describe_awaited_members(view: ClusterView, member_id: int, diagnosis: DiagnosisReport) -> str:
    """Return the obstacles for which the assessment has put this repair off, as a clause."""
    action = get_repair_action(diagnosis.cause)
    obstacles = Intent(action, None if action is Action.CLEAR_NOSPACE else member_id).list_obstacles(view)
    if diagnosis.next_leader_id is not None:
        obstacles += Intent(Action.LEAD, diagnosis.next_leader_id).list_obstacles(view)
    return join_with_and(
        [
            "an alarm is raised" if obstacle.code is Refusal.ALARM else obstacle.reason
            for obstacle in obstacles
            if (obstacle.member_ids and obstacle.kind is not ObstacleKind.RISK)
            or (obstacle.is_blocking and obstacle.code is Refusal.MEMBER_UNHEALTHY)
            or obstacle.code in POSTPONEMENT_CODES
        ]
    )


def _make_refusal(
    view: ClusterView, member_id: int, diagnosis: DiagnosisReport, next_step: NextStep
) -> NotAllowed:
    """Return the error that explains why there is no repair, and what to do instead."""
    evidence = f" {format_evidence_inline(diagnosis.reasons[:1])}" if diagnosis.reasons else ""
    if diagnosis.needs_ssh:
        return NotAllowed(
            f"{diagnosis.headline}. Repairing it needs SSH.{evidence}",
            code=Refusal.NEEDS_SSH,
            next_step=next_step,
        )
    if diagnosis.is_manual and has_trait(diagnosis.cause, Trait.CLOCK):
        return NotAllowed(f"{diagnosis.headline}.", code=Refusal.NO_TIME_SERVER, next_step=next_step)
    if diagnosis.is_repairable:
        nodes_behind = view.platform.seen_etcd_operator.nodes_behind
        if awaited := _describe_awaited_members(view, member_id, diagnosis):
            reason, code = f"It cannot be repaired while {awaited}", Refusal.MEMBER_UNHEALTHY
            obstacles = Intent(get_repair_action(diagnosis.cause), member_id).list_obstacles(view)
            if diagnosis.cause is Cause.HUNG and any([*o.member_ids] == [member_id] for o in obstacles):
                code = Refusal.QUORUM_AT_RISK  # no other member is unhealthy
        elif next_step.fallback and next_step.fallback.kind is NextStepKind.RESTORE:
            reason, code = "It cannot be repaired in place", Refusal.NO_REPAIR
        elif nodes_behind:
            nodes = join_with_and([sanitize(node) for node in nodes_behind])
            reason, code = f"The rollout has yet to finish on {nodes}", Refusal.ROLLOUT_RUNNING
        elif not view.api_configured and shows_etcd_operator(view):
            message = f"{diagnosis.headline}. The repair needs the API."
            return NotAllowed(message, advise_on_missing_api(view), code=Refusal.NO_API)
        else:
            reason, code = "The repair needs the etcd operator and the member's host", Refusal.NO_REPAIR
        return NotAllowed(f"{diagnosis.headline}. {reason}.", code=code, next_step=next_step)
    row = assess_cluster(view).health.find_member(member_id)
    if row is not None and row.role == "leader" and has_trait(diagnosis.cause, Trait.SLOW):
        return _refuse_leadership_transfer(view, row, diagnosis, next_step)
    if has_trait(diagnosis.cause, Trait.NEEDS_EVIDENCE) and evidence:
        reason = evidence
    elif diagnosis.advice is RecommendedAction.REPLACE:
        reason = " It cannot be repaired in place."
    elif next_step.kind is NextStepKind.WAIT:
        reason = " A repair would only interfere."
    else:
        reason = " etcdtui has no repair for that."
    return NotAllowed(f"{diagnosis.headline}.{reason}", code=Refusal.NO_REPAIR, next_step=next_step)


def _refuse_leadership_transfer(
    view: ClusterView, leader: MemberHealth, diagnosis: DiagnosisReport, next_step: NextStep
) -> NotAllowed:
    """The user expects the usual cure of a slow leader, and may still choose it if it is safe."""
    hint, follower = next_step.instruction, choose_next_leader(view, leader.member.id)
    if follower and not find_blocker(Intent(Action.LEAD, follower.member.id).list_obstacles(view)):
        goal = "transfer leadership anyway"
        hint = Advice(hint, view.hints.format_instruction(WriteKey.LEADERSHIP, goal, view.read_only))
    reason = explain_keeping_leader(view, leader) or "its diagnosis has not finished"
    message = f"{diagnosis.headline}. Transferring leadership is not advised, because {reason}."
    return NotAllowed(message, hint, code=Refusal.NO_REPAIR, next_step=next_step)
