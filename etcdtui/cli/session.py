"""Helpers for commands that work on a cluster: open it, run a procedure, print a refusal."""

from __future__ import annotations

import json
import logging
import sys
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from typing import TYPE_CHECKING

from etcdtui.cli.cluster import cluster_of
from etcdtui.cli.options import offer_log
from etcdtui.errors import ConfigError, NotAllowed
from etcdtui.model.hints import name_command
from etcdtui.refusals import Refusal
from etcdtui.terminal_output import fitted, tell
from etcdtui.text import clean, listed

if TYPE_CHECKING:
    from etcdtui.config.clusters import ClusterConfig
    from etcdtui.model.cluster.view import ClusterView
    from etcdtui.model.members import Member
    from etcdtui.monitoring import Cluster
    from etcdtui.procedures.engine.procedure import Procedure
    from etcdtui.procedures.service import Operations

GOOD, SHORT, NONE = 0, 1, 2
"""Exit codes for complete success, partial success and failure."""
SETTLE = 10.0  # seconds for all sources to respond
LONGEST = 30.0  # seconds for etcd to respond while a transport is still being tried
SSH_LATE = 3.0  # extra wait for SSH if the API was faster, as behind a jump host
STORES = 1.0  # extra wait for stores if the result does not depend on them
DIAGNOSIS = 10.0  # seconds to diagnose members if the result does not depend on it
PLACES = 60.0  # seconds for all stores to be listed
# These kinds of procedure take a backup first, unless there is a recent one.
_BACKED_UP = frozenset({"nospace"})
_UNCONNECTED = frozenset({Refusal.STALE_DATA, Refusal.NO_ACCESS, Refusal.NO_HOST})


@contextmanager
def opened(config: ClusterConfig) -> Iterator[tuple[Cluster, Operations]]:
    """Open the cluster and wait for its sources."""
    from etcdtui.config.user import state_directory
    from etcdtui.monitoring.readiness import DOUBT, is_confirmed
    from etcdtui.procedures.service import Operations

    cluster = cluster_of(config)
    operations = Operations(cluster, state_directory())
    cluster.start()
    try:
        await_sources(cluster, SETTLE, LONGEST)
        cluster.wait(is_confirmed, DOUBT)
        yield cluster, operations
    finally:
        operations.close()
        cluster.close()


def await_sources(cluster: Cluster, timeout: float, longest: float) -> None:
    """Wait ``timeout`` seconds for all sources, and up to ``etcd_timeout`` for etcd.

    Also wait for SSH where it works, so that the view does not depend on which transport happened to be
    faster.
    """
    from etcdtui.monitoring.readiness import has_verdict, hosts_read, settled, ssh_tried

    view = cluster.wait(settled, timeout)
    if not has_verdict(view):
        cluster.wait(has_verdict, longest - timeout)
        view = cluster.wait(settled, min(timeout, longest - timeout))
    if settled(view):  # otherwise the timeout has already been used up
        cluster.wait(ssh_tried, min(SSH_LATE, timeout))
        cluster.wait(hosts_read, timeout)


def list_members(view: ClusterView) -> tuple[Member, ...]:
    """Return the members. Raises NotAllowed if none is known yet."""
    from etcdtui.model.cluster.health import advise_access
    from etcdtui.model.cluster.topology import keeper

    if view.members.value and view.members.value.members:
        return view.members.value.members
    other = keeper(view)
    if other is not None and other.hosted:
        raise NotAllowed(
            f"etcd does not run in this cluster: {other.why}.", other.hint, code=Refusal.MANAGED_ELSEWHERE
        )
    raise NotAllowed(
        "The member list is not available.",
        advise_access(view) or f"To see why, run: {name_command('status')}",
        code=Refusal.STALE_DATA,
    )


def member_called(view: ClusterView, node: str) -> Member:
    """Return the member on this node, or with this ID, address or label. Raises ConfigError, NotAllowed."""
    members = list_members(view)
    hosts = {host.name: host.node for host in view.hosts}
    names = {node, hosts.get(node, "")} - {""}
    for m in members:
        if (
            node in (m.hex_id, m.address)
            or node == m.label != m.name
            or (m.name in names and view.holds_name(m))
        ):
            return m
    known = listed(sorted(m.label for m in members))
    raise ConfigError(
        f"There is no member called {clean(node)}. Known members: {known}.",
        f"Use a node name from: {name_command('status')}",
    )


def run_to_end(
    procedure: Procedure, operations: Operations, *, yes: bool, as_json: bool, verbose: bool
) -> int:
    """Run a procedure. Return 0 if it is done, 1 if it did less than planned, and 2 if it is not done."""
    from etcdtui.cli.runs.headless import Console, run
    from etcdtui.procedures.states import Ending

    console = Console(procedure, yes=yes, as_json=as_json, verbose=verbose)
    finished = run(console, operations.run)
    if finished.ending is Ending.DONE:
        # Declining to prune old backups is not a failure.
        fine = {"thin"}.intersection(console.declined)
        if procedure.kind in _BACKED_UP:
            fine |= set(console.needless)
        return SHORT if set(console.skipped) - fine or finished.left != procedure.left else GOOD
    if operations.may_go_on(procedure.id):
        tell(f"etcdtui: To continue it, run: {name_command('resume', procedure.id)}", sys.stderr)
    return NONE


def print_refusal(refusal: NotAllowed, as_json: bool) -> None:
    """Print a refusal, as an event in JSON mode."""
    logging.getLogger(__name__).info("refused (%s): %s", refusal.code, refusal.message)
    if as_json:
        print(
            json.dumps(
                {"event": "refused", "sentence": refusal.message, "hint": refusal.hint, "code": refusal.code}
            )
        )
    else:
        more = offer_log() if refusal.code in _UNCONNECTED else ""
        print(fitted(f"refused   {clean(str(refusal), 4000)} {more}".rstrip()))


def check_names(kind: str, asked: Iterable[str], names: Sequence[str]) -> None:
    """Raise ConfigError if a requested name is unknown. ``kind`` says what is named, such as "store"."""
    for name in asked:
        if name not in names:
            label = kind if len(names) == 1 else f"{kind}s"
            choices = f"Known {label}: {listed(list(map(clean, names)))}" if names else "None is configured"
            raise ConfigError(
                f"There is no {kind} {clean(name)}. {choices}.", f"Choose another {kind}, or omit the option."
            )
