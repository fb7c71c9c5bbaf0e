"""The status command, which prints the cluster's health without opening the dashboard."""

from __future__ import annotations

import argparse
import json
import sys
import time
from functools import partial
from typing import TYPE_CHECKING

from etcdtui.advice_text import Advice
from etcdtui.cli.cluster import (
    load_cluster_config,
    make_cluster,
    print_probe_error,
    require_usable_kubeconfig,
)
from etcdtui.cli.options import EXIT_UNKNOWN, Commands, SharedOptions, suggest_log_file
from etcdtui.cli.saved_files import load_saved_files
from etcdtui.cli.terminal_output import wrap_for_terminal
from etcdtui.model.sources.wait_limits import (
    ETCD_CONNECT_TIMEOUT,
    SOURCES_TIMEOUT,
)
from etcdtui.text import sanitize

if TYPE_CHECKING:
    from etcdtui.model.assessment.assessment import Assessment
    from etcdtui.model.cluster.measurements.log_review import LogReview
    from etcdtui.model.cluster.view import ClusterView
    from etcdtui.model.findings.finding import Finding
    from etcdtui.monitoring.saved.loading import SavedCluster


def register(commands: Commands, shared: SharedOptions) -> None:
    """Add the ``status`` command."""
    command = commands.add_parser(
        "status",
        parents=[shared.cluster, shared.saved],
        description="Show the health of the cluster, the state of each member, and the current findings.",
        examples=(
            "etcdtui status",
            "etcdtui status --ssh core@masternode1 --json",
            "etcdtui status --from must-gather.tar.gz",
        ),
        codes={0: "healthy", 1: "degraded, or a member is about to fail", 2: "no quorum", 3: "unknown"},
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


def _has_saved_hosts(cluster: str) -> bool:
    """Return whether an earlier run saved the cluster's hosts."""
    from etcdtui.config.user import get_state_directory
    from etcdtui.monitoring.state_directory.saved_inventory import get_inventory_path, load_inventory

    return bool(load_inventory(get_inventory_path(get_state_directory(), cluster)).hosts)


def _collect_live_view(options: argparse.Namespace) -> ClusterView:
    """Wait for a confirmed verdict, and diagnose the members."""
    from etcdtui.monitoring.first_view import collect_status_view
    from etcdtui.monitoring.logged_delays import has_any_member_logged_delays

    config = load_cluster_config(options)
    require_usable_kubeconfig(config)
    limit = options.timeout
    if not (config.hosts or config.kubeconfig is not None or _has_saved_hosts(config.inventory_name)):
        name = sanitize(config.name)
        hint = f"Add one of them under [clusters.{name}] in clusters.toml."
        print(Advice(f"{name} has neither hosts nor a kubeconfig.", hint), file=sys.stderr)
        limit = 0.0  # nothing can respond, but a verdict is still needed
    cluster = make_cluster(config)
    cluster.extends_waits = not options.timeout
    cluster.start()
    try:
        check_logs = None if options.timeout else partial(has_any_member_logged_delays, cluster, time.time)
        return collect_status_view(cluster, limit, check_logs, print_probe_error)
    finally:
        cluster.close()


def _choose_findings(options: argparse.Namespace, assessment: Assessment) -> tuple[Finding, ...]:
    """Return the findings to print. A lab gets no advice to upgrade its etcd."""
    from etcdtui.lab.paths import is_lab_directory

    config = vars(options).get("config")
    if config is None or not is_lab_directory(config.parent):
        return assessment.findings
    from etcdtui.drill.lab_findings import collect_lab_findings

    return collect_lab_findings(assessment)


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

    saved = load_saved_files(options)
    view = saved.view if saved else _collect_live_view(options)
    assessment = assess_cluster(view)
    exit_code = choose_exit_code(assessment, options.fail_on)
    if options.json:
        print(json.dumps({**status_to_json(assessment), "exit_code": exit_code}, indent=2))
    else:
        for line in format_status(assessment, _choose_findings(options, assessment), _review_logs(saved)):
            print(wrap_for_terminal(line))
        connection_problem = view.api.problem or any(host.link.problem for host in view.hosts)
        if connection_problem and not saved and (log_hint := suggest_log_file()):
            print(f"  {log_hint}")
    return exit_code
