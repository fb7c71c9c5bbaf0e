"""The next step that a finding or a refusal suggests, as structured data."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum


class NextStepKind(StrEnum):
    """The etcdtui command that takes the step, or what to do instead. The values appear in JSON output."""

    DIAGNOSE = "diagnose"
    REPAIR = "repair"
    REPLACE = "replace"  # a failed member, or a node without a member
    EXCHANGE = "exchange"  # a healthy member, whose successor is added first
    RESTORE = "restore"
    APPROVE = "approve-csr"
    GUARD = "guard-on"
    RESUME = "resume"
    UNDO = "undo"
    BACKUP = "backup"
    LEFTOVERS = "move-leftovers"
    WAIT = "wait"  # for something that resolves itself
    MANUAL = "by-hand"


@dataclass(frozen=True, slots=True)
class NextStep:
    """A next step. ``message`` describes it to the user, and the other fields to a program."""

    kind: NextStepKind
    message: str
    member_id: int | None = None
    node: str = ""
    command: str = ""  # one that starts with a colon is typed in the dashboard
    host: str = ""  # where the command runs, unless that can be anywhere
    problem: str = ""  # the cause, or else the code of the finding, that the step deals with
    wait_seconds: float | None = None  # after this long, a wait is overdue
    fallback: NextStep | None = None  # if a manual step turns out to be impossible
