"""Hides the directories that stand for ``/`` on a lab's hosts, so that paths look as on a real host.

This only affects what is drawn. The journal and the clipboard have the whole paths.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

_patterns: list[re.Pattern[str]] = []


@contextmanager
def hide_host_roots(parent: Path) -> Iterator[None]:
    """``parent`` has one subdirectory for each host."""
    _patterns.append(re.compile(rf"{re.escape(str(parent))}/[\w.-]+/?"))
    try:
        yield
    finally:
        _patterns.pop()


def are_host_roots_hidden() -> bool:
    return bool(_patterns)


def strip_host_roots(text: str) -> str:
    return _patterns[-1].sub("/", text) if _patterns else text
