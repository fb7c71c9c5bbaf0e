"""Advice beside an open restore or replacement.

The run's step takes the place of advice that would undo its changes or repeat its work. Other cures stay.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cached_property

from etcdtui.advice_text import Advice
from etcdtui.guidance.hints import cite_hint
from etcdtui.guidance.next_step import NextStep, NextStepKind
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.cluster.access_advice import is_network_down
from etcdtui.model.cluster.health import ClusterHealth, HealthLevel
from etcdtui.model.cluster.operators.quorum_guard import advise_enabling_by_hand, is_guard_needed_now
from etcdtui.model.cluster.probes.container_exits import has_crashed
from etcdtui.model.diagnosis.causes import Cause, Trait, has_trait
from etcdtui.model.findings.codes import FindingCode, StepOrder
from etcdtui.model.findings.finding import OPEN_RESTORE_KEY, Finding, Severity
from etcdtui.model.findings.locks import make_run_step
from etcdtui.model.obstacles.shared_run import SharedRun
from etcdtui.model.problems.problem import NodeProblem
from etcdtui.model.sources.evidence_rows import make_rows

# These need the lock, and cannot borrow it.
_LOCKING_KINDS = (NextStepKind.REPLACE, NextStepKind.EXCHANGE, NextStepKind.GUARD, NextStepKind.LEFTOVERS)
_LOCK_CODES = (FindingCode.LOCK_HELD, FindingCode.LOCK_LEFT)
_OWN_CHANGE_CODES = (FindingCode.QUORUM_GUARD_OFF, FindingCode.RESTORE_POD)
# What a change of members brings about, whichever node it is reported for
_EFFECT_CODES = (
    *_OWN_CHANGE_CODES,
    FindingCode.STATE_UNKNOWN,
    FindingCode.NO_TOLERANCE,
    FindingCode.MEMBERS_MISSING,
    FindingCode.LEARNER,
    FindingCode.CLUSTER_IDS_DIFFER,
    FindingCode.OLD_DATA_OFF,
    FindingCode.OPERATOR_DEGRADED,
    FindingCode.OPERATOR_ENDPOINTS,
    FindingCode.OPERATOR_DISAGREES,
    FindingCode.ROLLOUT_DUE,
    FindingCode.ROLLOUT_STUCK,
    FindingCode.POOL_PAUSED,
    FindingCode.NODES_DIFFER,
    FindingCode.NODE_LEAVING,
    FindingCode.MACHINE_SET_STUCK,
    FindingCode.MACHINE_FAILED,
    FindingCode.MACHINE_UNLINKED,
    FindingCode.HOST_SHARED,
    FindingCode.CSRS_PENDING,
)


def _is_about_access(step: NextStep) -> bool:
    return any(step.problem == code and code.step_order is StepOrder.ACCESS for code in FindingCode)


@dataclass(frozen=True, eq=False)
class RunAdvice:
    run: SharedRun
    health: ClusterHealth

    @cached_property
    def step(self) -> NextStep:
        return make_run_step(self.run)

    @cached_property
    def _is_guard_needed(self) -> bool:
        return self.run.lock.is_replacement and is_guard_needed_now(self.run.view)

    @cached_property
    def _guard_step(self) -> NextStep:
        return replace(advise_enabling_by_hand(self.run.view), problem=FindingCode.QUORUM_GUARD_OFF)

    def adapt_problem(self, problem: NodeProblem) -> NodeProblem:
        """The run may be waiting for a new member that its host keeps from starting, so that advice stays."""
        is_own_step = problem.keeps_learner_down and not problem.must_wait
        if not is_own_step and self._holds_back(problem.step, problem.node.name):
            return replace(problem, step=self.step, must_wait=True)
        return replace(problem, step=self._adapt_step(problem.step))

    def adapt_findings(self, findings: Sequence[Finding], problems: Sequence[NodeProblem]) -> list[Finding]:
        """``problems`` are already adapted."""
        cures = [problem.step for problem in problems if not problem.must_wait]
        adapted = []
        for finding in findings:
            step = finding.step and self._adapt_step(finding.step)
            if finding.code is FindingCode.QUORUM_GUARD_OFF and self._is_guard_needed:
                adapted.append(replace(finding, step=self._guard_step))
            elif step in cures or not self._holds_back_finding(finding):
                adapted.append(replace(finding, step=step))
            else:
                adapted.append(self._defer_finding(self._attribute_to_restore(finding), is_first=not adapted))
        return sorted(adapted, key=lambda finding: list(Severity).index(finding.severity))

    def place_step(self, steps: Sequence[NextStep], problems: Sequence[NodeProblem]) -> tuple[NextStep, ...]:
        """Put the run's step among the others: after the emergencies, unless it is changing something now."""
        lock = self.run.lock
        if is_network_down(self.run.view):  # its lock is only remembered, and the run is cut off too
            return (*(step for step in steps if _is_about_access(step)), self.step)
        if self.run.holds_nothing and lock.is_idle and self.health.level is HealthLevel.NO_QUORUM:
            return (*steps, self.step)
        first = [step for step in steps if step.problem == FindingCode.OLD_CLUSTER_RUNS]
        first += [
            problem.step
            for problem in problems
            if (problem.keeps_learner_down and not problem.must_wait)
            or problem.holds_up_rollout(self.run.view)
        ]
        if self._is_guard_needed:
            first.append(self._guard_step)
        others = [step for step in steps if step not in first]
        if lock.is_idle:
            first += [step for step in others if self._is_urgent(step, problems)]
        later = [step for step in others if step not in first]
        if not self.run.holds_nothing:  # the run does its own waiting
            later = [step for step in later if step.kind is not NextStepKind.WAIT]
        return (*first, self.step, *later)

    def _is_urgent(self, step: NextStep, problems: Sequence[NodeProblem]) -> bool:
        if step.problem in _LOCK_CODES:  # of a repair that has borrowed the lock
            return True
        if step.problem == FindingCode.UPDATE_NEEDS_VOTE:
            return True
        if _is_about_access(step):
            return True
        if step.kind is NextStepKind.WAIT or has_trait(step.problem, Trait.SLOW):
            return False
        if has_trait(step.problem, Trait.EARLY_WARNING):  # ending an outage matters more
            return step.problem == Cause.DISK_ALMOST_FULL and self.health.quorum.has_majority
        is_node_step = any(problem.step == step for problem in problems)
        return is_node_step or step.kind is NextStepKind.REPAIR or has_trait(step.problem, Trait.AFFECTS_API)

    def _holds_back(self, step: NextStep, subject: str = "") -> bool:
        run = self.run
        if step.kind in _LOCKING_KINDS or step.problem == FindingCode.LOCK_HELD:
            return True
        if step.kind is NextStepKind.RESTORE:
            return run.lock.is_restore or not run.holds_nothing
        if run.holds_nothing:
            return False
        if has_trait(step.problem, Trait.CHANGES_MEMBERS) or step.problem in _EFFECT_CODES:
            return True
        if run.lock.is_restore and run.held_nodes:
            # While it is at work, it lends its lock to no repair, and may stop the repaired member next.
            can_repair = step.kind is NextStepKind.REPAIR and (run.lock.is_idle or run.has_changed_nothing)
            # Its stopped members explain the API's faults, and what the other members suffer without quorum.
            is_own_fault = can_repair or has_trait(step.problem, Trait.CURE_LEAVES_ETCD)
            if has_trait(step.problem, Trait.AFFECTS_API) or not (
                self.health.quorum.has_majority or is_own_fault
            ):
                return True
        return any(
            run.holds_back_cure(name, step.problem) for name in (step.node, step.host, subject) if name
        )

    def _adapt_step(self, step: NextStep) -> NextStep:
        if step.kind is NextStepKind.RESTORE and not self.run.lock.may_be_broken:
            key = self.run.view.hints.format_write_key(WriteKey.ABANDON, self.run.view.read_only)
            action = "abandon it" if self.run.lock.is_interrupted else "have its owner stop and abandon it"
            note = cite_hint(f"The open {self.run.lock.noun} has the lock, so {action} first", key)
            return replace(step, message=Advice(note, step.message))
        if step.fallback is None or step == self.step:
            return step
        is_held = self._holds_back(step.fallback)
        return replace(step, fallback=self.step if is_held else self._adapt_step(step.fallback))

    def _holds_back_finding(self, finding: Finding) -> bool:
        code, step = finding.code, finding.step
        is_about_access = code.step_order is StepOrder.ACCESS or finding.host_key
        if (
            is_about_access
            or code in (*_LOCK_CODES, FindingCode.INTERNAL_ERROR, FindingCode.OLD_CLUSTER_RUNS)
            or not (step or finding.caution)
        ):
            return False
        if code in _EFFECT_CODES and not self.run.holds_nothing:
            return True
        row = None if finding.member_id is None else self.health.find_member(finding.member_id)
        return step is not None and self._holds_back(
            replace(step, problem=step.problem or finding.cause or code),
            row.member.name if row else finding.subject,
        )

    def _attribute_to_restore(self, finding: Finding) -> Finding:
        """Moved data and manifests look like faults. A silent host or a crash is not the run's work."""
        row = None if finding.member_id is None else self.health.find_member(finding.member_id)
        if finding.code is not FindingCode.MEMBER_FAILED or row is None or row.host is None:
            return finding
        if row.host.link.problem or not (self.run.lock.is_restore and self.run.has_changed(row.member.id)):
            return finding
        if (pod := self.run.failed_restore_pod) and pod.node.member_id == row.member.id:
            log_rows = make_rows("Log", pod.run.exit_message)
            return replace(
                finding,
                summary=f"The restore pod on {row.member.label} has crashed.",
                evidence=(*log_rows, *(item for item in finding.evidence if item not in log_rows)),
            )
        probe = self.run.view.probes.get(row.member.id)
        if probe and has_crashed(probe.own_host):
            return finding
        return replace(
            finding,
            summary=f"etcd on {row.member.label} is out of service during the restore.",
            evidence=(*make_rows("Looks like", finding.summary), *finding.evidence),
            effect_of=(*finding.effect_of, OPEN_RESTORE_KEY),
        )

    def _defer_finding(self, finding: Finding, *, is_first: bool) -> Finding:
        lock = self.run.lock
        if finding.code in _OWN_CHANGE_CODES and not lock.is_interrupted:
            finding = replace(finding, severity=Severity.ADVICE)
        if not finding.next_step:  # its step is not on the screen, but in the JSON and the next steps
            return replace(finding, step=self.step, is_step_shown=False)
        if is_first:  # it may be the only one in view, as the banner
            return replace(finding, step=self.step, caution="", is_step_shown=True)
        caution = f"Leave this until the {lock.noun} has finished."
        if self.run.holds_nothing:
            caution = f"The open {lock.noun} has the lock, so deal with that first."
        return replace(finding, step=self.step, caution=caution, is_step_shown=False)
