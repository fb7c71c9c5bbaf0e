"""Plan procedures. Each kind has a request, which holds its arguments and makes the plan."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, ClassVar, Protocol

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.unread_sources import SourceKind, list_unread_sources, merge_unread_sources
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.obstacles.membership_rules import MAX_VIEW_AGE_SECONDS, measure_view_age
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.engine.run_ids import make_run_id
from etcdtui.procedures.kinds import get_kind, make_read_only_error
from etcdtui.procedures.permission_check import require_permissions
from etcdtui.procedures.rollout_outage import add_rollout_outage
from etcdtui.procedures.same_cluster import get_live_cluster_id, require_same_cluster

if TYPE_CHECKING:
    from etcdtui.monitoring import Cluster
    from etcdtui.procedures.journal.reader import RunRecord
    from etcdtui.procedures.journal.writer import Journal

FRESH_VIEW_TIMEOUT = 15.0  # seconds


@dataclass(frozen=True, slots=True)
class PlanContext:
    """What a plan is made from: the cluster, a view of it, and its earlier runs. ``now`` is epoch seconds."""

    cluster: Cluster
    view: ClusterView
    journal: Journal
    now: float

    def make_run_id(self, kind: str) -> str:
        """Return a unique ID for a procedure of this kind."""
        return make_run_id(kind, self.now, self.cluster.runtime)

    def list_runs(self) -> Sequence[RunRecord]:
        """List this cluster's runs, newest first, without finished backups. Raises JournalError."""
        return self.journal.list_current_runs(self.cluster.name)


class PlanRequest(Protocol):
    """The arguments of one kind of procedure."""

    kind: ClassVar[str]

    def plan(self, context: PlanContext, /) -> Procedure:
        """Make the plan. Raises NotAllowed.

        This may query the cluster, which takes a few seconds, but it changes nothing there.
        """


def make_plan(request: PlanRequest, context: PlanContext) -> Procedure:
    """Make the plan for a request, unless it would write to a read-only cluster. Raises NotAllowed."""
    if context.view.read_only and get_kind(request.kind).writes:
        raise make_read_only_error(context.view.name)
    require_same_cluster(context.view, request.kind)
    try:
        procedure = request.plan(context)
    except NotAllowed as refusal:
        if refusal.code is not Refusal.STALE_DATA or not _needs_refresh(context.view, context.now):
            raise
        context.cluster.refresh_view(0.0)  # it would also wait for sources that do not matter here
        view = context.cluster.wait(lambda view: not _needs_refresh(view, view.now), FRESH_VIEW_TIMEOUT)
        context = replace(context, view=view, now=view.now)
        procedure = request.plan(context)
    require_permissions(context.cluster, procedure.steps)
    procedure = procedure.with_api_identity(context.view)
    # A planner makes its own probes, and names those that failed.
    unread = (
        source for source in list_unread_sources(context.view) if source.kind is not SourceKind.CONTAINERS
    )
    return replace(
        add_rollout_outage(procedure, context.view),
        unread=merge_unread_sources(procedure.unread, unread),
        openshift_id=get_live_cluster_id(context.view) or procedure.openshift_id,
    )


def _needs_refresh(view: ClusterView, now: float) -> bool:
    """Return whether the members' answers are late. Without quorum, there are none to wait for."""
    level = assess_cluster(view).health.level
    return level is not HealthLevel.NO_QUORUM and measure_view_age(view, now) > MAX_VIEW_AGE_SECONDS
