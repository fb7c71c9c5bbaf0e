"""Key bindings of all screens, used for footer and help; those of commands are in ``commands.py``."""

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
    """The binding of a command."""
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
    _key("f", "grow", "Maximise", "This pane alone, and back"),
    _key("y", "copy", "Copy", "Copy the row or the finding"),
    _key("escape", "back", "Back", "Clear the filter, or show all panes again"),
]

MEMBERS = [_of_app(command) for command in COMMANDS if command.key and command.of_member]

# Named by findings and diagnoses as the next step, so that they also work on the page that says so.
ADVISED = [replace(_of_app(one), show=False) for one in COMMANDS if one.key in {"b", "R", "u"}]

_COMPARE = ("c", "compare", "Compare", "Compare it with another backup or with the cluster")
_FIND = ("o", "find", "Object", "Find an object in the backups")
BACKUPS = [_key(*_COMPARE), _key(*_FIND)]  # hidden, because the footer has no room for them at 80 columns

GRAPHS = [
    _key("right", "turn(1)", "Next", "The next graphs", show=True, shown_as="→"),
    _key("left", "turn(-1)", "Previous", "The previous graphs"),
    _key("t", "span", "Time", "Another span of time, from 2 minutes to 24 hours", show=True),
    _key("enter", "explain", "Details", "The latencies as numbers, and what they mean"),
]

# Keys common to all lists and tables, for the help.
LISTS = [
    ("enter", "everything known about the row"),
    ("j k ↑ ↓", "up and down"),
    ("g G", "first and last"),
    ("< > s", "sort by another column"),
    ("S", "reverse the order"),
    ("tab shift+tab", "next and previous pane"),
    ("^p", "palette: all commands, themes"),
]

BACK = Binding("escape,q", "app.back", "Back", show=True, key_display="esc", tooltip="Back to where you were")
COPY = Binding("y", "copy", "Copy", show=True, tooltip="Copy what is shown")

MEMBER = [
    Binding("r", "again", "Refresh", show=False, tooltip="Ask every host about this member now"),
    Binding("F", "fix", "Fix…", show=True, tooltip="Repair it in place; shows the plan first"),
    Binding("X", "replace", "Replace…", show=True, tooltip="Replace it; shows the plan first"),
    Binding("l", "show('log')", "Log", show=True, tooltip="The last lines of its etcd log"),
    Binding("d", "show('details')", "Details", show=True, tooltip="Everything known about it"),
    Binding("a", "audit", "Accounts", show=False, tooltip="Who lists and writes most, by the audit logs"),
]

GO = Binding("enter", "go", "Start", show=True, key_display="⏎", tooltip="Start, or confirm what is asked")
PROCEDURE = [
    GO,
    Binding("n", "choose('no')", "Skip", show=True, tooltip="Continue without this step"),
    Binding("r", "choose('retry')", "Retry", show=True, tooltip="Run the step again"),
    Binding("w", "choose('keep waiting')", "Wait", show=True, tooltip="Keep waiting for the same"),
    Binding("x", "choose('skip')", "Skip…", show=True, tooltip="Continue without the step; asks why"),
    Binding("b", "choose('break the lock')", "Break…", show=True, tooltip="Another's lock; asks why"),
    Binding("s", "choose('stop here')", "Stop here", show=True, tooltip="What is done stays as it is"),
    Binding("c", "cancel", "Stop…", show=True, tooltip="Says first what stopping leaves"),
    Binding("d", "details", "Details", show=True, tooltip="Reason, exact command and output of a step"),
    Binding("y", "copy", "Copy", show=True, tooltip="Copy the command"),
    Binding("escape,q", "leave", "Back", show=True, key_display="esc", tooltip="What runs keeps running"),
]

BACKUP = [
    _key("b", "bring", "Download", "Copy it to this machine; shows the plan first", show=True),
    _key("v", "prove", "Verify", "Verify the copy on this machine again", show=True),
    _key("h", "rehearse", "Rehearse", "Restore it into a temporary etcd on this machine", show=True),
    _key(*_COMPARE, show=True),
    _key(*_FIND, show=True),
]
RECOVER = [
    _key("r", "recover", "Recover…", "Recover this, or what is marked; shows the plan first", show=True),
    _key("n", "recover_namespace", "Namespace…", "Recover its namespace; shows the plan first", show=True),
]
COMPARISON = [
    _key("space", "mark", "Mark", "Mark it for recovery, or unmark it", show=True),
    _key("a", "all", "All", "All differences, or only what was removed"),
    _key("o", "find", "Backups", "Find the backups that hold this object"),
]
OBJECT = [
    _key("d", "difference", "Difference", "Its difference, or the whole object again", show=True),
    _key("s", "secrets", "Secrets", "Show its secret values, or mask them again", show=True),
    _key("o", "find", "Backups", "Find the backups that hold this object"),
]
FILTER = _key("slash", "filter", "Filter", "Show only what contains a word", show=True, shown_as="/")
STEP_BACK = Binding("escape,q", "step_back", "Back", show=True, key_display="esc", tooltip="One step back")
BACK_ESC = Binding("escape", "app.back", "Back", show=True, key_display="esc", tooltip="Back")
CHANGE = _key("slash", "change", "Other", "Look for something else", show=True, shown_as="/")
STOP = _key("x", "stop", "Stop", "Stop what is being read in the background", show=True)

RESTORE = [
    _key("enter", "go_on", "Restore…", "Choose a backup to restore", show=True, shown_as="⏎"),
    _key("c", "deleted", "Recover…", "List what was deleted since the last backup, to recover it", show=True),
    _key("s", "start", "Start…", "Diagnose the member, to start or repair it", show=True),
    _key("X", "replace", "Replace…", "Plan the replacement of the member", show=True),
    _key("Q", "quorum", "Quorum…", "Plan a quorum restore, which needs no backup", show=True),
    _key("d", "details", "Details", "The data of every member, and all backups", show=True),
    _key("r", "again", "Refresh", "Check every host again", show=True),
]
RESTORE_BACKUP = [
    _key("c", "compare", "Compare", "Compare it with the cluster", show=True),
    _key("d", "details", "Details", "Everything known about it; copy it here, verify it", show=True),
]
RESTORE_HOST = [_key("e", "export", "Export plan", "Write the whole plan to a file", show=True)]
PUT_BACK = _key("B", "put_back", "Undo…", "Undo this restore; shows the plan first", show=True)

ALL = _key("a", "all", "All", "Also the commands that only read something", show=True)
AGAIN = _key("r", "again", "Again", "Read it again", show=True)
EXPORT = _key("E", "app.export", "Export", "Write the incident down as Markdown", show=True)

HELP = _key("question_mark", "app.help", "Help", "All keys", show=True, shown_as="?")
COMMAND = _key("colon", "app.command_line", "Command", "Type a command", shown_as=":")

MANUAL = _key("m", "app.manual", "Manual", "All pages of the manual", show=True)

PAGE = [COPY, BACK, HELP, COMMAND]  # on every page of a restore


def shown(binding: Binding) -> str:
    """The key as people write it."""
    return " ".join(NAMES.get(key, key) for key in binding.key.split(","))


HELP_HIDDEN = _key("question_mark", "app.help", "Help", "All keys", shown_as="?")
