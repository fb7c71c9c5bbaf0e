"""Work out which steps run once a gate is confirmed. This module does no I/O."""

from itertools import takewhile

from etcdtui.procedures.engine.procedure import ApiWrites, HostCommand, HostJob, LocalWork, Procedure, Step
from etcdtui.procedures.states import GateKind


def list_confirmed_steps(procedure: Procedure, step: Step) -> tuple[Step, ...]:
    """List the steps that start when the user confirms the gate of ``step``.

    Normally that is the step itself. If the step only asks for confirmation, it is the following steps, up to
    the next confirmation. Of those, only the ones that run a command or change something are listed.
    """
    if step.action is not None:
        return (step,)
    keys = [planned.key for planned in procedure.steps]
    later_steps = procedure.steps[keys.index(step.key) + 1 :]
    without_gate = takewhile(lambda later: later.gate.kind is GateKind.NONE, later_steps)
    return tuple(filter(_has_effect, without_gate))


def _has_effect(step: Step) -> bool:
    if isinstance(step.action, LocalWork):
        return bool(step.argv or step.changes)
    return isinstance(step.action, HostCommand | HostJob | ApiWrites)
