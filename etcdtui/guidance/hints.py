"""Words a next step so that the user can take it: a key in the dashboard, a command on the command line.

A message therefore refers to a key only through a ``HintStyle``. The model takes the style from
``ClusterView.hints``, and other code takes it from ``current_hints.py``.
"""

import shlex
from dataclasses import dataclass
from enum import Enum

from etcdtui.advice_text import Advice, ShellCommand, attach_command
from etcdtui.guidance.write_keys import WriteKey


class ReadKey(Enum):
    """Dashboard keys and commands that change nothing, each with its command line equivalent."""

    DIAGNOSE = "enter", "diagnose"
    LOGS = "l", "logs"
    JOURNAL = "J", "journal"
    BACKUPS = ":backups", "backups"
    HASHES = ":hashes", ":hashes"
    SPACE = ":space", "space"

    def __init__(self, key: str, command: str) -> None:
        self.key, self.command = key, command


@dataclass(frozen=True, slots=True)
class HintStyle:
    """How hints are worded.

    With ``cluster_options``, the options that selected the cluster, hints are commands. With None, they are
    the keys of the dashboard, and the few commands that it prints get ``dashboard_options``.
    """

    cluster_options: tuple[str, ...] | None = None
    dashboard_options: tuple[str, ...] = ()

    def choose_wording(self, dashboard: str, command_line: str) -> str:
        """Return the wording for this style."""
        return dashboard if self.cluster_options is None else command_line

    def format_cli_command(self, subcommand: str = "", *arguments: str) -> str:
        """Format an etcdtui command that targets the cluster. ``arguments`` are quoted for a shell."""
        cluster_options = self.cluster_options or self.dashboard_options
        return ShellCommand(shlex.join(("etcdtui", *cluster_options, *subcommand.split(), *arguments)))

    def format_command(self, key: WriteKey) -> str:
        """Format the key's command line, or its ``:`` command if it exists only in the dashboard."""
        return key.command if key.command.startswith(":") else self.format_cli_command(key.command)

    def format_help_command(self, page: str) -> str:
        """Format the command that opens a page of the manual."""
        return self.choose_wording(f":help {page}", ShellCommand(f"etcdtui help {page}"))

    def format_key_hint(self, key: str, command: str) -> str:
        """Return ``key`` in the dashboard, and ``command`` on the command line.

        A command that starts with a colon only exists in the dashboard.
        """
        if command.startswith(":"):
            return self.choose_wording(key, f"{command} in the dashboard")
        return self.choose_wording(key, self.format_cli_command(command))

    def format_key(self, key: ReadKey | WriteKey) -> str:
        """Return the key in the dashboard, and its command on the command line."""
        return self.format_key_hint(key.key, key.command)

    def format_write_key(self, key: WriteKey, read_only: bool) -> str:
        """Return the key or its command. In read-only mode, return a manual command or a help page."""
        if read_only:
            return ShellCommand(key.manual_command) or self.format_help_command(key.page)
        return self.format_key(key)

    def format_instruction(self, key: WriteKey, goal: str, read_only: bool) -> str:
        """Return a complete instruction such as "Press b to back up now." ``goal`` is an infinitive."""
        hint = self.format_write_key(key, read_only)
        return _format_instruction(goal, hint, only_explains=read_only and not key.manual_command)

    def format_diagnosis_hint(self, row: str, *node: str) -> str:
        """Return how to diagnose a member: the key to press on ``row``, or the command.

        Without ``node``, the command diagnoses all members.
        """
        return self.choose_wording(f"Enter on {row}", self.format_cli_command("diagnose", *node))

    def advise_diagnosis(self, node: str, warning: str = "") -> str:
        """Return a complete instruction to diagnose a node. A command comes last so that it can be copied."""
        return self.choose_wording(
            f"Press Enter on {node} to diagnose it. {warning}".strip(),
            Advice(warning, "To see why, run:", self.format_cli_command("diagnose", node)),
        )

    def format_repair_hint(self, row: str, read_only: bool, node: str = "NODE") -> str:
        """Return how to repair a member: the key to press on ``row``, or the command.

        In read-only mode this points to the member's diagnosis, which shows the command to run manually.
        """
        if read_only:
            return self.format_diagnosis_hint(row, node)
        return self.choose_wording(
            f"{WriteKey.REPAIR.key} on {row}", self.format_cli_command(WriteKey.REPAIR.command, node)
        )

    def advise_repair(self, goal: str, read_only: bool, node: str, *, row: str = "") -> str:
        """Return a complete instruction to repair a member. ``goal`` is an infinitive."""
        return _format_instruction(
            goal, self.format_repair_hint(row or node, read_only, node), only_explains=read_only
        )

    def advise_node_command(self, key: WriteKey, node: str, goal: str, read_only: bool) -> str:
        """Return a complete instruction such as "Run :exchange NODE to ...". ``goal`` is an infinitive."""
        if read_only:
            return self.format_instruction(key, goal, read_only)
        command = f"{key.command} {node}".strip()
        return _format_instruction(goal, self.format_key_hint(command, command), only_explains=False)


DASHBOARD_HINTS = HintStyle()


def cite_hint(before: str, hint: str, after: str = ".") -> str:
    """Return a sentence with a key in brackets, or else with the shell command after it."""
    if isinstance(hint, ShellCommand):
        return attach_command(before + after, hint)
    return f"{before} ({hint}){after}"


def explain_hint(hint: str, effect: str) -> str:
    """Say what a key or a command does. ``effect`` is a phrase such as "shows what fills it"."""
    if isinstance(hint, ShellCommand):
        return Advice(f"This command {effect}:", hint)
    return f"{hint} {effect}."


def _format_instruction(goal: str, hint: str, *, only_explains: bool) -> str:
    """Combine a key or command with its goal. A shell command comes last so that it can be copied.

    ``only_explains`` means that ``hint`` shows how to reach the goal instead of reaching it.
    """
    if only_explains:
        goal = f"see how to {goal}"
    if isinstance(hint, ShellCommand):
        return Advice(f"To {goal}, run:", hint)
    return f"{'Run' if hint.startswith(':') else 'Press'} {hint} to {goal}."
