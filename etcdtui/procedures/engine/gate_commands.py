"""What runs once a gate is confirmed, for a step that only asks. Pure."""

from __future__ import annotations

from itertools import takewhile

from etcdtui.procedures.engine.procedure import HostCommand, HostJob, LocalWork, Procedure, Step
from etcdtui.procedures.states import GateKind


def list_confirmed_steps(procedure: Procedure, step: Step) -> tuple[Step, ...]:
    """The steps that an answer at the gate of ``step`` starts: the step itself, or, if it has no action,
    those that run a command or change something before the next gate."""
    if step.action is not None:
        return (step,)
    keys = [planned.key for planned in procedure.steps]
    later_steps = procedure.steps[keys.index(step.key) + 1 :]
    without_gate = takewhile(lambda later: later.gate.kind is GateKind.NONE, later_steps)
    return tuple(filter(_has_effect, without_gate))


def _has_effect(step: Step) -> bool:
    if isinstance(step.action, LocalWork):
        return bool(step.argv or step.changes)
    return isinstance(step.action, HostCommand | HostJob)
