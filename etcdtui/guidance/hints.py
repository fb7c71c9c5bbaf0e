"""Words a next step so that the user can take it: a key in the dashboard, a command on the command line.

The style is set for the whole process, like a locale. Messages that use these hints must therefore be built
in functions, never at import time.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from enum import Enum

_cluster_options: Sequence[str] | None = None  # None in the dashboard


@contextmanager
def use_hint_style(cluster_options: Sequence[str] | None) -> Iterator[None]:
    """Set the style of hints inside the block.

    With ``cluster_options``, the options that selected the cluster, hints are commands. With None, they are
    keys.
    """
    global _cluster_options
    previous, _cluster_options = _cluster_options, cluster_options
    try:
        yield
    finally:
        _cluster_options = previous


def choose_wording(dashboard: str, command_line: str) -> str:
    """Return the wording for the interface that is in use."""
    return dashboard if _cluster_options is None else command_line


def format_cli_command(subcommand: str = "", *arguments: str) -> str:
    """Format an etcdtui command that targets the current cluster. ``arguments`` are quoted for a shell."""
    return shlex.join(("etcdtui", *(_cluster_options or ()), *subcommand.split(), *arguments))


def format_help_command(page: str) -> str:
    """Format the command that opens a page of the manual."""
    return choose_wording(f":help {page}", f"etcdtui help {page}")


def format_key_hint(key: str, command: str) -> str:
    """Return ``key`` in the dashboard, and ``command`` on the command line.

    A command that starts with a colon only exists in the dashboard.
    """
    return choose_wording(
        key, f"{command} in the dashboard" if command.startswith(":") else format_cli_command(command)
    )


class ReadKey(Enum):
    """Dashboard keys and commands that change nothing, each with its command line equivalent."""

    DIAGNOSE = "enter", "diagnose"
    LOGS = "l", ":logs"
    JOURNAL = "J", "journal"
    MAINTENANCE = "m", "maintenance NODE"
    BACKUPS = ":backups", "backups"
    HASHES = ":hashes", ":hashes"
    SPACE = ":space", "space"

    def __str__(self) -> str:
        return format_key_hint(*self.value)


def format_diagnosis_hint(row: str, *node: str) -> str:
    """Return how to diagnose a member: the key to press on ``row``, or the command.

    Without ``node``, the command diagnoses all members.
    """
    return choose_wording(f"Enter on {row}", format_cli_command("diagnose", *node))


def advise_diagnosis(node: str, warning: str = "") -> str:
    """Return a complete instruction to diagnose a node. A command comes last so that it can be copied."""
    return choose_wording(
        f"Press Enter to diagnose {node}. {warning}",
        f"{warning} To see why, run: {format_cli_command('diagnose', node)}",
    ).strip()
