"""Words a next step so that the user can take it: a key in the dashboard, a command on the command line.

The style is set for the whole process, like a locale. Messages that use these hints must therefore be built
in functions, never at import time.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from enum import Enum

_where: Sequence[str] | None = None  # None in the dashboard


@contextmanager
def word_hints(where: Sequence[str] | None) -> Iterator[None]:
    """Set the style of hints inside the block.

    With ``cluster_options``, the options that selected the cluster, hints are commands. With None, they are
    keys.
    """
    global _where
    before, _where = _where, where
    try:
        yield
    finally:
        _where = before


def pick(dashboard: str, command_line: str) -> str:
    """Return the wording for the interface that is in use."""
    return dashboard if _where is None else command_line


def name_command(words: str = "", *arguments: str) -> str:
    """Format an etcdtui command that targets the current cluster. ``arguments`` are quoted for a shell."""
    return shlex.join(("etcdtui", *(_where or ()), *words.split(), *arguments))


def name_page(page: str) -> str:
    """Format the command that opens a page of the manual."""
    return pick(f":help {page}", f"etcdtui help {page}")


def name_key(key: str, command: str) -> str:
    """Return ``key`` in the dashboard, and ``command`` on the command line.

    A command that starts with a colon only exists in the dashboard.
    """
    return pick(key, f"{command} in the dashboard" if command.startswith(":") else name_command(command))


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
        return name_key(*self.value)


def name_diagnosis(row: str, *node: str) -> str:
    """Return how to diagnose a member: the key to press on ``row``, or the command.

    Without ``node``, the command diagnoses all members.
    """
    return pick(f"Enter on {row}", name_command("diagnose", *node))


def advise_diagnosis(node: str, warning: str = "") -> str:
    """Return a complete instruction to diagnose a node. A command comes last so that it can be copied."""
    return pick(
        f"Press Enter to diagnose {node}. {warning}",
        f"{warning} To see why, run: {name_command('diagnose', node)}",
    ).strip()
