"""Asks again before a run that has paused disrupts a cluster that works by now."""

from dataclasses import replace

from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.lock import LONG_PAUSE_SECONDS
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.obstacles.shared_run import is_cluster_complete
from etcdtui.procedures.engine.cluster_changes import awaits_members, changes_cluster
from etcdtui.procedures.engine.effects import Effect
from etcdtui.procedures.engine.history import RunHistory
from etcdtui.procedures.engine.procedure import Gate, Procedure, Step, StepContext
from etcdtui.procedures.kinds import get_kind
from etcdtui.procedures.states import GateKind
from etcdtui.text import format_duration

_ACCEPTED_PAUSE = "continues after pause"


def find_pause_to_confirm(
    procedure: Procedure, step: Step, history: RunHistory, view: ClusterView
) -> float | None:
    """Return the seconds for which the run has paused, if the user must confirm this step because of that."""
    is_harmless = (
        step.gate.optional or Effect.ADMITS_NODE in step.effects or not changes_cluster(procedure, step)
    )
    if is_harmless or step.gate.kind is GateKind.PHRASE or not get_kind(procedure.kind).attended:
        return None
    pause = _measure_unconfirmed_pause(procedure, history)
    if pause is None:
        return None
    is_long = pause > LONG_PAUSE_SECONDS
    if procedure.replaced_nodes:  # it is meant for a cluster with quorum, and its conditions protect that
        return pause if is_long and is_cluster_complete(view) else None
    if is_long:
        return None if assess_cluster(view).health.level is HealthLevel.NO_QUORUM else pause
    is_done_by_others = _has_lost_data(procedure, history) and awaits_members(procedure, history)
    return pause if is_done_by_others and is_cluster_complete(view) else None


def make_late_gate(
    procedure: Procedure, step: Step, history: RunHistory, pause: float, context: StepContext
) -> Gate:
    """Until data is given up, this is the run's own confirmation, with today's loss. It may block."""
    accepts = {_ACCEPTED_PAUSE: True}
    if procedure.confirmation and not _has_lost_data(procedure, history):
        confirmation = procedure.get_step(procedure.confirmation)
        gate = confirmation.make_gate(context) if confirmation.make_gate else confirmation.gate
        if gate.kind is GateKind.PHRASE:
            facts = (("Paused", f"for {format_duration(pause)}"), *gate.facts)
            return replace(
                gate, facts=facts, accepts={**gate.accepts, **accepts}, has_changed=True, rebuild=None
            )
    remaining = procedure.steps[procedure.steps.index(step) :]
    phases = dict.fromkeys(s.phase or s.title for s in remaining if changes_cluster(procedure, s))
    return Gate(
        GateKind.PHRASE,
        f"continue on {procedure.cluster}",
        f"This {procedure.noun} has paused for {format_duration(pause)}, and its remaining steps can disrupt "
        f"{procedure.cluster}. If it was finished by hand, stop and abandon it.",
        facts=(
            ("etcd now", assess_cluster(context.view()).health.summary),
            ("Next", step.title),
            ("Remaining", "; ".join(phases)),
        ),
        accepts=accepts,
    )


def _has_lost_data(procedure: Procedure, history: RunHistory) -> bool:
    step_history = history.steps.get(procedure.irreversible_step)
    return step_history is not None and step_history.succeeded


def _measure_unconfirmed_pause(procedure: Procedure, history: RunHistory) -> float | None:
    """Return the longest wait for a resume or an answer since the user last confirmed the run, if any."""
    pauses: list[float] = []
    last_state_at = None
    for entry in history.entries:
        if entry.kind in ("resumed", "takeover", "answer") and last_state_at is not None:
            pauses.append(max(0.0, entry.at - last_state_at))
        elif entry.kind == "accepted" and _ACCEPTED_PAUSE in entry.facts.get("values", ()):
            pauses = []
        elif entry.kind == "state":
            last_state_at = entry.at
            if entry.step == procedure.confirmation and entry.facts.get("choices"):
                pauses = []  # the run gets no further without an answer, whose delay counts
    return max(pauses, default=None)
