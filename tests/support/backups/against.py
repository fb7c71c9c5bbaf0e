"""Edits the manifest file of a local backup, so that it no longer matches the backup's files."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

STAMP = "2026-11-23_020000"
Edit = Callable[[dict[str, Any]], object]


def edited(folder: Path, edit: Edit) -> Path:
    path = folder / f"snapshot_{STAMP}.manifest.json"
    told = json.loads(path.read_text())
    edit(told)
    path.write_text(json.dumps(told))
    return path
