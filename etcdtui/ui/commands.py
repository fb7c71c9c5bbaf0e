"""Commands of the app: one table for keys, command line, palette and help."""

from __future__ import annotations

import difflib
from collections.abc import Sequence
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Command:
    """A command of the app.

    ``name`` is typed after a colon, ``key`` is pressed on the dashboard, and ``action`` names the app's
    action. ``label`` describes the key in the footer; without it, the key appears only in the help. With
    ``acts_on_member``, the key works in the member list. A command with an ``example_argument`` accepts an
    argument and passes it to the action. Commands with ``changes_cluster`` are disabled in read-only mode.
    """

    name: str
    action: str
    help: str
    key: str = ""
    label: str = ""
    aliases: tuple[str, ...] = ()
    changes_cluster: bool = False
    takes: str = ""
    of_member: bool = False


COMMANDS = (
    Command(
        "diagnose", "diagnose", "Find out why this member fails and what to do", aliases=("describe",),
        takes="masternode3",
    ),
    Command(
        "fix", "fix", "Repair this member in place; shows the plan first", "F", changes_cluster=True,
        takes="masternode3", of_member=True,
    ),
    Command("logs", "logs", "Show this member's last log lines", "l", takes="masternode3", of_member=True),
    Command(
        "details", "details", "Show all details of this member", "d", takes="masternode3", of_member=True,
    ),
    Command(
        "mark", "mark", "Mark a member for replacement, or unmark it", "x,space", "Mark",
        changes_cluster=True, takes="masternode3", of_member=True,
    ),
    Command(
        "replace", "replace", "Replace the marked member; shows the plan first", "X", changes_cluster=True,
        of_member=True,
    ),
    Command(
        "lead", "lead", "Make this member the leader; shows the plan first", "L", changes_cluster=True,
        takes="masternode2", of_member=True,
    ),
    Command("marks", "marks", "List the marked members and whether each can be removed"),
    Command(
        "backup", "backup", "Back up the cluster; shows the plan first", "b", "Backup",
        aliases=("b", "snapshot", "save"), changes_cluster=True,
    ),
    Command(
        "restore", "restore", "Check whether a restore is needed, then show the plan", "R", "Restore…",
        changes_cluster=True,
    ),
    Command(
        "recover", "recover", "Recover a deleted namespace; shows the plan first", changes_cluster=True,
        takes="shop",
    ),
    Command(
        "maintenance", "maintenance", "Check whether this node can be rebooted now", "m",
        aliases=("reboot", "drain"),
    ),
    Command(
        "upload", "upload", "Upload the last verified backup to stores that lack it", "u", "Upload",
        aliases=("u",), changes_cluster=True,
    ),
    Command(
        "csr", "approve_csrs", "Review and approve the nodes' certificate requests",
        aliases=("requests", "csrs", "c"), changes_cluster=True,
    ),
    Command(
        "defrag", "defragment", "Defragment the members; shows the plan first", aliases=("defragment",),
        changes_cluster=True,
    ),
    Command(
        "leftovers", "move_leftovers", "Move old data out of etcd's directory; shows the plan first",
        changes_cluster=True,
    ),
    Command(
        "prune", "prune", "Delete backups past their retention; lists them first", changes_cluster=True,
    ),
    Command(
        "undo", "undo_restore", "Undo a restore; shows the plan first", aliases=("putback",),
        changes_cluster=True,
    ),
    Command("resume", "resume", "Resume or abandon an interrupted run", changes_cluster=True),
    Command("guard", "quorum_guard", "Turn the quorum guard back on if it is off", aliases=("debts", "g")),
    Command("members", "go_to(1)", "Show the members of the cluster", "1", aliases=("m",)),
    Command("latency", "go_to(2)", "Show read and disk latencies", "2", aliases=("l",)),
    Command("backups", "go_to(3)", "Show the backups in all locations", "3", aliases=("snapshots",)),
    Command("findings", "go_to(4)", "Show what is wrong and what to do next", "4", aliases=("f",)),
    Command("graphs", "go_to(5)", "Graph latencies, requests and database size over time", "5"),
    Command("find", "find", "Find an object in the backups", takes="deployment prod/web"),
    Command("space", "space", "Show what fills the database and what has grown"),
    Command("hashes", "hashes", "Check that all members hold the same data", aliases=("hashkv",)),
    Command("health", "health", "Run etcdctl endpoint health and show its output", "H", aliases=("h",)),
    Command(
        "journal", "journal", "Show what was done on this cluster and by whom", "J", aliases=("j", "history"),
    ),
    Command(
        "export", "export", "Export an incident report with a timeline, as Markdown", "E",
        aliases=("incident",),
    ),
    Command("log", "log", "Show the commands that ran on the hosts", "at", aliases=("audit",)),
    Command("ctx", "context", "List the clusters, or switch to one", aliases=("contexts",), takes="prod"),
    Command("trust", "trust", "Review unknown SSH host keys"),
    Command("pause", "pause", "Pause the screen; data is still collected", "p"),
    Command("refresh", "refresh_now", "Refresh everything now", "r", aliases=("r",)),
    Command("theme", "change_theme", "Choose another theme"),
    Command(
        "help", "help", "Show all keys, or a page of the manual", "question_mark", "Help", aliases=("?",),
        takes="backup",
    ),
    Command("manual", "manual", "List the pages of the manual", aliases=("docs",)),
    Command("quit", "quit", "Quit; asks first if a procedure is running", "q", "Quit",
            aliases=("q", "q!", "exit")),
)  # fmt: skip


CHANGING = frozenset(one.action for one in COMMANDS if one.changes_cluster) | {
    "download",
    "recover_namespace",
}
"""Actions that read-only mode disables."""

# Similarity required between a typing mistake and a suggestion; higher if the command changes the cluster.
NEAR, VERY_NEAR = 0.7, 0.85


def find_name(words: str) -> Command | None:
    """Return the command with this name or alias, or else the only command that starts with it."""
    word = words.strip().lstrip(":").lower()
    for one in COMMANDS:
        if word in (one.name, *one.aliases):
            return one
    begun = [one for one in COMMANDS if word and any(n.startswith(word) for n in (one.name, *one.aliases))]
    return begun[0] if len(begun) == 1 else None


def find_command(line: str) -> tuple[Command, str] | None:
    """Return the command and argument of a typed line, or None if the command or argument is not valid."""
    word, _, rest = line.strip().lstrip(":").strip().partition(" ")
    one = find_name(word)
    if one is None or (rest.strip() and not one.takes):
        return None
    return one, rest.strip()


def unknown(words: str, commands: Sequence[Command] = COMMANDS) -> str:
    """Return the error message for an unknown command. Only ``commands`` are suggested."""
    word = words.strip().lstrip(":")
    first, space, _ = word.partition(" ")
    if space and (one := find_name(first)) is not None:
        return f":{one.name} takes no argument."
    begun = [one.name for one in commands if word and one.name.startswith(word.lower())]
    if len(begun) > 1:
        return f"{word} could be {' or '.join(begun)}."
    near = _nearest(word.lower(), commands)
    hint = f"Did you mean :{near.name}?" if near is not None else "Press ? to list all commands."
    return f"There is no command {word[:40]!r}. {hint}"


def _nearest(word: str, commands: Sequence[Command]) -> Command | None:
    """Return a suggestion for a mistyped name. Commands that change the cluster need a closer match."""
    alike = {
        one: max(difflib.SequenceMatcher(None, word, name).ratio() for name in (one.name, *one.aliases))
        for one in commands
    }
    best = max(alike, key=lambda one: alike[one])
    return best if alike[best] >= (VERY_NEAR if best.changes_cluster else NEAR) else None
