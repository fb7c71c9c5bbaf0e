"""The diagnose command, which reports what is wrong with each member and why, even if it is only slow."""

from __future__ import annotations

import argparse
from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING

from etcdtui.cli.cluster import (
    load_cluster_config,
    make_cluster,
    print_probe_error,
    require_usable_kubeconfig,
)
from etcdtui.cli.options import EXIT_UNKNOWN, Commands, SharedOptions
from etcdtui.cli.saved_files import load_saved_files
from etcdtui.cli.session import (
    find_node,
    list_members,
)
from etcdtui.model.sources.wait_limits import (
    SOURCES_TIMEOUT,
)

if TYPE_CHECKING:
    from etcdtui.model.cluster.view import ClusterView
    from etcdtui.model.membership.members import Member

# Seconds. A first result is due after 15, and a busy machine needs the rest to start and to print.
FIRST_RESULT_SECONDS = 13.0
DIAGNOSE_TIMEOUT = 35.0  # seconds; an overloaded cluster is slow to show why it is overloaded


def register(commands: Commands, shared: SharedOptions) -> None:
    """Add the ``diagnose`` command."""
    command = commands.add_parser(
        "diagnose",
        parents=[shared.cluster, shared.saved, shared.json],
        description="Find out why a member is down or slow, and show the evidence and the next step.",
        examples=(
            "etcdtui diagnose",
            "etcdtui diagnose masternode3",
            "etcdtui diagnose --from must-gather.tar.gz",
        ),
        codes={0: "no problem was found", 1: "a problem was found", 3: "the state is unknown"},
    )
    command.add_argument("node", metavar="NODE", nargs="?", help="the node to diagnose (default: all)")
    command.add_argument(
        "--audit", action="store_true", help="read the audit log to find the account behind large requests"
    )
    command.set_defaults(run=_run_diagnose_command, error_exit_code=EXIT_UNKNOWN)


def _run_diagnose_command(options: argparse.Namespace) -> int:
    """Diagnose the selected members, print the diagnoses with problems first, and return the exit code."""
    from etcdtui.cli.health.diagnose_output import (
        is_conclusive,
        list_diagnoses,
        print_first_result,
        print_result,
    )
    from etcdtui.monitoring.evidence_collection import EvidenceCollection
    from etcdtui.monitoring.first_view import wait_for_sources

    if saved := load_saved_files(options):
        return print_result(saved.view, options.node, as_json=options.json)
    config = load_cluster_config(options)
    require_usable_kubeconfig(config)
    cluster = make_cluster(config)
    cluster.start()
    try:
        select_members = partial(_select_members, node=options.node)
        wait_for_all = partial(wait_for_sources, cluster, SOURCES_TIMEOUT, SOURCES_TIMEOUT)
        collection = EvidenceCollection(cluster, select_members, wait_for_all, print_probe_error)
        collection.start(DIAGNOSE_TIMEOUT, audit=options.audit)
        if not collection.wait(FIRST_RESULT_SECONDS):
            view = collection.get_view()
            diagnoses = list_diagnoses(view, options.node) if view.members.value else []
            if options.audit or not is_conclusive(diagnoses):
                print_first_result(view, diagnoses)
                collection.wait(None)
        view = collection.get_view()
    finally:
        cluster.close()
    return print_result(view, options.node, as_json=options.json)


def _select_members(view: ClusterView, node: str | None) -> Sequence[Member]:
    """Return the members to diagnose. Their IDs change when etcd's own list replaces a provisional one."""
    if not node:
        return list_members(view)
    row = find_node(view, node).row
    return [row.member] if row else []
