"""Keys and commands of the screen that change the cluster, as findings and advice name them.

Read-only mode refuses them. There an advice names what is left: a command to run by hand, or a page of the
manual.
"""

from __future__ import annotations

from enum import Enum


class WriteKey(Enum):
    """``key`` is pressed or typed on the screen; ``page`` of the manual is about it. ``by_hand`` does the
    same where the key is refused."""

    REPAIR = "F", "diagnosis", "enter"  # the diagnosis of the member shows the command
    REPLACE = "X", "replace"
    MARK = "x", "replace"
    REPLACE_MARKED = ":replace", "replace"
    RESTORE = "R", "restore"
    UNDO_RESTORE = ":undo", "restore"
    BACKUP = "b", "backup"
    UPLOAD = "u", "stores"
    LEADERSHIP = "L", "maintenance", "etcdctl move-leader"
    REQUESTS = ":csr", "safety", "oc adm certificate approve NAME"
    DEFRAGMENTATION = ":defrag", "maintenance", "etcdctl defrag"
    QUORUM_GUARD = ":guard", "safety", "oc edit etcd cluster"
    LEFTOVERS = ":leftovers", "safety"
    RESUME = ":resume", "safety"

    def __init__(self, key: str, page: str, by_hand: str = "") -> None:
        self.key, self.page = key, page
        self.by_hand = by_hand or f":help {page}"

    def shown(self, read_only: bool) -> str:
        """What an advice names, at its end or in parentheses."""
        return self.by_hand if read_only else self.key

    def to(self, goal: str, read_only: bool, *, on: str = "") -> str:
        """A next step that begins with the key. ``goal`` is an infinitive, ``on`` the row to press it on."""
        place = f" on {on}" if on else ""
        return f"{self.shown(read_only)}{place}: {'how to ' if read_only else ''}{goal}."
