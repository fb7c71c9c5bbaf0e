"""The space command, which shows what takes up space in the running cluster or in a backup."""

from __future__ import annotations

import argparse
import json
import sys
import time
from collections.abc import Iterator
from dataclasses import asdict
from typing import Any

from etcdtui.cli.cluster import backup_folders, cluster_config
from etcdtui.cli.options import Commands, Shared
from etcdtui.cli.session import STORES, opened
from etcdtui.model.space import Space
from etcdtui.model.space_report import DELETE, SpaceReport
from etcdtui.monitoring.readiness import places_listed
from etcdtui.procedures.backup.inspect import ReadProgress
from etcdtui.procedures.space import add_growth, add_growth_since_last_backup, measure_file, report_cluster
from etcdtui.stores.search import open_backup
from etcdtui.terminal_output import Ticker, draw_bar, fitted, is_terminal
from etcdtui.text import clean

ROWS = 10
EVERY = 0.1  # seconds between progress updates


def register(commands: Commands, shared: Shared) -> None:
    """Add the ``space`` command."""
    command = commands.add_parser(
        "space",
        parents=[shared.where, shared.json],
        description="Show which kinds, namespaces and keys take up space in the etcd database. Without "
        "BACKUP, read a snapshot of the running cluster, which is not kept.",
        examples=("etcdtui space", "etcdtui space --since 2025-03-14_020000"),
        codes={0: "the report was shown", 2: "the database could not be measured"},
    )
    command.add_argument(
        "backup", nargs="?", metavar="BACKUP", help="a file, archive, directory or time stamp"
    )
    command.add_argument(
        "--since",
        metavar="BACKUP",
        help="show the growth since this backup (default for the cluster: the last local backup)",
    )
    command.set_defaults(run=_run)


class _ProgressLine(ReadProgress):
    def __init__(self) -> None:
        super().__init__()
        self.ticker, self._printed_at = Ticker(sys.stderr), 0.0

    def at(self, what: str, done: int = 0, total: int = 0) -> None:
        if (now := time.monotonic()) - self._printed_at >= EVERY and is_terminal(sys.stderr):
            self._printed_at = now
            percent = min(100, done * 100 // max(total, 1))
            self.ticker.over(f"  {draw_bar(percent, 100)} {percent} % of {clean(what, 60)}")


def _run(options: argparse.Namespace) -> int:
    look = _ProgressLine()
    try:
        report = _make_report(options, look)
    finally:
        look.ticker.wipe()
    print(json.dumps(as_json(report), indent=2) if options.json else "\n".join(as_lines(report)))
    return 0


def _make_report(options: argparse.Namespace, look: ReadProgress) -> SpaceReport:
    # Measure the baseline first, so that a mistyped name fails before the cluster is put under load.
    before = _measure_backup(options.since, options, look) if options.since is not None else None
    if options.backup is not None:
        report = SpaceReport(*_measure_backup(options.backup, options, look))
    else:
        with opened(cluster_config(options)) as (cluster, _):
            cluster.wait(places_listed, STORES)
            report = report_cluster(cluster, look)
            if before is None:
                return add_growth_since_last_backup(report, cluster.view(), look)
    return add_growth(report, *before) if before else report


def _measure_backup(what: str, options: argparse.Namespace, look: ReadProgress) -> tuple[str, Space]:
    """Return the display path of the backup's snapshot and its space usage."""
    with open_backup(what, lambda: backup_folders(options)) as (backup, snapshot):
        return str(backup.shown / snapshot.name), measure_file(snapshot, look)


def as_lines(report: SpaceReport) -> Iterator[str]:
    yield clean(report.source, 4000)
    for label, value in report.list_totals():
        yield fitted(f"  {label:<15}{value}")
    if report.deletions:
        yield f"\n{DELETE}:"
    for deletion in report.deletions:
        yield fitted(f"  {deletion.sentence}")
        if deletion.command:
            yield f"    {deletion.command}"
    for table in report.list_tables(ROWS):
        yield from ("", table.title, f"{table.columns}  NAME", *table.rows)


def as_json(report: SpaceReport) -> dict[str, Any]:
    space = report.space
    return {
        "source": report.source,
        "size": space.file,
        "keys": space.keys,
        "live": space.live,
        "history": space.history,
        "overhead": space.overhead,
        "free": space.free,
        "smallest": space.smallest,
        "quota": report.quota,
        "days_left": report.days_left,
        "groups": [
            {"kind": g.kind, "namespace": g.namespace, "keys": g.keys, "live": g.live, "history": g.history}
            for g in space.groups
        ],
        "largest": [{"key": one.key, "size": one.size} for one in space.largest],
        "rewritten": [asdict(one) for one in space.rewritten],
        "since": report.since or None,
        "grown": [
            {"kind": one.group.kind, "namespace": one.group.namespace, "keys": one.keys, "size": one.size}
            for one in report.grown
        ],
        "too_large": [
            {"kind": one.group.kind, "namespace": one.group.namespace, "command": one.command or None}
            for one in report.deletions
        ],
    }
