"""``etcdtui status``: the verdict without the screen."""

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
    """``etcdtui status``."""
    command = commands.add_parser(
        "status",
        parents=[shared.where],
        codes="0 healthy, 1 degraded, 2 no quorum, 3 cannot tell",
    )
    command.add_argument("--json", action="store_true", help="the documented JSON shape")
    command.add_argument(
        "--timeout",
        type=_seconds,
        metavar="SECONDS",
        help=f"how long it waits for answers; by default {PATIENCE:g}, and up to {LONGEST:g} for etcd",
    )
    command.set_defaults(run=_run, could_not=UNKNOWN)


def _seconds(word: str) -> float:
    try:
        value = float(word)
    except ValueError:
        value = 0.0
    if not 0 < value <= 600:
        raise argparse.ArgumentTypeError(f"{word!r} is not a number of seconds between 0 and 600")
    return value


def _remembered(cluster: str) -> bool:
    """Whether hosts of an earlier run are known."""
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
        hint = f"Name one of them under [clusters.{name}] in clusters.toml."
        print(f"{name} has neither hosts nor a kubeconfig. {hint}", file=sys.stderr)
        timeout = longest = 0.0  # nothing can answer, but monitoring still gets its verdict
    cluster = cluster_of(config)
    cluster.start()
    try:
        await_sources(cluster, timeout, longest)
        cluster.wait(places_listed, min(STORES, options.timeout or STORES))
        cluster.wait(is_measured, min(MEASURE, timeout))
        view = cluster.wait(lambda later: is_confirmed(later) and not judge(later).doubtful, DOUBT)
        if is_slow_cluster(view) and judge(view).level is Level.HEALTHY and not options.timeout:
            cluster.profile()  # otherwise the probes take it
        later = diagnose_members(cluster, options.timeout or DIAGNOSIS)
        view = replace(
            view, probes=later.probes, profile=later.profile
        )  # the verdict stays the confirmed one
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
