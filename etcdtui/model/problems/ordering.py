"""Lists the problems of all nodes in the order in which to solve them.

A problem that has to wait refers only to a step that is possible now, so advice cannot lead in a circle.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from enum import IntEnum
from functools import partial

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.guidance.next_step import NextStep, NextStepKind
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.health import ClusterHealth, HealthLevel
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.identity_key import cache_per_view
from etcdtui.model.cluster.member_state import MemberState
from etcdtui.model.cluster.nodes import ClusterNode, find_member_node, join_nodes
from etcdtui.model.cluster.operators.degraded_conditions import RESTART_OPERATOR_COMMAND
from etcdtui.model.cluster.operators.operator_progress import count_quiet_seconds
from etcdtui.model.cluster.platform import OPERATOR_LAG_SECONDS
from etcdtui.model.cluster.probes.restart_loop import MAX_LOOP_RUN_SECONDS
from etcdtui.model.cluster.topology import find_external_manager
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import CanReturn, Cause, OnRestart, RecommendedAction, Trait, has_trait
from etcdtui.model.diagnosis.member_rules import diagnose_all_members
from etcdtui.model.diagnosis.missing_member_rules import diagnose_membership
from etcdtui.model.diagnosis.report import DiagnosisReport
from etcdtui.model.diagnosis.reversible_causes import IRREVERSIBLE_ACTIONS
from etcdtui.model.obstacles.obstacle import Action, ObstacleKind, find_blocker
from etcdtui.model.obstacles.postponement_rules import POSTPONEMENT_CODES
from etcdtui.model.obstacles.shared_run import find_shared_run
from etcdtui.model.obstacles.table import WHOLE_CLUSTER, get_repair_action, list_obstacles
from etcdtui.model.obstacles.votes import has_unseen_vote, is_failed_voter, is_reported_corrupt
from etcdtui.model.problems.hung_voter import choose_hung_voter_step
from etcdtui.model.problems.problem import NodeProblem
from etcdtui.model.problems.quorum_outlook import Prospect, QuorumOutlook, assess_quorum_outlook
from etcdtui.model.problems.quorum_step import choose_quorum_step
from etcdtui.model.problems.remedies import (
    advise_without_replacement_key,
    choose_remedy,
    make_manual_removal,
    make_manual_repair,
    make_operator_wait,
)
from etcdtui.model.sources.failures import Fault
from etcdtui.model.sources.unknown import Unknown, get_seen

_PLAN_KINDS = (NextStepKind.REPLACE, NextStepKind.EXCHANGE)
_SURVIVES_RESTART = Trait.SLOW | Trait.CLIENT_LOAD | Trait.EARLY_WARNING


class _Urgency(IntEnum):
    KEEP_VOTE = 0
    REPAIR_FAILED_MEMBER = 1
    ATTEND_FAILED_MEMBER = 2
    REPAIR_VOTER = 3  # before a replacement, whose rollout restarts it
    REMOVE = 4
    REPLACE = 5
    REPLACE_NODE = 6  # the operator's installer waits for one that is down
    ADD_MEMBER = 7
    AWAIT_MEMBER = 8
    IMPROVE = 9


@cache_per_view
def list_problems(view: ClusterView) -> tuple[NodeProblem, ...]:
    """Return the problems that can be dealt with now, most urgent first, and then those that must wait."""
    health = assess_cluster_health(view)
    problems = [
        NodeProblem(node, diagnosis, choose_remedy(view, health, node, diagnosis))
        for node in join_nodes(view)
        for diagnosis in _list_diagnoses(view, health, node)
    ]
    ordered = _order_problems(view, health, problems)
    if health.level is HealthLevel.NO_QUORUM:
        ordered = tuple(_fall_back_to_quorum(view, health, ordered, problem) for problem in ordered)
    return tuple(_resolve_fallback(view, health, problems, problem) for problem in ordered)


def _fall_back_to_quorum(
    view: ClusterView, health: ClusterHealth, problems: Sequence[NodeProblem], problem: NodeProblem
) -> NodeProblem:
    """Without quorum, a host that stays down cannot be replaced, however long one waits."""
    if problem.must_wait or problem.cause is not Cause.NODE_DOWN or problem.step.fallback is None:
        return problem
    return replace(problem, step=replace(problem.step, fallback=choose_quorum_step(view, health, problems)))


def _resolve_fallback(
    view: ClusterView, health: ClusterHealth, problems: Sequence[NodeProblem], problem: NodeProblem
) -> NodeProblem:
    """A replacement that is only a fallback has to wait for the same things as any other."""
    fallback = problem.step.fallback
    if problem not in problems or fallback is None or fallback.kind is not NextStepKind.REPLACE:
        return problem
    remaining = [replace(other, step=fallback) if other is problem else other for other in problems]
    first = _resolve_fallback(view, health, remaining, _order_problems(view, health, remaining)[0])
    step = replace(problem.step, fallback=first.step)
    if problem.diagnosis and not step.offers_replacement:
        step = replace(step, message=advise_without_replacement_key(problem.diagnosis))
    return replace(problem, step=step)


def _order_problems(
    view: ClusterView, health: ClusterHealth, problems: Sequence[NodeProblem]
) -> tuple[NodeProblem, ...]:
    outlook = assess_quorum_outlook(view, health) if health.level is HealthLevel.NO_QUORUM else None
    candidates = [problem for problem in problems if _has_own_step(problem, outlook)]
    awaited_ids = {problem: _find_awaited_members(view, health, problem) for problem in candidates}
    ready_ids = {problem.node.member_id for problem in candidates if not awaited_ids[problem]}
    # A handshake also fails if it comes from a host whose own certificate is invalid.
    ready_ids -= {problem.node.member_id for problem in candidates if problem.cause is Cause.TLS}
    if run := find_shared_run(view):  # its own nodes get no step while it is open
        ready_ids -= {
            problem.node.member_id
            for problem in candidates
            if run.holds_back_cure(problem.node.name, problem.step.problem)
        }
    # A member whose state is unknown may be healthy, so it justifies no manual repair.
    ready_ids |= {row.member.id for row in health.members if row.state is MemberState.UNKNOWN}
    chosen: dict[NodeProblem, NodeProblem] = {}
    for problem in candidates:
        earlier = [other for other in chosen.values() if other.node is problem.node]
        if not all(_can_repair_despite(problem, other) for other in earlier):
            continue
        if not awaited_ids[problem]:
            chosen[problem] = problem
        elif _can_be_repaired_manually(view, problem) and ready_ids.isdisjoint(awaited_ids[problem]):
            chosen[problem] = replace(problem, step=make_manual_repair(view, problem.step))
    if not chosen and (removable := _find_member_to_remove_manually(view, health, awaited_ids)):
        chosen[removable] = replace(removable, step=make_manual_removal(health, removable.step))
    if not chosen and (last_resort := choose_hung_voter_step(view, health, problems)):
        hung, step = last_resort
        chosen[hung] = replace(hung, step=step)
    ready = sorted(chosen.values(), key=partial(_rank_problem, view, outlook))
    # Nodes get their members one at a time, and a plan also deals with its node's successor.
    plan = next((problem for problem in ready if problem.step.kind in _PLAN_KINDS), None)
    later = [problem for problem in ready[ready.index(plan) + 1 :] if not problem.node.row] if plan else []
    # Members are stopped one at a time, because each stop uses up the same spare vote.
    later += [problem for problem in ready if has_trait(problem.cause, Trait.STOPS_MEMBER)][1:]
    ready = [_wait_for_operator_report(view, problem) for problem in ready if problem not in later]
    ready = [_wait_for_crashed_member(view, health, problem) for problem in ready]
    waiting = (problem for problem in problems if problem not in chosen or problem in later)
    return (*ready, *(_defer_problem(view, health, problem, ready) for problem in waiting))


def _can_repair_despite(problem: NodeProblem, earlier: NodeProblem) -> bool:
    """A node gets one step at a time, except that a problem without a repair hides none that has one."""
    if problem.step.kind is not NextStepKind.REPAIR or earlier.step.kind is NextStepKind.REPAIR:
        return False
    row = problem.node.row
    if row is None or earlier.cause is None:
        return False
    if earlier.cause.info.can_return in (CanReturn.HOST_DOWN, CanReturn.GONE):
        return False
    if row.is_healthy and has_trait(earlier.cause, _SURVIVES_RESTART):
        return True
    # Otherwise etcd may not start, so only its host can be repaired.
    is_host_condition = has_trait(problem.cause, Trait.COMES_FIRST | Trait.EARLY_WARNING)
    return is_host_condition and not has_trait(problem.cause, Trait.NEEDS_KUBELET)


def _wait_for_crashed_member(view: ClusterView, health: ClusterHealth, problem: NodeProblem) -> NodeProblem:
    """A renewal restarts every member, so it is refused until one that has crashed has stayed up."""
    if _choose_action(health, problem) is not Action.RENEW_EXPIRING_CERTIFICATE:
        return problem
    blocker = find_blocker(list_obstacles(view, Action.RENEW_EXPIRING_CERTIFICATE, problem.node))
    if blocker is None or blocker.code is not Refusal.MEMBER_UNHEALTHY:
        return problem
    message = Advice(blocker.message, "Then renew the certificates.")
    step = replace(problem.step, kind=NextStepKind.WAIT, message=message, command="")
    return replace(problem, step=replace(step, wait_seconds=MAX_LOOP_RUN_SECONDS))


def _wait_for_operator_report(view: ClusterView, problem: NodeProblem) -> NodeProblem:
    """A removal is refused while the operator still counts the member as available."""
    operator, row = view.platform.etcd_operator, problem.node.row
    if problem.step.kind is not NextStepKind.REPLACE or row is None:
        return problem
    if row.member.learner and row.member.started:  # only a voter is sure to be named when it fails
        return problem
    if isinstance(operator, Unknown):
        if not operator.is_late:
            return problem
        message = "Wait a minute for the etcd operator's status to be read, then replace the member."
        step = replace(problem.step, kind=NextStepKind.WAIT, message=message, command="", wait_seconds=60.0)
        return replace(problem, step=step)
    report = operator.member_report if operator else None
    if report is None or report.is_reported_failed(row.member):
        return problem
    if _is_operator_report_overdue(view, problem.node):
        command = RESTART_OPERATOR_COMMAND
        message = Advice(
            "The etcd operator has not noticed the failure. Restart it, then replace the member:",
            ShellCommand(command),
        )
        step = replace(problem.step, kind=NextStepKind.MANUAL, message=message, command=command)
        return replace(problem, step=step)
    return replace(problem, step=make_operator_wait(problem.step, "to notice, then replace the member."))


def _is_operator_report_overdue(view: ClusterView, node: ClusterNode) -> bool:
    """It is only once the API itself has shown the failure for longer than the operator may lag."""
    pod = get_seen(view.platform.find_pod_on_node(node.name), None)
    is_pod_down = pod is not None and not pod.is_ready and pod.ready_changed_at > 0
    is_node_down = node.api_node is not None and node.api_node.count_unready_seconds(view.now) > 0
    is_quiet = count_quiet_seconds(view) > OPERATOR_LAG_SECONDS
    return (is_pod_down or is_node_down) and is_quiet and not view.platform.may_operators_lag(view.now)


def find_problem(view: ClusterView, member_id: int | None, cause: Cause | None = None) -> NodeProblem | None:
    """Return the member's first problem, or the one with this cause."""
    own_problems = (problem for problem in list_problems(view) if problem.node.member_id == member_id)
    return next((problem for problem in own_problems if cause in (None, problem.cause)), None)


def _list_diagnoses(
    view: ClusterView, health: ClusterHealth, node: ClusterNode
) -> list[DiagnosisReport | None]:
    row = node.row
    if row is None:
        return [*diagnose_membership(view, health, node)]
    main, *others = diagnose_all_members(view)[row.member.id]
    was_queried = row.state is not MemberState.UNKNOWN or bool(
        row.problem and row.problem.fault is not Fault.NOT_QUERIED
    )
    diagnoses = [main, *others] if main or (was_queried and not row.is_healthy) else others
    diagnoses += diagnose_membership(view, health, node)
    return sorted(
        diagnoses, key=lambda report: report is None or not has_trait(report.cause, Trait.COMES_FIRST)
    )


def _has_own_step(problem: NodeProblem, outlook: QuorumOutlook | None) -> bool:
    """Return whether the step helps now. Without quorum, it must help to regain that."""
    diagnosis, row = problem.diagnosis, problem.node.row
    if outlook is None or has_trait(problem.cause, Trait.DEPENDENT | Trait.COMES_FIRST):
        return not has_trait(problem.cause, Trait.DEPENDENT)
    if outlook.prospect is Prospect.LOST or row is None or row.member.learner:
        return False
    if diagnosis is None:
        running = outlook.select_members(Prospect.RESPONDING, Prospect.WAITING_FOR_PEERS)
        return row not in running or outlook.prospect <= Prospect.WAITING_FOR_PEERS
    can_wait = has_trait(diagnosis.cause, Trait.EARLY_WARNING)
    return not can_wait and diagnosis.advice not in IRREVERSIBLE_ACTIONS


def _find_awaited_members(view: ClusterView, health: ClusterHealth, problem: NodeProblem) -> set[int | None]:
    """Return the members whose problems must be solved before this step can be taken.

    None stands for a member that is missing, or for an open run. A risk holds nothing up: the member that
    is about to fail comes first anyway.
    """
    action, node, diagnosis = _choose_action(health, problem), problem.node, problem.diagnosis
    if action is None:
        return set()
    obstacles = list_obstacles(view, action, WHOLE_CLUSTER if action is Action.CLEAR_NOSPACE else node)
    next_leader_id = diagnosis.next_leader_id if diagnosis else None
    if next_leader_id is not None and (next_leader := find_member_node(view, next_leader_id)):
        obstacles += list_obstacles(view, Action.LEAD, next_leader)
    lasting = (obstacle for obstacle in obstacles if obstacle.kind is not ObstacleKind.RISK)
    awaited: set[int | None] = {member_id for obstacle in lasting for member_id in obstacle.member_ids}
    if action is Action.REPLACE:
        # Other failed members leave in the same run, but not one that only needs a certificate.
        peers = (row for row in health.members if row.member.id != node.member_id and is_failed_voter(row))
        awaited |= {row.member.id for row in peers if row.state is MemberState.TLS_ERROR}
    return awaited | {None for obstacle in obstacles if obstacle.code in POSTPONEMENT_CODES}


def _choose_action(health: ClusterHealth, problem: NodeProblem) -> Action | None:
    """Return what the problem's step does, or None if it cannot affect the other members."""
    row, kind, diagnosis = problem.node.row, problem.step.kind, problem.diagnosis
    if kind is NextStepKind.EXCHANGE:
        return Action.EXCHANGE
    if row is None and problem.cause is Cause.DISK_FULL:
        return None
    if row is None:
        return Action.ADD_NODE if kind is NextStepKind.REPLACE else Action.AWAIT_OPERATOR
    if kind is NextStepKind.REPAIR and diagnosis:
        return get_repair_action(diagnosis.cause)
    may_vote = row.is_voting or row.state in (MemberState.TLS_ERROR, MemberState.UNKNOWN)
    if may_vote and is_reported_corrupt(health, row) and kind is not NextStepKind.REPLACE:
        return Action.STOP_MEMBER
    if may_vote and has_trait(problem.cause, Trait.STOPS_MEMBER):
        return Action.STOP_MEMBER
    if kind is NextStepKind.REPLACE and diagnosis:
        return Action.REMOVE if diagnosis.advice is RecommendedAction.REMOVE else Action.REPLACE
    return None


def _can_be_repaired_manually(view: ClusterView, problem: NodeProblem) -> bool:
    if problem.cause is Cause.QUOTA:  # the same commands by hand would fail too, or block a second member
        obstacles = list_obstacles(view, Action.CLEAR_NOSPACE, WHOLE_CLUSTER)
        if any(obstacle.code in (Refusal.DISK_FULL, Refusal.BUSY) for obstacle in obstacles):
            return False
    return has_trait(problem.cause, Trait.HAS_MANUAL_REPAIR) and problem.step.kind is not NextStepKind.REPLACE


def _find_member_to_remove_manually(
    view: ClusterView, health: ClusterHealth, awaited_ids: Mapping[NodeProblem, set[int | None]]
) -> NodeProblem | None:
    """Return a member to replace, if diagnosed members wait for each other because too few votes show.

    No wait ends that. Removing a failed member costs no vote, and etcd can count those that do not show.
    """
    if not has_unseen_vote(health) or find_shared_run(view) or find_external_manager(view):
        return None
    diagnosed_ids = {problem.node.member_id for problem in awaited_ids if problem.diagnosis}
    for problem, member_ids in awaited_ids.items():
        row = problem.node.row
        is_removable = row is not None and row.member.listed and is_failed_voter(row)
        if is_removable and problem.step.kind is NextStepKind.REPLACE and member_ids <= diagnosed_ids:
            return problem
    return None


def _rank_problem(view: ClusterView, outlook: QuorumOutlook | None, problem: NodeProblem) -> tuple[int, ...]:
    prospects = (prospect for prospect, row in (outlook.voters if outlook else ()) if row is problem.node.row)
    prospect = max(next(prospects, Prospect.LOST), Prospect.STOPPED)
    is_stopped = problem.node.row is not None and problem.node.row.state is MemberState.DOWN
    # A rollout stays at a node whose pod waits for a member, and no other node gets a pod meanwhile.
    pod = get_seen(view.platform.find_pod_on_node(problem.node.name), None)
    lacks_pod = problem.node.row is None and pod is None
    # A symptom may end with a known cause. So may a failed handshake, if the other side's certificate is bad.
    is_unexplained = problem.cause is Cause.SLOW or has_trait(problem.cause, Trait.INCONCLUSIVE)
    is_tls = problem.cause is Cause.TLS
    return prospect, _rate_urgency(problem), is_unexplained or is_tls, not is_stopped, is_tls, lacks_pod


def _rate_urgency(problem: NodeProblem) -> _Urgency:
    row, kind = problem.node.row, problem.step.kind
    if row and kind in _PLAN_KINDS:
        is_removal = problem.diagnosis and problem.diagnosis.advice is RecommendedAction.REMOVE
        return _Urgency.REMOVE if is_removal else _Urgency.REPLACE
    if (
        kind is NextStepKind.REPAIR
        and has_trait(problem.cause, Trait.CERTIFICATE)
        and row
        and not row.is_voting
    ):
        return _Urgency.REPLACE  # it needs a rollout too
    if has_trait(problem.cause, Trait.EARLY_WARNING):
        return _Urgency.IMPROVE  # it brings no member back
    if row is None or row.member.learner:
        if problem.cause is Cause.DISK_FULL:
            return _Urgency.ATTEND_FAILED_MEMBER  # any rollout would stop at this node
        if has_trait(problem.cause, Trait.DELAYS_OTHER_NODES) and problem.node.api_node:
            return _Urgency.REPLACE
        if problem.cause is Cause.NODE_LOST:
            return _Urgency.REPLACE_NODE
        return _Urgency.AWAIT_MEMBER if kind is NextStepKind.WAIT else _Urgency.ADD_MEMBER
    if problem.endangers_vote:
        return _Urgency.KEEP_VOTE
    if not row.is_voting:
        return _Urgency.REPAIR_FAILED_MEMBER if kind is NextStepKind.REPAIR else _Urgency.ATTEND_FAILED_MEMBER
    stays_down = problem.cause is not None and problem.cause.info.on_restart is OnRestart.STAYS_DOWN
    return _Urgency.REPAIR_VOTER if not row.is_healthy or stays_down else _Urgency.IMPROVE


def _find_culprit_problem(problem: NodeProblem, ready: Sequence[NodeProblem]) -> NodeProblem | None:
    """Return the problem of the slow member for which this one is waiting."""
    names = {culprit.name for culprit in problem.diagnosis.culprits} if problem.diagnosis else set()
    blamed = (other for other in ready if other.diagnosis and other.diagnosis.name in names)
    return next((other for other in blamed if not has_trait(other.cause, Trait.EARLY_WARNING)), None)


def _defer_problem(
    view: ClusterView, health: ClusterHealth, problem: NodeProblem, ready: Sequence[NodeProblem]
) -> NodeProblem:
    """Give the problem the step that comes before it: its culprit's, its own node's, or the cluster's."""
    first = next((other for other in ready if other.node is problem.node), None)
    if problem.cause is Cause.WAITING_FOR_MEMBER and health.level is not HealthLevel.NO_QUORUM:
        first = _find_culprit_problem(problem, ready)
        if first is None:  # its own step is to diagnose that member
            return replace(problem, must_wait=bool(ready))
    if first is None and health.level is HealthLevel.NO_QUORUM:
        step = choose_quorum_step(view, health, ready)
        if step.node not in ("", problem.node.name) and not has_trait(problem.cause, Trait.DEPENDENT):
            step = replace(step, message=Advice("This member has to wait for quorum.", step.message))
        return replace(problem, step=step, must_wait=True)
    first = first or next(iter(ready), None)
    if first is None:
        message = "Wait a minute for the state of the other members to be known."
        if run := find_shared_run(view):
            message = f"Leave this until the {run.lock.noun} has finished."
        return replace(problem, step=NextStep(NextStepKind.WAIT, message, wait_seconds=60.0), must_wait=True)
    subject = first.node.name or "the missing node"
    if first.node is problem.node:
        subject = "the full disk" if first.cause is Cause.DISK_FULL else "its other problem"
    if first.cause is Cause.QUOTA:
        subject = "the NOSPACE alarm"
    later = (
        ", then replace the member" if problem.node.row and problem.step.kind is NextStepKind.REPLACE else ""
    )
    step = replace(first.step, message=Advice(f"Deal with {subject} first{later}.", first.step.message))
    return replace(problem, step=step, must_wait=True)
