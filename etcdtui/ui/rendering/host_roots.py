"""Hides the directories that stand for ``/`` on a lab's hosts, so that paths look as on a real host.

This only affects what is drawn. The journal and copied commands have the whole paths.
"""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

_patterns: list[re.Pattern[str]] = []
_local_patterns: list[re.Pattern[str]] = []


@contextmanager
def hide_host_roots(parent: Path) -> Iterator[None]:
    """``parent`` is in the lab's directory, and has one subdirectory for each host."""
    _patterns.append(re.compile(rf"{re.escape(str(parent))}/[\w.-]+/?"))
    _local_patterns.append(re.compile(rf"{re.escape(str(parent.parent))}/(?!{re.escape(parent.name)}/)"))
    try:
        yield
    finally:
        _patterns.pop()
        _local_patterns.pop()


def are_host_roots_hidden() -> bool:
    return bool(_patterns)


def strip_host_roots(text: str) -> str:
    return _patterns[-1].sub("/", text) if _patterns else text


def abbreviate_lab_directory(text: str) -> str:
    """Shorten the lab's local paths to a form that is nobody's real directory. Never pass a command."""
    return _local_patterns[-1].sub("<demo>/", text) if _local_patterns else text
