"""What a run tells its screen or console, and the answer that comes back."""

from __future__ import annotations

from dataclasses import dataclass

from etcdtui.procedures.engine.procedure import Gate
from etcdtui.procedures.states import Choice, Ending, StepState
from etcdtui.refusals import Refusal


@dataclass(frozen=True, slots=True)
class UserAnswer:
    """``step`` is the step that asked, so that a second key press never answers the next question."""

    choice: Choice
    text: str = ""
    step: str = ""


@dataclass(frozen=True, slots=True)
class StepChanged:
    """A step changed state; ``sentence`` gives the reason or the result. ``gate`` is its question, made for
    the present state. ``needless``: it was skipped because nothing was left to do; ``declined``: because the
    user said no. ``warning``: what in a done step's result must not be overlooked. ``found_done``: it
    counts as done, but this run did nothing for it."""

    step: str
    state: StepState
    sentence: str = ""
    choices: tuple[Choice, ...] = ()
    gate: Gate | None = None
    needless: bool = False
    declined: bool = False
    warning: str = ""
    found_done: bool = False


@dataclass(frozen=True, slots=True)
class Output:
    """Output of a command. Foreign text: to be cleaned before it is shown."""

    step: str
    text: str
    stderr: bool = False


@dataclass(frozen=True, slots=True)
class Progress:
    """Progress of a step: seconds since its start, bytes measured, and what it waits for, in words.

    ``total`` in bytes, ``rate`` in bytes per second and ``left`` in seconds, if known.
    """

    step: str
    elapsed: float
    measured: int | None = None
    awaiting: str = ""
    total: int | None = None
    rate: float | None = None
    left: float | None = None
    note: str = ""  # why a transfer does not move


@dataclass(frozen=True, slots=True)
class Finished:
    """The end of the run, with its final sentence. ``left`` is what remains incomplete even when done,
    ``next_steps`` are instructions for the human, in order."""

    ending: Ending
    sentence: str
    left: str = ""
    next_steps: tuple[str, ...] = ()
    code: Refusal | None = None  # of a refusal

    @property
    def word(self) -> str:
        """For example "done", or "done, 2 members are missing"."""
        return f"{self.ending.value}, {self.left}" if self.left else self.ending.value


Event = StepChanged | Output | Progress | Finished
