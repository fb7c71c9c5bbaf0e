"""The status command, which prints the cluster's health without opening the dashboard."""

from __future__ import annotations

import argparse
import json
import sys
from dataclasses import replace

from etcdtui.cli.cluster import cluster_config, cluster_of
from etcdtui.cli.options import UNKNOWN, Commands, Shared, offer_log
from etcdtui.cli.session import DIAGNOSIS, LONGEST, STORES, await_sources
from etcdtui.terminal_output import fitted
from etcdtui.text import clean

PATIENCE = 6.0  # seconds to wait for sources


def register(commands: Commands, shared: Shared) -> None:
    """Add the ``status`` command."""
    command = commands.add_parser(
        "status",
        parents=[shared.where],
        description="Show the health of the cluster, the state of each member, and the current findings.",
        examples=("etcdtui status", "etcdtui status --ssh core@masternode1 --json"),
        codes={0: "healthy", 1: "degraded", 2: "no quorum", 3: "unknown"},
    )
    command.add_argument("--json", action="store_true", help="print JSON (see etcdtui help json)")
    command.add_argument(
        "--timeout",
        type=_seconds,
        metavar="SECONDS",
        help=f"how long to wait for responses (default: {PATIENCE:g}, and up to {LONGEST:g} for etcd)",
    )
    command.set_defaults(run=_run, error_exit_code=UNKNOWN)


def _seconds(word: str) -> float:
    try:
        value = float(word)
    except ValueError:
        value = 0.0
    if not 0 < value <= 600:
        raise argparse.ArgumentTypeError(f"{word!r} is not a number of seconds between 0 and 600")
    return value


def _remembered(cluster: str) -> bool:
    """Return whether an earlier run saved the cluster's hosts."""
    from etcdtui.config.user import state_directory
    from etcdtui.monitoring.saved_inventory import path_of, recall

    return bool(recall(path_of(state_directory(), cluster)).hosts)


def _run(options: argparse.Namespace) -> int:
    from etcdtui.cli.status_text import as_json, as_lines
    from etcdtui.model.cluster.health import Level, judge
    from etcdtui.model.cluster.measurements.slowness import is_slow_cluster
    from etcdtui.model.findings.all_rules import find
    from etcdtui.monitoring.diagnoses import diagnose_members
    from etcdtui.monitoring.readiness import DOUBT, MEASURE, is_confirmed, is_measured, places_listed

    config = cluster_config(options)
    timeout, longest = options.timeout or PATIENCE, options.timeout or LONGEST
    if not (config.hosts or config.kubeconfig is not None or _remembered(config.inventory_name)):
        name = clean(config.name)
        hint = f"Add one of them under [clusters.{name}] in clusters.toml."
        print(f"{name} has neither hosts nor a kubeconfig. {hint}", file=sys.stderr)
        timeout = longest = 0.0  # nothing can respond, but a verdict is still needed
    cluster = cluster_of(config)
    cluster.start()
    try:
        await_sources(cluster, timeout, longest)
        cluster.wait(places_listed, min(STORES, options.timeout or STORES))
        cluster.wait(is_measured, min(MEASURE, timeout))
        view = cluster.wait(lambda later: is_confirmed(later) and not judge(later).doubtful, DOUBT)
        if is_slow_cluster(view) and judge(view).level is Level.HEALTHY and not options.timeout:
            cluster.profile()  # in all other cases the probes take the profile
        later = diagnose_members(cluster, options.timeout or DIAGNOSIS)
        # Take only the diagnoses from the newer view, so that the verdict stays the confirmed one.
        view = replace(view, probes=later.probes, profile=later.profile)
    finally:
        cluster.close()
    health = judge(view)
    findings = find(view, health)
    if options.json:
        print(json.dumps(as_json(view, health, findings), indent=2))
    else:
        for line in as_lines(view, health, findings):
            print(fitted(line))
        unconnected = view.api.problem or any(host.link.problem for host in view.hosts)
        if unconnected and (offer := offer_log()):
            print(f"  {offer}")
    return int(health.level)
