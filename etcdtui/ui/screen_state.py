"""The data shown on the screen at one instant."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol, runtime_checkable

from etcdtui.model.assessment.assessment import Assessment, assess_cluster
from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.measurements.log_review import LogReview
from etcdtui.model.cluster.nodes import ClusterNode
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.finding import Finding
from etcdtui.model.sources.unknown import Unknown
from etcdtui.procedures.replace.judgement import RemovalJudgement
from etcdtui.text import format_short_duration
from etcdtui.ui.members.node_ref import (
    NodeRef,
    get_node_ref,
    shorten_node_labels,
)
from etcdtui.ui.rendering.styled_text import Line, Role

if TYPE_CHECKING:
    from etcdtui.model.problems.problem import NodeProblem
    from etcdtui.procedures.reports.history.entry import HistoryEntry
    from etcdtui.procedures.reports.timeline import FindingEvent


@dataclass(frozen=True, slots=True)
class Mark:
    """A marked node with the current verdict on its replacement."""

    target: NodeRef
    name: str
    judgement: RemovalJudgement

    @property
    def verdict_label(self) -> str:
        return self.judgement.status.value


@dataclass(frozen=True, slots=True)
class ScreenState:
    """The state that the dashboard shows.

    ``paused_seconds`` is None unless the screen is paused. ``marks`` are the members marked for replacement,
    with their current verdicts. ``is_connecting`` means that the first responses have not arrived, so there
    is no verdict and there are no findings yet. ``finding_events`` says when findings came and went.
    ``past`` and ``runs`` are what the logs and the records of runs say, once they have been read.
    """

    view: ClusterView
    health: ClusterHealth
    findings: tuple[Finding, ...] = ()
    paused_seconds: float | None = None
    read_only: bool = False
    marks: tuple[Mark, ...] = ()
    is_connecting: bool = False
    finding_events: tuple[FindingEvent, ...] = ()
    past: LogReview | None = None
    runs: tuple[HistoryEntry, ...] = ()

    @property
    def short_names(self) -> dict[str, str]:
        return shorten_node_labels(self.assessment.nodes)

    @property
    def assessment(self) -> Assessment:
        return assess_cluster(self.view)

    @property
    def needs_node(self) -> bool:
        """Whether nothing leads to the cluster, so that only a node that the user names can help."""
        view = self.view
        if self.is_connecting or self.assessment.nodes or view.origin is not None:
            return False
        nodes = view.platform.nodes
        if not isinstance(nodes, Unknown) or (nodes.is_late and view.hosts):
            return False
        # A host key is a question of its own, and its host was reached.
        problems = (host.link.problem for host in view.hosts)
        return all(problem is not None and not problem.host_key for problem in problems)

    @property
    def paused_badge(self) -> Line:
        """The PAUSED badge for page titles. It is empty unless the screen is paused."""
        if self.paused_seconds is None:
            return ()
        return (" ", Role.PLAIN), (f" PAUSED {format_short_duration(self.paused_seconds)} ", Role.NOTICE)

    def find_node(self, ref: NodeRef | None) -> ClusterNode | None:
        return next((node for node in self.assessment.nodes if get_node_ref(node) == ref), None)

    def find_node_problem(self, node: ClusterNode) -> NodeProblem | None:
        ref = get_node_ref(node)
        return next(
            (problem for problem in self.assessment.problems if get_node_ref(problem.node) == ref), None
        )


@runtime_checkable
class ShowsState(Protocol):
    """A screen that shows each new state."""

    def show_state(self, state: ScreenState) -> None: ...
