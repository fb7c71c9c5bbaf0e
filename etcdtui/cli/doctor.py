"""The doctor command, which checks whether the procedures would work if they were needed now."""

from __future__ import annotations

import argparse
import json
import shlex
import sys
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from typing import Any

from etcdtui.cli.cluster import cluster_config, cluster_of
from etcdtui.cli.options import UNKNOWN, Commands, Shared, list_where
from etcdtui.procedures.doctor.results import Result, State, choose_exit_code
from etcdtui.terminal_output import Ticker, fitted
from etcdtui.text import clean, listed

DETAILS = 3  # per result
_SIGNS = {State.OK: "✓", State.FAILED: "✗", State.UNCHECKED: "?", State.UNCONFIGURED: "–"}
_WORDS = {
    State.FAILED: "failed",
    State.UNCHECKED: "not checked",
    State.UNCONFIGURED: "not set up",
    State.OK: "ok",
}
_INDENT = " " * 12


def register(commands: Commands, shared: Shared) -> None:
    """Add the ``doctor`` command."""
    command = commands.add_parser(
        "doctor",
        parents=[shared.where, shared.json],
        description="Check that you could back up, repair and restore this cluster right now. Tests logins, "
        "permissions, hosts, stores, keys and backups, and changes nothing.",
        examples=("etcdtui doctor",),
        codes={0: "no check failed", 1: "a check failed", 3: "a check got no response"},
    )
    command.set_defaults(run=_run, error_exit_code=UNKNOWN)


def _run(options: argparse.Namespace) -> int:
    from etcdtui.config.user import state_directory
    from etcdtui.procedures.doctor.checkup import check_all
    from etcdtui.procedures.doctor.hosts import explain_hostless

    config = cluster_config(options)
    # Read-only, because it would otherwise delete leftover debug pods.
    cluster = cluster_of(replace(config, read_only=True))
    ticker = Ticker(sys.stderr)
    ticker.over(f"Checking {clean(config.name, 60)}…")
    cluster.start()
    try:
        found = check_all(cluster, config, state_directory())
        view = cluster.view()
    finally:
        cluster.close()
        ticker.wipe()
    results = [_aim_commands(result, options) for result in found]
    code = choose_exit_code(results)
    if options.json:
        checks = [_as_json(result) for result in results]
        told = {"schema": 1, "cluster": config.name, "at": view.now, "exit_code": code, "checks": checks}
        print(json.dumps(told, indent=2))
    else:
        # Without the full list of hosts, no result can be said to apply to all of them.
        hosts = () if explain_hostless(view) else {host.name for host in view.hosts}
        for line in format_results(config.name, results, hosts):
            print(line)
    return code


def _aim_commands(result: Result, options: argparse.Namespace) -> Result:
    """Make the suggested commands target the cluster that was checked, not the default one."""
    where = list_where(options)
    aimed = (c + where if c[0] == "etcdtui" and c[1:2] != ("help",) else c for c in result.commands)
    return replace(result, commands=tuple(aimed))


def format_results(cluster: str, results: Sequence[Result], hosts: Collection[str]) -> Iterator[str]:
    for result in results:
        everywhere = len(hosts) > 1 and set(result.subjects) == set(hosts)
        subject = f"All {len(hosts)} hosts" if everywhere else listed(result.subjects)
        sentence = clean(f"{subject}: {result.sentence}" if subject else result.sentence)
        head = f"{_SIGNS[result.state]} {result.topic:<10}"
        yield head + fitted(_INDENT + sentence).removeprefix(_INDENT)
        more = len(result.details) - DETAILS
        notes = [*result.details[:DETAILS], f"and {more} more: see --json" if more > 0 else ""]
        yield from (fitted(_INDENT + clean(note)) for note in (*notes, result.cure) if note)
        yield from (f"{_INDENT}  {clean(shlex.join(command), 4000)}" for command in result.commands)
        if result.blocked:
            yield fitted(f"{_INDENT}Skipped as a result: {', '.join(result.blocked)}.")
    counts = Counter(result.state for result in results)
    totals = ", ".join(f"{counts[state]} {word}" for state, word in _WORDS.items() if counts[state])
    yield f"\n{clean(cluster)}: {totals}."


def _as_json(result: Result) -> dict[str, Any]:
    return {
        "check": result.topic,
        "state": result.state,
        "code": result.code,
        "subjects": result.subjects,
        "blocked": result.blocked,
        "sentence": result.sentence,
        "details": result.details,
        "cure": result.cure or None,
        "commands": [shlex.join(command) for command in result.commands],
    }
