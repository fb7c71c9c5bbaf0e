"""A row of the table in which etcdtui is compared with a standard tool."""

from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum
from pathlib import Path

import pytest


class Outcome(Enum):
    """Whether the standard tool gets in, and whether etcdtui does."""

    WORKS = (True, True)
    REFUSED = (False, False)
    UNSUPPORTED = (True, False)  # etcdtui must name the setting, or a step that lets it in


@dataclass(frozen=True)
class Attempt:
    succeeded: bool
    message: str = ""


@dataclass(frozen=True)
class Setup:
    name: str
    expected: Outcome
    run: Callable[[Path, pytest.MonkeyPatch], tuple[Attempt, Attempt]]
    """Starts and stops the servers. Returns the attempt of the standard tool, and then that of etcdtui."""
    mentions: tuple[str, ...] = ()  # texts that etcdtui's error must contain
