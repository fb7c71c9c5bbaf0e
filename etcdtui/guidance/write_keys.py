"""Dashboard keys and commands that change the cluster, as findings and advice refer to them.

Read-only mode refuses them. In that mode, advice points to a command to run manually or to a manual page.
"""

from __future__ import annotations

from enum import Enum

from etcdtui.guidance.hints import (
    choose_wording,
    format_cli_command,
    format_diagnosis_hint,
    format_help_command,
    format_key_hint,
)


class WriteKey(Enum):
    """An action that changes the cluster.

    ``key`` is pressed or typed in the dashboard, and ``command`` replaces it on the command line (see
    ``format_key_hint``). ``page`` is the manual page about it. ``manual_command`` does the same where the key
    is refused.
    """

    REPAIR = "F", "fix", "diagnosis"
    REPLACE = "X", ":replace", "replace"
    MARK = "x", ":mark", "replace"
    REPLACE_MARKED = ":replace", ":replace", "replace"
    RESTORE = "R", "restore --dry-run", "restore"
    UNDO_RESTORE = ":undo", ":undo", "restore"
    BACKUP = "b", "backup", "backup"
    UPLOAD = "u", ":upload", "stores"
    LEADERSHIP = "L", ":lead", "maintenance", "etcdctl move-leader"
    CERTIFICATE_REQUESTS = ":csr", ":csr", "safety", "oc adm certificate approve NAME"
    DEFRAGMENTATION = ":defrag", "defrag", "maintenance", "etcdctl defrag"
    QUORUM_GUARD = ":guard", ":guard", "safety", "oc edit etcd cluster"
    LEFTOVERS = ":leftovers", ":leftovers", "safety"
    RESUME = ":resume", "resume", "safety"
    ABANDON = ":resume", ":resume", "safety"

    def __init__(self, key: str, command: str, page: str, manual_command: str = "") -> None:
        self.key, self.command, self.page, self.manual_command = key, command, page, manual_command

    def __str__(self) -> str:
        return format_key_hint(self.key, self.command)

    def format_hint(self, read_only: bool) -> str:
        """Return the key or command to show at the end of a piece of advice, or in parentheses."""
        return (self.manual_command or format_help_command(self.page)) if read_only else str(self)

    def format_instruction(self, goal: str, read_only: bool) -> str:
        """Return a complete instruction such as "Press b to back up now." ``goal`` is an infinitive."""
        return _format_instruction(
            goal, self.format_hint(read_only), only_explains=read_only and not self.manual_command
        )


def format_repair_hint(row: str, read_only: bool, node: str = "NODE") -> str:
    """Return how to repair a member: the key to press on ``row``, or the command.

    In read-only mode this points to the member's diagnosis, which shows the command to run manually.
    """
    if read_only:
        return format_diagnosis_hint(row, node)
    return choose_wording(
        f"{WriteKey.REPAIR.key} on {row}", format_cli_command(WriteKey.REPAIR.command, node)
    )


def advise_repair(goal: str, read_only: bool, node: str, *, row: str = "") -> str:
    """Return a complete instruction to repair a member. ``goal`` is an infinitive."""
    return _format_instruction(
        goal, format_repair_hint(row or node, read_only, node), only_explains=read_only
    )


def _format_instruction(goal: str, hint: str, *, only_explains: bool) -> str:
    """Combine a key or command with its goal. A shell command comes last so that it can be copied.

    ``only_explains`` means that ``hint`` shows how to reach the goal instead of reaching it.
    """
    if only_explains:
        goal = f"see how to {goal}"
    if hint.startswith(":"):
        return f"Run {hint} to {goal}."
    first_word = hint.partition(" ")[0]
    if len(first_word) == 1 or first_word == "Enter":
        return f"Press {hint} to {goal}."
    return f"To {goal}, run: {hint}"
