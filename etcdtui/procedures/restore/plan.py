"""Plans a restore from a backup, using the host's own cluster-restore.sh."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import ClassVar

from etcdtui.advice_text import Advice
from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.backups.host_files import group_files_into_sets
from etcdtui.model.cluster.etcd_versions import supports_revision_bump
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.storage.backup_inventory import get_cluster_identity
from etcdtui.model.cluster.storage.surviving_data import has_comparable_revisions
from etcdtui.model.cluster.topology import PACEMAKER, find_external_manager
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.planning.data_inventory import list_hosts
from etcdtui.model.planning.restore_advice import RestoreAdvice, describe_missing_ssh
from etcdtui.openshift import releases
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.engine.run_ids import format_name_timestamp
from etcdtui.procedures.move_aside import can_move_data_out
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.restore import host_choice, revision_bump, selection
from etcdtui.procedures.restore.acceptance import list_restore_risks
from etcdtui.procedures.restore.advice import advise_on_survey
from etcdtui.procedures.restore.decision import (
    ChosenBackup,
    ControlPlaneNode,
    RestoreDecision,
    RestoreTargets,
)
from etcdtui.procedures.restore.earlier_runs import (
    add_former_client_urls,
    advise_undo_first,
    find_highest_recorded_revision,
    refuse_if_restore_unfinished,
)
from etcdtui.procedures.restore.step_order import make_backup_restore_steps, make_restore_procedure
from etcdtui.procedures.restore.steps.missing_machines import list_machine_risks
from etcdtui.procedures.restore.steps.restart_ovn import summarize_ovn_restart
from etcdtui.procedures.restore.steps.safety_backup import choose_fresh_backup_host
from etcdtui.procedures.restore.surveying.own_hosts import has_left, is_surplus
from etcdtui.procedures.restore.surveying.survey import Survey, find_client_url, find_node_name
from etcdtui.procedures.restore.surveying.survey_data import is_host_reachable
from etcdtui.procedures.restore.transfers import TransferPlanner, summarize_host_verification
from etcdtui.text import format_number, join_with_and

KIND = "restore"
NO_API_WARNING = (
    "Neither a kubeconfig nor a host's oc can be used, so the run will stop when it waits for the API. "
    "You can then resume it with a kubeconfig."
)
LayoutLookup = Callable[[str], Layout]


@dataclass(frozen=True, slots=True)
class RestoreRequest:
    """A request to restore the backup with the stamp ``backup`` on ``host``.

    The defaults are the proposed backup and the best host.
    """

    survey: Survey
    backup: str | None = None
    host: str | None = None
    verifies_fully: bool = False
    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        refuse_if_restore_unfinished(context.list_runs())
        procedure = plan_restore(
            add_former_client_urls(self.survey, context.list_runs()),
            context.cluster.get_layout,
            procedure_id=context.make_run_id(KIND),
            stamp=format_name_timestamp(context.now),
            backup=self.backup,
            host=self.host,
            stores=[store.name for store in context.cluster.backup_locations.stores],
            earlier_revision=find_highest_recorded_revision(context.list_runs()),
            transfer_planner=TransferPlanner(context.cluster.runner, self.verifies_fully),
        )
        return replace(procedure, warning=Advice(advise_undo_first(context.list_runs()), procedure.warning))


def plan_restore(
    survey: Survey,
    layout_of: LayoutLookup,
    *,
    procedure_id: str,
    stamp: str,
    backup: str | None = None,
    host: str | None = None,
    stores: Sequence[str] = (),
    earlier_revision: int = 0,
    transfer_planner: TransferPlanner | None = None,
) -> Procedure:
    """Plan the restore of the backup with the time stamp ``backup`` on ``host``.

    The defaults are the proposed backup and the best host. ``stamp`` becomes part of the names of
    moved files. The backup taken at the end is uploaded to ``stores``. Changes nothing. Raises NotAllowed.
    """
    view = survey.view
    require_restore_possible(view, survey.has_pacemaker)
    selected_backup = selection.find_backup(view, backup)
    # Refuse an unsuitable backup before hosts are considered; the copy to use depends on the host.
    selection.choose_backup_files(view, selected_backup, recovery_host="")
    candidate, reasons = host_choice.choose_recovery_host(
        survey,
        selection.get_backup_file_sizes(selected_backup),
        selection.find_hosts_with_copy(selected_backup),
        host,
    )
    backup_files = selection.choose_backup_files(view, selected_backup, candidate.host.name)
    backup_files = selection.add_snapshot_version(view, selected_backup, backup_files)
    backup_files = selection.name_other_backups(view, selected_backup, backup_files)
    decision = make_restore_decision(
        survey,
        layout_of,
        candidate,
        backup_files,
        stamp=stamp,
        stores=stores,
        earlier_revision=earlier_revision,
        backup_etcd_version=selected_backup.manifest.etcd_version if selected_backup.manifest else "",
    )
    require_client_url(decision.recovery)
    if transfer_planner:
        decision = transfer_planner.add_transfers(decision)
    if decision.transfers.avoids_downloads and backup_files.source:
        backup_files = selection.choose_backup_files(
            view, selected_backup, candidate.host.name, prefers_host=True
        )
        backup_files = selection.name_other_backups(view, selected_backup, backup_files)
    newest = survey.data.newest_database
    decision = replace(
        decision,
        backup=backup_files,
        lost=selection.describe_data_loss(selected_backup, survey),
        accept=(
            *list_restore_risks(survey.data, selected_backup, backup_files),
            *decision.accept,
        ),
        counted=selected_backup.revision is not None and has_comparable_revisions(selected_backup, newest),
        identity=get_cluster_identity(view),
        newest_member_ids=newest.member_ids if newest else (),
    )
    advice = advise_on_survey(survey, (selected_backup,))
    warning = format_restore_warning(survey, decision, advice)
    return replace(
        build(procedure_id, view.name, decision, (*reasons, decision.raising)),
        warning=warning,
        unread=survey.unread_sources,
    )


def make_restore_decision(
    survey: Survey,
    layout_of: LayoutLookup,
    candidate: host_choice.RecoveryHostCandidate,
    backup_files: ChosenBackup,
    *,
    stamp: str,
    stores: Sequence[str],
    earlier_revision: int,
    backup_etcd_version: str = "",
) -> RestoreDecision:
    """Return the decision to restore these files, still without what the data loses. Raises NotAllowed."""
    view = survey.view
    require_known_member_hosts(survey)
    version = view.openshift.version or backup_files.version
    stops_only_etcd = not candidate.script.traits.stops_all_pods
    etcd_version = revision_bump.find_restore_etcd_version(view, backup_etcd_version)
    bump, bump_message = revision_bump.decide_revision_bump(
        candidate.script.traits.bump, candidate.host.name, etcd_version
    )
    return RestoreDecision(
        cluster=view.name,
        stamp=stamp,
        recovery=make_control_plane_node(survey, candidate.host, layout_of),
        others=list_other_nodes(survey, candidate.host, layout_of),
        backup=backup_files,
        waiting_pods=candidate.script.traits.containers,
        moved_manifests=candidate.script.stopped_manifests_directory,
        moved_data=candidate.script.old_data_directory,
        lost="",
        data_size=candidate.report.data_size or 0,
        highest_revision=survey.highest_revision,
        earlier_revision=max(
            earlier_revision,
            survey.data.highest_revision_of_any_cluster,
            revision_bump.estimate_lost_restore_revision(survey.data, candidate.script.old_data_directory),
        ),
        unread_hosts=list_hosts(survey.data.unread),
        hosts_with_data=survey.hosts_with_data,
        guard=len(view.hosts) > 1 and releases.get_release_features(version).has_quorum_guard is not False,
        etcd_only=stops_only_etcd,
        fresh=choose_fresh_backup_host(survey),
        newest=_find_newest_backup_stamp(candidate.host, layout_of(candidate.host.name)),
        stores=tuple(stores),
        bump=bump,
        raising=bump_message,
        etcd_without_bump=etcd_version if supports_revision_bump(etcd_version) is False else "",
        ovn=releases.choose_ovn_cleanup(version, candidate.script.traits.variant) or "",
        beside=tuple(host_view.name for host_view in view.hosts if can_move_data_out(view, host_view.name)),
        stops_all_pods_first=True,
        accept=(*candidate.risks, *list_machine_risks(view, backup_files.taken)),
        renames_unreadable_data=True,
        was_down=assess_cluster(view).health.level is HealthLevel.NO_QUORUM,
    )


def format_restore_warning(survey: Survey, decision: RestoreTargets, advice: RestoreAdvice) -> str:
    """Return the reasons against a restore."""
    api_warning = _warn_about_token(survey.view, decision) if survey.view.api_configured else NO_API_WARNING
    return Advice(api_warning, explain_why_not_recommended(advice))


def _warn_about_token(view: ClusterView, decision: RestoreTargets) -> str:
    """Warn if the backup may lack the user's token, and no host could stand in for it."""
    route = view.api_route
    is_from_backup = not decision.source.is_survivor
    if not (is_from_backup and route.uses_token) or (view.has_host_api and not route.restriction):
        return ""
    reason = route.restriction or ("none offers it" if route.allows_hosts else "host_api is false")
    return (
        "The restore ends your login if its token is newer than the backup, and no host's oc can stand in, "
        f"because {reason}. Have a kubeconfig with a client certificate ready to resume the run."
    )


def explain_why_not_recommended(advice: RestoreAdvice) -> str:
    """Return why a restore is not recommended and what to do instead, or "" if it is needed."""
    if advice.recommends_restore:
        return ""
    if not advice.alternatives:
        return advice.reason
    first_alternative = advice.alternatives[0]
    return f"{advice.reason} {first_alternative.title}."


def refuse_if_managed_elsewhere(view: ClusterView, pacemaker: bool) -> None:
    """Raise NotAllowed if another controller manages etcd and would work against a restore."""
    external_manager = PACEMAKER if pacemaker else find_external_manager(view)
    if external_manager is not None:
        raise NotAllowed(
            f"Cannot restore {view.name}: {external_manager.reason}.",
            external_manager.hint,
            code=Refusal.MANAGED_ELSEWHERE,
        )


def make_control_plane_node(survey: Survey, host: HostView, layout_of: LayoutLookup) -> ControlPlaneNode:
    """Return the host as it is recorded in a plan."""
    view = survey.view
    return ControlPlaneNode(
        host=host.name,
        node=find_node_name(view, host),
        layout=layout_of(host.name),
        client_url=find_client_url(view, host) or survey.former_client_urls.get(host.name, ""),
        reached=is_host_reachable(host),
        is_surplus=not is_host_reachable(host) and is_surplus(survey, host),
    )


def list_other_nodes(
    survey: Survey, recovery: HostView, layout_of: LayoutLookup
) -> tuple[ControlPlaneNode, ...]:
    hosts = (host for host in survey.view.hosts if host.name != recovery.name and not has_left(survey, host))
    return tuple(make_control_plane_node(survey, host, layout_of) for host in hosts)


def _find_newest_backup_stamp(host: HostView, layout: Layout) -> str:
    files = host.facts.value.backups if host.facts.value else ()
    directory = layout.resolve(layout.backups)
    backup_sets = group_files_into_sets(file for file in files if file.directory == directory)
    return max((backup_set.stamp for backup_set in backup_sets), default="")


def require_restore_possible(view: ClusterView, pacemaker: bool) -> None:
    """Raise NotAllowed if no restore of any kind can be planned."""
    refuse_if_managed_elsewhere(view, pacemaker)
    if not view.hosts:
        raise NotAllowed(
            "No control plane node is known, so their data and backups could not be looked for.",
            "Name any one of them with --ssh core@NODE.",
            code=Refusal.NO_HOST,
        )
    ssh_problem = describe_missing_ssh(view)
    if ssh_problem:  # a host would become unreachable once its API server stops
        raise NotAllowed(
            ssh_problem,
            Advice(
                "Plan the restore on a machine where SSH works, and copy a local backup's two files there. "
                "Or see what SSH needs here:",
                view.hints.format_cli_command("doctor"),
            ),
            code=Refusal.NEEDS_SSH,
        )


def require_known_member_hosts(survey: Survey) -> None:
    """Raise NotAllowed if the host of any member is unknown. One that never started has no data."""
    members = survey.view.members.value.members if survey.view.members.value else ()
    unstarted = {member.label for member in members if not member.started}
    hostless_members = [
        survivor.name for survivor in survey.survivors if not survivor.host and survivor.name not in unstarted
    ]
    if hostless_members:
        raise NotAllowed(
            f"The host of {join_with_and(hostless_members)} is unknown, "
            "so any etcd running there could not be stopped.",
            "List every control plane host in clusters.toml, including those that are gone.",
            code=Refusal.NO_HOST,
        )


def require_client_url(recovery: ControlPlaneNode) -> None:
    """Raise NotAllowed if the client URL of the recovery host's etcd is unknown."""
    if not recovery.client_url:
        raise NotAllowed(
            f"The client URL of etcd on {recovery.host} is unknown, because it is in no member list.",
            f"In clusters.toml, give {recovery.host} the name or address of its member, "
            "or choose another host.",
            code=Refusal.NO_HOST,
        )


def describe_quorum_restore(decision: RestoreTargets, moved_path: str = "") -> tuple[str, tuple[str, str]]:
    """Return the title of a plan that continues from a survivor, and the summary row about its data."""
    host = decision.recovery.host
    title = f"Restore the quorum of {decision.cluster_label} on {host}"
    source = f"{moved_path} on {host}" if moved_path else host
    return title, ("Data", f"from {source}, revision {format_number(decision.planned_revision)}")


def build(
    procedure_id: str, cluster: str, decision: RestoreDecision, reasons: tuple[str, ...] = ()
) -> Procedure:
    recovery_host, backup = decision.recovery.host, decision.backup
    title = f"Restore {decision.cluster_label} from the backup of {backup.when} on {recovery_host}"
    source_row = ("Backup", f"{backup.when}, {decision.backup_state}")
    if decision.source.is_survivor:
        title, source_row = describe_quorum_restore(decision, decision.moved_database)
    steps = make_backup_restore_steps(procedure_id, decision)
    source_rows = (source_row, ("Skipped", backup.skipped)) if backup.skipped else (source_row,)
    procedure = make_restore_procedure(KIND, procedure_id, decision, title, source_rows, steps, reasons)
    restarts = (*summarize_ovn_restart(steps), *revision_bump.summarize_client_restarts(decision))
    return replace(procedure, summary=(*procedure.summary, *summarize_host_verification(decision), *restarts))
