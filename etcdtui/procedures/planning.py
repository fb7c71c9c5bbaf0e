"""Planning of procedures: each kind has a request, which holds its arguments and makes the plan."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, ClassVar, Protocol

from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.engine.run_ids import named
from etcdtui.procedures.kinds import get_kind, refuse_read_only

if TYPE_CHECKING:
    from etcdtui.monitoring import Cluster
    from etcdtui.procedures.journal.reader import RunRecord
    from etcdtui.procedures.journal.writer import Journal


@dataclass(frozen=True, slots=True)
class PlanContext:
    """What a plan is made from: the cluster, a view of it, and its earlier runs. ``now`` in epoch seconds."""

    cluster: Cluster
    view: ClusterView
    journal: Journal
    now: float

    def new_id(self, kind: str) -> str:
        """A unique ID for a procedure of this kind."""
        return named(kind, self.now)

    def runs(self) -> Sequence[RunRecord]:
        """Earlier runs on this cluster, newest first. Raises JournalError."""
        return self.journal.runs(self.cluster.name)


class PlanRequest(Protocol):
    """The arguments of one kind of procedure."""

    kind: ClassVar[str]

    def plan(self, context: PlanContext, /) -> Procedure:
        """Make the plan. May query the cluster, which takes some seconds, but changes nothing there. Raises
        NotAllowed."""


def make_plan(request: PlanRequest, context: PlanContext) -> Procedure:
    """The plan of a request that its kind's rules allow. Raises NotAllowed."""
    if context.view.read_only and get_kind(request.kind).writes:
        raise refuse_read_only(context.view.name)
    return request.plan(context)
