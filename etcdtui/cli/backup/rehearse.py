"""The rehearse command, which restores a backup into a temporary local etcd, often from a weekly timer."""

from __future__ import annotations

import argparse
import json
import sys
import threading
from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from etcdtui.advice_text import Advice
from etcdtui.cli.backup.automatic_fetch import fetch_if_missing
from etcdtui.cli.backup.last_backup import LAST_BACKUP_HELP, name_cluster_of, resolve_last_to_path
from etcdtui.cli.backup.verify_text import OUTCOME_SYMBOLS, format_check
from etcdtui.cli.cluster import list_backup_directories
from etcdtui.cli.options import Commands, SharedOptions, parse_local_path
from etcdtui.cli.signals import catch_signals
from etcdtui.cli.terminal_output import ColouredText, print_line, print_wrapped
from etcdtui.errors import Cancelled, ConfigError, DamagedBackup, EtcdTuiError
from etcdtui.guidance.step_text import commands_to_json
from etcdtui.text import sanitize

if TYPE_CHECKING:
    from etcdtui.cli.backup import prometheus_metrics
    from etcdtui.procedures.backup.rehearsal import RehearsalProgress, RehearsalResult
    from etcdtui.stores.search import SearchDirectories

EXIT_RESTORED, EXIT_NOT_RESTORED, EXIT_COULD_NOT_RUN = 0, 1, 2
EXIT_INTERRUPTED = 130  # the exit code that shells use for Ctrl-C
_EXIT_CODES = {"ok": EXIT_RESTORED, "failed": EXIT_NOT_RESTORED, "not applicable": EXIT_COULD_NOT_RUN}


def register(commands: Commands, shared: SharedOptions) -> None:
    """Add the ``rehearse`` command."""
    command = commands.add_parser(
        "rehearse",
        parents=[shared.cluster, shared.json, shared.metrics],
        description="Test a backup by restoring it into a temporary etcd on this machine and comparing the "
        "result with the snapshot. No cluster is touched.",
        examples=("etcdtui rehearse last",),
        codes={
            0: "the restored data matches the snapshot",
            1: "the restore failed, or the data does not match",
            2: "the rehearsal could not run",
        },
    )
    command.add_argument(
        "what",
        metavar="last|STAMP|DIR|FILE",
        help=f"a snapshot file, a directory, a time stamp from etcdtui backups, or {LAST_BACKUP_HELP}",
    )
    command.add_argument(
        "--etcd-dir", type=parse_local_path, metavar="DIR", help="use the etcd and etcdutl in this directory"
    )
    command.set_defaults(run=_run_rehearse_command)


def _run_rehearse_command(options: argparse.Namespace) -> int:
    from etcdtui.cli.backup import prometheus_metrics
    from etcdtui.etcd.snapshot.bbolt import DamagedDatabase
    from etcdtui.procedures.backup.rehearsal import make_rejected_result

    cluster_name = vars(options).get("cluster", "")
    failure_metrics = prometheus_metrics.format_failed_rehearsal_metrics(cluster_name)
    with prometheus_metrics.MetricsFile(options.metrics_file, failure_metrics) as metrics:
        names = name_cluster_of(options.what, options)
        cluster_name = names.get("cluster", cluster_name)
        metrics.failure_content = prometheus_metrics.format_failed_rehearsal_metrics(cluster_name)
        metrics.record_start(prometheus_metrics.REHEARSAL_START_METRIC, cluster_name)
        try:
            fetch_if_missing(options.what, options)
            source = resolve_last_to_path(options.what, options)
        except DamagedBackup as damage:
            result = make_rejected_result(Path(damage.source), DamagedDatabase(damage.message, damage.hint))
            if not options.json:
                _print_result(result)
            return _report_results([result], metrics, names, as_json=options.json)
        return rehearse_backups(
            source,
            lambda: list_backup_directories(options, options.what),
            options.etcd_dir,
            metrics,
            as_json=options.json,
            names=names,
        )


def rehearse_backups(
    source: str,
    get_directories: Callable[[], SearchDirectories],
    etcd_dir: Path | None,
    metrics: prometheus_metrics.MetricsFile,
    *,
    as_json: bool,
    names: Mapping[str, str] | None = None,
) -> int:
    """Rehearse the backups that ``source`` names and return the exit code.

    0: the restored data matches. 1: it does not. 2: the rehearsal could not run. With several backups the
    worst result counts, and 1 is worse than 2.

    Raises ConfigError if there is no such backup on this machine.
    """
    from etcdtui.child_processes import etcd_binaries
    from etcdtui.procedures.backup import rehearsal

    results: list[RehearsalResult] = []
    stop = threading.Event()
    with catch_signals(lambda _: stop.set()):  # after any other kind of exit, the reaper cleans up
        for path, display_path, error in _find_snapshots(source, get_directories):
            try:
                if error:
                    result = rehearsal.make_rejected_result(display_path, error)
                else:
                    result = rehearsal.rehearse_restore(
                        path,
                        lambda needed: etcd_binaries.find_rehearsal_binaries(needed, etcd_dir),
                        _make_progress_printer(as_json),
                        stop.is_set,
                    )
            except Cancelled as cancelled:
                print_line(f"etcdtui: {sanitize(cancelled.message)}", sys.stderr)
                return EXIT_INTERRUPTED
            if display_path != path:
                # The snapshot was extracted from an archive, and the manifest in there is not updated.
                result = replace(result, snapshot=display_path, manifest_note="")
            results.append(result)
            if not as_json:
                _print_result(result)
    if not results:
        raise ConfigError(
            f"{sanitize(source)} contains no snapshot.", "Specify a .db file or a backup directory."
        )
    return _report_results(results, metrics, names or {}, as_json=as_json)


def _report_results(
    results: list[RehearsalResult],
    metrics: prometheus_metrics.MetricsFile,
    names: Mapping[str, str],
    *,
    as_json: bool,
) -> int:
    """Write the JSON and the metrics, and return the exit code."""
    from etcdtui.cli.backup import prometheus_metrics

    if as_json:
        print(json.dumps({**names, "rehearsals": list(map(_result_to_json, results))}, indent=2))
    # Alerts select the cluster by name, which a damaged backup or one without a manifest does not give.
    labelled = [replace(result, cluster=names.get("cluster", result.cluster)) for result in results]
    metrics.write(prometheus_metrics.format_rehearsal_metrics(labelled))
    exit_codes = [_EXIT_CODES[rehearsed.outcome.value] for rehearsed in results]
    return EXIT_NOT_RESTORED if EXIT_NOT_RESTORED in exit_codes else max(exit_codes)


def _find_snapshots(
    source: str, get_directories: Callable[[], SearchDirectories]
) -> Iterator[tuple[Path, Path, EtcdTuiError | None]]:
    """Yield each snapshot with its display path and, if it cannot be read, the error.

    A snapshot that was extracted from an archive only exists until the next one is requested.
    """
    from etcdtui.stores.search import find_local_backups, open_archive

    for match in find_local_backups(source, get_directories):
        try:
            with open_archive(match) as backups:
                for backup in backups:
                    if backup.snapshot_path:
                        yield (
                            backup.snapshot_path,
                            backup.display_path / backup.snapshot_path.name,
                            backup.refusal,
                        )
        except EtcdTuiError as error:
            path = match.snapshot_path or match.directory
            yield path, path, error


def _make_progress_printer(as_json: bool) -> RehearsalProgress:
    """Return a callback that prints one line for each task, to standard error if the result is JSON."""
    current_task = ""

    def print_task(task: str, done: int, total: int) -> None:
        nonlocal current_task
        if task != current_task:
            current_task = task
            print_line(f"… {sanitize(task, 200)}", sys.stderr if as_json else sys.stdout)

    return print_task


def _print_result(result: RehearsalResult) -> None:
    print_line(sanitize(str(result.snapshot), 4000))
    for check in result.checks:
        print_wrapped(format_check(check))
    message = Advice(result.message, result.hint, result.manifest_note)
    symbol = OUTCOME_SYMBOLS.get(result.outcome.value, "–")
    print_wrapped(ColouredText("  ", symbol, f" {sanitize(message, 4000)} ({result.seconds:.1f} s)"))


def _result_to_json(result: RehearsalResult) -> dict[str, Any]:
    sha256 = result.verification.sha256 if result.verification else None
    return {
        "file": str(result.snapshot),
        "restored": {"ok": True, "failed": False}.get(result.outcome.value),
        "sentence": result.message,
        "hint": result.hint or None,
        **commands_to_json(result.hint),
        "etcd": result.etcd_version or None,
        "at": result.started_at,
        "seconds": round(result.seconds, 3),
        "sha256": sha256 or None,
        "kept": result.manifest_note or None,
        "checks": [
            {"name": check.name, "outcome": check.outcome.value, "sentence": check.message}
            for check in result.checks
        ],
    }
