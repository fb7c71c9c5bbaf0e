"""Frees a full disk: deletes etcdtui's superseded data, and lists other large directories."""

from collections.abc import Sequence
from dataclasses import replace

from etcdtui.advice_text import Advice, attach_command
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.backups.locations import BackupCopy, Location, LocationKind
from etcdtui.model.backups.retention import MANUAL_REMOVAL_CAUTION
from etcdtui.model.cluster.probes.probe import MemberProbeResult
from etcdtui.model.cluster.storage.backup_inventory import list_own_backups
from etcdtui.model.cluster.storage.disk_contents import CONTENTS_LABEL, DiskContents, PathSize
from etcdtui.model.cluster.storage.disk_forecast import forecast_disk_space
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.openshift.host.disk_usage import (
    DiskUsage,
    build_remove_command,
    build_usage_script,
    parse_usage,
)
from etcdtui.procedures.backup.needed_copies import describe_needed_backups, find_needed_copies, get_copy_key
from etcdtui.procedures.backup.recent_backup import drop_unavailable_locations
from etcdtui.procedures.cluster_checks import refuse_unconfirmed_member_list
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred, precheck
from etcdtui.procedures.engine.procedure import (
    ClusterAccess,
    Condition,
    Gate,
    Goal,
    HostCommand,
    LabelledLines,
    ManualTask,
    Step,
    StepContext,
)
from etcdtui.procedures.host_query import query_host_state
from etcdtui.procedures.repair import member_checks
from etcdtui.procedures.repair.member_decision import RepairDecision
from etcdtui.procedures.states import GateKind
from etcdtui.procedures.typed_command import format_typed_command
from etcdtui.text import format_count, format_size, sanitize

DISK_USAGE_TIMEOUT = 40.0  # seconds
MAX_LISTED_DIRECTORIES = 5
REMINDER_INTERVAL = 600.0  # seconds between reminders while a step waits


def decide_disk_cleanup(
    cluster: ClusterAccess, probe: MemberProbeResult, decision: RepairDecision
) -> RepairDecision:
    """Add what can be deleted, and the other large directories, to the decision.

    Raises Unreachable and its subclasses.
    """
    lines = query_host_state(
        cluster, decision.host, build_usage_script(decision.layout), timeout=DISK_USAGE_TIMEOUT
    )
    usage = parse_usage(lines) if lines is not None else DiskUsage()
    deletable = find_superseded_data(cluster.view(), decision.host, usage.old_member_data)
    contents = usage.contents or DiskContents()
    other_directories = [
        entry
        for entry in contents.directories
        if not any(_contains_path(deletable_entry, entry) for deletable_entry in deletable)
    ]
    deletable_paths = tuple(entry.path for entry in deletable)
    argv = build_remove_command(decision.layout, deletable_paths) if deletable else ()
    return replace(
        decision,
        argv=argv,
        ours=deletable,
        largest=tuple(other_directories[:MAX_LISTED_DIRECTORIES]),
        is_partly_measured=contents.is_partial,
    )


def summarise_disk_repair(decision: RepairDecision) -> LabelledLines:
    """Say what fills the disk, and then how much of that etcdtui can free."""
    unlisted = (
        entry
        for entry in decision.ours
        if not any(_contains_path(other, entry) for other in decision.largest)
    )
    entries = sorted((*decision.largest, *unlisted), key=lambda entry: -entry.size)
    contents = DiskContents(tuple(entries), decision.is_partly_measured or not decision.largest)
    repair = f"You free space on {decision.host}. etcdtui deletes nothing"
    if decision.ours:
        total = format_size(sum(entry.size for entry in decision.ours))
        repair = f"Delete {total} of superseded data if you agree; you free the rest"
    return (CONTENTS_LABEL, contents.description), ("Repair", repair)


def _contains_path(parent: PathSize, entry: PathSize) -> bool:
    return parent.path == entry.path or entry.path.startswith(f"{parent.path}/")


def find_superseded_data(
    view: ClusterView, host: str, replaced_member_data: Sequence[PathSize]
) -> tuple[PathSize, ...]:
    """Return the data on the host that is safe to delete, largest first.

    That is the data of replaced members, if the cluster has quorum without them, and backups that have a
    verified copy off the cluster, except OpenShift's own and those that are still needed.
    """
    usages = list(replaced_member_data) if assess_cluster(view).health.quorum.has_majority else []
    copies = _list_duplicated_copies(view, host)
    needed_keys = {get_copy_key(entry.copy) for entry in find_needed_copies(view, copies)}
    usages += [
        PathSize(f"{file.directory}/{file.name}", file.size)
        for copy in copies
        if get_copy_key(copy) not in needed_keys
        for file in copy.file_set.files
    ]
    return tuple(sorted(usages, key=lambda usage: -usage.size))


def summarise_kept_backups(view: ClusterView, host: str) -> LabelledLines:
    """Say why backups stay although they have a copy off the cluster, or the user would delete them."""
    needed = find_needed_copies(view, _list_duplicated_copies(view, host))
    return tuple(("Kept", message) for message in describe_needed_backups(needed))


def _list_duplicated_copies(view: ClusterView, host: str) -> list[BackupCopy]:
    return [
        copy
        for backup in list_own_backups(drop_unavailable_locations(view))
        if backup.is_off_cluster and not backup.is_pre_update
        for copy in backup.copies
        if copy.location == Location(LocationKind.HOST, host)
    ]


def make_disk_steps(decision: RepairDecision) -> tuple[Step, ...]:
    free_space_step = _make_free_space_step(decision, decision.largest)
    superseded_data = decision.ours
    if superseded_data:
        return _make_delete_step(decision, superseded_data), free_space_step
    return (free_space_step,)


def make_disk_conditions(decision: RepairDecision, keys: frozenset[str]) -> tuple[Condition, ...]:
    return (
        member_checks.make_cause_condition(decision, keys),
        Condition("data is superseded", _check_still_superseded(decision, decision.ours), keys),
    )


def _format_usage_rows(usages: Sequence[PathSize]) -> LabelledLines:
    rows = tuple((format_size(usage.size), sanitize(usage.path)) for usage in usages[:MAX_LISTED_DIRECTORIES])
    hidden_count = len(usages) - MAX_LISTED_DIRECTORIES
    if hidden_count > 0:
        return (*rows, ("", f"and {format_count(hidden_count, 'more')}"))
    return rows


def _make_delete_step(decision: RepairDecision, deletable: Sequence[PathSize]) -> Step:
    total = format_size(sum(usage.size for usage in deletable))
    return Step(
        key="remove",
        title=f"Delete {total} of superseded data",
        explanation="Deletes the data of members that have since been replaced, "
        "and backups that have a verified "
        "copy off the cluster. This cannot be undone.",
        action=HostCommand(decision.argv),
        host=decision.host,
        gate=Gate(
            GateKind.CONFIRM,
            prompt=f"Delete {total} on {decision.host}?",
            facts=_format_usage_rows(deletable),
            command=format_typed_command(decision.argv),
            action="Delete",
        ),
        needs_screen=True,
        already_done=_check_disk_has_space(decision),
        cancel_note="The run stops. Files that were already deleted are gone; the rest are kept.",
        changes=(
            StepChange(
                "superseded data was deleted", host=decision.host, planned="superseded data is deleted"
            ),
        ),
    )


@precheck(Refusal.STATE_CHANGED)
def _check_still_superseded(
    context: StepContext, decision: RepairDecision, deletable: Sequence[PathSize]
) -> CheckResult:
    """Check that the data is still safe to delete: copies may have gone, or a restore may have begun."""
    replaced_prefix = f"{decision.layout.resolve(decision.layout.data)}-replaced-"
    replaced_member_data = [usage for usage in deletable if usage.path.startswith(replaced_prefix)]
    view = context.refresh_backup_listings(DISK_USAGE_TIMEOUT)
    if replaced_member_data and not assess_cluster(view).health.quorum.has_majority:
        return refuse_unconfirmed_member_list(view)
    safe_paths = {usage.path for usage in find_superseded_data(view, decision.host, replaced_member_data)}
    needed_paths = [usage.path for usage in deletable if usage.path not in safe_paths]
    if needed_paths:
        return CheckResult(
            False,
            f"{sanitize(needed_paths[0])} is needed after all: a restore may be using it, or its copy "
            "off the cluster is missing or damaged. Make a new plan.",
            code=Refusal.NO_BACKUP,
        )
    return CheckResult(True, "All of it is superseded.")


def _make_free_space_step(decision: RepairDecision, largest: Sequence[PathSize]) -> Step:
    directory_list = (
        ", ".join(f"{sanitize(usage.path)} {format_size(usage.size)}" for usage in largest) or "unknown"
    )
    return Step(
        key="room",
        title=f"Free space on {decision.host}",
        explanation=Advice(
            f"Largest directories: {directory_list}. Delete what you can, "
            f"but leave {decision.layout.data}/member "
            f"alone. {MANUAL_REMOVAL_CAUTION} The run continues as soon as there is enough space.",
            "" if largest else attach_command("To find them", "sudo du -xh /var", decision.host),
        ),
        action=ManualTask(),
        host=decision.host,
        already_done=_check_disk_has_space(decision),
        goal=Goal(_check_disk_has_space(decision), REMINDER_INTERVAL, needs_pod=False),
        cancel_note="The run stops waiting. Nothing on the disk is changed.",
    )


@deferred
def _check_disk_has_space(context: StepContext, decision: RepairDecision) -> CheckResult:
    """Check that the disk is no longer full or, if it was almost full, no longer running out of space."""
    probe = context.probe_member(decision.member, lambda progress: None)
    disk = probe.own_host.disk if probe.own_host else None
    if disk is None:
        return CheckResult(False, f"The disk of {decision.host} could not be read.")
    view = context.view()
    member_health = assess_cluster(view).health.find_member(decision.member)
    disk_space = None
    if member_health is not None and member_health.host is not None:
        disk_space = forecast_disk_space(view, member_health.host, disk)
    # etcd's log may report a full disk before df does, for example with a filesystem quota.
    is_full = disk.is_full or assess_cluster(view).diagnose(decision.member, probe).cause is Cause.DISK_FULL
    is_still_running_out = (
        decision.cause is Cause.DISK_ALMOST_FULL and disk_space is not None and disk_space.is_running_out
    )
    if is_full or is_still_running_out:
        return CheckResult(
            False, f"{format_size(disk.free)} of {format_size(disk.total)} is free on {sanitize(disk.path)}."
        )
    return CheckResult(True, f"{format_size(disk.free)} is free on {decision.host}.")
