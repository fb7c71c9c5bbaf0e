"""Compares a text with its stored copy, which ``python -m tests.tools.regenerate`` rewrites."""

import os
from pathlib import Path


def assert_stored(path: Path, actual: str) -> None:
    if os.environ.get("ETCDTUI_UPDATE_FRAMES"):
        path.write_text(actual, encoding="utf-8")
        return
    stored = path.read_text(encoding="utf-8") if path.exists() else ""
    assert actual == stored, f"{path.name} differs (see python -m tests.tools.regenerate):\n{actual}"
