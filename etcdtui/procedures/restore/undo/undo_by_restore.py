"""Decides how to restore the data from before a restore, once clients may have seen the restored etcd."""

from __future__ import annotations

import posixpath
import time
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace

from etcdtui.errors import CommandFailed, NotAllowed
from etcdtui.guidance.current_hints import format_key
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.backups.manifest import ManifestFile
from etcdtui.model.cluster.surviving_data import DataPosition
from etcdtui.procedures.backup.verify_on_host import list_backup_directory
from etcdtui.procedures.engine.debug_pods import list_reachable_hosts
from etcdtui.procedures.engine.history import RunHistory
from etcdtui.procedures.engine.procedure import ClusterAccess
from etcdtui.procedures.engine.run_ids import format_name_timestamp
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.restore import selection
from etcdtui.procedures.restore.databases import get_database_path, is_same_cluster, read_database
from etcdtui.procedures.restore.decision import (
    ChosenBackup,
    ControlPlaneNode,
    OldData,
    OldFile,
    RestoreDecision,
    RestoreTargets,
)
from etcdtui.procedures.restore.earlier_runs import add_former_client_urls, find_highest_recorded_revision
from etcdtui.procedures.restore.plan import (
    make_restore_decision,
    require_client_url,
    require_restore_possible,
)
from etcdtui.procedures.restore.survey import Survey
from etcdtui.text import join_with_and


def iter_kept_data_locations(restore: RestoreTargets) -> Iterator[tuple[str, str]]:
    """Yield the hosts and directories, named after the run, in which it keeps the data that it found."""
    yield restore.recovery.host, restore.copied_data
    for node in restore.stopped_nodes:
        yield node.host, restore.get_moved_data_path(node)
        yield node.host, node.layout.build_old_data_path(f"restore-{restore.stamp}")  # after :leftovers


def find_old_data(
    cluster: ClusterAccess,
    restore: RestoreTargets,
    history: RunHistory,
    other_locations: Sequence[tuple[str, str]],
) -> OldData:
    """Find what is left of the data from before ``restore`` on the reachable hosts. Raises NotAllowed.

    ``other_locations`` are hosts and directories to search besides the restore's own.
    """
    reachable_hosts = list_reachable_hosts(cluster.view())
    nodes = {node.host: node for node in restore.stopped_nodes if node.host in reachable_hosts}
    copied_revision = history.get_step("safe").facts.get("revision") or 0
    script_copy = OldFile(restore.recovery.host, get_database_path(f"{restore.moved_data}/member"))
    backups = list(_iter_fresh_backups(cluster, restore, nodes))
    locations = (*iter_kept_data_locations(restore), *other_locations)
    files = [OldFile(host, get_database_path(directory)) for host, directory in dict.fromkeys(locations)]
    positions: dict[OldFile, DataPosition] = {}
    for file in (*files, script_copy, *(snapshot for snapshot, _ in backups)):
        database = read_database(cluster, nodes[file.host], file.path) if file.host in nodes else None
        # Every restore uses the script's directory, so its name does not say whose data it holds.
        if database and (file != script_copy or database.position.revision == copied_revision):
            positions[replace(file, size=database.size, revision=database.position.revision)] = (
                database.position
            )
    if not positions:
        raise _make_missing_data_error(restore, nodes.values())
    databases = _rank_databases(positions, restore.highest_revision)
    archives = (OldFile(restore.recovery.host, restore.saved_resources), *(archive for _, archive in backups))
    return OldData(
        databases,
        tuple(archive for archive in archives if archive.host in nodes),
        last_revision=max(restore.highest_revision, copied_revision, databases[0].revision),
        had_quorum=restore.had_quorum,
    )


def _rank_databases(positions: Mapping[OldFile, DataPosition], planned_revision: int) -> tuple[OldFile, ...]:
    """Return the databases of the cluster that the restore replaced, newest first.

    A host may have had data of an earlier cluster, even at a higher revision. The right cluster is that of
    the fresh backup, or else the one that is closest to the revision at which the restore was planned.
    """
    newest_first = sorted(positions, key=lambda file: -file.revision)
    revision = planned_revision or newest_first[0].revision
    reference = min(newest_first, key=lambda file: (not file.is_backup, abs(file.revision - revision)))
    members = positions[reference].members
    return tuple(file for file in newest_first if is_same_cluster(positions[file].members, members))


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
        f"{remedy}, or restore a backup: {format_key(WriteKey.RESTORE)}.",
        code=Refusal.DATA_MISSING,
    )


def decide_second_restore(
    context: PlanContext, survey: Survey, old_data: OldData, restored_at: float
) -> tuple[RestoreDecision, tuple[str, ...]]:
    """Return the decision that restores ``old_data``, and the reasons for it. Raises NotAllowed."""
    require_restore_possible(survey.view, survey.has_pacemaker)
    survey = add_former_client_urls(survey, context.list_runs())
    stamp = format_name_timestamp(context.now)
    backup = _describe_planned_backup(old_data.databases[0], restored_at, stamp)
    candidate, reasons = selection.choose_recovery_host(survey, (backup.size, 0), frozenset(), None)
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
    decision = replace(decision, old_data=old_data, lost=lost, counted=False)
    return decision, (*reasons, decision.raising)


def _describe_planned_backup(source: OldFile, restored_at: float, stamp: str) -> ChosenBackup:
    """Describe the backup that the run makes. Its digests and its number of keys are not known yet."""
    backup_stamp = time.strftime("%Y-%m-%d_%H%M%S", time.gmtime(restored_at))
    return ChosenBackup(
        stamp=backup_stamp,
        taken=restored_at,
        when=time.strftime("%Y-%m-%d %H:%M", time.localtime(restored_at)),
        revision=source.revision,
        live_keys=0,
        version="",
        # The script accepts these names, but they are not listed or pruned as backups.
        snapshot=ManifestFile("snapshot_old.db", source.size, ""),
        resources=ManifestFile("static_kuberesources_old.tar.gz", 0, ""),
        host=source.host,
        directory=posixpath.dirname(source.path),
        origin=f"undo-{stamp}",
    )
