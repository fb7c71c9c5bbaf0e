"""The space command, which shows what takes up space in the running cluster or in a backup."""

import argparse
import json
import sys
import time
from collections.abc import Iterator
from dataclasses import asdict
from typing import Any

from etcdtui.cli.backup.automatic_fetch import fetch_if_missing
from etcdtui.cli.backup.last_backup import LAST_BACKUP_HELP, name_cluster_of, resolve_last_to_path
from etcdtui.cli.cluster import list_backup_directories, load_cluster_config
from etcdtui.cli.name_fields import names_to_json
from etcdtui.cli.options import Commands, SharedOptions
from etcdtui.cli.session import open_cluster
from etcdtui.cli.terminal_output import StatusLine, format_progress_bar, is_terminal, wrap_for_terminal
from etcdtui.model.cluster.storage.database_usage import SpaceUsage
from etcdtui.model.planning.space_report import DELETION_HEADING, SpaceReport
from etcdtui.model.sources.wait_limits import (
    STORES_GRACE_SECONDS,
)
from etcdtui.monitoring.readiness import are_locations_listed
from etcdtui.procedures.backup.local_backups import ReadProgress
from etcdtui.procedures.space import (
    add_growth,
    add_growth_since_last_backup,
    build_cluster_report,
    measure_snapshot_file,
)
from etcdtui.stores.search import open_backup
from etcdtui.text import sanitize

MAX_TABLE_ROWS = 10
PROGRESS_INTERVAL = 0.1  # seconds between progress updates


def register(commands: Commands, shared: SharedOptions) -> None:
    """Add the ``space`` command."""
    command = commands.add_parser(
        "space",
        parents=[shared.cluster, shared.json],
        description="Show which kinds, namespaces and keys take up space in the etcd database. Without "
        "BACKUP, read a snapshot of the running cluster, which is not kept.",
        examples=("etcdtui space", "etcdtui space --since 2025-03-14_020000"),
        codes={0: "the report was shown", 2: "the database could not be measured"},
    )
    command.add_argument(
        "backup",
        nargs="?",
        metavar="BACKUP",
        help=f"a file, archive, directory or time stamp, or {LAST_BACKUP_HELP}",
    )
    command.add_argument(
        "--since",
        metavar="BACKUP",
        help="show the growth since this backup (default for the cluster: the last local backup)",
    )
    command.set_defaults(run=_run_space_command)


class _ProgressLine(ReadProgress):
    def __init__(self) -> None:
        super().__init__()
        self.status_line = StatusLine(sys.stderr)
        self._printed_at = 0.0

    def update(self, label: str, done: int = 0, total: int = 0) -> None:
        now = time.monotonic()
        if now - self._printed_at >= PROGRESS_INTERVAL and is_terminal(sys.stderr):
            self._printed_at = now
            percent = min(100, done * 100 // max(total, 1))
            bar = format_progress_bar(percent, 100)
            self.status_line.update(f"  {bar} {percent} % of {sanitize(label, 60)}")


def _run_space_command(options: argparse.Namespace) -> int:
    progress = _ProgressLine()
    try:
        names, report = _make_report(options, progress)
    finally:
        progress.status_line.clear()
    if options.json:
        print(json.dumps({**names, **space_report_to_json(report)}, indent=2))
    else:
        print("\n".join(format_space_report(report)))
    return 0


def _make_report(options: argparse.Namespace, progress: ReadProgress) -> tuple[dict[str, str], SpaceReport]:
    """Measure the backup or the running cluster, and add the growth since the baseline, if there is one.

    Also return the fields that name the cluster.
    """
    # Measure the baseline first, so that a mistyped name fails before the cluster is put under load.
    baseline = _measure_backup(options.since, options, progress) if options.since is not None else None
    if options.backup is not None:
        report = SpaceReport(*_measure_backup(options.backup, options, progress))
        names = name_cluster_of(options.backup, options)
    else:
        with open_cluster(load_cluster_config(options)) as (cluster, _):
            cluster.wait(are_locations_listed, STORES_GRACE_SECONDS)
            report = build_cluster_report(cluster, progress)
            names = names_to_json(cluster.view())
            if baseline is None:
                return names, add_growth_since_last_backup(report, cluster.view(), progress)
    return names, add_growth(report, *baseline) if baseline else report


def _measure_backup(
    source: str, options: argparse.Namespace, progress: ReadProgress
) -> tuple[str, SpaceUsage]:
    """Return the display path of the backup's snapshot and its space usage."""
    fetch_if_missing(source, options)
    source = resolve_last_to_path(source, options)
    with open_backup(source, lambda: list_backup_directories(options, source)) as (backup, snapshot):
        return str(backup.display_path / snapshot.name), measure_snapshot_file(snapshot, progress)


def format_space_report(report: SpaceReport) -> Iterator[str]:
    yield sanitize(report.source, 4000)
    for label, value in report.list_totals():
        yield wrap_for_terminal(f"  {label:<15}{value}")
    if report.deletions:
        yield f"\n{DELETION_HEADING}:"
    for deletion in report.deletions:
        yield wrap_for_terminal(f"  {deletion.description}")
        if deletion.command:
            yield f"    {deletion.command}"
    for table in report.list_tables(MAX_TABLE_ROWS):
        yield from ("", table.title, f"{table.columns}  NAME", *table.rows)


def space_report_to_json(report: SpaceReport) -> dict[str, Any]:
    space = report.space
    return {
        "source": report.source,
        "size": space.file,
        "keys": space.keys,
        "live": space.live,
        "history": space.history,
        "overhead": space.overhead,
        "free": space.free,
        "smallest": space.size_after_defrag,
        "quota": report.quota,
        "days_left": report.days_left,
        "groups": [
            {
                "kind": group.kind,
                "namespace": group.namespace,
                "keys": group.keys,
                "live": group.live,
                "history": group.history,
            }
            for group in space.groups
        ],
        "largest": [{"key": entry.key, "size": entry.size} for entry in space.largest],
        "rewritten": [asdict(entry) for entry in space.rewritten],
        "since": report.since or None,
        "grown": [
            {
                "kind": entry.group.kind,
                "namespace": entry.group.namespace,
                "keys": entry.keys,
                "size": entry.size,
            }
            for entry in report.growth
        ],
        "too_large": [
            {"kind": entry.group.kind, "namespace": entry.group.namespace, "command": entry.command or None}
            for entry in report.deletions
        ],
    }
