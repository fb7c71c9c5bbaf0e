"""Key bindings of all screens, also used for the footer and help. Command keys are in ``commands.py``."""

from dataclasses import replace

from textual.binding import Binding

from etcdtui.ui.commands import COMMANDS, AppCommand


def _make_binding(
    key: str, action: str, label: str, tooltip: str, *, show: bool = False, key_display: str = ""
) -> Binding:
    return Binding(
        key,
        action,
        label,
        show=show,
        tooltip=tooltip,
        key_display=key_display or None,
        id=f"etcdtui.{action}",
    )


KEY_NAMES = {
    "question_mark": "?",
    "slash": "/",
    "colon": ":",
    "at": "@",
    "escape": "esc",
    "ctrl+c": "^c",
    "left": "←",
    "right": "→",
    "less_than_sign": "<",
    "greater_than_sign": ">",
    "left_square_bracket": "[",
    "right_square_bracket": "]",
}


def _make_command_binding(command: AppCommand) -> Binding:
    """Return the binding that runs a command's action on the app."""
    first_key = command.key.partition(",")[0]
    return _make_binding(
        command.key,
        f"app.{command.action}",
        command.label or command.name.capitalize(),
        command.help,
        show=bool(command.label),
        key_display=KEY_NAMES.get(first_key, first_key),
    )


_UNLISTED_KEYS = {"H"}  # they work, but the help lists only their commands
DASHBOARD_UNLISTED = [_make_command_binding(command) for command in COMMANDS if command.key in _UNLISTED_KEYS]

HELP = next(_make_command_binding(command) for command in COMMANDS if command.name == "help")
COMMAND = _make_binding(
    "colon",
    "app.command_line",
    "Command",
    "Type a command: :backups, :health, :q",
    show=True,
    key_display=":",
)
VIEW_RUN = next(_make_command_binding(command) for command in COMMANDS if command.name == "run")
GLOBAL = [HELP, COMMAND, VIEW_RUN]
# The app binds it, so that it also works in dialogs and fields.
QUIT = Binding(
    "ctrl+c", "copy_or_quit", show=False, priority=True, tooltip="Quit; asks first if a procedure is running"
)

DASHBOARD = [
    *(
        _make_command_binding(command)
        for command in COMMANDS
        if command.key
        and not command.acts_on_member
        and command.key not in {*_UNLISTED_KEYS, HELP.key, VIEW_RUN.key}
    ),
    _make_binding("slash", "filter", "Filter", "Show only the rows that contain a word", key_display="/"),
    _make_binding("f", "toggle_maximised", "Maximise", "Maximise this pane, or show all panes again"),
    _make_binding("y", "copy", "Copy", "Copy the selected row or finding"),
    _make_binding("escape", "back", "Back", "Clear the filter, or show all panes again"),
]

MEMBERS = [_make_command_binding(command) for command in COMMANDS if command.key and command.acts_on_member]

# Findings and diagnoses name these keys as the next step, so they also work on the pages that show them.
NEXT_STEP_KEYS = [
    replace(_make_command_binding(command), show=False)
    for command in COMMANDS
    if command.key in {"b", "R", "u"}
]

_COMPARE = ("c", "compare", "Compare", "Compare it with another backup or with the cluster")
_FIND = ("o", "find", "Object", "Find an object in the backups")
BACKUPS = [
    _make_binding(*_COMPARE),
    _make_binding(*_FIND),
    _make_binding("e", "explore", "Explore", "Explore what fills it"),
]

GRAPHS = [
    _make_binding("right", "turn_page(1)", "Next", "Show the next graphs", show=True, key_display="→"),
    _make_binding("left", "turn_page(-1)", "Previous", "Show the previous graphs"),
    _make_binding("t", "cycle_span", "Time", "Change the time range, from 2 minutes to 24 hours", show=True),
    _make_binding("enter", "explain", "Details", "Show the latencies of the selected member"),
]

# Keys common to all lists and tables, for the help.
LISTS = [
    ("enter", "Show the details of the row"),
    ("j k ↑ ↓", "Move up and down"),
    ("g G", "Go to the first or last row"),
    ("< > s", "Sort by another column"),
    ("S", "Reverse the order"),
    ("tab shift+tab", "Go to the next or previous pane"),
    ("^p", "Open the palette of commands"),
]

BACK = Binding("escape,q", "app.back", "Back", show=True, key_display="esc", tooltip="Go back")
COPY = Binding("y", "copy", "Copy", show=True, tooltip="Copy what is shown")

REPLACE = Binding("X", "replace", "Replace…", show=True, tooltip="Replace it; shows the plan first")
RESTORE_WITHOUT_QUORUM = Binding("R", "restore", "Restore…", tooltip="Check whether a restore is needed")
MEMBER = [
    Binding("r", "reload", "Refresh", show=False, tooltip="Check this member again from every host"),
    Binding("F", "fix", "Repair…", show=True, tooltip="Repair it in place; shows the plan first"),
    REPLACE,
    Binding("l", "app.logs", "Logs", show=True, tooltip="Show its log, at the lines the diagnosis relies on"),
    Binding("d", "show('details')", "Details", show=True, tooltip="Show all details of this member"),
    Binding("a", "audit", "Accounts", show=True, tooltip="Show the busiest accounts in the audit logs"),
]

_SELECT_MEMBER_TOOLTIP = "Show only that member, or all members again"
LOGS = [
    _make_binding("enter", "open_entry", "Entry", "Show the whole entry", show=True, key_display="⏎"),
    _make_binding(
        "slash",
        "search",
        "Search",
        "Show only lines with these words; !word hides",
        show=True,
        key_display="/",
    ),
    _make_binding(
        "e", "go_to_error(1)", "Error", "Go to the next error, or warning if there is none", show=True
    ),
    _make_binding("E", "go_to_error(-1)", "Previous error", "Go to the previous one"),
    _make_binding("w", "cycle_level", "Level", "Show warnings, errors, or also monitoring noise", show=True),
    _make_binding("s", "summary", "Summary", "Summarize the warnings of each member", show=True),
    _make_binding("f", "toggle_following", "Follow", "Follow new lines, or pause", show=True),
    _make_binding("1", "select_member(1)", "Member", _SELECT_MEMBER_TOOLTIP, show=True, key_display="1-9"),
    *(_make_binding(key, f"select_member({key})", "Member", _SELECT_MEMBER_TOOLTIP) for key in "23456789"),
    _make_binding("0", "select_member(0)", "All", "Show all members"),
    _make_binding(
        "p", "toggle_source('previous')", "Previous", "Show the previous container's log", show=True
    ),
    _make_binding("K", "toggle_source('kubelet')", "Kubelet", "Show the kubelet's journal", show=True),
    _make_binding("C", "toggle_source('crio')", "CRI-O", "Show CRI-O's journal", show=True),
    _make_binding("t", "cycle_span", "Time", "Change the time range, from 10 minutes to all", show=True),
    _make_binding("z", "toggle_folding", "Fold", "Unfold repeated messages, or fold them again", show=True),
    _make_binding(
        "right_square_bracket",
        "go_to_mark(1)",
        "Mark",
        "Go to the next mark: ◆ election, ↑ start, ↓ stop, ○ defragmentation, ● procedure, × missing lines, "
        "▸ evidence",
        show=True,
        key_display="]",
    ),
    _make_binding("left_square_bracket", "go_to_mark(-1)", "Previous mark", "Go to the previous mark"),
    _make_binding("r", "reload", "Refresh", "Read the logs again"),
    _make_binding("y", "copy", "Copy", "Copy the line as it was logged"),
    _make_binding(
        "escape,q", "step_back", "Back", "Clear the search, or go back", show=True, key_display="esc"
    ),
]
MEMBER_IN_LOGS = [
    _make_binding("l", "app.back", "Back", "Go back"),
    _make_binding("F", "fix", "Fix…", "Repair the shown member; shows the plan first"),
    _make_binding("X", "replace", "Replace…", "Replace the shown member; shows the plan first"),
    _make_binding("d", "details", "Details", "Show all details of the shown member"),
]
SHOW_WARNING_LINES = _make_binding(
    "enter", "choose", "Lines", "Show the lines of this row", show=True, key_display="⏎"
)
CLOSE_LOG_SUMMARY = _make_binding("escape,q,s", "app.back", "Back", "Go back", show=True, key_display="esc")

PROCEED = Binding(
    "enter", "proceed", "Start", show=True, key_display="⏎", tooltip="Start, or confirm the step"
)
DO_IN_LAB = Binding("e", "do_in_lab", "Do it in the lab", show=True, tooltip="In a lab, do the manual step")
PROCEDURE = [
    PROCEED,
    DO_IN_LAB,
    Binding("r", "resume", "Resume", show=True, tooltip="Continue an interrupted run"),
    Binding("r", "choose('retry')", "Retry", show=True, tooltip="Run the step again"),
    Binding("w", "choose('keep waiting')", "Wait", show=True, tooltip="Keep waiting for the step"),
    Binding("x", "choose('skip')", "Skip…", show=True, tooltip="Skip the step; asks for a reason"),
    Binding("x", "choose('no')", "Skip", show=True, tooltip="Skip an optional step"),
    Binding(
        "b", "choose('break the lock')", "Break…", show=True, tooltip="Break another run's lock; asks why"
    ),
    Binding("c", "stop_run", "Stop…", show=True, tooltip="Stop the run; shows the consequences first"),
    Binding("a", "abandon", "Abandon…", show=True, tooltip="Abandon an interrupted run; asks why"),
    Binding("B", "undo", "Undo…", show=True, tooltip="Undo an interrupted restore; asks first"),
    Binding("v", "verify_fully", "Full check", show=True, tooltip="Download the data to verify all of it"),
    Binding("d", "details", "Details", show=True, tooltip="Show a step's reason, command and output"),
    Binding("y", "copy", "Copy", show=True, tooltip="Copy the command"),
    Binding("escape,q", "leave", "Back", show=True, key_display="esc", tooltip="Go back; the run continues"),
]

BACKUP = [
    _make_binding("b", "download", "Download", "Copy it to this machine; shows the plan first", show=True),
    _make_binding("e", "explore", "Explore", "Explore what fills it, by kind and namespace", show=True),
    _make_binding("v", "verify", "Verify", "Verify the copy on this machine again", show=True),
    _make_binding("h", "rehearse", "Rehearse", "Restore it into a temporary etcd on this machine", show=True),
    _make_binding(*_COMPARE, show=True),
    _make_binding(*_FIND, show=True),
]
SPACE = [
    _make_binding("enter,right,l", "open", "Open", "Open this row", show=True, key_display="⏎"),
    _make_binding("left,h,backspace", "up", "Up", "Go up one level", show=True, key_display="←"),
    _make_binding(
        "Y",
        "copy_deletion",
        "Copy delete",
        "Copy the suggested command that deletes these objects",
        show=True,
    ),
    _make_binding("v", "regroup", "Group", "Group by kind, by namespace, or not at all", show=True),
    _make_binding(
        "s,greater_than_sign", "sort_by(1)", "Sort", "Sort by the next column", show=True, key_display="s"
    ),
    _make_binding("less_than_sign", "sort_by(-1)", "Sort", "Sort by the previous column"),
    _make_binding("S", "reverse_order", "Reverse", "Reverse the order"),
    _make_binding(
        "slash",
        "filter",
        "Filter",
        "Show only names with these words; !word hides",
        show=True,
        key_display="/",
    ),
    _make_binding("y", "copy", "Copy", "Copy the command that lists this row's objects", show=True),
    _make_binding("z", "toggle_folding", "Fold", "Unfold similar names, or fold them again", show=True),
    _make_binding("o", "find", "Backups", "Find the backups that hold this object", show=True),
    _make_binding("c", "choose_baseline", "Since…", "Show the growth since another backup", show=True),
    _make_binding("a", "report", "Report", "Show the whole report as text, with what to delete", show=True),
    _make_binding("escape", "step_back", "Back", "Clear the filter, or go up", show=True, key_display="esc"),
    _make_binding("q", "app.back", "Close", "Close the explorer"),
]
RECHECK = _make_binding("r", "reload", "Check again", "Run all checks again", show=True)
RECOVER = [
    _make_binding(
        "r", "recover", "Recover…", "Recover this or the marked objects; shows the plan first", show=True
    ),
    _make_binding(
        "n", "recover_namespace", "Namespace…", "Recover its namespace; shows the plan first", show=True
    ),
]
COMPARISON = [
    _make_binding("space", "mark", "Mark", "Mark it for recovery, or unmark it", show=True),
    _make_binding("a", "all", "All", "Show all differences, or only removed objects"),
    _make_binding("o", "find", "Backups", "Find the backups that hold this object"),
]
OBJECT = [
    _make_binding("d", "difference", "Difference", "Switch between the diff and the whole object", show=True),
    _make_binding("s", "secrets", "Secrets", "Show its secret values, or mask them again", show=True),
    _make_binding("o", "find", "Backups", "Find the backups that hold this object"),
]
FILTER = _make_binding(
    "slash", "filter", "Filter", "Show only what contains a word", show=True, key_display="/"
)
STEP_BACK = Binding("escape,q", "step_back", "Back", show=True, key_display="esc", tooltip="Go one step back")
NEW_SEARCH = _make_binding(
    "slash", "change", "Search", "Search for another object", show=True, key_display="/"
)
STOP = _make_binding("x", "stop", "Stop", "Stop reading in the background", show=True)

RESTORE = [
    _make_binding(
        "enter",
        "preferred_survivor",
        "Survivor…",
        "Continue from the newest data",
        show=True,
        key_display="⏎",
    ),
    _make_binding(
        "enter", "choose_backup", "Choose a backup", "Choose a backup to restore", show=True, key_display="⏎"
    ),
    _make_binding(
        "c", "deleted", "Recover…", "List what was deleted since the last backup, to recover it", show=True
    ),
    _make_binding("s", "start", "Start…", "Diagnose the member, to start or repair it", show=True),
    _make_binding("X", "replace", "Replace…", "Plan the replacement of the member", show=True),
    _make_binding("b", "backup_instead", "Backups…", "Choose a backup instead of a survivor", show=True),
    _make_binding("Q", "quorum", "Survivor…", "Continue from a member's data, without a backup", show=True),
    _make_binding("o", "other_survivor", "Other member…", "Choose the member to continue from"),
    _make_binding("d", "details", "Details", "Show every member's data and all backups", show=True),
    _make_binding("r", "reload", "Refresh", "Check every host again", show=True),
]
RESTORE_BACKUP = [
    _make_binding("c", "compare", "Compare", "Compare it with the cluster", show=True),
    _make_binding("d", "details", "Details", "Show its details; download or verify it", show=True),
]
RESTORE_HOST = [_make_binding("e", "export", "Export plan", "Write the whole plan to a file", show=True)]
UNDO_RESTORE = _make_binding(
    "B", "undo_restore", "Undo…", "Undo this restore; shows the plan first", show=True
)

RAW_RECORDS = _make_binding(
    "a", "raw_records", "Raw records", "Show every check, answer and output of the run", show=True
)
SHOW_ALL_COMMANDS = _make_binding("a", "all", "All", "Also show read-only commands", show=True)
RELOAD = _make_binding("r", "reload", "Refresh", "Read it again", show=True)
EXPORT = _make_binding("E", "app.export", "Export", "Export an incident report as Markdown", show=True)
GATHER = _make_binding("a", "app.gather", "Archive", "Save an archive for a support case", show=True)
MANUAL = _make_binding("m", "app.manual", "Manual", "List the pages of the manual", show=True)


def format_key(binding: Binding) -> str:
    """Return the first key of a binding as people write it, such as "?" for "question_mark"."""
    key = binding.key.partition(",")[0]
    return KEY_NAMES.get(key, key)
