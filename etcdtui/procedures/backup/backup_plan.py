"""The plan for a backup.

The backup is taken on the best host, copied to this machine and fully verified. That answers whether a node
can reboot. It is then copied to a second node and to the stores, and old backups are pruned.
"""

import shlex
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, replace
from typing import ClassVar

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import NotAllowed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import choose_wording, format_cli_command, format_key
from etcdtui.guidance.hints import explain_hint
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.backups.host_files import group_files_into_sets
from etcdtui.model.backups.locations import LocationKind
from etcdtui.model.backups.retention import MANUAL_REMOVAL_CAUTION
from etcdtui.model.cluster.probes.api_outage import is_api_down_beside_etcd
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.planning.node_maintenance import check_take_down_any
from etcdtui.model.planning.rehearsals import RehearsalState, assess_rehearsals
from etcdtui.model.sources.poll_scope import PollScope
from etcdtui.openshift.paths import Layout
from etcdtui.openshift.script_errors import ETCDCTL_BUSY_ERROR
from etcdtui.procedures.backup import checks, host_selection, verified_copies
from etcdtui.procedures.backup.decision import BackupDecision, Retention
from etcdtui.procedures.backup.downloads import download
from etcdtui.procedures.backup.downloads.local_copy import make_local_copy_condition
from etcdtui.procedures.backup.forced_backup import FORCED_BACKUP_NOTE, build_forced_backup_script
from etcdtui.procedures.backup.prune_steps import BACKUPS_REMOVED, LISTING_TIMEOUT, Pruner
from etcdtui.procedures.backup.reboot_answer import REBOOT_STEP_TITLE, make_answer_step, probe_towards_end
from etcdtui.procedures.backup.script_errors import make_error_explainer
from etcdtui.procedures.backup.second_node import (
    choose_second_node,
    explain_missing_copy,
    get_copied_node,
    make_second_node_steps,
)
from etcdtui.procedures.backup.spare_copies import may_exceed_default
from etcdtui.procedures.backup.store_copies import make_upload_change, upload_to_store
from etcdtui.procedures.backup.transfer_times import (
    MIN_ESTIMATED_BYTES,
    add_transfer_times,
    summarise_transfer_times,
)
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.debug_pods import add_debug_pod_steps, get_debug_pod_node
from etcdtui.procedures.engine.deferred import deferred_work
from etcdtui.procedures.engine.procedure import (
    Condition,
    Gate,
    Goal,
    HostJob,
    LabelledLines,
    LocalWork,
    Procedure,
    ProgressFiles,
    Reporter,
    Step,
    StepContext,
)
from etcdtui.procedures.engine.remaining_tasks import RemainingTask, build_task_facts
from etcdtui.procedures.journal.writer import require_no_other_run
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.states import GateKind
from etcdtui.procedures.take_down import EarlyProbes, observe_for_take_down
from etcdtui.stores.backup_locations import BackupLocations
from etcdtui.text import format_size, join_with_and, sanitize

KIND = "backup"
SILENCE_TIMEOUT = 5.0  # seconds for a member that has missed a poll to answer again
TAKE_PHASE = "Take the backup"
SNAPSHOT_DIGEST_BYTES = 32  # the SHA-256 that is appended to the database in a snapshot

LayoutResolver = Callable[[str], Layout]


@dataclass(frozen=True, slots=True)
class BackupRequest:
    """A request to take a backup.

    It is taken on ``host`` (default: the best one) and uploaded to ``stores`` (default: all). With
    ``second_node``, it is also copied to a second control plane node (default: only if there is no store).
    If ``force`` is None, it is forced only while the API is down.
    """

    host: str | None = None
    stores: Sequence[str] | None = None
    second_node: bool | None = None
    force: bool | None = False
    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        """Plan the backup, including a debug pod if its host needs one.

        Raises NotAllowed if no backup can be taken now.
        """
        # Two backups at once would slow each other down.
        require_no_other_run(context.list_runs(), KIND, context.now)
        if (host := self.host) and host_selection.is_member_silent(context.view, host):
            # No other host can stand in, and one slow answer must not cost a nightly backup.
            view = context.cluster.wait(
                lambda view: not host_selection.is_member_silent(view, host), SILENCE_TIMEOUT
            )
            context = replace(context, view=view, now=view.now)
        locations = context.cluster.backup_locations
        second_node = self.second_node
        if second_node is None:
            # By default, a second node takes the place of a store if none is configured.
            second_node = self.stores is None and not locations.stores
        procedure = plan_backup(
            context.view,
            context.cluster.get_layout,
            locations,
            procedure_id=context.make_run_id(KIND),
            now=context.now,
            host=self.host,
            stores=self.stores,
            second_node=second_node,
            force=is_api_down_beside_etcd(context.view) if self.force is None else self.force,
        )
        decision = procedure.get_decision(BackupDecision)
        if decision.expected >= MIN_ESTIMATED_BYTES:
            decision = add_transfer_times(decision, context.cluster)
        has_slow_steps = bool(decision.second or decision.stores or decision.thin)
        runs_on_host = any(listing.location.on_host for listing in context.view.locations)
        decision = replace(decision, answers_early=has_slow_steps and not runs_on_host)
        procedure = replace(
            build(procedure.id, procedure.cluster, decision, procedure.reasons),
            summary=(*procedure.summary, *summarise_transfer_times(decision)),
        )
        return add_debug_pod_steps(procedure, context.view, (decision.host,))


def plan_backup(
    view: ClusterView,
    get_layout: LayoutResolver,
    locations: BackupLocations,
    *,
    procedure_id: str,
    now: float,
    host: str | None = None,
    stores: Sequence[str] | None = None,
    second_node: bool = False,
    force: bool = False,
    leaving_hosts: Collection[str] = (),
) -> Procedure:
    """Plan a backup of the cluster in ``view``. Raises NotAllowed.

    It is taken on ``host`` (default: the best one) and uploaded to ``stores`` (default: all). With
    ``second_node``, another node gets a copy if one is suitable. ``leaving_hosts`` are the last choice.
    """
    host_selection.require_backup_possible(view, forced=force)
    store_names = (
        [store.name for store in locations.stores] if stores is None else list(dict.fromkeys(stores))
    )
    for name in store_names:
        locations.get_store(name)  # raises NotAllowed if the store is not configured
    required_bytes = host_selection.compute_required_bytes(view)
    best, reasons = _choose_host(view, get_layout, required_bytes, host, leaving_hosts)
    layout = get_layout(best.host.name)
    status = best.health.status
    directory = layout.resolve(layout.backups)
    host_files = best.host.facts.value.backups if best.host.facts.value else ()
    existing_stamps = [
        backup.stamp
        for backup in group_files_into_sets(file for file in host_files if file.directory == directory)
    ]
    has_rule = any(not rule.is_empty for rule in locations.rules)
    decision = BackupDecision(
        host=best.host.name,
        layout=layout,
        need=required_bytes,
        expected=status.db_size + SNAPSHOT_DIGEST_BYTES if status else 0,
        in_use=status.db_in_use if status else 0,
        newest=max(existing_stamps, default=""),
        stores=tuple(store_names),
        thin=not force and (has_rule or may_exceed_default(view, best.host.name)),
        rules=Retention.from_locations(locations),
        forced=force,
        client_url=best.health.endpoint.url if force and best.health.endpoint else "",
    )
    if second_node:
        decision, reason = _add_second_node(decision, view, get_layout)
        reasons.append(reason)
    notes = (
        host_selection.describe_skipped_checks(view, best.host),
        "" if force else host_selection.describe_rollout_check(view),
        host_selection.describe_unhealthy_members(view),
        *host_selection.list_data_warnings(view),
    )
    reasons.extend(note for note in notes if note)
    procedure = build(procedure_id, view.name, decision, tuple(reasons))
    return replace(procedure, summary=_build_summary(view, best, decision))


def _add_second_node(
    decision: BackupDecision, view: ClusterView, get_layout: LayoutResolver
) -> tuple[BackupDecision, str]:
    """Add a second node to the decision, or the reason why there is none. Also return a message about it."""
    choice_or_reason = choose_second_node(view, get_layout, decision.need, decision.host)
    if isinstance(choice_or_reason, str):
        reason = choice_or_reason
        return replace(decision, no_second=reason), f"No second node gets a copy: {reason}."
    host, disk = choice_or_reason.host, choice_or_reason.disk
    message = f"{host.name} gets a copy: it has {format_size(disk.free)} free on {disk.path}."
    return replace(decision, second=host.name, second_pod=get_debug_pod_node(host)), message


def _build_summary(
    view: ClusterView, best: host_selection.BackupCandidate, decision: BackupDecision
) -> LabelledLines:
    """Return the lines above the plan's steps: the source, the destinations, and any known problems."""
    role = f" ({best.health.role})" if best.health.role else ""
    size_text = f", about {format_size(decision.expected)}" if decision.expected else ""
    destinations = [decision.second] if decision.second else []
    destinations += [f"“{name}”" for name in decision.stores]
    if destinations:
        destination_text = join_with_and(["this machine", *destinations])
    else:
        no_copy_reason = decision.no_second or "no store is configured"
        destination_text = f"this machine only: {no_copy_reason}"
    rows = [
        ("From", f"{decision.host}{role}{size_text}"),
        ("To", destination_text),
        ("Rollout", host_selection.summarise_rollout_state(view)),
    ]
    if decision.forced:
        rows.append(("Warning", FORCED_BACKUP_NOTE))
    if unhealthy_members := host_selection.list_unhealthy_members(view):
        rows.append(("Failed", join_with_and(unhealthy_members)))
    rows.extend(("Warning", warning) for warning in host_selection.list_data_warnings(view))
    rows.extend(("Store error", problem) for problem in find_store_problems(view, decision.stores))
    return tuple(rows)


def find_store_problems(view: ClusterView, names: Sequence[str]) -> list[str]:
    """Return the errors of those stores that cannot be listed, with their cures.

    The upload to them will fail, but the backup is still worth taking.
    """
    stores = (
        location_view for location_view in view.locations if location_view.location.kind is LocationKind.STORE
    )
    return [
        sanitize(Advice(store.copies.problem.message, store.copies.problem.hint), 1000)
        for store in stores
        if store.location.name in names and store.copies.problem
    ]


def _choose_host(
    view: ClusterView,
    get_layout: LayoutResolver,
    required_bytes: int,
    requested_host: str | None,
    leaving_hosts: Collection[str],
) -> tuple[host_selection.BackupCandidate, list[str]]:
    """Return the best host for the backup, and the sentences that explain the choice.

    With ``requested_host``, no other host is considered. Raises NotAllowed if no host is suitable.
    """
    hosts = [host for host in view.hosts if requested_host is None or host.name == requested_host]
    if not hosts:
        known_text = (
            f"the hosts are {join_with_and([host.name for host in view.hosts])}"
            if view.hosts
            else "no host is known"
        )
        problem = (
            f"{requested_host} is not a host of {view.name}"
            if requested_host
            else f"No host of {view.name} can be used"
        )
        raise NotAllowed(
            f"{problem}: {known_text}.",
            "List the control plane hosts in clusters.toml, or specify one with --ssh.",
            code=Refusal.BAD_REQUEST,
        )
    candidates: list[host_selection.BackupCandidate] = []
    unsuitable: list[host_selection.UnsuitableHost] = []
    for host in hosts:
        assessment = host_selection.assess_backup_source(view, host, get_layout(host.name), required_bytes)
        if isinstance(assessment, host_selection.UnsuitableHost):
            unsuitable.append(assessment)
        else:
            candidates.append(assessment)
    if not candidates:
        host_names = join_with_and([host.name for host in hosts])
        explanation = "; ".join(dict.fromkeys(rejected.reason for rejected in unsuitable))
        main = min(unsuitable, key=lambda rejected: rejected.obstacle)  # the one with the best hint
        hint = main.remedy or _suggest_remedy(main.obstacle, get_layout(hosts[0].name))
        has_different_data = main.obstacle is host_selection.HostObstacle.DIFFERENT_DATA
        code = Refusal.MEMBER_UNHEALTHY if has_different_data else Refusal.NO_HOST
        raise NotAllowed(f"No backup can be taken now. Checked {host_names}: {explanation}.", hint, code=code)
    staying = [c for c in candidates if c.host.name not in leaving_hosts and not c.is_arbiter]
    best = min(staying or candidates, key=lambda candidate: candidate.rank)
    best_layout = get_layout(best.host.name)
    directory = best_layout.resolve(best_layout.backups)
    other_candidates = [candidate for candidate in candidates if candidate is not best]
    reasons = host_selection.explain_host_choice(best, other_candidates, required_bytes, directory)
    reasons.extend(f"Ruled out: {rejected.reason}." for rejected in unsuitable)
    return best, reasons


def _suggest_remedy(obstacle: host_selection.HostObstacle, layout: Layout) -> str:
    match obstacle:
        case host_selection.HostObstacle.DIFFERENT_DATA:
            return Advice(
                "Back up from another member. To keep this member's data for analysis, run on its host:",
                ShellCommand(shlex.join(("sudo", layout.backup_script, "/home/core/diverged"))),
            )
        case host_selection.HostObstacle.DISK_SPACE:
            return Advice(
                f"Free space there, or set layout.backups to another disk. {MANUAL_REMOVAL_CAUTION} "
                "To remove the old backups that the hosts can spare:",
                format_cli_command("prune", "--yes"),
            )
        case host_selection.HostObstacle.ROOT_ACCESS:
            return "Give the login user passwordless sudo there, as OpenShift does for core."
        case host_selection.HostObstacle.SSH:
            return "Fix SSH access to one of the hosts first. The error is shown above."
        case host_selection.HostObstacle.SCRIPT:
            script = layout.backup_script
            return f"The etcd operator installs {script}. On other platforms, set layout.backup_script."
        case _:
            return "Fix one of these problems first, then try again."


def build(
    procedure_id: str, cluster: str, decision: BackupDecision, reasons: tuple[str, ...] = ()
) -> Procedure:
    probes, pruner = EarlyProbes(), Pruner(decision.rules)
    copy_steps = make_copy_steps(decision, probes)
    final_steps = _make_final_steps(cluster, decision, pruner, probes)
    steps = (*_make_host_steps(cluster, decision), *copy_steps, *final_steps)
    conditions = [
        Condition("host is suitable", checks.check_host_still_suitable(decision), frozenset({"take"})),
        make_local_copy_condition(download.resolve_backup_paths(decision), copy_steps),
    ]
    if decision.thin:
        conditions.append(pruner.make_condition("thin"))
    return Procedure(
        kind=KIND,
        id=procedure_id,
        cluster=cluster,
        title=f"Back up {cluster}",
        decision=decision,
        steps=steps,
        reasons=reasons,
        conditions=tuple(conditions),
        action="Force backup" if decision.forced else "Back up",
        noun="backup",
    )


def _make_host_steps(cluster: str, decision: BackupDecision) -> tuple[Step, ...]:
    """Make the steps that check the host, take the backup there, and check its two files."""
    host, directory, script = decision.host, decision.directory, decision.script
    command: tuple[str, ...] = (script, directory)
    if decision.forced:
        command = build_forced_backup_script(decision.layout, directory, decision.client_url)
    return (
        Step(
            key="check",
            title="Check cluster and host",
            explanation="The member's health, free disk space, clock and rollouts are checked again.",
            host=host,
            prechecks=(checks.check_host_still_suitable(decision), checks.check_root_access(decision)),
            skippable=False,
        ),
        Step(
            key="take",
            title=f"Take the backup on {host}",
            explanation="OpenShift's own script writes the snapshot and the static pod resources "
            f"to {directory}.",
            action=HostJob(
                (*decision.layout.sudo, *command),
                directory=decision.layout.resolve(decision.layout.jobs),
                progress_files=ProgressFiles(directory, "snapshot_"),
                expected_bytes=decision.expected or None,
                explain=make_error_explainer(host, directory, script),
                after_cancel=checks.check_no_leftover_files(decision),
                retry_on=ETCDCTL_BUSY_ERROR,
                repeatable=True,
            ),
            host=host,
            make_gate=checks.make_new_cluster_gate(cluster),
            needs_screen=True,
            prechecks=(checks.check_root_access(decision),),
            cancel_note="The script is stopped. The partial backup is unusable.",
            skippable=False,
            phase=TAKE_PHASE,
            changes=(StepChange(f"a backup is written to {directory}", host=host),),
        ),
        replace(make_check_files_step(decision), phase=TAKE_PHASE),
    )


def make_check_files_step(decision: BackupDecision) -> Step:
    """Make the step that checks both files on their host."""
    return Step(
        key="verify",
        title=f"Check both files on {decision.host}",
        explanation="The snapshot must match its checksum, and the resources archive must unpack.",
        host=decision.host,
        goal=Goal(
            checks.check_backup_on_host(decision), timeout=5.0, polls=PollScope.NOTHING, needs_pod=False
        ),
        skippable=False,
    )


def make_copy_steps(decision: BackupDecision, probes: EarlyProbes | None = None) -> tuple[Step, ...]:
    """Make the steps that turn a backup on a host into verified copies.

    They copy it to this machine, verify it, upload it, and write the manifests. With ``probes``, they also
    prepare the answer to whether a node can reboot.
    """
    host = decision.host
    resolve_paths = download.resolve_backup_paths(decision)
    copy, verify = download.download_backup_files(decision), download.verify_local_backup(resolve_paths)
    if probes:
        copy, verify = probe_towards_end(copy, probes), probe_towards_end(verify, probes)
    cancel_note = Advice(
        "Copied data is kept.", explain_hint(format_key(WriteKey.RESUME), "continues from there")
    )
    upload_steps = (
        Step(
            key=f"store {name}",
            title=f"Upload to “{name}”",
            explanation="This machine could be lost too. "
            f"The copy in “{name}” is compared with the local files.",
            action=LocalWork(upload_to_store(name, resolve_paths)),
            stores=(name,),
            cancel_note=cancel_note,
            is_optional=decision.answers_early,
            changes=(make_upload_change(name),),
        )
        for name in decision.stores
    )
    return (
        Step(
            key="bring",
            local_until="manifest",
            title="Copy to this machine",
            explanation=f"A backup kept only on {host} is lost if that host is. "
            "SHA-256 is compared on both sides.",
            action=LocalWork(copy),
            source_host=host,
            estimate=decision.download_seconds,
            cancel_note=cancel_note,
            skippable=False,
            changes=(),
        ),
        Step(
            key="prove",
            local_until="manifest",
            title="Verify the backup",
            explanation="Every page of the database is read: checksum, structure, revision, members, "
            "cluster.",
            action=LocalWork(verify),
            cancel_note=cancel_note,
            skippable=False,
            changes=(),
        ),
        *([make_answer_step(probes)] if probes and decision.answers_early else []),
        *make_second_node_steps(decision, resolve_paths),
        *upload_steps,
        Step(
            key="manifest",
            title="Write the manifest to every copy",
            explanation="The manifest tells a restore what was verified and where the copies are.",
            action=LocalWork(verified_copies.distribute_manifest(resolve_paths, decision)),
            stores=decision.stores,
            cancel_note=cancel_note,
            changes=(verified_copies.MANIFEST_WRITTEN,),
        ),
    )


def _make_final_steps(
    cluster: str, decision: BackupDecision, pruner: Pruner, probes: EarlyProbes
) -> tuple[Step, ...]:
    """Make the steps that prune old backups, if there may be any, and report the result."""
    prune_step = Step(
        key="thin",
        title="Remove old backups",
        explanation="The retention rules apply. The last verified backup is always kept.",
        action=LocalWork(pruner.remove_confirmed),
        gate=Gate(GateKind.CONFIRM, prompt="The backups to be removed are listed first.", optional=True),
        make_gate=pruner.make_gate,
        cancel_note="Backups that were already removed cannot be recovered.",
        changes=(BACKUPS_REMOVED,),
    )
    verdict_step = Step(
        key="verdict",
        title="Check copies and cluster again" if decision.answers_early else REBOOT_STEP_TITLE,
        explanation=f"Having a backup does not mean that {cluster} can tolerate a failure.",
        action=LocalWork(_report_verdict(decision, probes)),
        skippable=False,
        changes=(),
    )
    return (prune_step, verdict_step) if decision.thin else (verdict_step,)


@deferred_work
def _report_verdict(
    context: StepContext, report: Reporter, decision: BackupDecision, probes: EarlyProbes
) -> CheckResult:
    """Report where the copies of the backup are, and whether a node can safely be taken down now.

    If the doctor would ask for a rehearsal, that is the next step.
    """
    context.refresh_backup_listings(LISTING_TIMEOUT)
    view = observe_for_take_down(context, probes)
    safety = check_take_down_any(view)
    for verdict in safety.member_verdicts:
        report.log(verdict.message)
    manifest = verified_copies.load_run_manifest(context, decision)
    second_node = get_copied_node(decision, context)
    locations_text = verified_copies.describe_copy_locations(
        view, context.backup_locations, manifest, decision.stores, second_node
    )
    missing_copy_note = explain_missing_copy(decision, context)
    noun = "forced backup" if decision.forced else "backup"
    message = f"The {noun} is verified and {locations_text} {missing_copy_note}".rstrip()
    is_rehearsal_due = not decision.forced and assess_rehearsals(view) is not RehearsalState.CURRENT
    facts = build_task_facts(RemainingTask(_advise_rehearsal(), is_later=True)) if is_rehearsal_due else {}
    return CheckResult(True, f"{message} {safety.message}", facts)


def _advise_rehearsal() -> str:
    return choose_wording(
        "Rehearse it to test that it restores: open it in :backups, then press h.",
        Advice("To test that it restores, rehearse it:", format_cli_command("rehearse", "last")),
    )
