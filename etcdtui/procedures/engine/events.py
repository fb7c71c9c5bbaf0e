"""The events that a run sends to its screen or console, and the answer that comes back."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.states import StepState, UserChoice

if TYPE_CHECKING:
    from etcdtui.procedures.engine.procedure import Gate


@dataclass(frozen=True, slots=True)
class UserAnswer:
    """The user's answer.

    ``step`` names the step that asked, so that a second key press cannot answer the next step's question.
    """

    choice: UserChoice
    text: str = ""
    step: str = ""
    is_automatic: bool = False  # nobody was there to decide


@dataclass(frozen=True, slots=True)
class StepChanged:
    """A step has changed its state.

    ``message`` gives the reason or the result. ``gate`` is the step's question for the current state.
    ``not_needed`` means that it was skipped because nothing was left to do, and ``declined`` that it was
    skipped because the user said no. ``warning`` is the part of a completed step's result that must not be
    overlooked. ``already_done`` means that it counts as done although this run did nothing for it.
    """

    step: str
    state: StepState
    message: str = ""
    choices: tuple[UserChoice, ...] = ()
    gate: Gate | None = None
    not_needed: bool = False
    declined: bool = False
    warning: str = ""
    already_done: bool = False


@dataclass(frozen=True, slots=True)
class Output:
    """Output of a command. It is untrusted text and must be sanitised before it is shown."""

    step: str
    text: str
    stderr: bool = False


@dataclass(frozen=True, slots=True)
class Progress:
    """The progress of a step: the seconds since it started, the bytes so far, and what it is waiting for.

    ``total`` is in bytes and ``rate`` in bytes per second. They and ``seconds_left`` are None if unknown.
    """

    step: str
    elapsed: float
    measured_bytes: int | None = None
    awaiting: str = ""
    total: int | None = None
    rate: float | None = None
    seconds_left: float | None = None
    note: str = ""  # why a transfer is stalled


@dataclass(frozen=True, slots=True)
class Notice:
    """What the procedure's watch or work has seen and done during ``step``. It replaces the last notice."""

    step: str
    message: str


Event = StepChanged | Output | Progress | Notice | Finished
