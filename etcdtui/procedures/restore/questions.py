"""Merges the questions of a restore into one about the stop and the loss, asked before anything stops."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from etcdtui.procedures.engine.procedure import Gate, Step, cover_gate
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.decision import RestoreDecision, RestoreTargets
from etcdtui.procedures.restore.steps.checks.larger_loss import ask_if_loss_grew
from etcdtui.procedures.restore.steps.stop_hosts import format_affected_hosts


def merge_questions(decision: RestoreTargets, steps: Iterable[Step]) -> tuple[Step, ...]:
    """Move the script's question to the step that confirms the stop."""
    steps = tuple(steps)
    if not decision.merges_questions:
        return steps
    script = next(step for step in steps if step.key == step_keys.SCRIPT)
    make_gate = script.make_gate
    assert make_gate is not None

    def adapt_gate(step: Step) -> Step:
        if step.key == step_keys.CONFIRMATION:
            return replace(
                step,
                title="Confirm the restore",
                gate=_announce_stop(decision, script.gate),
                make_gate=lambda context: _announce_stop(decision, make_gate(context)),
                # A working cluster keeps writing during an interruption, so more is lost than was confirmed.
                reconfirm_until=step_keys.name_pod_stop(decision.recovery.host)
                if decision.may_have_had_quorum
                else "",
            )
        if step is not script:
            return step
        # A working cluster always has newer data by then, and a quorum restore has a condition for its loss.
        if isinstance(decision, RestoreDecision) and not (decision.had_quorum or decision.from_survivor):
            return replace(cover_gate(step), make_gate=ask_if_loss_grew(decision))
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
