"""``status --all``, which asks every configured cluster at the same time.

Each cluster gets a process, so that its answer is that of ``status``. In threads, the clusters would wait for
one interpreter lock and look slow, and their advice would share one hint style, which names the cluster.
"""

import argparse
import json
import logging
import os
import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from importlib import import_module

from etcdtui.advice_text import Advice
from etcdtui.child_processes.forked_calls import call_in_processes
from etcdtui.cli.health import fleet_rows
from etcdtui.cli.health.fleet_rows import FleetRow
from etcdtui.cli.health.live_status import choose_findings, collect_live_view
from etcdtui.cli.options import EXIT_INTERNAL_ERROR, EXIT_UNKNOWN, EXIT_USAGE, list_cluster_options
from etcdtui.cli.terminal_output import StatusLine, print_warning
from etcdtui.config.clusters import ClusterConfig, load_each_cluster
from etcdtui.config.selection import select_configured_cluster
from etcdtui.config.user import get_config_path
from etcdtui.errors import ConfigError, EtcdTuiError
from etcdtui.guidance.current_hints import format_cli_command, use_hint_style
from etcdtui.guidance.hints import HintStyle
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.text import join_with_and, sanitize

CLUSTER_TIMEOUT = 300.0  # seconds beyond --timeout; only a blocked call, as on a dead share, takes so long
# Seconds between two starts on one core. If this machine were overloaded, the members would look slow.
START_INTERVAL = 0.4
# Each process would otherwise import these by itself, which is most of its work.
_SHARED_MODULES = (
    "etcdtui.model.findings.all_rules",
    "etcdtui.monitoring.first_view",
    "etcdtui.monitoring.logged_delays",
    "etcdtui.monitoring.member_probe",
    "etcdtui.monitoring.watchers.api_cache_watcher",
    "etcdtui.monitoring.watchers.api_watcher",
    "etcdtui.monitoring.watchers.endpoint_watcher",
    "etcdtui.remote.kubernetes.api_client",
    "etcdtui.remote.kubernetes.pod_runner",
    "etcdtui.remote.ssh.ssh_runner",
)

log = logging.getLogger(__name__)


def report_all_clusters(options: argparse.Namespace) -> int:
    """Print each cluster's row as soon as it is known, and return the worst exit code."""
    entries = _load_entries(options)
    table = fleet_rows.FleetTable(list(entries))
    status_line = StatusLine(sys.stderr)
    rows: dict[str, FleetRow] = {}
    if not options.json:
        print(table.format_titles(), flush=True)
    try:
        status_line.update(f"Waiting for {sanitize(join_with_and(list(entries)))}…")
        for row in _collect_rows(entries, options):
            rows[row.name] = row
            status_line.clear()
            if not options.json:
                print(table.format_row(row), flush=True)
            for warning in row.warnings:
                print_warning(f"{sanitize(row.name)}: {warning}")
            if pending := [name for name in entries if name not in rows]:
                status_line.update(f"Waiting for {sanitize(join_with_and(pending))}…")
    finally:
        status_line.clear()
    ordered_rows = [rows[name] for name in entries]
    worst = fleet_rows.find_worst_row(ordered_rows)
    if options.json:
        print(json.dumps(fleet_rows.fleet_to_json(ordered_rows, time.time()), indent=2))
    else:
        command = HintStyle(_list_options_for(worst.name, options)).format_cli_command("status")
        print(f"\n{fleet_rows.format_totals(ordered_rows, command)}")
    return worst.exit_code


def _load_entries(options: argparse.Namespace) -> dict[str, ClusterConfig | ConfigError]:
    flags = vars(options)
    for name in ("cluster", "ssh", "kubeconfig", "context", "saved_paths"):
        if name in flags:
            flag = "--from" if name == "saved_paths" else f"--{name}"
            raise ConfigError(f"--all asks every configured cluster, and {flag} selects one.", "Omit one.")
    path = flags.get("config") or get_config_path()
    if not os.path.exists(path):
        command = format_cli_command("init", "--ssh", "core@masternode1")
        raise ConfigError(
            f"No cluster is configured: there is no {path}.", Advice("To add a cluster, run:", command)
        )
    return load_each_cluster(path)


def _list_options_for(name: str, options: argparse.Namespace) -> tuple[str, ...]:
    return (*list_cluster_options(options), "--cluster", name)


def _collect_rows(
    entries: Mapping[str, ClusterConfig | ConfigError], options: argparse.Namespace
) -> Iterator[FleetRow]:
    configured = [entry for entry in entries.values() if isinstance(entry, ClusterConfig)]
    for name, entry in entries.items():
        if isinstance(entry, ConfigError):
            yield FleetRow(name, EXIT_USAGE, error=str(entry))
    for module in _SHARED_MODULES:
        import_module(module)
    calls = {entry.name: partial(_ask_cluster, entry, configured, options) for entry in configured}
    timeout = CLUSTER_TIMEOUT + (options.timeout or 0.0)
    for name, row in call_in_processes(calls, timeout, START_INTERVAL / (os.process_cpu_count() or 1)):
        yield row or FleetRow(name, EXIT_UNKNOWN, error="Its check was killed, or did not finish in time.")


def _ask_cluster(
    entry: ClusterConfig, configured: Sequence[ClusterConfig], options: argparse.Namespace
) -> FleetRow:
    warnings: list[str] = []
    try:
        with use_hint_style(_list_options_for(entry.name, options)):
            config = select_configured_cluster(entry, configured)
            config = replace(config, read_only=config.read_only or "read_only" in options)
            assessment = assess_cluster(collect_live_view(config, options.timeout, warnings.append))
            row = fleet_rows.summarize(assessment, choose_findings(options, assessment), options.fail_on)
        return replace(row, name=entry.name, warnings=tuple(warnings))
    except EtcdTuiError as error:
        exit_code = EXIT_USAGE if isinstance(error, ConfigError) else EXIT_UNKNOWN
        return FleetRow(entry.name, exit_code, error=str(error))
    except Exception as error:
        log.exception("asking %s failed", entry.name)
        message = f"etcdtui itself failed with {type(error).__name__}. This is a bug."
        return FleetRow(entry.name, EXIT_INTERNAL_ERROR, error=message)
