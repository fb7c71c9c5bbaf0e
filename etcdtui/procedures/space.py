"""Measure what uses the space in the running cluster or in a backup, and what grew between the two.

These functions block.
"""

import gc
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Protocol

from etcdtui.errors import Cancelled, EtcdTuiError, NotAllowed
from etcdtui.etcd.snapshot.key_inventory import take_inventory
from etcdtui.etcd.snapshot.space_usage import measure_space
from etcdtui.etcd.snapshot.verify import verify_snapshot
from etcdtui.guidance.current_hints import get_hint_style
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.backups.locations import Backup
from etcdtui.model.cluster.storage.backup_inventory import is_from_other_cluster
from etcdtui.model.cluster.storage.database_growth import estimate_growth
from etcdtui.model.cluster.storage.database_usage import SpaceUsage, compare_groups
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.planning.space_advice import advise_deletions, find_lowest_quota
from etcdtui.model.planning.space_report import SpaceReport
from etcdtui.model.space.inventory import KeyInventory
from etcdtui.model.space.tree import SpaceTree, build_tree
from etcdtui.procedures.backup.local_backups import (
    ReadProgress,
    list_own_local_backups,
    require_local_snapshot,
)

TREE_PHASE = "the list of keys"


class Measurable(Protocol):
    def view(self) -> ClusterView: ...

    def measure_space(
        self, progress: Callable[[str, int, int], None], cancelled: Callable[[], bool], /
    ) -> SpaceUsage: ...


class Explorable(Protocol):
    def view(self) -> ClusterView: ...

    def take_inventory(
        self, progress: Callable[[str, int, int], None], cancelled: Callable[[], bool], /
    ) -> KeyInventory: ...


def measure_snapshot_file(path: Path, progress: ReadProgress) -> SpaceUsage:
    """Verify a snapshot, because a damaged one gives wrong numbers, and then measure it.

    Raises NotAllowed, DamagedDatabase, UnreadableDatabase, Cancelled.
    """
    _require_intact_snapshot(path, progress)
    return measure_space(path, partial(progress.update, "the keys"), progress.is_stopped)


def take_backup_inventory(backup: Backup, progress: ReadProgress) -> KeyInventory:
    """Verify the local copy of a backup, and list its keys. Raises like ``measure_snapshot_file``."""
    path = require_local_snapshot(backup)
    _require_intact_snapshot(path, progress)
    return take_inventory(path, partial(progress.update, f"the keys of {path.name}"), progress.is_stopped)


def _require_intact_snapshot(path: Path, progress: ReadProgress) -> None:
    verification = verify_snapshot(
        path,
        progress=lambda done, total: progress.update(path.name, done, total),
        cancelled=progress.is_stopped,
    )
    if verification.failed_checks or verification.facts is None:
        raise NotAllowed(
            verification.format_verdict(get_hint_style()),
            "Use the snapshot of another backup.",
            code=Refusal.BAD_BACKUP,
        )


def build_cluster_report(cluster: Measurable, progress: ReadProgress) -> SpaceReport:
    """Measure the running cluster and build its report. Raises like ``Cluster.measure_space``."""
    space = cluster.measure_space(progress.update, progress.is_stopped)
    return assess_space(space, cluster.view())


def assess_space(space: SpaceUsage, view: ClusterView) -> SpaceReport:
    """Build the report of the running cluster, with its quota and the advice on what to delete."""
    rows = assess_cluster(view).health.members
    quota = find_lowest_quota(rows)
    days_left = estimate_growth(view, space.file, quota).days_left if quota else None
    return SpaceReport(view.name, space, quota, days_left, advise_deletions(space, rows))


def add_growth(report: SpaceReport, name: str, before: SpaceUsage) -> SpaceReport:
    return replace(
        report,
        since=name,
        growth=compare_groups(before, report.space),
        file_growth=report.space.file - before.file,
    )


def list_baselines(view: ClusterView, before: Backup | None = None) -> list[Backup]:
    """List the cluster's backups on this machine, newest first. With ``before``, only older ones."""
    backups = list_own_local_backups(view)
    if before is None:
        return backups
    if is_from_other_cluster(view, before):
        return []
    return [backup for backup in backups if (backup.taken_at or 0.0) < (before.taken_at or 0.0)]


def add_growth_since_last_backup(
    report: SpaceReport, view: ClusterView, progress: ReadProgress
) -> SpaceReport:
    """Add a comparison with the cluster's newest backup on this machine, if possible. Raises Cancelled."""
    backup = next(iter(list_baselines(view)), None)
    if backup is None:
        return replace(report, comparison_error="no backup is on this machine")
    try:
        backup_usage = measure_snapshot_file(require_local_snapshot(backup), progress)
        return add_growth(report, backup.stamp, backup_usage)
    except Cancelled:
        raise
    except EtcdTuiError as error:
        return replace(report, comparison_error=error.message)


@dataclass(frozen=True, slots=True, eq=False)
class Exploration:
    """A measured database as the explorer shows it. The growth is measured against ``baseline``."""

    report: SpaceReport
    inventory: KeyInventory
    tree: SpaceTree
    baseline: Backup | None = None


def explore_cluster(cluster: Explorable, progress: ReadProgress) -> Exploration:
    """Measure the running cluster. Raises like ``Cluster.take_inventory``."""
    inventory = cluster.take_inventory(progress.update, progress.is_stopped)
    return Exploration(
        assess_space(inventory.space, cluster.view()), inventory, _build_tree(inventory, None, progress)
    )


def explore_backup(backup: Backup, progress: ReadProgress) -> Exploration:
    """Measure the local copy of a backup. Raises like ``measure_snapshot_file``."""
    inventory = take_backup_inventory(backup, progress)
    return Exploration(
        SpaceReport(backup.stamp, inventory.space), inventory, _build_tree(inventory, None, progress)
    )


def add_baseline(exploration: Exploration, baseline: Backup, progress: ReadProgress) -> Exploration:
    """Add the growth since a backup. Raises like ``measure_snapshot_file``."""
    earlier = take_backup_inventory(baseline, progress)
    report = add_growth(exploration.report, baseline.stamp, earlier.space)
    return Exploration(
        report, exploration.inventory, _build_tree(exploration.inventory, earlier, progress), baseline
    )


def _build_tree(inventory: KeyInventory, baseline: KeyInventory | None, progress: ReadProgress) -> SpaceTree:
    progress.update(TREE_PHASE)
    tree = build_tree(inventory, baseline)
    gc.collect()  # so many new objects make a full collection due, which would otherwise delay a later key
    return tree
