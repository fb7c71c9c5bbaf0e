"""Group the steps of a plan into lines. Adjacent steps of the same phase share a line."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import groupby
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from etcdtui.procedures.engine.procedure import Step


@dataclass(frozen=True, slots=True)
class PlanPhase:
    """One line of a plan, identified by the key of its first step."""

    title: str
    steps: tuple[Step, ...]

    @property
    def key(self) -> str:
        return self.steps[0].key


def group_into_phases(steps: Sequence[Step]) -> tuple[PlanPhase, ...]:
    """Return the phases in order. A step without a phase gets a line of its own."""
    # A step without a phase is grouped by its key, with a NUL in front so that it cannot equal a phase.
    groups = groupby(steps, key=lambda step: step.phase or f"\0{step.key}")
    step_groups = [tuple(group) for _, group in groups]
    return tuple(PlanPhase(group[0].phase or group[0].title, group) for group in step_groups)
