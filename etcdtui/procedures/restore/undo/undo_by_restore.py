"""Decides how to restore the data from before a restore, once clients may have seen the restored etcd."""

import time
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace

from etcdtui.advice_text import Advice, punctuate
from etcdtui.errors import CommandFailed, NotAllowed
from etcdtui.guidance.current_hints import format_key
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.cluster.storage.surviving_data import Survivor, format_backup_label, is_same_cluster
from etcdtui.model.planning.data_inventory import list_hosts
from etcdtui.procedures.backup.verify_on_host import list_backup_directory
from etcdtui.procedures.engine.debug_pods import list_reachable_hosts
from etcdtui.procedures.engine.history import RunHistory
from etcdtui.procedures.engine.procedure import ClusterAccess
from etcdtui.procedures.engine.run_ids import format_name_timestamp
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.restore import host_choice, step_keys
from etcdtui.procedures.restore.decision import (
    ControlPlaneNode,
    OldData,
    OldFile,
    RestoreDecision,
    RestoreTargets,
)
from etcdtui.procedures.restore.earlier_runs import (
    add_former_client_urls,
    find_highest_recorded_revision,
)
from etcdtui.procedures.restore.plan import (
    make_restore_decision,
    require_client_url,
    require_restore_possible,
)
from etcdtui.procedures.restore.selection import describe_planned_backup
from etcdtui.procedures.restore.step_facts import get_safety_copy, get_started_etcd
from etcdtui.procedures.restore.steps.raise_revision import START_FACT
from etcdtui.procedures.restore.surveying.databases import get_database_path, read_database
from etcdtui.procedures.restore.surveying.survey import Survey
from etcdtui.text import join_with_and


def iter_kept_data_locations(restore: RestoreTargets) -> Iterator[tuple[str, str]]:
    """Yield the hosts and directories, named after the run, in which it keeps the data that it found."""
    yield restore.recovery.host, restore.copied_data
    for node in restore.stopped_nodes:
        yield node.host, restore.get_moved_data_path(node)
        yield node.host, node.layout.build_old_data_path(f"restore-{restore.stamp}")  # after :leftovers


def find_old_data(
    cluster: ClusterAccess,
    survey: Survey,
    restore: RestoreTargets,
    history: RunHistory,
    other_locations: Sequence[tuple[str, str]],
) -> OldData:
    """Find what is left of the data from before ``restore`` on every reachable host. Raises NotAllowed.

    ``other_locations`` are hosts and directories to which other runs may have moved it.
    """
    reachable_hosts = list_reachable_hosts(cluster.view())
    nodes = {node.host: node for node in restore.stopped_nodes if node.host in reachable_hosts}
    copied_revision = get_safety_copy(history).revision
    backups = list(_iter_fresh_backups(cluster, restore, nodes))
    snapshots = {(snapshot.host, snapshot.path) for snapshot, _ in backups}
    locations = (*iter_kept_data_locations(restore), *other_locations)
    kept_paths = [
        *((host, get_database_path(directory)) for host, directory in locations),
        *sorted(snapshots),
    ]
    kept = [read_database(cluster, host, path) for host, path in dict.fromkeys(kept_paths) if host in nodes]
    strays = [entry for entry in survey.data.databases if (entry.host, entry.path) not in kept_paths]
    old_ids = _identify_old_cluster(kept, snapshots, restore.highest_revision)
    old_ids = old_ids or get_safety_copy(history).member_ids
    databases = [entry for entry in kept if entry.position and is_same_cluster(entry.member_ids, old_ids)]
    # Elsewhere, as on a host that was off, data may also be from long before the restore, or from after it.
    lowest = max((entry.revision for entry in databases), default=copied_revision or restore.highest_revision)
    start_revision = _find_start_revision(history)
    unreadable_hosts = () if old_ids else list_hosts(entry for entry in kept if entry.unreadable)
    if not old_ids:  # nothing shows which cluster was replaced, so only a member that was left alone counts
        stopped_hosts = {node.host for node in restore.stopped_nodes}
        strays = [
            entry
            for entry in strays
            if entry.unreadable or not (entry.is_moved or entry.host in stopped_hosts)
        ]
    databases += [
        entry
        for entry in strays
        if _is_from_old_cluster(entry, old_ids, start_revision)
        and (not entry.is_moved or entry.revision >= lowest)
    ]
    if not databases and unreadable_hosts:
        raise _make_unreadable_data_error(restore, unreadable_hosts)
    if not databases:
        raise _make_missing_data_error(restore, nodes.values())
    databases.sort(key=lambda entry: (entry.cannot_start, -entry.revision))
    files = tuple(
        OldFile(entry.host, entry.path, entry.size, entry.revision, (entry.host, entry.path) in snapshots)
        for entry in databases
    )
    archives = (OldFile(restore.recovery.host, restore.saved_resources), *(archive for _, archive in backups))
    return OldData(
        files,
        tuple(archive for archive in archives if archive.host in nodes),
        last_revision=max(restore.highest_revision, copied_revision, *(file.revision for file in files)),
        had_quorum=restore.had_quorum,
        unread_hosts=_list_unread_hosts(restore, kept, strays, databases),
        later_backup=_find_later_backup(survey, old_ids, files[0].revision),
        last_write_time=databases[0].last_write_time,
    )


def _find_later_backup(survey: Survey, old_ids: Sequence[int], revision: int) -> str:
    """Name a backup that is ahead of the old data, as when the only host that is left was off for days."""
    labels = (
        format_backup_label(backup, survey.view.now)
        for backup in survey.data.backups
        if backup.is_usable
        and (backup.revision or 0) > revision
        and is_same_cluster(backup.member_ids, old_ids)
    )
    return next(labels, "")


def _identify_old_cluster(
    kept: Sequence[Survivor], snapshots: Collection[tuple[str, str]], planned_revision: int
) -> Sequence[int]:
    """Return the members of the cluster that the restore replaced, or nothing if no kept data is readable.

    A host may have had data of an earlier cluster, even at a higher revision. The right cluster is that of
    the fresh backup, or else the one that is closest to the revision at which the restore was planned.
    """
    newest_first = sorted((entry for entry in kept if entry.position), key=lambda entry: -entry.revision)
    if not newest_first:
        return ()
    revision = planned_revision or newest_first[0].revision
    reference = min(
        newest_first,
        key=lambda entry: ((entry.host, entry.path) not in snapshots, abs(entry.revision - revision)),
    )
    return reference.member_ids


def _find_start_revision(history: RunHistory) -> int | None:
    """Return the revision at which the restored etcd started, if that was recorded."""
    recorded = (
        history.get_step(step_keys.RAISE_REVISION).facts.get(START_FACT),
        get_started_etcd(history).revision,
    )
    return min(filter(None, recorded), default=None)


def _is_from_old_cluster(database: Survivor, old_ids: Sequence[int], start_revision: int | None) -> bool:
    is_same = is_same_cluster(database.member_ids, old_ids)
    if is_same is False or not database.member_ids:
        return False
    if start_revision is None or (is_same and len(old_ids) > 1):
        return bool(is_same)
    return database.revision < start_revision  # a quorum restore keeps the ID of its survivor


def _list_unread_hosts(
    restore: RestoreTargets, kept: Sequence[Survivor], strays: Sequence[Survivor], found: Sequence[Survivor]
) -> tuple[str, ...]:
    """List the hosts whose old data could not be read, and may be newer than what was found."""
    read_hosts = {entry.host for entry in found if entry.revision >= restore.highest_revision}
    unread = [entry for entry in (*kept, *strays) if entry.unreadable and entry.host not in read_hosts]
    were_off = [node.host for node in restore.powered_off_others]
    if restore.had_quorum:  # it had every write of the hosts that were off
        unread = [entry for entry in unread if entry.host not in were_off]
    else:  # a member whose data is damaged may have been ahead
        old_data = (*kept, *(entry for entry in strays if entry.host in were_off))
        unread += [entry for entry in old_data if entry.is_unread]
    return tuple(list_hosts(unread))


def _iter_fresh_backups(
    cluster: ClusterAccess, restore: RestoreTargets, nodes: Mapping[str, ControlPlaneNode]
) -> Iterator[tuple[OldFile, OldFile]]:
    """Yield the snapshot and the archive of each backup that the restore took on one of these hosts."""
    if not isinstance(restore, RestoreDecision) or restore.fresh.host not in nodes:
        return
    host, directory = restore.fresh.host, restore.fresh_backup_directory
    with suppress(CommandFailed):  # it was skipped or deleted
        for backup in list_backup_directory(cluster.runner(host), nodes[host].layout.sudo, directory).backups:
            if backup.snapshot and backup.resources:
                snapshot = OldFile(host, f"{directory}/{backup.snapshot.name}", is_backup=True)
                yield snapshot, OldFile(host, f"{directory}/{backup.resources.name}")


def _make_missing_data_error(restore: RestoreTargets, searched: Collection[ControlPlaneNode]) -> NotAllowed:
    unreachable = join_with_and([node.host for node in restore.stopped_nodes if node not in searched])
    remedy = f"Move it back to {restore.copied_data} on {restore.recovery.host}"
    if unreachable:
        remedy = f"Restore SSH access to {unreachable}"
    return NotAllowed(
        f"No reachable host has the data from before {restore.description}.",
        Advice(f"{remedy}, or restore a backup:", punctuate(format_key(WriteKey.RESTORE))),
        code=Refusal.DATA_MISSING,
    )


def _make_unreadable_data_error(restore: RestoreTargets, hosts: Sequence[str]) -> NotAllowed:
    return NotAllowed(
        f"The data from before {restore.description} cannot be read on {join_with_and(hosts)}.",
        Advice(
            "Make it readable and try again, or restore a backup or other data:",
            punctuate(format_key(WriteKey.RESTORE)),
        ),
        code=Refusal.DATA_MISSING,
    )


def decide_second_restore(
    context: PlanContext, survey: Survey, old_data: OldData, restored_at: float
) -> tuple[RestoreDecision, tuple[str, ...]]:
    """Return the decision that restores ``old_data``, and the reasons for it. Raises NotAllowed."""
    require_restore_possible(survey.view, survey.has_pacemaker)
    survey = add_former_client_urls(survey, context.list_runs())
    stamp = format_name_timestamp(context.now)
    backup = describe_planned_backup(
        survey.view,
        old_data.databases[0],
        old_data.last_write_time,
        taken=restored_at,
        origin=f"undo-{stamp}",
    )
    candidate, reasons = host_choice.choose_recovery_host(
        survey, (backup.size, 0), frozenset({backup.host}), None
    )
    decision = make_restore_decision(
        survey,
        context.cluster.get_layout,
        candidate,
        backup,
        stamp=stamp,
        stores=[store.name for store in context.cluster.backup_locations.stores],
        earlier_revision=find_highest_recorded_revision(context.list_runs()),
    )
    require_client_url(decision.recovery)
    lost = f"everything written since the restore at {backup.when}"
    if old_data.later_backup and old_data.last_write_time:  # the restore may have brought those writes back
        last_write = time.strftime("%Y-%m-%d %H:%M", time.localtime(old_data.last_write_time))
        lost = f"everything written since {last_write}"
    decision = replace(decision, old_data=old_data, lost=lost, counted=False)
    return decision, (*reasons, decision.raising)
