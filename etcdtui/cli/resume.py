"""Resumes interrupted procedures without the user interface."""

from __future__ import annotations

import argparse
import json
import sys
from collections.abc import Sequence
from typing import TYPE_CHECKING

from etcdtui.advice_text import Advice
from etcdtui.cli.cluster import load_cluster_config
from etcdtui.cli.name_fields import names_to_json, print_cluster_name
from etcdtui.cli.options import Commands, SharedOptions
from etcdtui.cli.session import EXIT_FAILED, EXIT_OK, open_cluster, print_refusal, run_to_completion
from etcdtui.cli.terminal_output import print_line, print_wrapped, wrap_for_terminal
from etcdtui.errors import ConfigError, NotAllowed
from etcdtui.guidance.current_hints import format_cli_command
from etcdtui.guidance.refusals import Refusal
from etcdtui.procedures.kinds import KINDS
from etcdtui.text import sanitize

if TYPE_CHECKING:
    from etcdtui.config.clusters import ClusterConfig
    from etcdtui.model.cluster.view import ClusterView
    from etcdtui.procedures.interruptions import Interruption
    from etcdtui.procedures.service import Operations

_CLOSE_ADVICE = "If it was finished by hand, close it instead:"
EXIT_SEVERAL_INTERRUPTED = 3


def register(commands: Commands, shared: SharedOptions) -> None:
    """Add the ``resume`` command."""
    command = commands.add_parser(
        "resume",
        parents=[shared.cluster, shared.events],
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
    command.add_argument(
        "--take-over",
        metavar="CLUSTER",
        help="take over another machine's interrupted run; confirm with the cluster's name",
    )
    command.add_argument(
        "--close", action="store_true", help="close the run instead, if everything that it stopped is back"
    )
    command.set_defaults(run=_run_resume_command)


def _run_resume_command(options: argparse.Namespace) -> int:
    if options.adopt and not options.id:
        raise ConfigError(
            "--adopt needs the ID of a run.", Advice("To list the runs:", format_cli_command("journal"))
        )
    if options.take_over and options.id:
        raise ConfigError("--take-over needs no ID.", "Leave it out: only one run can have the lock.")
    return resume_procedure(
        load_cluster_config(options),
        options.id,
        yes=options.yes,
        as_json=options.json,
        verbose=options.verbose,
        adopt=options.adopt,
        takeover_phrase=options.take_over or "",
        close=options.close,
    )


def resume_procedure(
    config: ClusterConfig,
    run_id: str | None,
    *,
    yes: bool,
    as_json: bool,
    verbose: bool = False,
    adopt: bool = False,
    takeover_phrase: str = "",
    close: bool = False,
) -> int:
    """Resume an interrupted procedure and return the exit code.

    0: it is done, or nothing was interrupted. 1: a step was skipped. 2: it is not done. 3: several procedures
    were interrupted.
    """
    from etcdtui.model.sources.wait_limits import SOURCES_TIMEOUT
    from etcdtui.monitoring.readiness import is_view_complete
    from etcdtui.procedures.engine.procedure import uncover_gates

    with open_cluster(config) as (cluster, operations):
        print_cluster_name(cluster.view(), as_json)
        try:
            # An adopted run that cannot be resumed needs nothing more.
            if run_id and adopt and operations.adopt(run_id) and not operations.can_resume(run_id):
                print_wrapped(
                    f"etcdtui: run {sanitize(run_id)} now belongs to {sanitize(cluster.view().name)}.",
                    sys.stderr,
                )
                if as_json:
                    _print_interruptions((), cluster.view(), as_json)
                return EXIT_OK
            if run_id:
                interrupted = [operations.get_interruption(run_id)]
            elif takeover_phrase:
                foreign_run = _require_foreign_run(operations)
                if close:
                    _require_closable(foreign_run)
                interrupted = [operations.take_over(foreign_run, takeover_phrase)]
            else:
                interrupted = list(operations.list_interrupted_runs())
                for unattributed_run in operations.list_unattributed_runs():
                    print_wrapped(Advice("etcdtui:", unattributed_run.message), sys.stderr)
                if not interrupted and (notice := sanitize(_describe_foreign_run(operations), 4000)):
                    if not as_json:
                        print(wrap_for_terminal(notice))
                        return EXIT_OK
                    print_wrapped(f"etcdtui: {notice}", sys.stderr)
            if len(interrupted) != 1:
                _print_interruptions(interrupted, cluster.view(), as_json)
                return EXIT_SEVERAL_INTERRUPTED if interrupted else EXIT_OK
            (interruption,) = interrupted
            cluster.wait(is_view_complete, SOURCES_TIMEOUT)  # to know which cluster this is
            if close:
                return _close_run(operations, interruption, cluster.view(), as_json)
            if takeover_phrase and interruption.other_step and not as_json:
                print_wrapped("The run is now yours.")  # also if it is refused below
            procedure = uncover_gates(operations.resume(interruption))
        except NotAllowed as refusal:
            print_refusal(refusal, cluster.view(), as_json)
            return EXIT_FAILED
        if not as_json:
            print_wrapped(sanitize(f"{interruption.message} {interruption.current_state}".strip(), 4000))
            if interruption.should_close:
                print_wrapped(Advice(_CLOSE_ADVICE, format_cli_command("resume --close")))
        return run_to_completion(
            procedure, operations, cluster.view(), yes=yes, as_json=as_json, verbose=verbose
        )


def _require_closable(run: Interruption) -> None:
    kind = KINDS.get(run.id.partition("-")[0])
    stops_nothing = kind is not None and not kind.needs_locks
    if not (run.should_close or stops_nothing):
        raise NotAllowed(
            "The cluster may still need the remaining steps of that run.",
            run.other_step or "Resume it, or abandon it in the dashboard with :resume.",
            code=Refusal.UNFINISHED_RUN,
        )


def _close_run(operations: Operations, run: Interruption, view: ClusterView, as_json: bool) -> int:
    from etcdtui.procedures.interruptions import CLOSE_REASON

    _require_closable(run)
    operations.abandon(run, CLOSE_REASON)
    event = {"event": "closed", "id": run.id, **names_to_json(view)}
    print_line(json.dumps(event) if as_json else f"Closed the run {run.id}.")
    if tasks := run.abandoned_work.remaining_steps:
        print_wrapped(tasks, sys.stderr if as_json else sys.stdout)
    return EXIT_OK


def _require_foreign_run(operations: Operations) -> Interruption:
    if run := operations.find_foreign_run():
        return run
    hint = Advice("See the cluster's state:", format_cli_command("status"))
    if operations.list_interrupted_runs():
        hint = Advice("To continue your own run:", format_cli_command("resume"))
    raise NotAllowed("No host that answers over SSH has a run to take over.", hint, code=Refusal.BAD_REQUEST)


def _describe_foreign_run(operations: Operations) -> str:
    try:
        run = operations.find_foreign_run()
    except NotAllowed as refusal:
        return str(refusal)
    if run is None:
        return ""
    command = format_cli_command("resume --take-over", run.takeover_phrase)
    advice = Advice(f"{run.message} To take it over, run:", command)
    if run.should_close:
        return Advice(
            advice, _CLOSE_ADVICE, format_cli_command("resume --close --take-over", run.takeover_phrase)
        )
    return advice


def _print_interruptions(interruptions: Sequence[Interruption], view: ClusterView, as_json: bool) -> None:
    if as_json:
        runs = [
            {"id": interruption.id, "sentence": interruption.message, "truth": interruption.current_state}
            for interruption in interruptions
        ]
        print(json.dumps({"event": "interrupted", "runs": runs, **names_to_json(view)}))
        return
    if not interruptions:
        print(f"Nothing on {sanitize(view.name)} was interrupted.")
        return
    width = max(len(interruption.id) for interruption in interruptions)
    print(f"{'ID':<{width}}  STATE")
    for interruption in interruptions:
        texts = (interruption.message, interruption.current_state, interruption.other_step)
        state = sanitize(" ".join(filter(None, texts)), 4000)
        print(wrap_for_terminal(f"{interruption.id:<{width}}  {state}", column=width + 2))
    print_wrapped(Advice("To continue one of them, run:", format_cli_command("resume ID")))
