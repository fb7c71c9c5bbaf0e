"""Helpers for commands that work on a cluster: open it, run a procedure, print a refusal."""

from __future__ import annotations

import json
import logging
import sys
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from typing import TYPE_CHECKING

from etcdtui.advice_text import Advice
from etcdtui.cli.cluster import make_cluster
from etcdtui.cli.name_fields import names_to_json
from etcdtui.cli.options import suggest_log_file
from etcdtui.cli.runs.dry_run import print_lines, refusal_details_to_json
from etcdtui.cli.terminal_output import ColouredText, StatusLine, Tone, wrap_for_terminal
from etcdtui.errors import ConfigError, NotAllowed
from etcdtui.guidance.current_hints import format_cli_command
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.sources.wait_limits import STORES_GRACE_SECONDS
from etcdtui.text import join_with_and, sanitize

if TYPE_CHECKING:
    from etcdtui.config.clusters import ClusterConfig
    from etcdtui.model.cluster.nodes import ClusterNode
    from etcdtui.model.cluster.view import ClusterView
    from etcdtui.model.membership.members import Member
    from etcdtui.monitoring import Cluster
    from etcdtui.procedures.engine.procedure import Procedure
    from etcdtui.procedures.service import Operations

EXIT_OK, EXIT_PARTIAL, EXIT_FAILED = 0, 1, 2
"""Exit codes for complete success, partial success and failure."""
LIST_LOCATIONS_TIMEOUT = 60.0  # seconds for all stores to be listed
# These kinds of procedure take a backup first, unless there is a recent one.
_KINDS_WITH_OPTIONAL_BACKUP = frozenset({"nospace", "prepare", "rolling"})
_CONNECTION_REFUSALS = frozenset({Refusal.STALE_DATA, Refusal.NO_ACCESS, Refusal.NO_HOST})


@contextmanager
def open_cluster(config: ClusterConfig) -> Iterator[tuple[Cluster, Operations]]:
    """Open the cluster and wait for its sources."""
    from etcdtui.config.user import get_state_directory
    from etcdtui.monitoring.first_view import wait_before_deciding
    from etcdtui.monitoring.readiness import are_locations_listed
    from etcdtui.procedures.service import Operations

    cluster = make_cluster(config)
    operations = Operations(cluster, get_state_directory())
    status_line = StatusLine(sys.stderr)
    cluster.start()
    try:
        try:
            status_line.update(f"Waiting for {sanitize(config.name, 40)} to answer…")
            wait_before_deciding(cluster)
            cluster.wait(are_locations_listed, STORES_GRACE_SECONDS)
        finally:
            status_line.clear()
        yield cluster, operations
    finally:
        operations.close()
        cluster.close()


def list_members(view: ClusterView) -> tuple[Member, ...]:
    """Return the members. Raises NotAllowed if none is known yet."""
    from etcdtui.model.cluster.access_advice import advise_on_connection
    from etcdtui.model.cluster.topology import find_external_manager

    if view.members.value and view.members.value.members:
        return view.members.value.members
    external_manager = find_external_manager(view)
    if external_manager is not None and external_manager.is_hosted:
        raise NotAllowed(
            f"etcd does not run in this cluster: {external_manager.reason}.",
            external_manager.hint,
            code=Refusal.MANAGED_ELSEWHERE,
        )
    raise NotAllowed(
        "The member list is not available.",
        advise_on_connection(view, Advice("To see why, run:", format_cli_command("status"))),
        code=Refusal.STALE_DATA,
    )


def find_node(view: ClusterView, name: str) -> ClusterNode:
    """Return the node with this name, or whose member has this ID, address or label.

    Raises ConfigError or NotAllowed.
    """
    from etcdtui.model.assessment.assessment import assess_cluster
    from etcdtui.model.sources.unknown import describe_unknown, list_unknown

    list_members(view)
    nodes = [node for node in assess_cluster(view).nodes if node.name]
    for node in nodes:
        member_names = (
            (node.row.member.hex_id, node.row.member.address, node.row.member.label) if node.row else ()
        )
        if name in (node.name, *member_names) or (
            node.host is not None and view.resolve_host_name(name) == node.host.name
        ):
            return node
    known_names = join_with_and(sorted(sanitize(node.name) for node in nodes))
    if unread := describe_unknown(list_unknown(view.platform.nodes), brief=True):
        raise ConfigError(
            f"No node or member called {sanitize(name)} was found. Known names: {known_names}. "
            f"Only the API names a node without a member. Not read: {sanitize(unread, 500)}.",
            Advice("Check the name, or else your access to the API:", format_cli_command("doctor")),
        )
    raise ConfigError(
        f"There is no node or member called {sanitize(name)}. Known names: {known_names}.",
        Advice("Use a node name from:", format_cli_command("status")),
    )


def find_member(view: ClusterView, name: str) -> Member:
    """Return the member of that node. Raises ConfigError, or NotAllowed with the next step."""
    from etcdtui.model.assessment.assessment import assess_cluster

    node, assessment = find_node(view, name), assess_cluster(view)
    if node.row is not None:
        return node.row.member
    problem = next(problem for problem in assessment.problems if problem.node.name == node.name)
    raise NotAllowed(f"{problem.summary}.", code=Refusal.NO_REPAIR, next_step=problem.step)


def run_to_completion(
    procedure: Procedure,
    operations: Operations,
    view: ClusterView,
    *,
    yes: bool,
    as_json: bool,
    verbose: bool,
) -> int:
    """Run a procedure. Return 0 if it is done, 1 if it did less than planned, and 2 if it is not done."""
    from etcdtui.cli.runs.headless import Console, run_headless
    from etcdtui.procedures.states import Ending

    console = Console(
        procedure,
        yes=yes,
        as_json=as_json,
        verbose=verbose,
        advise=operations.advise_after_run,
        names=names_to_json(view),
    )
    finished = run_headless(console, operations.run)
    if finished.ending is Ending.DONE:
        # Declining to prune old backups (the step with the key "thin") is not a failure.
        harmless_skips = {"thin"}.intersection(console.declined)
        if procedure.kind in _KINDS_WITH_OPTIONAL_BACKUP:
            harmless_skips |= set(console.unnecessary)
        has_skipped_work = bool(set(console.skipped) - harmless_skips)
        if has_skipped_work or finished.incomplete != procedure.incomplete:
            return EXIT_PARTIAL
        return EXIT_OK
    return EXIT_FAILED


def print_refusal(refusal: NotAllowed, view: ClusterView, as_json: bool) -> None:
    """Print a refusal and what was not read, as an event in JSON mode."""
    from etcdtui.procedures.plan_lines import format_refusal_details

    logging.getLogger(__name__).info("refused (%s): %s", refusal.code, refusal.message)
    if as_json:
        event = {"event": "refused", "sentence": refusal.message}
        print(json.dumps(event | refusal_details_to_json(refusal, view)))
    else:
        log_hint = suggest_log_file() if refusal.code in _CONNECTION_REFUSALS else ""
        message = Advice(sanitize(str(refusal), 4000), log_hint)
        print(wrap_for_terminal(ColouredText(("refused   ", Tone.BAD), message)))
        print_lines(format_refusal_details(refusal))
        print_unread_sources(view, message)


def print_unread_sources(view: ClusterView, shown: str = "") -> None:
    from etcdtui.model.cluster.unread_sources import describe_unread_sources

    if unread := describe_unread_sources(view):
        print(wrap_for_terminal(ColouredText(("not read  ", Tone.WARN), sanitize(unread, 2000))))
    print_access_faults(view, shown)


def print_access_faults(view: ClusterView, shown: str = "") -> None:
    """Print why hosts and stores cannot be reached, and the cure, unless the text ``shown`` includes that."""
    from etcdtui.model.cluster.access_advice import list_access_faults

    for fault in list_access_faults(view):
        for label, text in (("cause     ", fault.cause), ("to fix    ", fault.cure)):
            if text not in shown:
                print(wrap_for_terminal(ColouredText((label, Tone.WARN), sanitize(text, 2000))))


def check_names(kind: str, requested: Iterable[str], known_names: Sequence[str]) -> None:
    """Raise ConfigError if a requested name is unknown. ``kind`` says what is named, such as "store"."""
    for name in requested:
        if name not in known_names:
            label = kind if len(known_names) == 1 else f"{kind}s"
            if known_names:
                choices = f"Known {label}: {join_with_and([sanitize(known) for known in known_names])}"
            else:
                choices = "None is configured"
            raise ConfigError(
                f"There is no {kind} {sanitize(name)}. {choices}.",
                f"Choose another {kind}, or omit the option.",
            )
