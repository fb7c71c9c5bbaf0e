"""Asks again before the script of a restore if the stopped hosts may have newer data than was confirmed."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from etcdtui.errors import NotFound, Unreachable
from etcdtui.etcd.snapshot.bbolt import DamagedDatabase, UnreadableDatabase
from etcdtui.model.cluster.surviving_data import DataPosition
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import Gate, StepContext, keep_ages_current
from etcdtui.procedures.restore.databases import get_database_path, read_database
from etcdtui.procedures.restore.decision import ControlPlaneNode, RestoreDecision
from etcdtui.procedures.restore.steps.run_script import make_restore_gate
from etcdtui.procedures.restore.steps.stale_watches import ACCEPTED_LAST_REVISION, describe_loss
from etcdtui.remote.etcd_data import read_database_file
from etcdtui.text import join_with_and

ACCEPTED_UNREADABLE_HOSTS: Final = "unreadable_hosts"  # in ``Gate.accepts``


@deferred
def ask_if_loss_grew(context: StepContext, decision: RestoreDecision) -> Gate:
    """Ask if data is newer than planned, as when etcd had quorum for a while, or if it cannot be read."""
    positions, unreadable_hosts = [], []
    for node in decision.reachable_others:
        try:
            positions += _read_positions(context, decision, node)
        except UnreadableDatabase:  # A failure would let one bad disk block the restore.
            unreadable_hosts.append(node.host)
    revision = _find_last_revision(context, decision, positions)
    facts = []
    if revision > decision.highest_revision:
        facts.append(("Changed", "a stopped member has newer data than when this was planned"))
    if unreadable_hosts:
        facts.append(
            ("Unknown", f"the data on {join_with_and(unreadable_hosts)} is unreadable and may be newer")
        )
    if not facts:
        return Gate()
    accepts = {ACCEPTED_LAST_REVISION: revision, ACCEPTED_UNREADABLE_HOSTS: " ".join(unreadable_hosts)}

    def build_gate() -> Gate:
        gate = make_restore_gate(decision, describe_loss(decision, revision), context.now())
        return replace(gate, facts=(*facts, *gate.facts), has_changed=True, accepts=accepts)

    return keep_ages_current(build_gate)


def _read_positions(
    context: StepContext, decision: RestoreDecision, node: ControlPlaneNode
) -> list[DataPosition]:
    positions = []
    for directory in (decision.get_moved_data_path(node), node.member_directory):
        path = get_database_path(directory)
        try:
            positions.append(read_database_file(context.runner(node.host), node.layout.sudo, path).position)
        except (NotFound, DamagedDatabase):
            continue
        except Unreachable as error:
            advice = f"Try again. If {node.host} does not come back, abandon this run and plan again."
            raise Unreachable(error.message, advice) from error
    return positions


def _find_last_revision(
    context: StepContext, decision: RestoreDecision, positions: Sequence[DataPosition]
) -> int:
    """Return the highest revision of this cluster. Like the plan, leave out the data of other clusters."""
    known_revision: int = max(decision.highest_revision, context.get_fact("safe", "revision") or 0)
    revisions = (
        position.revision
        for position in positions
        if position.revision > known_revision and not _is_foreign(context, decision, position)
    )
    return max(revisions, default=known_revision)


def _is_foreign(context: StepContext, decision: RestoreDecision, position: DataPosition) -> bool:
    member_list, recovery = context.view().members.value, decision.recovery
    if member_list is None or not position.members:
        return False
    # The list alone is not enough: the last etcd to answer may have been that of the other cluster.
    database = read_database(context, recovery, get_database_path(recovery.member_directory))
    if database is None:
        return False
    own_ids = {*(member.id for member in member_list.members), *database.position.members}
    return own_ids.isdisjoint(position.members)
