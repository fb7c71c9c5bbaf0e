"""Makes one ordered list from the steps for the nodes and those for the rest of the cluster."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from etcdtui.guidance.next_step import NextStep, NextStepKind
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.cluster.health import ClusterHealth, HealthLevel
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.nodes import find_member_node, join_nodes
from etcdtui.model.cluster.operators.degraded_conditions import get_meaning, list_degraded
from etcdtui.model.cluster.platform import CONTROL_PLANE_OPERATORS
from etcdtui.model.cluster.platform_facts import PlatformFacts
from etcdtui.model.cluster.unread_sources import may_procedure_be_running
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause, Trait, has_trait
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import URGENT_SEVERITIES, Finding
from etcdtui.model.problems.ordering import find_problem, list_problems
from etcdtui.model.problems.remedies import choose_remedy, make_operator_wait
from etcdtui.model.sources.unknown import get_seen
from etcdtui.text import format_duration

# Far more than the operator's usual lag, because it cannot report while an alarm blocks writes.
REPORT_OVERDUE_SECONDS = 1800.0
# Until these are dealt with, a step for a node would fail or do harm.
_FIRST_CODES = (
    FindingCode.HOSTED,
    FindingCode.NO_HOST_REACHABLE,
    FindingCode.EXEC_FORBIDDEN,
    FindingCode.LOCK_HELD,
    FindingCode.CLUSTER_IDS_DIFFER,
    FindingCode.LOCK_LEFT,
    FindingCode.QUORUM_LOST,
)
# Their steps only give etcdtui access to a source.
_ACCESS_PROBLEMS = (
    FindingCode.HOSTED,
    FindingCode.STATE_UNKNOWN,
    FindingCode.NO_HOST_REACHABLE,
    FindingCode.EXEC_FORBIDDEN,
    FindingCode.HOST_UNREACHABLE,
    Cause.NOT_READ,
)
# These follow everything else, in this order, and only once all members vote and no rollout is running.
_LAST_COMMANDS = {
    FindingCode.QUORUM_GUARD_OFF: (NextStepKind.GUARD, WriteKey.QUORUM_GUARD),
    FindingCode.BACKUP_MISSING: (NextStepKind.BACKUP, WriteKey.BACKUP),
    FindingCode.BACKUP_OLD: (NextStepKind.BACKUP, WriteKey.BACKUP),
}


def list_next_steps(
    view: ClusterView, health: ClusterHealth, findings: Sequence[Finding]
) -> tuple[NextStep, ...]:
    """Return the steps that are possible now. Taking the first may make further ones possible."""
    if health.is_electing:  # its result decides what is wrong
        return tuple(f.action for f in findings if f.code is FindingCode.ELECTION and f.action)
    first = [finding for code in _FIRST_CODES for finding in findings if finding.code is code]
    ready = [problem for problem in list_problems(view) if not problem.must_wait]
    steps: list[NextStep | None] = [problem.step for problem in ready if problem.keeps_learner_down]
    steps += [finding.action or _derive_step(view, finding) for finding in first]
    steps += [problem.step for problem in ready]
    rest = [finding for finding in findings if finding.code not in (*_FIRST_CODES, *_LAST_COMMANDS)]
    # Other findings are often effects of a pending certificate request or a rollout.
    rest.sort(
        key=lambda finding: (
            finding.code is not FindingCode.CSRS_PENDING,
            finding.wait is None and finding.code is not FindingCode.NODE_LEAVING,
        )
    )
    is_rollout_stuck = any(finding.code is FindingCode.ROLLOUT_STUCK for finding in findings)
    for finding in rest:
        if not (is_rollout_stuck and finding.code is FindingCode.OPERATOR_PROGRESSING):
            steps.append(finding.action or _derive_step(view, finding))
    if health.level is HealthLevel.HEALTHY and not any(step and step.wait_seconds for step in steps):
        steps += [_derive_step(view, f) for code in _LAST_COMMANDS for f in findings if f.code is code]
    if may_procedure_be_running(view):  # it may have caused the problems on purpose, and will deal with them
        steps = [step for step in steps if step and _changes_nothing(step)]
    unique_steps: dict[tuple[str, str], NextStep] = {}
    for step in filter(None, steps):
        is_cluster_wide = has_trait(step.problem, Trait.CLUSTER_WIDE) or step.problem == FindingCode.LOCK_HELD
        unique_steps.setdefault((step.problem, "" if is_cluster_wide else step.node), step)
    return _move_api_steps_forward(list(unique_steps.values()))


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
    is_replacement = step.kind in (NextStepKind.REPLACE, NextStepKind.EXCHANGE)
    return is_replacement or (step.fallback is not None and _may_replace(step.fallback))


def _changes_nothing(step: NextStep) -> bool:
    is_passive = step.kind in (NextStepKind.WAIT, NextStepKind.DIAGNOSE)
    return is_passive or step.problem in (*_ACCESS_PROBLEMS, FindingCode.LOCK_HELD)


def _derive_step(view: ClusterView, finding: Finding) -> NextStep | None:
    """Return the finding's advice as a step, or None if it is optional or another step covers it."""
    step = NextStep(
        NextStepKind.MANUAL, finding.next_step, finding.member_id, problem=finding.cause or finding.code
    )
    if any(node.name == finding.subject for node in join_nodes(view)):
        step = replace(step, node=finding.subject)
    if finding.code is FindingCode.OPERATOR_DEGRADED and _may_be_outdated(view, finding.subject):
        return make_operator_wait(step, f"to report the recovery. {finding.next_step}")
    if (
        finding.code is FindingCode.API_UNAVAILABLE
        and list_problems(view)
        and not assess_cluster_health(view).quorum.healthy
    ):
        return None  # it returns with etcd
    if finding.code is FindingCode.ROLLOUT_STUCK and not assess_cluster_health(view).is_confirmed_by_etcd:
        return None  # only the members can show whether the node is still needed
    if finding.code in _LAST_COMMANDS:
        kind, key = _LAST_COMMANDS[finding.code]
        return replace(step, kind=kind, command=view.hints.format_command(key))
    if finding.code is FindingCode.NODE_LEAVING and not finding.is_routine:
        return step if finding.next_step else None
    if wait := finding.wait:
        advice = f"Wait up to {format_duration(wait.seconds)}, and do not reboot other nodes."
        message = f"{finding.summary} {advice} {wait.later_step}".rstrip()
        return replace(step, kind=NextStepKind.WAIT, message=message, wait_seconds=wait.seconds)
    is_only_caution = finding.code in (
        FindingCode.NO_TOLERANCE,
        FindingCode.LOCK_LEFT,
        FindingCode.RESTORE_POD,
    )
    if finding.severity not in URGENT_SEVERITIES or not finding.next_step or is_only_caution:
        return None
    if any(problem.cause is finding.cause for problem in list_problems(view) if problem.cause):
        return None
    if finding.member_id is None or finding.cause:
        return step
    if find_problem(view, finding.member_id):
        return None
    if finding.member_id in view.probes:  # the probe found nothing, so another diagnosis would not help
        return step if finding.code in (FindingCode.NODE_NOT_READY, FindingCode.POD_WAITING) else None
    node = find_member_node(view, finding.member_id)
    return choose_remedy(view, assess_cluster_health(view), node, None) if node else None


def _may_be_outdated(view: ClusterView, operator: str) -> bool:
    facts = view.platform
    if operator not in CONTROL_PLANE_OPERATORS:
        return False
    for condition in list_degraded(facts.list_conditions(operator)):
        is_old = view.now - (condition.changed_at or view.now) > REPORT_OVERDUE_SECONDS
        if is_old and not get_meaning(condition).follows_member:
            return False  # no recovery of a member ends it
    report = facts.etcd_report.member_report if operator == "etcd" else None
    counts_too_few = report is not None and report.available < assess_cluster_health(view).quorum.healthy
    return (counts_too_few and not _is_report_overdue(facts, view.now)) or facts.may_operators_lag(view.now)


def _is_report_overdue(facts: PlatformFacts, now: float) -> bool:
    """Return whether the pods of all members that the operator calls failed became ready long ago."""
    operator = facts.seen_etcd_operator
    report, degraded = operator.member_report, operator.find_condition("EtcdMembersDegraded")
    if report is None or degraded is None or degraded.status != "True" or not degraded.changed_at:
        return False
    pods = [pod for pod in get_seen(facts.pods, ()) if report.is_name_reported_failed(pod.node)]
    limit = now - REPORT_OVERDUE_SECONDS
    return bool(pods) and all(p.is_ready and degraded.changed_at < p.ready_changed_at < limit for p in pods)
