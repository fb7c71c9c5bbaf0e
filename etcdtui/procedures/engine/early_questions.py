"""Chooses the questions of later steps that a run asks before its first change. This module does no I/O.

The user can then walk away. The answers last only while the run does, so a resumed run asks again.
"""

from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Any

from etcdtui.procedures.engine.history import RunHistory
from etcdtui.procedures.engine.procedure import Gate, ManualTask, Procedure, Step
from etcdtui.procedures.states import GateKind


def list_steps_to_confirm_early(procedure: Procedure, step: Step, history: RunHistory) -> Iterator[Step]:
    """List the later steps whose questions are known once ``step`` is about to act.

    The list ends at work by hand: the user must return for it, and what follows may depend on it.
    """
    if not step.needs_condition or step.key in procedure.preparation or isinstance(step.action, ManualTask):
        return
    keys = [planned.key for planned in procedure.steps]
    for later in procedure.steps[keys.index(step.key) + 1 :]:
        if later.may_need_no_input or later.covered_gate or history.get_step(later.key).is_settled:
            continue
        if isinstance(later.action, ManualTask) or later.gate.is_task:
            return
        is_certain = not (later.make_gate or later.skip_if)
        if later.gate.kind is GateKind.PHRASE or (later.gate.kind is GateKind.CONFIRM and is_certain):
            yield later


def merge_offer(offer: Gate, phrase: Gate) -> Gate:
    """Return the phrase's question with the offer as one more fact. Declining it only declines the offer."""
    facts = dict.fromkeys((*phrase.facts, *offer.facts, ("First", offer.as_fact)))
    return replace(
        phrase,
        facts=tuple(facts),
        optional=offer.optional,
        accepts={**offer.accepts, **phrase.accepts},
        rebuild=lambda: merge_offer(offer, replace(phrase.refresh(), step=phrase.step)),
    )


def is_still_answered(gate: Gate, answered: Gate, accepted: Mapping[str, Any]) -> bool:
    """Return whether an early answer covers the step's present question, which must say nothing new.

    A gate whose facts change on their own, such as an age, names in ``accepts`` what matters.
    """
    if (gate.kind, gate.phrase, gate.prompt) != (answered.kind, answered.phrase, answered.prompt):
        return False
    if gate.accepts:
        return gate.accepts.items() <= accepted.items()
    return set(gate.facts) <= set(answered.facts)
