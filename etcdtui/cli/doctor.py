"""The doctor command, which checks whether the procedures would work if they were needed now."""

from __future__ import annotations

import argparse
import json
import shlex
import sys
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from etcdtui.advice_text import find_runnable_command
from etcdtui.cli.cluster import load_cluster_config, make_cluster, require_valid_kubeconfig_flags
from etcdtui.cli.name_fields import names_to_json
from etcdtui.cli.options import EXIT_UNKNOWN, Commands, SharedOptions, list_cluster_options
from etcdtui.cli.terminal_output import ColouredText, StatusLine, Tone, apply_colours, wrap_for_terminal
from etcdtui.procedures.doctor.results import (
    STATE_LABELS,
    STATE_SYMBOLS,
    TOPIC_WIDTH,
    DoctorResult,
    DoctorState,
    choose_exit_code,
)
from etcdtui.text import sanitize

if TYPE_CHECKING:
    from etcdtui.config.clusters import ClusterConfig
    from etcdtui.model.cluster.view import ClusterView

MAX_DETAIL_LINES = 3  # per result
_TONES = {
    DoctorState.OK: Tone.GOOD,
    DoctorState.FAILED: Tone.BAD,
    DoctorState.WARNING: Tone.WARN,
    DoctorState.UNCHECKED: Tone.WARN,
    DoctorState.UNCONFIGURED: Tone.MUTED,
}
_INDENT = " " * (2 + TOPIC_WIDTH)


def register(commands: Commands, shared: SharedOptions) -> None:
    """Add the ``doctor`` command."""
    command = commands.add_parser(
        "doctor",
        parents=[shared.cluster, shared.json],
        description="Check that you could back up, repair and restore this cluster right now. Tests logins, "
        "permissions, hosts, stores, keys and backups, and changes nothing.",
        examples=("etcdtui doctor",),
        codes={0: "no check failed", 1: "a check failed", 3: "a check got no response"},
    )
    command.set_defaults(run=_run_doctor_command, error_exit_code=EXIT_UNKNOWN)


def check_cluster(
    config: ClusterConfig, options: argparse.Namespace
) -> tuple[ClusterView, list[DoctorResult]]:
    """Run all checks. Their commands select the cluster as ``options`` do."""
    from etcdtui.config.user import get_state_directory
    from etcdtui.procedures.doctor.checkup import run_all_checks

    # Read-only, because it would otherwise delete leftover debug pods.
    cluster = make_cluster(replace(config, read_only=True))
    status_line = StatusLine(sys.stderr)
    status_line.update(f"Checking {sanitize(config.name, 60)}…")
    cluster.start()
    try:
        results = run_all_checks(cluster, config, get_state_directory())
        return cluster.view(), [_add_cluster_options(result, options) for result in results]
    finally:
        cluster.close()
        status_line.clear()


def _run_doctor_command(options: argparse.Namespace) -> int:
    from etcdtui.procedures.doctor.checkup import list_all_hosts

    config = load_cluster_config(options)
    require_valid_kubeconfig_flags(options, config)
    view, results = check_cluster(config, options)
    exit_code = choose_exit_code(results)
    if options.json:
        checks = [_result_to_json(result) for result in results]
        report = {
            "schema": 1,
            **names_to_json(view),
            "at": view.now,
            "exit_code": exit_code,
            "checks": checks,
        }
        print(json.dumps(report, indent=2))
    else:
        for line in format_results(view.name, results, list_all_hosts(view)):
            print(line)
    return exit_code


def _add_cluster_options(result: DoctorResult, options: argparse.Namespace) -> DoctorResult:
    """Make the suggested commands target the cluster that was checked, not the default one."""
    cluster_options = list_cluster_options(options)
    commands: list[tuple[str, ...]] = []
    for command in result.commands:
        accepts_cluster_options = command[0] == "etcdtui" and command[:2] != ("etcdtui", "help")
        selects_cluster = "--ssh" in command
        commands.append(
            command + cluster_options if accepts_cluster_options and not selects_cluster else command
        )
    return replace(result, commands=tuple(commands))


def format_results(cluster: str, results: Sequence[DoctorResult], hosts: Collection[str]) -> Iterator[str]:
    """Yield the lines of the report: each result with its details, remedy and commands, then the totals."""
    for result in results:
        message = sanitize(result.describe(hosts))
        prefix = f"{STATE_SYMBOLS[result.state]} {result.topic.label:<{TOPIC_WIDTH}}"
        yield wrap_for_terminal(ColouredText((prefix, _TONES[result.state]), message), column=len(_INDENT))
        hidden_count = len(result.details) - MAX_DETAIL_LINES
        notes = list(result.details[:MAX_DETAIL_LINES])
        if hidden_count > 0:
            notes.append(f"and {hidden_count} more: see --json")
        notes.append(result.remedy)
        yield from (wrap_for_terminal(ColouredText(_INDENT, sanitize(note))) for note in notes if note)
        for command in result.commands:
            yield apply_colours(
                ColouredText((f"{_INDENT}  {sanitize(shlex.join(command), 4000)}", Tone.ACTION))
            )
        if result.blocked:
            yield wrap_for_terminal(f"{_INDENT}{result.describe_blocked()}")
    counts = Counter(result.state for result in results)
    totals: list[str | tuple[str, Tone]] = []
    for state, label in STATE_LABELS.items():
        if counts[state]:
            totals += [", " if totals else "", (f"{counts[state]} {label}", _TONES[state])]
    yield apply_colours(ColouredText("\n", (sanitize(cluster), Tone.STRONG), ": ", *totals, "."))


def _result_to_json(result: DoctorResult) -> dict[str, Any]:
    return {
        "check": result.topic,
        "state": result.state,
        "code": result.code,
        "subjects": result.subjects,
        "blocked": result.blocked,
        "sentence": result.message,
        "details": result.details,
        "cure": result.remedy or None,
        "commands": [shlex.join(command) for command in result.commands],
        "command": find_runnable_command(result.remedy),
    }
