"""Names a next step as the user can take it: a key in the dashboard, a command on the command line.

Which of the two applies is set for the whole process, like a locale. So sentences that use these names are
made in functions, never when a module is imported.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from enum import Enum

_where: Sequence[str] | None = None  # None in the dashboard


@contextmanager
def word_hints(where: Sequence[str] | None) -> Iterator[None]:
    """Meanwhile hints name commands with the options ``where``, which chose the cluster; for None, keys."""
    global _where
    before, _where = _where, where
    try:
        yield
    finally:
        _where = before


def pick(dashboard: str, command_line: str) -> str:
    return dashboard if _where is None else command_line


def name_command(words: str = "", *arguments: str) -> str:
    """A command of etcdtui that reaches this cluster. ``arguments`` are quoted for a shell."""
    return shlex.join(("etcdtui", *(_where or ()), *words.split(), *arguments))


def name_page(page: str) -> str:
    return pick(f":help {page}", f"etcdtui help {page}")


def name_key(key: str, command: str) -> str:
    """``command`` replaces the key on the command line. With a colon, only the dashboard has it."""
    return pick(key, f"{command} in the dashboard" if command.startswith(":") else name_command(command))


class ReadKey(Enum):
    """Keys and commands of the dashboard that change nothing, each with its command: see ``name_key``."""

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
    """``row`` says where the key is pressed. Without ``node`` the command diagnoses all members."""
    return pick(f"enter on {row}", name_command("diagnose", *node))


def advise_diagnosis(node: str, warning: str = "") -> str:
    """A next step of its own. A command comes last, to be copied."""
    return pick(
        f"enter: diagnose {node}. {warning}", f"{warning} See why: {name_command('diagnose', node)}"
    ).strip()
