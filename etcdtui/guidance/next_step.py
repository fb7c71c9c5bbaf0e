"""The next step that a finding or a refusal suggests, as structured data."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum


class NextStepKind(StrEnum):
    """The etcdtui command that takes the step, or what the user has to do instead."""

    DIAGNOSE = "diagnose"
    REPAIR = "repair"
    REPLACE = "replace"
    RESTORE = "restore"
    WAIT = "wait"  # for something that resolves itself
    MANUAL = "by-hand"


@dataclass(frozen=True, slots=True)
class NextStep:
    """A next step. ``message`` describes it to the user, and ``member_id`` is the member that it concerns."""

    kind: NextStepKind
    message: str
    member_id: int | None = None
