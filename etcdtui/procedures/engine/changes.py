"""The changes that a step declares it makes on a host or through the API, and how to undo them."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace

from etcdtui.procedures.engine.history import StepHistory
from etcdtui.procedures.states import StepState


@dataclass(frozen=True, slots=True)
class Change:
    """A change to the cluster or its backups, and how to undo it.

    ``description`` is a clause. If ``moved_to`` is set, it only names the thing that was moved there.
    ``undo`` is a command or an instruction, or empty if nothing has to be undone. ``host`` is empty for a
    change through the API or in a store. ``is_certain`` is False if the change was started and the record
    does not show whether it completed. ``undo_order`` sorts the undo steps on one host, lowest first.

    ``path`` is a file or directory that undoing a restore moves back, from the first of ``undo_sources`` that
    exists.
    """

    what: str
    undo: str = ""
    host: str = ""
    kept: str = ""
    sure: bool = True
    turn: int = 0
    path: str = ""
    places: tuple[str, ...] = ()

    @property
    def to_undo(self) -> bool:
        """Whether something is left on a host that has to be undone."""
        return bool(self.undo and self.host)

    @property
    def clause(self) -> str:
        """The change as a clause, for use inside a sentence."""
        done = f"{self.what} was moved to {self.kept}" if self.kept else self.what
        return done if self.sure else f"perhaps {done}"

    @property
    def sentence(self) -> str:
        """The change as a sentence, with advice if it is not certain."""
        doubt = "" if self.sure else " The record does not show whether this happened. Check the host."
        return f"{self.clause[:1].upper()}{self.clause[1:]}.{doubt}"


Changed = Callable[[StepHistory], Iterable[Change]]
"""Derives the changes from a step's record alone, because the hosts may be unreachable."""


def recorded(declared: Sequence[Change], past: StepHistory) -> Iterable[Change]:
    """Yield the declared changes of a started step, except those that its record rules out."""
    if past.failed:
        return
    for change in declared:
        # A path was moved only if it existed. The step's facts list the paths that were moved.
        if change.kept and past.state is StepState.DONE and change.kept not in past.paths:
            continue
        yield replace(change, sure=past.succeeded)
