"""Tells a run's changes to the cluster from its preparation, such as taking or copying a backup."""

from etcdtui.procedures.engine.effects import Effect
from etcdtui.procedures.engine.history import RunHistory, StepHistory
from etcdtui.procedures.engine.procedure import ALREADY_DONE_FACT, ManualTask, Procedure, Step
from etcdtui.procedures.states import StepState


def is_preparation(procedure: Procedure, step: Step) -> bool:
    return step.key in procedure.preparation or Effect.WRITES_BACKUP in step.effects


def changes_cluster(procedure: Procedure, step: Step) -> bool:
    return step.needs_condition and not is_preparation(procedure, step)


def has_changed_cluster(procedure: Procedure, history: RunHistory) -> bool:
    if procedure.inherits_changes and history.locked_hosts:  # its lock has replaced the restore's
        return history.has_side_effects
    return bool(history.inherited_nodes or _list_started_changes(procedure, history))


def has_only_paused(procedure: Procedure, history: RunHistory) -> bool:
    return all(step.effects is Effect.PAUSES_UPDATE for step in _list_started_changes(procedure, history))


def list_changed_hosts(procedure: Procedure, history: RunHistory, acting: str = "") -> tuple[str, ...]:
    """List the hosts or nodes that the run may have changed, once the step ``acting`` has run too."""
    steps = _list_started_changes(procedure, history, acting)
    if procedure.inherits_changes:
        steps = [step for step in procedure.steps if changes_cluster(procedure, step)]
    if steps and procedure.replaced_nodes:  # its other hosts only run etcdctl
        return procedure.replaced_nodes
    hosts = [step.host for step in steps if step.host]
    if steps and not hosts:
        hosts = [step.host for step in procedure.steps if step.host]
    return tuple(dict.fromkeys((*history.inherited_nodes, *hosts)))


def list_nodes_kept_off(procedure: Procedure, history: RunHistory) -> tuple[str, ...]:
    """Until the user is asked to confirm that they are off, bringing them back undoes nothing."""
    step_history = _read_step(history, procedure.keep_off_confirmation)
    was_asked = step_history.is_settled or step_history.state is StepState.WAITING
    is_relied_on = was_asked or not procedure.keep_off_confirmation or procedure.inherits_changes
    if not (is_relied_on or has_changed_cluster(procedure, history)):
        return ()
    cleared = set(procedure.watch.list_cleared(history)) if procedure.watch else set()
    return tuple(node for node in procedure.keep_off if node not in cleared)


def awaits_members(procedure: Procedure, history: RunHistory) -> bool:
    """Return whether the run has changed the cluster, and no member can join it with the quorum guard on."""
    guard_on_steps = (step for step in procedure.steps if step.is_protective and step.undoes)
    return bool(_list_started_changes(procedure, history)) and any(
        _read_step(history, step.key).state is None
        and _read_step(history, step.undoes).state is not StepState.SKIPPED
        for step in guard_on_steps
    )


def _list_started_changes(procedure: Procedure, history: RunHistory, acting: str = "") -> list[Step]:
    return [
        step
        for step in procedure.steps
        if changes_cluster(procedure, step)
        and (step.key == acting or _may_have_acted(step, _read_step(history, step.key)))
    ]


def _may_have_acted(step: Step, step_history: StepHistory) -> bool:
    if isinstance(step.action, ManualTask):
        was_shown = step_history.state in (StepState.WAITING, StepState.DONE)
        return was_shown and not step_history.facts.get(ALREADY_DONE_FACT)
    return step_history.has_started


def _read_step(history: RunHistory, key: str) -> StepHistory:
    """Unlike ``get_step``, this adds nothing, so any thread may call it."""
    return history.steps.get(key) or StepHistory()
