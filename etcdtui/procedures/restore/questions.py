"""The one question of a restore, which is about both the stop and the loss, and comes before the stop."""

from dataclasses import dataclass, replace

from etcdtui.procedures.engine.procedure import Gate, GateFactory, Step
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.decision import RestoreTargets
from etcdtui.procedures.restore.steps.stop_hosts import format_affected_hosts, make_start_confirmation_step


@dataclass(frozen=True, slots=True)
class LossQuestion:
    """What the script gives up, in the words that suit the restore's source."""

    gate: Gate  # as the plan shows it
    make_gate: GateFactory
    ask_again: GateFactory | None = None  # before the script, if more is lost than was confirmed


def make_confirmation_step(decision: RestoreTargets, question: LossQuestion) -> Step:
    explanation, reconfirm_until = f"{decision.cluster} has already lost quorum.", ""
    if decision.may_have_had_quorum:
        explanation = f"{decision.cluster} will be down until the restore is complete."
        # A working cluster keeps writing during an interruption, so more is lost than was confirmed.
        reconfirm_until = step_keys.name_pod_stop(decision.recovery.host)
    return replace(
        make_start_confirmation_step(
            "Confirm the restore", explanation, _announce_stop(decision, question.gate)
        ),
        make_gate=lambda context: _announce_stop(decision, question.make_gate(context)),
        reconfirm_until=reconfirm_until,
    )


def _announce_stop(decision: RestoreTargets, gate: Gate) -> Gate:
    return replace(
        gate,
        facts=(("Stops", f"etcd and the API on {format_affected_hosts(decision)}"), *gate.facts),
        command="",
        action="Stop etcd and restore",
        rebuild=lambda: _announce_stop(decision, gate.refresh()),
    )
