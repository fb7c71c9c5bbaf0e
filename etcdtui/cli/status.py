"""The status command, which prints the cluster's health without opening the dashboard."""

from __future__ import annotations

import argparse
import json
import sys
import time
from dataclasses import replace
from functools import partial

from etcdtui.cli.cluster import load_cluster_config, make_cluster, print_probe_error
from etcdtui.cli.options import EXIT_UNKNOWN, Commands, SharedOptions, suggest_log_file
from etcdtui.cli.session import (
    DIAGNOSIS_TIMEOUT,
    ETCD_CONNECT_TIMEOUT,
    STORES_GRACE_SECONDS,
    wait_for_sources,
)
from etcdtui.terminal_output import wrap_for_terminal
from etcdtui.text import sanitize

DEFAULT_TIMEOUT = 6.0  # seconds to wait for sources


def register(commands: Commands, shared: SharedOptions) -> None:
    """Add the ``status`` command."""
    command = commands.add_parser(
        "status",
        parents=[shared.cluster],
        description="Show the health of the cluster, the state of each member, and the current findings.",
        examples=("etcdtui status", "etcdtui status --ssh core@masternode1 --json"),
        codes={0: "healthy", 1: "degraded", 2: "no quorum", 3: "unknown"},
    )
    command.add_argument("--json", action="store_true", help="print JSON (see etcdtui help json)")
    command.add_argument(
        "--timeout",
        type=_parse_timeout,
        metavar="SECONDS",
        help=f"how long to wait for responses (default: {DEFAULT_TIMEOUT:g}, "
        f"and up to {ETCD_CONNECT_TIMEOUT:g} for etcd)",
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
    from etcdtui.monitoring.saved_inventory import get_inventory_path, load_inventory

    return bool(load_inventory(get_inventory_path(get_state_directory(), cluster)).hosts)


def _run_status_command(options: argparse.Namespace) -> int:
    """Wait for a confirmed verdict, diagnose the members, print the status, and return the health level."""
    from etcdtui.cli.status_text import choose_exit_code, format_status, status_to_json
    from etcdtui.model.assessment.assessment import assess_cluster
    from etcdtui.model.cluster.health import HealthLevel
    from etcdtui.model.cluster.measurements.slowness import has_any_slow_read, needs_profiling
    from etcdtui.monitoring.diagnoses import diagnose_members
    from etcdtui.monitoring.logged_delays import has_any_member_logged_delays
    from etcdtui.monitoring.readiness import (
        CONFIRMATION_SECONDS,
        INVARIANTS_WAIT_TIMEOUT,
        METRICS_WAIT_TIMEOUT,
        are_invariants_checked,
        are_locations_listed,
        has_enough_metrics,
        is_verdict_confirmed,
    )
    from etcdtui.parallel import BackgroundCall, Value

    config = load_cluster_config(options)
    timeout = options.timeout or DEFAULT_TIMEOUT
    etcd_timeout = options.timeout or ETCD_CONNECT_TIMEOUT
    if not (config.hosts or config.kubeconfig is not None or _has_saved_hosts(config.inventory_name)):
        name = sanitize(config.name)
        hint = f"Add one of them under [clusters.{name}] in clusters.toml."
        print(f"{name} has neither hosts nor a kubeconfig. {hint}", file=sys.stderr)
        timeout = etcd_timeout = 0.0  # nothing can respond, but a verdict is still needed
    cluster = make_cluster(config)
    cluster.extends_waits = not options.timeout
    cluster.start()
    try:
        wait_for_sources(cluster, timeout, etcd_timeout)
        # A fault that comes and goes may be absent during these few seconds, but the logs remember it.
        log_check = None
        if not options.timeout:
            log_check = BackgroundCall(
                "reading the logs", partial(has_any_member_logged_delays, cluster, time.time)
            )
        stores_timeout = min(STORES_GRACE_SECONDS, options.timeout or STORES_GRACE_SECONDS)
        cluster.wait(are_locations_listed, stores_timeout)
        cluster.wait(has_enough_metrics, min(METRICS_WAIT_TIMEOUT, timeout))
        cluster.wait(are_invariants_checked, min(INVARIANTS_WAIT_TIMEOUT, etcd_timeout))
        wait_for_verdict = partial(
            cluster.wait,
            lambda latest_view: (
                is_verdict_confirmed(latest_view)
                and not assess_cluster(latest_view).health.needs_second_opinion
            ),
            CONFIRMATION_SECONDS,
        )
        view = wait_for_verdict()
        # For an unhealthy cluster, the probes take the profile.
        if (
            log_check is not None
            and assess_cluster(view).health.level is HealthLevel.HEALTHY
            and (needs_profiling(view) or has_any_slow_read(view) or log_check.wait() == Value(True))
        ):
            cluster.collect_profile()
            # The reads that were made meanwhile show whether the slowness lasts.
            view = wait_for_verdict()
        latest_view = diagnose_members(
            cluster, options.timeout or DIAGNOSIS_TIMEOUT, on_error=print_probe_error
        )
        # Take only the diagnoses from the newer view, so that the verdict stays the confirmed one.
        view = replace(view, probes=latest_view.probes, profile=latest_view.profile)
    finally:
        cluster.close()
    assessment = assess_cluster(view)
    exit_code = choose_exit_code(assessment, options.fail_on)
    if options.json:
        print(json.dumps({**status_to_json(assessment), "exit_code": exit_code}, indent=2))
    else:
        for line in format_status(assessment):
            print(wrap_for_terminal(line))
        connection_problem = view.api.problem or any(host.link.problem for host in view.hosts)
        if connection_problem and (log_hint := suggest_log_file()):
            print(f"  {log_hint}")
    return exit_code
