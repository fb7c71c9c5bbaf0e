"""Decides how to restore the data from before a restore, once clients may have seen the restored etcd."""

from __future__ import annotations

import posixpath
import time
from collections.abc import Collection, Iterator
from contextlib import suppress
from dataclasses import replace

from etcdtui.errors import CommandFailed, NotAllowed
from etcdtui.guidance.current_hints import format_key
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.backups.host_files import DIRTY_MARKER
from etcdtui.model.backups.manifest import ManifestFile
from etcdtui.procedures.backup.verify_on_host import list_backup_directory
from etcdtui.procedures.engine.history import RunHistory
from etcdtui.procedures.engine.procedure import ClusterAccess
from etcdtui.procedures.engine.run_ids import format_name_timestamp
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.restore import selection
from etcdtui.procedures.restore.databases import get_database_path, read_database
from etcdtui.procedures.restore.decision import (
    ChosenBackup,
    ControlPlaneNode,
    OldData,
    OldFile,
    RestoreDecision,
    RestoreTargets,
)
from etcdtui.procedures.restore.earlier_runs import find_highest_recorded_revision
from etcdtui.procedures.restore.plan import (
    make_restore_decision,
    require_client_url,
    require_restore_possible,
)
from etcdtui.procedures.restore.survey import Survey
from etcdtui.procedures.restore.survey_data import is_host_reachable
from etcdtui.text import join_with_and


def find_old_data(
    cluster: ClusterAccess, restore: RestoreTargets, history: RunHistory, returned_hosts: Collection[str]
) -> OldData:
    """Find what is left of the data from before ``restore`` on the reachable hosts. Raises NotAllowed.

    On ``returned_hosts``, an abandoned undo has moved that data back, but has not started etcd.
    """
    reachable_hosts = {host.name for host in cluster.view().hosts if is_host_reachable(host)}
    nodes = [node for node in (restore.recovery, *restore.reachable_others) if node.host in reachable_hosts]
    copied_revision = history.get_step("safe").facts.get("revision") or 0
    databases: list[OldFile] = []
    archives = [OldFile(restore.recovery.host, restore.saved_resources)] if restore.recovery in nodes else []
    for node in nodes:
        databases += _iter_old_databases(cluster, restore, node, copied_revision, node.host in returned_hosts)
        for snapshot, archive in _iter_fresh_backups(cluster, restore, node):
            databases.append(snapshot)
            archives.append(archive)
    if not databases:
        raise _make_missing_data_error(restore, nodes)
    databases.sort(key=lambda database: -database.revision)
    last_revision = max(restore.highest_revision, copied_revision, databases[0].revision)
    return OldData(tuple(databases), tuple(archives), last_revision, restore.had_quorum)


def _iter_old_databases(
    cluster: ClusterAccess,
    restore: RestoreTargets,
    node: ControlPlaneNode,
    copied_revision: int,
    is_back: bool,
) -> Iterator[OldFile]:
    script_copy = f"{restore.moved_data}/member"
    if node == restore.recovery:
        directories = [restore.copied_data, script_copy]
    else:  # :leftovers may have moved it out of etcd's directory
        directories = [
            restore.get_moved_data_path(node),
            node.layout.build_old_data_path(f"restore-{restore.stamp}"),
        ]
    if is_back:
        directories.append(node.member_directory)
    for directory in dict.fromkeys(directories):
        path = get_database_path(directory)
        database = read_database(cluster, node, path)
        # Every restore uses the script's directory, so its name does not say whose data it holds.
        if database and (directory != script_copy or database.position.revision == copied_revision):
            yield OldFile(node.host, path, database.size, database.position.revision)


def _iter_fresh_backups(
    cluster: ClusterAccess, restore: RestoreTargets, node: ControlPlaneNode
) -> Iterator[tuple[OldFile, OldFile]]:
    """Yield the snapshot and the archive of each backup that the restore took on this host."""
    if not isinstance(restore, RestoreDecision) or node.host != restore.fresh.host:
        return
    directory = restore.fresh_backup_directory
    with suppress(CommandFailed):  # it was skipped or deleted
        for backup in list_backup_directory(cluster.runner(node.host), node.layout.sudo, directory).backups:
            if backup.snapshot is None or backup.resources is None:
                continue
            path = f"{directory}/{backup.snapshot.name}"
            if database := read_database(cluster, node, path):
                snapshot = OldFile(node.host, path, database.size, database.position.revision, is_backup=True)
                yield snapshot, OldFile(node.host, f"{directory}/{backup.resources.name}")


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
    context: PlanContext, survey: Survey, restore: RestoreTargets, old_data: OldData, restored_at: float
) -> tuple[RestoreDecision, tuple[str, ...]]:
    """Return the decision that restores ``old_data``, and the reasons for it. Raises NotAllowed."""
    require_restore_possible(survey.view, survey.has_pacemaker)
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
    # A host that has not joined the restored cluster is in no member list.
    old_urls = {node.host: node.client_url for node in (restore.recovery, *restore.others)}
    recovery = decision.recovery
    recovery = replace(recovery, client_url=recovery.client_url or old_urls.get(recovery.host, ""))
    require_client_url(recovery)
    lost = f"everything written since the restore at {backup.when}"
    decision = replace(decision, recovery=recovery, old_data=old_data, lost=lost, counted=False)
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
        snapshot=ManifestFile(f"snapshot_{backup_stamp}{DIRTY_MARKER}.db", source.size, ""),
        resources=ManifestFile(f"static_kuberesources_{backup_stamp}{DIRTY_MARKER}.tar.gz", 0, ""),
        host=source.host,
        directory=posixpath.dirname(source.path),
        origin=f"undo-{stamp}",
    )
