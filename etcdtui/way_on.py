"""The next step that a finding or a refusal names, as data."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum


class WayKind(StrEnum):
    """A command of etcdtui, or what is left to the user."""

    DIAGNOSE = "diagnose"
    REPAIR = "repair"
    REPLACE = "replace"
    RESTORE = "restore"
    WAIT = "wait"  # for something that ends by itself
    BY_HAND = "by-hand"


@dataclass(frozen=True, slots=True)
class WayOn:
    """``sentence`` says it to people. ``member_id``: the member that the command or the task is about."""

    kind: WayKind
    sentence: str
    member_id: int | None = None
