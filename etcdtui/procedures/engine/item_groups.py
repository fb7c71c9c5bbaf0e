"""The items that a procedure worked on, grouped by how they ended."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

import msgspec

from etcdtui.errors import NothingToDo
from etcdtui.text import format_number, sanitize

ITEM_GROUPS_FACT: Final = "groups"
"""A fact of a procedure's last step: the fields of each ``ItemGroup``."""

MAX_MINOR_NAMES: Final = 3
MAX_NAME_CHARS: Final = 400


@dataclass(frozen=True, slots=True)
class ItemGroup:
    """Items with the same ``outcome`` and ``reason``, which are codes for scripts.

    Only a group with a ``note`` is shown to people. Of a ``minor`` one, they usually see only a few names.
    """

    outcome: str
    reason: str
    names: tuple[str, ...]
    note: str = ""
    minor: bool = False

    def describe(self, *, in_full: bool = False, limit: int | None = None) -> str:
        """Return the note and the names, or the first ``limit`` of them."""
        if self.minor and not in_full:
            limit = MAX_MINOR_NAMES
        shown_names = [sanitize(name, MAX_NAME_CHARS) for name in self.names[:limit]]
        hidden_count = len(self.names) - len(shown_names)
        overflow_text = f" and {format_number(hidden_count)} more" if hidden_count else ""
        return f"{', '.join(shown_names)}{overflow_text} ({sanitize(self.note)})"

    def format_line(self, limit: int | None = None) -> str:
        return f"{sanitize(self.outcome).capitalize()}: {self.describe(limit=limit)}."


def read_item_groups(facts: Mapping[str, Any]) -> tuple[ItemGroup, ...]:
    """Return the groups in a step's facts, or none if their record is damaged."""
    try:
        return msgspec.convert(facts.get(ITEM_GROUPS_FACT, ()), tuple[ItemGroup, ...])
    except msgspec.ValidationError:
        return ()


class NoItemToChange(NothingToDo):
    """Nothing was done, and ``item_groups`` says why for each item."""

    def __init__(self, message: str, hint: str, item_groups: Sequence[ItemGroup]) -> None:
        super().__init__(message, hint)
        self.item_groups = tuple(item_groups)
