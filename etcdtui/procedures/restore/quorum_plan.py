"""Plans a quorum restore, in which one member continues alone with its own data, without a backup.

It uses the host's own quorum-restore.sh, which was added in OpenShift 4.18.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import ClassVar

from etcdtui.errors import NotAllowed
from etcdtui.guidance.current_hints import format_key
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.advice.data_inventory import list_hosts
from etcdtui.model.advice.restore_advice import advise_restore
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.engine.run_ids import format_name_timestamp
from etcdtui.procedures.move_aside import can_move_data_out
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.restore.decision import (
    QUORUM_RESTORE_KIND,
    QuorumDecision,
)
from etcdtui.procedures.restore.earlier_runs import (
    add_former_client_urls,
    find_highest_recorded_revision,
    refuse_if_restore_unfinished,
)
from etcdtui.procedures.restore.plan import (
    LayoutLookup,
    format_restore_warning,
    make_control_plane_node,
    require_client_url,
    require_known_member_hosts,
    require_restore_possible,
)
from etcdtui.procedures.restore.step_order import make_quorum_restore_steps, make_restore_procedure
from etcdtui.procedures.restore.survey import Survey
from etcdtui.procedures.restore.survivor_choice import assess_survivor_loss, choose_survivor
from etcdtui.text import format_number

KIND = QUORUM_RESTORE_KIND


@dataclass(frozen=True, slots=True)
class QuorumRequest:
    """A request to restore from the surviving data on ``host`` (default: the newest), without a backup."""

    survey: Survey
    host: str | None = None
    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        """Plan the restore. Raises NotAllowed, for example if there is quorum or no quorum-restore.sh."""
        refuse_if_restore_unfinished(context.list_runs())
        return plan_quorum_restore(
            add_former_client_urls(self.survey, context.list_runs()),
            context.cluster.get_layout,
            procedure_id=context.make_run_id(KIND),
            stamp=format_name_timestamp(context.now),
            host=self.host,
            earlier_revision=find_highest_recorded_revision(context.list_runs()),
        )


def plan_quorum_restore(
    survey: Survey,
    layout_of: LayoutLookup,
    *,
    procedure_id: str,
    stamp: str,
    host: str | None = None,
    earlier_revision: int = 0,
) -> Procedure:
    """Plan the quorum restore on ``host``, by default on the one with the newest data.

    ``stamp`` becomes part of the names of moved files. Changes nothing. Raises NotAllowed.
    """
    view = survey.view
    require_restore_possible(view, survey.has_pacemaker)
    health = assess_cluster(view).health
    if health.is_electing:
        raise NotAllowed(
            f"It is unknown whether {view.name} has quorum. {health.summary}",
            "Plan again in a few seconds.",
            code=Refusal.STALE_DATA,
        )
    if health.level is HealthLevel.UNKNOWN:
        raise NotAllowed(
            f"It is unknown whether {view.name} has quorum. If it has, a quorum restore would "
            f"take the cluster down. {health.summary}",
            "Restore access to the unreachable control plane nodes, or power them off.",
            code=Refusal.STALE_DATA,
        )
    if health.level is not HealthLevel.NO_QUORUM:
        raise NotAllowed(
            f"{view.name} has quorum, so a quorum restore would not help. {health.summary}",
            f"Replace a failed member ({format_key(WriteKey.REPLACE)}). "
            "Restore a backup only to undo a deletion.",
            code=Refusal.NOTHING_TO_DO,
        )
    candidate, reasons = choose_survivor(survey, host, needs_quorum_script=True)
    survivor, host_report = candidate.survivor, candidate.report
    assert survivor is not None and survivor.position is not None
    require_known_member_hosts(survey)
    lost, risks = assess_survivor_loss(survey, survivor)
    decision = QuorumDecision(
        cluster=view.name,
        stamp=stamp,
        recovery=make_control_plane_node(survey, candidate.host, layout_of),
        others=tuple(
            make_control_plane_node(survey, host_view, layout_of, use_disable_script=True)
            for host_view in view.hosts
            if host_view.name != candidate.host.name
        ),
        waiting_pods=candidate.script.traits.containers,
        moved_manifests=candidate.script.stopped_manifests_directory,
        moved_data=candidate.script.old_data_directory,
        lost=lost,
        data_size=host_report.data_size or 0,
        highest_revision=survey.highest_revision,
        earlier_revision=max(earlier_revision, survey.data.highest_revision_of_any_cluster),
        unread_hosts=list_hosts(survey.data.unread),
        accept=risks,
        api=view.api_configured,
        guard=len(view.hosts) > 1,
        etcd_only=True,
        revision=survivor.position.revision,
        beside=tuple(host_view.name for host_view in view.hosts if can_move_data_out(view, host_view.name)),
        merges_questions=True,
    )
    require_client_url(decision.recovery)
    advice = advise_restore(view, survey.data.databases, view.known_backups, survey.hosts_with_quorum_restore)
    warning = format_restore_warning(survey, decision, advice)
    return replace(
        build(procedure_id, view.name, decision, reasons), warning=warning, unread=survey.unread_sources
    )


def build(
    procedure_id: str, cluster: str, decision: QuorumDecision, reasons: tuple[str, ...] = ()
) -> Procedure:
    recovery_host = decision.recovery.host
    title = f"Restore the quorum of {decision.cluster_label} on {recovery_host}"
    source_row = ("Data", f"from {recovery_host}, revision {format_number(decision.revision)}")
    return make_restore_procedure(
        KIND, procedure_id, decision, title, source_row, make_quorum_restore_steps(decision), reasons
    )
