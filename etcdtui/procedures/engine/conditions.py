"""Helpers for declaring a procedure's conditions, and the three states that a check can report.

A procedure leaves out only the conditions that it has ended itself, such as the cause that it has repaired.
Only another run's lock may keep the quorum guard from being turned on.

Whatever must stay true for more than one step is a ``Condition``, derived from the decision. Local work makes
its own writes, so it calls ``check_before_change`` before each. What the user has confirmed is recorded
through ``Gate.accepts``. Ask the user only for a real decision, and let the plan confirm a routine step with
``cover_gate``.
"""

from collections.abc import Hashable, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from typing import Final

from etcdtui.errors import EtcdTuiError, NotAllowed, Unreachable
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.procedures.engine.effects import Effect
from etcdtui.procedures.engine.procedure import Check, Step, StepContext

_UNKNOWN_FACT: Final = "unknown"
_LASTING_ERROR_FACT: Final = "lasting_error"


class CheckState(Enum):
    HOLDS = auto()
    BROKEN = auto()
    UNKNOWN = auto()  # blocks a step, as BROKEN does


def refuse_as_unknown(message: str, code: Refusal = Refusal.STALE_DATA) -> CheckResult:
    """Return the result of a check that lacks current data. The engine repeats it for a while."""
    return CheckResult(False, message, {_UNKNOWN_FACT: True}, code)


def get_check_state(result: CheckResult) -> CheckState:
    if result.allowed:
        return CheckState.HOLDS
    if result.code is Refusal.STALE_DATA or result.facts.get(_UNKNOWN_FACT):
        return CheckState.UNKNOWN
    return CheckState.BROKEN


def is_outage(result: CheckResult) -> bool:
    """Return whether the result is unknown for a reason that may pass, unlike a refused login."""
    return get_check_state(result) is CheckState.UNKNOWN and not result.facts.get(_LASTING_ERROR_FACT)


def evaluate_check(check: Check, context: StepContext) -> CheckResult:
    """Run a check. An error counts as a refusal, with the error's message."""
    try:
        return check(context)
    except NotAllowed as exc:
        return CheckResult(False, str(exc), code=exc.code)
    except Unreachable as exc:
        return refuse_as_unknown(str(exc))
    except EtcdTuiError as exc:
        return CheckResult(False, str(exc), {_LASTING_ERROR_FACT: True}, Refusal.STALE_DATA)


@dataclass(frozen=True, slots=True)
class StepSelector:
    """Finds the steps of a plan by what they do, and to what."""

    steps: Sequence[Step]

    def narrow_to(self, *subjects: Hashable) -> StepSelector:
        """Return a selector of the steps that apply to any of these subjects."""
        return StepSelector([step for step in self.steps if not step.subjects.isdisjoint(subjects)])

    def select(self, effects: Effect) -> frozenset[str]:
        """Return the keys of the steps that have any of these effects."""
        return frozenset(step.key for step in self.steps if step.effects & effects)


def select_steps(
    steps: Sequence[Step], *, first: str = "", after: str = "", last: str = "", before: str = ""
) -> frozenset[str]:
    """Return the keys of a range of steps. Raises ValueError for a key that is not among them.

    ``first`` and ``last`` belong to the range, and ``after`` and ``before`` do not. Without a bound, the
    range extends to that end of the procedure.
    """
    keys = [step.key for step in steps]
    start, end = 0, len(keys)
    if first or after:
        start = keys.index(first) if first else keys.index(after) + 1
    if last or before:
        end = keys.index(last) + 1 if last else keys.index(before)
    return frozenset(keys[start:end])
