"""Makes one ordered list from the steps for the nodes and those for the rest of the cluster."""

from collections.abc import Sequence
from dataclasses import replace

from etcdtui.advice_text import Advice
from etcdtui.guidance.next_step import NextStep, NextStepKind
from etcdtui.model.cluster.health import ClusterHealth, HealthLevel
from etcdtui.model.cluster.nodes import find_member_node, join_nodes
from etcdtui.model.cluster.operators.quorum_guard import (
    is_guard_needed_now,
)
from etcdtui.model.cluster.unread_sources import find_running_lock, list_late_locks
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause, Trait, find_cause, has_trait
from etcdtui.model.findings.codes import FindingCode, StepOrder
from etcdtui.model.findings.finding import URGENT_SEVERITIES, Finding
from etcdtui.model.obstacles.shared_run import do_emergencies_come_first, find_shared_run
from etcdtui.model.problems.ordering import find_problem, list_problems
from etcdtui.model.problems.problem import NodeProblem
from etcdtui.model.problems.remedies import choose_remedy

_REPLACEMENT_KINDS = (NextStepKind.REPLACE, NextStepKind.EXCHANGE)


def list_next_steps(
    view: ClusterView, health: ClusterHealth, findings: Sequence[Finding], problems: Sequence[NodeProblem]
) -> tuple[NextStep, ...]:
    """Return the steps that are possible now. Taking the first may make further ones possible."""
    if health.is_electing:  # its result decides what is wrong
        return tuple(f.step for f in findings if f.code is FindingCode.ELECTION and f.step)
    findings = _drop_futile_waits(findings)
    ready = [problem for problem in problems if not problem.must_wait]
    candidates = [(StepOrder.NODES, problem.step) for problem in ready]
    candidates += [(_get_order(f), step) for f in findings if (step := _complete_step(view, health, f))]
    if do_emergencies_come_first(view):
        candidates = [
            (StepOrder.NODES if order is StepOrder.INTERRUPTED_PROCEDURE else order, step)
            for order, step in candidates
        ]
    candidates.sort(key=lambda candidate: candidate[0])
    is_settled = health.level is HealthLevel.HEALTHY and not any(step.wait_seconds for _, step in candidates)
    steps = [problem.step for problem in ready if problem.keeps_learner_down]
    steps += [step for order, step in candidates if is_settled or order <= StepOrder.OTHER]
    if is_guard_needed_now(view):
        steps = _add_guard_step(steps, [step for _, step in candidates if step.kind is NextStepKind.GUARD])
    if _may_unknown_run_be_active(
        view
    ):  # it may have caused the problems on purpose, and will deal with them
        steps = [step for step in steps if _changes_nothing(step)]
    unique_steps: dict[tuple[str, str], NextStep] = {}
    shared: list[str] = [FindingCode.LOCK_HELD]
    if any(violation.old_members for violation in health.violations):
        shared.append(Cause.OTHER_CLUSTER)
    for step in steps:
        is_cluster_wide = has_trait(step.problem, Trait.CLUSTER_WIDE) or step.problem in shared
        unique_steps.setdefault((step.problem, "" if is_cluster_wide else step.node), step)
    return _move_api_steps_forward(_move_approval_forward(view, list(unique_steps.values())))


def _move_approval_forward(view: ClusterView, steps: list[NextStep]) -> list[NextStep]:
    """A replacement needs a rollout, and that waits for a voter whose kubelet lacks its certificate."""
    if not any(
        node.has_pending_csr and node.row and node.row.is_voting and node.api_node and not node.api_node.ready
        for node in join_nodes(view)
    ):
        return steps
    first = next((index for index, step in enumerate(steps) if step.kind in _REPLACEMENT_KINDS), len(steps))
    return [*steps[:first], *sorted(steps[first:], key=lambda step: step.kind is not NextStepKind.APPROVE)]


def _add_guard_step(steps: list[NextStep], guard_steps: list[NextStep]) -> list[NextStep]:
    """The quorum guard comes before any wait or change of the members, but after the repairs."""
    is_later = (
        step.kind is NextStepKind.WAIT or _may_replace(step) or has_trait(step.problem, Trait.CHANGES_MEMBERS)
        for step in steps
    )
    index = next((index for index, later in enumerate(is_later) if later), len(steps))
    return [*steps[:index], *guard_steps, *steps[index:]]


def _drop_futile_waits(findings: Sequence[Finding]) -> list[Finding]:
    """No wait ends a stuck rollout, or brings back the missing pods for which a node's drain waits."""
    codes = {finding.code for finding in findings}

    def is_futile(finding: Finding) -> bool:
        if finding.code is FindingCode.NODE_LEAVING and FindingCode.POD_MISSING in codes:
            return finding.step is not None and finding.step.kind is NextStepKind.WAIT
        return finding.code is FindingCode.OPERATOR_PROGRESSING and FindingCode.ROLLOUT_STUCK in codes

    return [finding for finding in findings if not is_futile(finding)]


def _may_unknown_run_be_active(view: ClusterView) -> bool:
    """A restore or a replacement says what it changes, and has held that back already."""
    lock, shared = find_running_lock(view), find_shared_run(view)
    if lock is None:
        return bool(list_late_locks(view))
    return shared is None or shared.lock.run != lock.run


def _move_api_steps_forward(steps: list[NextStep]) -> tuple[NextStep, ...]:
    """A replacement relies on what the API says about pods and nodes, and so do the operators.

    The API also matters more than an early warning, or than slowness that cannot be the reason for its fault.
    """
    may_be_effect = any(has_trait(step.problem, Trait.MAY_FOLLOW_SLOWNESS) for step in steps)

    def can_wait(step: NextStep) -> bool:
        is_only_slow = has_trait(step.problem, Trait.SLOW) and not may_be_effect
        return _may_replace(step) or is_only_slow or has_trait(step.problem, Trait.EARLY_WARNING)

    first = next((index for index, step in enumerate(steps) if can_wait(step)), len(steps))
    later = sorted(steps[first:], key=lambda step: not has_trait(step.problem, Trait.AFFECTS_API))
    return (*steps[:first], *later)


def _may_replace(step: NextStep) -> bool:
    is_replacement = step.kind in _REPLACEMENT_KINDS
    cause = find_cause(step.problem)
    awaits_one = step.kind is NextStepKind.WAIT and cause is not None and cause.info.can_return.is_lost
    return is_replacement or awaits_one or (step.fallback is not None and _may_replace(step.fallback))


def _changes_nothing(step: NextStep) -> bool:
    is_passive = step.kind in (NextStepKind.WAIT, NextStepKind.DIAGNOSE)
    return is_passive or step.changes_nothing or step.problem == Cause.NOT_READ


def _get_order(finding: Finding) -> StepOrder:
    step, order = finding.step, finding.code.step_order
    ends_by_itself = step is not None and step.kind is NextStepKind.WAIT and not step.problem
    return min(order, StepOrder.WORK_IN_PROGRESS) if ends_by_itself else order


def _complete_step(view: ClusterView, health: ClusterHealth, finding: Finding) -> NextStep | None:
    """Return the finding's step with its subject, or None if it is optional or a node's step covers it."""
    step = finding.step
    if step is None or not (step.message and step.is_due):
        return None
    if step.problem:
        return step
    step = replace(step, member_id=finding.member_id, problem=finding.cause or finding.code)
    if any(node.name == finding.subject for node in join_nodes(view)):
        step = replace(step, node=finding.subject)
    if step.kind in (NextStepKind.WAIT, NextStepKind.RESUME, NextStepKind.UNDO):
        return replace(step, message=Advice(finding.summary, step.message))  # they call their subject "it"
    if finding.severity not in URGENT_SEVERITIES and _get_order(finding) is not StepOrder.WORK_IN_PROGRESS:
        return None
    if finding.cause:
        return None if any(problem.cause is finding.cause for problem in list_problems(view)) else step
    if finding.member_id is None:
        return step
    if find_problem(view, finding.member_id):
        return None
    if finding.member_id in view.probes:  # the probe found nothing, so another diagnosis would not help
        return None if step.kind is NextStepKind.DIAGNOSE else step
    node = find_member_node(view, finding.member_id)
    return choose_remedy(view, health, node, None) if node else None
