"""Plans a quorum restore, in which one member continues alone with its own data, without a backup.

It uses the host's own quorum-restore.sh. Before OpenShift 4.18, which added that script, the member's
database is restored with cluster-restore.sh, and the run is of the kind "restore".
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import ClassVar

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import NotAllowed
from etcdtui.guidance.current_hints import format_key
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.access_advice import advise_on_connection
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.planning.data_inventory import list_hosts
from etcdtui.model.planning.risks import AcceptableRisk
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.engine.run_ids import format_name_timestamp
from etcdtui.procedures.move_aside import can_move_data_out
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.restore import plan as restore_plan
from etcdtui.procedures.restore.advice import advise_on_survey
from etcdtui.procedures.restore.decision import (
    QUORUM_RESTORE_KIND,
    ChosenBackup,
    FreshBackup,
    OldFile,
    QuorumDecision,
    RestoreTargets,
)
from etcdtui.procedures.restore.earlier_runs import (
    add_former_client_urls,
    advise_undo_first,
    find_highest_recorded_revision,
    refuse_if_restore_unfinished,
)
from etcdtui.procedures.restore.plan import (
    LayoutLookup,
    describe_quorum_restore,
    format_restore_warning,
    list_other_nodes,
    make_control_plane_node,
    make_restore_decision,
    require_client_url,
    require_known_member_hosts,
    require_restore_possible,
)
from etcdtui.procedures.restore.selection import describe_planned_backup
from etcdtui.procedures.restore.step_order import make_quorum_restore_steps, make_restore_procedure
from etcdtui.procedures.restore.surveying.databases import get_database_path
from etcdtui.procedures.restore.surveying.survey import Survey
from etcdtui.procedures.restore.survivor_choice import require_no_later_restore
from etcdtui.procedures.restore.survivor_route import SurvivorRoute, choose_survivor_route
from etcdtui.procedures.restore.transfers import TransferPlanner
from etcdtui.text import join_with_and

KIND = QUORUM_RESTORE_KIND


@dataclass(frozen=True, slots=True)
class QuorumRequest:
    """A request to restore from the surviving data on ``host`` (default: the newest), without a backup."""

    survey: Survey
    host: str | None = None
    verifies_fully: bool = False
    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        """Plan the restore. Raises NotAllowed, for example if there is quorum or no usable data."""
        refuse_if_restore_unfinished(context.list_runs())
        procedure = plan_quorum_restore(
            add_former_client_urls(self.survey, context.list_runs()),
            context.cluster.get_layout,
            procedure_id=context.make_run_id(KIND),
            stamp=format_name_timestamp(context.now),
            host=self.host,
            stores=[store.name for store in context.cluster.backup_locations.stores],
            earlier_revision=find_highest_recorded_revision(context.list_runs()),
            transfer_planner=TransferPlanner(context.cluster.runner, self.verifies_fully),
        )
        return replace(procedure, warning=Advice(advise_undo_first(context.list_runs()), procedure.warning))


def plan_quorum_restore(
    survey: Survey,
    layout_of: LayoutLookup,
    *,
    procedure_id: str,
    stamp: str,
    host: str | None = None,
    stores: Sequence[str] = (),
    earlier_revision: int = 0,
    transfer_planner: TransferPlanner | None = None,
) -> Procedure:
    """Plan the quorum restore on ``host``, by default on the one with the newest data.

    ``stamp`` becomes part of the names of moved files. Changes nothing. Raises NotAllowed.
    """
    view = survey.view
    require_restore_possible(view, survey.has_pacemaker)
    _require_lost_quorum(view)
    route = choose_survivor_route(survey, host)
    if host is None:  # the advice still offers the survivor, so that no older backup becomes the default
        require_no_later_restore(survey, route.survivor)
    alarm_warning = _warn_about_alarms(view, route.candidate.host.name)
    if alarm_warning:
        route = replace(route, risks=(*route.risks, _make_corruption_risk(route.candidate.host.name)))
    if route.uses_quorum_script:
        decision = _decide_quorum_script(survey, layout_of, route, stamp, earlier_revision)
        procedure = build(procedure_id, view.name, decision, route.reasons)
    else:
        restore = make_restore_decision(
            survey,
            layout_of,
            route.candidate,
            _describe_planned_snapshot(route, layout_of, view, stamp),
            stamp=stamp,
            stores=stores,
            earlier_revision=earlier_revision,
        )
        restore = replace(
            restore,
            from_survivor=True,
            fresh=FreshBackup(),
            lost=route.lost,
            accept=route.risks,
            moved_database=route.survivor.path if route.survivor.is_moved else "",
        )
        if transfer_planner:
            restore = transfer_planner.add_transfers(restore, is_suspect=not route.survivor.running)
        procedure = restore_plan.build(procedure_id, view.name, restore, (*route.reasons, restore.raising))
    targets = procedure.get_decision(RestoreTargets)
    require_client_url(targets.recovery)
    warning = format_restore_warning(survey, targets, advise_on_survey(survey))
    warning = f"{warning} {alarm_warning}".strip()
    return replace(procedure, warning=warning, unread=survey.unread_sources)


def _make_corruption_risk(host: str) -> AcceptableRisk:
    return AcceptableRisk(
        "corrupt",
        "Accept data that may be corrupt",
        f"etcd has raised CORRUPT, so the members' data differs. That of {host} may be the wrong one, "
        "and every member would copy it. A backup from before the alarm is safer.",
        f"trust the data of {host}",
    )


def _warn_about_alarms(view: ClusterView, host: str) -> str:
    """Return a warning if a member has reported CORRUPT, which every member's data holds."""
    statuses = filter(None, (endpoint.status.value for endpoint in view.endpoints))
    alarms = sorted({alarm for status in statuses for alarm in status.alarms})
    if "CORRUPT" not in alarms:  # the run clears NOSPACE itself
        return ""
    return Advice(
        f"The data has the alarm {join_with_and(alarms)}, so the run will stall once etcd has "
        f"started. If you trust the data of {host}, then run this in its etcd container:",
        ShellCommand("etcdctl alarm disarm"),
    )


def _require_lost_quorum(view: ClusterView) -> None:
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
            Advice(
                "Restore access to the unreachable control plane nodes, or power them off.",
                advise_on_connection(view, ""),
            ),
            code=Refusal.STALE_DATA,
        )
    if health.level is not HealthLevel.NO_QUORUM:
        raise NotAllowed(
            f"{view.name} has quorum, so a quorum restore would not help. {health.summary}",
            f"Replace a failed member ({format_key(WriteKey.REPLACE)}). "
            "Restore a backup only to undo a deletion.",
            code=Refusal.NOTHING_TO_DO,
        )


def _describe_planned_snapshot(
    route: SurvivorRoute, layout_of: LayoutLookup, view: ClusterView, stamp: str
) -> ChosenBackup:
    host, survivor = route.candidate.host.name, route.survivor
    layout = layout_of(host)
    path = get_database_path(f"{layout.resolve(layout.data)}/member")
    database = OldFile(host, path, survivor.size, survivor.revision)
    return describe_planned_backup(
        view, database, survivor.last_write_time, taken=view.now, origin=f"survivor-{stamp}"
    )


def _decide_quorum_script(
    survey: Survey, layout_of: LayoutLookup, route: SurvivorRoute, stamp: str, earlier_revision: int
) -> QuorumDecision:
    view, candidate = survey.view, route.candidate
    require_known_member_hosts(survey)
    return QuorumDecision(
        cluster=view.name,
        stamp=stamp,
        recovery=make_control_plane_node(survey, candidate.host, layout_of),
        others=list_other_nodes(survey, candidate.host, layout_of),
        waiting_pods=candidate.script.traits.containers,
        moved_manifests=candidate.script.stopped_manifests_directory,
        moved_data=candidate.script.old_data_directory,
        lost=route.lost,
        data_size=candidate.report.data_size or 0,
        highest_revision=survey.highest_revision,
        earlier_revision=max(earlier_revision, survey.data.highest_revision_of_any_cluster),
        unread_hosts=list_hosts(survey.data.unread),
        hosts_with_data=survey.hosts_with_data,
        accept=route.risks,
        guard=len(view.hosts) > 1,
        etcd_only=True,
        revision=route.survivor.revision,
        beside=tuple(host_view.name for host_view in view.hosts if can_move_data_out(view, host_view.name)),
        was_down=True,
    )


def build(
    procedure_id: str, cluster: str, decision: QuorumDecision, reasons: tuple[str, ...] = ()
) -> Procedure:
    title, source_row = describe_quorum_restore(decision)
    return make_restore_procedure(
        KIND, procedure_id, decision, title, (source_row,), make_quorum_restore_steps(decision), reasons
    )
