"""The changes that a step declares it makes on a host or through the API, and how to undo them."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace

from etcdtui.procedures.engine.history import StepHistory
from etcdtui.procedures.states import StepState


@dataclass(frozen=True, slots=True)
class StepChange:
    """A change to the cluster or its backups, and how to undo it.

    ``description`` is a clause. If ``moved_to`` is set, it only names the thing that was moved there.
    ``undo`` is a command or an instruction, or empty if nothing has to be undone. ``host`` is empty for a
    change through the API or in a store. ``is_certain`` is False if the change was started and the record
    does not show whether it completed. ``undo_order`` sorts the undo steps on one host, lowest first.

    ``path`` is a file or directory that undoing a restore moves back, from the first of ``undo_sources`` that
    exists.

    A ``description`` in the past tense needs ``planned``, the same clause for a step that has not finished.
    """

    description: str
    undo: str = ""
    host: str = ""
    moved_to: str = ""
    is_certain: bool = True
    undo_order: int = 0
    path: str = ""
    undo_sources: tuple[str, ...] = ()
    planned: str = ""

    @property
    def needs_undo(self) -> bool:
        """Whether something is left on a host that has to be undone."""
        return bool(self.undo and self.host)

    @property
    def clause(self) -> str:
        """The change as a clause, for use inside a sentence."""
        text = f"{self.description} was moved to {self.moved_to}" if self.moved_to else self.description
        return text if self.is_certain else f"perhaps {text}"

    @property
    def planned_clause(self) -> str:
        """The change as a clause in the present tense, for a step that has not finished."""
        if self.moved_to:
            return f"{self.description} is moved to {self.moved_to}"
        return self.planned or self.description

    @property
    def message(self) -> str:
        """The change as a sentence, with advice if it is not certain."""
        advice = "" if self.is_certain else " The record does not show whether this happened. Check the host."
        return f"{self.clause[:1].upper()}{self.clause[1:]}.{advice}"


ChangesFromHistory = Callable[[StepHistory], Iterable[StepChange]]
"""Derives the changes from a step's record alone, because the hosts may be unreachable."""


def filter_recorded_changes(declared: Sequence[StepChange], history: StepHistory) -> Iterable[StepChange]:
    """Yield the declared changes of a started step, except those that its record rules out."""
    if history.failed:
        return
    for change in declared:
        # A path was moved only if it existed. The step's facts list the paths that were moved.
        if change.moved_to and history.state is StepState.DONE and change.moved_to not in history.moved_paths:
            continue
        yield replace(change, is_certain=history.succeeded)
