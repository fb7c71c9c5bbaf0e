"""Turns a view into its assessment: view → nodes → problems → findings → next steps.

Each part is computed when it is first read. A procedure's checks often need only the health, and the first
frame must not wait for the rules to be imported.

Each stage runs once for each view, but a copy of a view is assessed again. Watchers that only decide what is
due therefore share the screen's view, through ``Watcher.read_view``.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING

from etcdtui.guidance.next_step import NextStep
from etcdtui.model.assessment.headline import choose_status_label
from etcdtui.model.cluster.health import ClusterHealth, HealthLevel
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.identity_key import cache_per_view
from etcdtui.model.cluster.invariants.checks import InvariantCheck
from etcdtui.model.cluster.member_state import MemberHealth, MemberState
from etcdtui.model.cluster.nodes import ClusterNode, find_member_node, join_nodes
from etcdtui.model.cluster.quorum import Quorum
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding

if TYPE_CHECKING:
    from etcdtui.model.assessment.run_advice import RunAdvice
    from etcdtui.model.cluster.probes.probe import MemberProbeResult
    from etcdtui.model.diagnosis.causes import Cause
    from etcdtui.model.diagnosis.report import DiagnosisReport, Layer
    from etcdtui.model.problems.problem import NodeProblem


@dataclass(frozen=True, eq=False)
class Assessment:
    view: ClusterView
    health: ClusterHealth

    @property
    def nodes(self) -> tuple[ClusterNode, ...]:
        return join_nodes(self.view)

    @cached_property
    def _run_advice(self) -> RunAdvice | None:
        from etcdtui.model.assessment.run_advice import RunAdvice
        from etcdtui.model.obstacles.shared_run import find_shared_run

        run = find_shared_run(self.view)
        return RunAdvice(run, self.health) if run else None

    @property
    def blocking_run_step(self) -> NextStep | None:
        """The step of an open restore or replacement that may be the reason for the cluster's state."""
        advice = self._run_advice
        return advice.step if advice and not advice.run.holds_nothing else None

    @cached_property
    def problems(self) -> tuple[NodeProblem, ...]:
        """The problems of all nodes, in the order in which to solve them."""
        from etcdtui.model.problems.ordering import list_problems

        return tuple(map(self._adapt_to_run, list_problems(self.view)))

    def _adapt_to_run(self, problem: NodeProblem) -> NodeProblem:
        return self._run_advice.adapt_problem(problem) if self._run_advice else problem

    @cached_property
    def findings_with_cures(self) -> tuple[Finding, ...]:
        """The findings for the run itself, which must not wait for its own end."""
        from etcdtui.model.findings.all_rules import collect_findings

        return collect_findings(self.view, self.health)

    @cached_property
    def findings(self) -> tuple[Finding, ...]:
        """The problems, and everything else that is noteworthy, most serious first."""
        if self._run_advice is None:
            return self.findings_with_cures
        return tuple(self._run_advice.adapt_findings(self.findings_with_cures, self.problems))

    @cached_property
    def next_steps(self) -> tuple[NextStep, ...]:
        from etcdtui.model.assessment.next_steps import list_next_steps

        if self._has_failed_rule:
            return ()
        advice = self._run_advice
        if advice is None:
            return list_next_steps(self.view, self.health, self.findings, self.problems)
        findings = [finding for finding in self.findings if finding.step != advice.step]
        return advice.place_step(
            list_next_steps(self.view, self.health, findings, self.problems), self.problems
        )

    @cached_property
    def headline(self) -> tuple[str, HealthLevel]:
        return choose_status_label(self.health, self.findings)

    @cached_property
    def dependable_quorum(self) -> Quorum:
        """The quorum without the members that are about to fail."""
        from etcdtui.model.obstacles.votes import compute_dependable_quorum

        if self._has_failed_rule or self.health.source == "output":
            return self.health.quorum
        return compute_dependable_quorum(self.view)

    @property
    def _has_failed_rule(self) -> bool:
        """A finding reports that bug. Running the rule again would raise it, and hide the other findings."""
        return any(finding.code is FindingCode.INTERNAL_ERROR for finding in self.findings_with_cures)

    @property
    def quorum_step(self) -> NextStep | None:
        """The step towards a lost quorum, or None if it is not lost."""
        return next((f.step for f in self.findings if f.code is FindingCode.QUORUM_LOST), None)

    def list_member_problems(self, member_id: int) -> list[NodeProblem]:
        """This is for planners, so each step is the cure even during a run."""
        from etcdtui.model.problems.ordering import list_problems

        return [problem for problem in list_problems(self.view) if problem.node.member_id == member_id]

    def find_problem(self, member_id: int, *causes: Cause) -> NodeProblem | None:
        """Return the first of those problems, or the first with one of these causes."""
        own_problems = self.list_member_problems(member_id)
        return next((problem for problem in own_problems if not causes or problem.cause in causes), None)

    def get_diagnosis(self, member_id: int) -> DiagnosisReport | None:
        """Return what explains the member's state best, or None if it is healthy or needs a probe."""
        from etcdtui.model.diagnosis.member_rules import get_diagnosis

        return get_diagnosis(self.view, member_id)

    def is_awaiting_quorum(self, row: MemberHealth) -> bool:
        """Return whether the member is seen to run, and only lacks the other members."""
        if row.is_voting or self.health.level is not HealthLevel.NO_QUORUM:
            return False
        from etcdtui.model.diagnosis.causes import Cause

        diagnosis = self.get_diagnosis(row.member.id)
        return diagnosis is not None and diagnosis.cause is Cause.NO_QUORUM

    def describe_state(self, row: MemberHealth) -> str:
        """An etcd that has started without quorum answers nothing, but is not dead."""
        is_silent = row.state is MemberState.UNRESPONSIVE
        return "waiting" if is_silent and self.is_awaiting_quorum(row) else row.state.value

    def get_step(self, member_id: int) -> NextStep | None:
        """Return the step for that diagnosis, or else for any other problem of the member."""
        diagnosis = self.get_diagnosis(member_id)
        problem = self.find_problem(member_id, diagnosis.cause) if diagnosis else self.find_problem(member_id)
        return self._adapt_to_run(problem).step if problem else None

    def choose_cure(self, diagnosis: DiagnosisReport) -> NextStep | None:
        """Return the step that cures this fault of a member, whatever comes before it in the cluster."""
        from etcdtui.model.problems.remedies import choose_remedy

        node = find_member_node(self.view, diagnosis.member_id)
        return choose_remedy(self.view, self.health, node, diagnosis) if node else None

    def diagnose(self, member_id: int, probe: MemberProbeResult) -> DiagnosisReport:
        """Return the member's diagnosis with this probe, even if it is healthy or the probe is unfinished."""
        from etcdtui.model.diagnosis.member_rules import diagnose_member

        return diagnose_member(self.view, member_id, probe)

    def measure_crashes(self, row: MemberHealth, probe: MemberProbeResult) -> tuple[float, float]:
        """Return the length of a run in the member's crash loop, and its probation. Each is 0 without one."""
        from etcdtui.model.diagnosis.evidence import Evidence
        from etcdtui.model.diagnosis.exit_rules import measure_loop_run, measure_probation

        evidence = Evidence(self.view, self.health, row, probe)
        return measure_loop_run(evidence), measure_probation(evidence)

    def check_layers(self, row: MemberHealth) -> tuple[Layer, ...]:
        """Return what the view alone shows about each layer of a member."""
        from etcdtui.model.diagnosis.member_rules import check_layers_without_probe

        return check_layers_without_probe(self.view, row)

    def advise_on_violation(self, violation: InvariantCheck) -> str:
        from etcdtui.model.problems.violations import advise_on_violation

        if self.blocking_run_step:
            return self.blocking_run_step.message
        return advise_on_violation(self.view, self.health, violation)

    def is_diagnosis_final(self, member_id: int, probe: MemberProbeResult, *, profiling: bool) -> bool:
        from etcdtui.model.diagnosis.member_rules import is_diagnosis_final

        return is_diagnosis_final(self.view, member_id, probe, profiling=profiling)


@cache_per_view
def assess_cluster(view: ClusterView) -> Assessment:
    return Assessment(view, assess_cluster_health(view))
