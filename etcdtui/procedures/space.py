"""Measure what uses the space in the running cluster or in a backup, and what grew between the two.

These functions block.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Protocol

from etcdtui.errors import Cancelled, EtcdTuiError, NotAllowed
from etcdtui.etcd.snapshot.space import measure_space
from etcdtui.etcd.snapshot.verify import prove
from etcdtui.model.advice.database_growth import growth
from etcdtui.model.advice.space import advise_deletions, find_lowest_quota
from etcdtui.model.cluster.backup_inventory import identity_of
from etcdtui.model.cluster.health import judge
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.space import Space, compare_groups
from etcdtui.model.space_report import SpaceReport
from etcdtui.procedures.backup.inspect import ReadProgress, copy_here, snapshot_here
from etcdtui.refusals import Refusal


class Measurable(Protocol):
    def view(self) -> ClusterView: ...

    def measure_space(
        self, progress: Callable[[str, int, int], None], cancelled: Callable[[], bool], /
    ) -> Space: ...


def measure_file(path: Path, look: ReadProgress) -> Space:
    """Verify a snapshot, because a damaged one gives wrong numbers, and then measure it.

    Raises NotAllowed, Damaged, Unreadable, Cancelled.
    """
    proof = prove(path, progress=lambda done, total: look.at(path.name, done, total), cancelled=look.stopped)
    if proof.failed or proof.facts is None:
        raise NotAllowed(proof.verdict, "Use the snapshot of another backup.", code=Refusal.BAD_BACKUP)
    return measure_space(path, lambda done, total: look.at("the keys", done, total), look.stopped)


def report_cluster(cluster: Measurable, look: ReadProgress) -> SpaceReport:
    """Measure the running cluster and build its report. Raises like ``Cluster.measure_space``."""
    space = cluster.measure_space(look.at, look.stopped)
    view = cluster.view()
    rows = judge(view).members
    quota = find_lowest_quota(rows)
    days_left = growth(view, space.file, quota).days_left if quota else None
    return SpaceReport(view.name, space, quota, days_left, advise_deletions(space, rows))


def add_growth(report: SpaceReport, name: str, before: Space) -> SpaceReport:
    return replace(report, since=name, grown=compare_groups(before, report.space))


def add_growth_since_last_backup(report: SpaceReport, view: ClusterView, look: ReadProgress) -> SpaceReport:
    """Add a comparison with the cluster's newest backup on this machine, if possible. Raises Cancelled."""
    own = (one for one in view.known_backups if copy_here(one) and not one.foreign(identity_of(view)))
    backup = next(own, None)
    if backup is None:
        return replace(report, not_compared="no backup is on this machine")
    try:
        return add_growth(report, backup.stamp, measure_file(snapshot_here(backup), look))
    except Cancelled:
        raise
    except EtcdTuiError as error:
        return replace(report, not_compared=error.message)
