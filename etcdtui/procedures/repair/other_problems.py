"""Ends a repair's wait when its own cause is gone, but another problem keeps the member from recovering."""

from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import get_hint_style
from etcdtui.model.assessment.assessment import Assessment, assess_cluster
from etcdtui.model.diagnosis.causes import Cause, RecommendedAction, Trait, has_trait
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.problems.problem import NodeProblem
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.procedures.engine.procedure import INCOMPLETE_FACT, Check, StepContext
from etcdtui.procedures.engine.remaining_tasks import build_task_facts
from etcdtui.procedures.repair.member_decision import RepairDecision

# A problem counts if two probes this far apart find it. A member that has just started briefly has no leader.
PROBE_INTERVAL = 15.0


class UnlessOtherProblem:
    """Wraps the check of a goal. Its result then says what is left, so the run ends as partly done."""

    def __init__(self, check: Check, decision: RepairDecision) -> None:
        self._check, self._decision = check, decision
        self._next_probe_at: float | None = None
        self._last_cause: Cause | None = None

    def __call__(self, context: StepContext) -> CheckResult:
        result, now = self._check(context), context.runtime.monotonic()
        if self._next_probe_at is None:
            self._next_probe_at = now + PROBE_INTERVAL
        if result.allowed or now < self._next_probe_at:
            return result
        assessment = assess_cluster(diagnose_members(context, extra_ids=[self._decision.member]))
        self._next_probe_at = context.runtime.monotonic() + PROBE_INTERVAL
        problem = _find_other_problem(assessment, self._decision)
        previous_cause, self._last_cause = self._last_cause, problem.cause if problem else None
        if problem is None or problem.cause is not previous_cause:
            return result
        task = problem.step.message
        if problem.step.problem == FindingCode.LOCK_HELD:  # the wait would be for this very run
            task = get_hint_style().advise_diagnosis(problem.node.name)
        facts = {INCOMPLETE_FACT: "another problem remains", **build_task_facts(task)}
        return CheckResult(True, f"The repair ran, but there is another problem. {problem.summary}.", facts)


def _find_other_problem(assessment: Assessment, decision: RepairDecision) -> NodeProblem | None:
    row, diagnosis = assessment.health.find_member(decision.member), assessment.get_diagnosis(decision.member)
    if row is None or assessment.find_problem(decision.member, decision.cause):
        return None
    if row.is_healthy and (assessment.health.write_outage or row.lag is None):
        # Because of another member, its pod cannot report, or its lag cannot be measured.
        return next(iter(assessment.problems), None)
    if (
        diagnosis is None
        or has_trait(diagnosis.cause, Trait.INCONCLUSIVE)
        or diagnosis.advice is RecommendedAction.WAIT
    ):
        return None
    return assessment.find_problem(decision.member, diagnosis.cause)
