"""Resumes interrupted procedures without the user interface."""

from __future__ import annotations

import argparse
import json
import sys
from collections.abc import Sequence
from typing import TYPE_CHECKING

from etcdtui.cli.cluster import cluster_config
from etcdtui.cli.options import Commands, Shared
from etcdtui.cli.session import GOOD, NONE, opened, print_refusal, run_to_end
from etcdtui.errors import ConfigError, NotAllowed
from etcdtui.model.hints import name_command
from etcdtui.terminal_output import fitted, tell
from etcdtui.text import clean

if TYPE_CHECKING:
    from etcdtui.config.clusters import ClusterConfig
    from etcdtui.procedures.interruptions import Interruption

SEVERAL = 3


def register(commands: Commands, shared: Shared) -> None:
    """Add the ``resume`` command."""
    command = commands.add_parser(
        "resume",
        parents=[shared.where, shared.events],
        description="Continue a procedure that was interrupted. If there are several, list them.",
        examples=("etcdtui resume --yes",),
        codes={
            0: "done, or nothing was interrupted",
            1: "done, but a step was skipped",
            2: "the procedure was refused or did not finish",
            3: "several procedures were interrupted, so an ID is needed",
        },
    )
    command.add_argument("id", nargs="?", metavar="ID", help="the run to continue, from etcdtui journal")
    command.add_argument("--yes", action="store_true", help="confirm steps, as in the original command")
    command.add_argument(
        "--adopt", action="store_true", help="assign run ID, recorded under a former name, to this cluster"
    )
    command.set_defaults(run=_run)


def _run(options: argparse.Namespace) -> int:
    if options.adopt and not options.id:
        raise ConfigError("--adopt needs the ID of a run.", f"To list the runs: {name_command('journal')}")
    return resume(
        cluster_config(options),
        options.id,
        yes=options.yes,
        as_json=options.json,
        verbose=options.verbose,
        adopt=options.adopt,
    )


def resume(
    config: ClusterConfig,
    run_id: str | None,
    *,
    yes: bool,
    as_json: bool,
    verbose: bool = False,
    adopt: bool = False,
) -> int:
    """Resume an interrupted procedure and return the exit code.

    0: it is done, or nothing was interrupted. 1: a step was skipped. 2: it is not done. 3: several procedures
    were interrupted.
    """
    with opened(config) as (_, operations):
        try:
            if run_id and adopt and operations.adopt(run_id) and not operations.may_go_on(run_id):
                tell(f"etcdtui: run {clean(run_id)} now belongs to {clean(config.name)}.", sys.stderr)
                if as_json:
                    _list((), config.name, as_json)
                return GOOD
            interrupted = [operations.interruption(run_id)] if run_id else operations.interrupted()
            if not run_id:
                for unclear in operations.unattributed():
                    tell(f"etcdtui: {unclear.message}", sys.stderr)
            if len(interrupted) != 1:
                _list(interrupted, config.name, as_json)
                return SEVERAL if interrupted else GOOD
            (chosen,) = interrupted
            procedure = operations.resume(chosen)
        except NotAllowed as refusal:
            print_refusal(refusal, as_json)
            return NONE
        if not as_json:
            tell(clean(f"{chosen.sentence} {chosen.truth}".strip(), 4000))
        return run_to_end(procedure, operations, yes=yes, as_json=as_json, verbose=verbose)


def _list(found: Sequence[Interruption], cluster: str, as_json: bool) -> None:
    if as_json:
        runs = [{"id": each.id, "sentence": each.sentence, "truth": each.truth} for each in found]
        print(json.dumps({"event": "interrupted", "runs": runs}))
        return
    if not found:
        print(f"Nothing on {clean(cluster)} was interrupted.")
        return
    wide = max(len(each.id) for each in found)
    print(f"{'ID':<{wide}}  STATE")
    for each in found:
        state = clean(f"{each.sentence} {each.truth}", 4000).rstrip()
        print(fitted(f"{each.id:<{wide}}  {state}", column=wide + 2))
    tell(f"To continue one of them, run: {name_command('resume ID')}")
