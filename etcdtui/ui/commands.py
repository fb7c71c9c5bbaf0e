"""Commands of the app: one table for keys, command line, palette and help."""

import difflib
from collections.abc import Sequence
from dataclasses import dataclass

EXAMPLE_NODE = "masternode3"  # the example of every command that takes a node's name


@dataclass(frozen=True, slots=True)
class AppCommand:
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
    example_argument: str = ""
    acts_on_member: bool = False


COMMANDS = (
    AppCommand(
        "diagnose", "diagnose", "Find out why this member fails and what to do", aliases=("describe",),
        example_argument=EXAMPLE_NODE,
    ),
    AppCommand(
        "fix", "fix", "Repair this member in place; shows the plan first", "F", changes_cluster=True,
        example_argument=EXAMPLE_NODE, acts_on_member=True,
    ),
    AppCommand(
        "logs", "logs", "Show this member's log; :logs shows all members' logs", "l",
        example_argument=EXAMPLE_NODE, acts_on_member=True,
    ),
    AppCommand(
        "details", "details", "Show all details of this member", "d", example_argument=EXAMPLE_NODE,
        acts_on_member=True,
    ),
    AppCommand(
        "mark", "mark", "Mark a member for replacement, or unmark it", "x,space", "Mark",
        changes_cluster=True, example_argument=EXAMPLE_NODE, acts_on_member=True,
    ),
    AppCommand(
        "replace", "replace", "Replace a failed or missing member; shows the plan first", "X",
        changes_cluster=True, example_argument=EXAMPLE_NODE, acts_on_member=True,
    ),
    AppCommand(
        "exchange", "exchange", "Move a healthy member to a new host; shows the plan first",
        changes_cluster=True, example_argument=EXAMPLE_NODE,
    ),
    AppCommand(
        "retire", "retire", "Remove a node without a successor; shows the plan first",
        changes_cluster=True, example_argument=EXAMPLE_NODE,
    ),
    AppCommand(
        "lead", "lead", "Make this member the leader; shows the plan first", "L", changes_cluster=True,
        example_argument=EXAMPLE_NODE, acts_on_member=True,
    ),
    AppCommand("marks", "marks", "List the marked members and whether each can be removed"),
    AppCommand(
        "backup", "backup", "Back up the cluster; shows the plan first", "b", "Backup",
        aliases=("b", "snapshot", "save"), changes_cluster=True,
    ),
    AppCommand(
        "restore", "restore", "Check whether a restore is needed, then show the plan", "R", "Restore…",
        changes_cluster=True,
    ),
    AppCommand(
        "recover", "recover", "Recover a deleted namespace; shows the plan first", changes_cluster=True,
        example_argument="shop",
    ),
    AppCommand(
        "maintenance", "maintenance", "Check whether this node can be rebooted now", "m",
        aliases=("reboot", "drain"),
    ),
    AppCommand(
        "rolling", "rolling", "Back up, then reboot all nodes in turn; shows the plan first", "M",
        aliases=("patch",), changes_cluster=True,
    ),
    AppCommand(
        "upload", "upload", "Upload the last verified backup to stores that lack it", "u", "Upload",
        aliases=("u",), changes_cluster=True,
    ),
    AppCommand(
        "csr", "approve_csrs", "Review and approve the nodes' certificate requests",
        aliases=("csrs",), changes_cluster=True,
    ),
    AppCommand(
        "defrag", "defragment", "Defragment the members; shows the plan first", aliases=("defragment",),
        changes_cluster=True,
    ),
    AppCommand(
        "leftovers", "move_leftovers", "Move old data out of etcd's directory; shows the plan first",
        changes_cluster=True,
    ),
    AppCommand(
        "prune", "prune", "Delete backups past their retention; lists them first", changes_cluster=True,
    ),
    AppCommand(
        "undo", "undo_restore", "Undo a restore; shows the plan first", changes_cluster=True,
    ),
    AppCommand("run", "view_run", "Show the running procedure, or its result", "V"),
    AppCommand("resume", "resume", "Resume, take over or abandon a run", changes_cluster=True),
    AppCommand("guard", "quorum_guard", "Turn the quorum guard back on if it is off"),
    AppCommand("members", "go_to(1)", "Show the members of the cluster", "1", aliases=("m",)),
    AppCommand("latency", "go_to(2)", "Show read and disk latencies", "2", aliases=("l",)),
    AppCommand("backups", "go_to(3)", "Show the backups in all locations", "3", aliases=("snapshots",)),
    AppCommand("findings", "go_to(4)", "Show what is wrong and what to do next", "4", aliases=("f",)),
    AppCommand("graphs", "go_to(5)", "Graph latencies, requests and database size over time", "5"),
    AppCommand("events", "go_to(6)", "Show what happened in the last hours", "6"),
    AppCommand("find", "find", "Find an object in the backups", example_argument="deployment prod/web"),
    AppCommand("space", "space", "Explore what fills the database and what has grown"),
    AppCommand("doctor", "doctor", "Check that you could back up, repair and restore right now"),
    AppCommand("hashes", "hashes", "Check that all members hold the same data", aliases=("hashkv",)),
    AppCommand("health", "health", "Run etcdctl endpoint health and show its output", "H", aliases=("h",)),
    AppCommand(
        "journal", "journal", "Show what was done on this cluster and by whom", "J", aliases=("j", "history"),
    ),
    AppCommand(
        "export", "export", "Export an incident report, or an archive for support", "E",
        aliases=("incident", "gather"),
    ),
    AppCommand("log", "log", "Show the commands that ran on the hosts", "at", aliases=("audit",)),
    AppCommand(
        "ctx", "context", "List the clusters, or switch to one", aliases=("contexts",),
        example_argument="prod",
    ),
    AppCommand(
        "ssh", "connect_to_node", "Connect to a control plane node over SSH", example_argument="core@NODE",
    ),
    AppCommand("trust", "trust", "Review unknown SSH host keys"),
    AppCommand("pause", "pause", "Pause the screen; data is still collected", "p"),
    AppCommand("refresh", "refresh_now", "Refresh everything now", "r", aliases=("r",)),
    AppCommand("theme", "change_theme", "Switch between dark and light colours", example_argument="light"),
    AppCommand(
        "help", "help", "Show all keys, or a page of the manual", "question_mark", "Help", aliases=("?",),
        example_argument="backup",
    ),
    AppCommand(
        "manual", "manual", "Read or search the manual", aliases=("docs",),
        example_argument="undo",
    ),
    AppCommand("quit", "quit", "Quit; asks first if a procedure is running", "q", "Quit",
            aliases=("q", "q!", "exit")),
)  # fmt: skip


WRITE_ACTIONS = frozenset(command.action for command in COMMANDS if command.changes_cluster) | {
    "download",
    "recover_namespace",
}
"""Actions that read-only mode disables."""

_SAVED_FILES_COMMANDS = frozenset(
    {
        "diagnose", "logs", "details", "members", "latency", "backups", "findings", "graphs", "events",
        "theme", "help",
        "manual", "quit",
    }
)  # fmt: skip
LIVE_ACTIONS = (
    WRITE_ACTIONS
    | {command.action for command in COMMANDS if command.name not in _SAVED_FILES_COMMANDS}
    | {"audit", "reload", "compare", "explore"}
)
"""Actions that need the cluster itself, so that they are disabled for saved files."""

# Similarity required between a typing mistake and a suggestion; higher if the command changes the cluster.
MIN_SIMILARITY, MIN_WRITE_SIMILARITY = 0.7, 0.85


def find_command_by_name(text: str) -> AppCommand | None:
    """Return the command with this name or alias, or else the only command that starts with it."""
    name = text.strip().lstrip(":").lower()
    for command in COMMANDS:
        if name in (command.name, *command.aliases):
            return command
    prefix_matches = [
        command
        for command in COMMANDS
        if name and any(candidate.startswith(name) for candidate in (command.name, *command.aliases))
    ]
    return prefix_matches[0] if len(prefix_matches) == 1 else None


def parse_command_line(line: str) -> tuple[AppCommand, str] | None:
    """Return the command and argument of a typed line, or None if the command or argument is not valid."""
    name, _, rest = line.strip().lstrip(":").strip().partition(" ")
    command = find_command_by_name(name)
    if command is None or (rest.strip() and not command.example_argument):
        return None
    return command, rest.strip()


def describe_unknown_command(text: str, commands: Sequence[AppCommand] = COMMANDS) -> str:
    """Return the error message for an unknown command. Only ``commands`` are suggested."""
    typed = text.strip().lstrip(":")
    first_word, space, _ = typed.partition(" ")
    if space and (command := find_command_by_name(first_word)) is not None:
        return f":{command.name} takes no argument."
    prefix_matches = [
        command.name for command in commands if typed and command.name.startswith(typed.lower())
    ]
    if len(prefix_matches) > 1:
        return f"{typed} could be {' or '.join(prefix_matches)}."
    suggestion = _find_similar_command(typed.lower(), commands)
    hint = f"Did you mean :{suggestion.name}?" if suggestion is not None else "Press ? to list all commands."
    return f"There is no command {typed[:40]!r}. {hint}"


def _find_similar_command(typed: str, commands: Sequence[AppCommand]) -> AppCommand | None:
    """Return a suggestion for a mistyped name. Commands that change the cluster need a closer match."""
    similarity = {
        command: max(
            difflib.SequenceMatcher(None, typed, name).ratio() for name in (command.name, *command.aliases)
        )
        for command in commands
    }
    best = max(similarity, key=lambda command: similarity[command])
    min_similarity = MIN_WRITE_SIMILARITY if best.changes_cluster else MIN_SIMILARITY
    return best if similarity[best] >= min_similarity else None
