"""The status command, which prints the cluster's health without opening the dashboard."""

from __future__ import annotations

import argparse
import json
from typing import TYPE_CHECKING

from etcdtui.cli.cluster import load_cluster_config
from etcdtui.cli.health.live_status import choose_findings, collect_live_view
from etcdtui.cli.options import EXIT_UNKNOWN, Commands, SharedOptions, suggest_log_file
from etcdtui.cli.saved_files import load_saved_files
from etcdtui.cli.terminal_output import print_warning, wrap_for_terminal
from etcdtui.model.sources.wait_limits import (
    ETCD_CONNECT_TIMEOUT,
    SOURCES_TIMEOUT,
)

if TYPE_CHECKING:
    from etcdtui.model.cluster.measurements.log_review import LogReview
    from etcdtui.model.cluster.view import ClusterView
    from etcdtui.monitoring.saved.loading import SavedCluster


def register(commands: Commands, shared: SharedOptions) -> None:
    """Add the ``status`` command."""
    command = commands.add_parser(
        "status",
        parents=[shared.cluster, shared.saved],
        description="Show the health of the cluster, the state of each member, and the current findings.",
        examples=(
            "etcdtui status",
            "etcdtui status --all",
            "etcdtui status --ssh core@masternode1 --json",
            "etcdtui status --from must-gather.tar.gz",
        ),
        codes={0: "healthy", 1: "degraded, or a member is about to fail", 2: "no quorum", 3: "unknown"},
    )
    command.add_argument(
        "--all",
        action="store_true",
        help="show one row for each cluster in clusters.toml, and exit with the worst code",
    )
    command.add_argument("--json", action="store_true", help="print JSON (see etcdtui help json)")
    command.add_argument(
        "--timeout",
        type=_parse_timeout,
        metavar="SECONDS",
        help=f"how long to wait for responses (default: {SOURCES_TIMEOUT:g}, "
        f"and up to {ETCD_CONNECT_TIMEOUT:g} for etcd or a slow host)",
    )
    command.add_argument(
        "--fail-on",
        choices=("warning", "critical"),
        help="exit with 1 only for a finding that is at least this severe, even if all members vote",
    )
    command.set_defaults(run=_run_status_command, error_exit_code=EXIT_UNKNOWN)


def _parse_timeout(argument: str) -> float:
    try:
        value = float(argument)
    except ValueError:
        value = 0.0
    if not 0 < value <= 600:
        raise argparse.ArgumentTypeError(f"{argument!r} is not a number of seconds between 0 and 600")
    return value


def _collect_live_view(options: argparse.Namespace) -> ClusterView:
    return collect_live_view(load_cluster_config(options), options.timeout, print_warning)


def _review_logs(saved: SavedCluster | None) -> LogReview | None:
    if saved is None or not saved.logs:
        return None
    if saved.view.origin and not saved.view.origin.has_hosts:
        return saved.view.log_review
    from etcdtui.monitoring.logs.overview import read_log_review
    from etcdtui.monitoring.logs.saved_logs import SavedLogReader

    # The view in etcdtui's own archive is a live one, which has no review.
    return read_log_review(SavedLogReader(saved.logs))


def _run_status_command(options: argparse.Namespace) -> int:
    """Print the status, and return its exit code."""
    from etcdtui.cli.health.status_text import choose_exit_code, format_status, status_to_json
    from etcdtui.model.assessment.assessment import assess_cluster

    if options.all:
        from etcdtui.cli.health.fleet import report_all_clusters

        return report_all_clusters(options)
    saved = load_saved_files(options)
    view = saved.view if saved else _collect_live_view(options)
    assessment = assess_cluster(view)
    exit_code = choose_exit_code(assessment, options.fail_on)
    if options.json:
        print(json.dumps({**status_to_json(assessment), "exit_code": exit_code}, indent=2))
    else:
        for line in format_status(assessment, choose_findings(options, assessment), _review_logs(saved)):
            print(wrap_for_terminal(line))
        connection_problem = view.api.problem or any(host.link.problem for host in view.hosts)
        if connection_problem and not saved and (log_hint := suggest_log_file()):
            print(f"  {log_hint}")
    return exit_code
