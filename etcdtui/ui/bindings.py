"""Key bindings of all screens, also used for the footer and help. Command keys are in ``commands.py``."""

from __future__ import annotations

from dataclasses import replace

from textual.binding import Binding

from etcdtui.ui.commands import COMMANDS, Command


def _key(
    key: str, action: str, word: str, tooltip: str, *, show: bool = False, shown_as: str = ""
) -> Binding:
    return Binding(
        key, action, word, show=show, tooltip=tooltip, key_display=shown_as or None, id=f"etcdtui.{action}"
    )


NAMES = {
    "question_mark": "?",
    "slash": "/",
    "colon": ":",
    "at": "@",
    "escape": "esc",
    "left": "←",
    "right": "→",
}


def _of_app(command: Command) -> Binding:
    """Return the binding that runs a command's action on the app."""
    first = command.key.partition(",")[0]
    return _key(
        command.key,
        f"app.{command.action}",
        command.label or command.name.capitalize(),
        command.help,
        show=bool(command.label),
        shown_as=NAMES.get(first, first),
    )


DASHBOARD = [
    *(_of_app(command) for command in COMMANDS if command.key and not command.of_member),
    _key("slash", "filter", "Filter", "Show only the rows that contain a word", shown_as="/"),
    _key("colon", "app.command_line", "Command", "Type a command: :backups, :health, :q", shown_as=":"),
    _key("f", "toggle_maximised", "Maximise", "Maximise this pane, or show all panes again"),
    _key("y", "copy", "Copy", "Copy the selected row or finding"),
    _key("escape", "back", "Back", "Clear the filter, or show all panes again"),
]

MEMBERS = [_of_app(command) for command in COMMANDS if command.key and command.of_member]

# Findings and diagnoses name these keys as the next step, so they also work on the pages that show them.
ADVISED = [replace(_of_app(one), show=False) for one in COMMANDS if one.key in {"b", "R", "u"}]

_COMPARE = ("c", "compare", "Compare", "Compare it with another backup or with the cluster")
_FIND = ("o", "find", "Object", "Find an object in the backups")
BACKUPS = [_key(*_COMPARE), _key(*_FIND)]  # hidden: they do not fit an 80-column footer

GRAPHS = [
    _key("right", "turn_page(1)", "Next", "Show the next graphs", show=True, shown_as="→"),
    _key("left", "turn_page(-1)", "Previous", "Show the previous graphs"),
    _key("t", "cycle_span", "Time", "Change the time range, from 2 minutes to 24 hours", show=True),
    _key("enter", "explain", "Details", "Show the latencies as numbers and explain them"),
]

# Keys common to all lists and tables, for the help.
LISTS = [
    ("enter", "Show the details of the row"),
    ("j k ↑ ↓", "Move up and down"),
    ("g G", "Go to the first or last row"),
    ("< > s", "Sort by another column"),
    ("S", "Reverse the order"),
    ("tab shift+tab", "Go to the next or previous pane"),
    ("^p", "Open the palette of commands and themes"),
]

BACK = Binding("escape,q", "app.back", "Back", show=True, key_display="esc", tooltip="Go back")
COPY = Binding("y", "copy", "Copy", show=True, tooltip="Copy what is shown")

MEMBER = [
    Binding("r", "reload", "Refresh", show=False, tooltip="Check this member again from every host"),
    Binding("F", "fix", "Fix…", show=True, tooltip="Repair it in place; shows the plan first"),
    Binding("X", "replace", "Replace…", show=True, tooltip="Replace it; shows the plan first"),
    Binding("l", "show('log')", "Log", show=True, tooltip="Show the last lines of its etcd log"),
    Binding("d", "show('details')", "Details", show=True, tooltip="Show all details of this member"),
    Binding("a", "audit", "Accounts", show=False, tooltip="Show the busiest accounts in the audit logs"),
]

GO = Binding("enter", "proceed", "Start", show=True, key_display="⏎", tooltip="Start, or confirm the step")
PROCEDURE = [
    GO,
    Binding("n", "choose('no')", "Skip", show=True, tooltip="Continue without this step"),
    Binding("r", "choose('retry')", "Retry", show=True, tooltip="Run the step again"),
    Binding("w", "choose('keep waiting')", "Wait", show=True, tooltip="Keep waiting for the step"),
    Binding("x", "choose('skip')", "Skip…", show=True, tooltip="Skip the step; asks for a reason"),
    Binding(
        "b", "choose('break the lock')", "Break…", show=True, tooltip="Break another run's lock; asks why"
    ),
    Binding("s", "choose('stop here')", "Stop here", show=True, tooltip="Stop and keep the changes so far"),
    Binding("c", "cancel", "Stop…", show=True, tooltip="Stop the run; shows the consequences first"),
    Binding("d", "details", "Details", show=True, tooltip="Show a step's reason, command and output"),
    Binding("y", "copy", "Copy", show=True, tooltip="Copy the command"),
    Binding("escape,q", "leave", "Back", show=True, key_display="esc", tooltip="Go back; the run continues"),
]

BACKUP = [
    _key("b", "download", "Download", "Copy it to this machine; shows the plan first", show=True),
    _key("v", "verify", "Verify", "Verify the copy on this machine again", show=True),
    _key("h", "rehearse", "Rehearse", "Restore it into a temporary etcd on this machine", show=True),
    _key(*_COMPARE, show=True),
    _key(*_FIND, show=True),
]
RECOVER = [
    _key("r", "recover", "Recover…", "Recover this or the marked objects; shows the plan first", show=True),
    _key("n", "recover_namespace", "Namespace…", "Recover its namespace; shows the plan first", show=True),
]
COMPARISON = [
    _key("space", "mark", "Mark", "Mark it for recovery, or unmark it", show=True),
    _key("a", "all", "All", "Show all differences, or only removed objects"),
    _key("o", "find", "Backups", "Find the backups that hold this object"),
]
OBJECT = [
    _key("d", "difference", "Difference", "Switch between the diff and the whole object", show=True),
    _key("s", "secrets", "Secrets", "Show its secret values, or mask them again", show=True),
    _key("o", "find", "Backups", "Find the backups that hold this object"),
]
FILTER = _key("slash", "filter", "Filter", "Show only what contains a word", show=True, shown_as="/")
STEP_BACK = Binding("escape,q", "step_back", "Back", show=True, key_display="esc", tooltip="Go one step back")
BACK_ESC = Binding("escape", "app.back", "Back", show=True, key_display="esc", tooltip="Back")
CHANGE = _key("slash", "change", "Search", "Search for another object", show=True, shown_as="/")
STOP = _key("x", "stop", "Stop", "Stop reading in the background", show=True)

RESTORE = [
    _key("enter", "choose_backup", "Restore…", "Choose a backup to restore", show=True, shown_as="⏎"),
    _key("c", "deleted", "Recover…", "List what was deleted since the last backup, to recover it", show=True),
    _key("s", "start", "Start…", "Diagnose the member, to start or repair it", show=True),
    _key("X", "replace", "Replace…", "Plan the replacement of the member", show=True),
    _key("Q", "quorum", "Quorum…", "Plan a quorum restore, which needs no backup", show=True),
    _key("d", "details", "Details", "Show every member's data and all backups", show=True),
    _key("r", "reload", "Refresh", "Check every host again", show=True),
]
RESTORE_BACKUP = [
    _key("c", "compare", "Compare", "Compare it with the cluster", show=True),
    _key("d", "details", "Details", "Show its details; download or verify it", show=True),
]
RESTORE_HOST = [_key("e", "export", "Export plan", "Write the whole plan to a file", show=True)]
PUT_BACK = _key("B", "undo_restore", "Undo…", "Undo this restore; shows the plan first", show=True)

ALL = _key("a", "all", "All", "Also show read-only commands", show=True)
AGAIN = _key("r", "reload", "Refresh", "Read it again", show=True)
EXPORT = _key("E", "app.export", "Export", "Export an incident report as Markdown", show=True)

HELP = _key("question_mark", "app.help", "Help", "Show all keys", show=True, shown_as="?")
COMMAND = _key("colon", "app.command_line", "Command", "Type a command", shown_as=":")

MANUAL = _key("m", "app.manual", "Manual", "List the pages of the manual", show=True)

PAGE = [COPY, BACK, HELP, COMMAND]  # on every page of a restore


def shown(binding: Binding) -> str:
    """Return the keys of a binding as people write them, such as "?" for "question_mark"."""
    return " ".join(NAMES.get(key, key) for key in binding.key.split(","))


HELP_HIDDEN = _key("question_mark", "app.help", "Help", "Show all keys", shown_as="?")
