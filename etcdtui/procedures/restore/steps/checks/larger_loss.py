"""Asks again before the script of a restore if the stopped hosts may have more data than was confirmed."""

from dataclasses import replace
from typing import Final

from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import format_key
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.backups.revision_bump import format_revision_count
from etcdtui.model.planning.data_inventory import DataInventory, list_hosts
from etcdtui.procedures.engine.deferred import deferred, precheck
from etcdtui.procedures.engine.history import RunHistory
from etcdtui.procedures.engine.procedure import Gate, StepContext, keep_ages_current
from etcdtui.procedures.restore.chosen_backup import add_verified_facts, get_restored_revision
from etcdtui.procedures.restore.decision import (
    RestoreDecision,
    RestoreTargets,
)
from etcdtui.procedures.restore.step_facts import get_safety_copy
from etcdtui.procedures.restore.steps.checks.stale_watches import ACCEPTED_LAST_REVISION, describe_loss
from etcdtui.procedures.restore.steps.run_script import make_restore_gate
from etcdtui.procedures.restore.surveying.databases import read_stopped_data
from etcdtui.procedures.states import GateKind
from etcdtui.text import join_with_and

# In ``Gate.accepts``
ACCEPTED_UNREADABLE_HOSTS: Final = "unreadable_hosts"
ACCEPTED_LOST_REVISIONS: Final = "lost_revisions"


def _list_unaccepted_hosts(context: StepContext, decision: RestoreTargets, data: DataInventory) -> list[str]:
    """List the hosts whose data cannot be read, although the confirmed loss relied on it."""
    accepted = (*decision.unread_hosts, *_list_accepted_hosts(context))
    return [host for host in list_hosts(data.unread) if host not in accepted]


def _list_accepted_hosts(context: StepContext | RunHistory) -> list[str]:
    """List the hosts whose unreadable data the user gave up at a second question."""
    return str(context.get_accepted(ACCEPTED_UNREADABLE_HOSTS) or "").split()


# -- from a backup


@deferred
def ask_if_loss_grew(context: StepContext, decision: RestoreDecision) -> Gate:
    """Ask if data is newer than planned, as when etcd had quorum for a while, or if it cannot be read."""
    data = read_stopped_data(context, decision)
    copied_revision = get_safety_copy(context).revision
    revision = max(decision.highest_revision, copied_revision, data.highest_stored_revision)
    changes = []
    if revision > decision.highest_revision:
        changes.append("a stopped member has newer data than when this was planned")
    if unaccepted_hosts := _list_unaccepted_hosts(context, decision, data):
        changes.append("a stopped member's database has become unreadable")
    if not changes:
        return Gate()
    unread_hosts = (*_list_accepted_hosts(context), *unaccepted_hosts)
    accepts = {ACCEPTED_LAST_REVISION: revision, ACCEPTED_UNREADABLE_HOSTS: " ".join(unread_hosts)}
    current = replace(
        add_verified_facts(decision, context), unread_hosts=(*decision.unread_hosts, *unread_hosts)
    )

    def build_gate() -> Gate:
        gate = make_restore_gate(current, describe_loss(current, revision), context.now())
        return replace(
            gate, facts=(("Changed", "; ".join(changes)), *gate.facts), has_changed=True, accepts=accepts
        )

    return keep_ages_current(build_gate)


# -- from a survivor


def _count_planned_revisions(decision: RestoreTargets) -> int:
    return max(0, decision.highest_revision - decision.planned_revision)


def _count_lost_revisions(context: StepContext, decision: RestoreTargets, data: DataInventory) -> int:
    """Return how far the data that is kept is behind the newest, now that all hosts are stopped."""
    if decision.source.uses_snapshot:
        return max(0, data.highest_stored_revision - get_restored_revision(decision, context))
    survivor = next(member for member in data.members if member.host == decision.recovery.host)
    # The script's own check refuses a survivor that cannot be read.
    return max(0, data.highest_stored_revision - (survivor.revision or decision.highest_revision))


def _read_other_data(context: StepContext, decision: RestoreTargets) -> tuple[int, list[str]]:
    """Return the revisions that are lost, and the other hosts that have become unreadable."""
    data = read_stopped_data(context, decision)
    hosts = [
        host for host in _list_unaccepted_hosts(context, decision, data) if host != decision.recovery.host
    ]
    return _count_lost_revisions(context, decision, data), hosts


def _get_accepted_revisions(context: StepContext, decision: RestoreTargets) -> int:
    return max(_count_planned_revisions(decision), context.get_accepted(ACCEPTED_LOST_REVISIONS) or 0)


@precheck(Refusal.STATE_CHANGED)
def check_loss_accepted(context: StepContext, decision: RestoreTargets) -> CheckResult:
    """Check that the others have not got further ahead, as they do if they had quorum for a while."""
    count, unread_hosts = _read_other_data(context, decision)
    if unread_hosts:
        return CheckResult(
            False, f"The data on {join_with_and(unread_hosts)} cannot be read, and may be newer."
        )
    message = f"{decision.recovery.host} lacks {format_revision_count(count)} of the stopped members."
    return CheckResult(count <= _get_accepted_revisions(context, decision), message)


@deferred
def make_larger_loss_gate(context: StepContext, decision: RestoreTargets) -> Gate:
    count, unread_hosts = _read_other_data(context, decision)
    accepted_count = _get_accepted_revisions(context, decision)
    unread, reasons, phrase = join_with_and(unread_hosts), [], f"lose {count} revisions"
    if count > accepted_count or not unread:
        reasons.append(
            f"another member has {format_revision_count(count)} that {decision.recovery.host} lacks"
        )
    if unread:
        phrase = phrase if reasons else f"go on without {unread}"
        reasons.append(f"the data on {unread} cannot be read, and may be newer")
    return Gate(
        GateKind.PHRASE,
        phrase,
        f"You {'will' if count > accepted_count else 'may'} lose more than planned: {'; '.join(reasons)}. "
        f"To keep that data, stop here, then {format_key(WriteKey.UNDO_RESTORE)}.",
        action="Accept",
        accepts={
            ACCEPTED_LOST_REVISIONS: max(count, accepted_count),
            ACCEPTED_UNREADABLE_HOSTS: " ".join((*_list_accepted_hosts(context), *unread_hosts)),
        },
    )


def describe_accepted_loss(decision: RestoreTargets, context: StepContext | RunHistory) -> str:
    """Describe what continuing from a survivor loses, including what a second question added."""
    count = context.get_accepted(ACCEPTED_LOST_REVISIONS) or 0
    losses = []
    if count > _count_planned_revisions(decision):
        losses.append(f"at least {format_revision_count(count)} of other members")
    if unread := join_with_and(_list_accepted_hosts(context)):
        losses.append(f"newer writes that {unread} may have")
    return f"{', and '.join(losses)} (planned: {decision.lost})" if losses else decision.lost
