"""The one rule for advice during a restore or a replacement: that run is the next step.

It stops members, moves files and needs hosts to stay off, so the usual cures would work against it.
"""

from __future__ import annotations

from dataclasses import replace

from etcdtui.guidance.next_step import NextStep
from etcdtui.model.cluster.health import ClusterHealth, HealthLevel
from etcdtui.model.cluster.shared_run import find_shared_run
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.model.findings.locks import make_run_step
from etcdtui.model.problems.problem import NodeProblem

# Their advice changes nothing in the cluster.
_HARMLESS_CODES = (
    FindingCode.LOCK_HELD,
    FindingCode.LOCK_LEFT,
    FindingCode.NO_HOST_REACHABLE,
    FindingCode.EXEC_FORBIDDEN,
    FindingCode.INTERNAL_ERROR,
)
_OWN_CHANGE_CODES = (FindingCode.QUORUM_GUARD_OFF, FindingCode.RESTORE_POD)


def find_run_step(view: ClusterView, health: ClusterHealth) -> NextStep | None:
    """Return the step that takes the place of all others. A replacement cannot go on without quorum."""
    lock = find_shared_run(view)
    if lock is None or (lock.is_replacement and health.level is HealthLevel.NO_QUORUM):
        return None
    return make_run_step(view, lock)


def defer_problem(problem: NodeProblem, run_step: NextStep | None) -> NodeProblem:
    """The run may be waiting for a new member that its host keeps from starting, so that advice stays."""
    if run_step is None or problem.keeps_learner_down:
        return problem
    return replace(problem, step=run_step, must_wait=True)


def defer_finding(view: ClusterView, finding: Finding, run_step: NextStep, *, is_first: bool) -> Finding:
    lock = find_shared_run(view)
    if lock is None or finding.code in _HARMLESS_CODES or finding.host_key or not finding.next_step:
        return finding
    if finding.code in _OWN_CHANGE_CODES and not lock.is_interrupted:
        finding = replace(finding, severity=Severity.ADVICE)
    if is_first:  # it may be the only one in view, as the banner
        return replace(finding, step=run_step, caution="", is_step_shown=True)
    caution = f"Leave this until the {lock.noun} has finished."
    return replace(finding, step=run_step, caution=caution, is_step_shown=False)
