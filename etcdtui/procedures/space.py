"""Measure what uses the space in the running cluster or in a backup, and what grew between the two.

These functions block.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Protocol

from etcdtui.errors import Cancelled, EtcdTuiError, NotAllowed
from etcdtui.etcd.snapshot.space_usage import measure_space
from etcdtui.etcd.snapshot.verify import verify_snapshot
from etcdtui.guidance.current_hints import get_hint_style
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.advice.database_growth import estimate_growth
from etcdtui.model.advice.space_advice import advise_deletions, find_lowest_quota
from etcdtui.model.advice.space_report import SpaceReport
from etcdtui.model.cluster.backup_inventory import get_cluster_identity
from etcdtui.model.cluster.database_usage import SpaceUsage, compare_groups
from etcdtui.model.cluster.health import assess_cluster_health
from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.backup.local_backups import ReadProgress, find_local_copy, require_local_snapshot


class Measurable(Protocol):
    def view(self) -> ClusterView: ...

    def measure_space(
        self, progress: Callable[[str, int, int], None], cancelled: Callable[[], bool], /
    ) -> SpaceUsage: ...


def measure_snapshot_file(path: Path, progress: ReadProgress) -> SpaceUsage:
    """Verify a snapshot, because a damaged one gives wrong numbers, and then measure it.

    Raises NotAllowed, DamagedDatabase, UnreadableDatabase, Cancelled.
    """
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
    return measure_space(
        path, lambda done, total: progress.update("the keys", done, total), progress.is_stopped
    )


def build_cluster_report(cluster: Measurable, progress: ReadProgress) -> SpaceReport:
    """Measure the running cluster and build its report. Raises like ``Cluster.measure_space``."""
    space = cluster.measure_space(progress.update, progress.is_stopped)
    view = cluster.view()
    rows = assess_cluster_health(view).members
    quota = find_lowest_quota(rows)
    days_left = estimate_growth(view, space.file, quota).days_left if quota else None
    return SpaceReport(view.name, space, quota, days_left, advise_deletions(space, rows))


def add_growth(report: SpaceReport, name: str, before: SpaceUsage) -> SpaceReport:
    return replace(report, since=name, growth=compare_groups(before, report.space))


def add_growth_since_last_backup(
    report: SpaceReport, view: ClusterView, progress: ReadProgress
) -> SpaceReport:
    """Add a comparison with the cluster's newest backup on this machine, if possible. Raises Cancelled."""
    own_backups = (
        candidate
        for candidate in view.known_backups
        if find_local_copy(candidate) and not candidate.is_foreign_to(get_cluster_identity(view))
    )
    backup = next(own_backups, None)
    if backup is None:
        return replace(report, comparison_error="no backup is on this machine")
    try:
        backup_usage = measure_snapshot_file(require_local_snapshot(backup), progress)
        return add_growth(report, backup.stamp, backup_usage)
    except Cancelled:
        raise
    except EtcdTuiError as error:
        return replace(report, comparison_error=error.message)
