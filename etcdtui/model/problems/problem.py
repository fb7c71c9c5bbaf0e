"""A problem of one control plane node."""

from dataclasses import dataclass

from etcdtui.guidance.next_step import NextStep, NextStepKind
from etcdtui.model.cluster.health import describe_member_state
from etcdtui.model.cluster.member_state import MemberState
from etcdtui.model.cluster.nodes import ClusterNode
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause, OnRestart
from etcdtui.model.diagnosis.report import DiagnosisReport


@dataclass(frozen=True, slots=True, eq=False)
class NodeProblem:
    """``step`` is possible now. If the problem ``must_wait``, it is the step of the one that comes first."""

    node: ClusterNode
    diagnosis: DiagnosisReport | None  # None for an unhealthy member that was not probed yet
    step: NextStep
    must_wait: bool = False

    @property
    def cause(self) -> Cause | None:
        return self.diagnosis.cause if self.diagnosis else None

    @property
    def summary(self) -> str:
        """The cause, or the member's state until that is known, without a full stop."""
        state = self.node.row.state if self.node.row else MemberState.UNKNOWN
        return (
            self.diagnosis.headline if self.diagnosis else f"{self.node.name} {describe_member_state(state)}"
        )

    @property
    def can_be_repaired_now(self) -> bool:
        return self.step.kind is NextStepKind.REPAIR and not self.must_wait

    @property
    def endangers_vote(self) -> bool:
        return (
            self.node.row is not None
            and self.node.row.is_voting
            and self.cause is not None
            and self.cause.info.on_restart is OnRestart.ALREADY_AT_RISK
        )

    def holds_up_rollout(self, view: ClusterView) -> bool:
        """Return whether the operator is waiting for a pod that a copy of its manifest holds back."""
        is_awaited = view.platform.seen_etcd_operator.installing_node == self.node.name
        return self.cause is Cause.MANIFEST_COPY and is_awaited and not self.must_wait

    @property
    def keeps_learner_down(self) -> bool:
        is_learner = self.node.row is not None and self.node.row.member.learner
        return is_learner and self.step.kind is NextStepKind.MANUAL
