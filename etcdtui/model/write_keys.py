"""Keys and commands of the screen that change the cluster, as findings and advice name them.

Read-only mode refuses them. There an advice names what is left: a command to run by hand, or a page of the
manual.
"""

from __future__ import annotations

from enum import Enum

from etcdtui.model.hints import ReadKey, name_command, name_key, name_page, pick


class WriteKey(Enum):
    """``key`` is pressed or typed on the screen, ``command`` replaces it on the command line (``name_key``).
    ``page`` of the manual is about it. ``by_hand`` does the same where the key is refused."""

    REPAIR = "F", "fix", "diagnosis"
    REPLACE = "X", ":replace", "replace"
    MARK = "x", ":mark", "replace"
    REPLACE_MARKED = ":replace", ":replace", "replace"
    RESTORE = "R", "restore --dry-run", "restore"
    UNDO_RESTORE = ":undo", ":undo", "restore"
    BACKUP = "b", "backup", "backup"
    UPLOAD = "u", ":upload", "stores"
    LEADERSHIP = "L", ":lead", "maintenance", "etcdctl move-leader"
    REQUESTS = ":csr", ":csr", "safety", "oc adm certificate approve NAME"
    DEFRAGMENTATION = ":defrag", "defrag", "maintenance", "etcdctl defrag"
    QUORUM_GUARD = ":guard", ":guard", "safety", "oc edit etcd cluster"
    LEFTOVERS = ":leftovers", ":leftovers", "safety"
    RESUME = ":resume", "resume", "safety"
    ABANDON = ":resume", ":resume", "safety"

    def __init__(self, key: str, command: str, page: str, by_hand: str = "") -> None:
        self.key, self.command, self.page, self.by_hand = key, command, page, by_hand

    def __str__(self) -> str:
        return name_key(self.key, self.command)

    def shown(self, read_only: bool) -> str:
        """What an advice names, at its end or in parentheses."""
        return (self.by_hand or name_page(self.page)) if read_only else str(self)

    def to(self, goal: str, read_only: bool) -> str:
        """A next step of its own; ``goal`` is an infinitive."""
        return _word_step(goal, read_only, self.shown(read_only))


def name_repair(row: str, read_only: bool, node: str = "NODE") -> str:
    """``row`` says where the key is pressed. In read-only mode the member's diagnosis shows the command."""
    key, command = ReadKey.DIAGNOSE.value if read_only else (WriteKey.REPAIR.key, WriteKey.REPAIR.command)
    return pick(f"{key} on {row}", name_command(command, node))


def advise_repair(goal: str, read_only: bool, node: str, *, row: str = "") -> str:
    """A next step of its own; ``goal`` is an infinitive."""
    return _word_step(goal, read_only, name_repair(row or node, read_only, node))


def _word_step(goal: str, read_only: bool, hint: str) -> str:
    """A key comes first. A command comes last, to be copied."""
    goal = f"how to {goal}" if read_only else goal
    return pick(f"{hint}: {goal}.", f"{goal[:1].upper()}{goal[1:]}: {hint}")
