"""Shared by commands that work on a cluster: open it, run a procedure, print a refusal."""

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
"""Exit codes: all that was asked for, less than that, nothing of it."""
SETTLE = 10.0  # seconds for all sources to respond
LONGEST = 30.0  # seconds until etcd is asked, while a way to it is still being tried
SSH_LATE = 3.0  # additional seconds for SSH where the API was faster, for example behind a jump host
STORES = 1.0  # additional seconds for stores, where the result does not depend on them
DIAGNOSIS = 10.0  # seconds for the causes of unhealthy members, where the result does not depend on them
PLACES = 60.0  # seconds for all stores to be listed
# kinds of procedures that take a backup first, unless there is a recent one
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
    """Wait ``timeout`` seconds for all sources, and up to ``longest`` for etcd: over SSH where that works, so
    that the view does not depend on which of two ways was faster today."""
    from etcdtui.monitoring.readiness import has_verdict, hosts_read, settled, ssh_tried

    view = cluster.wait(settled, timeout)
    if not has_verdict(view):
        cluster.wait(has_verdict, longest - timeout)
        view = cluster.wait(settled, min(timeout, longest - timeout))
    if settled(view):  # else it was waited for long enough
        cluster.wait(ssh_tried, min(SSH_LATE, timeout))
        cluster.wait(hosts_read, timeout)


def list_members(view: ClusterView) -> tuple[Member, ...]:
    """Raises NotAllowed if no member is known yet."""
    from etcdtui.model.cluster.health import advise_access
    from etcdtui.model.cluster.topology import keeper

    if view.members.value and view.members.value.members:
        return view.members.value.members
    other = keeper(view)
    if other is not None and other.hosted:
        raise NotAllowed(
            f"etcd is not in this cluster: {other.why}.", other.hint, code=Refusal.MANAGED_ELSEWHERE
        )
    raise NotAllowed(
        "The members are not known now.",
        advise_access(view) or f"See why: {name_command('status')}",
        code=Refusal.STALE_DATA,
    )


def member_called(view: ClusterView, node: str) -> Member:
    """The member on this node, or with this ID, address or label. Raises ConfigError, NotAllowed."""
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
        f"No member is called {clean(node)}; known are {known}.",
        f"Name the node, as {name_command('status')} shows it.",
    )


def run_to_end(
    procedure: Procedure, operations: Operations, *, yes: bool, as_json: bool, verbose: bool
) -> int:
    """Run a procedure to its end. Exit codes 0: done; 1: done, but less than planned; 2: not done."""
    from etcdtui.cli.runs.headless import Console, run
    from etcdtui.procedures.states import Ending

    console = Console(procedure, yes=yes, as_json=as_json, verbose=verbose)
    finished = run(console, operations.run)
    if finished.ending is Ending.DONE:
        # Declined removals of old backups are no failure.
        fine = {"thin"}.intersection(console.declined)
        if procedure.kind in _BACKED_UP:
            fine |= set(console.needless)
        return SHORT if set(console.skipped) - fine or finished.left != procedure.left else GOOD
    if operations.may_go_on(procedure.id):
        tell(f"etcdtui: continue it: {name_command('resume', procedure.id)}", sys.stderr)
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
    """Raises ConfigError if one of the names ``asked`` for is not in ``names``; ``kind`` says of what."""
    for name in asked:
        if name not in names:
            verb = "is" if len(names) == 1 else "are"
            there = f"known {verb} {listed(list(map(clean, names)))}" if names else "none is configured"
            raise ConfigError(f"There is no {kind} {clean(name)}: {there}.", f"Name another {kind}, or none.")
