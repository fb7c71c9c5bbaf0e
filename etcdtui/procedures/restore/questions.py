"""Merges the questions of a restore into one about the stop and the loss, asked before anything stops."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace

from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import Gate, Step, StepContext, cover_gate, keep_ages_current
from etcdtui.procedures.restore.databases import get_database_path, read_database
from etcdtui.procedures.restore.decision import RestoreDecision, RestoreTargets
from etcdtui.procedures.restore.script_output import SCRIPT_STEP_KEY
from etcdtui.procedures.restore.steps.run_script import make_restore_gate
from etcdtui.procedures.restore.steps.stale_watches import ACCEPTED_LAST_REVISION, describe_loss
from etcdtui.procedures.restore.steps.stop_hosts import format_affected_hosts


def merge_questions(decision: RestoreTargets, steps: Iterable[Step]) -> tuple[Step, ...]:
    """Move the script's question to the step that confirms the stop."""
    steps = tuple(steps)
    if not decision.merges_questions:
        return steps
    script = next(step for step in steps if step.key == SCRIPT_STEP_KEY)
    make_gate = script.make_gate
    assert make_gate is not None

    def adapt_gate(step: Step) -> Step:
        if step.key == "begin":
            return replace(
                step,
                title="Confirm the restore",
                gate=_announce_stop(decision, script.gate),
                make_gate=lambda context: _announce_stop(decision, make_gate(context)),
                # A working cluster keeps writing during an interruption, so more is lost than was confirmed.
                reconfirm_until=f"stop etcd {decision.recovery.host}" if decision.may_have_had_quorum else "",
            )
        if step is not script:
            return step
        # A working cluster always has newer data by then, and a quorum restore has a condition for its loss.
        if isinstance(decision, RestoreDecision) and not decision.had_quorum:
            return replace(cover_gate(step), make_gate=_ask_if_loss_grew(decision))
        return cover_gate(step)

    return tuple(map(adapt_gate, steps))


def _announce_stop(decision: RestoreTargets, gate: Gate) -> Gate:
    return replace(
        gate,
        facts=(("Stops", f"etcd and the API on {format_affected_hosts(decision)}"), *gate.facts),
        command="",
        action="Stop etcd and restore",
        rebuild=lambda: _announce_stop(decision, gate.refresh()),
    )


@deferred
def _ask_if_loss_grew(context: StepContext, decision: RestoreDecision) -> Gate:
    """Ask again if a stopped member has newer data than planned, as when etcd had quorum for a while."""
    revision = max([context.get_fact("safe", "revision") or 0, *_iter_other_revisions(context, decision)])
    if revision <= decision.highest_revision:
        return Gate()

    def build_gate() -> Gate:
        gate = make_restore_gate(decision, describe_loss(decision, revision), context.now())
        return replace(gate, has_changed=True, accepts={ACCEPTED_LAST_REVISION: revision})

    return keep_ages_current(build_gate)


def _iter_other_revisions(context: StepContext, decision: RestoreDecision) -> Iterator[int]:
    """Raises Unreachable, because a host that cannot be read may have the newest data."""
    for node in decision.reachable_others:
        for directory in (decision.get_moved_data_path(node), node.member_directory):
            if database := read_database(context, node, get_database_path(directory)):
                yield database.position.revision
