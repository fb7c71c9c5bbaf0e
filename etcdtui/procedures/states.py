"""Enumerations of a running procedure: gates, states, choices and endings."""

from enum import StrEnum

from etcdtui.guidance.refusals import Refusal

# No retry can get past these refusals, so the run ends and a new plan is needed.
FINAL_REFUSALS = {Refusal.DATABASE_FULL, Refusal.ALL_REFUSED}


class GateKind(StrEnum):
    NONE = "none"
    CONFIRM = "confirm"  # confirmed with Enter
    PHRASE = "phrase"  # the phrase has to be typed exactly


class StepState(StrEnum):
    PENDING = "to come"
    WAITING = "waiting for you"
    RUNNING = "running"
    VERIFYING = "verifying"
    DONE = "done"
    FAILED = "failed"
    SKIPPED = "skipped"
    CANCELLED = "cancelled"


class UserChoice(StrEnum):
    """Possible answers at a gate or after a failure."""

    PROCEED = "go"  # pass the gate; UserAnswer.text holds the typed phrase, if one is required
    RETRY = "retry"
    WAIT = "keep waiting"
    NO = "no"  # at an optional gate: skip the step
    SKIP = "skip"  # UserAnswer.text holds the typed reason
    # Break another run's stale lock. UserAnswer.text holds the typed reason.
    BREAK_LOCK = "break the lock"
    STOP = "stop here"


class Ending(StrEnum):
    DONE = "done"
    REFUSED = "refused"
    FAILED = "failed"
    CANCELLED = "cancelled"
    STOPPED = "stopped"  # may be resumed
